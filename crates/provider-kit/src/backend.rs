//! The [`Backend`] trait that a provider author implements: the calls that create, configure, drain and delete hosts.

use async_trait::async_trait;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::MachineId;

use crate::blob::Blob;
use crate::instance::{Host, Instance};
use crate::kind::Kind;
use crate::table::{Outcome, Work};
use crate::unavailable::Unavailable;

/// Why an operation failed. The kit removes secrets, truncates it to 4 KiB and stores it as `last_error`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct Error {
    reason: String,
    untouched: bool,
    unresumable: bool,
    pub(crate) unavailable: Option<Box<Unavailable>>,
}

impl Error {
    /// Creates an error with the message `reason`.
    #[must_use]
    pub fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), untouched: false, unresumable: false, unavailable: None }
    }

    /// Creates the error for a Create that left nothing behind, such as one refused for lack of quota.
    ///
    /// The machine fails as usual, but becomes Speculative again at the next reconciliation that shows it without a
    /// host.
    #[must_use]
    pub fn untouched(reason: impl Into<String>) -> Self {
        Self { untouched: true, ..Self::new(reason) }
    }

    /// Creates the error for a Create or a launch that was refused and left nothing behind. The kit reports `entry` to
    /// shards for three minutes, and answers the Creates that it covers with `RESOURCE_EXHAUSTED`.
    #[must_use]
    pub fn refused(entry: Unavailable) -> Self {
        let error = Self::untouched(&entry.reason);
        Self { unavailable: Some(Box::new(entry)), ..error }
    }

    /// Creates the error that [`Backend::resume`] returns for an operation that it cannot resume.
    ///
    /// The kit then relies on [`Backend::describe`]: a Create whose host exists and a Delete whose host is gone
    /// have succeeded. Otherwise the machine fails.
    #[must_use]
    pub fn unresumable(kind: Kind) -> Self {
        Self {
            unresumable: true,
            ..Self::new(format!("{kind} was interrupted by a restart of the provider"))
        }
    }

    pub(crate) fn is_unresumable(&self) -> bool {
        self.unresumable
    }

    /// The back end cannot check an interrupted join. `remedy` explains how to enable that check.
    pub(crate) fn join_unknown(remedy: &str) -> Self {
        Self::new(format!("the back end cannot tell whether the node joined ({remedy})"))
    }

    /// Whether the failed operation created nothing.
    #[must_use]
    pub fn is_untouched(&self) -> bool {
        self.untouched
    }
}

/// The result of a successful Create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Created {
    /// The host's reference. Must not be empty.
    pub host: Host,
    /// The host's actual resources, if they differ from the slot's description.
    pub resources: Option<std::collections::BTreeMap<String, String>>,
    /// The resources that pods can use, if they differ from the slot's description.
    pub allocatable: Option<std::collections::BTreeMap<String, String>>,
}

impl Created {
    /// Creates a result that keeps the resources of the slot's description.
    #[must_use]
    pub fn host(provider: impl Into<String>, reference: impl Into<String>) -> Self {
        let host = Host { provider: provider.into(), reference: reference.into() };
        Self { host, resources: None, allocatable: None }
    }
}

impl From<Created> for Outcome {
    fn from(created: Created) -> Self {
        let Created { host, resources, allocatable } = created;
        Self::Created { host, resources, allocatable }
    }
}

/// An operation on one machine. Its id survives a restart: pass it to the cloud as an
/// idempotency key, so that nothing is created twice.
#[derive(Debug, Clone, Copy)]
pub struct Operation<'a> {
    /// The machine's id.
    pub id: &'a MachineId,
    /// The machine at the start of the operation, in its transitional state.
    pub machine: &'a pb::Machine,
    /// The operation's id.
    pub operation_id: &'a str,
    /// For a Drain: the grace period for pods, in seconds.
    pub grace_seconds: i64,
}

impl Work {
    /// This work in the form that [`Backend`] methods take.
    #[must_use]
    pub fn operation(&self) -> Operation<'_> {
        Operation {
            id: &self.machine_id,
            machine: &self.machine,
            operation_id: &self.operation_id,
            grace_seconds: self.grace_seconds,
        }
    }
}

/// The part of a provider that its author writes. The kit handles fencing, idempotency, states, timeouts, storage
/// and gRPC.
///
/// A method returns when its operation is complete, however long that takes; the shard has already been acknowledged.
/// The future is dropped at the timeout, or when the machine fails for another reason, so clean up in `Drop`.
#[async_trait]
pub trait Backend: Send + Sync + 'static {
    /// All machines and quota slots that this provider manages.
    async fn describe(&self) -> Result<Vec<Instance>, Error>;

    /// Creates the host of a Speculative machine.
    async fn create(&self, operation: Operation<'_>) -> Result<Created, Error>;

    /// Joins a host to `operation.machine.cluster` using `blob`.
    ///
    /// The blob is a secret: never log or store it. Pass it on through standard input or a file that only its
    /// consumer can read.
    async fn configure(&self, operation: Operation<'_>, blob: &Blob) -> Result<(), Error>;

    /// Removes a host from its cluster and erases the cluster's credentials from it.
    async fn drain(&self, operation: Operation<'_>) -> Result<(), Error>;

    /// Whether the host of `machine` can be deleted; if not, Delete returns `UNIMPLEMENTED`.
    fn can_delete(&self, machine: &pb::Machine) -> bool {
        let _ = machine;
        false
    }

    /// Whether [`Backend::drain`] or [`Backend::configure`] erases every disk of a host, as by reimaging it. If not, a
    /// used host reaches only the clusters that trust its last one. Default false.
    fn wipes_disks(&self) -> bool {
        false
    }

    /// Whether shards may release Failed machines, which drains them and deletes their hosts. If not, only the
    /// provider's owner can. Default true.
    fn releases_failed(&self) -> bool {
        true
    }

    /// Deletes a host. Only called if [`Backend::can_delete`] allows it. No container may run on the host once
    /// this returns, and a host that is already gone is not an error.
    async fn delete(&self, operation: Operation<'_>) -> Result<(), Error> {
        Err(Error::new(format!(
            "machine {} cannot be deleted: the provider does not support Delete",
            operation.id
        )))
    }

    /// Checks that a host is available for the slot `machine`. If not, Create returns `RESOURCE_EXHAUSTED` and
    /// nothing changes. Must not block.
    ///
    /// # Errors
    /// The reason, which is sent to the caller.
    fn in_stock(&self, machine: &pb::Machine) -> Result<(), String> {
        let _ = machine;
        Ok(())
    }

    /// The slots that cannot be created now, in addition to those of [`Error::refused`]. Must not block.
    fn unavailable(&self) -> Vec<Unavailable> {
        Vec::new()
    }

    /// Waits until the cluster shows the machine's node as Ready. The machine is Configured only after that; the
    /// wait shares the timeout of the Configure before it.
    async fn confirm_node_ready(&self, operation: Operation<'_>) -> Result<(), Error> {
        let _ = operation;
        Ok(())
    }

    /// Finishes a Create, Drain or Delete that a restart of the provider interrupted.
    ///
    /// Use the operation id to find out how far the operation got. The default returns [`Error::unresumable`].
    async fn resume(&self, work: &Work) -> Result<Outcome, Error> {
        Err(Error::unresumable(work.kind))
    }

    /// Finishes a Configure that a restart interrupted. The blob is gone, and after a crash the host may never have
    /// received it: return `Ok` only once the node is Ready in `operation.machine.cluster`. Where
    /// [`Backend::confirm_node_ready`] checks that, call it. By default the machine fails.
    async fn resume_configure(&self, operation: Operation<'_>) -> Result<(), Error> {
        let _ = operation;
        Err(Error::join_unknown("it does not implement resume_configure"))
    }

    /// Whether the host of an interrupted Configure may have received its blob. If not, the machine fails before the
    /// provider serves, and [`Backend::resume_configure`] is not called. Must not block. Default true.
    fn may_have_joined(&self, operation: Operation<'_>) -> bool {
        let _ = operation;
        true
    }

    /// Whether [`Backend::resume`], or for Configure [`Backend::resume_configure`], can finish operations of this
    /// kind.
    ///
    /// A graceful stop waits for all other operations, and always for [`Backend::configure`] to return. Default
    /// false.
    fn can_resume(&self, kind: Kind) -> bool {
        let _ = kind;
        false
    }

    /// Whether [`Backend::describe`] reliably reports which machines have a host.
    ///
    /// If so, a machine whose host is no longer reported fails. Defaults to [`Backend::is_authoritative`].
    fn knows_hosts(&self) -> bool {
        self.is_authoritative()
    }

    /// Whether a machine that [`Backend::describe`] omits no longer exists. True for every back end that queries
    /// real infrastructure.
    fn is_authoritative(&self) -> bool {
        true
    }
}
