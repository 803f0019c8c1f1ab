//! Describes the shard as a whole, for the status call and the history.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_engine::ActionKind;
use bigfleet_proto::v1alpha1::{
    self as wire, FleetTotals, GetStatusResponse, MachineCount, NeedObstacle, OpenBreaker,
};
use bigfleet_types::provider::DEFAULT;
use bigfleet_types::{CapacityType, MachineState, NeedKey, UnixNanos};

use super::commitments::discounts;
use crate::cause::Cause;
use crate::control::handler::handler;
use crate::control::state::obstacle::Obstacle;
use crate::control::state::provider::Provider;
use crate::control::state::{
    Context, CycleResults, CycleSchedule, Demand, Dispatch, Inventory, Providers, Reconcile, Restrictions,
    Sessions,
};
use crate::convert::{count, dollars};

/// The most open breakers in a status.
const BREAKERS: usize = 1000;

/// One sample for the history.
#[derive(Debug, Default)]
pub(crate) struct Sample {
    pub(crate) totals: FleetTotals,
    pub(crate) sessions: usize,
    pub(crate) queued_actions: usize,
    /// Actions decided since the start, by kind.
    pub(crate) actions: Vec<(&'static str, u64)>,
    /// The durations of the cycles since the previous sample.
    pub(crate) cycles: Vec<Duration>,
}

fn breaker(provider: &str, obstacle: &Obstacle, now: UnixNanos) -> OpenBreaker {
    OpenBreaker {
        provider: if provider == DEFAULT { String::new() } else { provider.to_owned() },
        cause: obstacle.cause.label().to_owned(),
        message: obstacle.message.to_string(),
        // An obstacle without a known start, such as a pause, has `since == now` and is reported as 0.
        since_unix_nanos: if obstacle.since == now { 0 } else { obstacle.since.0 },
    }
}

handler! {
    /// Reads the shard's status.
    struct StatusView {
        reads {
            ctx: Context,
            inventory: Inventory,
            restrictions: Restrictions,
            sessions: Sessions,
            providers: Providers,
            dispatch: Dispatch,
            demand: Demand,
            reconcile: Reconcile,
            results: CycleResults,
            schedule: CycleSchedule,
        }
    }
}

impl StatusView<'_> {
    /// The fields of the status that the core knows.
    pub(crate) fn status(&self, now: UnixNanos) -> GetStatusResponse {
        let phases = self.schedule.cycle_times.last.iter().flat_map(|timer| timer.phases());
        let phase_seconds: BTreeMap<String, f64> =
            phases.map(|(name, took)| (name.to_owned(), took.as_secs_f64())).collect();
        GetStatusResponse {
            listed_unix_nanos: self.reconcile.last_list().unwrap_or_default().0,
            providers: self.provider_rows(now),
            cycle_interval_seconds: self.ctx.config.cycle_interval.as_secs_f64(),
            cycle_seconds: (!phase_seconds.is_empty()).then(|| phase_seconds.values().sum()),
            phase_seconds,
            paused: self.ctx.is_paused(),
            dry_run: self.ctx.config.dry_run,
            halted: self
                .providers
                .halted_by(self.ctx, now)
                .map(|obstacle| obstacle.message.to_string())
                .unwrap_or_default(),
            breakers: self
                .open_breakers(now)
                .take(BREAKERS)
                .map(|(provider, obstacle)| breaker(provider, &obstacle, now))
                .collect(),
            queued_actions: count(self.dispatch.queue.len()),
            operations_in_flight: count(self.inventory.in_flight().count()),
            sessions: count(self.sessions.clusters().count()),
            totals: (self.ctx.cycle > 0).then(|| self.fleet_totals()),
            audit_records_lost: self.ctx.metrics.audit_records_lost.get(),
            limits: Some(wire::SafetyLimits {
                reclaim_cap_fraction: self.ctx.config.reclaim_cap_fraction,
                reclaim_after_seconds: self.ctx.config.policy.reclaim_after.as_secs_f64(),
                empty_rollup_guard: self.ctx.config.empty_rollup_guard,
            }),
            ..GetStatusResponse::default()
        }
    }

    fn provider_rows(&self, now: UnixNanos) -> Vec<wire::ShardProvider> {
        let mut discounted: BTreeMap<&str, i128> = BTreeMap::new();
        for (machine, discount) in
            discounts(self.results, self.inventory).take_while(|_| self.ctx.has_named_providers())
        {
            *discounted.entry(machine.provider()).or_default() += discount;
        }
        let all = self.providers.all.iter().zip(&self.reconcile.sources);
        let rows = all.filter(|_| self.ctx.has_named_providers()).map(|(provider, source)| {
            let totals = self.inventory.gauges().of_provider(&provider.name);
            let problem = provider.problem(self.ctx, now).map(|obstacle| obstacle.message.to_string());
            let unlisted =
                (!source.is_counted()).then(|| format!("{} has not listed its machines yet", provider.title));
            let lists = self.sessions.clusters().map(|(cluster, _)| self.sessions.providers_of(cluster));
            wire::ShardProvider {
                name: provider.name.to_string(),
                address: provider.address.clone(),
                listed_unix_nanos: source.lists.last.unwrap_or_default().0,
                problem: problem.or(unlisted).unwrap_or_default(),
                avoided: provider.is_avoided(),
                machines: totals.machines,
                bound_machines: totals.bound,
                dollars_per_hour: dollars(totals.price - discounted.get(&*provider.name).unwrap_or(&0)),
                clusters: count(lists.filter(|names| names.contains(&*provider.name)).count()),
            }
        });
        rows.collect()
    }

    /// The current totals, with the durations of the `cycles` since the previous sample.
    pub(crate) fn sample(&self, cycles: Vec<Duration>) -> Sample {
        let decided = |kind| (kind, self.ctx.metrics.actions.get_or_create(&[("kind", kind)]).get());
        let actions = ActionKind::ALL.map(ActionKind::name).map(decided).into();
        Sample {
            totals: self.fleet_totals(),
            sessions: self.sessions.clusters().count(),
            queued_actions: self.dispatch.queue.len(),
            actions,
            cycles,
        }
    }

    /// Every obstacle that blocks actions for more than one Need, with its provider.
    fn open_breakers(&self, now: UnixNanos) -> impl Iterator<Item = (&str, Obstacle)> {
        let streaks = self
            .restrictions
            .failures
            .open()
            .map(|(scope, streak)| (streak.machine.provider(), streak.obstacle(scope)));
        let stock_outs = self
            .restrictions
            .cooldowns
            .stock_outs(now)
            .filter(|(machine, _)| self.restrictions.unavailable.obstacle(machine).is_none())
            .map(|(machine, obstacle)| (machine.provider(), obstacle));
        // A pause or a dry run must not hide that the provider is down.
        let halted = self.providers.halted_by(self.ctx, now).filter(|one| one.cause != Cause::ProviderDown);
        let problem = move |provider: &Provider| {
            if self.providers.are_several() { provider.problem(self.ctx, now) } else { provider.down(now) }
        };
        let joins = self.providers.missing_nodes(now).map(|(_, provider, obstacle)| (provider, obstacle));
        let problems =
            self.providers.all.iter().filter_map(move |provider| Some((&*provider.name, problem(provider)?)));
        halted
            .map(|obstacle| (DEFAULT, obstacle))
            .into_iter()
            .chain(problems)
            .chain(joins)
            .chain(streaks)
            .chain(self.restrictions.unavailable.obstacles())
            .chain(stock_outs)
    }

    /// Why a Need was not getting its machines at the last cycle.
    pub(crate) fn need_obstacle(&self, key: &NeedKey) -> Option<NeedObstacle> {
        self.results.obstacle(key).map(|obstacle| NeedObstacle {
            cause: obstacle.cause.label().to_owned(),
            message: obstacle.message.to_string(),
            since_unix_nanos: obstacle.since.0,
            kind: obstacle.kind.into(),
        })
    }

    fn fleet_totals(&self) -> FleetTotals {
        let mut cells: BTreeMap<(MachineState, CapacityType), (i64, i128)> = BTreeMap::new();
        let gauges = self.inventory.gauges();
        for ((state, capacity_type, _), machines) in &gauges.machines {
            cells.entry((*state, *capacity_type)).or_default().0 += machines;
        }
        for (cell, price) in gauges.price.iter().filter(|((state, _), _)| *state != MachineState::Speculative)
        {
            cells.entry(*cell).or_default().1 = *price;
        }
        for (machine, discount) in discounts(self.results, self.inventory) {
            cells.entry((machine.state, machine.capacity_type)).or_default().1 -= discount;
        }
        let uses = self.results.pricing.iter().flat_map(|pricing| pricing.coverage.uses());
        let unused: i128 = uses.map(|one| i128::from(one.waste.nano())).sum();
        cells.retain(|_, (machines, _)| *machines > 0);
        let machines = cells.iter().map(|((state, capacity_type), (machines, price))| MachineCount {
            state: wire::MachineState::from(*state).into(),
            capacity_type: wire::CapacityType::from(*capacity_type).into(),
            count: *machines,
            dollars_per_hour: dollars(*price),
        });
        FleetTotals {
            machines: machines.collect(),
            dollars_per_hour: dollars(cells.values().map(|(_, price)| price).sum::<i128>() + unused),
            demand_rows: self.ctx.metrics.demand_rows.get(),
            shortfalls: self.ctx.metrics.shortfalls.get(),
            held_rollups: count(self.demand.iter().filter(|(_, demand)| demand.guard.held() > 0).count()),
            unreported_clusters: self.ctx.metrics.unreported_clusters.get(),
            ..FleetTotals::default()
        }
    }
}
