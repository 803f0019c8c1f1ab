//! One replica alone: restarts, limits and settings.

use std::assert_matches;
use std::time::Duration;

use bigfleet_consensus::{Config, Error, Fatal, MAX_COMMAND_BYTES, Replica, StartError};
use bytes::Bytes;

use crate::journal::{Journal, PATIENCE, alone, command, numbers, padded, start_leader, until, write_all};

#[tokio::test]
async fn one_replica_snapshots_purges_and_restarts_on_another_port() {
    let dir = tempfile::tempdir().unwrap();
    let replica = start_leader(alone(dir.path())).await;
    write_all(&replica, 1..=20).await;
    until("the log is purged", || replica.status().purged_index > 0).await;
    let before = replica.status();
    assert!(
        before.snapshots.count > 0 && before.fsyncs.count >= 20 && before.leader_changes == 1,
        "{before:?}"
    );
    replica.shutdown().await;
    assert_matches!(replica.propose(command(21), PATIENCE).await, Err(Error::Unavailable(_)));

    let replica = start_leader(alone(dir.path())).await;

    assert_eq!(numbers(&replica), (1..=20).collect::<Vec<_>>());
    assert_eq!(replica.status().cluster_id, before.cluster_id);
    assert!(replica.status().term > before.term);
    until("the address is corrected", || replica.status().members[0].raft_addr == replica.raft_addr()).await;
}

#[tokio::test]
async fn large_commands_are_purged_early_and_larger_ones_refused() {
    let dir = tempfile::tempdir().unwrap();
    let mut config = alone(dir.path());
    config.snapshot_every = 4096;
    let replica = start_leader(config).await;
    let before = replica.status().last_log_index;

    let refusal = replica.propose(padded(1, MAX_COMMAND_BYTES + 1), PATIENCE).await;
    assert_matches!(refusal, Err(Error::Invalid(_)));
    assert_eq!(replica.status().last_log_index, before);

    for number in 0..33 {
        replica.propose(padded(number, MAX_COMMAND_BYTES), PATIENCE).await.unwrap();
    }
    until("the log is purged", || replica.status().purged_index > 0).await;
}

#[tokio::test]
async fn an_unknown_command_stops_the_replica_and_is_never_skipped() {
    let dir = tempfile::tempdir().unwrap();
    let replica = start_leader(alone(dir.path())).await;

    assert!(replica.propose(Bytes::from_static(b"new"), PATIENCE).await.is_err());

    let fatal = replica.failed().await;
    assert_matches!(&fatal, Fatal::Unsupported { problem, .. } if problem == "unknown command", "{fatal}");
    replica.shutdown().await;
    let again = match Replica::<Journal>::start(alone(dir.path())).await {
        Ok(replica) => replica.failed().await.to_string(),
        Err(error) => error.to_string(),
    };
    assert_eq!(again, fatal.to_string());
}

#[tokio::test]
async fn invalid_settings_name_their_flag_and_create_nothing() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("data");
    type Spoil = fn(&mut Config);
    let cases: [(&str, Spoil); 8] = [
        ("--id", |config| config.id = "a b".into()),
        ("--join-addr", |config| config.join = vec!["no-port".into()]),
        ("ordinal", |config| (config.id, config.join) = ("node".into(), vec!["127.0.0.1:1".into()])),
        ("--bootstrap-expect", |config| config.bootstrap_expect = Some(3)),
        ("--election-timeout", |config| config.election_timeout = Duration::ZERO),
        ("--raft-bind", |config| config.raft_bind = "7791".into()),
        ("--raft-advertise", |config| config.raft_advertise = Some("0.0.0.0:7791".into())),
        ("--grpc-advertise", |config| config.grpc_advertise = String::new()),
    ];
    for (expected, spoil) in cases {
        let mut config = alone(&dir);
        spoil(&mut config);
        let error: StartError = Replica::<Journal>::start(config).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
        assert!(!dir.exists());
    }
}
