//! One request's questions to the fleet, with a record of how fresh the answers were.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::http::StatusCode;
use bigfleet_inspect::failure;
use bigfleet_proto::v1alpha1::{GetStatusRequest, GetStatusResponse, ListShardStatusesRequest};
use futures::StreamExt as _;
use jiff::Timestamp;
use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::Serialize;
use tonic::Code;

use crate::app::App;
use crate::cache::Reading;
use crate::fleet::Shard;
use crate::problem::Problem;
use crate::query::{Query, ShardQuery};
use crate::scope::{Scope, ScopedQuery};
use crate::values::format_time;

/// Shards that one request asks at once.
const FAN_OUT: usize = 32;

/// From best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SourceState {
    Live,
    /// It does not answer now; its last answer is shown.
    Stale,
    /// The shard has not run its first cycle, and is left out.
    Rebuilding,
    /// It has not answered, and is left out.
    Missing,
}

/// A shard or the coordinator, and how current its part of an answer is.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Source {
    pub(crate) name: String,
    /// `shard` or `coordinator`.
    pub(crate) kind: &'static str,
    pub(crate) state: SourceState,
    /// When the oldest of its answers came.
    pub(crate) as_of: Option<String>,
    /// Whether `state` is anything but `live`.
    pub(crate) stale: bool,
    pub(crate) error: Option<String>,
    /// When the dashboard first saw the error.
    pub(crate) failing_since: Option<String>,
}

/// A shard with its status, which is `None` if it has never answered.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) id: String,
    pub(crate) shard: Arc<Shard>,
    pub(crate) status: Option<(Arc<GetStatusResponse>, Timestamp)>,
    /// For a limited reader: the one cluster that the shard is asked about.
    pub(crate) cluster: Option<String>,
}

/// Clones share the record.
#[derive(Debug, Clone)]
pub(crate) struct Ask {
    pub(crate) app: Arc<App>,
    /// `None` for a reader of the whole fleet.
    pub(crate) scope: Option<Arc<Scope>>,
    sources: Arc<Mutex<BTreeMap<(&'static str, String), Source>>>,
    /// The shards that lack an optional method.
    outdated: Arc<Mutex<BTreeSet<String>>>,
}

/// Answers with the shards that gave them.
pub(crate) type Answers<T> = Vec<(Member, Arc<T>)>;

impl Ask {
    pub(crate) fn new(app: Arc<App>, scope: Option<Arc<Scope>>) -> Self {
        Self { app, scope, sources: Arc::default(), outdated: Arc::default() }
    }

    /// A note for each shard that was left out because it is too old.
    pub(crate) fn outdated(&self) -> Vec<String> {
        let note = |id| format!("shard {id} is too old to report workloads and their cost; upgrade it");
        self.outdated.lock().iter().map(note).collect()
    }

    /// The parts that a list or a sum is made of: the shards, for a limited reader once for each cluster.
    pub(crate) fn parts(&self, members: &[Member]) -> Vec<Member> {
        let Some(scope) = &self.scope else { return members.to_vec() };
        let mut parts = Vec::new();
        for member in members {
            let ids = scope.0.iter().filter(|id| member.cluster.as_ref().is_none_or(|only| only == *id));
            parts.extend(ids.map(|id| Member { cluster: Some(id.clone()), ..member.clone() }));
        }
        parts
    }

    fn redacted<Q: ScopedQuery>(&self, query: &Q, mut answer: Arc<Q::Answer>) -> Arc<Q::Answer> {
        if let Some(scope) = &self.scope {
            query.redact(Arc::make_mut(&mut answer), scope);
        }
        answer
    }

    pub(crate) fn sources(&self) -> Vec<Source> {
        self.sources.lock().values().cloned().collect()
    }

    pub(crate) fn source(&self, kind: &'static str, name: &str) -> Option<Source> {
        self.sources.lock().get(&(kind, name.to_owned())).cloned()
    }

    fn record<T>(
        &self,
        kind: &'static str,
        name: &str,
        reading: &Reading<T>,
        is_computed: impl Fn(&T) -> bool,
    ) {
        let state = match (&reading.value, &reading.failure) {
            (None, _) => SourceState::Missing,
            (Some((answer, _)), None) if !is_computed(answer) => SourceState::Rebuilding,
            (Some((answer, _)), Some(_)) if !is_computed(answer) => SourceState::Missing,
            (_, Some(_)) => SourceState::Stale,
            (_, None) => SourceState::Live,
        };
        let mut source = Source {
            name: name.to_owned(),
            kind,
            state,
            as_of: reading.value.as_ref().map(|(_, at)| format_time(*at)),
            stale: state != SourceState::Live,
            error: reading.failure.as_ref().map(|(status, _)| match status.code() {
                Code::Unimplemented => "it is too old for this view; upgrade it".to_owned(),
                _ => failure::plain(status),
            }),
            failing_since: reading.failure.as_ref().map(|(_, since)| format_time(*since)),
        };
        let earlier = |one: Option<String>, other: Option<String>| one.into_iter().chain(other).min();
        let mut sources = self.sources.lock();
        if let Some(known) = sources.remove(&(kind, name.to_owned())) {
            let as_of = earlier(known.as_of.clone(), source.as_of.take());
            let failing_since = earlier(known.failing_since.clone(), source.failing_since.take());
            source = Source { as_of, failing_since, ..if known.state >= state { known } else { source } };
        }
        sources.insert((kind, name.to_owned()), source);
    }

    async fn statuses(&self, shards: Vec<Arc<Shard>>) -> Vec<Member> {
        let calls = Vec::from_iter(shards.into_iter().map(|shard| async {
            let reading = self.app.fleet.ask_shard(&shard, GetStatusRequest {}).await;
            if let Some((status, _)) = &reading.value {
                *shard.id.lock() = Some(status.shard_id.clone());
            }
            self.record("shard", &shard.name(), &reading, GetStatusRequest::is_computed);
            let status = reading.value.map(|(status, at)| (self.redacted(&GetStatusRequest {}, status), at));
            Member { id: shard.name(), shard, status, cluster: None }
        }));
        futures::stream::iter(calls).buffered(FAN_OUT).collect().await
    }

    /// Every shard by id, or the one with the id `only` unless that is empty.
    pub(crate) async fn shards(&self, only: &str) -> Result<Vec<Member>, Problem> {
        let fleet = &self.app.fleet;
        fleet.discover().await;
        let (mut given, mut registered) = fleet.known_shards();
        let is_wanted = |id: &str| only.is_empty() || id == only;
        given.retain(|shard| shard.id.lock().as_deref().is_none_or(is_wanted));
        let mut members = self.statuses(given).await;
        let ids = BTreeSet::from_iter(members.iter().map(|member| member.id.clone()));
        let addresses = BTreeSet::from_iter(members.iter().map(|member| member.shard.address.clone()));
        registered.retain(|shard| {
            is_wanted(&shard.name()) && !ids.contains(&shard.name()) && !addresses.contains(&shard.address)
        });
        members.extend(self.statuses(registered).await);
        members.retain(|member| is_wanted(&member.id));
        members.sort_by(|a, b| a.id.cmp(&b.id));
        members.dedup_by(|a, b| a.id == b.id);
        if members.is_empty() {
            // Only the coordinator can say that there is no such shard.
            if fleet.coordinator.is_some()
                && self.coordinator(ListShardStatusesRequest::default()).await?.is_none()
            {
                return Ok(members);
            }
            if !only.is_empty() {
                return Err(Problem::not_found(format!("there is no shard {only:?}")));
            }
        }
        Ok(members)
    }

    /// Asks one of the [`parts`](Self::parts). `None` if the shard has no usable answer; the record then says why.
    ///
    /// # Errors
    /// The shard refuses the request, or does not have what it names.
    pub(crate) async fn shard<Q: ScopedQuery>(
        &self,
        part: &Member,
        mut query: Q,
    ) -> Result<Option<Arc<Q::Answer>>, Refusal> {
        if self.scope.is_none() {
            return self.read(part, query).await;
        }
        let (Some(own), Some(asked)) = (&part.cluster, query.cluster()) else { return Ok(None) };
        let is_named = !asked.is_empty();
        if is_named && asked != own {
            return Err(Refusal::NotFound(format!(
                "cluster {asked} is not among the clusters that you may see, or is unknown"
            )));
        }
        asked.clone_from(own);
        match self.read(part, query.clone()).await {
            // The reader's cluster is at another shard, or has not connected yet.
            Err(Refusal::NotFound(_)) if !is_named => Ok(Some(Arc::default())),
            result => Ok(result?.map(|answer| self.redacted(&query, answer))),
        }
    }

    async fn read<Q: ShardQuery>(
        &self,
        member: &Member,
        query: Q,
    ) -> Result<Option<Arc<Q::Answer>>, Refusal> {
        let reading = self.app.fleet.ask_shard(&member.shard, query).await;
        match &reading.failure {
            Some((status, _)) if status.code() == Code::NotFound => {
                return Err(Refusal::NotFound(status.message().into()));
            }
            Some((status, _)) if status.code() == Code::InvalidArgument => {
                return Err(Refusal::Invalid(status.message().into()));
            }
            Some((status, _)) if status.code() == Code::Unimplemented && Q::IS_OPTIONAL => {
                self.outdated.lock().insert(member.id.clone());
                return Ok(None);
            }
            _ => self.record("shard", &member.id, &reading, Q::is_computed),
        }
        Ok(reading.value.map(|(answer, _)| answer).filter(|answer| Q::is_computed(answer)))
    }

    /// The usable answers of `members` to one query.
    pub(crate) async fn each<Q: ScopedQuery>(
        &self,
        members: &[Member],
        query: Q,
    ) -> Result<Answers<Q::Answer>, Problem> {
        let members = self.parts(members);
        let calls = members.iter().map(|member| self.shard(member, query.clone()));
        let answers = gather(calls.collect()).await?;
        Ok(members
            .iter()
            .cloned()
            .zip(answers)
            .filter_map(|(member, answer)| Some((member, answer?)))
            .collect())
    }

    /// `None` if the coordinator has not answered; the record then says why.
    ///
    /// # Errors
    /// There is no coordinator.
    pub(crate) async fn coordinator<Q: Query>(&self, query: Q) -> Result<Option<Arc<Q::Answer>>, Problem> {
        let hint = "start the dashboard with --coordinator-addr";
        let reading = self.app.fleet.ask_coordinator(query).await;
        let reading = reading.ok_or_else(|| {
            Problem::new(StatusCode::SERVICE_UNAVAILABLE, "no coordinator is configured", hint)
        })?;
        self.record("coordinator", "coordinator", &reading, |_| true);
        Ok(reading.value.map(|(answer, _)| answer))
    }

    /// An error that names a source which is not live, if there is one.
    pub(crate) fn require_live(&self) -> Result<(), Problem> {
        if let Some(note) = self.outdated().pop() {
            return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, note, ""));
        }
        let Some(source) = self.sources().into_iter().find(|source| source.stale) else { return Ok(()) };
        let why = source.error.as_deref().unwrap_or("it has not read the provider's machines yet");
        Err(Problem::upstream(format!("{} {} has no current answer: {why}", source.kind, source.name)))
    }

    /// The error for something that no shard has. A shard that did not answer may have it.
    pub(crate) fn absent(&self, message: String) -> Problem {
        self.require_live().err().unwrap_or_else(|| Problem::not_found(message))
    }
}

/// Why a shard did not take a request.
#[derive(Debug)]
pub(crate) enum Refusal {
    NotFound(String),
    Invalid(String),
}

/// Runs one call for each shard. What one shard does not have is an error only if no shard has it.
pub(crate) async fn gather<T>(
    calls: Vec<impl Future<Output = Result<Option<T>, Refusal>>>,
) -> Result<Vec<Option<T>>, Problem> {
    let results: Vec<_> = futures::stream::iter(calls).buffered(FAN_OUT).collect().await;
    let nobody_has_it = results.iter().all(Result::is_err);
    let answer = |result| match result {
        Ok(answer) => Ok(answer),
        Err(Refusal::Invalid(message)) => Err(Problem::bad_request(message)),
        Err(Refusal::NotFound(message)) if nobody_has_it => {
            Err(Problem::not_found(message.replace("this shard", "any shard")))
        }
        Err(Refusal::NotFound(_)) => Ok(None),
    };
    results.into_iter().map(answer).collect()
}

/// The sum over the shards that answered; `None` if none did.
pub(crate) fn sum<T, N: std::iter::Sum>(answers: &Answers<T>, of: impl Fn(&T) -> N) -> Option<N> {
    (!answers.is_empty()).then(|| answers.iter().map(|(_, answer)| of(answer)).sum())
}
