//! Which shortfalls cause which moves.

use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::open_transfer::State::{Adopted, Draining, Lent};
use bigfleet_proto::v1alpha1::{NodeSelectorRequirement, PoolCount, ProviderEntry, Shortfall};
use bigfleet_types::keys;

use super::fleet::{Fleet, cpus, ids, pool, set_quota, shortfall, transfer};

fn requiring(key: &str, operator: Operator, value: &str) -> Shortfall {
    let requirement =
        NodeSelectorRequirement { key: key.into(), operator: operator.into(), values: vec![value.into()] };
    Shortfall { requirements: vec![requirement], ..shortfall(8) }
}

fn victims(lowest_priority: i32) -> PoolCount {
    PoolCount { preemptible: 5, lowest_priority, ..pool("m", 0) }
}

/// Shard `b` has been short for two minutes, and `a` has these pools.
fn short(shortfall: Shortfall, pools: &[PoolCount]) -> Fleet {
    let mut fleet = Fleet::of(&["a", "b", "c"]);
    fleet.shard("a").pools().extend_from_slice(pools);
    fleet.shard("b").report.shortfalls.push(shortfall);
    fleet.run(130);
    fleet
}

/// The moves of a pass, or why the first shortfall got none.
fn decision(fleet: &mut Fleet) -> String {
    let moves = fleet.rebalance();
    let outcome = || fleet.leader.shortfalls(&fleet.state, fleet.now, "").remove(0).outcome;
    if moves.is_empty() { outcome() } else { moves.join(", ") }
}

#[test]
fn the_cheapest_tier_gives_no_more_than_the_deficit() {
    let slots = PoolCount { speculative: 9, ..pool("s", 0) };
    let cases = [
        (shortfall(9), vec![pool("m", 10), slots.clone(), victims(0)], "idle a>b 3"),
        (Shortfall { min_unit: cpus(3), ..shortfall(12) }, vec![pool("m", 10)], "idle a>b 4"),
        (Shortfall { min_unit: cpus(5), ..shortfall(10) }, vec![pool("m", 10)], "no_supply"),
        (shortfall(400), vec![pool("m", 21)], "idle a>b 18"),
        (
            Shortfall { max_machines: Some(5), ..shortfall(400) },
            vec![pool("m", 4), pool("x", 21)],
            "idle a>b 5",
        ),
        (shortfall(4000), vec![pool("m", 900)], "idle a>b 100"),
        (shortfall(8), vec![pool("m", 1), slots, victims(0)], "slots a>b 2"),
        (shortfall(8), vec![pool("last", 1), victims(0)], "idle a>b 1"),
        (shortfall(8), vec![victims(99)], "drain a>b 2"),
        (shortfall(8), vec![victims(100)], "no_supply"),
        (Shortfall { min_unit: None, ..shortfall(8) }, vec![victims(0)], "no_supply"),
        (Shortfall { age_cycles: 12, ..shortfall(8) }, vec![victims(0)], "too_young_to_drain"),
        (Shortfall { age_cycles: 5, ..shortfall(8) }, vec![pool("m", 10)], "too_young"),
        (requiring(keys::ZONE, Operator::Same, ""), vec![pool("m", 10)], "constrained"),
        (requiring(keys::ZONE, Operator::In, "z1"), vec![pool("m", 10)], "idle a>b 2"),
        (requiring(keys::ZONE, Operator::NotIn, "z1"), vec![pool("m", 10)], "no_supply"),
        (requiring(keys::INSTANCE_TYPE, Operator::In, "x"), vec![pool("m", 10), pool("x", 2)], "idle a>b 1"),
    ];
    for (shortfall, pools, expected) in cases {
        assert_eq!(decision(&mut short(shortfall.clone(), &pools)), expected, "{shortfall:?}");
    }
}

#[test]
fn only_live_restricted_shards_of_one_provider_trade_after_the_grace() {
    type Change = fn(&mut Fleet);
    let cases: [(Change, &str); 7] = [
        (
            |fleet| fleet.shard("a").report.summary.as_mut().unwrap().provider_address = "other:1".into(),
            "no_supply",
        ),
        (|fleet| fleet.shard("a").report.restricted = false, "no_supply"),
        (|fleet| drop(fleet.shards.remove("a")), "no_supply"),
        (
            |fleet| fleet.shard("a").report.shortfalls.push(Shortfall { age_cycles: 1, ..shortfall(1) }),
            "too_young",
        ),
        (|fleet| drop(fleet.shards.remove("b")), "shard_not_live"),
        (|fleet| fleet.shard("b").report.capabilities = 1, "shard_unable"),
        (Fleet::change_leader, "grace"),
    ];
    for (change, expected) in cases {
        let mut fleet = short(shortfall(8), &[pool("m", 10)]);
        change(&mut fleet);
        fleet.run(50);
        assert_eq!(decision(&mut fleet), expected);
    }
}

#[test]
fn the_higher_priority_is_served_first_by_the_donor_with_most() {
    let mut fleet = Fleet::of(&["a", "b", "c", "d"]);
    fleet.shard("a").pools().push(pool("m", 2));
    fleet.shard("b").pools().push(pool("m", 3));
    fleet.shard("c").report.shortfalls.push(shortfall(8));
    fleet.shard("d").report.shortfalls.push(Shortfall { priority: 101, ..shortfall(8) });
    fleet.run(60);
    assert_eq!(fleet.rebalance(), ["idle b>d 2", "idle a>c 1"]);
}

#[test]
fn a_shard_at_its_limit_gets_quota_for_its_own_slots_once() {
    let slots = PoolCount { speculative: 9, ..pool("m", 0) };
    let mut fleet = short(shortfall(12), std::slice::from_ref(&slots));
    fleet.commit(set_quota(&[("a", 10), ("b", 2)]));
    fleet.shard("b").pools().push(slots);
    (fleet.shard("a").used, fleet.shard("b").used) = (8, 2);
    fleet.run(30);
    assert_eq!(decision(&mut fleet), "quota a>b 2");
    assert_eq!(decision(&mut fleet), "in_progress");
    fleet.run(30);
    assert_eq!(fleet.slices(), [(8, 0), (4, 0)]);
    assert_eq!(decision(&mut fleet), "no_supply", "the donor has slots, but no quota left for them");
}

#[test]
fn a_shard_with_quota_and_no_slots_borrows_from_one_with_slots_and_no_quota() {
    let mut fleet = short(shortfall(8), &[PoolCount { speculative: 9, ..victims(0) }]);
    fleet.commit(set_quota(&[("a", 0), ("b", 5)]));
    fleet.run(30);
    assert_eq!(decision(&mut fleet), "quota b>a 2");
    fleet.run(40);
    assert_eq!(decision(&mut fleet), "slots a>b 2");
}

#[test]
fn a_pool_cools_down_in_both_directions_and_that_causes_no_drain() {
    let mut fleet = short(shortfall(4), &[PoolCount { idle: 10, ..victims(0) }]);
    assert_eq!(decision(&mut fleet), "idle a>b 1");
    assert_eq!(ids(&fleet.report("a")), ["t-1-1.offer"]);
    assert_eq!(decision(&mut fleet), "in_progress");
    fleet.shard("a").report.open_transfers.push(transfer("t-1-1", "b", Lent, &["m1"]));
    fleet.shard("b").report.open_transfers.push(transfer("t-1-1", "a", Adopted, &["m1"]));
    fleet.run(40);
    assert_eq!(decision(&mut fleet), "cooldown");

    fleet.shard("a").pools().clear();
    fleet.shard("b").pools().push(pool("m", 10));
    fleet.shard("a").report.shortfalls = std::mem::take(&mut fleet.shard("b").report.shortfalls);
    fleet.run(250);
    assert_eq!(decision(&mut fleet), "cooldown");
    fleet.run(50);
    assert_eq!(decision(&mut fleet), "idle b>a 1");
}

#[test]
fn an_offer_is_dropped_when_its_pool_gets_machines_back_before_it_is_sent() {
    let mut fleet = short(shortfall(4), &[pool("m", 10)]);
    assert_eq!(decision(&mut fleet), "idle a>b 1");
    assert_eq!(ids(&fleet.report("a")), ["t-1-1.offer"]);
    fleet.shard("a").acknowledge("t-1-1.offer", Outcome::Accepted);
    fleet.shard("a").report.open_transfers.push(transfer("t-1-1", "b", Lent, &["m1"]));
    fleet.shard("b").report.open_transfers.push(transfer("t-1-1", "a", Adopted, &["m1"]));
    fleet.shard("c").report.shortfalls = std::mem::take(&mut fleet.shard("b").report.shortfalls);
    fleet.run(130);
    assert_eq!(decision(&mut fleet), "idle a>c 1");

    fleet.shard("a").report.open_transfers.clear();
    assert_eq!(ids(&fleet.report("a")), [""; 0]);
}

#[test]
fn a_donor_that_finds_nothing_does_not_block_the_next_tier() {
    let mut fleet = short(requiring("disk", Operator::In, "ssd"), &[pool("m", 10)]);
    fleet.shard("c").pools().push(victims(0));
    assert_eq!(decision(&mut fleet), "idle a>b 2");
    fleet.report("a");
    fleet.shard("a").acknowledge("t-1-1.offer", Outcome::RejectedInvalid);
    fleet.run(30);
    assert_eq!(decision(&mut fleet), "drain c>b 2");
    let Some(Payload::CrossShardDrain(drain)) = fleet.report("c").instructions.remove(0).payload else {
        panic!()
    };
    let selector = drain.selector.unwrap();
    assert_eq!(
        (drain.preemptor_priority, drain.to_shard_id.as_str(), selector.min_unit),
        (100, "b", cpus(1))
    );
    assert_eq!(
        selector.requirements.len(),
        1,
        "the pool is a guess, so the donor may choose among all of its pools"
    );
}

#[test]
fn an_inherited_drain_is_not_repeated_and_its_donor_starts_no_other() {
    let mut fleet = short(shortfall(8), &[victims(0)]);
    fleet.shard("a").report.open_transfers.push(transfer("t-0-1", "b", Draining, &["m1"]));
    fleet.shard("c").report.shortfalls.push(shortfall(8));
    fleet.run(130);
    assert!(fleet.rebalance().is_empty());
    let outcomes: Vec<_> =
        fleet.leader.shortfalls(&fleet.state, fleet.now, "").into_iter().map(|s| s.outcome).collect();
    assert_eq!(outcomes, ["in_progress", "donor_busy"]);
}

#[test]
fn an_offer_is_dropped_when_its_shortfall_has_gone() {
    let mut fleet = short(shortfall(8), &[victims(0)]);
    assert_eq!(decision(&mut fleet), "drain a>b 2");
    fleet.shard("b").report.shortfalls.clear();
    fleet.report("b");
    assert!(fleet.report("a").instructions.is_empty());
}

#[test]
fn machines_are_lent_only_at_a_provider_that_both_shards_have_under_one_name_and_the_cluster_uses() {
    for (name, address, used, expected) in [
        ("x", "x:1", "x", "idle a>b 2"),
        ("y", "x:1", "y", "no_supply"),
        ("x", "y:1", "x", "no_supply"),
        ("x", "x:1", "default", "no_supply"),
    ] {
        let wanted = Shortfall { providers: vec![used.into()], ..shortfall(8) };
        let mut fleet = short(wanted, &[PoolCount { provider: "x".into(), ..pool("m", 10) }]);
        for (shard, name, address) in [("a", "x", "x:1"), ("a", "z", "z:1"), ("b", name, address)] {
            let entry = ProviderEntry { name: name.into(), address: address.into(), region: String::new() };
            fleet.shard(shard).report.summary.as_mut().unwrap().providers.push(entry);
        }
        fleet.run(30);
        assert_eq!(decision(&mut fleet), expected, "{name}={address} for {used}");
        let instructions = format!("{:?}", fleet.report("a").instructions);
        assert_eq!(instructions.contains(keys::PROVIDER), expected != "no_supply", "{instructions}");
    }
}
