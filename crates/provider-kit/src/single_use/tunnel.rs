//! Connections to the API servers of clusters that only dial out.

use async_trait::async_trait;
use bigfleet_types::ClusterId;
use tokio::io::DuplexStream;

/// A connection from a cluster's operator, through its shard. The provider is its HTTP/2 client, and the operator answers
/// requests about Karpenter's objects from the API server.
#[derive(Debug)]
#[non_exhaustive]
pub struct Tunnel {
    /// The cluster, whose identity the shard has checked.
    pub cluster: ClusterId,
    /// Karpenter's Service in that cluster, as `NAMESPACE/NAME:PORT`. It is not checked.
    pub karpenter_service: String,
    /// It reads the end of the stream when the tunnel ends, and dropping it ends the tunnel.
    pub connection: DuplexStream,
}

/// The part of a [`super::Platform`] that takes tunnels.
#[async_trait]
pub trait Tunnels: Send + Sync {
    /// Whether the platform has another way to this cluster, so that it needs no tunnel.
    fn reaches(&self, cluster: &ClusterId) -> bool;

    /// Takes a tunnel, in place of any earlier one from its cluster.
    ///
    /// # Errors
    /// What is wrong with it, for the operator's log.
    fn accept(&self, tunnel: Tunnel) -> Result<(), String>;

    /// Returns once the clusters that have connected can be listed. After a start, the kit answers no call before that.
    async fn until_read(&self);
}
