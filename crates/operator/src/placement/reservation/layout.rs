//! Places virtual pods on nodes. The nodes that stay only for them change only for a strictly better layout, so
//! that a steady cluster has a steady node report.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::NanoDollars;

use crate::placement::assignments::{Assignment, Assignments, Owner, PodKey};
use crate::placement::model::cluster::{ByNode, NodeState};
use crate::placement::model::io::Config;
use crate::placement::model::machines::Machines;
use crate::placement::model::reservations::{PodSet, Reservations};
use crate::placement::model::templates::Template;
use crate::placement::orders::Orders;
use crate::placement::provisioning::assign::{Outcome, Outcomes, largest_first};
use crate::placement::provisioning::steering::Steering;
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
    /// The nodes with pods that are offered for removal.
    pub(crate) movable: &'p BTreeSet<Arc<str>>,
    /// Whether some node has a new machine, requested or joined, that was sized for its present headroom.
    pub(crate) is_replacing: bool,
    /// Whether a node must be replaced.
    pub(crate) is_due: &'p dyn Fn(&str) -> bool,
    /// Whether a node stays for its pool's minimum.
    pub(crate) stays_for_minimum: &'p dyn Fn(&str) -> bool,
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
    pub(super) table: &'p mut Assignments,
    pub(super) orders: &'p mut Orders,
    /// Whether a limit of the fleet policy holds back a pod or a request.
    pub(super) is_limited: bool,
    kept: Vec<Part<'a>>,
    start: usize,
}

impl<'a, 'p> Planner<'a, 'p> {
    pub(super) fn new(
        simulation: &'p mut Simulation<'a>,
        inputs: Inputs<'a, 'p>,
        table: &'p mut Assignments,
        orders: &'p mut Orders,
    ) -> Self {
        let start = simulation.checkpoint();
        let is_limited = inputs.outcomes.iter().any(|(_, outcome)| matches!(outcome, Outcome::Listed { key, short: true, .. } if inputs.builder.supply.is_limited(key)));
        Self { simulation, inputs, table, orders, is_limited, kept: Vec::new(), start }
    }

    /// The sets with the nodes that their pods had in the last plan.
    pub(super) fn parts(&self, owner: &Owner, sets: &'a [PodSet]) -> Vec<Part<'a>> {
        let mut parts =
            Vec::from_iter(sets.iter().map(|set| Part { set, count: set.count, nodes: Vec::new() }));
        for Assignment { pod, node, .. } in self.table.of(owner) {
            if let PodKey::Virtual(at) = pod
                && let Some(part) = parts.get_mut(*at)
            {
                part.nodes.extend(self.simulation.cluster.nodes.get(node));
            }
        }
        parts
    }

    /// Whether a node is managed, and neither has nor expects a real pod.
    pub(super) fn is_spare(&self, node: &NodeState) -> bool {
        self.inputs.machines.of_node(&node.name).is_some()
            && !self.table.expects_pods(&node.name)
            && !self.simulation.cluster.has_workload(node)
    }

    /// The nodes that would be released without these pods.
    pub(super) fn spare_nodes(&self, parts: &[Part<'a>]) -> Vec<&'a NodeState> {
        let nodes = ByNode::from_iter(
            parts.iter().flat_map(|part| &part.nodes).map(|node| (node.name.clone(), *node)),
        );
        let is_optional =
            |node: &&NodeState| self.is_spare(node) && !(self.inputs.stays_for_minimum)(&node.name);
        nodes.into_values().filter(is_optional).collect()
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
        let (Inputs { machines, movable, is_due, stays_for_minimum, .. }, order) =
            (self.inputs, self.order(parts));
        let (cluster, table) = (self.simulation.cluster, &*self.table);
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
                    || table.expects_pods(name)
                    || stays_for_minimum(name)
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

    /// Makes the nodes of a reservation's parts final. Unlike headroom, a request keeps its nodes as real pods would.
    pub(super) fn keep(&mut self, owner: Owner, parts: Vec<Part<'a>>) {
        let mut assignments = Vec::new();
        for (at, Part { set, nodes, .. }) in parts.iter().enumerate() {
            for node in nodes {
                let room = match owner {
                    Owner::Request(_) => Assignment::expected(self.simulation.cluster, &set.pod, node),
                    _ => Assignment::of(&set.pod, node),
                };
                assignments.push(Assignment { pod: PodKey::Virtual(at), ..room });
            }
        }
        self.table.assign(owner, assignments);
        self.kept.extend(parts);
    }

    /// Leaves only the kept pods in the simulation, for scale-down to plan around.
    pub(super) fn finish(self) {
        self.simulation.roll_back(self.start);
        for Part { set, nodes, .. } in self.kept {
            put_all(self.simulation, &set.unlabelled, &nodes);
        }
    }
}

fn put_all<'a>(simulation: &mut Simulation<'a>, template: &'a Template, nodes: &[&'a NodeState]) {
    if let Ok(mut search) = Search::new(simulation, template, template.size.clone()) {
        nodes.iter().for_each(|node| search.put(simulation, Site::Node(node)));
    }
}
