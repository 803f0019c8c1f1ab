//! An operator that sends units and node reports to the core, as bytes.

use std::time::Duration;

use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, NodeReport, NodeUsage, PlacementUpdate, ReclaimAck,
    ReclaimInstruction, Unit,
};
use bigfleet_shard::control::Config;
use bigfleet_shard::io::{Ingest, Input, SessionId};
use bigfleet_types::{CapacityType, Machine, MachineState, ResourceName, Resources};
use prost::Message as _;

use crate::core_model::{Model, cluster, gpu, priced};
use crate::core_world::World;

/// An on-demand machine with 8 CPUs.
pub(crate) fn machine(name: &str, state: MachineState) -> Machine {
    let mut machine = priced(gpu(name, state), CapacityType::OnDemand, 1.0, 0.0);
    machine.resources = Resources::from_amounts([(ResourceName::new("cpu"), 8000)]);
    machine
}

/// Such a machine, Configured in a cluster, without attribution.
pub(crate) fn node(name: &str, of: &str) -> Machine {
    Machine { cluster: Some(cluster(of)), ..machine(name, MachineState::Configured) }
}

/// A row that lists `(count, cpus)` units.
pub(crate) fn listed(priority: i32, units: &[(i64, i64)]) -> CapacityNeed {
    let cpu = |cpus: i64| [("cpu".to_owned(), cpus.to_string())].into();
    CapacityNeed {
        priority,
        by_units: true,
        aggregate_resources: cpu(units.iter().map(|(count, cpus)| count * cpus).sum()),
        units: units
            .iter()
            .map(|&(count, cpus)| Unit { resources: cpu(cpus), count, max_per_machine: 0 })
            .collect(),
        pending_pods: units.iter().map(|(count, _)| count).sum(),
        ..CapacityNeed::default()
    }
}

pub(crate) fn usage(name: &str, node_use: Use) -> NodeUsage {
    let priority = if matches!(node_use, Use::Busy | Use::Movable) { 0 } else { i32::MIN };
    NodeUsage { machine_id: name.to_owned(), r#use: node_use.into(), priority, ..NodeUsage::default() }
}

/// A world whose operators answer reclaim instructions only when the test does.
pub(crate) fn world(config: Config, machines: impl IntoIterator<Item = Machine>) -> World {
    let mut world = World::new(config, Model::with(machines));
    world.acks_reclaims = false;
    world
}

/// One session. Edit `rollup`, then [`Reporter::send`] it.
pub(crate) struct Reporter {
    session: SessionId,
    ingest: Ingest,
    pub(crate) rollup: ClusterCapacityNeeds,
}

impl Reporter {
    pub(crate) fn connect(world: &mut World, name: &str) -> Self {
        let rollup = ClusterCapacityNeeds {
            cluster_id: name.to_owned(),
            placement: true,
            node_report: Some(NodeReport::default()),
            ..ClusterCapacityNeeds::default()
        };
        Self { session: world.connect(name), ingest: Ingest::default(), rollup }
    }

    pub(crate) fn node_report(&mut self) -> &mut NodeReport {
        self.rollup.node_report.get_or_insert_default()
    }

    /// Sends the roll-up and lets the cycles that it causes run.
    pub(crate) fn send(&mut self, world: &mut World) {
        let (position, bytes) = (world.core.position(self.session), self.rollup.encode_to_vec());
        let cluster = cluster(&self.rollup.cluster_id);
        world.handle(Input::encoded_rollup(position, &cluster, &mut self.ingest, &bytes));
        world.run(Duration::from_millis(300));
    }

    /// Sends the roll-up with these nodes.
    pub(crate) fn report(&mut self, world: &mut World, nodes: &[(&str, Use)]) {
        self.node_report().nodes = nodes.iter().map(|(name, node_use)| usage(name, *node_use)).collect();
        self.send(world);
    }

    pub(crate) fn frames<'a>(&self, world: &'a World) -> impl Iterator<Item = &'a Payload> + use<'a> {
        let session = self.session;
        world.frames.iter().filter(move |(to, _)| *to == session).map(|(_, payload)| payload)
    }

    pub(crate) fn instructions<'a>(&self, world: &'a World) -> Vec<&'a ReclaimInstruction> {
        let instructions = self.frames(world).filter_map(|payload| match payload {
            Payload::ReclaimInstruction(instruction) => Some(instruction),
            _ => None,
        });
        instructions.collect()
    }

    /// The machines that were proposed, in order.
    pub(crate) fn proposed(&self, world: &World) -> Vec<String> {
        let proposals = self.instructions(world).into_iter().filter(|instruction| instruction.proposal);
        proposals.map(|instruction| instruction.machine_ids[0].clone()).collect()
    }

    pub(crate) fn updates<'a>(&self, world: &'a World) -> Vec<&'a PlacementUpdate> {
        let updates = self.frames(world).filter_map(|payload| match payload {
            Payload::PlacementUpdate(update) => Some(update),
            _ => None,
        });
        updates.collect()
    }

    pub(crate) fn last_update(&self, world: &World) -> PlacementUpdate {
        self.updates(world).pop().expect("no placement update").clone()
    }

    /// Answers the last instruction; 0 nodes refuses it.
    pub(crate) fn answer(&self, world: &mut World, nodes_started: i32) {
        let instruction_id = self.instructions(world).pop().expect("no instruction").instruction_id.clone();
        let ack = ReclaimAck { instruction_id, nodes_started, evicting: false, refused: false };
        world.handle(Input::ReclaimAck { session: self.session, ack });
        world.run(Duration::from_millis(300));
    }
}
