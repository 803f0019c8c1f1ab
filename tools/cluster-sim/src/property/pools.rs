//! CapacityPools in the random scenarios: their creation, change and deletion, and what the checks need to know of them.

use bigfleet_types::keys;
use k8s_openapi::api::core::v1::Taint;
use serde_json::{Value, json};

use super::scenario::{Scenario, Step};
use super::{Rule, Violation};
use crate::coverage::Excuse;
use crate::kube::Cluster;
use crate::kube::amounts::milli;
use crate::kube::objects::Pod;
use crate::mix::ZONES;
use crate::provider::Slot;
use crate::time::Rng;
use crate::world::World;

const KIND: &str = "CapacityPool";
const NAMES: [&str; 3] = ["main", "extra", "team"];

impl Scenario {
    /// Most clusters start with pools, and all get, change or lose some later.
    pub(super) fn add_pools(mut self) -> Self {
        let mut rng = Rng::new(!self.settings.seed);
        let types = Vec::from_iter(self.settings.fleet.iter().map(|class| class.name.clone()));
        for step in &mut self.steps {
            if let Step::Apply(_, workload) = step
                && workload.kind != "DaemonSet"
                && rng.percent(25)
            {
                let tolerant =
                    workload.clone().spec("tolerations", json!([{"key": "team", "operator": "Exists"}]));
                *workload = if rng.percent(50) { tolerant.select("team", "data") } else { tolerant };
            }
        }
        for cluster in 0..self.settings.clusters {
            for _ in 0..rng.range(1..=3) {
                let name = rng.pick(&NAMES);
                let step = match rng.percent(35) {
                    true => Step::Kubectl(cluster, format!("delete capacitypool {name}")),
                    false => Step::Manifest(cluster, pool(&mut rng, name, &types)),
                };
                let at = rng.index(self.steps.len() + 1);
                self.steps.splice(at..at, [step, Step::Wait(rng.pick(&[3, 40]))]);
            }
        }
        self.steps.insert(0, Step::Wait(3));
        for cluster in 0..self.settings.clusters {
            for name in &NAMES[..rng.pick(&[0, 1, 2, 3, 3])] {
                self.steps.insert(0, Step::Manifest(cluster, pool(&mut rng, name, &types)));
            }
        }
        self
    }
}

/// The cluster whose pools a step changes.
pub(super) fn changed_by(step: &Step) -> Option<usize> {
    match step {
        Step::Manifest(cluster, object) if object["kind"] == KIND => Some(*cluster),
        Step::Kubectl(cluster, command) if command.contains("capacitypool") => Some(*cluster),
        _ => None,
    }
}

fn pool(rng: &mut Rng, name: &str, types: &[String]) -> Value {
    let mut spec = json!({"weight": rng.pick(&[1, 1, 10, 50]), "template": {"spec": {}}});
    let other = &types[rng.index(types.len())];
    let requirement = match rng.range(0..=5) {
        0 => Some((keys::INSTANCE_TYPE, "In", vec!["general", other])),
        1 => Some((keys::INSTANCE_TYPE, "NotIn", vec![other.as_str()])),
        2 => Some((keys::ZONE, "NotIn", vec![rng.pick(&ZONES)])),
        3 => Some((keys::CAPACITY_TYPE, "In", vec!["on-demand"])),
        _ => None,
    };
    let requirements = requirement
        .map(|(key, operator, values)| json!({"key": key, "operator": operator, "values": values}));
    spec["template"]["spec"]["requirements"] = Vec::from_iter(requirements).into();
    match rng.range(0..=4) {
        0 => spec["limits"] = json!({"nodes": rng.range(0..=3).to_string()}),
        1 => spec["limits"] = json!({"cpu": rng.pick(&["8", "20", "40"])}),
        _ => {}
    }
    if name == "team" {
        spec["template"]["metadata"] = json!({"labels": {"team": "data"}});
        spec["template"]["spec"]["taints"] =
            json!([{"key": "team", "value": "data", "effect": "NoSchedule"}]);
    }
    json!({"apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": KIND, "metadata": {"name": name}, "spec": spec})
}

/// A pool of the kind that this module generates.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pool<'a> {
    pub(super) name: &'a str,
    spec: &'a Value,
}

impl<'a> Pool<'a> {
    /// The pools that may buy; one `None` for a cluster that has never had a pool.
    pub(super) fn all(cluster: &'a Cluster) -> Vec<Option<Self>> {
        let pools = cluster.others_of(KIND).map(|(name, object)| Some(Self { name, spec: &object["spec"] }));
        if cluster.has_had(KIND) { pools.collect() } else { vec![None] }
    }

    pub(super) fn labels(self) -> impl Iterator<Item = (String, String)> {
        let labels = self.spec["template"]["metadata"]["labels"].as_object().into_iter().flatten();
        labels.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
    }

    pub(super) fn taints(self) -> Vec<Taint> {
        serde_json::from_value(self.spec["template"]["spec"]["taints"].clone()).unwrap_or_default()
    }

    pub(super) fn allows(self, slot: &Slot) -> bool {
        self.spec["template"]["spec"]["requirements"].as_array().into_iter().flatten().all(|one| {
            let value = one["key"].as_str().and_then(|key| slot.machine.attribute(key));
            let is_listed =
                one["values"].as_array().into_iter().flatten().any(|listed| listed.as_str() == value);
            is_listed == (one["operator"] == "In")
        })
    }

    /// How many machines like `slot` may be demanded of the pool. Only a Node shows an adoption, so a machine whose Node
    /// was deleted may still count.
    pub(super) fn certain_room(self, world: &World, at: usize, slot: &Slot) -> i64 {
        let is_deleted = |name: String| !world.sites[at].cluster.nodes.contains_key(&name);
        self.room(world, at, slot, |other| other.node().is_some_and(is_deleted) && self.allows(other))
    }

    /// How many machines like `slot` the limits leave room for. It is negative if they are exceeded. `is_adopted` selects the
    /// machines without a pool that count too.
    fn room(self, world: &World, at: usize, slot: &Slot, is_adopted: impl Fn(&Slot) -> bool) -> i64 {
        let is_own =
            |other: &&Slot| name_of(world, other).map_or_else(|| is_adopted(other), |name| name == self.name);
        let limits = self.spec["limits"].as_object().into_iter().flatten();
        let room = limits.filter_map(|(name, limit)| {
            let size = |slot: &Slot| slot.class.resources.get(name).map_or(1000, |amount| milli(amount));
            let own = world.provider.bound_to(at).filter(is_own);
            Some((milli(limit.as_str()?) - own.map(size).sum::<i64>()).div_euclid(size(slot)))
        });
        room.min().unwrap_or(i64::MAX)
    }
}

/// The pool that a machine was bought for, or that has adopted its node.
pub(super) fn name_of<'a>(world: &'a World, slot: &'a Slot) -> Option<&'a str> {
    let node = || world.sites[slot.cluster()?].cluster.nodes.get(&slot.node()?)?.label(keys::POOL);
    slot.labels.get(keys::POOL).map(String::as_str).or_else(node)
}

/// Whether a machine's pool has been deleted.
pub(super) fn is_orphan(world: &World, at: usize, slot: &Slot) -> bool {
    name_of(world, slot).is_some_and(|name| world.sites[at].cluster.other(KIND, name).is_none())
}

/// Checks a machine that has just been given to a cluster. `old` excuses decisions that were made for earlier pools.
pub(super) fn judge_purchase(
    world: &World,
    at: usize,
    slot: &Slot,
    is_replacement: bool,
    old: [Excuse; 2],
) -> Result<(), Violation> {
    let (id, pools) = (&slot.machine.id, Pool::all(&world.sites[at].cluster));
    if matches!(pools[..], [None]) {
        return Ok(());
    }
    let name = slot.labels.get(keys::POOL);
    let pool = pools.into_iter().flatten().find(|pool| name.is_some_and(|name| name == pool.name));
    let rule = Rule::PurchasesAreBounded;
    rule.require("a pool allows the machine", pool.is_some_and(|pool| pool.allows(slot)), &old, || {
        format!("{id} joins c{at} for the pool {name:?}, which does not allow it")
    })?;
    let is_within = is_replacement || pool.is_none_or(|pool| pool.room(world, at, slot, |_| false) >= 0);
    rule.require("only a replacement exceeds a pool's limits", is_within, &old, || {
        format!("{id} takes the pool {name:?} of c{at} over its limits")
    })
}

/// Checks a node that the operator has just cordoned.
pub(super) fn judge_cordon(world: &World, at: usize, slot: &Slot, old: [Excuse; 2]) -> Result<(), Violation> {
    let (cluster, name) = (&world.sites[at].cluster, slot.node().unwrap_or_default());
    let is_working = cluster.nodes.get(&name).is_some_and(|node| node.kubelet_runs);
    if !is_working || !is_orphan(world, at, slot) {
        return Ok(());
    }
    let has_pods = cluster.pods_on(&name).filter(|pod| pod.deletion.is_none()).any(Pod::is_workload);
    Rule::ScaleDownIsHarmless.require("a deleted pool's node goes only when empty", !has_pods, &old, || {
        format!("{name} has pods and is cordoned, although its pool was deleted")
    })
}
