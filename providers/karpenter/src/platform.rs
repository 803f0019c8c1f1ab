//! All clusters as one platform.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_catalogue::karpenter::NodePool;
use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::single_use::{
    Catalogue, Events, Host, Listing, NodeClass, Platform, Tags, Tunnel, Tunnels, Unlisted,
};
use bigfleet_provider_kit::{Blob, Operation, Unavailable, async_trait};
use bigfleet_types::ClusterId;
use tokio::time::sleep;

use crate::Settings;
use crate::api::{self, Api};
use crate::cluster::{Cluster, Link, View};
use crate::clusters::Clusters;
use crate::offerings::Recipe;
use crate::slots::{Ranking, fair_share};

/// A shard tells an operator of at most 8,192 pairs of an instance type and a capacity type.
const MOST_TYPES_IN_A_CLUSTER: usize = 4000;

pub(crate) struct Karpenter {
    clusters: Clusters,
    /// The cluster that is reached directly.
    local: Option<ClusterId>,
}

impl Karpenter {
    pub(crate) async fn start(settings: Settings, local: Option<(ClusterId, Api)>) -> Self {
        let this =
            Self { clusters: Clusters::new(settings), local: local.as_ref().map(|(id, _)| id.clone()) };
        if let Some((id, api)) = local {
            this.clusters.set(id.as_str(), api);
        }
        this.until_read().await;
        this
    }
}

#[async_trait]
impl Tunnels for Karpenter {
    fn reaches(&self, cluster: &ClusterId) -> bool {
        self.local.as_ref() == Some(cluster)
    }

    fn accept(&self, tunnel: Tunnel) -> Result<(), String> {
        let id = tunnel.cluster.clone();
        let (api, connection) = crate::tunnel::connect(tunnel)?;
        let (cluster, number) = self.clusters.set(id.as_str(), api);
        tokio::spawn(async move {
            connection.await;
            cluster.lose_api(
                number,
                "its operator has no tunnel to the provider; check that it runs and reaches its shard",
            );
        });
        Ok(())
    }

    /// Also returns for a cluster that has failed, or is too slow.
    async fn until_read(&self) {
        let (began, is_unread) =
            (Instant::now(), |cluster: &Arc<Cluster>| cluster.view.lock().link == Link::Unread);
        while began.elapsed() < api::TIMEOUT && self.clusters.list().iter().any(is_unread) {
            sleep(Duration::from_millis(50)).await;
        }
    }
}

/// An entry that covers no slot, so that it only appears in `doctor`.
fn notice(class: &str, reason: String) -> Unavailable {
    let mut entry = Unavailable::node_class(class, reason);
    entry.instance_types = vec!["other types".to_owned()];
    entry
}

/// What users must be told about a pool that is BigFleet's.
fn problems(cluster: &Cluster, view: &View, pool: NodePool<'_>, recipe: &Recipe<'_>) -> Vec<Unavailable> {
    let (name, class) = (pool.name(), pool.node_class(&cluster.id));
    let mut all =
        Vec::from_iter(cluster.obstacle(view, pool, recipe).map(|why| Unavailable::node_class(&class, why)));
    let notices = cluster.unadoptable(view, name, recipe).into_iter().chain(view.warnings(name, recipe));
    all.extend(notices.map(|why| notice(&class, why)));
    all
}

/// The node classes of these clusters, within a budget of free slots. `finish` gets each one as soon as it is complete.
pub(crate) fn catalogue(
    clusters: &[(&Cluster, &View)],
    max_slots: usize,
    finish: fn(&mut NodeClass),
) -> Catalogue {
    let (mut catalogue, mut classes) = (Catalogue::default(), Vec::new());
    for &(cluster, view) in clusters {
        let mut own = Vec::new();
        for pool in view.annotated() {
            let recipe = cluster.recipe(view, pool);
            let types = cluster.check(pool, view).and_then(|()| {
                catalogue.unavailable.extend(problems(cluster, view, pool, &recipe));
                recipe.types()
            });
            match types {
                Ok(types) => own.push((Ranking::new(types, |name| recipe.is_in_use(name)), recipe)),
                Err(why) => {
                    catalogue.unavailable.push(Unavailable::node_class(pool.node_class(&cluster.id), why))
                }
            }
        }
        let most_types = fair_share(own.iter().map(|(ranking, _)| ranking.len()), MOST_TYPES_IN_A_CLUSTER);
        classes.extend(own.into_iter().map(|(ranking, recipe)| (ranking, recipe, &cluster.id, most_types)));
    }
    let slots = fair_share(classes.iter().map(|(ranking, ..)| ranking.demand()), max_slots);
    for (ranking, recipe, cluster, most_types) in &classes {
        let (mut class, chosen) = (recipe.node_class(cluster), ranking.within(slots, *most_types));
        if chosen.len() < ranking.len() {
            let why = format!(
                "only {} of {} instance types are offered, the cheapest of each shape first; narrow the NodePools, or raise --max-slots",
                chosen.len(),
                ranking.len()
            );
            catalogue.unavailable.push(notice(&class.name, why));
        }
        for (one, window) in chosen {
            let allocatable = recipe.allocatable(one.entry);
            for offer in &one.offers {
                let mut offering = recipe.offering((one.entry, &allocatable), *offer);
                offering.free_slots = Some(window);
                class.offerings.push(offering);
            }
        }
        finish(&mut class);
        catalogue.node_classes.push(class);
    }
    catalogue
}

#[async_trait]
impl Platform for Karpenter {
    async fn catalogue(&self) -> Result<Catalogue, Error> {
        let clusters = self.clusters.list();
        let views = Vec::from_iter(clusters.iter().map(|cluster| cluster.view.lock()));
        let both = Vec::from_iter(clusters.iter().zip(&views).map(|(cluster, view)| (&**cluster, &**view)));
        Ok(catalogue(&both, self.clusters.settings.max_slots, NodeClass::compact))
    }

    async fn hosts(&self) -> Result<Vec<Host>, Error> {
        self.listing().await?.complete()
    }

    async fn listing(&self) -> Result<Listing, Error> {
        let mut listing = Listing::default();
        for cluster in self.clusters.list() {
            let view = cluster.view.lock();
            match &view.link {
                Link::Up => listing.hosts.extend(cluster.hosts(&view)),
                Link::Down(why) => listing.unlisted.push(Unlisted::cluster(&cluster.id, why)),
                Link::Unread => {
                    listing.unlisted.push(Unlisted::cluster(&cluster.id, "the cluster is being read"))
                }
            }
        }
        Ok(listing)
    }

    /// Karpenter makes the bootstrap data, so the blob has only the pods' requirements.
    async fn launch(&self, operation: Operation<'_>, tags: &Tags, blob: &Blob) -> Result<(), Error> {
        let (id, class) = (&operation.machine.only_cluster, &operation.machine.node_class);
        let pool = class.get(id.len() + 1..).unwrap_or_default();
        Box::pin(self.clusters.get(id).map_err(Error::untouched)?.launch(pool, operation, tags, blob)).await
    }

    async fn terminate(&self, host: &Host, grace: Duration) -> Result<(), Error> {
        let (id, name) = host.id.rsplit_once('/').unwrap_or_default();
        Box::pin(self.clusters.get(id).map_err(Error::new)?.terminate(name, grace)).await.map_err(Error::new)
    }

    async fn watch(&self, events: Events) {
        loop {
            tokio::select! {
                () = self.clusters.signals.catalogue.notified() => events.changed(),
                () = self.clusters.signals.hosts.notified() => events.hosts_changed(),
            }
        }
    }

    fn tunnels(&self) -> Option<&dyn Tunnels> {
        Some(self)
    }

    /// A launch is listed from its request on, and a claim leaves the watch only when it is gone.
    fn listing_lag(&self) -> Duration {
        Duration::ZERO
    }

    /// A listing only reads memory.
    fn poll_interval(&self) -> Duration {
        Duration::from_secs(1)
    }
}
