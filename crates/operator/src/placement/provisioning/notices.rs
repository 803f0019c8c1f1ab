//! Events on pending pods: which machine is coming, or why none is and what to do.

use std::time::Duration;

use bigfleet_proto::v1alpha1::MachineComing;
use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_types::{Operator, Profile, Requirement, UnixNanos, keys};
use hashbrown::HashMap;

use super::assign::{Outcome, Outcomes};
use crate::io::Uid;
use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::io::PodEvent;
use crate::placement::model::listing::{Listing, Row, UnitKey};
use crate::placement::model::supply::{Supply, Verdict};

const EVENTS_PER_SECOND: u128 = 100;
/// Kubernetes deletes Events after an hour, so they are repeated while the pod is pending.
const REPEAT_AFTER: Duration = Duration::from_secs(1800);
/// The minimum time between two Events of one kind on one pod.
const CHANGE_AFTER: Duration = Duration::from_secs(20);
/// The delay before a blocked pod gets an Event, because a missing claim or pod often appears within seconds.
const BLOCKED_AFTER: Duration = Duration::from_secs(10);
const MAX_MESSAGE_BYTES: usize = 1024;

const COMING: &str = "BigFleetMachineComing";
const DELAYED: &str = "BigFleetMachineDelayed";
const NO_MACHINE: &str = "BigFleetNoMachine";
const CANNOT_HELP: &str = "BigFleetCannotHelp";

/// The last Event of a pod.
#[derive(Debug)]
struct Sent {
    reason: &'static str,
    /// The machine that is coming, or the message of a Warning.
    subject: String,
    at: UnixNanos,
}

#[derive(Debug, Default)]
pub(crate) struct Notices {
    sent: HashMap<Uid, Sent>,
    /// The time up to which the rate limit's tokens are spent.
    used_until: Option<UnixNanos>,
    /// Whether the rate limit held Events back.
    pub(crate) behind: bool,
}

impl Notices {
    /// The Events that are due.
    pub(crate) fn due(
        &mut self,
        now: UnixNanos,
        cluster: &Cluster,
        outcomes: &Outcomes<'_>,
        (listing, supply): (&Listing, &Supply),
    ) -> Vec<PodEvent> {
        self.sent.retain(|uid, _| cluster.pending.contains(uid));
        let saved_up = self.used_until.map_or(Duration::MAX, |at| now.since(at)).min(Duration::from_secs(1));
        let allowed = usize::try_from(saved_up.as_millis() * EVENTS_PER_SECOND / 1000).unwrap_or(0);
        let mut events = Vec::new();
        self.behind = false;
        for (pod, outcome) in outcomes.iter().filter(|(pod, _)| cluster.requests.of(&pod.pod).is_some()) {
            let last = self.sent.get(&pod.pod.uid).filter(|last| now.since(last.at) < REPEAT_AFTER);
            let Some((reason, subject, mut message)) = notice(now, pod, outcome, last, (listing, supply))
            else {
                continue;
            };
            if last.is_some_and(|last| {
                last.reason == reason && (last.subject == subject || now.since(last.at) < CHANGE_AFTER)
            }) {
                continue;
            }
            if events.len() == allowed {
                self.behind = true;
                break;
            }
            message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
            self.sent.insert(pod.pod.uid.clone(), Sent { reason, subject, at: now });
            events.push(PodEvent {
                uid: pod.pod.uid.clone(),
                namespace: pod.pod.spec.namespace.clone(),
                name: pod.pod.name.to_string(),
                warning: reason != COMING,
                reason,
                message,
            });
        }
        if !events.is_empty() {
            let unused = (allowed - events.len()) as u128 * 1_000_000_000 / EVENTS_PER_SECOND;
            self.used_until = Some(UnixNanos(now.0.saturating_sub(i64::try_from(unused).unwrap_or(0))));
        }
        events
    }
}

/// Whether a pod has been pending long enough to be reported as blocked.
pub(crate) fn is_lasting(now: UnixNanos, pod: &PodState) -> bool {
    now.since(pod.since) >= BLOCKED_AFTER
}

/// The reason, subject and message of the Event that a pod should get, if any.
fn notice(
    now: UnixNanos,
    pod: &PodState,
    outcome: &Outcome,
    last: Option<&Sent>,
    (listing, supply): (&Listing, &Supply),
) -> Option<(&'static str, String, String)> {
    let warning = |reason, message: String| Some((reason, message.clone(), message));
    match outcome {
        Outcome::Waiting | Outcome::Assigned(_) => None,
        Outcome::Blocked(_) if !is_lasting(now, pod) => None,
        Outcome::Blocked(why) => {
            warning(CANNOT_HELP, format!("No machine is requested for this pod: {why}."))
        }
        Outcome::Listed { key, row, position, short } => {
            let verdict = supply.verdict(key)?;
            if *short && verdict.unserved > 0 {
                let (why, note) = (unserved(listing.row(*row), key, verdict), &verdict.note);
                let message = match verdict.reason {
                    _ if note.is_empty() => why,
                    // An offering that is withheld looks to the engine as if the fleet had no such machine.
                    Reason::NoMatchingMachine => format!("No machine is coming for this pod: {note}."),
                    _ => format!("{why} The shard adds: {note}."),
                };
                return warning(NO_MACHINE, message);
            }
            let machine = machine_at(&verdict.machines, *position)?;
            if !verdict.note.is_empty() {
                let message = format!(
                    "A machine was chosen for this pod, but it is not being delivered: {}.",
                    verdict.note
                );
                return warning(DELAYED, message);
            }
            // Positions shift whenever a replica is bound. Emit no new Event while the pod's machine is still
            // coming.
            let still_coming =
                |last: &Sent| verdict.machines.iter().any(|one| one.machine_id == last.subject);
            (!last.is_some_and(still_coming)).then(|| (COMING, machine.machine_id.clone(), coming(machine)))
        }
    }
}

fn machine_at(machines: &[MachineComing], position: u64) -> Option<&MachineComing> {
    let mut pods = 0_u64;
    machines.iter().find(|machine| {
        pods = pods.saturating_add(u64::try_from(machine.pods).unwrap_or(0));
        position < pods
    })
}

fn coming(machine: &MachineComing) -> String {
    let details: Vec<&str> =
        [&*machine.instance_type, &machine.zone].into_iter().filter(|text| !text.is_empty()).collect();
    let details = if details.is_empty() { String::new() } else { format!(" ({})", details.join(", ")) };
    let first = if machine.preempted { ", once it has left another cluster" } else { "" };
    format!("Machine {}{details} is joining the cluster for this pod{first}.", machine.machine_id)
}

fn unserved(row: &Row, key: &UnitKey, verdict: &Verdict) -> String {
    let profile = &row.profile;
    let excludes_types =
        |one: &Requirement| one.operator == Operator::NotIn && &*one.key == keys::INSTANCE_TYPE;
    let relearn = if profile.requirements().iter().any(excludes_types) {
        " If new nodes no longer have those taints or labels, delete the ConfigMap bigfleet-operator-state and \
         restart the operator."
    } else {
        ""
    };
    let preempt = if row.never_preempts { "" } else { " or raise its priority" };
    let (requests, constraints) = (&key.resources, constraints(profile));
    let matching = if constraints.is_empty() { String::new() } else { format!(" with {constraints}") };
    match verdict.reason {
        Reason::NoMatchingMachine => format!(
            "The fleet has no machine{matching}. Relax the pod's node selector, affinity or tolerations, or add such machines \
             to the provider.{relearn}"
        ),
        Reason::TooLarge => format!(
            "The pod requests {requests}, and no machine{matching} holds that: after DaemonSets the largest offers {}. Lower \
             the requests, or add larger machines to the provider.",
            verdict.largest
        ),
        Reason::NoDomain => format!(
            "The pod's group must share one {}, and none has machines for all of its pods. Make the group smaller, or add \
             machines to one domain.",
            profile.same().map_or("domain", |same| &same.key)
        ),
        Reason::OutOfCapacity | Reason::TooExpensive | Reason::Unspecified => format!(
            "Every machine{matching} that would hold this pod ({requests}) is in use or unavailable. It gets the next free \
             one; to run it sooner, add machines to the provider{preempt}."
        ),
    }
}

/// The requirements of a row in the syntax of a label selector.
fn constraints(profile: &Profile) -> String {
    let terms = profile.requirements().iter().filter_map(|requirement| {
        let (key, values) = (&requirement.key, requirement.values.join(", "));
        match requirement.operator {
            Operator::In => Some(format!("{key} in ({values})")),
            Operator::NotIn if &**key == keys::INSTANCE_TYPE => Some(format!(
                "a type other than {values} (excluded by the pod, or by their nodes' taints, labels or DaemonSet ports)"
            )),
            Operator::NotIn => Some(format!("{key} notin ({values})")),
            Operator::Exists if &**key == keys::INSTANCE_TYPE => None,
            Operator::Exists => Some(key.to_string()),
            Operator::DoesNotExist => Some(format!("!{key}")),
            Operator::Same => None,
        }
    });
    terms.collect::<Vec<_>>().join(", ")
}
