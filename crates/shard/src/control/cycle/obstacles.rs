//! Finds the obstacles that keep machines from reaching a Need.
//!
//! The engine decides as if every action succeeded. Without these notes, a verdict would call a Need
//! satisfied while its pods keep waiting.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::Restraint;
use bigfleet_engine::{Action, ActionKind, Decisions, Shortfall};
use bigfleet_types::{Fingerprint, Machine, Need, NeedKey, Resources, UnixNanos, duration};

use crate::cause::Cause;
use crate::control::actions::admission::Admission;
use crate::control::cycle::provider_faults::FaultFinder;
use crate::control::handler::handler;
use crate::control::state::denial::Denial;
use crate::control::state::inventory::operation::{InFlight, Poll, Stage, Unconfirmed};
use crate::control::state::inventory::record::Record;
use crate::control::state::obstacle::{Obstacle, describe_offering};
use crate::control::state::restrictions::failures::FailureScope;
use crate::control::state::restrictions::shapes::has_no_host_yet;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Inventory, Operators, Ownership, Placement, Providers,
    Reconcile, Restrictions, Sessions,
};
use crate::frames::note_kind;
use crate::io::Note;

/// Notes on the verdicts of one cycle.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    /// By the Need's key.
    pub(crate) by_need: BTreeMap<NeedKey, Note>,
    /// Shortfalls caused by obstacles, which the engine does not know of.
    pub(crate) shortfalls: Vec<Shortfall>,
}

/// Capacity that a Need counts on and an obstacle delays.
struct Delayed {
    obstacle: Obstacle,
    need: Arc<Need>,
    capacity: Resources,
}

handler! {
    /// Annotates the verdicts of a cycle.
    struct ObstacleFinder {
        reads {
            ctx: Context,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            sessions: Sessions,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            demand: Demand,
            reconcile: Reconcile,
        }
        writes { restrictions: Restrictions, results: CycleResults }
    }
}

impl ObstacleFinder<'_> {
    /// Finds the parts of `decisions` that will not happen. Call it before any of the actions has started.
    pub(crate) fn find_obstacles(&mut self, now: UnixNanos, decisions: &Decisions) -> Notes {
        self.restrictions.protection.expire(now);
        let mut notes = Notes::default();
        let mut obstacles = BTreeMap::new();
        for (key, Delayed { obstacle, need, capacity }) in self.delayed_capacity(now, decisions) {
            let is_short = !obstacle.cause.is_intended() && !self.demand.is_replacement(&key);
            let residual =
                self.results.open_verdicts.get(&key).map_or(&Resources::EMPTY, |verdict| &verdict.residual);
            let missing = is_short.then(|| at_most(&residual.add(&capacity), &need.aggregate));
            let shortfall = |deficit| Shortfall { key: key.clone(), need, deficit, preempted: false };
            notes.shortfalls.extend(missing.clone().map(shortfall));
            notes.by_need.insert(key.clone(), Note { cause: obstacle.message.clone(), missing });
            obstacles.insert(key, obstacle);
        }
        // A limit holds whatever the supply. Another rule is only the reason if no free machine is withheld.
        let (limits, rules): (Vec<_>, Vec<_>) =
            self.engine.last().restraints.iter().partition(|(_, restraint)| is_limit(restraint));
        let supply = self.unavailable_supply(now, &obstacles);
        let finder = FaultFinder!(self);
        let faults = finder.faults(now);
        let restrained = |(key, restraint): (&NeedKey, &Restraint)| {
            let of_provider = match restraint {
                Restraint::Provider(name) => Some(finder.exclusion(now, &faults, key, name)),
                Restraint::Uncounted => finder.uncounted(now, None),
                _ => None,
            };
            let of_policy = || Obstacle {
                kind: note_kind(restraint),
                ..Obstacle::new(Cause::PolicyLimit, restraint.to_string(), now)
            };
            (key.clone(), of_provider.unwrap_or_else(of_policy))
        };
        let (limits, rules) = (limits.into_iter().map(restrained), rules.into_iter().map(restrained));
        for (key, obstacle) in limits.chain(supply).chain(rules).chain(self.denials(now, decisions)) {
            let note = Note { cause: obstacle.message.clone(), missing: None };
            notes.by_need.entry(key.clone()).or_insert(note);
            obstacles.entry(key).or_insert(obstacle);
        }
        for (key, obstacle) in &mut obstacles {
            if let Some(before) =
                self.results.obstacles.get(key).filter(|before| before.cause == obstacle.cause)
            {
                obstacle.since = obstacle.since.min(before.since);
            }
        }
        for cause in
            Cause::ALL.into_iter().chain(self.ctx.has_named_providers().then_some(Cause::ProviderNotUsed))
        {
            let needs = obstacles.values().map(|obstacle| i64::from(obstacle.cause == cause)).sum();
            self.ctx.metrics.obstructed_needs.get_or_create(&[("cause", cause.label())]).set(needs);
        }
        debug_assert!(notes.by_need.keys().eq(obstacles.keys()), "every obstacle has exactly one note");
        debug_assert!(
            notes.shortfalls.iter().all(|shortfall| {
                obstacles.get(&shortfall.key).is_some_and(|obstacle| !obstacle.cause.is_intended())
            }),
            "a pause or dry run adds no shortfall"
        );
        self.results.obstacles = obstacles;
        notes
    }

    /// The Needs whose next action waits for knowledge. They may be met already, so this adds no shortfall.
    fn denials(&self, now: UnixNanos, decisions: &Decisions) -> Vec<(NeedKey, Obstacle)> {
        let denial = |action: &Action| {
            let key = action.need_key.as_ref()?;
            let denial = Admission!(self).check(now, self.inventory.get(&action.machine)?, action).err()?;
            denial.is_doubt().then(|| (key.clone(), Obstacle::of_denial(&denial, now)))
        };
        let alike =
            decisions.actions.chunk_by(|one, next| one.kind == next.kind && one.need_key == next.need_key);
        alike.filter_map(|actions| denial(actions.first()?)).collect()
    }

    /// By Need, the capacity of the chosen and in-flight machines that an obstacle delays.
    fn delayed_capacity(&self, now: UnixNanos, decisions: &Decisions) -> BTreeMap<NeedKey, Delayed> {
        let halted =
            Vec::from_iter(self.providers.all.iter().map(|provider| provider.halted_by(self.ctx, now)));
        let chosen = decisions.actions.iter().map(|action| (action, None));
        let started = self
            .inventory
            .in_flight()
            .filter_map(|(_, in_flight)| Some((&in_flight.work.as_ref()?.action, Some(in_flight))));
        let mut held: BTreeMap<NeedKey, Delayed> = BTreeMap::new();
        // The actions of a Need are consecutive and usually have no obstacle, so one check covers them all.
        let mut unhindered: Option<(&NeedKey, usize)> = None;
        for (action, in_flight) in chosen.chain(started) {
            let (Some(key), Some(need)) = (&action.need_key, &action.need) else { continue };
            let provider = self.providers.position(&action.machine);
            if in_flight.is_none()
                && unhindered == Some((key, provider))
                && self.restrictions.failures.is_empty()
                && self.restrictions.avoidance.len() == 0
            {
                continue;
            }
            let Some(record) = self.inventory.get(&action.machine) else { continue };
            let obstacle = match in_flight {
                None => halted[provider].clone().or_else(|| {
                    self.operators.bootstrap_obstacle(self.ctx, self.sessions, now, &key.cluster)
                }),
                Some(in_flight) => self.operation_obstacle(record, in_flight),
            };
            let Some(obstacle) = obstacle.or_else(|| self.join_obstacle(now, action, key, record)) else {
                unhindered = Some((key, provider));
                continue;
            };
            let new = || Delayed { obstacle, need: need.clone(), capacity: Resources::EMPTY };
            let held = held.entry(key.clone()).or_insert_with(new);
            // The capacity that a preemption would free is already part of the verdict's residual.
            if action.kind != ActionKind::Preempt {
                held.capacity = held.capacity.add(record.machine.capacity());
            }
        }
        held
    }

    /// Why the machine of an action is not expected to join its cluster.
    fn join_obstacle(
        &self,
        now: UnixNanos,
        action: &Action,
        key: &NeedKey,
        record: &Record,
    ) -> Option<Obstacle> {
        if let Some(reason) = self.operators.bootstraps.refusal(key, &record.machine) {
            let message = format!("the operator refuses to bootstrap it: {reason}");
            return Some(Obstacle::new(Cause::BootstrapRefused, message, now));
        }
        if self.operators.bootstraps.is_silent(&key.cluster)
            && record
                .in_flight
                .as_ref()
                .is_some_and(|in_flight| matches!(in_flight.stage, Stage::Blob { .. }))
        {
            return self.operators.bootstrap_obstacle(self.ctx, self.sessions, now, &key.cluster);
        }
        if let Some(obstacle) = self.ownership.oversized_gang(key) {
            return Some(obstacle.clone());
        }
        let is_create = action.kind == ActionKind::Provision && has_no_host_yet(&record.machine);
        let last_resort = || self.restrictions.avoidance.obstacle(&record.machine).filter(|_| is_create);
        if self.restrictions.failures.is_empty() {
            return last_resort();
        }
        let scopes = FailureScope::of(action, &record.machine);
        let mut open: Vec<_> =
            scopes.filter_map(|scope| Some((self.restrictions.failures.get(&scope)?, scope))).collect();
        // Prefer a breaker that has stopped probing, because it needs manual repair.
        open.sort_by_key(|(streak, _)| !streak.is_capped);
        open.first().map(|(streak, scope)| streak.obstacle(scope)).or_else(last_resort)
    }

    /// Why an in-flight operation makes no progress.
    fn operation_obstacle(&self, record: &Record, in_flight: &InFlight) -> Option<Obstacle> {
        let (id, state, since) = (&record.machine.id, record.state(), record.state_since);
        let at = self.providers.position(id);
        let outage = &self.providers.all[at].outage;
        let (cause, message) = match &in_flight.stage {
            // The engine no longer counts on this machine.
            _ if record.extra().withheld => return None,
            _ if outage.is_some() => return outage.clone(),
            Stage::Poll(Poll { unconfirmed: Some(Unconfirmed::NoAnswer), .. }) => {
                (Cause::ProviderDown, format!("the provider did not answer a call for machine {id}"))
            }
            _ if self.reconcile.sources[at].removals.is_unknown(id) => {
                (Cause::ProviderDown, format!("the provider does not know machine {id}"))
            }
            _ if record.extra().stuck => (
                Cause::Stuck,
                format!(
                    "machine {id} has been {state} for more than {}",
                    duration::print(self.ctx.transition_timeout(record))
                ),
            ),
            _ => return None,
        };
        Some(Obstacle::new(cause, message, since))
    }

    /// For each unmet Need, the obstacle that withholds matching machines from the engine, if any.
    fn unavailable_supply(
        &mut self,
        now: UnixNanos,
        known: &BTreeMap<NeedKey, Obstacle>,
    ) -> Vec<(NeedKey, Obstacle)> {
        let failing =
            self.restrictions.failures.open().filter(|(scope, _)| matches!(scope, FailureScope::Creates(_)));
        let failing = failing.map(|(scope, streak)| (&streak.machine, streak.obstacle(scope)));
        let unpriced =
            self.inventory.gauges().unpriced.iter().take_while(|_| self.ctx.fleet_policy.limits_dollars);
        let unpriced = unpriced.map(|(offering, (_, machine))| {
            let message =
                format!("the fleet policy limits dollars, and {} has no price", describe_offering(offering));
            (machine, Obstacle::new(Cause::PolicyLimit, message, now))
        });
        let orphaned = self.inventory.orphaned().iter().filter_map(|id| self.inventory.get(id));
        let orphaned = orphaned.map(|record| (&record.machine, Obstacle::of_denial(&Denial::Orphaned, now)));
        let unavailable = &self.restrictions.unavailable;
        let classes = self.inventory.capacity_counts().from(0).take_while(|_| !unavailable.is_empty());
        let offerings: Vec<_> = classes
            .filter_map(|(_, class)| Some((&class.sample, unavailable.obstacle(&class.sample)?.clone())))
            .chain(failing)
            .chain(self.restrictions.cooldowns.stock_outs(now))
            .chain(self.ownership.withheld_offerings())
            .chain(unpriced)
            .chain(orphaned)
            .collect();
        // With few slots, too few machines fail to open a breaker, and the pods must still learn why they wait.
        let is_lost = |id| {
            self.inventory.get(id).is_some_and(|record| record.is_unusable() || record.is_cooling_down(now))
        };
        let lost: Vec<_> = (self.restrictions.failures.iter())
            .filter(|(_, streak)| is_lost(&streak.machine.id))
            .filter_map(|(scope, streak)| {
                let cluster = match scope {
                    FailureScope::Creates(_) => None,
                    FailureScope::JoinsOf(cluster, _) => Some(cluster.clone()),
                    FailureScope::Joins(..) | FailureScope::Drains(..) => return None,
                };
                Some((cluster, streak.machine.clone(), streak.obstacle(scope)))
            })
            .collect();
        let held = self
            .ownership
            .evidence
            .holds_idle_hosts
            .then(|| Obstacle::of_denial(&Denial::IdleHostsHeld, now));
        let of_shard = self.ownership.lack_of_domains(now).or(held);
        let mut by_profile: BTreeMap<Fingerprint, Option<Obstacle>> = BTreeMap::new();
        let mut found = Vec::new();
        for verdict in self
            .results
            .open_verdicts
            .iter()
            .filter(|verdict| !verdict.satisfied && !known.contains_key(&verdict.key))
        {
            let profile = &verdict.need.profile;
            let would_serve = |machine: &Machine| {
                machine.capacity().covers(&verdict.need.min_unit)
                    && bigfleet_engine::matches(profile, machine)
                    && machine.can_join(Some(&verdict.key.cluster))
                    && self.sessions.providers_of(&verdict.key.cluster).contains(machine.provider())
            };
            let offering = offerings.iter().find(|(machine, _)| would_serve(machine));
            let lost = lost.iter().find(|(cluster, machine, _)| {
                cluster.as_ref().is_none_or(|cluster| *cluster == verdict.key.cluster) && would_serve(machine)
            });
            let withheld = offering.map(|(_, obstacle)| obstacle).or(lost.map(|(.., obstacle)| obstacle));
            let uncounted = FaultFinder!(self).uncounted(now, Some(&verdict.key.cluster));
            let obstacle = withheld.or(of_shard.as_ref()).cloned().or(uncounted).or_else(|| {
                let limit = self.ctx.config.silent_cluster_protection;
                let protected = || self.restrictions.protection.obstacle(now, limit, profile, self.inventory);
                by_profile.entry(verdict.key.fingerprint).or_insert_with(protected).clone()
            });
            found.extend(obstacle.map(|obstacle| (verdict.key.clone(), obstacle)));
        }
        found
    }
}

/// Whether the rule refuses machines wherever they come from.
pub(crate) fn is_limit(restraint: &Restraint) -> bool {
    matches!(
        restraint,
        Restraint::ClusterLimit { .. }
            | Restraint::FleetLimit { .. }
            | Restraint::PoolLimit { .. }
            | Restraint::Uncounted
    )
}

/// The per-resource minimum of `amounts` and `limit`, for the resources in `limit`.
fn at_most(amounts: &Resources, limit: &Resources) -> Resources {
    Resources::from_amounts(
        limit.iter().map(|(name, most)| (name.clone(), most.min(amounts.get(name.as_str())))),
    )
}
