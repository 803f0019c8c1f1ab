//! The `ClusterTunnel` service, and the wait for its clusters after a start.

use std::time::Duration;

use bigfleet_net::tunnel;
use bigfleet_proto::v1alpha1::TunnelData;
use bigfleet_proto::v1alpha1::cluster_tunnel_server::ClusterTunnel;
use bigfleet_types::ClusterId;
use futures::stream::BoxStream;
use futures::{StreamExt as _, future};
use tonic::{Request, Response, Status, Streaming};

use super::Provider;
use super::service::Service;
use crate::single_use::{Tunnel, Tunnels};

/// Twice an operator's longest pause between two attempts. A provider has no record of its clusters.
const CONNECTED_WITHIN: Duration = Duration::from_secs(4);

impl Provider {
    pub(super) fn tunnels(&self) -> Option<&dyn Tunnels> {
        self.shared.driver.as_ref()?.tunnels()
    }

    /// Delays the first calls, because a shard would take the machines of a cluster that has not connected yet for lost.
    pub(super) async fn await_clusters(&self) {
        let Some(tunnels) = self.tunnels() else { return };
        let wait = async {
            tokio::time::sleep(CONNECTED_WITHIN).await;
            tunnels.until_read().await;
            // `reconcile` logs its error.
            let _ = self.reconcile().await;
        };
        self.shared.has_clusters.get_or_init(|| Box::pin(wait)).await;
    }
}

#[tonic::async_trait]
impl ClusterTunnel for Service {
    type OpenTunnelStream = BoxStream<'static, Result<TunnelData, Status>>;

    async fn open_tunnel(
        &self,
        request: Request<Streaming<TunnelData>>,
    ) -> Result<Response<Self::OpenTunnelStream>, Status> {
        let (metadata, extensions, received) = request.into_parts();
        let tunnels =
            self.0.tunnels().ok_or_else(|| Status::unimplemented("this provider takes no tunnels"))?;
        self.0.shared.policy.check_tunnel(&extensions)?;
        let text = |key| metadata.get(key).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let cluster = ClusterId::parse(text(tunnel::CLUSTER_ID));
        let cluster =
            cluster.map_err(|error| Status::invalid_argument(format!("{}: {error}", tunnel::CLUSTER_ID)))?;
        if tunnels.reaches(&cluster) {
            return Err(Status::already_exists(format!(
                "it reaches cluster {cluster} directly, and needs no tunnel"
            )));
        }
        let (connection, sent, receiver) = tunnel::pipe();
        let karpenter_service = text(tunnel::KARPENTER_SERVICE).to_owned();
        tunnels
            .accept(Tunnel { cluster, karpenter_service, connection })
            .map_err(Status::invalid_argument)?;
        let stop = self.0.shared.ending.clone();
        let received =
            received.scan((), |(), message| future::ready(message.ok().map(|message| message.data)));
        tokio::spawn(stop.clone().run_until_cancelled_owned(receiver.run(received)));
        let sent = sent.map(|data| Ok(TunnelData { data: data.into() }));
        Ok(Response::new(sent.take_until(stop.cancelled_owned()).boxed()))
    }
}
