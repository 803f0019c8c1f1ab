//! The operator's writes, carried out on a simulated cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_kubernetes::crd::CapacityRequestPhase;
use bigfleet_kubernetes::observe::restart_obstacle;
use bigfleet_operator::io::{Input, Write, WriteError};
use bigfleet_operator::objects::{AvailableCapacity, UpcomingNode};
use bigfleet_operator::placement::{Effect, STEERING_TAINT};
use bigfleet_types::MachineId;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::{Node, Taint, Toleration};

use crate::history::Event;
use crate::kube::matching::is_label_value;
use crate::kube::{Cluster, EvictionRefused, Kind, objects};
use crate::time::seconds;

/// The objects that only the operator reads and writes. They outlive its process.
#[derive(Debug, Default)]
pub(crate) struct Stored {
    pub(crate) upcoming: BTreeMap<MachineId, UpcomingNode>,
    pub(super) capacities: BTreeMap<String, AvailableCapacity>,
    pub(crate) state: Option<String>,
    /// By Deployment: the time in the operator's last restart.
    restarts: BTreeMap<String, String>,
}

/// Carries out a write. Returns the watch event for an object in `stored`, if one changed.
pub(super) fn write(
    cluster: &mut Cluster,
    stored: &mut Stored,
    write: Write,
) -> Result<Option<Input>, WriteError> {
    let label = write.cordon_label().map(|(key, value)| (key.to_owned(), value.map(str::to_owned)));
    let set_label = |object: &mut Node| match (label, object.metadata.labels.get_or_insert_default()) {
        (Some((key, Some(value))), labels) => drop(labels.insert(key, value)),
        (Some((key, None)), labels) => drop(labels.remove(&key)),
        (None, _) => {}
    };
    match write {
        Write::AcknowledgeRequest { name, .. } => {
            let request = cluster.requests.get_mut(&name).ok_or(WriteError::Gone)?;
            request.status.get_or_insert_default().phase = Some(CapacityRequestPhase::Acknowledged);
            cluster.changed(Kind::Request, &name);
        }
        Write::Cordon { node, uid, annotations } => {
            patch_node(cluster, &node, &uid, |object| {
                object.metadata.annotations.get_or_insert_default().extend(annotations);
                object.spec.get_or_insert_default().unschedulable = Some(true);
                set_label(object);
            })?;
            cluster.events.push(Event::Cordoned { node });
        }
        Write::Uncordon { node, uid, annotations } => {
            patch_node(cluster, &node, &uid, |object| {
                object
                    .metadata
                    .annotations
                    .get_or_insert_default()
                    .retain(|key, _| !annotations.contains(key));
                object.spec.get_or_insert_default().unschedulable = None;
                set_label(object);
            })?;
            cluster.events.push(Event::Uncordoned { node });
        }
        Write::LabelNode { node, uid, labels } => {
            if let Some(label) = labels.iter().find(|(_, value)| !is_label_value(value)) {
                cluster
                    .events
                    .push(Event::Defect(format!("the operator sets the invalid label {label:?} on {node}")));
                return Err(WriteError::Other("422: invalid label value".to_owned()));
            }
            patch_node(cluster, &node, &uid, |object| {
                object.metadata.labels.get_or_insert_default().extend(labels)
            })?;
        }
        Write::Evict { pod, name, grace, .. } => {
            if cluster.pods.get(&name).ok_or(WriteError::Gone)?.uid() != &*pod {
                return Err(WriteError::Gone);
            }
            // The API takes whole seconds.
            cluster.evict(&name, seconds(grace.as_secs())).map_err(|refused| match refused {
                EvictionRefused::Budget(budget) => WriteError::TooMany {
                    retry_after: None,
                    message: format!("the disruption budget {budget} allows no disruption"),
                },
                EvictionRefused::SeveralBudgets => {
                    WriteError::Other("500: this pod has more than one PodDisruptionBudget".to_owned())
                }
            })?;
        }
        Write::DeletePod { pod, name, .. } => {
            cluster.pods.get(&name).filter(|stored| stored.uid() == &*pod).ok_or(WriteError::Gone)?;
            cluster.delete_pod(&name, Some(Duration::ZERO));
        }
        Write::DeleteNode { node, uid } => {
            patch_node(cluster, &node, &uid, |_| {})?;
            cluster.events.push(Event::Trace(format!("operator: deletes {node}")));
            if cluster.powered_on.contains(&node) && cluster.pods_on(&node).any(objects::Pod::is_workload) {
                cluster
                    .events
                    .push(Event::Defect(format!("the operator deletes {node}, whose pods may still run")));
            }
            cluster.delete_node(&node);
        }
        Write::PutUpcomingNode(node) => {
            stored.upcoming.extend(node.machine.clone().map(|machine| (machine, (*node).clone())));
            return Ok(Some(Input::UpcomingNode(node)));
        }
        Write::DeleteUpcomingNode { machine } => {
            stored.upcoming.remove(&machine).ok_or(WriteError::Gone)?;
            return Ok(Some(Input::UpcomingNodeGone(machine)));
        }
        Write::PutAvailableCapacity(capacity) => {
            stored.capacities.insert(capacity.key.clone(), *capacity);
        }
        Write::DeleteAvailableCapacity { key } => {
            stored.capacities.remove(&key).ok_or(WriteError::Gone)?;
            return Ok(Some(Input::AvailableCapacityGone(key)));
        }
    }
    Ok(None)
}

pub(super) fn effect(cluster: &mut Cluster, stored: &mut Stored, effect: Effect) {
    match effect {
        Effect::PodEvent(event) => {
            cluster.record_pod_event(&event.name, &event.uid, event.warning, event.reason, event.message);
        }
        Effect::PatchNode(patch) => {
            let patched = patch_node(cluster, &patch.node, &patch.uid, |object| {
                let annotations = object.metadata.annotations.get_or_insert_default();
                annotations.extend(patch.annotations.clone());
                annotations.retain(|key, _| !patch.removed_annotations.contains(key));
                let labels = object.metadata.labels.get_or_insert_default();
                labels.retain(|key, _| !patch.labels.contains_key(key));
                labels.extend(
                    patch.labels.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))),
                );
                for (key, effect) in patch.taints() {
                    let taints = object.spec.get_or_insert_default().taints.get_or_insert_default();
                    taints.retain(|taint| taint.key != key);
                    taints.extend(effect.map(|effect| Taint {
                        key: key.to_owned(),
                        effect: effect.to_owned(),
                        ..Taint::default()
                    }));
                }
                let taints = object.spec.get_or_insert_default().taints.get_or_insert_default();
                taints.retain(|taint| !patch.removes(&taint.key, taint.value.as_deref(), &taint.effect));
                for (key, value, effect) in patch.added_taints.iter().cloned() {
                    if !taints.iter().any(|taint| taint.key == key && taint.effect == effect) {
                        taints.push(Taint { key, value: Some(value), effect, time_added: None });
                    }
                }
            });
            if patched.is_ok() {
                let node = &patch.node;
                let traced = [
                    ("candidate", patch.candidate),
                    ("short-lived", patch.short_lived.filter(|is_on| *is_on)),
                    ("shutting-down", patch.shutting_down),
                ];
                let traced = traced
                    .into_iter()
                    .filter_map(|(mark, on)| Some(format!("operator: {node} {mark}={}", on?)));
                cluster.events.extend(traced.map(Event::Trace));
                if patch.short_lived == Some(false) {
                    cluster.events.push(Event::Untainted { node: node.clone() });
                }
                if !patch.annotations.is_empty() && patch.labels.is_empty() {
                    let annotations = format!("{:?}", patch.annotations);
                    cluster.events.push(Event::Annotated { node: patch.node, annotations });
                }
            }
        }
        Effect::Tolerate(_) if cluster.forbids_pod_patches => {}
        Effect::Tolerate(toleration) => {
            let Some(pod) =
                cluster.pods.get_mut(&toleration.name).filter(|pod| pod.uid() == &*toleration.uid)
            else {
                return;
            };
            let [key, value, effect] =
                [STEERING_TAINT, &toleration.value, "NoSchedule"].map(|text| Some(text.to_owned()));
            let tolerations = pod.object.spec.get_or_insert_default().tolerations.get_or_insert_default();
            tolerations.push(Toleration { key, value, effect, ..Toleration::default() });
            pod.summarize();
            cluster.changed(Kind::Pod, &toleration.name);
            cluster.retry_unschedulable();
        }
        Effect::ReservationEvent(kind, event) => {
            let name = format!("{kind}/{}", event.name);
            cluster.record_pod_event(&name, &event.uid, event.warning, event.reason, event.message);
        }
        Effect::SetStatus(_, object) => {
            if cluster
                .other(object.kind(), &object.name)
                .is_some_and(|stored| stored["metadata"]["resourceVersion"] == *object.version)
            {
                cluster.set_status(
                    object.kind(),
                    &object.name,
                    bigfleet_kubernetes::observe::status_json(&object.status),
                );
            }
        }
        Effect::SetPoolStatus(name, status) => {
            cluster.set_status("CapacityPool", &name, serde_json::json!(status))
        }
        Effect::WritePool(write) => cluster.write_pool(*write),
        Effect::RenewGate(gate) => cluster.gate = Some((*gate, cluster.now)),
        Effect::RestartDeployment(restart) => {
            let deployment = cluster.deployments.get(&restart.name);
            let is_same = |one: &&Deployment| objects::uid(&one.metadata) == &*restart.uid;
            if deployment.filter(is_same).is_some_and(|one| restart_obstacle(one).is_none()) {
                stored.restarts.insert(restart.name.clone(), restart.at.clone());
                let result = cluster.kubectl(&["rollout", "restart", "deployment", &restart.name]);
                cluster.events.push(Event::Trace(format!("operator: restarts {}: {result:?}", restart.name)));
            }
        }
        Effect::UndoRestart(restart) if stored.restarts.get(&restart.name) != Some(&restart.at) => {}
        Effect::UndoRestart(restart) => {
            let result = cluster.kubectl(&["rollout", "undo", "deployment", &restart.name]);
            cluster
                .events
                .push(Event::Trace(format!("operator: undoes the restart of {}: {result:?}", restart.name)));
        }
        Effect::EvictDaemon(pod) => {
            let grace = cluster
                .pods
                .get(&pod.name)
                .filter(|stored| stored.uid() == &*pod.uid)
                .map(objects::Pod::grace);
            // Placement repeats an eviction that is refused.
            grace.into_iter().for_each(|grace| drop(cluster.evict(&pod.name, grace)));
        }
        Effect::SaveState(state) => stored.state = Some(state),
    }
}

fn patch_node(
    cluster: &mut Cluster,
    name: &str,
    uid: &str,
    edit: impl FnOnce(&mut Node),
) -> Result<(), WriteError> {
    cluster
        .nodes
        .get(name)
        .filter(|node| objects::uid(&node.object.metadata) == uid)
        .ok_or(WriteError::Gone)?;
    cluster.edit_node(name, edit);
    Ok(())
}
