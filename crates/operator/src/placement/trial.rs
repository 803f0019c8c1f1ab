//! A scheduling simulation on top of the cluster. It binds nothing: it only finds out whether pods have room.

use std::collections::{BTreeSet, btree_set};
use std::rc::Rc;
use std::sync::Arc;

use bigfleet_types::Resources;
use hashbrown::{HashMap, HashSet};

use super::cluster::{Cluster, INDEXED, NodeState};
use super::matching;
use super::objects::{Labels, PodSpec};
use super::templates::{Entry, Template, is_exclusive};
use super::topology::Topology;
use crate::io::{LabelSelector, NodeTerm};

/// Where a pod is, or is expected to be.
#[derive(Debug, Clone)]
pub(super) enum Site<'a> {
    Node(&'a NodeState),
    /// A machine that does not exist yet, with the labels that were chosen for it.
    Planned(Rc<Labels>),
}

impl Site<'_> {
    pub(super) fn label(&self, key: &str) -> Option<&str> {
        match self {
            Self::Node(node) => node.label(key),
            Self::Planned(labels) => labels.get(key).map(String::as_str),
        }
    }
}

/// Pods of one spec at one site.
#[derive(Debug, Clone)]
pub(super) struct Occupant<'a> {
    pub(super) spec: &'a PodSpec,
    pub(super) site: Site<'a>,
    /// How many of them are not terminating.
    pub(super) live: u32,
    /// They are bound to a node that this trial empties.
    pub(super) vacated: bool,
    /// This trial moved them here from such a node.
    pub(super) moved: bool,
}

/// The cluster plus the pods that were placed so far.
#[derive(Debug)]
pub(super) struct Trial<'a> {
    pub(super) cluster: &'a Cluster,
    /// With the room that each takes.
    placed: Vec<(Occupant<'a>, Resources)>,
    /// The positions in `placed` of pods with anti-affinity or host ports.
    exclusive: Vec<usize>,
    taken: HashMap<&'a str, Resources>,
    /// Nodes whose pods count as gone, and that take no pod.
    pub(super) vacated: BTreeSet<&'a str>,
    /// Nodes whose room the shard still counts.
    pub(super) joining: BTreeSet<&'a str>,
}

impl<'a> Trial<'a> {
    pub(super) fn new(cluster: &'a Cluster) -> Self {
        let (placed, exclusive, taken, vacated, joining) = Default::default();
        Self { cluster, placed, exclusive, taken, vacated, joining }
    }

    /// Puts a pod at a site, whether or not it fits.
    pub(super) fn put(&mut self, spec: &'a PodSpec, size: &Resources, site: Site<'a>, moved: bool) {
        if let Site::Node(node) = &site {
            let taken = self.taken.entry(&node.name).or_default();
            *taken = taken.add(size);
        }
        if is_exclusive(spec) {
            self.exclusive.push(self.placed.len());
        }
        self.placed.push((Occupant { spec, site, live: 1, vacated: false, moved }, size.clone()));
    }

    /// What [`Self::roll_back`] returns to.
    pub(super) fn checkpoint(&self) -> usize {
        self.placed.len()
    }

    /// Takes back the pods that were placed since a checkpoint.
    pub(super) fn roll_back(&mut self, checkpoint: usize) {
        self.exclusive.truncate(self.exclusive.partition_point(|at| *at < checkpoint));
        for (occupant, size) in self.placed.drain(checkpoint..) {
            if let Site::Node(node) = occupant.site
                && let Some(taken) = self.taken.get_mut(&*node.name)
            {
                *taken = taken.saturating_sub(&size);
            }
        }
    }

    fn has_room(&self, node: &NodeState, size: &Resources) -> bool {
        let taken = self.taken.get(&*node.name);
        size.iter().all(|(name, amount)| {
            node.free.get(name.as_str()) - taken.map_or(0, |taken| taken.get(name.as_str())) >= amount
        })
    }

    /// The bound and placed pods that a selector matches in some namespaces.
    pub(super) fn occupants<'t>(
        &'t self,
        selector: Option<&'t LabelSelector>,
        namespace: impl Fn(&str) -> bool + Copy + 't,
    ) -> impl Iterator<Item = Occupant<'a>> + 't {
        let wanted =
            move |spec: &PodSpec| namespace(&spec.namespace) && matching::selects(selector, &spec.labels);
        self.among(self.cluster.templates.selected_by(selector), 0..self.placed.len(), wanted)
    }

    /// Of the bound and placed pods that may keep a pod away, those for which `wanted` holds.
    pub(super) fn repelling<'t>(
        &'t self,
        spec: &PodSpec,
        wanted: impl Fn(&PodSpec) -> bool + Copy + 't,
    ) -> impl Iterator<Item = Occupant<'a>> + 't {
        self.among(self.cluster.templates.repelling(spec), self.exclusive.iter().copied(), wanted)
    }

    fn among<'t>(
        &'t self,
        bound: Vec<&'a Entry>,
        placed: impl Iterator<Item = usize> + 't,
        wanted: impl Fn(&PodSpec) -> bool + Copy + 't,
    ) -> impl Iterator<Item = Occupant<'a>> + 't {
        let bound = bound.into_iter().filter(move |entry| wanted(&entry.template.spec));
        let placed = placed.map(|at| &self.placed[at].0).filter(move |other| wanted(other.spec));
        bound.flat_map(|entry| self.bound(entry)).chain(placed.cloned())
    }

    fn bound<'t>(&'t self, entry: &'a Entry) -> impl Iterator<Item = Occupant<'a>> + 't {
        entry.nodes.iter().filter_map(move |(name, count)| {
            Some(Occupant {
                spec: &entry.template.spec,
                site: Site::Node(self.cluster.nodes.get(name)?),
                live: count.live,
                vacated: self.vacated.contains(&**name),
                moved: false,
            })
        })
    }
}

/// Finds nodes for consecutive pods of one template, fullest node first. No other pod may be placed while it is in use.
#[derive(Debug)]
pub(super) struct Search<'a> {
    template: &'a Template,
    size: Resources,
    volumes: Vec<&'a [NodeTerm]>,
    pub(super) topology: Topology<'a>,
    moves: bool,
    /// The nodes with enough of each indexed resource. A node that fits is in both, so the shorter range ends the search.
    ranges: [btree_set::Range<'a, (i64, Arc<str>)>; 2],
    seen: HashSet<&'a str>,
    /// Nodes that were seen and may still take a pod.
    open: Vec<&'a NodeState>,
}

impl<'a> Search<'a> {
    /// For pods that each take `size`; `moves` when they are bound elsewhere now.
    ///
    /// # Errors
    /// Why the pods cannot be placed anywhere, and what to do, for their owner.
    pub(super) fn new(
        trial: &Trial<'a>,
        template: &'a Template,
        size: Resources,
        moves: bool,
    ) -> Result<Self, String> {
        let cluster = trial.cluster;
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
            topology: Topology::new(trial, &template.spec),
            moves,
            ranges: [0, 1].map(|at| cluster.room[at].range((size.get(INDEXED[at]), Arc::from(""))..)),
            size,
            seen: HashSet::new(),
            open: Vec::new(),
        })
    }

    /// The node terms of the pod's volumes.
    pub(super) fn volumes(&self) -> &[&'a [NodeTerm]] {
        &self.volumes
    }

    /// Places one pod on a node that `usable` accepts. `usable` must be the same in every call.
    pub(super) fn place(
        &mut self,
        trial: &mut Trial<'a>,
        usable: &impl Fn(&NodeState) -> bool,
    ) -> Option<&'a NodeState> {
        let mut at = 0;
        loop {
            if at == self.open.len() {
                self.look_further(trial, usable)?;
                continue;
            }
            let node = self.open[at];
            let object = node.object.as_deref()?;
            if !trial.has_room(node, &self.size) || self.topology.excludes(object) {
                self.open.remove(at);
            } else if self.topology.allows(object) {
                self.put(trial, Site::Node(node));
                return Some(node);
            } else {
                at += 1;
            }
        }
    }

    /// Puts one pod at a site, whether or not it fits.
    pub(super) fn put(&mut self, trial: &mut Trial<'a>, site: Site<'a>) {
        self.topology.add(&site);
        trial.put(&self.template.spec, &self.size, site, self.moves);
    }

    /// Looks at the next node of each range; `None` when there are no more candidates.
    fn look_further(&mut self, trial: &Trial<'a>, usable: &impl Fn(&NodeState) -> bool) -> Option<()> {
        let [by_cpu, by_memory] = &mut self.ranges;
        for (_, name) in [by_cpu.next()?, by_memory.next()?] {
            let Some((node, object)) = trial.cluster.node(name) else { continue };
            if node.free.covers(&self.size)
                && self.seen.insert(name)
                && !trial.vacated.contains(&**name)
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
