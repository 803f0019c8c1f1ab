//! Builds and creates Kubernetes Events.
//!
//! The client library's recorder is not used: it makes invalid names for objects whose names exceed 236 bytes, and it
//! scans its whole cache for every Event.

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use k8s_openapi::jiff::Timestamp;
use kube::api::{ObjectMeta, PostParams};
use kube::core::{Request, Resource as _};
use kube::{Client, Error};
use serde::de::IgnoredAny;

use crate::client::Class;
use crate::crd::{GROUP, VERSION};

/// The API server's limit for a message, in bytes.
const MESSAGE_BYTES: usize = 1024;
/// The API server's limit for `reportingInstance`, in bytes.
const INSTANCE_BYTES: usize = 128;
/// A name has at most 253 bytes, of which the dot and the timestamp take 17.
const NAME_PREFIX_BYTES: usize = 236;

/// The program that reports Events.
#[derive(Debug, Clone)]
pub(crate) struct Reporter {
    pub(crate) controller: &'static str,
    /// The name of the pod that it runs in, if known.
    pub(crate) instance: Option<String>,
}

impl Reporter {
    /// Builds an Event with the current time. Events about cluster-scoped objects go into the `default`
    /// namespace.
    pub(crate) fn event(&self, about: ObjectReference, warning: bool, reason: &str, message: &str) -> Event {
        let now = Timestamp::now();
        let prefix = truncate(about.name.as_deref().unwrap_or(self.controller), NAME_PREFIX_BYTES)
            .trim_end_matches(|c: char| !c.is_ascii_alphanumeric());
        let instance = self.instance.as_deref().unwrap_or(self.controller);
        Event {
            metadata: ObjectMeta {
                name: Some(format!("{prefix}.{:x}", now.as_nanosecond())),
                namespace: Some(about.namespace.clone().unwrap_or_else(|| "default".to_owned())),
                ..ObjectMeta::default()
            },
            type_: Some(if warning { "Warning" } else { "Normal" }.to_owned()),
            reason: Some(reason.to_owned()),
            action: Some(reason.to_owned()),
            note: Some(truncate(message, MESSAGE_BYTES).to_owned()),
            event_time: Some(MicroTime(now)),
            regarding: Some(about),
            reporting_controller: Some(self.controller.to_owned()),
            reporting_instance: Some(truncate(instance, INSTANCE_BYTES).to_owned()),
            ..Event::default()
        }
    }
}

/// A reference to an object of a kind that one of our programs reads. `kubectl describe` finds Events by the uid.
pub(crate) fn reference(
    kind: &str,
    namespace: Option<&str>,
    name: &str,
    uid: Option<&str>,
) -> ObjectReference {
    let api_version = match kind {
        "CapacityRequest" | "UpcomingNode" | "AvailableCapacity" => format!("{GROUP}/{VERSION}"),
        "DaemonSet" | "ReplicaSet" | "StatefulSet" => "apps/v1".to_owned(),
        "PodDisruptionBudget" => "policy/v1".to_owned(),
        "CapacityBuffer" => "autoscaling.x-k8s.io/v1beta1".to_owned(),
        "ProvisioningRequest" => "autoscaling.x-k8s.io/v1".to_owned(),
        "DeviceClass" | "ResourceSlice" | "ResourceClaim" | "ResourceClaimTemplate" => {
            "resource.k8s.io/v1".to_owned()
        }
        "StorageClass" | "CSINode" => "storage.k8s.io/v1".to_owned(),
        _ => "v1".to_owned(),
    };
    ObjectReference {
        api_version: Some(api_version),
        kind: Some(kind.to_owned()),
        name: Some(name.to_owned()),
        namespace: namespace.map(str::to_owned),
        uid: uid.map(str::to_owned),
        ..ObjectReference::default()
    }
}

/// Creates the Event with the priority of `class`. Safe to repeat: an Event that exists already is a success.
pub(crate) async fn create(client: &Client, event: &Event, class: Class) -> kube::Result<()> {
    let body = serde_json::to_vec(event).map_err(Error::SerdeError)?;
    let path = Event::url_path(&(), event.metadata.namespace.as_deref());
    let mut request = Request::new(path).create(&PostParams::default(), body).map_err(Error::BuildRequest)?;
    request.extensions_mut().insert(class);
    match client.request::<IgnoredAny>(request).await {
        Err(Error::Api(status)) if status.code == 409 => Ok(()),
        result => result.map(drop),
    }
}

fn truncate(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}
