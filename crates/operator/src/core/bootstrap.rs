//! Answers the shard's bootstrap requests.
//!
//! A blob admits a machine to the cluster, so requests are rate-limited. A request above the limit waits up to two
//! seconds and is then refused.

use std::collections::VecDeque;
use std::num::NonZeroU32;
use std::time::Duration;

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_proto::v1alpha1::{
    BootstrapBlobResponse, BootstrapRequest, NodeSelectorRequirement, OperatorMessage, Taint,
};
use bigfleet_proto::validate::session::MAX_BLOB_BYTES;

use bigfleet_types::{MachineId, TokenBucket, UnixNanos};

use super::Core;
use super::counters::bump;
use crate::io::{Output, Rendered};
use crate::placement::{STEERING_TAINT, Steer};

/// The key of the requirement that lists acceptable kubelet versions.
pub const KUBELET_VERSION: &str = "bigfleet.lucy.sh/kubelet-version";
/// With this line, bootstrap data says that it stops the host's containers and starts a new kubelet.
const NEW_NODE: &[u8] = b"# bigfleet: registers a new Node";
/// The user-data limit of several clouds, in bytes.
const COMMON_LIMIT: usize = 16 << 10;
/// A kubelet may be this many minor versions behind its API server.
const SKEW: u32 = 3;

/// How long a rate-limited request may wait before it is refused, and how long one then waits for its pods'
/// tolerations before it is answered without steering.
const MAX_QUEUE_WAIT: Duration = Duration::from_secs(2);
/// How long it waits for tolerations while a busy API server keeps accepting some. Half of a shard's default timeout.
const MAX_STEERING_WAIT: Duration = Duration::from_secs(15);

/// The rate limit for bootstrap requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit {
    /// Requests per second.
    pub rate: NonZeroU32,
    /// The number of requests that can be answered at once after an idle period.
    pub burst: NonZeroU32,
}

impl Default for Limit {
    /// 50 per second, with a burst of 500.
    fn default() -> Self {
        let number = |n| NonZeroU32::new(n).unwrap_or(NonZeroU32::MIN);
        Self { rate: number(50), burst: number(500) }
    }
}

/// A token bucket with a queue of delayed requests.
#[derive(Debug)]
pub(super) struct RateLimiter {
    bucket: TokenBucket,
    /// Delayed requests, ordered by the time at which they may be answered.
    waiting: VecDeque<(UnixNanos, BootstrapRequest)>,
    /// The requests that wait for tolerations, and since when. The oldest first.
    steered: Vec<(UnixNanos, BootstrapRequest)>,
    /// When they were last looked at.
    checked: UnixNanos,
}

impl RateLimiter {
    pub(super) fn new(limit: Limit) -> Self {
        let bucket = TokenBucket::new(Duration::from_secs(1) / limit.rate.get(), limit.burst.get());
        Self { bucket, waiting: VecDeque::new(), steered: Vec::new(), checked: UnixNanos::default() }
    }

    /// Reserves a token and returns when it is available, or `None` if the wait would be too long.
    fn take(&mut self, now: UnixNanos) -> Option<UnixNanos> {
        let wait = Some(self.bucket.wait(now, 0)).filter(|wait| *wait <= MAX_QUEUE_WAIT)?;
        self.bucket.take(now);
        Some(now.after(wait))
    }

    /// Drops the queued requests when the session ends. Their tokens are not refunded.
    pub(super) fn disconnected(&mut self) {
        self.waiting.clear();
        self.steered.clear();
    }

    /// When the next queued request is due.
    pub(super) fn next_wake(&self) -> Option<UnixNanos> {
        let next_check = |(since, _): &(UnixNanos, _)| {
            let first = since.after(MAX_QUEUE_WAIT);
            if self.checked < first {
                first
            } else {
                self.checked.after(MAX_QUEUE_WAIT).min(since.after(MAX_STEERING_WAIT))
            }
        };
        let steered = self.steered.iter().map(next_check).min();
        self.waiting.front().map(|(turn, _)| *turn).into_iter().chain(steered).min()
    }
}

impl Core {
    pub(super) fn on_bootstrap_request(&mut self, now: UnixNanos, request: BootstrapRequest) {
        let limit = self.config.bootstrap_limit;
        match self.turns.take(now) {
            Some(turn) if turn <= now => self.steer_bootstrap(now, now, request),
            Some(turn) => self.turns.waiting.push_back((turn, request)),
            None => {
                let error = format!(
                    "too many bootstrap requests: the limit is {} per second with a burst of {}; retry later",
                    limit.rate, limit.burst
                );
                self.refuse_bootstrap(&request, "rate_limited", error);
            }
        }
    }

    /// Answers the queued requests that are due.
    pub(super) fn poll_bootstraps(&mut self, now: UnixNanos) {
        self.turns.checked = now;
        for (since, request) in std::mem::take(&mut self.turns.steered) {
            self.steer_bootstrap(now, since, request);
        }
        while let Some((_, request)) = self.turns.waiting.pop_front_if(|(turn, _)| *turn <= now) {
            self.steer_bootstrap(now, now, request);
        }
    }

    /// Answers a request that has had its turn `since` then, unless it still waits for tolerations.
    fn steer_bootstrap(&mut self, now: UnixNanos, since: UnixNanos, request: BootstrapRequest) {
        let mut steer = Steer::No;
        // The pools may not be listed yet, and the node must not start without their taints.
        let completed = self.placement.as_ref().map(|placement| placement.model.complete_bootstrap(&request));
        let completed = match completed.transpose() {
            Ok(completed) => completed,
            Err(_) if now.since(since) < MAX_QUEUE_WAIT => return self.turns.steered.push((since, request)),
            Err(error) => return self.refuse_bootstrap(&request, "no_pool", error),
        };
        if let Some(id) =
            MachineId::parse(&request.machine_id).ok().filter(|_| self.active_placement().is_some())
        {
            self.with_placement(|placement| steer = placement.steer(&id, since));
        }
        let is_writing =
            self.placement.as_ref().is_some_and(|placement| placement.model.is_writing_tolerations(now));
        if steer == Steer::NotYet
            && now.since(since) < if is_writing { MAX_STEERING_WAIT } else { MAX_QUEUE_WAIT }
        {
            return self.turns.steered.push((since, request));
        }
        let mut request = completed.unwrap_or(request);
        if let Steer::Yes(value) = steer {
            request.taints.push(Taint {
                key: STEERING_TAINT.to_owned(),
                value,
                effect: "NoSchedule".to_owned(),
            });
        }
        self.answer_bootstrap(now, &request);
    }

    fn refuse_bootstrap(&mut self, request: &BootstrapRequest, label: &'static str, error: String) {
        bump(&mut self.counters.bootstrap, label);
        tracing::warn!(
            request = request.request_id,
            machine = request.machine_id,
            error,
            "cannot produce bootstrap data, so the machine cannot join"
        );
        let request_id = request.request_id.clone();
        self.send_bootstrap(BootstrapBlobResponse { request_id, error, ..Default::default() });
    }

    fn send_bootstrap(&mut self, response: BootstrapBlobResponse) {
        let payload = Some(Payload::BootstrapResponse(response));
        self.outputs.push(Output::Send(Box::new(OperatorMessage { payload })));
    }

    fn answer_bootstrap(&mut self, now: UnixNanos, request: &BootstrapRequest) {
        match self.render_checked(request) {
            Ok(Rendered { user_data, ttl }) => {
                bump(&mut self.counters.bootstrap, "rendered");
                let resets = user_data.split(|byte| *byte == b'\n').any(|line| line.trim_ascii() == NEW_NODE);
                if let Some(id) = MachineId::parse(&request.machine_id).ok().filter(|_| resets) {
                    self.expect_new_node(now, id);
                }
                self.send_bootstrap(BootstrapBlobResponse {
                    request_id: request.request_id.clone(),
                    user_data,
                    ttl_seconds: i64::try_from(ttl.as_secs()).unwrap_or(i64::MAX).max(1),
                    error: String::new(),
                });
            }
            Err((label, error)) => self.refuse_bootstrap(request, label, error),
        }
    }

    fn render_checked(&self, request: &BootstrapRequest) -> Result<Rendered, (&'static str, String)> {
        if !request.cluster_id.is_empty() && request.cluster_id != self.config.cluster.as_str() {
            return Err(("foreign_cluster", "cluster id mismatch".to_owned()));
        }
        kubelet_version(&request.requirements, self.server_version.as_deref())
            .map_err(|error| ("kubelet_skew", error))?;
        let rendered = self.render.render(request).map_err(|e| ("render_error", format!("render: {e}")))?;
        let bytes = rendered.user_data.len();
        if bytes == 0 {
            return Err(("bad_size", "the bootstrap data is empty".to_owned()));
        }
        if bytes > MAX_BLOB_BYTES {
            let error = format!("the bootstrap data has {bytes} bytes; the limit is {MAX_BLOB_BYTES}");
            return Err(("bad_size", error));
        }
        if rendered.ttl.as_secs() == 0 {
            return Err(("expired", "the bootstrap data would expire within a second".to_owned()));
        }
        if bytes > COMMON_LIMIT {
            tracing::warn!(
                bytes,
                "the bootstrap data exceeds {COMMON_LIMIT} bytes, the user-data limit of some clouds"
            );
        }
        Ok(rendered)
    }
}

/// The newest kubelet version that the requirements list and that API server version `server` supports.
/// `None` if the requirements do not constrain the version.
///
/// # Errors
/// Fails if no listed version is supported or the server's version is unknown.
pub fn kubelet_version(
    requirements: &[NodeSelectorRequirement],
    server: Option<&str>,
) -> Result<Option<String>, String> {
    let asks = |r: &&NodeSelectorRequirement| r.key == KUBELET_VERSION && r.operator() == Operator::In;
    let Some(wanted) = requirements.iter().find(asks) else {
        return Ok(None);
    };
    let newest = |versions: &mut dyn Iterator<Item = &String>| {
        versions.max_by_key(|version| parse(version)).cloned().unwrap_or_default()
    };
    let listed = newest(&mut wanted.values.iter());
    let Some((server, (major, minor, _))) = server.and_then(|text| Some((text, parse(text)?))) else {
        return Err(format!(
            "kubelet version {listed} cannot be checked: the version of the API server is not known"
        ));
    };
    let oldest = minor.saturating_sub(SKEW);
    let supported = |version: &&String| {
        parse(version)
            .is_some_and(|(its_major, its, _)| its_major == major && (oldest..=minor).contains(&its))
    };
    let best = newest(&mut wanted.values.iter().filter(supported));
    if best.is_empty() {
        return Err(format!(
            "kubelet version {listed} outside supported skew [v{major}.{oldest}, v{major}.{minor}] of API server {server}"
        ));
    }
    Ok(Some(best))
}

/// Parses `v1.29.4`, `1.29` or `v1.29.4-gke.7` into major, minor and patch.
fn parse(version: &str) -> Option<(u32, u32, u32)> {
    let mut parts = version.trim_prefix('v').splitn(3, '.');
    let number = |text: &str| {
        let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
        text[..digits].parse::<u32>().ok()
    };
    let (major, minor) = (number(parts.next()?)?, number(parts.next()?)?);
    Some((major, minor, parts.next().and_then(number).unwrap_or(0)))
}
