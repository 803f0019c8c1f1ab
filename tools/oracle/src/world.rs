//! The input and output types of the reference implementation.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_engine::{ActionKind, Facts, MatchingSupply, Policy, Preemption, SameVerdict, UnmetReason};
use bigfleet_types::{
    ClusterId, Fingerprint, Group, Machine, MachineId, Need, NeedKey, Resources, UnixNanos,
};

/// Everything that a decision depends on.
#[derive(Debug, Clone, Default)]
pub struct World {
    /// The fleet, ids distinct, in any order.
    pub machines: Vec<(Machine, Facts)>,
    /// The rows of every cluster that has demand, in any order. Missing arrival times are not filled in.
    pub demand: BTreeMap<ClusterId, Vec<Need>>,
    /// The clusters that have reported their demand.
    pub heard: BTreeSet<ClusterId>,
    /// The idle holds, grace periods, delays and victim weights.
    pub policy: Policy,
    /// The time of the decision.
    pub now: UnixNanos,
}

/// The result of a decision.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The actions, in emission order.
    pub actions: Vec<Action>,
    /// Every machine that some Need claims.
    pub claimed: BTreeSet<MachineId>,
    /// One per Need after merging and folding, in precedence order.
    pub verdicts: Vec<Verdict>,
    /// Unresolved deficits by priority descending, then fingerprint, cluster, group.
    pub shortfalls: Vec<Shortfall>,
}

/// An action on one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Action {
    /// The kind of action.
    pub kind: ActionKind,
    /// The machine to act on.
    pub machine: MachineId,
    /// The destination; the source of a Preempt or Reclaim; `None` for Delete.
    pub cluster: Option<ClusterId>,
    /// The Need served, or the preemptor; `None` for Reclaim and Delete.
    pub need: Option<NeedKey>,
    /// How long the drain may take.
    pub grace: Duration,
    /// The preemptor's priority; 0 unless Preempt.
    pub preemptor_priority: i32,
    /// The tag in the audit log.
    pub reason: &'static str,
}

/// The result for one Need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The Need, after folding.
    pub key: NeedKey,
    /// Its priority.
    pub priority: i32,
    /// The gangs behind a folded Need; empty for any other.
    pub members: Vec<MemberVerdict>,
    /// Whether its claims cover it.
    pub satisfied: bool,
    /// The resources missing after Phase 1, or after a gang that moves has released its acquired machines.
    pub residual: Resources,
    /// Its machines, in the order of crediting and then acquisition.
    pub machines: Vec<MachineId>,
    /// How many of them are bootstrapped.
    pub bootstraps: usize,
    /// How many of them are provisioned.
    pub provisions: usize,
    /// The chosen domain and the candidates of a gang that is not folded.
    pub same: Option<SameVerdict>,
    /// Why it is not satisfied.
    pub reason: UnmetReason,
    /// The number of machines that could serve the Need, or `None` if it is satisfied.
    pub supply: Option<MatchingSupply>,
    /// The victims preempted for the Need, if any.
    pub preemption: Option<Preemption>,
}

/// One gang of a folded Need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberVerdict {
    /// The gang's fingerprint before folding.
    pub fingerprint: Fingerprint,
    /// The gang's group before folding.
    pub group: Group,
    /// Whether the folded Need's machines cover this gang.
    pub satisfied: bool,
}

/// Demand that no phase could meet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortfall {
    /// The unmet Need.
    pub key: NeedKey,
    /// The Need's priority.
    pub priority: i32,
    /// The missing resources.
    pub deficit: Resources,
    /// Whether something was preempted for it.
    pub preempted: bool,
}
