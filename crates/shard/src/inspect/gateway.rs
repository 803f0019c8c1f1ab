//! Runs inspection queries on the decision thread without starving it.
//!
//! One query is queued at a time, and the next waits four times as long as the last one took. Queries
//! therefore use at most a fifth of the thread, however many clients there are.

use std::sync::Arc;

use bigfleet_types::UnixNanos;
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::Instant;
use tonic::Status;

use crate::control::Control;
use crate::session::{Message, Query};

const IDLE_FACTOR: u32 = 4;

/// Clones share one rate limit.
#[derive(Debug, Clone)]
pub(super) struct Gateway {
    inputs: mpsc::Sender<Message>,
    /// When the next query may be sent. The lock is fair, so a long scan takes turns with short queries.
    next_turn: Arc<Mutex<Instant>>,
}

pub(super) fn stopping() -> Status {
    Status::unavailable("the shard is stopping")
}

impl Gateway {
    pub(super) fn new(inputs: mpsc::Sender<Message>) -> Self {
        Self { inputs, next_turn: Arc::new(Mutex::new(Instant::now())) }
    }

    /// # Errors
    /// UNAVAILABLE: the decision thread has ended.
    pub(super) async fn ask<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut Control, UnixNanos) -> T + Send + 'static,
    ) -> Result<T, Status> {
        let mut turn = self.next_turn.clone().lock_owned().await;
        if *turn > Instant::now() {
            tokio::time::sleep_until(*turn).await;
        }
        let (reply, answer) = oneshot::channel();
        // The lock guard moves into the query, so a client that disconnects cannot release it early.
        let work = move |core: &mut Control, now| {
            let begun = Instant::now();
            let answer = query(core, now);
            *turn = Instant::now() + begun.elapsed() * IDLE_FACTOR;
            // The client may have disconnected.
            let _ = reply.send(answer);
        };
        self.inputs.send(Message::Inspect(Query(Box::new(work)))).await.map_err(|_| stopping())?;
        answer.await.map_err(|_| stopping())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::FutureExt as _;

    use super::*;
    use crate::control::Config;
    use crate::metrics::Metrics;

    struct Zeros;

    impl bigfleet_types::chance::Rng for Zeros {
        fn next_u64(&mut self) -> u64 {
            0
        }
    }

    #[tokio::test(start_paused = true)]
    async fn readers_queue_one_query_and_wait_four_times_as_long_as_it_took() {
        let metrics = Metrics::register(&mut prometheus_client::registry::Registry::default());
        let mut core = Control::new(Config::default(), Box::new(Zeros), metrics);
        let (inputs, mut queue) = mpsc::channel(64);
        let gateway = Gateway::new(inputs);
        let readers = (0..10).map(|_| {
            let gateway = gateway.clone();
            // `advance` moves the clock when it is first polled.
            let slow = |_: &mut Control, _| tokio::time::advance(Duration::from_secs(1)).now_or_never();
            tokio::spawn(async move { gateway.ask(slow).await })
        });
        let readers: Vec<_> = readers.collect();
        let begun = Instant::now();
        for reader in &readers {
            let query = queue.recv().await.unwrap();
            // A client that disconnects does not release the lock.
            reader.abort();
            tokio::task::yield_now().await;
            assert!(queue.is_empty());
            query.deliver(&mut core, UnixNanos(0));
        }
        assert_eq!(begun.elapsed().as_secs(), 10 + 9 * 4);
    }
}
