//! One cluster: what is known of its NodePools and NodeClaims, and what that means for BigFleet.

mod follow;
mod launches;

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_catalogue::karpenter::{self, CLUSTER_ID, NodePool};
use bigfleet_provider_kit::single_use::{Host, HostState, Tags, tags};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::{Notify, Semaphore, watch};

pub(crate) use self::follow::Signals;
use self::launches::Launch;
use crate::Settings;
use crate::api::Api;
use crate::claim::{Claim, LAUNCH_WITHIN, Progress, is_older};
use crate::market::Market;
use crate::offerings::Recipe;

/// Each concurrent request takes a connection.
const CONCURRENT_WRITES: usize = 32;

pub(crate) struct Cluster {
    pub(crate) id: String,
    pub(crate) view: Mutex<View>,
    settings: Arc<Settings>,
    /// The client, or why there is none. It changes with the cluster's Secret.
    api: watch::Sender<Result<Api, String>>,
    /// Asks for a round of upkeep.
    wake: Notify,
    writes: Semaphore,
}

#[derive(Default)]
pub(crate) struct View {
    pub(crate) link: Link,
    pub(crate) pools: BTreeMap<String, Value>,
    pub(crate) claims: BTreeMap<String, Claim>,
    /// The node class of each NodePool that has BigFleet's annotation, or why it cannot be read.
    pub(crate) classes: BTreeMap<String, Result<Value, String>>,
    pub(crate) market: Option<Market>,
    /// Why the last attempt to read the market failed.
    pub(crate) market_problem: String,
    /// A permission that the provider lacks.
    pub(crate) denial: Option<String>,
    /// BigFleet's claims that have not registered, by name.
    launches: BTreeMap<String, Launch>,
}

/// Whether a view is current.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) enum Link {
    #[default]
    Unread,
    Up,
    Down(String),
}

impl Cluster {
    pub(crate) fn new(id: &str, settings: Arc<Settings>, api: Result<Api, String>) -> Self {
        Self {
            id: id.to_owned(),
            view: Mutex::default(),
            settings,
            api: watch::Sender::new(api),
            wake: Notify::new(),
            writes: Semaphore::new(CONCURRENT_WRITES),
        }
    }

    pub(crate) fn set_api(&self, api: Result<Api, String>) {
        drop(self.api.send_replace(api));
    }

    /// # Errors
    /// Why a NodePool is not BigFleet's, and what to do.
    pub(crate) fn check(&self, pool: NodePool<'_>, view: &View) -> Result<(), String> {
        let name = pool.name();
        match pool.annotation(CLUSTER_ID) {
            None => return Err(format!("NodePool {name} is Karpenter's")),
            Some(other) if other != self.id => {
                return Err(format!(
                    "NodePool {name} names the cluster {other}, but the provider knows it as {}; correct one",
                    self.id
                ));
            }
            Some(_) => pool.check()?,
        }
        if !pool.is_parked() {
            return Err(format!(
                "NodePool {name} is not parked, so Karpenter manages it; run `bigfleet migrate take-over {name}` or \
                 `bigfleet migrate give-back {name}`"
            ));
        }
        view.denial.clone().map_or(Ok(()), Err)
    }

    /// The NodePools whose nodes are BigFleet's.
    fn managed<'v>(&self, view: &'v View) -> impl Iterator<Item = NodePool<'v>> {
        view.annotated().filter(move |pool| self.check(*pool, view).is_ok())
    }

    pub(crate) fn recipe<'v>(&'v self, view: &'v View, pool: NodePool<'v>) -> Recipe<'v> {
        let class =
            view.classes.get(pool.name()).and_then(|class| class.as_ref().ok()).unwrap_or(&Value::Null);
        let claims = view.claims_of(pool.name()).map(|(_, claim)| claim);
        Recipe::new((pool, class), &self.settings.catalogue, view.market.as_ref(), claims)
    }

    /// The claims of a pool that Karpenter has made by itself, and that are not adopted yet.
    pub(crate) fn foreign<'v>(
        &self,
        view: &'v View,
        pool: &'v str,
    ) -> impl Iterator<Item = (&'v String, &'v Claim)> {
        view.claims_of(pool).filter(|(_, claim)| !claim.is_tagged(&self.id) && !claim.is_deleting)
    }

    /// The tags that adopt a claim. `None` if it has no price.
    pub(crate) fn adoption(&self, recipe: &Recipe<'_>, claim: &Claim) -> Option<Tags> {
        let mut class = recipe.node_class(&self.id);
        class.offerings.push(recipe.offering_of(claim)?);
        tags::of_existing(
            &self.settings.provider,
            &class,
            &claim.uid,
            claim.created.as_second().unsigned_abs(),
        )
        .ok()
    }

    /// Why a pool that is BigFleet's should launch nothing for now.
    pub(crate) fn obstacle(&self, view: &View, pool: NodePool<'_>, recipe: &Recipe<'_>) -> Option<String> {
        let name = pool.name();
        if let Some(why) = karpenter::why_unready(pool.object()) {
            return Some(format!("NodePool {name} is not Ready: {why}"));
        }
        match view.classes.get(name) {
            None => return Some(format!("the node class of NodePool {name} is being read")),
            Some(Err(why)) => return Some(why.clone()),
            Some(Ok(_)) => {}
        }
        // Until the shard knows such a host, it would buy a second one for the same pods.
        let is_coming = |claim: &Claim| !claim.is_registered() || recipe.offering_of(claim).is_some();
        if let Some((claim, _)) = self.foreign(view, name).find(|(_, claim)| is_coming(claim)) {
            return Some(format!("Karpenter's own NodeClaim {claim} is still being launched or adopted"));
        }
        let is_ignored =
            |claim: &Claim| claim.progress == Progress::Unseen && is_older(claim.created, LAUNCH_WITHIN);
        let (claim, _) = view.claims_of(name).find(|(_, claim)| is_ignored(claim))?;
        Some(format!("Karpenter has not seen the NodeClaim {claim} for a minute; check that it runs"))
    }

    pub(crate) fn hosts(&self, view: &View) -> Vec<Host> {
        let managed = Vec::from_iter(self.managed(view).map(NodePool::name));
        let id = |name: &str| format!("{}/{name}", self.id);
        let mut hosts = Vec::new();
        for (name, claim) in view.claims.iter().filter(|(_, claim)| claim.is_tagged(&self.id)) {
            let refusal = view.launches.get(name).and_then(Launch::refusal);
            hosts.push(claim.host(id(name), managed.contains(&&*claim.pool), refusal));
        }
        for (name, launch) in
            view.launches.iter().filter(|(name, it)| !view.claims.contains_key(*name) && !it.is_ended())
        {
            let state = if launch.refusal().is_some() { HostState::Refused } else { HostState::Starting };
            let mut host = Host::new(id(name), state, launch.tags.clone());
            (host.reference, host.reason) = (String::new(), launch.refusal().unwrap_or_default().to_owned());
            hosts.push(host);
        }
        // The claims are in the cluster and name it, so they stay BigFleet's if the provider is renamed.
        for host in &mut hosts {
            host.tags.insert(tags::PROVIDER.to_owned(), self.settings.provider.clone());
        }
        hosts
    }
}

impl View {
    /// The NodePools that someone has given to BigFleet.
    pub(crate) fn annotated(&self) -> impl Iterator<Item = NodePool<'_>> {
        self.pools.values().map(NodePool::new).filter(|pool| pool.annotation(CLUSTER_ID).is_some())
    }

    fn claims_of<'v>(&'v self, pool: &'v str) -> impl Iterator<Item = (&'v String, &'v Claim)> {
        self.claims.iter().filter(move |(_, claim)| claim.pool == pool)
    }
}
