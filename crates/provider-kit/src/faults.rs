//! Hooks through which a test provider injects faults into gRPC calls. Real providers use [`NoFaults`].

use std::sync::Arc;

use async_trait::async_trait;
use bigfleet_proto::v1alpha1 as pb;
use tonic::Status;

use crate::kind::Kind;

/// A `CapacityProvider` gRPC method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Method {
    /// Create.
    Create,
    /// Configure.
    Configure,
    /// Drain.
    Drain,
    /// Delete.
    Delete,
    /// Get.
    Get,
    /// List.
    List,
}

impl Method {
    /// All six.
    pub const ALL: [Self; 6] =
        [Self::Create, Self::Configure, Self::Drain, Self::Delete, Self::Get, Self::List];

    /// The name of the call.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Create => "Create",
            Self::Configure => "Configure",
            Self::Drain => "Drain",
            Self::Delete => "Delete",
            Self::Get => "Get",
            Self::List => "List",
        }
    }
}

impl From<Kind> for Method {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Create => Self::Create,
            Kind::Configure => Self::Configure,
            Kind::Drain => Self::Drain,
            Kind::Delete => Self::Delete,
        }
    }
}

/// Fault-injection points before and after a call. By default, none of them injects a fault.
#[async_trait]
pub trait Faults: Send + Sync + 'static {
    /// Runs before the request is processed, and may wait indefinitely. An error becomes the response, and the
    /// request has no effect. `machine` is empty for List.
    async fn before(&self, method: Method, machine: &str) -> Result<(), Status> {
        let _ = (method, machine);
        Ok(())
    }

    /// Runs after the request has taken effect. An error replaces the response.
    async fn after(&self, method: Method, machine: &str) -> Result<(), Status> {
        let _ = (method, machine);
        Ok(())
    }

    /// Whether responses are currently modified. If not, List sends the stored encoding without decoding it.
    fn alters(&self) -> bool {
        true
    }

    /// Modifies a machine in any response.
    fn machine(&self, machine: &mut pb::Machine) {
        let _ = machine;
    }

    /// Returns an older snapshot for List to serve, without cursors, or `None` to serve the current state.
    fn past(&self) -> Option<Arc<Vec<Arc<pb::Machine>>>> {
        None
    }

    /// Modifies a List response, after `machine` has been applied to each of its machines.
    fn list(&self, list: pb::MachineList) -> pb::MachineList {
        list
    }
}

/// No faults.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoFaults;

impl Faults for NoFaults {
    fn alters(&self) -> bool {
        false
    }
}
