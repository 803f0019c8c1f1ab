//! The redb file: its tables, how it is verified and read, and how changes are committed.

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use openraft::LogIdOptionExt as _;
use prost::Message;
use redb::backends::InMemoryBackend;
use redb::{Database, ReadableDatabase as _, ReadableTable as _, StorageBackend as _, TableDefinition};

use super::files::{self, FORMAT, corrupt, io_error};
use crate::error::StartError;
use crate::status::ClusterId;
use crate::wire::{Entry, LogId, Vote, checked_entry, pb};

const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("log");
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");

// The keys of `META`.
const IDENTITY: &str = "identity";
const CLUSTER: &str = "cluster";
const VOTE: &str = "vote";
const COMMITTED: &str = "committed";
const PURGED: &str = "purged";

/// Entries are read from memory, so redb caches only the pages that a commit changes.
const CACHE_BYTES: usize = 4 * 1024 * 1024;

/// Everything that the file holds.
#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) node_id: u64,
    pub(crate) name: String,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) vote: Option<Vote>,
    pub(crate) committed: Option<LogId>,
    pub(crate) purged: Option<LogId>,
    pub(crate) entries: BTreeMap<u64, Entry>,
}

impl Contents {
    pub(crate) fn new(node_id: u64, name: &str) -> Self {
        Self { node_id, name: name.to_owned(), ..Self::default() }
    }

    pub(crate) fn last(&self) -> Option<LogId> {
        self.entries.last_key_value().map(|(_, entry)| entry.log_id).or(self.purged)
    }
}

/// One change to the file.
pub(super) enum Change {
    Identity(pb::Identity),
    Cluster(ClusterId),
    Vote(Vote),
    Committed(LogId),
    Append(Vec<Entry>),
    /// Deletes the entries from this index on.
    Truncate(u64),
    /// Deletes the entries up to and including this one.
    Purge(LogId),
}

/// Applies `changes` in one durable transaction.
pub(super) fn commit(database: &Database, changes: &[Change]) -> Result<(), redb::Error> {
    let mut transaction = database.begin_write()?;
    // With one phase, redb takes a damaged last commit for an unfinished one and silently returns to the commit before
    // it, which would forget a vote or an acknowledged entry.
    transaction.set_two_phase_commit(true);
    {
        let (mut log, mut meta) = (transaction.open_table(LOG)?, transaction.open_table(META)?);
        let mut set = |key: &str, value: Vec<u8>| meta.insert(key, value.as_slice()).map(drop);
        for change in changes {
            match change {
                Change::Identity(identity) => set(IDENTITY, identity.encode_to_vec())?,
                Change::Cluster(id) => set(CLUSTER, pb::ClusterId::from(*id).encode_to_vec())?,
                Change::Vote(vote) => set(VOTE, pb::Vote::from(*vote).encode_to_vec())?,
                Change::Committed(id) => set(COMMITTED, pb::LogId::from(*id).encode_to_vec())?,
                Change::Append(entries) => {
                    for entry in entries {
                        log.insert(entry.log_id.index, pb::Entry::from(entry).encode_to_vec().as_slice())?;
                    }
                }
                Change::Truncate(from) => log.retain_in(*from.., |_, _| false)?,
                Change::Purge(id) => {
                    log.retain_in(..=id.index, |_, _| false)?;
                    set(PURGED, pb::LogId::from(*id).encode_to_vec())?;
                }
            }
        }
    }
    Ok(transaction.commit()?)
}

/// Creates a file with no entries. It gets its name last, so that a crash never leaves half a store.
pub(crate) fn create(path: &Path, contents: &Contents) -> Result<(), StartError> {
    let identity = pb::Identity { format: FORMAT, node_id: contents.node_id, name: contents.name.clone() };
    let mut changes = vec![Change::Identity(identity)];
    changes.extend(contents.cluster.map(Change::Cluster));
    changes.extend(contents.vote.map(Change::Vote));
    changes.extend(contents.purged.map(Change::Purge));
    let temporary = path.with_extension("tmp");
    let write = || -> Result<(), redb::Error> {
        files::create(&temporary)?;
        let database = Database::create(&temporary)?;
        commit(&database, &changes)?;
        database.close()?;
        Ok(files::rename(&temporary, path)?)
    };
    write().map_err(|error| io_error(path)(io::Error::other(error)))
}

/// Opens a file that [`read`] has verified, for writing.
pub(super) fn open(path: &Path) -> Result<Database, StartError> {
    let opened = Database::builder().set_cache_size(CACHE_BYTES).open(path);
    opened.map_err(|error| io_error(path)(io::Error::other(error)))
}

/// Verifies and reads the file. Works on a copy in memory, because redb writes to a file that it opens.
pub(crate) fn read(path: &Path) -> Result<Contents, StartError> {
    let bytes = std::fs::read(path).map_err(io_error(path))?;
    // redb can panic on damage to the parts of a file that have no checksum.
    let loaded = catch_unwind(AssertUnwindSafe(|| load(path, bytes)));
    loaded.unwrap_or_else(|_| Err("it is not a valid database file".into())).map_err(|error| {
        match error.downcast() {
            Ok(error) => *error,
            Err(error) => corrupt(path, error),
        }
    })
}

fn load(path: &Path, bytes: Vec<u8>) -> Result<Contents, Box<dyn Error>> {
    if bytes.is_empty() {
        return Err("it is empty".into());
    }
    let copy = InMemoryBackend::new();
    copy.set_len(bytes.len() as u64)?;
    copy.write(0, &bytes)?;
    drop(bytes);
    let database = Database::builder()
        .set_cache_size(CACHE_BYTES)
        .set_check_integrity_on_open(true)
        .create_with_backend(copy)?;
    let transaction = database.begin_read()?;
    let meta = transaction.open_table(META)?;
    let identity: pb::Identity = get(&meta, IDENTITY)?.ok_or("it contains no replica id")?;
    files::check_format(path, identity.format)?;
    let mut contents = Contents {
        cluster: get::<pb::ClusterId>(&meta, CLUSTER)?.map(Into::into),
        vote: get::<pb::Vote>(&meta, VOTE)?.map(Into::into),
        purged: get::<pb::LogId>(&meta, PURGED)?.map(Into::into),
        ..Contents::new(identity.node_id, &identity.name)
    };
    for row in transaction.open_table(LOG)?.iter()? {
        let entry = checked_entry(pb::Entry::decode(row?.1.value())?)?;
        let expected = contents.last().next_index();
        if entry.log_id.index != expected {
            return Err(format!("log entry {expected} is missing").into());
        }
        contents.entries.insert(expected, entry);
    }
    contents.committed = get::<pb::LogId>(&meta, COMMITTED)?.map(LogId::from).min(contents.last());
    Ok(contents)
}

fn get<T: Message + Default>(
    meta: &redb::ReadOnlyTable<&str, &[u8]>,
    key: &str,
) -> Result<Option<T>, Box<dyn Error>> {
    Ok(meta.get(key)?.map(|value| T::decode(value.value())).transpose()?)
}
