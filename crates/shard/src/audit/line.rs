//! The format of a line of the audit log.

use std::collections::BTreeMap;
use std::fmt;

use bigfleet_proto::v1alpha1 as wire;
use bigfleet_types::{CapacityType, MachineState};
use serde::{Deserialize, Serialize};

/// One line. Every field from `action_id` on is left out where it does not apply, and is absent in the logs
/// of earlier versions.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Line {
    /// When it was recorded, in RFC 3339.
    pub time: String,
    /// Always `INFO`.
    pub level: String,
    /// Always `action`.
    pub msg: String,
    /// The cycle count when it was recorded.
    pub cycle: u64,
    /// The cycle that decided the action.
    pub decided_cycle: u64,
    /// Bootstrap, Provision, Preempt, Reclaim or Delete.
    pub kind: String,
    /// The machine's id.
    pub machine: String,
    /// The destination, or the source of a drain; empty for a Delete.
    pub cluster: String,
    /// The phase of the decision.
    pub reason: String,
    /// The grace of a drain.
    pub grace_seconds: u64,
    /// The outcome of the action.
    pub outcome: String,
    /// More about the outcome.
    pub detail: String,
    /// The provider's operation id.
    pub operation_id: String,
    /// The shard's id.
    pub shard: String,
    /// The epoch of the shard's process.
    pub epoch: i64,
    /// The same in all records of one action.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub action_id: String,
    /// The fingerprint of the Need served; for a Preempt, of the preemptor.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub need: String,
    /// That Need's cluster.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub need_cluster: String,
    /// That Need's group.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// That Need's priority.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<i32>,
    /// That Need's largest pod.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub shape: BTreeMap<String, String>,
    /// The workloads that the machine is acquired for, or the nodes that it replaces.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub purpose: String,
    /// Why this machine was chosen, or why it is removed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// The name of the machine's Node.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub node: String,
    /// For a Preempt: the same as `priority`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preemptor_priority: Option<i32>,
    /// For a Preempt: the priority that the machine was bound at.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub victim_priority: Option<i32>,
    /// The machine's provider, unless that is the unnamed one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub provider: String,
    /// The machine's type.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub instance_type: String,
    /// The machine's zone.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub zone: String,
    /// How the machine is paid for.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub capacity_type: String,
    /// The machine's price in dollars an hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub price: Option<f64>,
    /// What the machine costs the Need.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effective_cost: Option<Cost>,
    /// Other machines that could have been acquired, the cheapest first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub alternatives: Vec<Alternative>,
    /// Milliseconds since the action started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration_ms: Option<u64>,
}

/// A machine that could have been acquired instead.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Alternative {
    /// Its id.
    pub machine: String,
    /// Idle or Speculative.
    pub state: String,
    /// Its provider, unless that is the unnamed one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub provider: String,
    /// Its type.
    pub instance_type: String,
    /// Its zone.
    pub zone: String,
    /// How it is paid for.
    pub capacity_type: String,
    /// Its price in dollars an hour.
    pub price: f64,
    /// What it would cost the Need.
    pub effective_cost: Option<Cost>,
}

/// Dollars, possibly infinite. JSON has no infinity, so that is written as `"unbounded"`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Cost(pub f64);

const UNBOUNDED: &str = "unbounded";

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_finite() { self.0.fmt(f) } else { f.write_str(UNBOUNDED) }
    }
}

impl Serialize for Cost {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.0.is_finite() {
            serializer.serialize_f64(self.0)
        } else {
            serializer.serialize_str(UNBOUNDED)
        }
    }
}

impl<'de> Deserialize<'de> for Cost {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match serde_json::Value::deserialize(deserializer)? {
            value if value == UNBOUNDED => Ok(Self(f64::INFINITY)),
            value => value
                .as_f64()
                .map(Self)
                .ok_or_else(|| serde::de::Error::custom("a cost is a number or \"unbounded\"")),
        }
    }
}

impl From<wire::Offer> for Alternative {
    fn from(offer: wire::Offer) -> Self {
        Self {
            machine: offer.machine_id,
            provider: offer.provider,
            state: MachineState::from_number(offer.state).map_or("", MachineState::name).to_owned(),
            instance_type: offer.instance_type,
            zone: offer.zone,
            capacity_type: CapacityType::from_number(offer.capacity_type).unwrap_or_default().to_string(),
            price: offer.price_per_hour,
            effective_cost: offer.effective_cost.map(Cost),
        }
    }
}

impl From<wire::ActionRecord> for Line {
    fn from(record: wire::ActionRecord) -> Self {
        let price = record.chosen.as_ref().map(|chosen| chosen.price_per_hour);
        let chosen = record.chosen.map(Alternative::from).unwrap_or_default();
        let need = record.need.unwrap_or_default();
        let time = jiff::Timestamp::from_nanosecond(i128::from(record.time_unix_nanos)).unwrap_or_default();
        Self {
            time: time.to_string(),
            level: "INFO".to_owned(),
            msg: "action".to_owned(),
            cycle: record.cycle,
            decided_cycle: record.decided_cycle,
            preemptor_priority: record.priority.filter(|_| record.kind == "Preempt"),
            kind: record.kind,
            machine: record.machine_id,
            cluster: record.cluster_id,
            reason: record.reason,
            grace_seconds: record.grace_seconds,
            outcome: record.outcome,
            detail: record.detail,
            operation_id: record.operation_id,
            shard: record.shard_id,
            epoch: record.epoch,
            action_id: record.action_id,
            need: need.profile_fingerprint,
            need_cluster: need.cluster_id,
            group: need.group,
            priority: record.priority,
            shape: record.shape.unwrap_or_default().resources,
            purpose: record.purpose,
            why: record.why,
            node: record.node,
            victim_priority: record.victim_priority,
            instance_type: chosen.instance_type,
            zone: chosen.zone,
            provider: chosen.provider,
            capacity_type: chosen.capacity_type,
            price,
            effective_cost: chosen.effective_cost,
            alternatives: record.alternatives.into_iter().map(Into::into).collect(),
            duration_ms: record.duration_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_infinite_cost_survives_json() {
        for (cost, text) in [(Cost(f64::INFINITY), "\"unbounded\""), (Cost(0.25), "0.25")] {
            assert_eq!(serde_json::to_string(&cost).unwrap(), text);
            assert_eq!(serde_json::from_str::<Cost>(text).unwrap(), cost);
        }
        assert!(serde_json::from_str::<Cost>("\"cheap\"").is_err());
    }
}
