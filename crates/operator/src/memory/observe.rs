//! What the store shows to an operator in `pods` mode, and the writes that only that mode makes.
//!
//! Budgets and the templates of controllers are not shown, so the operator learns of a budget only from a
//! refused eviction.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{PenaltyBucket, Quantity, UnixNanos};

use super::control::request_of;
use super::object::EventNote;
use super::store::{NodeRecord, PodRecord, Store};
use super::watch::Key;
use crate::io::{Input, WriteError};
use crate::objects::{CapacityRequest, Node, NodeCondition, NodeStatus, NodeTerm, Uid};
use crate::placement::{Effect, NodePatch, Observation, Owner, Pod, PodSpec};

/// The suffix of each Deployment's ReplicaSet, by which the operator recognises the Deployment.
const TEMPLATE_HASH: &str = "6dd6";

impl Store {
    pub(super) fn node_event(&self, record: &NodeRecord) -> Input {
        let node = Arc::new(record.node.clone());
        let status = NodeStatus {
            allocatable: record.allocatable.clone(),
            created: record.created,
            ready_changed: Some(if node.ready { record.ready_at } else { record.created }),
            ..NodeStatus::default()
        };
        Input::Node(node, status)
    }

    pub(super) fn apply_effect(&mut self, now: UnixNanos, effect: Effect) -> Result<(), WriteError> {
        match effect {
            Effect::PodEvent(event) => self.record_event(EventNote {
                at: now,
                about: ("Pod".to_owned(), event.name),
                warning: event.warning,
                reason: event.reason.to_owned(),
                message: event.message,
            }),
            Effect::PatchNode(patch) => {
                self.patch_node(now, &patch.node, &patch.uid, |node| apply_patch(node, &patch))?;
            }
            Effect::SaveState(text) => self.saved_state = Some(text),
            Effect::SetPoolStatus(name, status) => {
                let pool = self.pools.get_mut(&name).ok_or(WriteError::Gone)?;
                pool.status = *status;
                let event = Observation::Pool(name, Some(Box::new(pool.clone())));
                self.watch.publish_last(now, Key::Synced, event);
            }
            Effect::SetStatus(..)
            | Effect::ReservationEvent(..)
            | Effect::Tolerate(_)
            | Effect::WritePool(_)
            | Effect::RenewGate(_)
            | Effect::EvictDaemon(_) => {
                return Err(WriteError::Gone);
            }
            Effect::RestartDeployment(_) | Effect::UndoRestart(_) => {
                return Err(WriteError::Other("the in-memory cluster has no Deployments".to_owned()));
            }
        }
        Ok(())
    }
}

fn apply_patch(node: &mut Node, patch: &NodePatch) {
    node.annotations.extend(patch.annotations.clone());
    node.annotations.retain(|key, _| !patch.removed_annotations.contains(key));
    for (key, value) in &patch.labels {
        node.labels.remove(key);
        node.labels.extend(value.clone().map(|value| (key.clone(), value)));
    }
    node.taints.retain(|taint| !patch.removed_taints.contains(taint));
    node.taints.extend(patch.added_taints.iter().cloned());
    for (key, effect) in patch.taints() {
        node.taints.retain(|taint| taint.0 != key);
        node.taints.extend(effect.map(|effect| (key.to_owned(), String::new(), effect.to_owned())));
    }
}

impl PodRecord {
    /// A pod with the constraints that the simulated scheduler enforces.
    pub(super) fn observation(&self, uid: &Uid) -> Observation {
        let penalty = |dollars: Option<&str>| Quantity::parse(dollars?).ok().map(PenaltyBucket::from_dollars);
        let conditions = self.spec.requirements.iter().cloned();
        let labels: Vec<_> =
            conditions.map(|(key, operator, values)| NodeCondition { key, operator, values }).collect();
        let mut own_labels = BTreeMap::from([("app".to_owned(), self.deployment.clone())]);
        let (kind, name) = if self.daemon_set {
            ("DaemonSet", self.deployment.clone())
        } else {
            own_labels.insert("pod-template-hash".to_owned(), TEMPLATE_HASH.to_owned());
            ("ReplicaSet", format!("{}-{TEMPLATE_HASH}", self.deployment))
        };
        // Replicas must have equal specs.
        let demand = CapacityRequest { name: String::new(), ..request_of(Uid::default(), self) };
        let spec = PodSpec {
            namespace: self.namespace.clone(),
            labels: own_labels,
            owner: Some(Owner {
                uid: self.deployment.as_str().into(),
                kind: kind.to_owned(),
                name,
                is_built_in: true,
            }),
            demand: (!self.daemon_set).then(|| Arc::new(demand)),
            requests: self.requests.clone(),
            priority: self.spec.priority,
            interruption: penalty(self.spec.interruption_penalty.as_deref()),
            reclamation: penalty(self.spec.reclamation_penalty.as_deref()),
            node_terms: (!labels.is_empty()).then(|| vec![NodeTerm { labels, fields: Vec::new() }]),
            // The DaemonSets of this cluster ignore taints, so an evicted pod would come straight back.
            evicted_with_node: self.daemon_set.then_some(false),
            ..PodSpec::default()
        };
        Observation::Pod(Pod {
            uid: uid.clone(),
            name: self.name.as_str().into(),
            spec: Arc::new(spec),
            node: self.node.as_deref().map(Arc::from),
            unschedulable: self.unschedulable,
            deletion: self.gone_at,
            ..Pod::default()
        })
    }
}
