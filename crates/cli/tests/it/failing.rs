//! A shard with a `fakecloud` whose operations fail, as real processes.

use crate::ctl::{assert_has, ctl, json};
use crate::peers::{RawOperator, need, rollup};
use crate::process::{Program, eventually};

/// A provider with 10 slots of each of its five types, and a shard with an audit log.
fn start(folder: &std::path::Path, fault: &str) -> (Program, Program, std::net::SocketAddr) {
    let cloud =
        ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=0", "--seed-speculative=50", fault];
    let mut provider = Program::start(&cloud, &folder.join("provider.log"));
    let flags = [
        format!("--provider-addr={}", provider.ready("provider")),
        format!("--data-dir={}", folder.join("data").display()),
        format!("--audit-log={}", folder.join("audit.jsonl").display()),
    ];
    let args = ["shard", "--listen=127.0.0.1:0", "--metrics-addr=0", &flags[0], &flags[1], &flags[2]];
    let mut shard = Program::start(&args, &folder.join("shard.log"));
    let addr = shard.ready("shard");
    (provider, shard, addr)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cause_of_failing_joins_is_in_the_log_the_audit_and_ctl() {
    let folder = tempfile::tempdir().unwrap();
    let (_provider, shard, addr) = start(folder.path(), "--boot-command=false");
    let mut operator = RawOperator::connect(addr, "east").await;
    operator.rollup(rollup("east", 1, vec![need("m6i.large", "1")])).await;
    tokio::spawn(async move { operator.answer_bootstrap_requests().await });
    let at: &[&str] = &["--shard", &addr.to_string()];
    let needs = eventually("the open breaker", || {
        Some(json(&[at, &["needs", "--unmet"]]))
            .filter(|needs| needs[0]["obstacle"]["cause"] == "joins_failing")
    });
    let failed = json(&[at, &["machines", "--state", "Failed"]]);
    // On a slow machine, the breaker may already have let a probe through.
    assert!((3..=5).contains(&failed.as_array().unwrap().len()), "{failed}");
    let cause = failed[0]["last_error"].as_str().unwrap().rsplit(": ").next().unwrap();
    assert_has(&needs[0]["obstacle"].to_string(), &[cause]);
    assert_has(&ctl(0, &[at, &["explain", "--cluster", "east"]]), &["joins to cluster east failed", cause]);
    assert_has(&shard.logged(), &["joins to cluster east failed", cause]);
    let audit = std::fs::read_to_string(folder.path().join("audit.jsonl")).unwrap();
    assert!(
        audit.lines().any(|line| line.contains(r#""outcome":"failed""#) && line.contains(cause)),
        "{audit}"
    );
}
