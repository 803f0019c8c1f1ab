//! Runs the engine on one file.

use std::sync::Arc;

use bigfleet_engine::fleet_policy::Usage;
use bigfleet_engine::{Engine, Event};

use crate::model::{Input, Placement};
use crate::report::Report;

/// Runs the engine on the content of a file, once.
#[must_use]
pub fn decide(input: &Input) -> Report {
    decide_with(input, &Placement::default())
}

pub(crate) fn decide_with(input: &Input, placement: &Placement) -> Report {
    let mut engine = engine(input, placement);
    let decisions = engine.decide(input.now);
    Report::new(input, decisions, engine.claimed().collect())
}

/// Builds an engine and loads the file's content into it.
pub(crate) fn engine(input: &Input, placement: &Placement) -> Engine {
    let mut engine = Engine::new(input.policy.clone());
    for (machine, facts) in &input.fleet {
        engine.apply(Event::Machine { machine: Arc::new(machine.clone()), facts: facts.clone() });
    }
    for (cluster, rows) in &input.demand {
        placement.apply_demand(&mut engine, cluster, rows, input.now);
    }
    for (cluster, report) in &placement.reports {
        engine.apply(Event::NodeReport { cluster: cluster.clone(), report: Some(report.clone()) });
    }
    for cluster in &input.ready {
        engine.apply(Event::Heard(cluster.clone()));
    }
    engine.set_provider_access(placement.provider_access.clone());
    if placement.fleet_policy.is_some() {
        engine.set_fleet_policy(placement.fleet_policy.clone());
        engine.apply_usage(&mut Usage::of(input.fleet.iter().map(|(machine, facts)| (machine, facts))));
    }
    engine
}
