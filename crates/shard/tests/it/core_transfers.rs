//! Both sides of a transfer of machines between shards.

use bigfleet_proto::v1alpha1::TransferPhase::{Abort, Adopt, Close, Offer};
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::open_transfer::State;
use bigfleet_proto::v1alpha1::{CrossShardDrain, MachineSelector, ReassignSpeculative, ShardReport};
use bigfleet_shard::io::Input;
use bigfleet_types::MachineState::{Configured, Idle};
use bigfleet_types::{CapacityType, PenaltyBucket};

use crate::core_coordinated::{Coordinated, in_rack, racks, selector, transfer, with_quota};
use crate::core_model::{Op, id, need, need_of, priced, profile};
use crate::core_ownership::slots;

const AS_DONOR: (&str, &str) = ("a", "b");
const AS_RECIPIENT: (&str, &str) = ("b", "a");

/// Shard `a` owns rack r1 with m1 to m3; x1 and x2 are in the rack of shard `b`.
fn shard() -> Coordinated {
    let ours = ["m1", "m2", "m3"].map(|name| in_rack(name, Idle, "r1"));
    let mut shard =
        Coordinated::new(ours.into_iter().chain(["x1", "x2"].map(|name| in_rack(name, Idle, "r2"))));
    shard.assign(racks(1, &["r1"]));
    shard
}

fn open(report: &ShardReport) -> Vec<(State, String)> {
    report.open_transfers.iter().map(|open| (open.state(), open.machine_ids.join(" "))).collect()
}

fn drain(preemptor_priority: i32, to: &str, selector: Option<MachineSelector>) -> Payload {
    let (transfer_id, to_shard_id) = ("t-2".into(), to.into());
    Payload::CrossShardDrain(CrossShardDrain {
        preemptor_priority,
        selector,
        transfer_id,
        to_shard_id,
        machine_ids: Vec::new(),
    })
}

#[test]
fn a_donor_leaves_lent_machines_alone_until_they_are_given_back() {
    let mut shard = shard();
    assert_eq!(shard.ack(transfer(Offer, AS_DONOR, &[])).machine_ids, ["m1", "m2"]);
    let mut shard = shard.restart();
    assert_eq!(open(&shard.instruct(transfer(Offer, AS_DONOR, &[]))), [(State::Released, "m1 m2".into())]);
    shard.rollup("c", vec![need(100, 3)]);
    shard.seconds(1200);
    assert_eq!(shard.model.calls, [(id("m3"), Op::Configure)]);

    assert_eq!(open(&shard.instruct(transfer(Close, AS_DONOR, &["m2"]))), [(State::Lent, "m2".into())]);
    assert_eq!((shard.inventory(), shard.state("m1")), (vec!["m1", "m3"], Configured));
    assert_eq!(open(&shard.instruct(transfer(Close, AS_DONOR, &[]))), []);
    assert_eq!(shard.count(Configured), 3);
}

#[test]
fn nothing_is_acknowledged_before_it_is_on_disk() {
    let mut shard = shard();
    shard.disk_works = false;
    let report = shard.instruct(transfer(Offer, AS_DONOR, &[]));
    assert_eq!((report.instruction_acks.len(), open(&report)), (0, vec![]));
    shard.disk_works = true;
    shard.wait(1);
    assert!(shard.core.is_coordinator_report_due());
    assert_eq!(shard.report().instruction_acks[0].machine_ids, ["m1", "m2"]);
}

#[test]
fn a_donor_refuses_with_a_reason() {
    let mut shard = shard();
    shard.handle(Input::Paused(true));
    let ack = shard.ack(transfer(Offer, AS_DONOR, &[]));
    assert_eq!((ack.outcome(), ack.reason.as_str()), (Outcome::Failed, "actuation paused"));
    shard.handle(Input::Paused(false));
    shard.rollup("c", vec![need(100, 3)]);
    for (payload, reason) in [
        (transfer(Offer, AS_DONOR, &[]), "no matching Idle machine is free"),
        (transfer(Offer, AS_RECIPIENT, &[]), "phase:"),
        (transfer(Adopt, ("b", "c"), &["m1"]), "exactly one of"),
        (transfer(Adopt, AS_RECIPIENT, &["a b"]), "machine_ids:"),
        (drain(1000, "b", selector(0)), "selector: count"),
        (drain(1000, "", selector(1)), "the other shard's id"),
        (drain(100, "b", selector(1)), "lower priority"),
        (
            drain(1000, "b", selector(1).map(|s| MachineSelector { interruption_penalty_bucket: 16, ..s })),
            "penalty",
        ),
    ] {
        let ack = shard.ack(payload);
        assert!(
            ack.outcome() == Outcome::RejectedInvalid && ack.reason.contains(reason),
            "{reason}: {ack:?}"
        );
    }
    assert_eq!((open(&shard.report()), shard.calls(Op::Drain)), (vec![], 0));
}

#[test]
fn a_donor_that_loses_the_domain_recalls_its_machines() {
    let mut shard = shard();
    shard.instruct(transfer(Offer, AS_DONOR, &[]));
    assert_eq!(open(&shard.assign(racks(2, &["r1", "r3"])))[0].0, State::Released);
    assert_eq!(open(&shard.assign(racks(3, &["r3"])))[0].0, State::Recalled);
    assert_eq!(open(&shard.instruct(transfer(Close, AS_DONOR, &["m1"])))[0].0, State::Recalled);
    assert_eq!(open(&shard.instruct(transfer(Close, AS_DONOR, &[]))), []);
    assert_eq!(shard.inventory().len(), 0);
}

#[test]
fn a_recipient_uses_what_it_needs_and_never_takes_again_what_it_gave_back() {
    let mut shard = shard();
    shard.rollup("c", vec![need(100, 4)]);
    let adopt = || transfer(Adopt, AS_RECIPIENT, &["x1", "x2", "x9"]);
    shard.instruct(adopt());
    assert_eq!((shard.state("x1"), shard.state("x2")), (Configured, Idle));
    shard.wait(80);
    assert_eq!(open(&shard.instruct(adopt())), [(State::Adopted, "x1".into())]);
    assert_eq!(shard.inventory(), ["m1", "m2", "m3", "x1"]);

    assert_eq!(open(&shard.instruct(transfer(Abort, AS_RECIPIENT, &[]))), [(State::Adopted, String::new())]);
    assert_eq!(open(&shard.instruct(adopt())), [(State::Adopted, String::new())]);
    assert_eq!(open(&shard.instruct(transfer(Close, AS_RECIPIENT, &[]))), []);
    assert_eq!((shard.state("x1"), shard.calls(Op::Drain)), (Configured, 0));
}

#[test]
fn a_drain_takes_the_least_harmful_machine_and_its_pods_do_not_get_it_back() {
    let mut shard = shard();
    shard.rollup("low", vec![need(5, 1)]);
    shard.rollup("c", vec![need(1, 2)]);
    // Bound at priority 1, but now used at a higher one than the preemptor's.
    shard.rollup("c", vec![need(5000, 2)]);
    shard.instruct(drain(1000, "b", selector(3)));
    shard.wait(30);
    assert_eq!(open(&shard.report()), [(State::Released, "m1".into())]);
    assert_eq!((shard.model.machines[&id("m1")].state, shard.model.drains.len()), (Idle, 1));
}

#[test]
fn a_drain_does_not_begin_before_it_is_on_disk_and_spares_a_victim_that_became_important() {
    let mut shard = shard();
    shard.rollup("c", vec![need(1, 3)]);
    shard.disk_works = false;
    shard.instruct(drain(1000, "b", selector(1)));
    shard.rollup("c", vec![need(5000, 3)]);
    shard.disk_works = true;
    shard.wait(30);
    assert_eq!((open(&shard.report()), shard.calls(Op::Drain)), (vec![], 0));
}

#[test]
fn a_borrowed_machine_that_is_drained_for_any_shard_goes_back_to_its_lender() {
    for recipient in ["b", "c"] {
        let mut shard = shard();
        shard.rollup("high", vec![need(5000, 3)]);
        shard.rollup("c", vec![need(1, 1)]);
        shard.instruct(transfer(Adopt, AS_RECIPIENT, &["x1"]));
        shard.instruct(drain(1000, recipient, selector(1)));
        shard.wait(30);
        assert_eq!(open(&shard.report()), [(State::Adopted, String::new())]);
        assert_eq!(shard.model.machines[&id("x1")].state, Idle);
    }
}

#[test]
fn a_shortfall_that_a_borrowed_machine_did_not_end_evicts_nobody() {
    let mut shard = shard();
    shard.rollup("c", vec![need_of(profile(100, 16, PenaltyBucket::ZERO), 5)]);
    assert!(shard.report().shortfalls[0].min_unit.is_some());
    // It cannot be configured, so the shard withholds it from the engine.
    shard.model.fault(
        "x1",
        Op::Configure,
        crate::core_model::Fault::Refuse(bigfleet_shard::io::CallError::Unimplemented),
    );
    shard.instruct(transfer(Adopt, AS_RECIPIENT, &["x1"]));
    shard.wait(80);
    assert_eq!(shard.report().shortfalls[0].min_unit, None);
}

#[test]
fn lent_slots_count_against_the_donors_quota_and_not_the_recipients() {
    let lend = Payload::ReassignSpeculative(ReassignSpeculative {
        selector: selector(5),
        transfer_id: "t-1".into(),
        to_shard_id: "b".into(),
        machine_ids: Vec::new(),
    });
    let mut donor = Coordinated::new(slots(6));
    donor.assign(with_quota(racks(1, &["r1"]), 2));
    assert_eq!(donor.ack(lend).machine_ids, ["s0", "s1"]);
    donor.rollup("c", vec![need(1, 1)]);
    donor.wait(15);
    assert_eq!((donor.calls(Op::Create), donor.report().quota_usage[0].used), (0, 2));

    let mut recipient = Coordinated::new(slots(6));
    recipient.assign(with_quota(racks(1, &["r2"]), 0));
    recipient.rollup("c", vec![need(1, 3)]);
    let report = recipient.instruct(transfer(Adopt, AS_RECIPIENT, &["s0", "s1"]));
    assert_eq!((recipient.count(Configured), report.quota_usage[0].used), (2, 0));
}

#[test]
fn a_machine_that_comes_back_from_a_loan_never_frees_quota_on_its_way() {
    let hosted = ["m1", "m2"].map(|name| priced(in_rack(name, Idle, "r1"), CapacityType::OnDemand, 1.0, 0.0));
    let mut donor = Coordinated::new(slots(3).chain(hosted));
    donor.assign(with_quota(racks(1, &["r1"]), 2));
    assert_eq!(donor.ack(transfer(Offer, AS_DONOR, &[])).machine_ids, ["m1", "m2"]);
    donor.rollup("c", vec![need(1, 3)]);
    donor.disk_works = false;
    assert_eq!(donor.instruct(transfer(Close, AS_DONOR, &[])).quota_usage[0].used, 2);
    donor.disk_works = true;
    donor.wait(15);
    assert_eq!(
        (donor.calls(Op::Create), donor.count(Configured), donor.report().quota_usage[0].used),
        (0, 2, 2)
    );
}
