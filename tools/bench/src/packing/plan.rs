//! One decision of the engine for pending pods, checked against the catalogue.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use anyhow::{Context, Result};
use bigfleet_engine::{Decisions, Engine, Event, Facts, Packing, Policy};
use bigfleet_types::placement::{Unit, UnitDemand};
use bigfleet_types::{
    CapacityType, Group, Machine, MachineId, MachineState, NanoDollars, Need, PenaltyBucket, Profile,
    Resources,
};

use super::catalogue::{Catalogue, Deployment, InstanceType, Room, Shape};
use crate::factory::cluster;
use crate::realistic::amounts;
use crate::workload::START;

/// Machines of each type: one for every pod of the largest mix.
const MACHINES: u32 = 400;

/// The machines of one decision.
pub(super) struct Plan {
    /// Millionths of a dollar an hour.
    pub(super) price: u64,
    /// The number of pods that fit on them.
    pub(super) fit: u64,
}

/// An engine with the catalogue's machines. No decision is carried out, so each starts from an empty cluster.
pub(super) struct Planner<'a> {
    engine: Engine,
    types: HashMap<MachineId, &'a InstanceType>,
}

impl<'a> Planner<'a> {
    pub(super) fn new(catalogue: &'a Catalogue) -> Self {
        let (mut engine, mut types) = (Engine::new(Policy::default()), HashMap::new());
        for one in &catalogue.0 {
            for number in 0..MACHINES {
                let id = MachineId::trusted(format!("{}/{number}", one.name));
                types.insert(id.clone(), one);
                let machine = Machine {
                    instance_type: one.name.as_str().into(),
                    zone: "zone-a".into(),
                    capacity_type: CapacityType::OnDemand,
                    price: NanoDollars::from_nano(one.price.cast_signed() * 1000),
                    resources: resources(one.hardware),
                    allocatable: resources(one.allocatable),
                    ..Machine::new(id, MachineState::Speculative)
                };
                engine.apply(Event::Machine { machine: Arc::new(machine), facts: Facts::default() });
            }
        }
        engine.apply(Event::Heard(cluster(0)));
        Self { engine, types }
    }

    /// Plans for one row with a unit for each shape, which is how the operator lists pods of one priority.
    pub(super) fn by_units(&mut self, pods: &[Deployment]) -> Result<Plan> {
        let mut counts: BTreeMap<Shape, u64> = BTreeMap::new();
        pods.iter().for_each(|one| *counts.entry(one.shape).or_default() += u64::from(one.replicas));
        let demand = UnitDemand {
            units: counts.iter().map(|(shape, count)| Unit::new(resources(*shape), *count, 0)).collect(),
            ..UnitDemand::default()
        };
        let (price, mut rooms, decisions) = self.decide(pods, Some(demand))?;
        Ok(Plan { price, fit: fit_as_planned(&decisions.packings, &mut rooms) })
    }

    /// Plans for a plain row without units.
    pub(super) fn by_aggregate(&mut self, pods: Deployment) -> Result<Plan> {
        let (price, mut rooms, _) = self.decide(&[pods], None)?;
        let replicas = u64::from(pods.replicas);
        let fit = rooms.values_mut().map(|room| room.take(pods.shape, replicas)).sum();
        Ok(Plan { price, fit: replicas.min(fit) })
    }

    fn decide(
        &mut self,
        pods: &[Deployment],
        demand: Option<UnitDemand>,
    ) -> Result<(u64, HashMap<MachineId, Room>, Decisions)> {
        let profile = Profile::new(Vec::new(), Vec::new(), 0, PenaltyBucket::ZERO, PenaltyBucket::ZERO);
        let (mut aggregate, mut min_unit) = (Resources::EMPTY, Resources::EMPTY);
        for one in pods {
            aggregate = aggregate.add(&resources(one.shape).scale(one.replicas.into()));
            min_unit = min_unit.max(&resources(one.shape));
        }
        let need =
            Need { profile: Arc::new(profile), aggregate, min_unit, group: Group::NONE, arrival: None };
        self.engine.apply(Event::DemandChanged {
            cluster: cluster(0),
            changed: vec![(Arc::new(need), demand.map(Arc::new))],
            removed: Vec::new(),
            at: START,
        });
        let (mut price, mut rooms) = (0, HashMap::new());
        let decisions = self.engine.decide(START);
        for action in decisions.actions.iter() {
            let one =
                self.types.get(&action.machine).context("the engine chose a machine that does not exist")?;
            price += one.price;
            rooms.insert(action.machine.clone(), Room::new(one.allocatable));
        }
        Ok((price, rooms, decisions))
    }
}

/// How many pods fit on the machines that the engine planned for them. `rooms`: the machines that it acquires.
pub(crate) fn fit_as_planned(packings: &[Packing], rooms: &mut HashMap<MachineId, Room>) -> u64 {
    let mut fit = 0;
    for planned in packings.iter().flat_map(|packing| &packing.units) {
        let pod = Shape::of(&planned.unit.resources);
        let taken =
            planned.machines.iter().filter_map(|on| Some(rooms.get_mut(&on.machine)?.take(pod, on.pods)));
        fit += planned.unit.count.min(taken.sum());
    }
    fit
}

fn resources(shape: Shape) -> Resources {
    amounts(shape.millicores, shape.mebibytes, 0)
}
