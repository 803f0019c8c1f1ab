//! The simulated back end, and the faults that it injects into requests and responses.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::chance::{Rng as _, Seeded};
use bigfleet_types::{MachineId, TokenBucket, UnixNanos};
use tokio::sync::Notify;
use tonic::Status;

use super::NodeHook;
use super::actions::Actions;
use super::boot::{BootCommand, confirm_ready};
use super::class_key::ClassKey;
use super::history::History;
use super::instances::Instances;
use super::knobs::{Knobs, take_next};
use super::options::{Dwell, Options};
use super::receipts::Receipts;
use crate::backend::{Backend, Created, Error, Operation};
use crate::blob::Blob;
use crate::faults::{Faults, Method};
use crate::instance::Instance;
use crate::kind::Kind;
use crate::table::{Outcome, Work};

/// The fake cloud's state, shared by the server and `Control`.
pub(super) struct Cloud {
    hooks: Vec<Arc<dyn NodeHook>>,
    ready: Option<BootCommand>,
    /// Set only when no hook or command simulates the host.
    receipts: Option<Receipts>,
    label: String,
    instant: bool,
    resumes: bool,
    dwell: Dwell,
    seed: u64,
    /// With the time from which it counts.
    throttle: Option<(Mutex<TokenBucket>, Instant)>,
    past: History,
    lags: bool,
    knobs: Mutex<Knobs>,
    /// Notified whenever a setting changes.
    turned: Notify,
    instances: Mutex<Instances>,
    actions: Mutex<BTreeMap<MachineId, Actions>>,
    /// Call counts per machine, in the order of [`Method::ALL`].
    calls: Mutex<BTreeMap<Box<str>, [u32; Method::ALL.len()]>>,
}

impl fmt::Debug for Cloud {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cloud").field("knobs", &self.knobs).finish_non_exhaustive()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A bucket with a second's worth of calls. `None` for a rate of 0, which means no limit.
fn throttle(calls_per_second: f64) -> Option<TokenBucket> {
    let interval = Duration::try_from_secs_f64(calls_per_second.recip()).ok()?;
    let burst = Duration::from_secs(1).as_nanos() / interval.as_nanos().max(1);
    Some(TokenBucket::new(interval, u32::try_from(burst).unwrap_or(u32::MAX)))
}

impl Cloud {
    pub(super) fn new(
        options: &Options,
        hook: Option<Arc<dyn NodeHook>>,
        ready: Option<BootCommand>,
        receipts: Option<Receipts>,
    ) -> Self {
        let boot = options.boot.clone().map(|boot| Arc::new(boot) as Arc<dyn NodeHook>);
        Self {
            receipts: receipts.filter(|_| hook.is_none() && boot.is_none() && ready.is_none()),
            hooks: hook.into_iter().chain(boot).collect(),
            ready,
            label: options.label.clone(),
            instant: options.instant,
            resumes: options.resume,
            dwell: options.dwell,
            seed: options.random_seed,
            throttle: throttle(options.calls_per_second).map(|bucket| (Mutex::new(bucket), Instant::now())),
            past: History::default(),
            lags: options.list_lag_ms > 0,
            knobs: Mutex::new(Knobs::new(options.can_delete, options.latency)),
            turned: Notify::new(),
            instances: Mutex::new(options.unbound().collect()),
            actions: Mutex::default(),
            calls: Mutex::default(),
        }
    }

    /// Changes a setting and wakes the waiting tasks.
    pub(super) fn turn<R>(&self, turn: impl FnOnce(&mut Knobs) -> R) -> R {
        let result = turn(&mut lock(&self.knobs));
        self.turned.notify_waiters();
        result
    }

    pub(super) fn instances(&self) -> MutexGuard<'_, Instances> {
        lock(&self.instances)
    }

    pub(super) fn note_past(&self, now: Instant, lag: Duration, machines: Vec<Arc<pb::Machine>>) {
        self.past.note(now, lag, machines);
    }

    pub(super) fn actions(&self) -> MutexGuard<'_, BTreeMap<MachineId, Actions>> {
        lock(&self.actions)
    }

    pub(super) fn calls(&self, method: Method, machine: &str) -> u64 {
        lock(&self.calls).get(machine).map_or(0, |counts| counts[method as usize].into())
    }

    pub(super) fn total_calls(&self, method: Method) -> u64 {
        lock(&self.calls).values().map(|counts| u64::from(counts[method as usize])).sum()
    }

    /// Waits until the settings satisfy a condition.
    async fn until<T>(&self, mut look: impl FnMut(&mut Knobs) -> Option<T>) -> T {
        loop {
            // Registered before the check, so that no change between the check and the wait is missed.
            let mut turned = std::pin::pin!(self.turned.notified());
            turned.as_mut().enable();
            let found = look(&mut lock(&self.knobs));
            if let Some(found) = found {
                return found;
            }
            turned.await;
        }
    }

    /// Simulates one operation: sleeps for its latency, waits while it is staged, then returns any injected error.
    async fn undergo(&self, kind: Kind, id: &MachineId) -> Result<(), Error> {
        if !self.instant {
            let latency = lock(&self.knobs).latency.of(kind);
            let done = lock(&self.actions).get(id).copied().unwrap_or_default().total();
            let drawn = Seeded::new(self.seed ^ share(id, kind).wrapping_mul(0x9e37_79b9) ^ done).below(1000);
            tokio::time::sleep(latency.at(self.dwell.place(share(id, kind), drawn))).await;
        }
        self.until(|knobs| (!knobs.holds(kind, id.as_str())).then_some(())).await;
        let fault = take_next(&mut lock(&self.knobs).fail_work, (id.to_string(), kind));
        fault.map_or(Ok(()), |reason| Err(Error::new(reason)))
    }

    fn count(&self, kind: Kind, id: &MachineId) {
        lock(&self.actions).entry(id.clone()).or_default().add(kind);
    }

    fn connect(&self, id: &MachineId) -> Result<(), Error> {
        lock(&self.knobs).public.as_ref().map_or(Ok(()), |hosts| hosts.connect(id))
    }

    async fn leave(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.connect(operation.id)?;
        self.undergo(Kind::Drain, operation.id).await?;
        for hook in &self.hooks {
            hook.drain(operation).await?;
        }
        Ok(())
    }

    async fn make(&self, operation: Operation<'_>) -> Result<Created, Error> {
        let (id, machine) = (operation.id, operation.machine);
        self.undergo(Kind::Create, id).await?;
        if lock(&self.knobs).async_stock_outs.contains(&machine.instance_type) {
            return Err(Error::untouched(format!(
                "insufficient capacity: no {} left",
                ClassKey::of(machine)
            )));
        }
        lock(&self.knobs).public.iter_mut().for_each(|hosts| hosts.created(id));
        Ok(Created::host(self.label.clone(), format!("host-{id}")))
    }
}

/// Returns a position in a latency range, in thousandths. It is constant for a given machine and kind.
fn share(id: &MachineId, kind: Kind) -> u64 {
    let seed = id
        .as_str()
        .bytes()
        .fold(u64::from(kind.number()), |hash, byte| hash.wrapping_mul(31).wrapping_add(u64::from(byte)));
    Seeded::new(seed).below(1000)
}

#[async_trait]
impl Backend for Cloud {
    async fn describe(&self) -> Result<Vec<Instance>, Error> {
        Ok(self.instances().iter().collect())
    }

    async fn create(&self, operation: Operation<'_>) -> Result<Created, Error> {
        self.count(Kind::Create, operation.id);
        self.make(operation).await
    }

    async fn configure(&self, operation: Operation<'_>, blob: &Blob) -> Result<(), Error> {
        self.count(Kind::Configure, operation.id);
        self.connect(operation.id)?;
        if let Some(receipts) = &self.receipts {
            receipts.write(operation.operation_id);
        }
        if !self.hooks.is_empty() {
            self.undergo(Kind::Configure, operation.id).await?;
        }
        for hook in &self.hooks {
            hook.configure(operation, blob).await?;
        }
        Ok(())
    }

    async fn confirm_node_ready(&self, operation: Operation<'_>) -> Result<(), Error> {
        if self.hooks.is_empty() {
            // No hook needs the blob, so simulate the latency in this step, which a restart can resume.
            self.undergo(Kind::Configure, operation.id).await?;
        }
        match &self.ready {
            Some(command) => confirm_ready(command, operation).await,
            None => Ok(()),
        }
    }

    async fn drain(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.count(Kind::Drain, operation.id);
        self.leave(operation).await
    }

    fn can_delete(&self, _machine: &pb::Machine) -> bool {
        lock(&self.knobs).can_delete
    }

    /// Simulated hosts have no disks.
    fn wipes_disks(&self) -> bool {
        true
    }

    fn releases_failed(&self) -> bool {
        lock(&self.knobs).public.is_none()
    }

    async fn delete(&self, operation: Operation<'_>) -> Result<(), Error> {
        self.count(Kind::Delete, operation.id);
        self.undergo(Kind::Delete, operation.id).await
    }

    fn in_stock(&self, machine: &pb::Machine) -> Result<(), String> {
        let class = ClassKey::of(machine);
        if lock(&self.knobs).out_of_stock.contains(&class) { Err(format!("no {class} left")) } else { Ok(()) }
    }

    async fn resume(&self, work: &Work) -> Result<Outcome, Error> {
        if !self.resumes {
            return Err(Error::unresumable(work.kind));
        }
        let id = &work.machine_id;
        let operation = work.operation();
        match work.kind {
            Kind::Create => Ok(self.make(operation).await?.into()),
            Kind::Drain => self.leave(operation).await.map(|()| Outcome::Drained),
            Kind::Delete => self.undergo(Kind::Delete, id).await.map(|()| Outcome::Deleted),
            Kind::Configure => Err(Error::new("a Configure cannot be resumed")),
        }
    }

    fn may_have_joined(&self, operation: Operation<'_>) -> bool {
        self.receipts.as_ref().is_none_or(|receipts| receipts.has(operation.operation_id))
    }

    async fn resume_configure(&self, operation: Operation<'_>) -> Result<(), Error> {
        if self.can_resume(Kind::Configure) {
            return self.confirm_node_ready(operation).await;
        }
        Err(Error::join_unknown(if self.resumes {
            "it has no --ready-command"
        } else {
            "resuming operations is turned off"
        }))
    }

    fn can_resume(&self, kind: Kind) -> bool {
        self.resumes && (kind != Kind::Configure || self.hooks.is_empty() || self.ready.is_some())
    }

    /// Hosts that Create simulates are recorded only in the kit's table, so `describe` does not report them.
    fn is_authoritative(&self) -> bool {
        false
    }
}

#[async_trait]
impl Faults for Cloud {
    async fn before(&self, method: Method, machine: &str) -> Result<(), Status> {
        {
            let mut calls = lock(&self.calls);
            let count = &mut calls.entry(machine.into()).or_default()[method as usize];
            *count = count.saturating_add(1);
        }
        let latency = lock(&self.knobs).rpc_latency.get(&method).copied();
        if let Some(latency) = latency {
            tokio::time::sleep(latency.at(share(&MachineId::trusted(machine), Kind::Create))).await;
        }
        self.until(|knobs| (!knobs.hanging.contains(&method)).then_some(())).await;
        let mutates = !matches!(method, Method::Get | Method::List);
        if mutates
            && self
                .throttle
                .as_ref()
                .is_some_and(|(bucket, start)| !lock(bucket).try_take(UnixNanos(0).after(start.elapsed())))
        {
            return Err(Status::unavailable("throttled: too many calls per second; try again later"));
        }
        lock(&self.knobs).refusal(method, machine).map_or(Ok(()), Err)
    }

    async fn after(&self, method: Method, machine: &str) -> Result<(), Status> {
        if lock(&self.knobs).loses_answer(method, machine) {
            return Err(Status::unavailable("injected fault: fakecloud dropped the response"));
        }
        Ok(())
    }

    fn alters(&self) -> bool {
        lock(&self.knobs).alters()
    }

    fn machine(&self, machine: &mut pb::Machine) {
        lock(&self.knobs).corrupt(machine);
    }

    fn past(&self) -> Option<Arc<Vec<Arc<pb::Machine>>>> {
        if self.lags { self.past.shown() } else { None }
    }

    fn list(&self, list: pb::MachineList) -> pb::MachineList {
        lock(&self.knobs).spoil(list)
    }
}
