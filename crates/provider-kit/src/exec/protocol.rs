//! The JSON messages between the kit and an exec back end. Fields are only ever added; an incompatible change gets a
//! new [`VERSION`].

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::CapacityType;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::instance::{Host, Instance};

/// The version of these messages.
pub const VERSION: u32 = 1;

type Amounts = BTreeMap<String, String>;

/// The request and the two kinds of response.
#[derive(Debug, JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct Protocol {
    /// Written to the program's standard input.
    request: Request,
    /// The program's standard output for `describe`.
    described: Described,
    /// The program's standard output for every other operation, and for a failed `describe`.
    answer: Answer,
}

/// The operation to perform.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    /// List all machines and slots. Called at start-up and then once a minute.
    Describe,
    /// Create the host of `machine`.
    Create,
    /// Join the host to `machine.cluster`, using `blob_base64`.
    Configure,
    /// Return when the node of `machine` is Ready in its cluster. Only sent to programs that set `confirms_ready`.
    ConfirmReady,
    /// Remove the host from its cluster.
    Drain,
    /// Delete the host. Only sent to programs that set `can_delete`.
    Delete,
}

impl Task {
    /// The name used in requests and in `BIGFLEET_OPERATION`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Describe => "describe",
            Self::Create => "create",
            Self::Configure => "configure",
            Self::ConfirmReady => "confirm_ready",
            Self::Drain => "drain",
            Self::Delete => "delete",
        }
    }
}

/// One request.
#[derive(Clone, Serialize, JsonSchema)]
pub struct Request {
    /// The version of these messages: 1. A program must return an error for an unknown version.
    pub version: u32,
    /// The operation to perform.
    pub operation: Task,
    /// Unchanged when an operation is retried, even after a restart. Use it as the cloud's idempotency key, so that
    /// nothing is created twice. Empty for describe.
    pub operation_id: String,
    /// A provider restart interrupted this operation; use the operation id to find its progress. Only sent to programs
    /// that set `resumes`, and never for configure.
    pub resumed: bool,
    /// The machine, in its transitional state. Absent for describe.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<Machine>,
    /// Drain: the grace period for pods, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace_seconds: Option<i64>,
    /// Configure: the bootstrap data, in Base64. It is a secret: do not log it or pass it as an argument.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "secret")]
    #[schemars(with = "Option<String>")]
    pub blob_base64: Option<Zeroizing<String>>,
    /// Describe: the number of machines to simulate (`--seed-count`); 0 if none was requested.
    pub seed_count: u64,
    /// Whether the program should only simulate machines (`--use-fake-backend`).
    pub fake: bool,
}

/// Omits the bootstrap blob, which is a secret.
impl std::fmt::Debug for Request {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Request")
            .field("operation", &self.operation)
            .field("operation_id", &self.operation_id)
            .finish_non_exhaustive()
    }
}

#[allow(clippy::ref_option, reason = "the signature is serde's")]
fn secret<S: serde::Serializer>(blob: &Option<Zeroizing<String>>, out: S) -> Result<S::Ok, S::Error> {
    blob.as_deref().map(String::as_str).serialize(out)
}

/// The host behind a machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostName {
    /// The provider's name; by default that of `--provider`.
    #[serde(default)]
    pub provider: String,
    /// The provider's reference, such as an instance id.
    pub reference: String,
}

impl HostName {
    pub(super) fn named(self, label: &str) -> Host {
        let provider = if self.provider.is_empty() { label.to_owned() } else { self.provider };
        Host { provider, reference: self.reference }
    }
}

/// How a machine is paid for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Payment {
    /// Owned hardware.
    BareMetal,
    /// Paid for whether or not it is used.
    Reserved,
    /// Billed by the hour.
    OnDemand,
    /// Billed by the hour, and may be interrupted.
    Spot,
}

impl From<Payment> for CapacityType {
    fn from(payment: Payment) -> Self {
        match payment {
            Payment::BareMetal => Self::BareMetal,
            Payment::Reserved => Self::Reserved,
            Payment::OnDemand => Self::OnDemand,
            Payment::Spot => Self::Spot,
        }
    }
}

/// A machine in a request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Machine {
    /// The machine id.
    pub id: String,
    /// The host, once it exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<HostName>,
    /// The instance type.
    pub instance_type: String,
    /// The zone; may be empty.
    pub zone: String,
    /// The node labels.
    pub labels: Amounts,
    /// The cluster that it joins, serves or leaves; empty for create and delete.
    pub cluster: String,
    /// Opaque data that the shard stores with the machine.
    pub shard_metadata: Amounts,
}

impl Machine {
    pub(super) fn of(machine: &pb::Machine) -> Self {
        let host = machine.host.as_ref();
        Self {
            id: machine.id.clone(),
            host: host.map(|h| HostName { provider: h.provider.clone(), reference: h.r#ref.clone() }),
            instance_type: machine.instance_type.clone(),
            zone: machine.zone.clone(),
            labels: machine.labels.clone(),
            cluster: machine.cluster.clone(),
            shard_metadata: machine.shard_metadata.clone(),
        }
    }
}

/// The response to describe.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Described {
    /// All machines and slots. An omitted slot is removed, and a machine whose host is omitted becomes Failed.
    pub machines: Vec<DescribedMachine>,
    /// Whether the program implements delete; otherwise Delete returns UNIMPLEMENTED.
    #[serde(default)]
    pub can_delete: bool,
    /// Whether the program answers `confirm_ready`; otherwise configure ends when the node is Ready.
    #[serde(default)]
    pub confirms_ready: bool,
    /// Whether operations that a provider restart interrupted can be retried; otherwise their machines fail.
    #[serde(default)]
    pub resumes: bool,
    /// Whether drain or configure erases every disk of a host; otherwise a used host reaches only the clusters that
    /// trust its last one.
    #[serde(default)]
    pub wipes_disks: bool,
}

/// One machine or slot.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DescribedMachine {
    /// The machine id, stable for the life of the slot.
    pub id: String,
    /// The host; absent for a slot.
    #[serde(default)]
    pub host: Option<HostName>,
    /// The instance type; must not be empty.
    pub instance_type: String,
    /// The zone.
    #[serde(default)]
    pub zone: String,
    /// The billing model.
    pub capacity_type: Payment,
    /// The price in dollars per hour; must not be negative.
    #[serde(default)]
    pub price_per_hour: f64,
    /// Probability of an interruption within an hour, 0 to 1; above 0 for spot.
    #[serde(default)]
    pub interruption_probability: f64,
    /// The host's capacity, as Kubernetes quantities by resource name.
    #[serde(default)]
    pub resources: Amounts,
    /// The capacity that pods can use; by default all of `resources`.
    #[serde(default)]
    pub allocatable: Amounts,
    /// The node labels.
    #[serde(default)]
    pub labels: Amounts,
}

impl DescribedMachine {
    pub(super) fn instance(self, label: &str) -> Instance {
        Instance {
            id: self.id,
            host: self.host.map(|host| host.named(label)),
            instance_type: self.instance_type,
            zone: self.zone,
            capacity_type: self.capacity_type.into(),
            price_per_hour: self.price_per_hour,
            interruption_probability: self.interruption_probability,
            resources: self.resources,
            allocatable: self.allocatable,
            labels: self.labels,
        }
    }
}

/// The response to every operation except describe. `{}` means success.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Answer {
    /// Create: the host that was created. Required.
    #[serde(default)]
    pub host: Option<HostName>,
    /// Create: the host's resources, if they differ from the description.
    #[serde(default)]
    pub resources: Option<Amounts>,
    /// Create: the resources that pods can use, if they differ from the description.
    #[serde(default)]
    pub allocatable: Option<Amounts>,
    /// Why the operation failed. If set, the operation fails even when the exit status is 0.
    #[serde(default)]
    pub error: Option<String>,
    /// With `error`, for create: nothing was created, so the slot can be tried again.
    #[serde(default)]
    pub untouched: bool,
}
