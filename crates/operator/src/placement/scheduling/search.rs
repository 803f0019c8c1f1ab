//! Finds nodes for pods within a scheduling simulation.

use std::collections::BTreeSet;

use bigfleet_types::Resources;
use bigfleet_types::chance::{Rng, Seeded};
use hashbrown::HashSet;

use super::device_needs::DeviceNeeds;
use super::simulation::{Simulation, Site, Use};
use super::topology::Topology;
use crate::objects::{Node, NodeTerm};
use crate::placement::model::cluster::{INDEXED, NodeState, PodState};
use crate::placement::model::matching;
use crate::placement::model::room::{ByFreeAmount, Traits};
use crate::placement::model::templates::Template;
use crate::placement::model::volumes::Attachment;

/// Finds nodes for consecutive pods of one template. No other pod may be placed while it is in use.
#[derive(Debug)]
pub(crate) struct Search<'a> {
    template: &'a Template,
    size: Resources,
    volumes: Vec<&'a [NodeTerm]>,
    pub(crate) topology: Topology<'a>,
    pub(crate) devices: DeviceNeeds<'a>,
    attachments: BTreeSet<Attachment<'a>>,
    /// The nodes with enough of each indexed resource. A node that fits is in both, so the shorter range ends the search.
    ranges: [ByFreeAmount<'a>; 2],
    /// Its amounts of [`INDEXED`].
    indexed: [i64; 2],
    /// What a node must have.
    traits: Traits,
    /// The sets of taints that were found to repel the pod.
    repelling: Vec<u64>,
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
        Self::with_claims(simulation, template, size, &[])
    }

    /// Like [`Self::new`], for a pending pod, which may already have its claims.
    pub(crate) fn of_pod(simulation: &Simulation<'a>, pod: &'a PodState) -> Result<Self, String> {
        Self::with_claims(simulation, &pod.template, pod.template.size.clone(), &pod.pod.generated_claims)
    }

    fn with_claims(
        simulation: &Simulation<'a>,
        template: &'a Template,
        size: Resources,
        generated: &[String],
    ) -> Result<Self, String> {
        let cluster = simulation.cluster;
        let devices = DeviceNeeds::of(cluster, &template.spec, generated)?;
        let mut volumes = cluster.storage.node_terms(&template.spec)?;
        volumes.extend(&devices.node_terms);
        let (indexed, labels) =
            (INDEXED.map(|name| size.get(name)), Traits::of_labels(&template.spec.node_selector));
        // A driver may provide a device that its node does not list.
        let traits = if devices.is_empty() { labels.with_devices(&size) } else { labels };
        Ok(Self {
            template,
            volumes,
            devices,
            attachments: cluster.storage.attachments([&*template.spec]),
            topology: Topology::new(simulation, &template.spec),
            ranges: cluster.room.at_least(indexed),
            indexed,
            traits,
            repelling: Vec::new(),
            size,
            seen: HashSet::new(),
            open: Vec::new(),
        })
    }

    /// The node terms of the pod's volumes and allocated claims.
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
            if !self.has_room(simulation, node) || self.topology.excludes(object) {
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
        let nodes = self.destinations(simulation, usable).into_iter();
        let node = match chance {
            Some(chance) => nodes.map(|node| (chance.next_u64(), node)).max_by_key(|(score, _)| *score)?.1,
            None => nodes.max_by_key(|node| simulation.emptiness(node, &self.size))?,
        };
        self.put(simulation, Site::Node(node));
        Some(node)
    }

    /// Every node that `usable` accepts and that fits one more pod.
    pub(crate) fn destinations(
        &mut self,
        simulation: &Simulation<'a>,
        usable: &impl Fn(&NodeState) -> bool,
    ) -> Vec<&'a NodeState> {
        while self.scan_next_nodes(simulation, usable).is_some() {}
        self.open.iter().copied().filter(|node| self.fits(simulation, node)).collect()
    }

    /// How many nodes fit one more pod, up to `most`. The search must be new.
    pub(crate) fn count_destinations(&mut self, simulation: &Simulation<'a>, most: usize) -> usize {
        let mut count = 0;
        while count < most && self.scan_next_nodes(simulation, &|_| true).is_some() {
            count += self.open.iter().filter(|node| self.fits(simulation, node)).count();
            self.open.clear();
        }
        count.min(most)
    }

    /// Whether a visited node fits one more pod.
    fn fits(&self, simulation: &Simulation<'a>, node: &'a NodeState) -> bool {
        let is_allowed = |object: &Node| !self.topology.excludes(object) && self.topology.allows(object);
        self.has_room(simulation, node) && node.object.as_deref().is_some_and(is_allowed)
    }

    /// Puts one pod at a site, whether or not it fits.
    pub(crate) fn put(&mut self, simulation: &mut Simulation<'a>, site: Site<'a>) {
        self.topology.add(&site);
        if let Site::Node(node) = site {
            simulation.take(node, self.uses(simulation, node).unwrap_or_default());
        }
        simulation.put(&self.template.spec, &self.size, site);
    }

    /// Places one pod on a given node. Returns whether it fits there.
    pub(crate) fn place_on(&mut self, simulation: &mut Simulation<'a>, node: &'a NodeState) -> bool {
        let is_allowed = |object: &Node| {
            self.may_use(simulation, object)
                && !self.topology.excludes(object)
                && self.topology.allows(object)
        };
        let fits = node.schedulable_since.is_some()
            && self.has_room(simulation, node)
            && node.object.as_deref().is_some_and(is_allowed);
        if fits {
            self.put(simulation, Site::Node(node));
        }
        fits
    }

    fn may_use(&self, simulation: &Simulation<'a>, node: &Node) -> bool {
        !simulation.vacated.contains(&*node.name)
            && matching::allows(&self.template.spec, node)
            && self.volumes.iter().all(|terms| matching::meets_any(terms, node))
    }

    fn has_room(&self, simulation: &Simulation<'a>, node: &'a NodeState) -> bool {
        simulation.has_room(node, self.devices.size_on(node, &self.size).as_ref().unwrap_or(&self.size))
            && self.uses(simulation, node).is_some()
    }

    /// The devices, claims and volumes that one more pod would take on a node; `None` if the node lacks one.
    fn uses(&self, simulation: &Simulation<'a>, node: &'a NodeState) -> Option<Vec<Use<'a>>> {
        if self.devices.is_empty() && self.attachments.is_empty() {
            return Some(Vec::new());
        }
        let (cluster, namespace) = (simulation.cluster, &*self.template.spec.namespace);
        let has_claim = |name: &str| simulation.uses(node).any(|one| one == Use::Claim(namespace, name));
        let is_taken = |id: &str| simulation.uses(node).any(|one| one == Use::Device(id));
        if self.devices.shared.iter().any(|name| !has_claim(name) && simulation.has_claim(namespace, name))
            || !self.attaches(simulation, node)
        {
            return None;
        }
        let devices = self
            .devices
            .allocate(cluster, node, is_taken, has_claim)?
            .into_iter()
            .map(|one| Use::Device(&one.id));
        let claims = self.devices.shared.iter().map(|name| Use::Claim(namespace, name));
        Some(devices.chain(claims).chain(self.attachments.iter().copied().map(Use::Volume)).collect())
    }

    /// Whether the pod's volumes stay within a node's limits. A volume that is already there counts once.
    fn attaches(&self, simulation: &Simulation<'a>, node: &'a NodeState) -> bool {
        let (cluster, storage) = (simulation.cluster, &simulation.cluster.storage);
        let Some(limits) = storage.attach_limits.get(&*node.name).filter(|_| !self.attachments.is_empty())
        else {
            return true;
        };
        let mut present =
            storage.attachments(cluster.pods_on(node).filter(|pod| pod.occupies).map(|pod| &*pod.pod.spec));
        present.extend(
            simulation
                .uses(node)
                .filter_map(|one| if let Use::Volume(volume) = one { Some(volume) } else { None }),
        );
        self.attachments.difference(&present).all(|(driver, _)| {
            let count = present.union(&self.attachments).filter(|(other, _)| other == driver).count();
            limits.get(*driver).is_none_or(|limit| count <= *limit as usize)
        })
    }

    /// Visits the next node of each range. Returns `None` when there are no more candidates.
    fn scan_next_nodes(
        &mut self,
        simulation: &Simulation<'a>,
        usable: &impl Fn(&NodeState) -> bool,
    ) -> Option<()> {
        let [by_cpu, by_memory] = &mut self.ranges;
        for ((_, name), room) in [by_cpu.next()?, by_memory.next()?] {
            // Most nodes are in another pool, or earlier candidates of a scan have filled them, so they are looked up last.
            if room.traits.may_contain(self.traits)
                && !self.repelling.contains(&room.taints)
                && simulation.has_indexed_room(name, room.free, self.indexed)
                && self.seen.insert(name)
                && let Some((node, object)) = simulation.cluster.node(name)
            {
                if !matching::tolerates(&self.template.spec, &object.taints) {
                    self.repelling.push(room.taints);
                } else if self.has_room(simulation, node) && self.may_use(simulation, object) && usable(node)
                {
                    self.open.push(node);
                }
            }
        }
        Some(())
    }
}
