//! The shard's `/metrics` against `tests/fixtures/metrics.txt`, the names, types and labels that dashboards rely on.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::{ClusterCapacityNeeds, MachineState};
use bigfleet_provider_kit::Instance;
use bigfleet_shard::service::Handle;

use crate::shell_flow::{cloud, cycles, hosts, shard};
use crate::shell_operator::{Operator, pods};
use crate::shell_shard::{eventually, get, metric, stop};
use crate::shell_workloads::{report, workload};

const LISTED: &str = include_str!("../fixtures/metrics.txt");

#[derive(Debug, Default)]
struct Family {
    kind: String,
    labels: BTreeSet<String>,
    /// The finite bucket bounds of a histogram's first series.
    bounds: Vec<f64>,
    values: Vec<f64>,
}

impl Family {
    /// As in the fixture: name, type, labels, and a histogram's first bound and number of bounds.
    fn line(&self, name: &str) -> String {
        assert!(
            self.bounds.windows(2).all(|pair| (pair[1] / pair[0] - 2.0).abs() < 1e-9),
            "{name}: {self:?}"
        );
        let buckets = self.bounds.first().map(|first| format!("buckets={first}x{}", self.bounds.len()));
        let words = [name.to_owned(), self.kind.clone()].into_iter().chain(self.labels.iter().cloned());
        words.chain(buckets).collect::<Vec<_>>().join(" ")
    }
}

async fn scrape(shard: &Handle) -> BTreeMap<String, Family> {
    let (_, text) = get(shard.metrics_addr().unwrap(), "/metrics").await;
    let mut families: Vec<(String, Family)> = Vec::new();
    for line in text.lines() {
        if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
            let suffix = if kind == "counter" && !name.ends_with("_total") { "_total" } else { "" };
            families.push((format!("{name}{suffix}"), Family { kind: kind.to_owned(), ..Family::default() }));
        } else if let Some((series, value)) = line.rsplit_once(' ').filter(|_| !line.starts_with('#')) {
            let family = &mut families.last_mut().unwrap().1;
            family.values.push(value.parse().unwrap());
            let labels = series.split_once('{').map_or("", |(_, labels)| labels.trim_end_matches("\"}"));
            for (key, value) in labels.split("\",").filter_map(|label| label.split_once("=\"")) {
                if key != "le" {
                    family.labels.insert(key.to_owned());
                } else if let Some(bound) = value.parse().ok().filter(|bound: &f64| bound.is_finite())
                    && family.bounds.last().is_none_or(|last| *last < bound)
                {
                    family.bounds.push(bound);
                }
            }
        }
    }
    families.into_iter().filter(|(name, _)| name.starts_with("bigfleet_shard_")).collect()
}

fn listed() -> impl Iterator<Item = &'static str> {
    LISTED.lines().filter(|line| !line.starts_with('#'))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_exposition_has_exactly_the_listed_names_types_labels_and_buckets() {
    // A family shows its labels only once it has a series: bind, fail, fall short and send a bad roll-up.
    let priced = hosts(2).map(|host| Instance { price_per_hour: 1.0, ..host });
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(priced).await);
    let shard = shard(dir.path(), cloud.dial_addr()).await;
    let mut operator = Operator::hello(shard.grpc_addr(), "a").await;
    let workload_report = Some(report(vec![("shop", vec![workload("web", 0.5)])]));
    operator.send(ClusterCapacityNeeds { needs: vec![pods(6)], workload_report, ..Default::default() }).await;
    operator.work_until_all(2, MachineState::Configured, b"join").await;
    assert!(cloud.control().fail_machine("m-00", "power loss").await.unwrap());
    operator.until_state(1, MachineState::Failed).await;
    assert_eq!(operator.rollup_of("b", Vec::new()).await.echo, "rollup_rejected");
    cycles(shard.grpc_addr(), 2).await;
    eventually("a cost", async || {
        (metric(&shard, "workload_dollars_per_hour", &[]).await > 0.0).then_some(())
    })
    .await;

    let exposed: BTreeSet<String> =
        scrape(&shard).await.iter().map(|(name, family)| family.line(name)).collect();
    let listed: BTreeSet<String> = listed().map(str::to_owned).collect();
    let (missing, unlisted): (Vec<_>, Vec<_>) =
        (listed.difference(&exposed).collect(), exposed.difference(&listed).collect());
    assert!(
        missing.is_empty() && unlisted.is_empty(),
        "not exposed: {missing:#?}\nnot in metrics.txt: {unlisted:#?}"
    );
    stop(shard).await;
    cloud.shutdown().await.unwrap();
}

/// `rate()` misses the first event of a series that appears with it. Series by cluster cannot be known in advance.
#[tokio::test(flavor = "multi_thread")]
async fn every_counter_exists_at_zero_from_the_start() {
    // The provider never answers, so no List can end before the scrape.
    let (dir, provider) = (tempfile::tempdir().unwrap(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let options = crate::shell_shard::options(dir.path(), provider.local_addr().unwrap());
    let shard = crate::shell_shard::start(options).await;
    let families = scrape(&shard).await;
    let counters = listed().filter(|line| line.contains(" counter") && !line.contains(" cluster"));
    let at_zero =
        |family: &Family| !family.values.is_empty() && family.values.iter().all(|value| *value == 0.0);
    let wrong: Vec<&str> =
        counters.filter(|line| !families.get(line.split(' ').next().unwrap()).is_some_and(at_zero)).collect();
    assert_eq!(wrong, [""; 0]);
    stop(shard).await;
}
