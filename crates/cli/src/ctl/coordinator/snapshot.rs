//! `snapshot save`, and the offline `snapshot verify` and `snapshot restore`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bigfleet_coordinator::backup::{self, Backup};
use bigfleet_coordinator_client::coordinator as service;
use bigfleet_proto::v1alpha1::snapshot_save_chunk::Payload;
use bigfleet_proto::v1alpha1::{ListQuotasRequest, SnapshotSaveChunk, SnapshotSaveRequest};
use clap::ArgMatches;
use serde_json::{Value, json};
use tonic::Streaming;

use super::client::{CONFLICT, Coordinator, NOT_FOUND, OTHER, Purpose, UNAVAILABLE, fail};
use crate::ctl::output::{document, field};
use crate::ctl::{Context, call_error, text, time};
use crate::outcome::{Failure, Outcome};

/// How long the leader may take to build the snapshot, or to send its next frame.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);
/// Far above the largest state that a coordinator can hold.
const STATE_BYTES: usize = 1 << 30;

fn path<'a>(matches: &'a ArgMatches, name: &str) -> &'a Path {
    matches.get_one::<PathBuf>(name).map_or(Path::new(""), PathBuf::as_path)
}

fn failure(error: backup::Error) -> Failure {
    let status = match (error.is_missing(), error.is_conflict()) {
        (true, _) => NOT_FOUND,
        (_, true) => CONFLICT,
        _ => OTHER,
    };
    fail(status, &error.to_string())
}

fn position(backup: &Backup) -> String {
    format!("snapshot index={} term={}", backup.meta().index, backup.meta().raft_term)
}

fn summary(backup: &Backup, path: &Path) -> Value {
    let counts = backup.counts();
    json!({
        "path": path.to_string_lossy(), "meta": backup.meta(),
        "shards": counts.shards, "clusters": counts.clusters, "domains": counts.domains,
    })
}

pub(super) async fn save(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let target = path(matches, "path");
    let backup = match matches.get_one::<PathBuf>("data-dir") {
        Some(data_dir) => Backup::from_data_dir(data_dir).map_err(failure)?,
        None => download(coordinator).await?,
    };
    backup.save(target).map_err(failure)?;
    coordinator
        .done(format!("saved {} to {}", position(&backup), target.display()), &summary(&backup, target))
}

async fn download(coordinator: &Coordinator<'_>) -> Result<Backup, Failure> {
    let purpose = Purpose::read("save a snapshot");
    // `--timeout` limits the search for the leader, but not the snapshot.
    coordinator
        .call(purpose, async |channel| service(channel).list_quotas(ListQuotasRequest {}).await)
        .await?;
    let open = |channel| async move { service(channel).snapshot_save(SnapshotSaveRequest {}).await };
    let frames =
        coordinator.client.call(STALL_TIMEOUT, open).await.map_err(|error| purpose.failure(&error))?;
    let (meta, state) = receive(frames).await.map_err(|problem| {
        let address = &coordinator.context.coordinator;
        fail(
            UNAVAILABLE,
            &format!("cannot save a snapshot of {address}: {problem}; nothing was written, try again"),
        )
    })?;
    Backup::from_parts(&meta, state).map_err(failure)
}

/// Receives a snapshot, and returns its metadata and its state.
async fn receive(mut frames: Streaming<SnapshotSaveChunk>) -> Result<(Vec<u8>, Vec<u8>), String> {
    let (mut meta, mut state) = (None, Vec::new());
    loop {
        let frame = tokio::time::timeout(STALL_TIMEOUT, frames.message())
            .await
            .map_err(|_| "the leader sent no data for 2 minutes")?;
        let Some(frame) = frame.map_err(|status| call_error::plain(status).to_string())? else {
            return Ok((meta.ok_or("the leader sent an empty response")?, state));
        };
        match (frame.payload, &meta) {
            (Some(Payload::MetaJson(json)), None) => meta = Some(json.to_vec()),
            (Some(Payload::Data(data)), Some(_)) if state.len() < STATE_BYTES => {
                state.extend_from_slice(&data)
            }
            _ => return Err("the leader's response is malformed or larger than 1 GiB".to_owned()),
        }
    }
}

pub(super) fn verify(context: &Context, matches: &ArgMatches) -> Outcome {
    let source = path(matches, "path");
    let backup = Backup::read(source).map_err(failure)?;
    document(context.format, &summary(&backup, source), || {
        let counts = backup.counts();
        let lines = [
            Some(format!("verified {} in {}", position(&backup), source.display())),
            field("Created", time::timestamp(backup.meta().created_unix_ns).unwrap_or_default()),
            field("Shards", counts.shards.to_string()),
            field("Clusters", counts.clusters.to_string()),
            field("Domains", counts.domains.to_string()),
        ];
        lines.into_iter().flatten().collect()
    })
}

pub(super) fn restore(context: &Context, matches: &ArgMatches) -> Outcome {
    let (source, data_dir, id) = (path(matches, "path"), path(matches, "data-dir"), text(matches, "node-id"));
    let backup = Backup::read(source).map_err(failure)?;
    let moved = backup.restore(data_dir, &id, &text(matches, "raft-advertise"), matches.get_flag("force"));
    let moved = moved.map_err(failure)?.map(|path| path.display().to_string());
    let result = json!({
        "snapshot": summary(&backup, source), "data_dir": data_dir.to_string_lossy(), "node_id": id,
        "old_files": moved,
    });
    document(context.format, &result, || {
        let mut lines =
            vec![format!("restored {} into {} as single-voter {id}", position(&backup), data_dir.display())];
        lines.extend(moved.map(|path| format!("the directory's old files are in {path}")));
        lines.extend([
            format!("1. Start {id}, then the other replicas with empty data directories."),
            "2. When the shards have reported, see `bigfleet ctl list-assignment-drift`.".to_owned(),
            "3. Run `bigfleet ctl accept-assignments`. Until then the shards keep their domains and quotas."
                .to_owned(),
        ]);
        lines
    })
}
