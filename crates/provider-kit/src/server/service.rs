//! The six `CapacityProvider` gRPC methods.

use std::future::Future;
use std::sync::Arc;
use std::time::Instant;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_proto::v1alpha1::capacity_provider_server::CapacityProvider;
use tonic::metadata::MetadataValue;
use tonic::{Code, Request, Response, Status};

use super::Provider;
use super::listing::Listed;
use crate::blob::Blob;
use crate::faults::Method;
use crate::table::{Ack, Call, Page, Refusal};
use crate::unavailable::Unavailable;
use crate::validate::{self, Malformed};

/// The response header that marks a List as continuing from its cursor (`delta`) or not (`full`).
///
/// The contract forbids an error for an unknown cursor, and the message does not distinguish the two cases. A
/// caller that mistook a full list for a delta would miss removals.
const LIST_KIND: &str = "bigfleet-list";

/// The gRPC service of a provider.
#[derive(Debug, Clone)]
pub(super) struct Service(pub(super) Provider);

impl Service {
    /// Runs one call, with fault injection and metrics. `work` runs in its own task, so that a caller that
    /// disconnects cannot cancel it between storing a change and starting its operation.
    async fn serve<T: Send + 'static>(
        &self,
        method: Method,
        machine: String,
        work: impl Future<Output = Result<T, Status>> + Send + 'static,
    ) -> Result<T, Status> {
        self.0.await_clusters().await;
        let begun = Instant::now();
        let shared = &self.0.shared;
        let result = async {
            shared.faults.before(method, &machine).await?;
            let done = shared.tasks.spawn(work).await.map_err(|error| {
                shared.metrics.panics.inc();
                tracing::error!(method = method.name(), %machine, %error, "a gRPC handler panicked");
                Status::internal("the provider panicked in this call; see the provider's log")
            })??;
            shared.faults.after(method, &machine).await?;
            Ok(done)
        }
        .await;
        let code = result.as_ref().map_or_else(Status::code, |_| Code::Ok);
        shared.metrics.answered(method, code, begun.elapsed());
        result
    }

    async fn change(
        &self,
        method: Method,
        call: Call,
        blob: Option<Blob>,
    ) -> Result<Response<pb::TransitionAck>, Status> {
        let provider = self.0.clone();
        let machine = call.machine.to_string();
        let ack = self.serve(method, machine, async move { provider.dispatch(call, blob).await }).await?;
        Ok(Response::new(self.wire(ack)))
    }

    /// Rejects a call through `serve`, so that it is counted like any other.
    async fn refuse<T: Send + 'static>(
        &self,
        method: Method,
        reason: impl Into<Status>,
    ) -> Result<Response<T>, Status> {
        let reason = reason.into();
        self.serve(method, String::new(), async move { Err(reason) }).await
    }

    /// Applies injected faults to a machine in a response.
    fn shown(&self, machine: Arc<pb::Machine>) -> pb::Machine {
        let shared = &self.0.shared;
        let mut machine = Arc::unwrap_or_clone(machine);
        shared.faults.machine(&mut machine);
        if shared.options.switch().on().is_some() {
            shared.journal.read().spoil(&mut machine);
        }
        machine
    }

    fn wire(&self, ack: Ack) -> pb::TransitionAck {
        let machine = self.shown(ack.machine);
        pb::TransitionAck { operation_id: ack.operation_id, machine: Some(machine) }
    }
}

#[tonic::async_trait]
impl CapacityProvider for Service {
    async fn create(
        &self,
        request: Request<pb::CreateRequest>,
    ) -> Result<Response<pb::TransitionAck>, Status> {
        let (_, extensions, request) = request.into_parts();
        if let Err(denied) = self.0.shared.policy.check_write(&extensions, Method::Create, &request.shard_id)
        {
            return self.refuse(Method::Create, denied).await;
        }
        match validate::create(request) {
            Ok(call) => self.change(Method::Create, call, None).await,
            Err(malformed) => self.refuse(Method::Create, malformed).await,
        }
    }

    async fn configure(
        &self,
        request: Request<pb::ConfigureRequest>,
    ) -> Result<Response<pb::TransitionAck>, Status> {
        let (_, extensions, request) = request.into_parts();
        if let Err(denied) =
            self.0.shared.policy.check_write(&extensions, Method::Configure, &request.shard_id)
        {
            return self.refuse(Method::Configure, denied).await;
        }
        let (len, driver) = (request.bootstrap_blob.len(), self.0.shared.driver.as_ref());
        let exceeded = driver.map(|driver| driver.max_blob_bytes()).filter(|most| len > *most);
        match (validate::configure(request), exceeded) {
            (Ok(_), Some(most)) => {
                let reason = format!("bootstrap_blob has {len} bytes, must have at most {most}");
                self.refuse(Method::Configure, Status::invalid_argument(reason)).await
            }
            (Ok((call, blob)), None) => self.change(Method::Configure, call, Some(blob)).await,
            (Err(malformed), _) => self.refuse(Method::Configure, malformed).await,
        }
    }

    async fn drain(&self, request: Request<pb::DrainRequest>) -> Result<Response<pb::TransitionAck>, Status> {
        let (_, extensions, request) = request.into_parts();
        if let Err(denied) = self.0.shared.policy.check_write(&extensions, Method::Drain, &request.shard_id) {
            return self.refuse(Method::Drain, denied).await;
        }
        match validate::drain(request) {
            Ok(call) => self.change(Method::Drain, call, None).await,
            Err(malformed) => self.refuse(Method::Drain, malformed).await,
        }
    }

    async fn delete(
        &self,
        request: Request<pb::DeleteRequest>,
    ) -> Result<Response<pb::TransitionAck>, Status> {
        let (_, extensions, request) = request.into_parts();
        if let Err(denied) = self.0.shared.policy.check_write(&extensions, Method::Delete, &request.shard_id)
        {
            return self.refuse(Method::Delete, denied).await;
        }
        let releases = request.release_failed && self.0.shared.backend.releases_failed();
        match validate::delete(request) {
            Ok(call) if releases => {
                let (provider, machine) = (self.0.clone(), call.machine.to_string());
                let queued = async move { provider.queue_release(call).await };
                Ok(Response::new(self.wire(self.serve(Method::Delete, machine, queued).await?)))
            }
            Ok(call) => self.change(Method::Delete, call, None).await,
            Err(malformed) => self.refuse(Method::Delete, malformed).await,
        }
    }

    async fn get(&self, request: Request<pb::MachineRef>) -> Result<Response<pb::Machine>, Status> {
        if let Err(denied) = self.0.shared.policy.check_read(request.extensions(), Method::Get) {
            return self.refuse(Method::Get, denied).await;
        }
        let id = request.into_inner().id;
        let provider = self.0.clone();
        let found = self
            .serve(Method::Get, id.clone(), async move {
                let id = validate::machine_id("id", &id)?;
                provider
                    .machine(id.as_str())
                    .ok_or_else(|| Status::not_found(format!("id: no machine {id:?}")))
            })
            .await?;
        Ok(Response::new(self.shown(found)))
    }

    async fn list(&self, request: Request<pb::ListFilter>) -> Result<Response<pb::MachineList>, Status> {
        if let Err(denied) = self.0.shared.policy.check_read(request.extensions(), Method::List) {
            return self.refuse(Method::List, denied).await;
        }
        let filter = request.into_inner();
        let provider = self.0.clone();
        let (page, continues) = self
            .serve(Method::List, String::new(), async move {
                let (states, limit) = validate::filter(&filter)?;
                if let Some(past) = provider.shared.faults.past() {
                    return Ok((Page::of_past(&past, &states, limit), false));
                }
                let cursor = &filter.since_revision;
                if provider.shared.options.switch().on().is_some()
                    && provider.shared.journal.read().refuses_cursor(cursor)
                {
                    return Err(Status::invalid_argument("since_revision is not a valid cursor"));
                }
                Ok(provider.list(&states, limit, cursor).await)
            })
            .await?;
        let mut answer = Response::new(pb::MachineList::default());
        if let Some(driver) = &self.0.shared.driver {
            driver.recount(&self.0);
        }
        let rest = pb::MachineList {
            machines: Vec::new(),
            revision: page.cursor.into(),
            removed_ids: page.removed,
            releases_failed: self.0.shared.backend.releases_failed(),
            unavailable: self.0.shared.unavailable().into_iter().map(Unavailable::wire).collect(),
            wipes_disks: self.0.shared.backend.wipes_disks(),
        };
        let kind = if continues { "delta" } else { "full" };
        answer.metadata_mut().insert(LIST_KIND, MetadataValue::from_static(kind));
        if !self.0.shared.faults.alters() && self.0.shared.options.switch().on().is_none() {
            answer.extensions_mut().insert(Listed::new(page.machines, &rest)?);
            return Ok(answer);
        }
        let machines = page.machines.iter().map(|machine| self.shown(Arc::new(machine.decode())));
        let list = pb::MachineList { machines: machines.collect(), ..rest };
        *answer.get_mut() = self.0.shared.faults.list(list);
        Ok(answer)
    }
}

impl From<Malformed> for Status {
    fn from(malformed: Malformed) -> Self {
        Self::invalid_argument(malformed.to_string())
    }
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Self {
        let code = match &refusal {
            Refusal::Fenced { .. } | Refusal::Superseded { .. } => Code::FailedPrecondition,
            Refusal::Token(_) => Code::InvalidArgument,
            Refusal::Unknown(_) => Code::NotFound,
            Refusal::OtherCluster { .. } => Code::Aborted,
            Refusal::CannotDelete(_) => Code::Unimplemented,
            Refusal::Position { .. } => Code::Internal,
            Refusal::OutOfStock { .. } => Code::ResourceExhausted,
        };
        Self::new(code, refusal.to_string())
    }
}
