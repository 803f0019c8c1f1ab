//! The counts that cases and tests assert on.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use bigfleet_case_file::{Count, Expectation};

use crate::history::{Call, Event};
use crate::kube::objects::{Node, Phase, Pod, ZONE};
use crate::kube::others::has_condition;
use crate::provider::Slot;
use crate::time::seconds;
use crate::world::World;

/// The counts of a case file's `# expect:` line, which `docs/reference/case-file.md` defines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Figure(pub(crate) bigfleet_case_file::Figure);

impl Figure {
    /// Checks expectations such as `running==10 machines<=3`.
    ///
    /// # Errors
    /// An expectation is malformed or does not hold.
    pub fn expect(&self, expectations: &str) -> Result<()> {
        let tests = Expectation::parse_all(expectations)?;
        ensure!(tests.iter().all(|test| test.holds(&self.0)), "expected {expectations}, found {}", self.0);
        Ok(())
    }
}

impl World {
    /// The NodePools for which the API server refuses Karpenter's claims now.
    #[must_use]
    pub fn held_pools(&self, cluster: usize) -> &[String] {
        let cluster = &self.sites[cluster].cluster;
        let gate = cluster
            .gate
            .as_ref()
            .filter(|(_, at)| self.now.since(*at).as_secs() <= 45 && !cluster.lacks_gate);
        gate.map_or(&[], |(gate, _)| &gate.held)
    }

    /// The spec of a CapacityPool; null if there is none.
    #[must_use]
    pub fn pool_spec(&self, cluster: usize, name: &str) -> &serde_json::Value {
        self.sites[cluster]
            .cluster
            .other("CapacityPool", name)
            .map_or(&serde_json::Value::Null, |pool| &pool["spec"])
    }

    /// The status of a CapacityPool; null if there is none.
    #[must_use]
    pub fn pool_status(&self, cluster: usize, name: &str) -> &serde_json::Value {
        self.sites[cluster]
            .cluster
            .other("CapacityPool", name)
            .map_or(&serde_json::Value::Null, |pool| &pool["status"])
    }

    /// The figure of one cluster.
    #[must_use]
    pub fn figure(&self, cluster: usize) -> Figure {
        let count = |is: fn(&Event) -> bool| {
            let here = self.history().iter().filter(|entry| entry.cluster.is_none_or(|at| at == cluster));
            here.filter(|entry| is(&entry.event)).count()
        };
        let cut = self.history().iter().filter_map(|entry| match &entry.event {
            Event::GraceCut { pod, node } if entry.cluster == Some(cluster) => Some((pod, node)),
            _ => None,
        });
        let requests = |condition| {
            self.sites[cluster]
                .cluster
                .others_of("ProvisioningRequest")
                .filter(|(_, one)| has_condition(one, condition))
                .count()
        };
        let here = &self.sites[cluster].cluster;
        let mut counts = Vec::from([
            (
                Count::Old,
                here.nodes.values().filter_map(uid).filter(|uid| self.marked.contains(*uid)).count(),
            ),
            (Count::Requests, here.requests.len()),
            (
                Count::Daemons,
                self.running_pods_and_daemons(cluster).filter(|pod| pod.is_owned_by("DaemonSet")).count(),
            ),
            (Count::DaemonsKilled, here.daemons_killed),
            (Count::Provisioned, requests("Provisioned")),
            (Count::Failed, requests("Failed")),
            (Count::Cents, self.provider.bound_to(cluster).map(Slot::cents).sum()),
            (Count::Running, self.running(cluster)),
            (Count::Pending, self.pending_pods(cluster).count()),
            (Count::Untold, self.pending_pods(cluster).filter(|pod| pod.warned.is_none()).count()),
            (Count::Machines, self.provider.bound_to(cluster).count()),
            (Count::Cordoned, self.nodes_in_use(cluster).filter(|node| node.is_cordoned()).count()),
            (Count::Upcoming, self.sites[cluster].stored.upcoming.len()),
            (Count::Joins, count(|event| matches!(event, Event::Joined { .. }))),
            (Count::Creates, count(|event| matches!(event, Event::Called { call: Call::Create, .. }))),
            (Count::Deletes, count(|event| matches!(event, Event::Called { call: Call::Delete, .. }))),
            (Count::Evictions, count(|event| matches!(event, Event::Evicted { .. }))),
            (Count::Killed, count(|event| matches!(event, Event::Killed { .. }))),
            (Count::GraceCut, cut.collect::<BTreeSet<_>>().len()),
        ]);
        if let Some((_, app, fewest)) = &self.tracked {
            let pods = self.running_pods(cluster).filter(|pod| pod.labels().get("app") == Some(app));
            let hosts: BTreeSet<&str> = pods.filter_map(Pod::node).collect();
            let zones: BTreeSet<_> = hosts.iter().map(|host| here.nodes[*host].label(ZONE)).collect();
            counts.extend([
                (Count::FewestReady, *fewest),
                (Count::Hosts, hosts.len()),
                (Count::Zones, zones.len()),
            ]);
        }
        Figure(counts.into_iter().collect())
    }

    /// From now on, `old` counts how many of the present Nodes are left.
    pub(crate) fn mark(&mut self, cluster: usize) {
        self.marked = self.sites[cluster].cluster.nodes.values().filter_map(uid).cloned().collect();
    }

    /// From now on, `fewest_ready` follows the pods that have this value in their `app` label.
    pub fn track(&mut self, cluster: usize, app: &str) {
        self.tracked = Some((cluster, app.to_owned(), usize::MAX));
        self.update_tracked();
    }

    pub(crate) fn update_tracked(&mut self) {
        let Some((cluster, app, fewest)) = &mut self.tracked else { return };
        let pods = self.sites[*cluster].cluster.pods.values();
        let ready = pods.filter(|pod| pod.serves() && pod.labels().get("app") == Some(app));
        *fewest = ready.count().min(*fewest);
    }

    /// Checks expectations about a cluster's [`Figure`], and that the history has no defect.
    ///
    /// # Errors
    /// The first defect, or the first expectation that is malformed or does not hold.
    pub fn expect(&self, cluster: usize, expectations: &str) -> Result<()> {
        if let Some(defect) = self.history().iter().find(|entry| matches!(entry.event, Event::Defect(_))) {
            bail!("{defect}");
        }
        self.figure(cluster).expect(expectations)
    }

    /// How many pods run on Ready nodes and are not being deleted.
    #[must_use]
    pub fn running(&self, cluster: usize) -> usize {
        self.running_pods(cluster).count()
    }

    /// Whether a pod is bound to a node, which may have been deleted.
    #[must_use]
    pub fn has_bound_pods(&self, cluster: usize, node: &str) -> bool {
        self.sites[cluster].cluster.pods.values().any(|pod| pod.is_workload() && pod.node() == Some(node))
    }

    /// Whether a pod runs on a node.
    #[must_use]
    pub fn has_pods(&self, cluster: usize, node: &str) -> bool {
        self.running_pods(cluster).any(|pod| pod.node() == Some(node))
    }

    /// The names of a cluster's Nodes, without those that were left behind.
    #[must_use]
    pub fn nodes(&self, cluster: usize) -> Vec<String> {
        self.nodes_in_use(cluster).map(|node| node.name().to_owned()).collect()
    }

    /// The node of the first running pod whose name starts with `prefix`.
    #[must_use]
    pub fn node_of(&self, cluster: usize, prefix: &str) -> Option<String> {
        self.running_pods(cluster).find(|pod| pod.name().starts_with(prefix))?.node().map(str::to_owned)
    }

    /// The total cost of the machines bound to a cluster, in dollars per hour.
    #[must_use]
    pub fn cost(&self, cluster: usize) -> f64 {
        self.provider.bound_to(cluster).map(|slot| slot.class.price_per_hour).sum()
    }

    /// Advances time until no pod, Node or `UpcomingNode` has changed for `quiet`, checking every two
    /// seconds.
    ///
    /// # Errors
    /// The clusters have not settled after `limit` plus `quiet`.
    pub fn settle(&mut self, quiet: Duration, limit: Duration) -> Result<()> {
        let (start, mut changed, mut last) = (self.now, self.now, self.summary());
        while self.now.since(changed) < quiet {
            ensure!(
                self.now.since(start) <= limit + quiet,
                "still changing after {} s",
                (limit + quiet).as_secs()
            );
            self.run_for(seconds(2))?;
            let summary = self.summary();
            if summary != last {
                (changed, last) = (self.now, summary);
            }
        }
        Ok(())
    }

    /// A human-readable list of every Node with its pods, the Pending pods and the `UpcomingNode` objects.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut text = String::new();
        for (at, site) in self.sites.iter().enumerate() {
            for (name, node) in &site.cluster.nodes {
                let cordoned = if node.is_cordoned() { " cordoned" } else { "" };
                let unready = if node.is_ready() { "" } else { " NotReady" };
                let pods = site.cluster.pods_on(name).filter(|pod| pod.is_workload() && pod.is_active());
                let pods: Vec<&str> = pods.map(Pod::name).collect();
                let _ = writeln!(text, "c{at} {name}{cordoned}{unready}: {}", pods.join(" "));
            }
            let pending: Vec<&str> = self.pending_pods(at).map(Pod::name).collect();
            let upcoming = site.stored.upcoming.iter().map(|(id, node)| format!("{id}={:?}", node.phase));
            let _ = writeln!(text, "c{at} pending: {}", pending.join(" "));
            let _ = writeln!(text, "c{at} upcoming: {}", upcoming.collect::<Vec<_>>().join(" "));
        }
        text
    }

    pub(crate) fn pending_pods(&self, cluster: usize) -> impl Iterator<Item = &Pod> {
        self.sites[cluster]
            .cluster
            .pods
            .values()
            .filter(|pod| pod.is_workload() && pod.phase == Phase::Pending)
    }

    fn running_pods(&self, cluster: usize) -> impl Iterator<Item = &Pod> {
        self.running_pods_and_daemons(cluster).filter(|pod| pod.is_workload())
    }

    fn running_pods_and_daemons(&self, cluster: usize) -> impl Iterator<Item = &Pod> {
        let cluster = &self.sites[cluster].cluster;
        cluster.pods.values().filter(|pod| {
            pod.phase == Phase::Running
                && pod.deletion.is_none()
                && pod.ready_from.is_none_or(|at| at <= cluster.now)
                && pod.fails_from.is_none_or(|at| cluster.now < at)
                && pod.node().and_then(|node| cluster.nodes.get(node)).is_some_and(Node::is_ready)
        })
    }

    fn nodes_in_use(&self, cluster: usize) -> impl Iterator<Item = &Node> {
        let bound: BTreeSet<String> = self.provider.bound_to(cluster).filter_map(Slot::node).collect();
        self.sites[cluster]
            .cluster
            .nodes
            .values()
            .filter(move |node| node.kubelet_runs || bound.contains(node.name()))
    }
}

fn uid(node: &Node) -> Option<&String> {
    node.object.metadata.uid.as_ref()
}
