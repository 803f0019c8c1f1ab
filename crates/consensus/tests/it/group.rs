//! Replicas in this process with the arguments that a chart gives them.

use std::path::PathBuf;
use std::time::Duration;

use bigfleet_consensus::{Config, Error, Position, Replica, StartError};
use bigfleet_net::{grpc, listen};
use tempfile::TempDir;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::journal::{Journal, command, eventually, numbers, until};
use crate::proxy::Proxy;

struct Slot {
    raft: Proxy,
    grpc: Proxy,
    running: Option<(Replica<Journal>, DropGuard)>,
}

impl Slot {
    async fn new() -> Self {
        Self { raft: Proxy::new().await, grpc: Proxy::new().await, running: None }
    }
}

pub(crate) struct Group {
    slots: Vec<Slot>,
    root: TempDir,
    pub(crate) election_timeout: Duration,
}

/// A port for a Raft listener, whose address the proxy must know.
fn free_addr() -> String {
    std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string()
}

impl Group {
    /// Addresses for `size` replicas, none of which runs.
    pub(crate) async fn new(size: usize) -> Self {
        let slots = futures::future::join_all((0..size).map(|_| Slot::new())).await;
        Self { slots, root: tempfile::tempdir().unwrap(), election_timeout: Duration::from_millis(400) }
    }

    /// Three voters that hold the number 1.
    pub(crate) async fn of_three() -> Self {
        let mut group = Self::new(3).await;
        group.start_all(0..3).await;
        group.write(1).await;
        group.converged(&[1]).await;
        group
    }

    pub(crate) fn dir(&self, ordinal: usize) -> PathBuf {
        self.root.path().join(ordinal.to_string())
    }

    pub(crate) fn raft_addr(&self, ordinal: usize) -> &str {
        &self.slots[ordinal].raft.addr
    }

    pub(crate) fn grpc_addr(&self, ordinal: usize) -> &str {
        &self.slots[ordinal].grpc.addr
    }

    pub(crate) fn config(&self, ordinal: usize) -> Config {
        let mut config = Config::new(&name(ordinal), self.dir(ordinal), "", self.grpc_addr(ordinal));
        config.raft_advertise = Some(self.raft_addr(ordinal).to_owned());
        config.bootstrap = true;
        config.join = self.slots.iter().map(|slot| slot.grpc.addr.clone()).collect();
        config.election_timeout = self.election_timeout;
        config.snapshot_every = 16;
        config
    }

    pub(crate) async fn start_all(&mut self, ordinals: impl IntoIterator<Item = usize>) {
        for ordinal in ordinals {
            self.start_with(ordinal, self.config(ordinal)).await;
        }
    }

    pub(crate) async fn start_with(&mut self, ordinal: usize, mut config: Config) {
        let replica = eventually("the replica starts", async || {
            config.raft_bind = free_addr();
            match Replica::start(config.clone()).await {
                // Another test took the port, or a killed replica has not released its directory yet.
                Err(StartError::Listen(_) | StartError::Locked { .. }) => None,
                started => Some(started.unwrap()),
            }
        })
        .await;
        let server = grpc::Server::new(listen::bind("127.0.0.1:0").await.unwrap());
        let slot = &mut self.slots[ordinal];
        slot.raft.route.lock().backend = Some(config.raft_bind);
        slot.grpc.route.lock().backend = Some(server.dial_addr().to_string());
        let stop = CancellationToken::new();
        tokio::spawn(server.add_service(replica.peer_service()).serve(stop.clone(), Duration::ZERO));
        slot.running = Some((replica, stop.drop_guard()));
    }

    /// Stops a replica without a leadership transfer.
    pub(crate) fn kill(&mut self, ordinal: usize) {
        let slot = &mut self.slots[ordinal];
        slot.raft.route.lock().backend = None;
        slot.grpc.route.lock().backend = None;
        slot.running = None;
    }

    pub(crate) async fn stop(&mut self, ordinal: usize) {
        self.replica(ordinal).shutdown().await;
        self.kill(ordinal);
    }

    pub(crate) async fn wipe(&mut self, ordinal: usize) {
        self.stop(ordinal).await;
        std::fs::remove_dir_all(self.dir(ordinal)).unwrap();
    }

    /// Stops a replica and gives it new addresses.
    pub(crate) async fn readdress(&mut self, ordinal: usize) {
        self.stop(ordinal).await;
        self.slots[ordinal] = Slot::new().await;
    }

    /// Drops the Raft calls to and from one replica; `None` heals the partition.
    pub(crate) fn isolate(&self, isolated: Option<usize>) {
        for (ordinal, slot) in self.slots.iter().enumerate() {
            // In a call's header the tag `!` follows the sender's address; in a membership entry it does not.
            let sender = |isolated| {
                if ordinal == isolated {
                    "127.0.0.1:".to_owned()
                } else {
                    format!("{}!", self.raft_addr(isolated))
                }
            };
            slot.raft.route.lock().blocked = isolated.map(sender);
        }
    }

    pub(crate) fn delay_raft_calls(&self, delay: Duration) {
        self.slots.iter().for_each(|slot| slot.raft.route.lock().delay = delay);
    }

    pub(crate) fn replica(&self, ordinal: usize) -> &Replica<Journal> {
        &self.slots[ordinal].running.as_ref().unwrap().0
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = (usize, &Replica<Journal>)> {
        self.slots.iter().enumerate().filter_map(|(ordinal, slot)| Some((ordinal, &slot.running.as_ref()?.0)))
    }

    pub(crate) async fn leader(&self) -> usize {
        let leader = async || self.running().find(|(_, replica)| replica.check_leader().is_ok());
        eventually("a leader is elected", leader).await.0
    }

    /// Repeats `request` on the leader until the answer is final: on a busy machine leaders change at any time.
    pub(crate) async fn ask<T>(
        &self,
        request: impl AsyncFn(&Replica<Journal>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        eventually("the leader answers", async || match request(self.replica(self.leader().await)).await {
            Err(Error::NotLeader(_) | Error::Timeout | Error::Unavailable(_)) => None,
            answer => Some(answer),
        })
        .await
    }

    pub(crate) async fn write(&self, number: u64) -> Position {
        self.ask(async |leader| leader.propose(command(number), Duration::from_secs(5)).await).await.unwrap()
    }

    /// Waits until every running replica holds `expected` and has exactly the running replicas as its voters, at their
    /// present addresses.
    pub(crate) async fn converged(&self, expected: &[u64]) {
        let voter = |(n, _)| (name(n), self.raft_addr(n).to_owned(), self.grpc_addr(n).to_owned(), true);
        let voters: Vec<_> = self.running().map(voter).collect();
        let agrees = |replica: &Replica<Journal>| {
            let members =
                replica.status().members.into_iter().map(|m| (m.name, m.raft_addr, m.grpc_addr, m.voter));
            members.eq(voters.iter().cloned()) && numbers(replica) == expected
        };
        until("the replicas agree", || self.running().all(|(_, replica)| agrees(replica))).await;
    }
}

pub(crate) fn name(ordinal: usize) -> String {
    format!("coordinator-{ordinal}")
}
