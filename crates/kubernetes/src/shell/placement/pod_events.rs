//! Placement's Events on pods and reservations. They have a queue and workers of their own, so they hold up no other write.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::Backoff;
use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::PodEvent;
use k8s_openapi::api::events::v1::Event;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::api_error;
use crate::client::Class;
use crate::events;
use crate::shell::write::write_error;
use crate::shell::{Inner, lock};

/// 100 seconds of Events at placement's highest rate.
const QUEUE: usize = 10_000;
/// Enough for 100 Events a second while each takes up to 160 ms.
const WORKERS: usize = 16;
const ATTEMPTS: u32 = 6;
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LAST_RETRY: Duration = Duration::from_secs(30);
const LOG_EVERY: Duration = Duration::from_secs(30);

pub(super) struct PodEvents {
    queue: mpsc::Sender<Event>,
    _task: AbortOnDropHandle<()>,
}

impl PodEvents {
    pub(super) fn start(inner: &Arc<Inner>) -> Self {
        let (queue, queued) = mpsc::channel(QUEUE);
        let inner = Arc::clone(inner);
        let task = tokio::spawn(async move {
            inner.halt.run_until_cancelled(publish_all(&inner, queued)).await;
        });
        Self { queue, _task: AbortOnDropHandle::new(task) }
    }

    /// Queues the Event without waiting; fails when the queue is full.
    pub(super) fn enqueue(&self, inner: &Inner, kind: &str, event: &PodEvent) -> Result<(), WriteError> {
        let pod = events::reference(kind, Some(&event.namespace), &event.name, Some(&event.uid));
        let event = inner.reporter.event(pod, event.warning, event.reason, &event.message);
        self.queue.try_send(event).map_err(|_| {
            let message =
                format!("{QUEUE} Events are waiting for the API server; raise --qps if it is healthy");
            dropped(inner, &message);
            WriteError::TooMany { retry_after: None, message }
        })
    }
}

async fn publish_all(inner: &Arc<Inner>, mut queued: mpsc::Receiver<Event>) {
    let mut workers = JoinSet::new();
    while let Some(event) = queued.recv().await {
        if workers.len() >= WORKERS {
            workers.join_next().await;
        }
        let inner = Arc::clone(inner);
        workers.spawn(async move { publish(&inner, event).await });
    }
}

async fn publish(inner: &Inner, event: Event) {
    // A Warning is the only sign that a pod will not run, so it goes ahead of a burst of acknowledgements.
    let class = if event.type_.as_deref() == Some("Warning") { Class::UpcomingNode } else { Class::Event };
    let mut backoff = Backoff::new(FIRST_RETRY, LAST_RETRY);
    for attempt in 1..=ATTEMPTS {
        let Err(error) = events::create(&inner.client, &event, class).await else {
            return count(inner, "recorded");
        };
        if namespace_is_ending(&error) {
            return count(inner, "obsolete");
        }
        let permanent = matches!(&error, kube::Error::Api(status) if matches!(status.code, 400 | 403 | 422));
        if permanent || attempt == ATTEMPTS {
            return dropped(inner, &api_error::describe(&error));
        }
        let asked = match write_error(error) {
            WriteError::TooMany { retry_after: Some(delay), .. } => delay.min(LAST_RETRY),
            _ => Duration::ZERO,
        };
        tokio::time::sleep(backoff.next_delay_os().max(asked)).await;
    }
}

fn namespace_is_ending(error: &kube::Error) -> bool {
    let kube::Error::Api(status) = error else { return false };
    let mut causes = status.details.iter().flat_map(|details| &details.causes);
    status.code == 404 || causes.any(|cause| cause.reason == "NamespaceTerminating")
}

fn count(inner: &Inner, outcome: &'static str) {
    inner.metrics.pod_events.get_or_create(&[("outcome", outcome)]).inc();
}

fn dropped(inner: &Inner, error: &str) {
    count(inner, "dropped");
    let mut logged = lock(&inner.dropped_event_logged);
    if logged.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
        *logged = Some(Instant::now());
        tracing::warn!(
            error,
            "dropped an Event on a pod; bigfleet_operator_pod_events_total counts all drops"
        );
    }
}
