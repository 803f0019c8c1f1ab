//! When a decision is audited, and what follows from what the audit found.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, MachineId, UnixNanos};
use tracing::error;

use super::Control;
use crate::decision_audit::{DecisionAudit, Divergence};
use crate::io::{Output, Published};

/// From this many machines on, an audit costs enough CPU to be spaced by the size of the fleet.
const LARGE_FLEET: usize = 10_000;
/// The shortest time between two audits of a large fleet, for each machine: 500 s at 500,000.
const SPACING_PER_MACHINE: Duration = Duration::from_millis(1);
/// How many machines and rows of demand are copied for an audit between two batches of inputs.
pub(super) const SLICE: usize = 4096;

/// The rhythm of audits. At most one is under way.
#[derive(Debug, Default)]
pub(super) struct Audits {
    /// When the last one began; when the first cycle ran before that.
    last: Option<UnixNanos>,
    /// Cycles since then.
    cycles: u32,
    /// The engine's version then.
    version: u64,
    running: bool,
    /// The decision that is to be audited, until its state is copied.
    chosen: Option<Chosen>,
    /// How many found something.
    #[cfg(feature = "faults")]
    noticed: u64,
}

#[derive(Debug)]
struct Chosen {
    answer: Arc<Published>,
    homes: BTreeMap<MachineId, ClusterId>,
    version: u64,
}

impl Audits {
    /// Counts a cycle and returns whether its decision is to be audited.
    fn is_due(&mut self, now: UnixNanos, interval: Duration, cycles: u32) -> bool {
        self.cycles = self.cycles.saturating_add(1);
        let last = *self.last.get_or_insert(now);
        !self.running && (self.cycles >= cycles || now.since(last) >= interval)
    }

    /// Whether the cost of an audit is justified: a large fleet is audited rarely, and not again while nothing changes.
    fn is_affordable(&self, now: UnixNanos, machines: usize, version: u64) -> bool {
        let spacing = SPACING_PER_MACHINE.saturating_mul(u32::try_from(machines).unwrap_or(u32::MAX));
        machines < LARGE_FLEET
            || (version != self.version && self.last.is_some_and(|last| now.since(last) >= spacing))
    }

    fn begin(&mut self, now: UnixNanos, version: u64) {
        (self.last, self.cycles, self.version, self.running) = (Some(now), 0, version, true);
    }
}

impl Control {
    /// Returns the clusters of the machines in transition if the decision just taken is to be audited.
    pub(super) fn prepare_audit(&mut self, now: UnixNanos) -> Option<BTreeMap<MachineId, ClusterId>> {
        let (interval, cycles) = (self.config.decision_audit_interval, self.config.decision_audit_cycles);
        if !(self.audits.is_due(now, interval, cycles)
            && self.audits.is_affordable(now, self.fleet.len(), self.feed.version()))
        {
            return None;
        }
        Some(self.clusters_of_moving_machines())
    }

    /// The engine does not keep the cluster of every machine in transition.
    pub(super) fn clusters_of_moving_machines(&self) -> BTreeMap<MachineId, ClusterId> {
        let moving = self.fleet.in_flight().filter_map(|(id, _)| self.machine(id));
        moving.filter_map(|machine| Some((machine.id.clone(), machine.cluster.clone()?))).collect()
    }

    /// `answer` was decided at `version` of the engine and is to be audited.
    pub(super) fn choose_for_audit(
        &mut self,
        answer: Arc<Published>,
        homes: BTreeMap<MachineId, ClusterId>,
        version: u64,
    ) {
        self.audits.chosen = Some(Chosen { answer, homes, version });
    }

    /// Whether [`Self::copy_for_audit`] has a slice to copy.
    pub(super) fn is_copying_for_audit(&self) -> bool {
        self.feed.decided().is_snapshot_behind()
    }

    /// Copies one slice of the engine's state if an audit is due. Inputs and cycles go on between slices. Once the copy has
    /// caught up, the last decision is audited; if the engine has changed since that decision, the next one is.
    pub(crate) fn copy_for_audit(&mut self) {
        if self.audits.chosen.is_some() || self.is_copying_for_audit() {
            self.feed.advance_snapshot(SLICE);
        }
        if self.is_copying_for_audit() {
            return;
        }
        let chosen = self.audits.chosen.take().filter(|chosen| chosen.version == self.feed.version());
        let Some(Chosen { answer, homes, version }) = chosen else { return };
        let ((content, marks), now) = (self.feed.take_snapshot(), answer.computed_at);
        self.audits.begin(now, version);
        let audit = DecisionAudit { cycle: answer.cycle, now, content, homes, marks, answer };
        self.outputs.push_back(Output::AuditDecision(Box::new(audit)));
    }

    /// An audit ended.
    pub(super) fn decision_audited(&mut self, cycle: u64, result: Result<Option<Divergence>, String>) {
        self.audits.running = false;
        let divergence = match result {
            Ok(divergence) => divergence,
            Err(reason) => {
                self.metrics.decision_audits_failed.inc();
                error!(cycle, "a decision audit ended without an answer: {reason}; another one follows");
                return;
            }
        };
        self.metrics.decision_audits.inc();
        let Some(Divergence { rows, first, kept }) = divergence else { return };
        self.metrics.decision_divergences.inc();
        error!(
            cycle,
            rows,
            "a decision differs from a full pass over the same state: a defect of this program; what was decided wrongly \
             has been executed; the next decision looks at everything"
        );
        for row in first {
            error!(cycle, "differs: {row}");
        }
        match kept {
            Some(Ok(path)) => {
                error!(cycle, path = %path.display(), "state and both answers are kept; report them")
            }
            Some(Err(reason)) => {
                error!(cycle, "state and answers are lost: {reason}; make room in --data-dir");
            }
            None => {}
        }
        self.feed.engine().forget();
        self.dirty = true;
        #[cfg(feature = "faults")]
        {
            self.audits.noticed += 1;
        }
    }

    /// Has the engine overlook what changed, as long as nobody notices.
    #[cfg(feature = "faults")]
    pub(super) fn plant_fault(&mut self) {
        if self.config.overlook && self.audits.noticed == 0 && self.cycle > 1 {
            self.feed.engine().overlook();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn begins(audits: &mut Audits, second: i64) -> bool {
        let now = UnixNanos(second * 1_000_000_000);
        let is_due = audits.is_due(now, MINUTE, 100);
        if is_due {
            audits.begin(now, 0);
        }
        is_due
    }

    #[test]
    fn a_large_fleet_is_audited_rarely_and_only_after_a_change() {
        let at = |second: i64| UnixNanos(second * 1_000_000_000);
        let mut audits = Audits::default();
        audits.begin(at(0), 7);
        assert!(audits.is_affordable(at(1), 9_999, 7));
        assert!(!audits.is_affordable(at(499), 500_000, 8));
        assert!(audits.is_affordable(at(500), 500_000, 8));
        assert!(!audits.is_affordable(at(5000), 500_000, 7));
    }

    #[test]
    fn a_minute_or_a_hundred_cycles() {
        let mut audits = Audits::default();
        assert!(!begins(&mut audits, 0));
        assert!(!begins(&mut audits, 59));
        assert!(begins(&mut audits, 60));
        audits.running = false;
        assert!(!begins(&mut audits, 119));
        assert!(begins(&mut audits, 201));
        audits.running = false;
        assert!((0..99).all(|_| !begins(&mut audits, 202)));
        assert!(begins(&mut audits, 202));
    }

    #[test]
    fn never_two_at_once() {
        let mut audits = Audits::default();
        begins(&mut audits, 0);
        assert!(begins(&mut audits, 60));
        assert!(!begins(&mut audits, 130), "the one before has not ended");
        audits.running = false;
        assert!(begins(&mut audits, 131), "it is overdue");
    }
}
