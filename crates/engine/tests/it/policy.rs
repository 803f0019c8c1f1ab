//! The fleet policy. Most examples run twice: with plain rows, and with rows that have units.

mod limits;
mod preemption;
mod properties;
mod protections;

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::fleet_policy::{ClusterRules, FleetPolicy, Measure, PreemptionRate};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{CapacityType, NanoDollars, Operator, Protection, ResourceName, keys};

use crate::dsl::{M, N, cluster, count, need, reclaim_after};
use crate::packing::scene::{Scene, pods, report, slot, used};

/// `"fleet dollars=2; each machines=5; a floor=3 ceiling=100"`. A rate is per ten minutes.
pub(crate) fn parse(text: &str) -> FleetPolicy {
    let mut policy = FleetPolicy::default();
    for (subject, words) in text.split(';').filter_map(|entry| entry.trim().split_once(' ')) {
        let mut rules = ClusterRules::default();
        for word in words.split_whitespace() {
            let (key, value) = word.split_once('=').unwrap_or((word, ""));
            let (number, cpu) =
                (|| value.parse::<i64>().unwrap(), Measure::Resource(ResourceName::new("cpu")));
            let dollars = || NanoDollars::from_dollars(value.parse().unwrap()).unwrap().nano();
            match key {
                "machines" => _ = rules.limits.insert(Measure::Machines, number()),
                "dollars" => _ = rules.limits.insert(Measure::Dollars, dollars()),
                "cpu" => _ = rules.limits.insert(cpu, 1000 * number()),
                "floor" => _ = rules.floor.insert(Measure::Machines, number()),
                "floor-cpu" => _ = rules.floor.insert(cpu, 1000 * number()),
                "ceiling" => rules.max_priority = Some(value.parse().unwrap()),
                "rate" => rules.preemption_rate = Some(rate(value.parse().unwrap())),
                "spare-pinned" => rules.spare_pinned = true,
                "ignore" => rules
                    .ignored_protections
                    .extend(Protection::ALL.into_iter().find(|kind| kind.name() == value)),
                "trust" => rules.trust_group = Some(value.into()),
                "on-demand" => rules.capacity_types = Some(vec![CapacityType::OnDemand]),
                "no-surge" => rules.surge = false,
                _ => panic!("{word}"),
            }
        }
        match subject {
            "fleet" => policy.fleet_limits = rules.limits,
            "each" => policy.defaults = Arc::new(rules),
            name => _ = policy.clusters.insert(cluster(name), Arc::new(rules)),
        }
    }
    policy
}

fn rate(machines: u32) -> PreemptionRate {
    PreemptionRate::new(machines, Duration::from_mins(10))
}

/// Demand for whole machines of 8 cores.
fn wish(priority: i32, machines: u64) -> N {
    need(priority, &format!("cpu={}", 8 * machines)).floor("cpu=8")
}

fn gang(priority: i32, machines: u64) -> N {
    wish(priority, machines).group("gang").requires(keys::ZONE, Operator::Same, &[])
}

/// On-demand slots of 8 cores at $1 an hour.
fn offers(count: usize, prefix: &str) -> Vec<M> {
    (0..count)
        .map(|at| slot(&format!("{prefix}{at}"), 8, 1.0).zone("z").paid(CapacityType::OnDemand))
        .collect()
}

/// Such machines in a cluster, named after it.
fn nodes(count: usize, cluster: &str) -> Vec<M> {
    offers(count, cluster).into_iter().map(|m| m.configured(cluster)).collect()
}

struct Example {
    scene: Scene,
    by_units: bool,
}

/// Runs `test` for both kinds of row.
fn each_mode(machines: &[Vec<M>], policy: &str, test: impl Fn(&mut Example)) {
    for by_units in [false, true] {
        let mut scene = Scene::with(reclaim_after(600), &machines.concat());
        scene.under(policy);
        test(&mut Example { scene, by_units });
    }
}

impl Example {
    /// Adds demand that no machine of the cluster serves yet.
    fn want(&mut self, cluster: &str, row: &N) -> &mut Self {
        let machines = (row.build().aggregate.get("cpu") / 8000).unsigned_abs();
        match self.by_units {
            true => self.scene.want(cluster, row, &[pods(machines, "cpu=8")]),
            false => self.scene.apply(cluster, row, None),
        };
        self
    }

    /// Reports pods of this priority on all machines of a cluster.
    fn busy(&mut self, cluster: &str, priority: i32) -> &mut Self {
        let ids = Vec::from_iter(self.scene.machines.keys().map(ToString::to_string));
        let nodes = Vec::from_iter(ids.iter().map(|id| (id.as_str(), used(NodeUse::Busy, priority))));
        self.scene.report(cluster, report(&nodes));
        self
    }

    /// Decides, and counts the actions of a kind.
    fn count(&mut self, kind: &str) -> usize {
        self.scene.decide();
        count(&self.scene.last, kind)
    }

    /// The only restraint of the last decision.
    fn restraint(&self) -> String {
        let all = Vec::from_iter(self.scene.last.restraints.values().map(ToString::to_string));
        assert_eq!(all.len(), 1, "{all:?}");
        all[0].trim_start_matches("the fleet policy ").to_owned()
    }
}
