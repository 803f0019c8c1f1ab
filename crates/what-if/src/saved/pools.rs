//! The CapacityPools of an export, and what its nodes use of their limits.
//!
//! The operator of a prediction owns only the machines that join later, so it counts neither those nodes' use of a limit
//! nor their part of a minimum.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_operator::placement::{CapacityPool, Observation};
use bigfleet_shard::frames;
use bigfleet_types::placement::NodeReport;
use bigfleet_types::pool::{self, Limit};
use bigfleet_types::{Machine, MachineId, keys};
use serde_json::{Value, json};

use super::Node;

type Nodes = BTreeMap<MachineId, Node>;
type Limits = BTreeMap<Arc<str>, Vec<Limit>>;

#[derive(Debug, Default)]
pub(crate) struct Pools {
    specs: BTreeMap<Arc<str>, Value>,
    /// Their `used` is only that of nodes whose machine does not name the pool, such as those that it has adopted.
    limits: Limits,
}

pub(super) fn of(machine: &Machine) -> Option<&str> {
    pool::name(machine.attribution.group.as_deref()?)
}

/// The keys of the taints that a machine's provider declares.
pub(crate) fn provider_taints(machine: &Machine) -> impl Iterator<Item = &str> {
    let taints = machine.launch.taints.iter().flat_map(|taints| taints.split(','));
    taints.filter_map(|taint| taint.trim().split(['=', ':']).next()).filter(|key| !key.is_empty())
}

fn used(nodes: &Nodes, pool: &str, limit: &str) -> i64 {
    let machines = nodes.values().map(|node| &node.machine).filter(|machine| of(machine) == Some(pool));
    let amount = |machine: &Arc<Machine>| match limit {
        pool::NODES => 1,
        pool::DOLLARS => machine.price.nano(),
        resource => machine.resources.get(resource),
    };
    machines.map(amount).fold(0, i64::saturating_add)
}

impl Pools {
    pub(super) fn new(report: &NodeReport) -> Self {
        let specs = report.pool_specs.iter();
        let specs = specs.filter_map(|(name, spec)| Some((name.clone(), serde_json::from_str(spec).ok()?)));
        Self { specs: specs.collect(), limits: report.pools.clone() }
    }

    /// Leaves the use by these nodes to [`Self::limits`], so that a node which goes makes room.
    pub(super) fn subtract(&mut self, nodes: &Nodes) {
        for (name, limits) in &mut self.limits {
            for limit in limits {
                limit.used = limit.used.saturating_sub(used(nodes, name, &limit.name)).max(0);
            }
        }
    }

    /// Whether the cluster has any pool, even an invalid one.
    pub(crate) fn exist(&self) -> bool {
        !self.limits.is_empty()
    }

    /// The machine with the labels that its node has from its pool, because the rows of running pods select those.
    pub(super) fn labelled(&self, machine: Arc<Machine>) -> Arc<Machine> {
        let Some((name, spec)) = of(&machine).and_then(|name| self.specs.get_key_value(name)) else {
            return machine;
        };
        let of_machine = frames::node_labels(&machine);
        let mut labels = BTreeMap::from_iter(of_machine.iter().map(|(key, value)| (&**key, &**value)));
        let own = spec["template"]["metadata"]["labels"].as_object().into_iter().flatten();
        labels.extend(own.filter_map(|(key, value)| Some((&**key, value.as_str()?))));
        labels.insert(keys::POOL_KARPENTER, name);
        let labels = labels.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        Arc::new(Arc::unwrap_or_clone(machine).with_labels(labels))
    }

    /// The keys of a pool's taints.
    pub(super) fn taints(&self, name: Option<&str>) -> impl Iterator<Item = &str> + use<'_> {
        let spec = name.and_then(|name| self.specs.get(name));
        let taints = spec.and_then(|spec| spec["template"]["spec"]["taints"].as_array());
        taints.into_iter().flatten().filter_map(|taint| taint["key"].as_str())
    }

    /// The pools for the operator. `added` are specs by name, which replace those of the export.
    pub(crate) fn observations(&self, added: BTreeMap<Arc<str>, Value>, nodes: &Nodes) -> Vec<Observation> {
        let mut specs = self.specs.clone();
        specs.extend(added);
        let observation = |(name, mut spec): (Arc<str>, Value)| {
            let before =
                self.specs.get(&name).and_then(|old| old["replicas"].as_i64().or(old["minNodes"].as_i64()));
            let present = used(nodes, &name, pool::NODES).max(before.unwrap_or(0));
            for field in ["/replicas", "/minNodes"] {
                if let Some(count) = spec.pointer_mut(field).filter(|count| count.is_i64()) {
                    *count = count.as_i64().map(|count| count.saturating_sub(present).max(0)).into();
                }
            }
            without_time(&mut spec);
            let pool = CapacityPool::new(&json!({"metadata": {"name": &*name}, "spec": spec}));
            Observation::Pool(name.to_string(), Some(Box::new(pool)))
        };
        specs.into_iter().map(observation).collect()
    }

    /// The limits for the engine. `live` are those of the operator, with the use by its own nodes.
    pub(crate) fn limits(&self, live: Option<&Limits>, nodes: &Nodes) -> Limits {
        let mut all = self.limits.clone();
        for (name, mut limits) in live.cloned().unwrap_or_default() {
            for limit in &mut limits {
                let saved = self.limits.get(&name).into_iter().flatten().find(|one| one.name == limit.name);
                limit.used = limit.used.saturating_add(saved.map_or(0, |saved| saved.used));
            }
            all.insert(name, limits);
        }
        for (name, limits) in &mut all {
            for limit in limits {
                limit.used = limit.used.saturating_add(used(nodes, name, &limit.name));
            }
        }
        all
    }
}

/// A prediction has no time, so no node expires, and no delay or budget keeps one.
fn without_time(spec: &mut Value) {
    if let Some(template) = spec.pointer_mut("/template/spec").and_then(Value::as_object_mut) {
        template.remove("expireAfter");
    }
    if let Some(disruption) = spec.get_mut("disruption").and_then(Value::as_object_mut) {
        disruption
            .retain(|field, value| field != "budgets" && (field != "consolidateAfter" || value == "Never"));
    }
}
