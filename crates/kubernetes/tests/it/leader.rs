//! Leader election, and the operator that depends on it, against the API server in this process.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bigfleet_kubernetes::client::{Limits, calls, limited};
use bigfleet_kubernetes::lease::{Elector, Options};
use bigfleet_kubernetes::{operator, shell};
use bigfleet_net::admin::Addr;
use bigfleet_operator::service;
use bigfleet_operator::template::bootstrap::{Bootstrap, Statics};
use bigfleet_types::{Clock, ClusterId, UnixNanos};
use prometheus_client::registry::Registry;
use serde_json::json;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use crate::fake_api::{Fake, status};

const PATH: &str = "namespaces/sys/leases/op";
const S: Duration = Duration::from_secs(1);

/// Tokio's clock, which tests pause.
struct Paused(Instant);

impl Clock for Paused {
    fn now(&self) -> UnixNanos {
        UnixNanos(1_700_000_000_000_000_000).after(self.0.elapsed())
    }
}

pub(crate) fn elector(fake: &Fake, identity: &str) -> Elector {
    Elector::new(fake.client(), Options::new("sys", "op", identity), Arc::new(Paused(Instant::now())))
}

fn holder(fake: &Fake) -> String {
    fake.get(PATH).unwrap()["spec"]["holderIdentity"].as_str().unwrap().to_owned()
}

#[tokio::test(start_paused = true)]
async fn the_first_leads_and_a_release_hands_over_at_once() {
    let fake = Fake::default();
    let stop = CancellationToken::new();
    let first = elector(&fake, "a").acquire(&stop, || panic!("nobody else")).await.unwrap();
    assert_eq!((holder(&fake), first.transitions()), ("a".to_owned(), 0));
    let spec = &fake.get(PATH).unwrap()["spec"];
    assert_eq!(spec["leaseDurationSeconds"], 15);
    let second = elector(&fake, "b");
    let end = stop.clone();
    let waiting = tokio::spawn(async move {
        let mut stood_by = 0;
        let won = second.acquire(&end, || stood_by += 1).await;
        (won, stood_by)
    });
    tokio::time::sleep(60 * S).await;
    assert!(!waiting.is_finished() && !first.lost().is_cancelled());
    assert_eq!(holder(&fake), "a");
    let released = Instant::now();
    first.release().await;
    let (won, stood_by) = waiting.await.unwrap();
    let won = won.unwrap();
    assert!(released.elapsed() <= 3 * S, "{:?}", released.elapsed());
    assert!(stood_by > 20, "{stood_by}");
    assert_eq!((holder(&fake), won.transitions()), ("b".to_owned(), 1));
}

#[tokio::test(start_paused = true)]
async fn a_dead_leader_is_replaced_after_the_lease_duration() {
    let fake = Fake::default();
    let stop = CancellationToken::new();
    // The holder's clock is irrelevant, even if it is years ahead or behind.
    for stamp in ["2099-01-01T00:00:00.000000Z", "1999-01-01T00:00:00.000000Z"] {
        let spec = json!({ "holderIdentity": "dead", "leaseDurationSeconds": 15, "renewTime": stamp });
        fake.put(
            PATH,
            json!({ "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {}, "spec": spec }),
            false,
        );
        let began = Instant::now();
        let won = elector(&fake, "b").acquire(&stop, || {}).await.unwrap();
        let took = began.elapsed();
        assert!((15 * S..=18 * S).contains(&took), "{took:?}");
        won.release().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_cannot_renew_gives_up_before_another_may_follow() {
    let fake = Fake::default();
    let stop = CancellationToken::new();
    let first = elector(&fake, "a").acquire(&stop, || {}).await.unwrap();
    fake.answer("PUT", "leases", 500, status(500, "InternalError", "no"), usize::MAX);
    let began = Instant::now();
    first.lost().cancelled().await;
    let took = began.elapsed();
    assert!((8 * S..=10 * S + S / 10).contains(&took), "{took:?}");
    // Two failed renewals do not lose the lease.
    fake.forget_answers();
    fake.remove(PATH, false);
    let again = elector(&fake, "a").acquire(&stop, || {}).await.unwrap();
    fake.answer("PUT", "leases", 500, status(500, "InternalError", "no"), 2);
    assert!(timeout(60 * S, again.lost().cancelled()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_another_took_is_lost_at_once() {
    let fake = Fake::default();
    let stop = CancellationToken::new();
    let first = elector(&fake, "a").acquire(&stop, || {}).await.unwrap();
    let mut lease = fake.get(PATH).unwrap();
    lease["spec"]["holderIdentity"] = json!("thief");
    fake.put(PATH, lease, false);
    timeout(3 * S, first.lost().cancelled()).await.unwrap();
    first.release().await;
    assert_eq!(holder(&fake), "thief");
}

#[tokio::test(start_paused = true)]
async fn a_suspended_leader_knows_that_its_term_is_over_before_it_tries_to_renew() {
    struct Jumping(AtomicI64);
    impl Clock for Jumping {
        fn now(&self) -> UnixNanos {
            UnixNanos(self.0.load(Ordering::Relaxed))
        }
    }
    let (fake, clock) = (Fake::default(), Arc::new(Jumping(AtomicI64::new(0))));
    let elector =
        Elector::new(fake.client(), Options::new("sys", "op", "a").with_duration(3 * S), clock.clone());
    let leadership = elector.acquire(&CancellationToken::new(), || {}).await.unwrap();
    for (nanos, is_held) in [(1_999_999_999, true), (2_000_000_000, false)] {
        clock.0.store(nanos, Ordering::Relaxed);
        assert_eq!(leadership.term().is_held(), is_held);
    }
    assert!(!leadership.lost().is_cancelled());
}

#[tokio::test(start_paused = true)]
async fn of_two_that_write_at_once_one_wins() {
    let fake = Fake::default();
    let stop = CancellationToken::new();
    let mut all = Vec::new();
    for name in ["a", "b", "c"] {
        let (elector, stop) = (elector(&fake, name), stop.clone());
        all.push(tokio::spawn(async move { elector.acquire(&stop, || {}).await }));
    }
    tokio::time::sleep(60 * S).await;
    assert_eq!(all.iter().filter(|task| task.is_finished()).count(), 1);
    stop.cancel();
    let mut winners = Vec::new();
    for task in all {
        winners.extend(task.await.unwrap());
    }
    assert_eq!(winners.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_call_without_an_answer_ends_in_time_and_is_counted() {
    let silent = axum::Router::new().fallback(std::future::pending::<axum::response::Response>);
    let mut registry = Registry::default();
    let counter = calls(&mut registry, "x");
    let limits = Limits { timeout: 5 * S, ..Limits::default() };
    let client = limited(kube::Client::new(silent, "default"), limits, counter);
    let began = Instant::now();
    let nodes: kube::Api<k8s_openapi::api::core::v1::Node> = kube::Api::all(client);
    let error = nodes.list(&kube::api::ListParams::default()).await.unwrap_err();
    assert!(error.to_string().contains("has not answered list nodes within 5 s"), "{error}");
    assert!(began.elapsed() < 6 * S);
    let text = crate::shell_watch::metrics(&registry);
    assert!(
        text.contains("x_api_requests_total{verb=\"list\",resource=\"nodes\",code=\"timeout\"} 1"),
        "{text}"
    );
}

pub(crate) fn options() -> operator::Options {
    let cluster = ClusterId::parse("c1").unwrap();
    let statics = Statics::default();
    operator::Options {
        // Nothing listens there: an operator without a shard still reads its cluster.
        service: service::Options::new(cluster.clone(), "127.0.0.1:1"),
        limits: Limits::default(),
        lease: Some(Options { retry: S / 10, ..Options::new("sys", "op", "me") }),
        shell: shell::Options::default(),
        tokens: None,
        steers_if_permitted: false,
        karpenter: None,
        metrics_addr: Addr::On("127.0.0.1:0".parse().unwrap()),
        bootstrap: Bootstrap::new(cluster, None, statics, 600 * S),
    }
}

/// Sends a GET and returns the status and the body.
pub(crate) async fn page(addr: std::net::SocketAddr, path: &'static str) -> (u16, String) {
    let fetch = move || {
        let request =
            ureq::get(format!("http://{addr}{path}")).config().proxy(None).http_status_as_error(false);
        let mut response = request.build().call().unwrap();
        (response.status().as_u16(), response.body_mut().read_to_string().unwrap())
    };
    tokio::task::spawn_blocking(fetch).await.unwrap()
}

/// Uses the real clock, because it opens real sockets.
#[tokio::test]
async fn an_operator_is_ready_without_a_shard_and_gives_its_lease_back() {
    let fake = Fake::default();
    let stop = CancellationToken::new();
    let (tell, told) = tokio::sync::oneshot::channel();
    let running =
        tokio::spawn(operator::run(fake.client(), options(), |addr| tell.send(addr).unwrap(), stop.clone()));
    let addr = told.await.unwrap();
    let patience = Instant::now() + 60 * S;
    while page(addr, "/readyz").await.0 != 200 {
        assert!(Instant::now() < patience, "{}", page(addr, "/readyz").await.1);
        tokio::time::sleep(S / 50).await;
    }
    let (_, metrics) = page(addr, "/metrics").await;
    for line in [
        "bigfleet_operator_leader 1",
        "bigfleet_operator_session_up 0",
        "bigfleet_operator_crs{phase=\"Pending\"} 0",
        "bigfleet_operator_crs{phase=\"Acknowledged\"} 0",
        "bigfleet_operator_session_age_seconds 0.0",
        "bigfleet_operator_rollup_duration_seconds_count 0",
        "bigfleet_operator_rollup_phase_duration_seconds_count{phase=\"list\"} 0",
        "bigfleet_operator_rollup_phase_duration_seconds_count{phase=\"build\"} 0",
        "bigfleet_operator_rollup_phase_duration_seconds_count{phase=\"enqueue\"} 0",
        "bigfleet_operator_acknowledge_duration_seconds_count 0",
        "bigfleet_operator_acknowledged_total 0",
        "bigfleet_operator_outbox_dropped_total 0",
        "bigfleet_operator_node_state_update_duration_seconds_count{phase=\"Ready\"} 0",
        "bigfleet_operator_upcoming_node_writes_total{op=\"create\",outcome=\"success\"} 0",
        "bigfleet_operator_upcoming_node_writes_total{op=\"status_update\",outcome=\"noop\"} 0",
        "bigfleet_operator_dispatch_inflight 0",
        "bigfleet_operator_bootstrap_duration_seconds_count 0",
        "bigfleet_operator_session_reconnects_total{reason=\"replaced\"} 0",
        "bigfleet_operator_cache_synced{kind=\"Node\"} 1",
        "bigfleet_operator_api_requests_total{verb=\"create\",resource=\"leases\",code=\"201\"} 1",
    ] {
        assert!(metrics.lines().any(|l| l == line), "{line}\n{metrics}");
    }
    assert_eq!(holder(&fake), "me");
    stop.cancel();
    timeout(10 * S, running).await.unwrap().unwrap().unwrap();
    assert_eq!(holder(&fake), "");
    // Without a session nothing but the lease was written.
    for verb in ["POST", "PUT", "PATCH", "DELETE"] {
        assert_eq!(fake.calls(verb, "").len(), fake.calls(verb, "leases").len(), "{verb}");
    }
}

#[tokio::test]
async fn an_operator_that_loses_its_lease_ends_with_an_error() {
    let fake = Fake::default();
    let stop = CancellationToken::new();
    let running = tokio::spawn(operator::run(fake.client(), options(), |_| {}, stop.clone()));
    while fake.calls("watch", "capacityrequests").is_empty() {
        assert!(!running.is_finished());
        tokio::time::sleep(S / 50).await;
    }
    let mut lease = fake.get(PATH).unwrap();
    lease["spec"]["holderIdentity"] = json!("thief");
    fake.put(PATH, lease, false);
    let error = timeout(30 * S, running).await.unwrap().unwrap().unwrap_err();
    assert!(error.to_string().contains("the leader lease sys/op was lost"), "{error}");
    assert_eq!(holder(&fake), "thief");
}

/// Uses the real clock, because it opens real sockets.
#[tokio::test]
async fn an_operator_deletes_the_expired_tokens_of_its_predecessor_and_records_its_own() {
    let fake = Fake::default();
    let state =
        format!("namespaces/{}/configmaps/bigfleet-operator-state", fake.client().default_namespace());
    let secret = |name: &str| format!("namespaces/kube-system/secrets/{name}");
    let recorded =
        json!({ "bootstrap-token-oldold": 1, "bootstrap-token-active": 4_000_000_000_u32, "other": 1 });
    fake.put(&state, json!({ "metadata": {}, "data": { "tokens": recorded.to_string() } }), false);
    for name in ["bootstrap-token-oldold", "bootstrap-token-active", "other"] {
        fake.put(&secret(name), json!({ "metadata": {} }), false);
    }
    let options = operator::Options {
        tokens: Some(operator::Minting::new(600 * S, "system:bootstrappers:test").unwrap()),
        ..options()
    };
    let stop = CancellationToken::new();
    let running = tokio::spawn(operator::run(fake.client(), options, |_| {}, stop.clone()));
    let saved = fake.called("PATCH", "configmaps/bigfleet-operator-state", 1).await;
    let saved = saved[0].body["data"]["tokens"].as_str().unwrap();
    assert!(saved.matches("bootstrap-token-").count() == 2 && saved.contains("active"), "{saved}");
    let exists = ["bootstrap-token-oldold", "bootstrap-token-active", "other"]
        .map(|name| fake.get(&secret(name)).is_some());
    assert_eq!(exists, [false, true, true]);
    stop.cancel();
    running.await.unwrap().unwrap();
}
