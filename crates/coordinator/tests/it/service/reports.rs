//! Registration by report, and the order of reports.

use std::assert_matches;
use std::time::Duration;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use prost::Message as _;

use super::group::{Group, assign, eventually, metric, report};

fn with_machines(shard_epoch: i64, cycle: i64, total_machines: i32) -> pb::ShardReport {
    let mut report = pb::ShardReport { shard_epoch, ..report("a", cycle) };
    report.summary.as_mut().unwrap().total_machines = total_machines;
    report
}

fn shortfall(priority: i32) -> pb::Shortfall {
    let deficit = pb::Resources { resources: [("cpu".to_owned(), "8".to_owned())].into() };
    pb::Shortfall { deficit: Some(deficit), priority, age_cycles: 9, ..Default::default() }
}

#[tokio::test]
async fn a_shard_registers_by_reporting_and_keeps_its_domains_at_a_new_address() {
    let group = Group::start(1).await;
    let ack = group.report(report("a", 1)).await;
    assert_eq!((ack.acknowledged, ack.coordinator_term), (true, 1));
    let first = group.shards().await.remove(0);
    assert_eq!((first.shard_id.as_str(), first.address.as_str()), ("a", "a.test:7780"));
    assert!(0 < first.registered_at_unix_ns && first.registered_at_unix_ns <= first.last_heartbeat_unix_ns);

    call!(group, public.assign_domain(assign("a", "r1"))).unwrap();
    group.report(pb::ShardReport { shard_address: "moved.test:7780".into(), ..report("a", 2) }).await;
    let moved = async || group.shards().await.pop().filter(|shard| shard.address == "moved.test:7780");
    assert_eq!(eventually("the new address", moved).await.registered_at_unix_ns, first.registered_at_unix_ns);
    assert_eq!(group.assignments().await, ["r1>a"]);
}

#[tokio::test]
async fn reports_are_ordered_by_shard_epoch_and_then_cycle() {
    let group = Group::start(1).await;
    for (what, report, acknowledged, held) in [
        ("first", with_machines(5, 7, 1), true, (7, 1)),
        ("duplicate", with_machines(5, 7, 2), true, (7, 1)),
        ("out of order", with_machines(5, 6, 3), true, (7, 1)),
        ("next", with_machines(5, 8, 4), true, (8, 4)),
        ("restarted", with_machines(6, 1, 5), true, (1, 5)),
        ("superseded process", with_machines(5, 9, 6), false, (1, 5)),
    ] {
        assert_eq!(group.report(report).await.acknowledged, acknowledged, "{what}");
        let stored = group.reports().await.remove(0);
        assert_eq!((stored.cycle, stored.summary.unwrap().total_machines), held, "{what}");
        assert!(stored.received_at_unix_ns > 0);
    }
    assert_eq!(metric(group.replica(0), r#"stale_shard_reports_total{reason="epoch"}"#).await, Some(1.0));
    assert_eq!(metric(group.replica(0), r#"reports_total{result="accepted"}"#).await, Some(5.0));
}

#[tokio::test]
async fn the_hundred_highest_shortfalls_are_kept_until_a_report_has_none() {
    let group = Group::start(1).await;
    group.report(pb::ShardReport { shortfalls: (0..150).map(shortfall).collect(), ..report("a", 1) }).await;
    let kept = group.reports().await.remove(0).shortfalls;
    assert_eq!((kept.len(), kept.iter().map(|shortfall| shortfall.priority).min()), (100, Some(50)));
    group.report(report("a", 2)).await;
    assert_eq!(group.reports().await[0].shortfalls, []);
    let unknown = pb::ListShardReportsRequest { shard_id: "nobody".into() };
    assert_eq!(call!(group, public.list_shard_reports(unknown)).unwrap().reports, []);
}

#[tokio::test]
async fn a_recorded_report_of_a_go_shard_is_listed_unchanged_and_answered_without_extensions() {
    let recorded = include_bytes!("../../../../proto/tests/fixtures/wire/shard_report_realistic.bin");
    let sent = pb::ShardReport::decode(&recorded[..]).unwrap();
    let group = Group::start(1).await;
    assert!(group.report(sent.clone()).await.acknowledged);
    let listed = group.reports().await.remove(0);
    assert_eq!((listed.cycle, &listed.summary, &listed.shortfalls), (42, &sent.summary, &sent.shortfalls));

    call!(group, public.assign_domain(assign(&sent.shard_id, "r1"))).unwrap();
    let ack = group.report(pb::ShardReport { cycle: 43, ..sent }).await;
    assert_eq!(ack.assignment, None);
    let [instruction] = &ack.instructions[..] else { panic!("{ack:?}") };
    assert_matches!(&instruction.payload, Some(Payload::AssignDomain(domain)) if domain.topology_value == "r1");
    assert_eq!(instruction.coordinator_term, ack.coordinator_term);
}

#[tokio::test]
async fn concurrent_first_reports_all_succeed_and_later_ones_write_nothing() {
    let group = Group::start(1).await;
    let shards = || (0..40).map(|n| format!("shard-{:02}", n % 20));
    let acks = futures::future::join_all(shards().map(|shard| group.report(report(&shard, 1)))).await;
    assert!(acks.iter().all(|ack| ack.acknowledged));
    let listed: Vec<String> = group.shards().await.into_iter().map(|shard| shard.shard_id).collect();
    assert_eq!(listed, shards().take(20).collect::<Vec<_>>());

    let before = group.status().await.last_log_index;
    futures::future::join_all(shards().map(|shard| group.report(report(&shard, 2)))).await;
    assert_eq!(group.status().await.last_log_index, before);
}

#[tokio::test]
async fn a_cluster_stays_bound_to_its_first_shard_and_a_second_claim_is_shown() {
    let group = Group::start(1).await;
    let serving_east = |shard| pb::ShardReport { cluster_ids: vec!["east".into()], ..report(shard, 1) };
    group.report(serving_east("a")).await;
    eventually("the binding", async || group.bindings().await.pop()).await;
    group.report(serving_east("b")).await;
    let binding = group.bindings().await.remove(0);
    assert_eq!((binding.shard_id.as_str(), binding.conflicting_shards), ("a", vec!["b".to_owned()]));
    assert_eq!(metric(group.replica(0), "cluster_binding_conflicts").await, Some(1.0));
}

#[tokio::test]
async fn the_rebalancer_runs_by_itself_and_asks_a_donor_for_idle_machines() {
    let group = Group::start_with(1, |options| {
        options.leader.rebalance_interval = Duration::from_millis(10);
        (options.leader.grace, options.leader.min_age) = (Duration::ZERO, Duration::ZERO);
    })
    .await;
    let pool = pb::PoolCount {
        instance_type: "m".into(),
        idle: 10,
        allocatable: shortfall(0).deficit,
        ..Default::default()
    };
    let (mut cycle, mut revisions) = (0, [0, 0]);
    let instruction = eventually("an instruction for the donor", async || {
        cycle += 1;
        let current = |shard, revision| pb::ShardReport {
            coordinator_term: 1,
            assignment_revision: revision,
            ..report(shard, cycle)
        };
        let short = pb::ShardReport { shortfalls: vec![shortfall(1)], ..current("short", revisions[0]) };
        let mut donor = current("donor", revisions[1]);
        donor.summary.as_mut().unwrap().pools.push(pool.clone());
        let mut acks = [group.report(short).await, group.report(donor).await];
        for (ack, revision) in acks.iter().zip(&mut revisions) {
            *revision = ack.assignment.as_ref().map_or(*revision, |set| set.revision);
        }
        acks[1].instructions.pop()
    })
    .await;
    let Some(Payload::TransferOwnership(offer)) = instruction.payload else { panic!("{instruction:?}") };
    assert_eq!((offer.phase(), offer.to_shard_id.as_str()), (pb::TransferPhase::Offer, "short"));
    let transfers = call!(group, admin.list_transfers(pb::ListTransfersRequest {})).unwrap().transfers;
    assert_eq!(transfers[0].transfer_id, offer.transfer_id);
    let listed =
        call!(group, admin.list_fleet_shortfalls(pb::ListFleetShortfallsRequest::default())).unwrap();
    assert!(!listed.shortfalls[0].explanation.is_empty());
    assert_eq!(metric(group.replica(0), r#"rebalance_moves_total{tier="idle"}"#).await, Some(1.0));
}
