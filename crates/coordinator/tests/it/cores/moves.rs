//! Moves of a cluster between shards.

use bigfleet_coordinator::state::RefusalKind;

use super::fleet::{Fleet, remove};

/// Cluster `c` reports to shard `a`.
fn fleet() -> Fleet {
    let mut fleet = Fleet::new(&["a", "b", "x"], true);
    fleet.shards.values_mut().for_each(|shard| shard.report.capabilities = 15);
    fleet.shard("a").report.cluster_ids.push("c".into());
    fleet.settle();
    fleet
}

fn order(fleet: &mut Fleet, to: &str) {
    for command in fleet.leader.move_cluster(&fleet.state, "c", to).unwrap() {
        fleet.commit(command);
    }
}

/// The shard reports, stores the record in the answer and reports again. Returns that record's shard and generation.
fn exchange(fleet: &mut Fleet, id: &str) -> Option<(String, u64)> {
    let owner = fleet.report(id).cluster_owners.pop()?;
    let report = &mut fleet.shard(id).report;
    (report.moved_clusters, report.cluster_ids, report.silent_clusters) =
        (vec![owner.clone()], vec![], vec![]);
    fleet.report(id);
    Some((owner.shard_id, owner.generation))
}

fn step(fleet: &Fleet) -> String {
    let (step, shard) = fleet.leader.move_step(&fleet.state, "c").unwrap();
    format!("{step} {shard}").trim().to_owned()
}

#[test]
fn the_new_shard_adopts_only_after_the_old_one_has_let_go_under_any_leader() {
    let mut fleet = fleet();
    order(&mut fleet, "b");
    assert_eq!((exchange(&mut fleet, "b"), step(&fleet)), (None, "release a".into()));
    assert_eq!((exchange(&mut fleet, "a"), step(&fleet)), (Some(("b".into(), 1)), "adoption b".into()));
    fleet.change_leader();
    fleet.report("a");
    assert_eq!((exchange(&mut fleet, "b"), step(&fleet)), (Some(("b".into(), 1)), "operator".into()));
    fleet.shard("b").report.cluster_ids.push("c".into());
    assert_eq!((exchange(&mut fleet, "b"), step(&fleet)), (None, "done".into()));

    order(&mut fleet, "a");
    let records = ["a", "b", "x", "a"].map(|id| exchange(&mut fleet, id).map(|(_, generation)| generation));
    assert_eq!(records, [None, Some(2), None, Some(2)]);
}

#[test]
fn a_binding_alone_takes_no_connected_cluster_but_the_operator_completes_the_move() {
    let mut fleet = fleet();
    order(&mut fleet, "b");
    fleet.change_leader();
    fleet.settle();
    assert_eq!(exchange(&mut fleet, "a"), None);
    let report = &mut fleet.shard("a").report;
    report.silent_clusters = std::mem::take(&mut report.cluster_ids);
    let asking = bigfleet_proto::v1alpha1::ClusterOwner { cluster_id: "c".into(), ..Default::default() };
    fleet.shard("b").report.refused_clusters.push(asking);
    assert_eq!(["b", "a", "b"].map(|id| exchange(&mut fleet, id).is_some()), [false, true, true]);
}

#[test]
fn the_cluster_of_a_silent_shard_moves_only_when_that_shard_is_removed() {
    let mut fleet = fleet();
    fleet.change_leader();
    order(&mut fleet, "b");
    for id in ["b", "x", "b", "x"] {
        assert_eq!(exchange(&mut fleet, id), None);
    }
    assert_eq!(step(&fleet), "release a");
    fleet.commit(remove("a"));
    assert_eq!(exchange(&mut fleet, "b"), Some(("b".into(), 1)));
}

#[test]
fn a_move_that_cannot_work_is_refused_with_the_reason() {
    let mut fleet = fleet();
    fleet.shard("b").report.capabilities = 7;
    fleet.shard("x").report.summary.as_mut().unwrap().provider_address = "other:1".into();
    fleet.settle();
    for (cluster, to, kind, text) in [
        ("d", "b", RefusalKind::NotFound, "no shard knows cluster d"),
        ("c", "z", RefusalKind::NotFound, "shard z is not registered"),
        ("c", "b", RefusalKind::Aborted, "upgrade it first"),
        ("c", "x", RefusalKind::Aborted, "--provider-addr"),
    ] {
        let refusal = fleet.leader.move_cluster(&fleet.state, cluster, to).unwrap_err();
        assert!(refusal.kind == kind && refusal.message.contains(text), "{refusal}");
    }
}
