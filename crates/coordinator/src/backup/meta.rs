//! The content of `meta.json`. Its keys are a stored format.

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::error::Error;

pub(super) const FORMAT_VERSION: u32 = 1;

/// Describes the `state` file of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    /// The version of the backup format; 0 for a backup of the Go implementation.
    pub format_version: u32,
    /// The Raft group that the backup is from.
    pub cluster_id: String,
    /// The last log index that the state includes; above 0.
    pub index: u64,
    /// The term of that entry.
    pub raft_term: u64,
    /// The leader epoch in the state.
    pub leader_epoch: i64,
    /// When the backup was made; 0 when unknown.
    pub created_unix_ns: i64,
    /// The bytes of `state`.
    pub size: u64,
    /// The SHA-256 of `state`, in hexadecimal.
    pub sha256: String,
    /// The feature level in the state.
    pub feature_level: u32,
    /// For people only: a restore ignores them.
    pub(super) members: Vec<Member>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) raft_addr: String,
    pub(super) grpc_addr: String,
}

impl Meta {
    /// `None` when the file has no format version, as that of the Go implementation.
    pub(super) fn parse(json: &[u8]) -> Result<Option<Self>, Error> {
        // The version is read first, because a newer format may change every other key.
        #[derive(Deserialize)]
        struct Versioned {
            format_version: Option<u32>,
        }
        let invalid = |error| Error::corrupt(format!("meta.json is invalid ({error})"));
        match serde_json::from_slice::<Versioned>(json).map_err(invalid)?.format_version {
            None => Ok(None),
            Some(0) => Err(Error::corrupt("meta.json has format_version 0")),
            Some(FORMAT_VERSION) => serde_json::from_slice(json).map_err(invalid),
            Some(found) => Err(Error::NewerFormat { found, supported: FORMAT_VERSION }),
        }
    }

    /// Checks that `state` is the file described, and that a log can continue from it.
    pub(super) fn check(&self, state: &[u8]) -> Result<(), Error> {
        const HIGHEST: u64 = 1 << 62;
        if !(1..=HIGHEST).contains(&self.index) || self.raft_term > HIGHEST {
            let (index, term) = (self.index, self.raft_term);
            return Err(Error::corrupt(format!("meta.json has the impossible index {index} or term {term}")));
        }
        if self.size != state.len() as u64 {
            return Err(Error::corrupt(format!(
                "state has {} bytes, but meta.json says {}",
                state.len(),
                self.size
            )));
        }
        if self.sha256 != sha256(state) {
            return Err(Error::corrupt("the SHA-256 of state differs from the one in meta.json"));
        }
        Ok(())
    }
}

pub(super) fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}
