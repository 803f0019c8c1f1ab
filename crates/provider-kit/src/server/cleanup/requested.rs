//! Releases of Failed machines that a shard has requested.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bigfleet_types::{MachineId, MachineState};
use futures::StreamExt as _;
use tonic::Status;

use super::release::Drain;
use super::{CONCURRENT, Request};
use crate::instance::Instance;
use crate::server::Provider;
use crate::table::{Ack, Call, Record, Refusal};

/// The grace period of a release's Drain. The operator has already evicted the pods.
const GRACE_SECONDS: u32 = 30;

/// The machines that wait for their release, each with its record at the time of the request. The queue is not
/// stored: after a restart the machines are still Failed, and the shard asks again.
#[derive(Debug, Default)]
pub(in crate::server) struct Requested(Mutex<BTreeMap<MachineId, Record>>);

impl Requested {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<MachineId, Record>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Provider {
    /// Acknowledges a shard's request, and releases the machine in the background if it is Failed.
    pub(in crate::server) async fn queue_release(&self, call: Call) -> Result<Ack, Status> {
        let shared = &self.shared;
        let lock = shared.locks.hold(&call.machine).await;
        let (record, durable) = shared.journal.plan(|table| table.admit_release(&call));
        durable.wait().await.map_err(|error| {
            shared.metrics.store_errors.inc();
            Status::unavailable(format!("nothing was changed: {error}"))
        })?;
        drop(lock);
        if matches!(record, Err(Refusal::Fenced { .. } | Refusal::Superseded { .. })) {
            shared.security.fenced();
        }
        let record = record?;
        let operation_id = shared.journal.read().release_id(&record);
        let ack = Ack { operation_id, machine: record.machine() };
        if record.state() == MachineState::Failed
            && shared.releases.lock().insert(call.machine.clone(), record.clone()).is_none()
        {
            let provider = self.clone();
            let releasing = async move {
                if provider.shared.driver.is_none() {
                    return provider.release_requested().await;
                }
                // Not in a batch, where a refused machine would wait for other hosts to end.
                log(&call.machine, provider.release_one(&call.machine, &record, None).await);
                provider.shared.releases.lock().remove(&call.machine);
            };
            shared.tasks.spawn(shared.stop.clone().run_until_cancelled_owned(releasing));
        }
        Ok(ack)
    }

    /// Releases all queued machines, with one `describe` for the whole batch.
    async fn release_requested(&self) {
        let _exclusive = self.shared.repairing.lock().await;
        let batch = std::mem::take(&mut *self.shared.releases.lock());
        if batch.is_empty() {
            return;
        }
        let described = match self.described().await {
            Ok(described) => described,
            Err(error) => {
                return tracing::warn!(%error, "cannot release Failed machines; the shard will ask again");
            }
        };
        let described: HashMap<&str, &Instance> =
            described.iter().map(|one| (one.id.as_str(), one)).collect();
        let described = &described;
        let release = |(id, record): (MachineId, Record)| async move {
            log(&id, self.release_one(&id, &record, described.get(id.as_str()).copied()).await);
        };
        futures::stream::iter(batch).for_each_concurrent(CONCURRENT, release).await;
    }

    async fn release_one(
        &self,
        id: &MachineId,
        record: &Record,
        instance: Option<&Instance>,
    ) -> Result<String, String> {
        let backend = &self.shared.backend;
        // Removing the record would tell the shard that the host has stopped.
        if instance.is_none() && backend.is_authoritative() && !backend.knows_hosts() {
            return Err(
                "the back end no longer lists it, but its host may still run; switch the host off, then \
                        run `provider repair --release`"
                    .to_owned(),
            );
        }
        let request = Request { grace_seconds: GRACE_SECONDS, ..Request::default() };
        self.release(id, record, instance, &request, Drain::RequiredUnlessDeleted).await
    }
}

fn log(id: &MachineId, result: Result<String, String>) {
    match result {
        Ok(result) => tracing::info!(machine = %id, result, "released a Failed machine"),
        Err(error) => tracing::warn!(machine = %id, error, "cannot release a Failed machine"),
    }
}
