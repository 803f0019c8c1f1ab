//! Events on pending pods: which machine is coming, or why none is and what to do.

use std::time::Duration;

use bigfleet_net::backoff::exponential;
use bigfleet_types::UnixNanos;
use hashbrown::{HashMap, HashSet};

use super::assign::{Outcome, Outcomes};
use super::explanation::{Explainer, Wait, truncated};
use crate::objects::Uid;
use crate::placement::model::cluster::PodState;
use crate::placement::model::io::PodEvent;

const EVENTS_PER_SECOND: u128 = 100;
/// Kubernetes deletes Events after an hour, so they are repeated while the pod is pending.
const REPEAT_AFTER: Duration = Duration::from_secs(1800);
/// The minimum time between two Events of one kind on one pod. It doubles with each such Event.
const CHANGE_AFTER: Duration = Duration::from_secs(20);
/// The same for what is unavailable, which widens with each failure while the pod waits.
const UNAVAILABLE_CHANGE_AFTER: Duration = Duration::from_secs(5);
/// The delay before a blocked pod gets an Event, because a missing claim or pod often appears within seconds.
const BLOCKED_AFTER: Duration = Duration::from_secs(10);
/// With pod demand, one waiting replica of a workload is told at once that its machine is coming, and the others after
/// this long. A scale-up that ends sooner then costs one Event instead of one for each pod. Warnings are not delayed.
const REPLICAS_AFTER: Duration = Duration::from_secs(30);
/// Those later Events say nothing new about the workload, and come when the control plane is busiest. So they have a lower
/// rate of their own, and no plan is run only for them.
const REPLICA_INTERVAL: Duration = Duration::from_millis(100);
const MAX_REPLICAS_IN_PLAN: u128 = 50;

const COMING: &str = "BigFleetMachineComing";
const UNAVAILABLE: &str = "BigFleetCapacityUnavailable";
const DELAYED: &str = "BigFleetMachineDelayed";
const NO_MACHINE: &str = "BigFleetNoMachine";
const NO_SHARD: &str = "BigFleetShardUnreachable";
const CANNOT_HELP: &str = "BigFleetCannotHelp";
const NOT_REPORTED: &str = "BigFleetNotReported";
const OF_KARPENTER: &str = "BigFleetKarpenterServes";

/// The last Event of a pod.
#[derive(Debug)]
struct Sent {
    reason: &'static str,
    /// The machine that is coming, or the message of a Warning.
    subject: String,
    at: UnixNanos,
    /// How many Events with this reason came directly before it.
    repeats: u32,
}

impl Sent {
    fn is_recent(&self, now: UnixNanos) -> bool {
        now.since(self.at) < exponential(CHANGE_AFTER, REPEAT_AFTER, self.repeats)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Notices {
    sent: HashMap<Uid, Sent>,
    /// By workload: what one of its pods was last told is unavailable.
    unavailable: HashMap<Uid, Sent>,
    /// The time up to which the rate limit's tokens are spent.
    used_until: Option<UnixNanos>,
    /// When a further replica was last told that its machine is coming.
    replica_told: Option<UnixNanos>,
    /// Whether the rate limit held Events back.
    pub(crate) behind: bool,
}

impl Notices {
    /// The Events that are due. `of_karpenter` are the templates of the pods that Karpenter serves.
    pub(crate) fn due(
        &mut self,
        explainer: Explainer<'_>,
        outcomes: &Outcomes<'_>,
        of_karpenter: &HashSet<u64>,
    ) -> Vec<PodEvent> {
        let Explainer { now, cluster, config, .. } = explainer;
        self.sent.retain(|uid, _| cluster.pending.contains(uid));
        let saved_up = self.used_until.map_or(Duration::MAX, |at| now.since(at)).min(Duration::from_secs(1));
        let allowed = usize::try_from(saved_up.as_millis() * EVENTS_PER_SECOND / 1000).unwrap_or(0);
        let idle = self.replica_told.map_or(Duration::MAX, |at| now.since(at));
        let mut replicas = (idle.as_millis() / REPLICA_INTERVAL.as_millis()).min(MAX_REPLICAS_IN_PLAN);
        let mut events = Vec::new();
        self.behind = false;
        let is_told = |pod: &&PodState| self.sent.get(&pod.pod.uid).is_some_and(|last| last.reason == COMING);
        let mut told_workloads: HashSet<&Uid> =
            outcomes.iter().map(|(pod, _)| *pod).filter(is_told).filter_map(owner).collect();
        for (pod, outcome) in outcomes {
            let last = self.sent.get(&pod.pod.uid).filter(|last| now.since(last.at) < REPEAT_AFTER);
            let Some((reason, subject, message)) = notice(now, pod, explainer.wait(pod, outcome), last)
            else {
                continue;
            };
            let is_karpenters = reason == CANNOT_HELP && of_karpenter.contains(&pod.template.id);
            let reason = if is_karpenters { OF_KARPENTER } else { reason };
            let same = last.filter(|last| last.reason == reason);
            if same.is_some_and(|last| last.subject == subject || last.is_recent(now)) {
                continue;
            }
            let sent = Sent { reason, subject, at: now, repeats: same.map_or(0, |last| last.repeats + 1) };
            let is_first_news = config.pod_demand && reason == COMING && last.is_none();
            if is_first_news && owner(pod).is_some_and(|uid| !told_workloads.insert(uid)) {
                if replicas == 0 || now.since(pod.since) < REPLICAS_AFTER {
                    continue;
                }
                (replicas, self.replica_told) = (replicas - 1, Some(now));
            }
            if events.len() == allowed {
                self.behind = true;
                break;
            }
            self.sent.insert(pod.pod.uid.clone(), sent);
            events.push(event(pod, reason, message));
        }
        self.tell_unavailable(explainer, outcomes, (&mut events, allowed));
        if !events.is_empty() {
            let unused = (allowed - events.len()) as u128 * 1_000_000_000 / EVENTS_PER_SECOND;
            self.used_until = Some(UnixNanos(now.0.saturating_sub(i64::try_from(unused).unwrap_or(0))));
        }
        events
    }

    /// Tells one pod of each workload why its machine is not the cheapest one, or comes late.
    fn tell_unavailable(
        &mut self,
        Explainer { now, supply, .. }: Explainer<'_>,
        outcomes: &Outcomes<'_>,
        (events, allowed): (&mut Vec<PodEvent>, usize),
    ) {
        let mut before = std::mem::take(&mut self.unavailable);
        for (pod, outcome) in outcomes {
            self.unavailable.extend(before.remove_entry(pod.workload()));
            let Outcome::Listed { key, .. } = outcome else { continue };
            let Some(what) = supply.verdict(key).map(|verdict| &verdict.unavailable) else { continue };
            let is_told =
                |last: &Sent| last.subject == *what || now.since(last.at) < UNAVAILABLE_CHANGE_AFTER;
            if what.is_empty() || self.unavailable.get(pod.workload()).is_some_and(is_told) {
                continue;
            }
            if events.len() == allowed {
                self.behind = true;
                continue;
            }
            let sent = Sent { reason: UNAVAILABLE, subject: what.clone(), at: now, repeats: 0 };
            self.unavailable.insert(pod.workload().clone(), sent);
            let message =
                format!("Other machines are preferred for this pod, and may cost more, while {what}.");
            events.push(event(pod, UNAVAILABLE, truncated(message)));
        }
    }
}

fn event(pod: &PodState, reason: &'static str, message: String) -> PodEvent {
    let (uid, namespace, name) =
        (pod.pod.uid.clone(), pod.pod.spec.namespace.clone(), pod.pod.name.to_string());
    PodEvent { uid, namespace, name, warning: ![COMING, OF_KARPENTER].contains(&reason), reason, message }
}

fn owner(pod: &PodState) -> Option<&Uid> {
    pod.pod.spec.owner.as_ref().map(|owner| &owner.uid)
}

/// Whether a pod has been pending long enough to be reported as blocked.
pub(crate) fn is_lasting(now: UnixNanos, pod: &PodState) -> bool {
    now.since(pod.since) >= BLOCKED_AFTER
}

/// The reason, subject and message of the Event that a pod should get, if any.
fn notice(
    now: UnixNanos,
    pod: &PodState,
    wait: Wait<'_>,
    last: Option<&Sent>,
) -> Option<(&'static str, String, String)> {
    let reason = match wait {
        Wait::Undecided | Wait::Scheduler | Wait::Excluded => return None,
        Wait::CannotHelp(_) if !is_lasting(now, pod) => return None,
        Wait::CannotHelp(_) => CANNOT_HELP,
        Wait::NoMachine(..) => NO_MACHINE,
        Wait::NoShard(_) => NO_SHARD,
        Wait::Delayed(..) | Wait::Tainted(..) => DELAYED,
        Wait::Unreported => NOT_REPORTED,
        Wait::Coming(machine, verdict, _) => {
            // Positions shift whenever a replica is bound. Emit no new Event while the pod's machine is still
            // coming.
            let still_coming =
                |last: &Sent| verdict.machines.iter().any(|one| one.machine_id == last.subject);
            return (!last.is_some_and(still_coming))
                .then(|| (COMING, machine.machine_id.clone(), wait.message(true)));
        }
    };
    let message = wait.message(true);
    Some((reason, message.clone(), message))
}
