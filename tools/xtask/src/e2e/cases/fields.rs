//! Reads the fields of pods and Nodes.

use serde_json::Value;

use super::super::watch::condition;

pub(super) fn is_ready(object: &Value) -> bool {
    condition(object, "Ready") == Some("True")
}

/// The name of the node that a pod is bound to, or "".
pub(super) fn node_of(pod: &Value) -> &str {
    pod["spec"]["nodeName"].as_str().unwrap_or_default()
}

pub(super) fn uid(object: &Value) -> &str {
    object["metadata"]["uid"].as_str().unwrap_or_default()
}

pub(super) fn is_daemon(pod: &Value) -> bool {
    pod["metadata"]["ownerReferences"][0]["kind"] == "DaemonSet"
}
