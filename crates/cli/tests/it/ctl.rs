//! `bigfleet ctl` against a running shard.

use std::path::Path;

use bigfleet_proto::v1alpha1::{Machine, MachineState};
use serde_json::Value;

use crate::peers::{RawOperator, idle, need, rollup, serve_fixed};
use crate::process::{Program, eventually, run, stderr, stdout};

/// Runs `ctl`, which must end with `code`. Returns standard output for 0, else standard error.
pub(crate) fn ctl(code: i32, args: &[&[&str]]) -> String {
    let args = [&["ctl"][..], &args.concat()].concat();
    let output = run(&args);
    assert_eq!(output.status.code(), Some(code), "{args:?}: {}{}", stdout(&output), stderr(&output));
    if code == 0 { stdout(&output) } else { stderr(&output) }
}

pub(crate) fn json(args: &[&[&str]]) -> Value {
    serde_json::from_str(&ctl(0, &[&args.concat(), &["--output", "json"]])).unwrap()
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
}

/// Reserves a loopback address that refuses connections.
pub(crate) fn refusing() -> (String, tokio::net::TcpSocket) {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    (socket.local_addr().unwrap().to_string(), socket)
}

pub(crate) fn start_shard(folder: &Path, provider: &str, flags: &[&str]) -> (Program, std::net::SocketAddr) {
    let data = folder.join("data");
    let args =
        ["shard", "--listen=127.0.0.1:0", "--metrics-addr=0", "--provider-addr", provider, "--data-dir"];
    let mut program =
        Program::start(&[&args[..], &[data.to_str().unwrap()], flags].concat(), &folder.join("log"));
    let addr = program.ready("shard");
    (program, addr)
}

const ESCAPE: &str = "disk \u{1b}[2Jdied\u{9b}31m\nFAKE ROW";

fn fleet() -> Vec<Machine> {
    let failed =
        Machine { state: MachineState::Failed.into(), last_error: ESCAPE.into(), ..idle("m-3", "small") };
    let bound =
        Machine { state: MachineState::Configured.into(), cluster: "silent".into(), ..idle("m-4", "large") };
    let priced = |id, price_per_hour| Machine { price_per_hour, ..idle(id, "small") };
    vec![priced("m-1", 0.25), Machine { zone: "zone-b".into(), ..priced("m-2", 0.5) }, failed, bound]
}

#[tokio::test(flavor = "multi_thread")]
async fn every_command_answers_from_a_running_shard() {
    let folder = tempfile::tempdir().unwrap();
    let (provider, _serving) = serve_fixed(fleet()).await;
    let (log, provider) = (folder.path().join("audit.jsonl"), provider.to_string());
    let log = log.to_str().unwrap();
    let (program, addr) = start_shard(folder.path(), &provider, &["--dry-run", "--audit-log", log]);
    let shard = addr.to_string();
    let at: &[&str] = &["--shard", &shard, "--provider", &provider];
    let mut operator = RawOperator::connect(addr, "east").await;
    operator.rollup(rollup("east", 1, vec![need("small", "3"), need("no-such-type", "3")])).await;
    operator.acknowledged("rollup").await;
    eventually("both Needs", || {
        (json(&[at, &["needs", "--unmet"]]).as_array().unwrap().len() == 2).then_some(())
    });

    let status = ctl(0, &[at, &["status"]]);
    assert_has(
        &status,
        &["shard-0", "1 Configured, 1 Failed, 2 Idle; $0.75 an hour", "halted: dry run", "1 connected"],
    );
    let waiting = json(&[at, &["needs", "--status", "waiting"]]);
    assert_eq!(waiting[0]["obstacle"]["cause"], "dry_run", "{waiting}");
    assert_has(&ctl(0, &[at, &["needs", "--unmet", "--wide"]]), &["FOR", "not coming: dry run"]);
    let explained = ctl(0, &[at, &["explain", "--cluster", "east"]]);
    assert_has(
        &explained,
        &["Cause:      no machine of this shard could serve it", "add a matching offering"],
    );
    assert_has(
        &explained,
        &[
            "restart the shard without --dry-run",
            "m-1: Idle",
            "Bootstrap m-1: dryrun",
            "hold its largest pod: 0",
        ],
    );
    let prefix = &waiting[0]["fingerprint"].as_str().unwrap()[..8];
    assert_eq!(json(&[at, &["explain", "--cluster", "east", "--need", prefix]])["total"], 1);
    let machine = ctl(0, &[at, &["explain", "--machine", "m-4"]]);
    assert_has(
        &machine,
        &["m-4: Configured in silent", "Cause:      protected:", "Remedy:     start the cluster's operator"],
    );

    let csv = ctl(0, &[at, &["cost", "--by", "cluster,zone", "--output", "csv"]]);
    assert_has(
        &csv,
        &["\"by\",\"value\",", "\"cluster\",\"(shared pool)\",3,0.75,0,0\n", "\"zone\",\"zone-b\",1,0.5,"],
    );
    assert_has(&ctl(0, &[at, &["cost"]]), &["WASTE $/H", "state    Idle", "total    (total)"]);
    assert_eq!(json(&[at, &["cost", "--cluster", "silent", "--by", "type"]])[0]["value"], "large");
    assert_has(&ctl(2, &[at, &["cost", "--by", "colour"]]), &["is none of cluster, type"]);
    assert_has(&ctl(2, &[at, &["needs", "--output", "csv"]]), &["only `ctl cost` prints CSV"]);
    let saved = folder.path().join("fleet.json");
    ctl(0, &[at, &["export", saved.to_str().unwrap()]]);
    let decided = stdout(&run(&["decide", saved.to_str().unwrap()]));
    assert_has(&decided, &["\"Bootstrap\"", "\"m-1\""]);
    let export = std::fs::read_to_string(&saved).unwrap();
    assert_has(&export, &["\"preemptible\":false"]);
    let (nobody, _port) = refusing();
    assert_has(&ctl(1, &[&["export", "--shard", &nobody, saved.to_str().unwrap()]]), &["cannot reach it"]);
    assert_eq!(std::fs::read_to_string(&saved).unwrap(), export, "a failed export keeps the old file");

    let ids = |args: &[&str]| {
        let table = ctl(0, &[at, &["machines", "--no-headers"], args]);
        Vec::from_iter(table.lines().map(|line| line.split(' ').next().unwrap())).join(" ")
    };
    assert_eq!(ids(&[]), "m-1 m-2 m-3 m-4");
    assert_eq!([ids(&["--state", "failed,Configured"]), ids(&["--why", "chosen"])], ["m-3 m-4", "m-1"]);
    assert_eq!(
        [ids(&["--cluster", "silent"]), ids(&["--zone", "zone-b"]), ids(&["--limit", "1"])],
        ["m-4", "m-2", "m-1"]
    );
    let summary = json(&[at, &["machines", "--summary"]]);
    assert_eq!((&summary[0]["machines"], &summary[0]["dollars_per_hour"]), (&4.into(), &0.75.into()));
    let yaml: Value = serde_saphyr::from_str(&ctl(0, &[at, &["machines", "--output", "yaml"]])).unwrap();
    assert_eq!((&yaml[2]["last_error"], &yaml[3]["why"]), (&ESCAPE.into(), &"protected".into()));
    let sessions = json(&[at, &["sessions"]]);
    assert_eq!((&sessions[0]["rows"], &sessions[1]["rows"]), (&2.into(), &Value::Null));
    assert_has(&ctl(0, &[at, &["sessions", "--disconnected"]]), &["silent", "disconnected", "unknown"]);
    assert_eq!(json(&[at, &["domains"]])[1]["domain"], "zone-b");

    let actions = json(&[at, &["actions", "--cluster", "east", "--outcome", "dryrun", "--since", "1h"]]);
    assert_eq!((&actions[0]["machine"], &actions[0]["effective_cost"]), (&"m-1".into(), &0.25.into()));
    let found = |text| json(&[at, &["actions", "--search", text]]).as_array().unwrap().len();
    assert!(found("m-1") > 0 && found("no-such-node") == 0);
    assert_eq!(ctl(0, &[at, &["actions", "--kind", "delete", "--output", "yaml"]]), "[]\n");
    for command in [&["machines"][..], &["machines", "--summary"], &["explain", "--machine", "m-3"]] {
        for format in ["table", "json", "yaml"] {
            let text = ctl(0, &[at, command, &["--output", format]]);
            assert!(text.contains("died") && !text.chars().any(|c| c.is_control() && c != '\n'), "{text:?}");
            assert!(format != "table" || !text.contains("\nFAKE"), "{text:?}");
        }
    }

    for command in ["needs", "explain", "machines", "actions", "sessions"] {
        assert_has(
            &ctl(1, &[at, &[command, "--cluster", "eats"]]),
            &["--cluster: \"eats\"", "clusters are east, silent"],
        );
    }
    assert_has(&ctl(1, &[at, &["explain", "--machine", "m-9"]]), &["machine m-9 is not in this shard"]);
    assert_has(&ctl(1, &[at, &["domains", "--key", "rak"]]), &["no machine has the label \"rak\""]);
    assert_eq!(program.terminate().0.code(), Some(0));
    assert_eq!(json(&[&["audit", log, "--machine", "m-1"]])[0], actions[0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn explain_names_who_holds_the_machines_that_would_fit() {
    let folder = tempfile::tempdir().unwrap();
    let (provider, _serving) = serve_fixed(fleet()).await;
    let (_program, addr) = start_shard(folder.path(), &provider.to_string(), &[]);
    let operator = RawOperator::connect(addr, "east").await;
    let urgent = bigfleet_proto::v1alpha1::CapacityNeed { priority: 1000, ..need("large", "3") };
    operator.rollup(rollup("east", 1, vec![urgent])).await;
    let shard = addr.to_string();
    let explained = eventually("the Need", || {
        Some(ctl(0, &[&["--shard", &shard, "explain", "--cluster", "east"]]))
            .filter(|text| text.contains("Cause:"))
    });
    assert_has(&explained, &["they are protected (1)", "in cluster silent (1)", "--preempt-silent-after"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn follow_prints_new_records_and_ends_with_the_shard() {
    let folder = tempfile::tempdir().unwrap();
    let (provider, _serving) = serve_fixed(vec![idle("m-1", "a"), idle("m-2", "b")]).await;
    let (program, addr) = start_shard(folder.path(), &provider.to_string(), &["--dry-run"]);
    let operator = RawOperator::connect(addr, "east").await;
    operator.rollup(rollup("east", 1, vec![need("a", "1")])).await;
    let (out, err) = (folder.path().join("out"), folder.path().join("err"));
    let mut follow = crate::process::bigfleet(&[
        "ctl",
        "--shard",
        &addr.to_string(),
        "actions",
        "--follow",
        "--output=json",
    ]);
    let files = [&out, &err].map(|path| std::fs::File::create(path).unwrap());
    let [stdout, stderr] = files;
    // The child exits with the shard, even if this test fails.
    let mut follow = follow.stdout(stdout).stderr(stderr).spawn().unwrap();
    let printed =
        |id: &str| eventually(id, || std::fs::read_to_string(&out).ok().filter(|text| text.contains(id)));
    printed("m-1");
    operator.rollup(rollup("east", 2, vec![need("a", "1"), need("b", "1")])).await;
    printed("m-2");
    program.terminate();
    assert_eq!(follow.wait().unwrap().code(), Some(1));
    let machine = |line: &str| serde_json::from_str::<Value>(line).unwrap()["machine"].clone();
    assert_eq!(Vec::from_iter(printed("m-2").lines().map(machine)), ["m-1", "m-2"]);
    assert_has(&std::fs::read_to_string(err).unwrap(), &["the shard is stopping"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn demand_that_a_dead_provider_cannot_deliver_is_unmet_with_its_age() {
    let folder = tempfile::tempdir().unwrap();
    // This provider answers UNAVAILABLE to every change.
    let slot = Machine { state: MachineState::Speculative.into(), host: None, ..idle("m-1", "small") };
    let (provider, _serving) = serve_fixed(vec![slot]).await;
    let (_program, addr) = start_shard(folder.path(), &provider.to_string(), &["--cycle-interval=200ms"]);
    let operator = RawOperator::connect(addr, "east").await;
    operator.rollup(rollup("east", 1, vec![need("small", "3")])).await;
    let shard = addr.to_string();
    let table = eventually("the obstacle", || {
        let table = ctl(0, &[&["--shard", &shard, "needs", "--unmet"]]);
        table.contains("the provider ").then_some(table)
    });
    let row = Vec::from_iter(
        table.lines().nth(1).unwrap().split("  ").map(str::trim).filter(|cell| !cell.is_empty()),
    );
    assert!(row[3] == "unmet" && row[5].ends_with('s'), "{table}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_without_a_list_says_not_computed_yet() {
    let (folder, (provider, _socket)) = (tempfile::tempdir().unwrap(), refusing());
    let (_program, addr) = start_shard(folder.path(), &provider, &[]);
    let shard = addr.to_string();
    let at: &[&str] = &["--shard", &shard];
    assert_has(
        &ctl(0, &[at, &["status"]]),
        &["Machines:   not computed yet", "last listed its machines: never"],
    );
    assert_eq!(json(&[at, &["status"]])["totals"], Value::Null);
    assert_has(&ctl(0, &[at, &["needs"]]), &["not computed yet"]);
    for command in [
        &["machines", "--summary"][..],
        &["domains"],
        &["explain", "--machine", "m"],
        &["explain", "--cluster", "c"],
    ] {
        assert_has(&ctl(1, &[at, command]), &["not computed yet"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_that_is_down_and_a_wrong_name_get_plain_errors() {
    let (down, _socket) = refusing();
    let at: &[&str] = &["--shard", &down, "--provider", &down];
    for command in [
        &["needs"][..],
        &["machines"],
        &["status"],
        &["actions"],
        &["sessions"],
        &["explain", "--cluster=c"],
        &["watch"],
    ] {
        let said = ctl(1, &[at, command]);
        assert_has(&said, &[&down, "cannot reach it: Connection refused", "check that it is running"]);
        assert!(!said.contains(['{', '"']) && !said.contains("tonic"), "{said}");
    }
    for (command, offered) in [
        (&["machines", "--state", "Faild"][..], "\"Faild\" is none of Speculative, Creating, Idle,"),
        (&["machines", "--why", "broken"], "cooling-down"),
        (&["machines", "--capacity", "cheap"], "on-demand, spot"),
        (&["needs", "--status", "sad"], "satisfied, unmet"),
        (&["needs", "--need", "xyz"], "fingerprint"),
        (&["actions", "--kind", "Buy"], "Bootstrap, Provision"),
        (&["actions", "--since", "yesterday"], "such as 15m"),
        (&["explain"], "--cluster"),
    ] {
        assert_has(&ctl(2, &[at, command]), &[offered]);
    }
}
