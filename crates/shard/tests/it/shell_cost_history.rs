//! The cost history over gRPC, in the metrics and on disk.

use std::fs;

use bigfleet_proto::v1alpha1::CostCategory::{Idle, Other, Unspecified as Pods, Unused};
use bigfleet_proto::v1alpha1::{
    CostCategory, CostGrouping, CostSeries, GetCostHistoryRequest as Ask, GetCostHistoryResponse, Machine,
    WorkloadReport,
};
use bigfleet_shard::service::Handle;
use tonic::Code;

use crate::shell_fake::idle;
use crate::shell_operator::Operator;
use crate::shell_shard::{eventually, get, metric, stop};
use crate::shell_workloads::{bound, fleet, report, send, workload, workload_client};

const FILE: &str = "cost-history.json";

fn by(grouping: CostGrouping) -> Ask {
    Ask { by: grouping.into(), ..Default::default() }
}

async fn history(handle: &Handle, request: Ask) -> GetCostHistoryResponse {
    workload_client(handle).get_cost_history(request).await.unwrap().into_inner()
}

/// The series that cost something now, by name.
async fn rates(handle: &Handle, request: Ask) -> Vec<(CostCategory, String, f64)> {
    let row = |one: &CostSeries| {
        let names = [&*one.cluster_id, &one.namespace, &one.name].join("/");
        (one.category(), names.trim_end_matches('/').to_owned(), one.dollars_per_hour)
    };
    let mut rows =
        Vec::from_iter(history(handle, request).await.series.iter().map(row).filter(|row| row.2 > 0.0));
    rows.sort_by_key(|(category, names, _)| (*category, names.clone()));
    rows
}

fn total(history: &GetCostHistoryResponse) -> f64 {
    history.series.iter().flat_map(|series| &series.dollars).sum()
}

async fn reporting(handle: &Handle, cluster: &str, report: WorkloadReport) -> Operator {
    let mut operator = Operator::hello(handle.grpc_addr(), cluster).await;
    send(&mut operator, Some(report)).await;
    operator
}

#[tokio::test(flavor = "multi_thread")]
async fn every_grouping_divides_exactly_what_the_machines_cost() {
    let machines = vec![
        bound("m1", "a", 16.0),
        bound("m2", "greedy", 8.0),
        bound("m3", "old", 32.0),
        Machine { price_per_hour: 64.0, ..idle("m4") },
    ];
    let dir = tempfile::tempdir().unwrap();
    let (_provider, handle) = fleet(dir.path(), machines, 500).await;
    let mut of_a = report(vec![("shop", vec![workload("web", 4.0), workload("db", 2.0)])]);
    of_a.namespaces[0].omitted_dollars_per_hour = 1.0;
    let greedy = report(vec![("ci", vec![workload("bu\"ild\n", 1024.0)])]);
    let _operators = (reporting(&handle, "a", of_a).await, reporting(&handle, "greedy", greedy).await);
    let named = async || metric(&handle, "workload_dollars_per_hour", &[]).await;
    eventually("both reports", async || {
        (rates(&handle, Ask::default()).await.len() == 5 && named().await == 14.0).then_some(())
    })
    .await;

    let shared = [(Unused, "a", 9.0), (Idle, "", 64.0)];
    let only_a = Ask { cluster_ids: vec!["a".into()], ..by(CostGrouping::Workload) };
    let (web, db, build) =
        ((Pods, "a/shop/web", 4.0), (Pods, "a/shop/db", 2.0), (Pods, "greedy/ci/bu\"ild\n", 8.0));
    let (old, rest) = ((Other, "old", 32.0), (Other, "a", 1.0));
    for (request, expected) in [
        (Ask::default(), [&[(Pods, "a", 7.0), (Pods, "greedy", 8.0)][..], &shared, &[old]].concat()),
        (
            by(CostGrouping::Namespace),
            [&[(Pods, "a/shop", 7.0), (Pods, "greedy/ci", 8.0)][..], &shared, &[old]].concat(),
        ),
        (by(CostGrouping::Workload), [&[db, web, build][..], &shared, &[rest, old]].concat()),
        (only_a.clone(), vec![db, web, shared[0], rest]),
        (Ask { limit: 1, ..only_a }, vec![web, shared[0], (Other, "", 2.0), rest]),
        (Ask { namespace: "shop".into(), ..by(CostGrouping::Workload) }, vec![db, web, rest]),
    ] {
        let expected =
            Vec::from_iter(expected.into_iter().map(|(of, name, rate)| (of, name.to_owned(), rate)));
        assert_eq!(rates(&handle, request.clone()).await, expected, "{request:?}");
    }
    for (name, labels, value) in [
        ("cluster_dollars_per_hour", &[][..], 56.0),
        ("namespace_dollars_per_hour", &[], 47.0),
        ("namespace_dollars_per_hour", &["cluster=\"a\",namespace=\"shop\""], 7.0),
        ("workload_dollars_per_hour", &[r#"kind="Deployment",workload="bu\"ild\n""#], 8.0),
        ("unused_dollars_per_hour", &["cluster=\"a\""], 9.0),
        ("idle_dollars_per_hour", &[], 64.0),
    ] {
        assert_eq!(metric(&handle, name, labels).await, value, "{name} {labels:?}");
    }
    for bad in [
        Ask { days: 36, ..Default::default() },
        Ask { limit: -1, ..Default::default() },
        Ask { by: 9, ..Default::default() },
    ] {
        assert_eq!(
            workload_client(&handle).get_cost_history(bad).await.unwrap_err().code(),
            Code::InvalidArgument
        );
    }
    eventually("a cost", async || (total(&history(&handle, Ask::default()).await) > 0.0).then_some(())).await;
    stop(handle).await;
    let file: serde_json::Value = serde_json::from_slice(&fs::read(dir.path().join(FILE)).unwrap()).unwrap();
    let sum = |days: &serde_json::Value| {
        days.as_object().unwrap().values().map(|v| v.as_f64().unwrap()).sum::<f64>()
    };
    let dollars: f64 = file["series"].as_array().unwrap().iter().map(|series| sum(&series["dollars"])).sum();
    assert!(
        dollars > 0.0 && (dollars - sum(&file["recorded_seconds"]) / 3600.0 * 120.0).abs() < 1e-9,
        "{file}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_history_survives_a_restart_and_downtime_costs_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let last_week =
        (jiff::Timestamp::now() - jiff::SignedDuration::from_hours(7 * 24)).strftime("%F").to_string();
    let earlier = serde_json::json!({
        "version": 1,
        "recorded_seconds": {&last_week: 86_400},
        "series": [{"category": "idle", "dollars": {&last_week: 100.0}}],
    });
    fs::write(dir.path().join(FILE), earlier.to_string()).unwrap();
    let (_provider, handle) = fleet(dir.path(), vec![bound("m", "a", 3600.0)], 500).await;
    let before = eventually("new cost", async || {
        Some(total(&history(&handle, Ask::default()).await)).filter(|sum| *sum > 100.0)
    })
    .await;
    stop(handle).await;

    let (_provider, handle) = fleet(dir.path(), Vec::new(), 500).await;
    let after = history(&handle, Ask::default()).await;
    assert!((before - 1e-9..before + 60.0).contains(&total(&after)), "{before} {after:?}");
    assert_eq!(
        (after.recorded_seconds[..2].to_vec(), after.series[0].dollars[..2].to_vec()),
        (vec![86_400, 0], vec![100.0, 0.0])
    );
    assert!(after.days_unix_nanos.len() >= 8 && after.series.iter().all(|one| one.dollars_per_hour == 0.0));
    assert_eq!(history(&handle, Ask { days: 2, ..Default::default() }).await.days_unix_nanos.len(), 2);
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_history_is_kept_and_does_not_stop_the_shard() {
    let dir = tempfile::tempdir().unwrap();
    let contents = [r#"{"version": 1, "recorded_sec"#, r#"{"version": 2, "weeks": []}"#];
    for content in contents {
        fs::write(dir.path().join(FILE), content).unwrap();
        let (_provider, handle) = fleet(dir.path(), vec![bound("m", "a", 1.0)], 500).await;
        eventually("a new history", async || rates(&handle, Ask::default()).await.pop()).await;
        stop(handle).await;
        assert!(fs::read_to_string(dir.path().join(FILE)).unwrap().starts_with(r#"{"version":1,"#));
    }
    let kept = [1, 2].map(|n| fs::read_to_string(dir.path().join(format!("{FILE}.unreadable-{n}"))).unwrap());
    assert_eq!(kept, contents);
}

#[tokio::test(flavor = "multi_thread")]
async fn thousands_of_clusters_and_workloads_stay_bounded_and_still_add_up() {
    let machines =
        (0..5100).map(|n| bound(&format!("m-{n}"), &format!("c-{n}"), if n == 0 { 8000.0 } else { 1.0 }));
    let dir = tempfile::tempdir().unwrap();
    let (_provider, handle) = fleet(dir.path(), machines.collect(), 2000).await;
    let workloads = (0..6000).map(|n| workload(&format!("w-{n:04}"), if n == 5999 { 2.0 } else { 1.0 }));
    let _operator = reporting(&handle, "c-0", report(vec![("shop", workloads.collect())])).await;
    let widest = Ask { limit: 5000, ..by(CostGrouping::Workload) };
    let rates = eventually("the report", async || {
        Some(rates(&handle, widest.clone()).await)
            .filter(|all| all.iter().any(|(category, ..)| *category == Pods))
    })
    .await;
    assert_eq!(rates.iter().map(|(.., rate)| rate).sum::<f64>(), 13_099.0);
    assert_eq!(rates.iter().filter(|(category, ..)| *category == Pods).count(), 5000);
    assert!(rates.contains(&(Pods, "c-0/shop/w-5999".to_owned(), 2.0)));
    let (_, metrics) = get(handle.metrics_addr().unwrap(), "/metrics").await;
    let series = |name| metrics.matches(&format!("\nbigfleet_shard_{name}_dollars_per_hour{{")).count();
    assert_eq!(["cluster", "workload"].map(series), [501, 200]);
    assert_eq!(metric(&handle, "cluster_dollars_per_hour", &[]).await, 13_099.0);
    stop(handle).await;
}
