//! What the engine answers.

use std::sync::Arc;

use bigfleet_types::{ClusterId, Need, NeedKey, Resources, UnixNanos};

/// Why a Need is not satisfied. Numbers as on the wire.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum UnmetReason {
    /// Satisfied.
    Unspecified = 0,
    /// Others go first.
    PriorityStarved = 1,
    /// No machine of the fleet could serve it.
    NoMatchingSupply = 2,
    /// No single domain can hold it.
    TopologyUnsatisfiable = 3,
    /// Even preempting all that may be preempted does not suffice.
    PreemptionExhausted = 4,
}

/// How many machines of the whole fleet could serve a Need, whoever holds them; each count is at most 256.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MatchingSupply {
    /// Idle ones.
    pub idle: u16,
    /// Configured ones.
    pub configured: u16,
    /// Speculative ones.
    pub speculative: u16,
    /// Whether a count was cut at 256.
    pub capped: bool,
}

/// What became of one Need in this pass.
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
    /// What is missing; empty when satisfied.
    pub residual: Resources,
    /// Machines claimed, bound and newly acquired ones.
    pub claimed: u32,
    /// Of these, Idle machines to be bootstrapped.
    pub bootstraps: u32,
    /// Of these, Speculative machines to be provisioned.
    pub provisions: u32,
    /// Why it is not satisfied.
    pub reason: UnmetReason,
    /// What could serve it; only when it is not satisfied.
    pub supply: Option<MatchingSupply>,
    /// Where a gang goes; `None` for a Need without `Same` and for a folded one.
    pub same: Option<SameVerdict>,
    /// What is preempted for it, if anything.
    pub preemption: Option<Preemption>,
    /// The gangs that were folded into this Need, by arrival, fingerprint and group; empty for any other.
    pub gangs: Gangs,
}

impl Verdict {
    /// What no other verdict of a decision has: the key, and whether the Need is a fold. A row may bear the key of a fold.
    #[must_use]
    pub fn identity(&self) -> (NeedKey, bool) {
        (self.key.clone(), !self.gangs.is_empty())
    }
}

/// Where a gang goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SameVerdict {
    /// The chosen value of its key; `None` when no value offers anything.
    pub domain: Option<Arc<str>>,
    /// Whether that domain can hold the whole gang. True for a gang that wants nothing.
    pub satisfiable: bool,
    /// The best values by coverage, at most 6, the chosen one perhaps not among them.
    pub candidates: Vec<Candidate>,
}

impl SameVerdict {
    /// How many it names at most.
    pub(crate) const CANDIDATES: usize = 6;
}

/// A value that was considered for a gang.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    /// The value.
    pub domain: Arc<str>,
    /// How much of the scarcest resource is there, in thousandths, at most 1000.
    pub per_mille: u16,
    /// Whether the whole gang fits.
    pub satisfiable: bool,
}

/// What is preempted for a Need in this pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Preemption {
    /// How many machines.
    pub victims: u32,
    /// Their capacity together.
    pub freed: Resources,
}

/// The gangs of a folded Need. Half a million fold in a large fleet, so each verdict is made when it is read.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Gangs {
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) needs: Option<Arc<[Arc<Need>]>>,
    /// How many of the first are satisfied.
    pub(crate) satisfied: usize,
}

impl Gangs {
    /// The gangs of a cluster in the order of arrival, fingerprint and group, of which so many of the first are
    /// satisfied.
    #[must_use]
    pub fn new(cluster: ClusterId, needs: Arc<[Arc<Need>]>, satisfied: usize) -> Self {
        Self { cluster: Some(cluster), needs: Some(needs), satisfied }
    }

    /// How many gangs there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.needs.as_ref().map_or(0, |needs| needs.len())
    }

    /// Whether the Need is no fold.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The gang at a place in the order of arrival, fingerprint and group.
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
    /// The gang as its cluster wants it.
    pub need: Arc<Need>,
    /// Its key.
    pub key: NeedKey,
    /// When it was first seen.
    pub arrival: UnixNanos,
    /// Whether the machines of the folded Need hold it. If not, it lacks its whole aggregate.
    pub satisfied: bool,
}
