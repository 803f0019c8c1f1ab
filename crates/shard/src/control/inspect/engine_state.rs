//! Rebuilds the engine's input from the core's state, for comparison with a new engine.

use bigfleet_engine::{Engine, Event};
use bigfleet_types::{Need, UnixNanos};

use crate::control::handler::handler;
use crate::control::machines::facts::FactsView;
use crate::control::state::{Context, Demand, Inventory, Ownership, Placement, Providers, Restrictions};

handler! {
    /// Reads everything that the engine was given.
    struct EngineStateView {
        reads {
            ctx: Context,
            inventory: Inventory,
            ownership: Ownership,
            restrictions: Restrictions,
            placement: Placement,
            demand: Demand,
            providers: Providers,
        }
    }
}

impl EngineStateView<'_> {
    /// Implements `Control::engine_events`.
    pub(crate) fn engine_events(&self, now: UnixNanos) -> Vec<Event> {
        let machines = self.inventory.iter().map(|(_, record)| FactsView!(self).as_event(now, record));
        let demand = self.demand.iter().filter_map(|(cluster, demand)| {
            let rows = demand.rows.in_force.values().map(|row| Need::clone(&row.need)).collect();
            Some(Event::Demand { cluster: cluster.clone(), rows, at: demand.accepted? })
        });
        let has_reported = self.demand.iter().filter(|(_, demand)| demand.has_reported);
        machines.chain(demand).chain(has_reported.map(|(cluster, _)| Event::Heard(cluster.clone()))).collect()
    }

    /// Implements `Control::copy_placement_to`.
    pub(crate) fn copy_placement_to(&self, engine: &mut Engine) {
        for (cluster, demand) in self.demand.iter() {
            let rows = demand.rows.in_force.values().filter(|row| row.demand().is_some());
            let rows: Vec<_> = rows.map(|row| (row.need.clone(), row.demand().cloned())).collect();
            if let Some(at) = demand.accepted.filter(|_| !rows.is_empty()) {
                engine.apply(Event::DemandChanged {
                    cluster: cluster.clone(),
                    changed: rows,
                    removed: Vec::new(),
                    at,
                });
            }
        }
        engine.set_provider_access(self.providers.access.clone());
        if let Some(usage) = self.inventory.usage() {
            engine.set_fleet_policy(self.ctx.fleet_policy.in_force.clone());
            engine.apply_usage(&mut usage.duplicate());
        }
        for (cluster, report) in self.placement.reports.applied() {
            engine.apply(Event::NodeReport { cluster: cluster.clone(), report: Some(report.clone()) });
        }
    }
}
