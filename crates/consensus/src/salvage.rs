//! Reads the state from the data directory of a stopped replica, for a group that has lost its quorum for good.

use std::path::Path;

use openraft::{EntryPayload, LogIdOptionExt as _};

use crate::error::{Fatal, StartError};
use crate::machine::{MachineError, Position, StateMachine};
use crate::node::members;
use crate::status::Snapshot;
use crate::store::files::{self, DATABASE, io_error};
use crate::store::{database, read_snapshot};
use crate::wire::StoredMembership;

/// The state after the last entry of the log in `data_dir`. It includes entries that the replica does not know to be
/// committed, because the leader may have acknowledged them to their proposer. Blocks, and changes neither log nor
/// snapshot.
///
/// # Errors
/// When the replica is running or has never been in a group, or its files are damaged or of a newer format.
pub fn salvage<M: StateMachine>(data_dir: &Path) -> Result<Snapshot, StartError> {
    let no_data = || {
        let dir = data_dir.display();
        StartError::Config(format!(
            "{dir} holds no data of a group; name the --data-dir of a surviving replica"
        ))
    };
    let path = data_dir.join(DATABASE);
    // Checked first, because the lock would create a mistyped directory.
    if !path.try_exists().map_err(io_error(&path))? {
        return Err(no_data());
    }
    let _lock = files::lock(data_dir)?;
    let contents = database::read(&path)?;
    let (mut machine, mut last, mut membership) = match read_snapshot(data_dir, &contents)? {
        None => (M::default(), None, StoredMembership::default()),
        Some(saved) => {
            let last = saved.meta.last_log_id;
            let machine = M::restore(&saved.snapshot).map_err(unsupported(last.index().unwrap_or(0)))?;
            (machine, last, saved.meta.last_membership)
        }
    };
    for (&index, entry) in contents.entries.range(last.next_index()..) {
        match &entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Normal(command) => {
                let position = Position { index, term: entry.log_id.leader_id.term };
                machine.apply(position, &command.0).map_err(unsupported(index))?;
            }
            EntryPayload::Membership(new) => {
                membership = StoredMembership::new(Some(entry.log_id), new.clone())
            }
        }
        last = Some(entry.log_id);
    }
    let (last, cluster_id) = last.filter(|last| last.index > 0).zip(contents.cluster).ok_or_else(no_data)?;
    Ok(Snapshot {
        cluster_id,
        index: last.index,
        term: last.leader_id.term,
        members: members(&membership),
        state: machine.snapshot().into(),
    })
}

fn unsupported(index: u64) -> impl Fn(MachineError) -> Fatal {
    move |error| Fatal::Unsupported { index, problem: error.to_string() }
}
