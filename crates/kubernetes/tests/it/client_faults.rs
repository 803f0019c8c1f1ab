//! A throttling or unresponsive API server. Time is tokio's paused clock.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bigfleet_kubernetes::operator;
use bigfleet_net::admin::Addr;
use bigfleet_operator::io::{Input, Write, WriteError};
use bigfleet_operator::service::ClusterShell as _;
use serde_json::json;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tracing::field::Field;
use tracing::span;

use crate::fake_api::{Answer, Fake, status};
use crate::leader;
use crate::shell_watch::{limited_shell, put_node, put_request};

const S: Duration = Duration::from_secs(1);

fn evict(uid: &str) -> Write {
    Write::Evict { pod: uid.into(), namespace: "a".to_owned(), name: "p".to_owned(), grace: S }
}

#[tokio::test(start_paused = true)]
async fn a_retry_after_header_with_a_plain_text_body_reaches_the_caller() {
    let fake = Fake::default();
    fake.script("POST", "eviction", Answer::Throttle(7), 1);
    let message = "Too many requests, please try again later.".to_owned();
    let result = limited_shell(&fake).shell.write(evict("u")).await;
    assert_eq!(result, Err(WriteError::TooMany { retry_after: Some(7 * S), message }));
    assert_eq!(fake.calls("POST", "eviction").len(), 1, "a write is not repeated behind the caller's back");
}

#[tokio::test(start_paused = true)]
async fn a_throttled_page_is_repeated_without_restarting_the_list() {
    let fake = Fake::default();
    for number in 0..1001 {
        put_node(&fake, &format!("n{number}"), false);
    }
    fake.script("list", "continue=1000", Answer::Throttle(3), 2);
    let shell = limited_shell(&fake).shell;
    let began = Instant::now();
    shell.prime().await;
    let pages = fake.calls("list", "nodes").into_iter().filter(|call| call.path == "nodes").count();
    assert_eq!((pages, began.elapsed().as_secs()), (5, 6), "three pages, and two repeats after 3 s each");
    assert_eq!(shell.first_inputs().iter().filter(|input| matches!(input, Input::Node(_, _))).count(), 1001);
}

#[tokio::test(start_paused = true)]
async fn a_throttled_watch_waits_as_long_as_the_server_asks() {
    let fake = Fake::default();
    fake.script("watch", "capacityrequests", Answer::Throttle(20), 1);
    let shell = limited_shell(&fake).shell;
    let _inputs = shell.inputs(false);
    let began = Instant::now();
    fake.called("watch", "capacityrequests", 2).await;
    assert_eq!(began.elapsed().as_secs(), 20);
}

#[tokio::test(start_paused = true)]
async fn a_silent_watch_is_resumed_within_45_seconds_without_a_list() {
    let fake = Fake::default();
    put_request(&fake, "x", false);
    let shell = limited_shell(&fake).shell;
    let _inputs = shell.inputs(false);
    let began = Instant::now();
    fake.called("watch", "capacityrequests", 2).await;
    assert_eq!((began.elapsed().as_secs(), fake.calls("list", "capacityrequests").len()), (45, 1));
}

#[tokio::test(start_paused = true)]
async fn one_hung_request_does_not_lose_the_lease() {
    for verb in ["GET", "PUT"] {
        let fake = Fake::default();
        let leads = leader::elector(&fake, "a").acquire(&CancellationToken::new(), || {}).await.unwrap();
        fake.script(verb, "leases", Answer::Hang, 1);
        assert!(timeout(60 * S, leads.lost().cancelled()).await.is_err(), "lost after a hung {verb}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_eviction_conflict_means_gone_only_when_the_uid_differs() {
    let fake = Fake::default();
    fake.put("namespaces/a/pods/p", json!({ "metadata": { "uid": "new" } }), false);
    let shell = limited_shell(&fake).shell;
    let budget =
        "Operation cannot be fulfilled on poddisruptionbudgets.policy \"b\": the object has been modified";
    fake.answer("POST", "eviction", 409, status(409, "Conflict", budget), 1);
    assert_eq!(shell.write(evict("new")).await, Err(WriteError::Conflict));
    assert_eq!(shell.write(evict("old")).await, Err(WriteError::Gone));
}

/// Collects the `reason` field of every log line.
#[derive(Clone, Default)]
struct Reasons(Arc<Mutex<Vec<String>>>);

impl tracing::Subscriber for Reasons {
    fn enabled(&self, metadata: &tracing::Metadata<'_>) -> bool {
        *metadata.level() <= tracing::Level::WARN
    }

    fn event(&self, event: &tracing::Event<'_>) {
        event.record(&mut |field: &Field, value: &dyn std::fmt::Debug| {
            if field.name() == "reason" {
                self.0.lock().unwrap().push(format!("{value:?}"));
            }
        });
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

#[tokio::test(start_paused = true)]
async fn an_unready_operator_logs_what_it_waits_for() {
    let reasons = Reasons::default();
    let _logging = tracing::subscriber::set_default(reasons.clone());
    let fake = Fake::default();
    fake.script("list", "upcomingnodes", Answer::Hang, usize::MAX);
    let options = operator::Options { lease: None, metrics_addr: Addr::Off, ..leader::options() };
    let running = operator::run(fake.client(), options, |_| {}, CancellationToken::new());
    assert!(timeout(25 * S, Box::pin(running)).await.is_err());
    assert_eq!(*reasons.0.lock().unwrap(), ["not read yet: CapacityRequest, UpcomingNode"; 2]);
}
