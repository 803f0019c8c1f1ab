//! The output of the coordinator commands of `bigfleet ctl`, against a real coordinator.

use std::net::SocketAddr;

use bigfleet_coordinator_client::{Client, coordinator};
use bigfleet_proto::v1alpha1::open_transfer::{Role, State};
use bigfleet_proto::v1alpha1::{OpenTransfer, Resources, ShardReport, ShardSummary, Shortfall};
use serde_json::Value;
use tempfile::TempDir;

use crate::ctl::{assert_has, ctl, refusing};
use crate::process::{PATIENCE, eventually, run, stderr, stdout};
use crate::quorum::Quorum;

/// Long timeouts, so that no shard becomes suspect on a slow machine.
const FLAGS: &[&str] = &["--rebalance-interval=0", "--shard-suspect-after=1h", "--shard-dead-after=2h"];

/// A shard's first report.
fn first_report(shard: &str, cluster: &str) -> ShardReport {
    let summary = ShardSummary {
        total_machines: 10,
        free_machines: 4,
        provider_address: "provider:9000".into(),
        ..ShardSummary::default()
    };
    ShardReport {
        shard_id: shard.into(),
        shard_address: format!("{shard}:7780"),
        shard_epoch: 1,
        cycle: 1,
        summary: Some(summary),
        capabilities: 7,
        restricted: true,
        cluster_ids: vec![cluster.into()],
        ..ShardReport::default()
    }
}

fn shortfall(instance_type: &str) -> Shortfall {
    let deficit = Some(Resources { resources: [("cpu".into(), "8".into())].into() });
    let requirements = crate::peers::need(instance_type, "1").requirements;
    Shortfall { requirements, deficit, priority: 100, age_cycles: 1, ..Shortfall::default() }
}

/// Returns the leader epoch.
fn send(quorum: &Quorum, report: &ShardReport) -> i64 {
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let request = |channel| async move { coordinator(channel).report_shard(report.clone()).await };
        Client::new(&quorum.addresses()).unwrap().call(PATIENCE, request).await.unwrap().coordinator_term
    })
}

/// A coordinator with `shard-a` and `shard-b`.
fn start(replicas: usize) -> (Quorum, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let mut quorum = Quorum::new(folder.path(), replicas, FLAGS);
    quorum.start_all();
    send(&quorum, &first_report("shard-a", "east"));
    send(&quorum, &first_report("shard-b", "west"));
    eventually("both clusters are bound", || quorum.json("list-clusters").get(1).cloned());
    (quorum, folder)
}

/// Replays a transcript. Each step is `$ COMMAND`, its standard output, its standard error, and `exit N`
/// unless N is 0.
///
/// `$ADDR` is the coordinator's address and `$DIR` the folder. Where a `*` stands for a word that varies, the widths
/// of the columns vary too, and are not compared.
#[track_caller]
fn golden(quorum: &Quorum, folder: &TempDir, name: &str) {
    let path = format!("{}/tests/it/ctl_coordinator/{name}.txt", env!("CARGO_MANIFEST_DIR"));
    let transcript = std::fs::read_to_string(path).unwrap();
    let transcript =
        transcript.replace("$ADDR", &quorum.addresses()).replace("$DIR", folder.path().to_str().unwrap());
    let mut differences = String::new();
    for step in transcript.split("\n$ ").skip(1) {
        let (command, expected) = step.split_once('\n').unwrap_or((step, ""));
        let args = quorum.args(command);
        let output = run(&Vec::from_iter(["ctl"].into_iter().chain(args.iter().map(String::as_str))));
        let exit = output.status.code().filter(|code| *code != 0).map(|code| format!("exit {code}"));
        let printed = stdout(&output) + &stderr(&output) + &exit.unwrap_or_default();
        let (printed, expected) = (printed.trim_end(), expected.trim_end());
        let words =
            |text: &str| Vec::from_iter(text.replace('\n', " \\n ").split_whitespace().map(str::to_owned));
        let (found, wanted) = (words(printed), words(expected));
        let is_alike =
            found.len() == wanted.len() && found.iter().zip(&wanted).all(|(a, b)| a == b || b == "*");
        let is_right = printed == expected || (expected.contains('*') && is_alike);
        if !is_right {
            differences += &format!("\n$ {command}\n{printed}\n--- instead of ---\n{expected}\n");
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn shards_domains_clusters_quotas_and_providers_round_trip() {
    let (quorum, folder) = start(1);
    golden(&quorum, &folder, "state");
}

#[test]
fn shortfalls_and_transfers_are_listed_and_a_transfer_is_aborted() {
    let (quorum, folder) = start(1);
    let transfer = |role: Role, peer: &str, state: State| OpenTransfer {
        transfer_id: "t-1-1".into(),
        role: role.into(),
        machine_ids: vec!["m-1".into(), "m-2".into()],
        peer_shard_id: peer.into(),
        state: state.into(),
    };
    let coordinator_term = send(&quorum, &first_report("shard-a", "east"));
    let later = |report| ShardReport { cycle: 2, coordinator_term, ..report };
    let recipient = ShardReport {
        shortfalls: vec![shortfall("large")],
        open_transfers: vec![transfer(Role::Recipient, "shard-b", State::Adopted)],
        ..later(first_report("shard-a", "east"))
    };
    let open_transfers = vec![transfer(Role::Donor, "shard-a", State::Lent)];
    send(&quorum, &recipient);
    send(&quorum, &ShardReport { open_transfers, ..later(first_report("shard-b", "west")) });
    golden(&quorum, &folder, "transfers");
}

#[test]
fn a_snapshot_is_saved_verified_and_restored() {
    let (mut quorum, folder) = start(1);
    golden(&quorum, &folder, "backup");
    let backup = folder.path().join("backup.tar").display().to_string();
    let restore = quorum.restore_command(&backup);
    assert_has(&quorum.ctl(4, &format!("{restore} --force")), &["coordinator-0"]);
    quorum.kill_all();
    assert_has(&quorum.ctl(4, &restore), &["--force"]);
    let restored = quorum.ctl(0, &format!("{restore} --force"));
    assert_has(
        &restored,
        &["restored snapshot index=", "as single-voter coordinator-0\n", "pre-restore-", "\n1. Start"],
    );
    quorum.start_all();
    golden(&quorum, &folder, "restored");
}

#[test]
fn a_lone_follower_gives_a_backup_with_the_last_acknowledged_write() {
    let (mut quorum, folder) = start(3);
    quorum.wait_for_voters();
    let leader = quorum.leader();
    let (survivor, backup) = ((leader + 1) % 3, folder.path().join("backup.tar").display().to_string());
    // Without the third replica, a write is acknowledged only once the survivor has it.
    quorum.kill((leader + 2) % 3);
    quorum.ctl(0, "assign-domain --key rack --value r1 --shard shard-a");
    quorum.kill(leader);

    let save = format!("snapshot save --data-dir {} {backup}", quorum.data_dir(survivor));
    assert_has(&quorum.ctl(4, &save), &["in use by another process"]);
    let mistyped = folder.path().join("absent");
    let refused = quorum.ctl(1, &format!("snapshot save --data-dir {} {backup}", mistyped.display()));
    assert!(refused.contains("holds no data of a group") && !mistyped.exists(), "{refused}");
    quorum.kill(survivor);
    quorum.ctl(0, &save);
    quorum.restore(&backup);
    assert_has(&quorum.ctl(0, "list-domain-assignments"), &["r1", "shard-a"]);
}

#[test]
fn a_file_of_domains_is_sent_in_batches_and_listed_in_pages() {
    let (quorum, folder) = start(1);
    let file = folder.path().join("racks.txt").display().to_string();
    std::fs::write(&file, String::from_iter((0..10_001).map(|rack| format!("r{rack:05}\n")))).unwrap();
    quorum.ctl(0, "assign-domain --key rack --value r10000 --shard shard-b");
    let assign = format!("assign-domain --key rack --file {file} --shard shard-a");
    assert_has(&quorum.ctl(4, &assign), &["the first 10000 are done", "shard-b"]);
    quorum.ctl(0, "unassign-domain --key rack --value r10000 --force");
    assert_eq!(quorum.ctl(0, &assign), "assigned 10001 domains \u{2192} shard-a\n");
    assert_eq!(quorum.ctl(0, "list-domain-assignments --no-headers").lines().count(), 10_001);
    assert_eq!(
        quorum.ctl(0, &format!("unassign-domain --key rack --file {file} --force")),
        "unassigned 10001 domains\n"
    );
    assert_eq!(quorum.ctl(0, "list-domain-assignments --output=json"), "[]\n");
}

#[test]
fn any_replica_leads_to_the_leader_and_a_dead_one_can_be_removed() {
    let (mut quorum, _folder) = start(3);
    quorum.wait_for_voters();
    let at = |address: SocketAddr, args: &[&str]| {
        ctl(0, &[&["--timeout=50", "--coordinator", &address.to_string()], args])
    };
    for ordinal in 0..3 {
        assert_has(&at(quorum.address(ordinal), &["list-clusters"]), &["east     shard-a"]);
    }
    let dead = quorum.leader();
    quorum.kill(dead);
    assert_eq!(quorum.ctl(0, "unbind-cluster --cluster east"), "unbound east\n");
    assert_eq!(quorum.json("coordinator-status").as_array().unwrap().len(), 2);
    let removed = quorum.ctl(0, &format!("raft remove --id coordinator-{dead}"));
    assert_eq!(removed, format!("removed replica coordinator-{dead}\n"));
    assert_eq!(quorum.json("raft members").as_array().unwrap().len(), 2);
}

#[test]
fn text_from_shards_stays_text_in_every_format() {
    const HOSTILE: &str = "a\u{1b}[2J\nFAKE ROW\u{202e}";
    let (quorum, _folder) = start(1);
    send(
        &quorum,
        &ShardReport { cycle: 2, shortfalls: vec![shortfall(HOSTILE)], ..first_report("shard-a", "east") },
    );
    for format in ["table", "json", "yaml"] {
        let printed = quorum.ctl(0, &format!("list-shortfalls --output={format}"));
        assert!(printed.contains("FAKE ROW") && !printed.contains(['\u{1b}', '\u{202e}']), "{printed:?}");
    }
    let yaml: Value = serde_saphyr::from_str(&quorum.ctl(0, "list-shortfalls --output=yaml")).unwrap();
    assert_eq!(yaml[0]["requirements"][0], format!("node.kubernetes.io/instance-type in [{HOSTILE}]"));
    let error = ctl(
        2,
        &[&["--coordinator", &quorum.addresses(), "--timeout=50", "unbind-cluster", "--cluster", HOSTILE]],
    );
    assert!(error.lines().count() == 1 && !error.contains(['\u{1b}', '\u{202e}']), "{error:?}");
}

#[test]
fn mistakes_are_usage_errors_and_an_absent_coordinator_is_named() {
    let (address, _socket) = refusing();
    let failure = |code, command: &str| {
        ctl(code, &[&["--coordinator", &address, "--timeout=1s"], &Vec::from_iter(command.split(' '))])
    };
    for (command, part) in [
        ("assign-domain --key k --value v", "--shard <ID>"),
        ("assign-domain --value v --shard s", "--key <LABEL>"),
        ("assign-domain --file /nonexistent --shard s", "--file /nonexistent: cannot be read"),
        ("set-quota --region r --slice a=1", "--provider <NAME>"),
        ("set-quota --provider p --region r --slice a=-1", "write SHARD=MACHINES"),
        ("set-quota --provider p --region r --slice a=1,a=2", "shard a is given twice"),
        ("move-quota --provider p --region r --from a --to b --count 0", "--count"),
        ("list-shards --timeout 1500ms", "write 1 to 600 seconds"),
        ("list-shards --coordinator host", "--coordinator: \"host\" is not an address"),
    ] {
        assert_has(&failure(2, command), &[part]);
    }
    assert_has(&failure(5, "list-shards"), &["cannot list shards", &address, "check --coordinator"]);
    assert_has(&failure(5, "unbind-cluster --cluster c"), &[&address, "may still have been applied"]);
    assert_has(&failure(5, "coordinator-status"), &[&address, "no replica names a leader"]);
    assert_has(&failure(3, "snapshot verify /nonexistent"), &["/nonexistent"]);
}
