//! The state of the shard as a whole, now and for the history.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_engine::ActionKind;
use bigfleet_proto::v1alpha1::{
    self as wire, FleetTotals, GetStatusResponse, MachineCount, NeedObstacle, OpenBreaker,
};
use bigfleet_types::{CapacityType, MachineState, NeedKey, UnixNanos};

use crate::control::Control;
use crate::control::obstacle::Obstacle;
use crate::inspect::page::{count, dollars};

/// Open breakers that a status lists.
const BREAKERS: usize = 1000;

/// What the history takes from the core.
#[derive(Debug, Default)]
pub(crate) struct Sample {
    pub(crate) totals: FleetTotals,
    pub(crate) sessions: usize,
    pub(crate) queued_actions: usize,
    /// Actions decided since the start, by kind.
    pub(crate) actions: Vec<(&'static str, u64)>,
    /// Since the sample before.
    pub(crate) cycles: Vec<Duration>,
}

fn breaker(obstacle: &Obstacle, now: UnixNanos) -> OpenBreaker {
    OpenBreaker {
        cause: obstacle.cause.label().to_owned(),
        message: obstacle.message.to_string(),
        // An obstacle whose start is not kept, such as a pause, is dated now.
        since_unix_nanos: if obstacle.since == now { 0 } else { obstacle.since.0 },
    }
}

impl Control {
    /// The fields of the status that the core knows.
    pub(crate) fn status(&self, now: UnixNanos) -> GetStatusResponse {
        let phases = self.cycle_times.last.iter().flat_map(|laps| laps.phases());
        let phase_seconds: BTreeMap<String, f64> =
            phases.map(|(name, took)| (name.to_owned(), took.as_secs_f64())).collect();
        GetStatusResponse {
            listed_unix_nanos: self.lists.last.unwrap_or_default().0,
            cycle_interval_seconds: self.config.cycle_interval.as_secs_f64(),
            cycle_seconds: (!phase_seconds.is_empty()).then(|| phase_seconds.values().sum()),
            phase_seconds,
            paused: self.is_paused(),
            dry_run: self.config.dry_run,
            halted: self.halted_by(now).map(|obstacle| obstacle.message.to_string()).unwrap_or_default(),
            breakers: self
                .open_breakers(now)
                .take(BREAKERS)
                .map(|obstacle| breaker(&obstacle, now))
                .collect(),
            queued_actions: count(self.queue.len()),
            operations_in_flight: count(self.fleet.in_flight().count()),
            sessions: count(self.sessions.clusters().count()),
            totals: (self.cycle > 0).then(|| self.fleet_totals()),
            audit_records_lost: self.metrics.audit_records_lost.get(),
            limits: Some(wire::SafetyLimits {
                reclaim_cap_fraction: self.config.reclaim_cap_fraction,
                reclaim_after_seconds: self.config.policy.reclaim_after.as_secs_f64(),
                empty_rollup_guard: self.config.empty_rollup_guard,
            }),
            ..GetStatusResponse::default()
        }
    }

    /// `None` before the first cycle.
    pub(crate) fn take_sample(&mut self) -> Option<Sample> {
        let decided = |kind| (kind, self.metrics.actions.get_or_create(&[("kind", kind)]).get());
        let actions = ActionKind::ALL.map(ActionKind::name).map(decided).into();
        (self.cycle > 0).then(|| Sample {
            totals: self.fleet_totals(),
            sessions: self.sessions.clusters().count(),
            queued_actions: self.queue.len(),
            actions,
            cycles: std::mem::take(&mut self.cycle_times.unsampled),
        })
    }

    /// Why a Need was not getting its machines at the last cycle.
    pub(crate) fn need_obstacle(&self, key: &NeedKey) -> Option<NeedObstacle> {
        self.obstacle(key).map(|obstacle| NeedObstacle {
            cause: obstacle.cause.label().to_owned(),
            message: obstacle.message.to_string(),
            since_unix_nanos: obstacle.since.0,
        })
    }

    fn fleet_totals(&self) -> FleetTotals {
        let mut cells: BTreeMap<(MachineState, CapacityType), (i64, i128)> = BTreeMap::new();
        let tally = self.fleet.tally();
        for ((state, capacity_type, _), machines) in &tally.machines {
            cells.entry((*state, *capacity_type)).or_default().0 += machines;
        }
        for (cell, price) in tally.price.iter().filter(|((state, _), _)| *state != MachineState::Speculative)
        {
            cells.entry(*cell).or_default().1 = *price;
        }
        cells.retain(|_, (machines, _)| *machines > 0);
        let machines = cells.iter().map(|((state, capacity_type), (machines, price))| MachineCount {
            state: wire::MachineState::from(*state).into(),
            capacity_type: wire::CapacityType::from(*capacity_type).into(),
            count: *machines,
            dollars_per_hour: dollars(*price),
        });
        FleetTotals {
            machines: machines.collect(),
            dollars_per_hour: dollars(cells.values().map(|(_, price)| price).sum()),
            demand_rows: self.metrics.demand_rows.get(),
            shortfalls: self.metrics.shortfalls.get(),
            held_rollups: count(self.demand.iter().filter(|(_, demand)| demand.guard.held() > 0).count()),
            unreported_clusters: self.metrics.unreported_clusters.get(),
        }
    }
}
