//! Bootstrap, wiped disks, changed addresses and catching up.

use bigfleet_consensus::Leadership;

use crate::group::Group;
use crate::journal::until;

#[tokio::test]
async fn three_replicas_form_one_group_in_any_start_order() {
    let form = async |order: [usize; 3]| {
        let mut group = Group::new(3).await;
        group.start_all(order).await;
        group.write(1).await;
        group.converged(&[1]).await;
        let cluster = group.replica(0).status().cluster_id.unwrap();
        assert!(group.running().all(|(_, replica)| replica.status().cluster_id == Some(cluster)));
    };
    futures::future::join_all([[0, 1, 2], [2, 1, 0], [1, 0, 2]].map(form)).await;
}

#[tokio::test]
async fn a_wiped_voter_rejoins_under_a_new_identity() {
    let mut group = Group::of_three().await;
    let cluster = group.replica(0).status().cluster_id;
    for wiped in [2, 0] {
        let node_id = |group: &Group| group.replica(1).status().members[wiped].node_id;
        let old = node_id(&group);
        group.wipe(wiped).await;
        group.start_all([wiped]).await;

        until("the old identity is gone", || {
            group.replica(1).status().members.iter().all(|m| m.node_id != old)
        })
        .await;
        group.converged(&[1]).await;
        assert_ne!(node_id(&group), old);
        assert_eq!(group.replica(wiped).status().cluster_id, cluster);
    }
}

#[tokio::test]
async fn wiped_replicas_neither_vote_nor_bootstrap_beside_one_that_has_data() {
    let mut group = Group::of_three().await;
    group.kill(2);
    group.wipe(0).await;
    group.wipe(1).await;
    group.start_all([0, 1, 2]).await;

    // The survivor has campaigned several times, so ordinal 0 has had as many chances to bootstrap.
    until("votes are refused", || [0, 1].iter().all(|n| group.replica(*n).status().rejected_calls >= 3))
        .await;

    assert!(group.replica(2).check_leader().is_err());
    for wiped in [0, 1] {
        let status = group.replica(wiped).status();
        assert_eq!((status.cluster_id, status.term, status.leadership), (None, 0, Leadership::Unknown));
    }
}

#[tokio::test]
async fn a_wiped_ordinal_0_waits_for_peers_that_are_down() {
    let mut group = Group::of_three().await;
    group.stop(1).await;
    group.stop(2).await;
    group.wipe(0).await;
    group.start_all([0, 1]).await;
    until("votes are refused", || group.replica(0).status().rejected_calls >= 2).await;
    assert_eq!(group.replica(0).status().cluster_id, None);
    let cluster = group.replica(1).status().cluster_id;

    group.start_all([2]).await;

    group.converged(&[1]).await;
    assert_eq!(group.replica(0).status().cluster_id, cluster);
}

#[tokio::test]
async fn the_group_survives_a_change_of_one_address_and_of_all() {
    let mut group = Group::of_three().await;
    group.readdress(1).await;
    group.start_all([1]).await;
    group.write(2).await;
    group.converged(&[1, 2]).await;

    for ordinal in 0..3 {
        group.readdress(ordinal).await;
    }
    group.start_all(0..3).await;
    group.write(3).await;
    group.converged(&[1, 2, 3]).await;
}

#[tokio::test]
async fn a_replica_behind_the_purged_log_catches_up_from_a_snapshot() {
    let mut group = Group::of_three().await;
    let behind = group.replica(2).status().last_log_index;
    group.stop(2).await;
    for number in 2..=40 {
        group.write(number).await;
    }
    until("the log is purged", || group.running().all(|(_, r)| r.status().purged_index > behind + 8)).await;
    let expected: Vec<u64> = (1..=40).collect();

    group.start_all([2]).await;
    group.converged(&expected).await;
    assert!(group.dir(2).join("snapshot").exists());

    // The installed snapshot is also what the replica starts from.
    group.stop(2).await;
    group.start_all([2]).await;
    group.converged(&expected).await;
}
