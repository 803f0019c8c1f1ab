//! Creating and deleting objects from manifests.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::core::v1;
use k8s_openapi::api::scheduling::v1::PriorityClass;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::{Metadata, serde::de::DeserializeOwned};
use serde_json::Value;

use super::{Cluster, Kind};
use super::{objects, others};
use crate::time::seconds;

const CLUSTER_SCOPED: [&str; 4] = ["Node", "PersistentVolume", "StorageClass", "PriorityClass"];

impl Cluster {
    /// Creates an object, or replaces the one of its kind and name.
    pub(crate) fn apply(&mut self, manifest: &Value) -> Result<()> {
        match manifest["kind"].as_str().context("a manifest has no kind")? {
            "Deployment" => self.store(manifest, None, |cluster| &mut cluster.deployments)?,
            "Job" => self.store(manifest, None, |cluster| &mut cluster.jobs)?,
            "CronJob" => {
                self.store(manifest, None, |cluster| &mut cluster.cron_jobs)?;
                self.schedule_cron_job(manifest["metadata"]["name"].as_str().unwrap_or_default());
            }
            "LimitRange" => {
                self.store(manifest, None, |cluster| &mut cluster.limit_ranges)?;
                // With this label it stands for a mutating webhook, which the operator cannot read.
                if manifest["metadata"]["labels"]["webhook"].is_null() {
                    self.put_other("LimitRange", manifest.clone());
                }
            }
            "ResourceQuota" => self.store(manifest, None, |cluster| &mut cluster.quotas)?,
            "StatefulSet" => {
                self.store(manifest, Some(Kind::StatefulSet), |cluster| &mut cluster.stateful_sets)?
            }
            "DaemonSet" => self.store(manifest, Some(Kind::DaemonSet), |cluster| &mut cluster.daemon_sets)?,
            "PodDisruptionBudget" => {
                self.store(manifest, Some(Kind::Budget), |cluster| &mut cluster.budgets)?
            }
            "PersistentVolumeClaim" => {
                self.store(manifest, Some(Kind::Claim), |cluster| &mut cluster.claims)?
            }
            "PersistentVolume" => self.store(manifest, Some(Kind::Volume), |cluster| &mut cluster.volumes)?,
            "StorageClass" => {
                self.store(manifest, Some(Kind::StorageClass), |cluster| &mut cluster.storage_classes)?
            }
            "Pod" => {
                let pod: v1::Pod = self.read(manifest)?;
                let name = objects::name(&pod.metadata);
                ensure!(!self.pods.contains_key(name), "pod {name} exists already");
                self.create_pod(pod);
            }
            "Node" => {
                let node = self.read(manifest)?;
                self.start_kubelet(node, seconds(1));
            }
            "PriorityClass" => {
                let class: PriorityClass = self.read(manifest)?;
                self.priorities.insert(objects::name(&class.metadata).to_owned(), class.value.unwrap_or(0));
                // Only the templates of requests need it watched.
                if self.others_of("PodTemplate").next().is_some() {
                    self.put_other("PriorityClass", manifest.clone());
                }
            }
            other if let Some(kind) = others::kind(other) => self.put_other(kind, manifest.clone()),
            other => bail!("the simulated cluster does not know the kind {other}"),
        }
        Ok(())
    }

    fn read<T: DeserializeOwned + Metadata<Ty = ObjectMeta>>(&mut self, manifest: &Value) -> Result<T> {
        let name = &manifest["metadata"]["name"];
        let mut object =
            T::deserialize(manifest).with_context(|| format!("cannot read {} {name}", T::KIND))?;
        if !CLUSTER_SCOPED.contains(&T::KIND) {
            let namespace = object.metadata_mut().namespace.get_or_insert_with(|| "default".to_owned());
            if self.namespaces.insert(namespace.clone()) {
                self.changed(Kind::Namespace, namespace);
            }
        }
        Ok(object)
    }

    fn store<T: DeserializeOwned + Metadata<Ty = ObjectMeta>>(
        &mut self,
        manifest: &Value,
        watched: Option<Kind>,
        all: fn(&mut Self) -> &mut BTreeMap<String, T>,
    ) -> Result<()> {
        let mut object: T = self.read(manifest)?;
        let name = objects::name(object.metadata()).to_owned();
        let meta = object.metadata_mut();
        self.admit(meta);
        if let Some(before) = all(self).get(&name).map(Metadata::metadata) {
            meta.uid.clone_from(&before.uid);
            meta.generation = before.generation.map(|generation| generation + 1);
        }
        match watched {
            Some(kind) => self.changed(kind, &name),
            None => self.wake_controllers(),
        }
        all(self).insert(name, object);
        Ok(())
    }

    /// Deletes an object, given its kind as `kubectl` spells it.
    pub(super) fn delete(&mut self, kind: &str, name: &str) -> Result<()> {
        let missing = || format!("there is no {kind} {name}");
        match kind {
            "deployment" => drop(self.deployments.remove(name).with_context(missing)?),
            "job" => drop(self.jobs.remove(name).with_context(missing)?),
            "cronjob" => drop(self.cron_jobs.remove(name).with_context(missing)?),
            "resourcequota" => drop(self.quotas.remove(name).with_context(missing)?),
            "statefulset" => {
                let set = self.stateful_sets.remove(name).with_context(missing)?;
                self.deleted(Kind::StatefulSet, &set.metadata);
            }
            "daemonset" => {
                let set = self.daemon_sets.remove(name).with_context(missing)?;
                self.deleted(Kind::DaemonSet, &set.metadata);
            }
            "pdb" => {
                let budget = self.budgets.remove(name).with_context(missing)?;
                self.deleted(Kind::Budget, &budget.metadata);
            }
            "pod" => {
                self.pods.get(name).with_context(missing)?;
                self.delete_pod(name, None);
            }
            "node" => {
                self.nodes.get(name).with_context(missing)?;
                self.delete_node(name);
            }
            _ if let Some(kind) = others::kind(kind) => {
                drop(self.delete_other(kind, name).with_context(missing)?)
            }
            _ => bail!("the simulated cluster cannot delete a {kind}"),
        }
        self.wake_controllers();
        Ok(())
    }
}
