//! Errors of `bigfleet ctl` when a server is down, an address has the wrong port, or a file is wrong.

use std::assert_matches;

use crate::ctl::{assert_has, refusing};
use crate::process::{Program, run, stderr, stdout};

const SHARD_COMMANDS: [&str; 16] = [
    "status",
    "policy",
    "needs",
    "machines",
    "explain --cluster=c",
    "explain --machine=m",
    "explain pod/p",
    "workloads",
    "nodes",
    "cost",
    "cost --days=7",
    "export",
    "actions --follow",
    "sessions",
    "domains",
    "watch --count=1",
];
const COORDINATOR_COMMANDS: [&str; 7] = [
    "coordinator-status",
    "list-shards",
    "raft members",
    "bind-cluster --cluster=c --shard=s",
    "move-cluster --cluster=c --to=s",
    "policy",
    "doctor",
];

/// Runs a command that must fail, and returns all its output.
fn failure(command: &str, flags: &[&str]) -> String {
    let output = run(&[&["ctl"], &Vec::from_iter(command.split(' '))[..], flags].concat());
    let message = stdout(&output) + &stderr(&output);
    assert_matches!(output.status.code(), Some(1..=5), "{command}: {message}");
    let dumps = ["{", "Some(", "Error(", "MetadataMap"];
    let libraries = ["tonic", "hyper", "h2 ", "transport error", "frame", "eof", "pipe", "reset", "stream"];
    for internal in dumps.into_iter().chain(libraries) {
        assert!(!message.contains(internal), "{command} shows {internal:?}: {message}");
    }
    message
}

#[test]
fn a_server_that_is_down_is_named_with_the_cause_and_the_remedy() {
    let (down, _socket) = refusing();
    for command in SHARD_COMMANDS.into_iter().chain(["doctor"]) {
        let message = failure(command, &["--shard", &down, "--provider", &down]);
        // `watch` calls the shard and the provider concurrently, and reports the first failure.
        let server = if command.starts_with("watch") { down.clone() } else { format!("shard {down}") };
        assert_has(&message, &[&server, "Connection refused", "; check that"]);
    }
    for command in COORDINATOR_COMMANDS {
        let message = failure(command, &["--coordinator", &down, "--timeout=1"]);
        assert_has(&message, &[&down, "Connection refused", "a majority of the replicas"]);
    }
}

#[test]
fn a_wrong_port_is_reported_as_such() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=127.0.0.1:0"];
    let mut program = Program::start(&arguments, &folder.path().join("log"));
    let [provider, metrics] = ["provider", "provider-metrics"].map(|name| program.ready(name).to_string());
    for command in SHARD_COMMANDS {
        for wrong in [&provider, &metrics] {
            // `machines` falls back to the provider, and would succeed with a working one.
            let fallback = if command == "machines" { &metrics } else { &provider };
            let message = failure(command, &["--shard", wrong, "--provider", fallback]);
            assert_has(&message, &[&format!("shard {wrong} (--shard)"), "; check "]);
        }
    }
    assert_has(
        &failure("machines", &["--provider", &metrics]),
        &[&format!("provider {metrics}"), "gRPC port"],
    );
    let doctor = failure("doctor", &["--shard", &metrics, "--provider", &metrics]);
    assert_has(&doctor, &[&metrics, "does not speak gRPC", "gRPC port"]);
    for command in COORDINATOR_COMMANDS {
        let message = failure(command, &["--coordinator", &metrics, "--timeout=1"]);
        assert_has(&message, &[&metrics, "does not speak gRPC"]);
    }
    let message = failure("list-shards", &["--coordinator", &provider, "--timeout=2"]);
    assert_has(&message, &[&provider, "must be a coordinator's --listen address"]);
}

#[test]
fn a_wrong_file_is_named() {
    let (down, _socket) = refusing();
    let folder = tempfile::tempdir().unwrap();
    let [missing, garbage] = ["missing", "garbage"].map(|name| folder.path().join(name));
    std::fs::write(&garbage, b"\x89PNG\r\n\x1a\n\0\0").unwrap();
    for path in [missing.as_path(), &garbage, folder.path()].map(|path| path.to_str().unwrap()) {
        for command in ["audit", "snapshot verify", "assign-domain --shard=s --file"] {
            assert_has(&failure(command, &[path, "--coordinator", &down]), &[path]);
        }
        let flags = ["--shard", &down, "--tls-cert", path, "--tls-key", path, "--tls-ca", path];
        assert_has(&failure("status", &flags), &["--tls-", path]);
    }
}
