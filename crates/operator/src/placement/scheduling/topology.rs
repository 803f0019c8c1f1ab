//! The constraints that other pods put on one pod: host ports, affinity, anti-affinity and topology spread.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::keys;

use super::simulation::{Occupant, Simulation, Site};
use crate::objects::Node;
use crate::placement::model::cluster::Cluster;
use crate::placement::model::matching::{ports_conflict, selects, selects_node, tolerates, tolerates_cordon};
use crate::placement::model::objects::{PodSpec, PodTerm, Spread};

/// The topology constraints of one pod spec, evaluated against a [`Simulation`] and kept current by [`Topology::add`].
#[derive(Debug)]
pub(crate) struct Topology<'a> {
    spec: &'a PodSpec,
    /// Nodes on which one of its host ports is taken.
    port_conflicts: BTreeSet<&'a str>,
    /// By topology key, the domains that anti-affinity excludes.
    pub(crate) excluded: BTreeMap<&'a str, BTreeSet<String>>,
    /// The anti-affinity terms that match the pod itself.
    pub(crate) self_excluding: Vec<&'a PodTerm>,
    /// By topology key, the domains that hold a pod matching all affinity terms.
    pub(crate) required: BTreeMap<&'a str, BTreeSet<String>>,
    /// Whether it matches all its own affinity terms, and so may start a group anywhere.
    pub(crate) self_affine: bool,
    pub(crate) spread: Vec<SpreadCounts<'a>>,
}

/// The matching pods per domain of one spread constraint.
#[derive(Debug)]
pub(crate) struct SpreadCounts<'a> {
    pub(crate) constraint: &'a Spread,
    counts: BTreeMap<String, u32>,
    /// How many domains have each count, so that the minimum needs no pass over all domains.
    histogram: BTreeMap<u32, u32>,
    pub(crate) counts_itself: bool,
}

impl SpreadCounts<'_> {
    pub(crate) fn count(&self, domain: &str) -> u32 {
        self.counts.get(domain).copied().unwrap_or(0)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&str, u32)> {
        self.counts.iter().map(|(domain, count)| (domain.as_str(), *count))
    }

    /// The most matching pods that a domain may hold; `None` while there is no domain at all.
    pub(crate) fn limit(&self) -> Option<u32> {
        // The first new node is a domain, so a minimum of one is always met.
        let too_few = self.counts.len().max(1) < self.constraint.min_domains as usize;
        let min = if too_few { 0 } else { *self.histogram.keys().next()? };
        Some(min.saturating_add(self.constraint.max_skew))
    }

    pub(crate) fn allows(&self, domain: &str) -> bool {
        self.limit().is_none_or(|limit| self.count(domain) + u32::from(self.counts_itself) <= limit)
    }

    /// The domains that can take `pods` more matching pods if `fit` is set, and otherwise those that cannot.
    pub(crate) fn domains(&self, pods: u32, fit: bool) -> impl Iterator<Item = &String> {
        let found = self.counts.iter().filter(move |(_, count)| self.takes(Some(**count), pods) == fit);
        found.map(|(domain, _)| domain)
    }

    /// Whether a domain with `count` matching pods can take `pods` more. `None` means a domain that has no
    /// node yet.
    pub(crate) fn takes(&self, count: Option<u32>, pods: u32) -> bool {
        let too_few = self.counts.len() + usize::from(count.is_none()) < self.constraint.min_domains as usize;
        let mut others =
            self.histogram.iter().filter(|(other, domains)| Some(**other) != count || **domains > 1);
        let min = if too_few { Some(0) } else { others.next().map(|(min, _)| *min) };
        min.is_none_or(|min| count.unwrap_or(0) + pods <= min.saturating_add(self.constraint.max_skew))
    }

    fn add(&mut self, domain: &str, pods: u32) {
        let before = self.counts.get(domain).copied();
        if before.is_some() && pods == 0 {
            return;
        }
        if let Some(before) = before
            && let Some(domains) = self.histogram.remove(&before).filter(|domains| *domains > 1)
        {
            self.histogram.insert(before, domains - 1);
        }
        let after = before.unwrap_or(0) + pods;
        self.counts.insert(domain.to_owned(), after);
        *self.histogram.entry(after).or_default() += 1;
    }
}

impl<'a> Topology<'a> {
    pub(crate) fn new(simulation: &Simulation<'a>, spec: &'a PodSpec) -> Self {
        let cluster = simulation.cluster;
        let matches_itself = |term: &&PodTerm| matches(cluster, term, spec);
        let mut topology = Self {
            spec,
            port_conflicts: BTreeSet::new(),
            excluded: BTreeMap::new(),
            self_excluding: spec.anti_affinity.iter().filter(matches_itself).collect(),
            required: spec.affinity.iter().map(|term| (&*term.topology_key, BTreeSet::new())).collect(),
            self_affine: is_anchor(cluster, spec, spec),
            spread: spec
                .spread
                .iter()
                .map(|constraint| spread_counts(simulation, spec, constraint))
                .collect(),
        };
        topology.read_exclusions(simulation);
        topology.read_affinity(simulation);
        topology
    }

    fn read_exclusions(&mut self, simulation: &Simulation<'a>) {
        let (cluster, spec) = (simulation.cluster, self.spec);
        let repels = |other: &PodSpec| {
            ports_conflict(spec, other) || other.anti_affinity.iter().any(|term| matches(cluster, term, spec))
        };
        // An evicted pod holds its domain until it has terminated, and only a StatefulSet waits for that before it
        // creates the replacement. Even then, a pending pod that waits for the domain may take it first.
        let stateful_set = spec.owner.as_ref().filter(|owner| owner.kind == "StatefulSet");
        let has_rival = LazyCell::new(|| {
            cluster.pending_pods().any(|pod| repel_across_nodes(cluster, spec, &pod.pod.spec))
        });
        let is_present = |other: &Occupant<'_>| {
            !(other.vacated && stateful_set.is_some() && other.spec.owner.as_ref() == stateful_set)
                || *has_rival
        };
        for other in simulation.repelling(spec, repels).filter(is_present) {
            if let (Site::Node(node), true) = (&other.site, ports_conflict(spec, other.spec)) {
                self.port_conflicts.insert(&node.name);
            }
            for term in other.spec.anti_affinity.iter().filter(|term| matches(cluster, term, spec)) {
                self.exclude(term, &other.site);
            }
        }
        for term in &spec.anti_affinity {
            for other in term_occupants(simulation, term).filter(is_present) {
                self.exclude(term, &other.site);
            }
        }
    }

    fn read_affinity(&mut self, simulation: &Simulation<'a>) {
        let Some((first, rest)) = self.spec.affinity.split_first() else { return };
        for other in term_occupants(simulation, first) {
            // A pod that is about to move is an anchor only for the pods of its own node, which are evicted once it is
            // bound again. A group that moves has to stay in its domain, because it moves pod by pod.
            let anchors = self.self_affine || !(other.vacated || other.moved);
            if anchors && rest.iter().all(|term| matches(simulation.cluster, term, other.spec)) {
                self.require(&other.site);
            }
        }
    }

    fn exclude(&mut self, term: &'a PodTerm, site: &Site<'_>) {
        if let Some(domain) = site.label(&term.topology_key) {
            self.excluded.entry(&term.topology_key).or_default().insert(domain.to_owned());
        }
    }

    fn require(&mut self, site: &Site<'_>) {
        for (key, domains) in &mut self.required {
            domains.extend(site.label(key).map(str::to_owned));
        }
    }

    /// Whether the pod is the first of a group that must share a domain.
    pub(crate) fn starts_group(&self) -> bool {
        self.self_affine && self.required.values().all(BTreeSet::is_empty)
    }

    /// Whether a host port or anti-affinity keeps the pod off a node. Adding pods never lifts the exclusion.
    pub(crate) fn excludes(&self, node: &Node) -> bool {
        let in_excluded = |(key, domains): (&&str, &BTreeSet<String>)| {
            node.labels.get(*key).is_some_and(|domain| domains.contains(domain))
        };
        self.port_conflicts.contains(node.name.as_str()) || self.excluded.iter().any(in_excluded)
    }

    /// Whether affinity and spread allow the pod on a node now.
    pub(crate) fn allows(&self, node: &Node) -> bool {
        let anywhere = self.starts_group();
        let near = |(key, domains): (&&str, &BTreeSet<String>)| {
            node.labels.get(*key).is_some_and(|domain| anywhere || domains.contains(domain))
        };
        let balanced = |spread: &SpreadCounts<'_>| {
            node.labels.get(&spread.constraint.topology_key).is_some_and(|domain| spread.allows(domain))
        };
        self.required.iter().all(near) && self.spread.iter().all(balanced)
    }

    /// The limit of each spread constraint.
    pub(crate) fn spread_limits(&self) -> Vec<Option<u32>> {
        self.spread.iter().map(SpreadCounts::limit).collect()
    }

    /// Whether a limit has risen since [`Self::spread_limits`] returned `earlier`.
    pub(crate) fn allows_more_than(&self, earlier: &[Option<u32>]) -> bool {
        self.spread
            .iter()
            .zip(earlier)
            .any(|(spread, earlier)| earlier.is_some() && spread.limit() > *earlier)
    }

    /// Counts one more pod of this spec.
    pub(crate) fn add(&mut self, site: &Site<'a>) {
        if let (Site::Node(node), false) = (site, self.spec.host_ports.is_empty()) {
            self.port_conflicts.insert(&node.name);
        }
        for term in self.self_excluding.clone() {
            self.exclude(term, site);
        }
        if self.self_affine {
            self.require(site);
        }
        for spread in &mut self.spread {
            if let Some(domain) = site.label(&spread.constraint.topology_key) {
                spread.add(domain, u32::from(spread.counts_itself));
            }
        }
    }
}

pub(super) fn spread_counts<'a>(
    simulation: &Simulation<'a>,
    spec: &'a PodSpec,
    constraint: &'a Spread,
) -> SpreadCounts<'a> {
    let selector = constraint.selector.as_ref();
    // As in the scheduler, cordoned and unready nodes are domains too, unless taints are honoured.
    let will_repel = |node: &Node| simulation.vacated.contains(&*node.name) && !tolerates_cordon(spec);
    let eligible = |node: &Node| {
        spec.spread.iter().all(|any| node.labels.contains_key(&any.topology_key))
            && (constraint.ignore_node_affinity || selects_node(spec, node))
            && (!constraint.honor_taints || (tolerates(spec, &node.taints) && !will_repel(node)))
    };
    let (counts, histogram) = Default::default();
    let mut spread =
        SpreadCounts { constraint, counts, histogram, counts_itself: selects(selector, &spec.labels) };
    let key = &constraint.topology_key;
    for (domain, nodes) in simulation.cluster.domains.get(key).into_iter().flatten() {
        // A joining host is about to be filled, so it does not hold the minimum down for the other new ones.
        let counted =
            nodes.iter().filter(|name| key != keys::HOSTNAME || !simulation.joining.contains(&***name));
        if counted.filter_map(|name| simulation.cluster.node(name)).any(|(_, node)| eligible(node)) {
            spread.add(domain, 0);
        }
    }
    for other in simulation.occupants(selector, |namespace| namespace == spec.namespace) {
        let counted = match &other.site {
            Site::Node(node) => !other.vacated && node.object.as_deref().is_some_and(eligible),
            Site::Planned(_) => true,
        };
        if let Some(domain) = other.site.label(key).filter(|_| counted) {
            spread.add(domain, other.live);
        }
    }
    spread
}

pub(super) fn term_occupants<'a, 't>(
    simulation: &'t Simulation<'a>,
    term: &'t PodTerm,
) -> impl Iterator<Item = Occupant<'a>> + 't {
    simulation.occupants(term.selector.as_ref(), |namespace| covers(simulation.cluster, term, namespace))
}

fn covers(cluster: &Cluster, term: &PodTerm, namespace: &str) -> bool {
    term.namespaces.iter().any(|name| name == namespace)
        || term.namespace_selector.as_ref().is_some_and(|selector| {
            selects(Some(selector), cluster.namespaces.get(namespace).unwrap_or(&BTreeMap::new()))
        })
}

pub(super) fn matches(cluster: &Cluster, term: &PodTerm, pod: &PodSpec) -> bool {
    covers(cluster, term, &pod.namespace) && selects(term.selector.as_ref(), &pod.labels)
}

/// Whether `spec` has pod affinity and `other` matches all its terms, which makes `other` its *anchor*.
pub(crate) fn is_anchor(cluster: &Cluster, spec: &PodSpec, other: &PodSpec) -> bool {
    !spec.affinity.is_empty() && spec.affinity.iter().all(|term| matches(cluster, term, other))
}

/// Whether a pod is a *follower*: it has affinity to the pods of another workload.
pub(crate) fn is_follower(cluster: &Cluster, spec: &PodSpec) -> bool {
    !spec.affinity.is_empty() && !is_anchor(cluster, spec, spec)
}

/// Whether anti-affinity, in either direction, keeps two pods off one node.
pub(crate) fn repel(cluster: &Cluster, one: &PodSpec, other: &PodSpec) -> bool {
    let repels =
        |one: &PodSpec, other: &PodSpec| one.anti_affinity.iter().any(|term| matches(cluster, term, other));
    repels(one, other) || repels(other, one)
}

/// Whether anti-affinity, in either direction, separates two pods by a topology key other than the hostname.
pub(crate) fn repel_across_nodes(cluster: &Cluster, one: &PodSpec, other: &PodSpec) -> bool {
    let repels = |one: &PodSpec, other: &PodSpec| {
        one.anti_affinity
            .iter()
            .any(|term| term.topology_key != keys::HOSTNAME && matches(cluster, term, other))
    };
    repels(one, other) || repels(other, one)
}
