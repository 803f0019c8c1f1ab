//! Finds the pods that get no machine, and lets the other autoscaler try.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, Resources, UnixNanos};
use hashbrown::{HashMap, HashSet};

use crate::objects::Uid;
use crate::placement::model::cluster::PodState;
use crate::placement::model::io::{Effect, PodEvent};
use crate::placement::provisioning::assign::Outcomes;
use crate::placement::provisioning::explanation::{Explainer, Wait, truncated};
use crate::placement::scheduling::requirements::RequirementBuilder;

/// How long a pod waits for one autoscaler before the other may try.
const TURN: Duration = Duration::from_secs(30);
/// How long Karpenter may then buy. It tries a pending pod every ten seconds, and its batch takes up to ten more.
const WINDOW: Duration = Duration::from_secs(25);
/// A pod that neither can serve opens its pools again only after this long. No launch is waited for any longer.
const REPEAT_AFTER: Duration = Duration::from_mins(10);
/// After this many failed launches for a pod, another machine that is coming is no reason to wait.
const FAILED_LAUNCHES: u8 = 2;
/// The most Events for one window.
const MAX_EVENTS: usize = 20;

/// An Unschedulable pod that fits on no node.
#[derive(Debug)]
struct Waiting {
    /// Since when BigFleet has been responsible for it, and has had no machine for it.
    since: UnixNanos,
    machine: Option<MachineId>,
    failed_launches: u8,
    /// When it was last offered to Karpenter.
    offered_at: Option<UnixNanos>,
}

impl Waiting {
    /// Follows what the pod waits for. Returns whether BigFleet's turn is over.
    fn is_overdue(&mut self, Explainer { now, machines, .. }: Explainer<'_>, wait: Wait<'_>) -> bool {
        let coming = wait.machine().and_then(|machine| MachineId::parse(&machine.machine_id).ok());
        if coming != self.machine
            && let Some(last) = std::mem::replace(&mut self.machine, coming)
        {
            // A machine that other pods have got was no failure.
            match machines.all.get(&last).is_some_and(|machine| machine.failed_at.is_none()) {
                true => (self.since, self.failed_launches) = (now, 0),
                false => self.failed_launches = self.failed_launches.saturating_add(1),
            }
        }
        let is_intended = match wait {
            Wait::NoMachine(.., verdict) | Wait::Delayed(_, verdict) => {
                verdict.is_at_limit() || verdict.note_kind.is_policy_rule()
            }
            Wait::Scheduler | Wait::Excluded | Wait::Tainted(..) => true,
            Wait::Coming(..) if self.failed_launches < FAILED_LAUNCHES => return false,
            Wait::Coming(..)
            | Wait::Undecided
            | Wait::NoShard(_)
            | Wait::CannotHelp(_)
            | Wait::Unreported => false,
        };
        if is_intended {
            self.since = now;
        }
        now.since(self.since) >= TURN
    }
}

#[derive(Debug, Default)]
pub(crate) struct Unserved {
    pods: HashMap<Uid, Waiting>,
    /// The NodePools that are open for some pods: until when, and why.
    windows: BTreeMap<Arc<str>, (UnixNanos, String)>,
    /// How many pods were offered to Karpenter.
    pub(super) offered: u64,
}

impl Unserved {
    pub(super) fn is_idle(&self) -> bool {
        self.windows.is_empty()
    }

    pub(super) fn close_windows(&mut self, now: UnixNanos) {
        self.windows.retain(|_, (until, _)| now < *until);
    }

    /// Why a NodePool is open for some pods, if it is.
    pub(super) fn reason(&self, pool: &str) -> Option<String> {
        self.windows.get(pool).map(|(_, why)| why.clone())
    }

    /// Opens the held NodePools for the pods whose turn with BigFleet is over. Returns the NodePools that have let their own
    /// turn pass, each with the requests of such a pod.
    pub(crate) fn review(
        &mut self,
        explainer: Explainer<'_>,
        builder: RequirementBuilder<'_>,
        outcomes: &Outcomes<'_>,
        effects: &mut Vec<Effect>,
    ) -> HashSet<(String, Resources)> {
        let (now, karpenter, mut passed_over) = (builder.now, &builder.pools.karpenter, HashSet::new());
        let (mut before, most_effects) = (std::mem::take(&mut self.pods), effects.len() + MAX_EVENTS);
        if karpenter.gated().next().is_none() {
            return passed_over;
        }
        for replicas in outcomes.chunk_by(|a, b| a.0.template.id == b.0.template.id) {
            let spec = &*replicas[0].0.pod.spec;
            let waiting =
                || replicas.iter().filter(|(pod, outcome)| pod.pod.unschedulable && outcome.node().is_none());
            let Some(longest) = waiting().map(|(pod, _)| now.since(pod.since)).max() else { continue };
            let admitting = builder.pools.of_karpenter.iter().map(|pool| &pool.spec);
            let admitting = Vec::from_iter(admitting.filter(|pool| pool.admits(spec, true).is_ok()));
            let mut held = Vec::from_iter(
                admitting.iter().map(|pool| &pool.name).filter(|name| karpenter.is_held(name)),
            );
            let choice = builder.karpenters_choice(spec).map(|pool| &*pool.name);
            for name in admitting
                .iter()
                .map(|pool| &*pool.name)
                .filter(|name| karpenter.manages(name) && !held.is_empty())
            {
                let entry = (name.to_owned(), spec.requests.clone());
                let turn = if karpenter.launching.contains(name) { REPEAT_AFTER } else { TURN };
                if karpenter.passed_over.contains(&entry) || (choice == Some(name) && longest >= turn) {
                    passed_over.insert(entry);
                }
            }
            held.retain(|name| karpenter.taken(name).is_some_and(|pool| !pool.stays_held()));
            // A replica of a pod that Karpenter could not serve would fare no better.
            let is_recent = |pod: &PodState| {
                before
                    .get(&pod.pod.uid)
                    .and_then(|one| one.offered_at)
                    .is_some_and(|at| now.since(at) < REPEAT_AFTER)
            };
            let was_refused = waiting().any(|(pod, _)| is_recent(pod))
                && !held.iter().any(|name| karpenter.launching.contains(&***name));
            for (pod, outcome) in waiting() {
                let new = Waiting { since: now, machine: None, failed_launches: 0, offered_at: None };
                let mut state = before.remove(&pod.pod.uid).unwrap_or(new);
                let wait = explainer.wait(pod, outcome);
                if choice.is_some() || held.is_empty() {
                    (state.since, state.machine, state.failed_launches) = (now, None, 0);
                } else if state.is_overdue(explainer, wait)
                    && !was_refused
                    && state.offered_at.is_none_or(|at| now.since(at) >= REPEAT_AFTER)
                {
                    (state.offered_at, self.offered) = (Some(now), self.offered + 1);
                    let why = || format!("BigFleet has had no machine for the pod {}", pod.display());
                    for name in &held {
                        self.windows.entry((*name).clone()).or_insert_with(|| (now.after(WINDOW), why()));
                    }
                    effects.extend((effects.len() < most_effects).then(|| event(pod, &held, wait)));
                }
                self.pods.insert(pod.pod.uid.clone(), state);
            }
        }
        passed_over
    }
}

fn event(pod: &PodState, pools: &[&Arc<str>], wait: Wait<'_>) -> Effect {
    let (pools, seconds) = (Vec::from_iter(pools.iter().map(|name| &***name)).join(" or "), TURN.as_secs());
    Effect::PodEvent(PodEvent {
        uid: pod.pod.uid.clone(),
        namespace: pod.pod.spec.namespace.clone(),
        name: pod.pod.name.to_string(),
        warning: true,
        reason: "BigFleetLeftToKarpenter",
        message: truncated(format!(
            "BigFleet has had no machine for this pod for {seconds} s, so Karpenter may now buy one in the NodePool {pools}. {}",
            wait.message(true)
        )),
    })
}
