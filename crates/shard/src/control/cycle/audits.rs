//! Starts decision audits, which compare an incremental decision with a full one, and handles their results.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{ClusterId, MachineId, UnixNanos};
use tracing::error;

use crate::control::handler::handler;
use crate::control::state::audits::{Chosen, SLICE};
use crate::control::state::{Audits, BufferedEngine, Context, Effects, Inventory};
use crate::decision_audit::{DecisionAudit, Divergence};
use crate::io::{Output, Published};

handler! {
    /// Schedules decision audits.
    struct DecisionAuditor {
        reads { ctx: Context, inventory: Inventory }
        writes { effects: Effects, engine: BufferedEngine, audits: Audits }
    }
}

impl DecisionAuditor<'_> {
    /// Returns the clusters of the machines in transition if the decision just taken is to be audited.
    pub(crate) fn prepare_audit(&mut self, now: UnixNanos) -> Option<BTreeMap<MachineId, ClusterId>> {
        let (interval, cycles) =
            (self.ctx.config.decision_audit_interval, self.ctx.config.decision_audit_cycles);
        if !(self.audits.is_due(now, interval, cycles)
            && self.audits.is_affordable(now, self.inventory.len(), self.engine.version()))
        {
            return None;
        }
        Some(self.inventory.clusters_of_in_flight())
    }

    /// Selects `answer`, which was decided at `version` of the engine, for the next audit.
    pub(crate) fn choose_for_audit(
        &mut self,
        answer: Arc<Published>,
        homes: BTreeMap<MachineId, ClusterId>,
        version: u64,
    ) {
        self.audits.chosen = Some(Chosen { answer, homes, version });
    }

    /// Copies one slice of the engine's state if an audit is due, and starts the audit once the copy is
    /// complete.
    pub(crate) fn copy_for_audit(&mut self) {
        if self.audits.chosen.is_some() || self.engine.is_copying_snapshot() {
            self.engine.advance_snapshot(SLICE);
        }
        if self.engine.is_copying_snapshot() {
            return;
        }
        let chosen = self.audits.chosen.take().filter(|chosen| chosen.version == self.engine.version());
        let Some(Chosen { answer, homes, version }) = chosen else { return };
        let ((content, marks), now) = (self.engine.take_snapshot(), answer.computed_at);
        self.audits.begin(now, version);
        let audit = DecisionAudit { cycle: answer.cycle, now, content, homes, marks, answer };
        self.effects.outputs.push_back(Output::AuditDecision(Box::new(audit)));
    }

    /// Handles the result of an audit. A divergence invalidates the engine's incremental state.
    pub(crate) fn on_audit_result(&mut self, cycle: u64, result: Result<Option<Divergence>, String>) {
        self.audits.running = false;
        let divergence = match result {
            Ok(divergence) => divergence,
            Err(reason) => {
                self.ctx.metrics.decision_audits_failed.inc();
                error!(cycle, "decision audit failed: {reason}; the next audit runs as scheduled");
                return;
            }
        };
        self.ctx.metrics.decision_audits.inc();
        let Some(Divergence { rows, first, kept }) = divergence else { return };
        self.ctx.metrics.decision_divergences.inc();
        error!(
            cycle,
            rows,
            "a decision differs from a full pass over the same state. This is a bug in BigFleet: the \
             wrong actions may have been executed, and the next decision is a full pass"
        );
        for row in first {
            error!(cycle, "decision audit difference: {row}");
        }
        match kept {
            Some(Ok(path)) => {
                error!(
                    cycle, path = %path.display(),
                    "saved the state and both decisions; attach this directory to a bug report"
                );
            }
            Some(Err(reason)) => {
                error!(
                    cycle,
                    "cannot save the state and decisions of the audit: {reason}; check the free space in \
                     --data-dir"
                );
            }
            None => {}
        }
        self.engine.flushed().invalidate();
        self.effects.needs_cycle = true;
        #[cfg(feature = "faults")]
        {
            self.audits.noticed += 1;
        }
    }

    /// For tests: makes the engine ignore changes until an audit finds a divergence.
    #[cfg(feature = "faults")]
    pub(crate) fn plant_fault(&mut self) {
        if self.ctx.config.overlook && self.audits.noticed == 0 && self.ctx.cycle > 1 {
            self.engine.flushed().overlook();
        }
    }
}
