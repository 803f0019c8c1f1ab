//! The candidate domains of a satisfied gang follow every change of free capacity.

use bigfleet_engine::{Engine, Event, Policy};
use bigfleet_types::{MachineId, MachineState, Operator};

use crate::dsl::{M, N, cluster, demand, machine, need, secs};

/// A gang that needs `size` machines.
fn gang(size: i64) -> N {
    let one = need(100, "cpu=8").floor("cpu=8").group("g").requires("rack", Operator::Same, &[]);
    let one = one.requires("odd", Operator::DoesNotExist, &[]);
    one.aggregate(crate::dsl::vector("cpu=8").scale(size))
}

fn rack(id: &str, rack: &str) -> M {
    machine(id).has("cpu=8").label("rack", rack)
}

fn free(id: &str, at: &str) -> Event {
    rack(id, at).state(MachineState::Idle).event()
}

fn gone(id: &str) -> Event {
    Event::Removed(MachineId::trusted(id))
}

/// Cluster `a` with a gang of `size` that its machines in rack `r1` serve.
fn served(size: i64) -> Vec<Event> {
    let own = |n| rack(&format!("own-{n}"), "r1").configured("a").of(&gang(size).build()).event();
    (0..size).map(own).chain([demand("a", &[gang(size)]), Event::Heard(cluster("a"))]).collect()
}

/// The gang's candidates after each step, checked against a full decision.
fn candidates_after(steps: Vec<Vec<Event>>) -> Vec<String> {
    let (mut engine, mut all) = (Engine::new(Policy::default()), Vec::new());
    let mut step = |events: Vec<Event>| {
        all.extend(events.iter().cloned());
        events.into_iter().for_each(|event| engine.apply(event));
        let decisions = engine.decide(secs(1));
        let mut full = Engine::new(Policy::default());
        all.iter().cloned().for_each(|event| full.apply(event));
        assert_eq!(decisions, full.decide(secs(1)));
        let verdict = decisions.verdicts.iter().find(|v| v.key.group.as_str() == "g").unwrap();
        let candidates = verdict.same.as_ref().unwrap().candidates.iter();
        candidates.map(|c| format!("{} {}", c.domain, c.per_mille)).collect::<Vec<_>>().join(", ")
    };
    steps.into_iter().map(&mut step).collect()
}

/// A satisfied gang keeps its machines whatever is free. Its candidates follow the free machines and the
/// earlier Needs that take them.
#[test]
fn candidates_follow_free_machines() {
    let ahead = need(1000, "cpu=8").floor("cpu=8");
    let behind = need(0, "cpu=8").floor("cpu=8");
    let steps = vec![
        served(2),
        vec![free("m3", "r2")],
        vec![free("m4", "r3"), free("m5", "r3")],
        vec![demand("b", &[ahead])],
        vec![demand("b", &[behind])],
        vec![gone("m4")],
    ];
    assert_eq!(
        candidates_after(steps),
        [
            "r1 1000",
            "r1 1000, r2 500",
            "r1 1000, r3 1000, r2 500",
            "r1 1000, r3 1000",
            "r1 1000, r3 1000, r2 500",
            "r1 1000, r2 500, r3 500",
        ]
    );
}

/// A new domain rebuilds the capacity index. Candidates from the old index count as stale, however often that
/// changed.
#[test]
fn candidates_include_a_new_domain_after_many_changes() {
    // The gang's own domain has free machines too, so it does not reveal the change.
    let mut steps = vec![served(2), vec![free("m1", "r1")]];
    for _ in 0..5 {
        steps.extend([vec![free("m3", "r2")], vec![gone("m3")]]);
    }
    steps.push(vec![free("m4", "r3")]);
    assert_eq!(candidates_after(steps).last().unwrap(), "r1 1000, r3 500");
}

#[test]
fn candidates_follow_credit_in_many_domains() {
    let elsewhere = |n: usize| rack(&format!("else-{n}"), &format!("r{n}")).configured("a").event();
    let first = served(2).into_iter().chain((2..=9).map(elsewhere)).collect();
    let told = candidates_after(vec![first, vec![free("m", "r9")], vec![gone("m")]]);
    let without = "r1 1000, r2 500, r3 500, r4 500, r5 500, r6 500";
    assert_eq!(told, [without, "r1 1000, r9 1000, r2 500, r3 500, r4 500, r5 500", without]);
}

/// The best domains by free capacity stay the same, but the gang's credit improves one of them.
#[test]
fn candidates_follow_free_machines_in_a_domain_with_credit() {
    let elsewhere = (0..3).map(|n| rack(&format!("else-{n}"), "r2").configured("a").event());
    let others = (3..=12).flat_map(|n| [0, 1].map(|i| free(&format!("m{n}-{i}"), &format!("s{n:02}"))));
    let first = served(4).into_iter().chain(elsewhere).chain(others).collect();
    let told = candidates_after(vec![first, vec![free("new-1", "r1"), free("new-2", "r2")]]);
    assert_eq!(
        told,
        [
            "r1 1000, r2 750, s03 500, s04 500, s05 500, s06 500",
            "r1 1000, r2 1000, s03 500, s04 500, s05 500, s06 500",
        ]
    );
}

/// A machine that another Need gives up for one that does not match the gang becomes free for the gang.
#[test]
fn candidates_follow_machines_that_another_need_releases() {
    let slot = rack("m-a", "r2").speculative().event();
    let odd = machine("m-b").has("cpu=8").label("odd", "yes").event();
    let ahead = demand("b", &[need(1000, "cpu=8").floor("cpu=8")]);
    let first = served(2).into_iter().chain([slot, ahead]).collect();
    assert_eq!(candidates_after(vec![first, vec![odd]]), ["r1 1000", "r1 1000, r2 500"]);
}

/// No satisfied gang's verdict is rewritten for that, and a result that a caller holds stays unchanged.
#[test]
fn other_best_domains_change_no_abridged_verdict_and_no_earlier_answer() {
    let mut engine = Engine::new(Policy::default());
    served(2).into_iter().for_each(|event| engine.apply(event));
    let answers = [free("m3", "r2"), free("m4", "r3")].map(|event| {
        engine.apply(event);
        engine.decide(secs(1)).verdicts
    });
    assert_eq!(answers[1].changes(&answers[0]).count(), 0);
    assert_eq!(answers.map(|verdicts| verdicts[0].same.as_ref().unwrap().candidates.len()), [2, 3]);
}

/// A gang without its own machines is satisfied in the second round, in which an earlier equal row acquires.
#[test]
fn a_served_gang_follows_what_is_free_when_an_equal_begins_and_ceases_to_acquire() {
    let orphans = ["o1", "o2"].map(|id| rack(id, "r1").configured("z").event());
    let first = orphans.into_iter().chain([demand("z", &[gang(2)]), free("m3", "r2")]).collect();
    let equal = demand("a", &[need(100, "cpu=8").floor("cpu=8")]);
    let steps = vec![first, vec![equal], vec![demand("a", &[])], vec![free("m4", "r2")]];
    assert_eq!(
        candidates_after(steps),
        ["r1 1000, r2 500", "r1 1000", "r1 1000, r2 500", "r1 1000, r2 1000"]
    );
}
