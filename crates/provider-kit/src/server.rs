//! The running provider. It validates each call, plans it against the table under the machine's lock, makes the change
//! durable in the journal, replies, and then runs the back end's operation in the background.

mod admin_server;
pub mod admin_socket;
pub mod cleanup;
mod driver;
mod handle;
mod journal;
mod list_rotation;
mod listing;
mod locks;
mod metrics;
mod policy;
mod reconcile;
mod scan;
mod service;
mod timeouts;
mod tunnels;
mod work;

use std::collections::HashMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bigfleet_net::tls::Tls;
use bigfleet_net::{admin, ids, limits};
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};
use bytes::Bytes;
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::Status;

use crate::backend::Backend;
use crate::blob::Blob;
use crate::defects::{Defect, Switch};
use crate::faults::Faults;
use crate::instance::{Instance, Invalid};
use crate::kind::Kind;
use crate::store::{self, Store};
use crate::table::{Ack, Call, Change, Checks, Refusal, Table, Unreadable, Work, operation_base};
use crate::unavailable::{Refusals, Unavailable};
use driver::Driver;
use journal::Journal;
use list_rotation::ListRotation;
use locks::MachineLocks;
use metrics::Metrics;
use work::Begin;

pub use handle::{Failed, Handle};
pub use journal::NotStored;
pub(crate) use reconcile::Seeds;
pub use reconcile::{DescribeError, Reconciled};
pub use timeouts::Timeouts;

/// The `last_error` of a machine whose host never received its blob.
const LOST_JOIN: &str = "Configure was interrupted by a restart of the provider, which does not keep bootstrap blobs; \
     replace the machine";

/// The provider's server options.
#[derive(Debug, Clone, PartialEq)]
pub struct Options {
    /// Names the provider in metrics (`bigfleet_<name>_...`): lower-case letters, digits and `_`.
    pub name: String,
    /// The prefix of operation ids; default `op`.
    pub operation_prefix: String,
    /// The timeouts of background operations.
    pub timeouts: Timeouts,
    /// Whether an instance without a zone is refused; default false.
    pub require_zone: bool,
    /// The interval between reconciliations with [`Backend::describe`]; `None` for never. Default 1 min.
    pub reconcile_interval: Option<Duration>,
    /// The timeout of [`Backend::describe`]; default 30 s.
    pub reconcile_timeout: Duration,
    /// Answers a call only after its operation has ended, so that the response shows a stable state. For tests
    /// only: callers must never depend on it. Default false.
    pub settle_before_ack: bool,
    /// Whether a call is fenced against the shard's newest epoch on any machine, not only on the same one.
    ///
    /// This stops a superseded shard process from acting on machines that its successor has not used yet, but some
    /// conformance suites do not expect it. Default false.
    pub strict_epoch: bool,
    /// Whether to serve gRPC reflection; default false.
    pub reflection: bool,
    /// Mutual TLS, which authenticates every caller. The default is plaintext, which allows any caller.
    pub tls: Option<Tls>,
    /// The Unix socket for repairing Failed machines (see [`admin_socket`]); default none.
    pub admin_socket: Option<PathBuf>,
    /// The address of `/metrics`, `/healthz` and `/readyz`; off by default.
    pub metrics_addr: admin::Addr,
    /// How long a stop waits for calls in flight; default 10 s.
    pub shutdown_grace: Duration,
    /// A contract violation to enable, for testing a conformance suite; default none.
    #[cfg(feature = "defects")]
    pub defect: Option<Defect>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            name: "provider".into(),
            operation_prefix: "op".into(),
            timeouts: Timeouts::default(),
            require_zone: false,
            reconcile_interval: Some(Duration::from_secs(60)),
            reconcile_timeout: Duration::from_secs(30),
            settle_before_ack: false,
            strict_epoch: false,
            reflection: false,
            tls: None,
            admin_socket: None,
            metrics_addr: admin::Addr::Off,
            shutdown_grace: limits::SHUTDOWN_GRACE,
            #[cfg(feature = "defects")]
            defect: None,
        }
    }
}

impl Options {
    fn switch(&self) -> Switch {
        #[cfg(feature = "defects")]
        return Switch::new(self.defect);
        #[cfg(not(feature = "defects"))]
        Switch::default()
    }
}

/// Why a provider failed to start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The store cannot be used.
    #[error(transparent)]
    Store(#[from] store::Error),
    /// The machines that the back end described could not be stored.
    #[error("cannot store the machines that the back end describes: {0}")]
    NotStored(NotStored),
    /// The store contains an invalid record.
    #[error(
        "the state store has an invalid record: {0}; restore the state directory from a backup, or move it away"
    )]
    Unreadable(#[from] Unreadable),
    /// The back end described an invalid machine.
    #[error("the back end describes an invalid machine: {0}; nothing was started")]
    Instance(#[from] Invalid),
    /// The back end could not list its machines.
    #[error("{0}; nothing was started")]
    Describe(#[from] DescribeError),
    /// The system random number generator failed.
    #[error(transparent)]
    Random(#[from] ids::Error),
    /// The admin socket could not be bound.
    #[error(transparent)]
    Desk(#[from] admin_socket::BindError),
    /// The reflection service cannot be built.
    #[error("cannot serve gRPC reflection: {0}")]
    Reflection(#[from] tonic_reflection::server::Error),
    /// The store's thread could not be started.
    #[error("cannot start the thread that writes the state store: {0}")]
    Thread(std::io::Error),
}

/// Where a provider's machines come from.
pub(crate) enum Source<'a> {
    /// [`Backend::describe`].
    Backend,
    /// These, in place of the back end's first description.
    Seeds(Seeds<'a>),
    /// A platform, whose driver is also the back end.
    Platform(Arc<Driver>),
}

pub(crate) struct Shared {
    /// Set if the machines are single-use.
    driver: Option<Arc<Driver>>,
    refusals: Refusals,
    journal: Journal,
    locks: Arc<MachineLocks>,
    backend: Arc<dyn Backend>,
    faults: Arc<dyn Faults>,
    options: Options,
    metrics: Metrics,
    security: metrics::Security,
    tasks: TaskTracker,
    /// Counts work that a restart would lose. Closed when the provider begins to stop.
    unresumable: TaskTracker,
    policy: policy::Policy,
    list_rotation: ListRotation,
    running: Mutex<HashMap<MachineId, CancellationToken>>,
    reconciling: tokio::sync::Mutex<()>,
    /// Held during repairs and releases, so that a repair cannot return a host to use while a release deletes it.
    repairing: tokio::sync::Mutex<()>,
    releases: cleanup::Requested,
    /// Set once the clusters have had time to open their tunnels.
    has_clusters: tokio::sync::OnceCell<()>,
    /// Cancelled when the gRPC server is to end, which open tunnels would delay.
    ending: CancellationToken,
    stop: CancellationToken,
}

impl Shared {
    fn unavailable(&self) -> Vec<Unavailable> {
        [self.refusals.current(Instant::now()), self.backend.unavailable()].concat()
    }

    fn running(&self) -> MutexGuard<'_, HashMap<MachineId, CancellationToken>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("journal", &self.journal).finish_non_exhaustive()
    }
}

/// In-process access to a running provider, for its author's program and for tests. Clones refer to
/// the same provider.
#[derive(Debug, Clone)]
pub struct Provider {
    pub(crate) shared: Arc<Shared>,
}

impl Provider {
    /// Opens the store, adopts what the back end describes, and resumes interrupted work. Serves nothing yet.
    async fn open(
        backend: Arc<dyn Backend>,
        faults: Arc<dyn Faults>,
        options: Options,
        mut store: Box<dyn Store>,
        source: Source<'_>,
        registry: &mut Registry,
    ) -> Result<Self, StartError> {
        let mut table = Table::new(options.operation_prefix.clone()).strict_epoch(options.strict_epoch);
        table.switch = options.switch();
        for change in store.load()? {
            let mut change = table.read_back(change);
            if let Some(stored) = &mut change.machine {
                // A slice would keep the whole log in memory, history included.
                stored.machine = Bytes::copy_from_slice(&stored.machine);
            }
            table.apply(change)?;
        }
        table.audit()?;
        let (lost, interrupted): (Vec<_>, Vec<_>) = table
            .interrupted()
            .into_iter()
            .partition(|work| work.kind == Kind::Configure && !backend.may_have_joined(work.operation()));
        let metrics = Metrics::register(registry, &options.name);
        let security = metrics::Security::register(registry);
        let policy = policy::Policy::new(options.tls.is_some(), security.rejected.clone());
        let shared = Shared {
            driver: if let Source::Platform(driver) = &source { Some(Arc::clone(driver)) } else { None },
            refusals: Refusals::default(),
            journal: Journal::start(table, store).map_err(StartError::Thread)?,
            locks: Arc::new(MachineLocks::default()),
            backend,
            faults,
            options,
            metrics,
            security,
            tasks: TaskTracker::new(),
            unresumable: TaskTracker::new(),
            policy,
            list_rotation: ListRotation::default(),
            running: Mutex::default(),
            reconciling: tokio::sync::Mutex::default(),
            repairing: tokio::sync::Mutex::default(),
            releases: cleanup::Requested::default(),
            has_clusters: tokio::sync::OnceCell::new(),
            ending: CancellationToken::new(),
            stop: CancellationToken::new(),
        };
        let provider = Self { shared: Arc::new(shared) };
        let described = match provider.prepare(source, &lost).await {
            Ok(described) => described,
            Err(error) => {
                provider.close().await;
                return Err(error);
            }
        };
        provider.resume_all(interrupted, &described);
        Ok(provider)
    }

    /// Prepares the table for serving: assigns its identity, fails the `lost` joins and adds the back end's
    /// machines. Returns the back end's description, which is empty for the other sources.
    async fn prepare(&self, source: Source<'_>, lost: &[Work]) -> Result<Vec<Instance>, StartError> {
        let identity = ids::random_u64()?.max(1);
        // Operation ids are idempotency keys at the cloud, so each new store counts from a random number.
        let numbered = |change| Change { operations: operation_base(identity), ..change };
        let (_, durable) =
            self.shared.journal.plan(|table| ((), table.plan_identity(identity).map(numbered)));
        durable.wait().await.map_err(StartError::NotStored)?;
        for work in lost {
            tracing::warn!(machine = %work.machine_id, "marking the machine Failed: a restart interrupted its Configure before the host received the bootstrap blob");
            let (_, durable) =
                self.shared.journal.plan(|table| ((), table.plan_end(work, Err(LOST_JOIN.into()))));
            durable.wait().await.map_err(StartError::NotStored)?;
        }
        match source {
            Source::Seeds(seeds) => {
                self.add_seeds(seeds).await.map(|()| Vec::new()).map_err(StartError::NotStored)
            }
            Source::Backend => self.seed().await,
            Source::Platform(driver) => Ok(driver.start(self).await.map(|()| Vec::new())?),
        }
    }

    /// Handles one mutating call: plans it, stores the change, starts its operation and returns the
    /// acknowledgement.
    async fn dispatch(&self, call: Call, blob: Option<Blob>) -> Result<Ack, Status> {
        let shared = &self.shared;
        // Taken before the check, so that a stop either waits for this call's work or refuses the call.
        let token = shared.unresumable.token();
        if shared.unresumable.is_closed() {
            return Err(Status::unavailable("the provider is stopping and nothing was changed; try again"));
        }
        let overlaps = self.overlaps(&call).await;
        // For a single-use machine, these two only take and free the slot.
        let reserving = match (&shared.driver, call.command.kind()) {
            (Some(driver), Kind::Create | Kind::Delete) => {
                let reserving = driver.reserving.lock().await;
                driver.recount(self);
                Some(reserving)
            }
            _ => None,
        };
        let lock = shared.locks.hold(&call.machine).await;
        let (plan, durable) = shared.journal.plan(|table| {
            let mut plan = table.plan(&call, &BackendChecks(shared));
            if overlaps {
                table.mint_another(&call, &mut plan);
            }
            let change = plan.change.take();
            (plan, change)
        });
        durable.wait().await.map_err(|error| {
            shared.metrics.store_errors.inc();
            Status::unavailable(format!("nothing was changed: {error}"))
        })?;
        // Registered under the lock, so that whoever fails the machine next can cancel the operation.
        let work = plan.work.map(|work| (self.register(&work), work));
        drop(lock);
        if matches!(plan.answer, Err(Refusal::Fenced { .. } | Refusal::Superseded { .. })) {
            shared.security.fenced();
        }
        if let Err(Refusal::OtherCluster { machine, bound, asked }) = &plan.answer
            && self.machine(machine.as_str()).is_some_and(|it| it.only_cluster == *bound)
        {
            return Err(Status::aborted(format!(
                "machine {machine:?} can only join cluster {bound:?}, not {asked:?}"
            )));
        }
        let mut ack = plan.answer?;
        if let Some((cancel, work)) = work {
            let begin = Begin::Fresh { blob, token };
            if shared.options.settle_before_ack || reserving.is_some() {
                self.work(work, begin, cancel).await;
                if let Some(machine) = self.machine(call.machine.as_str()) {
                    ack.machine = machine;
                }
            } else {
                self.spawn_work(work, begin, cancel);
            }
        }
        if let (Some(driver), Kind::Drain) = (&shared.driver, call.command.kind()) {
            driver.await_acceptance(&call.machine).await;
        }
        Ok(ack)
    }

    /// Simulates the race of `Defect::CreatesDoNotCollapse`: returns whether a Create found its slot still
    /// Speculative.
    async fn overlaps(&self, call: &Call) -> bool {
        let shared = &self.shared;
        if !shared.options.switch().is(Defect::CreatesDoNotCollapse) || call.command.kind() != Kind::Create {
            return false;
        }
        let free = |table: &Table| {
            table.record(call.machine.as_str()).is_some_and(|r| r.state() == MachineState::Speculative)
        };
        let saw = free(&shared.journal.read());
        tokio::time::sleep(Duration::from_millis(20)).await;
        saw
    }

    /// One machine as callers see it, without injected faults.
    #[must_use]
    pub fn machine(&self, id: &str) -> Option<Arc<pb::Machine>> {
        self.shared.journal.read().machine(id)
    }

    /// All machines in id order, without injected faults.
    #[must_use]
    pub fn machines(&self) -> Vec<Arc<pb::Machine>> {
        let encoded: Vec<_> = self.shared.journal.read().records().map(|(_, r)| r.encoded()).collect();
        encoded.iter().map(|machine| Arc::new(machine.decode())).collect()
    }

    /// The number of machines.
    #[must_use]
    pub fn count(&self) -> usize {
        self.shared.journal.read().count()
    }

    /// The revision of the latest applied change.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.shared.journal.read().head()
    }

    /// The number of planned changes that are waiting to be stored.
    #[must_use]
    pub fn waiting_writes(&self) -> usize {
        self.shared.journal.waiting()
    }

    /// Cancels running operations (the next start resumes them), writes queued changes and closes the store.
    async fn close(&self) {
        self.shared.stop.cancel();
        self.shared.tasks.close();
        self.shared.tasks.wait().await;
        self.shared.journal.close().await;
    }
}

struct BackendChecks<'a>(&'a Shared);

impl Checks for BackendChecks<'_> {
    fn can_delete(&self, machine: &pb::Machine) -> bool {
        self.0.backend.can_delete(machine)
    }

    fn in_stock(&self, machine: &pb::Machine) -> Result<(), String> {
        let entry = self.0.unavailable().into_iter().find(|entry| entry.covers(machine));
        entry.map_or_else(|| self.0.backend.in_stock(machine), |entry| Err(entry.reason))
    }
}
