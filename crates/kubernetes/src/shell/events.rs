//! Events about nodes, drains and unreadable objects. At most ten are sent per second; the rest are dropped.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_operator::service::Note;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt as _};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::api_error;
use crate::client::{Bucket, Class};
use crate::crd::CapacityRequest;
use crate::events::{self, Reporter};

const RATE: u32 = 10;
const BURST: u32 = 100;
const WAITING: usize = 256;
/// A repeat within this time raises the count of the earlier Event, as in client-go.
const SERIES_WINDOW: Duration = Duration::from_secs(6 * 60);

/// A rate-limited queue of Events to publish.
#[derive(Clone)]
pub(super) struct Events {
    queue: mpsc::Sender<(Note, Option<String>)>,
    bucket: Arc<Bucket>,
}

impl Events {
    /// Starts a publisher task that ends when the last clone is dropped.
    pub(super) fn start(client: Client, reporter: Reporter) -> Self {
        let (queue, waiting) = mpsc::channel(WAITING);
        tokio::spawn(publish(client, reporter, waiting));
        Self { queue, bucket: Arc::new(Bucket::new(RATE, BURST)) }
    }

    /// Queues an Event, with the object's uid if known. The Event is dropped if it exceeds the rate limit.
    pub(super) fn send(&self, note: Note, uid: Option<String>) {
        if self.bucket.try_take(Class::Urgent).is_ok() {
            // A full queue means that the API server is slow. Drop the Event rather than block.
            let _ = self.queue.try_send((note, uid));
        }
    }
}

/// An Event whose count is incremented for repeats.
struct Series {
    name: String,
    count: i32,
    last: Instant,
}

async fn publish(client: Client, reporter: Reporter, mut waiting: mpsc::Receiver<(Note, Option<String>)>) {
    let mut recent = HashMap::<_, Series>::new();
    while let Some((note, uid)) = waiting.recv().await {
        let about = reference(&client, &note, uid).await;
        let key = (note.about.clone(), about.uid.clone(), note.reason, note.warning);
        let event = reporter.event(about, note.warning, note.reason, &note.message);
        recent.retain(|_, series| series.last.elapsed() < SERIES_WINDOW);
        match record(&client, &event, recent.remove(&key)).await {
            Ok(series) => drop(recent.insert(key, series)),
            Err(error) => {
                tracing::debug!(
                    kind = note.about.0,
                    object = note.about.1,
                    reason = note.reason,
                    error = api_error::describe(&error),
                    "cannot record an Event"
                );
            }
        }
    }
}

async fn record(client: &Client, event: &Event, earlier: Option<Series>) -> kube::Result<Series> {
    let Some(Series { name, count, .. }) = earlier else {
        events::create(client, event, Class::Event).await?;
        return Ok(Series { name: event.name_any(), count: 1, last: Instant::now() });
    };
    let count = count.saturating_add(1);
    let api: Api<Event> = Api::namespaced(client.clone(), &event.namespace().unwrap_or_default());
    let patch = json!({ "series": { "count": count, "lastObservedTime": event.event_time } });
    api.patch(&name, &PatchParams::default(), &Patch::Merge(patch)).await?;
    Ok(Series { name, count, last: Instant::now() })
}

async fn reference(client: &Client, note: &Note, mut uid: Option<String>) -> ObjectReference {
    let (kind, full) = &note.about;
    let (namespace, name) = full.split_once('/').map_or((None, full.as_str()), |(ns, name)| (Some(ns), name));
    if let (None, "CapacityRequest", Some(namespace)) = (&uid, kind.as_str(), namespace) {
        let api: Api<CapacityRequest> = Api::namespaced(client.clone(), namespace);
        uid = api.get_metadata(name).await.ok().and_then(|object| object.metadata.uid);
    }
    events::reference(kind, namespace, name, uid.as_deref())
}
