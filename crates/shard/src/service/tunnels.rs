//! The `ClusterTunnel` service. It checks a cluster's identity, and passes its bytes to and from a provider.

use bigfleet_net::grpc::Connection;
use bigfleet_net::tls::{Access, Role};
use bigfleet_net::{channel, describe, tunnel};
use bigfleet_proto::v1alpha1::TunnelData;
use bigfleet_proto::v1alpha1::cluster_tunnel_client::ClusterTunnelClient;
use bigfleet_proto::v1alpha1::cluster_tunnel_server::{ClusterTunnel, ClusterTunnelServer};
use bigfleet_types::ClusterId;
use futures::channel::oneshot;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, future};
use tokio_util::sync::CancellationToken;
use tonic::metadata::MetadataMap;
use tonic::{Code, Request, Response, Status, Streaming};

use crate::cluster_keys::ClusterKeys;
use crate::providers::ProviderEntry;

const METHOD: &str = "OpenTunnel";

pub(super) struct Service {
    access: Access,
    keys: ClusterKeys,
    providers: Vec<ProviderEntry>,
    stop: CancellationToken,
}

pub(super) fn server(
    access: Access,
    keys: ClusterKeys,
    providers: Vec<ProviderEntry>,
    stop: CancellationToken,
) -> ClusterTunnelServer<Service> {
    ClusterTunnelServer::new(Service { access, keys, providers, stop })
        .max_decoding_message_size(tunnel::MESSAGE_BYTES)
}

/// Returns the provider's messages, and where to send those of the cluster. Each tunnel has a connection of its own, so that a
/// cluster which does not read holds up no other.
async fn open(
    provider: &ProviderEntry,
    metadata: &MetadataMap,
) -> Result<(Streaming<TunnelData>, oneshot::Sender<Streaming<TunnelData>>), Status> {
    let channel = channel::connect_lazy(&provider.addr, &channel::Options::with_tls(provider.tls.clone()));
    let mut client = ClusterTunnelClient::new(channel.map_err(|error| Status::internal(error.to_string()))?);
    let (sender, of_cluster) = oneshot::channel::<Streaming<TunnelData>>();
    let messages = stream::once(of_cluster).flat_map(stream::iter).flatten();
    let mut request = Request::new(messages.scan((), |(), message| future::ready(message.ok())));
    for key in [tunnel::CLUSTER_ID, tunnel::KARPENTER_SERVICE] {
        if let Some(value) = metadata.get(key) {
            request.metadata_mut().insert(key, value.clone());
        }
    }
    Ok((client.open_tunnel(request).await?.into_inner(), sender))
}

#[tonic::async_trait]
impl ClusterTunnel for Service {
    type OpenTunnelStream = BoxStream<'static, Result<TunnelData, Status>>;

    async fn open_tunnel(
        &self,
        request: Request<Streaming<TunnelData>>,
    ) -> Result<Response<Self::OpenTunnelStream>, Status> {
        let (metadata, extensions, of_cluster) = request.into_parts();
        let id = metadata.get(tunnel::CLUSTER_ID).and_then(|id| id.to_str().ok()).unwrap_or_default();
        let id = ClusterId::parse(id)
            .map_err(|error| Status::invalid_argument(format!("{}: {error}", tunnel::CLUSTER_ID)))?;
        let connection = extensions.get::<Connection>().cloned();
        self.access.require_own(connection.as_ref(), METHOD, Role::Cluster, id.as_str())?;
        if let Err(replaced) = self.keys.presented(connection.as_ref(), id.as_str()).check() {
            self.access.note_replaced_key(connection.as_ref(), METHOD);
            return Err(Status::failed_precondition(replaced.to_string()));
        }
        let mut refusal = Status::unimplemented(
            "no provider of this shard takes tunnels; install or upgrade the Karpenter provider",
        );
        for provider in &self.providers {
            match Box::pin(open(provider, &metadata)).await {
                Ok((of_provider, sender)) => {
                    // It fails only if the provider has ended the call, which its stream then says.
                    let _ = sender.send(of_cluster);
                    let (keys, stop) = (self.keys.clone(), self.stop.clone());
                    let end = async move {
                        stop.run_until_cancelled(keys.presented(connection.as_ref(), id.as_str()).replaced())
                            .await
                    };
                    return Ok(Response::new(of_provider.take_until(end).boxed()));
                }
                Err(status) if status.code() == Code::Unimplemented => {}
                Err(status) => {
                    refusal = Status::new(
                        status.code(),
                        format!("provider {}: {}", provider.name, describe::status(&status)),
                    );
                }
            }
        }
        Err(refusal)
    }
}
