//! The metric reference: the registrations in the source code, completed and checked by scraping real programs.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use super::markdown::{code, escape, table};
use super::metric_sources::{self, Family, POD_CONTROLLER, PROVIDER};
use crate::process::{Program, get, run, stderr};

const INTRODUCTION: &str = "# Metrics

Each program serves its metrics at `/metrics` on `--metrics-addr`. A metric with labels may be absent until its first sample. The
[runbooks](../runbooks.md) cover the alerts on them, and [limits](../limits.md#metrics) the number of series.

";

/// Title, name prefix and introduction. A family belongs to the first section whose prefix it has.
const SECTIONS: [(&str, &str, &str); 6] = [
    ("Shard", "bigfleet_shard_", ""),
    (
        "Coordinator",
        "bigfleet_coordinator_",
        "Only the leader exports figures about shards, transfers and backups.\n\n",
    ),
    ("Operator", "bigfleet_operator_", ""),
    ("Pod controller", POD_CONTROLLER, ""),
    ("Provider", PROVIDER, "`NAME` is the provider's name, such as `fakecloud`.\n\n"),
    ("Several programs", "bigfleet_", "The dashboard exports only metrics of this section.\n\n"),
];

/// The labels of families that have no sample in an idle fleet without Kubernetes, by the end of their name.
const LABELS: &[(&str, &[&str])] = &[
    ("_api_requests", &["verb", "resource", "code"]),
    ("_cache_synced", &["kind"]),
    ("_commitment_used_ratio", &["commitment"]),
    ("_commitment_waste_dollars_per_hour", &["commitment"]),
    ("_invalid_objects", &["kind"]),
    ("controller_approximated", &["reason"]),
    ("controller_notices", &["reason"]),
    ("controller_orphans_deleted", &["outcome"]),
    ("controller_reconciles", &["outcome"]),
    ("coordinator_fleet_shortfalls", &["band", "constrained"]),
    ("coordinator_instructions", &["kind", "outcome"]),
    ("coordinator_rebalance_skipped", &["reason"]),
    ("operator_due_nodes", &["reason", "obstacle"]),
    ("operator_node_state_update_duration_seconds", &["phase"]),
    ("operator_pod_events", &["outcome"]),
    ("operator_rollup_phase_duration_seconds", &["phase"]),
    ("shard_problem", &["kind", "cluster"]),
    ("shard_provider_calls", &["provider"]),
    ("shard_provider_dollars_per_hour", &["provider"]),
    ("shard_provider_machines", &["provider", "state"]),
    ("shard_provider_up", &["provider"]),
    ("operator_upcoming_node_writes", &["op", "outcome"]),
    ("shard_cluster_dollars_per_hour", &["cluster"]),
    ("shard_deficit", &["resource"]),
    ("shard_expected_interruption_dollars_per_hour", &["capacity_type"]),
    ("shard_namespace_dollars_per_hour", &["cluster", "namespace"]),
    ("shard_quota_limit", &["provider", "region"]),
    ("shard_quota_used", &["provider", "region"]),
    ("shard_rollup_age_seconds", &["cluster"]),
    ("shard_rollup_quarantined", &["cluster"]),
    ("shard_rollups_rejected", &["cluster"]),
    ("shard_unreported_pods", &["cluster"]),
    ("shard_unused_dollars_per_hour", &["cluster"]),
    ("shard_workload_dollars_per_hour", &["cluster", "namespace", "kind", "workload"]),
];

pub(super) fn page() -> String {
    let mut families = metric_sources::registered();
    for (name, family) in &mut families {
        if let Some((_, labels)) = LABELS.iter().find(|(end, _)| name.ends_with(end)) {
            family.labels = Some(labels.iter().map(ToString::to_string).collect());
        }
    }
    complete_by_scraping(&mut families);
    let mut page = INTRODUCTION.to_owned();
    for (title, prefix, introduction) in SECTIONS {
        let rows: Vec<_> = families.extract_if(.., |name, _| name.starts_with(prefix)).map(row).collect();
        assert!(!rows.is_empty(), "no metric begins with {prefix}");
        page +=
            &format!("## {title}\n\n{introduction}{}", table(["Name", "Type", "Labels", "Meaning"], &rows));
    }
    page
}

fn row((name, family): (String, Family)) -> [String; 4] {
    let kind = family.kind.unwrap();
    let suffix = match kind.as_str() {
        "counter" => "_total",
        "info" => "_info",
        _ => "",
    };
    let labels: Vec<String> = family.labels.unwrap().iter().map(|label| code(label)).collect();
    let name = name.replace(PROVIDER, "bigfleet_NAME_") + suffix;
    [code(&name), kind, labels.join(", "), escape(&family.help)]
}

/// Scrapes a shard, a coordinator and a provider until the type and the labels of every family are known.
fn complete_by_scraping(families: &mut BTreeMap<String, Family>) {
    let dir = tempfile::tempdir().unwrap();
    let (_programs, addresses) = start_programs(dir.path());
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        for address in addresses {
            merge_scrape(families, &get(address, "/metrics").1);
        }
        let incomplete =
            families.iter().filter(|(_, family)| family.kind.is_none() || family.labels.is_none());
        let incomplete: Vec<&String> = incomplete.map(|(name, _)| name).collect();
        if incomplete.is_empty() {
            return;
        }
        assert!(
            Instant::now() < deadline,
            "{incomplete:?} have no sample; add them to LABELS in {}",
            file!()
        );
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// The first program uses TLS, because some metrics exist only then.
fn start_programs(dir: &Path) -> ([Program; 2], [SocketAddr; 2]) {
    let flag = |name: &str, path: &str| format!("--{name}={}", dir.join(path).display());
    let issued = run(&["certs", &flag("dir", "certs"), "shard/shard-0", "coordinator/node-1"]);
    assert!(issued.status.success(), "{}", stderr(&issued));
    let all_in_one = [
        "all-in-one",
        "--shard-listen=127.0.0.1:0",
        "--shard-metrics-addr=127.0.0.1:0",
        &flag("data-dir", "data"),
        &flag("tls-cert", "certs/{id}/tls.crt"),
        &flag("tls-key", "certs/{id}/tls.key"),
        &flag("tls-ca", "certs/{id}/ca.crt"),
    ];
    let provider = ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=127.0.0.1:0"];
    let mut programs = [&all_in_one[..], &provider].map(|args| Program::start(args, &dir.join(args[0])));
    let addresses = [programs[0].ready("shard-metrics"), programs[1].ready("provider-metrics")];
    (programs, addresses)
}

/// Fills in types and labels from a scrape, and fails if it contradicts what is known.
fn merge_scrape(families: &mut BTreeMap<String, Family>, scrape: &str) {
    let mut current = "";
    for line in scrape.lines() {
        if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
            let Some(family) = families.get_mut(name) else {
                panic!("{name} is exported, but its registration was not found; extend metric_sources.rs");
            };
            assert_eq!(family.kind.get_or_insert_with(|| kind.to_owned()), kind, "the type of {name}");
            current = name;
        } else if !line.starts_with('#') {
            let pairs = line.split_once('{').map_or("", |(_, pairs)| pairs);
            let names = pairs.split("\",").filter_map(|pair| Some(pair.split_once("=\"")?.0.to_owned()));
            let labels: Vec<String> = names.filter(|name| name != "le").collect();
            let known = families.get_mut(current).unwrap().labels.get_or_insert_with(|| labels.clone());
            assert_eq!(*known, labels, "the labels of {current}");
        }
    }
}
