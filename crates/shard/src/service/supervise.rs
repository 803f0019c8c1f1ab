//! Supervises a running shard and shuts its parts down in order.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::admin::Supervised;
use bigfleet_net::{grpc, limits};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::Failure;
use super::costs::Recording;
use crate::epoch::{Epoch, Superseded};
use crate::io::Input;
use crate::session::{Message, Sessions};

/// How long streams may take to close.
pub(super) const STREAMS_GRACE: Duration = Duration::from_secs(2);

/// The cancellation tokens, in the order of shutdown.
#[derive(Debug, Default)]
pub(super) struct Stops {
    pub(super) streams: CancellationToken,
    pub(super) decisions: CancellationToken,
    pub(super) admin: CancellationToken,
}

/// The parts of a running shard that its shutdown needs.
pub(super) struct Running {
    pub(super) stop: CancellationToken,
    pub(super) stops: Stops,
    pub(super) inputs: mpsc::Sender<Message>,
    pub(super) sessions: Sessions,
    pub(super) mutations: TaskTracker,
    pub(super) admin: Option<Supervised>,
    pub(super) costs: Option<Recording>,
    /// Keeps the data directory locked.
    pub(super) _epoch: Arc<Epoch>,
}

impl Running {
    /// Waits for a reason to end, and ends everything in order.
    pub(super) async fn supervise(
        self,
        mut decided: oneshot::Receiver<()>,
        mut serving: JoinHandle<Result<grpc::Stopped, grpc::Error>>,
        mut superseded: mpsc::Receiver<Superseded>,
    ) -> Result<(), Failure> {
        let failure = tokio::select! {
            () = self.stop.cancelled() => None,
            _ = &mut decided => Some(Failure::Decisions),
            result = &mut serving => Some(Failure::Listener(match result {
                Ok(Ok(_)) => "no shutdown was requested".into(),
                Ok(Err(error)) => error.to_string(),
                Err(error) => error.to_string(),
            })),
            Some(by) = superseded.recv() => Some(Failure::Superseded(by)),
        };
        match &failure {
            None => tracing::info!("shard is shutting down"),
            Some(failure) => tracing::error!(%failure, "shard is shutting down after a failure"),
        }
        if !matches!(failure, Some(Failure::Decisions)) {
            // Stop new work. The wait for room in the queue counts against the grace for outstanding calls.
            let quiet = async {
                let _ = self.inputs.send(Input::Stopping.into()).await;
                self.mutations.close();
                self.mutations.wait().await;
            };
            if tokio::time::timeout(limits::SHUTDOWN_GRACE, quiet).await.is_err() {
                let calls = self.mutations.len();
                tracing::warn!(
                    calls,
                    "provider calls are still in flight at shutdown; their machines are reconciled after \
                     the next start"
                );
            }
        }
        self.sessions.stop();
        self.stops.streams.cancel();
        if !serving.is_finished() && (&mut serving).await.is_err() {
            tracing::error!("the session listener panicked while it stopped");
        }
        self.stops.decisions.cancel();
        if !matches!(failure, Some(Failure::Decisions)) {
            // The thread ends by flushing the audit log. A hung disk must not block the exit.
            let _ = tokio::time::timeout(STREAMS_GRACE, decided).await;
        }
        // After a takeover, the data directory belongs to the newer process.
        if let Some(costs) = self.costs.filter(|_| !matches!(failure, Some(Failure::Superseded(_)))) {
            costs.finish().await;
        }
        self.stops.admin.cancel();
        if let Some(admin) = self.admin {
            admin.join().await;
        }
        failure.map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::metrics::Metrics;
    use bigfleet_net::clock::SystemClock;
    use bigfleet_types::Clock as _;
    use prometheus_client::registry::Registry;

    struct Set {
        running: Running,
        decided: (oneshot::Sender<()>, oneshot::Receiver<()>),
        superseded: (mpsc::Sender<Superseded>, mpsc::Receiver<Superseded>),
        _inputs: mpsc::Receiver<Message>,
        _dir: tempfile::TempDir,
    }

    fn set() -> Set {
        let dir = tempfile::tempdir().unwrap();
        let (inputs, incoming) = mpsc::channel(8);
        let running = Running {
            stop: CancellationToken::new(),
            stops: Stops::default(),
            inputs,
            sessions: Sessions::new(Metrics::register(&mut Registry::default())),
            mutations: TaskTracker::new(),
            admin: None,
            costs: None,
            _epoch: Arc::new(Epoch::take(dir.path(), SystemClock::start().now()).unwrap()),
        };
        let (decided, superseded) = (oneshot::channel(), mpsc::channel(1));
        Set { running, decided, superseded, _inputs: incoming, _dir: dir }
    }

    fn listener(set: &Set) -> JoinHandle<Result<grpc::Stopped, grpc::Error>> {
        let stop = set.running.stops.streams.clone();
        tokio::spawn(async move {
            stop.cancelled().await;
            Ok(grpc::Stopped::Drained)
        })
    }

    #[tokio::test]
    async fn a_deciding_thread_that_dies_ends_the_shard() {
        let set = set();
        let serving = listener(&set);
        // A panic drops the sender unused.
        drop(set.decided.0);
        let end = set.running.supervise(set.decided.1, serving, set.superseded.1).await;
        assert_matches!(end, Err(Failure::Decisions));
    }

    #[tokio::test]
    async fn a_session_listener_that_ends_takes_the_shard_with_it() {
        let set = set();
        let (stop, decided) = (set.running.stops.decisions.clone(), set.decided.0);
        tokio::spawn(async move {
            stop.cancelled().await;
            decided.send(())
        });
        let serving = tokio::spawn(async { panic!("accept loop") });
        let end = set.running.supervise(set.decided.1, serving, set.superseded.1).await;
        assert_matches!(&end, Err(Failure::Listener(why)) if why.contains("panic"));
    }

    #[tokio::test]
    async fn a_stop_waits_for_calls_in_flight_and_is_no_failure() {
        let set = set();
        let serving = listener(&set);
        let (stop, decided, streams) =
            (set.running.stops.decisions.clone(), set.decided.0, set.running.stops.streams.clone());
        tokio::spawn(async move {
            stop.cancelled().await;
            decided.send(())
        });
        let (finish, finished) = oneshot::channel::<()>();
        set.running.mutations.spawn(finished);
        set.running.stop.cancel();
        let ending = tokio::spawn(set.running.supervise(set.decided.1, serving, set.superseded.1));
        for _ in 0..20 {
            tokio::task::yield_now().await;
        }
        assert!(!streams.is_cancelled(), "sessions were ended before the call was");
        finish.send(()).unwrap();
        ending.await.unwrap().unwrap();
    }
}
