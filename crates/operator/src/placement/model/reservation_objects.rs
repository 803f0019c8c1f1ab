//! CapacityBuffers and ProvisioningRequests, which ask for room for pods that do not exist yet.
//!
//! Every struct is non-exhaustive: start from `Default::default()` and set fields.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::UnixNanos;

use super::objects::PodSpec;
use crate::objects::Uid;

/// A CapacityBuffer or a ProvisioningRequest.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Reservation {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// `metadata.resourceVersion`.
    pub version: String,
    /// `metadata.creationTimestamp`.
    pub created: UnixNanos,
    /// A request's `provisioningClassName`, or a buffer's `provisioningStrategy`.
    pub class: String,
    /// A request's `parameters`, or a buffer's annotations.
    pub parameters: BTreeMap<String, String>,
    /// A request's pod sets: the name of a PodTemplate, and a number of pods.
    pub pod_sets: Vec<(String, u32)>,
    /// `None` for a request.
    pub buffer: Option<Buffer>,
    /// Its status as stored.
    pub status: ReservationStatus,
}

impl Reservation {
    /// `CapacityBuffer` or `ProvisioningRequest`.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        if self.buffer.is_some() { "CapacityBuffer" } else { "ProvisioningRequest" }
    }
}

/// The size of a CapacityBuffer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Buffer {
    /// The kind and name of each of `podTemplateRef` and `scalableRef` that is set.
    pub sources: Vec<(String, String)>,
    /// A number of pods.
    pub replicas: Option<u32>,
    /// Of the replicas of `scalableRef`.
    pub percentage: Option<u32>,
    /// Quantities that the pods' total requests must not exceed.
    pub limits: BTreeMap<String, String>,
}

/// The status of a [`Reservation`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ReservationStatus {
    /// Its conditions.
    pub conditions: Vec<Condition>,
    /// For how many pods a buffer asks.
    pub replicas: Option<u32>,
}

impl ReservationStatus {
    /// The condition of a type.
    #[must_use]
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions.iter().find(|one| one.kind == kind)
    }

    /// Since when the condition of a type is true; `None` if it is not.
    #[must_use]
    pub fn since(&self, kind: &str) -> Option<UnixNanos> {
        self.condition(kind).filter(|one| one.status == "True").map(|one| one.changed)
    }
}

/// A condition in a status.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Condition {
    /// Its type.
    pub kind: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    /// CamelCase.
    pub reason: String,
    /// For people.
    pub message: String,
    /// `lastTransitionTime`, in whole seconds.
    pub changed: UnixNanos,
}

/// A PodTemplate, or the template and size of a workload.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PodTemplate {
    /// Its pods, before admission.
    pub spec: Arc<PodSpec>,
    /// `priorityClassName`.
    pub priority_class: Option<String>,
    /// How many pods a workload should have; `None` for a PodTemplate.
    pub replicas: Option<u32>,
    /// The annotation `kueue.x-k8s.io/podset-required-topology`: a node label whose value all its pods must share.
    pub required_topology: Option<String>,
}

/// A PriorityClass.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PriorityClass {
    /// The priority.
    pub value: i32,
    /// `globalDefault`.
    pub is_default: bool,
    /// `preemptionPolicy: Never`.
    pub never_preempts: bool,
}

/// The pods of a [`Reservation`] that lack room.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Shortage {
    /// The reservation's uid.
    pub uid: Uid,
    /// How many pods.
    pub pods: u64,

    /// The cause and the remedy.
    pub message: String,
}
