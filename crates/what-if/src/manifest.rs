//! Expands a manifest into the pods that the API server and the controllers would create.

mod admission;
mod controllers;
mod devices;
mod quota;
mod storage;
mod unknown;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_input::{Limits, Node, Refused};
use bigfleet_kubernetes::observe;
use bigfleet_operator::placement::{CapacityPool, Observation, Reservation};
use k8s_openapi::api::apps::v1::{DaemonSet, DaemonSetSpec};
use k8s_openapi::api::core::v1::{Namespace, Pod, PodTemplateSpec};
use serde_json::Value;

use self::admission::Admission;
use self::controllers::{Autoscaler, Controller, Key};
use self::devices::Devices;
use self::quota::Quotas;
use self::storage::Storage;
use self::unknown::Unknown;
use crate::workload::{MAX_PODS, Workload};
use crate::{objects, reservations};

/// Release manifests with their CRDs have several megabytes.
pub(crate) const LIMITS: Limits = {
    let mut limits = Limits::SETTINGS;
    limits.file_bytes = 256 << 20;
    limits
};
/// The pods of a StatefulSet differ, so each is a workload of its own, up to this many. Above it they are equal.
const MAX_DISTINCT: u64 = 500;

/// What a manifest adds to a cluster.
#[derive(Debug, Default)]
pub(crate) struct Manifest {
    pub(crate) workloads: Vec<Workload>,
    /// DaemonSets, namespaces, storage and reservations.
    pub(crate) objects: Vec<Observation>,
    /// The specs of CapacityPools, by name.
    pub(crate) pools: BTreeMap<Arc<str>, Value>,
}

#[derive(Default)]
struct Reader {
    /// Of two objects with one name the later wins, as with `kubectl apply`.
    controllers: BTreeMap<Key, Controller>,
    autoscalers: Vec<Autoscaler>,
    admission: Admission,
    quotas: Quotas,
    storage: Storage,
    devices: Devices,
    reservations: Vec<Reservation>,
    namespaces: BTreeMap<String, Namespace>,
    unknown: Unknown,
    /// The number of objects so far.
    position: usize,
    manifest: Manifest,
}

/// `files` has each file's name and text. `notes` gets what is left out or assumed. `uid_prefix` must differ between the
/// manifests of one cluster.
pub(crate) fn read(
    files: &[(&str, &str)],
    uid_prefix: &str,
    notes: &mut Vec<String>,
) -> Result<Manifest, String> {
    let (bytes, limits) = (files.iter().map(|(_, text)| text.len()).sum::<usize>(), LIMITS);
    if bytes > limits.file_bytes {
        let most = limits.file_bytes >> 20;
        return Err(format!("the manifest has {bytes} bytes; keep only its workloads, at most {most} MiB"));
    }
    let each = |read: &mut dyn FnMut(&str, Node<'_>) -> Result<(), Refused>| {
        files.iter().try_for_each(|(name, text)| {
            objects::each(text, limits, &mut *read).map_err(|error| format!("in {name}, {error}"))
        })
    };
    let mut reader = Reader::default();
    each(&mut |kind, node| reader.read(kind, node))?;
    let unknown = reader.unknown.notes();
    if reader.controllers.is_empty() && reader.reservations.is_empty() && reader.manifest.pools.is_empty() {
        let problem = "the manifest has no workload; add a Deployment, StatefulSet, Job or Pod".to_owned();
        return Err(Vec::from_iter([problem].into_iter().chain(unknown)).join("\n"));
    }
    // The prediction may be far too low without them, so they must be seen.
    notes.splice(0..0, unknown);
    reader.expand(uid_prefix, notes).map_err(|(position, refused)| {
        // Reading again up to the object gives the error its line.
        let mut positions = 0..;
        let located =
            each(&mut |_, _| if positions.next() == Some(position) { Err(refused.clone()) } else { Ok(()) });
        located.err().unwrap_or_else(|| format!("in the manifest, {refused}"))
    })
}

/// One pod of a workload such as a Deployment, before admission. `None` for a Pod, a kind without pods, and
/// the ReplicaSets and Jobs that another workload has made.
pub(crate) fn template(kind: &str, node: Node<'_>) -> Result<Option<Workload>, Refused> {
    if ["Pod", "PodTemplate"].contains(&kind) {
        return Ok(None);
    }
    let controller = Controller::read(kind, node, 0)?.filter(|one| !one.is_generated());
    Ok(controller.and_then(|controller| {
        let (namespace, _, name) = controller.key();
        let name = objects::display(kind, Some(&format!("{namespace}/{name}")));
        Workload::of(name.into(), &controller.pod("template"))
    }))
}

/// The name and the spec of a valid CapacityPool.
fn pool(node: Node<'_>) -> Result<(Arc<str>, Value), Refused> {
    let mut object = objects::value(node)?;
    let pool = CapacityPool::new(&object);
    if pool.name.is_empty() {
        return Err(Refused::at("name", "is missing; give the pool a name").within("metadata"));
    }
    pool.check().map_err(|problem| match problem.split_once(": ") {
        Some((field, reason)) => Refused { path: format!("$.{field}"), reason: reason.to_owned() },
        None => Refused::here(problem),
    })?;
    Ok((pool.name.into(), object["spec"].take()))
}

impl Reader {
    fn read(&mut self, kind: &str, node: Node<'_>) -> Result<(), Refused> {
        match kind {
            "HorizontalPodAutoscaler" => self.autoscalers.push(node.deserialize()?),
            "LimitRange" => self.admission.add_limit_range(node.deserialize()?)?,
            "PriorityClass" => self.admission.add_priority_class(node.deserialize()?)?,
            "RuntimeClass" => self.admission.add_runtime_class(node.deserialize()?)?,
            "ResourceQuota" => self.quotas.add(node.deserialize()?)?,
            "PersistentVolumeClaim" => self.storage.add_claim(node.deserialize()?),
            "PersistentVolume" => self.storage.volumes.push(node.deserialize()?),
            "StorageClass" => self.storage.classes.push(node.deserialize()?),
            "DeviceClass"
            | "ResourceClaim"
            | "ResourceClaimTemplate"
            | "CapacityBuffer"
            | "ProvisioningRequest" => match objects::observe(kind, node)? {
                Some(Observation::Reservation(_, object)) => {
                    self.reservations.extend(object.map(|object| *object))
                }
                other => other.into_iter().for_each(|object| self.devices.add(object)),
            },
            "CapacityPool" => self.manifest.pools.extend([pool(node)?]),
            "Namespace" => {
                let namespace: Namespace = node.deserialize()?;
                self.namespaces.insert(objects::name(&namespace.metadata).to_owned(), namespace);
            }
            _ => match Controller::read(kind, node, self.position)? {
                Some(controller) => drop(self.controllers.insert(controller.key(), controller)),
                None => self.unknown.add(kind, node)?,
            },
        }
        self.position += 1;
        Ok(())
    }

    /// An error has the position of its object.
    fn expand(mut self, uid_prefix: &str, notes: &mut Vec<String>) -> Result<Manifest, (usize, Refused)> {
        let mut pods = 0_u64;
        for mut controller in controllers::outermost(std::mem::take(&mut self.controllers)) {
            let mut own = BTreeSet::new();
            controller.autoscale(&self.autoscalers, &mut own);
            pods = pods.saturating_add(controller.replicas);
            if pods > MAX_PODS {
                return Err((controller.position, controller.too_many(pods)));
            }
            self.create_pods(&controller, &format!("{uid_prefix}/{}", controller.position), &mut own)
                .map_err(|refused| (controller.position, controller.within_template(refused)))?;
            notes.extend(own.into_iter().map(|note| format!("{}: {note}", controller.display())));
        }
        for object in self.reservations {
            let name =
                objects::display(object.kind(), Some(&format!("{}/{}", object.namespace, object.name)));
            if !object.parameters.is_empty() {
                notes.push(format!("{name}: counted as active, whatever its schedule or deadline"));
            }
            self.manifest.objects.push(reservations::accepted(&name, Box::new(object)));
        }
        self.manifest.objects.extend(self.namespaces.values().filter_map(observe::namespace));
        self.manifest.objects.extend(self.storage.observations(notes));
        Ok(self.manifest)
    }

    fn admit(
        &self,
        controller: &Controller,
        uid: &str,
        notes: &mut BTreeSet<String>,
    ) -> Result<Pod, Refused> {
        let mut pod = controller.pod(uid);
        self.admission.admit(&mut pod, notes)?;
        self.devices.admit(&mut pod, notes)?;
        Ok(pod)
    }

    fn create_pods(
        &mut self,
        controller: &Controller,
        uid: &str,
        notes: &mut BTreeSet<String>,
    ) -> Result<(), Refused> {
        let sources = ["PodTemplate", "Deployment", "StatefulSet", "ReplicaSet", "Job"];
        if let Some(kind) =
            sources.into_iter().find(|kind| *kind == controller.kind && !self.reservations.is_empty())
        {
            let mut pod = self.admit(controller, uid, notes)?;
            storage::drop_ephemeral(&mut pod);
            self.storage.assume_claims(&pod, notes);
            let replicas = u32::try_from(controller.replicas).ok().filter(|_| kind != "PodTemplate");
            let template = Workload::of("".into(), &pod)
                .map(|pods| reservations::template((kind, controller.key().2), pods.spec, replicas));
            self.manifest.objects.extend(template.into_iter().flatten());
            if replicas.is_none() {
                return Ok(());
            }
        }
        if let Some(why) = controller.why_no_pods() {
            notes.insert(format!("left out, because {why}"));
            return Ok(());
        }
        let mut pod = self.admit(controller, uid, notes)?;
        let namespace = objects::namespace(&pod.metadata).to_owned();
        self.namespaces.entry(namespace.clone()).or_default().metadata.name.replace(namespace);
        if controller.kind == "DaemonSet" {
            self.manifest.objects.extend(daemon_set(uid, pod));
            notes.insert("it takes room on the nodes that it selects, and asks for no machine".to_owned());
            return Ok(());
        }
        let replicas = self.quotas.admit(&pod, controller.replicas, notes);
        let has_own_claims = storage::has_own_claims(&pod, &controller.claims);
        let differ = controller.kind == "StatefulSet" || has_own_claims;
        let are_distinct = differ && replicas <= MAX_DISTINCT;
        if differ && !are_distinct {
            notes.insert(format!("above {MAX_DISTINCT} pods, their order and own volumes are not simulated"));
            storage::drop_ephemeral(&mut pod);
        }
        let name: Arc<str> = controller.display().into();
        for ordinal in 0..if are_distinct { replicas } else { replicas.min(1) } {
            let mut pod = pod.clone();
            if are_distinct {
                controller.number(&mut pod, ordinal);
                self.storage.create_claims(&mut pod, &controller.claims);
            }
            self.storage.assume_claims(&pod, notes);
            let Some(mut workload) = Workload::of(name.clone(), &pod) else { break };
            notes.extend(workload.spec.invalid_annotation.clone());
            if workload.spec.demand.is_none() {
                notes.insert("left out, because BigFleet asks for no machine for its pods".to_owned());
                break;
            }
            if workload.spec.requests.is_empty() {
                notes
                    .insert("its pods request no resources, so each takes only a place on a node".to_owned());
            }
            workload.replicas = if are_distinct { 1 } else { replicas };
            workload.waits = controller.is_ordered && ordinal > 0;
            self.manifest.workloads.push(workload);
        }
        Ok(())
    }
}

fn daemon_set(uid: &str, pod: Pod) -> Option<Observation> {
    let mut metadata = pod.metadata.clone();
    metadata.uid = Some(uid.to_owned());
    let template = PodTemplateSpec { metadata: Some(pod.metadata), spec: pod.spec };
    let spec = DaemonSetSpec { template, ..DaemonSetSpec::default() };
    observe::daemon_set(&DaemonSet { metadata, spec, status: None })
}
