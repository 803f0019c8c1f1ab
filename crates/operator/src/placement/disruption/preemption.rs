//! What protects each node from another cluster's priority.
//!
//! The shard chooses victims from the node report, which is seconds old. So each instruction is checked again.

use std::collections::BTreeMap;

use bigfleet_types::{MachineId, Protection, Protections, UnixNanos, keys};

use super::protection;
use crate::node_annotations::is_our_cordon;
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::machines::{Machine, Machines};
use crate::placement::model::objects::{Budget, Readiness};
use crate::placement::model::pools::Pools;
use crate::placement::model::workloads::serves;

/// The protections of a cluster's nodes at one moment.
pub(crate) struct Guard<'a> {
    now: UnixNanos,
    cluster: &'a Cluster,
    machines: &'a Machines,
    pools: &'a Pools,
    /// How many nodes may go at once, of one pool or of all.
    node_budgets: Vec<(usize, Option<&'a str>)>,
    /// Caches the PodDisruptionBudgets of each template, by its id.
    covering: BTreeMap<u64, Vec<(&'a String, &'a Budget)>>,
}

/// A budget that drains count against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Counter<'a> {
    /// A PodDisruptionBudget, by namespace and name.
    Pods(&'a str, &'a str),
    /// A node budget, by its index.
    Nodes(usize),
}

/// How much of a budget some drains use, and how much it allows.
#[derive(Debug, Clone, Copy)]
struct Use {
    used: usize,
    allowed: usize,
}

#[derive(Debug, Clone, Default)]
struct Uses<'a>(BTreeMap<Counter<'a>, Use>);

impl<'a> Uses<'a> {
    fn add(&mut self, counter: Counter<'a>, more: Use) {
        let sum = |known: &mut Use| {
            *known = Use { used: known.used + more.used, allowed: known.allowed.min(more.allowed) }
        };
        self.0.entry(counter).and_modify(sum).or_insert(more);
    }

    fn add_all(&mut self, more: &Self) {
        more.0.iter().for_each(|(counter, more)| self.add(*counter, *more));
    }

    /// A budget that `more` would exceed.
    fn exceeded_by(&self, more: &Self) -> Option<Counter<'a>> {
        let used = |counter| self.0.get(counter).map_or(0, |known| known.used);
        more.0
            .iter()
            .find(|(counter, more)| used(*counter) + more.used > more.allowed)
            .map(|(counter, _)| *counter)
    }
}

impl<'a> Guard<'a> {
    pub(crate) fn new(
        now: UnixNanos,
        (cluster, machines, pools): (&'a Cluster, &'a Machines, &'a Pools),
        node_budgets: Vec<(usize, Option<&'a str>)>,
    ) -> Self {
        Self { now, cluster, machines, pools, node_budgets, covering: BTreeMap::new() }
    }

    /// The machines whose nodes are protected.
    ///
    /// A budget is given to the nodes that the shard would take first. It is given once for each instance type and zone,
    /// because the preemptor may need a particular one; [`Self::refusal`] bounds the sum.
    pub(crate) fn protections(mut self) -> BTreeMap<MachineId, Protections> {
        let (mut leaving, mut staying, mut found) = (Uses::default(), Vec::new(), BTreeMap::new());
        let lowest = self.lowest_protected(i32::MAX);
        for (id, machine, node) in self.nodes() {
            let mut own = Protections::from_iter(self.causes(node).map(|(kind, _)| kind));
            let highest = self.highest_preemptor(node);
            own.extend(
                lowest.iter().filter(|(_, pod)| pod.pod.spec.priority < highest).map(|(kind, _)| *kind),
            );
            let uses = self.uses(machine, node);
            if is_leaving(node) {
                own.extend(
                    leaving
                        .exceeded_by(&uses)
                        .filter(|_| self.cluster.has_workload(node))
                        .map(|_| Protection::Budgets),
                );
                leaving.add_all(&uses);
            } else if !uses.0.is_empty() {
                let priority = self.cluster.workload_pods(node).map(|pod| pod.pod.spec.priority).max();
                staying.push(((own, priority, id), machine, uses));
            }
            found.insert(id.clone(), own);
        }
        staying.sort_unstable_by_key(|(order, ..)| *order);
        let mut by_kind = BTreeMap::new();
        for ((.., id), machine, uses) in staying {
            let kind = [keys::INSTANCE_TYPE, keys::ZONE].map(|key| machine.label(key));
            let spent = by_kind.entry(kind).or_insert_with(|| leaving.clone());
            match spent.exceeded_by(&uses) {
                Some(_) => found.entry(id.clone()).or_default().extend([Protection::Budgets]),
                None => spent.add_all(&uses),
            }
        }
        found.retain(|_, protections| !protections.is_empty());
        found
    }

    /// Why a node must not be preempted now. `is_drained` says whether another node's drain has begun.
    pub(crate) fn refusal(
        mut self,
        name: &str,
        ignored: Protections,
        is_drained: impl Fn(&str) -> bool,
    ) -> Option<String> {
        let victim = self.cluster.nodes.get(name)?;
        let cause = self.own_cause(name, ignored).or_else(|| {
            let lowest = self.lowest_protected(self.highest_preemptor(victim));
            let (_, pod) = lowest.into_iter().find(|(kind, _)| !ignored.contains(*kind))?;
            Some(format!(
                "the scheduler could preempt the protected pod {} for the evicted ones",
                pod.display()
            ))
        });
        if cause.is_some() || ignored.contains(Protection::Budgets) {
            return cause;
        }
        let mut spent = Uses::default();
        for (_, machine, node) in self.nodes() {
            if &*node.name != name && (is_leaving(node) || is_drained(&node.name)) {
                spent.add_all(&self.uses(machine, node));
            }
        }
        let uses = self.uses(self.machines.of_node(name)?.1, victim);
        Some(match spent.exceeded_by(&uses)? {
            Counter::Pods(namespace, name) => {
                format!("the PodDisruptionBudget {namespace}/{name} does not allow the eviction of its pods")
            }
            Counter::Nodes(at) => {
                format!("a disruption budget allows {} nodes at a time", self.node_budgets[at].0)
            }
        })
    }

    /// Why a node or one of its own pods must stay, whatever the budgets allow.
    pub(crate) fn own_cause(&self, name: &str, ignored: Protections) -> Option<String> {
        self.causes(self.cluster.nodes.get(name)?)
            .find(|(kind, _)| !ignored.contains(*kind))
            .map(|(_, why)| why)
    }

    /// The highest priority with which the successors of a node's pods would preempt others in this cluster.
    fn highest_preemptor(&self, node: &NodeState) -> i32 {
        let recreated = self
            .cluster
            .workload_pods(node)
            .filter(|pod| pod.pod.deletion.is_none())
            .map(|pod| &pod.pod.spec);
        let preemptors = recreated.filter(|spec| spec.owner.is_some() && !spec.never_preempts);
        preemptors.map(|spec| spec.priority).max().unwrap_or(i32::MIN)
    }

    /// For each kind of protection, the running pod of the lowest priority under `limit` that has it. kube-scheduler
    /// ignores protections, so the eviction of a higher priority from any node can end that pod.
    fn lowest_protected(&mut self, limit: i32) -> BTreeMap<Protection, &'a PodState> {
        let (now, cluster, mut lowest) = (self.now, self.cluster, BTreeMap::<_, &PodState>::new());
        let running = cluster.pods.values().filter(|pod| {
            pod.pod.spec.priority < limit
                && pod.pod.node.is_some()
                && pod.pod.deletion.is_none()
                && !pod.template.is_per_node()
        });
        for pod in running {
            for kind in [Protection::Jobs, Protection::Budgets, Protection::Annotations] {
                let is_lower =
                    lowest.get(&kind).is_none_or(|known| pod.pod.spec.priority < known.pod.spec.priority);
                let has_it = is_lower
                    && match kind {
                        Protection::Jobs => protection::of_work(pod).is_some(),
                        Protection::Budgets => !self.budgets(pod).is_empty(),
                        _ => protection::of_marks(now, cluster, pod).is_some(),
                    };
                lowest.extend(has_it.then_some((kind, pod)));
            }
        }
        lowest
    }

    /// The PodDisruptionBudgets that a pod's eviction counts against.
    fn budgets(&mut self, pod: &'a PodState) -> &[(&'a String, &'a Budget)] {
        let cluster = self.cluster;
        if cluster.budgets.is_empty() || pod.pod.readiness == Readiness::Starting {
            return &[];
        }
        self.covering.entry(pod.template.id).or_insert_with(|| protection::budgets(cluster, pod).collect())
    }

    fn nodes(&self) -> impl Iterator<Item = (&'a MachineId, &'a Machine, &'a NodeState)> + use<'a> {
        let cluster = self.cluster;
        self.machines
            .all
            .iter()
            .filter_map(|(id, machine)| Some((id, machine, cluster.nodes.get(machine.node.as_ref()?)?)))
    }

    /// One cause for each kind of a node's protections, other than budgets.
    fn causes(&self, node: &'a NodeState) -> impl Iterator<Item = (Protection, String)> + use<> {
        let (now, cluster) = (self.now, self.cluster);
        let of_pods = |rule: &dyn Fn(&PodState) -> Option<&'static str>| {
            let mut running = cluster.pods_on(node).filter(|pod| pod.pod.deletion.is_none());
            running.find_map(|pod| rule(pod).map(|why| format!("pod {} {why}", pod.display())))
        };
        let marked = node.object.as_deref().and_then(protection::of_node);
        let all = [
            (Protection::Volumes, protection::of_volumes(cluster, node)),
            (
                Protection::Annotations,
                marked.or_else(|| of_pods(&|pod| protection::of_marks(now, cluster, pod))),
            ),
            (Protection::Jobs, of_pods(&protection::of_work)),
        ];
        all.into_iter().filter_map(|(kind, why)| Some((kind, why?)))
    }

    /// What the drain of a node would still use. The status of a budget already reflects its terminating pods.
    fn uses(&mut self, machine: &'a Machine, node: &'a NodeState) -> Uses<'a> {
        let (cluster, mut uses) = (self.cluster, Uses::default());
        for (at, (allowed, pool)) in self.node_budgets.iter().copied().enumerate() {
            if pool.is_none() || pool == machine.pool_in_force(self.pools) {
                uses.add(Counter::Nodes(at), Use { used: 1, allowed });
            }
        }
        for pod in cluster.workload_pods(node).filter(|pod| pod.pod.deletion.is_none()) {
            let (name, allowed) = match *self.budgets(pod) {
                [] => continue,
                [(_, budget)] if budget.allows_unready && !serves(&pod.pod) => continue,
                [(name, budget)] => (name, budget.disruptions_allowed as usize),
                // The API server evicts no pod that has two budgets.
                [(name, _), ..] => (name, 0),
            };
            uses.add(Counter::Pods(&pod.pod.spec.namespace, name), Use { used: 1, allowed });
        }
        uses
    }
}

fn is_leaving(node: &NodeState) -> bool {
    node.object.as_deref().is_some_and(|node| node.unschedulable && is_our_cordon(node))
}
