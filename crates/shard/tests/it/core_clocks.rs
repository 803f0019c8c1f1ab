//! Holds and the order of service do not depend on any wall clock. Within one process the shard's time is monotonic, so
//! its wall clock can step only at a restart.

use std::time::Duration;

use bigfleet_types::MachineState::{Configured, Idle};
use bigfleet_types::{CapacityType, Machine, UnixNanos};

use crate::core_model::{Model, Op, bound, cluster, gpu, id, need, priced};
use crate::core_world::{World, config};

const HOUR_NANOS: i64 = 3_600_000_000_000;

/// An idle machine that is held for 600 s.
fn on_demand() -> Machine {
    priced(gpu("spare", Idle), CapacityType::OnDemand, 1.0, 0.0)
}

/// Asks for `machines` in a roll-up from an operator whose clock is ahead by `hours`.
fn rollup(world: &mut World, name: &str, machines: i64, hours: i64) {
    let session = world.sessions.get(&cluster(name)).copied().unwrap_or_else(|| world.connect(name));
    let (timestamp_unix_nanos, rows) =
        (world.now.0 + hours * HOUR_NANOS, Ok(vec![need(10, machines)].into()));
    world.send_rollup(session, timestamp_unix_nanos, rows);
    world.seconds(1);
}

#[test]
fn a_restart_restarts_the_idle_hold_whatever_the_wall_clock_shows() {
    for hours in [0, 1, -1] {
        let mut world = World::new(config(), Model::with([on_demand()]));
        world.seconds(500);
        world.now = UnixNanos(world.now.0 + hours * HOUR_NANOS);
        let mut world = world.restart(config());
        world.seconds(599);
        assert_eq!(world.model.calls, [], "a step of {hours} h");
        world.seconds(2);
        assert_eq!(world.model.calls, [(id("spare"), Op::Delete)], "a step of {hours} h");
    }
}

#[test]
fn a_step_of_the_wall_clock_at_a_restart_expires_no_join() {
    for hours in [1, -1] {
        let mut model = Model::with((0..6).map(|n| gpu(&format!("m{n}"), Idle)));
        model.dwell = Some(Duration::from_secs(3 * 3_600));
        let mut world = World::new(config(), model);
        rollup(&mut world, "a", 3, 0);
        world.now = UnixNanos(world.now.0 + hours * HOUR_NANOS);
        let mut world = world.restart(config());
        rollup(&mut world, "a", 3, 0);
        world.seconds(500);
        assert_eq!(world.model.calls, [], "a step of {hours} h");
        assert_eq!(world.metric(r#"stuck_transitions{state="Configuring"}"#), 0.0);
    }
}

#[test]
fn an_operators_clock_does_not_move_it_in_the_queue() {
    for (first, second) in [("a", "b"), ("b", "a")] {
        let mut world = World::new(config(), Model::default());
        rollup(&mut world, first, 1, 1);
        rollup(&mut world, second, 1, -1);
        world.model.machines.insert(id("only"), gpu("only", Idle));
        world.seconds(15);
        assert_eq!(world.model.machines[&id("only")].cluster, Some(cluster(first)));
    }
}

#[test]
fn an_operators_clock_that_steps_shortens_no_hold_and_loses_no_rollup() {
    let mut shard = config();
    shard.policy.reclaim_after = Duration::from_secs(60);
    let serving = ["m0", "m1"].map(|name| bound(name, Configured, "a", &need(10, 2)));
    let mut world = World::new(shard, Model::with(serving.into_iter().chain([on_demand()])));
    rollup(&mut world, "a", 2, 1);
    // By its timestamp this roll-up is two hours older than the one before.
    rollup(&mut world, "a", 1, -1);
    for hours in [1, -1, 1, -1, 1] {
        world.seconds(10);
        rollup(&mut world, "a", 1, hours);
    }
    assert_eq!(world.model.calls, []);
    world.seconds(6);
    assert_eq!((world.calls(Op::Drain), world.calls(Op::Delete)), (1, 0));
}
