//! The queue of declarative writes. Each object has at most one write in flight, the newest desired state wins, and
//! failures are retried.

use std::collections::{BTreeMap, HashMap};

use bigfleet_types::chance::Rng;
use bigfleet_types::{MachineId, UnixNanos};

use super::names;
use crate::io::{Write, WriteError, WriteId};
use crate::retry;

/// The maximum number of writes in flight.
const LIMIT: usize = 32;
/// The number of conflicts that are retried with a short delay.
const CONFLICTS: u32 = 5;

/// The target of a write. Hints have the lowest priority.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Key {
    /// The UpcomingNode of a machine.
    Machine(MachineId),
    /// The cordon of a node.
    Cordon(String),
    /// The labels of a node.
    Label(String),
    /// The deletion of a released machine's Node.
    Node(String),
    /// The AvailableCapacity of a key.
    Hint(String),
}

impl std::fmt::Display for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Machine(id) => write!(f, "UpcomingNode {}", names::upcoming_node(id)),
            Self::Cordon(node) => write!(f, "the cordon of Node {node}"),
            Self::Label(node) => write!(f, "the labels of Node {node}"),
            Self::Node(node) => write!(f, "Node {node}"),
            Self::Hint(key) => write!(f, "AvailableCapacity {}", names::available_capacity(key)),
        }
    }
}

/// The writes that are queued or in flight.
#[derive(Debug, Default)]
pub(super) struct Writes {
    slots: HashMap<Key, Slot>,
    queue: BTreeMap<(bool, UnixNanos, u64), Key>,
    under_way: HashMap<WriteId, Key>,
    next: u64,
}

#[derive(Debug, Default)]
struct Slot {
    wanted: Option<Write>,
    queued: Option<(bool, UnixNanos, u64)>,
    writing: Option<Write>,
    attempts: u32,
}

/// A completed write.
#[derive(Debug)]
pub(super) struct Answered {
    pub(super) key: Key,
    pub(super) write: Write,
    pub(super) result: Result<(), WriteError>,
}

impl Writes {
    /// Queues a write that is due `at`, replacing any queued write with the same key.
    pub(super) fn want(&mut self, at: UnixNanos, key: Key, write: Write) {
        let slot = self.slots.entry(key.clone()).or_default();
        slot.attempts = 0;
        if slot.writing.as_ref() == Some(&write) {
            // An identical write is already in flight.
            slot.wanted = None;
            return;
        }
        slot.wanted = Some(write);
        self.enqueue(key, at);
    }

    /// Drops all queued writes.
    pub(super) fn clear(&mut self) {
        self.queue.clear();
        self.slots.retain(|_, slot| {
            slot.wanted = None;
            slot.queued = None;
            slot.writing.is_some()
        });
    }

    /// Drops the queued write for `key`. Returns whether another one is in flight.
    pub(super) fn abandon(&mut self, key: &Key) -> bool {
        let Some(slot) = self.slots.get_mut(key) else {
            return false;
        };
        slot.wanted = None;
        if let Some(at) = slot.queued.take() {
            self.queue.remove(&at);
        }
        if slot.writing.is_none() {
            self.slots.remove(key);
            return false;
        }
        true
    }

    /// The newest queued or in-flight write for `key`.
    pub(super) fn latest(&self, key: &Key) -> Option<&Write> {
        let slot = self.slots.get(key)?;
        slot.wanted.as_ref().or(slot.writing.as_ref())
    }

    /// The next write to start now.
    pub(super) fn next(&mut self, now: UnixNanos) -> Option<(Key, Write)> {
        if self.under_way.len() >= LIMIT {
            return None;
        }
        // Look up each priority class separately, so that a delayed write in one does not block the other.
        let due = [false, true].into_iter().find_map(|class| {
            let first = (class, UnixNanos(i64::MIN), 0);
            self.queue.range(first..).next().map(|(at, _)| *at).filter(|at| at.0 == class && at.1 <= now)
        })?;
        let key = self.queue.remove(&due)?;
        let slot = self.slots.get_mut(&key)?;
        slot.queued = None;
        let write = slot.wanted.take()?;
        slot.writing = Some(write.clone());
        Some((key, write))
    }

    /// Records the ID of the write that [`Writes::next`] returned for `key`.
    pub(super) fn started(&mut self, id: WriteId, key: Key) {
        self.under_way.insert(id, key);
    }

    /// Handles a write's result, or returns `None` if it is not from this queue. A failed write is retried
    /// while `connected`, unless a newer one replaces it.
    pub(super) fn done(
        &mut self,
        id: WriteId,
        result: Result<(), WriteError>,
        now: UnixNanos,
        connected: bool,
        chance: &mut dyn Rng,
    ) -> Option<Answered> {
        let key = self.under_way.remove(&id)?;
        let slot = self.slots.get_mut(&key)?;
        let write = slot.writing.take()?;
        let at = match (&result, &write) {
            _ if slot.wanted.is_some() => Some(now),
            (Ok(()), _)
            | (
                Err(WriteError::Gone),
                Write::Cordon { .. } | Write::Uncordon { .. } | Write::LabelNode { .. },
            ) => None,
            (Err(WriteError::Gone), write) if deletes(write) => None,
            _ if !connected => None,
            (Err(error), _) => {
                let attempts = slot.attempts;
                slot.attempts = attempts.saturating_add(1);
                slot.wanted = Some(write.clone());
                let pause = match error {
                    WriteError::Conflict if attempts < CONFLICTS => retry::after_conflict(attempts, chance),
                    WriteError::TooMany { retry_after: Some(pause), .. } => *pause,
                    _ => retry::pause(attempts, chance),
                };
                Some(now.after(pause))
            }
        };
        match at {
            Some(at) => self.enqueue(key.clone(), at),
            None => {
                self.slots.remove(&key);
            }
        }
        Some(Answered { key, write, result })
    }

    /// When a write is due next.
    pub(super) fn next_wake(&self) -> Option<UnixNanos> {
        if self.under_way.len() >= LIMIT {
            return None;
        }
        let first = |class| self.queue.range((class, UnixNanos(i64::MIN), 0)..).next().map(|(at, _)| at.1);
        first(false).into_iter().chain(first(true)).min()
    }

    /// Schedules a key at `at`, unless its write is in flight.
    fn enqueue(&mut self, key: Key, at: UnixNanos) {
        let Some(slot) = self.slots.get_mut(&key).filter(|slot| slot.writing.is_none()) else {
            return;
        };
        if let Some(before) = slot.queued {
            // A newer write replaces a queued retry.
            self.queue.remove(&before);
        }
        self.next += 1;
        let position = (matches!(key, Key::Hint(_)), at, self.next);
        slot.queued = Some(position);
        self.queue.insert(position, key);
    }
}

fn deletes(write: &Write) -> bool {
    matches!(
        write,
        Write::DeleteUpcomingNode { .. } | Write::DeleteAvailableCapacity { .. } | Write::DeleteNode { .. }
    )
}
