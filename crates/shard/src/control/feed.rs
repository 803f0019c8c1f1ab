//! The way to the engine. Transitions of machines wait here, for it takes many at once in less time; nobody gets at it without
//! their being taken first.

use bigfleet_engine::{Content, Decisions, Engine, Marks, Phase, Policy, Transitions};
use bigfleet_types::UnixNanos;

/// So many transitions wait at most.
const BATCH: usize = 1024;

/// The engine and what it is still to hear.
#[derive(Debug)]
pub(super) struct Feed {
    engine: Engine,
    waiting: Transitions,
    version: u64,
}

impl Feed {
    pub(super) fn new(policy: Policy) -> Self {
        Self { engine: Engine::new(policy), waiting: Transitions::default(), version: 0 }
    }

    /// Those that wait, with room for one more.
    pub(super) fn transitions(&mut self) -> &mut Transitions {
        if self.waiting.len() >= BATCH {
            self.flush();
        }
        &mut self.waiting
    }

    /// The engine, which has heard all.
    pub(super) fn engine(&mut self) -> &mut Engine {
        self.flush();
        self.version += 1;
        &mut self.engine
    }

    /// Has the engine decide on all that was applied.
    pub(super) fn decide(&mut self, now: UnixNanos, ended: &mut impl FnMut(Phase)) -> Decisions {
        self.flush();
        self.engine.decide_observed(now, ended)
    }

    /// Changes whenever anything may have been applied to the engine.
    pub(super) fn version(&self) -> u64 {
        self.version
    }

    /// The engine, for reading the results of its last decision.
    pub(super) fn decided(&self) -> &Engine {
        &self.engine
    }

    /// [`Engine::advance_snapshot`], which changes no decision.
    pub(super) fn advance_snapshot(&mut self, limit: usize) {
        self.engine.advance_snapshot(limit);
    }

    /// [`Engine::take_snapshot`], without the transitions that wait.
    pub(super) fn take_snapshot(&mut self) -> (Content, Marks) {
        self.engine.take_snapshot()
    }

    fn flush(&mut self) {
        self.version += u64::from(!self.waiting.is_empty());
        self.engine.apply_transitions(&self.waiting);
        self.waiting.clear();
    }
}
