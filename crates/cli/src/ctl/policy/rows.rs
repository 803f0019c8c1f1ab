//! A shard's policy and a cluster's rules, as JSON or YAML and as text.

use std::time::Duration;

use bigfleet_inspect::cost::CommitmentPrice;
use bigfleet_inspect::policy;
use bigfleet_proto::v1alpha1::{BoundUse, CommitmentStatus, GetStatusResponse, PolicyStatus, SessionRow};
use bigfleet_types::duration;
use serde::Serialize;

use crate::ctl::output::{field, fields, optional, or_dash};
use crate::ctl::time;

pub(super) const HEADERS: [&str; 8] =
    ["CLUSTER", "SHARD", "LIMITS", "FLOOR", "MAX PRIORITY", "PREEMPTION", "CAPACITY TYPES", "HELD BACK"];
pub(super) const WIDE_ONLY: [&str; 2] = ["SHARD", "CAPACITY TYPES"];

/// A limit or a floor, in machines, dollars an hour or the resource's base unit.
#[derive(Serialize)]
struct Bound {
    measure: String,
    bound: f64,
    used: f64,
    #[serde(skip)]
    text: String,
}

fn bounds(uses: &[BoundUse]) -> Vec<Bound> {
    let bound = |BoundUse { measure, bound, used, bound_text, used_text }: &BoundUse| Bound {
        measure: measure.clone(),
        bound: *bound,
        used: *used,
        text: format!("{measure} {used_text}/{bound_text}"),
    };
    uses.iter().map(bound).collect()
}

fn joined(bounds: &[Bound]) -> String {
    Vec::from_iter(bounds.iter().map(|bound| bound.text.as_str())).join(", ")
}

#[derive(Serialize)]
struct Commitment {
    name: String,
    covers: Option<Bound>,
    machines: i64,
    /// `None` if it is unknown, as is the waste.
    dollars_per_hour: Option<f64>,
    waste_per_hour: Option<f64>,
    /// Why its price is in no total.
    problem: Option<String>,
    until: Option<String>,
    expired: bool,
}

impl Commitment {
    fn new(status: &CommitmentStatus) -> Self {
        let CommitmentPrice { dollars_per_hour, waste_per_hour, problem } = CommitmentPrice::of(status);
        Self {
            name: status.name.clone(),
            covers: bounds(status.covers.as_slice()).pop(),
            machines: status.machines,
            dollars_per_hour,
            waste_per_hour,
            problem,
            until: time::timestamp(status.until_unix_nanos),
            expired: status.has_expired,
        }
    }

    fn line(&self) -> String {
        let name = &self.name;
        if self.expired {
            return format!("{name}: expired");
        }
        let until = self.until.as_ref().map(|until| format!(", until {until}")).unwrap_or_default();
        let covers = joined(self.covers.as_slice());
        match (self.dollars_per_hour, self.waste_per_hour) {
            (Some(price), Some(waste)) => {
                format!("{name}: {covers}, ${waste:.2} of ${price:.2} an hour unused{until}")
            }
            (Some(_), None) => {
                format!("{name}: not used, because {}", self.problem.as_deref().unwrap_or_default())
            }
            (None, _) => format!("{name}: {covers}, price unknown{until}"),
        }
    }
}

#[derive(Serialize)]
pub(super) struct ShardRow {
    shard: String,
    /// Empty for a shard without a policy, as is `sha256`.
    file: String,
    sha256: String,
    loaded: Option<String>,
    /// Why the file's present content is not in force.
    error: String,
    limited: bool,
    lacks_share: bool,
    /// The shard's share.
    fleet_limits: Vec<Bound>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    commitments: Vec<Commitment>,
    problems: Vec<String>,
    #[serde(skip)]
    summary: String,
}

impl ShardRow {
    pub(super) fn new(status: &GetStatusResponse, policy: &PolicyStatus) -> Self {
        let now = status.freshness.unwrap_or_default().now_unix_nanos;
        let age = time::span(time::seconds_since(policy.loaded_unix_nanos, now).unwrap_or(0));
        Self {
            shard: status.shard_id.clone(),
            file: policy.file.clone(),
            sha256: policy.sha256.clone(),
            loaded: time::timestamp(policy.loaded_unix_nanos),
            error: policy.error.clone(),
            limited: policy.is_limited,
            lacks_share: policy.lacks_share,
            fleet_limits: bounds(&policy.fleet_limits),
            commitments: policy.commitments.iter().map(Commitment::new).collect(),
            problems: policy::of_shard(policy).into_iter().map(|finding| finding.message).collect(),
            summary: format!("{}, sha256 {}, loaded {age} ago", policy.file, policy::short_hash(policy)),
        }
    }

    pub(super) fn has_file(&self) -> bool {
        !self.file.is_empty()
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let lines = [
            field("Shard", &self.shard),
            field("File", if self.has_file() { &self.summary } else { "none" }),
            field("Fleet", joined(&self.fleet_limits)),
        ];
        let commitments = fields("Prepaid", Vec::from_iter(self.commitments.iter().map(Commitment::line)));
        lines
            .into_iter()
            .flatten()
            .chain(commitments)
            .chain(fields("Problem", self.problems.clone()))
            .collect()
    }
}

#[derive(Serialize)]
pub(super) struct ClusterRow {
    pub(super) cluster: String,
    shard: String,
    limits: Vec<Bound>,
    floor: Vec<Bound>,
    max_priority: Option<i32>,
    preemption: Option<Rate>,
    spare_pinned: bool,
    /// Empty: all.
    capacity_types: Vec<String>,
    /// The rule that holds back the cluster's demand, in words.
    held_back: String,
}

#[derive(Serialize)]
struct Rate {
    machines: i64,
    per_seconds: f64,
    available: i64,
}

impl ClusterRow {
    /// `None` if the shard has no policy.
    pub(super) fn new(shard: &str, session: SessionRow) -> Option<Self> {
        let rules = session.policy?;
        let (per_seconds, available) = (rules.preemption_seconds, rules.preemption_available);
        Some(Self {
            cluster: session.cluster_id,
            shard: shard.to_owned(),
            limits: bounds(&rules.limits),
            floor: bounds(&rules.floor),
            max_priority: rules.max_priority,
            preemption: rules.preemption_machines.map(|machines| Rate { machines, per_seconds, available }),
            spare_pinned: rules.spare_pinned,
            capacity_types: rules.capacity_types,
            held_back: rules.restraint,
        })
    }

    pub(super) fn cells(&self) -> [String; HEADERS.len()] {
        let rate = self.preemption.as_ref().map(|Rate { machines, per_seconds, available }| {
            let per = Duration::try_from_secs_f64(*per_seconds).unwrap_or_default();
            format!("{available} of {machines} per {}", duration::print(per))
        });
        let pinned = self.spare_pinned.then(|| "not pinned pods".to_owned());
        [
            self.cluster.clone(),
            self.shard.clone(),
            or_dash(&joined(&self.limits)),
            or_dash(&joined(&self.floor)),
            optional(self.max_priority),
            or_dash(&Vec::from_iter(rate.into_iter().chain(pinned)).join(", ")),
            or_dash(&self.capacity_types.join(",")),
            or_dash(self.held_back.trim_start_matches("the fleet policy ")),
        ]
    }
}
