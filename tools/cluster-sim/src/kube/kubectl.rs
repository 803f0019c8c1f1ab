//! The `kubectl` commands that cases and tests use.

use anyhow::{Context, Result, bail, ensure};
use k8s_openapi::api::core::v1::{self, Taint};
use k8s_openapi::serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

use super::amounts::Amounts;
use super::nodes::REPORTS_NOT_READY;
use super::{CRASHES, Cluster, Kind, Timer, objects};
use crate::time::{api_time, seconds};

/// The annotation that stops a node's kubelet, here as on the real test control plane. Removing it starts it again.
const KUBELET_OFF: &str = "bigfleet-e2e/kubelet-off";

impl Cluster {
    pub(crate) fn kubectl(&mut self, arguments: &[&str]) -> Result<()> {
        let (flags, words): (Vec<&str>, Vec<&str>) = arguments.iter().partition(|word| word.starts_with('-'));
        match words[..] {
            ["get", ..] => {}
            ["delete", "clusterrolebinding", "bigfleet-operator-steering"] => self.forbids_pod_patches = true,
            ["delete", "validatingadmissionpolicy", "bigfleet-gate"] => self.lacks_gate = true,
            ["delete", "deployment", selector] if flags == ["-l"] => {
                let (key, value) = selector.split_once('=').context("-l needs KEY=VALUE")?;
                let selected = self.deployments.iter().filter(|(_, one)| {
                    objects::labels(&one.metadata).get(key).is_some_and(|own| own == value)
                });
                let names = Vec::from_iter(selected.map(|(name, _)| name.clone()));
                names.iter().try_for_each(|name| self.delete("deployment", name))?;
            }
            ["delete", kind, ref names @ ..] => names.iter().try_for_each(|name| self.delete(kind, name))?,
            ["scale", kind, ref names @ ..] => {
                let replicas = flags.iter().find_map(|flag| flag.strip_prefix("--replicas="));
                let replicas = replicas.context("scale needs --replicas=N")?.parse()?;
                names.iter().try_for_each(|name| self.scale(kind, name, replicas))?;
            }
            ["rollout", verb @ ("restart" | "undo"), "deployment", name] => {
                let deployment = self.deployments.get_mut(name).context("no such Deployment")?;
                *deployment.metadata.generation.get_or_insert(1) += if verb == "undo" { -1 } else { 1 };
                self.wake_controllers();
            }
            ["cordon", selector] if flags == ["-l"] => {
                let (key, value) = selector.split_once('=').context("-l needs KEY=VALUE")?;
                let selected = self.nodes.iter().filter(|(_, node)| node.label(key) == Some(value));
                let names = Vec::from_iter(selected.map(|(name, _)| name.clone()));
                names.iter().try_for_each(|name| self.kubectl(&["cordon", name]))?;
            }
            ["drain", node] => {
                self.kubectl(&["cordon", node])?;
                let pods =
                    self.pods_on(node).filter(|pod| pod.is_workload()).map(|pod| pod.name().to_owned());
                Vec::from_iter(pods).iter().for_each(|pod| self.delete_pod(pod, None));
            }
            [verb @ ("cordon" | "uncordon"), node] => {
                let cordon = (verb == "cordon").then_some(true);
                self.edit_existing_node(node, |node| {
                    node.spec.get_or_insert_default().unschedulable = cordon
                })?;
            }
            ["annotate", "node", node, ref changes @ ..] => {
                changes.iter().try_for_each(|change| self.annotate(node, change))?;
            }
            ["taint", "nodes", taint] if flags == ["--all"] => {
                let nodes: Vec<String> = self.nodes.keys().cloned().collect();
                nodes.iter().try_for_each(|node| self.taint(node, taint))?;
            }
            ["taint", "node" | "nodes", node, taint] => self.taint(node, taint)?,
            ["patch", "node", name, patch] => {
                let mut node: v1::Node =
                    patched(&*self.nodes.get(name).context("no such Node")?.object, patch)?;
                let conditions =
                    node.status.iter_mut().flat_map(|status| status.conditions.iter_mut().flatten());
                conditions.for_each(|condition| condition.last_transition_time = Some(api_time(self.now)));
                self.edit_node(name, |stored| *stored = node);
            }
            ["patch", "pod", name, patch] => {
                let pod = self.pods.get_mut(name).context("no such pod")?;
                *pod.object = patched(&*pod.object, patch)?;
                pod.requests = Amounts::requested_by(&pod.object);
                pod.summarize();
                self.garbage.observe(pod.meta());
                self.changed(Kind::Pod, name);
                self.retry_unschedulable();
            }
            _ => bail!("the simulated cluster does not support this command"),
        }
        Ok(())
    }

    fn scale(&mut self, kind: &str, name: &str, replicas: i32) -> Result<()> {
        let field = match kind {
            "deployment" => self.deployments.get_mut(name).map(|one| &mut one.spec.replicas),
            "statefulset" => self.stateful_sets.get_mut(name).map(|one| &mut one.spec.replicas),
            _ => None,
        };
        *field.with_context(|| format!("there is no {kind} {name} to scale"))? = Some(replicas);
        if kind == "statefulset" {
            self.changed(Kind::StatefulSet, name);
        }
        self.wake_controllers();
        Ok(())
    }

    /// The pods that a workload creates from now on never become Ready, as when its image or a secret was deleted.
    pub(crate) fn break_new_pods(&mut self, app: &str) {
        let templates = (self.replica_sets.values_mut().filter_map(|set| set.spec.template.as_mut()))
            .chain(self.stateful_sets.values_mut().map(|set| &mut set.spec.template));
        for meta in templates.filter_map(|template| template.metadata.as_mut()) {
            if objects::labels(meta).get("app").is_some_and(|name| name == app) {
                meta.annotations.get_or_insert_default().insert(CRASHES.to_owned(), "yes".to_owned());
            }
        }
    }

    fn edit_existing_node(&mut self, name: &str, edit: impl FnOnce(&mut v1::Node)) -> Result<()> {
        ensure!(self.edit_node(name, edit), "there is no node {name}");
        Ok(())
    }

    /// `KEY=VALUE` or `KEY-`.
    fn annotate(&mut self, node: &str, change: &str) -> Result<()> {
        let set = change.split_once('=');
        let key = set.map_or(change.trim_end_matches('-'), |(key, _)| key);
        match (key, set) {
            (KUBELET_OFF, Some(_)) => self.stop_kubelet(node),
            (KUBELET_OFF, None) => self.set_kubelet(node, true, seconds(1)),
            (REPORTS_NOT_READY, _) => self.timers.set(self.now, Timer::SyncNode(node.to_owned())),
            _ => {}
        }
        self.edit_existing_node(node, |node| {
            let annotations = node.metadata.annotations.get_or_insert_default();
            match set {
                Some((_, value)) => annotations.insert(key.to_owned(), value.to_owned()),
                None => annotations.remove(key),
            };
        })
    }

    /// `KEY=VALUE:EFFECT` or `KEY-`.
    fn taint(&mut self, node: &str, change: &str) -> Result<()> {
        let (pair, effect) = change.trim_end_matches('-').split_once(':').unzip();
        let pair = pair.unwrap_or(change.trim_end_matches('-'));
        let (key, value) = pair.split_once('=').map_or((pair, None), |(key, value)| (key, Some(value)));
        let added = effect.filter(|_| !change.ends_with('-')).map(|effect| Taint {
            key: key.to_owned(),
            value: value.map(str::to_owned),
            effect: effect.to_owned(),
            time_added: Some(api_time(self.now)),
        });
        self.edit_existing_node(node, |node| {
            let taints = node.spec.get_or_insert_default().taints.get_or_insert_default();
            taints.retain(|taint| taint.key != key);
            taints.extend(added);
        })
    }
}

/// Applies a JSON patch of `add` operations, or a merge patch in which lists are merged by position.
fn patched<T: Serialize + DeserializeOwned>(object: &T, patch: &str) -> Result<T> {
    let mut value = serde_json::to_value(object)?;
    match serde_json::from_str(patch).context("the patch is not JSON")? {
        Value::Array(operations) => {
            for operation in operations {
                ensure!(operation["op"] == "add", "only `add` operations are supported");
                let path = operation["path"].as_str().and_then(|path| path.rsplit_once('/'));
                let (parent, field) = path.context("an operation has no path")?;
                let parent = value.pointer_mut(parent).and_then(Value::as_object_mut);
                parent
                    .context("the path leads to no object")?
                    .insert(field.to_owned(), operation["value"].clone());
            }
        }
        patch => merge(&mut value, patch),
    }
    Ok(serde_json::from_value(value)?)
}

fn merge(value: &mut Value, patch: Value) {
    match (value, patch) {
        (Value::Object(fields), Value::Object(patches)) => {
            patches
                .into_iter()
                .for_each(|(key, patch)| merge(fields.entry(key).or_insert(Value::Null), patch));
        }
        (Value::Array(items), Value::Array(patches)) if items.len() >= patches.len() => {
            items.iter_mut().zip(patches).for_each(|(item, patch)| merge(item, patch));
        }
        (value, patch) => *value = patch,
    }
}
