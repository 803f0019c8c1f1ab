//! Buffers machine transitions for the engine, which applies a batch faster than single events.

use bigfleet_engine::{Decisions, Engine, Marks, Phase, Policy, Snapshot, Transitions};
use bigfleet_types::UnixNanos;

/// The most buffered transitions.
const BATCH: usize = 1024;

/// The engine and its buffered transitions. The buffer is flushed when it is full, before a decision and
/// before any other change.
#[derive(Debug)]
pub(crate) struct BufferedEngine {
    engine: Engine,
    waiting: Transitions,
    version: u64,
    last: Decisions,
}

impl BufferedEngine {
    pub(crate) fn new(policy: Policy) -> Self {
        Self {
            engine: Engine::new(policy),
            waiting: Transitions::default(),
            version: 0,
            last: Decisions::default(),
        }
    }

    /// The buffer, with room for one more transition.
    pub(crate) fn transitions(&mut self) -> &mut Transitions {
        if self.waiting.len() >= BATCH {
            self.flush();
        }
        &mut self.waiting
    }

    /// The engine, after applying the buffered transitions.
    pub(crate) fn flushed(&mut self) -> &mut Engine {
        self.flush();
        self.version += 1;
        &mut self.engine
    }

    /// Applies the buffered transitions and runs a decision that continues the last one's packings.
    pub(crate) fn decide(&mut self, now: UnixNanos, ended: &mut impl FnMut(Phase)) -> Decisions {
        self.flush();
        self.version += u64::from(self.engine.keep_packings());
        // The engine would copy the lists that it changes and that are still shared.
        self.last = Decisions::default();
        self.last = self.engine.decide_observed(now, ended);
        self.last.clone()
    }

    /// The result of the last decision.
    pub(crate) fn last(&self) -> &Decisions {
        &self.last
    }

    /// Changes whenever anything may have been applied to the engine.
    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    /// The engine without the buffered transitions, for reading the results of its last decision.
    pub(crate) fn decided(&self) -> &Engine {
        &self.engine
    }

    /// [`Engine::advance_snapshot`], which changes no decision.
    pub(crate) fn advance_snapshot(&mut self, limit: usize) {
        self.engine.advance_snapshot(limit);
    }

    /// [`Engine::take_snapshot`], without the buffered transitions.
    pub(crate) fn take_snapshot(&mut self) -> (Snapshot, Marks) {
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

    /// Whether a snapshot has been started and has slices left to copy.
    pub(crate) fn is_copying_snapshot(&self) -> bool {
        self.decided().is_snapshot_behind()
    }
}
