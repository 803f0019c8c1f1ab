//! Which machines another shard's demand may preempt.

use bigfleet_types::{MachineId, Operator, PenaltyBucket, keys};

use crate::dsl::{N, NOW, engine, gpu, gpu_need, pass};

/// Whether demand of this priority and interruption penalty may take the machine that serves `held`.
fn may_preempt(held: &N, priority: i32, interruption: i32) -> bool {
    let machines = ["a", "b"].map(|id| gpu(id).zone("z").configured("c").of(&held.build()));
    let mut engine = engine(Default::default(), &machines, &[("c", &[held.clone()])]);
    pass(&mut engine, NOW);
    let preemptor = (priority, PenaltyBucket::from_wire(interruption).unwrap());
    engine.victim_rank(&MachineId::trusted("a"), preemptor).is_some()
}

#[test]
fn both_the_priority_and_the_penalty_of_a_victim_must_be_lower() {
    let held = gpu_need(10, 2).buckets(5, 1);
    for priority in 9..=11 {
        for penalty in 4..=6 {
            assert_eq!(
                may_preempt(&held, priority, penalty),
                (priority, penalty) == (11, 6),
                "{priority}, {penalty}"
            );
        }
    }
}

#[test]
fn a_machine_of_a_gang_is_no_victim() {
    let gang = gpu_need(10, 2).buckets(5, 1).requires(keys::ZONE, Operator::Same, &[]);
    assert!(!may_preempt(&gang, 11, 6));
}

#[test]
fn by_priority_alone_a_gang_gives_way_too_but_last() {
    let single = gpu_need(10, 1).buckets(5, 1);
    let gang = gpu_need(0, 2).requires(keys::ZONE, Operator::Same, &[]);
    let machines = [("s", &single), ("g0", &gang), ("g1", &gang)]
        .map(|(id, need)| gpu(id).zone("z").configured("c").of(&need.build()));
    let mut engine = engine(Default::default(), &machines, &[("c", &[single, gang])]);
    pass(&mut engine, NOW);
    let rank = |id: &str, priority| engine.victim_rank_by_priority(&MachineId::trusted(id), priority);
    assert!(rank("s", 11).unwrap() < rank("g0", 11).unwrap());
    assert_eq!(rank("s", 10), None);
}
