//! Writes: one Kubernetes call each, or two for an UpcomingNode whose spec changes.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_operator::io::{Write, WriteError};
use bigfleet_operator::objects;
use bigfleet_types::MachineId;
use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::api::policy::v1::Eviction;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{DeleteOptions, Preconditions as UidOnly};
use kube::Api;
use kube::api::{DeleteParams, ObjectMeta, Patch, PatchParams, PostParams, Preconditions};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{Inner, lock};
use crate::api_error;
use crate::crd::{
    AvailableCapacity, CapacityRequest, OPERATOR, UpcomingNode, UpcomingNodeSpec, convert, names,
};

/// The cached fields of a stored `UpcomingNode`, used to skip spec writes and as a deletion precondition.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Stored {
    uid: Option<String>,
    labels: BTreeMap<String, String>,
    spec: UpcomingNodeSpec,
}

impl Stored {
    pub(super) fn of(object: &UpcomingNode) -> Self {
        Self {
            uid: object.metadata.uid.clone(),
            labels: object.metadata.labels.clone().unwrap_or_default(),
            spec: object.spec.clone(),
        }
    }

    /// Whether the stored object already has the spec and labels of `object`.
    fn satisfies(&self, object: &UpcomingNode) -> bool {
        let mut wanted = object.metadata.labels.iter().flatten();
        self.spec == object.spec && wanted.all(|(key, value)| self.labels.get(key) == Some(value))
    }
}

/// Performs one write.
pub(super) async fn execute(inner: &Inner, write: Write) -> Result<(), WriteError> {
    inner.metrics.inflight.inc();
    let result = dispatch(inner, write).await;
    inner.metrics.inflight.dec();
    result
}

async fn dispatch(inner: &Inner, write: Write) -> Result<(), WriteError> {
    let client = || inner.client.clone();
    let label = write.cordon_label();
    let with_label = |mut patch: Value| {
        if let Some((key, value)) = label {
            patch["metadata"]["labels"] = json!({ key: value });
        }
        patch
    };
    match write {
        Write::AcknowledgeRequest { namespace, name, .. } => {
            let api: Api<CapacityRequest> = Api::namespaced(client(), &namespace);
            let patch = convert::acknowledge_patch(inner.clock.now());
            let began = Instant::now();
            let result = api.patch_status(&name, &merge(), &Patch::Merge(patch)).await;
            inner.metrics.acknowledge_seconds.observe(began.elapsed().as_secs_f64());
            done(result)
        }
        Write::Cordon { node, uid, annotations } => {
            let patch = json!({ "metadata": { "uid": &*uid, "annotations": annotations }, "spec": { "unschedulable": true } });
            patch_node(inner, &node, with_label(patch)).await
        }
        Write::Uncordon { node, uid, annotations } => {
            let none: BTreeMap<&String, Value> = annotations.iter().map(|key| (key, Value::Null)).collect();
            let patch = json!({ "metadata": { "uid": &*uid, "annotations": none }, "spec": { "unschedulable": null } });
            patch_node(inner, &node, with_label(patch)).await
        }
        Write::LabelNode { node, uid, labels } => {
            patch_node(inner, &node, json!({ "metadata": { "uid": &*uid, "labels": labels } })).await
        }
        Write::Evict { pod, namespace, name, grace } => {
            evict(inner, &pod, &namespace, &name, Some(grace)).await
        }
        Write::DeletePod { pod, namespace, name } => {
            let api: Api<Pod> = Api::namespaced(client(), &namespace);
            let params = DeleteParams { grace_period_seconds: Some(0), ..only(&pod) };
            conflict_as_gone(done(api.delete(&name, &params).await))
        }
        Write::DeleteNode { node, uid } => {
            let api: Api<Node> = Api::all(client());
            conflict_as_gone(done(api.delete(&node, &only(&uid)).await))
        }
        Write::PutUpcomingNode(node) => put_upcoming(inner, &node).await,
        Write::DeleteUpcomingNode { machine } => delete_upcoming(inner, &machine).await,
        Write::PutAvailableCapacity(hint) => {
            let api: Api<AvailableCapacity> = Api::all(client());
            let object = convert::available_capacity(&hint);
            let name = names::available_capacity(&hint.key);
            missing_kind(done(api.patch(&name, &apply(), &Patch::Apply(&object)).await))
        }
        Write::DeleteAvailableCapacity { key } => {
            let api: Api<AvailableCapacity> = Api::all(client());
            let name = names::available_capacity(&key);
            done(api.delete(&name, &DeleteParams::default()).await)
        }
    }
}

/// Patches a node. If the patch includes the uid, it cannot modify a replacement node with the same name: the
/// uid is immutable, so the API server rejects the patch as invalid.
pub(super) async fn patch_node(inner: &Inner, name: &str, patch: Value) -> Result<(), WriteError> {
    let api: Api<Node> = Api::all(inner.client.clone());
    match api.patch(name, &merge(), &Patch::Merge(patch)).await {
        Err(kube::Error::Api(status)) if status.code == 422 && status.message.contains("metadata.uid") => {
            Err(WriteError::Gone)
        }
        result => done(result),
    }
}

/// Builds the Eviction body directly, because the client library's `evict` loses its options, including the
/// uid.
pub(super) async fn evict(
    inner: &Inner,
    uid: &str,
    namespace: &str,
    name: &str,
    grace: Option<Duration>,
) -> Result<(), WriteError> {
    let api: Api<Pod> = Api::namespaced(inner.client.clone(), namespace);
    let body = Eviction {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            namespace: Some(namespace.to_owned()),
            ..ObjectMeta::default()
        },
        delete_options: Some(DeleteOptions {
            grace_period_seconds: grace.map(|grace| i64::try_from(grace.as_secs()).unwrap_or(i64::MAX)),
            preconditions: Some(UidOnly { uid: Some(uid.to_owned()), resource_version: None }),
            ..DeleteOptions::default()
        }),
    };
    match api.create_subresource::<_, Value>("eviction", name, &PostParams::default(), &body).await {
        // Other conflicts, such as one on a disruption budget's status, leave the pod running.
        Err(kube::Error::Api(status)) if status.code == 409 && names_uid_precondition(&status.message) => {
            Err(WriteError::Gone)
        }
        result => done(result),
    }
}

/// The API server's registry and its storage layer word this differently, and neither sets a cause.
fn names_uid_precondition(message: &str) -> bool {
    message.contains("UID in the precondition") || message.contains("UID in precondition")
}

async fn put_upcoming(inner: &Inner, node: &objects::UpcomingNode) -> Result<(), WriteError> {
    let Some(object) = convert::upcoming_node(node) else {
        return Err(WriteError::Other("cannot write an UpcomingNode without a machine id".to_owned()));
    };
    let began = Instant::now();
    let result = put_upcoming_object(inner, &object).await;
    let phase = phase_label(node.phase);
    inner.metrics.upcoming_seconds.get_or_create(&[("phase", phase)]).observe(began.elapsed().as_secs_f64());
    result
}

async fn put_upcoming_object(inner: &Inner, object: &UpcomingNode) -> Result<(), WriteError> {
    let api: Api<UpcomingNode> = Api::all(inner.client.clone());
    let name = object.metadata.name.clone().unwrap_or_default();
    let status = Patch::Merge(convert::upcoming_node_status_patch(object));
    if lock(&inner.upcoming).get(&name).is_some_and(|stored| stored.satisfies(object)) {
        let written = api.patch_status(&name, &merge(), &status).await;
        inner.metrics.upcoming("status_update", &written);
        match done(written) {
            // The object was deleted and the watch has not reported that yet, so recreate it.
            Err(WriteError::Gone) => lock(&inner.upcoming).remove(&name),
            result => return result,
        };
    }
    let known = lock(&inner.upcoming).contains_key(&name);
    let bare = UpcomingNode { status: None, ..object.clone() };
    let applied = api.patch(&name, &apply(), &Patch::Apply(&bare)).await;
    inner.metrics.upcoming(if known { "spec_update" } else { "create" }, &applied);
    if let Ok(applied) = &applied {
        lock(&inner.upcoming).insert(name.clone(), Stored::of(applied));
    }
    missing_kind(done(applied))?;
    let written = api.patch_status(&name, &merge(), &status).await;
    inner.metrics.upcoming("status_update", &written);
    done(written)
}

async fn delete_upcoming(inner: &Inner, machine: &MachineId) -> Result<(), WriteError> {
    let api: Api<UpcomingNode> = Api::all(inner.client.clone());
    let name = names::upcoming_node(machine);
    let uid = lock(&inner.upcoming).get(&name).and_then(|stored| stored.uid.clone());
    let params = uid.as_deref().map_or_else(DeleteParams::default, only);
    let deleted = api.delete(&name, &params).await;
    inner.metrics.upcoming("delete", &deleted);
    let result = done(deleted);
    if matches!(result, Ok(()) | Err(WriteError::Gone)) {
        lock(&inner.upcoming).remove(&name);
    }
    result
}

fn merge() -> PatchParams {
    PatchParams { field_manager: Some(OPERATOR.to_owned()), ..PatchParams::default() }
}

fn apply() -> PatchParams {
    PatchParams::apply(OPERATOR).force()
}

/// Delete options with a uid precondition, which protects a newer object with the same name.
fn only(uid: &str) -> DeleteParams {
    let preconditions = Some(Preconditions { uid: Some(uid.to_owned()), resource_version: None });
    DeleteParams { preconditions, ..DeleteParams::default() }
}

/// With a uid precondition, a conflict means that the name now belongs to another object.
fn conflict_as_gone(result: Result<(), WriteError>) -> Result<(), WriteError> {
    result.map_err(|error| if error == WriteError::Conflict { WriteError::Gone } else { error })
}

/// A 404 on an apply, which creates missing objects, means that the CRD is missing.
fn missing_kind(result: Result<(), WriteError>) -> Result<(), WriteError> {
    result.map_err(|error| match error {
        WriteError::Gone => WriteError::Other(
            "BigFleet's CRDs are missing from the cluster; install the CRDs with `bigfleet crds \
                 install`"
                .to_owned(),
        ),
        error => error,
    })
}

fn done<T>(result: kube::Result<T>) -> Result<(), WriteError> {
    match result {
        Ok(_) => Ok(()),
        // The write succeeded; only the response could not be parsed.
        Err(error @ kube::Error::SerdeError(_)) => {
            tracing::warn!(
                error = api_error::describe(&error),
                "a write succeeded, but the API server's response cannot be parsed"
            );
            Ok(())
        }
        Err(error) => Err(write_error(error)),
    }
}

pub(super) fn write_error(error: kube::Error) -> WriteError {
    let kube::Error::Api(status) = error else { return WriteError::Other(api_error::describe(&error)) };
    let mut message = status.message.clone();
    let details = status.details.as_ref();
    // A refused eviction names its budget here.
    for cause in details.iter().flat_map(|details| &details.causes) {
        if !cause.message.is_empty() && !message.contains(&cause.message) {
            message = format!("{message} {}", cause.message);
        }
    }
    let seconds = details.map_or(0, |details| details.retry_after_seconds);
    let retry_after = (seconds > 0).then(|| Duration::from_secs(seconds.into()));
    match status.code {
        404 => WriteError::Gone,
        409 => WriteError::Conflict,
        429 => WriteError::TooMany { retry_after, message },
        503 | 504 if retry_after.is_some() => WriteError::TooMany { retry_after, message },
        code => WriteError::Other(format!("{code}: {message}")),
    }
}

/// The label of a phase in metrics.
pub(super) fn phase_label(phase: objects::Phase) -> &'static str {
    match phase {
        objects::Phase::Provisioning => "Provisioning",
        objects::Phase::Launched => "Launched",
        objects::Phase::Registered => "Registered",
        objects::Phase::Ready => "Ready",
        objects::Phase::Draining => "Draining",
        objects::Phase::Drained => "Drained",
        objects::Phase::Failed => "Failed",
    }
}
