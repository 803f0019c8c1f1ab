//! Reclaims of clusters that report on their nodes.

use std::time::Duration;

use bigfleet_proto::v1alpha1::node_usage::Use::{Busy, Drained, Empty, Failed, Movable};
use bigfleet_shard::control::Config;
use bigfleet_shard::io::{CallError, Input};
use bigfleet_types::MachineState::{Configured, Idle, Speculative};
use bigfleet_types::{CapacityType, Machine, MachineState, NanoDollars};

use crate::core_model::{Fault, Op, id};
use crate::core_reporter::{Reporter, listed, node, world};
use crate::core_world::{World, config};

/// Cluster `a` with the machine `m`, which has just been proposed.
fn proposed(config: Config) -> (World, Reporter) {
    let delay = config.policy.reclaim_after;
    let mut world = world(config, [node("m", "a")]);
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &[("m", Movable)]);
    world.run(delay);
    assert_eq!(a.proposed(&world), ["m"]);
    (world, a)
}

fn after_a_minute() -> Config {
    let mut config = config();
    config.policy.reclaim_after = Duration::from_secs(60);
    config
}

fn ended(world: &World, result: &str) -> f64 {
    world.metric(&format!(r#"reclaim_proposals_total{{result="{result}"}}"#))
}

/// How often the drain of `m` was called off: CONFIGURED frames after the one of the replay.
fn called_off(world: &World) -> usize {
    world.update_states("m").iter().filter(|state| **state == i32::from(Configured.number())).count() - 1
}

#[test]
fn the_provider_drains_only_a_node_that_is_reported_drained() {
    let (mut world, mut a) = proposed(after_a_minute());
    a.answer(&mut world, 1);
    a.report(&mut world, &[("m", Empty)]);
    world.seconds(3600);
    assert_eq!(
        (world.state("m"), world.calls(Op::Drain), world.core.in_flight().count()),
        (Configured, 0, 0)
    );
    assert_eq!(world.metric("reclaim_proposals_open"), 1.0);
    a.report(&mut world, &[("m", Drained)]);
    assert_eq!((world.state("m"), a.proposed(&world).len(), called_off(&world)), (Idle, 1, 0));
    assert_eq!(world.outcomes(), [("Reclaim", "m".to_owned(), "success")]);
    assert_eq!((ended(&world, "drained"), world.metric("reclaim_proposals_open")), (1.0, 0.0));
    assert_eq!(world.metric(r#"actions_total{kind="Reclaim"}"#), 1.0);
}

#[test]
fn a_refusal_is_called_off_and_not_repeated_before_the_reclaim_delay() {
    let (mut world, a) = proposed(after_a_minute());
    a.answer(&mut world, 0);
    assert_eq!((called_off(&world), ended(&world, "refused")), (1, 1.0));
    world.seconds(58);
    assert_eq!(a.proposed(&world).len(), 1);
    world.seconds(3);
    assert_eq!((a.proposed(&world).len(), world.calls(Op::Drain)), (2, 0));
}

#[test]
fn busy_refuses_and_its_reason_is_audited() {
    let (mut world, mut a) = proposed(config());
    a.answer(&mut world, 1);
    let entry = &mut a.node_report().nodes[0];
    (entry.r#use, entry.reason) = (Busy.into(), "budget web allows no eviction".to_owned());
    a.send(&mut world);
    world.seconds(600);
    assert_eq!(world.outcomes(), [("Reclaim", "m".to_owned(), "refused")]);
    assert_eq!(world.audit[0].detail, "budget web allows no eviction");
    assert_eq!((called_off(&world), a.proposed(&world).len()), (1, 1));
}

#[test]
fn silence_for_a_minute_calls_a_proposal_off() {
    let (mut world, _) = proposed(after_a_minute());
    world.seconds(58);
    assert_eq!(called_off(&world), 0);
    world.seconds(3);
    assert_eq!((called_off(&world), ended(&world, "unanswered"), world.calls(Op::Drain)), (1, 1.0, 0));
}

#[test]
fn a_pause_calls_a_proposal_off_and_its_drained_does_not_serve_the_next() {
    let (mut world, mut a) = proposed(config());
    a.answer(&mut world, 1);
    world.handle(Input::Paused(true));
    a.report(&mut world, &[("m", Drained)]);
    assert_eq!((called_off(&world), ended(&world, "called_off")), (1, 1.0));
    world.handle(Input::Paused(false));
    world.seconds(11);
    a.answer(&mut world, 1);
    world.seconds(30);
    assert_eq!((a.proposed(&world).len(), world.calls(Op::Drain)), (2, 0));
    a.send(&mut world);
    assert_eq!(world.calls(Op::Drain), 1);
}

#[test]
fn a_dry_run_proposes_nothing() {
    let mut world = world(Config { dry_run: true, ..config() }, [node("m", "a"), node("n", "a")]);
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &[("m", Empty), ("n", Failed)]);
    assert_eq!(
        (a.instructions(&world).len(), world.model.calls.len(), world.audit[0].outcome),
        (0, 0, "dryrun")
    );
}

#[test]
fn a_machine_that_is_needed_again_is_called_off() {
    let (mut world, mut a) = proposed(config());
    a.answer(&mut world, 1);
    a.rollup.needs = vec![listed(0, &[(1, 5)])];
    a.report(&mut world, &[]);
    assert_eq!((called_off(&world), world.audit[0].detail.as_str()), (1, "the machine is needed again"));
}

#[test]
fn a_change_of_price_does_not_call_a_proposal_off() {
    let (mut world, a) = proposed(config());
    a.answer(&mut world, 1);
    world.model.machines.get_mut(&id("m")).unwrap().price = NanoDollars::from_nano(7);
    world.seconds(30);
    assert_eq!((world.core.machine(&id("m")).unwrap().price.nano(), called_off(&world)), (7, 0));
}

#[test]
fn a_proposal_and_its_report_end_with_the_session() {
    let (mut world, mut a) = proposed(config());
    a.report(&mut world, &[("m", Drained)]);
    world.disconnect("a");
    assert_eq!(ended(&world, "called_off"), 1.0);
    let mut a = Reporter::connect(&mut world, "a");
    world.seconds(120);
    assert_eq!((a.instructions(&world).len(), world.calls(Op::Drain)), (0, 0));
    a.report(&mut world, &[("m", Drained)]);
    a.answer(&mut world, 1);
    a.send(&mut world);
    assert_eq!(world.state("m"), Idle);
}

#[test]
fn an_operator_that_returns_without_placement_gets_plain_instructions() {
    let (mut world, _) = proposed(config());
    let mut a = Reporter::connect(&mut world, "a");
    (a.rollup.placement, a.rollup.node_report) = (false, None);
    a.send(&mut world);
    world.seconds(11);
    assert!(!a.instructions(&world)[0].proposal && a.updates(&world).is_empty());
    assert_eq!(world.metric(r#"reported_nodes{use="movable"}"#), 0.0);
}

#[test]
fn a_preempt_supersedes_a_proposal_and_keeps_its_deadline() {
    let (mut world, a) = proposed(config());
    a.answer(&mut world, 1);
    let mut b = Reporter::connect(&mut world, "b");
    b.rollup.needs = vec![listed(1000, &[(1, 5)])];
    b.send(&mut world);
    assert!(b.last_update(&world).rows[0].units[0].machines[0].preempted);
    let last = a.instructions(&world).pop().unwrap();
    assert_eq!((last.proposal, last.preemptor_priority), (false, 1000));
    a.answer(&mut world, 1);
    world.seconds(11);
    assert_eq!((world.calls(Op::Drain), ended(&world, "preempted")), (1, 1.0));
    assert_eq!(world.core.machine(&id("m")).unwrap().cluster.as_ref().unwrap().as_str(), "b");
}

#[test]
fn refusing_machines_do_not_starve_others_under_the_cap() {
    let names = ["m0", "m1", "m2", "m3"];
    let mut world = world(config(), names.map(|name| node(name, "a")));
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &names.map(|name| (name, Movable)));
    for _ in 0..3 {
        a.answer(&mut world, 0);
    }
    let mut proposed = a.proposed(&world);
    proposed.sort();
    assert_eq!(proposed, names, "a refusal gives its place under the cap to another machine");
    a.answer(&mut world, 1);
    world.seconds(8);
    assert_eq!(a.proposed(&world).len(), 4, "an accepted proposal uses the cap");
}

#[test]
fn machines_that_refused_before_are_proposed_last() {
    let names = ["m0", "m1"];
    let mut world = world(config(), names.map(|name| node(name, "a")));
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &names.map(|name| (name, Movable)));
    a.answer(&mut world, 1);
    let first = a.proposed(&world).remove(0);
    a.report(&mut world, &names.map(|name| (name, if name == first { Busy } else { Movable })));
    a.report(&mut world, &names.map(|name| (name, Movable)));
    world.seconds(12);
    assert_ne!(a.proposed(&world)[1], first);
}

#[test]
fn a_node_that_has_become_empty_since_its_refusal_goes_before_one_with_pods() {
    let names = ["m0", "m1"];
    let mut world = world(config(), names.map(|name| node(name, "a")));
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &names.map(|name| (name, Movable)));
    a.answer(&mut world, 1);
    let first = a.proposed(&world).remove(0);
    a.report(&mut world, &names.map(|name| (name, if name == first { Busy } else { Movable })));
    a.report(&mut world, &names.map(|name| (name, if name == first { Empty } else { Movable })));
    world.seconds(12);
    assert_eq!(a.proposed(&world)[1], first);
}

#[test]
fn open_proposals_are_bounded_and_hold_no_worker() {
    let names: Vec<String> = (0..300).map(|n| format!("m{n}")).collect();
    let config =
        Config { reclaim_cap_fraction: 0.0, execute_concurrency: 1, empty_rollup_guard: false, ..config() };
    let mut world = world(config, names.iter().map(|name| node(name, "a")));
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &names.iter().map(|name| (name.as_str(), Empty)).collect::<Vec<_>>());
    assert_eq!((a.proposed(&world).len(), world.metric("execute_inflight")), (256, 0.0));
    a.answer(&mut world, 0);
    assert_eq!(a.proposed(&world).len(), 257);
}

#[test]
fn failed_machines_are_drained_without_a_proposal_under_the_cap_and_deleted() {
    let mut world = world(after_a_minute(), [node("m", "a"), node("n", "a")]);
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &[("m", Failed), ("n", Failed)]);
    assert_eq!((world.calls(Op::Drain), world.count(Speculative)), (1, 1));
    world.seconds(21);
    assert_eq!((a.instructions(&world).len(), world.count(Speculative)), (0, 2));
}

#[test]
fn failed_bare_metal_that_cannot_be_deleted_is_not_used_again_until_it_is_repaired() {
    let mut world = world(config(), [Machine { capacity_type: CapacityType::BareMetal, ..node("m", "a") }]);
    world.model.always.insert(Op::Delete, Fault::Refuse(CallError::Unimplemented));
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = vec![listed(0, &[(1, 5)])];
    a.report(&mut world, &[("m", Failed)]);
    a.report(&mut world, &[]);
    world.seconds(3600);
    assert_eq!((world.state("m"), world.metric("machines_awaiting_repair")), (Idle, 1.0));
    for state in [MachineState::Failed, Idle] {
        world.model.arrive(&id("m"), state);
        world.seconds(30);
    }
    assert_eq!((world.state("m"), world.metric("machines_awaiting_repair")), (Configured, 0.0));
}
