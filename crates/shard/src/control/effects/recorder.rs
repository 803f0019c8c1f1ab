//! Counts the outcomes of actions and writes their audit records.

use std::sync::Arc;

use bigfleet_engine::ActionKind;
use bigfleet_types::UnixNanos;

use crate::audit::{Choice, Offer, Started};
use crate::control::handler::handler;
use crate::control::state::inventory::operation::Work;
use crate::control::state::{Context, Effects, Inventory};
use crate::io::{AuditRecord, Output};

handler! {
    /// Records the start and the outcome of actions.
    struct ActionRecorder {
        reads { ctx: Context, inventory: Inventory }
        writes { effects: Effects }
    }
}

impl ActionRecorder<'_> {
    /// Records the id, time and costs of an action that starts. Call it before the machine changes. `now` is
    /// `None` for an action that is only recorded.
    pub(crate) fn mark_started(
        &mut self,
        now: Option<UnixNanos>,
        work: Work,
        (choice, why): (Option<Choice>, String),
    ) -> Work {
        if work.started.is_some() {
            return work;
        }
        let started = Started { at: now, choice, why, ..self.describe_action(&work) };
        Work { started: Some(Arc::new(started)), ..work }
    }

    /// Counts the outcome of an action and writes its audit record.
    pub(crate) fn record_outcome(
        &mut self,
        work: &Work,
        outcome: &'static str,
        detail: &str,
        operation_id: &str,
    ) {
        let labels = [("kind", work.kind().name()), ("outcome", outcome)];
        self.ctx.metrics.action_execute_outcomes.get_or_create(&labels).inc();
        self.write_audit_record(work, outcome, detail, operation_id);
    }

    /// Writes an audit record without counting an outcome.
    pub(crate) fn write_audit_record(
        &mut self,
        work: &Work,
        outcome: &'static str,
        detail: &str,
        operation_id: &str,
    ) {
        let action = &work.action;
        let drains = matches!(action.kind, ActionKind::Reclaim | ActionKind::Preempt);
        let record = AuditRecord {
            cycle: self.ctx.cycle,
            decided_cycle: work.decided_cycle,
            kind: action.kind.name(),
            machine: action.machine.to_string(),
            cluster: action.cluster.as_ref().map(ToString::to_string).unwrap_or_default(),
            reason: action.kind.reason(),
            grace_seconds: if drains { action.grace.as_secs() } else { 0 },
            outcome,
            detail: detail.to_owned(),
            operation_id: operation_id.to_owned(),
        };
        let action = work.started.clone().unwrap_or_else(|| Arc::new(self.describe_action(work)));
        self.effects.outputs.push_back(Output::Audit { record: Box::new(record), action: Some(action) });
    }

    fn describe_action(&mut self, work: &Work) -> Started {
        self.effects.audit_trail.actions += 1;
        let action = &work.action;
        let machine = self.inventory.machine(&action.machine);
        let victim = machine.filter(|_| action.kind == ActionKind::Preempt);
        Started {
            number: self.effects.audit_trail.actions,
            at: None,
            need: action.need_key.clone().zip(action.need.clone()),
            chosen: machine.map(|machine| Offer::new(machine, action.need.as_deref())),
            victim: victim.map(|machine| Box::new(machine.attribution.clone())),
            choice: None,
            why: String::new(),
        }
    }
}
