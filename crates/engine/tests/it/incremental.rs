//! A decision that builds on the one before is the one that a fresh pass takes.

use std::sync::Arc;

use bigfleet_engine::{Engine, Event, Policy, Transitions, Verdict, Verdicts, fold_key};
use bigfleet_types::{MachineState, Need, Operator, keys};
use proptest::prelude::*;

use crate::dsl::{cluster, demand, engine, gpu, gpu_need, lines, machine, need, secs, vector};

#[path = "../../../decide/tests/fuzz/bytes.rs"]
mod bytes;
mod crowded;
#[path = "../../../decide/tests/fuzz/sequence.rs"]
mod sequence;

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// P8: after every event of a random sequence.
    #[test]
    fn p08_remembering_is_deciding_afresh(bytes in prop::collection::vec(any::<u8>(), 200..1600)) {
        sequence::run(&bytes);
    }
}

/// What a gang acquires before it moves to another domain is in its hands when the gangs behind it look, and free when
/// it moves no more: they are told so, though no acquisition of the decision before shows it.
#[test]
fn what_a_moving_gang_gave_up_is_told_when_it_stays() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/moving"));
}

/// Who rested and is woken late, when the machine that it had is free for all, sees it though no Need saw its class before.
#[test]
fn who_is_woken_late_sees_classes_that_are_new() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/woken-late"));
}

/// Rows that are compiled anew, since a label key is new, are told apart by their versions as ever: whether gangs fold is asked
/// again of those that changed.
#[test]
fn rows_compiled_anew_have_versions_of_their_own() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/numbered-anew"));
}

/// A gang that is woken in the second round sees a machine of its own that a row behind it rested on.
#[test]
fn a_gang_that_comes_late_sees_its_own_machine_in_hands_behind_it() {
    sequence::run(include_bytes!("../../../decide/tests/corpus/sequence/own-behind"));
}

/// A row that a higher one left its second best does not rest on it: when the higher one goes, it has its best again.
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

/// What nobody's verdict changes is told with the list of before, of which nothing was copied.
#[test]
fn a_decision_that_changes_no_verdict_shares_the_list() {
    let mut engine = engine(Policy::default(), &[gpu("m").configured("a")], &[("a", &[gpu_need(0, 1)])]);
    let first = engine.decide(secs(0));
    engine.apply(machine("n").speculative().event());
    let second = engine.decide(secs(1));
    assert_eq!(first.verdicts.len(), 1);
    assert!(std::ptr::eq(&*first.verdicts, &*second.verdicts));
}

/// Who follows decisions is told of each verdict that is another one, with the one before it, and of no other.
#[test]
fn verdicts_tell_what_changed_since_a_decision_before() {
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

/// A row that says of itself that it is what such gangs fold into.
fn twin(aggregate: &str) -> Need {
    let (profile, group) = fold_key(&gang("")).unwrap();
    Need { profile: profile.into(), group, aggregate: vector(aggregate), ..gang("") }
}

fn want(engine: &mut Engine, name: &str, rows: &[&Need]) {
    let rows = rows.iter().map(|row| (*row).clone()).collect();
    engine.apply(Event::Demand { cluster: cluster(name), rows, at: secs(1) });
}

/// Decides as an engine does that knows nothing of before.
fn decides_as_afresh(engine: &mut Engine) {
    let (afresh, _) = engine.snapshot().decide(secs(1));
    assert_eq!(engine.decide(secs(1)), afresh);
}

/// A fold and a row of its key are two rows, even when one has the place in the table that the other had.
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
                decides_as_afresh(&mut engine);
                want(&mut engine, "a", &[]);
                want(&mut engine, "b", &[]);
                want(&mut engine, "a", rows[1]);
                decides_as_afresh(&mut engine);
            }
        }
    }
}

/// What machines are stamped with names a Need while some row of that key is left.
#[test]
fn a_stamp_of_two_rows_names_a_need_when_one_of_them_goes() {
    let (row, gang, robs) = (twin("cpu=2"), gang("g"), need(10, "cpu=4").build());
    let host = machine("m").has("cpu=4").zone("z").configured("a").of(&row);
    for goes in [&row, &gang] {
        let stays = if goes == &row { &gang } else { &row };
        let mut engine = engine(Policy::default(), &[host.clone()], &[]);
        for rows in [&[&row, &gang][..], &[stays], &[stays, &robs]] {
            want(&mut engine, "a", rows);
            decides_as_afresh(&mut engine);
        }
    }
}

/// Of two rows of one key the fold comes last, whichever was there before.
#[test]
fn a_fold_comes_after_the_row_of_its_key() {
    let (row, gang) = (twin("cpu=2"), gang("g"));
    let host = machine("m").has("cpu=4").zone("z").configured("a").of(&row);
    for first in [&row, &gang] {
        let mut engine = engine(Policy::default(), &[host.clone()], &[]);
        for rows in [&[first][..], &[&row, &gang], &[first]] {
            want(&mut engine, "a", rows);
            decides_as_afresh(&mut engine);
        }
    }
}

/// Gangs of two profiles that become the same plain row fold into one row, whichever were there before.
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
            decides_as_afresh(&mut engine);
        }
    }
}

/// A row gives small machines back for one as large as its floor. The fold of the same key finds them as its own in the second
/// round, and buys nothing.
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

/// A handle outlives a new label key, for which all is numbered anew, and does not pass on to the machine that gets its slot.
#[test]
fn a_handle_stands_for_its_machine_and_for_no_later_one() {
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

/// Hundreds at once: with and without an owner, of clusters and Needs that nobody knew, and of machines that are gone.
#[test]
fn many_transitions_at_once_say_what_their_records_say() {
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

/// The action that a transition names only saves time, whatever became of the machine and of the engine's numbers since.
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

/// A row lets a machine of its own cluster go for as long as one is being created for nobody known: a plain one that had it only
/// for its floor, and a gang that had it for want of a better fit.
#[test]
fn a_machine_created_for_nobody_known_sways_what_a_row_takes_in_its_cluster() {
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
