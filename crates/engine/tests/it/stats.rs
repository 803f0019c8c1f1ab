//! A decision examines only what may have changed, and counts everything that it examines.

use bigfleet_engine::{DecisionStats, Engine, Policy};
use bigfleet_types::{CapacityType, MachineState, Operator, WhenUnsatisfiable, keys};

use crate::dsl::{M, demand, engine, gpu, gpu_need, gpus, machine, need, reclaim_after, secs};

fn work(engine: &mut Engine, at: i64) -> (u64, u64) {
    engine.decide(secs(at));
    let DecisionStats { needs, machines } = engine.stats();
    (needs, machines)
}

/// A row that its own machines cover, or that requests nothing, runs no step when other rows come and go.
#[test]
fn a_satisfied_need_runs_no_step_when_another_is_added() {
    let (rests, nothing) = (gpu_need(5, 3), need(5, "").group("nothing"));
    let fleet = gpus(3, "c", |m| m.configured("a").of(&rests.build()));
    let mut engine = engine(Policy::default(), &fleet, &[("a", &[rests.clone(), nothing.clone()])]);
    assert_eq!(work(&mut engine, 0), (2, 3));
    assert_eq!(work(&mut engine, 1), (0, 0), "nothing happened");
    engine.apply(demand("a", &[rests, nothing, gpu_need(5, 1).group("new")]));
    // The new row examines each machine of its cluster once.
    assert_eq!(work(&mut engine, 2), (1, 3));
    engine.apply(gpu("far").configured("b").event());
    // The new row lacks a machine, so it is served again in every decision.
    assert_eq!(work(&mut engine, 3), (1, 0));
}

/// A row whose demand changes within its bounds runs no step, nor does a row that uses its machines. Its
/// verdict still shows the new demand.
#[test]
fn a_need_that_changes_within_its_bounds_runs_no_step() {
    let (changes, leans) = (need(5, "nvidia.com/gpu=20"), gpu_need(5, 1).group("leans"));
    let fleet = gpus(4, "c", |m| m.configured("a").of(&changes.build()));
    let mut engine = engine(Policy::default(), &fleet, &[("a", &[changes, leans.clone()])]);
    engine.decide(secs(0));
    assert_eq!(engine.stats().needs, 2);
    for (amount, turns) in [(18, 0), (24, 0), (17, 0), (16, 2), (15, 0), (17, 2), (8, 2), (0, 2), (1, 2)] {
        let wants = need(5, &format!("nvidia.com/gpu={amount}"));
        engine.apply(demand("a", &[wants.clone(), leans.clone()]));
        let decisions = engine.decide(secs(0));
        assert_eq!(engine.stats().needs, turns, "{amount}");
        let verdict =
            decisions.verdicts.iter().find(|verdict| verdict.need.group == wants.build().group).unwrap();
        assert_eq!(verdict.need.aggregate, wants.build().aggregate);
        assert_eq!((verdict.satisfied, verdict.claimed), (true, u32::div_ceil(amount, 8)), "{amount}");
        assert_eq!(decisions, engine.decide_full(secs(0)));
    }
}

/// As after a restart. Only a row that counts on an unowned machine makes a request in every decision; a gang
/// that merely lists it runs no step.
#[test]
fn an_unowned_machine_invalidates_only_the_rows_that_count_on_it() {
    let (plain, gang) = (gpu_need(0, 1), gpu_need(0, 2).requires(keys::ZONE, Operator::Same, &[]));
    let mut fleet = gpus(2, "g", |m| m.zone("y").configured("gang").of(&gang.build()));
    fleet.push(gpu("p").configured("plain").of(&plain.build()));
    let mut engine = engine(Policy::default(), &fleet, &[("plain", &[plain]), ("gang", &[gang])]);
    engine.decide(secs(0));
    let elsewhere = |id| gpu(id).configured("far").event();
    for (what, event, turns) in [
        ("it comes", gpu("new").zone("z").state(MachineState::Creating).event(), 0),
        ("it is still there", elsewhere("f1"), 0),
        ("a row takes it", demand("taker", &[gpu_need(9, 1)]), 1),
        ("the row keeps it", elsewhere("f2"), 1),
        ("the row is gone", demand("taker", &[]), 0),
    ] {
        engine.apply(event);
        let decisions = engine.decide(secs(0));
        assert_eq!(engine.stats().needs, turns, "{what}");
        assert_eq!(decisions, engine.decide_full(secs(0)), "{what}");
    }
}

#[test]
fn excess_and_held_machines_are_examined_when_due() {
    let mut fleet = gpus(3, "c", |m| m.configured("a"));
    fleet.extend(gpus(2, "i", |m| m.paid(CapacityType::Spot).idle_since(secs(0))));
    let mut engine = engine(reclaim_after(60), &fleet, &[("a", &[])]);
    // Three unclaimed machines are found, and the first shows that none is due. So does the first idle hold.
    assert_eq!(work(&mut engine, 0), (0, 3 + 1));
    assert_eq!(work(&mut engine, 59), (0, 0));
    assert_eq!(work(&mut engine, 60), (0, 3 + 2));
    assert_eq!(work(&mut engine, 61), (0, 0));
}

#[test]
fn victims_that_were_looked_at_count() {
    let batch = need(0, "cpu=40 memory=12Gi");
    let held = |id: String, size| machine(&id).has(size).configured("batch").of(&batch.build());
    let fleet: Vec<M> = (0..10)
        .map(|i| held(format!("c{i}"), "cpu=4"))
        .chain((0..3).map(|i| held(format!("m{i}"), "memory=4Gi")))
        .collect();
    let want = need(9, "cpu=8 memory=4Gi");
    let mut engine = engine(Policy::default(), &fleet, &[("batch", &[batch]), ("x", &[want])]);
    let phase2 = 8;
    assert_eq!(work(&mut engine, 0), (2, 13 + phase2));
    engine.apply(gpu("other").state(MachineState::Idle).event());
    assert_eq!(work(&mut engine, 1), (1, 1 + phase2));
}

/// Needs of one profile continue where the previous one stopped, however many pools there are.
#[test]
fn needs_of_one_profile_do_not_each_look_at_every_pool() {
    for spread in [false, true] {
        let free = |i: usize| gpu(&format!("m{i:03}")).zone("z").label("shelf", &format!("{i:03}"));
        let fleet: Vec<M> = (0..100).map(free).collect();
        let want = |i: usize| {
            let want = gpu_need(0, 1).group(&format!("{i}"));
            if spread { want.spread(keys::ZONE, WhenUnsatisfiable::DoNotSchedule) } else { want }
        };
        let shelves = need(0, "").requires("shelf", Operator::Exists, &[]);
        let rows: Vec<_> = (0..100).map(want).chain([shelves]).collect();
        let mut engine = engine(Policy::default(), &fleet, &[("a", &rows)]);
        let (needs, machines) = work(&mut engine, 0);
        assert_eq!(needs, 101);
        assert!(machines < 700, "{machines} looks at 100 machines");
    }
}
