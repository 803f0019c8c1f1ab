//! Calls to a shard's `ShardInspect` and `WorkloadInspect` services.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use bigfleet_net::{channel, limits};
use bigfleet_proto::v1alpha1::shard_inspect_client::ShardInspectClient;
use bigfleet_proto::v1alpha1::workload_inspect_client::WorkloadInspectClient;
use bigfleet_proto::v1alpha1::{Freshness, ListSessionsRequest, SessionRow};
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::call_error::{plain, timed_out};
use super::{Context, names};
use crate::outcome::Failure;

/// The page size; it is the shard's maximum.
const PAGE_ROWS: u32 = 5000;
/// The delay before retrying a call to a busy shard.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

pub(super) const NOT_COMPUTED: &str = "not computed yet: the shard has not had the list of machines from its provider; see `bigfleet ctl doctor`";
pub(super) const NO_NAMES: &str =
    "the shard does not know pods, workloads or nodes by name; check the address, or upgrade the shard";

/// The `cluster_ids` for a `--cluster` that may be empty.
pub(super) fn clusters(cluster: &str) -> Vec<String> {
    Vec::from_iter((!cluster.is_empty()).then(|| cluster.to_owned()))
}

/// The `page_size` for `wanted` more rows.
pub(super) fn page_size(wanted: usize) -> i32 {
    u32::try_from(wanted).unwrap_or(u32::MAX).min(PAGE_ROWS).cast_signed()
}

/// The value of `--limit`, or no limit if it is not given.
pub(super) fn limit(matches: &clap::ArgMatches) -> usize {
    matches.get_one::<u32>("limit").map_or(usize::MAX, |limit| *limit as usize)
}

/// Returns the shard's current time, in Unix nanoseconds.
///
/// # Errors
/// The shard has not run a cycle yet.
pub(super) fn computed(freshness: Option<Freshness>) -> Result<i64, Failure> {
    let freshness = freshness.filter(|freshness| freshness.computed).ok_or_else(|| anyhow!(NOT_COMPUTED))?;
    Ok(freshness.now_unix_nanos)
}

pub(super) struct Shard<'a> {
    context: &'a Context,
    /// The shard as errors name it.
    label: String,
    client: ShardInspectClient<Channel>,
    workloads: WorkloadInspectClient<Channel>,
}

impl<'a> Shard<'a> {
    /// Creates a client that connects on its first call.
    pub(super) fn new(context: &'a Context) -> anyhow::Result<Self> {
        Self::at(context, &context.shard, context.shard_label.clone()).context("--shard")
    }

    /// As [`Self::new`], for another shard than that of `--shard`.
    pub(super) fn at(context: &'a Context, address: &str, label: String) -> anyhow::Result<Self> {
        let channel = channel::connect_lazy(address, &context.to_shard().options)?;
        Ok(Self {
            context,
            label,
            client: ShardInspectClient::new(channel.clone()).max_decoding_message_size(limits::CALL_BYTES),
            workloads: WorkloadInspectClient::new(channel).max_decoding_message_size(limits::CALL_BYTES),
        })
    }

    /// Makes one call within `--timeout`, and retries it while the shard has too many readers.
    pub(super) async fn call<T>(
        &self,
        call: impl AsyncFn(&mut ShardInspectClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, Status> {
        self.retry(&self.client, call).await
    }

    /// As [`Self::call`], for `WorkloadInspect`. An older shard answers UNIMPLEMENTED.
    pub(super) async fn call_workloads<T>(
        &self,
        call: impl AsyncFn(&mut WorkloadInspectClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, Status> {
        self.retry(&self.workloads, call).await
    }

    async fn retry<C: Clone, T>(
        &self,
        client: &C,
        call: impl AsyncFn(&mut C) -> Result<Response<T>, Status>,
    ) -> Result<T, Status> {
        let mut last = Status::deadline_exceeded(timed_out(self.context.timeout));
        let attempts = async {
            loop {
                match call(&mut client.clone()).await {
                    Err(busy) if busy.code() == Code::ResourceExhausted => last = busy,
                    answer => return answer.map(Response::into_inner),
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        };
        let answer = tokio::time::timeout(self.context.timeout, Box::pin(attempts)).await;
        answer.unwrap_or(Err(last))
    }

    /// As [`Self::call`], with an error for the user. `what` and `cluster` describe the request in that
    /// error.
    pub(super) async fn ask<T>(
        &self,
        what: &str,
        cluster: &str,
        call: impl AsyncFn(&mut ShardInspectClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, Failure> {
        match self.call(call).await {
            Ok(answer) => Ok(answer),
            Err(status) => Err(self.failure(what, cluster, status).await),
        }
    }

    /// Builds the user's error for a failed call. For an unknown cluster, it suggests the most similar names.
    pub(super) async fn failure(&self, what: &str, cluster: &str, status: Status) -> Failure {
        if status.code() == Code::NotFound
            && !cluster.is_empty()
            && let Ok(known) = self.sessions().await
            && !known.iter().any(|known| known.cluster_id == cluster)
        {
            let problem = format!("has no session, demand or machine in shard {}", self.label);
            return names::unknown_cluster(
                cluster,
                &problem,
                known.iter().map(|known| known.cluster_id.as_str()),
            );
        }
        self.error(what, status).into()
    }

    pub(super) fn error(&self, what: &str, status: Status) -> anyhow::Error {
        let cause = match status.code() {
            Code::Unimplemented => {
                anyhow!("it has no inspection service; check the address, or upgrade the shard")
            }
            _ => plain(status),
        };
        self.asking(what, cause)
    }

    /// The error for a shard without `WorkloadInspect`.
    pub(super) fn lacks_names(&self, what: &str) -> Failure {
        self.asking(what, anyhow!(NO_NAMES)).into()
    }

    fn asking(&self, what: &str, cause: anyhow::Error) -> anyhow::Error {
        cause.context(format!("asking shard {} for {what}", self.label))
    }

    /// A row for each of the shard's clusters.
    pub(super) async fn sessions(&self) -> Result<Vec<SessionRow>, Status> {
        let mut request = ListSessionsRequest { page_size: page_size(usize::MAX), ..Default::default() };
        let mut rows = Vec::new();
        loop {
            let page = self.call(async |client| client.list_sessions(request.clone()).await).await?;
            rows.extend(page.sessions);
            request.page_token = page.next_page_token;
            if request.page_token.is_empty() {
                return Ok(rows);
            }
        }
    }
}
