//! The drain of one node: its cordon, a fresh list of its pods, and their evictions.
//!
//! A drain with a deadline evicts all pods. That of a proposal evicts those that placement has permitted.

mod evictee;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::chance::Rng;
use bigfleet_types::{MachineId, Protection, Protections, UnixNanos};

use self::evictee::{Ask, Evictee};
use crate::objects::{Pod, Uid};
use crate::retry::FAILURE_PAUSE;
use crate::write::{Write, WriteError, WriteId};

/// The sentinel deadline of a proposal, which never expires.
pub(crate) const NO_DEADLINE: UnixNanos = UnixNanos(i64::MAX);
/// An Event is emitted when an eviction has been blocked for longer than this.
const BLOCKED: Duration = Duration::from_secs(30);
/// How long an empty node waits for its volumes to be detached.
const DETACH_WAIT: Duration = Duration::from_secs(60);
/// The delays before the first cordon retries. Later retries use `FAILURE_PAUSE`.
const CORDON_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(2)];

/// By the node's name.
pub(crate) type Drains = BTreeMap<String, Drain>;

/// The progress of a proposal's drain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DrainState {
    Cordoning,
    Evicting,
    /// The pods are gone, and it waits, for a limited time, until their volumes are detached.
    Detaching,
    /// A list made after the cordon shows no pod to evict.
    Empty,
}

/// How a drain ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    Drained,
    /// The deadline passed. The message lists the remaining pods.
    Failed(String),
    /// The node of a preemption is protected, for this reason. It stays cordoned until the shard has taken the drain back.
    Refused(String),
}

/// The progress of the cordon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cordon {
    Due {
        at: UnixNanos,
        tries: usize,
    },
    Asked {
        id: WriteId,
        tries: usize,
    },
    Done,
    /// The node no longer exists.
    Gone,
}

/// The pods that a drain may evict at present.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Permit<'a> {
    None,
    Only(&'a BTreeSet<Uid>),
    All,
}

impl Permit<'_> {
    fn covers(self, pod: &Uid) -> bool {
        matches!(self, Self::All) || matches!(self, Self::Only(pods) if pods.contains(pod))
    }
}

/// An action that a drain asks the core to perform.
#[derive(Debug)]
pub(crate) enum Step {
    Cordon,
    /// List and watch the node's pods.
    Watch,
    Evict {
        uid: Uid,
        write: Write,
        first: bool,
        /// Whether the pod has no controller to recreate it.
        naked: bool,
    },
    /// The eviction has been refused for longer than `BLOCKED`.
    Blocked {
        namespace: String,
        name: String,
        message: String,
    },
    Delete(Write),
    Ended,
}

/// An Event about a drain's node.
#[derive(Debug)]
pub(crate) struct Notice {
    pub(crate) reason: &'static str,
    pub(crate) message: String,
}

#[derive(Debug)]
pub(crate) struct Drain {
    pub(crate) node: String,
    pub(crate) machine: MachineId,
    pub(crate) instruction: String,
    pub(crate) deadline: UnixNanos,
    /// The grace period from which the deadline was computed.
    pub(crate) grace: Duration,
    /// The epoch of the shard process that last ordered the drain, or 0 if unknown.
    pub(crate) epoch: i64,
    /// The session that last delivered an instruction for the drain, or `None` if there was no instruction.
    pub(crate) ordered_in: Option<u64>,
    pub(crate) cordon: Cordon,
    pub(crate) outcome: Option<Outcome>,
    /// For a preemption that the operator may still refuse: the protections that do not count.
    pub(crate) refusable: Option<Protections>,
    /// The Event to emit once the node is cordoned.
    pub(crate) notice: Option<Notice>,
    /// Whether volumes of the evicted pods are still attached. If the kubelet stopped now, their next pods would
    /// wait six minutes for them.
    pub(crate) has_volumes: bool,
    /// The pods that still exist long after their grace period. They are not waited for.
    pub(crate) stuck: BTreeSet<Uid>,
    /// Until when the empty node waits for its volumes.
    detaching_until: Option<UnixNanos>,
    /// Whether the pod list that [`Drain::listed`] refers to has been requested.
    watched: bool,
    /// Whether [`Drain::pods`] is complete.
    listed: bool,
    pods: BTreeMap<Uid, Evictee>,
    /// The state at the last [`Drain::has_advanced`].
    seen: DrainState,
}

impl Drain {
    pub(crate) fn new(
        now: UnixNanos,
        node: String,
        machine: MachineId,
        instruction: String,
        deadline: UnixNanos,
        cordoned: bool,
    ) -> Self {
        let cordon = if cordoned { Cordon::Done } else { Cordon::Due { at: now, tries: 0 } };
        let grace = deadline.since(now);
        let pods = BTreeMap::new();
        Self {
            node,
            machine,
            instruction,
            deadline,
            grace,
            epoch: 0,
            ordered_in: None,
            cordon,
            outcome: None,
            refusable: None,
            notice: None,
            has_volumes: false,
            stuck: BTreeSet::new(),
            detaching_until: None,
            watched: false,
            listed: false,
            pods,
            seen: DrainState::Cordoning,
        }
    }

    pub(crate) fn is_active(&self) -> bool {
        self.outcome.is_none()
    }

    pub(crate) fn is_refused(&self) -> bool {
        matches!(self.outcome, Some(Outcome::Refused(_)))
    }

    /// Ends a preemption whose node has become protected.
    pub(crate) fn refuse(&mut self, why: String) -> Vec<Step> {
        self.end(Outcome::Refused(why), Vec::new())
    }

    /// Whether the drain has no deadline. A preemption sets one.
    pub(crate) fn is_proposal(&self) -> bool {
        self.deadline == NO_DEADLINE
    }

    /// The drain's progress, or `None` if it is not a proposal.
    pub(crate) fn proposal_state(&self) -> Option<DrainState> {
        self.is_proposal().then_some(match (&self.outcome, self.cordon) {
            (Some(_), _) => DrainState::Empty,
            (None, _) if self.detaching_until.is_some() => DrainState::Detaching,
            (None, Cordon::Done) => DrainState::Evicting,
            (None, _) => DrainState::Cordoning,
        })
    }

    /// Whether a proposal's state has changed since the last call.
    pub(crate) fn has_advanced(&mut self) -> bool {
        self.proposal_state().is_some_and(|state| std::mem::replace(&mut self.seen, state) != state)
    }

    /// The write that deletes one of the node's pods.
    pub(crate) fn deletion(&self, uid: &str) -> Option<Write> {
        self.pods.get(uid).map(|evictee| delete(&evictee.pod))
    }

    pub(crate) fn pod(&mut self, now: UnixNanos, pod: &Arc<Pod>) {
        match self.pods.get_mut(&pod.uid) {
            Some(known) => known.pod = pod.clone(),
            None => {
                self.pods.insert(pod.uid.clone(), Evictee::new(now, pod.clone()));
            }
        }
    }

    pub(crate) fn pod_gone(&mut self, uid: &str) {
        self.pods.remove(uid);
    }

    pub(crate) fn listed(&mut self) {
        self.listed = true;
    }

    /// Records the write ID of the eviction of `uid`.
    pub(crate) fn evicting(&mut self, uid: &str, id: WriteId) {
        if let Some(evictee) = self.pods.get_mut(uid) {
            evictee.ask = Ask::Asked(id);
            evictee.asked_before = true;
        }
    }

    /// Handles a write's result. Returns `None` if the write is not from this drain, `Some(None)` for a
    /// cordon, and the result's metric label for an eviction.
    pub(crate) fn answered(
        &mut self,
        now: UnixNanos,
        id: WriteId,
        result: &Result<(), WriteError>,
        chance: &mut dyn Rng,
    ) -> Option<Option<&'static str>> {
        if let Cordon::Asked { id: asked, tries } = self.cordon
            && asked == id
        {
            self.cordon = match result {
                Ok(()) => {
                    // List again: an earlier list may miss a pod that was bound just before the cordon.
                    self.watched = false;
                    self.listed = false;
                    Cordon::Done
                }
                Err(WriteError::Gone) => Cordon::Gone,
                Err(_) => {
                    let pause = CORDON_PAUSES.get(tries).copied().unwrap_or(FAILURE_PAUSE);
                    Cordon::Due { at: now.after(pause), tries: tries + 1 }
                }
            };
            return Some(None);
        }
        let (uid, evictee) = self.pods.iter_mut().find(|(_, evictee)| evictee.ask == Ask::Asked(id))?;
        let (uid, label) = (uid.clone(), evictee.answered(now, result, chance));
        if matches!(result, Err(WriteError::Gone)) {
            self.pods.remove(&uid);
        }
        Some(Some(label))
    }

    /// Returns the steps that are due. With `force`, the pods that remain at the deadline are deleted.
    pub(crate) fn step(&mut self, now: UnixNanos, permit: Permit<'_>, force: bool) -> Vec<Step> {
        if self.outcome.is_some() {
            return Vec::new();
        }
        let mut steps = Vec::new();
        match self.cordon {
            Cordon::Gone => return self.end(Outcome::Drained, steps),
            Cordon::Due { at, .. } if at <= now => steps.push(Step::Cordon),
            _ => {}
        }
        if self.may_evict() && !self.watched {
            self.watched = true;
            steps.push(Step::Watch);
        }
        self.pods.retain(|uid, _| !self.stuck.contains(uid));
        let remaining = self.pods.values().filter(|evictee| counts(&evictee.pod)).count();
        // An empty node can receive new pods until it is cordoned.
        if self.listed && remaining == 0 && (self.cordon == Cordon::Done || now >= self.deadline) {
            let until = *self.detaching_until.get_or_insert(now.after(DETACH_WAIT).min(self.deadline));
            return if self.has_volumes && now < until { steps } else { self.end(Outcome::Drained, steps) };
        }
        self.detaching_until = None;
        if now >= self.deadline {
            if let Some(why) = self.unevicted() {
                return self.end(Outcome::Refused(why), steps);
            }
            if force && self.listed {
                let left = self.pods.values().filter(|evictee| counts(&evictee.pod));
                steps.extend(left.map(|evictee| Step::Delete(delete(&evictee.pod))));
                return self.end(Outcome::Drained, steps);
            }
            let left = self.left(remaining);
            return self.end(Outcome::Failed(left), steps);
        }
        if self.may_evict() {
            self.evictions(now, permit, &mut steps);
        }
        steps
    }

    /// Why the end of the host would break a disruption budget that a preemption must keep.
    fn unevicted(&self) -> Option<String> {
        self.refusable.filter(|ignored| !ignored.contains(Protection::Budgets))?;
        if !self.listed {
            return Some("its pods could not be listed".to_owned());
        }
        let is_left = |one: &&Evictee| {
            counts(&one.pod) && !one.pod.deleting && one.refused_since.is_some() && one.ask != Ask::Accepted
        };
        let Evictee { pod, message, .. } = self.pods.values().find(is_left)?;
        Some(format!("pod {}/{} could not be evicted: {message}", pod.namespace, pod.name))
    }

    /// Evictions wait for the cordon, or replacement pods could land on the same node. If the cordon keeps
    /// failing, they start anyway, which is better than having the pods killed.
    fn may_evict(&self) -> bool {
        match self.cordon {
            Cordon::Done => true,
            Cordon::Due { tries, .. } | Cordon::Asked { tries, .. } => tries > CORDON_PAUSES.len(),
            Cordon::Gone => false,
        }
    }

    /// Whether only the operator's own pods remain to be evicted.
    fn only_operator_left(&self) -> bool {
        self.listed && !self.pods.values().any(|e| counts(&e.pod) && !e.pod.operator_itself)
    }

    fn evictions(&mut self, now: UnixNanos, permit: Permit<'_>, steps: &mut Vec<Step>) {
        let operator_too = self.only_operator_left();
        let left = self.deadline.since(now);
        for (uid, evictee) in self.pods.iter_mut().filter(|(uid, _)| permit.covers(uid)) {
            let pod = &evictee.pod;
            if !counts(pod) || pod.deleting || (pod.operator_itself && !operator_too) {
                continue;
            }
            if !evictee.told && evictee.refused_since.is_some_and(|since| now.since(since) > BLOCKED) {
                evictee.told = true;
                steps.push(Step::Blocked {
                    namespace: pod.namespace.clone(),
                    name: pod.name.clone(),
                    message: evictee.message.clone(),
                });
            }
            if let Ask::Due(at) = evictee.ask
                && at <= now
            {
                let grace = Duration::from_secs(pod.termination_grace.min(left).as_secs().max(1));
                let write = Write::Evict {
                    pod: uid.clone(),
                    namespace: pod.namespace.clone(),
                    name: pod.name.clone(),
                    grace,
                };
                let first = !evictee.asked_before;
                steps.push(Step::Evict { uid: uid.clone(), write, first, naked: pod.naked });
            }
        }
    }

    fn end(&mut self, outcome: Outcome, mut steps: Vec<Step>) -> Vec<Step> {
        self.outcome = Some(outcome);
        self.pods.clear();
        steps.push(Step::Ended);
        steps
    }

    /// The failure message for an expired drain, listing the remaining pods.
    fn left(&self, remaining: usize) -> String {
        let seconds = self.grace.as_secs();
        if !self.listed {
            return format!("{DEADLINE_EXCEEDED} after {seconds}s: the node's pods could not be listed");
        }
        let pods: Vec<String> = self
            .pods
            .values()
            .filter(|evictee| counts(&evictee.pod))
            .map(|Evictee { pod, message, .. }| {
                let why = if pod.deleting { "terminating" } else { message };
                format!("{}/{}: {why}", pod.namespace, pod.name)
            })
            .collect();
        let plural = if remaining == 1 { "pod remains" } else { "pods remain" };
        format!("{DEADLINE_EXCEEDED} after {seconds}s: {remaining} {plural} ({})", pods.join("; "))
    }

    /// When [`Drain::step`] has something to do next, given the same `permit`.
    pub(crate) fn next_wake(&self, permit: Permit<'_>) -> Option<UnixNanos> {
        if self.outcome.is_some() {
            return None;
        }
        let cordon = match self.cordon {
            Cordon::Due { at, .. } => Some(at),
            _ => None,
        };
        let evict = self.may_evict();
        let operator_too = self.only_operator_left();
        let permitted = self.pods.values().filter(|e| permit.covers(&e.pod.uid));
        let asks = permitted.filter_map(|e| match e.ask {
            Ask::Due(at) if evict && counts(&e.pod) && !e.pod.deleting => {
                (operator_too || !e.pod.operator_itself).then_some(at)
            }
            _ => None,
        });
        let watch = (self.may_evict() && !self.watched).then_some(UnixNanos(i64::MIN));
        asks.chain(cordon)
            .chain(watch)
            .chain(self.detaching_until)
            .chain((!self.is_proposal()).then_some(self.deadline))
            .min()
    }
}

/// The prefix of an expired drain's failure message.
pub(crate) const DEADLINE_EXCEEDED: &str = "drain deadline exceeded";

/// Whether the pod must leave before the node counts as empty.
pub(crate) fn counts(pod: &Pod) -> bool {
    !(pod.daemon_set || pod.mirror || pod.finished)
}

fn delete(pod: &Pod) -> Write {
    Write::DeletePod { pod: pod.uid.clone(), namespace: pod.namespace.clone(), name: pod.name.clone() }
}
