//! Ordinary faults of a lone shard: a deleted cluster, a full limit, a broken disk, and the end of the installation.

use bigfleet_proto::v1alpha1::{CapacityNeed, PenaltyBucket};
use serde_json::json;

use super::fleet::{Fleet, Supply};
use super::policy::write_policy;
use crate::ctl::assert_has;
use crate::peers;
use crate::process::{eventually, lasting_address, run, stderr, stdout};

const QUICK_RECLAIM: [&str; 3] = ["--reclaim-after=0", "--reclaim-cap-fraction=0", "--reclaim-grace=1s"];

fn large(machines: u32, priority: i32) -> CapacityNeed {
    let interruption_penalty_bucket = PenaltyBucket::Pinned.into();
    CapacityNeed {
        priority,
        interruption_penalty_bucket,
        ..peers::need("large", &(2 * machines).to_string())
    }
}

fn two_types() -> Fleet {
    Fleet::of_types(
        Supply::Cloud,
        &[("a", 20), ("b", 20)],
        |zone| if zone == "a" { "small" } else { "large" },
    )
}

#[test]
fn a_deleted_cluster_is_reported_and_keeps_its_machines_until_its_release_is_confirmed() {
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 20)]);
    let mut shard = fleet.shard("shard-a", &[&QUICK_RECLAIM[..], &["--on-demand-idle-hold=1s"]].concat());
    let (web, _shop) = (fleet.cluster(&shard, "web", 10, 1000), fleet.cluster(&shard, "shop", 2, 1000));
    let machines = fleet.served("web", 10);
    let others = fleet.served("shop", 2);
    assert_has(&shard.ctl(1, "release-cluster --cluster=web --yes"), &["is connected"]);
    assert_has(&shard.ctl(1, "release-cluster --cluster=wbe --yes"), &["the clusters are web, shop"]);

    drop(web);
    shard.start();
    let table = shard.wait_for_finding("Cluster web is disconnected");
    assert_has(&table, &["10 machines for $10.00 an hour", "release-cluster --cluster web"]);
    shard.wait_for(r#"problem{kind="cluster_disconnected",cluster="web""#, 1);
    let preview = run(&["ctl", "--shard", &shard.address.to_string(), "release-cluster", "--cluster=web"]);
    assert_has(&stdout(&preview), &["10 machines for $10.00 an hour", &machines[9]]);
    assert!(preview.status.code() == Some(1) && stderr(&preview).contains("add --yes"));
    shard.run_some_cycles();
    assert_eq!(fleet.bound("web"), machines);

    shard.ctl(0, "release-cluster --cluster=web --yes");
    eventually("the hosts are deleted", || (fleet.bought("a") == 2).then_some(()));
    shard.wait_for("problem", 0);
    assert_eq!(fleet.bound("shop"), others);
}

#[test]
fn idle_hosts_of_another_type_give_way_at_the_limit() {
    let fleet = two_types();
    let policy = write_policy(&fleet, "policy.yaml", "fleet: {limits: {machines: 10}}");
    let shard = fleet.shard("shard-a", &[&QUICK_RECLAIM[..], &[&policy]].concat());
    let dev = fleet.cluster(&shard, "dev", 10, 1000);
    fleet.served("dev", 10);
    dev.ask_for(&[]);
    eventually("the hosts are Idle", || fleet.bound("dev").is_empty().then_some(()));
    dev.ask_for(&[large(4, 1000)]);
    fleet.served("dev", 4);
    shard.run_some_cycles();
    assert!(fleet.bought("ab") <= 10);
}

#[test]
fn priority_decides_at_the_limit_whatever_the_types() {
    let fleet = two_types();
    let shard =
        fleet.shard("shard-a", &[&write_policy(&fleet, "policy.yaml", "fleet: {limits: {machines: 10}}")]);
    let _dev = fleet.cluster(&shard, "dev", 10, 100);
    fleet.served("dev", 10);
    let prod = fleet.cluster(&shard, "prod", 10, 100);
    prod.ask_for(&[large(3, 100)]);
    shard.run_some_cycles();
    assert_eq!(shard.actions("Preempt,Reclaim"), 0);
    prod.ask_for(&[large(3, 1_000_000)]);
    fleet.served("prod", 3);
    shard.run_some_cycles();
    assert_eq!((fleet.bound("dev").len(), fleet.bought("ab")), (7, 10));
}

#[test]
fn the_manuals_wait_before_uninstalling_ends_when_no_host_is_billed() {
    let manual = include_str!("../../../../../docs/install.md").split_once("## Uninstalling").unwrap().1;
    let command = manual.split_once("kubectl bigfleet ").unwrap().1.split(['`', '\n']).next().unwrap();
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 20)]);
    let shard = fleet.shard("shard-a", &[&QUICK_RECLAIM[..], &["--on-demand-idle-hold=3s"]].concat());
    let web = fleet.cluster(&shard, "web", 10, 1000);
    fleet.served("web", 10);
    web.ask_for(&[]);
    eventually("an empty list", || (shard.json(command) == json!([])).then_some(()));
    assert_eq!(fleet.bought("a"), 0);
}

#[test]
fn a_shard_that_cannot_write_keeps_serving_and_reports_its_disk() {
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 20)]);
    let shard = fleet.shard("shard-a", &[]);
    shard.run_some_cycles();
    std::fs::rename(fleet.path("shard-a"), fleet.path("elsewhere")).unwrap();
    let _web = fleet.cluster(&shard, "web", 5, 1000);
    fleet.served("web", 5);
    shard.wait_for_finding("cannot save its state");
    std::fs::rename(fleet.path("elsewhere"), fleet.path("shard-a")).unwrap();
    shard.wait_for(r#"problem{kind="state_not_saved""#, 0);
}

#[test]
fn a_certificate_for_a_named_provider_is_reported_before_it_expires() {
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 1)]);
    assert!(run(&["certs", "--dir", &fleet.path("certs"), "--days=1", "shard/shard-a"]).status.success());
    let file = |(option, file)| format!("--provider-option=cloud.tls-{option}=certs/shard-a/{file}");
    let files = [("cert", "tls.crt"), ("key", "tls.key"), ("ca", "ca.crt")].map(file);
    let provider = format!("--provider=cloud={}", lasting_address());
    let shard =
        fleet.shard("shard-a", &[&provider, "--provider-failover-after=1s", &files[0], &files[1], &files[2]]);
    shard.wait_for_finding("certificate for provider cloud expires soon");
}

#[test]
fn the_remedy_for_a_truncated_state_works_without_a_coordinator() {
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 20)]);
    let mut shard = fleet.shard("shard-a", &[]);
    let web = fleet.cluster(&shard, "web", 5, 1000);
    fleet.served("web", 5);
    shard.kill();
    let file = fleet.path("shard-a/assignments.json");
    std::fs::write(&file, "{").unwrap();
    let mut refused = fleet.folder.spawn(&shard.invocation);
    assert!(!refused.ended(crate::process::PATIENCE).success());
    let log = refused.logged();
    assert!(log.contains("assignments.json") && !log.contains("--require-assignment"), "{log}");
    std::fs::remove_file(file).unwrap();
    shard.start();
    web.ask_for(&[super::fleet::need(10, 1000)]);
    fleet.served("web", 10);
}
