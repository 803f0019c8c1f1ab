//! The rules that can leave a Need unmet although the fleet has machines for it.

use std::fmt;
use std::sync::Arc;

use bigfleet_types::{ClusterId, Protection, Protections};

use crate::model::measure::Measure;

/// The rule that keeps machines from a Need. Its text is for users, and names no other cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Restraint {
    /// A limit of the Need's cluster.
    ClusterLimit {
        /// What it counts.
        measure: Measure,
        /// Its value.
        limit: i64,
        /// The usage once the decision has been carried out.
        used: i64,
    },
    /// A limit of the fleet, or the shard's share of it.
    FleetLimit {
        /// What it counts.
        measure: Measure,
        /// Its value.
        limit: i64,
        /// The usage once the decision has been carried out.
        used: i64,
    },
    /// The preemption rate of a cluster with victims.
    PreemptionRate,
    /// The floor of a cluster with victims.
    Floor,
    /// The capacity types of the Need's cluster.
    CapacityTypes,
    /// The priority ceiling of the Need's cluster, which has this value.
    PriorityCeiling(i32),
    /// The Need's cluster is excluded from this provider.
    Provider(Arc<str>),
    /// The machines of a provider are unknown, and would have to be counted.
    Uncounted,
    /// Machines of a lower priority are protected from preemption.
    Protected {
        /// One cluster that has such machines.
        cluster: ClusterId,
        /// The fewest protections that its policy would have to ignore.
        protections: Protections,
    },
    /// The matching hosts have the disks of a cluster outside the Need's trust group.
    UsedDisks,
    /// The matching machines are excluded for now. The text says which.
    Excluded(String),
    /// The matching machines are in a reservation that has no room.
    Reservation {
        /// Its name.
        name: Arc<str>,
        /// How many machines it has; 0 once it has ended.
        size: i64,
    },
    /// A limit of the Need's CapacityPool.
    PoolLimit {
        /// The pool's name.
        pool: Arc<str>,
        /// What it counts.
        measure: Measure,
        /// Its value.
        limit: i64,
        /// The usage once the decision has been carried out.
        used: i64,
    },
}

impl Restraint {
    /// The kind of rule, as `bigfleet decide` prints it.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::ClusterLimit { .. } => "CLUSTER_LIMIT",
            Self::FleetLimit { .. } => "FLEET_LIMIT",
            Self::PreemptionRate => "PREEMPTION_RATE",
            Self::Floor => "FLOOR",
            Self::CapacityTypes => "CAPACITY_TYPES",
            Self::PriorityCeiling(_) => "PRIORITY_CEILING",
            Self::Provider(_) => "PROVIDER",
            Self::Uncounted => "UNCOUNTED",
            Self::Protected { .. } => "PROTECTED",
            Self::UsedDisks => "USED_DISKS",
            Self::Excluded(_) => "EXCLUDED",
            Self::Reservation { .. } => "RESERVATION",
            Self::PoolLimit { .. } => "POOL_LIMIT",
        }
    }
}

impl fmt::Display for Restraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !matches!(
            self,
            Self::Provider(_)
                | Self::Uncounted
                | Self::PoolLimit { .. }
                | Self::Protected { .. }
                | Self::UsedDisks
                | Self::Reservation { .. }
        ) {
            f.write_str("the fleet policy ")?;
        }
        match self {
            Self::Provider(name) => {
                write!(f, "provider {name} has matching machines, but this cluster does not use it")
            }
            Self::Protected { protections, .. } => write!(
                f,
                "another cluster's machines of a lower priority are protected by {protections}; \
                 `preemption: {{ignore: [{}]}}` for that cluster in the fleet policy would allow their preemption",
                Vec::from_iter(protections.iter().map(Protection::name)).join(", ")
            ),
            Self::UsedDisks => f.write_str(
                "the matching hosts have another cluster's data on their disks, and can be neither wiped nor replaced; \
                 the same `trustGroup` for both clusters in the fleet policy would allow their reuse",
            ),
            Self::Excluded(what) => write!(f, "excludes {what} for now"),
            Self::Reservation { name, size: 0 } => write!(f, "the reservation {name} in the fleet policy has ended or is empty"),
            Self::Reservation { name, size } => write!(f, "all {size} machines of the reservation {name} are in use, and none can be preempted for these pods now"),
            Self::Uncounted => {
                f.write_str("nothing is acquired until the machines of all providers are counted")
            }
            Self::ClusterLimit { measure, limit, used } => {
                let (limit, used) = (measure.describe(*limit), measure.describe(*used));
                write!(f, "limits this cluster to {limit}, and it has {used}")
            }
            Self::PoolLimit { pool, measure, limit, used } => {
                let (limit, used) = (measure.describe(*limit), measure.describe(*used));
                write!(f, "the pool {pool} is limited to {limit}, and it has {used}")
            }
            Self::FleetLimit { measure, limit, used } => {
                let (limit, used) = (measure.describe(*limit), measure.describe(*used));
                write!(f, "limits this shard's on-demand and spot hosts to {limit}, and it has {used}")
            }
            Self::PreemptionRate => f.write_str("limits how fast machines are preempted from other clusters"),
            Self::Floor => f.write_str("keeps the clusters with matching machines at their floors"),
            Self::CapacityTypes => {
                f.write_str("does not allow this cluster the capacity type of the matching machines")
            }
            Self::PriorityCeiling(ceiling) => {
                write!(f, "counts this cluster's priorities as at most {ceiling} against other clusters")
            }
        }
    }
}
