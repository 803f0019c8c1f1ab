//! The controller manager's pass, with the Deployment controller and the garbage collector.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet, ReplicaSetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::budgets::scaled;
use super::objects::{self, Pod};
use super::{Cluster, Kind};

const TEMPLATE_HASH: &str = "pod-template-hash";

/// The metadata of an object that a controller creates.
pub(super) fn owned_by(kind: &str, owner: &ObjectMeta, name: String) -> ObjectMeta {
    ObjectMeta {
        name: Some(name),
        namespace: owner.namespace.clone(),
        owner_references: Some(vec![OwnerReference {
            api_version: if kind.ends_with("Job") { "batch/v1" } else { "apps/v1" }.to_owned(),
            kind: kind.to_owned(),
            name: objects::name(owner).to_owned(),
            uid: objects::uid(owner).to_owned(),
            controller: Some(true),
            block_owner_deletion: Some(true),
        }]),
        ..ObjectMeta::default()
    }
}

/// A Deployment's generation counts the changes of its template, and stands in for the template's hash.
fn revision(deployment: &Deployment) -> String {
    format!("r{}", deployment.metadata.generation.unwrap_or(1))
}

/// The pods and CapacityRequests that the garbage collector has to check.
#[derive(Debug, Default)]
pub(super) struct Garbage {
    /// The UIDs of the controllers at the last pass.
    controllers: BTreeSet<String>,
    /// By pod UID: the names of the objects that it owns.
    dependents: BTreeMap<String, BTreeSet<String>>,
    unchecked: BTreeSet<String>,
}

impl Garbage {
    /// Records an object that is new or may have a new owner.
    pub(super) fn observe(&mut self, meta: &ObjectMeta) {
        let name = objects::name(meta).to_owned();
        if let Some(pod) = objects::owner(meta).filter(|owner| owner.kind == "Pod") {
            self.dependents.entry(pod.uid.clone()).or_default().insert(name.clone());
        }
        self.unchecked.insert(name);
    }

    pub(super) fn pod_removed(&mut self, uid: &str) {
        self.unchecked.extend(self.dependents.remove(uid).unwrap_or_default());
    }
}

impl Cluster {
    pub(super) fn run_controllers(&mut self) {
        self.control_nodes();
        self.collect_garbage();
        self.control_deployments();
        self.control_workloads();
        self.control_budgets();
        self.control_device_claims();
    }

    /// Deletes ReplicaSets, pods and CapacityRequests whose owner is gone.
    fn collect_garbage(&mut self) {
        let owners = (self.deployments.values().map(|one| &one.metadata))
            .chain(self.replica_sets.values().map(|one| &one.metadata))
            .chain(self.stateful_sets.values().map(|one| &one.metadata))
            .chain(self.daemon_sets.values().map(|one| &one.metadata))
            .chain(self.jobs.values().map(|one| &one.metadata));
        let owners: BTreeSet<&str> = owners.map(objects::uid).collect();
        let mut names = std::mem::take(&mut self.garbage.unchecked);
        if !self.garbage.controllers.iter().eq(owners.iter().copied()) {
            self.garbage.controllers = owners.iter().map(|uid| (*uid).to_owned()).collect();
            names.extend(self.pods.keys().chain(self.requests.keys()).cloned());
        }
        let orphan = |meta: &ObjectMeta| {
            let owner = objects::owner(meta)?;
            let exists = match owner.kind.as_str() {
                "Pod" => self.pods.get(&owner.name).is_some_and(|pod| pod.uid() == owner.uid),
                // Objects of other API groups are not simulated, and are taken to exist.
                _ if owner.api_version.contains('.') => true,
                _ => owners.contains(owner.uid.as_str()),
            };
            (!exists).then(|| objects::name(meta).to_owned())
        };
        let sets: Vec<_> = self.replica_sets.values().filter_map(|set| orphan(&set.metadata)).collect();
        let pods = names.iter().filter_map(|name| self.pods.get(name)).filter(|pod| pod.deletion.is_none());
        let pods: Vec<_> = pods.map(Pod::meta).filter_map(orphan).collect();
        let requests: Vec<_> =
            names.iter().filter_map(|name| orphan(&self.requests.get(name)?.metadata)).collect();
        for name in sets {
            if let Some(set) = self.replica_sets.remove(&name) {
                self.deleted(Kind::ReplicaSet, &set.metadata);
            }
        }
        pods.iter().for_each(|name| self.delete_pod(name, None));
        requests.iter().for_each(|name| self.delete_request(name));
    }

    fn control_deployments(&mut self) {
        let current = |deployment: &Deployment| {
            format!("{}-{}", objects::name(&deployment.metadata), revision(deployment))
        };
        let missing = self.deployments.values().filter(|one| !self.replica_sets.contains_key(&current(one)));
        for mut set in missing.map(|one| replica_set(one, current(one))).collect::<Vec<_>>() {
            self.admit(&mut set.metadata);
            let name = objects::name(&set.metadata).to_owned();
            self.changed(Kind::ReplicaSet, &name);
            self.replica_sets.insert(name, set);
        }
        let scales = self.deployments.values().flat_map(|one| self.rolling_update(one, &current(one)));
        for (name, replicas) in scales.collect::<Vec<_>>() {
            if let Some(set) =
                self.replica_sets.get_mut(&name).filter(|set| set.spec.replicas != Some(replicas))
            {
                set.spec.replicas = Some(replicas);
                self.changed(Kind::ReplicaSet, &name);
            }
        }
    }

    /// The next replica counts of a Deployment's ReplicaSets.
    fn rolling_update(&self, deployment: &Deployment, current: &str) -> Vec<(String, i32)> {
        let wanted = deployment.spec.replicas.unwrap_or(1);
        let size = |set: &ReplicaSet| set.spec.replicas.unwrap_or(0);
        let is_ours = |set: &&ReplicaSet| {
            objects::owner(&set.metadata).is_some_and(|owner| owner.uid == objects::uid(&deployment.metadata))
        };
        let (new, old): (Vec<_>, Vec<_>) = self
            .replica_sets
            .values()
            .filter(is_ours)
            .partition(|set| objects::name(&set.metadata) == current);
        let old_size: i32 = old.iter().copied().map(size).sum();
        let Some(new) = new.first().filter(|_| old_size > 0) else {
            return vec![(current.to_owned(), wanted)];
        };

        let rolling = deployment.spec.strategy.as_ref().and_then(|strategy| strategy.rolling_update.as_ref());
        let quarter = IntOrString::String("25%".to_owned());
        let surge = scaled(rolling.and_then(|one| one.max_surge.as_ref()).unwrap_or(&quarter), wanted, true);
        let unavailable = rolling.and_then(|one| one.max_unavailable.as_ref()).unwrap_or(&quarter);
        let min_available = wanted - scaled(unavailable, wanted, false);
        let new_size = (wanted + surge - old_size).max(size(new)).min(wanted);
        let ready = self.pods.values().filter(|pod| {
            pod.ready && pod.is_active() && pod.owner_uid() == Some(objects::uid(&new.metadata))
        });
        let new_available = i32::try_from(ready.count()).unwrap_or(i32::MAX).min(new_size);
        // ReplicaSets remove their unready pods first, so this keeps `min_available` pods available.
        let mut removable = (old_size + new_available - min_available).max(0);
        let mut scales = vec![(current.to_owned(), new_size)];
        for set in old {
            let removed = removable.min(size(set));
            removable -= removed;
            scales.push((objects::name(&set.metadata).to_owned(), size(set) - removed));
        }
        scales
    }
}

fn replica_set(deployment: &Deployment, name: String) -> ReplicaSet {
    let (mut template, mut selector) = (deployment.spec.template.clone(), deployment.spec.selector.clone());
    for labels in [&mut template.metadata.get_or_insert_default().labels, &mut selector.match_labels] {
        labels.get_or_insert_default().insert(TEMPLATE_HASH.to_owned(), revision(deployment));
    }
    ReplicaSet {
        metadata: owned_by("Deployment", &deployment.metadata, name),
        spec: ReplicaSetSpec {
            replicas: Some(0),
            selector,
            template: Some(template),
            min_ready_seconds: None,
        },
        status: None,
    }
}
