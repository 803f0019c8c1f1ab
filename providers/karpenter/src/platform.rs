//! All clusters as one platform.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::single_use::{
    Catalogue, Events, Host, Listing, NodeClass, Platform, Tags, Tunnel, Tunnels, Unlisted,
};
use bigfleet_provider_kit::{Blob, Operation, async_trait};
use bigfleet_types::ClusterId;
use tokio::time::sleep;

use crate::Settings;
use crate::api::{self, Api};
use crate::cluster::{Cluster, Link};
use crate::clusters::Clusters;
use crate::slots::fair_share;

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

#[async_trait]
impl Platform for Karpenter {
    async fn catalogue(&self) -> Result<Catalogue, Error> {
        let clusters = self.clusters.list();
        // All stay locked, because a pool that appeared after the slots were divided would exceed the budget.
        let views = Vec::from_iter(clusters.iter().map(|cluster| (cluster, cluster.view.lock())));
        let demands = views.iter().flat_map(|(cluster, view)| cluster.slot_demands(view));
        let slots = fair_share(demands, self.clusters.settings.max_slots);
        let mut catalogue = Catalogue::default();
        for (cluster, view) in &views {
            cluster.add_to(&mut catalogue, view, slots, NodeClass::compact);
        }
        Ok(catalogue)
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
