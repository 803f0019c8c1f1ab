//! Placement's state across restarts, in a ConfigMap in the client's default namespace.
//!
//! A state that cannot be read is not an empty one: placement waits for it, and then goes on without saving until it is read.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use bigfleet_operator::placement::Observation;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::api_error;
use crate::crd::{OPERATOR, names};
use crate::shell::Inner;
use crate::shell::sink::{Closed, Sink};

const NAME: &str = names::STATE_CONFIG_MAP;
const KEY: &str = "placement";
/// How long the first roll-up waits for the state. Pending pods get no machine meanwhile.
const LONGEST_WAIT: Duration = Duration::from_secs(120);
/// The same if the permission is missing or the answer is no ConfigMap, which waiting rarely changes.
const WAIT_IF_LASTING: Duration = Duration::from_secs(2);
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest pause between two reads while the first roll-up waits.
const READ_RETRY: Duration = Duration::from_secs(5);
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

/// A read that has failed.
struct Unread {
    error: String,
    is_lasting: bool,
}

/// The saved state; `None` if there is none.
async fn read(inner: &Inner) -> Result<Option<String>, Unread> {
    match tokio::time::timeout(READ_TIMEOUT, api(inner).get_opt(NAME)).await {
        Ok(Ok(found)) => Ok(found.and_then(|object| object.data?.remove(KEY))),
        Ok(Err(error)) => Err(Unread {
            is_lasting: matches!(&error, kube::Error::Api(status) if status.code == 403)
                || matches!(error, kube::Error::SerdeError(_)),
            error: explain(&error, "get"),
        }),
        Err(_) => {
            Err(Unread { error: "the API server did not answer in time".to_owned(), is_lasting: false })
        }
    }
}

/// Whether an operator has saved a state in this cluster.
pub(super) async fn exists(inner: &Inner) -> Result<bool, String> {
    let state =
        read(inner).await.map_err(|unread| format!("ConfigMap {}: {}", full_name(inner), unread.error))?;
    Ok(state.is_some())
}

async fn send(sink: &Sink, state: Option<String>) -> Result<(), Closed> {
    match state {
        Some(text) => sink.send(Observation::SavedState(text)).await,
        None => Ok(()),
    }
}

/// Sends the saved state to placement, or after a bounded wait tells it that the state is unread. In that case it returns the
/// task that keeps reading.
pub(super) async fn load(inner: &Arc<Inner>, sink: &Sink) -> Result<Option<AbortOnDropHandle<()>>, Closed> {
    let (began, mut backoff) = (Instant::now(), Backoff::new(FIRST_RETRY, READ_RETRY));
    loop {
        let Unread { error, is_lasting } = match read(inner).await {
            Ok(state) => return send(sink, state).await.map(|()| None),
            Err(unread) => unread,
        };
        if began.elapsed() >= if is_lasting { WAIT_IF_LASTING } else { LONGEST_WAIT } {
            warn_of_unread(inner, &error);
            break;
        }
        tracing::warn!(
            config_map = full_name(inner),
            error,
            "cannot read the operator's saved state; retrying"
        );
        tokio::time::sleep(backoff.next_delay_os()).await;
    }
    sink.send(Observation::SavedStateRead(false)).await?;
    let (inner, sink) = (Arc::clone(inner), sink.clone());
    Ok(Some(AbortOnDropHandle::new(tokio::spawn(async move {
        // The only error is that the operator has stopped.
        let _ = load_late(&inner, &sink).await;
    }))))
}

async fn load_late(inner: &Inner, sink: &Sink) -> Result<(), Closed> {
    let mut backoff = Backoff::new(FIRST_RETRY, LAST_RETRY);
    loop {
        tokio::time::sleep(backoff.next_delay_os()).await;
        match read(inner).await {
            Ok(state) => {
                tracing::info!(config_map = full_name(inner), "read the operator's saved state");
                send(sink, state).await?;
                return sink.send(Observation::SavedStateRead(true)).await;
            }
            Err(unread) => warn_of_unread(inner, &unread.error),
        }
    }
}

fn warn_of_unread(inner: &Inner, error: &str) {
    tracing::warn!(
        config_map = full_name(inner),
        error,
        "cannot read the operator's saved state; running without it, and saving nothing until it is read"
    );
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
