//! What readers are told beside the engine's verdicts: machines that are not coming, and why.
//!
//! The engine decides as if every action succeeded. Where that is not so, a verdict alone would call a Need satisfied
//! whose pods keep waiting.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::{Action, ActionKind, Decisions, Shortfall};
use bigfleet_types::{ClusterId, Fingerprint, Need, NeedKey, Resources, UnixNanos, duration};

use super::Control;
use super::failures::Scope;
use super::flight::{Doubt, Flight, Stage, Watch};
use super::obstacle::{self, Cause, Obstacle};
use super::record::Record;
use crate::io::{CallError, Note};

/// Notes on the verdicts of one cycle.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// By the Need's key.
    pub(super) by_need: BTreeMap<NeedKey, Note>,
    /// Deficits that the engine does not know of.
    pub(super) shortfalls: Vec<Shortfall>,
}

/// The capacity that a Need counts on and that an obstacle holds up.
struct HeldUp {
    obstacle: Obstacle,
    need: Arc<Need>,
    capacity: Resources,
}

impl Control {
    /// Why the Need was not getting its machines at the last cycle.
    pub(crate) fn obstacle(&self, key: &NeedKey) -> Option<&Obstacle> {
        self.obstacles.get(key)
    }

    /// Everything that holds back actions for more than one Need.
    pub(crate) fn open_breakers(&self, now: UnixNanos) -> impl Iterator<Item = Obstacle> {
        let streaks = self.failures.open().map(|(scope, streak)| Obstacle::of_streak(scope, streak));
        let stock_outs = self.cool.stock_outs(now).map(|(_, obstacle)| obstacle);
        self.halted_by(now).into_iter().chain(streaks).chain(stock_outs)
    }

    /// Finds what of `decisions` will not happen. Call it before any of them has begun.
    pub(super) fn notes(&mut self, now: UnixNanos, decisions: &Decisions) -> Notes {
        self.protection.expire(now);
        let mut notes = Notes::default();
        let mut obstacles = BTreeMap::new();
        for (key, HeldUp { obstacle, need, capacity }) in self.held_up(now, decisions) {
            let is_short = !obstacle.cause.is_intended() && !self.demand.is_replacement(&key);
            let residual = self.open.get(&key).map_or(&Resources::EMPTY, |verdict| &verdict.residual);
            let missing = is_short.then(|| at_most(&residual.add(&capacity), &need.aggregate));
            let shortfall = |deficit| Shortfall { key: key.clone(), need, deficit, preempted: false };
            notes.shortfalls.extend(missing.clone().map(shortfall));
            notes.by_need.insert(key.clone(), Note { cause: obstacle.message.clone(), missing });
            obstacles.insert(key, obstacle);
        }
        for (key, obstacle) in self.out_of_reach(now, &obstacles) {
            notes.by_need.insert(key.clone(), Note { cause: obstacle.message.clone(), missing: None });
            obstacles.insert(key, obstacle);
        }
        for (key, obstacle) in &mut obstacles {
            if let Some(before) = self.obstacles.get(key).filter(|before| before.cause == obstacle.cause) {
                obstacle.since = obstacle.since.min(before.since);
            }
        }
        for cause in Cause::ALL {
            let needs = obstacles.values().map(|obstacle| i64::from(obstacle.cause == cause)).sum();
            self.safety_metrics.obstructed_needs.get_or_create(&[("cause", cause.label())]).set(needs);
        }
        self.obstacles = obstacles;
        notes
    }

    /// By Need, the machines that were chosen or are on their way and that something holds up.
    fn held_up(&self, now: UnixNanos, decisions: &Decisions) -> BTreeMap<NeedKey, HeldUp> {
        let halted = self.halted_by(now);
        let chosen = decisions.actions.iter().map(|action| (action, None));
        let started = self
            .fleet
            .in_flight()
            .filter_map(|(_, flight)| Some((&flight.work.as_ref()?.action, Some(flight))));
        let mut held: BTreeMap<NeedKey, HeldUp> = BTreeMap::new();
        // The actions of a Need follow each other, and mostly nothing holds them up.
        let mut unhindered: Option<&NeedKey> = None;
        for (action, flight) in chosen.chain(started) {
            let (Some(key), Some(need)) = (&action.need_key, &action.need) else { continue };
            if flight.is_none() && unhindered == Some(key) && self.failures.is_empty() {
                continue;
            }
            let Some(record) = self.fleet.get(&action.machine) else { continue };
            let obstacle = match flight {
                None => halted.clone().or_else(|| self.kept_waiting_by(now, &key.cluster)),
                Some(flight) => self.delays(record, flight),
            };
            let Some(obstacle) = obstacle.or_else(|| self.keeps_out(now, action, key, record)) else {
                unhindered = Some(key);
                continue;
            };
            let new = || HeldUp { obstacle, need: need.clone(), capacity: Resources::EMPTY };
            let held = held.entry(key.clone()).or_insert_with(new);
            // What a preemption would free is part of the verdict's residual already.
            if action.kind != ActionKind::Preempt {
                held.capacity = held.capacity.add(record.machine.capacity());
            }
        }
        held
    }

    /// Why nothing at all begins, or reaches the provider.
    pub(super) fn halted_by(&self, now: UnixNanos) -> Option<Obstacle> {
        if self.is_paused() {
            Some(Obstacle::new(Cause::Paused, "paused", now))
        } else if self.config.dry_run {
            Some(Obstacle::new(Cause::DryRun, "dry run", now))
        } else if self.fence.is_latched() {
            let message = format!(
                "the provider takes this shard for an older one; it must be restarted{}",
                self.fencing_hint()
            );
            Some(Obstacle::new(Cause::Fenced, message, now))
        } else {
            let open = || {
                self.breaker
                    .is_open()
                    .then(|| Obstacle::new(Cause::ProviderDown, "the provider does not answer", now))
            };
            self.outage.clone().or_else(open)
        }
    }

    /// Notes whether the provider answers, after any call.
    pub(super) fn note_outage(&mut self, now: UnixNanos, error: Option<&CallError>) {
        let problem = match error {
            Some(CallError::Ambiguous { message, .. }) => Some(("does not answer", message)),
            Some(CallError::Denied(message)) => Some(("denies access", message)),
            _ => None,
        };
        if problem.is_some() != self.outage.is_some() {
            self.outage = problem.map(|(problem, message)| {
                Obstacle::new(
                    Cause::ProviderDown,
                    format!("the provider {problem}: {}", obstacle::shortened(message)),
                    now,
                )
            });
            self.dirty = true;
        }
    }

    /// Whether the cluster's machines need a bootstrap blob and no operator is connected to give it.
    pub(super) fn lacks_operator(&self, cluster: &ClusterId) -> bool {
        !self.config.local_bootstrap && self.sessions.of(cluster).is_none()
    }

    /// Why the cluster's operator gives no bootstrap blobs.
    pub(super) fn kept_waiting_by(&self, now: UnixNanos, cluster: &ClusterId) -> Option<Obstacle> {
        if self.lacks_operator(cluster) {
            Some(Obstacle::new(Cause::NoSession, "no session of the cluster", now))
        } else if !self.config.local_bootstrap && self.bootstraps.is_silent(cluster) {
            Some(Obstacle::new(Cause::OperatorSilent, "the operator does not answer bootstrap requests", now))
        } else {
            None
        }
    }

    /// Why the machine of an action cannot be expected to join.
    fn keeps_out(&self, now: UnixNanos, action: &Action, key: &NeedKey, record: &Record) -> Option<Obstacle> {
        if let Some(reason) = self.bootstraps.refusal(&key.cluster, key.fingerprint) {
            let message = format!("the operator refuses to bootstrap it: {reason}");
            return Some(Obstacle::new(Cause::BootstrapRefused, message, now));
        }
        if self.bootstraps.is_silent(&key.cluster)
            && record.flight.as_ref().is_some_and(|flight| matches!(flight.stage, Stage::Blob { .. }))
        {
            return self.kept_waiting_by(now, &key.cluster);
        }
        if let Some(obstacle) = self.ownership.oversized_gang(key) {
            return Some(obstacle.clone());
        }
        if self.failures.is_empty() {
            return None;
        }
        let [cluster, offering] = Scope::joins(&key.cluster, &record.machine);
        let creates = (action.kind == ActionKind::Provision).then(|| Scope::creates(&record.machine));
        let scopes = [offering, cluster].into_iter().chain(creates);
        let mut open: Vec<_> = scopes.filter_map(|scope| Some((self.failures.get(&scope)?, scope))).collect();
        // One that has stopped probing needs a person.
        open.sort_by_key(|(streak, _)| !streak.is_capped);
        open.first().map(|(streak, scope)| Obstacle::of_streak(scope, streak))
    }

    /// Why an operation under way makes no progress.
    fn delays(&self, record: &Record, flight: &Flight) -> Option<Obstacle> {
        let (id, state, since) = (&record.machine.id, record.state(), record.state_since);
        let (cause, message) = match &flight.stage {
            // The engine no longer counts on it.
            _ if record.extra().withheld => return None,
            _ if self.outage.is_some() => return self.outage.clone(),
            Stage::Watch(Watch { doubt: Some(Doubt::Silent), .. }) => {
                (Cause::ProviderDown, format!("the provider did not answer a call for machine {id}"))
            }
            _ if self.removals.is_unknown(id) => {
                (Cause::ProviderDown, format!("the provider does not know machine {id}"))
            }
            _ if record.extra().stuck => (
                Cause::Stuck,
                format!(
                    "machine {id} has been {state} for more than {}",
                    duration::print(self.patience(record))
                ),
            ),
            _ => return None,
        };
        Some(Obstacle::new(cause, message, since))
    }

    /// For unmet Needs, machines that would serve them and that the engine may not use.
    fn out_of_reach(
        &mut self,
        now: UnixNanos,
        known: &BTreeMap<NeedKey, Obstacle>,
    ) -> Vec<(NeedKey, Obstacle)> {
        let failing = self.failures.open().filter(|(scope, _)| matches!(scope, Scope::Creates(_)));
        let failing = failing.map(|(scope, streak)| (&streak.machine, Obstacle::of_streak(scope, streak)));
        let offerings: Vec<_> =
            failing.chain(self.cool.stock_outs(now)).chain(self.ownership.withheld_offerings()).collect();
        let no_domains = self.ownership.lack_of_domains(now);
        let mut by_profile: BTreeMap<Fingerprint, Option<Obstacle>> = BTreeMap::new();
        let mut found = Vec::new();
        for verdict in
            self.open.iter().filter(|verdict| !verdict.satisfied && !known.contains_key(&verdict.key))
        {
            let profile = &verdict.need.profile;
            let offering = offerings.iter().find(|(machine, _)| {
                machine.capacity().covers(&verdict.need.min_unit)
                    && bigfleet_engine::matches(profile, machine)
            });
            let obstacle =
                offering.map(|(_, obstacle)| obstacle).or(no_domains.as_ref()).cloned().or_else(|| {
                    let limit = self.settings.silent_cluster_protection;
                    let protected = || self.protection.obstacle(now, limit, profile, &self.fleet);
                    by_profile.entry(verdict.key.fingerprint).or_insert_with(protected).clone()
                });
            found.extend(obstacle.map(|obstacle| (verdict.key.clone(), obstacle)));
        }
        found
    }
}

/// The amounts of `limit`, each lowered to that of `amounts`.
fn at_most(amounts: &Resources, limit: &Resources) -> Resources {
    Resources::from_amounts(
        limit.iter().map(|(name, most)| (name.clone(), most.min(amounts.get(name.as_str())))),
    )
}
