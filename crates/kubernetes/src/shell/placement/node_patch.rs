//! Sets a node's annotations, labels and placement's taints.

use std::collections::BTreeMap;

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::NodePatch;
use k8s_openapi::api::core::v1::{Node, Taint};
use kube::Api;
use serde_json::json;

use crate::shell::Inner;
use crate::shell::write::{patch_node, write_error};

/// Kubelets and controllers update nodes often, so a conflict is routine.
const ATTEMPTS: u32 = 5;

pub(super) async fn apply(inner: &Inner, patch: &NodePatch) -> Result<(), WriteError> {
    for _ in 1..ATTEMPTS {
        match attempt(inner, patch).await {
            Err(WriteError::Conflict) => inner.check_leading()?,
            result => return result,
        }
    }
    attempt(inner, patch).await
}

async fn attempt(inner: &Inner, patch: &NodePatch) -> Result<(), WriteError> {
    let mut body = json!({ "metadata": { "uid": &*patch.uid } });
    let set = patch.annotations.iter().map(|(key, value)| (key, Some(value)));
    let annotations: BTreeMap<_, _> =
        set.chain(patch.removed_annotations.iter().map(|key| (key, None))).collect();
    if !annotations.is_empty() {
        body["metadata"]["annotations"] = json!(annotations);
    }
    if !patch.labels.is_empty() {
        body["metadata"]["labels"] = json!(patch.labels);
    }
    if patch.taints().next().is_some() || !patch.added_taints.is_empty() || !patch.removed_taints.is_empty() {
        let node = Api::<Node>::all(inner.client.clone()).get(&patch.node).await.map_err(write_error)?;
        if node.metadata.uid.as_deref() != Some(&patch.uid) {
            return Err(WriteError::Gone);
        }
        let mut taints = node.spec.and_then(|spec| spec.taints).unwrap_or_default();
        let before = taints.len();
        taints.retain(|taint| !patch.removes(&taint.key, taint.value.as_deref(), &taint.effect));
        let mut has_changed = taints.len() != before;
        for (key, effect) in patch.taints() {
            if taints.iter().any(|taint| taint.key == key) != effect.is_some() {
                has_changed = true;
                taints.retain(|taint| taint.key != key);
                taints.extend(effect.map(|effect| Taint {
                    key: key.to_owned(),
                    effect: effect.to_owned(),
                    ..Taint::default()
                }));
            }
        }
        for (key, value, effect) in patch.added_taints.iter().cloned() {
            if !taints.iter().any(|taint| taint.key == key && taint.effect == effect) {
                has_changed = true;
                taints.push(Taint {
                    key,
                    value: Some(value).filter(|value| !value.is_empty()),
                    effect,
                    time_added: None,
                });
            }
        }
        if has_changed {
            // A patch replaces the whole list. The version keeps it from undoing someone else's change.
            body["metadata"]["resourceVersion"] = json!(node.metadata.resource_version);
            body["spec"] = json!({ "taints": taints });
        } else if annotations.is_empty() && patch.labels.is_empty() {
            return Ok(());
        }
    }
    patch_node(inner, &patch.node, body).await
}
