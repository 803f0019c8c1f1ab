//! The snapshot file: a magic string, the format version, a CRC-32 of the body, and the body.
//!
//! Both numbers have 32 bits, little-endian. The body is a `StoredSnapshot`.

use std::io::{self, Write as _};
use std::path::Path;

use bytes::{Buf as _, Bytes};
use prost::Message as _;

use super::files::{self, FORMAT, corrupt, io_error};
use crate::error::StartError;
use crate::wire::{RaftSnapshot, pb, required_meta};

const MAGIC: &[u8; 8] = b"BFSNAPSH";
const HEADER_BYTES: usize = MAGIC.len() + 2 * size_of::<u32>();

/// Replaces the file atomically and durably.
pub(crate) fn write(path: &Path, node_id: u64, snapshot: &RaftSnapshot) -> io::Result<()> {
    let meta = Some((&snapshot.meta).into());
    let body = pb::StoredSnapshot { node_id, meta, state: snapshot.snapshot.clone() }.encode_to_vec();
    let temporary = path.with_extension("tmp");
    let mut file = files::create(&temporary)?;
    for part in [&MAGIC[..], &FORMAT.to_le_bytes(), &crc32fast::hash(&body).to_le_bytes(), &body] {
        file.write_all(part)?;
    }
    file.sync_all()?;
    files::rename(&temporary, path)
}

/// `None` when there is no file.
pub(crate) fn read(path: &Path, node_id: u64) -> Result<Option<RaftSnapshot>, StartError> {
    let mut bytes = match std::fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        other => Bytes::from(other.map_err(io_error(path))?),
    };
    if bytes.len() < HEADER_BYTES || !bytes.starts_with(MAGIC) {
        return Err(corrupt(path, "it has no snapshot header"));
    }
    bytes.advance(MAGIC.len());
    files::check_format(path, bytes.get_u32_le())?;
    if bytes.get_u32_le() != crc32fast::hash(&bytes) {
        return Err(corrupt(path, "its checksum does not match"));
    }
    let stored = pb::StoredSnapshot::decode(bytes).map_err(|error| corrupt(path, error))?;
    if stored.node_id != node_id {
        return Err(corrupt(path, "it is from another data directory"));
    }
    let meta = required_meta(stored.meta).map_err(|error| corrupt(path, error))?;
    Ok(Some(RaftSnapshot { meta, snapshot: stored.state }))
}
