//! The way to the engine. Transitions of machines wait here, for it takes many at once in less time; nobody gets at it without
//! their being taken first.

use bigfleet_engine::{Content, Decisions, Engine, Marks, Phase, Policy, Transitions};
use bigfleet_types::UnixNanos;

/// So many transitions wait at most.
const BATCH: usize = 1024;

/// The engine and what it is still to hear.
#[derive(Debug)]
pub(crate) struct BufferedEngine {
    engine: Engine,
    waiting: Transitions,
    version: u64,
}

impl BufferedEngine {
    pub(crate) fn new(policy: Policy) -> Self {
        Self { engine: Engine::new(policy), waiting: Transitions::default(), version: 0 }
    }

    /// Those that wait, with room for one more.
    pub(crate) fn transitions(&mut self) -> &mut Transitions {
        if self.waiting.len() >= BATCH {
            self.flush();
        }
        &mut self.waiting
    }

    /// The engine, which has heard all.
    pub(crate) fn flushed(&mut self) -> &mut Engine {
        self.flush();
        self.version += 1;
        &mut self.engine
    }

    /// Has the engine decide on all that was applied.
    pub(crate) fn decide(&mut self, now: UnixNanos, ended: &mut impl FnMut(Phase)) -> Decisions {
        self.flush();
        self.engine.decide_observed(now, ended)
    }

    /// Changes whenever anything may have been applied to the engine.
    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    /// The engine, for reading the results of its last decision.
    pub(crate) fn decided(&self) -> &Engine {
        &self.engine
    }

    /// [`Engine::advance_snapshot`], which changes no decision.
    pub(crate) fn advance_snapshot(&mut self, limit: usize) {
        self.engine.advance_snapshot(limit);
    }

    /// [`Engine::take_snapshot`], without the transitions that wait.
    pub(crate) fn take_snapshot(&mut self) -> (Content, Marks) {
        self.engine.take_snapshot()
    }

    fn flush(&mut self) {
        if self.waiting.is_empty() {
            return;
        }
        self.version += 1;
        self.engine.apply_transitions(&self.waiting);
        self.waiting.clear();
    }

    /// Whether [`Self::copy_for_audit`] has a slice to copy.
    pub(crate) fn is_copying_snapshot(&self) -> bool {
        self.decided().is_snapshot_behind()
    }
}
