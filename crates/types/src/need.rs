//! A Need: one cluster's demand for one profile, as resource vectors. The engine computes the machine count.

use std::cmp::Reverse;
use std::sync::Arc;

use crate::{ClusterId, Fingerprint, Group, PenaltyBucket, Profile, Resources, UnixNanos};

/// One row of a cluster's demand.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Need {
    /// The pods' node requirements, topology spread, priority and penalties.
    pub profile: Arc<Profile>,
    /// The sum of the pods' requests.
    pub aggregate: Resources,
    /// The largest pod request for each resource. Every newly acquired machine must offer at least this.
    pub min_unit: Resources,
    /// Separates rows that have the same profile.
    pub group: Group,
    /// When the row was first seen. `None` means unknown and sorts as 0; the component that stores the demand
    /// then fills in the time at which it first saw the row.
    pub arrival: Option<UnixNanos>,
}

impl Need {
    /// The row's key within its cluster.
    #[must_use]
    pub fn key(&self, cluster: &ClusterId) -> NeedKey {
        NeedKey {
            cluster: cluster.clone(),
            fingerprint: self.profile.fingerprint(),
            group: self.group.clone(),
        }
    }

    /// The key that orders Needs by importance; see [`Precedence`].
    #[must_use]
    pub fn precedence(&self) -> Precedence {
        let profile = &self.profile;
        (Reverse(profile.priority()), Reverse(profile.interruption()), Reverse(profile.reclamation()))
    }
}

/// Sorts higher priority first, then higher interruption penalty, then higher reclamation penalty. Only a strictly
/// smaller value ever overrides another Need.
pub type Precedence = (Reverse<i32>, Reverse<PenaltyBucket>, Reverse<PenaltyBucket>);

/// Identifies a Need across the fleet.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NeedKey {
    /// The cluster that has the demand.
    pub cluster: ClusterId,
    /// The fingerprint of the profile.
    pub fingerprint: Fingerprint,
    /// The group within that profile.
    pub group: Group,
}
