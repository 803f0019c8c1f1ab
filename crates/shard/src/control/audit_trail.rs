//! Adds the action id, the Need, costs and alternatives to audit records.
//!
//! [`AuditRecord`] and [`Output`] are public and cannot grow, so a caller who wants the details takes the records from
//! [`Control::drain_audited`] instead of the outputs.

use std::collections::HashMap;
use std::sync::Arc;

use bigfleet_engine::ActionKind;
use bigfleet_types::{Fingerprint, Need, Resources, UnixNanos};

use super::Control;
use super::flight::Work;
use crate::audit::{ALTERNATIVES, Offer, Started};
use crate::io::{AuditRecord, Output};

#[derive(Debug, Default)]
pub(super) struct AuditTrail {
    enabled: bool,
    actions: u64,
    records: Vec<(AuditRecord, Arc<Started>)>,
    /// By profile and largest pod, valid for `cached_cycle`.
    cheapest: HashMap<(Fingerprint, Resources), Arc<[Offer]>>,
    cached_cycle: u64,
}

impl Control {
    /// Audit records get details and leave through [`Self::drain_audited`].
    pub(crate) fn with_audit_details(mut self) -> Self {
        self.trail.enabled = true;
        self
    }

    /// Takes the audit records, in order.
    pub(crate) fn drain_audited(&mut self) -> impl Iterator<Item = (AuditRecord, Arc<Started>)> + use<> {
        std::mem::take(&mut self.trail.records).into_iter()
    }

    /// Notes the id, the time and the costs of an action that starts. Call it before the machine changes.
    pub(super) fn mark_started(&mut self, now: UnixNanos, work: Work) -> Work {
        if !self.trail.enabled || work.started.is_some() {
            return work;
        }
        let acquires = matches!(work.kind(), ActionKind::Bootstrap | ActionKind::Provision);
        let cheapest = work.action.need.as_ref().filter(|_| acquires).map(|need| self.cheapest_offers(need));
        let started = Started { at: Some(now), cheapest, ..self.describe_action(&work) };
        Work { started: Some(Arc::new(started)), ..work }
    }

    pub(super) fn emit_audit(&mut self, work: &Work, record: AuditRecord) {
        if self.trail.enabled {
            let action = work.started.clone().unwrap_or_else(|| Arc::new(self.describe_action(work)));
            self.trail.records.push((record, action));
        } else {
            self.outputs.push_back(Output::Audit(Box::new(record)));
        }
    }

    fn describe_action(&mut self, work: &Work) -> Started {
        self.trail.actions += 1;
        let action = &work.action;
        let machine = self.machine(&action.machine);
        let victim = machine.filter(|_| action.kind == ActionKind::Preempt);
        Started {
            number: self.trail.actions,
            at: None,
            need: action.need_key.clone().zip(action.need.clone()),
            chosen: machine.map(|machine| Offer::new(machine, action.need.as_deref())),
            victim: victim.map(|machine| Box::new(machine.attribution.clone())),
            cheapest: None,
        }
    }

    fn cheapest_offers(&mut self, need: &Need) -> Arc<[Offer]> {
        if std::mem::replace(&mut self.trail.cached_cycle, self.cycle) != self.cycle {
            self.trail.cheapest = HashMap::new();
        }
        let key = (need.profile.fingerprint(), need.min_unit.clone());
        if let Some(offers) = self.trail.cheapest.get(&key) {
            return offers.clone();
        }
        // One more than is shown: the chosen machine's own offering is usually among them.
        let cheapest = self.feed.decided().cheapest_unclaimed(need, ALTERNATIVES + 1);
        let machines = cheapest.iter().filter_map(|alternative| self.machine(&alternative.machine));
        let offers: Arc<[Offer]> = machines.map(|machine| Offer::new(machine, Some(need))).collect();
        self.trail.cheapest.insert(key, offers.clone());
        offers
    }
}
