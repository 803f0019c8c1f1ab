//! A scheduling simulation on top of the cluster model. It binds nothing and only determines whether pods
//! fit.

use std::collections::BTreeSet;
use std::rc::Rc;

use bigfleet_types::Resources;
use hashbrown::HashMap;

use crate::objects::LabelSelector;
use crate::placement::model::cluster::{Cluster, INDEXED, NodeState};
use crate::placement::model::matching;
use crate::placement::model::objects::{Labels, PodSpec};
use crate::placement::model::templates::{Entry, is_exclusive};
use crate::placement::model::volumes::Attachment;

/// Where a pod is, or is expected to be.
#[derive(Debug, Clone)]
pub(crate) enum Site<'a> {
    Node(&'a NodeState),
    /// A machine that does not exist yet, with the labels that were chosen for it.
    Planned(Rc<Labels>),
}

impl Site<'_> {
    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        match self {
            Self::Node(node) => node.label(key),
            Self::Planned(labels) => labels.get(key).map(String::as_str),
        }
    }
}

/// Pods of one spec at one site.
#[derive(Debug, Clone)]
pub(crate) struct Occupant<'a> {
    pub(crate) spec: &'a PodSpec,
    pub(crate) site: Site<'a>,
    /// How many of them are not terminating.
    pub(crate) live: u32,
    /// Whether they are bound to a node that this simulation empties.
    pub(crate) vacated: bool,
    /// Whether this simulation moved them here from a node that it has finished emptying.
    pub(crate) moved: bool,
}

/// What a placed pod takes on its node apart from resources.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Use<'a> {
    /// By its id.
    Device(&'a str),
    Volume(Attachment<'a>),
    /// A shared ResourceClaim by namespace and name, which is thereby allocated on the node.
    Claim(&'a str, &'a str),
}

/// The cluster plus the pods that were placed so far.
#[derive(Debug)]
pub(crate) struct Simulation<'a> {
    pub(crate) cluster: &'a Cluster,
    /// The placed pods, with the resources that each takes.
    placed: Vec<(Occupant<'a>, Resources)>,
    /// The positions in `placed` of pods with anti-affinity or host ports.
    exclusive: Vec<usize>,
    /// The positions in `placed` by label, so that each of many pending workloads does not read all placed pods.
    labelled: HashMap<(&'a str, &'a str), Vec<usize>>,
    taken: HashMap<&'a str, Resources>,
    /// By node, each with the position of its pod in `placed`.
    uses: HashMap<&'a str, Vec<(usize, Use<'a>)>>,
    /// Nodes whose pods count as evicted, and that accept no pods.
    pub(crate) vacated: BTreeSet<&'a str>,
    /// Nodes whose capacity the shard still counts.
    pub(crate) joining: BTreeSet<&'a str>,
    /// Workloads whose pods may be moved against their preferences.
    pub(crate) indifferent: BTreeSet<&'a str>,
}

impl<'a> Simulation<'a> {
    pub(crate) fn new(cluster: &'a Cluster) -> Self {
        let (placed, exclusive, labelled, taken, uses, vacated, joining, indifferent) = Default::default();
        Self { cluster, placed, exclusive, labelled, taken, uses, vacated, joining, indifferent }
    }

    /// Puts a pod at a site, whether or not it fits.
    pub(crate) fn put(&mut self, spec: &'a PodSpec, size: &Resources, site: Site<'a>) {
        if let Site::Node(node) = &site {
            let taken = self.taken.entry(&node.name).or_default();
            *taken = taken.add(size);
        }
        if is_exclusive(spec) || !spec.preferred_anti_affinity.is_empty() {
            self.exclusive.push(self.placed.len());
        }
        for (key, value) in &spec.labels {
            self.labelled.entry((key, value)).or_default().push(self.placed.len());
        }
        self.placed.push((Occupant { spec, site, live: 1, vacated: false, moved: false }, size.clone()));
    }

    /// Runs `place` as if this room were taken too.
    pub(crate) fn avoiding<T>(
        &mut self,
        room: &[(&'a NodeState, Resources)],
        place: impl FnOnce(&mut Self) -> T,
    ) -> T {
        for (node, size) in room {
            let taken = self.taken.entry(&node.name).or_default();
            *taken = taken.add(size);
        }
        let result = place(self);
        for (node, size) in room {
            let taken = self.taken.entry(&node.name).or_default();
            *taken = taken.saturating_sub(size);
        }
        result
    }

    /// Records what the next pod that is put on a node takes there.
    pub(crate) fn take(&mut self, node: &'a NodeState, uses: Vec<Use<'a>>) {
        for one in uses {
            self.uses.entry(&node.name).or_default().push((self.placed.len(), one));
        }
    }

    pub(crate) fn uses(&self, node: &NodeState) -> impl Iterator<Item = Use<'a>> {
        self.uses.get(&*node.name).into_iter().flatten().map(|(_, one)| *one)
    }

    /// Whether a placed pod has allocated a shared claim.
    pub(crate) fn has_claim(&self, namespace: &str, name: &str) -> bool {
        self.uses.values().flatten().any(|(_, one)| *one == Use::Claim(namespace, name))
    }

    /// Returns a position to pass to [`Self::roll_back`].
    pub(crate) fn checkpoint(&self) -> usize {
        self.placed.len()
    }

    /// Marks the pods that were placed since a checkpoint as moved.
    pub(crate) fn finish_move(&mut self, checkpoint: usize) {
        self.placed[checkpoint..].iter_mut().for_each(|(occupant, _)| occupant.moved = true);
    }

    /// Removes the pods that were placed since a checkpoint.
    pub(crate) fn roll_back(&mut self, checkpoint: usize) {
        self.exclusive.truncate(self.exclusive.partition_point(|at| *at < checkpoint));
        for (occupant, size) in self.placed.drain(checkpoint..) {
            for (key, value) in &occupant.spec.labels {
                self.labelled.entry((key, value)).or_default().pop();
            }
            if let Site::Node(node) = occupant.site
                && let Some(taken) = self.taken.get_mut(&*node.name)
            {
                *taken = taken.saturating_sub(&size);
                self.uses
                    .get_mut(&*node.name)
                    .into_iter()
                    .for_each(|uses| uses.retain(|(at, _)| *at < checkpoint));
            }
        }
    }

    pub(crate) fn has_room(&self, node: &NodeState, size: &Resources) -> bool {
        let taken = self.taken.get(&*node.name);
        size.iter().all(|(name, amount)| {
            node.free.get(name.as_str()) - taken.map_or(0, |taken| taken.get(name.as_str())) >= amount
        })
    }

    /// Whether a node with these `free` amounts of [`INDEXED`] still has the `wanted` ones.
    pub(crate) fn has_indexed_room(&self, node: &str, free: [i64; 2], wanted: [i64; 2]) -> bool {
        let is_left =
            |taken: &Resources| [0, 1].iter().all(|at| free[*at] - taken.get(INDEXED[*at]) >= wanted[*at]);
        free[0] >= wanted[0] && free[1] >= wanted[1] && self.taken.get(node).is_none_or(is_left)
    }

    /// The sum of the shares of a node's CPU and memory that stay free with one more pod, in thousandths. The scheduler
    /// prefers the node with the most.
    pub(crate) fn emptiness(&self, node: &NodeState, size: &Resources) -> i128 {
        let taken = self.taken.get(&*node.name);
        let share = |name: &str| {
            let free = node.free.get(name) - taken.map_or(0, |taken| taken.get(name)) - size.get(name);
            1000 * i128::from(free) / i128::from(node.status.allocatable.get(name).max(1))
        };
        INDEXED.into_iter().map(share).sum()
    }

    /// The bound and placed pods that a selector matches in some namespaces.
    pub(crate) fn occupants<'t>(
        &'t self,
        selector: Option<&'t LabelSelector>,
        namespace: impl Fn(&str) -> bool + Copy + 't,
    ) -> impl Iterator<Item = Occupant<'a>> + 't {
        let wanted =
            move |spec: &PodSpec| namespace(&spec.namespace) && matching::selects(selector, &spec.labels);
        let labels = selector.into_iter().flat_map(|selector| &selector.match_labels);
        let with_label = |(key, value): (&'t String, &'t String)| {
            self.labelled.get(&(key.as_str(), value.as_str())).map_or(&[][..], Vec::as_slice)
        };
        let fewest = labels.map(with_label).min_by_key(|positions| positions.len());
        let all = 0..if fewest.is_some() { 0 } else { self.placed.len() };
        let placed = fewest.into_iter().flatten().copied().chain(all);
        self.among(self.cluster.templates.selected_by(selector), placed, wanted)
    }

    /// The bound and placed pods that may exclude a pod and satisfy `wanted`.
    pub(crate) fn repelling<'t>(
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
