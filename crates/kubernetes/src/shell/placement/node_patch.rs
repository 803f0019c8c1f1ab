//! Sets a node's annotations and placement's taints.

use std::collections::BTreeMap;

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::{CANDIDATE_TAINT, NodePatch, STEERING_TAINT};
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
    if patch.candidate.is_some() || patch.ends_steering {
        let node = Api::<Node>::all(inner.client.clone()).get(&patch.node).await.map_err(write_error)?;
        if node.metadata.uid.as_deref() != Some(&patch.uid) {
            return Err(WriteError::Gone);
        }
        let mut taints = node.spec.and_then(|spec| spec.taints).unwrap_or_default();
        let is_opened =
            taints.extract_if(.., |taint| patch.ends_steering && taint.key == STEERING_TAINT).count() > 0;
        let is_candidate = taints.iter().any(|taint| taint.key == CANDIDATE_TAINT);
        let wanted = patch.candidate.unwrap_or(is_candidate);
        if is_opened || is_candidate != wanted {
            taints.retain(|taint| taint.key != CANDIDATE_TAINT);
            taints.extend(wanted.then(|| Taint {
                key: CANDIDATE_TAINT.to_owned(),
                effect: "PreferNoSchedule".to_owned(),
                ..Taint::default()
            }));
            // A patch replaces the whole list. The version keeps it from undoing someone else's change.
            body["metadata"]["resourceVersion"] = json!(node.metadata.resource_version);
            body["spec"] = json!({ "taints": taints });
        } else if annotations.is_empty() {
            return Ok(());
        }
    }
    patch_node(inner, &patch.node, body).await
}
