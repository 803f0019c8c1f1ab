//! The health rules for demand that waits although the fleet has machines which a line of the policy would give it.

use std::collections::BTreeMap;

use bigfleet_engine::fleet_policy::Restraint;
use bigfleet_proto::v1alpha1::ShardProblem;
use bigfleet_types::Protection;

use crate::control::handler::handler;
use crate::control::state::{BufferedEngine, Demand};
use crate::problem::{Kind, of_cluster, problem};

handler! {
    /// Reports the protections and the disks that keep machines from a cluster.
    struct WithheldView {
        reads { engine: BufferedEngine, demand: Demand }
    }
}

impl WithheldView<'_> {
    /// At most one of each kind for a cluster.
    pub(crate) fn problems(&self) -> impl Iterator<Item = ShardProblem> {
        let mut found = BTreeMap::new();
        for (key, restraint) in self.engine.last().restraints.iter() {
            if matches!(restraint, Restraint::Protected { .. } | Restraint::UsedDisks)
                && !self.demand.is_replacement(key)
            {
                found.entry((&key.cluster, restraint.name())).or_insert(restraint);
            }
        }
        found.into_iter().map(|((waiting, _), restraint)| {
            let found = match restraint {
                Restraint::Protected { cluster, protections } => problem(
                    Kind::VictimsProtected,
                    format!("Pods of cluster {waiting} wait for machines that are protected from preemption"),
                    format!("the machines of cluster {cluster} have a lower priority, and are protected by {protections}"),
                    format!(
                        "add machines; or to preempt these, set `preemption: {{ignore: [{}]}}` for that cluster in the fleet policy",
                        Vec::from_iter(protections.iter().map(Protection::name)).join(", ")
                    ),
                ),
                _ => problem(
                    Kind::DisksUsed,
                    format!("Pods of cluster {waiting} wait for hosts that other clusters have used"),
                    "their disks may have those clusters' data, and the provider can neither wipe nor replace them",
                    "if all clusters trust each other, set `defaults: {trustGroup: fleet}` in the fleet policy; otherwise let \
                     the provider wipe disks",
                ),
            };
            of_cluster(waiting, found)
        })
    }
}
