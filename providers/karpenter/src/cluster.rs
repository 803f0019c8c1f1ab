//! One cluster: what is known of its NodePools and NodeClaims, and what that means for BigFleet.

mod catalogue;
mod follow;
mod launches;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_catalogue::karpenter::{self, NodePool};
use bigfleet_provider_kit::single_use::{Host, HostState, Tags, tags};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::{Notify, Semaphore, watch};

pub(crate) use self::follow::Signals;
use self::launches::Launch;
use crate::Settings;
use crate::api::Api;
use crate::claim::{Claim, LAUNCH_WITHIN, Progress, is_older};
use crate::learned::Learned;
use crate::offerings::Recipe;

/// Each concurrent request takes a connection.
const CONCURRENT_WRITES: usize = 32;

pub(crate) struct Cluster {
    pub(crate) id: String,
    pub(crate) view: Mutex<View>,
    /// Where both are needed, `view` is locked first.
    cache: Mutex<catalogue::Cache>,
    settings: Arc<Settings>,
    /// The client, or why there is none. It changes with each tunnel.
    api: watch::Sender<Result<Api, String>>,
    /// Counts the clients. Held while `api` changes.
    apis: Mutex<u64>,
    /// Asks for a round of upkeep.
    wake: Notify,
    writes: Semaphore,
    /// Held during a launch in a reservation. Its size is unknown, so several at once would exceed it together.
    reserved_launch: tokio::sync::Mutex<()>,
}

#[derive(Default)]
pub(crate) struct View {
    pub(crate) link: Link,
    pub(crate) pools: BTreeMap<String, Value>,
    pub(crate) claims: BTreeMap<String, Claim>,
    /// The node class of each NodePool, or why it cannot be read.
    pub(crate) classes: BTreeMap<String, Result<Value, String>>,
    pub(crate) learned: Learned,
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
    pub(crate) fn new(id: &str, settings: Arc<Settings>) -> Self {
        Self {
            id: id.to_owned(),
            view: Mutex::default(),
            cache: Mutex::default(),
            settings,
            api: watch::Sender::new(Err(String::new())),
            apis: Mutex::default(),
            wake: Notify::new(),
            writes: Semaphore::new(CONCURRENT_WRITES),
            reserved_launch: tokio::sync::Mutex::default(),
        }
    }

    /// Returns the client's number.
    pub(crate) fn set_api(&self, api: Api) -> u64 {
        let mut number = self.apis.lock();
        drop(self.api.send_replace(Ok(api)));
        *number += 1;
        *number
    }

    /// Records that a client's connection has ended, unless the cluster has a newer one.
    pub(crate) fn lose_api(&self, number: u64, why: &str) {
        let newest = self.apis.lock();
        if *newest == number {
            drop(self.api.send_replace(Err(why.to_owned())));
        }
    }

    /// # Errors
    /// Why a NodePool is not BigFleet's, and what to do.
    pub(crate) fn check(&self, pool: NodePool<'_>, view: &View) -> Result<(), String> {
        pool.check_takeover(&self.id)?;
        pool.check()?;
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
        Recipe::new((pool, class), (&self.settings.lists, &view.learned), claims)
    }

    /// The claims of a pool that Karpenter has made by itself, and that are not adopted yet.
    pub(crate) fn foreign<'v>(
        &self,
        view: &'v View,
        pool: &'v str,
    ) -> impl Iterator<Item = (&'v String, &'v Claim)> {
        view.claims_of(pool).filter(|(_, claim)| !claim.is_tagged(&self.id) && !claim.is_deleting)
    }

    /// The tags that adopt a launched claim, or that record the offering of one that allowed several. `None` if it has no price.
    pub(crate) fn tags_for(&self, recipe: &Recipe<'_>, claim: &Claim) -> Option<Tags> {
        let mut class = recipe.node_class(&self.id);
        class.offerings.extend(recipe.offering_of(claim));
        if claim.is_tagged(&self.id) {
            // The planned offering has about the same size and price.
            return Some(tags::with_offering(&claim.tags, &class).unwrap_or_else(|_| claim.tags.clone()));
        }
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
        let is_coming = |claim: &Claim| match claim.is_launched() {
            true => recipe.offering_of(claim).is_some(),
            false => !is_older(claim.created, LAUNCH_WITHIN),
        };
        if let Some((claim, _)) = self.foreign(view, name).find(|(_, claim)| is_coming(claim)) {
            return Some(format!("Karpenter's own NodeClaim {claim} is still being launched or adopted"));
        }
        let is_ignored =
            |claim: &Claim| claim.progress == Progress::Unseen && is_older(claim.created, LAUNCH_WITHIN);
        let (claim, _) = view.claims_of(name).find(|(_, claim)| is_ignored(claim))?;
        Some(format!("Karpenter has not seen the NodeClaim {claim} for a minute; check that it runs"))
    }

    /// Why some nodes of a pool cannot be adopted, if they cannot.
    pub(crate) fn unadoptable(&self, view: &View, pool: &str, recipe: &Recipe<'_>) -> Option<String> {
        let claims = self.foreign(view, pool).map(|(_, claim)| claim);
        let claims = claims.filter(|claim| claim.is_registered() && recipe.offering_of(claim).is_none());
        let types = BTreeSet::from_iter(claims.map(|claim| claim.offering[0].clone()));
        (!types.is_empty()).then(|| {
            let types = bigfleet_input::some_of(&types, 5);
            format!("NodePool {pool} has nodes of types without a price, which BigFleet cannot manage: {types}; add them to --prices")
        })
    }

    pub(crate) fn hosts(&self, view: &View) -> Vec<Host> {
        let managed = Vec::from_iter(self.managed(view).map(NodePool::name));
        let id = |name: &str| format!("{}/{name}", self.id);
        let mut hosts = Vec::new();
        for (name, claim) in view.claims.iter().filter(|(_, claim)| claim.is_tagged(&self.id)) {
            let refusal = view.launches.get(name).and_then(Launch::refusal);
            let mut host = claim.host(id(name), managed.contains(&&*claim.pool), refusal);
            host.refusal = view.launches.get(name).and_then(Launch::scope);
            hosts.push(host);
        }
        for (name, launch) in
            view.launches.iter().filter(|(name, it)| !view.claims.contains_key(*name) && !it.is_ended())
        {
            let state = if launch.refusal().is_some() { HostState::Refused } else { HostState::Starting };
            let mut host = Host::new(id(name), state, launch.tags.clone());
            (host.reference, host.reason) = (String::new(), launch.refusal().unwrap_or_default().to_owned());
            host.refusal = launch.scope();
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
        self.pools.values().map(NodePool::new).filter(|pool| pool.is_annotated())
    }

    /// What works less well in a pool, and what to do.
    pub(crate) fn warnings(&self, pool: &str, recipe: &Recipe<'_>) -> Vec<String> {
        let unpriced = Some(recipe.unpriced()).filter(|types| !types.is_empty()).map(|types| {
            let types = bigfleet_input::some_of(&types, 5);
            format!("these types of NodePool {pool} have no price, so they are not bought: {types}; add them to --prices")
        });
        let cause = Some(&*self.learned.market_problem)
            .filter(|why| !why.is_empty())
            .unwrap_or("Karpenter exports none");
        let without_market = recipe.lacks_market().then(|| {
            format!("NodePool {pool} is priced as in us-east-1, because Karpenter's prices are unknown ({cause}); check --karpenter-service, or give --prices")
        });
        unpriced.into_iter().chain(without_market).chain(recipe.risk_problem()).collect()
    }

    fn claims_of<'v>(&'v self, pool: &'v str) -> impl Iterator<Item = (&'v String, &'v Claim)> {
        self.claims.iter().filter(move |(_, claim)| claim.pool == pool)
    }
}
