//! Soft spread and preferred anti-affinity: what a pod's move must keep of them, and the zones that a new pod prefers.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::keys;

use super::simulation::{Occupant, Simulation, Site};
use super::topology::{matches, spread_counts, term_occupants};
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::matching::selects;
use crate::placement::model::objects::{PodSpec, PodTerm, Spread};

/// The domains of one topology key that a pod may move to.
#[derive(Debug)]
pub(crate) struct Rule<'a> {
    pub(crate) key: &'a str,
    /// The domains that it must avoid.
    pub(crate) closed: BTreeSet<String>,
    /// For a spread over anything but hosts: the domain that it is in, where a move changes no count.
    pub(crate) home: Option<&'a str>,
    /// How many of the pods that the rule counts a new domain may get, if that is limited.
    pub(crate) most: Option<u32>,
    counted: Counted<'a>,
}

#[derive(Debug)]
enum Counted<'a> {
    Spread(&'a str, &'a Spread),
    Term(&'a PodTerm),
}

impl Rule<'_> {
    pub(crate) fn counts(&self, cluster: &Cluster, other: &PodSpec) -> bool {
        match self.counted {
            Counted::Spread(namespace, spread) => {
                other.namespace == namespace && selects(spread.selector.as_ref(), &other.labels)
            }
            Counted::Term(term) => matches(cluster, term, other),
        }
    }

    /// Whether the pods that it counts should not be brought together from several nodes.
    pub(crate) fn separates(&self) -> bool {
        self.home.is_none()
    }

    /// Lets the pod stay in the domain of a node that has to go. Its terminating predecessor makes that domain no better than a
    /// taken one for the scheduler, but no move has a better chance to keep the preference.
    pub(crate) fn open_domain_of(&mut self, source: &NodeState) {
        self.closed.retain(|domain| Some(domain.as_str()) != source.label(self.key));
    }

    pub(crate) fn allows(&self, node: &NodeState) -> bool {
        node.label(self.key).map_or(self.home.is_none(), |domain| !self.closed.contains(domain))
    }
}

/// The rules for the next pod of `spec` that leaves `source`, which must count as vacated in the simulation.
pub(crate) fn rules<'a>(
    simulation: &Simulation<'a>,
    spec: &'a PodSpec,
    source: &'a NodeState,
) -> Vec<Rule<'a>> {
    let present = Simulation::new(simulation.cluster);
    let spread =
        spec.preferred_spread.iter().filter_map(|one| of_spread(simulation, &present, spec, one, source));
    let own = spec
        .preferred_anti_affinity
        .iter()
        .filter_map(|one| of_term(simulation, &present, spec, one, source));
    spread.chain(own).chain(of_others(simulation, &present, spec, source)).collect()
}

fn of_spread<'a>(
    simulation: &Simulation<'a>,
    present: &Simulation<'a>,
    spec: &'a PodSpec,
    spread: &'a Spread,
    source: &'a NodeState,
) -> Option<Rule<'a>> {
    let (key, home) = (&*spread.topology_key, source.label(&spread.topology_key)?);
    let (before, after) = (spread_counts(present, spec, spread), spread_counts(simulation, spec, spread));
    let most_if_met = |absent: &[&str]| {
        let absent = |domain: &str| absent.iter().map(|one| u32::from(*one == domain)).sum::<u32>();
        let counts = || before.all().map(|(domain, count)| count + absent(domain));
        counts().max().filter(|most| Some(most.saturating_sub(spread.max_skew)) <= counts().min())
    };
    let most = most_if_met(&[]).or_else(|| most_if_met(&awaited_domains(present.cluster, spec, spread)))?;
    // The domains stay those of today. Otherwise removing a zone's last node would always meet the spread.
    let counts = || before.all().map(|(domain, _)| (domain, after.count(domain)));
    let is_by_host = key == keys::HOSTNAME;
    let least = counts().map(|(_, count)| count).min()?;
    let limit = if is_by_host { most.max(spread.max_skew) } else { least.saturating_add(spread.max_skew) };
    let must_stay =
        !is_by_host && counts().any(|(_, count)| count.saturating_sub(spread.max_skew) > after.count(home));
    let closed = counts().filter(|(domain, count)| *domain != home && (must_stay || *count >= limit));
    before.counts_itself.then(|| Rule {
        key,
        closed: closed.map(|(domain, _)| domain.to_owned()).collect(),
        home: (!is_by_host).then_some(home),
        most: is_by_host.then_some(limit),
        counted: Counted::Spread(&spec.namespace, spread),
    })
}

/// The domain of each terminating StatefulSet replica that a spread counts. Its successor does not exist yet, and a spread
/// that was met must not seem broken meanwhile.
fn awaited_domains<'a>(cluster: &'a Cluster, spec: &PodSpec, spread: &Spread) -> Vec<&'a str> {
    let is_awaited = |pod: &&PodState| {
        cluster.awaits_successor(pod)
            && pod.pod.spec.namespace == spec.namespace
            && selects(spread.selector.as_ref(), &pod.pod.spec.labels)
    };
    let domain = |pod: &'a PodState| cluster.nodes.get(pod.pod.node.as_deref()?)?.label(&spread.topology_key);
    cluster.terminating_pods().filter(is_awaited).filter_map(domain).collect()
}

fn by_domain<'a>(term: &PodTerm, occupants: impl Iterator<Item = Occupant<'a>>) -> BTreeMap<String, u32> {
    let mut counts = BTreeMap::new();
    for occupant in occupants.filter(|occupant| occupant.live > 0) {
        if let Some(domain) = occupant.site.label(&term.topology_key) {
            *counts.entry(domain.to_owned()).or_default() += occupant.live;
        }
    }
    counts
}

fn of_term<'a>(
    simulation: &Simulation<'a>,
    present: &Simulation<'a>,
    spec: &'a PodSpec,
    term: &'a PodTerm,
    source: &'a NodeState,
) -> Option<Rule<'a>> {
    let (home, itself) = (source.label(&term.topology_key)?, matches(simulation.cluster, term, spec));
    let before = by_domain(term, term_occupants(present, term));
    let is_met = before.get(home).copied().unwrap_or(0) <= u32::from(itself);
    // The scheduler counts an evicted pod until it has terminated, so its successor has no reason to stay in the domain.
    // Only a StatefulSet waits for that.
    let waits = spec.owner.as_ref().is_some_and(|owner| owner.kind == "StatefulSet");
    let after = term_occupants(simulation, term).filter(|other| !(waits && other.vacated));
    let closed = if is_met {
        // It counts any other terminating pod too, so that pod's domain seems no better than one that is taken.
        after.filter_map(|other| other.site.label(&term.topology_key).map(str::to_owned)).collect()
    } else if itself && before.len() == 2 {
        // Replicas that share their domains already are still not gathered in one.
        before.into_keys().filter(|domain| domain != home).collect()
    } else {
        BTreeSet::new()
    };
    let most = is_met.then_some(u32::from(itself));
    Some(Rule { key: &term.topology_key, closed, home: None, most, counted: Counted::Term(term) })
}

/// Keeps the pod away from the pods that prefer to avoid it, and do so now.
fn of_others<'a>(
    simulation: &Simulation<'a>,
    present: &Simulation<'a>,
    spec: &'a PodSpec,
    source: &'a NodeState,
) -> Vec<Rule<'a>> {
    let cluster = simulation.cluster;
    let avoids =
        |other: &PodSpec| other.preferred_anti_affinity.iter().any(|term| matches(cluster, term, spec));
    let mut found: Vec<(&PodTerm, BTreeMap<String, u32>, BTreeSet<String>)> = Vec::new();
    let bound = present.repelling(spec, avoids).filter(|other| {
        other.live > 0 && !matches!(other.site, Site::Node(node) if simulation.vacated.contains(&*node.name))
    });
    for other in bound.chain(simulation.repelling(spec, avoids).filter(|other| other.moved)) {
        for term in other.spec.preferred_anti_affinity.iter().filter(|term| matches(cluster, term, spec)) {
            let at = found.iter().position(|(known, ..)| *known == term).unwrap_or_else(|| {
                found.push((term, by_domain(term, term_occupants(present, term)), BTreeSet::new()));
                found.len() - 1
            });
            let (_, before, closed) = &mut found[at];
            let itself = u32::from(matches(cluster, term, other.spec));
            let domain = other
                .site
                .label(&term.topology_key)
                .filter(|one| Some(*one) != source.label(&term.topology_key));
            closed.extend(
                domain.filter(|one| before.get(*one).is_none_or(|count| *count <= itself)).map(str::to_owned),
            );
        }
    }
    let rules = found.into_iter().filter(|(.., closed)| !closed.is_empty());
    rules
        .map(|(term, _, closed)| Rule {
            key: &term.topology_key,
            closed,
            home: None,
            most: None,
            counted: Counted::Term(term),
        })
        .collect()
}

/// Whether a pod has a soft spread or a preferred anti-affinity over zones.
pub(crate) fn is_about_zones(spec: &PodSpec) -> bool {
    let spread = spec.preferred_spread.iter().map(|one| &one.topology_key);
    spread
        .chain(spec.preferred_anti_affinity.iter().map(|one| &one.topology_key))
        .any(|key| key == keys::ZONE)
}

/// The pods that a pod would rather not share a zone with, and those that its soft spread counts, by zone.
#[derive(Debug, Default)]
pub(super) struct ZoneCounts {
    /// Each with whether the pod counts itself.
    avoided: Option<(BTreeMap<String, u32>, bool)>,
    spread: Option<(BTreeMap<String, u32>, bool)>,
}

impl ZoneCounts {
    pub(super) fn new<'a>(simulation: &Simulation<'a>, spec: &'a PodSpec) -> Self {
        let term = spec.preferred_anti_affinity.iter().find(|term| term.topology_key == keys::ZONE);
        let spread = spec.preferred_spread.iter().find(|spread| spread.topology_key == keys::ZONE);
        let spread = spread.map(|spread| spread_counts(simulation, spec, spread));
        Self {
            avoided: term.map(|term| {
                (by_domain(term, term_occupants(simulation, term)), matches(simulation.cluster, term, spec))
            }),
            spread: spread.map(|all| {
                (all.all().map(|(zone, count)| (zone.to_owned(), count)).collect(), all.counts_itself)
            }),
        }
    }

    /// Those of the zones that the pod prefers, best first. Empty if it has no preference left.
    pub(super) fn preferred<'z>(&self, zones: impl FnOnce() -> BTreeSet<&'z str>) -> Vec<&'z str> {
        if self.avoided.is_none() && self.spread.is_none() {
            return Vec::new();
        }
        let count = |counts: &Option<(BTreeMap<String, u32>, bool)>, zone: &str| {
            counts.as_ref().and_then(|(counts, _)| counts.get(zone).copied()).unwrap_or(0)
        };
        let is_wanted = |zone: &&str| self.spread.is_some() || count(&self.avoided, zone) == 0;
        let mut zones = Vec::from_iter(zones().into_iter().filter(is_wanted));
        zones.sort_by_key(|zone| (count(&self.avoided, zone) > 0, count(&self.spread, zone)));
        zones
    }

    pub(super) fn add(&mut self, zone: &str) {
        for (counts, _) in
            self.avoided.iter_mut().chain(&mut self.spread).filter(|(_, counts_itself)| *counts_itself)
        {
            *counts.entry(zone.to_owned()).or_default() += 1;
        }
    }
}
