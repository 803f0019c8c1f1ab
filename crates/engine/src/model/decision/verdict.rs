//! Verdicts: the result of a decision for each Need.

use std::sync::Arc;

use bigfleet_types::{ClusterId, Need, NeedKey, Resources, UnixNanos};

/// Why a Need is not satisfied. The numbers are those of the wire protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum UnmetReason {
    /// Satisfied.
    Unspecified = 0,
    /// Needs of higher or equal precedence hold the matching machines.
    PriorityStarved = 1,
    /// No machine of the fleet could serve it.
    NoMatchingSupply = 2,
    /// No single domain can hold it.
    TopologyUnsatisfiable = 3,
    /// Preempting every eligible victim is not enough.
    PreemptionExhausted = 4,
}

/// The number of machines in the fleet that could serve a Need, claimed or not. Each count is capped at 256.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MatchingSupply {
    /// Idle machines.
    pub idle: u16,
    /// Configured machines.
    pub configured: u16,
    /// Speculative machines.
    pub speculative: u16,
    /// Whether a count was capped.
    pub capped: bool,
}

/// The result of a decision for one Need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The Need.
    pub need: Arc<Need>,
    /// Its key.
    pub key: NeedKey,
    /// When it was first seen.
    pub arrival: UnixNanos,
    /// Whether the machines that it claims cover it.
    pub satisfied: bool,
    /// The missing resources; empty when satisfied.
    pub residual: Resources,
    /// The number of machines claimed, both bound and newly acquired.
    pub claimed: u32,
    /// Of these, Idle machines to be bootstrapped.
    pub bootstraps: u32,
    /// Of these, Speculative machines to be provisioned.
    pub provisions: u32,
    /// Why it is not satisfied.
    pub reason: UnmetReason,
    /// The machines that could serve it; `None` when it is satisfied.
    pub supply: Option<MatchingSupply>,
    /// The domain of a gang; `None` for a Need without `Same` and for a fold.
    pub same: Option<SameVerdict>,
    /// The machines preempted for it, if any.
    pub preemption: Option<Preemption>,
    /// The gangs that were folded into this Need, by arrival, fingerprint and group; empty for any other.
    pub gangs: Gangs,
}

impl Verdict {
    /// A value that is unique within a decision: the key, and whether the Need is a fold. The key alone is
    /// not, because a row may have the same key as a fold.
    #[must_use]
    pub fn identity(&self) -> (NeedKey, bool) {
        (self.key.clone(), !self.gangs.is_empty())
    }
}

/// The topology domain chosen for a gang.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SameVerdict {
    /// The chosen value of the gang's key; `None` when no domain has a useful machine.
    pub domain: Option<Arc<str>>,
    /// Whether that domain can hold the whole gang. True for a gang that requests nothing.
    pub satisfiable: bool,
    /// The domains with the highest coverage, at most 6. The chosen one need not be among them.
    pub candidates: Vec<Candidate>,
}

impl SameVerdict {
    /// The maximum number of candidates.
    pub(crate) const CANDIDATES: usize = 6;
}

/// A domain that was considered for a gang.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The value of the gang's key.
    pub domain: Arc<str>,
    /// The coverage of the scarcest resource in thousandths, at most 1000.
    pub per_mille: u16,
    /// Whether the whole gang fits.
    pub satisfiable: bool,
}

/// The machines preempted for a Need in one decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preemption {
    /// The number of machines.
    pub victims: u32,
    /// Their total capacity.
    pub freed: Resources,
}

/// The gangs of a folded Need. A large fleet folds half a million gangs, so their verdicts are built on
/// access.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Gangs {
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) needs: Option<Arc<[Arc<Need>]>>,
    /// The length of the satisfied prefix of `needs`.
    pub(crate) satisfied: usize,
}

impl Gangs {
    /// `needs` are the gangs of `cluster`, sorted by arrival, fingerprint and group. The first `satisfied` of
    /// them are satisfied.
    #[must_use]
    pub fn new(cluster: ClusterId, needs: Arc<[Arc<Need>]>, satisfied: usize) -> Self {
        Self { cluster: Some(cluster), needs: Some(needs), satisfied }
    }

    /// The number of gangs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.needs.as_ref().map_or(0, |needs| needs.len())
    }

    /// Whether there are no gangs, which means that the Need is not a fold.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The gang at an index in the order of arrival, fingerprint and group.
    #[must_use]
    pub fn get(&self, at: usize) -> Option<GangVerdict> {
        let need = self.needs.as_ref()?.get(at)?;
        Some(GangVerdict {
            key: need.key(self.cluster.as_ref()?),
            arrival: need.arrival.unwrap_or_default(),
            satisfied: at < self.satisfied,
            need: need.clone(),
        })
    }

    /// All gangs by arrival, fingerprint and group.
    pub fn iter(&self) -> impl Iterator<Item = GangVerdict> {
        (0..self.len()).filter_map(|at| self.get(at))
    }
}

/// One gang of a folded Need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GangVerdict {
    /// The gang as its cluster submitted it.
    pub need: Arc<Need>,
    /// Its key.
    pub key: NeedKey,
    /// When it was first seen.
    pub arrival: UnixNanos,
    /// Whether the machines of the folded Need hold it. If not, it lacks its whole aggregate.
    pub satisfied: bool,
}
