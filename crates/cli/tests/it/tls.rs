//! Mutual TLS between real processes, with certificates from `bigfleet certs`.

mod fleet;
mod keys;
mod loopback;
mod matrix;
mod mistakes;
mod renewal;
mod rotation;

use std::os::unix::fs::PermissionsExt as _;

use crate::process::{bigfleet, eventually, finish, metric, run, stderr, stdout};
use fleet::{Certs, Fleet};

#[test]
fn a_fleet_binds_machines_and_survives_its_leader_with_tls_on_every_edge() {
    let mut fleet = Fleet::start(3);
    fleet.coordinators.wait_for_voters();
    let leader = fleet.coordinators.leader();
    fleet.coordinators.kill(leader);
    eventually("the shard reports to the new leader", || {
        let shards = fleet.coordinators.json("list-shards");
        shards.to_string().contains("\"live\"").then_some(())
    });
    let operator = fleet.operator("east");
    fleet.settle(&operator, 2);
    assert_eq!(fleet.ctl(0, "readonly", &["machines", "--cluster=east", "--no-headers"]).lines().count(), 2);
    assert_eq!(metric(fleet.shard_metrics, "bigfleet_transport_secure"), Some(1.0));
    assert!(metric(fleet.shard_metrics, "bigfleet_tls_cert_not_after_seconds").unwrap() > 1.7e9);
    assert!(!fleet.shard.logged().contains("no TLS"), "{}", fleet.shard.logged());

    let key = std::fs::read_to_string(fleet.certs.files("shard-0").key).unwrap();
    let canary = key.lines().nth(1).unwrap();
    let printed = fleet.ctl(0, "admin", &["status", "--output=json"])
        + &crate::process::get(fleet.shard_metrics, "/metrics").1;
    assert!(!(printed + &fleet.shard.logged() + &fleet.provider.logged()).contains(canary));
}

#[test]
fn all_in_one_takes_one_certificate_or_one_for_each_part() {
    let certs = Certs::new(&["shard/shard-0", "coordinator/node-1", "admin"]);
    for (name, has_coordinator) in [("{id}", true), ("shard-0", false)] {
        let data = format!("--data-dir={}", certs.dir().join(format!("data-{has_coordinator}")).display());
        let args = ["all-in-one", "--shard-listen=127.0.0.1:0", "--shard-metrics-addr=0", &data];
        let mut program = certs.start(name, &args);
        let mut targets = vec![
            format!("--shard={}", program.ready("shard")),
            format!("--provider={}", program.ready("provider")),
        ];
        targets.extend(has_coordinator.then(|| format!("--coordinator={}", program.ready("coordinator"))));
        assert_eq!(program.logged().contains("running without a coordinator"), !has_coordinator);
        eventually("doctor finds nothing", || {
            let mut doctor = bigfleet(&["ctl", "doctor"]);
            doctor.args(&targets).args(certs.flags("admin"));
            finish(doctor).status.success().then_some(())
        });
    }
}

#[test]
fn certs_keeps_its_authority_and_writes_private_files() {
    let certs = Certs::new(&["--shards=2", "cluster/prod"]);
    let read = |path: &str| std::fs::read_to_string(certs.dir().join(path)).unwrap();
    let (authority, leaf) = (read("ca.crt"), read("prod/tls.crt"));
    certs.issue(&["cluster/prod"]);
    assert!(read("ca.crt") == authority && read("prod/tls.crt") != leaf);
    assert!(read("prod/secret.yaml").contains("name: \"bigfleet-operator-tls\""));
    for file in ["ca.key", "prod/tls.key", "control_plane/bigfleet-shard-tls-1.yaml"] {
        assert_eq!(certs.dir().join(file).metadata().unwrap().permissions().mode() & 0o777, 0o600, "{file}");
    }
    let dir = format!("--dir={}", certs.dir().display());
    let refused = |args: &[&str], status, said: &str| {
        let output = run(&[&["certs", &dir], args].concat());
        assert!(
            output.status.code() == Some(status) && stderr(&output).contains(said),
            "{}",
            stderr(&output)
        );
        assert_eq!(stdout(&output), "");
    };
    refused(&[], 2, "name at least one identity");
    refused(&["cluster/../x"], 2, "lower-case letters");
    refused(&["shard/a", "--host=https://a:1"], 2, "without a scheme");
    refused(&["shard/prod"], 1, "is the certificate of cluster/prod");
    std::fs::copy(certs.dir().join("prod/tls.key"), certs.dir().join("ca.key")).unwrap();
    refused(&["admin"], 1, "ca.key: is not the key of");
    std::fs::remove_file(certs.dir().join("ca.key")).unwrap();
    refused(&["admin"], 1, "needs both ca.crt and ca.key");
    assert_eq!(read("ca.crt"), authority);
}
