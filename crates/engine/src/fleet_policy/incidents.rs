//! Rules that hold for some clusters until a given time.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use bigfleet_types::{ClusterId, Operator, Requirement, UnixNanos, keys};

/// The clusters and the time for which a rule holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incident {
    /// Empty for all.
    pub clusters: BTreeSet<ClusterId>,
    /// From this time on it has no effect.
    pub until: UnixNanos,
}

impl Incident {
    /// Whether it holds for a cluster at `now`.
    #[must_use]
    pub fn applies(&self, cluster: &ClusterId, now: UnixNanos) -> bool {
        now < self.until && (self.clusters.is_empty() || self.clusters.contains(cluster))
    }
}

/// Machines that are not acquired. At least one of the lists has an entry, and an empty one matches all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exclusion {
    /// For whom and until when.
    pub incident: Incident,
    /// Their zones.
    pub zones: Vec<Arc<str>>,
    /// Their types.
    pub instance_types: Vec<Arc<str>>,
}

impl Exclusion {
    /// Whether it names the machines of a type in a zone.
    #[must_use]
    pub fn covers(&self, instance_type: &str, zone: &str) -> bool {
        let has = |names: &[Arc<str>], name: &str| names.is_empty() || names.iter().any(|one| &**one == name);
        has(&self.instance_types, instance_type) && has(&self.zones, zone)
    }

    /// Requirements that none of its machines meets. With both zones and types, they also refuse some others.
    pub fn requirements(&self) -> impl Iterator<Item = Requirement> {
        let lists = [(keys::ZONE, &self.zones), (keys::INSTANCE_TYPE, &self.instance_types)];
        let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
        lists.map(|(key, names)| Requirement {
            key: key.into(),
            operator: Operator::NotIn,
            values: names.clone(),
        })
    }
}

/// Such as `m5.large in us-east-1a`.
impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let types = if self.instance_types.is_empty() {
            "machines".to_owned()
        } else {
            self.instance_types.join(", ")
        };
        if self.zones.is_empty() {
            f.write_str(&types)
        } else {
            write!(f, "{types} in {}", self.zones.join(", "))
        }
    }
}
