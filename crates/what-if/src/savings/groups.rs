//! Today's nodes: their prices, and the node groups that their pods stay in.
//!
//! Nodes are one group if they have the same pool, taints, architecture, system and capacity type, and agree in every
//! label that a pod selects. So a pod's tolerations and its image are known to suit each machine of its group.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use bigfleet_input::some_of;
use bigfleet_operator::placement::{CapacityPool, Labels, PodSpec, lasting_protection};
use bigfleet_types::{CapacityType, Machine, ResourceName, Resources, keys};
use schemars::JsonSchema;
use serde::Serialize;

use super::cluster::{Cluster, Node, Pod};
use super::labels::{self, Scope};
use super::{Catalogue, Entry, Options};
use crate::objects;

/// A node that counts on neither side, together with its pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LeftOut {
    /// Its name.
    pub node: String,
    /// Why, in words.
    pub reason: String,
}

/// A node that BigFleet would keep or cannot manage, or whose pool is unknown. It counts on both sides at today's price, with its pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Protected {
    /// Its name.
    pub node: String,
    /// Why, in words.
    pub reason: String,
}

/// The label that keeps a pod on the machines of its group.
pub(super) const GROUP: &str = "node-group";
/// The prefixes of taints that describe the state of one node.
const STATE_TAINTS: [&str; 5] = [
    "node.kubernetes.io/",
    "node.cloudprovider.kubernetes.io/",
    "ToBeDeletedByClusterAutoscaler",
    "karpenter.sh/disrupt",
    "aws-node-termination-handler/",
];
const COMMAND: &str = "kubectl get nodes,pods,pvc,pv,pdb,namespaces,nodepools --all-namespaces -o yaml";

/// A node that counts on both sides.
#[derive(Debug)]
pub(super) struct Priced<'a> {
    pub(super) name: &'a str,
    pub(super) labels: &'a Labels,
    pub(super) allocatable: &'a Resources,
    pub(super) zone: &'a str,
    pub(super) entry: &'a Entry,
    pub(super) group: usize,
    /// Whether it is in a capacity reservation. It is paid for anyway, so it stays, and other pods may use its room.
    pub(super) is_reserved: bool,
}

#[derive(Debug, Default)]
pub(super) struct Group<'a> {
    pub(super) nodes: Vec<Rc<Priced<'a>>>,
    pub(super) labels: Labels,
    pub(super) capacity_type: CapacityType,
    /// The valid pool of its nodes.
    pub(super) pool: Option<&'a CapacityPool>,
    /// The largest pod of each DaemonSet, and of each static pod, that runs in the group.
    daemons: BTreeMap<&'a str, Resources>,
}

impl Group<'_> {
    /// What the per-node pods request, with their places.
    pub(super) fn overhead(&self) -> Resources {
        let places = (ResourceName::new("pods"), i64::try_from(self.daemons.len()).unwrap_or(i64::MAX));
        self.daemons.values().fold(Resources::from_amounts([places]), |sum, one| sum.add(one))
    }
}

#[derive(Debug, Default)]
pub(super) struct Today<'a> {
    pub(super) groups: Vec<Group<'a>>,
    /// The pods that are to be placed, with their present nodes.
    pub(super) pods: Vec<(&'a Pod, Rc<Priced<'a>>)>,
    /// The keys of the node labels that those pods depend on.
    pub(super) selected: BTreeSet<&'a str>,
    pub(super) left_out: Vec<LeftOut>,
    pub(super) protected: Vec<Protected>,
    /// Whether some pool removes only empty nodes.
    pub(super) has_when_empty: bool,
}

impl<'a> Today<'a> {
    pub(super) fn of(
        cluster: &'a Cluster,
        catalogue: &'a Catalogue,
        options: &Options,
    ) -> Result<Self, String> {
        if cluster.nodes.is_empty() {
            return Err(format!("the input has no Node; save it with: {COMMAND}"));
        }
        if !cluster
            .pods
            .values()
            .any(|pod| pod.node.as_ref().is_some_and(|node| cluster.nodes.contains_key(node)))
        {
            return Err(format!(
                "the input has no Pod that runs on one of its nodes; save it with: {COMMAND}"
            ));
        }
        let movable = cluster.pods.values().filter(|pod| pod.daemon.is_none() && pod.node.is_some());
        let selected = movable.flat_map(|pod| selected_keys(cluster, &pod.workload.spec)).collect();
        let mut today = Self { selected, ..Self::default() };
        let (mut numbers, mut nodes) = (BTreeMap::new(), BTreeMap::new());
        for (name, node) in &cluster.nodes {
            let entry = match price(node, catalogue) {
                Ok(entry) => entry,
                Err(reason) => {
                    today.left_out.push(LeftOut { node: name.clone(), reason });
                    continue;
                }
            };
            let (own, taints) = (today.group_labels(node, entry), lasting_taints(node));
            let pool = labels::pool(&node.object.labels);
            let is_reserved = labels::capacity_type(&node.object.labels) == Some(CapacityType::Reserved);
            let capacity_type = if is_reserved { CapacityType::OnDemand } else { entry.capacity_type };
            let group = *numbers.entry((own.clone(), taints, capacity_type, pool)).or_insert_with(|| {
                today.groups.push(Group {
                    pool: pool.and_then(|name| cluster.pools.get(name)).filter(|pool| pool.check().is_ok()),
                    labels: own,
                    capacity_type,
                    ..Group::default()
                });
                today.groups.len() - 1
            });
            let (labels, allocatable) = (&node.object.labels, &node.allocatable);
            let priced = Rc::new(Priced {
                name,
                labels,
                allocatable,
                zone: labels::zone(labels),
                entry,
                group,
                is_reserved,
            });
            today.groups[group].nodes.push(priced.clone());
            nodes.insert(name, priced);
        }
        if nodes.is_empty() {
            let reasons = BTreeSet::from_iter(today.left_out.iter().map(|node| &node.reason));
            return Err(format!("no worker node has a price, for these reasons: {}", some_of(reasons, 5)));
        }
        let mut by_node: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for pod in cluster.pods.values() {
            let Some(node) = pod.node.as_ref().and_then(|name| nodes.get(name)) else { continue };
            by_node.entry(node.name).or_default().push((&*pod.workload.name, &*pod.workload.spec));
            match &pod.daemon {
                Some(name) => {
                    let largest = today.groups[node.group].daemons.entry(name).or_default();
                    *largest = Resources::max(largest, &pod.workload.spec.requests);
                }
                None => today.pods.push((pod, node.clone())),
            }
        }
        today.find_protected(cluster, by_node, options);
        Ok(today)
    }

    fn find_protected(
        &mut self,
        cluster: &Cluster,
        mut pods: BTreeMap<&str, Vec<(&str, &PodSpec)>>,
        options: &Options,
    ) {
        let used = BTreeSet::from_iter(self.pods.iter().map(|(_, node)| node.name));
        let has_karpenter = cluster.has_karpenter();
        let mut kept_for_volumes = cluster.kept_for_volumes();
        let mut kept_by_pool: BTreeMap<&str, usize> = BTreeMap::new();
        for Group { nodes, pool, .. } in &self.groups {
            let removes_empty = pool.is_some_and(|pool| pool.removes_empty_nodes() == Ok(true));
            let fixed = pool.filter(|pool| {
                pool.is_consolidated() == Ok(false) && !(options.consolidation && removes_empty)
            });
            self.has_when_empty |= fixed.is_some() && removes_empty;
            let named = |pool: &CapacityPool| objects::display("pool", Some(&pool.name));
            let least = pool.and_then(|pool| Some((pool, pool.min_nodes().ok()?)));
            for node in nodes {
                let (object, pods) =
                    (&cluster.nodes[node.name].object, pods.remove(node.name).unwrap_or_default());
                let reason = unmanaged(node, cluster, has_karpenter)
                    .or_else(|| kept_for_volumes.remove(node.name))
                    .or_else(|| lasting_protection(object, pods, &cluster.budgets))
                    .or_else(|| {
                        let pool = fixed.filter(|_| used.contains(node.name))?;
                        Some(format!("its {} moves no pods to save money", named(pool)))
                    })
                    .or_else(|| {
                        let is_karpenters = !node.labels.contains_key(keys::POOL);
                        (removes_empty && is_karpenters && !node.is_reserved && !used.contains(node.name))
                            .then(|| "it is empty, and Karpenter removes it too".to_owned())
                    })
                    .or_else(|| {
                        let (pool, least) = least?;
                        let kept = kept_by_pool.entry(&pool.name).and_modify(|kept| *kept += 1).or_insert(1);
                        (*kept <= least).then(|| format!("its {} has minNodes {least}", named(pool)))
                    });
                self.protected.extend(reason.map(|reason| Protected { node: node.name.to_owned(), reason }));
            }
        }
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &Priced<'a>> {
        self.groups.iter().flat_map(|group| &group.nodes).map(|node| &**node)
    }

    pub(super) fn reserved(&self) -> impl Iterator<Item = &'a str> {
        self.nodes().filter(|node| node.is_reserved).map(|node| node.name)
    }

    /// The labels of a node that pods select, of one scope.
    pub(super) fn labels_of(&self, labels: &Labels, scope: Scope) -> Labels {
        let selected =
            labels.iter().filter(|(key, _)| self.selected.contains(&***key) && labels::scope(key) == scope);
        selected.map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    fn group_labels(&self, node: &Node, entry: &Entry) -> Labels {
        let all = &node.object.labels;
        let architecture = labels::architecture(all).or(labels::architecture(&entry.labels));
        let architecture = architecture.unwrap_or_else(|| labels::architecture_of_name(&entry.instance_type));
        let mut own = self.labels_of(all, Scope::NodeGroup);
        own.insert(labels::ARCH.to_owned(), architecture.to_owned());
        own.insert(labels::OS.to_owned(), labels::system(all).to_owned());
        own
    }
}

/// The number of the group for which a machine was offered.
pub(super) fn group_of(machine: &Machine) -> Option<usize> {
    machine.labels.get(GROUP)?.parse().ok()
}

/// Why BigFleet would not replace a node, or why the report cannot tell by what.
fn unmanaged(node: &Priced<'_>, cluster: &Cluster, has_karpenter: bool) -> Option<String> {
    let system = labels::system(node.labels);
    if system != labels::system(&node.entry.labels) {
        return Some(format!("the catalogue has no prices {}", objects::display("for", Some(system))));
    }
    let Some(name) = labels::pool(node.labels) else {
        let is_foreign = has_karpenter && !node.labels.contains_key(keys::MACHINE_ID);
        return is_foreign
            .then(|| "it is in no NodePool, so a switch from Karpenter leaves it as it is".to_owned());
    };
    let kind = if node.labels.contains_key(keys::POOL) { "CapacityPool" } else { "NodePool" };
    let pool = objects::display(kind, Some(name));
    match cluster.pools.get(name).map(CapacityPool::check) {
        None => Some(format!(
            "its {pool} is not in the input, so the instance types, zones and disruption that it allows are unknown; add \
             {}s to the kinds that kubectl gets",
            kind.to_lowercase()
        )),
        Some(checked) => checked.err().map(|problem| format!("its {pool} is invalid: {problem}")),
    }
}

/// An error is the reason to leave the node out.
fn price<'a>(node: &Node, catalogue: &'a Catalogue) -> Result<&'a Entry, String> {
    let all = &node.object.labels;
    if labels::is_control_plane(all) {
        return Err("it is a control plane node".to_owned());
    }
    let name = labels::instance_type(all).ok_or("it has no label node.kubernetes.io/instance-type")?;
    let (capacity, zone) = (labels::capacity_type(all), labels::zone(all));
    catalogue
        .find_for(name, capacity, zone, labels::system(all))
        .or_else(|| catalogue.find(name, capacity, zone))
        .or_else(|| {
            catalogue
                .find(name, Some(CapacityType::OnDemand), zone)
                .filter(|_| capacity == Some(CapacityType::Reserved))
        })
        .ok_or_else(|| {
            let capacity = capacity.unwrap_or(CapacityType::OnDemand).label().unwrap_or_default();
            let place = if zone.is_empty() {
                String::new()
            } else {
                format!(" {}", objects::display("in", Some(zone)))
            };
            format!("the catalogue has no {capacity} price {}{place}", objects::display("for", Some(name)))
        })
}

fn lasting_taints(node: &Node) -> BTreeSet<&(String, String, String)> {
    let is_lasting = |(key, _, effect): &&(String, String, String)| {
        effect != "PreferNoSchedule" && !STATE_TAINTS.iter().any(|prefix| key.starts_with(prefix))
    };
    node.object.taints.iter().filter(is_lasting).collect()
}

fn selected_keys<'a>(cluster: &'a Cluster, spec: &'a PodSpec) -> impl Iterator<Item = &'a str> {
    let volumes =
        spec.claims.iter().filter_map(|name| cluster.volume_of(&(spec.namespace.clone(), name.clone())));
    let terms = spec.node_terms.iter().chain(volumes.flat_map(|volume| &volume.node_terms)).flatten();
    let conditions = terms.flat_map(|term| &term.labels).map(|condition| &condition.key);
    let terms = spec.affinity.iter().chain(&spec.anti_affinity).chain(&spec.preferred_anti_affinity);
    let domains = terms.map(|term| &term.topology_key);
    let spread = spec.spread.iter().chain(&spec.preferred_spread).map(|spread| &spread.topology_key);
    spec.node_selector.keys().chain(conditions).chain(domains).chain(spread).map(String::as_str)
}
