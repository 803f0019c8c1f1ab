//! Flags, metrics and the provider kit.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::time::{Duration, Instant};

use serde_json::json;

use super::{copy, missing, read};
use crate::process::{PATIENCE, Program, get, run, stdout};
use crate::provider::{Client, build_provider, root, whole_life};

/// Adds a command, its flags and its subcommands to `found`, as its help lists them.
fn collect_flags(path: &[&str], found: &mut BTreeSet<String>) {
    let help = stdout(&run(&[path, &["--help"]].concat()));
    let name = [&["bigfleet"], path].concat().join(" ");
    for line in help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --")) {
        let flags = line.split([' ', ',', '[', '=']).filter(|word| !word.is_empty());
        found.extend(flags.take_while(|word| word.starts_with('-')).map(|flag| format!("{name} {flag}")));
    }
    found.insert(name);
    let commands =
        help.lines().skip_while(|line| *line != "Commands:").skip(1).take_while(|line| !line.is_empty());
    for command in commands.filter_map(|line| line.strip_prefix("  ")?.split(' ').next()) {
        if !matches!(command, "" | "help") {
            collect_flags(&[path, &[command]].concat(), found);
        }
    }
}

#[test]
fn every_subcommand_and_flag_still_exists() {
    let mut found = BTreeSet::new();
    collect_flags(&[], &mut found);
    assert_eq!(missing("flags.txt", &found), [""; 0]);
    assert_eq!(missing("../released-d45e4b1/flags.txt", &found), [""; 0]);
    assert_eq!(missing("../released-8cf8c12/flags.txt", &found), [""; 0]);
}

/// An API server with one CapacityRequest, whose watches stay silent. Some metrics appear only once there is demand.
fn api_server() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        let mut watches = Vec::new();
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: String = lines.take_while(|line| !line.is_empty()).collect();
            // Ignore errors: a client that has disconnected will retry.
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n");
            if head.contains("watch=true") {
                watches.push(stream);
            } else {
                let _ = write!(stream, "{}", answer(&head));
            }
        }
    });
    addr
}

fn answer(request: &str) -> serde_json::Value {
    if request.starts_with("GET /version") {
        return json!({
            "major": "1", "minor": "31", "gitVersion": "v1.31.0", "buildDate": "", "compiler": "", "gitCommit": "",
            "gitTreeState": "", "goVersion": "", "platform": "",
        });
    }
    let item = json!({
        "apiVersion": "bigfleet.lucy.sh/v1alpha1",
        "kind": "CapacityRequest",
        "metadata": {"name": "a", "namespace": "default", "uid": "u", "resourceVersion": "1"},
        "spec": {"resources": {"cpu": "20"}, "priority": 1},
        "status": {"phase": "Acknowledged"},
    });
    let items = Vec::from_iter(request.contains("capacityrequests").then_some(item));
    json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": "1"}, "items": items})
}

#[test]
fn every_metric_keeps_its_name_and_type() {
    let folder = copy();
    let path = |name: &str| folder.path().join(name).display().to_string();
    let start = |args: &[&str]| {
        Program::start(&[args, &["--metrics-addr=127.0.0.1:0"]].concat(), &folder.path().join("log"))
    };
    let kubeconfig = json!({
        "current-context": "c",
        "clusters": [{"name": "c", "cluster": {"server": format!("http://{}", api_server())}}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "users": [{"name": "u", "user": {}}],
    });
    std::fs::write(path("kubeconfig"), kubeconfig.to_string()).unwrap();
    let cluster = ["--leader-elect=false", "--kubeconfig", &path("kubeconfig")];

    let mut provider = start(&["provider", "fakecloud", "--addr=127.0.0.1:0", "--state", &path("store")]);
    let provider_addr = format!("--provider-addr={}", provider.ready("provider"));
    let data = ["--data-dir", &path("data"), "--audit-log", &path("audit.jsonl")];
    let mut shard =
        start(&[&["shard", "--id=shard-eu-1", "--listen=127.0.0.1:0", &provider_addr][..], &data].concat());
    let shard_addr = format!("--shard-addr={}", shard.ready("shard"));
    let operator = start(&[&["operator", "--cluster-id=new", &shard_addr][..], &cluster].concat());
    let controller = start(&[&["pod-controller"][..], &cluster].concat());

    let mut programs =
        [("provider", provider), ("shard", shard), ("operator", operator), ("pod-controller", controller)];
    let (mut found, deadline) = (BTreeSet::new(), Instant::now() + PATIENCE);
    while !missing("metrics.txt", &found).is_empty() {
        assert!(Instant::now() < deadline, "gone or changed: {:?}", missing("metrics.txt", &found));
        std::thread::sleep(Duration::from_millis(200));
        for (name, program) in &mut programs {
            let page = get(program.ready(&format!("{name}-metrics")), "/metrics").1;
            found.extend(
                page.lines().filter_map(|line| Some(format!("{name} {}", line.strip_prefix("# TYPE ")?))),
            );
        }
    }

    // The reference is generated from the registries, so it also has the metrics of rare events.
    let reference = std::fs::read_to_string(root().join("docs/reference/metrics.md")).unwrap();
    let quiet = read("metrics-quiet.txt").replace(' ', "").replace("_fakecloud_", "_NAME_");
    assert_eq!(Vec::from_iter(quiet.lines().filter(|name| !reference.contains(name))), [""; 0]);
    let added = read("../released-d45e4b1/metrics.txt") + &read("../released-8cf8c12/metrics.txt");
    for line in added.replace("_fakecloud_", "_NAME_").lines() {
        let (name, kind) = line.split_once(' ').unwrap().1.split_once(' ').unwrap();
        let row = |suffix| reference.contains(&format!("| `{name}{suffix}` | {kind} |"));
        assert!(["", "_total", "_info"].into_iter().any(row), "gone or changed: {line}");
    }
}

#[tokio::test]
async fn a_provider_from_the_released_scaffold_builds_and_serves() {
    let folder = copy();
    let source = folder.path().join("provider");
    let checkout = root().canonicalize().unwrap().display().to_string();
    std::fs::write(
        source.join("Cargo.toml"),
        read("provider/Cargo.toml.txt").replace("{{checkout}}", &checkout),
    )
    .unwrap();
    let (program, _warnings) = build_provider(&source, "released");

    let args = ["--addr=127.0.0.1:0", "-metrics-addr=0", "--use-fake-backend", "--seed-count", "8"];
    let mut running = Program::start_as(&program, &args, &folder.path().join("log"));
    let mut client = Client::connect(running.ready("provider"));
    assert_eq!(client.list().await.len(), 8);
    whole_life(&mut client, "slot-0", "a").await;
}
