//! Three replicas on loopback, with the same arguments apart from id, directory and addresses.

use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_coordinator_client::Client;
use bigfleet_net::{channel, limits};
use bigfleet_proto::v1alpha1::coordinator_admin_client::CoordinatorAdminClient;
use bigfleet_proto::v1alpha1::{
    CoordinatorStatusRequest, CoordinatorStatusResponse, DomainStatusEntry, ListDomainStatusesRequest,
};
use tempfile::TempDir;
use tokio::net::TcpSocket;
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use super::Setup;
use crate::process::Server;

pub(super) const REPLICAS: usize = 3;
/// The topology key of every domain.
pub(super) const RACK: &str = "topology.kubernetes.io/rack";
/// The polling interval.
pub(super) const POLL: Duration = Duration::from_millis(10);

pub(super) fn admin(channel: Channel) -> CoordinatorAdminClient<Channel> {
    CoordinatorAdminClient::new(channel).max_decoding_message_size(limits::CALL_BYTES)
}

/// A port that stays reserved while its replica is down: the socket is bound for sharing and never listens.
struct Port {
    addr: String,
    _socket: TcpSocket,
}

impl Port {
    fn reserve() -> Result<Self> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind(([127, 0, 0, 1], 0).into())?;
        Ok(Self { addr: socket.local_addr()?.to_string(), _socket: socket })
    }
}

pub(super) struct Group {
    /// Indexed by replica ordinal. Declared before `dir`, so that the processes are killed before their files
    /// are deleted.
    servers: Vec<Option<Server>>,
    /// The gRPC and Raft ports, indexed by replica ordinal.
    ports: Vec<(Port, Port)>,
    /// Indexed by replica ordinal.
    pub(super) channels: Vec<Channel>,
    setup: Setup,
    flags: Vec<String>,
    dir: TempDir,
}

impl Group {
    /// Starts three replicas with the extra `flags` and waits until all are ready.
    pub(super) async fn start(setup: &Setup, flags: Vec<String>) -> Result<Self> {
        let ports = (0..REPLICAS).map(|_| Ok((Port::reserve()?, Port::reserve()?)));
        let ports: Vec<_> = ports.collect::<Result<_>>()?;
        let connect =
            |(grpc, _): &(Port, Port)| channel::connect_lazy(&grpc.addr, &channel::Options::default());
        let channels = ports.iter().map(connect).collect::<Result<_, _>>()?;
        let dir = tempfile::tempdir()?;
        let mut group = Self { servers: Vec::new(), ports, channels, setup: setup.clone(), flags, dir };
        let servers =
            Box::pin(async { tokio::try_join!(group.spawn(0), group.spawn(1), group.spawn(2)) }).await?;
        group.servers = <[Server; REPLICAS]>::from(servers).map(Some).into();
        Ok(group)
    }

    fn addresses(&self) -> String {
        self.ports.iter().map(|(grpc, _)| grpc.addr.as_str()).collect::<Vec<_>>().join(",")
    }

    async fn spawn(&self, ordinal: usize) -> Result<Server> {
        let (id, (grpc, raft)) = (format!("coordinator-{ordinal}"), &self.ports[ordinal]);
        let own = [
            format!("--id={id}"),
            format!("--data-dir={}", self.dir.path().join(&id).display()),
            format!("--listen={}", grpc.addr),
            format!("--raft-bind={}", raft.addr),
            format!("--join-addr={}", self.addresses()),
            format!("--election-timeout={}ms", self.setup.election_timeout.as_millis()),
        ];
        let mut args = vec!["coordinator", "--bootstrap"];
        args.extend(own.iter().chain(&self.flags).map(String::as_str));
        let started = Server::start(&self.setup.exe, &args, self.dir.path().join(format!("{id}.log")));
        timeout(self.setup.limit, started).await.with_context(|| format!("{id} did not become ready"))?
    }

    /// Creates a separate client, like the one each shard has.
    pub(super) fn client(&self) -> Result<Client> {
        Ok(Client::new(&self.addresses())?)
    }

    pub(super) fn servers(&self) -> impl Iterator<Item = &Server> {
        self.servers.iter().flatten()
    }

    /// Sends SIGKILL and waits for the process to end.
    pub(super) async fn kill(&mut self, ordinal: usize) {
        if let Some(server) = self.servers[ordinal].take() {
            server.stop().await;
        }
    }

    pub(super) async fn restart(&mut self, ordinal: usize) -> Result<()> {
        self.servers[ordinal] = Some(self.spawn(ordinal).await?);
        Ok(())
    }

    /// The leader's ordinal and status.
    pub(super) async fn leader(&self) -> Result<(usize, CoordinatorStatusResponse)> {
        let search = async {
            loop {
                for (ordinal, channel) in self.channels.iter().enumerate() {
                    let status = admin(channel.clone()).coordinator_status(CoordinatorStatusRequest {}).await;
                    if let Some(status) = status.ok().filter(|status| status.get_ref().role == "leader") {
                        return (ordinal, status.into_inner());
                    }
                }
                sleep(POLL).await;
            }
        };
        timeout(self.setup.limit, search)
            .await
            .with_context(|| format!("there is no leader:\n{}", self.logs()))
    }

    pub(super) async fn domains(&self) -> Result<Vec<DomainStatusEntry>> {
        let (client, mut domains) = (self.client()?, Vec::new());
        let mut request = ListDomainStatusesRequest { page_size: 10_000, ..Default::default() };
        loop {
            let list = |channel| async { admin(channel).list_domain_statuses(request.clone()).await };
            let page = client.call(self.setup.limit, list).await?;
            domains.extend(page.domains);
            if page.next_page_token.is_empty() {
                return Ok(domains);
            }
            request.page_token = page.next_page_token;
        }
    }

    /// The end of each running replica's log.
    pub(super) fn logs(&self) -> String {
        self.servers().map(Server::log_tail).collect::<Vec<_>>().join("\n\n")
    }
}
