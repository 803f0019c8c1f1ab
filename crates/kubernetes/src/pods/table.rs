//! The pod controller's caches, work queue and retry timers. Events and time go in and jobs come out, without I/O.
//!
//! A key is reconciled by one worker at a time, and is requeued if it changes meanwhile. Nothing is reconciled
//! before every kind has been listed once.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use bigfleet_types::UnixNanos;

use super::core::{Action, Current, Decision, Outcome, Rules, decide};
use super::facts::Facts;
pub use super::queue::Key;
use super::queue::Queue;
use super::store::Store;

const FIRST_RETRY: Duration = Duration::from_millis(250);
const LAST_RETRY: Duration = Duration::from_secs(10);
/// The retry delay after the API server rejects a request as invalid. It is long because only a change to the
/// pod or the API server can help.
const REFUSED_RETRY: Duration = Duration::from_secs(300);

/// How long requests are not created in a terminating namespace. A new namespace with the same name is
/// noticed after this delay.
const ENDING_RETRY: Duration = Duration::from_secs(30);

/// How long the watch may take to confirm an object that a write returned.
const CONFIRMED_WITHIN: Duration = Duration::from_secs(60);

/// Makes a key.
#[must_use]
pub fn key(namespace: &str, name: &str) -> Key {
    Arc::new((namespace.to_owned(), name.to_owned()))
}

/// A kind that is watched.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// Pods.
    Pod,
    /// CapacityRequests.
    CapacityRequest,
    /// Nodes that BigFleet does not manage.
    Node,
}

/// A pod as it was last read.
#[derive(Debug, Clone, PartialEq)]
pub enum Seen {
    /// The pod was parsed.
    Readable(Arc<Facts>),
    /// The pod with this uid cannot be parsed, so its request is left unchanged.
    Unreadable(String),
}

/// A CapacityRequest as it was last read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// The fields that reconciliation uses.
    pub current: Current,
    /// The name of the pod that owns it, if one does.
    pub pod_name: Option<String>,
}

/// An event from a watch.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A list begins. Its objects replace the cache when it ends.
    Listing(Kind),
    /// The list has ended.
    Listed(Kind),
    /// A pod was added or updated.
    Pod(Key, Seen),
    /// A pod was deleted.
    PodGone(Key),
    /// A `CapacityRequest` was added or updated.
    Request(Key, Held),
    /// A `CapacityRequest` was deleted.
    RequestGone(Key),
    /// An unmanaged node was added or updated.
    Node(String),
    /// A node was deleted or no longer matches the selector for unmanaged nodes.
    NodeGone(String),
}

impl Event {
    /// The kind of object that the event concerns.
    #[must_use]
    pub fn kind(&self) -> Kind {
        match self {
            Self::Listing(kind) | Self::Listed(kind) => *kind,
            Self::Pod(..) | Self::PodGone(_) => Kind::Pod,
            Self::Request(..) | Self::RequestGone(_) => Kind::CapacityRequest,
            Self::Node(_) | Self::NodeGone(_) => Kind::Node,
        }
    }
}

/// How a job ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ended {
    /// The job succeeded. Holds the request that the API server returned, if any.
    Done(Option<Current>),
    /// The namespace is terminating, so the pod will be deleted too.
    Moot,
    /// The job must be retried, after at least the given delay if there is one.
    Retry(Option<Duration>),
    /// The API server rejected the request as invalid.
    Refused,
}

/// The reconciliation of one pod.
#[derive(Debug, Clone, PartialEq)]
pub struct Job {
    /// The pod's key.
    pub key: Key,
    /// The pod; `None` when it is gone.
    pub pod: Option<Arc<Facts>>,
    /// The write to perform and the notices to report.
    pub decision: Decision,
}

/// A `CapacityRequest` whose pod is gone or has another request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Orphan {
    /// The request's namespace and name.
    pub key: Key,
    /// The request's uid.
    pub uid: String,
}

/// The pod controller's caches, work queue and retry timers.
#[derive(Debug)]
pub struct Table {
    rules: Rules,
    pods: Store<Key, Seen>,
    requests: Store<Key, Held>,
    nodes: Store<String, ()>,
    queue: Queue,
    later: BTreeSet<(UnixNanos, Key)>,
    failures: BTreeMap<Key, Backoff>,
    orphans: VecDeque<Orphan>,
    /// Requests known only from a write's response, with the time of that response.
    unconfirmed: BTreeMap<Key, UnixNanos>,
    /// Terminating namespaces, and until when no request is created in each.
    ending: BTreeMap<String, UnixNanos>,
}

impl Table {
    /// An empty table. Without `watches_nodes` no node counts as unmanaged.
    #[must_use]
    pub fn new(rules: Rules, watches_nodes: bool) -> Self {
        let mut nodes = Store::new();
        nodes.listed = !watches_nodes;
        Self {
            rules,
            pods: Store::new(),
            requests: Store::new(),
            nodes,
            queue: Queue::default(),
            later: BTreeSet::new(),
            failures: BTreeMap::new(),
            orphans: VecDeque::new(),
            unconfirmed: BTreeMap::new(),
            ending: BTreeMap::new(),
        }
    }

    /// The kinds that have not been listed yet. No job is returned until this is empty.
    #[must_use]
    pub fn missing(&self) -> Vec<Kind> {
        let all = [
            (Kind::Pod, self.pods.listed),
            (Kind::CapacityRequest, self.requests.listed),
            (Kind::Node, self.nodes.listed),
        ];
        all.into_iter().filter(|(_, listed)| !listed).map(|(kind, _)| kind).collect()
    }

    /// The numbers of cached pods and cached requests.
    #[must_use]
    pub fn sizes(&self) -> (usize, usize) {
        (self.pods.live.len(), self.requests.live.len())
    }

    /// The length of the work queue.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.queue.len()
    }

    /// Replaces the rules and requeues every pod.
    pub fn set_rules(&mut self, rules: Rules) {
        self.rules = rules;
        let keys: Vec<Key> = self.pods.live.keys().cloned().collect();
        keys.into_iter().for_each(|key| self.enqueue(key));
    }

    /// The current rules.
    #[must_use]
    pub fn rules(&self) -> &Rules {
        &self.rules
    }

    /// Applies a watch event. Returns the uids of pods that are gone.
    pub fn on(&mut self, event: Event) -> Vec<String> {
        let mut gone = Vec::new();
        match event {
            Event::Listing(Kind::Pod) => self.pods.fresh = Some(BTreeMap::new()),
            Event::Listing(Kind::CapacityRequest) => self.requests.fresh = Some(BTreeMap::new()),
            Event::Listing(Kind::Node) => self.nodes.fresh = Some(BTreeMap::new()),
            Event::Listed(Kind::Pod) => {
                for (key, before) in self.pods.listed() {
                    gone.extend(
                        before
                            .filter(|before| self.uid_at(&key) != Some(uid(before)))
                            .map(|one| uid(&one).to_owned()),
                    );
                    self.touched(key);
                }
            }
            Event::Listed(Kind::CapacityRequest) => {
                for (key, before) in self.requests.listed() {
                    let now = self.requests.live.get(&key).cloned();
                    self.pod_of(&key, before.as_ref());
                    self.pod_of(&key, now.as_ref());
                }
            }
            Event::Listed(Kind::Node) => {
                let changed: BTreeSet<String> =
                    self.nodes.listed().into_iter().map(|(node, _)| node).collect();
                self.on_nodes(&changed);
            }
            Event::Pod(key, seen) => {
                let before = self.uid_at(&key).map(str::to_owned);
                let now = uid(&seen).to_owned();
                if self.pods.put(key.clone(), seen) {
                    gone.extend(before.filter(|before| *before != now));
                    self.touched(key);
                }
            }
            Event::PodGone(key) => {
                if let Some(before) = self.pods.remove(&key) {
                    gone.push(uid(&before).to_owned());
                    self.touched(key);
                }
            }
            Event::Request(key, held) => {
                self.unconfirmed.remove(&key);
                if self.requests.put(key.clone(), held.clone()) {
                    self.pod_of(&key, Some(&held));
                }
            }
            Event::RequestGone(key) => {
                self.unconfirmed.remove(&key);
                let before = self.requests.remove(&key);
                self.pod_of(&key, before.as_ref());
            }
            Event::Node(node) => {
                if self.nodes.put(node.clone(), ()) {
                    self.on_nodes(&BTreeSet::from([node]));
                }
            }
            Event::NodeGone(node) => {
                if self.nodes.remove(&node).is_some() {
                    self.on_nodes(&BTreeSet::from([node]));
                }
            }
        }
        gone
    }

    fn uid_at(&self, key: &Key) -> Option<&str> {
        self.pods.live.get(key).map(uid)
    }

    /// Requeues a changed pod and resets its back-off, since earlier failures no longer apply.
    fn touched(&mut self, key: Key) {
        self.failures.remove(&key);
        self.enqueue(key);
    }

    fn pod_of(&mut self, request: &Key, held: Option<&Held>) {
        if let Some(pod) = held.and_then(|held| held.pod_name.as_deref()) {
            self.enqueue(key(&request.0, pod));
        }
    }

    fn on_nodes(&mut self, changed: &BTreeSet<String>) {
        let on = |seen: &Seen| match seen {
            Seen::Readable(pod) => pod.node.as_ref().is_some_and(|node| changed.contains(node)),
            Seen::Unreadable(_) => false,
        };
        let keys: Vec<Key> =
            self.pods.live.iter().filter(|(_, seen)| on(seen)).map(|(key, _)| key.clone()).collect();
        keys.into_iter().for_each(|key| self.enqueue(key));
    }

    fn enqueue(&mut self, key: Key) {
        let unbound = matches!(self.pods.live.get(&key), Some(Seen::Readable(pod)) if pod.node.is_none() && !pod.finished);
        self.queue.push(key, unbound);
    }

    /// The time of the earliest scheduled requeue, if any.
    #[must_use]
    pub fn wakes(&self) -> Option<UnixNanos> {
        self.later.first().map(|(at, _)| *at)
    }

    /// Returns the next job. Its key is in progress until [`Self::done`] is called.
    pub fn next(&mut self, now: UnixNanos) -> Option<Job> {
        if !self.missing().is_empty() {
            return None;
        }
        while self.later.first().is_some_and(|(at, _)| *at <= now) {
            if let Some((_, key)) = self.later.pop_first() {
                self.enqueue(key);
            }
        }
        loop {
            let key = self.queue.pop()?;
            let pod = match self.pods.live.get(&key) {
                Some(Seen::Unreadable(_)) => {
                    self.queue.finish(&key);
                    continue;
                }
                Some(Seen::Readable(pod)) => Arc::clone(pod),
                None => {
                    let decision = Decision {
                        action: Action::Nothing,
                        outcome: Outcome::PodGone,
                        notices: Vec::new(),
                        again: None,
                    };
                    return Some(Job { key, pod: None, decision });
                }
            };
            let request = Arc::new((pod.namespace.clone(), pod.request_name()));
            if self.unconfirmed.get(&request).is_some_and(|at| now.since(*at) >= CONFIRMED_WITHIN) {
                self.unconfirmed.remove(&request);
                self.requests.live.remove(&request);
            }
            let current = self.requests.live.get(&request).map(|held| &held.current);
            let nodes = &self.nodes.live;
            let mut decision = decide(&pod, current, &self.rules, &|node| nodes.contains_key(node), now);
            if let (Action::Apply(_), Some(until)) = (&decision.action, self.ending.get(&pod.namespace)) {
                if *until > now {
                    decision = Decision {
                        action: Action::Nothing,
                        outcome: Outcome::PodGone,
                        notices: Vec::new(),
                        again: Some(*until),
                    };
                } else {
                    self.ending.remove(&pod.namespace);
                }
            }
            return Some(Job { key, pod: Some(pod), decision });
        }
    }

    /// Records the result of a job. `chance` is 64 random bits for the back-off jitter.
    pub fn done(&mut self, job: &Job, ended: Ended, now: UnixNanos, chance: u64) {
        let key = &job.key;
        self.queue.finish(key);
        match ended {
            Ended::Done(answer) => {
                self.failures.remove(key);
                self.take_answer(job, answer, now);
                if let Some(at) = job.decision.again {
                    self.later.insert((at, Arc::clone(key)));
                }
            }
            Ended::Moot => {
                self.failures.remove(key);
                let until = now.after(ENDING_RETRY);
                self.ending.insert(key.0.clone(), until);
                self.later.insert((until, Arc::clone(key)));
            }
            Ended::Refused => {
                self.later.insert((now.after(REFUSED_RETRY), Arc::clone(key)));
            }
            Ended::Retry(least) => {
                let backoff = self
                    .failures
                    .entry(Arc::clone(key))
                    .or_insert_with(|| Backoff::new(FIRST_RETRY, LAST_RETRY));
                let delay = backoff.next_delay(chance).max(least.unwrap_or_default());
                self.later.insert((now.after(delay), Arc::clone(key)));
            }
        }
    }

    /// Caches a write's response before the watch reports it, so that the write is not repeated. If the watch
    /// never confirms the object, it was deleted in the meantime.
    fn take_answer(&mut self, job: &Job, answer: Option<Current>, now: UnixNanos) {
        let Some(pod) = &job.pod else { return };
        let request = key(&pod.namespace, &pod.request_name());
        match (&job.decision.action, answer) {
            (Action::Apply(_), Some(current)) => {
                let held = Held { current, pod_name: Some(pod.name.clone()) };
                if self.requests.live.get(&request) != Some(&held) {
                    self.unconfirmed.insert(Arc::clone(&request), now);
                    self.later.insert((now.after(CONFIRMED_WITHIN), Arc::clone(&job.key)));
                }
                self.requests.live.insert(request, held);
            }
            (Action::Delete { .. }, _) => {
                if let Some(held) = self.requests.live.get_mut(&request) {
                    held.current.deleting = true;
                }
            }
            _ => {}
        }
    }

    /// Finds orphans: requests whose pod is gone, and duplicate requests of a pod. The garbage collector
    /// normally deletes the former first.
    pub fn sweep(&mut self) {
        if !self.missing().is_empty() {
            return;
        }
        let pods: BTreeMap<&str, Option<&Arc<Facts>>> = self
            .pods
            .live
            .values()
            .map(|seen| match seen {
                Seen::Readable(pod) => (pod.uid.as_str(), Some(pod)),
                Seen::Unreadable(uid) => (uid.as_str(), None),
            })
            .collect();
        let orphaned = |key: &Key, held: &Held| {
            let Some(owner) = held.current.pod.as_deref() else { return false };
            match pods.get(owner) {
                None => true,
                Some(None) => false,
                Some(Some(pod)) => pod.request_name() != key.1 || pod.namespace != key.0,
            }
        };
        let all = self.requests.live.iter().filter(|(_, held)| !held.current.deleting);
        self.orphans = all
            .filter(|(key, held)| orphaned(key, held))
            .map(|(key, held)| Orphan { key: Arc::clone(key), uid: held.current.uid.clone() })
            .collect();
    }

    /// Whether any orphans are waiting to be deleted.
    #[must_use]
    pub fn has_orphans(&self) -> bool {
        !self.orphans.is_empty()
    }

    /// The next orphan to delete.
    pub fn next_orphan(&mut self) -> Option<Orphan> {
        self.orphans.pop_front()
    }
}

fn uid(seen: &Seen) -> &str {
    match seen {
        Seen::Readable(pod) => &pod.uid,
        Seen::Unreadable(uid) => uid,
    }
}
