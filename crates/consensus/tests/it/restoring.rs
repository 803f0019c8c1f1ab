//! Offline restore.

use std::assert_matches;

use bigfleet_consensus::{Fatal, Snapshot, StartError, restore};

use crate::group::{Group, name};
use crate::journal::{Journal, PATIENCE, alone, numbers, start_leader, write_all};

#[tokio::test]
async fn a_restored_replica_leads_stale_ones_stop_and_empty_ones_join() {
    let mut group = Group::of_three().await;
    let backup = group.ask(async |leader| leader.snapshot().await).await.unwrap();
    group.write(2).await;
    group.converged(&[1, 2]).await;
    for ordinal in 0..3 {
        group.stop(ordinal).await;
    }

    let aside = restore::<Journal>(&group.dir(1), &name(1), group.raft_addr(1), &backup).unwrap();
    assert!(aside.unwrap().join("raft.redb").exists());
    group.start_all([1]).await;
    assert!(group.write(3).await.index > backup.index);

    // Together these two are a quorum of the old group.
    group.start_all([0, 2]).await;
    for stale in [0, 2] {
        let fatal = tokio::time::timeout(PATIENCE, group.replica(stale).failed()).await.unwrap();
        assert_matches!(fatal, Fatal::Superseded { .. }, "{fatal}");
        assert!(fatal.to_string().contains("move the data directory aside"));
        assert!(group.replica(stale).check_leader().is_err());
        group.wipe(stale).await;
    }
    group.start_all([0, 2]).await;
    group.converged(&[1, 3]).await;
    assert_ne!(group.replica(0).status().cluster_id, Some(backup.cluster_id));
}

#[tokio::test]
async fn restore_refuses_a_running_replica_and_a_bad_snapshot_and_can_raise_the_index() {
    let dir = tempfile::tempdir().unwrap();
    let replica = start_leader(alone(dir.path())).await;
    write_all(&replica, [1, 2]).await;
    let backup = replica.snapshot().await.unwrap();
    assert_eq!(backup.cluster_id.to_string().parse(), Ok(backup.cluster_id));
    let restore = |snapshot: &Snapshot| restore::<Journal>(dir.path(), "node-1", "127.0.0.1:7791", snapshot);

    assert_matches!(restore(&backup), Err(StartError::Locked { .. }));
    replica.shutdown().await;
    for bad in [
        Snapshot { index: 0, ..backup.clone() },
        Snapshot { index: u64::MAX, ..backup.clone() },
        Snapshot { state: backup.state.slice(1..), ..backup.clone() },
    ] {
        assert_matches!(restore(&bad), Err(StartError::Config(_)));
    }

    restore(&Snapshot { index: 1 << 40, ..backup }).unwrap();
    let replica = start_leader(alone(dir.path())).await;
    write_all(&replica, [3]).await;
    assert_eq!(numbers(&replica), [1, 2, 3]);
    assert!(replica.status().applied_index > 1 << 40);
}
