//! Clusters that do not report, operators that do not read, and a provider that is unavailable or lists
//! nothing.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_shard::control::Config;
use bigfleet_shard::io::CallError;
use bigfleet_types::{CapacityType, MachineState};

use crate::core_failure_breakers::note;
use crate::core_model::{Fault, Model, Op, ambiguous, bound, cluster, gpu, need, priced};
use crate::core_world::{Blobs, Lists, World, config};

/// Ten machines that cluster `a` bound at priority 100.
fn stamped_low() -> Model {
    Model::with((0..10).map(|i| bound(&format!("m{i}"), MachineState::Configured, "a", &need(100, 10))))
}

fn machines(state: MachineState, n: usize) -> Model {
    Model::with((0..n).map(|i| gpu(&format!("m{i:04}"), state)))
}

#[test]
fn a_cluster_that_has_not_reported_since_the_start_is_not_preempted() {
    let mut world = World::new(config(), stamped_low());
    world.rollup("b", vec![need(1000, 10)]);
    world.connect("a");
    world.seconds(3600);
    let key = need(1000, 10).key(&cluster("b"));
    assert!(note(&world, &key).contains("cluster a"), "{}", note(&world, &key));
    world.rollup("a", vec![need(1_000_000, 10)]);
    world.seconds(60);
    assert_eq!((world.calls(Op::Drain), note(&world, &key)), (0, String::new()));
    world.rollup("a", vec![need(100, 10)]);
    world.seconds(5);
    assert_eq!(world.calls(Op::Drain), 10);
}

#[test]
fn a_cluster_without_a_session_is_not_preempted_until_it_reports_again() {
    let mut world = World::new(config(), stamped_low());
    world.rollup("a", vec![need(100, 10)]);
    world.disconnect("a");
    world.rollup("b", vec![need(1000, 1)]);
    world.connect("a");
    world.seconds(600);
    assert_eq!(world.calls(Op::Drain), 0);
    world.rollup("a", vec![need(100, 10)]);
    world.seconds(1);
    assert_eq!(world.calls(Op::Drain), 1);
}

#[test]
fn a_preemption_is_called_off_when_the_victims_operator_goes_before_it_cordons() {
    let mut world = World::new(config(), stamped_low());
    world.acks_reclaims = false;
    world.rollup("a", vec![need(100, 10)]);
    world.rollup("b", vec![need(1000, 1)]);
    world.seconds(1);
    assert_eq!(world.core.pending_requests(), 1);
    world.disconnect("a");
    world.seconds(60);
    assert_eq!((world.calls(Op::Drain), world.count(MachineState::Configured)), (0, 10));
}

#[test]
fn a_limited_protection_ends() {
    for reported_once in [false, true] {
        let mut world = World::new(config(), stamped_low())
            .with_config(|config| config.silent_cluster_protection = Some(Duration::from_secs(95)));
        if reported_once {
            world.rollup("a", vec![need(100, 10)]);
            world.disconnect("a");
        }
        world.rollup("b", vec![need(1000, 1)]);
        world.seconds(94);
        assert_eq!(world.calls(Op::Drain), 0);
        world.seconds(2);
        assert_eq!(world.calls(Op::Drain), 1);
    }
}

#[test]
fn operators_that_do_not_answer_hold_up_no_other_cluster() {
    let mut world = World::new(config(), machines(MachineState::Idle, 340));
    for name in (0..12).map(|i| format!("stalled{i}")) {
        world.blobs.insert(cluster(&name), Blobs::Silent);
        world.rollup(&name, vec![need(2000, 20)]);
    }
    world.rollup("healthy", vec![need(1, 100)]);
    world.run(Duration::from_millis(100));
    assert_eq!((world.count(MachineState::Configured), world.core.pending_requests()), (100, 12 * 8));
    world.seconds(31);
    let note = note(&world, &need(2000, 20).key(&cluster("stalled0")));
    assert_eq!(note, "the operator does not answer bootstrap requests");
}

#[test]
fn answers_of_operators_do_not_exceed_the_concurrency_at_the_provider() {
    let mut world =
        World::new(Config { execute_concurrency: 1, ..config() }, machines(MachineState::Speculative, 20));
    world.hold = true;
    (0..4).for_each(|i| world.rollup(&format!("c{i}"), vec![need(1000, 5)]));
    for _ in 0..40 {
        world.run(Duration::from_millis(50));
        assert_eq!(world.held.len(), 1);
        let (call, machine, mutation) = world.held.remove(0);
        let result = world.model.change(&machine, &mutation);
        world.deliver(bigfleet_shard::io::Input::Acked { call, result });
    }
    assert_eq!(world.count(MachineState::Configured), 20);
}

#[test]
fn demand_for_one_machine_is_a_shortfall_with_age_and_cause_while_the_provider_is_down() {
    let mut world = World::new(config(), machines(MachineState::Speculative, 3));
    world.seconds(1);
    world.model.always.insert(Op::Create, Fault::Refuse(ambiguous(false)));
    (world.lists, world.gets_fail) = (Lists::Fail, true);
    world.rollup("a", vec![need(1000, 1)]);
    world.seconds(120);
    let key = need(1000, 1).key(&cluster("a"));
    assert_eq!(note(&world, &key), "the provider does not answer: no answer");
    assert_eq!(world.metric("shortfalls"), 1.0);
    assert!(world.metric("shortfall_oldest_seconds") >= 110.0);
    assert!(world.published.as_ref().unwrap().unmet_age[&key] >= 12);
    assert_eq!(world.metric("obstructed_needs{cause=\"provider_down\"}"), 1.0);

    world.model.always.clear();
    (world.lists, world.gets_fail) = (Lists::Truth, false);
    world.seconds(15);
    assert_eq!((world.count(MachineState::Configured), world.metric("shortfalls")), (1, 0.0));
}

#[test]
fn a_provider_that_is_briefly_empty_during_a_ramp_loses_no_machine() {
    for empty_for in [1, 15] {
        let mut model = machines(MachineState::Speculative, 120);
        model.dwell = Some(Duration::from_secs(2));
        let mut world = World::new(config(), model);
        // Nearly all machines are in transition, so few would count as missing from a List alone.
        world.rollup("a", vec![need(1000, 115)]);
        world.seconds(1);
        let away: BTreeMap<_, _> = std::mem::take(&mut world.model.machines);
        world.seconds(empty_for);
        assert_eq!(world.core.machines().count(), 120);
        world.model.machines = away;
        let creating: Vec<_> = world.core.in_flight().cloned().collect();
        creating.iter().for_each(|id| world.model.arrive(id, MachineState::Idle));
        for _ in 0..40 {
            world.seconds(1);
            assert_eq!(world.core.machines().count(), 120);
        }
        assert_eq!((world.count(MachineState::Configured), world.calls(Op::Create)), (115, 115));
    }
}

#[test]
fn machines_in_transition_that_stay_unknown_are_removed_after_three_lists() {
    let mut model = machines(MachineState::Speculative, 30);
    model.dwell = Some(Duration::from_secs(600));
    let mut world = World::new(config(), model);
    world.rollup("a", vec![need(1000, 30)]);
    world.model.machines.clear();
    world.seconds(15);
    assert_eq!(world.metric("removals_quarantined"), 30.0);
    world.seconds(10);
    assert_eq!(world.core.machines().count(), 0);
}

#[test]
fn a_fenced_call_names_the_setting_for_providers_with_one_mark_per_shard() {
    let mut world = World::new(config(), machines(MachineState::Idle, 5));
    world.model.always.insert(Op::Configure, Fault::Refuse(CallError::Fenced("stale token".into())));
    world.rollup("a", vec![need(1000, 3)]);
    world.seconds(1);
    assert!(world.audit[0].detail.contains("--execute-concurrency=1"), "{:?}", world.audit[0]);
    assert!(note(&world, &need(1000, 3).key(&cluster("a"))).contains("--execute-concurrency=1"));
    assert_eq!(world.metric("self_fenced"), 1.0);
}

#[test]
fn a_create_that_takes_hours_is_bought_once_on_bare_metal_and_replaced_in_a_cloud() {
    for (capacity_type, creates) in [(CapacityType::BareMetal, 1), (CapacityType::OnDemand, 2)] {
        let slot = |name| priced(gpu(name, MachineState::Speculative), capacity_type, 1.0, 0.0);
        let mut model = Model::with([slot("m1"), slot("m2")]);
        model.create_dwell = Some(Duration::from_hours(5));
        let mut world = World::new(Config { decision_audit_cycles: 1000, ..config() }, model);
        world.rollup("a", vec![need(1000, 1)]);
        world.seconds(5 * 3600 + 20);
        let bought = world.core.machines().filter(|machine| machine.state != MachineState::Speculative);
        assert_eq!((bought.count(), world.count(MachineState::Configured)), (creates, 1));
    }
}

#[test]
fn a_bare_metal_drain_that_takes_hours_preempts_once() {
    let mut model = stamped_low();
    model.dwell = Some(Duration::from_hours(3));
    let mut world = World::new(Config { decision_audit_cycles: 1000, ..config() }, model);
    world.rollup("a", vec![need(100, 10)]);
    world.rollup("b", vec![need(1000, 1)]);
    world.seconds(3 * 3600 + 20);
    assert_eq!((world.calls(Op::Drain), world.calls(Op::Configure)), (1, 1));
}
