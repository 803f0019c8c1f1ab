//! The operator's session with its shard: connects, sends Hello, exchanges frames and reconnects.
//!
//! * [`start`]: spawns the task that maintains the session, and returns a [`Handle`] and its [`Event`]s.
//! * [`Handle`]: queues a roll-up (only the newest is kept) or another frame, without blocking.
//!
//! Sessions are numbered from 1. Queued frames belong to one session and are dropped when it ends.

mod addresses;
mod connection;
pub mod delay;
mod queues;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bigfleet_net::{channel, limits};
use bigfleet_proto::v1alpha1::{ClusterCapacityNeeds, Hello, OperatorMessage, operator_message::Payload};
use bigfleet_types::ClusterId;
use prost::Message as _;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::io::Input;
use addresses::Addresses;
use delay::{Delays, End};
use queues::Queues;

/// The protocol version of Hello.
pub const PROTOCOL_VERSION: &str = "v1alpha1";
/// The capacity of the event channel. When it is full, the session stops reading from the shard.
const EVENTS: usize = 1024;

/// The configuration of a session.
#[derive(Debug, Clone)]
pub struct Options {
    /// The cluster ID sent in Hello.
    pub cluster_id: ClusterId,
    /// The shard as `host:port`, or a comma-separated list of the addresses of a shard and its standby.
    pub shard_addr: String,
    /// Connect time-out and keep-alive. The connect time-out also bounds the wait for the shard's first answer.
    pub channel: channel::Options,
    /// The initial reconnect delay.
    pub initial_backoff: Duration,
    /// The maximum reconnect delay after an ordinary connection loss.
    pub max_backoff: Duration,
    /// The maximum encoded size of a roll-up, in bytes.
    pub max_rollup_bytes: usize,
}

impl Options {
    /// Checks the shard's addresses without connecting. Must run on a tokio runtime.
    ///
    /// # Errors
    /// Fails if an address is invalid.
    pub fn validate(&self) -> Result<(), channel::Error> {
        Addresses::parse(&self.shard_addr, &self.channel).map(drop)
    }

    /// The defaults of the operator's flags.
    #[must_use]
    pub fn new(cluster_id: ClusterId, shard_addr: impl Into<String>) -> Self {
        Self {
            cluster_id,
            shard_addr: shard_addr.into(),
            // A dead host closes no connection. The operator must notice it about when a standby takes over.
            channel: channel::Options {
                keep_alive_interval: Duration::from_secs(10),
                keep_alive_timeout: Duration::from_secs(10),
                ..channel::Options::default()
            },
            initial_backoff: Duration::from_millis(500),
            max_backoff: Duration::from_secs(30),
            max_rollup_bytes: limits::ROLLUP_BYTES,
        }
    }
}

/// An input for the core, with the session that it belongs to.
#[derive(Debug)]
pub struct Event {
    /// The session, from 1.
    pub session: u64,
    /// One of `Connected`, `Disconnected`, `Frame` or `RollupWritten`.
    pub input: Input,
}

/// Why a frame was not queued.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueueError {
    /// The session is over.
    #[error("session {0} with the shard has ended; the message was not queued")]
    Over(u64),
    /// The outbox is full because the shard is not reading.
    #[error("the send queue to the shard is full ({0} messages); dropped a message")]
    Full(usize),
    /// The roll-up is too large. The shard would reject it and end the session on every attempt.
    #[error("the roll-up has {bytes} bytes and the limit is {limit}; the shard keeps the previous demand")]
    TooLarge {
        /// Its encoded size.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// The roll-up has more rows than a shard accepts.
    #[error("the roll-up has {needs} Needs and the limit is {limit}; the shard keeps the previous demand")]
    TooMany {
        /// The number of rows.
        needs: usize,
        /// The limit.
        limit: usize,
    },
}

#[derive(Debug, Default)]
struct Counters {
    connected: AtomicBool,
    /// When the session came up.
    since: Mutex<Option<Instant>>,
    /// Why the last session ended, until the core takes it.
    error: Mutex<Option<String>>,
    reconnects: AtomicU64,
    /// Reconnects by reason, in the order of [`End::REASONS`].
    reconnects_by: [AtomicU64; End::REASONS.len()],
    outbox_dropped: AtomicU64,
    rollups_sent: AtomicU64,
    rollups_refused: AtomicU64,
    rollup_bytes: AtomicU64,
    delay_nanos: AtomicU64,
}

impl Counters {
    fn set_connected_since(&self, at: Option<Instant>) {
        *self.since.lock().unwrap_or_else(PoisonError::into_inner) = at;
    }
}

/// The session's counters and gauges since start-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Whether a session is up.
    pub connected: bool,
    /// How long the session has been up; zero without one.
    pub age: Duration,
    /// Sessions that were lost or could not be opened.
    pub reconnects: u64,
    /// Reconnects by reason: `lost`, `refused`, `too_large` or `replaced`.
    pub reconnects_by: [(&'static str, u64); End::REASONS.len()],
    /// Frames dropped because the outbox was full.
    pub outbox_dropped: u64,
    /// Roll-ups written to the stream.
    pub rollups_sent: u64,
    /// Roll-ups that were too large to send.
    pub rollups_refused: u64,
    /// The encoded size of the last roll-up, sent or refused.
    pub rollup_bytes: u64,
    /// The most recent reconnect delay, or zero before the first.
    pub delay: Duration,
}

/// Queues frames for the running session. It is cheap to clone, and no method blocks.
#[derive(Debug, Clone)]
pub struct Handle {
    queues: Arc<Queues>,
    counters: Arc<Counters>,
    /// For Hello.
    hello: Arc<Hello>,
    max_rollup_bytes: usize,
}

impl Handle {
    /// Queues a roll-up, replacing any unsent one.
    ///
    /// # Errors
    /// Fails if the roll-up is too large or `session` has ended. A previously queued roll-up is not replaced.
    pub fn rollup(&self, session: u64, needs: ClusterCapacityNeeds) -> Result<(), QueueError> {
        let rows = needs.needs.len();
        let frame = OperatorMessage { payload: Some(Payload::Rollup(needs)) };
        let (bytes, limit) = (frame.encoded_len(), self.max_rollup_bytes);
        self.counters.rollup_bytes.store(u64::try_from(bytes).unwrap_or(u64::MAX), Ordering::Relaxed);
        let refused = if bytes > limit {
            Some(QueueError::TooLarge { bytes, limit })
        } else if rows > limits::ROLLUP_NEEDS {
            Some(QueueError::TooMany { needs: rows, limit: limits::ROLLUP_NEEDS })
        } else {
            None
        };
        if let Some(error) = refused {
            self.counters.rollups_refused.fetch_add(1, Ordering::Relaxed);
            tracing::error!(bytes, needs = rows, "{error}");
            return Err(error);
        }
        self.queues.put_rollup(session, frame)
    }

    /// Queues a frame. Frames are sent in order, ahead of roll-ups.
    ///
    /// # Errors
    /// Fails if the outbox is full, which is counted, or `session` has ended.
    pub fn send(&self, session: u64, frame: OperatorMessage) -> Result<(), QueueError> {
        let result = self.queues.push(session, frame);
        if matches!(result, Err(QueueError::Full(_))) {
            self.counters.outbox_dropped.fetch_add(1, Ordering::Relaxed);
        }
        result
    }

    /// Closes a session that seems dead. A new one is opened after the usual delay.
    pub fn drop_session(&self, session: u64, reason: &str) {
        self.queues.drop_session(session, reason);
    }

    pub(crate) fn take_error(&self) -> Option<String> {
        self.counters.error.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Returns the current counters and gauges.
    #[must_use]
    pub fn stats(&self) -> Stats {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let since = *self.counters.since.lock().unwrap_or_else(PoisonError::into_inner);
        Stats {
            connected: self.counters.connected.load(Ordering::Relaxed),
            age: since.map_or(Duration::ZERO, |since| since.elapsed()),
            reconnects_by: std::array::from_fn(|i| (End::REASONS[i], get(&self.counters.reconnects_by[i]))),
            reconnects: self.counters.reconnects.load(Ordering::Acquire),
            outbox_dropped: get(&self.counters.outbox_dropped),
            rollups_sent: get(&self.counters.rollups_sent),
            rollups_refused: get(&self.counters.rollups_refused),
            rollup_bytes: get(&self.counters.rollup_bytes),
            delay: Duration::from_nanos(get(&self.counters.delay_nanos)),
        }
    }
}

/// Spawns a task that maintains a session until `stop` is cancelled or the event receiver is dropped. The cluster's UID
/// and the providers go into each Hello.
///
/// # Errors
/// Fails if the shard's address is invalid.
pub fn start(
    options: Options,
    (cluster_uid, providers): (String, Vec<String>),
    stop: CancellationToken,
) -> Result<(Handle, mpsc::Receiver<Event>, tokio::task::JoinHandle<()>), channel::Error> {
    let addresses = Addresses::parse(&options.shard_addr, &options.channel)?;
    let handle = Handle {
        queues: Arc::new(Queues::default()),
        counters: Arc::new(Counters::default()),
        hello: Arc::new(Hello {
            cluster_id: options.cluster_id.to_string(),
            protocol_version: PROTOCOL_VERSION.to_owned(),
            providers,
            cluster_uid,
        }),
        max_rollup_bytes: options.max_rollup_bytes,
    };
    let (events, reader) = mpsc::channel(EVENTS);
    let task = tokio::spawn(keep(options, addresses, handle.clone(), events, stop));
    Ok((handle, reader, task))
}

async fn keep(
    options: Options,
    mut addresses: Addresses,
    handle: Handle,
    events: mpsc::Sender<Event>,
    stop: CancellationToken,
) {
    let mut delays = Delays::new(options.initial_backoff, options.max_backoff);
    let mut session = 0;
    while !stop.is_cancelled() && !events.is_closed() {
        session += 1;
        let started = Instant::now();
        let address = addresses.current().to_owned();
        let run = connection::run(&options, &address, &handle, session, &events);
        let outcome = tokio::select! {
            outcome = Box::pin(run) => outcome,
            () = stop.cancelled() => connection::Outcome::new(End::Stopped, true),
        };
        handle.queues.close(session);
        let was_connected = handle.counters.connected.swap(false, Ordering::Relaxed);
        handle.counters.set_connected_since(None);
        if was_connected && events.send(Event { session, input: Input::Disconnected }).await.is_err() {
            return;
        }
        if outcome.end == End::Stopped {
            return;
        }
        let chance = bigfleet_net::ids::random_u64().unwrap_or(u64::MAX);
        let lived = started.elapsed();
        let round_continues = addresses.advance(outcome.greeted, outcome.redirect.clone());
        let wait = if round_continues && matches!(outcome.end, End::Lost(_)) {
            delays.before_next_address(lived, outcome.greeted, chance)
        } else {
            delays.after(&outcome.end, lived, outcome.greeted, chance)
        };
        let nanos = u64::try_from(wait.as_nanos()).unwrap_or(u64::MAX);
        handle.counters.delay_nanos.store(nanos, Ordering::Relaxed);
        if let Some(at) = End::REASONS.iter().position(|reason| *reason == outcome.end.reason()) {
            handle.counters.reconnects_by[at].fetch_add(1, Ordering::Relaxed);
        }
        handle.counters.reconnects.fetch_add(1, Ordering::Release);
        *handle.counters.error.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(format!("{address}: {}", outcome.end));
        report(&options, &address, &handle, &outcome, wait);
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            () = stop.cancelled() => return,
            () = events.closed() => return,
        }
    }
}

fn report(options: &Options, shard: &str, handle: &Handle, outcome: &connection::Outcome, wait: Duration) {
    let cluster = &options.cluster_id;
    let end = &outcome.end;
    let retry_in = bigfleet_net::describe::duration(wait);
    if let Some(redirect) = &outcome.redirect {
        tracing::warn!(%cluster, shard, redirect, %retry_in, "this cluster belongs to another shard; update --shard-addr: {end}");
        return;
    }
    match end {
        End::Refused(_) => {
            tracing::error!(%cluster, shard, %retry_in, "the shard refused this cluster's session: {end}");
        }
        End::Replaced(_) => {
            tracing::error!(%cluster, shard, %retry_in, "another operator connected with this cluster id; run only one per id: {end}");
        }
        End::TooLarge(_) => {
            let bytes = handle.stats().rollup_bytes;
            tracing::error!(%cluster, shard, %retry_in, rollup_bytes = bytes, "the session exceeded one of the shard's limits: {end}");
        }
        End::Lost(_) if outcome.was_up => {
            tracing::warn!(%cluster, shard, %retry_in, "lost the session with the shard: {end}");
        }
        End::Lost(_) | End::Stopped => {
            tracing::info!(%cluster, shard, %retry_in, "cannot connect to the shard: {end}");
        }
    }
}
