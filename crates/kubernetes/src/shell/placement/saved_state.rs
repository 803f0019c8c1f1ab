//! Placement's state across restarts, in a ConfigMap in the client's default namespace.
//!
//! The state only spares placement from learning things again, so failures are warnings.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::api_error;
use crate::crd::{OPERATOR, names};
use crate::shell::Inner;

const NAME: &str = names::STATE_CONFIG_MAP;
const KEY: &str = "placement";
const READ_ATTEMPTS: u32 = 3;
/// Reading delays the first roll-up, so each attempt is short.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LAST_RETRY: Duration = Duration::from_secs(60);

fn api(inner: &Inner) -> Api<ConfigMap> {
    Api::default_namespaced(inner.client.clone())
}

fn full_name(inner: &Inner) -> String {
    format!("{}/{NAME}", inner.client.default_namespace())
}

/// The readiness reason during [`load`].
pub(super) fn waiting_reason(inner: &Inner) -> String {
    format!("not read yet: ConfigMap {}", full_name(inner))
}

/// The saved state; `None` when there is none or it cannot be read.
pub(super) async fn load(inner: &Inner) -> Option<String> {
    let mut error = String::new();
    for attempt in 0..READ_ATTEMPTS {
        tokio::time::sleep(FIRST_RETRY * attempt.min(1)).await;
        error = match tokio::time::timeout(READ_TIMEOUT, api(inner).get_opt(NAME)).await {
            Ok(Ok(found)) => return found?.data?.remove(KEY),
            Ok(Err(error)) => explain(&error, "get"),
            Err(elapsed) => elapsed.to_string(),
        };
    }
    tracing::warn!(
        config_map = full_name(inner),
        error,
        "cannot read the operator's saved state; starting without it"
    );
    None
}

fn explain(error: &kube::Error, verbs: &str) -> String {
    match error {
        kube::Error::Api(status) if status.code == 403 => format!(
            "{}; the operator needs {verbs} on this ConfigMap: apply deploy/rbac/operator.yaml, or check --namespace",
            status.message
        ),
        other => api_error::describe(other),
    }
}

/// Writes the newest state in the background, one write at a time, so that an older state never replaces a newer one.
pub(super) struct StateWriter {
    newest: watch::Sender<String>,
    _task: AbortOnDropHandle<()>,
}

impl StateWriter {
    pub(super) fn start(inner: &Arc<Inner>) -> Self {
        let (newest, changes) = watch::channel(String::new());
        let inner = Arc::clone(inner);
        let task = tokio::spawn(async move {
            inner.halt.run_until_cancelled(write_changes(&inner, changes)).await;
        });
        Self { newest, _task: AbortOnDropHandle::new(task) }
    }

    pub(super) fn save(&self, text: String) {
        self.newest.send_replace(text);
    }
}

async fn write_changes(inner: &Inner, mut changes: watch::Receiver<String>) {
    let mut backoff = Backoff::new(FIRST_RETRY, LAST_RETRY);
    while changes.changed().await.is_ok() {
        let object = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": NAME, "labels": { names::MANAGED_BY: OPERATOR } },
            "data": { KEY: *changes.borrow_and_update() },
        });
        match api(inner).patch(NAME, &PatchParams::apply(OPERATOR).force(), &Patch::Apply(object)).await {
            Ok(_) => backoff.reset(),
            Err(error) => {
                let error = explain(&error, "create and patch");
                tracing::warn!(
                    config_map = full_name(inner),
                    error,
                    "cannot save the operator's state; retrying"
                );
                tokio::time::sleep(backoff.next_delay_os()).await;
                changes.mark_changed();
            }
        }
    }
}
