//! Measures worst-case changes between two decisions. Each large change is undone before the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use bigfleet_engine::Event;
use bigfleet_types::{
    CapacityType, ClusterId, Machine, MachineId, MachineState, NanoDollars, Need, Operator, Profile,
    Requirement,
};
use serde::Serialize;

use super::{World, event};
use crate::numbers::millis;
use crate::workload::START;

/// The cost of one worst-case change, in milliseconds.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Worst {
    /// The time to apply the change.
    pub apply_ms: f64,
    /// The time of the following decision.
    pub decide_ms: f64,
    /// The number of machines or rows affected.
    pub number: u64,
}

/// A machine class: instance type, zone, capacity type and price.
type Kind = (Arc<str>, Arc<str>, CapacityType, NanoDollars);

/// Measures all worst-case changes.
///
/// # Errors
/// The fleet has no machines.
pub(super) fn all(world: &mut World) -> Result<BTreeMap<&'static str, Worst>> {
    let mut worst = BTreeMap::new();
    world.engine.decide(world.now);

    let model = world.machines.last().context("the fleet has no machines")?;
    let [new, other] =
        ["i-8-new", "i-8-other"].map(|id| Machine { id: MachineId::trusted(id), ..Machine::clone(model) });
    worst.insert("a machine with a new name appears", world.machine(new));

    let found = || share(1, |machine| machine.state == MachineState::Configured);
    let restart = world.change(found(), |machine| machine.state = MachineState::Creating);
    worst.insert("1 % of the bound machines are found Creating, for nobody known", restart);
    worst.insert("1 % of them are still Creating, and another machine appears", world.machine(other));
    world.change(found(), |_| ());

    let spot = || share(30, |machine| machine.capacity_type == CapacityType::Spot);
    worst.insert(
        "30 % of the spot machines fail",
        world.change(spot(), |machine| machine.state = MachineState::Failed),
    );
    world.change(spot(), |_| ());

    let kind = largest_kind(world).context("the fleet has no machines")?;
    let doubled = |machine: &mut Machine| machine.price = NanoDollars::from_nano(machine.price.nano() * 2);
    let changed = world.change(|machine| kind_of(machine) == kind, doubled);
    worst.insert("the largest class changes its price", changed);
    world.change(|machine| kind_of(machine) == kind, |_| ());

    let zone = kind.1.clone();
    let lost = world.change(|machine| machine.zone == zone, |machine| machine.state = MachineState::Failed);
    worst.insert("a whole zone fails", lost);
    worst.insert("a whole zone comes back", world.change(|machine| machine.zone == zone, |_| ()));

    let (cluster, rows) = biggest_cluster(world).context("the fleet has no clusters")?;
    worst.insert("the biggest cluster wants nothing", world.demand(&cluster, Vec::new()));
    worst.insert("the biggest cluster wants all of it again", world.demand(&cluster, rows.clone()));
    worst.insert("a row has a new label key", world.demand(&cluster, with_new_key(rows)));
    Ok(worst)
}

impl World {
    /// Applies a copy of each machine that `concerns` selects, modified by `change`. A no-op `change`
    /// restores them.
    fn change(&mut self, mut concerns: impl FnMut(&Machine) -> bool, change: impl Fn(&mut Machine)) -> Worst {
        let (mut number, mut took) = (0, Duration::ZERO);
        for machine in self.machines.iter().filter(|machine| concerns(machine)) {
            let mut machine = Machine::clone(machine);
            change(&mut machine);
            let event = event(&Arc::new(machine), self.now);
            let at = Instant::now();
            self.engine.apply(event);
            took += at.elapsed();
            number += 1;
        }
        self.after(took, number)
    }

    /// Applies one machine's record and measures it.
    fn machine(&mut self, machine: Machine) -> Worst {
        self.apply(event(&Arc::new(machine), self.now), 1)
    }

    /// Replaces a cluster's demand and measures it.
    fn demand(&mut self, cluster: &ClusterId, rows: Vec<Need>) -> Worst {
        let number = rows.len() as u64;
        self.apply(Event::Demand { cluster: cluster.clone(), rows, at: START }, number)
    }

    fn apply(&mut self, event: Event, number: u64) -> Worst {
        let at = Instant::now();
        self.engine.apply(event);
        self.after(at.elapsed(), number)
    }

    fn after(&mut self, took: Duration, number: u64) -> Worst {
        let at = Instant::now();
        drop(self.engine.decide(self.now));
        Worst { apply_ms: millis(took), decide_ms: millis(at.elapsed()), number }
    }
}

/// Returns a filter that selects `percent` percent of the machines that match `of`, evenly spread.
fn share(percent: u64, of: impl Fn(&Machine) -> bool) -> impl FnMut(&Machine) -> bool {
    let mut numbers = 0..;
    move |machine| of(machine) && numbers.next().is_some_and(|number| number * percent % 100 < percent)
}

fn kind_of(machine: &Machine) -> Kind {
    (machine.instance_type.clone(), machine.zone.clone(), machine.capacity_type, machine.price)
}

/// The kind of which there are most machines.
fn largest_kind(world: &World) -> Option<Kind> {
    let mut kinds: BTreeMap<Kind, u64> = BTreeMap::new();
    world.machines.iter().for_each(|machine| *kinds.entry(kind_of(machine)).or_default() += 1);
    kinds.into_iter().max_by_key(|(_, number)| *number).map(|(kind, _)| kind)
}

/// Returns the cluster with the most rows, and its rows.
fn biggest_cluster(world: &World) -> Option<(ClusterId, Vec<Need>)> {
    let rollups = (0..world.workload.clusters()).rev().map(|number| world.workload.rollup(number, 1));
    rollups.max_by_key(|(_, rows)| rows.len())
}

fn with_new_key(mut rows: Vec<Need>) -> Vec<Need> {
    let new =
        Requirement { key: "example.com/new".into(), operator: Operator::DoesNotExist, values: Vec::new() };
    if let Some(first) = rows.first_mut() {
        let old = &first.profile;
        let requirements = old.requirements().iter().cloned().chain([new]).collect();
        first.profile = Arc::new(Profile::new(
            requirements,
            old.spread().to_vec(),
            old.priority(),
            old.interruption(),
            old.reclamation(),
        ));
    }
    rows
}
