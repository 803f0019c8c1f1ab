//! The fleet policy: its rules, and how much of each is in use.

use bigfleet_inspect::cost::CommitmentPrice;
use bigfleet_proto::v1alpha1 as wire;
use schemars::JsonSchema;
use serde::Serialize;

use crate::values::{text, time};

/// A limit or a floor, and how much of it is in use.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct BoundUse {
    /// `machines`, `dollarsPerHour` or the name of a resource.
    measure: String,
    /// In machines, dollars an hour, or the resource's base unit, such as cores or bytes.
    bound: f64,
    used: f64,
    /// For display, such as `64Gi`.
    bound_text: String,
    used_text: String,
}

pub(super) fn bounds(all: &[wire::BoundUse]) -> Vec<BoundUse> {
    let bound = |one: &wire::BoundUse| BoundUse {
        measure: one.measure.clone(),
        bound: one.bound,
        used: one.used,
        bound_text: one.bound_text.clone(),
        used_text: one.used_text.clone(),
    };
    all.iter().map(bound).collect()
}

/// A shard's share of prepaid capacity.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Commitment {
    name: String,
    /// How much it covers, and how much of that is in use.
    covers: Option<BoundUse>,
    /// The hosts to which it applies.
    machines: i64,
    /// 0 once it has expired, and null if the policy gives no price.
    dollars_per_hour: Option<f64>,
    /// The part of that which no host uses. Null if there is a problem.
    waste_per_hour: Option<f64>,
    /// Why its price is in no total, if it is missing or implausible.
    problem: Option<String>,
    until: Option<String>,
    has_expired: bool,
}

fn commitment(one: &wire::CommitmentStatus) -> Commitment {
    let CommitmentPrice { dollars_per_hour, waste_per_hour, problem } = CommitmentPrice::of(one);
    Commitment {
        name: one.name.clone(),
        covers: bounds(one.covers.as_slice()).pop(),
        machines: one.machines,
        dollars_per_hour,
        waste_per_hour,
        problem,
        until: time(one.until_unix_nanos),
        has_expired: one.has_expired,
    }
}

/// The policy file of a shard.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ShardPolicy {
    pub(super) file: String,
    /// Of the content in force, in hexadecimal.
    sha256: String,
    loaded_at: Option<String>,
    /// Why the file's present content is not in force.
    pub(super) error: Option<String>,
    /// The shard's share of the fleet's limits.
    fleet_limits: Vec<BoundUse>,
    commitments: Vec<Commitment>,
    /// The fleet has limits and this shard has no share of them, so it buys nothing.
    pub(super) lacks_share: bool,
    /// Clusters that the file names and that this shard has not seen; at most 100.
    pub(super) unknown_clusters: Vec<String>,
    pub(super) unknown_cluster_count: i64,
}

impl ShardPolicy {
    pub(super) fn new(status: &wire::PolicyStatus) -> Option<Self> {
        Some(Self {
            file: text(&status.file)?,
            sha256: status.sha256.clone(),
            loaded_at: time(status.loaded_unix_nanos),
            error: text(&status.error),
            fleet_limits: bounds(&status.fleet_limits),
            commitments: status.commitments.iter().map(commitment).collect(),
            lacks_share: status.lacks_share,
            unknown_clusters: status.unknown_clusters.clone(),
            unknown_cluster_count: status.unknown_cluster_count,
        })
    }
}

/// How fast other clusters may preempt a cluster's machines with pods.
#[derive(Debug, Serialize, JsonSchema)]
struct PreemptionRate {
    /// The most that it loses at once.
    machines: i64,
    /// The time over which that number is refilled.
    seconds: f64,
    /// How many it may lose now.
    available: i64,
}

/// The rules of one cluster.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClusterPolicy {
    limits: Vec<BoundUse>,
    floor: Vec<BoundUse>,
    /// Against other clusters, a higher priority counts as this one.
    max_priority: Option<i32>,
    preemption: Option<PreemptionRate>,
    /// Its machines with pinned pods are not preempted.
    spare_pinned: bool,
    /// Such as `on-demand`. Empty if all are allowed.
    capacity_types: Vec<String>,
    /// The rule that holds back its demand now, in words.
    restraint: Option<String>,
}

impl From<wire::ClusterPolicy> for ClusterPolicy {
    fn from(rules: wire::ClusterPolicy) -> Self {
        Self {
            limits: bounds(&rules.limits),
            floor: bounds(&rules.floor),
            max_priority: rules.max_priority,
            preemption: rules.preemption_machines.map(|machines| PreemptionRate {
                machines,
                seconds: rules.preemption_seconds,
                available: rules.preemption_available,
            }),
            spare_pinned: rules.spare_pinned,
            capacity_types: rules.capacity_types,
            restraint: text(&rules.restraint),
        }
    }
}
