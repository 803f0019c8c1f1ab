//! Virtual time: timers, delayed delivery and seeded randomness.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use bigfleet_types::chance::{Rng as _, Seeded};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

/// When every simulation begins.
pub(crate) const START: UnixNanos = UnixNanos(1_800_000_000_000_000_000);

pub(crate) const fn seconds(n: u64) -> Duration {
    Duration::from_secs(n)
}

/// A timestamp as the API server stores it: in whole seconds.
pub(crate) fn api_time(at: UnixNanos) -> Time {
    Time(Timestamp::from_second(at.0 / 1_000_000_000).unwrap_or_default())
}

pub(crate) fn from_api_time(time: &Time) -> UnixNanos {
    UnixNanos(time.0.as_second().saturating_mul(1_000_000_000))
}

/// The earliest of the times that are set.
pub(crate) fn earliest(times: impl IntoIterator<Item = Option<UnixNanos>>) -> Option<UnixNanos> {
    times.into_iter().flatten().min()
}

/// A seeded random number generator.
#[derive(Debug, Clone)]
pub struct Rng(Seeded);

impl Rng {
    /// A generator whose whole sequence follows from `seed`.
    pub fn new(seed: u64) -> Self {
        Self(Seeded::new(seed))
    }

    /// 64 random bits.
    pub fn bits(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// An independent generator, so that one component's draws do not shift another's.
    pub(crate) fn fork(&mut self) -> Self {
        Self::new(self.bits())
    }

    /// A number in the range.
    pub fn range(&mut self, range: RangeInclusive<u32>) -> u32 {
        let offset = self.0.below(u64::from(range.end() - range.start()) + 1);
        range.start() + u32::try_from(offset).unwrap_or(0)
    }

    /// A number below `len`.
    pub fn index(&mut self, len: usize) -> usize {
        usize::try_from(self.0.below(len as u64)).unwrap_or(0)
    }

    pub(crate) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.index(choices.len())]
    }

    /// Returns `true` with a probability of `percent` in 100.
    pub fn percent(&mut self, percent: u32) -> bool {
        self.range(1..=100) <= percent
    }

    /// A duration in this range of milliseconds.
    pub fn millis(&mut self, range: RangeInclusive<u32>) -> Duration {
        Duration::from_millis(self.range(range).into())
    }

    /// Between one and one and a half times `base`.
    pub(crate) fn jitter(&mut self, base: Duration) -> Duration {
        base + base * self.range(0..=50) / 100
    }
}

/// A queue ordered by due time. Items with the same time keep their insertion order.
#[derive(Debug)]
pub struct Timers<T> {
    queue: BTreeMap<(UnixNanos, u64), T>,
    added: u64,
}

impl<T> Default for Timers<T> {
    fn default() -> Self {
        Self { queue: BTreeMap::new(), added: 0 }
    }
}

impl<T> Timers<T> {
    /// Adds an item that is due at `at`.
    pub fn set(&mut self, at: UnixNanos, item: T) {
        self.added += 1;
        self.queue.insert((at, self.added), item);
    }

    /// When the first item is due.
    pub fn next(&self) -> Option<UnixNanos> {
        self.queue.first_key_value().map(|((at, _), _)| *at)
    }

    /// Takes the first item, if it is due.
    pub fn pop(&mut self, now: UnixNanos) -> Option<T> {
        self.queue.first_entry().filter(|entry| entry.key().0 <= now).map(|entry| entry.remove())
    }
}

/// An ordered stream, such as one watch or one session. There is no ordering between streams.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stream {
    Pods,
    Nodes,
    Requests,
    OtherObjects,
    Answers,
    Session(u64),
}

/// Messages in flight to a process.
#[derive(Debug)]
pub(crate) struct Inbox<T> {
    timers: Timers<T>,
    /// By stream: when the last message was sent, and when it arrives.
    last: BTreeMap<Stream, (UnixNanos, UnixNanos)>,
    rng: Rng,
}

impl<T> Inbox<T> {
    pub(crate) fn new(rng: Rng) -> Self {
        Self { timers: Timers::default(), last: BTreeMap::new(), rng }
    }

    /// Sends a message. It usually takes a few milliseconds, and sometimes up to half a second.
    pub(crate) fn send(&mut self, now: UnixNanos, stream: Stream, message: T) {
        let (sent, arrives) = self.last.entry(stream).or_default();
        // Messages of one instant arrive together, which spares the receiver a poll for each.
        if *sent != now {
            let range = if self.rng.percent(5) { 50..=500 } else { 1..=30 };
            *sent = now;
            *arrives = now.after(self.rng.millis(range)).max(*arrives);
        }
        self.timers.set(*arrives, message);
    }

    /// Sends a message that arrives after all messages in flight.
    pub(crate) fn send_last(&mut self, now: UnixNanos, message: T) {
        self.timers.set(self.last.values().fold(now, |at, (_, arrives)| at.max(*arrives)), message);
    }

    pub(crate) fn next(&self) -> Option<UnixNanos> {
        self.timers.next()
    }

    pub(crate) fn receive(&mut self, now: UnixNanos) -> Option<T> {
        self.timers.pop(now)
    }
}
