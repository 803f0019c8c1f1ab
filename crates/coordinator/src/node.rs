//! State that a replica's services and background tasks share: the log, the state machine and the leader.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_consensus::{NotLeader, Replica};
use bigfleet_net::clock::SystemClock;
use bigfleet_types::{Clock as _, UnixNanos};
use parking_lot::Mutex;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;
use tonic::Status;

use crate::backup::Backup;
use crate::leader::Leader;
use crate::machine::Machine;
use crate::metrics::Metrics;
use crate::state::{Applied, Command, State};
use crate::{changes, status};

const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The memory of one leadership. Dropping it cancels the commits that it began in the background.
#[derive(Debug)]
struct Leading {
    term: u64,
    leader: Leader,
    ended: DropGuard,
}

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) replica: Replica<Machine>,
    pub(crate) metrics: Metrics,
    clock: SystemClock,
    leading: Mutex<Option<Leading>>,
    commits: TaskTracker,
}

impl Node {
    pub(crate) fn new(replica: Replica<Machine>) -> Self {
        let (leading, commits) = (Mutex::new(None), TaskTracker::new());
        Self { replica, metrics: Metrics::new(), clock: SystemClock::start(), leading, commits }
    }

    pub(crate) fn now(&self) -> UnixNanos {
        self.clock.now()
    }

    /// Starts to serve. `leader` has the epoch that was committed in `term`.
    pub(crate) fn begin_leading(&self, term: u64, leader: Leader) {
        *self.leading.lock() = Some(Leading { term, leader, ended: CancellationToken::new().drop_guard() });
    }

    pub(crate) fn stop_leading(&self) {
        *self.leading.lock() = None;
    }

    /// Waits for the commits in flight. Call [`Self::stop_leading`] first.
    pub(crate) async fn finish_commits(&self) {
        self.commits.close();
        self.commits.wait().await;
    }

    /// Runs `work` if this replica holds the lease and has committed its epoch.
    fn while_leading<T>(&self, work: impl FnOnce(&mut Leading) -> T) -> Result<T, Status> {
        let mut leading = self.leading.lock();
        let term = self.replica.check_leader().map_err(status::not_leader)?;
        let leading = leading.as_mut().filter(|leading| leading.term == term);
        leading.map(work).ok_or_else(|| status::not_leader(NotLeader { leader: None }))
    }

    /// The first check of every call that only the leader answers.
    pub(crate) fn check_leader(&self) -> Result<(), Status> {
        self.while_leading(|_| ())
    }

    /// Reads the state on the leader, without holding up reports.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&State) -> T) -> Result<T, Status> {
        self.check_leader()?;
        Ok(self.replica.read(|machine| read(&machine.0)))
    }

    /// Works on the leader's memory. The state is read under the same lock, so the leader never sees it go back.
    pub(crate) fn lead<T>(
        &self,
        work: impl FnOnce(&mut Leader, &State, UnixNanos) -> T,
    ) -> Result<T, Status> {
        let (result, events) = self.while_leading(|Leading { leader, .. }| {
            (self.replica.read(|machine| work(leader, &machine.0, self.now())), leader.take_events())
        })?;
        events.iter().for_each(|event| self.metrics.record(event));
        Ok(result)
    }

    /// Commits a caller's command on the leader.
    pub(crate) async fn write(&self, command: Command) -> Result<Applied, Status> {
        self.check_leader()?;
        self.commit(command).await
    }

    /// Validates and commits a command. After UNAVAILABLE or FAILED_PRECONDITION it may still take effect.
    pub(crate) async fn commit(&self, command: Command) -> Result<Applied, Status> {
        let entry = command.to_entry(self.now()).map_err(status::refused)?;
        let (_in_flight, started) = (self.commits.token(), Instant::now());
        let result = self.replica.propose(entry.into(), COMMIT_TIMEOUT).await;
        let outcome = match result {
            Ok(Ok(_)) => "success",
            Ok(Err(_)) => "fsm_error",
            Err(_) => "error",
        };
        self.metrics.count_commit(outcome, started.elapsed());
        let applied = result.map_err(status::failed)?.map_err(status::refused)?;
        changes::log(&command, &applied);
        Ok(applied)
    }

    /// Commits the leader's own commands without waiting. The leader proposes a lost one again.
    pub(crate) fn commit_in_background(self: &Arc<Self>, commands: Vec<Command>) {
        if commands.is_empty() {
            return;
        }
        let Ok(ended) = self.while_leading(|leading| leading.ended.token().clone()) else { return };
        let node = self.clone();
        tokio::spawn(ended.run_until_cancelled_owned(async move {
            for command in commands {
                if let Err(error) = node.commit(command).await {
                    tracing::warn!(
                        error = error.message(),
                        "cannot commit a background update of the coordinator's state"
                    );
                }
            }
        }));
    }

    /// A backup with every acknowledged write.
    pub(crate) async fn backup(&self) -> Result<Backup, Status> {
        self.check_leader()?;
        let (snapshot, now) = (self.replica.snapshot().await.map_err(status::failed)?, self.now());
        match tokio::task::spawn_blocking(move || Backup::of_snapshot(snapshot, now)).await {
            Ok(backup) => backup.map_err(|error| Status::internal(error.to_string())),
            Err(error) => Err(Status::unavailable(format!("the backup was interrupted: {error}"))),
        }
    }
}
