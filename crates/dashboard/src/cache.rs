//! The answers of shards and the coordinator, shared by all viewers.
//!
//! An entry holds the last answer to one request to one peer. It is valid until the next tick of a common clock, so a peer
//! gets each request at most once a tick however many viewers there are. An answer that took long stays valid for ten times
//! as long. When a call fails, the last answer is kept and marked stale. Entries that nobody reads are dropped.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use crate::query::Query;

pub(crate) const TICK: Duration = Duration::from_secs(2);
/// How long a request waits for a call. The call itself goes on, for later requests.
const WAIT: Duration = Duration::from_secs(3);
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// After a slower call, the next one is not waited for.
const QUICK: Duration = Duration::from_millis(500);
const REST_FACTOR: u32 = 10;
const UNUSED: Duration = Duration::from_secs(60);
/// Of encoded answers and keys. Decoded, they take several times as much.
const MAX_BYTES: usize = 24 << 20;
const ENTRY_BYTES: usize = 512;

/// What is known of one request's answer.
#[derive(Debug)]
pub(crate) struct Reading<T> {
    /// The last answer, and when it came.
    pub(crate) value: Option<(Arc<T>, Timestamp)>,
    /// Why there is no current answer, and since when.
    pub(crate) failure: Option<(Status, Timestamp)>,
}

/// Peer, method and encoded request.
type Key = (String, TypeId, Vec<u8>);

#[derive(Debug)]
struct Entry {
    value: Option<(Arc<dyn Any + Send + Sync>, Timestamp)>,
    failure: Option<(Status, Timestamp)>,
    bytes: usize,
    took: Duration,
    valid_until: Instant,
    read_at: Instant,
    /// When the running call began, and a token that is cancelled when it ends.
    call: Option<(Instant, CancellationToken)>,
}

#[derive(Debug, Default)]
struct Entries {
    all: HashMap<Key, Entry>,
    bytes: usize,
}

/// Clones share the entries.
#[derive(Debug, Clone)]
pub(crate) struct Cache {
    start: Instant,
    entries: Arc<Mutex<Entries>>,
}

impl Cache {
    pub(crate) fn new() -> Self {
        Self { start: Instant::now(), entries: Arc::default() }
    }

    /// The first tick after `time`.
    pub(crate) fn tick_after(&self, time: Instant) -> Instant {
        let ticks = time.duration_since(self.start).as_millis() / TICK.as_millis() + 1;
        self.start + TICK * u32::try_from(ticks).unwrap_or(u32::MAX)
    }

    /// `call` is made only if the entry has expired and no other call is running for it.
    pub(crate) async fn read<Q: Query, F>(
        &self,
        peer: &str,
        query: Q,
        call: impl FnOnce(Q) -> F,
    ) -> Reading<Q::Answer>
    where
        F: Future<Output = Result<Q::Answer, Status>> + Send + 'static,
    {
        let (key, now) = ((peer.to_owned(), TypeId::of::<Q>(), query.encode_to_vec()), Instant::now());
        let awaited = {
            let mut entries = self.entries.lock();
            let entry = entries.all.entry(key.clone()).or_insert_with(|| Entry::new(now));
            entry.read_at = now;
            if entry.call.is_none() && entry.valid_until <= now {
                let done = CancellationToken::new();
                entry.call = Some((now, done.clone()));
                tokio::spawn(self.clone().refresh(key.clone(), call(query), done));
            }
            entry.call.clone().filter(|_| entry.took < QUICK)
        };
        if let Some((began, done)) = awaited {
            let _ = tokio::time::timeout_at(began + WAIT, done.cancelled()).await;
        }
        let entries = self.entries.lock();
        entries.all.get(&key).map_or_else(|| Entry::new(now).reading(), Entry::reading)
    }

    async fn refresh<T: prost::Message + 'static>(
        self,
        key: Key,
        call: impl Future<Output = Result<T, Status>>,
        done: CancellationToken,
    ) {
        let (_done, began) = (done.drop_guard(), Instant::now());
        let timed_out =
            |_| Status::deadline_exceeded(format!("no answer within {} s", CALL_TIMEOUT.as_secs()));
        let result = tokio::time::timeout(CALL_TIMEOUT, call).await.map_err(timed_out).flatten();
        let mut entries = self.entries.lock();
        let Entries { all, bytes } = &mut *entries;
        let Some(entry) = all.get_mut(&key) else { return };
        (entry.call, entry.took) = (None, began.elapsed());
        let rest =
            if result.is_ok() && entry.took >= QUICK { entry.took * REST_FACTOR } else { Duration::ZERO };
        entry.valid_until = self.tick_after(began + rest);
        *bytes -= entry.bytes;
        entry.bytes = result.as_ref().map_or(entry.bytes.max(ENTRY_BYTES + key.2.len()), |answer| {
            ENTRY_BYTES + key.2.len() + answer.encoded_len()
        });
        *bytes += entry.bytes;
        entry.record(result);
        if *bytes > MAX_BYTES {
            entries.shrink(&key);
        }
    }

    /// Call it now and then.
    pub(crate) fn drop_unused(&self) {
        let now = Instant::now();
        self.entries.lock().retain(|_, entry| now < entry.read_at + UNUSED || now < entry.valid_until);
    }
}

impl Entries {
    fn retain(&mut self, keep: impl Fn(&Key, &Entry) -> bool) {
        self.all.retain(|key, entry| entry.call.is_some() || keep(key, entry));
        self.bytes = self.all.values().map(|entry| entry.bytes).sum();
    }

    /// Keeps the most recently read entries that fill half of the space, and `newest`, for which a request waits.
    fn shrink(&mut self, newest: &Key) {
        let mut reads = Vec::from_iter(self.all.values().map(|entry| (entry.read_at, entry.bytes)));
        reads.sort_unstable_by(|a, b| b.cmp(a));
        let mut kept = 0;
        let first_dropped = reads.into_iter().find(|(_, bytes)| {
            kept += bytes;
            kept > MAX_BYTES / 2
        });
        self.retain(|key, entry| key == newest || first_dropped.is_none_or(|(at, _)| entry.read_at > at));
    }
}

impl Entry {
    fn new(now: Instant) -> Self {
        Self {
            value: None,
            failure: None,
            bytes: 0,
            took: Duration::ZERO,
            valid_until: now,
            read_at: now,
            call: None,
        }
    }

    fn record<T: Send + Sync + 'static>(&mut self, result: Result<T, Status>) {
        let now = Timestamp::now();
        match result {
            Ok(answer) => {
                self.value = Some((Arc::new(answer), now));
                self.failure = None;
            }
            Err(status) => {
                // These are answers too: what was asked for is gone.
                if matches!(status.code(), Code::NotFound | Code::InvalidArgument) {
                    self.value = None;
                }
                self.failure = Some((status, self.failure.as_ref().map_or(now, |(_, since)| *since)));
            }
        }
    }

    fn reading<T: Send + Sync + 'static>(&self) -> Reading<T> {
        let value = self.value.clone().and_then(|(value, at)| Some((value.downcast().ok()?, at)));
        let running = self.call.as_ref().map_or(Duration::ZERO, |(began, _)| began.elapsed());
        let overdue = (value.is_none() || running >= WAIT.max(self.took * 2)).then(|| {
            let since = Timestamp::now().checked_sub(running).unwrap_or(Timestamp::MIN);
            (
                Status::deadline_exceeded(format!("no answer for {} s; still waiting", running.as_secs())),
                since,
            )
        });
        Reading { value, failure: self.failure.clone().or(overdue) }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use bigfleet_proto::v1alpha1::{
        GetStatusRequest, GetStatusResponse, ListNeedsRequest, ListNeedsResponse,
    };
    use tokio::time::sleep;

    use super::*;

    /// The epoch of each answer is the number of its call.
    async fn read(cache: &Cache, calls: &AtomicI64, takes: Duration, fails: bool) -> (Option<i64>, bool) {
        let call = |_| {
            let epoch = calls.fetch_add(1, Ordering::Relaxed) + 1;
            async move {
                sleep(takes).await;
                if fails {
                    Err(Status::unavailable("down"))
                } else {
                    Ok(GetStatusResponse { epoch, ..Default::default() })
                }
            }
        };
        let reading = cache.read("shard", GetStatusRequest {}, call).await;
        (reading.value.map(|(answer, _)| answer.epoch), reading.failure.is_some())
    }

    const FAST: Duration = Duration::from_millis(10);

    #[tokio::test(start_paused = true)]
    async fn fifty_viewers_cause_one_call_a_tick() {
        let (cache, calls) = (Cache::new(), AtomicI64::new(0));
        let viewer = async |number: u32| {
            sleep(TICK / 50 * number).await;
            for _ in 0..10 {
                assert!(!read(&cache, &calls, FAST, false).await.1);
                sleep(TICK - FAST).await;
            }
        };
        futures::future::join_all((0..50).map(viewer)).await;
        assert_eq!(calls.into_inner(), 10);
    }

    #[tokio::test(start_paused = true)]
    async fn a_failing_or_hanging_peer_leaves_its_last_answer_marked_stale() {
        let (cache, calls) = (Cache::new(), AtomicI64::new(0));
        assert_eq!(read(&cache, &calls, FAST, false).await, (Some(1), false));
        sleep(TICK).await;
        assert_eq!(read(&cache, &calls, FAST, true).await, (Some(1), true));
        sleep(TICK).await;
        assert_eq!(read(&cache, &calls, FAST, false).await, (Some(3), false));
        sleep(TICK).await;
        let began = Instant::now();
        for _ in 0..2 {
            assert_eq!(read(&cache, &calls, Duration::from_secs(3600), false).await, (Some(3), true));
        }
        assert_eq!((began.elapsed(), calls.into_inner()), (WAIT, 4));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_answer_is_kept_for_ten_times_as_long_as_it_took() {
        let (cache, calls, slow) = (Cache::new(), AtomicI64::new(0), Duration::from_secs(5));
        assert_eq!(read(&cache, &calls, slow, false).await, (None, true));
        sleep(slow * 9).await;
        assert_eq!(read(&cache, &calls, slow, false).await, (Some(1), false));
        assert_eq!(calls.into_inner(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn many_different_requests_stay_within_the_size_limit() {
        let cache = Cache::new();
        for page_size in 0..100 {
            let answer = ListNeedsResponse { next_page_token: "x".repeat(1 << 20), ..Default::default() };
            let query = ListNeedsRequest { page_size, ..Default::default() };
            assert!(cache.read("shard", query, |_| async { Ok(answer) }).await.value.is_some());
            assert!(cache.entries.lock().bytes <= MAX_BYTES);
        }
        sleep(UNUSED).await;
        cache.drop_unused();
        assert_eq!(cache.entries.lock().bytes, 0);
    }
}
