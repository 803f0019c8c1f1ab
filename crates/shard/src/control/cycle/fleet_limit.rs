//! Makes room under the fleet's limits, or in a reservation, for demand that cannot use the hosts which take that room.
//!
//! The engine only moves a host to a Need that can use it. Here Idle hosts lose their hold, and then the hosts of lower
//! priorities are preempted and deleted.

use std::time::Duration;

use bigfleet_engine::fleet_policy::{
    Bounds, Commitment, FleetPolicy, Measure, Restraint, Tally, is_elastic, is_launched_on_request,
};
use bigfleet_engine::{Action, ActionKind, Verdict};
use bigfleet_types::{CapacityType, ClusterId, Machine, MachineState, Need, UnixNanos};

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

/// The grace of a victim whose priority is not lower, and that gives way to a floor.
const LONGEST_GRACE: Duration = Duration::from_secs(600);

/// What a Need waits for room in.
#[derive(Clone, Copy)]
enum Full<'a> {
    Fleet(&'a Measure),
    Reservation(&'a Commitment),
}

impl Full<'_> {
    fn counts(self, machine: &Machine) -> bool {
        match self {
            Self::Fleet(measure) => is_launched_on_request(machine) && measure.of(machine) > 0,
            Self::Reservation(one) => one.applies_to(machine),
        }
    }
}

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
        let reservations = ctx.fleet_policy.in_force.as_deref().map_or(&[][..], |policy| &policy.commitments);
        let restraints =
            self.engine.last().restraints.iter().filter(|(key, _)| !self.demand.is_replacement(key));
        let waiting = Vec::from_iter(restraints.filter_map(|(key, restraint)| match restraint {
            Restraint::FleetLimit { measure, .. } => Some((key, Full::Fleet(measure))),
            Restraint::Reservation { name, size: 1.. } => {
                Some((key, Full::Reservation(reservations.iter().find(|one| one.name == *name)?)))
            }
            _ => None,
        }));
        let limit = &mut self.restrictions.fleet_limit;
        limit.is_reached = waiting.iter().any(|(_, full)| matches!(full, Full::Fleet(_)));
        self.effects.needs_cycle |= limit.is_reached != limit.skips_holds;
        if limit.claim.take_if(|claim| waiting.iter().all(|(key, _)| **key != claim.need)).is_some() {
            limit.preempts.clear();
        }
        let Some(policy) = ctx.fleet_policy.in_force.as_deref() else { return };
        let is_started =
            |action: &Action| self.inventory.get(&action.machine).is_some_and(|one| one.in_flight.is_some());
        if waiting.is_empty()
            || now < limit.next_search
            || limit.preempts.iter().any(is_started)
            || waiting.iter().any(|(_, full)| self.is_room_coming(*full))
        {
            return;
        }
        let verdicts =
            waiting.iter().filter_map(|(key, full)| Some((results.open_verdicts.get(key)?, *full)));
        let first = verdicts
            .filter(|(verdict, _)| self.may_preempt(now, verdict))
            .max_by_key(|(verdict, full)| self.priority(policy, verdict, *full));
        let priority = first.map_or(0, |(verdict, full)| self.priority(policy, verdict, full));
        let preempts = first.and_then(|(verdict, full)| self.victims(now, policy, verdict, full));
        let limit = &mut self.restrictions.fleet_limit;
        let is_unchanged = |claim: Claim| {
            first.is_some_and(|(verdict, _)| verdict.key == claim.need && verdict.residual == claim.residual)
        };
        limit.preempts = preempts.unwrap_or_default();
        // The victims' pods would buy the room back, and be evicted again.
        let has_failed = limit.claim.take().is_some_and(is_unchanged) && limit.preempts.is_empty();
        limit.next_search = now.after(if has_failed { AFTER_FAILURE } else { ctx.config.cycle_interval });
        limit.claim = first.filter(|_| !limit.preempts.is_empty()).map(|(verdict, full)| Claim {
            need: verdict.key.clone(),
            priority,
            reservation: if let Full::Reservation(one) = full { Some(one.clone()) } else { None },
            residual: verdict.residual.clone(),
        });
    }

    fn is_room_coming(&self, full: Full<'_>) -> bool {
        use MachineState::{Deleting, Draining, Idle};
        let is_leaving = |state| matches!(state, Idle | Draining | Deleting);
        let mut cells = self
            .inventory
            .gauges()
            .machines
            .iter()
            .filter(|((state, ..), machines)| **machines > 0 && is_leaving(*state));
        let has_reserved = || {
            self.inventory.iter().any(|(_, one)| {
                one.machine.capacity_type == CapacityType::Reserved
                    && is_leaving(one.state())
                    && full.counts(&one.machine)
            })
        };
        cells.any(|((_, capacity_type, _), _)| match capacity_type {
            CapacityType::Reserved => has_reserved(),
            other => is_elastic(*other) && matches!(full, Full::Fleet(_)),
        })
    }

    /// How many machines like `slot` a cluster lacks of its floor. Only in a reservation does that outrank priorities here.
    fn below_floor(&self, policy: &FleetPolicy, cluster: &ClusterId, slot: &Machine) -> i64 {
        let Some(usage) = self.inventory.usage().map(|usage| usage.cluster(cluster)) else { return 0 };
        let lacking = |(measure, floor): (&Measure, &i64)| {
            let lacking =
                floor.saturating_sub(usage.bound.get(measure)).saturating_sub(usage.coming.get(measure));
            lacking.max(0).saturating_add(measure.of(slot) - 1).checked_div(measure.of(slot))
        };
        policy.rules(cluster).floor.iter().filter_map(lacking).max().unwrap_or(0)
    }

    /// What a Need's priority counts as between clusters.
    fn priority(&self, policy: &FleetPolicy, verdict: &Verdict, full: Full<'_>) -> i32 {
        let (cluster, rules) = (&verdict.key.cluster, policy.rules(&verdict.key.cluster));
        let is_below_floor = matches!(full, Full::Reservation(_))
            && !rules.floor.is_empty()
            && self
                .slot(policy, verdict, |slot| full.counts(slot))
                .is_some_and(|slot| self.below_floor(policy, cluster, slot) > 0);
        if is_below_floor { i32::MAX } else { rules.capped(verdict.need.profile.priority()) }
    }

    /// The cheapest slot that the Need could use, of those that are `wanted`.
    fn slot(
        &self,
        policy: &FleetPolicy,
        verdict: &Verdict,
        wanted: impl Fn(&Machine) -> bool,
    ) -> Option<&Machine> {
        let cluster = &verdict.key.cluster;
        let offered =
            self.engine.decided().cheapest_unclaimed(cluster, &self.smallest_pod(verdict), OFFERINGS);
        let offered = offered.into_iter().filter(|offer| offer.kind == ActionKind::Provision);
        offered.filter_map(|offer| self.inventory.machine(&offer.machine)).find(|slot| {
            policy.rules(cluster).allows(slot.capacity_type)
                && self.sessions.providers_of(cluster).contains(slot.provider())
                && wanted(slot)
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
        full: Full<'_>,
    ) -> Option<Vec<Action>> {
        let (cluster, usage, engine) = (&verdict.key.cluster, self.inventory.usage()?, self.engine.decided());
        let (rules, need) = (policy.rules(cluster), self.smallest_pod(verdict));
        let (limits, mut left) = match full {
            Full::Fleet(_) => (policy.fleet_limits.clone(), usage.fleet().clone()),
            Full::Reservation(one) => {
                let (mut used, hosts) =
                    (Tally::default(), self.inventory.iter().map(|(_, record)| &record.machine));
                let has_host = |machine: &Machine| {
                    !matches!(machine.state, MachineState::Speculative | MachineState::Failed)
                };
                hosts
                    .filter(|host| has_host(host) && one.applies_to(host))
                    .for_each(|host| used.count(host, 1));
                (Bounds::from([(Measure::Machines, one.amount)]), used)
            }
        };
        // One that has room already does not serve the Need, or the engine would have bought it.
        let slot = self.slot(policy, verdict, |slot| {
            let is_excluded = policy
                .exclusions_of(cluster, now)
                .any(|(_, one)| one.covers(&slot.instance_type, &slot.zone));
            !is_excluded
                && fitting(&limits, &left, slot) == 0
                && (matches!(full, Full::Fleet(_)) || full.counts(slot))
        })?;
        let filled = verdict
            .residual
            .iter()
            .filter_map(|(name, amount)| amount.checked_div(slot.capacity().get(name.as_str())));
        let wanted =
            filled.max().unwrap_or(1).max(1).min(fitting(&rules.limits, &usage.cluster(cluster).all, slot));

        let (own, priority) = (rules.capped(need.profile.priority()), self.priority(policy, verdict, full));
        let wanted =
            if priority > own { wanted.min(self.below_floor(policy, cluster, slot)) } else { wanted };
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
                && full.counts(machine)
                && FactsView!(self).facts(now, record).eligibility.preemptible;
            (gives_way && !is_usable).then_some((rank, machine))
        }));
        ranked.sort_by_key(|(rank, machine)| (*rank, &machine.id));

        let (mut taken, mut preempts) = (Vec::new(), Vec::new());
        let (mut bought, mut needed) = (0, 0);
        for (_, machine) in ranked {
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
                grace: engine
                    .victim_rank_by_priority(&machine.id, own)
                    .map_or(LONGEST_GRACE, |rank| rank.grace()),
                preemptor_priority: priority,
            });
            let fit = fitting(&limits, &left, slot);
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
