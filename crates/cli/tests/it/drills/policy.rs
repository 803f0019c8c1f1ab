//! Mistakes that the fleet policy contains, changes of its file, and what `ctl` says about it.

use bigfleet_proto::v1alpha1::{CapacityNeed, PenaltyBucket};
use serde_json::json;

use super::fleet::{Fleet, NO_REBALANCING, Supply, need};
use crate::ctl::{assert_has, ctl};
use crate::process::{PATIENCE, eventually, run, stderr, stdout};

/// Its error is in line 4.
const INVALID: &str = "defaults:\n  limits:\n    machines: many";

/// Replaces the policy file at once, and returns the flag that names it.
pub(super) fn write_policy(fleet: &Fleet, name: &str, rules: &str) -> String {
    std::fs::write(fleet.path("next"), format!("format: bigfleet.policy/v1\n{rules}\n")).unwrap();
    std::fs::rename(fleet.path("next"), fleet.path(name)).unwrap();
    format!("--policy-file={}", fleet.path(name))
}

/// The lines of `doctor` about the policy. It must end with `code`.
#[track_caller]
fn doctor(code: i32, flag: &str) -> String {
    let output = run(&["ctl", flag, "doctor"]);
    let table = stdout(&output);
    assert_eq!(output.status.code(), Some(code), "{table}");
    table.split_inclusive('\n').filter(|line| line.contains("  policy  ")).collect()
}

#[test]
fn a_mistyped_replica_count_stops_at_the_limit_and_is_told_which() {
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 240)]);
    let rules = "fleet: {limits: {dollarsPerHour: 100}}\ndefaults: {limits: {machines: 20}}";
    let shard = fleet.shard("shard-a", &[&write_policy(&fleet, "policy.yaml", rules)]);
    let _dev = fleet.cluster(&shard, "dev", 5000, 1000);
    fleet.served("dev", 20);
    let _prod = fleet.cluster(&shard, "prod", 10, 1000);
    fleet.served("prod", 10);
    shard.run_some_cycles();
    assert_eq!(fleet.bought("a"), 30);

    let rule = "limits this cluster to 20 machines";
    assert_has(&shard.ctl(0, "needs --unmet"), &[rule]);
    assert_eq!(shard.json("needs --unmet")[0]["obstacle"]["cause"], "policy_limit");
    let explained = shard.ctl(0, "explain --cluster dev");
    assert_has(&explained, &[rule, "--policy-file"]);
    assert!(
        !explained.contains("other pods go first") && !explained.contains("raise the pods'"),
        "{explained}"
    );
    let table = shard.ctl(0, "policy --wide");
    assert_has(
        &table,
        &["policy.yaml, sha256 ", "dollarsPerHour 30/100", "machines 20/20", "machines 10/20", rule],
    );
    let report = shard.json("policy --cluster prod");
    assert_eq!(
        report["clusters"][0]["limits"],
        json!([{"measure": "machines", "bound": 20.0, "used": 10.0}])
    );
    assert_has(&shard.ctl(1, "policy --cluster prdo"), &["clusters are prod, dev"]);
    assert!(doctor(0, &format!("--shard={}", shard.address)).starts_with("OK"));
}

#[test]
fn doctor_names_the_cluster_that_nothing_limits_and_still_succeeds() {
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 4)]);
    let rules = "clusters: {prod: {limits: {machines: 2}}}";
    let shard = fleet.shard("shard-a", &[&write_policy(&fleet, "policy.yaml", rules)]);
    let flag = format!("--shard={}", shard.address);
    let _prod = fleet.cluster(&shard, "prod", 1, 1000);
    fleet.served("prod", 1);
    assert!(doctor(0, &flag).starts_with("OK"));
    let _dev = fleet.cluster(&shard, "dev", 1, 1000);
    fleet.served("dev", 1);
    assert_has(&doctor(0, &flag), &["WARN", "no limit on cluster dev, so", "`defaults.limits`"]);
}

#[test]
fn a_mistyped_priority_takes_nothing_from_a_cluster_with_a_higher_ceiling() {
    let fleet = Fleet::without_coordinator(Supply::BareMetal, &[("a", 70)]);
    let rules = "defaults: {maxPriority: 100}\nclusters: {prod: {maxPriority: 1000000}}";
    let shard = fleet.shard("shard-a", &[&write_policy(&fleet, "policy.yaml", rules)]);
    let pinned = CapacityNeed { interruption_penalty_bucket: PenaltyBucket::Pinned.into(), ..need(20, 1000) };
    let (prod, dev) = (fleet.cluster(&shard, "prod", 40, 1000), fleet.cluster(&shard, "dev", 10, 100));
    prod.ask_for(&[need(40, 1000), pinned.clone()]);
    let own = fleet.served("prod", 60);
    fleet.served("dev", 10);
    dev.ask_for(&[need(70, 1_000_000_000)]);
    eventually("the ceiling is named", || {
        shard.ctl(0, "needs --unmet --wide").contains("priorities as at most 100 ").then_some(())
    });
    shard.run_some_cycles();
    assert_eq!((fleet.bound("prod"), shard.actions("Preempt")), (own, 0));
    prod.ask_for(&[need(45, 1000), pinned]);
    fleet.served("prod", 65);
}

#[test]
fn a_reload_raises_a_limit_ignores_an_invalid_file_and_evicts_nothing() {
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 40)]);
    let limit = |machines: u32| {
        write_policy(&fleet, "policy.yaml", &format!("defaults: {{limits: {{machines: {machines}}}}}"))
    };
    let shard = fleet.shard("shard-a", &[&limit(5), "--reclaim-after=0"]);
    let _web = fleet.cluster(&shard, "web", 30, 1000);
    fleet.served("web", 5);
    limit(10);
    let machines = fleet.served("web", 10);
    let hash = || shard.json("policy")["shards"][0]["sha256"].clone();
    let valid = hash();

    write_policy(&fleet, "policy.yaml", INVALID);
    shard.wait_for("policy_file_invalid", 1);
    assert_has(&shard.ctl(0, "policy"), &["Problem:", "line 4", "machines 10/10"]);
    assert_has(&doctor(1, &format!("--shard={}", shard.address)), &["FAIL", "line 4", "stays in force"]);
    assert_eq!(hash(), valid);

    limit(2);
    shard.wait_for("policy_file_invalid", 0);
    shard.run_some_cycles();
    assert_has(&shard.ctl(0, "policy"), &["machines 10/2"]);
    assert_eq!((fleet.bound("web"), fleet.bought("a"), shard.actions("Reclaim,Preempt")), (machines, 10, 0));
    assert_eq!(shard.actions("Policy --outcome=invalid"), 1);
    let logged = shard.json(&format!("audit {} --kind=policy", fleet.path("shard-a.jsonl")));
    let outcomes = Vec::from_iter(logged.as_array().unwrap().iter().map(|record| &record["outcome"]));
    assert!(outcomes.ends_with(&[&json!("success"), &json!("invalid"), &json!("success")]), "{logged}");
}

#[test]
fn an_invalid_file_stops_the_start_and_fails_the_check_with_its_line_and_field() {
    let fleet = Fleet::without_coordinator(Supply::Cloud, &[("a", 1)]);
    let (flag, path) = (write_policy(&fleet, "policy.yaml", INVALID), fleet.path("policy.yaml"));
    let mut started = fleet.folder.spawn(&fleet.process("shard-a", "shard-a", &[&flag]).invocation);
    assert_eq!(started.ended(PATIENCE).code(), Some(2), "{}", started.logged());
    let check: &[&str] = &["policy", "--check", &path];
    for message in [started.logged(), ctl(2, &[check])] {
        assert_has(&message, &["line 4", "defaults.limits.machines"]);
    }
    assert_has(&ctl(2, &[&["policy", "--check", &fleet.path("absent")]]), &["absent: cannot be read"]);

    for (rules, warns) in [("defaults: {limits: {machines: 5}}", false), ("defaults: {maxPriority: 5}", true)]
    {
        write_policy(&fleet, "policy.yaml", rules);
        let output = run(&[&["ctl"], check].concat());
        assert_eq!((output.status.code(), stdout(&output)), (Some(0), format!("{path} is valid\n")));
        assert_eq!(stderr(&output).contains("take every machine"), warns);
    }
}

#[test]
fn a_misspelt_name_a_missing_share_and_differing_files_are_found_across_shards() {
    let fleet = Fleet::start(Supply::Cloud, &[("a", 5), ("b", 5)], NO_REBALANCING);
    let rules = "fleet: {limits: {machines: 8}, shares: {shard-a: 1}}\n\
                 clusters: {east: {maxPriority: 1}, west: {maxPriority: 1}, wets: {maxPriority: 1}}";
    let flag = write_policy(&fleet, "policy.yaml", rules);
    let mut shards = ["shard-a", "shard-b"].map(|id| fleet.shard(id, &[&flag]));
    fleet.divide(&shards, 0);
    let _clusters = [fleet.cluster(&shards[0], "east", 1, 1), fleet.cluster(&shards[1], "west", 1, 1)];
    fleet.served("east", 1);
    // Both shards see the machine of east. West has none, so only its own shard knows it.
    shards[0].wait_for("policy_unknown_clusters", 2);
    shards[1].wait_for("policy_unknown_clusters", 1);
    let coordinator = format!("--coordinator={}", fleet.coordinator.addresses());
    assert_has(&doctor(1, &coordinator), &["no shard has seen: wets;", "FAIL    shard shard-b", "no share"]);
    let alone = doctor(0, &format!("--shard={}", shards[0].address));
    assert_has(&alone, &["WARN", "this shard has not seen: west, wets;"]);
    let report = fleet.coordinator.json("policy");
    assert_eq!(
        (&report["unknown_clusters"], &report["shards"][1]["lacks_share"]),
        (&json!(["wets"]), &json!(true))
    );
    assert_eq!(fleet.bought("b"), 0);

    let b = &mut shards[1];
    b.kill();
    assert_has(&fleet.coordinator.ctl(1, "policy"), &["asking shard shard-b", "Connection refused"]);
    b.invocation.args.retain(|arg| *arg != flag);
    b.start();
    assert_has(
        &doctor(0, &coordinator),
        &["different policies (none on shard-b; ", "WARN    shard shard-b", "no limit"],
    );
}
