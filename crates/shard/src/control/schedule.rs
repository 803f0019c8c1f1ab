//! What is due when, and which answer belongs to what.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use super::config::GETS_AT_ONCE;
use super::record::StockClass;
use crate::io::{CallId, Mutation};

const MINUTE: Duration = Duration::from_secs(60);

/// Something to look at later. Timers are never cancelled: whoever looks finds out whether there is still a reason.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// The wait of a stage is over.
    Stage(MachineId),
    /// The machine's cool-down is over.
    Cool(MachineId),
    /// The machine's transition may be stuck.
    Watchdog(MachineId),
    /// An offering may have stock again.
    Stock(StockClass),
    /// The protection of a silent cluster is over; `None` stands for all that have not reported since the start.
    Protection(Option<ClusterId>),
    /// There may be something to decide.
    Wake,
}

/// Timers, in order of time and then of setting.
#[derive(Debug, Default)]
pub(crate) struct Timers {
    queue: BTreeMap<(UnixNanos, u64), Timer>,
    next: u64,
    /// The fewest timers since the last pruning.
    pruned_to: usize,
}

impl Timers {
    pub(crate) fn set(&mut self, at: UnixNanos, timer: Timer) {
        self.next += 1;
        self.queue.insert((at, self.next), timer);
    }

    /// Drops the watchdog timers of machines that are not in transition. Each would otherwise stay for its transition's whole
    /// time limit, which may be hours. Runs only when the queue has doubled, so it costs a constant time for each timer.
    pub(crate) fn prune(&mut self, is_in_transition: impl Fn(&MachineId) -> bool) {
        if self.queue.len() > 2 * self.pruned_to {
            self.queue.retain(|_, timer| !matches!(timer, Timer::Watchdog(id) if !is_in_transition(id)));
            self.pruned_to = self.queue.len();
        }
        self.pruned_to = self.pruned_to.min(self.queue.len());
    }

    pub(crate) fn first(&self) -> Option<UnixNanos> {
        self.queue.keys().next().map(|(at, _)| *at)
    }

    pub(crate) fn pop_due(&mut self, now: UnixNanos) -> Option<Timer> {
        let entry = self.queue.first_entry()?;
        (entry.key().0 <= now).then(|| entry.remove())
    }
}

/// What a call to the provider was for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Call {
    /// A List, the local generation when it was asked for, and whether it asked for changes only.
    List { generation: u64, is_delta: bool },
    /// The Get of a watch.
    Watch(MachineId),
    /// A Get to see for ourselves, and the local generation when it was asked for.
    Recheck { id: MachineId, generation: u64 },
    /// A lifecycle call.
    Mutate { id: MachineId, is_release: bool },
}

/// A lifecycle call that waits for a free worker.
#[derive(Debug)]
pub(crate) struct ReadyCall {
    pub(crate) call: CallId,
    pub(crate) machine: MachineId,
    pub(crate) mutation: Mutation,
    /// It must not be sent after this time.
    pub(crate) latest: UnixNanos,
}

/// Calls on their way.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    last: u64,
    open: BTreeMap<CallId, Call>,
    pub(crate) ready: VecDeque<ReadyCall>,
    mutations: usize,
    releases: usize,
}

impl Calls {
    pub(crate) fn reserve(&mut self) -> CallId {
        self.last += 1;
        CallId(self.last)
    }

    pub(crate) fn open(&mut self, call: Call) -> CallId {
        let id = self.reserve();
        self.open_as(id, call);
        id
    }

    pub(crate) fn open_as(&mut self, id: CallId, call: Call) {
        if let Call::Mutate { is_release, .. } = call {
            self.mutations += 1;
            self.releases += usize::from(is_release);
        }
        self.open.insert(id, call);
    }

    pub(crate) fn close(&mut self, id: CallId) -> Option<Call> {
        let call = self.open.remove(&id)?;
        if let Call::Mutate { is_release, .. } = call {
            self.mutations -= 1;
            self.releases -= usize::from(is_release);
        }
        Some(call)
    }

    /// Lifecycle calls at the provider.
    pub(crate) fn mutations(&self) -> usize {
        self.mutations
    }

    /// Of those, Drains and Deletes.
    pub(crate) fn releases(&self) -> usize {
        self.releases
    }
}

/// Gets that wait for their time or for a free place.
#[derive(Debug, Default)]
pub(crate) struct Gets {
    watches: BTreeSet<(UnixNanos, MachineId)>,
    rechecks: BTreeSet<MachineId>,
    under_way: usize,
}

impl Gets {
    pub(crate) fn watch(&mut self, at: UnixNanos, id: MachineId) {
        self.watches.insert((at, id));
    }

    pub(crate) fn recheck(&mut self, id: MachineId) {
        self.rechecks.insert(id);
    }

    /// A Get came back.
    pub(crate) fn done(&mut self) {
        self.under_way = self.under_way.saturating_sub(1);
    }

    /// A Get is sent.
    pub(crate) fn begun(&mut self) {
        self.under_way += 1;
    }

    /// When there is something to ask, if there is a free place.
    pub(crate) fn next(&self) -> Option<UnixNanos> {
        if self.under_way >= GETS_AT_ONCE {
            return None;
        }
        let watch = self.watches.first().map(|(at, _)| *at);
        if self.rechecks.is_empty() { watch } else { Some(UnixNanos(i64::MIN)) }
    }

    /// The next one to ask, watches first. `Err` holds a recheck.
    pub(crate) fn pop(&mut self, now: UnixNanos) -> Option<Result<(UnixNanos, MachineId), MachineId>> {
        if self.under_way >= GETS_AT_ONCE {
            return None;
        }
        if self.watches.first().is_some_and(|(at, _)| *at <= now) {
            return self.watches.pop_first().map(Ok);
        }
        self.rechecks.pop_first().map(Err)
    }
}

/// Lets a repeating log line through only so often.
#[derive(Debug, Default)]
pub(crate) struct LogLimiter {
    last: BTreeMap<&'static str, UnixNanos>,
    records: BTreeMap<(Option<MachineId>, &'static str), UnixNanos>,
}

impl LogLimiter {
    /// Whether the line is due.
    pub(crate) fn allows(&mut self, line: &'static str, now: UnixNanos, every: Duration) -> bool {
        let due = self.last.get(line).is_none_or(|last| now.since(*last) >= every);
        if due {
            self.last.insert(line, now);
        }
        due
    }

    /// Whether the line about a bad record is due: once a minute for each machine and reason.
    pub(crate) fn allows_record(
        &mut self,
        id: Option<&MachineId>,
        reason: &'static str,
        now: UnixNanos,
    ) -> bool {
        if self.allows("records", now, MINUTE) {
            self.records.retain(|_, last| now.since(*last) < MINUTE);
        }
        let key = (id.cloned(), reason);
        let due = self.records.get(&key).is_none_or(|last| now.since(*last) >= MINUTE);
        if due {
            self.records.insert(key, now);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watchdog_timers_of_finished_transitions_do_not_pile_up() {
        let (mut timers, stuck) = (Timers::default(), MachineId::trusted("m0"));
        timers.set(UnixNanos(1), Timer::Wake);
        for n in 0..10_000 {
            timers.set(UnixNanos(2), Timer::Watchdog(MachineId::trusted(format!("m{n}"))));
            timers.prune(|id| *id == stuck);
            assert!(timers.queue.len() <= 4);
        }
        let due = [(); 2].map(|()| timers.pop_due(UnixNanos(2)));
        assert_eq!(due, [Some(Timer::Wake), Some(Timer::Watchdog(stuck))]);
    }

    #[test]
    fn a_bad_record_is_mentioned_once_a_minute_for_each_machine_and_reason() {
        let at = |s: u64| UnixNanos(0).after(Duration::from_secs(s));
        let (mut limiter, id) = (LogLimiter::default(), MachineId::trusted("m".to_owned()));
        assert!(limiter.allows_record(Some(&id), "price", at(0)));
        assert!(limiter.allows_record(Some(&id), "structural", at(0)));
        assert!(limiter.allows_record(None, "price", at(0)));
        assert!((1..60).all(|s| !limiter.allows_record(Some(&id), "price", at(s))));
        assert!(limiter.allows_record(Some(&id), "price", at(60)));
        assert_eq!(limiter.records.len(), 1, "what is long past is forgotten");
    }
}
