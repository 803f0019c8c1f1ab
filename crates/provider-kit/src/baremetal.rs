//! A back end for owned hardware: a YAML inventory, and local programs (hooks) that power hosts on and join them.
//!
//! | Call | Hook | Standard input |
//! |---|---|---|
//! | Create | `power_on` | |
//! | Configure | `boot`, then `ready` if there is one | the bootstrap blob, for `boot` only |
//! | Drain | `release` | |
//! | Delete | `power_off`; without one Delete is `UNIMPLEMENTED` | |
//!
//! A hook's environment contains `BIGFLEET_OPERATION` (the hook's name), `BIGFLEET_OPERATION_ID` (unchanged on a
//! rerun), `BIGFLEET_MACHINE_ID`, `BIGFLEET_ADDRESS`, `BIGFLEET_INSTANCE_TYPE`, `BIGFLEET_ZONE` and
//! `BIGFLEET_CLUSTER`. `release` also gets `BIGFLEET_GRACE_SECONDS`.
//!
//! A hook exits with status 0 when it has finished. Any other status fails the machine, with the last line of
//! standard error as the reason. On timeout, the hook's whole process group is killed.
//!
//! After a restart of the provider, interrupted hooks run again. The exception is `boot`, whose blob is not stored:
//! a graceful stop waits for it, and after a crash `ready` decides whether the host joined.

mod inventory;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::MachineId;
use tokio::time::timeout;

use crate::backend::{Backend, Created, Error, Operation};
use crate::blob::Blob;
use crate::instance::Instance;
use crate::kind::Kind;
use crate::program::{Run, environment};
use crate::table::{Outcome, Work};
use inventory::Hook;

pub use inventory::{Broken, Inventory};

/// The provider name in host references, unless the inventory sets one.
pub const PROVIDER: &str = "baremetal";

/// A back end that manages the machines of an inventory file.
#[derive(Debug)]
pub struct BareMetal {
    path: PathBuf,
    label: Option<String>,
    known: Mutex<Arc<Inventory>>,
    /// The warnings from the last read of the inventory, kept so that each is logged once.
    warnings: Mutex<Vec<String>>,
}

impl BareMetal {
    /// Opens the inventory at `path`. `label` overrides the inventory's provider name.
    ///
    /// The file is read again at every reconciliation, so machines can be added and removed.
    ///
    /// # Errors
    /// The file cannot be read or is invalid. The message names the file, line and field.
    pub fn open(path: impl Into<PathBuf>, label: Option<String>) -> Result<Self, Broken> {
        let path = path.into();
        let inventory = Inventory::read(&path)?;
        let warnings = inventory.warnings();
        let backend =
            Self { path, label, known: Mutex::new(Arc::new(inventory)), warnings: Mutex::default() };
        backend.log_new(warnings);
        Ok(backend)
    }

    fn log_new(&self, warnings: Vec<String>) {
        let mut logged = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        for warning in warnings.iter().filter(|warning| !logged.contains(warning)) {
            tracing::warn!(inventory = %self.path.display(), "{warning}");
        }
        *logged = warnings;
    }

    fn known(&self) -> Arc<Inventory> {
        Arc::clone(&self.known.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn label(&self, inventory: &Inventory) -> String {
        let named = || inventory.provider().map(str::to_owned);
        self.label.clone().or_else(named).unwrap_or_else(|| PROVIDER.to_owned())
    }

    fn created(&self, id: &MachineId) -> Created {
        let inventory = self.known();
        let address = inventory.address(id).filter(|address| !address.is_empty());
        Created::host(self.label(&inventory), address.unwrap_or(id.as_str()))
    }

    /// Runs a hook. Succeeds at once if the inventory does not define it.
    async fn run(
        &self,
        name: &'static str,
        pick: impl Fn(&Inventory) -> Option<&Hook> + Send,
        operation: Operation<'_>,
        input: Option<&[u8]>,
    ) -> Result<(), Error> {
        let inventory = self.known();
        let Some(hook) = pick(&inventory) else { return Ok(()) };
        let mut environment = environment(name, &operation);
        environment
            .push(("BIGFLEET_ADDRESS", inventory.address(operation.id).unwrap_or_default().to_owned()));
        let mut limit = hook.timeout;
        if name == "release" {
            // The hook may spend the whole grace period waiting for pods.
            let grace = Duration::from_secs(operation.grace_seconds.try_into().unwrap_or(0));
            limit = limit.map(|limit| limit.saturating_add(grace));
            environment.push(("BIGFLEET_GRACE_SECONDS", operation.grace_seconds.to_string()));
        }
        let what = "hook";
        let running = hook.program.run(Run { what, environment, input, output: 0 });
        let ended = match limit {
            None => running.await?,
            Some(limit) => timeout(limit, running).await.map_err(|_| {
                Error::new(format!("timeout: hook {name} took longer than {limit:?} and was killed"))
            })??,
        };
        ended.check(what, name)
    }
}

#[async_trait]
impl Backend for BareMetal {
    async fn describe(&self) -> Result<Vec<Instance>, Error> {
        let path = self.path.clone();
        let read = tokio::task::spawn_blocking(move || {
            Inventory::read(&path).map(|inventory| (inventory.warnings(), inventory))
        })
        .await;
        let read = read.map_err(|e| Error::new(format!("cannot read the inventory: {e}")))?;
        let (warnings, inventory) = read.map_err(|e| Error::new(e.to_string()))?;
        self.log_new(warnings);
        let inventory = Arc::new(inventory);
        *self.known.lock().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&inventory);
        let label = self.label(&inventory);
        Ok(inventory.instances(&label).collect())
    }

    async fn create(&self, operation: Operation<'_>) -> Result<Created, Error> {
        self.run("power_on", Inventory::power_on, operation, None).await?;
        Ok(self.created(operation.id))
    }

    async fn configure(&self, operation: Operation<'_>, blob: &Blob) -> Result<(), Error> {
        self.run("boot", Inventory::boot, operation, Some(blob.expose())).await
    }

    async fn confirm_node_ready(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.run("ready", Inventory::ready, operation, None).await
    }

    async fn drain(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.run("release", Inventory::release, operation, None).await
    }

    fn wipes_disks(&self) -> bool {
        self.known().wipes_disks
    }

    fn can_delete(&self, _machine: &pb::Machine) -> bool {
        self.known().power_off().is_some()
    }

    async fn delete(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.run("power_off", Inventory::power_off, operation, None).await
    }

    async fn resume(&self, work: &Work) -> Result<Outcome, Error> {
        let operation = work.operation();
        match work.kind {
            Kind::Create => Ok(self.create(operation).await?.into()),
            Kind::Drain => self.drain(operation).await.map(|()| Outcome::Drained),
            Kind::Delete => self.delete(operation).await.map(|()| Outcome::Deleted),
            Kind::Configure => Err(Error::new("a Configure cannot be resumed")),
        }
    }

    async fn resume_configure(&self, operation: Operation<'_>) -> Result<(), Error> {
        if !self.can_resume(Kind::Configure) {
            return Err(Error::join_unknown("the inventory has no ready hook"));
        }
        self.confirm_node_ready(operation).await
    }

    fn can_resume(&self, kind: Kind) -> bool {
        kind != Kind::Configure || self.known().ready().is_some()
    }

    /// An inventory lists the machines, but does not track which of them are powered on.
    fn knows_hosts(&self) -> bool {
        false
    }
}
