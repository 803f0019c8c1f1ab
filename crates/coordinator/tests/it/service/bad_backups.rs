//! Damaged backups, and those of the Go implementation.

use std::assert_matches;

use bigfleet_coordinator::backup::{Backup, Error};
use serde_json::{Value, json};

use super::group::{Group, RACK, report};

fn go_backup(state: &Value) -> Result<Backup, Error> {
    let state = state.to_string().into_bytes();
    let meta = json!({
        "Version": 1, "ID": "7-42-1750000000000", "Index": 42, "Term": 7, "Peers": "ka4=", "Size": state.len(),
        "Configuration": { "Servers": [{ "Suffrage": 0, "ID": "node-1", "Address": "10.0.0.1:7791" }] },
    });
    Backup::from_parts(meta.to_string().as_bytes(), state)
}

fn go_shard(id: &str) -> Value {
    json!({ "ID": id, "Address": "a.test:7780", "RegisteredAt": "2026-01-01T00:00:00.5Z", "LastHeartbeat": "0001-01-01T00:00:00Z" })
}

#[tokio::test]
async fn damaged_metadata_or_state_is_refused_with_the_remedy() {
    let (meta, frames) = Group::start(1).await.snapshot().await;
    let state = frames.concat();
    let with = |key: &str, value: Value| {
        let mut meta: Value = serde_json::from_slice(&meta).unwrap();
        meta[key] = value;
        meta.to_string().into_bytes()
    };
    let mut flipped = state.clone();
    *flipped.last_mut().unwrap() ^= 1;
    for (meta, state, problem) in [
        (meta.clone(), &flipped[..], "SHA-256"),
        (meta.clone(), &state[1..], "bytes, but meta.json says"),
        (Vec::new(), &state, "meta.json is invalid"),
        (b"{}".to_vec(), &state, "no format_version"),
        (with("index", json!(0)), &state, "index 0"),
        (with("raft_term", json!(u64::MAX)), &state, "impossible"),
        (with("cluster_id", json!("\u{1b}[2J")), &state, "not a cluster id"),
    ] {
        let error = Backup::from_parts(&meta, state.to_vec()).unwrap_err().to_string();
        assert!(error.contains(problem) && error.ends_with("an earlier backup"), "{error}");
        assert!(!error.contains(char::is_control), "{error}");
    }
    let newer = Backup::from_parts(br#"{"format_version": 2}"#, state).unwrap_err().to_string();
    assert!(newer.contains("format version 2") && newer.contains("use the version that wrote it"), "{newer}");
}

#[tokio::test]
async fn a_truncated_archive_or_another_file_is_refused() {
    let group = Group::start(1).await;
    let (backup, path) = (group.backup().await, group.dir.path().join("backup.tar"));
    assert!(Backup::read(&path).unwrap_err().is_missing());
    assert!(Backup::read(group.dir.path()).unwrap_err().is_missing());
    backup.save(&path).unwrap();
    let whole = std::fs::read(&path).unwrap();
    let content = whole.iter().rposition(|byte| *byte != 0).unwrap();
    let cuts = (0..content).step_by(97).chain([content]).map(|end| &whole[..end]);
    for bytes in cuts.chain([&[b'x'; 2048][..]]) {
        std::fs::write(&path, bytes).unwrap();
        assert_matches!(Backup::read(&path), Err(Error::Corrupt(_)), "{} bytes", bytes.len());
    }
    let unwritable = backup.save(&path.join("below-a-file")).unwrap_err().to_string();
    assert!(unwritable.starts_with("cannot write"), "{unwritable}");
}

#[tokio::test]
async fn a_backup_of_the_go_implementation_is_restored() {
    let backup = go_backup(&json!({
        "shards": [go_shard("a")],
        "cluster_to_shard": { "east": "a" },
        "domain_to_shard": [{ "domain": { "Key": RACK, "Value": "r1" }, "shard": "a" }],
        "quotas": null,
    }));
    let group = Group::restored(1, &backup.unwrap()).await;
    assert_eq!(group.shards().await[0].registered_at_unix_ns, 1_767_225_600_500_000_000);
    assert_eq!(group.assignments().await, ["r1>a"]);
    assert_eq!(group.bindings().await[0].cluster_id, "east");
    assert!(group.report(report("a", 1)).await.coordinator_term > 7);
}

#[test]
fn a_go_record_that_does_not_apply_fails_the_import() {
    let empty = go_backup(&json!({ "shards": null, "cluster_to_shard": {}, "domain_to_shard": null }));
    assert_eq!(empty.unwrap().counts().shards, 0);
    for (state, problem) in [
        (
            json!({ "shards": [go_shard("a")], "cluster_to_shard": { "east": "gone" } }),
            "shard gone is not registered",
        ),
        (json!({ "shards": [go_shard("")] }), "must not be empty"),
        (json!({ "kind": "ConfigMap" }), "missing field `shards`"),
    ] {
        let error = go_backup(&state).unwrap_err().to_string();
        assert!(error.contains(problem), "{error}");
    }
}
