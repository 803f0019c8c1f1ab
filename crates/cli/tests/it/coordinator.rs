//! `bigfleet coordinator` as a process, and the replica inside `all-in-one`.

use std::net::SocketAddr;
use std::path::Path;

use crate::process::{Program, bigfleet, eventually, finish, get, metric, run, stderr, stdout};
use crate::quorum::Quorum;

const LOOPBACK: [&str; 4] =
    ["coordinator", "--listen=127.0.0.1:0", "--raft-bind=127.0.0.1:0", "--metrics-addr=127.0.0.1:0"];

fn ctl(coordinator: SocketAddr, args: &[&str]) -> String {
    let output = run(&[&["ctl", "--timeout=60", "--coordinator", &coordinator.to_string()], args].concat());
    assert_eq!(output.status.code(), Some(0), "{args:?}: {}", stderr(&output));
    stdout(&output)
}

fn all_in_one(dir: &Path, more: &[&str]) -> Program {
    let data = format!("--data-dir={}", dir.join("data").display());
    let args = ["all-in-one", "--shard-listen=127.0.0.1:0", "--shard-metrics-addr=127.0.0.1:0", &data];
    Program::start(&[&args, more].concat(), &dir.join("log"))
}

#[test]
fn a_single_replica_survives_kill_9_and_never_overwrites_a_corrupt_store() {
    let dir = tempfile::tempdir().unwrap();
    let (data, log) = (dir.path().join("data"), dir.path().join("log"));
    let args = [&LOOPBACK[..], &["--bootstrap", "--data-dir", data.to_str().unwrap()]].concat();
    let mut program = Program::start(&args, &log);
    ctl(
        program.ready("coordinator"),
        &["register-provider", "--name=aws-eu", "--address=aws.test:7800", "--region=eu"],
    );
    let second = run(&args);
    assert_eq!(second.status.code(), Some(1));
    assert!(stderr(&second).contains("in use by another process"), "{}", stderr(&second));
    program.kill();

    let mut program = Program::start(&args, &log);
    assert!(ctl(program.ready("coordinator"), &["list-providers"]).contains("aws-eu"));
    let metrics = program.ready("coordinator-metrics");
    eventually("readiness", || (get(metrics, "/readyz").0 == 200).then_some(()));
    assert!(metric(metrics, "bigfleet_coordinator_leader_epoch") > Some(1.0));
    let logged = program.logged();
    assert!(logged.contains("provider registered") && !logged.contains("ERROR"), "{logged}");
    assert_eq!(program.terminate().0.code(), Some(0));

    let store = data.join("raft.redb");
    std::fs::write(&store, "not a database").unwrap();
    let refused = run(&args);
    assert_eq!(refused.status.code(), Some(1));
    assert!(stderr(&refused).contains("snapshot restore"), "{}", stderr(&refused));
    assert_eq!(std::fs::read(&store).unwrap(), b"not a database");
}

#[test]
fn a_shard_keeps_its_domain_from_an_empty_coordinator_until_that_is_restored() {
    let dir = tempfile::tempdir().unwrap();
    let mut quorum = Quorum::new(dir.path(), 1, &[]);
    quorum.start_all();
    let provider = ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=0"];
    let mut provider = Program::start(&provider, &dir.path().join("provider.log"));
    let flags = [
        format!("--provider-addr={}", provider.ready("provider")),
        format!("--coordinator-addr={}", quorum.addresses()),
        format!("--data-dir={}", dir.path().join("shard").display()),
    ];
    let mut args =
        vec!["shard", "--id=a", "--listen=127.0.0.1:0", "--metrics-addr=0", "--require-assignment"];
    args.extend(flags.iter().map(String::as_str).chain(["--coordinator-heartbeat-interval=200ms"]));
    let mut shard = Program::start(&args, &dir.path().join("shard.log"));
    let has_domain = || {
        std::fs::read_to_string(dir.path().join("shard/assignments.json"))
            .is_ok_and(|text| text.contains("rack-1"))
    };
    eventually("the first report", || quorum.json("list-shards").get(0).cloned());
    quorum.ctl(0, "assign-domain --key rack --value rack-1 --shard a");
    eventually("the domain is stored", || has_domain().then_some(()));

    shard.kill();
    quorum.kill_all();
    std::fs::remove_dir_all(quorum.data_dir(0)).unwrap();
    quorum.start_all();
    quorum.leader();
    let shard = Program::start(&args, &dir.path().join("restarted.log"));
    eventually("a refusal", || shard.logged().contains("belongs to coordinator group").then_some(()));
    assert!(has_domain() && quorum.json("list-shards").get(0).is_none());

    let backup = dir.path().join("empty.tar").display().to_string();
    quorum.ctl(0, &format!("snapshot save {backup}"));
    quorum.restore(&backup);
    eventually("the shard's set", || {
        (quorum.json("list-assignment-drift")[0]["reported"] == true).then_some(())
    });
    quorum.ctl(0, "accept-assignments");
    quorum.ctl(0, "assign-domain --key rack --value rack-2 --shard a");
    eventually("the new group is obeyed", || {
        std::fs::read_to_string(dir.path().join("shard/assignments.json"))
            .ok()?
            .contains("rack-2")
            .then_some(())
    });
    assert!(has_domain());
}

#[test]
fn unusable_settings_end_with_status_2_and_write_nothing() {
    let dir = tempfile::tempdir().unwrap();
    for (flags, said) in [
        (&["--id=a b"][..], "--id: "),
        (&["--listen="], "--listen \"\": is not a listen address: it is empty"),
        (&["--id=first", "--join-addr=127.0.0.1:1"], "ordinal"),
        (&["--join-addr=no-port"], "--join-addr: "),
        (&["--bootstrap-expect=3"], "--bootstrap-expect"),
        (&["--raft-advertise=0.0.0.0:7791"], "--raft-advertise: "),
        (&["--election-timeout=1ms"], "--election-timeout"),
        (&["--snapshot-export-keep=0"], "--snapshot-export-keep"),
        (&["--shard-dead-after=1s"], "--shard-dead-after"),
    ] {
        let mut command = bigfleet(&[&LOOPBACK, flags].concat());
        command.current_dir(dir.path());
        let output = finish(command);
        assert_eq!(output.status.code(), Some(2), "{flags:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(said), "{flags:?}: {}", stderr(&output));
        assert_eq!(dir.path().read_dir().unwrap().count(), 0, "{flags:?}");
    }
}

#[test]
fn two_all_in_ones_run_side_by_side_each_with_its_own_coordinator() {
    let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let mut programs = [0, 1].map(|n| all_in_one(dirs[n].path(), &[&format!("--shard-id=shard-{n}")]));
    for (n, program) in programs.iter_mut().enumerate() {
        let coordinator = program.ready("coordinator");
        let listed =
            || Some(ctl(coordinator, &["list-shards", "--no-headers"])).filter(|text| !text.is_empty());
        let shards = eventually("the shard's first report", listed);
        assert!(shards.starts_with(&format!("shard-{n} ")) && shards.lines().count() == 1, "{shards}");
        assert_eq!(metric(program.ready("shard-metrics"), "bigfleet_coordinator_is_leader"), Some(1.0));
    }
    for program in programs {
        assert_eq!(program.terminate().0.code(), Some(0));
    }
}

#[test]
fn all_in_one_runs_without_a_coordinator_whose_directory_cannot_be_created() {
    let dir = tempfile::tempdir().unwrap();
    // Unlike a read-only directory, a file in the way also stops a test that runs as root.
    std::fs::create_dir(dir.path().join("data")).unwrap();
    std::fs::write(dir.path().join("data/coord"), "").unwrap();
    let mut program = all_in_one(dir.path(), &[]);
    let metrics = program.ready("shard-metrics");
    eventually("readiness", || (get(metrics, "/readyz").0 == 200).then_some(()));
    assert!(program.logged().contains("running without a coordinator"), "{}", program.logged());
    assert_eq!(program.terminate().0.code(), Some(0));

    let mut asked = all_in_one(dir.path(), &["--coordinator-listen=127.0.0.1:0"]);
    assert_eq!(asked.ended(crate::process::PATIENCE).code(), Some(1));
}
