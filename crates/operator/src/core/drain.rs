//! The state machine that evicts one node's pods before a deadline.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::chance::Rng;
use bigfleet_types::{MachineId, Protection, Protections, UnixNanos};

use super::retry;
use crate::io::{Write, WriteError, WriteId};
use crate::objects::{Pod, Uid};
use crate::placement::DrainState;

/// The sentinel deadline of a proposal, which never expires.
pub(super) const NO_DEADLINE: UnixNanos = UnixNanos(i64::MAX);
/// The retry delay after a failure other than a refusal.
const FAILURE_PAUSE: Duration = Duration::from_secs(5);
/// An Event is emitted when an eviction has been blocked for longer than this.
const BLOCKED: Duration = Duration::from_secs(30);
/// How long an empty node waits for its volumes to be detached.
const DETACH_WAIT: Duration = Duration::from_secs(60);
/// The delays before the first cordon retries. Later retries use `FAILURE_PAUSE`.
const CORDON_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(2)];

/// How a drain ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    Drained,
    /// The deadline passed. The message lists the remaining pods.
    Failed(String),
    /// The node of a preemption is protected, for this reason. It stays cordoned until the shard has taken the drain back.
    Refused(String),
}

/// The progress of the cordon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cordon {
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

/// An action that a drain asks the core to perform.
#[derive(Debug)]
pub(super) enum Step {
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
pub(super) struct Notice {
    pub(super) reason: &'static str,
    pub(super) message: String,
}

#[derive(Debug)]
pub(super) struct Drain {
    pub(super) node: String,
    pub(super) machine: MachineId,
    pub(super) instruction: String,
    pub(super) deadline: UnixNanos,
    /// The grace period from which the deadline was computed.
    pub(super) grace: Duration,
    /// The epoch of the shard process that last ordered the drain, or 0 if unknown.
    pub(super) epoch: i64,
    /// The session that last delivered an instruction for the drain, or `None` if there was no instruction.
    pub(super) ordered_in: Option<u64>,
    pub(super) cordon: Cordon,
    pub(super) outcome: Option<Outcome>,
    /// For a preemption that the operator may still refuse: the protections that do not count.
    pub(super) refusable: Option<Protections>,
    /// The Event to emit once the node is cordoned.
    pub(super) notice: Option<Notice>,
    /// Whether volumes of the evicted pods are still attached. If the kubelet stopped now, their next pods would
    /// wait six minutes for them.
    pub(super) has_volumes: bool,
    /// The pods that still exist long after their grace period. They are not waited for.
    pub(super) stuck: BTreeSet<Uid>,
    /// Until when the empty node waits for its volumes.
    detaching_until: Option<UnixNanos>,
    /// Whether the pod list that [`Drain::listed`] refers to has been requested.
    watched: bool,
    /// Whether [`Drain::pods`] is complete.
    listed: bool,
    pods: BTreeMap<Uid, Evictee>,
    /// The pods that a proposal may evict so far.
    permitted: BTreeSet<Uid>,
}

#[derive(Debug)]
struct Evictee {
    pod: Arc<Pod>,
    ask: Ask,
    asked_before: bool,
    refused_since: Option<UnixNanos>,
    told: bool,
    message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ask {
    Due(UnixNanos),
    Asked(WriteId),
    /// The eviction was accepted and the pod is terminating.
    Accepted,
}

impl Drain {
    pub(super) fn new(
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
            permitted: BTreeSet::new(),
        }
    }

    pub(super) fn is_active(&self) -> bool {
        self.outcome.is_none()
    }

    pub(super) fn is_refused(&self) -> bool {
        matches!(self.outcome, Some(Outcome::Refused(_)))
    }

    /// Ends a preemption whose node has become protected.
    pub(super) fn refuse(&mut self, why: String) -> Vec<Step> {
        self.end(Outcome::Refused(why), Vec::new())
    }

    /// Whether the drain has no deadline. A preemption sets one.
    pub(super) fn is_proposal(&self) -> bool {
        self.deadline == NO_DEADLINE
    }

    /// The drain's progress, or `None` if it is not a proposal.
    pub(super) fn proposal_state(&self) -> Option<DrainState> {
        self.is_proposal().then_some(match (&self.outcome, self.cordon) {
            (Some(_), _) => DrainState::Empty,
            (None, _) if self.detaching_until.is_some() => DrainState::Detaching,
            (None, Cordon::Done) => DrainState::Evicting,
            (None, _) => DrainState::Cordoning,
        })
    }

    /// Lets a proposal evict these pods.
    pub(super) fn permit(&mut self, pods: &[Uid]) {
        self.permitted.extend(pods.iter().cloned());
    }

    /// The write that deletes one of the node's pods.
    pub(super) fn deletion(&self, uid: &str) -> Option<Write> {
        self.pods.get(uid).map(|evictee| delete(&evictee.pod))
    }

    pub(super) fn pod(&mut self, now: UnixNanos, pod: &Arc<Pod>) {
        match self.pods.get_mut(&pod.uid) {
            Some(known) => known.pod = pod.clone(),
            None => {
                let evictee = Evictee {
                    pod: pod.clone(),
                    ask: Ask::Due(now),
                    asked_before: false,
                    refused_since: None,
                    told: false,
                    message: "not evicted yet".to_owned(),
                };
                self.pods.insert(pod.uid.clone(), evictee);
            }
        }
    }

    pub(super) fn pod_gone(&mut self, uid: &str) {
        self.pods.remove(uid);
    }

    pub(super) fn listed(&mut self) {
        self.listed = true;
    }

    /// Records the write ID of the eviction of `uid`.
    pub(super) fn evicting(&mut self, uid: &str, id: WriteId) {
        if let Some(evictee) = self.pods.get_mut(uid) {
            evictee.ask = Ask::Asked(id);
            evictee.asked_before = true;
        }
    }

    /// Handles a write's result. Returns `None` if the write is not from this drain, `Some(None)` for a
    /// cordon, and the result's metric label for an eviction.
    pub(super) fn answered(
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
        let label = match result {
            Ok(()) => {
                evictee.ask = Ask::Accepted;
                evictee.message = "terminating".to_owned();
                "accepted"
            }
            Err(WriteError::Gone) => {
                let uid = uid.clone();
                self.pods.remove(&uid);
                return Some(Some("gone"));
            }
            // The API server gave up updating a disruption budget. The pod is still there.
            Err(WriteError::Conflict) => {
                evictee.ask = Ask::Due(now.after(retry::after_refusal(chance)));
                evictee.message = "the eviction conflicted with another update".to_owned();
                "conflict"
            }
            Err(WriteError::TooMany { retry_after, message }) => {
                let pause = retry_after.unwrap_or_else(|| retry::after_refusal(chance));
                evictee.ask = Ask::Due(now.after(pause));
                evictee.refused_since.get_or_insert(now);
                evictee.message.clone_from(message);
                "refused"
            }
            Err(WriteError::Other(message)) => {
                evictee.ask = Ask::Due(now.after(FAILURE_PAUSE));
                evictee.refused_since.get_or_insert(now);
                evictee.message.clone_from(message);
                "failed"
            }
        };
        Some(Some(label))
    }

    /// Returns the steps that are due. `evict` is false while too many other drains are running.
    pub(super) fn step(&mut self, now: UnixNanos, evict: bool, force: bool) -> Vec<Step> {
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
        if evict && self.may_evict() {
            self.evictions(now, &mut steps);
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

    fn evictions(&mut self, now: UnixNanos, steps: &mut Vec<Step>) {
        let operator_too = self.only_operator_left();
        let (left, is_proposal) = (self.deadline.since(now), self.is_proposal());
        for (uid, evictee) in &mut self.pods {
            let pod = &evictee.pod;
            if is_proposal && !self.permitted.contains(uid) {
                continue;
            }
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

    /// When [`Drain::step`] has something to do next, given the same `evict`.
    pub(super) fn next_wake(&self, evict: bool) -> Option<UnixNanos> {
        if self.outcome.is_some() {
            return None;
        }
        let cordon = match self.cordon {
            Cordon::Due { at, .. } => Some(at),
            _ => None,
        };
        let evict = evict && self.may_evict();
        let operator_too = self.only_operator_left();
        let permitted =
            self.pods.values().filter(|e| !self.is_proposal() || self.permitted.contains(&e.pod.uid));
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
pub(super) const DEADLINE_EXCEEDED: &str = "drain deadline exceeded";

/// Whether the pod must leave before the node counts as empty.
pub(super) fn counts(pod: &Pod) -> bool {
    !(pod.daemon_set || pod.mirror || pod.finished)
}

fn delete(pod: &Pod) -> Write {
    Write::DeletePod { pod: pod.uid.clone(), namespace: pod.namespace.clone(), name: pod.name.clone() }
}
