//! The simulated watch. Events are delayed, stay in order for each object, may be reordered across objects,
//! and are lost while the watch is broken.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::{MachineId, UnixNanos};

use crate::io::Input;
use crate::objects::Uid;
use crate::placement::Observation;

/// An object that is watched.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Request(Uid),
    Node(String),
    /// A pod on a node that is being drained.
    Pod(Uid),
    /// Any pod, as placement sees it.
    PlacementPod(Uid),
    Upcoming(MachineId),
    Available(String),
    /// The version of the API server.
    Version,
    /// The end of the list of a node's pods.
    PodsListed(String),
    /// The end of a list.
    Synced,
}

impl Key {
    /// The deletion event for the object, or `None` if its kind has none.
    pub(super) fn gone(&self) -> Option<Input> {
        match self {
            Self::Request(uid) => Some(Input::RequestGone(uid.clone())),
            Self::Node(name) => Some(Input::NodeGone(name.clone())),
            Self::Pod(uid) => Some(Input::PodGone(uid.clone())),
            Self::PlacementPod(uid) => Some(Observation::PodGone(uid.clone()).into()),
            Self::Upcoming(machine) => Some(Input::UpcomingNodeGone(machine.clone())),
            Self::Version | Self::Available(_) | Self::PodsListed(_) | Self::Synced => None,
        }
    }
}

/// Whether [`Key::gone`] makes events of this kind.
fn is_deletion(event: &Input) -> bool {
    matches!(
        event,
        Input::Observed(Observation::PodGone(_))
            | Input::RequestGone(_)
            | Input::NodeGone(_)
            | Input::PodGone(_)
            | Input::UpcomingNodeGone(_)
    )
}

#[derive(Debug)]
pub(super) struct Watch {
    latency: Duration,
    jitter: Duration,
    chance: Seeded,
    /// Keyed by due time, then sequence number.
    queue: BTreeMap<(UnixNanos, u64), (Key, Input)>,
    arrivals: u64,
    /// The due time of each object's last queued event. Later events for the object must not be delivered
    /// earlier.
    last: BTreeMap<Key, UnixNanos>,
    /// The due time of the latest relist. Events published after it must not be delivered earlier.
    floor: UnixNanos,
    /// Objects that were delivered to the operator and whose deletion was not.
    published_keys: BTreeSet<Key>,
    broken_until: Option<UnixNanos>,
}

impl Watch {
    pub(super) fn new(latency: Duration, jitter: Duration, seed: u64) -> Self {
        Self {
            latency,
            jitter,
            chance: Seeded::new(seed),
            queue: BTreeMap::new(),
            arrivals: 0,
            last: BTreeMap::new(),
            floor: UnixNanos::default(),
            published_keys: BTreeSet::new(),
            broken_until: None,
        }
    }

    /// Queues an event, unless the watch is broken.
    pub(super) fn publish(&mut self, now: UnixNanos, key: Key, event: impl Into<Input>) {
        if self.broken_until.is_some() {
            return;
        }
        let jitter = u64::try_from(self.jitter.as_nanos()).unwrap_or(u64::MAX);
        let wait = self.latency + Duration::from_nanos(self.chance.below(jitter.saturating_add(1)));
        let due = now.after(wait).max(self.last.get(&key).copied().unwrap_or_default()).max(self.floor);
        self.push(due, key, event);
    }

    fn push(&mut self, due: UnixNanos, key: Key, event: impl Into<Input>) {
        self.last.insert(key.clone(), due);
        self.arrivals += 1;
        self.queue.insert((due, self.arrivals), (key, event.into()));
    }

    /// Queues an object's deletion event, unless the watch is broken.
    pub(super) fn publish_gone(&mut self, now: UnixNanos, key: Key) {
        if let Some(gone) = key.gone() {
            self.publish(now, key, gone);
        }
    }

    /// Queues an event behind everything that is queued, unless the watch is broken.
    pub(super) fn publish_last(&mut self, now: UnixNanos, key: Key, event: impl Into<Input>) {
        if self.broken_until.is_none() {
            let due = self.queue.last_key_value().map_or(now, |((due, _), _)| *due).max(now);
            self.push(due, key, event);
        }
    }

    /// Queues a relist of the requests, which is delivered as one batch and replaces all known requests.
    pub(super) fn publish_list(&mut self, now: UnixNanos, requests: Vec<(Key, Input)>) {
        let due = now.after(self.latency).max(self.floor);
        self.floor = due;
        self.published_keys.retain(|key| !matches!(key, Key::Request(_)));
        self.push(due, Key::Synced, Input::Listing);
        for (key, event) in requests {
            self.push(due, key, event);
        }
        self.push(due, Key::Synced, Input::Synced);
    }

    /// The events that are due.
    pub(super) fn due(&mut self, now: UnixNanos) -> Vec<Input> {
        let mut out = Vec::new();
        while let Some(entry) = self.queue.first_entry()
            && entry.key().0 <= now
        {
            let (due, (key, event)) = (entry.key().0, entry.remove());
            if is_deletion(&event) {
                self.published_keys.remove(&key);
                if self.last.get(&key) == Some(&due) {
                    self.last.remove(&key);
                }
            } else {
                self.published_keys.insert(key);
            }
            out.push(event);
        }
        out
    }

    /// Breaks the watch. Queued events are lost, and new ones are dropped until [`Self::reconnect`] returns
    /// `true`.
    pub(super) fn break_until(&mut self, until: UnixNanos) {
        self.queue.clear();
        self.last.clear();
        self.broken_until = Some(until);
    }

    /// Restores the watch if its outage is over. On `true`, the caller must relist all objects.
    pub(super) fn reconnect(&mut self, now: UnixNanos) -> bool {
        let back = self.broken_until.is_some_and(|until| until <= now);
        if back {
            self.broken_until = None;
        }
        back
    }

    /// Resets the watch for a new subscriber.
    pub(super) fn restart(&mut self) {
        self.queue.clear();
        self.last.clear();
        self.published_keys.clear();
        self.floor = UnixNanos::default();
        self.broken_until = None;
    }

    /// The objects that exist according to the events delivered so far.
    pub(super) fn published_keys(&self) -> Vec<Key> {
        self.published_keys.iter().cloned().collect()
    }

    pub(super) fn next_wake(&self) -> Option<UnixNanos> {
        let due = self.queue.first_key_value().map(|((due, _), _)| *due);
        due.into_iter().chain(self.broken_until).min()
    }
}
