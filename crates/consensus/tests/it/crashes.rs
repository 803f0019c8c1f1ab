//! A replica in a child process that is killed, or whose disk fills up.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Stdio;

use bigfleet_consensus::Replica;
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use crate::journal::{Journal, PATIENCE, alone, numbers, padded, start_leader};

const DIR: &str = "CONSENSUS_TEST_DIR";
const FIRST: &str = "CONSENSUS_TEST_FIRST";
const SIZE: &str = "CONSENSUS_TEST_SIZE";
const WRITERS: u64 = 4;
/// The child stops by itself after this many writes.
const WRITES: u64 = 10_000;

/// Not a test: the child process. It writes numbers from several tasks and prints each that is acknowledged.
#[tokio::test]
#[ignore = "started by the other tests of this file"]
async fn writer() {
    let Some(dir) = std::env::var_os(DIR) else { return };
    let first: u64 = std::env::var(FIRST).unwrap().parse().unwrap();
    let size: usize = std::env::var(SIZE).unwrap().parse().unwrap();
    let mut config = alone(dir.as_ref());
    if size > 8 {
        config.snapshot_every = WRITES;
    }
    println!("\nstarting");
    let replica = &start_leader(config).await;
    let write = async |offset| {
        for number in (first..first + WRITES).filter(|number| number % WRITERS == offset) {
            if replica.propose(padded(number, size), PATIENCE).await.is_err() {
                return println!("failed {}", replica.failed().await);
            }
            println!("acknowledged {number}");
        }
    };
    futures::future::join_all((0..WRITERS).map(write)).await;
}

/// Starts [`writer`] after the shell commands `setup`.
fn spawn(setup: &str, dir: &Path, first: u64, size: usize) -> (Child, Lines<BufReader<ChildStdout>>) {
    let mut child = Command::new("sh")
        .args(["-c", &format!("{setup} exec \"$0\" --ignored --exact --nocapture crashes::writer")])
        .arg(std::env::current_exe().unwrap())
        .env(DIR, dir)
        .envs([(FIRST, first.to_string()), (SIZE, size.to_string())])
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    (child, lines)
}

fn acknowledged(line: &str) -> Option<u64> {
    line.strip_prefix("acknowledged ")?.parse().ok()
}

async fn assert_kept(dir: &Path, acknowledged: &BTreeSet<u64>) -> Replica<Journal> {
    let replica = start_leader(alone(dir)).await;
    let kept: BTreeSet<u64> = numbers(&replica).into_iter().collect();
    assert_eq!(acknowledged.difference(&kept).collect::<Vec<_>>(), [] as [&u64; 0], "lost writes");
    replica
}

/// The child snapshots and purges every eight entries, so the kills fall into those steps as well as into appends.
/// Those after no write fall into the store's creation, its repair and the vote.
#[tokio::test]
async fn kill_9_loses_no_acknowledged_write() {
    let dir = tempfile::tempdir().unwrap();
    let mut written = BTreeSet::new();
    for round in 0..8 {
        let (mut child, mut lines) = spawn("", dir.path(), round * WRITES, 8);
        let kill_at = written.len() + usize::try_from(round % 4 * round).unwrap();
        let (mut started, mut killed) = (false, false);
        while let Some(line) = lines.next_line().await.unwrap() {
            started |= line == "starting";
            written.extend(acknowledged(&line));
            if started && !killed && written.len() >= kill_at {
                // Only varies the moment of the kill; any moment must pass.
                tokio::time::sleep(std::time::Duration::from_millis(round * 3)).await;
                child.start_kill().unwrap();
                killed = true;
            }
        }
        assert!(killed && child.wait().await.unwrap().code().is_none(), "round {round} ended by itself");
    }
    assert!(assert_kept(dir.path(), &written).await.status().purged_index > 0);
}

/// A limit on the size of files stands in for the full disk: writes beyond it fail in the same way.
#[tokio::test]
async fn a_full_disk_stops_the_replica_and_acknowledges_only_what_is_stored() {
    let dir = tempfile::tempdir().unwrap();
    let (mut child, mut lines) = spawn("trap '' XFSZ; ulimit -f 8192;", dir.path(), 0, 32 * 1024);
    let (mut written, mut failures) = (BTreeSet::new(), Vec::new());
    while let Some(line) = lines.next_line().await.unwrap() {
        written.extend(acknowledged(&line));
        failures.extend(line.strip_prefix("failed ").map(str::to_owned));
    }
    assert!(child.wait().await.unwrap().success());

    assert_eq!(failures.len() as u64, WRITERS);
    assert!(
        failures.iter().all(|text| text.contains("raft.redb") && text.contains("free space")),
        "{failures:?}"
    );
    assert!(!written.is_empty());
    assert_kept(dir.path(), &written).await;
}
