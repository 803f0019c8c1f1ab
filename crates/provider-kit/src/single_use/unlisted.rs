//! The parts of a platform whose hosts cannot be listed.

use bigfleet_proto::v1alpha1 as pb;
use schemars::JsonSchema;
use serde::Deserialize;

/// A part of the platform whose hosts cannot be listed now. A machine is in it if it matches every field that is set.
///
/// Its slots are withheld, and its machines keep their state. Hosts that are listed nevertheless count as usual.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Unlisted {
    /// The cause and its remedy. Users see it in the Events of their pods.
    pub reason: String,
    /// The cluster, which includes all node classes that are only for it; empty for all.
    #[serde(default)]
    pub cluster: String,
    /// The node class; empty for all.
    #[serde(default)]
    pub node_class: String,
    /// The zone; empty for all.
    #[serde(default)]
    pub zone: String,
}

impl Unlisted {
    /// Covers one zone.
    #[must_use]
    pub fn zone(name: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { zone: name.into(), reason: reason.into(), ..Self::default() }
    }

    /// Covers one node class.
    #[must_use]
    pub fn node_class(name: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { node_class: name.into(), reason: reason.into(), ..Self::default() }
    }

    /// Covers one cluster. Use it if not even the names of the cluster's node classes can be read.
    #[must_use]
    pub fn cluster(id: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { cluster: id.into(), reason: reason.into(), ..Self::default() }
    }

    pub(crate) fn covers(&self, machine: &pb::Machine) -> bool {
        let matches = |wanted: &str, actual: &str| wanted.is_empty() || wanted == actual;
        // A machine that was rebuilt from a damaged record has no node class or zone, and could be in any.
        let is_here = machine.node_class.is_empty()
            || (matches(&self.node_class, &machine.node_class) && matches(&self.zone, &machine.zone));
        is_here && (matches(&self.cluster, &machine.cluster) || self.cluster == machine.only_cluster)
    }
}
