//! Decides when an operator has come to rest. Its clock stops then, so that retries on long timers do not go on for ever.

/// Steps without a change that outlast `--replace-after`, the longest timer that leads to a lasting change.
const QUIET_STEPS: usize = 5;
/// The nodes that one step checks for scale-down.
const NODES_PER_STEP: usize = 100;
/// Requests that the fleet cannot serve are retried for ever. They count as changes for this many steps.
const MAX_FRUITLESS_STEPS: usize = 60;

#[derive(Debug, Default)]
pub(super) struct Pace {
    /// Steps since a pod or node changed.
    fruitless: usize,
    /// Steps since anything changed.
    quiet: usize,
}

impl Pace {
    pub(super) fn cluster_changed(&mut self) {
        *self = Self::default();
    }

    /// A roll-up or a verdict has changed.
    pub(super) fn news(&mut self) {
        if self.fruitless < MAX_FRUITLESS_STEPS {
            self.quiet = 0;
        }
    }

    pub(super) fn stepped(&mut self, has_news: bool) {
        self.fruitless += 1;
        self.quiet += 1;
        if has_news {
            self.news();
        }
    }

    pub(super) fn has_news(&self) -> bool {
        self.quiet == 0 && self.fruitless > 0
    }

    pub(super) fn is_awake(&self, nodes: usize) -> bool {
        self.quiet < QUIET_STEPS + nodes / NODES_PER_STEP
    }
}
