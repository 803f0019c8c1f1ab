//! Drives a [`Platform`] as a back end: Create reserves a slot, Configure launches, and Drain terminates.
//!
//! A bound machine owns the hosts that are tagged with the id of its Configure, which is called its *launch* here.

mod adoption;
mod hosts;
mod slots;
mod snapshot;
mod termination;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::MachineId;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::{Provider, Shared};
use crate::backend::{Backend, Created, Error, Operation};
use crate::blob::Blob;
use crate::instance::Instance;
use crate::kind::Kind;
use crate::scrub::scrub;
use crate::single_use::{HostState, Platform, Tunnels, Unlisted, tags};
use crate::table::{Outcome, Work, adopted_drain, placeholder};
use crate::unavailable::Unavailable;
use adoption::Owner;
use snapshot::Snapshot;
pub(super) use termination::Scope;

/// After this many failed listings in a row nothing is launched, because no launch could be followed.
const LISTING_FAILURES: u32 = 3;

pub(crate) struct Driver {
    platform: Arc<dyn Platform>,
    /// The provider's name in tags and host references.
    name: String,
    shared: OnceLock<Weak<Shared>>,
    started: Instant,
    /// Where both are needed, the table is locked first.
    state: Mutex<State>,
    /// Held during a Create and while slots are added, so that no node class exceeds its maximum.
    pub(super) reserving: tokio::sync::Mutex<()>,
    /// Held during a listing, so that listings are applied in order.
    polling: tokio::sync::Mutex<()>,
    snapshot: watch::Sender<Arc<Snapshot>>,
    /// Asks for another listing.
    wanted: Notify,
    /// The launches whose hosts the platform has agreed to terminate.
    terminating: watch::Sender<HashSet<String>>,
}

#[derive(Default)]
struct State {
    classes: BTreeMap<String, slots::Class>,
    windows: HashMap<slots::Key, slots::Window>,
    /// What the catalogue reports as unavailable.
    unavailable: Vec<Unavailable>,
    /// What the latest listing could not cover.
    unlisted: Vec<Unlisted>,
    /// The cluster of each node class that has only one. It outlasts the class while that cluster is unlisted.
    only_clusters: BTreeMap<String, String>,
    /// The clusters for which this process has been asked to launch a host.
    served: HashSet<Owner>,
    /// The launches whose machines failed only because of listings, which later ones may contradict.
    lost: HashSet<String>,
    /// When each adopted launch of a Failed machine was first found to have ended.
    unreleased: HashMap<String, Instant>,
    /// The node class of each machine that is not Speculative.
    in_use: BTreeMap<MachineId, String>,
    /// When a reconciliation first saw each refused machine.
    refused: HashMap<MachineId, Instant>,
    launches: HashMap<String, Launch>,
    /// When the hosts of a launch were found gone. A lagging listing may show them again.
    ended: HashMap<String, Instant>,
    /// Pushed events by host id: their time, and for a lost host the reason.
    notices: HashMap<String, (Instant, Option<String>)>,
    /// The number of failed listings in a row, and the latest error.
    failures: (u32, String),
}

struct Launch {
    at: Instant,
    /// The latest error or status, to explain a failure.
    detail: String,
}

impl Driver {
    pub(super) fn new(platform: Arc<dyn Platform>, name: &str) -> Self {
        let started = Instant::now();
        Self {
            platform,
            name: name.to_owned(),
            shared: OnceLock::new(),
            started,
            state: Mutex::default(),
            reserving: tokio::sync::Mutex::default(),
            polling: tokio::sync::Mutex::default(),
            snapshot: watch::Sender::new(Arc::new(Snapshot::new(started, Vec::new()))),
            wanted: Notify::new(),
            terminating: watch::Sender::default(),
        }
    }

    fn provider(&self) -> Result<Provider, Error> {
        let shared = self.shared.get().and_then(Weak::upgrade);
        shared.map(|shared| Provider { shared }).ok_or_else(|| Error::new("the provider has stopped"))
    }

    pub(super) fn tunnels(&self) -> Option<&dyn Tunnels> {
        self.platform.tunnels()
    }

    pub(super) fn max_blob_bytes(&self) -> usize {
        self.platform.max_blob_bytes()
    }

    pub(super) fn launch_timeout(&self, machine: &pb::Machine) -> Duration {
        self.platform.launch_timeout(&machine.node_class)
    }

    fn launch_of(&self, id: &MachineId) -> Option<String> {
        self.provider().ok()?.shared.journal.read().record(id.as_str())?.launch().map(str::to_owned)
    }

    /// Records that the host of `launch` may have started just now.
    fn note_launch(&self, launch: &str, detail: String) {
        self.state.lock().launches.insert(launch.to_owned(), Launch { at: Instant::now(), detail });
    }

    fn note_detail(&self, launch: &str, detail: &str) {
        let unknown = Launch { at: self.started, detail: String::new() };
        self.state.lock().launches.entry(launch.to_owned()).or_insert(unknown).detail = scrub(detail, None);
    }

    /// What the machine's host was last known to wait for.
    fn detail(&self, id: &MachineId) -> Option<String> {
        let launch = self.launch_of(id)?;
        Some(self.state.lock().launches.get(&launch)?.detail.clone()).filter(|detail| !detail.is_empty())
    }

    /// Records that `work` has timed out, and returns what it waited for.
    pub(super) fn note_timeout(&self, work: &Work) -> Option<String> {
        let (launch, snapshot) = (self.launch_of(&work.machine_id)?, self.latest());
        let is_unseen = !snapshot.listed.contains_key(&launch) || self.state.lock().failures.0 > 0;
        if work.kind == Kind::Configure && is_unseen {
            // The host may have joined in time.
            self.state.lock().lost.insert(launch.clone());
        }
        snapshot.unlisted(&launch).map(str::to_owned).or_else(|| self.detail(&work.machine_id))
    }

    fn latest(&self) -> Arc<Snapshot> {
        Arc::clone(&self.snapshot.borrow())
    }

    /// Asks for a listing, and waits for the next one.
    async fn next_snapshot(&self) -> Arc<Snapshot> {
        let mut snapshots = self.snapshot.subscribe();
        self.wanted.notify_one();
        // Cannot fail, because `self` holds the sender.
        let _ = snapshots.changed().await;
        self.latest()
    }

    /// The revision under which `machine` can be launched now.
    fn admit(&self, machine: &pb::Machine) -> Result<String, Error> {
        let refusals = self.provider()?.shared.refusals.current(Instant::now());
        self.in_stock(machine).map_err(Error::untouched)?;
        let state = self.state.lock();
        if let Some(part) = state.unlisted.iter().find(|part| part.covers(machine)) {
            return Err(Error::untouched(&part.reason));
        }
        match state.unavailable.iter().chain(&refusals).find(|entry| entry.covers(machine)) {
            Some(entry) => Err(Error::untouched(&entry.reason)),
            None => Ok(state
                .classes
                .get(&machine.node_class)
                .map(|class| class.revision.clone())
                .unwrap_or_default()),
        }
    }
}

#[async_trait]
impl Backend for Driver {
    /// The driver reconciles by itself, because an `Instance` cannot describe its machines.
    async fn describe(&self) -> Result<Vec<Instance>, Error> {
        Ok(Vec::new())
    }

    async fn create(&self, operation: Operation<'_>) -> Result<Created, Error> {
        self.reserved(&self.provider()?, operation).await;
        Ok(Created::host(&self.name, placeholder(operation.id.as_str())))
    }

    async fn configure(&self, operation: Operation<'_>, blob: &Blob) -> Result<(), Error> {
        self.state.lock().served.insert(Owner::of(operation.machine));
        let tags = tags::of_launch(&self.name, operation, &self.admit(operation.machine)?);
        self.note_launch(operation.operation_id, String::new());
        let detail = match self.platform.launch(operation, &tags, blob).await {
            Ok(()) => String::new(),
            Err(error) if error.is_untouched() => return Err(error),
            Err(error) => {
                let error = scrub(&error.to_string(), Some(blob));
                tracing::warn!(machine = %operation.id, error, "a launch may have failed; looking for its host");
                error
            }
        };
        self.note_launch(operation.operation_id, detail);
        Ok(())
    }

    async fn confirm_node_ready(&self, operation: Operation<'_>) -> Result<(), Error> {
        let launch = operation.operation_id;
        let refused = |reason: String| Error::refused(Unavailable::offering(operation.machine, reason));
        let lost = |reason: String| {
            self.state.lock().lost.insert(launch.to_owned());
            Error::new(reason)
        };
        loop {
            let snapshot = self.next_snapshot().await;
            let Some(hosts) = self.hosts_of(&snapshot, launch) else { continue };
            let Some(host) = hosts.first() else {
                let recorded = self.provider()?.machine(operation.id.as_str()).and_then(|it| it.host.clone());
                if recorded.is_some_and(|host| host.r#ref != placeholder(operation.id.as_str())) {
                    return Err(lost("host gone: it ended before its node was Ready".to_owned()));
                }
                // Without an error, a restart came before the launch, which says nothing about the offering.
                return Err(self
                    .detail(operation.id)
                    .map_or_else(|| Error::untouched("the launch left no host"), refused));
            };
            match host.state {
                HostState::Starting => self.note_detail(launch, &host.reason),
                HostState::Ready | HostState::Leaving | HostState::Disowned => return Ok(()),
                HostState::Refused if self.is_own(&self.provider()?, host) => {
                    self.terminate(launch, Duration::ZERO, Scope::Own).await?;
                    let reason = hosts::describe(host, "did not start");
                    return Err(match host.refusal.clone() {
                        Some(scope) => Error::refused(Unavailable { reason, ..scope }),
                        None => refused(reason),
                    });
                }
                // The shard that it belongs to releases it.
                HostState::Refused => return Err(lost(hosts::describe(host, "did not start"))),
                _ => return Err(lost(hosts::describe(host, "stopped before its node was Ready"))),
            }
        }
    }

    async fn drain(&self, operation: Operation<'_>) -> Result<(), Error> {
        let launch =
            self.launch_of(operation.id).ok_or_else(|| Error::new("the machine has no launch on record"))?;
        let scope = if operation.operation_id == adopted_drain(&launch) { Scope::Own } else { Scope::All };
        self.terminate(&launch, Duration::from_secs(operation.grace_seconds.unsigned_abs()), scope).await
    }

    fn can_delete(&self, _machine: &pb::Machine) -> bool {
        true
    }

    async fn delete(&self, _operation: Operation<'_>) -> Result<(), Error> {
        Ok(())
    }

    fn in_stock(&self, machine: &pb::Machine) -> Result<(), String> {
        let state = self.state.lock();
        if state.windows.contains_key(&slots::key(machine)) {
            return Ok(());
        }
        let gone = || format!("node class {} no longer offers {}", machine.node_class, machine.instance_type);
        Err(state
            .unavailable
            .iter()
            .find(|entry| entry.covers(machine))
            .map_or_else(gone, |entry| entry.reason.clone()))
    }

    fn unavailable(&self) -> Vec<Unavailable> {
        let state = self.state.lock();
        let mut used = HashMap::<&str, usize>::new();
        state.in_use.values().for_each(|class| *used.entry(class).or_default() += 1);
        let full =
            state.classes.iter().filter(|(name, class)| used.get(name.as_str()).unwrap_or(&0) >= &class.max);
        let full = full.map(|(name, slots::Class { max, .. })| {
            Unavailable::node_class(
                name,
                format!("node class {name} is at its maximum of {max}; raise it for more machines"),
            )
        });
        let (failures, error) = &state.failures;
        let all = (*failures >= LISTING_FAILURES).then(|| Unavailable::all(error));
        let unlisted = state.unlisted.iter().flat_map(|part| state.slots_of(part));
        all.into_iter().chain(unlisted).chain(state.unavailable.iter().cloned()).chain(full).collect()
    }

    async fn resume(&self, work: &Work) -> Result<Outcome, Error> {
        match work.kind {
            Kind::Create => self.create(work.operation()).await.map(Outcome::from),
            Kind::Configure => self.resume_configure(work.operation()).await.map(|()| Outcome::Configured),
            Kind::Drain => self.drain(work.operation()).await.map(|()| Outcome::Drained),
            Kind::Delete => Ok(Outcome::Deleted),
        }
    }

    async fn resume_configure(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.confirm_node_ready(operation).await
    }

    fn can_resume(&self, _kind: Kind) -> bool {
        true
    }
}
