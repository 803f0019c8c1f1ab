//! Read-only services. This file implements `ShardRead.InspectNeeds`, which streams every Need of the last
//! cycle. The submodules implement `ShardInspect` and `WorkloadInspect`, which filter and page.
//!
//! Needs, workloads and the cost history are read outside the decision thread. Everything else is queried on
//! that thread, in bounded slices.

mod actions;
mod cost;
mod cost_history;
mod domains;
mod export;
mod facets;
mod filter;
mod gateway;
mod history;
mod machines;
mod needs;
pub(crate) mod page;
mod service;
mod workloads;

use std::cmp::Reverse;
use std::pin::Pin;
use std::sync::Arc;

use bigfleet_engine::{GangVerdict, Verdict};
use bigfleet_proto::v1alpha1::inspect_needs_response::Frame;
use bigfleet_proto::v1alpha1::shard_read_server::{ShardRead, ShardReadServer};
use bigfleet_proto::v1alpha1::{
    DomainCoverage, InspectNeedsHeader, InspectNeedsRequest, InspectNeedsResponse, MatchingSupply, NeedView,
    PreemptionSummary, UnmetReason,
};
use bigfleet_proto::validate::saturating_count;
use bigfleet_proto::validate::shardread::Inspect;
use bigfleet_types::{ClusterId, NeedKey};
use futures::Stream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tonic::{Request, Response, Status};

use crate::io::{Note, PlacementView, Published};

pub(crate) use service::{InspectService, Sources};

/// The most concurrent calls.
const READERS: usize = 8;

/// The service. Clones share everything.
#[derive(Debug, Clone)]
pub struct ReadService {
    published: watch::Receiver<Arc<Published>>,
    placement: watch::Receiver<Arc<PlacementView>>,
    readers: Arc<Semaphore>,
}

impl ReadService {
    /// A service that shows the newest of `published`.
    #[must_use]
    pub fn new(published: watch::Receiver<Arc<Published>>) -> Self {
        let (_, placement) = watch::channel(Arc::default());
        Self { published, placement, readers: Arc::new(Semaphore::new(READERS)) }
    }

    /// Also shows the units, pending pods and deliveries of the newest of `placement`.
    #[must_use]
    pub fn with_placement(self, placement: watch::Receiver<Arc<PlacementView>>) -> Self {
        Self { placement, ..self }
    }

    /// The gRPC service.
    #[must_use]
    pub fn into_server(self) -> ShardReadServer<Self> {
        ShardReadServer::new(self)
            .max_decoding_message_size(bigfleet_net::limits::CALL_BYTES)
            .max_encoding_message_size(bigfleet_net::limits::CALL_BYTES)
    }
}

#[tonic::async_trait]
impl ShardRead for ReadService {
    type InspectNeedsStream =
        Pin<Box<dyn Stream<Item = Result<InspectNeedsResponse, Status>> + Send + 'static>>;

    async fn inspect_needs(
        &self,
        request: Request<InspectNeedsRequest>,
    ) -> Result<Response<Self::InspectNeedsStream>, Status> {
        let Inspect { cluster, limit } = Inspect::try_from(request.get_ref())
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let permit = self.readers.clone().try_acquire_owned().map_err(|_| {
            Status::resource_exhausted(format!(
                "the limit of {READERS} concurrent readers is reached; try again later"
            ))
        })?;
        let published = self.published.borrow().clone();
        let placement = self.placement.borrow().clone();
        let sorted = {
            let published = published.clone();
            tokio::task::spawn_blocking(move || order(&published, cluster.as_ref()))
        };
        let rows =
            sorted.await.map_err(|error| Status::internal(format!("cannot sort the Needs: {error}")))?;
        Ok(Response::new(Box::pin(frames(published, placement, rows, limit, permit))))
    }
}

/// The position of a row: the index of its verdict and, for a folded Need, the index of the gang.
type Place = (usize, Option<usize>);

/// Orders the cluster's rows, one for each gang of a folded Need: by descending priority, then arrival,
/// cluster and key.
fn order(published: &Published, cluster: Option<&ClusterId>) -> Vec<Place> {
    let verdicts = &published.decisions.verdicts;
    let wanted = (0..verdicts.len()).filter(|&i| cluster.is_none_or(|c| verdicts[i].key.cluster == *c));
    let mut rows: Vec<Place> = Vec::new();
    for i in wanted {
        match verdicts[i].gangs.len() {
            0 => rows.push((i, None)),
            gangs => rows.extend((0..gangs).map(|gang| (i, Some(gang)))),
        }
    }
    rows.sort_by_cached_key(|&(i, gang)| {
        let verdict = &verdicts[i];
        let (arrival, key) = match gang.and_then(|gang| verdict.gangs.get(gang)) {
            Some(gang) => (gang.arrival, gang.key),
            None => (verdict.arrival, verdict.key.clone()),
        };
        (Reverse(verdict.need.profile.priority()), arrival, key)
    });
    rows
}

fn frames(
    published: Arc<Published>,
    placement: Arc<PlacementView>,
    rows: Vec<Place>,
    limit: Option<usize>,
    permit: OwnedSemaphorePermit,
) -> impl Stream<Item = Result<InspectNeedsResponse, Status>> {
    let header = InspectNeedsHeader {
        cycle: i64::try_from(published.cycle).unwrap_or(i64::MAX),
        computed_at_unix_nanos: published.computed_at.0,
        total_needs: saturating_count(rows.len()),
    };
    let needs = rows.into_iter().take(limit.unwrap_or(usize::MAX)).map(move |(i, gang)| {
        // The permit is held until the last frame is sent.
        let _reading = &permit;
        let verdict = &published.decisions.verdicts[i];
        let gang = gang.and_then(|gang| verdict.gangs.get(gang));
        Frame::Need(need_view(&published, &placement, verdict, gang.as_ref()))
    });
    let frames = std::iter::once(Frame::Header(header)).chain(needs);
    futures::stream::iter(frames.map(|frame| Ok(InspectNeedsResponse { frame: Some(frame) })))
}

/// The row of a verdict, or of one of its gangs.
fn need_view(
    published: &Published,
    placement: &PlacementView,
    verdict: &Verdict,
    gang: Option<&GangVerdict>,
) -> NeedView {
    let age = published.unmet_age.get(&verdict.key).copied().unwrap_or(0);
    let mut row = view(verdict, age, published.notes.get(&verdict.key));
    let undelivered = placement.undelivered.get(&verdict.key).copied().unwrap_or(0);
    row.delivered_machine_count = Some(saturating_count(verdict.claimed.saturating_sub(undelivered)));
    match gang {
        None => with_units(row, &verdict.key, placement),
        Some(gang) => with_units(gang_view(row, gang), &gang.key, placement),
    }
}

/// Converts a verdict to its row.
fn view(verdict: &Verdict, unmet_age: u32, note: Option<&Note>) -> NeedView {
    let missing = note.and_then(|note| note.missing.as_ref());
    let satisfied = verdict.satisfied && missing.is_none();
    let residual = missing.unwrap_or(&verdict.residual);
    let same = verdict.same.as_ref();
    let candidates = same.into_iter().flat_map(|same| &same.candidates);
    NeedView {
        need: Some(verdict.need.as_ref().into()),
        cluster_id: verdict.key.cluster.to_string(),
        arrival_unix_nanos: verdict.arrival.0,
        profile_fingerprint: verdict.key.fingerprint.to_string(),
        satisfied,
        residual_deficit: (!satisfied).then(|| residual.into()),
        claimed_machine_count: saturating_count(verdict.claimed),
        bootstrap_count: saturating_count(verdict.bootstraps),
        provision_count: saturating_count(verdict.provisions),
        same_domain: same.and_then(|same| same.domain.as_deref()).unwrap_or_default().to_owned(),
        same_satisfiable: same.is_some_and(|same| same.satisfiable),
        acquisition_parked: false,
        parked_age_cycles: 0,
        age_cycles_unmet: saturating_count(unmet_age),
        unmet_reason: UnmetReason::try_from(verdict.reason as i32).unwrap_or_default().into(),
        matching_supply: verdict.supply.map(|supply| MatchingSupply {
            idle: supply.idle.into(),
            configured: supply.configured.into(),
            speculative: supply.speculative.into(),
            capped: supply.capped,
        }),
        preemption: verdict.preemption.as_ref().map(|preemption| PreemptionSummary {
            victims_found: saturating_count(preemption.victims),
            capacity_freed: Some((&preemption.freed).into()),
        }),
        same_candidates: candidates.map(coverage).collect(),
        note: note.map(|note| note.cause.to_string()).unwrap_or_default(),
        ..NeedView::default()
    }
}

/// Adds the row's units, pending pods and what was decided for them.
fn with_units(mut row: NeedView, key: &NeedKey, placement: &PlacementView) -> NeedView {
    if let Some(verdict) = placement.verdicts.get(key) {
        row.unit_verdicts.clone_from(&verdict.units);
        row.note.clone_from(&verdict.note);
        row.note_kind = verdict.note_kind;
    }
    let (Some(extension), Some(need)) = (placement.pending.get(key), &mut row.need) else { return row };
    extension.write_to(need);
    if extension.is_replacement() {
        // Its pods run whether or not a cheaper machine is found.
        let unmet_reason = UnmetReason::Unspecified.into();
        return NeedView {
            satisfied: true,
            residual_deficit: None,
            age_cycles_unmet: 0,
            unmet_reason,
            ..row
        };
    }
    row.satisfied &= extension.blocked_pods == 0 && row.unit_verdicts.iter().all(|unit| unit.unserved == 0);
    row
}

/// The row of one gang of a folded Need. The fold's machines serve all its gangs, so counts and supply are
/// those of the fold; the deficit is the gang's own.
fn gang_view(fold: NeedView, gang: &GangVerdict) -> NeedView {
    let satisfied = gang.satisfied;
    NeedView {
        need: Some(gang.need.as_ref().into()),
        arrival_unix_nanos: gang.arrival.0,
        profile_fingerprint: gang.key.fingerprint.to_string(),
        satisfied,
        residual_deficit: (!satisfied).then(|| (&gang.need.aggregate).into()),
        age_cycles_unmet: if satisfied { 0 } else { fold.age_cycles_unmet },
        unmet_reason: if satisfied { UnmetReason::Unspecified.into() } else { fold.unmet_reason },
        matching_supply: fold.matching_supply.filter(|_| !satisfied),
        ..fold
    }
}

fn coverage(candidate: &bigfleet_engine::Candidate) -> DomainCoverage {
    DomainCoverage {
        domain: candidate.domain.to_string(),
        coverage_per_mille: candidate.per_mille.into(),
        satisfiable: candidate.satisfiable,
    }
}
