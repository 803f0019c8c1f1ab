//! What the core does not repeat: cycles, hints, dry-run records and metric series.

use std::time::Duration;

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_shard::control::Config;
use bigfleet_shard::io::{Input, SessionId};
use bigfleet_types::{MachineState, Need, ResourceName, Resources};

use crate::core_model::{Model, Op, cluster, gpu, need};
use crate::core_world::{World, config};

fn world(config: Config, state: MachineState, n: usize) -> World {
    let model = Model::with((0..n).map(|i| gpu(&format!("m{i:04}"), state)));
    World::new(Config { decision_audit_cycles: 1000, ..config }, model)
}

#[test]
fn an_unchanged_rollup_is_acknowledged_and_starts_no_cycle() {
    let mut world = world(config(), MachineState::Idle, 2);
    world.rollup("a", vec![need(1000, 1)]);
    world.seconds(1);
    let (cycles, acks) = (world.core.cycle(), world.acks().len());
    (0..20).for_each(|_| world.rollup("a", vec![need(1000, 1)]));
    assert_eq!((world.core.cycle(), world.acks().len()), (cycles, acks + 20));
}

#[test]
fn a_dry_run_and_a_pause_record_each_intended_action_once() {
    for (config, outcome) in [
        (Config { dry_run: true, ..config() }, "dryrun"),
        (Config { actuation_paused: true, ..config() }, "suppressed"),
    ] {
        let mut world = world(config, MachineState::Idle, 60);
        world.rollup("a", vec![need(1000, 50)]);
        world.seconds(60);
        world.rollup("a", vec![need(1000, 55)]);
        world.seconds(60);
        assert!(world.core.cycle() > 12 && world.audit.iter().all(|record| record.outcome == outcome));
        assert_eq!(
            (world.audit.len(), world.metric(&format!("actions_{outcome}_total{{kind=\"Bootstrap\"}}"))),
            (55, 55.0)
        );
    }
}

#[test]
fn a_large_backlog_spaces_cycles_and_withdrawn_demand_is_not_bought_meanwhile() {
    let mut world = world(config(), MachineState::Speculative, 5000);
    world.hold = true;
    world.rollup("a", vec![need(1000, 5000)]);
    world.seconds(2);
    world.rollup("a", vec![need(1000, 4999)]);
    let cycles = world.core.cycle();
    world.rollup("a", vec![need(1000, 32)]);
    world.release();
    assert_eq!((world.core.cycle(), world.calls(Op::Create)), (cycles, 32));
    world.run(Duration::from_millis(200));
    assert_eq!((world.core.cycle(), world.calls(Op::Create)), (cycles + 1, 32));
}

#[test]
fn a_small_change_of_a_large_count_sends_no_hint() {
    let mut world = world(config(), MachineState::Idle, 200);
    let mut counts = |machines| {
        world.rollup("a", vec![need(1000, machines)]);
        world.seconds(20);
        let hints = std::mem::take(&mut world.frames).into_iter().filter_map(|(_, frame)| match frame {
            Payload::AvailableCapacity(hint) => Some(hint.available_count),
            _ => None,
        });
        hints.collect::<Vec<_>>()
    };
    assert_eq!([counts(1), counts(20), counts(30)], [vec![200], vec![], vec![170]]);
}

#[test]
fn twenty_thousand_clusters_with_resources_of_their_own_give_fewer_than_5000_series() {
    let mut world = world(config(), MachineState::Idle, 1);
    world.seconds(1);
    for n in 1..=20_000 {
        let session = SessionId(n);
        world.handle(Input::hello(session, cluster(&format!("c{n}"))));
        let device = Resources::from_amounts([(ResourceName::new(&format!("example.com/d{}", n % 200)), 1)]);
        let rows = if n <= 200 {
            vec![Need { aggregate: device.clone(), min_unit: device, ..need(1, 1) }]
        } else {
            vec![]
        };
        world.send_rollup(session, 0, Ok(rows.into()));
        world.send_rollup(session, 0, Err("bad".into()));
        drop(world.core.drain_outputs());
    }
    world.seconds(21);
    assert!(world.lines().count() < 5000, "{}", world.lines().count());
    assert_eq!(world.lines().filter(|line| line.starts_with("bigfleet_shard_deficit{")).count(), 64);
    assert_eq!(world.metric("rollups_rejected_total{cluster=\"other clusters\"}"), 19_500.0);
    assert!(world.metric("rollup_age_seconds{cluster=\"other clusters\"}") >= 10.0);
}
