//! From a roll-up to the provider: when cycles run, how many actions they start, and how each action is counted.

use std::time::Duration;

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_shard::control::Config;
use bigfleet_shard::io::{Blob, CallError, Input};
use bigfleet_types::MachineState::{Configured, Configuring, Failed, Idle, Speculative};
use bigfleet_types::{CapacityType, Machine};
use bytes::Bytes;

use crate::core_model::{Fault, Model, Op, bound, cluster, gpu, id, need, priced};
use crate::core_world::{Blobs, World, config};

fn idle(count: usize) -> impl Iterator<Item = Machine> {
    (0..count).map(|n| gpu(&format!("m{n}"), Idle))
}

fn slot(name: &str) -> Machine {
    priced(gpu(name, Speculative), CapacityType::OnDemand, 1.0, 0.0)
}

/// The sum of all series that begin with `prefix`.
fn sum(world: &World, prefix: &str) -> f64 {
    let prefix = format!("bigfleet_shard_{prefix}");
    let lines = world.lines().filter(|line| line.starts_with(&prefix));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
}

#[test]
fn the_first_rollup_of_a_burst_starts_a_cycle_at_once_and_the_rest_share_the_next() {
    let mut world = World::new(config(), Model::default());
    let sessions: Vec<_> = (0..50).map(|n| world.connect(&format!("c{n}"))).collect();
    world.seconds(2);
    let cycle = |world: &World| world.published.as_ref().unwrap().cycle;
    let before = cycle(&world);
    let progress = |world: &World| (cycle(world) - before, world.metric("shortfalls"));
    for session in sessions {
        let rows = Ok(vec![need(10, 1)].into());
        world.send_rollup(session, world.now.0, rows);
        world.settle();
        assert_eq!(progress(&world), (1, 1.0));
        world.run(Duration::from_millis(1));
    }
    // The default gap of 100 ms ends now.
    world.run(Duration::from_millis(50));
    assert_eq!(progress(&world), (2, 50.0));
    world.seconds(5);
    assert_eq!(progress(&world), (2, 50.0));
}

#[test]
fn actions_above_the_limit_of_a_cycle_follow_after_the_minimum_gap() {
    // Joins are slow, so only the deferred actions trigger the next cycle.
    let mut model = Model::with(idle(12));
    model.dwell = Some(Duration::from_secs(60));
    let mut world = World::new(Config { max_actions_per_cycle: 3, ..config() }, model);
    world.connect("a");
    world.seconds(1);
    world.rollup("a", vec![need(10, 10)]);
    let mut calls = vec![world.calls(Op::Configure)];
    for _ in 0..4 {
        world.run(Duration::from_millis(100));
        calls.push(world.calls(Op::Configure));
    }
    assert_eq!(calls, [3, 6, 9, 10, 10]);
    assert_eq!(world.metric("actions_deferred_total"), 7.0 + 4.0 + 1.0);
    assert_eq!(world.metric(r#"actions_total{kind="Bootstrap"}"#), 10.0);
}

/// Lets `change` happen to m1 while its Bootstrap waits for the only worker, and frees that worker before the
/// next cycle.
fn change_a_queued_machine(change: impl FnOnce(&mut Model)) -> World {
    let shard = Config { execute_concurrency: 1, cycle_min_gap: Duration::from_secs(5), ..config() };
    let mut world = World::new(shard, Model::with(idle(3)));
    world.connect("a");
    world.seconds(7);
    world.hold = true;
    world.rollup("a", vec![need(10, 2)]);
    world.seconds(2);
    world.run(Duration::from_millis(800));
    assert_eq!((world.held.len(), world.state("m0"), world.state("m1")), (1, Configuring, Idle));
    change(&mut world.model);
    // The List of second 10 shows the change.
    world.run(Duration::from_millis(200));
    world.release();
    world.seconds(30);
    assert_eq!(world.model.calls, [(id("m0"), Op::Configure), (id("m2"), Op::Configure)]);
    assert_eq!((world.state("m0"), world.state("m2")), (Configured, Configured));
    world
}

#[test]
fn a_queued_action_on_a_machine_that_is_already_in_transition_is_deduplicated() {
    let world = change_a_queued_machine(|model| {
        model.machines.insert(id("m1"), bound("m1", Configuring, "b", &need(10, 1)));
    });
    assert_eq!(world.metric("actions_deduped_total"), 1.0);
    assert!(world.audit.iter().all(|record| record.machine != "m1"), "{:?}", world.outcomes());
}

#[test]
fn a_queued_action_on_a_machine_that_has_failed_since_is_skipped_and_counted() {
    let world = change_a_queued_machine(|model| model.arrive(&id("m1"), Failed));
    let stale = r#"action_execute_outcomes_total{kind="Bootstrap",outcome="transition_error"}"#;
    assert_eq!(world.metric(stale), 1.0);
    let records = world.audit.iter().filter(|record| record.machine == "m1");
    assert_eq!(records.map(|record| record.detail.as_str()).collect::<Vec<_>>(), ["stale_state"]);
}

#[test]
fn every_action_is_counted_under_exactly_one_outcome() {
    let low = need(1, 2);
    let victims = ["v0", "v1"].map(|name| bound(name, Configured, "low", &low));
    let mut model = Model::with(idle(5).chain(["s0", "s1"].map(slot)).chain(victims));
    model.dwell = Some(Duration::from_secs(2));
    model.fault("m0", Op::Configure, Fault::Refuse(CallError::Rejected("bad image".to_owned())));
    model.fault("m1", Op::Configure, Fault::LoseAck);
    model.fault("m2", Op::Configure, Fault::Refuse(CallError::Fenced("stale".to_owned())));
    model.fault("s0", Op::Create, Fault::Refuse(CallError::Exhausted("no stock".to_owned())));
    let mut world = World::new(config(), model);
    world.rollup("low", vec![low]);
    world.blobs.insert(cluster("a"), Blobs::Refuse);
    world.rollup("a", vec![need(1_000_000, 1)]);
    world.seconds(5);
    world.blobs.clear();
    world.rollup("a", vec![need(1_000_000, 9)]);
    world.seconds(900);
    assert_eq!(world.count(Configured), 9);
    world.rollup("low", Vec::new());
    world.rollup("a", vec![need(1_000_000, 1)]);
    world.seconds(1_800);
    assert_eq!((world.count(Configured), world.core.in_flight().count()), (1, 0));

    for kind in ["Bootstrap", "Provision", "Preempt", "Reclaim", "Delete"] {
        let actions = world.metric(&format!(r#"actions_total{{kind="{kind}"}}"#));
        let outcomes = sum(&world, &format!(r#"action_execute_outcomes_total{{kind="{kind}""#));
        assert!(actions > 0.0, "the scenario has no {kind}");
        assert_eq!(outcomes, actions, "{kind}: {:?}", world.outcomes());
    }
    for outcome in ["success", "blob_error", "configure_error", "ctx_canceled", "fenced"] {
        let series = format!(r#"action_execute_outcomes_total{{kind="Bootstrap",outcome="{outcome}"}}"#);
        assert!(world.metric(&series) > 0.0, "the scenario has no {outcome}");
    }
}

/// Advances the time in steps of 10 ms until `done`, and returns the elapsed seconds.
fn seconds_until(world: &mut World, done: impl Fn(&World) -> bool) -> f64 {
    let start = world.now;
    while !done(world) {
        assert!(world.now.since(start) < Duration::from_secs(60), "it did not happen");
        world.run(Duration::from_millis(10));
    }
    world.now.since(start).as_secs_f64()
}

#[test]
fn the_stages_of_a_bind_add_up_to_the_latency_that_the_operator_sees() {
    let mut model = Model::with([slot("s0")]);
    (model.create_dwell, model.dwell) = (Some(Duration::from_secs(7)), Some(Duration::from_secs(3)));
    let mut world = World::new(config(), model);
    world.blobs.insert(cluster("a"), Blobs::Silent);
    let session = world.connect("a");
    world.seconds(1);
    world.rollup("a", vec![need(10, 1)]);
    let request = |world: &World| {
        world.frames.iter().find_map(|(_, payload)| match payload {
            Payload::BootstrapRequest(request) => Some(request.request_id.clone()),
            _ => None,
        })
    };
    let create = seconds_until(&mut world, |world| request(world).is_some());
    world.seconds(2);
    let blob = Blob { user_data: Bytes::from_static(b"join").into(), ttl: Duration::from_secs(600) };
    world.handle(Input::Blob { session, request_id: request(&world).unwrap(), answer: Ok(blob) });
    let join = seconds_until(&mut world, |world| world.update_states("s0").last() == Some(&5));
    assert!(create >= 7.0 && join >= 3.0, "{create} {join}");

    for (histogram, seconds) in [
        ("request_bootstrap_seconds", 2.0),
        ("configure_phase_seconds", 2.0 + join),
        ("provisioning_latency_seconds", create + 2.0 + join),
    ] {
        assert_eq!(world.metric(&format!("{histogram}_count")), 1.0, "{histogram}");
        let recorded = world.metric(&format!("{histogram}_sum"));
        assert!((recorded - seconds).abs() < 0.03, "{histogram} has {recorded} s, not {seconds} s");
    }
}
