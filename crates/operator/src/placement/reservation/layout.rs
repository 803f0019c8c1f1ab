//! Places virtual pods on nodes. The nodes that stay only for them change only for a strictly better layout, so
//! that a steady cluster has a steady node report.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::{MachineId, NanoDollars};

use crate::placement::model::cluster::{ByNode, NodeState, PodState};
use crate::placement::model::io::Config;
use crate::placement::model::machines::Machines;
use crate::placement::model::requests::Importance;
use crate::placement::model::reservations::{Held, PodSet, Reservations};
use crate::placement::model::templates::Template;
use crate::placement::provisioning::assign::{Outcome, Outcomes, by_size, largest_first};
use crate::placement::provisioning::scale_up::Listed;
use crate::placement::provisioning::steering::Steering;
use crate::placement::scheduling::preferences;
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::search::Search;
use crate::placement::scheduling::simulation::{Simulation, Site};
use crate::placement::scheduling::topology::is_follower;

/// The state of the cluster after its pending pods were planned.
#[derive(Clone, Copy)]
pub(crate) struct Inputs<'a, 'p> {
    pub(crate) builder: RequirementBuilder<'a>,
    pub(crate) reservations: &'a Reservations,
    pub(crate) config: &'p Config,
    pub(crate) machines: &'p Machines,
    pub(crate) steering: &'p Steering,
    pub(crate) outcomes: &'p Outcomes<'a>,
    pub(crate) assigned: &'p ByNode<Importance>,
    /// The nodes with pods that are offered for removal.
    pub(crate) movable: &'p BTreeSet<Arc<str>>,
    /// Whether some node has a new machine, requested or joined, that was sized for its present headroom.
    pub(crate) is_replacing: bool,
    /// Whether a node must be replaced.
    pub(crate) is_due: &'p dyn Fn(&str) -> bool,
    /// The machines that have just stopped joining.
    pub(crate) settled: &'p [MachineId],
    /// Whether the periodic timers are due.
    pub(crate) tick: bool,
}

/// The pods of one set, and the nodes of those that have room.
#[derive(Clone)]
pub(super) struct Part<'a> {
    pub(super) set: &'a PodSet,
    pub(super) count: usize,
    pub(super) nodes: Vec<&'a NodeState>,
}

pub(super) fn missing(parts: &[Part<'_>]) -> usize {
    parts.iter().map(|part| part.count - part.nodes.len()).sum()
}

/// Lower is better, field by field. All but the first describe the nodes that stay only for these pods.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Score {
    /// The pods without room.
    missing: usize,
    due: usize,
    /// In billionths of a dollar an hour.
    price: i128,
    nodes: usize,
}

impl Score {
    fn without_cost(self) -> Self {
        Self { price: 0, nodes: 0, ..self }
    }
}

pub(super) struct Planner<'a, 'p> {
    pub(super) simulation: &'p mut Simulation<'a>,
    pub(super) inputs: Inputs<'a, 'p>,
    pub(super) listed: &'p mut Listed,
    pub(super) held: Held,
    /// Whether a limit of the fleet policy holds back a pod or a request.
    pub(super) is_limited: bool,
    /// The machines that the shard has named for purchases. The reader resets it.
    pub(super) ordered: BTreeSet<MachineId>,
    kept: Vec<Part<'a>>,
    start: usize,
}

impl<'a, 'p> Planner<'a, 'p> {
    pub(super) fn new(
        simulation: &'p mut Simulation<'a>,
        inputs: Inputs<'a, 'p>,
        listed: &'p mut Listed,
    ) -> Self {
        let start = simulation.checkpoint();
        let is_limited = inputs.outcomes.iter().any(|(_, outcome)| matches!(outcome, Outcome::Listed { key, short: true, .. } if inputs.builder.supply.is_limited(key)));
        Self {
            simulation,
            inputs,
            listed,
            held: Held::default(),
            is_limited,
            ordered: BTreeSet::new(),
            kept: Vec::new(),
            start,
        }
    }

    /// Places the pods that are about to be evicted. They are real, so they get their room before the virtual pods.
    ///
    /// Their nodes were offered because the pods fit around the `earlier` layout, so they are placed around it if possible.
    /// Any other placement could leave a virtual pod without room, and a machine would be bought to replace the removed one.
    pub(super) fn place_evicted<'e>(
        &mut self,
        earlier: impl Iterator<Item = (&'a PodSet, &'e Vec<Arc<str>>)>,
    ) {
        let (simulation, machines) = (&mut *self.simulation, self.inputs.machines);
        let (cluster, checkpoint) = (simulation.cluster, simulation.checkpoint());
        let emptied = simulation.vacated.iter().filter_map(|name| cluster.nodes.get(*name));
        let mut moving =
            Vec::from_iter(emptied.flat_map(|node| cluster.workload_pods(node).map(move |pod| (pod, node))));
        moving.retain(|(pod, _)| pod.pod.deletion.is_none() || cluster.awaits_successor(pod));
        if moving.is_empty() {
            return;
        }
        moving.sort_by_cached_key(|(pod, _)| by_size(pod));
        let search = |simulation: &Simulation<'a>, pod: &'a PodState| {
            Search::new(simulation, &pod.template, cluster.replacement_size(pod)).ok()
        };
        // Room that breaks a preference is of no use to an evacuation that keeps them.
        let place = |simulation: &mut Simulation<'a>, pod: &'a PodState, home: Option<&'a NodeState>| {
            let rules =
                home.map(|node| preferences::rules(simulation, &pod.pod.spec, node)).unwrap_or_default();
            search(simulation, pod)?.place(simulation, &|node| {
                !machines.is_joining(&node.name) && rules.iter().all(|rule| rule.allows(node))
            })
        };
        for (set, nodes) in earlier {
            let Ok(mut search) = Search::new(simulation, &set.unlabelled, set.unlabelled.size.clone()) else {
                continue;
            };
            for node in nodes.iter().filter_map(|name| cluster.nodes.get(name)) {
                search.place_on(simulation, node);
            }
        }
        let around = Vec::from_iter(moving.iter().map(|&(pod, source)| place(simulation, pod, Some(source))));
        simulation.roll_back(checkpoint);
        let mut around = around.into_iter();
        moving.retain(|&(pod, _)| {
            let found = around.next().flatten().zip(search(simulation, pod));
            !found.is_some_and(|(node, mut search)| search.place_on(simulation, node))
        });
        for (pod, source) in moving {
            [Some(source), None].into_iter().find_map(|home| place(simulation, pod, home));
        }
    }

    /// The sets with the nodes that their pods had in the last plan.
    pub(super) fn parts(&self, sets: &'a [PodSet], before: &[Vec<Arc<str>>]) -> Vec<Part<'a>> {
        let nodes = |at: usize| {
            before
                .get(at)
                .into_iter()
                .flatten()
                .filter_map(|name| self.simulation.cluster.nodes.get(name))
                .collect()
        };
        sets.iter().enumerate().map(|(at, set)| Part { set, count: set.count, nodes: nodes(at) }).collect()
    }

    /// Whether a node would be released if it held no further virtual pod.
    pub(super) fn is_spare(&self, node: &NodeState) -> bool {
        self.inputs.machines.of_node(&node.name).is_some()
            && !self.inputs.assigned.contains_key(&node.name)
            && !self.held.booked.contains_key(&node.name)
            && !self.simulation.cluster.has_workload(node)
    }

    pub(super) fn spare_nodes(&self, parts: &[Part<'a>]) -> Vec<&'a NodeState> {
        let nodes = ByNode::from_iter(
            parts.iter().flat_map(|part| &part.nodes).map(|node| (node.name.clone(), *node)),
        );
        nodes.into_values().filter(|node| self.is_spare(node)).collect()
    }

    /// In billionths of a dollar an hour; 0 if it is unknown.
    pub(super) fn price(&self, node: &NodeState) -> i64 {
        self.inputs
            .machines
            .of_node(&node.name)
            .and_then(|(_, machine)| machine.price())
            .map_or(0, NanoDollars::nano)
    }

    pub(super) fn score(&self, parts: &[Part<'a>]) -> Score {
        let spare = self.spare_nodes(parts);
        let due = spare.iter().filter(|node| (self.inputs.is_due)(&node.name)).count();
        let price = spare.iter().map(|node| i128::from(self.price(node))).sum();
        Score { missing: missing(parts), due, price, nodes: spare.len() }
    }

    /// Places the pods on their earlier nodes, or from scratch if that is no worse.
    pub(super) fn place(&mut self, parts: &mut Vec<Part<'a>>) {
        let checkpoint = self.simulation.checkpoint();
        self.fill(parts);
        let score = self.score(parts);
        if score.missing == 0 && !self.inputs.tick {
            return;
        }
        let mut fresh = Vec::from_iter(parts.iter().map(|part| Part { nodes: Vec::new(), ..*part }));
        self.simulation.roll_back(checkpoint);
        self.fill(&mut fresh);
        // Scale-down depends on the layout, so of two equal ones that is taken which a restart would find. While a node is
        // offered, emptied or replaced, a change could take the room of its pods or leave the new machine too small.
        let may_change =
            self.inputs.movable.is_empty() && self.simulation.vacated.is_empty() && !self.inputs.is_replacing;
        let spare = |parts| Vec::from_iter(self.spare_nodes(parts).into_iter().map(|node| &node.name));
        // A saving waits for the replacement too: one Job on its new node would make that node seem free for headroom.
        let new = self.score(&fresh);
        let is_better =
            if self.inputs.is_replacing { new.without_cost() < score.without_cost() } else { new < score };
        if is_better || (may_change && new.missing == score.missing && spare(&fresh) == spare(parts)) {
            *parts = fresh;
        } else {
            self.simulation.roll_back(checkpoint);
            self.fill(parts);
        }
    }

    /// The positions of the parts in the order in which they choose nodes.
    pub(super) fn order(&self, parts: &[Part<'a>]) -> Vec<usize> {
        let mut order = Vec::from_iter(0..parts.len());
        order.sort_by_key(|at| {
            let pod = &parts[*at].set.pod;
            (is_follower(self.simulation.cluster, &pod.pod.spec), largest_first(pod))
        });
        order
    }

    /// Puts the pods on their earlier nodes, and the others first on nodes that stay anyway, then on empty ones, and
    /// last on those that should go.
    pub(super) fn fill(&mut self, parts: &mut [Part<'a>]) {
        let (Inputs { machines, movable, is_due, assigned, .. }, order) = (self.inputs, self.order(parts));
        let (cluster, booked) = (self.simulation.cluster, &self.held.booked);
        let usable = |node: &NodeState| !machines.is_joining(&node.name);
        for at in &order {
            let Part { set, count, nodes } = &mut parts[*at];
            let mut earlier = std::mem::take(nodes);
            let Ok(mut search) = Search::of_pod(self.simulation, &set.pod) else { continue };
            // A spread may allow a node only after other pods are placed.
            for _ in 0..2 {
                earlier.retain(|node| {
                    let fits = nodes.len() < *count && usable(node) && search.place_on(self.simulation, node);
                    nodes.extend(fits.then_some(*node));
                    !fits
                });
            }
        }
        let mut used = BTreeSet::from_iter(parts.iter().flat_map(|part| &part.nodes).map(|node| &*node.name));
        for (at, last_rank) in order.into_iter().flat_map(|at| (0..4).map(move |rank| (at, rank))) {
            let Part { set, count, nodes } = &mut parts[at];
            let Some(Ok(mut search)) =
                (nodes.len() < *count).then(|| Search::of_pod(self.simulation, &set.pod))
            else {
                continue;
            };
            let rank = |node: &NodeState| match &node.name {
                name if movable.contains(name) || is_due(name) => 3,
                name if cluster.has_workload(node)
                    || assigned.contains_key(name)
                    || booked.contains_key(name)
                    || machines.of_node(name).is_none() =>
                {
                    0
                }
                name => 2 - u8::from(used.contains(&**name)),
            };
            let accepts = |node: &NodeState| usable(node) && rank(node) <= last_rank;
            nodes.extend((nodes.len()..*count).map_while(|_| search.place(self.simulation, &accepts)));
            used.extend(nodes.iter().map(|node| &*node.name));
        }
    }

    /// Takes back the room on the nodes that `stays` refuses. `checkpoint` is from before the parts were placed.
    pub(super) fn retain(
        &mut self,
        checkpoint: usize,
        parts: &mut [Part<'a>],
        stays: impl Fn(&NodeState) -> bool,
    ) {
        self.simulation.roll_back(checkpoint);
        for Part { set, nodes, .. } in parts {
            nodes.retain(|node| stays(node));
            put_all(self.simulation, &set.pod.template, nodes);
        }
    }

    /// Makes the nodes of some parts final, and returns their names.
    pub(super) fn keep(&mut self, parts: Vec<Part<'a>>) -> Vec<Vec<Arc<str>>> {
        let names =
            parts.iter().map(|part| part.nodes.iter().map(|node| node.name.clone()).collect()).collect();
        self.kept.extend(parts);
        names
    }

    /// Leaves only the kept pods in the simulation, for scale-down to plan around.
    pub(super) fn finish(self) -> Held {
        self.simulation.roll_back(self.start);
        for Part { set, nodes, .. } in self.kept {
            put_all(self.simulation, &set.unlabelled, &nodes);
        }
        self.held
    }
}

fn put_all<'a>(simulation: &mut Simulation<'a>, template: &'a Template, nodes: &[&'a NodeState]) {
    if let Ok(mut search) = Search::new(simulation, template, template.size.clone()) {
        nodes.iter().for_each(|node| search.put(simulation, Site::Node(node)));
    }
}
