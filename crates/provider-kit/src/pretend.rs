//! The simulated back end of `--use-fake-backend`. It lets a provider be tried and certified without a cloud.

use async_trait::async_trait;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::MachineId;

use crate::backend::{Backend, Created, Error, Operation};
use crate::blob::Blob;
use crate::instance::Instance;
use crate::kind::Kind;
use crate::table::{Outcome, Work};

/// A back end whose operations all succeed at once.
#[derive(Debug, Clone)]
pub struct Pretend {
    provider: String,
    machines: Vec<Instance>,
    can_delete: bool,
}

impl Pretend {
    /// Simulates `machines`. `provider` is the name in host references, and `can_delete` enables Delete.
    #[must_use]
    pub fn new(provider: impl Into<String>, machines: Vec<Instance>, can_delete: bool) -> Self {
        Self { provider: provider.into(), machines, can_delete }
    }

    /// Returns the simulated host of machine `id`.
    #[must_use]
    pub fn host(&self, id: &MachineId) -> Created {
        Created::host(self.provider.clone(), format!("host-{id}"))
    }
}

#[async_trait]
impl Backend for Pretend {
    async fn describe(&self) -> Result<Vec<Instance>, Error> {
        Ok(self.machines.clone())
    }

    async fn create(&self, operation: Operation<'_>) -> Result<Created, Error> {
        Ok(self.host(operation.id))
    }

    async fn configure(&self, _operation: Operation<'_>, _blob: &Blob) -> Result<(), Error> {
        Ok(())
    }

    async fn drain(&self, _operation: Operation<'_>) -> Result<(), Error> {
        Ok(())
    }

    /// Simulated hosts have no disks.
    fn wipes_disks(&self) -> bool {
        true
    }

    fn can_delete(&self, _machine: &pb::Machine) -> bool {
        self.can_delete
    }

    async fn delete(&self, _operation: Operation<'_>) -> Result<(), Error> {
        Ok(())
    }

    async fn resume(&self, work: &Work) -> Result<Outcome, Error> {
        match work.kind {
            Kind::Create => Ok(self.host(&work.machine_id).into()),
            Kind::Drain => Ok(Outcome::Drained),
            Kind::Delete => Ok(Outcome::Deleted),
            Kind::Configure => Err(Error::new("a Configure cannot be resumed")),
        }
    }

    async fn resume_configure(&self, _operation: Operation<'_>) -> Result<(), Error> {
        Ok(())
    }

    fn can_resume(&self, _kind: Kind) -> bool {
        true
    }

    /// Hosts that Create simulates are recorded only in the kit's table, so `describe` does not report them.
    fn is_authoritative(&self) -> bool {
        false
    }
}
