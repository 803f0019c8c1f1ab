//! Adds the toleration of a steered node's taint to a pod.

use std::sync::atomic::{AtomicBool, Ordering};

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::{PodToleration, STEERING_TAINT};
use http::header::CONTENT_TYPE;
use k8s_openapi::api::core::v1::Pod;
use kube::Resource as _;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use crate::client::Class;
use crate::shell::Inner;
use crate::shell::write::write_error;

#[derive(Default)]
pub(super) struct TolerationWriter {
    /// Whether the missing permission has been logged.
    is_forbidden: AtomicBool,
}

impl TolerationWriter {
    pub(super) async fn write(&self, inner: &Inner, pod: &PodToleration) -> Result<(), WriteError> {
        let toleration = json!({"key": STEERING_TAINT, "value": pod.value, "effect": "NoSchedule"});
        let is_same = json!({"op": "test", "path": "/metadata/uid", "value": &*pod.uid});
        let append = json!([is_same, {"op": "add", "path": "/spec/tolerations/-", "value": toleration}]);
        let mut result = patch(inner, pod, &append).await;
        if has_code(&result, 422) {
            // Appending fails if the pod has no list.
            let is_missing = json!({"op": "test", "path": "/spec/tolerations", "value": null});
            let create = json!({"op": "add", "path": "/spec/tolerations", "value": [toleration]});
            result = patch(inner, pod, &json!([is_same, is_missing, create])).await;
        }
        let is_forbidden = has_code(&result, 403);
        match (self.is_forbidden.swap(is_forbidden, Ordering::Relaxed), result) {
            (true, _) if is_forbidden => Ok(()),
            (_, Err(kube::Error::Api(status))) if is_forbidden => Err(WriteError::Other(format!(
                "pods are not steered, because the operator cannot patch them ({}); set the chart's value steering, or \
                 apply deploy/rbac/operator-steering.yaml",
                status.message
            ))),
            (_, result) => result.map_err(write_error),
        }
    }
}

fn has_code(result: &kube::Result<()>, code: u16) -> bool {
    matches!(result, Err(kube::Error::Api(status)) if status.code == code)
}

/// A merge patch would replace the whole list, and so need the pod's current version.
async fn patch(inner: &Inner, pod: &PodToleration, operations: &Value) -> kube::Result<()> {
    let path = format!("{}/{}", Pod::url_path(&(), Some(&pod.namespace)), pod.name);
    let request = http::Request::patch(path).header(CONTENT_TYPE, "application/json-patch+json");
    // Below the class of cordons and evictions, which must not wait for a large deployment.
    let request = request.extension(Class::UpcomingNode).body(operations.to_string().into_bytes());
    inner.client.request::<IgnoredAny>(request.map_err(kube::Error::HttpError)?).await.map(drop)
}
