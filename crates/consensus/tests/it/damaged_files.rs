//! A data directory that cannot be used stops start-up and stays as it is.

use std::assert_matches;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use bigfleet_consensus::{Config, Replica, StartError};
use tempfile::TempDir;

use crate::journal::{Journal, PATIENCE, alone, numbers, padded, start_leader, until, write_all};

/// The padding of the last command, by which a test finds it in the file.
const PADDING: [u8; 56] = [0xa5; 56];

/// A stopped replica with a snapshot, a purged log and the numbers 1 to 13.
async fn used_dir() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let replica = start_leader(alone(dir.path())).await;
    write_all(&replica, 1..=12).await;
    until("the log is purged", || replica.status().purged_index > 0).await;
    replica.propose(padded(13, 8 + PADDING.len()), PATIENCE).await.unwrap();
    replica.shutdown().await;
    dir
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

async fn refusal(config: Config) -> StartError {
    let (dir, before) = (config.data_dir.clone(), files(&config.data_dir));
    let error = Replica::<Journal>::start(config).await.unwrap_err();
    assert!(files(&dir) == before, "files changed, with: {error}");
    error
}

fn flip_last_command(bytes: &mut [u8]) {
    while let Some(at) = bytes.windows(PADDING.len()).position(|part| part == PADDING) {
        bytes[at + PADDING.len() / 2] ^= 1;
    }
}

#[tokio::test]
async fn a_corrupt_or_missing_file_is_refused_with_a_remedy() {
    let dir = used_dir().await;
    type Damage = fn(&mut Vec<u8>);
    let any_file: [Option<Damage>; 5] = [
        None,
        Some(Vec::clear),
        Some(|bytes| bytes.truncate(bytes.len() / 2)),
        Some(|bytes| bytes.fill(0)),
        Some(|bytes| bytes.iter_mut().skip(20).for_each(|byte| *byte = !*byte)),
    ];
    let one_bit: [(&str, Damage); 2] = [
        ("raft.redb", |bytes| flip_last_command(bytes)),
        ("snapshot", |bytes| *bytes.last_mut().unwrap() ^= 1),
    ];
    for (name, flip) in one_bit {
        let path = dir.path().join(name);
        let intact = fs::read(&path).unwrap();
        for damage in any_file.into_iter().chain([Some(flip)]) {
            fs::remove_file(&path).unwrap();
            if let Some(damage) = damage {
                let mut bytes = intact.clone();
                damage(&mut bytes);
                fs::write(&path, bytes).unwrap();
            }
            let error = refusal(alone(dir.path())).await;
            assert_matches!(&error, StartError::Corrupt { path: named, .. } if *named == path, "{error}");
            assert!(error.to_string().contains("snapshot restore"));
            fs::write(&path, &intact).unwrap();
        }
    }
    assert_eq!(numbers(&start_leader(alone(dir.path())).await).len(), 13);
}

#[tokio::test]
async fn a_newer_or_foreign_snapshot_and_another_id_are_refused() {
    let (dir, other) = (used_dir().await, used_dir().await);
    let mut renamed = alone(dir.path());
    renamed.id = "node-2".into();
    let error = refusal(renamed).await;
    assert!(matches!(error, StartError::OtherId { .. }) && error.to_string().contains("--id \"node-1\""));

    let path = dir.path().join("snapshot");
    let mut newer = fs::read(&path).unwrap();
    newer[8] += 1;
    fs::write(&path, newer).unwrap();
    assert_matches!(refusal(alone(dir.path())).await, StartError::NewerFormat { found: 2, .. });

    fs::copy(other.path().join("snapshot"), &path).unwrap();
    assert!(refusal(alone(dir.path())).await.to_string().contains("another data directory"));
}

#[tokio::test]
async fn a_directory_in_use_is_refused_and_its_replica_keeps_working() {
    let dir = tempfile::tempdir().unwrap();
    let first = start_leader(alone(dir.path())).await;

    let error = Replica::<Journal>::start(alone(dir.path())).await.unwrap_err();

    assert_matches!(error, StartError::Locked { .. }, "{error}");
    write_all(&first, [1]).await;
}
