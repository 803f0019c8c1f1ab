//! Makes room under the fleet's limits for demand that needs another type of machine than the fleet has.
//!
//! The engine only moves a host to a Need that can use it. Here Idle hosts lose their hold, and then the hosts of lower
//! priorities are preempted and deleted.

use std::time::Duration;

use bigfleet_engine::fleet_policy::{Bounds, FleetPolicy, Measure, Restraint, Tally, is_elastic};
use bigfleet_engine::{Action, ActionKind, Verdict};
use bigfleet_types::{Machine, MachineState, Need, UnixNanos};

use crate::control::actions::policy_guard::PolicyGuard;
use crate::control::handler::handler;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::machines::facts::FactsView;
use crate::control::state::restrictions::fleet_limit::Claim;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Effects, Inventory, Operators, Ownership, Placement,
    Restrictions, Sessions,
};

/// How many of a Need's cheapest offerings are tried.
const OFFERINGS: usize = 16;
/// The pause after preemptions that got their Need no machine.
const AFTER_FAILURE: Duration = Duration::from_secs(3600);

handler! {
    /// Frees hosts at a limit of the fleet.
    struct LimitReviewer {
        reads {
            ctx: Context,
            ownership: Ownership,
            sessions: Sessions,
            placement: Placement,
            operators: Operators,
            demand: Demand,
            results: CycleResults,
        }
        writes { effects: Effects, inventory: Inventory, engine: BufferedEngine, restrictions: Restrictions }
    }
}

impl LimitReviewer<'_> {
    /// Before a decision: ends or restores the holds of Idle hosts. Those that a Need can use are not deleted anyway.
    pub(crate) fn apply_holds(&mut self, now: UnixNanos) {
        let limit = &mut self.restrictions.fleet_limit;
        if std::mem::replace(&mut limit.skips_holds, limit.is_reached) != limit.is_reached {
            EngineSync!(self).refresh_where(now, |record| record.state() == MachineState::Idle);
        }
    }

    /// After a decision: chooses the victims for the highest priority that waits at a limit.
    pub(crate) fn review_limit(&mut self, now: UnixNanos) {
        let (ctx, results) = (self.ctx, self.results);
        let waiting =
            Vec::from_iter(self.engine.last().restraints.iter().filter_map(
                |(key, restraint)| match restraint {
                    Restraint::FleetLimit { measure, .. } if !self.demand.is_replacement(key) => {
                        Some((key, measure))
                    }
                    _ => None,
                },
            ));
        let limit = &mut self.restrictions.fleet_limit;
        limit.is_reached = !waiting.is_empty();
        self.effects.needs_cycle |= limit.is_reached != limit.skips_holds;
        if limit.claim.take_if(|claim| waiting.iter().all(|(key, _)| **key != claim.need)).is_some() {
            limit.preempts.clear();
        }
        let Some(policy) = ctx.fleet_policy.in_force.as_deref() else { return };
        if waiting.is_empty() || now < limit.next_search || self.is_room_coming() {
            return;
        }
        let verdicts =
            waiting.iter().filter_map(|(key, measure)| Some((results.open_verdicts.get(key)?, *measure)));
        let priority =
            |verdict: &Verdict| policy.rules(&verdict.key.cluster).capped(verdict.need.profile.priority());
        let first = verdicts
            .filter(|(verdict, _)| self.may_preempt(now, verdict))
            .max_by_key(|(one, _)| priority(one));
        let preempts = first.and_then(|(verdict, measure)| self.victims(now, policy, verdict, measure));
        let limit = &mut self.restrictions.fleet_limit;
        let is_unchanged = |claim: Claim| {
            first.is_some_and(|(verdict, _)| verdict.key == claim.need && verdict.residual == claim.residual)
        };
        limit.preempts = preempts.unwrap_or_default();
        // The victims' pods would buy the room back, and be evicted again.
        let has_failed = limit.claim.take().is_some_and(is_unchanged) && limit.preempts.is_empty();
        limit.next_search = now.after(if has_failed { AFTER_FAILURE } else { ctx.config.cycle_interval });
        limit.claim = first.filter(|_| !limit.preempts.is_empty()).map(|(verdict, _)| Claim {
            need: verdict.key.clone(),
            priority: priority(verdict),
            residual: verdict.residual.clone(),
        });
    }

    fn is_room_coming(&self) -> bool {
        use MachineState::{Deleting, Draining, Idle};
        let mut cells = self.inventory.gauges().machines.iter();
        let is_started =
            |action: &Action| self.inventory.get(&action.machine).is_some_and(|one| one.in_flight.is_some());
        self.restrictions.fleet_limit.preempts.iter().any(is_started)
            || cells.any(|((state, capacity_type, _), machines)| {
                *machines > 0 && is_elastic(*capacity_type) && matches!(state, Idle | Draining | Deleting)
            })
    }

    /// A part of the machines of a gang or an atomic request would evict pods for nothing.
    fn may_preempt(&self, now: UnixNanos, verdict: &Verdict) -> bool {
        let units = self.demand.pending().get(&verdict.key).and_then(|extension| extension.demand.as_ref());
        verdict.preemption.is_none()
            && verdict.need.profile.same().is_none()
            && units.is_none_or(|units| !(units.never_preempts || units.atomic || units.headroom))
            && !self.operators.cannot_join(self.ctx, self.sessions, now, &verdict.key.cluster)
    }

    /// The Preempts that make room for as many of the Need's machines as possible.
    fn victims(
        &self,
        now: UnixNanos,
        policy: &FleetPolicy,
        verdict: &Verdict,
        measure: &Measure,
    ) -> Option<Vec<Action>> {
        let (cluster, usage, engine) = (&verdict.key.cluster, self.inventory.usage()?, self.engine.decided());
        let (rules, need) = (policy.rules(cluster), self.smallest_pod(verdict));
        let mut offered = engine.cheapest_unclaimed(cluster, &need, OFFERINGS).into_iter();
        // One that has room already does not serve the Need, or the engine would have bought it.
        let slot = offered.find_map(|offer| {
            self.inventory.machine(&offer.machine).filter(|slot| {
                offer.kind == ActionKind::Provision
                    && rules.allows(slot.capacity_type)
                    && self.sessions.providers_of(cluster).contains(slot.provider())
                    && fitting(&policy.fleet_limits, usage.fleet(), slot) == 0
            })
        })?;
        let filled = verdict
            .residual
            .iter()
            .filter_map(|(name, amount)| amount.checked_div(slot.capacity().get(name.as_str())));
        let wanted =
            filled.max().unwrap_or(1).max(1).min(fitting(&rules.limits, &usage.cluster(cluster).all, slot));

        let priority = rules.capped(need.profile.priority());
        let others = self.inventory.configured_clusters().filter(|other| *other != cluster);
        let records =
            others.flat_map(|other| self.inventory.of(other)).filter_map(|id| self.inventory.get(id));
        let mut ranked = Vec::from_iter(records.filter_map(|record| {
            let machine = &*record.machine;
            let rank = engine.victim_rank_by_priority(&machine.id, priority)?;
            let is_usable = machine.capacity().covers(&need.min_unit)
                && bigfleet_engine::matches(&need.profile, machine)
                && machine.can_join(Some(cluster));
            let gives_way = record.state() == MachineState::Configured
                && is_elastic(machine.capacity_type)
                && measure.of(machine) > 0
                && FactsView!(self).facts(now, record).eligibility.preemptible;
            (gives_way && !is_usable).then_some((rank, machine))
        }));
        ranked.sort_by_key(|(rank, machine)| (*rank, &machine.id));

        let (mut left, mut taken, mut preempts) = (usage.fleet().clone(), Vec::new(), Vec::new());
        let (mut bought, mut needed) = (0, 0);
        for (rank, machine) in ranked {
            if bought >= wanted {
                break;
            } else if !PolicyGuard!(self).may_lose(now, machine, &taken) {
                continue;
            }
            left.count(machine, -1);
            taken.push(machine);
            preempts.push(Action {
                kind: ActionKind::Preempt,
                machine: machine.id.clone(),
                cluster: machine.cluster.clone(),
                need: None,
                need_key: None,
                grace: rank.grace(),
                preemptor_priority: priority,
            });
            let fit = fitting(&policy.fleet_limits, &left, slot);
            if fit > bought {
                (bought, needed) = (fit, preempts.len());
            }
        }
        preempts.truncate(needed);
        Some(preempts)
    }

    /// The Need, with the least that a machine must hold to run one of its waiting pods.
    fn smallest_pod(&self, verdict: &Verdict) -> Need {
        let mut need = Need::clone(&verdict.need);
        if let Some(demand) = self.demand.pending().get(&verdict.key).and_then(|one| one.demand.as_ref())
            && let Some(unit) = demand.units.iter().min_by_key(|unit| unit.resources.get("cpu"))
        {
            need.min_unit = unit.resources.add(&demand.overhead);
        }
        need
    }
}

/// How many machines like `slot` the limits allow beside `used`.
fn fitting(limits: &Bounds, used: &Tally, slot: &Machine) -> i64 {
    let fit = |(measure, limit): (&Measure, &i64)| {
        limit.saturating_sub(used.get(measure)).max(0).checked_div(measure.of(slot))
    };
    limits.iter().filter_map(fit).min().unwrap_or(i64::MAX)
}
