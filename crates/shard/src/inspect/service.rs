//! The `ShardInspect` service: admission control, and the routing of each call to its data.

mod readers;
mod workloads;

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use bigfleet_net::clock::SystemClock;
use bigfleet_proto::v1alpha1::shard_inspect_server::{ShardInspect, ShardInspectServer};
use bigfleet_proto::v1alpha1::workload_inspect_server::WorkloadInspectServer;
use bigfleet_proto::v1alpha1::{self as wire, Freshness};
use bigfleet_types::{Clock as _, ClusterId, ShardId, UnixNanos};
use futures::Stream;
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use self::readers::{CLUSTER_READERS, READERS, admit};
use super::ReadService;
use super::actions::Actions;
use super::cost::Cost;
use super::domains::DomainPage;
use super::export;
use super::filter::Filter;
use super::gateway::{Gateway, stopping};
use super::history::{self, History};
use super::machines::MachinePage;
use super::needs::{NeedQuery, Snapshot};
use super::page::{self, Text};
use crate::audit::Ring;
use crate::cluster_keys::ClusterKeys;
use crate::control::{Config, Control, SessionQuery};
use crate::cost_history::CostHistory;
use crate::options::Options;
use crate::session::{Message, Sessions};
use crate::workload_reports::WorkloadReports;

/// Requests are filters and tokens.
const REQUEST_BYTES: usize = 64 << 10;

/// The parts of the shard that the service reads.
#[derive(Debug)]
pub(crate) struct Sources {
    pub(crate) clock: SystemClock,
    pub(crate) epoch: i64,
    pub(crate) needs: ReadService,
    pub(crate) ring: Ring,
    pub(crate) sessions: Sessions,
    pub(crate) inputs: mpsc::Sender<Message>,
    pub(crate) reports: WorkloadReports,
    pub(crate) costs: CostHistory,
    pub(crate) keys: ClusterKeys,
    /// Ends the followers and the history.
    pub(crate) stop: CancellationToken,
}

#[derive(Debug)]
pub(crate) struct InspectService {
    sources: Sources,
    shard: ShardId,
    provider: String,
    config_digest: String,
    started: UnixNanos,
    gateway: Gateway,
    readers: Arc<Semaphore>,
    cluster_readers: Arc<Semaphore>,
    followers: Arc<Semaphore>,
    /// One scan of the verdicts, workloads or costs runs at a time, so that readers cannot take every core.
    scanner: Arc<Semaphore>,
    history: Arc<Mutex<History>>,
    /// An export holds a copy of the fleet, so one runs at a time.
    exporter: Arc<Semaphore>,
}

impl InspectService {
    /// The gRPC services. Also starts the task that records the history.
    pub(crate) fn start(
        sources: Sources,
        options: &Options,
    ) -> (ShardInspectServer<Self>, WorkloadInspectServer<Self>) {
        let config = format!("{:?}", Config { epoch: 0, ..options.control.clone() });
        let service = Arc::new(Self {
            shard: options.id.clone(),
            provider: options.provider_addr.clone(),
            config_digest: format!("{:016x}", BuildHasherDefault::<DefaultHasher>::new().hash_one(config)),
            started: sources.clock.now(),
            gateway: Gateway::new(sources.inputs.clone()),
            readers: Arc::new(Semaphore::new(READERS)),
            cluster_readers: Arc::new(Semaphore::new(CLUSTER_READERS)),
            followers: Arc::new(Semaphore::new(READERS)),
            scanner: Arc::new(Semaphore::new(1)),
            history: Arc::default(),
            exporter: Arc::new(Semaphore::new(1)),
            sources,
        });
        tokio::spawn(
            service.sources.stop.clone().run_until_cancelled_owned(service.clone().record_history()),
        );
        (
            ShardInspectServer::from_arc(service.clone()).max_decoding_message_size(REQUEST_BYTES),
            WorkloadInspectServer::from_arc(service).max_decoding_message_size(REQUEST_BYTES),
        )
    }

    /// Runs until the decision thread has ended.
    async fn record_history(self: Arc<Self>) -> Result<(), Status> {
        let mut published = self.sources.needs.published.clone();
        published.wait_for(|published| published.cycle > 0).await.map(drop).map_err(|_| stopping())?;
        let mut ticks = tokio::time::interval(history::STEP);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let (Some(sample), now) = self.gateway.ask(|core, now| (core.take_sample(), now)).await? else {
                continue;
            };
            let history = self.history.clone();
            let record = move |snapshot: Snapshot| {
                history.lock().unwrap_or_else(PoisonError::into_inner).record(
                    now,
                    &sample,
                    &snapshot.published,
                );
            };
            self.scan_verdicts(record).await?;
        }
    }

    fn freshness(&self) -> Freshness {
        freshness(&self.sources.needs.published.borrow(), self.sources.clock.now())
    }

    /// Runs `scan` on the newest verdicts, on a blocking thread.
    async fn scan_verdicts<T: Send + 'static>(
        &self,
        scan: impl FnOnce(Snapshot) -> T + Send + 'static,
    ) -> Result<T, Status> {
        let needs = self.sources.needs.clone();
        self.scan(move || {
            let (published, placement) = (needs.published.borrow().clone(), needs.placement.borrow().clone());
            scan(Snapshot { published, placement })
        })
        .await
    }

    /// Runs `scan` on a blocking thread when its turn has come.
    async fn scan<T: Send + 'static>(&self, scan: impl FnOnce() -> T + Send + 'static) -> Result<T, Status> {
        let turn = self.scanner.clone().acquire_owned().await.map_err(|_| stopping())?;
        let scan = tokio::task::spawn_blocking(move || {
            // The permit is held here because the scan continues if its client disconnects.
            let _turn = turn;
            scan()
        });
        scan.await.map_err(|error| Status::internal(format!("the query failed: {error}")))
    }

    /// Returns NOT_FOUND for an unknown cluster. Before the first cycle every cluster is accepted.
    async fn check_cluster(&self, cluster: Option<&ClusterId>) -> Result<(), Status> {
        let Some(cluster) = cluster.filter(|_| self.freshness().computed).cloned() else { return Ok(()) };
        let unknown =
            Status::not_found(format!("cluster {cluster} has no session, demand or machine in this shard"));
        self.gateway.ask(move |core, _| core.knows_cluster(&cluster)).await?.then_some(()).ok_or(unknown)
    }

    /// `None` before the first cycle.
    async fn machine_filter(&self, filter: Option<wire::MachineFilter>) -> Result<Option<Filter>, Status> {
        let mut filter = filter.unwrap_or_default();
        let (serving, fitting) = (filter.serving.take(), filter.fitting.take());
        let mut filter = Filter::parse(filter, self.sources.reports.snapshot())?;
        if !self.freshness().computed {
            return Ok(None);
        }
        self.check_cluster(filter.scope.cluster.as_ref()).await?;
        if let Some(id) = filter.scope.machine.clone() {
            let unknown = Status::not_found(format!("machine {id} is not in this shard"));
            self.gateway
                .ask(move |core, _| core.machine(&id).is_some())
                .await?
                .then_some(())
                .ok_or(unknown)?;
        }
        if let Some(need) = serving {
            filter.serving =
                Some(self.scan_verdicts(move |snapshot| snapshot.find("serving", &need)).await??.0);
        }
        if let Some(need) = fitting {
            filter.fitting =
                Some(self.scan_verdicts(move |snapshot| snapshot.find("fitting", &need)).await??.1);
        }
        Ok(Some(filter))
    }

    async fn actions(&self, filter: Option<wire::ActionFilter>) -> Result<Actions, Status> {
        let Sources { ring, epoch, .. } = &self.sources;
        let actions = Actions::new(ring.clone(), self.shard.clone(), *epoch, filter.unwrap_or_default())?;
        self.check_cluster(actions.cluster.as_ref()).await?;
        Ok(actions)
    }
}

fn freshness(published: &crate::io::Published, now: UnixNanos) -> Freshness {
    Freshness {
        computed: published.cycle > 0,
        cycle: page::count(published.cycle),
        computed_at_unix_nanos: published.computed_at.0,
        now_unix_nanos: now.0,
    }
}

type Answer<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl ShardInspect for InspectService {
    type FollowActionsStream =
        Pin<Box<dyn Stream<Item = Result<wire::FollowActionsResponse, Status>> + Send>>;

    type ExportStateStream = Pin<Box<dyn Stream<Item = Result<wire::ExportStateResponse, Status>> + Send>>;

    async fn get_cost(&self, request: Request<wire::GetCostRequest>) -> Answer<wire::GetCostResponse> {
        let (request, reader) = self.admit(request).await?;
        let freshness = self.freshness();
        let cost =
            Cost::new(self.sources.clock.now(), self.gateway.ask(|core, now| core.cost_terms(now)).await?);
        let response = match self.machine_filter(request.filter).await? {
            Some(filter) => filter.scan(&self.gateway, String::new(), cost).await?.finish(),
            None => wire::GetCostResponse::default(),
        };
        Ok(reader.answer(wire::GetCostResponse { freshness: Some(freshness), ..response }))
    }

    async fn export_state(&self, _: Request<wire::ExportStateRequest>) -> Answer<Self::ExportStateStream> {
        if !self.freshness().computed {
            return Err(Status::unavailable(
                "the shard has not listed the provider's machines yet; try again when it is ready",
            ));
        }
        let busy = |_| Status::resource_exhausted("another export is running; try again later");
        let turn = self.exporter.clone().try_acquire_owned().map_err(busy)?;
        Ok(Response::new(Box::pin(export::start(self.gateway.clone(), turn))))
    }

    async fn list_needs(&self, request: Request<wire::ListNeedsRequest>) -> Answer<wire::ListNeedsResponse> {
        let (request, reader) = self.admit(request).await?;
        let query = NeedQuery::try_from(request)?;
        self.check_cluster(query.cluster.as_ref()).await?;
        let clock = self.sources.clock;
        let list =
            move |snapshot: Snapshot| (snapshot.list(&query), freshness(&snapshot.published, clock.now()));
        let ((mut response, keys), freshness) = self.scan_verdicts(list).await?;
        if !freshness.computed {
            response = wire::ListNeedsResponse::default();
        }
        // Every obstacle leaves a note, so most pages do not involve the decision thread.
        if response.needs.iter().flat_map(|row| &row.view).any(|view| !view.note.is_empty()) {
            let find =
                move |core: &mut Control, _| Vec::from_iter(keys.iter().map(|key| core.need_obstacle(key)));
            let obstacles = self.gateway.ask(find).await?;
            for (row, obstacle) in response.needs.iter_mut().zip(obstacles) {
                row.obstacle =
                    obstacle.filter(|_| row.view.as_ref().is_some_and(|view| !view.note.is_empty()));
                // Only a row with units has a verdict that names the kind.
                if let Some((view, obstacle)) = row.view.as_mut().zip(row.obstacle.as_ref())
                    && view.note == obstacle.message
                {
                    view.note_kind = obstacle.kind;
                }
            }
        }
        Ok(reader.answer(wire::ListNeedsResponse { freshness: Some(freshness), ..response }))
    }

    async fn list_machines(
        &self,
        request: Request<wire::ListMachinesRequest>,
    ) -> Answer<wire::ListMachinesResponse> {
        let (request, reader) = self.admit(request).await?;
        let page = MachinePage::new(&request)?;
        let freshness = self.freshness();
        let response = match self.machine_filter(request.filter).await? {
            Some(filter) => {
                filter.scan(&self.gateway, page.start(), page).await?.finish(&self.sources.reports.snapshot())
            }
            None => wire::ListMachinesResponse::default(),
        };
        Ok(reader.answer(wire::ListMachinesResponse { freshness: Some(freshness), ..response }))
    }

    async fn list_actions(
        &self,
        request: Request<wire::ListActionsRequest>,
    ) -> Answer<wire::ListActionsResponse> {
        let (request, reader) = self.admit(request).await?;
        let response = self.actions(request.filter).await?.list(request.page_size, &request.page_token)?;
        Ok(reader.answer(wire::ListActionsResponse { freshness: Some(self.freshness()), ..response }))
    }

    async fn follow_actions(
        &self,
        request: Request<wire::FollowActionsRequest>,
    ) -> Answer<Self::FollowActionsStream> {
        let following = admit(&self.followers)?;
        let request = request.into_inner();
        let actions = self.actions(request.filter).await?;
        let state = (actions.cursor(request.after_sequence)?, actions, self.sources.stop.clone(), following);
        let frames = futures::stream::try_unfold(state, async |(mut cursor, actions, stop, following)| {
            let frame = stop.run_until_cancelled(actions.next(&mut cursor)).await.ok_or_else(stopping)?;
            Ok(Some((frame, (cursor, actions, stop, following))))
        });
        Ok(Response::new(Box::pin(frames)))
    }

    async fn list_sessions(
        &self,
        request: Request<wire::ListSessionsRequest>,
    ) -> Answer<wire::ListSessionsResponse> {
        let (request, reader) = self.admit(request).await?;
        let (cluster, text) = (page::cluster(&request.cluster_id)?, Text::parse(&request.text)?);
        let query = SessionQuery {
            cluster,
            disconnected_only: request.disconnected_only,
            held_only: request.held_only,
            with_pools: request.pools,
            after: request.page_token,
            size: page::size(request.page_size)?,
        };
        self.check_cluster(query.cluster.as_ref()).await?;
        let (mut response, sessions) =
            self.gateway.ask(move |core, now| core.list_sessions(now, &query, |id| text.is_in([id]))).await?;
        let reports = self.sources.reports.snapshot();
        for (row, session) in response.sessions.iter_mut().zip(sessions) {
            let cluster = ClusterId::trusted(row.cluster_id.as_str());
            row.unreported_pods = reports.get(&cluster).map_or(0, |known| known.unreported_pods());
            row.names_note = reports.names_note(&cluster).unwrap_or_default();
            row.outbox_frames =
                page::count(session.map_or(0, |session| self.sources.sessions.waiting_frames(session)));
        }
        Ok(reader.answer(wire::ListSessionsResponse { freshness: Some(self.freshness()), ..response }))
    }

    async fn list_domains(
        &self,
        request: Request<wire::ListDomainsRequest>,
    ) -> Answer<wire::ListDomainsResponse> {
        let _reading = admit(&self.readers)?;
        let request = request.into_inner();
        let page = DomainPage::new(&request)?;
        let freshness = self.freshness();
        let response = match self.machine_filter(request.filter).await? {
            Some(filter) => {
                let page = filter.scan(&self.gateway, String::new(), page).await?;
                self.scan_verdicts(|snapshot| page.finish(&snapshot.published)).await?
            }
            None => wire::ListDomainsResponse::default(),
        };
        Ok(Response::new(wire::ListDomainsResponse { freshness: Some(freshness), ..response }))
    }

    async fn get_status(&self, request: Request<wire::GetStatusRequest>) -> Answer<wire::GetStatusResponse> {
        let (_, reader) = self.admit(request).await?;
        let mut status = self.gateway.ask(|core, now| core.status(now)).await?;
        if let Some(totals) = &mut status.totals {
            for (_, known) in self.sources.reports.snapshot().iter() {
                totals.unreported_pods += known.unreported_pods();
                totals.clusters_with_unreported_pods += i64::from(known.unreported_pods() > 0);
            }
        }
        Ok(reader.answer(wire::GetStatusResponse {
            freshness: Some(self.freshness()),
            shard_id: self.shard.to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            epoch: self.sources.epoch,
            started_unix_nanos: self.started.0,
            config_digest: self.config_digest.clone(),
            provider_address: self.provider.clone(),
            ..status
        }))
    }

    async fn get_history(
        &self,
        request: Request<wire::GetHistoryRequest>,
    ) -> Answer<wire::GetHistoryResponse> {
        let _reading = admit(&self.readers)?;
        // Samples are recorded under this permit, so the lock below is free.
        let _turn = self.scanner.acquire().await.map_err(|_| stopping())?;
        let response = self.history.lock().unwrap_or_else(PoisonError::into_inner).read(request.get_ref())?;
        Ok(Response::new(wire::GetHistoryResponse { freshness: Some(self.freshness()), ..response }))
    }
}
