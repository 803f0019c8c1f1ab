//! The way to the engine. Transitions of machines wait here, for it takes many at once in less time; nobody gets at it without
//! their being taken first.

use bigfleet_engine::{Engine, Policy, Transitions};

/// So many transitions wait at most.
const BATCH: usize = 1024;

/// The engine and what it is still to hear.
#[derive(Debug)]
pub(super) struct Feed {
    engine: Engine,
    waiting: Transitions,
}

impl Feed {
    pub(super) fn new(policy: Policy) -> Self {
        Self { engine: Engine::new(policy), waiting: Transitions::default() }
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
        &mut self.engine
    }

    /// The engine, for reading the results of its last decision.
    pub(super) fn decided(&self) -> &Engine {
        &self.engine
    }

    fn flush(&mut self) {
        self.engine.apply_transitions(&self.waiting);
        self.waiting.clear();
    }
}
