//! Reports problems: one Event and one count per object and reason, and at most one log line a minute per object.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_net::metrics::Labels;
use bigfleet_types::UnixNanos;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use tokio::sync::mpsc;

use super::core::Notice;
use crate::api_error;
use crate::client::{Bucket, Class};
use crate::crd::POD_CONTROLLER;
use crate::events::{self, Reporter};

/// The sustained rate in Events per second, and the burst.
const RATE: (u32, u32) = (10, 100);
const WAITING: usize = 256;
const LOG_EVERY: Duration = Duration::from_secs(60);

/// The maximum number of objects in the history. An evicted object's notices are reported again.
const OBJECTS: usize = 10_000;

/// The notices already reported for one object.
#[derive(Debug, Default)]
struct Reported {
    /// The object's key in [`History::ages`].
    age: u64,
    reasons: BTreeSet<&'static str>,
    logged: Option<UnixNanos>,
}

/// Reported notices by object uid, for the newest [`OBJECTS`] objects that are not known to be deleted.
#[derive(Debug, Default)]
struct History {
    said: BTreeMap<String, Reported>,
    /// Uids in the order of their first notice.
    ages: BTreeMap<u64, String>,
    next: u64,
}

impl History {
    fn of(&mut self, uid: &str) -> &mut Reported {
        if !self.said.contains_key(uid) {
            self.next += 1;
            self.ages.insert(self.next, uid.to_owned());
            self.said.insert(uid.to_owned(), Reported { age: self.next, ..Reported::default() });
            if self.said.len() > OBJECTS
                && let Some((_, oldest)) = self.ages.pop_first()
            {
                self.said.remove(&oldest);
            }
        }
        self.said.entry(uid.to_owned()).or_default()
    }

    fn forget(&mut self, uid: &str) {
        if let Some(said) = self.said.remove(uid) {
            self.ages.remove(&said.age);
        }
    }
}

/// Deduplicates, rate-limits and publishes notices.
#[derive(Debug)]
pub(super) struct Notices {
    memory: History,
    queue: mpsc::Sender<(Notice, ObjectReference)>,
    budget: Bucket,
    counts: Family<Labels<1>, Counter>,
}

impl Notices {
    /// Starts a publisher task that ends when this value is dropped. Must run on a tokio runtime.
    pub(super) fn start(client: Client, counts: Family<Labels<1>, Counter>) -> Self {
        let (queue, waiting) = mpsc::channel(WAITING);
        tokio::spawn(publish(client, waiting));
        Self { memory: History::default(), queue, budget: Bucket::new(RATE.0, RATE.1), counts }
    }

    /// Reports a notice about an object. Returns whether it was new.
    pub(super) fn report(&mut self, about: &ObjectReference, notice: &Notice, now: UnixNanos) -> bool {
        let said = self.memory.of(about.uid.as_deref().unwrap_or_default());
        let due = said.logged.is_none_or(|at| now.since(at) >= LOG_EVERY);
        if notice.warning && due {
            said.logged = Some(now);
            let (namespace, name) = (about.namespace.as_deref(), about.name.as_deref());
            tracing::warn!(kind = about.kind, namespace, name, reason = notice.reason, "{}", notice.message);
        }
        if !said.reasons.insert(notice.reason) {
            return false;
        }
        self.counts.get_or_create(&[("reason", notice.reason)]).inc();
        if self.budget.try_take(Class::Urgent).is_ok() {
            // Drop the Event if the queue is full; the metric and the log still record it.
            let _ = self.queue.try_send((notice.clone(), about.clone()));
        }
        true
    }

    /// Removes a deleted object from the history.
    pub(super) fn forget(&mut self, uid: &str) {
        self.memory.forget(uid);
    }
}

async fn publish(client: Client, mut waiting: mpsc::Receiver<(Notice, ObjectReference)>) {
    let reporter = Reporter { controller: POD_CONTROLLER, instance: None };
    while let Some((notice, about)) = waiting.recv().await {
        let mut event = reporter.event(about, notice.warning, notice.reason, &notice.message);
        event.action = Some("Reconcile".to_owned());
        if let Err(error) = events::create(&client, &event, Class::Event).await {
            tracing::debug!(
                error = api_error::describe(&error),
                reason = notice.reason,
                "cannot record an Event"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_is_bounded_and_evicts_the_oldest_objects() {
        let mut memory = History::default();
        let uid = |n: usize| format!("u-{n}");
        for n in 0..OBJECTS {
            memory.of(&uid(n)).reasons.insert("a");
        }
        assert!(memory.of(&uid(0)).reasons.contains("a"), "as many as that are remembered");
        memory.forget(&uid(1));
        memory.of(&uid(OBJECTS)).reasons.insert("a");
        assert!(memory.of(&uid(0)).reasons.contains("a"), "one that is gone has made room");
        for n in 0..3 * OBJECTS {
            memory.of(&format!("later-{n}")).reasons.insert("a");
            assert!(memory.said.len() <= OBJECTS && memory.ages.len() == memory.said.len());
        }
        assert!(memory.of(&format!("later-{}", 3 * OBJECTS - 1)).reasons.contains("a"), "the newest are");
        assert!(!memory.of(&uid(0)).reasons.contains("a"), "the oldest go");
    }
}
