//! Maps pods to their `CapacityRequest`s and penalties.

use bigfleet_types::{PenaltyBucket, Quantity};
use hashbrown::{HashMap, HashSet};

use super::objects::Pod;
use crate::objects::{CapacityRequest, Uid};

/// The interruption and reclamation penalty of a pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Penalties {
    pub(crate) interruption: PenaltyBucket,
    pub(crate) reclamation: PenaltyBucket,
}

impl Penalties {
    pub(crate) const NONE: Self =
        Self { interruption: PenaltyBucket::ZERO, reclamation: PenaltyBucket::ZERO };

    /// The field-wise maximum.
    pub(crate) fn max(self, other: Self) -> Self {
        Self {
            interruption: self.interruption.max(other.interruption),
            reclamation: self.reclamation.max(other.reclamation),
        }
    }

    pub(crate) fn is_pinned(self) -> bool {
        self.interruption.max(self.reclamation) == PenaltyBucket::PINNED
    }
}

/// The highest priority and penalties of some pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Importance {
    pub(crate) priority: i32,
    pub(crate) penalties: Penalties,
}

impl Importance {
    pub(crate) const NONE: Self = Self { priority: i32::MIN, penalties: Penalties::NONE };

    pub(crate) fn max(self, priority: i32, penalties: Penalties) -> Self {
        Self { priority: self.priority.max(priority), penalties: self.penalties.max(penalties) }
    }

    pub(crate) fn highest(all: impl Iterator<Item = Self>) -> Option<Self> {
        all.reduce(|highest, one| highest.max(one.priority, one.penalties))
    }
}

/// The requests that pods own.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// The pods whose demand is read from the pod itself. Such a request has the pod's UID.
    direct: HashSet<Uid>,
    by_pod: HashMap<Uid, Uid>,
    owners: HashMap<Uid, Uid>,
    /// By pod, without those that have none. Most have none, and every scan asks for each pod.
    penalties: HashMap<Uid, Penalties>,
}

impl Requests {
    /// Inserts or updates a pod's request, whose UID is `uid`. Returns `false` if that and its penalties are unchanged.
    pub(crate) fn put(&mut self, uid: &Uid, request: &CapacityRequest, pod: &Uid) -> bool {
        let bucket = |dollars: &Option<String>| {
            let dollars = dollars.as_deref().and_then(|text| Quantity::parse(text).ok());
            dollars.map_or(PenaltyBucket::ZERO, PenaltyBucket::from_dollars)
        };
        let penalties = Penalties {
            interruption: bucket(&request.interruption_penalty),
            reclamation: bucket(&request.reclamation_penalty),
        };
        let before = if penalties == Penalties::NONE {
            self.penalties.remove(pod)
        } else {
            self.penalties.insert(pod.clone(), penalties)
        };
        let is_new = if uid == pod {
            self.direct.insert(pod.clone())
        } else {
            self.owners.insert(uid.clone(), pod.clone());
            self.by_pod.insert(pod.clone(), uid.clone()).as_ref() != Some(uid)
        };
        is_new || before.unwrap_or(Penalties::NONE) != penalties
    }

    /// Removes a request and returns the pod that owned it.
    pub(crate) fn remove(&mut self, request: &str) -> Option<Uid> {
        let pod = self.direct.take(request).or_else(|| self.owners.remove(request))?;
        // The pod may already have a newer request.
        if self.by_pod.get(&pod).is_none_or(|known| &**known == request) {
            self.penalties.remove(&pod);
            self.by_pod.remove(&pod);
        }
        Some(pod)
    }

    pub(super) fn stored_owner(&self, pod: &str) -> Option<&Uid> {
        self.by_pod.get_key_value(pod).map(|(pod, _)| pod)
    }

    /// The uids of all requests.
    pub(crate) fn uids(&self) -> impl Iterator<Item = &Uid> {
        self.owners.keys().chain(&self.direct)
    }

    /// The uid of a pod's request.
    pub(crate) fn of(&self, pod: &Pod) -> Option<&Uid> {
        self.by_pod.get(&pod.uid).or_else(|| self.direct.get(&pod.uid))
    }

    /// A pod's penalties. Its annotations count too, so that a pinned pod is protected before it has a request.
    pub(crate) fn penalties(&self, pod: &Pod) -> Penalties {
        let annotated = Penalties {
            interruption: pod.spec.interruption.unwrap_or(PenaltyBucket::ZERO),
            reclamation: pod.spec.reclamation.unwrap_or(PenaltyBucket::ZERO),
        };
        self.penalties.get(&pod.uid).map_or(annotated, |penalties| penalties.max(annotated))
    }
}
