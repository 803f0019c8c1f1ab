//! Finds nodes for pods within a scheduling simulation.

use std::collections::btree_set;
use std::sync::Arc;

use bigfleet_types::Resources;
use bigfleet_types::chance::{Rng, Seeded};
use hashbrown::HashSet;

use super::simulation::{Simulation, Site};
use super::topology::Topology;
use crate::io::{Node, NodeTerm};
use crate::placement::model::cluster::{INDEXED, NodeState};
use crate::placement::model::matching;
use crate::placement::model::templates::Template;

/// Finds nodes for consecutive pods of one template. No other pod may be placed while it is in use.
#[derive(Debug)]
pub(crate) struct Search<'a> {
    template: &'a Template,
    size: Resources,
    volumes: Vec<&'a [NodeTerm]>,
    pub(crate) topology: Topology<'a>,
    /// The nodes with enough of each indexed resource. A node that fits is in both, so the shorter range ends the search.
    ranges: [btree_set::Range<'a, (i64, Arc<str>)>; 2],
    seen: HashSet<&'a str>,
    /// Visited nodes that may still fit a pod.
    open: Vec<&'a NodeState>,
}

impl<'a> Search<'a> {
    /// Starts a search for pods that each need `size`.
    ///
    /// # Errors
    /// A message for the pods' owner: why they cannot be placed anywhere, and what to do.
    pub(crate) fn new(
        simulation: &Simulation<'a>,
        template: &'a Template,
        size: Resources,
    ) -> Result<Self, String> {
        let cluster = simulation.cluster;
        if template.spec.resource_claims {
            return Err(
                "it has a DRA resource claim, and BigFleet cannot tell which machines have that device; \
                        request an extended resource instead, or add the node yourself"
                    .to_owned(),
            );
        }
        Ok(Self {
            template,
            volumes: cluster.storage.node_terms(&template.spec)?,
            topology: Topology::new(simulation, &template.spec),
            ranges: [0, 1].map(|at| cluster.room[at].range((size.get(INDEXED[at]), Arc::from(""))..)),
            size,
            seen: HashSet::new(),
            open: Vec::new(),
        })
    }

    /// The node terms of the pod's volumes.
    pub(crate) fn volumes(&self) -> &[&'a [NodeTerm]] {
        &self.volumes
    }

    /// Places one pod on the fullest node that `usable` accepts. `usable` must be the same in every call.
    pub(crate) fn place(
        &mut self,
        simulation: &mut Simulation<'a>,
        usable: &impl Fn(&NodeState) -> bool,
    ) -> Option<&'a NodeState> {
        let mut at = 0;
        loop {
            if at == self.open.len() {
                self.scan_next_nodes(simulation, usable)?;
                continue;
            }
            let node = self.open[at];
            let object = node.object.as_deref()?;
            if !simulation.has_room(node, &self.size) || self.topology.excludes(object) {
                self.open.remove(at);
            } else if self.topology.allows(object) {
                self.put(simulation, Site::Node(node));
                return Some(node);
            } else {
                at += 1;
            }
        }
    }

    /// Like [`Self::place`], but picks the emptiest node, as the scheduler prefers, or a random one if
    /// `chance` is given. It visits every node that fits.
    pub(crate) fn place_like_scheduler(
        &mut self,
        simulation: &mut Simulation<'a>,
        usable: &impl Fn(&NodeState) -> bool,
        chance: Option<&mut Seeded>,
    ) -> Option<&'a NodeState> {
        while self.scan_next_nodes(simulation, usable).is_some() {}
        let is_allowed = |object: &Node| !self.topology.excludes(object) && self.topology.allows(object);
        let fits = |node: &&NodeState| {
            simulation.has_room(node, &self.size) && node.object.as_deref().is_some_and(is_allowed)
        };
        let nodes = self.open.iter().copied().filter(fits);
        let node = match chance {
            Some(chance) => nodes.map(|node| (chance.next_u64(), node)).max_by_key(|(score, _)| *score)?.1,
            None => nodes.max_by_key(|node| simulation.emptiness(node, &self.size))?,
        };
        self.put(simulation, Site::Node(node));
        Some(node)
    }

    /// Puts one pod at a site, whether or not it fits.
    pub(crate) fn put(&mut self, simulation: &mut Simulation<'a>, site: Site<'a>) {
        self.topology.add(&site);
        simulation.put(&self.template.spec, &self.size, site);
    }

    /// Visits the next node of each range. Returns `None` when there are no more candidates.
    fn scan_next_nodes(
        &mut self,
        simulation: &Simulation<'a>,
        usable: &impl Fn(&NodeState) -> bool,
    ) -> Option<()> {
        let [by_cpu, by_memory] = &mut self.ranges;
        for (_, name) in [by_cpu.next()?, by_memory.next()?] {
            let Some((node, object)) = simulation.cluster.node(name) else { continue };
            if node.free.covers(&self.size)
                && self.seen.insert(name)
                && !simulation.vacated.contains(&**name)
                && usable(node)
                && matching::allows(&self.template.spec, object)
                && self.volumes.iter().all(|terms| matching::meets_any(terms, object))
            {
                self.open.push(node);
            }
        }
        Some(())
    }
}
