//! How many pods each kind of workload runs at once, and what its controller adds to them.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_input::{Node, Refused};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, PodTemplate, PodTemplateSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use serde::Deserialize;

use crate::objects;
use crate::workload::MAX_PODS;

/// Kinds that keep `spec.replicas` pods of `spec.template`.
const REPLICATED: [&str; 6] =
    ["Deployment", "ReplicaSet", "ReplicationController", "StatefulSet", "Rollout", "DeploymentConfig"];

/// Namespace, kind and name.
pub(super) type Key = (String, String, String);

/// The fields that all kinds and API versions share.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Object {
    metadata: ObjectMeta,
    spec: Spec,
    status: Status,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    replicas: Option<u32>,
    parallelism: Option<u32>,
    completions: Option<u32>,
    suspend: bool,
    template: Option<PodTemplateSpec>,
    job_template: Option<Box<Object>>,
    pod_management_policy: String,
    volume_claim_templates: Vec<PersistentVolumeClaim>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Status {
    succeeded: u32,
    conditions: Vec<Condition>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Condition {
    r#type: String,
    status: String,
}

/// A HorizontalPodAutoscaler of any API version.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Autoscaler {
    metadata: ObjectMeta,
    spec: AutoscalerSpec,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct AutoscalerSpec {
    scale_target_ref: BTreeMap<String, String>,
    min_replicas: Option<u32>,
    max_replicas: Option<u32>,
}

/// An object that has pods. A Pod is its own controller.
#[derive(Debug)]
pub(super) struct Controller {
    pub(super) kind: String,
    /// Among the objects of the manifest.
    pub(super) position: usize,
    pub(super) replicas: u64,
    pub(super) is_ordered: bool,
    pub(super) claims: Vec<PersistentVolumeClaim>,
    metadata: ObjectMeta,
    template: PodTemplateSpec,
    /// Why it has no pods, whatever `replicas` would be.
    stopped: Option<&'static str>,
}

impl Controller {
    /// `None` for a kind without pods.
    pub(super) fn read(kind: &str, node: Node<'_>, position: usize) -> Result<Option<Self>, Refused> {
        let (object, replicas, stopped) = match kind {
            "Pod" => of_pod(node.deserialize()?),
            "Job" => of_job(node.deserialize()?),
            "CronJob" => {
                let Object { metadata, spec, .. } = node.deserialize()?;
                let (job, replicas, stopped) = of_job(*spec.job_template.unwrap_or_default());
                (Object { metadata, ..job }, replicas, spec.suspend.then_some("it is suspended").or(stopped))
            }
            "PodTemplate" => {
                let PodTemplate { metadata, template } = node.deserialize()?;
                (
                    Object { metadata, spec: Spec { template, ..Spec::default() }, ..Object::default() },
                    0,
                    None,
                )
            }
            "DaemonSet" => (node.deserialize()?, 0, None),
            _ if REPLICATED.contains(&kind) => {
                let object: Object = node.deserialize()?;
                let replicas = object.spec.replicas.unwrap_or(1);
                (object, replicas, None)
            }
            _ => return Ok(None),
        };
        let Object { metadata, spec, .. } = object;
        let version = node.object()?.take("apiVersion", Node::text).unwrap_or_default();
        // Custom resources of the same names, such as Volcano's Job, have their pods elsewhere.
        if spec.template.is_none() && version.contains('.') {
            return Ok(None);
        }
        let stopped = stopped.or(metadata.deletion_timestamp.as_ref().map(|_| "it is being deleted"));
        let controller = Self {
            kind: kind.to_owned(),
            position,
            replicas: if stopped.is_some() { 0 } else { replicas.into() },
            is_ordered: kind == "StatefulSet" && spec.pod_management_policy != "Parallel",
            claims: spec.volume_claim_templates,
            metadata,
            template: spec.template.unwrap_or_default(),
            stopped,
        };
        objects::check_spec(controller.template.spec.as_ref())
            .map_err(|refused| controller.within_template(refused))?;
        Ok(Some(controller))
    }

    pub(super) fn key(&self) -> Key {
        (objects::namespace(&self.metadata).to_owned(), self.kind.clone(), self.name())
    }

    /// Whether another workload has made it from its own template.
    pub(super) fn is_generated(&self) -> bool {
        objects::controller(&self.metadata)
            .is_some_and(|owner| ["Deployment", "Rollout", "CronJob"].contains(&&*owner.kind))
    }

    /// An object with `generateName` gets a name of its own.
    fn name(&self) -> String {
        self.metadata.name.clone().unwrap_or_else(|| format!("#{}", self.position))
    }

    pub(super) fn display(&self) -> String {
        let name = self.metadata.name.as_ref().or(self.metadata.generate_name.as_ref());
        let qualified = name.map(|name| match objects::namespace(&self.metadata) {
            "default" => name.clone(),
            namespace => format!("{namespace}/{name}"),
        });
        objects::display(&self.kind, qualified.as_deref())
    }

    /// Turns the path of a pod's field into that of this object's field.
    pub(super) fn within_template(&self, refused: Refused) -> Refused {
        let path: &[&str] = match &*self.kind {
            "Pod" => &[],
            "PodTemplate" => &["template"],
            "CronJob" => &["template", "spec", "jobTemplate", "spec"],
            _ => &["template", "spec"],
        };
        path.iter().fold(refused, |refused, field| refused.within(field))
    }

    pub(super) fn too_many(&self, pods: u64) -> Refused {
        let reason = format!("brings the manifest to {pods} pods; at most {MAX_PODS} are simulated");
        match &*self.kind {
            "Job" => Refused::at("parallelism", reason).within("spec"),
            "Pod" | "CronJob" => Refused::at("spec", reason),
            _ => Refused::at("replicas", reason).within("spec"),
        }
    }

    /// Brings the replicas into the range of its autoscaler, which leaves a workload at 0 alone.
    pub(super) fn autoscale(&mut self, autoscalers: &[Autoscaler], notes: &mut BTreeSet<String>) {
        let (namespace, kind, name) = self.key();
        let autoscaler = autoscalers.iter().rfind(|one| {
            let target = |field: &str| one.spec.scale_target_ref.get(field);
            objects::namespace(&one.metadata) == namespace
                && (target("kind"), target("name")) == (Some(&kind), Some(&name))
        });
        let Some(Autoscaler { spec, .. }) = autoscaler.filter(|_| self.replicas > 0) else { return };
        let (least, most) = (spec.min_replicas.unwrap_or(1), spec.max_replicas.unwrap_or(u32::MAX));
        self.replicas = self.replicas.min(most.into()).max(least.into());
        notes.insert(format!("counted with {} replicas; its autoscaler may change that", self.replicas));
    }

    pub(super) fn why_no_pods(&self) -> Option<&'static str> {
        let spec = self.template.spec.as_ref()?;
        let owner = objects::controller(&self.metadata).map(|owner| &*owner.kind);
        match self.stopped {
            Some(why) => Some(why),
            None if self.kind == "DaemonSet" => None,
            None if self.replicas == 0 => Some("it has no replicas"),
            None if matches!(owner, Some("DaemonSet" | "Node")) => Some("it belongs to a node"),
            None if spec.node_name.as_ref().is_some_and(|name| !name.is_empty()) => Some("it names its node"),
            None if spec.scheduling_gates.as_ref().is_some_and(|gates| !gates.is_empty()) => {
                Some("its pods have scheduling gates")
            }
            None => None,
        }
    }

    /// One of its pods, before admission.
    pub(super) fn pod(&self, uid: &str) -> Pod {
        let (mut metadata, name) = (self.template.metadata.clone().unwrap_or_default(), self.name());
        metadata.namespace = Some(objects::namespace(&self.metadata).to_owned());
        (metadata.name, metadata.uid) = (Some(name.clone()), Some(uid.to_owned()));
        let (kind, api_version, added): (_, _, &[_]) = match &*self.kind {
            "Pod" => return Pod { metadata, spec: self.template.spec.clone(), status: None },
            "Deployment" => ("ReplicaSet", "apps/v1", &[("pod-template-hash", uid)]),
            "Rollout" => ("ReplicaSet", "apps/v1", &[("rollouts-pod-template-hash", uid)]),
            "StatefulSet" => ("StatefulSet", "apps/v1", &[("controller-revision-hash", uid)]),
            "Job" | "CronJob" => (
                "Job",
                "batch/v1",
                &[
                    ("job-name", &*name),
                    ("batch.kubernetes.io/job-name", &*name),
                    ("controller-uid", uid),
                    ("batch.kubernetes.io/controller-uid", uid),
                ],
            ),
            other => (other, "apps/v1", &[]),
        };
        for (key, value) in added {
            metadata.labels.get_or_insert_default().entry((*key).to_owned()).or_insert((*value).to_owned());
        }
        metadata.owner_references = Some(vec![OwnerReference {
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            name: name.clone(),
            uid: uid.to_owned(),
            controller: Some(true),
            block_owner_deletion: None,
        }]);
        Pod { metadata, spec: self.template.spec.clone(), status: None }
    }

    /// Gives a pod the name and labels of one replica.
    pub(super) fn number(&self, pod: &mut Pod, ordinal: u64) {
        let name = format!("{}-{ordinal}", self.name());
        if self.kind == "StatefulSet" {
            pod.metadata.labels.get_or_insert_default().extend([
                ("statefulset.kubernetes.io/pod-name".to_owned(), name.clone()),
                ("apps.kubernetes.io/pod-index".to_owned(), ordinal.to_string()),
            ]);
        }
        pod.metadata.name = Some(name);
    }
}

type Counted = (Object, u32, Option<&'static str>);

fn of_pod(Pod { metadata, mut spec, status }: Pod) -> Counted {
    let phase = status.and_then(|status| status.phase);
    // A pod that was saved from a cluster names the node that it had there.
    if let Some(spec) = spec.as_mut().filter(|_| phase.is_some() || metadata.uid.is_some()) {
        spec.node_name = None;
    }
    let template = Some(PodTemplateSpec { metadata: Some(metadata.clone()), spec });
    let object = Object { metadata, spec: Spec { template, ..Spec::default() }, ..Object::default() };
    (object, 1, matches!(phase.as_deref(), Some("Succeeded" | "Failed")).then_some("it has finished"))
}

fn of_job(job: Object) -> Counted {
    let left = job.spec.completions.map_or(u32::MAX, |all| all.saturating_sub(job.status.succeeded));
    let has_ended = |one: &Condition| matches!(&*one.r#type, "Complete" | "Failed") && one.status == "True";
    let has_finished = left == 0 || job.status.conditions.iter().any(has_ended);
    let stopped = has_finished.then_some("it has finished").or(job.spec.suspend.then_some("it is suspended"));
    let pods = job.spec.parallelism.unwrap_or(1).min(left);
    (job, pods, stopped)
}

/// Drops the objects whose owner is there too, so that their pods count once. The rest keep the manifest's order.
pub(super) fn outermost(all: BTreeMap<Key, Controller>) -> Vec<Controller> {
    let is_covered = |one: &Controller| {
        let Some(owner) = objects::controller(&one.metadata) else { return false };
        let find = |kind: &str, name: &str| {
            all.get(&(objects::namespace(&one.metadata).to_owned(), kind.to_owned(), name.to_owned()))
        };
        // `kubectl get deployments,pods` lacks the ReplicaSet between them, whose name begins with its owner's.
        let stem = owner.name.rsplit_once('-').map_or("", |(stem, _)| stem);
        let above: &[&str] = match &*owner.kind {
            "ReplicaSet" => &["Deployment", "Rollout"],
            "Job" => &["CronJob"],
            _ => &[],
        };
        let found = find(&owner.kind, &owner.name).or_else(|| above.iter().find_map(|kind| find(kind, stem)));
        // The Jobs that a CronJob has started go on when it is suspended.
        found.is_some_and(|owner| {
            owner.position != one.position && !(owner.kind == "CronJob" && owner.stopped.is_some())
        })
    };
    let covered = BTreeSet::from_iter(all.values().filter(|one| is_covered(one)).map(|one| one.position));
    let mut rest = Vec::from_iter(all.into_values().filter(|one| !covered.contains(&one.position)));
    rest.sort_by_key(|one| one.position);
    rest
}
