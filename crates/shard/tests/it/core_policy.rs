//! The fleet policy where the shard adds to the engine: usage, reasons, loans and reports.

use bigfleet_decide::policy::PolicyFile;
use bigfleet_proto::v1alpha1::TransferPhase::{Close, Offer};
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::{CrossShardDrain, Shortfall};
use bigfleet_types::MachineState::{Configured, Idle, Speculative};
use bigfleet_types::{CapacityType, Machine, Operator, PenaltyBucket, Profile, keys};

use crate::core_coordinated::{Coordinated, in_rack, racks, selector, transfer};
use crate::core_model::{Op, need, need_of, priced, requires};
use crate::core_ownership::slots;

fn set(shard: &mut Coordinated, rules: &str) {
    let file =
        PolicyFile::parse("policy", format!("format: bigfleet.policy/v1\n{rules}").as_bytes()).unwrap();
    let now = shard.now;
    shard.core.set_fleet_policy(now, Some(file.for_shard("a", false)));
}

/// Cluster `low` has all six machines.
fn full(rules: &str) -> Coordinated {
    let mut shard = Coordinated::new((0..6).map(|n| in_rack(&format!("m{n}"), Idle, "r1")));
    shard.assign(racks(1, &["r1"]));
    set(&mut shard, rules);
    shard.rollup("low", vec![need(1, 6)]);
    shard
}

#[test]
fn a_limit_counts_machines_in_flight_is_named_and_borrows_nothing() {
    let mut shard = Coordinated::new(slots(10));
    shard.model.dwell = Some(std::time::Duration::from_secs(20));
    set(&mut shard, "defaults: {limits: {machines: 3}}");
    shard.rollup("c", vec![need(1, 8)]);
    shard.wait(90);
    assert_eq!((shard.calls(Op::Create), shard.report().shortfalls), (3, vec![]));
    assert_eq!(shard.causes(), "the fleet policy limits this cluster to 3 machines, and it has 3 machines");
    assert_eq!(
        [shard.metric("obstructed_needs{cause=\"policy_limit\"}"), shard.metric("shortfalls")],
        [1.0; 2]
    );

    set(&mut shard, "defaults: {limits: {machines: 1}}");
    shard.wait(90);
    assert_eq!((shard.count(Configured), shard.calls(Op::Drain)), (3, 0));
}

#[test]
fn a_shortfall_asks_other_shards_only_for_what_the_policy_allows() {
    let mut shard = Coordinated::new(slots(1));
    set(&mut shard, "defaults: {limits: {dollarsPerHour: 4}, maxPriority: 50, capacityTypes: [on-demand]}");
    shard.rollup("c", vec![need(1000, 100)]);
    shard.wait(2);
    let Shortfall { priority, max_machines, requirements, .. } = shard.report().shortfalls.remove(0);
    assert_eq!((priority, max_machines), (50, Some(3)));
    assert_eq!(requirements.last().unwrap().values, ["on-demand"]);
}

#[test]
fn the_preemption_rate_starts_from_zero_and_refills() {
    let mut shard = full("defaults: {preemption: {machines: 2, per: 10m}}");
    shard.rollup("high", vec![need(1_000_000, 6)]);
    let drains = [290, 30, 300].map(|seconds| {
        shard.wait(seconds);
        shard.calls(Op::Drain)
    });
    assert_eq!(drains, [0, 1, 2]);
    assert!(shard.causes().contains("how fast"), "{}", shard.causes());
}

#[test]
fn a_drain_for_another_shard_keeps_the_floor_and_the_rate() {
    let drain = |transfer: &str| {
        let (transfer_id, to_shard_id, selector) = (transfer.into(), "b".into(), selector(6));
        Payload::CrossShardDrain(CrossShardDrain {
            preemptor_priority: 1000,
            selector,
            transfer_id,
            to_shard_id,
            machine_ids: Vec::new(),
        })
    };
    for rules in ["defaults: {floor: {machines: 4}}", "defaults: {preemption: {machines: 2, per: 10m}}"] {
        let mut shard = full(rules);
        shard.wait(600);
        shard.instruct(drain("t-1"));
        shard.wait(30);
        let again = shard.ack(drain("t-2"));
        assert_eq!((shard.calls(Op::Drain), again.outcome()), (2, Outcome::RejectedInvalid), "{rules}");
    }
}

#[test]
fn a_lent_host_counts_against_the_lenders_share_also_after_a_restart() {
    const RULES: &str = "fleet: {limits: {machines: 2}}";
    let hosted = ["m1", "m2"].map(|name| priced(in_rack(name, Idle, "r1"), CapacityType::OnDemand, 1.0, 0.0));
    let mut shard = Coordinated::new(slots(3).chain(hosted));
    shard.assign(racks(1, &["r1"]));
    set(&mut shard, RULES);
    shard.instruct(transfer(Offer, ("a", "b"), &[]));
    for _ in 0..2 {
        shard.rollup("c", vec![need(1, 3)]);
        shard.wait(15);
        assert_eq!(shard.model.calls, []);
        shard = shard.restart();
        set(&mut shard, RULES);
    }
    shard.rollup("c", vec![need(1, 3)]);
    shard.instruct(transfer(Close, ("a", "b"), &[]));
    assert_eq!((shard.count(Configured), shard.calls(Op::Create)), (2, 0));
}

/// Cluster `low` fills the fleet's limit of three machines at priority 0. Then `high` needs two of another type. Returns
/// how many it gets.
fn taken_at_the_limit(rules_of_low: &str, penalty_of_low: PenaltyBucket, priority_of_high: i32) -> usize {
    let slot = |(instance_type, number): (&str, u32)| Machine {
        instance_type: instance_type.into(),
        ..priced(
            in_rack(&format!("{instance_type}{number}"), Speculative, "r1"),
            CapacityType::OnDemand,
            1.0,
            0.0,
        )
    };
    let of_type = |instance_type, priority, penalty, machines| {
        let requirement = requires(keys::INSTANCE_TYPE, Operator::In, &[instance_type]);
        let profile = Profile::new(vec![requirement], Vec::new(), priority, penalty, PenaltyBucket::ZERO);
        vec![need_of(profile.into(), machines)]
    };
    let mut shard = Coordinated::new(itertools::iproduct!(["x", "y"], 0..4).map(slot));
    shard.assign(racks(1, &["r1"]));
    set(&mut shard, &format!("fleet: {{limits: {{machines: 3}}}}\nclusters: {{low: {{{rules_of_low}}}}}"));
    shard.rollup("low", of_type("x", 0, penalty_of_low, 3));
    shard.wait(15);
    shard.rollup("high", of_type("y", priority_of_high, PenaltyBucket::ZERO, 2));
    shard.wait(60);
    let hosts = Vec::from_iter(shard.model.machines.values().filter(|machine| machine.host.is_some()));
    assert_eq!(hosts.len(), 3);
    hosts.iter().filter(|machine| &*machine.instance_type == "y" && machine.state == Configured).count()
}

#[test]
fn at_the_fleet_limit_a_higher_priority_gets_another_type_whatever_the_penalties() {
    for penalty in [PenaltyBucket::ZERO, PenaltyBucket::PINNED] {
        assert_eq!([0, 1].map(|priority| taken_at_the_limit("", penalty, priority)), [0, 2], "{penalty:?}");
    }
}

#[test]
fn at_the_fleet_limit_floors_and_spared_pods_keep_their_machines() {
    assert_eq!(taken_at_the_limit("floor: {machines: 2}", PenaltyBucket::ZERO, 1), 1);
    let spares = "preemption: {sparePinned: true}";
    assert_eq!(taken_at_the_limit(spares, PenaltyBucket::PINNED, 1), 0);
    assert_eq!(taken_at_the_limit(spares, PenaltyBucket::ZERO, 1), 2);
}
