//! The current addresses of the other replicas, and channels to them.

use std::collections::HashMap;
use std::future::Future;
use std::time::Duration;

use bigfleet_net::channel;
use bigfleet_net::tls::{Expect, Tls};
use parking_lot::Mutex;
use tonic::transport::Channel;
use tonic::{Response, Status};

use crate::settings::Timers;
use crate::wire::pb;
use crate::wire::pb::peer_client::PeerClient;

/// Above this many entries a table is emptied and fills again, so that past addresses do not pile up.
const TABLE_LIMIT: usize = 256;

pub(crate) struct Peers {
    timers: Timers,
    pub(crate) tls: Option<Tls>,
    /// Raft addresses that replicas gave for themselves. They override the membership, which cannot be corrected
    /// without a quorum, and there is none after most replicas have moved.
    addresses: Mutex<HashMap<u64, String>>,
    channels: Mutex<HashMap<String, Channel>>,
}

fn insert_bounded<K: Eq + std::hash::Hash, V>(table: &mut HashMap<K, V>, key: K, value: V) {
    if table.len() >= TABLE_LIMIT {
        table.clear();
    }
    table.insert(key, value);
}

/// The answer to `call`, unless it takes longer than `limit`.
pub(crate) async fn within<T>(
    limit: Duration,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Status> {
    let answer = tokio::time::timeout(limit, call).await;
    Ok(answer.map_err(|_| Status::deadline_exceeded("no answer in time"))??.into_inner())
}

impl Peers {
    pub(crate) fn new(timers: Timers, tls: Option<&Tls>) -> Self {
        let tls = tls.map(|tls| tls.expecting(Expect::Replica));
        Self { timers, tls, addresses: Mutex::default(), channels: Mutex::default() }
    }

    pub(crate) fn learn(&self, node_id: u64, raft_addr: &str) {
        let mut addresses = self.addresses.lock();
        if addresses.get(&node_id).is_none_or(|known| known != raft_addr) {
            insert_bounded(&mut addresses, node_id, raft_addr.to_owned());
        }
    }

    /// The Raft address of a member whose record in the membership is `node`.
    pub(crate) fn address(&self, node_id: u64, node: &pb::Node) -> String {
        self.addresses.lock().get(&node_id).unwrap_or(&node.raft_addr).clone()
    }

    /// A name is resolved at each dial. Keep-alive ends a connection to an IP address that has gone silent.
    pub(crate) fn channel(&self, addr: &str) -> Result<Channel, Status> {
        let mut channels = self.channels.lock();
        if let Some(channel) = channels.get(addr) {
            return Ok(channel.clone());
        }
        let limit = self.timers.call();
        let options = channel::Options {
            connect_timeout: limit,
            keep_alive_interval: limit,
            keep_alive_timeout: limit,
            tls: self.tls.clone(),
        };
        let channel = channel::connect_lazy(addr, &options)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        insert_bounded(&mut channels, addr.to_owned(), channel.clone());
        Ok(channel)
    }

    /// Asks the replica at `addr`, a Raft or gRPC address, who it is, and remembers its Raft address.
    pub(crate) async fn describe(&self, addr: &str) -> Result<Peer, Status> {
        let mut client = PeerClient::new(self.channel(addr)?);
        let peer =
            Peer::try_from(within(self.timers.call(), client.describe(pb::DescribeRequest {})).await?)?;
        self.learn(peer.node_id, &peer.node.raft_addr);
        Ok(peer)
    }

    /// Asks the leader at `addr` to make `node` a voter.
    pub(crate) async fn join(&self, addr: &str, node: &pb::Node) -> Result<(), Status> {
        let request = pb::JoinRequest { name: node.name.clone(), raft_addr: node.raft_addr.clone() };
        within(self.timers.transfer(), PeerClient::new(self.channel(addr)?).join(request)).await.map(drop)
    }
}

/// A replica as it describes itself.
pub(crate) struct Peer {
    pub(crate) node_id: u64,
    pub(crate) node: pb::Node,
    /// `None` while its log is empty.
    pub(crate) cluster: Option<crate::status::ClusterId>,
    pub(crate) leader_raft_addr: Option<String>,
    pub(crate) member_names: Vec<String>,
}

impl TryFrom<pb::Description> for Peer {
    type Error = Status;

    fn try_from(description: pb::Description) -> Result<Self, Status> {
        let node = description.node.unwrap_or_default();
        // The record may enter the membership, from where it reaches logs, terminals and gRPC trailers.
        crate::settings::check_name(&node.name).map_err(Status::invalid_argument)?;
        for addr in [&node.raft_addr, &node.grpc_addr] {
            addr.parse::<bigfleet_net::listen::Addr>()
                .map_err(|error| Status::invalid_argument(error.to_string()))?;
        }
        Ok(Self {
            node_id: description.node_id,
            node,
            cluster: description.cluster.map(Into::into),
            leader_raft_addr: Some(description.leader_raft_addr).filter(|addr| !addr.is_empty()),
            member_names: description.member_names,
        })
    }
}

impl From<Peer> for pb::Description {
    fn from(peer: Peer) -> Self {
        Self {
            node_id: peer.node_id,
            node: Some(peer.node),
            cluster: peer.cluster.map(Into::into),
            leader_raft_addr: peer.leader_raft_addr.unwrap_or_default(),
            member_names: peer.member_names,
        }
    }
}
