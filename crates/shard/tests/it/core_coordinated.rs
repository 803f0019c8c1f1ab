//! A shard core with a simulated disk, for tests that act as the coordinator.

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::{
    AssignDomain, AssignmentSet, CoordinatorInstruction, InstructAck, MachineSelector, QuotaSlice, ReportAck,
    ShardReport, TransferOwnership, TransferPhase,
};
use bigfleet_shard::io::Input;
use bigfleet_shard::ownership::Settings;
use bigfleet_types::{Machine, MachineState, ShardId};

use crate::core_model::{Model, RACK, gpu, gpus};
use crate::core_world::{World, config};

pub(crate) const TERM: i64 = 5;

pub(crate) fn in_rack(name: &str, state: MachineState, rack: &str) -> Machine {
    let mut machine = gpu(name, state);
    machine.labels.insert(RACK.into(), rack.into());
    machine
}

pub(crate) fn racks(revision: u64, racks: &[&str]) -> AssignmentSet {
    let domain = |rack: &&str| AssignDomain { topology_key: RACK.into(), topology_value: (*rack).into() };
    AssignmentSet {
        revision,
        restricted: true,
        domains: racks.iter().map(domain).collect(),
        ..Default::default()
    }
}

pub(crate) fn with_quota(set: AssignmentSet, limit: i32) -> AssignmentSet {
    AssignmentSet {
        quotas: vec![QuotaSlice { provider: "cloud".into(), region: "east".into(), limit }],
        ..set
    }
}

pub(crate) fn selector(count: i32) -> Option<MachineSelector> {
    Some(MachineSelector {
        count,
        min_unit: Some((&gpus(8)).into()),
        interruption_penalty_bucket: 20,
        ..Default::default()
    })
}

/// A step of transfer `t-1`. The shard under test is `a`.
pub(crate) fn transfer(phase: TransferPhase, (from, to): (&str, &str), machines: &[&str]) -> Payload {
    Payload::TransferOwnership(TransferOwnership {
        transfer_id: "t-1".into(),
        from_shard_id: from.into(),
        to_shard_id: to.into(),
        phase: phase.into(),
        machine_ids: machines.iter().map(ToString::to_string).collect(),
        selector: selector(2),
    })
}

pub(crate) struct Coordinated {
    world: World,
    pub(crate) disk: Option<Vec<u8>>,
    /// Writes succeed.
    pub(crate) disk_works: bool,
    instructions: u32,
}

impl Deref for Coordinated {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl DerefMut for Coordinated {
    fn deref_mut(&mut self) -> &mut World {
        &mut self.world
    }
}

impl Coordinated {
    pub(crate) fn new(machines: impl IntoIterator<Item = Machine>) -> Self {
        Self::start(World::new(config(), Model::with(machines)), None)
    }

    pub(crate) fn start(world: World, disk: Option<Vec<u8>>) -> Self {
        Self::start_reporting(world, disk, None)
    }

    pub(crate) fn start_reporting(
        mut world: World,
        disk: Option<Vec<u8>>,
        interval: Option<Duration>,
    ) -> Self {
        let mut settings = Settings::new(ShardId::trusted("a"), "provider:1");
        settings.report_interval = interval;
        world.core.start_ownership(settings, disk.as_deref()).unwrap();
        let mut shard = Self { world, disk, disk_works: true, instructions: 0 };
        shard.wait(1);
        shard
    }

    pub(crate) fn restart(self) -> Self {
        Self::start(self.world.restart(config()), self.disk)
    }

    /// Advances the time and performs the writes that the core requests.
    pub(crate) fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds {
            if let Some((version, bytes)) = self.world.core.take_ownership_write() {
                if self.disk_works {
                    self.disk = Some(bytes);
                    self.world.core.handle(self.world.now, Input::OwnershipWritten(version));
                } else {
                    self.world.handle(Input::OwnershipWriteFailed);
                }
            }
            self.world.seconds(1);
        }
    }

    pub(crate) fn report(&mut self) -> ShardReport {
        self.world.core.coordinator_report(self.world.now)
    }

    /// Answers a report, and returns the report of two seconds later.
    pub(crate) fn answer(&mut self, answer: ReportAck) -> ShardReport {
        let cycle = self.report().cycle;
        self.world.core.handle(self.world.now, Input::CoordinatorAnswer { cycle, answer: Box::new(answer) });
        self.wait(2);
        self.report()
    }

    pub(crate) fn assign(&mut self, set: AssignmentSet) -> ShardReport {
        self.answer(ReportAck { assignment: Some(set), ..Self::accepted() })
    }

    pub(crate) fn accepted() -> ReportAck {
        ReportAck { coordinator_term: TERM, acknowledged: true, ..Default::default() }
    }

    pub(crate) fn instruct(&mut self, payload: Payload) -> ShardReport {
        self.instructions += 1;
        let instruction = CoordinatorInstruction {
            coordinator_term: TERM,
            instruction_id: format!("i-{}", self.instructions),
            payload: Some(payload),
            ..Default::default()
        };
        self.answer(ReportAck { instructions: vec![instruction], ..Self::accepted() })
    }

    pub(crate) fn ack(&mut self, payload: Payload) -> InstructAck {
        self.instruct(payload).instruction_acks.remove(0)
    }

    pub(crate) fn inventory(&self) -> Vec<&str> {
        self.world.core.machines().map(|machine| machine.id.as_str()).collect()
    }

    /// The published causes of the Needs that are held up.
    pub(crate) fn causes(&self) -> String {
        self.world.published.iter().flat_map(|cycle| cycle.notes.values()).map(|note| &*note.cause).collect()
    }
}
