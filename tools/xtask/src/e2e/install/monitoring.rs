//! The alert rules and dashboards, checked with a real Prometheus.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::process::Command;

use anyhow::{Context, Result};
use bigfleet_harness::{Process, http};
use serde_json::{Value, json};

use super::super::world::ensure;
use super::Installation;
use super::charts::{self, OPERATOR, SERVERS};
use crate::workspace;

/// Not Prometheus' default port, which `fakecloud` uses.
const ADDRESS: &str = "127.0.0.1:9099";

fn rules(chart: &str) -> std::path::PathBuf {
    charts::directory().join(chart).join("files/alerts.yaml")
}

/// Every alert passes its rule test and has a runbook.
pub(super) fn test_rules(_: &mut Installation) -> Result<()> {
    let runbooks = std::fs::read_to_string(workspace::root().join("docs/runbooks.md"))?;
    for chart in [SERVERS, OPERATOR] {
        let tests = workspace::root().join(format!("e2e/alerts/{chart}.yaml"));
        workspace::output(Command::new("promtool").args(["test", "rules"]).arg(&tests))?;
        let (rules, tests) = (std::fs::read_to_string(rules(chart))?, std::fs::read_to_string(tests)?);
        for alert in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
            ensure(runbooks.contains(&format!("# {alert}\n")), || format!("{alert} has no runbook"))?;
            ensure(tests.contains(alert), || format!("{alert} has no rule test"))?;
        }
    }
    Ok(())
}

/// Starts a Prometheus that scrapes the pods with the job labels of the charts' monitors.
pub(super) fn start(it: &Installation) -> Result<Process> {
    let job =
        |(job, address): (&str, String)| json!({"job_name": job, "static_configs": [{"targets": [address]}]});
    let config = json!({
        "global": {"scrape_interval": "1s", "evaluation_interval": "5s"},
        "rule_files": [rules(SERVERS), rules(OPERATOR)],
        "scrape_configs": it.pods.targets().map(job).collect::<Vec<_>>(),
    });
    std::fs::write(it.folder.join("prometheus.yaml"), config.to_string())?;
    let mut command = Command::new("prometheus");
    command.args([
        "--config.file=prometheus.yaml",
        "--storage.tsdb.path=prometheus",
        "--web.listen-address",
        ADDRESS,
    ]);
    command.current_dir(&it.folder);
    Process::start("prometheus", command, &it.folder)
}

/// The series that an instant query returns.
pub(super) fn query(expression: &str) -> Result<Vec<Value>> {
    let mut path = "/api/v1/query?query=".to_owned();
    expression.bytes().try_for_each(|byte| write!(path, "%{byte:02X}"))?;
    let mut answer: Value = serde_json::from_str(&http::get(ADDRESS, &path)?)?;
    serde_json::from_value(answer["data"]["result"].take()).context(expression.to_owned())
}

/// Every dashboard query returns data, every metric of an alert exists, and no alert fires.
pub(super) fn check() -> Result<()> {
    let mut expressions = BTreeSet::new();
    for entry in std::fs::read_dir(charts::directory().join(SERVERS).join("files/dashboards"))? {
        let dashboard: Value = serde_json::from_slice(&std::fs::read(entry?.path())?)?;
        let panels = dashboard["panels"].as_array().context("a dashboard has no panels")?;
        let targets = panels.iter().filter_map(|panel| panel["targets"].as_array()).flatten();
        expressions.extend(targets.filter_map(|target| {
            Some(target["expr"].as_str()?.replace("$__rate_interval", "5m").replace("$pool", ".*"))
        }));
    }
    for chart in [SERVERS, OPERATOR] {
        let text = std::fs::read_to_string(rules(chart))?;
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        expressions.extend(words.filter(|word| word.starts_with("bigfleet_")).map(str::to_owned));
    }
    // Only a shard with a standby exports it, and `shard_options::take_over` reads it there.
    expressions.remove("bigfleet_shard_leader");
    // Only a shard with named providers exports it, and the TLS tests read it there.
    expressions.remove("bigfleet_shard_provider_up");
    // A healthy shard has no such series, and the drills read it.
    expressions.remove("bigfleet_shard_problem");
    let mut empty = Vec::new();
    for expression in &expressions {
        if query(expression)?.is_empty() {
            empty.push(expression);
        }
    }
    ensure(empty.is_empty(), || format!("these return no data: {empty:#?}"))?;
    let firing = query("ALERTS{alertstate=\"firing\"} or up == 0")?;
    ensure(firing.is_empty(), || format!("a healthy installation has alerts or failed scrapes: {firing:?}"))
}
