//! Decides when a new node has finished starting.

use bigfleet_types::{UnixNanos, is_extended, keys};

use crate::node_annotations::{interruption_deadline, is_our_cordon};
use crate::node_labels::machine_label;
use crate::placement::model::cluster::Cluster;
use crate::placement::model::instance_types::{InstanceTypes, Sample};
use crate::placement::model::io::Config;
use crate::placement::model::matching::{Taint, is_enforced};
use crate::placement::model::zones;

/// A Ready node of a joining machine.
pub(super) struct Starting<'a> {
    pub(super) now: UnixNanos,
    pub(super) config: &'a Config,
    pub(super) cluster: &'a Cluster,
    pub(super) types: &'a InstanceTypes,
    pub(super) sample: &'a Sample<'a>,
}

impl Starting<'_> {
    /// Whether the node has finished starting. Reporting it earlier would cause another purchase for its
    /// pods.
    pub(super) fn is_over(&self) -> bool {
        // A pool's taint stays even if it is another pool's start-up taint.
        let stays = |taint: &Taint| {
            self.sample.taints.contains(taint)
                && (self.types.declared_startup_taints.contains(&taint.0)
                    || !self.types.is_startup_taint(&taint.0))
        };
        let taints = || self.sample.object.taints.iter().filter(|taint| is_enforced(taint) && !stays(taint));
        if taints().any(|taint| self.types.is_startup_taint(&taint.0)) || self.awaits_device_plugin() {
            return false;
        }
        // A reused node keeps the operator's cordon until the machine is Configured.
        if is_our_cordon(self.sample.object) && interruption_deadline(self.sample.object).is_none() {
            return false;
        }
        let ready_for = self.sample.node.status.ready_changed.map(|at| self.now.since(at));
        let in_use = self.cluster.has_workload(self.sample.node);
        (taints().next().is_none()
            && !self.sample.object.unschedulable
            && !self.awaits_csi_driver()
            && !self.awaits_declared_labels()
            && !self.types.awaits_labels(self.cluster, self.sample))
            || in_use
            || ready_for.is_none_or(|time| time >= self.config.startup_taint_timeout)
    }

    /// Whether the host has joined without the bootstrap data, and the operator's labels have yet to appear.
    fn awaits_declared_labels(&self) -> bool {
        self.sample.labels.contains_key(keys::SINGLE_USE) && machine_label(self.sample.object).is_none()
    }

    /// Whether a pending pod's volume needs a topology label that a CSI driver adds when it registers.
    fn awaits_csi_driver(&self) -> bool {
        let specs =
            self.cluster.pending_pods().map(|pod| &pod.pod.spec).filter(|spec| !spec.claims.is_empty());
        let terms = specs.filter_map(|spec| self.cluster.storage.node_terms(spec).ok()).flatten().flatten();
        let mut conditions = terms.flat_map(|term| &term.labels);
        conditions
            .any(|one| zones::is_driver_key(&one.key) && !self.sample.object.labels.contains_key(&one.key))
    }

    fn awaits_device_plugin(&self) -> bool {
        let names = self.sample.resources.iter().map(|(name, _)| name.as_str());
        let mut missing =
            names.filter(|name| is_extended(name) && self.sample.node.status.allocatable.get(name) == 0);
        let by_class = self.cluster.devices.published_resources(&self.sample.node.name);
        let is_wanted = |name: &str| {
            self.cluster.reserved_requests.get(name) > 0
                || self.cluster.pending_pods().any(|pod| pod.pod.spec.requests.get(name) > 0)
        };
        missing.any(|name| by_class.get(name) == 0 && is_wanted(name))
    }
}
