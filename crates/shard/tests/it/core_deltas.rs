//! Delta Lists that miss a change or arrive at an awkward time.

use std::time::Duration;

use bigfleet_proto::v1alpha1::MachineList;
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_types::{Machine, MachineState};

use crate::core_model::{Model, Op, gpu, id, need};
use crate::core_reporter::{self, Reporter, listed, machine};
use crate::core_world::{Lists, World, config};

/// A provider whose deltas are empty unless the test sets `Lists::Deltas`.
fn lossy(dwell: u64) -> World {
    let mut model = Model::with([gpu("m0", MachineState::Idle), gpu("m1", MachineState::Idle)]);
    model.dwell = Some(Duration::from_secs(dwell));
    let mut world = World::new(config(), model);
    world.lists = Lists::Deltas(Vec::new());
    world.rollup("a", vec![need(10, 1)]);
    world
}

/// The bytes of a List with a revision.
pub(crate) fn encode<'a>(machines: impl IntoIterator<Item = &'a Machine>) -> Vec<u8> {
    let machines = machines.into_iter().map(Into::into).collect();
    prost::Message::encode_to_vec(&MachineList { machines, revision: "7".into(), ..MachineList::default() })
}

#[test]
fn a_binding_outlives_deltas_that_never_mention_it() {
    let mut world = lossy(2);
    world.seconds(280);
    assert_eq!((world.state("m0"), world.calls(Op::Configure)), (MachineState::Configured, 1));
    assert_eq!(world.metric("lists_total{kind=\"full\"}"), 1.0);
}

#[test]
fn a_transition_completes_although_its_only_delta_came_while_it_was_under_way() {
    let mut world = lossy(25);
    world.seconds(1);
    world.lists = Lists::Deltas(vec![world.model.machines[&id("m0")].clone()]);
    world.seconds(200);
    assert_eq!((world.state("m0"), world.calls(Op::Configure)), (MachineState::Configured, 1));
    assert_eq!(world.core.in_flight().count(), 0);
}

#[test]
fn the_periodic_full_list_finds_what_the_deltas_missed() {
    let mut world = lossy(2);
    world.model.machines.remove(&id("m1"));
    world.seconds(290);
    assert_eq!(world.core.machines().count(), 2);
    world.seconds(20);
    assert_eq!(world.core.machines().count(), 1);
}

#[test]
fn a_machine_that_is_configured_and_never_joins_is_replaced_once_its_node_is_reported_failed() {
    let slots = ["s0", "s1"].map(|name| machine(name, MachineState::Speculative));
    let mut world = core_reporter::world(config(), slots);
    let mut operator = Reporter::connect(&mut world, "a");
    operator.rollup.needs = vec![listed(10, &[(1, 4)])];
    operator.send(&mut world);
    world.seconds(600);
    assert_eq!((world.state("s0"), world.calls(Op::Create)), (MachineState::Configured, 1));
    operator.report(&mut world, &[("s0", Use::Failed)]);
    world.seconds(30);
    assert_eq!((world.state("s0"), world.state("s1")), (MachineState::Speculative, MachineState::Configured));
}
