//! The handle to a running replica.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RwLock;
use tokio::sync::watch;

use crate::config::Config;
use crate::error::{Error, Fatal, NotLeader, StartError};
use crate::group::membership;
use crate::group::service::PeerService;
use crate::machine::StateMachine;
use crate::runner::Runner;
use crate::status::{Leadership, Snapshot, Status};

/// One replica of a state machine. Clones share it. Dropping the last clone stops it abruptly; prefer
/// [`Self::shutdown`].
pub struct Replica<M> {
    runner: Arc<Runner>,
    state: Arc<RwLock<M>>,
}

impl<M> Clone for Replica<M> {
    fn clone(&self) -> Self {
        Self { runner: self.runner.clone(), state: self.state.clone() }
    }
}

impl<M> fmt::Debug for Replica<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replica").field("name", &self.runner.node.record.name).finish_non_exhaustive()
    }
}

impl<M: StateMachine> Replica<M> {
    /// Loads the data directory and listens for peers. Creating or joining the group continues in the background.
    ///
    /// # Errors
    /// When the settings are invalid, or the address or the data directory cannot be used.
    pub async fn start(config: Config) -> Result<Self, StartError> {
        let state = Arc::new(RwLock::new(M::default()));
        Ok(Self { runner: Arc::new(Runner::start(config, state.clone()).await?), state })
    }

    /// The service to add to the listener at [`Config::grpc_advertise`].
    #[must_use]
    pub fn peer_service(&self) -> PeerService {
        PeerService::new(self.runner.node.clone())
    }

    /// Where peers reach this replica.
    #[must_use]
    pub fn raft_addr(&self) -> &str {
        &self.runner.node.record.raft_addr
    }

    /// Returns once `command` is on a quorum's disks and applied here.
    ///
    /// # Errors
    /// [`Error::Invalid`] above [`crate::MAX_COMMAND_BYTES`]. After [`Error::NotLeader`], [`Error::Timeout`] or
    /// [`Error::Unavailable`] the command may still commit.
    pub async fn propose(&self, command: Bytes, timeout: Duration) -> Result<M::Output, Error> {
        let node = &self.runner.node;
        let output = tokio::time::timeout(timeout, Box::pin(node.propose(command))).await;
        let output = output.map_err(|_| Error::Timeout)??.and_then(|output| output.downcast().ok());
        output
            .map(|output| *output)
            .ok_or_else(|| Error::Unavailable("the command was applied but returned no result".into()))
    }

    /// Reads this replica's state, which is current only if [`Self::check_leader`] succeeds. Commands wait meanwhile.
    pub fn read<T>(&self, read: impl FnOnce(&M) -> T) -> T {
        read(&self.state.read())
    }

    /// The term, if this replica is [`Leadership::Leading`] at this instant. Needs no round trip.
    ///
    /// # Errors
    /// Otherwise, with the leader if one is known.
    pub fn check_leader(&self) -> Result<u64, NotLeader> {
        self.runner.node.check_leader()
    }

    /// Changes of leadership. A lapsed lease shows here up to a tenth of the election timeout late.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.runner.node.leadership.subscribe()
    }

    /// As [`Status::cluster_id`], without the cost of a whole status.
    #[must_use]
    pub fn cluster_id(&self) -> Option<crate::ClusterId> {
        self.runner.node.log.cluster()
    }

    /// This replica's view of the group.
    #[must_use]
    pub fn status(&self) -> Status {
        self.runner.node.status()
    }

    /// Makes the running replica `name` at `raft_addr` a voter, or records its new addresses. It replaces a member
    /// of the same name that lost its disk. Repeating the call changes nothing.
    ///
    /// # Errors
    /// [`Error::Conflict`] when the address or name is another running replica's, or the replica has data of another
    /// group; [`Error::Unavailable`] when it does not answer.
    pub async fn join(&self, name: &str, raft_addr: &str) -> Result<(), Error> {
        membership::join(&self.runner.node, name, raft_addr).await
    }

    /// Removes a member. It joins again if it is restarted with [`Config::join`].
    ///
    /// # Errors
    /// [`Error::NotFound`]; [`Error::Unsafe`] for the last voter, and without `force` when the remaining voters that
    /// answer are no quorum. With `force`, nothing then commits until enough of them are back.
    pub async fn remove_member(&self, name: &str, force: bool) -> Result<(), Error> {
        membership::remove(&self.runner.node, name, force).await
    }

    /// The state with every acknowledged command, for a backup.
    ///
    /// # Errors
    /// When this replica does not lead, or has stopped.
    pub async fn snapshot(&self) -> Result<Snapshot, Error> {
        self.runner.node.snapshot().await
    }

    /// Resolves when the replica has stopped by itself. It then acknowledges nothing more.
    pub async fn failed(&self) -> Fatal {
        self.runner.node.health.failed().await
    }

    /// Hands leadership over, stops, and releases the Raft port and the data directory.
    pub async fn shutdown(&self) {
        Box::pin(self.runner.shutdown()).await;
    }
}
