//! Rebuilds a stopped replica's data directory from a snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::error::StartError;
use crate::machine::StateMachine;
use crate::settings;
use crate::status::{ClusterId, Snapshot};
use crate::store::database::{self, Contents};
use crate::store::files::{self, DATABASE, SNAPSHOT, io_error};
use crate::store::{random_id, snapshot_file};
use crate::wire::{LogId, Membership, RaftSnapshot, SnapshotMeta, StoredMembership, Vote, pb};

/// Writes `snapshot` into `data_dir`, with the replica `id` as the only voter. The log continues after
/// `snapshot.index`. The group gets a newer generation, so replicas that kept their old data stop when they meet it.
/// Blocks, and dials nothing.
///
/// Returns the directory `pre-restore-<time>` to which earlier files were moved, if there were any.
///
/// # Errors
/// When the replica is running, an argument or the snapshot is invalid, or the directory cannot be written.
pub fn restore<M: StateMachine>(
    data_dir: &Path,
    id: &str,
    raft_advertise: &str,
    snapshot: &Snapshot,
) -> Result<Option<PathBuf>, StartError> {
    let invalid = |problem| StartError::Config(format!("the snapshot cannot be restored: {problem}"));
    // The upper bound leaves room for the log to continue.
    if snapshot.index == 0 || snapshot.index.max(snapshot.term) > u64::MAX / 2 {
        return Err(invalid(format!("index {} or term {} is out of range", snapshot.index, snapshot.term)));
    }
    M::restore(&snapshot.state).map_err(|error| invalid(error.to_string()))?;
    settings::check_name(id).map_err(StartError::Config)?;
    let raft_addr = settings::dialable(raft_advertise).map_err(StartError::Config)?.to_string();
    // The replica corrects its own record when it starts.
    write(data_dir, pb::Node { name: id.to_owned(), raft_addr, grpc_addr: String::new() }, snapshot)
}

fn write(dir: &Path, node: pb::Node, snapshot: &Snapshot) -> Result<Option<PathBuf>, StartError> {
    let _lock = files::lock(dir)?;
    let now =
        SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| u64::try_from(since.as_millis()).unwrap_or(0));
    // The clock orders two restores of one backup.
    let generation = now.max(snapshot.cluster_id.generation.saturating_add(1));
    let (node_id, last) = (random_id()?, Some(LogId::new_term_index(snapshot.term, snapshot.index)));
    let contents = Contents {
        cluster: Some(ClusterId { generation, ..snapshot.cluster_id }),
        vote: Some(Vote::new(snapshot.term, node_id)),
        purged: last,
        ..Contents::new(node_id, &node.name)
    };
    let membership = Membership::new(vec![BTreeSet::from([node_id])], BTreeMap::from([(node_id, node)]))
        .map_err(|error| StartError::Config(error.to_string()))?;
    let meta = SnapshotMeta { last_log_id: last, last_membership: StoredMembership::new(last, membership) };

    // Both files are complete before the old ones move, so that a full disk leaves the directory as it was.
    let staging = dir.join("restore.tmp");
    files::create_dir(&staging)?;
    database::create(&staging.join(DATABASE), &contents)?;
    snapshot_file::write(
        &staging.join(SNAPSHOT),
        node_id,
        &RaftSnapshot { meta, snapshot: snapshot.state.clone() },
    )
    .map_err(io_error(&staging))?;

    let aside = dir.join(format!("pre-restore-{now}"));
    for name in [DATABASE, SNAPSHOT] {
        if dir.join(name).exists() {
            files::create_dir(&aside)?;
            files::rename(&dir.join(name), &aside.join(name)).map_err(io_error(&aside))?;
        }
    }
    // The database comes last, because start-up refuses a snapshot without one.
    for name in [SNAPSHOT, DATABASE] {
        files::rename(&staging.join(name), &dir.join(name)).map_err(io_error(dir))?;
    }
    std::fs::remove_dir(&staging).map_err(io_error(&staging))?;
    Ok(aside.exists().then_some(aside))
}
