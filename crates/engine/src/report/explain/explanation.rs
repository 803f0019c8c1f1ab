//! The types of an explanation: why each Need got or did not get each machine, and what each action was
//! chosen over.
//!
//! An explanation is computed after the phases, only on request, and does not change the decision.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{
    CapacityType, ClusterId, EffectiveCost, MachineId, MachineState, NanoDollars, Need, NeedKey, Probability,
    Resources, StampedPenalty, UnixNanos,
};

use crate::demand::Row;
use crate::model::decision::ActionKind;
use crate::model::symbols::Symbols;

/// The maximum number of alternatives listed for an action.
pub(crate) const RUNNERS_UP: usize = 3;
/// The maximum number of rivals listed for a Need.
pub(super) const RIVALS: usize = 6;

/// Selects what [`crate::Engine::decide_explained`] explains.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Question {
    /// Only the Needs of this cluster and the actions on its machines; `None` for all clusters.
    pub cluster: Option<ClusterId>,
    /// Only Needs whose fingerprint begins with these hex digits, and only actions for them.
    pub fingerprint: Option<String>,
}

impl Question {
    /// Whether a Need is selected.
    #[must_use]
    pub(crate) fn is_about(&self, key: &NeedKey) -> bool {
        let begins = |digits: &String| key.fingerprint.to_string().starts_with(digits.as_str());
        self.cluster.as_ref().is_none_or(|cluster| *cluster == key.cluster)
            && self.fingerprint.as_ref().is_none_or(begins)
    }

    /// Whether a row is selected, by its own key or that of a gang folded into it.
    pub(super) fn is_about_row(&self, row: &Row, symbols: &Symbols) -> bool {
        let gangs = row.gangs.as_deref().unwrap_or_default();
        let is_about = |need: &Need| self.is_about(&need.key(symbols.name(row.cluster)));
        is_about(&row.need) || gangs.iter().any(|gang| is_about(gang))
    }

    /// Whether an action is selected by the cluster of its machine, regardless of its Need.
    pub(super) fn is_about_machine_of(&self, cluster: Option<&ClusterId>) -> bool {
        self.fingerprint.is_none() && self.cluster.as_ref().is_none_or(|asked| Some(asked) == cluster)
    }
}

/// The answer to a [`Question`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Explanation {
    /// The selected Needs, in precedence order.
    pub needs: Vec<NeedExplanation>,
    /// The selected actions, in the order of [`crate::Decisions::actions`].
    pub actions: Vec<ActionExplanation>,
}

/// How every machine of the fleet relates to one Need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NeedExplanation {
    /// The index of its verdict in [`crate::Decisions::verdicts`].
    pub verdict: usize,
    /// All machines by class: classes that could serve the Need, then those smaller than its largest pod,
    /// then those that do not match. Each part is in acquisition order.
    pub classes: Vec<ClassExplanation>,
    /// The Needs that hold the most machines that this one could have used, at most 6.
    pub rivals: Vec<Rival>,
}

/// Machines that are interchangeable for a Need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClassExplanation {
    /// Their common attributes.
    pub shape: Shape,
    /// The hourly cost of one of them to this Need, including the interruption risk.
    pub cost: EffectiveCost,
    /// The number of device kinds that they have and this Need does not request.
    pub unrequested: usize,
    /// The number of machines, in any state.
    pub machines: u32,
    /// The machines by rule and state; the counts add up to `machines`.
    pub fates: Vec<Fate>,
}

/// The common attributes of the machines of a class.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    /// Their instance type.
    pub instance_type: Arc<str>,
    /// Their zone.
    pub zone: Arc<str>,
    /// How they are paid for.
    pub capacity_type: CapacityType,
    /// The capacity of one machine.
    pub capacity: Resources,
    /// The hourly price of one machine.
    pub price: NanoDollars,
    /// The probability of an interruption.
    pub interruption_probability: Probability,
    /// Their values of the other label keys that the Need mentions, sorted by key. `None` for an absent
    /// label, or a hostname that no requirement names.
    pub labels: Vec<(Arc<str>, Option<Arc<str>>)>,
}

/// Machines of one class and state to which the same rule applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fate {
    /// The rule.
    pub rule: Rule,
    /// Their state.
    pub state: MachineState,
    /// The number of machines.
    pub machines: u32,
    /// The one with the smallest id.
    pub first: MachineId,
}

/// How a Need uses a machine, or the first rule that prevented it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Rule {
    /// Bound to the Need's cluster or being created for it, and counted as its supply.
    Credited,
    /// Idle, and acquired.
    Bootstrapped,
    /// Speculative, and acquired.
    Provisioned,
    /// Preempted for it.
    Preempted,
    /// Already draining, and will serve the Need afterwards.
    DrainCounted,
    /// Reserved in the domain that the gang moves to.
    ReservedForMove,
    /// Acquired and then released, because the gang moves to another domain.
    Withdrawn,
    /// In an unusable state: Failed, Deleting, or draining for a reclaim.
    NotUsable,
    /// Held back by the shard: cooling down, stuck, out of quota or not owned.
    Withheld,
    /// A requirement on this key does not hold.
    Requirement(Arc<str>),
    /// Smaller than the largest pod.
    BelowMinUnit,
    /// Being created, or draining, for another Need.
    ForAnotherNeed,
    /// Bound to another cluster, and the Need was met without preempting.
    BoundElsewhere,
    /// Bound to another cluster, at an equal or higher priority.
    PriorityNotLower,
    /// Bound, without attribution, to a cluster that has not reported yet.
    ClusterSilent,
    /// Preempted or reserved for a Need that is served earlier.
    TakenInPhase2,
    /// Claimed by a Need that is served earlier, or by one of equal precedence that already has it.
    Claimed,
    /// Offers none of the resources that are still missing at that point.
    NoProgress,
    /// Not in the domain of the gang.
    OtherDomain,
    /// Would break an enforced spread.
    Skew,
    /// The gang cannot be completed, so nothing is bought or preempted for it.
    GangIncomplete,
    /// The Need is covered without it.
    NotNeeded,
}

impl Rule {
    /// Whether the machine serves the Need, now or when it is ready.
    #[must_use]
    pub fn serves(&self) -> bool {
        *self <= Self::ReservedForMove
    }
}

/// A Need that holds machines that another Need could use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rival {
    /// Its key.
    pub key: NeedKey,
    /// Its priority.
    pub priority: i32,
    /// The number of such machines that it holds.
    pub machines: u32,
}

/// The reason for one action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActionExplanation {
    /// The index of the action in [`crate::Decisions::actions`].
    pub action: usize,
    /// The hourly cost of the machine to the Need that it serves; its price for a Reclaim or Delete.
    pub cost: EffectiveCost,
    /// The reason.
    pub why: Why,
}

/// The reason for an action, by kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Why {
    /// A Bootstrap or Provision: the machine is first in acquisition order.
    Acquired {
        /// The machines that would be acquired without this one, best first; at most 3.
        next: Vec<Alternative>,
    },
    /// A Preempt: the best victim.
    Preempted {
        /// The victim.
        victim: Victim,
        /// The machines that would be preempted without this one, best first; at most 3.
        next: Vec<Victim>,
    },
    /// A Reclaim: no Need claims the machine. Within a cluster the most expensive goes first, then the one
    /// with the lowest reclamation penalty.
    Excess {
        /// The reclamation penalty in its attribution.
        reclamation: StampedPenalty,
        /// Since when it has been unclaimed.
        since: UnixNanos,
    },
    /// A Delete: no Need claims the machine, and its idle hold has ended.
    HoldOver {
        /// Since when it has been Idle.
        since: UnixNanos,
        /// The idle hold of its capacity type.
        hold: Duration,
    },
}

/// A machine that could have been acquired instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alternative {
    /// The machine.
    pub machine: MachineId,
    /// Whether it would be bootstrapped or provisioned.
    pub kind: ActionKind,
    /// Its hourly cost to the Need.
    pub cost: EffectiveCost,
}

/// A machine that a Need may preempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Victim {
    /// The machine.
    pub machine: MachineId,
    /// The cluster that it is bound to.
    pub cluster: Option<ClusterId>,
    /// The priority in its attribution or, if higher, that of the Need that claims it.
    pub priority: i32,
    /// The Need that claims it.
    pub claimed_by: Option<NeedKey>,
    /// It is unclaimed and its cluster has reported. Such machines go first, whatever their score.
    pub excess: bool,
    /// Its score in nano-points; the highest goes first.
    pub score: i128,
}
