//! The node reports in force, and which of their entries apply.
//!
//! An entry applies only to a machine that is bound to the reporting cluster, and only to the binding that
//! the operator knew of. The protocol does not identify bindings, so this is inferred from the order of
//! frames: a roll-up sent after the answer to a bootstrap request describes the new binding.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_proto::validate::rollup::Report;
use bigfleet_types::placement::{NodeReport, NodeUse};
use bigfleet_types::{ClusterId, Machine, MachineId, pool};

use crate::control::state::inventory::Inventory;
use crate::io::Position;

/// A binding that no roll-up in force is known to describe.
#[derive(Debug)]
struct NewBinding {
    /// Roll-ups from this position on describe the binding. `None` until the operator has been told of it.
    known_from: Option<Position>,
    /// The DRAINED or FAILED that ended the previous binding. The Node object outlives a binding, so an
    /// operator may repeat that value for a while; applying it would release the machine again.
    leftover: Option<NodeUse>,
}

/// The report of one cluster.
#[derive(Debug)]
pub(crate) struct ClusterReport {
    pub(crate) report: Arc<Report>,
    /// Where the last accepted roll-up was in its stream.
    pub(crate) position: Position,
    new_bindings: BTreeMap<MachineId, NewBinding>,
    /// Whether the ignored entries of `report` have been counted.
    pub(crate) counted: bool,
}

impl ClusterReport {
    /// Why the entry about a machine does not apply, as a metric label.
    pub(crate) fn rejection(
        &self,
        cluster: &ClusterId,
        id: &MachineId,
        inventory: &Inventory,
    ) -> Option<&'static str> {
        match inventory.get(id).and_then(|record| binding(&record.machine)) {
            None => Some("not_bound"),
            Some(owner) if owner != cluster => Some("other_cluster"),
            Some(_) => self.new_bindings.contains_key(id).then_some("earlier_binding"),
        }
    }
}

/// The reports of all clusters whose roll-up in force sets `placement`.
#[derive(Debug, Default)]
pub(crate) struct Reports {
    pub(crate) clusters: BTreeMap<ClusterId, ClusterReport>,
    /// Caches the applicable entries that the engine has. A new report or a changed binding invalidates a
    /// cluster through `dirty`.
    pub(crate) applied: BTreeMap<ClusterId, Arc<NodeReport>>,
    /// Clusters for which `applied` may be out of date.
    pub(crate) dirty: BTreeSet<ClusterId>,
    /// Whether the set of requested label keys may have changed.
    pub(crate) keys_changed: bool,
}

/// The cluster that a machine serves or is joining.
pub(crate) fn binding(machine: &Machine) -> Option<&ClusterId> {
    machine.cluster.as_ref().filter(|_| machine.state.is_bound())
}

impl Reports {
    pub(crate) fn get(&self, cluster: &ClusterId) -> Option<&ClusterReport> {
        self.clusters.get(cluster)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&ClusterId, &ClusterReport)> {
        self.clusters.iter()
    }

    /// The reports as the engine has them.
    pub(crate) fn applied(&self) -> impl Iterator<Item = (&ClusterId, &Arc<NodeReport>)> {
        self.applied.iter()
    }

    /// The use of a machine that is bound to `cluster`, if it is reported for this binding.
    pub(crate) fn node_use(&self, cluster: &ClusterId, id: &MachineId) -> Option<NodeUse> {
        let known = self.clusters.get(cluster).filter(|known| !known.new_bindings.contains_key(id))?;
        known.report.usage.nodes.get(id).map(|usage| usage.node_use)
    }

    /// Whether the operator asks for the machine's host to be deleted after its drain.
    pub(crate) fn is_retiring(&self, cluster: &ClusterId, id: &MachineId) -> bool {
        self.node_use(cluster, id).is_some()
            && self.clusters.get(cluster).is_some_and(|known| known.report.retiring.contains(id))
    }

    /// The operator's reason for the use of a machine, if it gives one.
    pub(crate) fn reason(&self, cluster: &ClusterId, id: &MachineId) -> Option<&Arc<str>> {
        self.clusters.get(cluster)?.report.reasons.get(id)
    }

    /// The machine's pool. Only the report knows of a node that a pool has adopted.
    pub(crate) fn pool(&self, machine: &Machine) -> Option<Arc<str>> {
        let cluster = machine.cluster.as_ref()?;
        let known = self.clusters.get(cluster).filter(|known| !known.new_bindings.contains_key(&machine.id));
        let reported = known.and_then(|known| known.report.pool_of.get(&machine.id)).cloned();
        reported.or_else(|| pool::name(machine.attribution.group.as_deref()?).map(Arc::from))
    }

    /// Whether the report in force has an entry about the machine, whether or not it applies.
    pub(crate) fn mentions(&self, cluster: &ClusterId, id: &MachineId) -> bool {
        self.clusters.get(cluster).is_some_and(|known| known.report.usage.nodes.contains_key(id))
    }

    /// Stores the report of an accepted roll-up; `None` if it has no `placement`. Returns whether a cycle is
    /// needed.
    pub(crate) fn accept(
        &mut self,
        cluster: &ClusterId,
        report: Option<Arc<Report>>,
        position: Position,
    ) -> bool {
        let Some(report) = report else {
            let dropped = self.clusters.remove(cluster).is_some();
            if dropped {
                self.dirty.insert(cluster.clone());
                self.keys_changed = true;
            }
            return dropped;
        };
        let known = self.clusters.entry(cluster.clone()).or_insert_with(|| ClusterReport {
            report: Arc::default(),
            position,
            new_bindings: BTreeMap::new(),
            counted: false,
        });
        let mut changed = !Arc::ptr_eq(&known.report, &report);
        known.counted &= !changed;
        self.keys_changed |= changed && known.report.label_keys != report.label_keys;
        let new_session = known.position.session != position.session;
        known.new_bindings.retain(|id, binding| {
            let node_use = report.usage.nodes.get(id).map(|usage| usage.node_use);
            if new_session || node_use != binding.leftover {
                binding.leftover = None;
            }
            let described =
                binding.leftover.is_none() && binding.known_from.is_some_and(|from| from <= position);
            changed |= described && node_use.is_some();
            !described
        });
        (known.report, known.position) = (report, position);
        if changed {
            self.dirty.insert(cluster.clone());
        }
        changed || new_session
    }

    /// Records that a machine joined or left a cluster. `began` is true if this process saw the binding
    /// begin.
    pub(crate) fn binding_changed(&mut self, cluster: &ClusterId, id: &MachineId, began: bool) {
        let Some(known) = self.clusters.get_mut(cluster) else { return };
        let node_use = known.report.usage.nodes.get(id).map(|usage| usage.node_use);
        if node_use.is_some() {
            self.dirty.insert(cluster.clone());
        }
        if began {
            let leftover = node_use.filter(|node_use| matches!(node_use, NodeUse::Drained | NodeUse::Failed));
            known.new_bindings.insert(id.clone(), NewBinding { known_from: None, leftover });
        } else {
            known.new_bindings.remove(id);
        }
    }

    /// Roll-ups from `position` on come from an operator that knows of the machine's present binding.
    pub(crate) fn binding_known(&mut self, cluster: &ClusterId, id: &MachineId, position: Position) {
        if let Some(binding) = self.clusters.get_mut(cluster).and_then(|known| known.new_bindings.get_mut(id))
        {
            binding.known_from.get_or_insert(position);
        }
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::placement::NodeUsage;

    use super::*;
    use crate::io::SessionId;

    #[test]
    fn a_rollup_that_the_bootstrap_response_overtook_does_not_describe_the_new_binding() {
        let (cluster, id) = (ClusterId::trusted("a"), MachineId::trusted("m"));
        let at = |answers| Position { session: SessionId(1), answers };
        let mut report = Report::default();
        Arc::make_mut(&mut report.usage).nodes.insert(id.clone(), NodeUsage::new(NodeUse::Empty));
        let (mut reports, report) = (Reports::default(), Some(Arc::new(report)));
        reports.accept(&cluster, report.clone(), at(0));
        reports.binding_changed(&cluster, &id, true);
        reports.binding_known(&cluster, &id, at(1));
        reports.accept(&cluster, report.clone(), at(0));
        assert_eq!(reports.node_use(&cluster, &id), None);
        reports.accept(&cluster, report, at(1));
        assert_eq!(reports.node_use(&cluster, &id), Some(NodeUse::Empty));
    }
}
