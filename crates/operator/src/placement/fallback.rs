//! Decides for which of the NodePools that are taken over Karpenter may buy: those for which BigFleet cannot.

mod unserved;

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::{UnixNanos, keys};

use self::unserved::Unserved;
use super::model::cluster::Cluster;
use super::model::gate::Gate;
use super::model::io::{Config, Effect, Stats};
use super::model::pools::Pools;
use super::model::supply::Supply;

/// A third of the Lease's duration.
const RENEW_EVERY: Duration = Duration::from_secs(15);
/// A pool stays held for this long while BigFleet cannot buy. A restart of the shard or the provider is usually over sooner.
const PATIENCE: Duration = Duration::from_secs(20);

#[derive(Debug, Default)]
pub(crate) struct Fallback {
    pub(super) unserved: Unserved,
    /// When the first plan ran.
    started: Option<UnixNanos>,
    /// Since when BigFleet cannot buy for some pools.
    unable_since: BTreeMap<String, UnixNanos>,
    /// The last renewal, and its time.
    renewal: Option<(Gate, UnixNanos)>,
    /// The last [`super::Observation::Gate`].
    result: Option<Result<Vec<String>, String>>,
}

/// Why BigFleet can buy for no pool.
fn general_problem(supply: &Supply) -> Option<String> {
    let outage = supply
        .outage
        .as_ref()
        .map(|(_, error)| format!("the operator has no session with its shard ({error})"));
    outage.or_else(|| {
        (!supply.halted.is_empty()).then(|| format!("the shard buys nothing ({})", supply.halted))
    })
}

/// Why it cannot buy for one pool.
fn pool_problem(pools: &Pools, supply: &Supply, name: &str) -> Option<String> {
    match (pools.get(Some(name)), pools.invalid.get(name)) {
        _ if pools.await_catalogue(supply) => Some("the shard has not listed its machines yet".to_owned()),
        (Some(pool), _) => {
            pool.problem.as_ref().map(|(_, why)| format!("its CapacityPool is not Ready ({why})"))
        }
        (None, Some(why)) => Some(format!("its CapacityPool is invalid ({why})")),
        (None, None) => {
            Some("the operator has not created its CapacityPool; see the operator's log".to_owned())
        }
    }
}

impl Fallback {
    /// Records the result of a renewal. Returns whether it differs from the last one.
    pub(crate) fn observe(&mut self, result: Result<Vec<String>, String>) -> bool {
        self.result.replace(result.clone()) != Some(result)
    }

    pub(crate) fn next_wake(&self) -> Option<UnixNanos> {
        self.renewal.as_ref().map(|(_, at)| at.after(RENEW_EVERY))
    }

    /// Whether time alone changes nothing but the Lease.
    pub(crate) fn is_idle(&self) -> bool {
        self.unable_since.is_empty() && self.unserved.is_idle()
    }

    /// Renews the gate if that is due, and records in `pools` who buys for each NodePool.
    pub(crate) fn plan(
        &mut self,
        now: UnixNanos,
        (config, cluster, supply): (&Config, &Cluster, &Supply),
        pools: &mut Pools,
        effects: &mut Vec<Effect>,
    ) {
        let is_starting = now.since(*self.started.get_or_insert(now)) < PATIENCE;
        if pools.karpenter.node_pools.is_empty()
            && self.renewal.as_ref().is_none_or(|(gate, _)| gate.held.is_empty())
        {
            (self.renewal, self.unable_since) = Default::default();
            return;
        }
        let gate = self.wanted(now, config, pools, supply);
        let confirmed = |name: &String| match &self.result {
            Some(Ok(held)) if held.contains(name) => None,
            Some(Err(why)) => Some(why.clone()),
            _ => Some("BigFleet is about to take it".to_owned()),
        };
        let unconfirmed = gate.held.iter().filter_map(|name| Some((name.clone(), confirmed(name)?)));
        let released = BTreeMap::from_iter(unconfirmed.chain(gate.released.clone()));
        for (pool, why) in released.iter().filter(|(name, _)| !pools.karpenter.released.contains_key(*name)) {
            tracing::info!(pool, why, "Karpenter may buy for a NodePool");
        }
        pools.karpenter.released = released;
        find_launches(cluster, pools);
        // The Lease of the previous process is still fresh, so a restart need not change hands.
        let awaits_shard = is_starting
            && self.renewal.is_none()
            && (supply.outage.is_some() || pools.await_catalogue(supply));
        let is_due =
            self.renewal.as_ref().is_none_or(|(last, at)| *last != gate || now.since(*at) >= RENEW_EVERY);
        if is_due && !awaits_shard {
            effects.push(Effect::RenewGate(Box::new(gate.clone())));
            self.renewal = Some((gate, now));
        }
    }

    fn wanted(&mut self, now: UnixNanos, config: &Config, pools: &Pools, supply: &Supply) -> Gate {
        let mut gate =
            Gate { cluster: config.cluster_id.clone(), problem: general_problem(supply), ..Gate::default() };
        let before = std::mem::take(&mut self.unable_since);
        self.unserved.close_windows(now);
        for (name, node_pool) in pools.karpenter.gated() {
            let problem = gate.problem.clone().or_else(|| pool_problem(pools, supply, name));
            let since = before.get(name).copied().unwrap_or(now);
            self.unable_since.extend(problem.is_some().then(|| (name.clone(), since)));
            let was_held = self.renewal.as_ref().is_some_and(|(last, _)| last.held.contains(name));
            let problem = problem.filter(|_| !was_held || now.since(since) >= PATIENCE);
            match problem.or_else(|| self.unserved.reason(name)).filter(|_| !node_pool.stays_held()) {
                Some(why) => drop(gate.released.insert(name.clone(), why)),
                None => gate.held.push(name.clone()),
            }
        }
        gate
    }

    pub(crate) fn update_stats(&self, pools: &Pools, stats: &mut Stats) {
        let (all, released) = (pools.karpenter.gated().count() as u64, pools.karpenter.released.len() as u64);
        stats.node_pools = [("bigfleet", all.saturating_sub(released)), ("karpenter", released)].into();
        stats.fallback_pods = self.unserved.offered;
    }
}

fn find_launches(cluster: &Cluster, pools: &mut Pools) {
    let karpenter = &mut pools.karpenter;
    karpenter.launching.clear();
    if !cluster.pending_pods().any(|pod| pod.pod.unschedulable) {
        return;
    }
    let mut ready = BTreeMap::<&str, usize>::new();
    for node in cluster.nodes.values().filter_map(|node| node.object.as_deref()).filter(|node| node.ready) {
        node.labels
            .get(keys::POOL_KARPENTER)
            .into_iter()
            .for_each(|name| *ready.entry(name).or_default() += 1);
    }
    let pools = karpenter.node_pools.iter();
    let launching = pools.filter(|(name, pool)| pool.claims > ready.get(name.as_str()).copied().unwrap_or(0));
    karpenter.launching.extend(launching.map(|(name, _)| name.clone()));
}
