//! The scheduler's filters: on which nodes a pod may run.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{ContainerPort, Taint, TopologySpreadConstraint};

use super::Cluster;
use super::amounts::Amounts;
use super::matching::{
    affinity_terms, anti_affinity_terms, node_affinity_holds, selects, term_matches, tolerates_node,
    toleration_for,
};
use super::nodes::UNSCHEDULABLE;
use super::objects::{Node, Phase, Pod};
use super::summary::Key;

/// A node and the pods that use its capacity, including terminating ones.
#[derive(Debug, Clone)]
pub(crate) struct NodeView<'a> {
    pub(crate) node: &'a Node,
    pub(crate) free: Amounts,
    pub(crate) pods: Vec<&'a Pod>,
}

impl<'a> NodeView<'a> {
    pub(crate) fn empty(node: &'a Node) -> Self {
        Self { node, free: node.allocatable.clone(), pods: Vec::new() }
    }

    pub(crate) fn add(&mut self, pod: &'a Pod) {
        self.free.subtract(&pod.requests);
        self.pods.push(pod);
    }

    pub(crate) fn remove(&mut self, pod: &Pod) {
        if let Some(at) = self.pods.iter().position(|other| std::ptr::eq(*other, pod)) {
            self.free.add(&pod.requests);
            self.pods.remove(at);
        }
    }
}

/// A snapshot of a cluster for trial placements.
#[derive(Debug, Clone)]
pub(crate) struct View<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) nodes: Vec<NodeView<'a>>,
}

/// A topology key and one of its values.
type Domain<'a> = (&'a str, &'a str);

/// The topology constraints that the cluster's other pods impose on one pod.
struct Topology<'a> {
    /// Domains that anti-affinity rules out, in either direction.
    forbidden: BTreeSet<Domain<'a>>,
    /// Domains with a pod that matches all of its affinity terms.
    attracting: BTreeSet<Domain<'a>>,
    /// For each enforced spread constraint: its key, and the domains that may take one more pod.
    spread: Vec<(&'a str, BTreeSet<&'a str>)>,
}

impl<'a> View<'a> {
    pub(crate) fn of(cluster: &'a Cluster) -> Self {
        let mut nodes: Vec<_> = cluster.nodes.values().map(NodeView::empty).collect();
        let positions: BTreeMap<Key, usize> =
            cluster.nodes.keys().map(|name| Key::of(name)).zip(0..).collect();
        for pod in cluster.pods.values().filter(|pod| pod.phase != Phase::Succeeded) {
            if let Some(&at) = pod.summary.node.and_then(|node| positions.get(&node)) {
                nodes[at].add(pod);
            }
        }
        Self { cluster, nodes }
    }

    pub(crate) fn position(&self, node: &str) -> Option<usize> {
        self.nodes.iter().position(|one| one.node.name() == node)
    }

    /// The nodes on which the pod may run, by index.
    pub(crate) fn feasible(&self, pod: &'a Pod) -> Vec<usize> {
        let mut nodes: Vec<usize> = (0..self.nodes.len()).filter(|at| self.has_room(pod, *at)).collect();
        if !nodes.is_empty() {
            let topology = self.topology(pod);
            nodes.retain(|at| topology.allows(pod, self.nodes[*at].node));
        }
        nodes
    }

    pub(crate) fn fits(&self, pod: &'a Pod, at: usize) -> bool {
        self.has_room(pod, at) && self.topology(pod).allows(pod, self.nodes[at].node)
    }

    /// The filters that look at one node only.
    pub(crate) fn has_room(&self, pod: &Pod, at: usize) -> bool {
        let NodeView { node, free, pods } = &self.nodes[at];
        let spec = pod.spec();
        let tolerates_cordon = || {
            let taint =
                Taint { key: UNSCHEDULABLE.to_owned(), effect: "NoSchedule".to_owned(), ..Taint::default() };
            toleration_for(spec, &taint).is_some()
        };
        free.holds(&pod.requests)
            && (!node.is_cordoned() || tolerates_cordon())
            && tolerates_node(spec, node)
            && node_affinity_holds(spec, node)
            && host_ports(pod)
                .all(|port| !pods.iter().flat_map(|pod| host_ports(pod)).any(|used| clash(port, used)))
            && self.drivers_allow(pod, at)
            && self.cluster.volumes_allow(pod, node)
    }

    fn topology(&self, pod: &'a Pod) -> Topology<'a> {
        let (mut forbidden, mut attracting) = (BTreeSet::new(), BTreeSet::new());
        let (affinity, anti_affinity) = (affinity_terms(pod), anti_affinity_terms(pod));
        for NodeView { node, pods, .. } in &self.nodes {
            let domain = |key: &'a String| Some((key.as_str(), node.label(key)?));
            let has_terms = !(affinity.is_empty() && anti_affinity.is_empty());
            for other in pods.iter().filter(|other| has_terms || other.summary.has_anti_affinity) {
                let theirs = anti_affinity_terms(other).iter().filter(|term| term_matches(term, other, pod));
                let ours = anti_affinity.iter().filter(|term| term_matches(term, pod, other));
                for term in theirs.chain(ours) {
                    forbidden.extend(domain(&term.topology_key));
                }
                if !affinity.is_empty() && affinity.iter().all(|term| term_matches(term, pod, other)) {
                    attracting.extend(affinity.iter().filter_map(|term| domain(&term.topology_key)));
                }
            }
        }
        let spread = enforced_spread(pod).map(|one| (one.topology_key.as_str(), self.open_domains(pod, one)));
        Topology { forbidden, attracting, spread: spread.collect() }
    }

    /// The domains in which one more pod keeps the skew within its limit.
    fn open_domains(&self, pod: &Pod, constraint: &TopologySpreadConstraint) -> BTreeSet<&'a str> {
        let matches = |other: &Pod| {
            let mut keys = constraint.match_label_keys.iter().flatten();
            other.namespace() == pod.namespace()
                && selects(constraint.label_selector.as_ref(), other.labels())
                && keys
                    .all(|key| pod.labels().get(key).is_none_or(|own| other.labels().get(key) == Some(own)))
        };
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for NodeView { node, pods, .. } in &self.nodes {
            // By default, cordoned and unready nodes still define domains.
            let eligible = enforced_spread(pod).all(|one| node.label(&one.topology_key).is_some())
                && (constraint.node_affinity_policy.as_deref() == Some("Ignore")
                    || node_affinity_holds(pod.spec(), node))
                && (constraint.node_taints_policy.as_deref() != Some("Honor")
                    || tolerates_node(pod.spec(), node));
            if let Some(value) = node.label(&constraint.topology_key).filter(|_| eligible) {
                let count = pods.iter().filter(|other| other.deletion.is_none() && matches(other)).count();
                *counts.entry(value).or_default() += count;
            }
        }
        let size = |number: i32| usize::try_from(number).unwrap_or(0);
        let too_few_domains = counts.len() < size(constraint.min_domains.unwrap_or(1));
        let least = if too_few_domains { 0 } else { counts.values().copied().min().unwrap_or(0) };
        let limit = least + size(constraint.max_skew);
        let own = usize::from(matches(pod));
        counts.into_iter().filter(|(_, count)| count + own <= limit).map(|(value, _)| value).collect()
    }
}

impl Topology<'_> {
    fn allows(&self, pod: &Pod, node: &Node) -> bool {
        let terms = affinity_terms(pod);
        // The first pod of a group with affinity to itself may go to any node that has the topology keys.
        let is_first = self.attracting.is_empty() && terms.iter().all(|term| term_matches(term, pod, pod));
        let attracted = terms.iter().all(|term| {
            let key = term.topology_key.as_str();
            node.label(key).is_some_and(|value| is_first || self.attracting.contains(&(key, value)))
        });
        attracted
            && !self.forbidden.iter().any(|(key, value)| node.label(key) == Some(value))
            && self.spread.iter().all(|(key, open)| node.label(key).is_some_and(|value| open.contains(value)))
    }
}

pub(crate) fn enforced_spread(pod: &Pod) -> impl Iterator<Item = &TopologySpreadConstraint> {
    let all = pod.spec().topology_spread_constraints.iter().flatten();
    all.filter(|constraint| constraint.when_unsatisfiable == "DoNotSchedule")
}

fn host_ports(pod: &Pod) -> impl Iterator<Item = &ContainerPort> {
    let ports = pod.spec().containers.iter().flat_map(|container| container.ports.iter().flatten());
    ports.filter(|port| port.host_port.is_some_and(|number| number > 0))
}

fn clash(a: &ContainerPort, b: &ContainerPort) -> bool {
    let any_address = |port: &ContainerPort| matches!(port.host_ip.as_deref(), None | Some("" | "0.0.0.0"));
    a.host_port == b.host_port
        && a.protocol.as_deref().unwrap_or("TCP") == b.protocol.as_deref().unwrap_or("TCP")
        && (any_address(a) || any_address(b) || a.host_ip == b.host_ip)
}
