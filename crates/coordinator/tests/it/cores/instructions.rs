//! Instructions: their outcomes, their redelivery, and changes of leader in each state of a transfer.

use bigfleet_coordinator::state::RefusalKind;
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::open_transfer::State::{self, Adopted, Draining, Lent, Recalled, Released};

use super::fleet::{Fleet, RACK, assign, ids, pool, remove, shortfall, transfer, unassign};

/// A loan of `m1` and `m2` from `a` to `b`, as the two shards list it.
fn loan(donor: Option<State>, recipient: Option<&[&str]>) -> Fleet {
    let mut fleet = Fleet::of(&["a", "b"]);
    fleet
        .shard("a")
        .report
        .open_transfers
        .extend(donor.map(|state| transfer("t", "b", state, &["m1", "m2"])));
    fleet.shard("b").report.open_transfers.extend(recipient.map(|held| transfer("t", "a", Adopted, held)));
    fleet.settle();
    fleet
}

/// What the donor and the recipient are sent.
fn sent(fleet: &mut Fleet) -> String {
    let instructions =
        ["a", "b"].into_iter().flat_map(|id| fleet.report(id).instructions.into_iter().map(move |i| (id, i)));
    let words = instructions.map(|(id, instruction)| match instruction.payload {
        Some(Payload::TransferOwnership(step)) => {
            format!("{id} {:?} {}", step.phase(), step.machine_ids.join(","))
        }
        other => panic!("{other:?}"),
    });
    words.collect::<String>().trim_end().to_owned()
}

#[test]
fn any_leader_resumes_a_transfer_at_the_same_step_with_the_same_id() {
    type Held = Option<&'static [&'static str]>;
    let cases: [(Option<State>, Held, &str); 13] = [
        (Some(Draining), None, ""),
        (Some(Released), None, "b Adopt m1,m2"),
        (Some(Released), Some(&["m1", "m2"]), "a Close m1,m2"),
        (Some(Released), Some(&[]), "a Close"),
        (Some(Lent), Some(&["m1", "m2"]), ""),
        (Some(Lent), Some(&["m1", "m2", "m3"]), ""),
        (Some(Lent), Some(&["m2"]), "a Close m2"),
        (Some(Lent), None, "b Abort"),
        (Some(Recalled), None, "b Abort"),
        (Some(Recalled), Some(&["m1"]), "b Abort"),
        (Some(Recalled), Some(&[]), "a Close"),
        (None, Some(&["m1"]), "b Abort"),
        (None, Some(&[]), "b Close"),
    ];
    for (donor, recipient, expected) in cases {
        let mut fleet = loan(donor, recipient);
        let all_ids = |fleet: &mut Fleet| ["a", "b"].map(|id| ids(&fleet.report(id)).concat());
        assert_eq!(sent(&mut fleet), expected, "{donor:?} {recipient:?}");
        let before = all_ids(&mut fleet);
        fleet.change_leader();
        assert_eq!(sent(&mut fleet), "", "these reports may predate an instruction of the old leader");
        fleet.report_all();
        assert_eq!(all_ids(&mut fleet), before);
    }
}

#[test]
fn a_late_report_from_before_the_leader_changed_causes_no_step() {
    let mut fleet = loan(Some(Lent), Some(&["m1", "m2"]));
    let mut late = fleet.next_report("a");
    late.open_transfers.clear();
    fleet.change_leader();
    fleet.deliver(late);
    assert!([(); 3].iter().all(|()| fleet.report("b").instructions.is_empty()));
}

#[test]
fn an_abort_goes_through_a_live_recipient_and_needs_force_or_removal_otherwise() {
    let lent = || loan(Some(Lent), Some(&["m1", "m2"]));
    let abort =
        |fleet: &mut Fleet, id, force| fleet.leader.abort_transfer(&fleet.state, fleet.now, id, force);
    let mut fleet = lent();
    assert_eq!(abort(&mut fleet, "x", false).unwrap_err().kind, RefusalKind::NotFound);
    abort(&mut fleet, "t", false).unwrap();
    assert_eq!(sent(&mut fleet), "b Abort");

    let mut fleet = lent();
    fleet.wait(3600);
    assert!(fleet.report("a").instructions.is_empty(), "a donor never takes machines back on a timer");
    assert_eq!(abort(&mut fleet, "t", false).unwrap_err().kind, RefusalKind::Aborted);
    abort(&mut fleet, "t", true).unwrap();
    assert_eq!(ids(&fleet.report("a")), ["t.abort"]);

    let mut fleet = lent();
    fleet.commit(remove("b"));
    assert_eq!(ids(&fleet.report("a")), ["t.abort"]);
}

#[test]
fn a_loan_at_rest_is_not_an_open_transfer() {
    for (state, open) in [(Released, 1), (Lent, 0), (Recalled, 1)] {
        let mut fleet = loan(Some(state), Some(&["m1", "m2"]));
        fleet.run(20);
        let figures = fleet.leader.figures(&fleet.state, fleet.now);
        assert_eq!((figures.open_transfers, figures.oldest_open_transfer.as_secs() > 0), (open, open > 0));
    }
}

/// The reports, counted from 0, whose answer has an instruction, if the shard answers each with `outcome`.
fn deliveries(fleet: &mut Fleet, shard: &str, outcome: Outcome) -> Vec<usize> {
    let mut delivered = |_: &usize| {
        let ack = fleet.report(shard);
        // The repetition must not count.
        ids(&ack).repeat(2).iter().for_each(|id| fleet.shard(shard).acknowledge(id, outcome));
        !ack.instructions.is_empty()
    };
    (0..60).filter(&mut delivered).collect()
}

#[test]
fn a_step_without_effect_is_repeated_ever_more_slowly_and_never_given_up() {
    for outcome in [Outcome::Failed, Outcome::Unspecified, Outcome::RejectedStale, Outcome::Accepted] {
        assert_eq!(deliveries(&mut loan(Some(Released), None), "b", outcome), [0, 2, 5, 10, 19, 36, 53]);
    }
    assert_eq!(deliveries(&mut loan(Some(Released), None), "b", Outcome::RejectedInvalid), [0, 17, 34, 51]);
}

#[test]
fn an_offer_ends_when_it_is_accepted_refused_or_has_failed_six_times() {
    let cases: [(Outcome, &[usize]); 3] = [
        (Outcome::Accepted, &[0]),
        (Outcome::RejectedInvalid, &[0]),
        (Outcome::Failed, &[0, 2, 5, 10, 19, 36]),
    ];
    for (outcome, expected) in cases {
        let mut fleet = Fleet::of(&["a", "b"]);
        fleet.shard("a").pools().push(pool("m", 10));
        fleet.shard("b").report.shortfalls.push(shortfall(4));
        fleet.run(60);
        assert_eq!(fleet.rebalance(), ["idle a>b 1"]);
        fleet.shard("a").acknowledge("unknown.offer", Outcome::Accepted);
        assert_eq!(deliveries(&mut fleet, "a", outcome), expected);
        assert!(fleet.leader.transfers(&fleet.state, fleet.now).is_empty());
    }
}

/// Shard `go` takes no sets.
fn with_go_shard() -> Fleet {
    let mut fleet = Fleet::new(&["b", "go"], true);
    let report = &mut fleet.shard("go").report;
    (report.capabilities, report.restricted) = (0, false);
    fleet.settle();
    fleet
}

fn accept_all(fleet: &mut Fleet) -> Vec<String> {
    let ack = fleet.report("go");
    assert!(ack.assignment.is_none());
    ids(&ack).iter().for_each(|id| fleet.shard("go").acknowledge(id, Outcome::Accepted));
    ids(&ack).into_iter().map(str::to_owned).collect()
}

#[test]
fn a_go_shard_gets_its_domains_again_after_a_restart_and_from_a_new_leader() {
    let mut fleet = with_go_shard();
    fleet.commit(assign("go", RACK, &["r1", "r2"]));
    let first = accept_all(&mut fleet);
    assert_eq!((first.len(), accept_all(&mut fleet).len()), (2, 0));
    fleet.shard("go").report.shard_epoch += 1;
    assert_eq!(accept_all(&mut fleet), first);
    fleet.change_leader();
    assert_eq!(accept_all(&mut fleet), first);
}

#[test]
fn a_go_shard_releases_a_domain_by_accepting_the_instruction() {
    let mut fleet = with_go_shard();
    fleet.commit(assign("go", RACK, &["r1", "r2"]));
    accept_all(&mut fleet);
    fleet.commit(unassign(RACK, &["r1"], false));
    fleet.commit(unassign(RACK, &["r2"], true));
    fleet.commit(assign("b", RACK, &["r1"]));
    fleet.settle();
    assert!(fleet.holds("b").is_empty());
    let instructions = fleet.report("go").instructions;
    assert!(
        instructions
            .iter()
            .all(|instruction| matches!(instruction.payload, Some(Payload::UnassignDomain(_))))
    );
    assert_eq!(accept_all(&mut fleet).len(), 2);
    fleet.settle();
    assert_eq!(fleet.holds("b"), ["r1"]);
}

#[test]
fn an_answer_has_at_most_256_instructions_in_sequence() {
    let mut fleet = with_go_shard();
    let racks: Vec<String> = (0..1000).map(|n| format!("r{n}")).collect();
    fleet.commit(assign("go", RACK, &racks.iter().map(String::as_str).collect::<Vec<_>>()));
    let mut numbers = Vec::new();
    for expected in [(256, true), (256, true), (256, true), (232, false), (0, false)] {
        let ack = fleet.report("go");
        assert_eq!((ack.instructions.len(), ack.more), expected);
        ids(&ack).iter().for_each(|id| fleet.shard("go").acknowledge(id, Outcome::Accepted));
        numbers.extend(ack.instructions.iter().map(|instruction| instruction.sequence_number));
    }
    assert!(numbers.into_iter().eq(1..=1000));
}
