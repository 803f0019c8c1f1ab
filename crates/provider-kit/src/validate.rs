//! Request validation. It runs after authorisation and before fencing.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use crate::blob::Blob;
use crate::malformed::not_negative;
use crate::table::{Binding, Call, Command, Token};

pub use crate::malformed::Malformed;

/// Largest bootstrap blob, in bytes.
pub const MAX_BLOB_BYTES: usize = 4 * 1024 * 1024;
/// Largest `shard_metadata`, keys and values together, in bytes.
pub const MAX_METADATA_BYTES: usize = 4 * 1024 * 1024;
/// Longest shard or cluster id, in bytes.
const MAX_NAME_BYTES: usize = 253;

/// Checks the id of a `Get`.
///
/// # Errors
/// The id is not a valid machine id.
pub fn machine_id(field: &'static str, text: &str) -> Result<MachineId, Malformed> {
    MachineId::parse(text).map_err(|source| Malformed::Id { field, source })
}

/// Checks a `Create`.
///
/// # Errors
/// The first malformed field.
pub fn create(request: pb::CreateRequest) -> Result<Call, Malformed> {
    let pb::CreateRequest { machine_id, shard_id, shard_epoch, sequence_number } = request;
    call(&machine_id, shard_id, shard_epoch, sequence_number, Command::Create)
}

/// Checks a `Configure` and takes the blob out of it.
///
/// # Errors
/// The first malformed field.
pub fn configure(request: pb::ConfigureRequest) -> Result<(Call, Blob), Malformed> {
    let blob = Blob::new(request.bootstrap_blob);
    let binding = Binding { cluster: request.cluster_id, metadata: request.shard_metadata };
    let (cluster, metadata) = (binding.cluster.len(), metadata_bytes(&binding.metadata));
    let call = call(
        &request.machine_id,
        request.shard_id,
        request.shard_epoch,
        request.sequence_number,
        Command::Configure(binding),
    )?;
    between("cluster_id", cluster, 1, MAX_NAME_BYTES, "1 to 253")?;
    between("bootstrap_blob", blob.len(), 0, MAX_BLOB_BYTES, "at most 4 MiB")?;
    between("shard_metadata", metadata, 0, MAX_METADATA_BYTES, "at most 4 MiB")?;
    Ok((call, blob))
}

/// Checks a `Drain`.
///
/// # Errors
/// The first malformed field.
pub fn drain(request: pb::DrainRequest) -> Result<Call, Malformed> {
    let grace_seconds = request.grace_period_seconds;
    not_negative("grace_period_seconds", grace_seconds)?;
    call(
        &request.machine_id,
        request.shard_id,
        request.shard_epoch,
        request.sequence_number,
        Command::Drain { grace_seconds },
    )
}

/// Checks a `Delete`.
///
/// # Errors
/// The first malformed field.
pub fn delete(request: pb::DeleteRequest) -> Result<Call, Malformed> {
    let pb::DeleteRequest { machine_id, shard_id, shard_epoch, sequence_number, .. } = request;
    call(&machine_id, shard_id, shard_epoch, sequence_number, Command::Delete)
}

/// Checks a `List`: the states asked for (empty: all) and the limit (0: none).
///
/// # Errors
/// The first malformed field.
pub fn filter(filter: &pb::ListFilter) -> Result<(BTreeSet<MachineState>, usize), Malformed> {
    let limit = usize::try_from(filter.max_results)
        .map_err(|_| Malformed::Negative { field: "max_results", value: filter.max_results.into() })?;
    let state = |(index, value): (usize, &i32)| {
        MachineState::from_number(*value).ok_or(Malformed::State { index, value: *value })
    };
    Ok((filter.states.iter().enumerate().map(state).collect::<Result<_, _>>()?, limit))
}

fn call(
    machine: &str,
    shard_id: String,
    epoch: i64,
    sequence: i64,
    command: Command,
) -> Result<Call, Malformed> {
    let machine = machine_id("machine_id", machine)?;
    between("shard_id", shard_id.len(), 0, MAX_NAME_BYTES, "at most 253")?;
    Ok(Call { machine, token: Token { shard_id, epoch, sequence }, command })
}

fn metadata_bytes(metadata: &BTreeMap<String, String>) -> usize {
    metadata.iter().map(|(key, value)| key.len() + value.len()).sum()
}

fn between(
    field: &'static str,
    len: usize,
    min: usize,
    max: usize,
    range: &'static str,
) -> Result<(), Malformed> {
    if (min..=max).contains(&len) { Ok(()) } else { Err(Malformed::Length { field, len, range }) }
}
