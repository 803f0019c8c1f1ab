//! What a driver without a scheduler and a DaemonSet controller needs to bind pods itself. Every answer is empty without
//! placement.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Core;
use crate::objects::Uid;
use crate::placement::{PodSpec, Shortage};

impl Core {
    /// The uid and node name of each pending pod that fits on a node now. Nothing changes until the driver observes the
    /// pods as bound. Unlike a plan, it counts on no machine that is still to come.
    pub fn choose_nodes(&mut self) -> Vec<(Uid, Arc<str>)> {
        self.placement.as_mut().map(|placement| placement.model.choose_nodes()).unwrap_or_default()
    }

    /// Like [`Self::choose_nodes`], but each pod takes the emptiest node, as with kube-scheduler's default scoring. That
    /// can leave pods pending for which the plan had room. Above a million pairs of a pending pod and a node, it is
    /// the same as [`Self::choose_nodes`].
    pub fn choose_nodes_like_scheduler(&mut self) -> Vec<(Uid, Arc<str>)> {
        self.placement.as_mut().map(|it| it.model.choose_nodes_like_scheduler()).unwrap_or_default()
    }

    /// The CapacityBuffers and ProvisioningRequests that lacked room in the last plan.
    #[must_use]
    pub fn shortages(&self) -> Vec<Shortage> {
        self.placement.as_ref().map(|placement| placement.model.shortages()).unwrap_or_default()
    }

    /// Adds to the labels that the shard sends for a machine those that its node registers with, and returns the node's
    /// lasting taints as key, value and effect.
    pub fn complete_node(&self, labels: &mut BTreeMap<String, String>) -> Vec<(String, String, String)> {
        self.placement.as_ref().map(|placement| placement.model.complete_node(labels)).unwrap_or_default()
    }

    /// The pod templates of the DaemonSets that run on a node.
    #[must_use]
    pub fn daemon_sets_on(&self, node: &str) -> Vec<PodSpec> {
        self.placement.as_ref().map(|placement| placement.model.daemon_sets_on(node)).unwrap_or_default()
    }

    /// The uids of the pending pods' requests for which the last plan asks for no machine, with the cause and the remedy
    /// if a machine cannot help.
    #[must_use]
    pub fn unlisted_requests(&self) -> Vec<(Uid, Option<Arc<str>>)> {
        self.placement.as_ref().map(|placement| placement.model.unlisted_requests()).unwrap_or_default()
    }
}
