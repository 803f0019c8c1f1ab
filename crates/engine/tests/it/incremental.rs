//! An incremental decision equals a full one.

use std::sync::Arc;

use bigfleet_engine::{Engine, Event, Policy, Transitions, Verdict, Verdicts, fold_key};
use bigfleet_types::{MachineState, Need, Operator, keys};
use proptest::prelude::*;

use crate::dsl::{cluster, demand, engine, gpu, gpu_need, lines, machine, need, secs, vector};

#[path = "../../../decide/tests/fuzz/bytes.rs"]
mod bytes;
mod candidates;
mod crowded;
#[path = "../../../decide/tests/fuzz/sequence.rs"]
mod sequence;

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// Compares the two after every event of a random sequence.
    #[test]
    fn p08_an_incremental_decision_equals_a_full_one(bytes in prop::collection::vec(any::<u8>(), 200..1600)) {
        sequence::run(&bytes);
    }
}

/// Machines that a gang acquires before it moves to another domain are claimed when later gangs look, and
/// free once it stops moving. The later gangs' candidates show that, although no acquisition of the previous
/// decision does.
#[test]
fn candidates_show_what_a_gang_released_when_it_stops_moving() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/moving"));
}

/// A cached row that is invalidated late sees its former machine, now free, although no Need matched its
/// class before.
#[test]
fn a_row_that_is_invalidated_late_sees_new_classes() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/woken-late"));
}

/// Rows that are recompiled for a new label key keep distinct versions, so changed gangs are folded again.
#[test]
fn recompiled_rows_get_new_versions() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/numbered-anew"));
}

/// A gang that is invalidated in the second round sees its own machine, which a later row had claimed.
#[test]
fn a_gang_sees_its_own_machine_that_a_later_row_claims() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/own-behind"));
}

/// A row with units gets a machine at the end of one decision, and in its own step in the next. Later steps then no longer
/// see that machine, although its claim is the same.
#[test]
fn a_gang_stops_counting_a_machine_that_an_earlier_row_now_takes_in_its_step() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/absorbed"));
}

/// A row that was left its second choice by a higher row gets its first choice back when that row goes.
#[test]
fn a_row_that_passed_a_taken_machine_comes_back_to_it() {
    let (high, low) = (gpu_need(10, 1), gpu_need(0, 1));
    let own = |id: &str, price: f64| gpu(id).price(price).configured("a").of(&low.build());
    let fleet = [own("best", 1.0), own("second", 2.0)];
    let mut engine = engine(Policy::default(), &fleet, &[("a", &[high, low.clone()])]);
    assert!(engine.decide(secs(0)).actions.is_empty());
    engine.apply(demand("a", &[low]));
    assert_eq!(lines(&engine.decide(secs(1))), ["Reclaim second a"]);
}

/// If no verdict changes, the previous table is returned without a copy.
#[test]
fn a_decision_that_changes_no_verdict_shares_the_list() {
    let mut engine = engine(Policy::default(), &[gpu("m").configured("a")], &[("a", &[gpu_need(0, 1)])]);
    let first = engine.decide(secs(0));
    engine.apply(machine("n").speculative().event());
    let second = engine.decide(secs(1));
    assert_eq!(first.verdicts.len(), 1);
    assert!(std::ptr::eq(&*first.verdicts, &*second.verdicts));
}

/// `Verdicts::changes` yields exactly the changed verdicts, each with its predecessor.
#[test]
fn verdicts_list_the_changes_since_an_earlier_decision() {
    let own = |id: &str, name: &str| gpu(id).configured(name);
    let fleet = [own("m", "a"), own("n", "b")];
    let rows = [gpu_need(0, 1), gpu_need(10, 1)];
    let mut engine = engine(Policy::default(), &fleet, &[("a", &rows[..1]), ("b", &rows[..1])]);
    let first = engine.decide(secs(0)).verdicts;
    assert_eq!(first.changes(&first).count(), 0);
    assert_eq!(first.changes(&Verdicts::default()).count(), 2);
    engine.apply(demand("b", &rows));
    let second = engine.decide(secs(1)).verdicts;
    let told: Vec<_> = second.changes(&first).collect();
    let priority = |verdict: &Arc<Verdict>| verdict.need.profile.priority();
    // The new row has the machine now.
    assert!(told.iter().any(|(before, now)| before.is_none() && now.is_some_and(|now| priority(now) == 10)));
    assert!(
        told.iter()
            .any(|(before, now)| before.is_some_and(|v| v.satisfied) && now.is_some_and(|v| !v.satisfied))
    );
    assert_eq!(told.len(), 2);
    engine.apply(demand("b", &rows[1..]));
    let third = engine.decide(secs(2)).verdicts;
    let gone: Vec<_> =
        third.changes(&second).map(|(before, now)| (before.map(priority), now.map(priority))).collect();
    assert_eq!(gone, [(Some(0), None)]);
}

/// Gangs of two cores, each in one zone.
fn gang(group: &str) -> Need {
    need(0, "cpu=2").floor("cpu=2").requires(keys::ZONE, Operator::Same, &[]).group(group).build()
}

/// A submitted row with the same key as the fold of such gangs.
fn twin(aggregate: &str) -> Need {
    let (profile, group) = fold_key(&gang("")).unwrap();
    Need { profile: profile.into(), group, aggregate: vector(aggregate), ..gang("") }
}

fn want(engine: &mut Engine, name: &str, rows: &[&Need]) {
    let rows = rows.iter().map(|row| (*row).clone()).collect();
    engine.apply(Event::Demand { cluster: cluster(name), rows, at: secs(1) });
}

/// Checks a decision against that of a new engine.
fn equals_a_full_decision(engine: &mut Engine) {
    let (full, _) = engine.snapshot().decide(secs(1));
    assert_eq!(engine.decide(secs(1)), full);
}

/// A fold and a row with its key stay distinct, even when one reuses the other's index.
#[test]
fn a_fold_is_not_the_row_of_its_key_that_was_there() {
    let gangs: Vec<Need> = ["g1", "g2", "g3"].map(gang).to_vec();
    for (number, places) in [(2, 3), (3, 3), (2, 4), (3, 4), (3, 5)] {
        for aggregate in ["cpu=3", "cpu=4", "cpu=6"] {
            let host = |id: &str| machine(id).has("cpu=3").zone("z").configured("a").of(&twin("cpu=3"));
            let mut engine = engine(Policy::default(), &["m1", "m2", "m3"].map(host), &[]);
            let (row, folds): (Need, Vec<&Need>) = (twin(aggregate), gangs.iter().take(number).collect());
            let others: Vec<Need> = (0..places).map(|i| need(0, "").group(&format!("{i}")).build()).collect();
            let others: Vec<&Need> = others.iter().collect();
            for rows in [[&[&row][..], &folds], [&folds, &[&row]]] {
                want(&mut engine, "a", rows[0]);
                want(&mut engine, "b", &others);
                equals_a_full_decision(&mut engine);
                want(&mut engine, "a", &[]);
                want(&mut engine, "b", &[]);
                want(&mut engine, "a", rows[1]);
                equals_a_full_decision(&mut engine);
            }
        }
    }
}

/// An attribution names a Need as long as any row with that key remains.
#[test]
fn an_attribution_of_two_rows_stays_live_when_one_is_removed() {
    let (row, gang, robs) = (twin("cpu=2"), gang("g"), need(10, "cpu=4").build());
    let host = machine("m").has("cpu=4").zone("z").configured("a").of(&row);
    for goes in [&row, &gang] {
        let stays = if goes == &row { &gang } else { &row };
        let mut engine = engine(Policy::default(), &[host.clone()], &[]);
        for rows in [&[&row, &gang][..], &[stays], &[stays, &robs]] {
            want(&mut engine, "a", rows);
            equals_a_full_decision(&mut engine);
        }
    }
}

/// Of two rows with one key the fold comes last, whichever existed first.
#[test]
fn a_fold_comes_after_the_row_of_its_key() {
    let (row, gang) = (twin("cpu=2"), gang("g"));
    let host = machine("m").has("cpu=4").zone("z").configured("a").of(&row);
    for first in [&row, &gang] {
        let mut engine = engine(Policy::default(), &[host.clone()], &[]);
        for rows in [&[first][..], &[&row, &gang], &[first]] {
            want(&mut engine, "a", rows);
            equals_a_full_decision(&mut engine);
        }
    }
}

/// Gangs of two profiles with the same fold key fold into one row, whichever existed first.
#[test]
fn gangs_of_two_profiles_share_a_fold() {
    let gang = |group: &str| need(0, "cpu=2").floor("cpu=2").group(group);
    let zoned =
        gang("g1").requires(keys::ZONE, Operator::Same, &["z"]).requires(keys::ZONE, Operator::Exists, &[]);
    let other =
        gang("g2").requires(keys::ZONE, Operator::In, &["z"]).requires(keys::ZONE, Operator::Same, &[]);
    let (zoned, other) = (zoned.build(), other.build());
    assert_eq!(fold_key(&zoned), fold_key(&other));
    assert_ne!(zoned.profile, other.profile);
    for first in [&zoned, &other] {
        let hosts = ["m1", "m2"].map(|id| machine(id).has("cpu=4").zone("z"));
        let mut engine = engine(Policy::default(), &hosts, &[]);
        for rows in [&[first][..], &[&zoned, &other], &[first], &[]] {
            want(&mut engine, "a", rows);
            equals_a_full_decision(&mut engine);
        }
    }
}

/// A row releases small machines for one that covers its minimum unit. The fold with the same key finds them
/// in the second round, and buys nothing.
#[test]
fn own_machines_that_a_row_of_the_same_key_gives_back_are_credited() {
    let row = Need { min_unit: vector("cpu=16"), ..twin("cpu=4") };
    let host = |id: &str, size: &str| machine(id).has(size).zone("z");
    let small = |id: &str| host(id, "cpu=2").configured("a").of(&row);
    let fleet = [small("s1"), small("s2"), host("large", "cpu=16").configured("a"), host("free", "cpu=2")];
    let mut engine = engine(Policy::default(), &fleet, &[]);
    want(&mut engine, "a", &[&row, &gang("g1"), &gang("g2")]);
    let decisions = engine.decide(secs(1));
    assert_eq!(lines(&decisions), [""; 0]);
    assert!(decisions.verdicts.iter().all(|verdict| verdict.satisfied));
}

/// A handle survives a rebuild, and does not pass to the next machine in its slot.
#[test]
fn a_handle_refers_to_its_machine_and_never_to_a_later_one() {
    let (stays, goes) = (gpu("stays"), gpu("goes"));
    let mut engine = engine(Policy::default(), &[stays.clone(), goes.clone()], &[]);
    let mut given_back = Transitions::default();
    for m in [&stays, &goes] {
        let handle = engine.handle(&m.machine.id).unwrap();
        given_back.push(handle, &m.clone().speculative().machine, &m.facts, None);
    }
    engine.apply(Event::Removed(goes.machine.id.clone()));
    assert_eq!(engine.handle(&goes.machine.id), None);
    engine.decide(secs(0));
    engine.apply(gpu("later").event());
    engine.apply(demand("a", &[gpu_need(0, 3).requires("new", Operator::DoesNotExist, &[])]));
    engine.apply_transitions(&given_back);
    assert_eq!(lines(&engine.decide(secs(1))), ["Bootstrap later a", "Provision stays a"]);
}

/// A batch of hundreds: with and without an owner, with unknown clusters and Needs, and for removed machines.
#[test]
fn a_batch_of_transitions_equals_applying_their_records() {
    let fleet: Vec<_> = (0..300).map(|at| gpu(&format!("m{at}"))).collect();
    let [mut by_handle, mut by_record] = [(); 2].map(|()| engine(Policy::default(), &fleet, &[]));
    let mut all = Transitions::default();
    for round in 0..2 {
        for (at, m) in (round..).zip(&fleet) {
            let Some(handle) = by_handle.handle(&m.machine.id) else { continue };
            let bound = m.clone().configured(&format!("c{}", at % 97));
            let m = match at % 3 {
                0 => m.clone().speculative(),
                1 => bound,
                _ => bound
                    .of(&gpu_need(at % 5, 1).group(&"g".repeat(usize::try_from(at % 120).unwrap())).build()),
            };
            all.push(handle, &m.machine, &m.facts, None);
            by_record.apply(m.event());
            if at % 7 == 0 {
                by_handle.apply(Event::Removed(m.machine.id.clone()));
                by_record.apply(Event::Removed(m.machine.id));
            }
        }
        assert!(all.len() > 250 && !all.is_empty());
        by_handle.apply_transitions(&all);
        all.clear();
        assert!(all.is_empty());
        assert!(by_handle.snapshot().machines().eq(by_record.snapshot().machines()), "round {round}");
        assert_eq!(by_handle.decide(secs(0)), by_record.decide_full(secs(0)));
    }
}

/// A transition's `cause` never changes the result, even after the machine changed or the engine was rebuilt.
#[test]
fn the_record_of_a_transition_holds_and_not_its_cause() {
    let (ordered, key) = (gpu_need(0, 1), need(0, "").requires("new", Operator::Exists, &[]));
    let joins = |name, row: &crate::dsl::N| gpu("m").configured(name).of(&row.build());
    let creating = |name| {
        let mut m = gpu("m").state(MachineState::Creating);
        m.facts.created_for = Some(ordered.key(name));
        m
    };
    let records = [
        joins("z", &ordered),
        joins("y", &ordered),
        joins("z", &gpu_need(1, 1)),
        joins("z", &ordered.clone().group("other")),
        gpu("m").configured("z"),
        creating("z"),
        creating("y"),
    ];
    for (at, m) in records.iter().enumerate() {
        for is_numbered_anew in [false, true] {
            let mut engine = engine(
                Policy::default(),
                &[joins("gone", &gpu_need(7, 1)), gpu("m")],
                &[("z", std::slice::from_ref(&ordered))],
            );
            let action = engine.decide(secs(0)).actions[0].clone();
            let handle = engine.handle(&action.machine).unwrap();
            let mut one = Transitions::default();
            one.push(handle, &m.machine, &m.facts, Some(&action));
            if is_numbered_anew {
                engine.apply(demand("a", std::slice::from_ref(&key)));
            }
            engine.apply_transitions(&one);
            let known: Vec<_> = engine.snapshot().machines().collect();
            engine.apply(m.event());
            assert_eq!(known, engine.snapshot().machines().collect::<Vec<_>>(), "{at}, {is_numbered_anew}");
        }
    }
}

/// A row releases a machine of its cluster while an unowned machine exists: a plain row that held it only for
/// its minimum unit, and a gang that had no better fit.
#[test]
fn an_unowned_machine_changes_what_a_row_takes_in_its_cluster() {
    let plain = need(0, "cpu=2 memory=8").floor("cpu=4");
    let gang = need(0, "cpu=12").requires("rack", Operator::Same, &[]);
    let in_rack = |id, size, rack| machine(id).has(size).label("rack", rack);
    for (row, bound, unowned, swayed) in [
        (
            &plain,
            [machine("b1").has("cpu=2").of(&plain.build()), machine("b2").has("cpu=4")],
            vec![machine("u1").has("cpu=4 memory=8")],
            ["b1", "u1"],
        ),
        (
            &gang,
            ["b1", "b2"].map(|id| in_rack(id, "cpu=8", "r1")),
            ["u1", "u2"].map(|id| in_rack(id, "cpu=6", "r2")).into(),
            ["u1", "u2"],
        ),
    ] {
        let mut engine = engine(Policy::default(), &bound.map(|m| m.configured("a")), &[]);
        want(&mut engine, "a", &[&row.build()]);
        for (state, expected) in [
            (MachineState::Failed, ["b1", "b2"]),
            (MachineState::Creating, swayed),
            (MachineState::Failed, ["b1", "b2"]),
        ] {
            unowned.iter().for_each(|m| engine.apply(m.clone().state(state).event()));
            engine.decide(secs(0));
            assert_eq!(engine.claimed().map(|id| id.to_string()).collect::<Vec<_>>(), expected, "{state:?}");
        }
    }
}

/// Rows with one profile share their caches until a cluster gets machines of its own.
#[test]
fn a_dedicated_machine_that_appears_after_the_demand_goes_only_to_its_cluster() {
    for row in [need(0, "cpu=2").build(), gang("g")] {
        let mut engine = engine(Policy::default(), &[], &[]);
        ["a", "b", "c"].into_iter().for_each(|name| want(&mut engine, name, &[&row]));
        equals_a_full_decision(&mut engine);
        for (id, only) in [("m", "b"), ("n", "b"), ("o", "c")] {
            engine.apply(machine(id).has("cpu=2").zone("z").label(keys::ONLY_CLUSTER, only).event());
            equals_a_full_decision(&mut engine);
        }
        assert_eq!(lines(&engine.decide(secs(1))), ["Bootstrap m b", "Bootstrap o c"]);
    }
}
