//! Keeps the view of a cluster current. Each cluster has a task of its own, so an unreachable one delays no other.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_catalogue::karpenter::NodePool;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use kube::api::DynamicObject;
use kube::runtime::watcher::Event;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::{CONCURRENT_WRITES, Cluster, Link, View};
use crate::api::{self, Api, Error, NODE_CLAIMS, items, text};
use crate::claim::Claim;
use crate::market::Market;

/// How often node classes and permissions are read. That also shows a connection that has silently ended.
const READ_EVERY: Duration = Duration::from_secs(30);
const MARKET_EVERY: Duration = Duration::from_mins(5);
/// The pause after a failure, and between two rounds of upkeep.
const PAUSE: Duration = Duration::from_secs(1);

/// What the clusters tell the kit.
#[derive(Default)]
pub(crate) struct Signals {
    pub(crate) catalogue: Notify,
    pub(crate) hosts: Notify,
    /// When a reserved host last ended. Clusters may share its reservation.
    reservation_freed: parking_lot::Mutex<Option<Instant>>,
}

/// The objects of a list that is still being read.
type Relisted<T> = BTreeMap<String, T>;

/// Applies an event of a watch. Returns whether `known` has changed.
fn apply<T: PartialEq>(
    event: Event<DynamicObject>,
    (known, relisted): (&mut BTreeMap<String, T>, &mut Relisted<T>),
    read: impl Fn(Value) -> T,
) -> bool {
    let entry =
        |object: DynamicObject| (object.metadata.name.clone().unwrap_or_default(), read(json!(object)));
    match event {
        Event::Init => relisted.clear(),
        Event::InitApply(object) => relisted.extend([entry(object)]),
        Event::InitDone => {
            *known = std::mem::take(relisted);
            return true;
        }
        Event::Apply(object) => {
            let (name, new) = entry(object);
            let has_changed = known.get(&name) != Some(&new);
            known.insert(name, new);
            return has_changed;
        }
        Event::Delete(object) => return known.remove(&entry(object).0).is_some(),
    }
    false
}

/// A NodePool without the fields that change with each of its nodes.
fn essentials(mut pool: Value) -> Value {
    pool["status"] = json!({"conditions": pool["status"]["conditions"].take()});
    for field in ["resourceVersion", "managedFields"] {
        pool["metadata"][field] = Value::Null;
    }
    pool
}

impl Cluster {
    /// Runs for as long as the provider does.
    pub(crate) async fn follow(self: Arc<Self>, signals: Arc<Signals>) {
        let (mut apis, mut failures) = (self.api.subscribe(), 0);
        loop {
            let api = apis.borrow_and_update().clone();
            let mut was_up = false;
            let session = async {
                let Err(error) = self.session(&api?, &signals, &mut was_up).await;
                Err::<(), _>(error.to_string())
            };
            let result = tokio::select! {
                result = session => result,
                _ = apis.changed() => Ok(()),
            };
            // A watch that has worked may simply have expired, so only the failure of the next one counts.
            failures = if was_up { 0 } else { failures + 1 };
            if let Err(why) = result {
                if !was_up {
                    self.set_link(Link::Down(format!("cluster {}: {why}", self.id)), &signals);
                }
                let _ = timeout(PAUSE * failures.clamp(1, 10), apis.changed()).await;
            }
        }
    }

    fn set_link(&self, link: Link, signals: &Signals) {
        if std::mem::replace(&mut self.view.lock().link, link.clone()) != link {
            tracing::info!(cluster = self.id, ?link, "the connection to a cluster has changed");
            signals.catalogue.notify_one();
        }
    }

    async fn session(&self, api: &Api, signals: &Signals, was_up: &mut bool) -> Result<Infallible, Error> {
        self.check_permissions(api).await?;
        let (pools_listed, claims_listed) = (Notify::new(), Notify::new());
        let upkeep = async {
            let listed = async { tokio::join!(pools_listed.notified(), claims_listed.notified()) };
            timeout(api::TIMEOUT * 3, listed)
                .await
                .map_err(|_| Error::unanswered("its lists take too long"))?;
            self.read_classes(api, true).await?;
            self.read_market(api, None).await;
            self.set_link(Link::Up, signals);
            *was_up = true;
            tokio::select! {
                result = self.keep_up(api, signals) => result,
                never = self.follow_market(api) => match never {},
            }
        };
        tokio::select! {
            result = self.follow_pools(api, signals, &pools_listed) => result,
            result = self.follow_claims(api, signals, &claims_listed) => result,
            result = Box::pin(upkeep) => result,
        }
    }

    async fn follow_pools(&self, api: &Api, signals: &Signals, listed: &Notify) -> Result<Infallible, Error> {
        let (mut events, mut relisted) = (api.watch("NodePool"), Relisted::new());
        while let Some(event) = events.try_next().await? {
            if apply(event, (&mut self.view.lock().pools, &mut relisted), essentials) {
                [listed, &self.wake, &signals.hosts, &signals.catalogue]
                    .into_iter()
                    .for_each(Notify::notify_one);
            }
        }
        Err(Error::unanswered("the watch of nodepools has ended"))
    }

    async fn follow_claims(
        &self,
        api: &Api,
        signals: &Signals,
        listed: &Notify,
    ) -> Result<Infallible, Error> {
        let (mut events, mut relisted) = (api.watch("NodeClaim"), Relisted::new());
        while let Some(event) = events.try_next().await? {
            let name = if let Event::Apply(object) = &event { object.metadata.name.clone() } else { None };
            if let Event::Delete(object) = &event
                && let claim = Claim::read(&json!(object))
                && claim.is_launched()
                && claim.offering[2] == "reserved"
            {
                *signals.reservation_freed.lock() = Some(Instant::now());
            }
            let view = &mut *self.view.lock();
            if !apply(event, (&mut view.claims, &mut relisted), |object| Claim::read(&object)) {
                continue;
            }
            let own = view.claims.iter().filter(|(own, _)| name.as_ref().is_none_or(|name| name == *own));
            let own = own.filter(|(own, claim)| {
                claim.is_tagged(&self.id) && claim.is_registered() == view.launches.contains_key(*own)
            });
            for (name, claim) in Vec::from_iter(own.map(|(name, claim)| (name.clone(), claim.clone()))) {
                view.observe_launch(&name, &claim);
            }
            [listed, &self.wake, &signals.hosts].into_iter().for_each(Notify::notify_one);
        }
        Err(Error::unanswered("the watch of nodeclaims has ended"))
    }

    async fn keep_up(&self, api: &Api, signals: &Signals) -> Result<Infallible, Error> {
        let (mut read, mut obstacles, mut reported) = (Instant::now(), Vec::new(), Value::Null);
        loop {
            let is_due = read.elapsed() >= READ_EVERY;
            if is_due {
                read = Instant::now();
                self.check_permissions(api).await?;
            }
            let has_new_class = self.read_classes(api, is_due).await?;
            let has_room = self.learn_from_claims(signals);
            self.adopt(api).await?;
            self.review_launches(api).await?;
            let version = self.view.lock().report_version();
            if std::mem::replace(&mut reported, version) != reported || is_due {
                self.write_report(api).await;
            }
            let (current, is_waiting) = {
                let view = self.view.lock();
                let current =
                    self.managed(&view).map(|pool| self.obstacle(&view, pool, &self.recipe(&view, pool)));
                (Vec::from_iter(current), !view.doubtful_launches().is_empty())
            };
            if std::mem::replace(&mut obstacles, current) != obstacles || has_new_class || has_room {
                signals.catalogue.notify_one();
            }
            sleep(PAUSE).await;
            if !is_waiting {
                let _ = timeout(READ_EVERY.saturating_sub(read.elapsed()), self.wake.notified()).await;
            }
        }
    }

    /// Returns whether a full reservation may have room again.
    fn learn_from_claims(&self, signals: &Signals) -> bool {
        let View { claims, learned, .. } = &mut *self.view.lock();
        claims.values().for_each(|claim| learned.observe(claim, &self.settings.lists));
        learned.review_reservations(claims, *signals.reservation_freed.lock())
    }

    /// Nodes must not be emptied or bought if their claims could not be deleted afterwards.
    async fn check_permissions(&self, api: &Api) -> Result<(), Error> {
        let mut denial = None;
        for verb in ["create", "patch", "delete"] {
            let attributes = json!({"group": "karpenter.sh", "resource": "nodeclaims", "verb": verb});
            let review = json!({"spec": {"resourceAttributes": attributes}});
            let answer = api
                .send(Method::POST, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", &review)
                .await?;
            if answer.is_some_and(|answer| answer["status"]["allowed"] != true) {
                denial = Some(api::denial(&format!("{verb} nodeclaims in cluster {}", self.id)));
            }
        }
        self.view.lock().denial = denial;
        Ok(())
    }

    /// Reads the node classes of the NodePools: all of them, or only those that are not known to be Ready. Returns whether one has
    /// changed.
    async fn read_classes(&self, api: &Api, is_all: bool) -> Result<bool, Error> {
        let pools = {
            let view = self.view.lock();
            let is_known = |pool: &NodePool<'_>| {
                let class = view.classes.get(pool.name());
                class.is_some_and(|class| {
                    class
                        .as_ref()
                        .map_or(true, |it| it["metadata"]["name"] == pool.class().name && is_settled(it))
                })
            };
            Vec::from_iter(
                view.pools
                    .values()
                    .map(NodePool::new)
                    .filter(|pool| is_all || !is_known(pool))
                    .map(|pool| pool.object().clone()),
            )
        };
        let mut has_changed = false;
        for pool in pools.iter().map(NodePool::new) {
            let class = match read_class(api, pool).await {
                Ok(Some(class)) => Ok(class),
                Ok(None) => {
                    Err(format!("{} {} does not exist; create it", pool.class().kind, pool.class().name))
                }
                Err(error) if error.is_rejection() => Err(error.to_string()),
                Err(error) => return Err(error),
            };
            let view = &mut *self.view.lock();
            let reservations = |class: &Result<Value, String>| {
                class.as_ref().ok().map(|class| class["status"]["capacityReservations"].clone())
            };
            let before = view.classes.insert(pool.name().to_owned(), class.clone());
            if before.as_ref().is_some_and(|before| reservations(before) != reservations(&class)) {
                view.learned.forget_reservations();
            }
            has_changed |= before != Some(class);
        }
        let view = &mut *self.view.lock();
        view.classes.retain(|name, _| view.pools.contains_key(name));
        Ok(has_changed)
    }

    async fn follow_market(&self, api: &Api) -> Infallible {
        let mut read = Instant::now();
        loop {
            sleep(READ_EVERY).await;
            if self.read_market(api, Some(read)).await {
                read = Instant::now();
            }
        }
    }

    /// Reads the prices of a cluster on self-hosted AWS, unless those of `last` are recent. Returns whether it did.
    async fn read_market(&self, api: &Api, last: Option<Instant>) -> bool {
        let is_due = {
            let view = self.view.lock();
            let is_recent =
                view.learned.market.is_some() && last.is_none_or(|at| at.elapsed() < MARKET_EVERY);
            !is_recent && view.pools.values().any(|pool| NodePool::new(pool).class().is_ec2())
        };
        if is_due {
            let result = Market::read(api).await;
            let mut view = self.view.lock();
            match result {
                Ok(market) => view.learned.set_market(market, &self.settings.lists),
                Err(problem) => view.learned.market_problem = problem,
            }
        }
        is_due
    }

    /// Tags the claims that Karpenter has made by itself, or whose offering it has chosen. The tags stay after a hand-back, so
    /// that a provider which restarts can still tell the shard that the host is no longer BigFleet's.
    async fn adopt(&self, api: &Api) -> Result<(), Error> {
        let mut patches = Vec::new();
        {
            let view = self.view.lock();
            for pool in self.managed(&view) {
                let recipe = self.recipe(&view, pool);
                let is_due = |claim: &Claim| {
                    claim.has_open_choice || !(claim.is_tagged(&self.id) || claim.is_deleting)
                };
                for (name, claim) in
                    view.claims_of(pool.name()).filter(|(_, claim)| claim.is_launched() && is_due(claim))
                {
                    let tags = self.tags_for(&recipe, claim);
                    patches.extend(tags.map(|tags| {
                        (format!("{NODE_CLAIMS}/{name}"), claim.retagging(&tags, recipe.risk_baseline))
                    }));
                }
            }
        }
        let patch = async |(path, patch): (String, Value)| match api.send(Method::PATCH, &path, &patch).await
        {
            // The pool stays unavailable, with the name of this claim.
            Err(error) if error.is_rejection() => {
                tracing::warn!(cluster = self.id, path, %error, "cannot adopt a NodeClaim");
                Ok(())
            }
            result => result.map(drop),
        };
        stream::iter(patches).map(Ok).try_for_each_concurrent(CONCURRENT_WRITES, patch).await
    }
}

/// Whether Karpenter has found the present spec of a node class Ready, or says nothing about it.
pub(super) fn is_settled(class: &Value) -> bool {
    items(&class["status"]["conditions"]).filter(|one| one["type"] == "Ready").all(|one| {
        one["status"] == "True"
            && one["observedGeneration"].as_i64().is_none_or(|seen| class["metadata"]["generation"] == seen)
    })
}

pub(super) async fn read_class(api: &Api, pool: NodePool<'_>) -> Result<Option<Value>, Error> {
    let class = pool.class();
    let plural = format!("{}es", class.kind.to_lowercase());
    let is_plain = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c));
    if ![class.group, class.kind, class.name].into_iter().all(is_plain) {
        return Ok(None);
    }
    let Some(group) = api.get(&format!("/apis/{}", class.group)).await? else { return Ok(None) };
    let path = format!("/apis/{}/{plural}/{}", text(&group["preferredVersion"]["groupVersion"]), class.name);
    api.get(&path).await.map_err(|error| error.during(&format!("get {plural}.{}", class.group)))
}
