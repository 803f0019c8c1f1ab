//! What is known of Karpenter: its NodePools, and who buys for each.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::Resources;
use hashbrown::HashSet;

use super::activity::NodePoolPrices;
use super::io::Config;
use super::node_pool::NodePool;
use super::pool::Pool;

#[derive(Debug, Default)]
pub(crate) struct Karpenter {
    pub(crate) node_pools: BTreeMap<String, NodePool>,
    /// The NodePools that this process has seen deleted. Any other that it does not know may only be unreadable.
    pub(crate) deleted: BTreeSet<String>,
    /// The NodePools whose nodes are BigFleet's.
    taken: BTreeSet<String>,
    /// Those of them for which the gate does not hold Karpenter back, and why.
    pub(crate) released: BTreeMap<String, String>,
    /// While pods are pending, the NodePools that have claims without a Ready Node.
    pub(crate) launching: BTreeSet<String>,
    /// The NodePools that have launched nothing for pods with these requests, although Karpenter tries them first.
    pub(crate) passed_over: HashSet<(String, Resources)>,
    pub(crate) prices: NodePoolPrices,
}

impl Karpenter {
    /// Records a NodePool. Returns whether more than its use has changed.
    pub(crate) fn observe(&mut self, name: String, pool: Option<NodePool>) -> bool {
        let Some(pool) = pool else {
            self.deleted.insert(name.clone());
            return self.node_pools.remove(&name).is_some();
        };
        let is_same = self.node_pools.get(&name).is_some_and(|known| known.has_spec_of(&pool));
        self.deleted.remove(&name);
        self.node_pools.insert(name, pool);
        !is_same
    }

    /// Finds the NodePools that are taken over, and lowers the limits of their CapacityPools to theirs. Returns those that
    /// Karpenter tries for a pod, in its order.
    pub(super) fn refresh(&mut self, config: &Config, capacity_pools: &mut [Pool]) -> Vec<Pool> {
        self.taken = self.taken_over(config).cloned().collect();
        let mut tried = Vec::new();
        for (name, node_pool) in &self.node_pools {
            let Ok(pool) = Pool::parse(&node_pool.for_pods(), &config.disruption) else { continue };
            if let Some(own) =
                capacity_pools.iter_mut().find(|own| *own.name == **name && self.is_gated(name))
            {
                for limit in &pool.limits {
                    match own.limits.iter_mut().find(|other| other.name == limit.name) {
                        Some(other) => other.limit = other.limit.min(limit.limit),
                        None => own.limits.push(limit.clone()),
                    }
                }
            }
            tried.extend(node_pool.is_tried().then_some(pool));
        }
        tried.sort_by_key(|pool| Reverse((pool.weight, pool.name.clone())));
        tried
    }

    /// Whether any NodePool is taken over, even before [`Self::refresh`].
    pub(super) fn has_takeover(&self, config: &Config) -> bool {
        self.taken_over(config).next().is_some()
    }

    fn taken_over(&self, config: &Config) -> impl Iterator<Item = &String> {
        let pools = self.node_pools.iter();
        pools.filter(|(_, pool)| pool.view().check_takeover(&config.cluster_id).is_ok()).map(|(name, _)| name)
    }

    pub(crate) fn taken(&self, name: &str) -> Option<&NodePool> {
        self.node_pools.get(name).filter(|_| self.taken.contains(name))
    }

    /// Whether a NodePool is taken over, and needs the gate because it is not parked.
    pub(crate) fn is_gated(&self, name: &str) -> bool {
        self.taken(name).is_some_and(|pool| !pool.view().is_parked())
    }

    pub(crate) fn gated(&self) -> impl Iterator<Item = (&String, &NodePool)> {
        self.node_pools.iter().filter(|(name, _)| self.is_gated(name))
    }

    /// Whether the gate refuses Karpenter's claims for a NodePool.
    pub(crate) fn is_held(&self, name: &str) -> bool {
        self.is_gated(name) && !self.released.contains_key(name)
    }

    /// Whether a NodePool exists, and its nodes are not BigFleet's.
    pub(crate) fn manages(&self, name: &str) -> bool {
        self.node_pools.contains_key(name) && !self.taken.contains(name)
    }

    /// Whether Karpenter goes on to its next NodePool for a pod. One that is launching may just have bought the pod's machine.
    pub(crate) fn skips(&self, pool: &Pool, requests: &Resources) -> bool {
        let used = |name: &str| self.node_pools.get(&*pool.name).map_or(0, |own| own.used.get(name));
        let needed = |name: &str| requests.get(name).max(i64::from(!name.contains('/')));
        let is_full = pool.limits.iter().any(|limit| used(&limit.name) + needed(&limit.name) > limit.limit);
        (is_full && !self.launching.contains(&*pool.name))
            || self.passed_over.contains(&(pool.name.to_string(), requests.clone()))
    }
}
