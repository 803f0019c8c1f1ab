//! Metrics from workload reports and prices. Their labels are names from clusters, so only the largest values
//! get a series.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::AddAssign;

use bigfleet_engine::fleet_policy::Commitment;
use bigfleet_net::metrics::{OwnedLabels, gauges};
use itertools::Itertools as _;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::{FloatGauge, OTHER_CLUSTERS, float, float_owned};
use crate::cost_history::{Category, Level, Sheet};
use crate::published::Bills;
use crate::workload_reports::Snapshot;

const CLUSTERS: usize = 500;
const NAMESPACES: usize = 1000;
const WORKLOADS: usize = 200;
/// Not a namespace's name, because it contains a space.
const OTHER_NAMESPACES: &str = "other namespaces";

/// The handles, and the series that they export.
#[derive(Debug)]
pub(crate) struct CostMetrics {
    total: FloatGauge,
    clusters: Series<1, FloatGauge>,
    unused: Series<1, FloatGauge>,
    idle: FloatGauge,
    namespaces: Series<2, FloatGauge>,
    workloads: Series<4, FloatGauge>,
    unreported_pods: Series<1, Gauge>,
    commitment_use: Series<1, FloatGauge>,
    commitment_waste: Series<1, FloatGauge>,
}

impl CostMetrics {
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let r = registry.sub_registry_with_prefix("bigfleet_shard");
        let total = float(
            r,
            "dollars_per_hour",
            "What the shard pays in an hour, with commitments, whether they are used or not",
        );
        let clusters = float_owned(r, "cluster_dollars_per_hour", "Hourly price of a cluster's machines");
        let unused = float_owned(
            r,
            "unused_dollars_per_hour",
            "The part of the hourly price of a cluster's machines that no pod requests",
        );
        let idle = float(
            r,
            "idle_dollars_per_hour",
            "Hourly price of the machines that belong to no cluster, and of unused commitments",
        );
        let namespaces = float_owned(
            r,
            "namespace_dollars_per_hour",
            "Hourly cost of what a namespace's pods request, for the 1,000 most expensive namespaces",
        );
        let workloads = float_owned(
            r,
            "workload_dollars_per_hour",
            "Hourly cost of what a workload's pods request, for the 200 most expensive workloads",
        );
        let unreported_pods = gauges(
            r,
            "unreported_pods",
            "Pending pods that nothing reports as demand, so that no machine is bought for them",
        );
        let commitment_use =
            float_owned(r, "commitment_used_ratio", "The part of a commitment that hosts use");
        let commitment_waste = float_owned(
            r,
            "commitment_waste_dollars_per_hour",
            "Hourly price of the unused part of a commitment",
        );
        Self {
            total,
            commitment_use: Series::new(commitment_use, ["commitment"], Commitment::MAX),
            commitment_waste: Series::new(commitment_waste, ["commitment"], Commitment::MAX),
            clusters: Series::new(clusters, ["cluster"], CLUSTERS),
            unused: Series::new(unused, ["cluster"], CLUSTERS),
            idle,
            namespaces: Series::new(namespaces, ["cluster", "namespace"], NAMESPACES),
            workloads: Series::new(workloads, ["cluster", "namespace", "kind", "workload"], WORKLOADS),
            unreported_pods: Series::new(unreported_pods, ["cluster"], CLUSTERS),
        }
    }

    pub(crate) fn publish_reports(&mut self, reports: &Snapshot) {
        let pods = reports.iter().map(|(cluster, known)| ([cluster.as_str()], known.unreported_pods()));
        self.unreported_pods.replace(pods, Some([OTHER_CLUSTERS]), Gauge::set);
    }

    pub(crate) fn publish_costs(&mut self, bills: &Bills, rates: &Sheet) {
        let of = |category| rates.iter().filter(move |(key, _)| key.category == category);
        self.total.set(bills.total());
        self.idle.set(bills.idle);
        let active = bills.commitments.iter().filter(|one| !one.has_expired);
        let uses = active.clone().filter_map(|one| {
            let covers = one.covers.as_ref().filter(|covers| covers.bound > 0.0)?;
            Some(([one.name.as_str()], covers.used / covers.bound))
        });
        self.commitment_use.replace(uses, None, FloatGauge::set);
        let priced = active.filter(|one| one.price_problem.is_empty());
        let waste = priced.map(|one| ([one.name.as_str()], one.waste_per_hour));
        self.commitment_waste.replace(waste, None, FloatGauge::set);
        let clusters = bills.clusters.iter().map(|(cluster, rate)| ([cluster.as_str()], *rate));
        self.clusters.replace(clusters, Some([OTHER_CLUSTERS]), FloatGauge::set);
        let unused = of(Category::Unused).map(|(key, rate)| ([key.cluster.as_str()], *rate));
        self.unused.replace(unused, Some([OTHER_CLUSTERS]), FloatGauge::set);
        let others = [OTHER_CLUSTERS, OTHER_NAMESPACES];
        let namespaces = of(Category::Pods).chain(of(Category::Unknown)).map(|(key, rate)| {
            let is_named = key.level() >= Level::Namespace;
            (if is_named { [key.cluster.as_str(), &key.namespace] } else { others }, *rate)
        });
        self.namespaces.replace(namespaces, Some(others), FloatGauge::set);
        let workloads = rates.iter().filter(|(key, _)| key.level() == Level::Workload);
        let workloads = workloads.map(|(key, rate)| (key.names(Level::Workload), *rate));
        self.workloads.replace(workloads, None, FloatGauge::set);
    }
}

/// A family whose series are replaced as a whole. Clearing it first would let a scrape find it empty.
#[derive(Debug)]
struct Series<const N: usize, M> {
    family: Family<OwnedLabels<N>, M>,
    labels: [&'static str; N],
    limit: usize,
    exported: Vec<OwnedLabels<N>>,
}

impl<const N: usize, M: Default> Series<N, M> {
    fn new(family: Family<OwnedLabels<N>, M>, labels: [&'static str; N], limit: usize) -> Self {
        Self { family, labels, limit, exported: Vec::new() }
    }

    /// Exports the largest sums of `values`, and all others under the label values `rest`.
    fn replace<'a, T: Copy + Default + PartialOrd + AddAssign>(
        &mut self,
        values: impl Iterator<Item = ([&'a str; N], T)>,
        rest: Option<[&'a str; N]>,
        set: impl Fn(&M, T) -> T,
    ) {
        let mut sums: BTreeMap<[&str; N], T> = BTreeMap::new();
        values.for_each(|(names, value)| *sums.entry(names).or_default() += value);
        let largest_first =
            sums.into_iter().sorted_by(|(_, a), (_, b)| b.partial_cmp(a).unwrap_or(Ordering::Equal));
        let mut exported: BTreeMap<OwnedLabels<N>, T> = BTreeMap::new();
        for (rank, (names, value)) in largest_first.enumerate() {
            let Some(names) = (rank < self.limit).then_some(names).or(rest) else { break };
            let labels = std::array::from_fn(|i| (self.labels[i], names[i].to_owned()));
            *exported.entry(labels).or_default() += value;
        }
        for (labels, value) in &exported {
            set(&self.family.get_or_create(labels), *value);
        }
        for labels in self.exported.iter().filter(|labels| !exported.contains_key(*labels)) {
            self.family.remove(labels);
        }
        self.exported = exported.into_keys().collect();
    }
}
