//! Tracks which requests to mark as acknowledged: those included in a roll-up that the shard confirmed.

use std::collections::{BTreeMap, HashMap};

use bigfleet_types::UnixNanos;
use bigfleet_types::chance::Rng;

use crate::io::{Write, WriteError, WriteId};
use crate::objects::{CapacityRequest, Uid};
use crate::retry;

/// Requests whose status does not yet show them as acknowledged.
#[derive(Debug, Default)]
pub(super) struct Acks {
    entries: HashMap<Uid, Entry>,
    /// Aggregated but not yet in a confirmed roll-up, keyed by event sequence number.
    waiting: BTreeMap<u64, Uid>,
    /// Queued status writes, keyed by due time and event sequence number.
    ready: BTreeMap<(UnixNanos, u64), Uid>,
    writing: HashMap<WriteId, Uid>,
    /// The number of entries for which [`State::is_written`] holds.
    written: usize,
}

#[derive(Debug)]
struct Entry {
    namespace: String,
    name: String,
    counted: u64,
    attempts: u32,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Waiting,
    Ready(UnixNanos),
    Writing,
    /// The write succeeded, but the watch has not shown it yet.
    Written,
    /// Written before the latest list began. That list shows whether the write still holds.
    Doubtful,
}

impl State {
    fn is_written(self) -> bool {
        matches!(self, Self::Written | Self::Doubtful)
    }
}

impl Acks {
    /// Tracks a contributing request until it is acknowledged. `counted` is the event's sequence number, and
    /// `changed` is whether the request's contribution changed.
    pub(super) fn want(&mut self, request: &CapacityRequest, counted: u64, changed: bool) {
        if request.acknowledged {
            return self.forget(&request.uid);
        }
        match self.entries.get_mut(&request.uid) {
            None => {
                let entry = Entry {
                    namespace: request.namespace.clone(),
                    name: request.name.clone(),
                    counted,
                    attempts: 0,
                    state: State::Waiting,
                };
                self.entries.insert(request.uid.clone(), entry);
                self.waiting.insert(counted, request.uid.clone());
            }
            // The write was undone, for example by a restored backup. Treat the request as new.
            Some(entry) if entry.state == State::Doubtful => {
                entry.state = State::Waiting;
                self.written -= 1;
                entry.counted = counted;
                entry.attempts = 0;
                self.waiting.insert(counted, request.uid.clone());
            }
            Some(entry) if changed && entry.state == State::Waiting => {
                self.waiting.remove(&entry.counted);
                entry.counted = counted;
                self.waiting.insert(counted, request.uid.clone());
            }
            Some(_) => {}
        }
    }

    /// Called when a list of all requests begins. The list must reflect all completed writes.
    pub(super) fn listing(&mut self) {
        for entry in self.entries.values_mut().filter(|entry| entry.state == State::Written) {
            entry.state = State::Doubtful;
        }
    }

    /// Stops tracking a request that is deleted, skipped or acknowledged.
    pub(super) fn forget(&mut self, uid: &Uid) {
        if let Some(entry) = self.entries.remove(uid) {
            self.written -= usize::from(entry.state.is_written());
            self.waiting.remove(&entry.counted);
            if let State::Ready(at) = entry.state {
                self.ready.remove(&(at, entry.counted));
            }
        }
    }

    /// Keeps only the requests for which `stay` returns `true`.
    pub(super) fn retain(&mut self, stay: impl Fn(&str) -> bool) {
        let gone: Vec<Uid> = self.entries.keys().filter(|uid| !stay(uid)).cloned().collect();
        gone.iter().for_each(|uid| self.forget(uid));
    }

    /// Queues the writes for all requests up to event `counted`, which the shard has confirmed.
    pub(super) fn confirm(&mut self, counted: u64, now: UnixNanos) {
        let later = self.waiting.split_off(&counted.saturating_add(1));
        for (counted, uid) in std::mem::replace(&mut self.waiting, later) {
            if let Some(entry) = self.entries.get_mut(&uid) {
                entry.state = State::Ready(now);
                self.ready.insert((now, counted), uid);
            }
        }
    }

    /// Makes queued writes wait for a new confirmation, because the shard may lose the demand between
    /// sessions.
    pub(super) fn disconnected(&mut self) {
        for ((_, counted), uid) in std::mem::take(&mut self.ready) {
            if let Some(entry) = self.entries.get_mut(&uid) {
                entry.state = State::Waiting;
                self.waiting.insert(counted, uid);
            }
        }
    }

    /// The next write that is due, if fewer than `limit` are in flight.
    pub(super) fn next(&mut self, now: UnixNanos, limit: usize) -> Option<(Uid, Write)> {
        if self.writing.len() >= limit {
            return None;
        }
        let (&(at, counted), _) = self.ready.first_key_value().filter(|((at, _), _)| *at <= now)?;
        let uid = self.ready.remove(&(at, counted))?;
        let entry = self.entries.get_mut(&uid)?;
        entry.state = State::Writing;
        let write = Write::AcknowledgeRequest {
            uid: uid.clone(),
            namespace: entry.namespace.clone(),
            name: entry.name.clone(),
        };
        Some((uid, write))
    }

    /// Records the ID of the write returned by [`Acks::next`].
    pub(super) fn writing(&mut self, id: WriteId, uid: Uid) {
        self.writing.insert(id, uid);
    }

    /// Handles a write's result. Returns whether it succeeded, or `None` if it was not an acknowledgement.
    pub(super) fn done(
        &mut self,
        id: WriteId,
        result: &Result<(), WriteError>,
        now: UnixNanos,
        connected: bool,
        chance: &mut dyn Rng,
    ) -> Option<bool> {
        let uid = self.writing.remove(&id)?;
        // The result is stale if the entry was removed and added again while the write was in flight.
        let Some(entry) = self.entries.get_mut(&uid).filter(|entry| entry.state == State::Writing) else {
            return Some(result.is_ok());
        };
        match result {
            Ok(()) => {
                entry.state = State::Written;
                self.written += 1;
            }
            Err(WriteError::Gone) => {
                self.entries.remove(&uid);
            }
            Err(_) if connected => {
                let at = now.after(retry::pause(entry.attempts, chance));
                entry.attempts = entry.attempts.saturating_add(1);
                entry.state = State::Ready(at);
                self.ready.insert((at, entry.counted), uid);
            }
            Err(_) => {
                entry.state = State::Waiting;
                self.waiting.insert(entry.counted, uid);
            }
        }
        Some(result.is_ok())
    }

    /// When a write is due next.
    pub(super) fn next_wake(&self, limit: usize) -> Option<UnixNanos> {
        let free = self.writing.len() < limit;
        self.ready.first_key_value().filter(|_| free).map(|((at, _), _)| *at)
    }

    /// How many requests are not known to be acknowledged.
    pub(super) fn pending(&self) -> usize {
        self.entries.len() - self.written
    }

    /// The number of queued and in-flight writes.
    pub(super) fn depth(&self) -> usize {
        self.ready.len() + self.writing.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bigfleet_types::chance::Seeded;

    const NOW: UnixNanos = UnixNanos(0);

    fn wanted(uid: &str, acknowledged: bool) -> CapacityRequest {
        CapacityRequest { uid: uid.into(), acknowledged, ..Default::default() }
    }

    fn write(acks: &mut Acks, id: u64) -> WriteId {
        let (uid, _) = acks.next(NOW, 16).unwrap_or_else(|| panic!("a write is due"));
        acks.writing(WriteId(id), uid);
        WriteId(id)
    }

    #[test]
    fn the_count_of_what_is_pending_follows_every_change() {
        let (mut acks, mut chance) = (Acks::default(), Seeded::new(1));
        acks.want(&wanted("a", false), 1, true);
        acks.want(&wanted("b", false), 2, true);
        assert_eq!(acks.pending(), 2);
        acks.confirm(2, NOW);
        let (first, second) = (write(&mut acks, 1), write(&mut acks, 2));
        acks.done(first, &Ok(()), NOW, true, &mut chance);
        assert_eq!(acks.pending(), 1);
        acks.listing();
        assert_eq!(acks.pending(), 1, "in doubt, it still counts as written");
        acks.want(&wanted("a", false), 3, true);
        assert_eq!(acks.pending(), 2, "the list has shown that it is not");
        acks.done(second, &Err(WriteError::Gone), NOW, true, &mut chance);
        assert_eq!(acks.pending(), 1);
        acks.confirm(3, NOW);
        let third = write(&mut acks, 3);
        acks.done(third, &Ok(()), NOW, true, &mut chance);
        assert_eq!(acks.pending(), 0);
        acks.want(&wanted("a", true), 4, false);
        acks.retain(|_| false);
        assert_eq!((acks.pending(), acks.entries.len()), (0, 0));
    }

    #[test]
    fn an_answer_to_a_write_that_is_out_of_date_changes_nothing() {
        let (mut acks, mut chance) = (Acks::default(), Seeded::new(1));
        acks.want(&wanted("a", false), 1, true);
        acks.confirm(1, NOW);
        let old = write(&mut acks, 1);
        // The watch shows our write and then its reversal, before the write's result arrives.
        acks.want(&wanted("a", true), 2, false);
        acks.want(&wanted("a", false), 3, false);
        acks.done(old, &Ok(()), NOW, true, &mut chance);
        assert_eq!(acks.pending(), 1, "it waits for the next roll-up");
        acks.confirm(3, NOW);
        assert!(acks.next(NOW, 16).is_some());
    }
}
