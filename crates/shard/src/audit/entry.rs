//! An audit record with the Need and the costs behind it, as the ring and the writer share it.

use std::sync::Arc;

use bigfleet_proto::v1alpha1 as wire;
use bigfleet_types::{
    Attribution, CapacityType, EffectiveCost, Machine, MachineId, MachineState, NanoDollars, Need, NeedKey,
    Resources, ShardId, StampedPenalty, UnixNanos, keys,
};

use super::AuditRecord;

/// How many alternatives a record names at most.
pub(crate) const ALTERNATIVES: usize = 3;

/// A machine and what it costs.
#[derive(Debug, Clone)]
pub(crate) struct Offer {
    pub(crate) machine: MachineId,
    /// `None` for the unnamed provider.
    provider: Option<Arc<str>>,
    state: MachineState,
    instance_type: Arc<str>,
    zone: Arc<str>,
    capacity_type: CapacityType,
    price: NanoDollars,
    cost: Option<EffectiveCost>,
}

/// The details of an action at its start or, if it never started, at its record.
#[derive(Debug)]
pub struct Started {
    /// Counts the actions of this process, from 1.
    pub(crate) number: u64,
    /// `None`: the action did not start.
    pub(crate) at: Option<UnixNanos>,
    pub(crate) need: Option<(NeedKey, Arc<Need>)>,
    /// `None`: the machine is gone.
    pub(crate) chosen: Option<Offer>,
    /// For a Preempt: the machine's attribution.
    pub(crate) victim: Option<Box<Attribution>>,
    /// For a Bootstrap or Provision that started, or that a pause or dry run suppressed.
    pub(crate) choice: Option<Choice>,
    /// Why the machine was chosen, or why it is removed. Empty for an action that failed before its start.
    pub(crate) why: String,
}

/// What a machine was chosen for, and from what.
#[derive(Debug)]
pub(crate) struct Choice {
    /// The largest requests of the pods that it is to hold. Empty if they are not known.
    pub(crate) pod: Resources,
    /// The cheapest machine types that hold them, shared by similar actions. The chosen one may be among them.
    pub(crate) cheapest: Arc<[Offer]>,
    /// In the operator's words.
    pub(crate) purpose: String,
}

/// One audit record.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    /// Counts the records of this process, from 1.
    pub(crate) sequence: u64,
    pub(crate) time: UnixNanos,
    pub(crate) record: AuditRecord,
    pub(crate) action: Option<Arc<Started>>,
    /// The name of the machine's Node, if its cluster has reported one.
    pub(crate) node: String,
}

/// Dollars an hour; infinite for a pinned Need on a machine that may be interrupted.
#[allow(clippy::cast_precision_loss, reason = "for display; nothing decides by it")]
pub(crate) fn cost_in_dollars(cost: EffectiveCost) -> f64 {
    if cost.infinite { f64::INFINITY } else { cost.half_nano as f64 / 2e9 }
}

/// Infinite when pinned.
pub(crate) fn penalty_in_dollars(penalty: StampedPenalty) -> f64 {
    match penalty {
        StampedPenalty::Finite(amount) => amount.dollars(),
        StampedPenalty::Infinite => f64::INFINITY,
    }
}

/// What the machine costs the Need an hour.
pub(crate) fn effective_cost(machine: &Machine, need: &Need) -> EffectiveCost {
    EffectiveCost::new(machine.price, machine.interruption_probability, need.profile.interruption())
}

pub(crate) fn need_ref(key: &NeedKey) -> wire::NeedRef {
    wire::NeedRef {
        cluster_id: key.cluster.to_string(),
        profile_fingerprint: key.fingerprint.to_string(),
        group: key.group.as_str().to_owned(),
    }
}

impl Offer {
    pub(crate) fn new(machine: &Machine, need: Option<&Need>) -> Self {
        Self {
            machine: machine.id.clone(),
            provider: machine.labels.get(keys::PROVIDER).cloned(),
            state: machine.state,
            instance_type: machine.instance_type.clone(),
            zone: machine.zone.clone(),
            capacity_type: machine.capacity_type,
            price: machine.price,
            cost: need.map(|need| effective_cost(machine, need)),
        }
    }

    /// The same type in another zone is no alternative: three of those would hide the next cheapest type.
    fn kind(&self) -> (Option<&str>, &str, CapacityType, MachineState) {
        (self.provider.as_deref(), &self.instance_type, self.capacity_type, self.state)
    }

    fn to_wire(&self) -> wire::Offer {
        wire::Offer {
            machine_id: self.machine.to_string(),
            provider: self.provider.as_deref().unwrap_or_default().to_owned(),
            state: wire::MachineState::from(self.state).into(),
            instance_type: self.instance_type.to_string(),
            zone: self.zone.to_string(),
            capacity_type: wire::CapacityType::from(self.capacity_type).into(),
            price_per_hour: self.price.dollars(),
            effective_cost: self.cost.map(cost_in_dollars),
        }
    }
}

impl Started {
    fn alternatives(&self) -> impl Iterator<Item = &Offer> {
        let chosen = self.chosen.as_ref().map(Offer::kind);
        let cheapest = self.choice.iter().flat_map(|choice| choice.cheapest.iter());
        cheapest.filter(move |offer| Some(offer.kind()) != chosen).take(ALTERNATIVES)
    }
}

impl Entry {
    /// The key of the Need that the action serves.
    pub(crate) fn need_key(&self) -> Option<&NeedKey> {
        self.action.as_ref()?.need.as_ref().map(|(key, _)| key)
    }

    /// Unique over the restarts of a shard; empty when the record has no details.
    pub(crate) fn action_id(&self, epoch: i64) -> String {
        self.action.as_ref().map(|action| format!("{epoch}-{}", action.number)).unwrap_or_default()
    }

    pub(crate) fn to_wire(&self, shard: &ShardId, epoch: i64) -> wire::ActionRecord {
        let (record, action) = (&self.record, self.action.as_deref());
        let need = action.and_then(|action| action.need.as_ref()).map(|(_, need)| need);
        let choice = action.and_then(|action| action.choice.as_ref());
        let pod = choice.map(|choice| &choice.pod);
        let shape = |need: &Need| {
            pod.into_iter()
                .chain([&need.min_unit])
                .find(|known| !known.is_empty())
                .unwrap_or(&need.aggregate)
                .into()
        };
        let took = action.and_then(|action| action.at).map(|at| self.time.since(at));
        let victim = action.and_then(|action| action.victim.as_deref());
        wire::ActionRecord {
            sequence: self.sequence,
            time_unix_nanos: self.time.0,
            shard_id: shard.to_string(),
            epoch,
            cycle: record.cycle,
            decided_cycle: record.decided_cycle,
            action_id: self.action_id(epoch),
            kind: record.kind.to_owned(),
            machine_id: record.machine.clone(),
            cluster_id: record.cluster.clone(),
            reason: record.reason.to_owned(),
            grace_seconds: record.grace_seconds,
            outcome: record.outcome.to_owned(),
            detail: record.detail.clone(),
            operation_id: record.operation_id.clone(),
            need: self.need_key().map(need_ref),
            priority: need.map(|need| need.profile.priority()),
            purpose: choice.map(|choice| choice.purpose.clone()).unwrap_or_default(),
            why: action.map(|action| action.why.clone()).unwrap_or_default(),
            node: self.node.clone(),
            shape: need.map(|need| shape(need)),
            victim_priority: victim.and_then(|victim| victim.priority),
            victim_interruption_penalty: victim
                .and_then(|victim| victim.interruption)
                .map(penalty_in_dollars),
            victim_reclamation_penalty: victim.and_then(|victim| victim.reclamation).map(penalty_in_dollars),
            chosen: action.and_then(|action| action.chosen.as_ref()).map(Offer::to_wire),
            alternatives: action.into_iter().flat_map(Started::alternatives).map(Offer::to_wire).collect(),
            duration_ms: took.map(|took| u64::try_from(took.as_millis()).unwrap_or(u64::MAX)),
        }
    }
}
