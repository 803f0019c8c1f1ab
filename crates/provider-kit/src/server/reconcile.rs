//! Reconciles the table with the back end's machine list, and applies changes that the provider itself makes.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use bigfleet_types::{MachineId, duration};
use futures::FutureExt as _;
use tokio::time::timeout;

use super::{NotStored, Provider, StartError};
use crate::backend;
use crate::instance::{Instance, Invalid};
use crate::table::{Binding, Change, Table};

/// The number of machines whose changes are stored in one batch.
const CHUNK: usize = 1024;

/// Valid machines with distinct ids to start with, each with its binding if it has one. They are produced one at a
/// time because an `Instance` is several times the size of a record.
pub(crate) type Seeds<'a> = Box<dyn Iterator<Item = (Instance, Option<Binding>)> + Send + 'a>;

/// Why the back end could not list its machines.
#[derive(Debug, thiserror::Error)]
pub enum DescribeError {
    /// The back end returned an error.
    #[error("the back end cannot describe its machines: {0}")]
    Refused(#[from] backend::Error),
    /// The call timed out.
    #[error("the back end did not describe its machines within {}", duration::print(*.0))]
    Timeout(Duration),
    /// The back end panicked.
    #[error("the back end panicked while it described its machines; see the provider's log")]
    Panic,
}

/// The result of one reconciliation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Reconciled {
    /// The number of machines that were added, changed, failed or removed.
    pub changed: usize,
    /// The number of invalid instances that were skipped.
    pub invalid: usize,
}

impl Provider {
    pub(super) async fn described(&self) -> Result<Vec<Instance>, DescribeError> {
        self.query(async { self.shared.backend.describe().await }).await
    }

    /// Runs a query of the back end. A panic becomes an error, so later reconciliations still run.
    pub(super) async fn query<T>(
        &self,
        query: impl Future<Output = Result<T, backend::Error>>,
    ) -> Result<T, DescribeError> {
        let limit = self.shared.options.reconcile_timeout;
        match timeout(limit, AssertUnwindSafe(query).catch_unwind()).await {
            Ok(Ok(described)) => Ok(described?),
            Ok(Err(_panic)) => {
                self.shared.metrics.panics.inc();
                Err(DescribeError::Panic)
            }
            Err(_elapsed) => Err(DescribeError::Timeout(limit)),
        }
    }

    /// The first reconciliation. Any invalid instance aborts the start.
    pub(super) async fn seed(&self) -> Result<Vec<Instance>, StartError> {
        let as_of = self.revision();
        let instances = self.described().await?;
        let mut ids = BTreeSet::new();
        for instance in &instances {
            let id = instance.validate(self.shared.options.require_zone)?;
            if !ids.insert(id) {
                return Err(Invalid::Duplicate { id: instance.id.clone() }.into());
            }
        }
        self.absorb(&instances, &ids, as_of).await.map_err(StartError::NotStored)?;
        Ok(instances)
    }

    /// Reconciles with the back end's list: adds new machines, updates known ones, fails vanished ones and takes
    /// back those that reappear. Invalid instances are left out with a warning and never count as vanished.
    ///
    /// # Errors
    /// The back end or the store failed. Some changes may have been applied.
    pub async fn reconcile(&self) -> Result<Reconciled, String> {
        let result = self.reconcile_once().await;
        match &result {
            Ok(Reconciled { invalid: 0, .. }) => self.shared.metrics.reconciled("ok"),
            Ok(_) => self.shared.metrics.reconciled("partial"),
            Err(reason) => {
                self.shared.metrics.reconciled("error");
                tracing::warn!(%reason, "cannot reconcile with the back end's machine list; keeping the last known machines");
            }
        }
        result
    }

    async fn reconcile_once(&self) -> Result<Reconciled, String> {
        let _one_at_a_time = self.shared.reconciling.lock().await;
        if let Some(driver) = &self.shared.driver {
            let changed = driver.reconcile(self).await.map_err(|error| error.to_string())?;
            return Ok(Reconciled { changed, invalid: 0 });
        }
        let as_of = self.revision();
        let described = self.described().await.map_err(|error| error.to_string())?;
        let (mut named, mut seen, mut valid) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        let mut invalid = 0;
        for instance in described {
            named.insert(MachineId::trusted(instance.id.as_str()));
            match instance.validate(self.shared.options.require_zone) {
                Ok(id) if seen.insert(id.clone()) => valid.push(instance),
                Ok(_) => {
                    invalid += 1;
                    tracing::warn!(
                        id = instance.id,
                        "the back end describes this machine twice; using the first description"
                    );
                }
                Err(error) => {
                    invalid += 1;
                    tracing::warn!(%error, "skipping an invalid machine that the back end describes");
                }
            }
        }
        let changed = self.absorb(&valid, &named, as_of).await.map_err(|error| error.to_string())?;
        Ok(Reconciled { changed, invalid })
    }

    /// Merges `instances` into the table. If the back end is authoritative, known machines not in `named` have
    /// vanished.
    async fn absorb(
        &self,
        instances: &[Instance],
        named: &BTreeSet<MachineId>,
        as_of: u64,
    ) -> Result<usize, NotStored> {
        let backend = &self.shared.backend;
        let hosts_as_of = backend.knows_hosts().then_some(as_of);
        let mut changed = 0;
        for chunk in instances.chunks(CHUNK) {
            let ids: Vec<MachineId> = chunk.iter().map(|i| MachineId::trusted(i.id.as_str())).collect();
            // A machine is not taken back during a release, which may be deleting its host.
            let no_release = self.shared.repairing.try_lock().ok();
            let plan = |table: &mut Table, at: usize| {
                let returned = no_release
                    .as_ref()
                    .and_then(|_| table.plan_reappeared(&chunk[at], hosts_as_of.is_some()));
                returned.or_else(|| table.plan_instance(&chunk[at], hosts_as_of))
            };
            changed += self.change_all(&ids, plan).await?;
        }
        if backend.is_authoritative() {
            let gone = self.scan(|id, _| (!named.contains(id)).then(|| id.clone())).await;
            for ids in gone.chunks(CHUNK) {
                changed += self.change_all(ids, |table, at| table.plan_vanished(&ids[at], as_of)).await?;
            }
        }
        Ok(changed)
    }

    /// Plans a change for each of `ids`, waits until all are stored, and cancels operations that they made
    /// obsolete.
    pub(super) async fn change_all(
        &self,
        ids: &[MachineId],
        mut plan: impl FnMut(&mut Table, usize) -> Option<Change>,
    ) -> Result<usize, NotStored> {
        // Lock in id order to avoid a deadlock between concurrent calls.
        let mut order: Vec<usize> = (0..ids.len()).collect();
        order.sort_by(|a, b| ids[*a].cmp(&ids[*b]));
        let mut locks = Vec::with_capacity(ids.len());
        for at in order {
            locks.push(self.shared.locks.hold(&ids[at]).await);
        }
        let mut waits = Vec::new();
        for (at, id) in ids.iter().enumerate() {
            let (planned, durable) = self.shared.journal.plan(|table| {
                let change = plan(table, at);
                (change.is_some(), change)
            });
            if planned {
                waits.push((id, durable));
            }
        }
        let changed = waits.len();
        let mut failure = None;
        for (id, wait) in waits {
            match wait.wait().await {
                Ok(()) => self.stop_stale_work(id),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(changed), Err)
    }

    /// Plans a change to one machine, waits until it is stored, and cancels an operation that it made obsolete.
    pub(super) async fn change_one(
        &self,
        id: &str,
        plan: impl FnOnce(&mut Table) -> Option<Change>,
    ) -> Result<bool, NotStored> {
        let id = MachineId::trusted(id);
        let _lock = self.shared.locks.hold(&id).await;
        let (planned, durable) = self.shared.journal.plan(|table| {
            let change = plan(table);
            (change.is_some(), change)
        });
        durable.wait().await?;
        if planned {
            self.stop_stale_work(&id);
        }
        Ok(planned)
    }

    /// Adds a new machine or updates a known one, and returns whether anything changed. The instance must be valid.
    ///
    /// # Errors
    /// The change could not be stored, and the table is unchanged.
    pub async fn add(&self, instance: &Instance) -> Result<bool, NotStored> {
        self.change_one(&instance.id, |table| table.plan_instance(instance, None)).await
    }

    /// Adds a machine that already serves a cluster. Returns false if the id exists or the instance has no host.
    ///
    /// # Errors
    /// The change could not be stored, and the table is unchanged.
    pub async fn add_bound(&self, instance: &Instance, binding: &Binding) -> Result<bool, NotStored> {
        self.change_one(&instance.id, |table| table.plan_bound(instance, binding)).await
    }

    /// Adds seeds before anything is served. Known machines keep their state and binding.
    pub(super) async fn add_seeds(&self, mut seeds: Seeds<'_>) -> Result<(), NotStored> {
        loop {
            let chunk: Vec<_> = seeds.by_ref().take(CHUNK).collect();
            if chunk.is_empty() {
                return Ok(());
            }
            let ids: Vec<MachineId> = chunk.iter().map(|(i, _)| MachineId::trusted(i.id.as_str())).collect();
            let plan = |table: &mut Table, at: usize| match &chunk[at] {
                (instance, None) => table.plan_instance(instance, None),
                (instance, Some(binding)) => table.plan_bound(instance, binding),
            };
            self.change_all(&ids, plan).await?;
        }
    }

    /// Fails a machine, for example after losing its host, and cancels its operation. Returns false if it is
    /// unknown or already Failed.
    ///
    /// # Errors
    /// The change could not be stored, and the table is unchanged.
    pub async fn fail(&self, id: &str, reason: &str) -> Result<bool, NotStored> {
        self.change_one(id, |table| table.plan_failure(id, reason)).await
    }

    /// Removes a machine from the table. Returns false if it is unknown.
    ///
    /// # Errors
    /// The change could not be stored, and the table is unchanged.
    pub async fn remove(&self, id: &str) -> Result<bool, NotStored> {
        self.change_one(id, |table| table.plan_removal(id)).await
    }

    /// Resets a Failed machine to the back end's current description: Idle with a host, Speculative without.
    ///
    /// Returns false if the machine is not Failed or the back end does not describe it. Only the provider's owner
    /// can do this.
    ///
    /// # Errors
    /// The back end failed or described the machine invalidly, or the store failed.
    pub async fn repair(&self, id: &str) -> Result<bool, String> {
        let _exclusive = self.shared.repairing.lock().await;
        let described = self.described().await.map_err(|error| error.to_string())?;
        let Some(instance) = described.into_iter().find(|instance| instance.id == id) else {
            return Ok(false);
        };
        instance.validate(self.shared.options.require_zone).map_err(|error| error.to_string())?;
        self.change_one(id, |table| table.plan_repair(&instance)).await.map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Instant;

    use async_trait::async_trait;
    use futures::poll;
    use prometheus_client::registry::Registry;

    use super::*;
    use crate::backend::{Backend, Created, Error, Operation};
    use crate::fakecloud::Profile;
    use crate::table::{Call, Command, Token};
    use crate::{Blob, MemStore, NoFaults, Options};

    /// A back end with one host, `m`, whose operations never finish.
    struct Endless;

    #[async_trait]
    impl Backend for Endless {
        async fn describe(&self) -> Result<Vec<Instance>, Error> {
            Ok(vec![Instance { id: "m".into(), ..Profile::Dev.instances().remove(0) }])
        }

        async fn create(&self, _operation: Operation<'_>) -> Result<Created, Error> {
            std::future::pending().await
        }

        async fn configure(&self, _operation: Operation<'_>, _blob: &Blob) -> Result<(), Error> {
            std::future::pending().await
        }

        async fn drain(&self, _operation: Operation<'_>) -> Result<(), Error> {
            std::future::pending().await
        }
    }

    /// A machine fails, is repaired and is configured again, all before the call that failed it returns.
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_failure_does_not_stop_the_work_that_came_after_it() {
        let options = Options { reconcile_interval: None, ..Options::default() };
        let (backend, faults, store) = (Arc::new(Endless), Arc::new(NoFaults), Box::new(MemStore));
        let provider = Provider::open(
            backend,
            faults,
            options,
            store,
            crate::server::Source::Backend,
            &mut Registry::default(),
        )
        .await
        .unwrap();
        let id = MachineId::trusted("m");
        let lock = provider.shared.locks.hold(&id).await;
        let call = Call {
            machine: id.clone(),
            token: Token::default(),
            command: Command::Configure(Binding { cluster: "a".into(), ..Binding::default() }),
        };
        let each = || provider.clone();
        let (p, q, r) = (each(), each(), each());
        let mut fail = Box::pin(async move { p.fail("m", "its disk died").await });
        let mut repair = Box::pin(async move { q.repair("m").await });
        let mut configure = Box::pin(async move { r.dispatch(call, Some(Blob::default())).await });
        // The three calls queue for the machine's lock in this order.
        assert!(poll!(&mut fail).is_pending() && poll!(&mut repair).is_pending());
        assert!(poll!(&mut configure).is_pending());
        // Each runs on its own thread, because each blocks while releasing the lock.
        let handle = tokio::runtime::Handle::current();
        let (f, r, c) = (handle.clone(), handle.clone(), handle);
        let fail = std::thread::spawn(move || f.block_on(fail));
        let repair = std::thread::spawn(move || r.block_on(repair));
        let configure = std::thread::spawn(move || c.block_on(configure));
        tokio::task::block_in_place(|| {
            let pause = provider.shared.locks.pause();
            let opened = std::thread::spawn(move || drop(lock));
            let begun = Instant::now();
            while provider.shared.running().is_empty() {
                assert!(begun.elapsed() < Duration::from_secs(60), "never configured");
                std::thread::sleep(Duration::from_millis(1));
            }
            drop(pause);
            opened.join().unwrap();
            assert!(fail.join().unwrap().unwrap() && repair.join().unwrap().unwrap());
            configure.join().unwrap().unwrap();
        });
        assert!(provider.shared.running().get(&id).is_some_and(|work| !work.is_cancelled()));
        provider.close().await;
    }
}
