//! Decision audits in the core, without threads or files. `core_world` also audits every decision of the
//! other core tests.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Engine, Event, Facts, Policy};
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_shard::control::Config;
use bigfleet_shard::io::{Input, Output};
use bigfleet_types::{ClusterId, Machine, MachineState, UnixNanos};

use crate::core_model::{Model, gpu, need};
use crate::core_reporter::{Reporter, listed, machine, node, world};
use crate::core_world::{World, config};

fn idle(machines: usize) -> Model {
    Model::with((0..machines).map(|n| gpu(&format!("m{n}"), MachineState::Idle)))
}

fn counted(world: &World, name: &str) -> f64 {
    world.metric(&format!("decision_{name}_total"))
}

/// A roll-up that the engine misses takes effect once an audit has detected that, and not before.
#[test]
fn an_audit_detects_a_missed_change_and_forces_a_full_decision() {
    let mut world = World::new(Config { overlook: true, decision_audit_cycles: 4, ..config() }, idle(2));
    world.faulty = true;
    world.connect("a");
    world.run(Duration::from_secs(1));
    assert_eq!(world.core.cycle(), 1);
    world.rollup("a", vec![need(1000, 1)]);
    world.run(Duration::from_secs(11));
    assert_eq!((world.count(MachineState::Idle), counted(&world, "divergences")), (2, 0.0), "nothing seen");

    world.run(Duration::from_secs(40));
    assert_eq!(world.count(MachineState::Configured), 1);
    let [divergence] = &world.divergences[..] else { panic!("{:#?}", world.divergences) };
    let told = divergence.first.join("\n");
    for part in ["machine m0: not claimed, full pass claimed", "action on m0: nothing, full pass Bootstrap a"]
    {
        assert!(told.contains(part), "{part} in {told}");
    }
    assert!(told.contains("verdict of a "), "{told}");
    assert_eq!((divergence.rows, &divergence.kept), (3, &None), "{told}");
    assert_eq!(counted(&world, "divergences"), 1.0);
    let audits = counted(&world, "audits");
    assert!(audits >= 2.0, "{audits}: they go on");
}

/// An engine that missed a machine's change accepts later events and becomes correct again.
#[test]
fn an_engine_that_overlooked_a_machine_goes_on() {
    let mut engine = Engine::new(Policy::default());
    let (cluster, row) = (ClusterId::trusted("a"), need(1000, 1));
    let machine = Machine { cluster: Some(cluster.clone()), ..gpu("m", MachineState::Configured) };
    let want = |rows| Event::Demand { cluster: cluster.clone(), rows, at: UnixNanos(1) };
    engine.apply(Event::Machine { machine: Arc::new(machine.clone()), facts: Facts::default() });
    engine.apply(want(vec![row]));
    let before = engine.decide(UnixNanos(1));
    assert!(before.verdicts[0].satisfied);
    engine.apply(Event::Removed(machine.id));
    engine.overlook();
    assert_eq!(engine.decide(UnixNanos(1)), before);
    engine.apply(want(Vec::new()));
    assert!(engine.decide(UnixNanos(1)).verdicts.is_empty());
}

/// The engine may be wrong about nothing having changed, so that is audited too.
#[test]
fn a_quiet_shard_is_audited_too() {
    let mut world = World::new(Config::default(), idle(1));
    world.run(Duration::from_secs(130));
    let before = counted(&world, "audits");
    world.run(Duration::from_secs(130));
    assert!(counted(&world, "audits") > before);
}

/// An audit that fails is logged and counted, and the next one still runs.
#[test]
fn a_failed_audit_does_not_stop_later_ones() {
    let mut world = World::new(config(), idle(1));
    world.connect("a");
    world.run(Duration::from_secs(1));
    let before = counted(&world, "audits");
    world.handle(Input::DecisionAudited { cycle: 1, result: Err("it panicked".to_owned()) });
    assert_eq!((counted(&world, "audits"), counted(&world, "audits_failed")), (before, 1.0));
    world.rollup("a", vec![need(1000, 1)]);
    world.run(Duration::from_secs(30));
    assert!(counted(&world, "audits") > before);
}

/// No second audit is requested while one is running.
#[test]
fn one_audit_at_a_time() {
    let mut world = World::new(config(), idle(1));
    world.connect("a");
    let mut asked = 0;
    for round in 0..5 {
        world.core.poll(world.now);
        let outputs: Vec<Output> = world.core.drain_outputs().collect();
        for output in outputs {
            match output {
                Output::AuditDecision(_) => asked += 1,
                Output::List { call, known } => {
                    let result = Ok(world.model.records());
                    world.handle(Input::listed(call, known, result));
                }
                _ => {}
            }
        }
        let session = world.sessions.values().next().copied().unwrap();
        let rows = Ok(vec![need(1000 + round, 1)].into());
        world.send_rollup(session, 0, rows);
        world.now = world.now.after(Duration::from_secs(61));
    }
    assert!(world.core.cycle() > 3);
    assert_eq!(asked, 1);
}

#[test]
fn a_large_fleet_is_copied_in_slices_and_cycles_run_between_them() {
    let mut world = World::new(Config { dry_run: true, ..config() }, idle(9000));
    let session = world.connect("a");
    world.seconds(1);
    let mut cycles = 0;
    let audit = loop {
        assert!(cycles < 10, "the copy does not catch up");
        world.now = world.now.after(Duration::from_millis(200));
        let rows = Ok(vec![need(1000, 1 + cycles)].into());
        world.send_rollup(session, 0, rows);
        let before = world.core.cycle();
        world.core.poll(world.now);
        assert_eq!(world.core.cycle(), before + 1);
        cycles += 1;
        let audit = world.core.drain_outputs().find(|output| matches!(output, Output::AuditDecision(_)));
        if let Some(Output::AuditDecision(audit)) = audit {
            break audit;
        }
        assert_eq!(world.core.next_wake(world.now), Some(world.now), "the next slice is due");
    };
    assert_eq!((cycles, audit.cycle), (3, world.core.cycle()));
    assert_eq!((audit.content.machines().count(), audit.answer.decisions.actions.len()), (9000, 3));
    assert_eq!(audit.check(), None);
}

#[test]
fn the_kept_state_has_units_and_node_reports() {
    let machines = [node("busy", "a"), machine("i0", MachineState::Idle), machine("i1", MachineState::Idle)];
    let mut world = world(Config { dry_run: true, ..config() }, machines);
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = vec![listed(0, &[(2, 5)])];
    a.report(&mut world, &[("busy", Use::Busy)]);
    world.core.poll(world.now.after(Duration::from_secs(10)));
    let audit = world.core.drain_outputs().find_map(|output| match output {
        Output::AuditDecision(audit) => Some(audit),
        _ => None,
    });
    let mut audit = audit.unwrap();
    audit.answer = Arc::default();
    let dir = tempfile::tempdir().unwrap();
    let kept = audit.check_and_keep(dir.path()).unwrap().kept.unwrap().unwrap();
    let state = bigfleet_decide::State::read(&std::fs::read(kept.join("state.json")).unwrap()).unwrap();
    let packings = state.decide().packings;
    let machines = packings[0].units[0].machines.iter().map(|placed| placed.machine.as_str());
    assert_eq!(Vec::from_iter(machines), ["i0", "i1"]);
}
