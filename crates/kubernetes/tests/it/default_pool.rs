//! Which clusters get the default pool from their operator.

use bigfleet_kubernetes::default_pool::DefaultPool;
use bigfleet_kubernetes::shell::Options;
use bigfleet_operator::io::Input;
use bigfleet_operator::service::ClusterShell as _;
use serde_json::{Value, json};
use tokio::sync::mpsc::Receiver;

use crate::fake_api::{Fake, status};
use crate::placement_watch::{STATE, forbid, until_verdict};
use crate::shell_watch::{Shell, limited_shell_with};

const POOL: &str = "capacitypools/default";

async fn start(fake: &Fake) -> (Shell, Receiver<Input>) {
    let shell = limited_shell_with(
        fake,
        Options { default_pool: Some(DefaultPool::read(None).unwrap()), ..Options::default() },
    );
    shell.shell.prime().await;
    let observations = shell.shell.inputs(true);
    (shell, observations)
}

/// Runs an operator until it has synced, and returns what it has seen.
async fn sync(fake: &Fake) -> String {
    let (_shell, mut observations) = start(fake).await;
    let seen = until_verdict(&mut observations).await.join("\n");
    assert!(seen.ends_with("synced"), "{seen}");
    seen
}

fn limits(fake: &Fake) -> Value {
    fake.get(POOL).unwrap_or_default()["spec"]["limits"].take()
}

fn save_state(fake: &Fake) {
    fake.put(STATE, json!({"data": {"placement": "{}"}}), false);
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_has_a_limited_pool_before_the_first_plan() {
    let fake = Fake::default();
    // The names of bootstrap tokens are saved before the first plan.
    fake.put(STATE, json!({"data": {"tokens": "a"}}), false);
    assert!(sync(&fake).await.contains("Pool(\"default\", Some"));
    assert_eq!(limits(&fake), json!({"nodes": "100", "cpu": "1000"}));
    // Argo CD prunes the objects that have its application's label.
    assert_eq!(fake.get(POOL).unwrap()["metadata"]["labels"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn a_cluster_with_a_saved_state_machines_or_a_pool_keeps_what_it_has() {
    let node = json!({"metadata": {"labels": {"bigfleet.lucy.sh/machine-id": "m"}}});
    for (path, object) in [
        (STATE, json!({"data": {"placement": "{}"}})),
        ("nodes/n", node),
        ("capacitypools/own", json!({"spec": {}})),
        (POOL, json!({"spec": {}})),
    ] {
        let fake = Fake::default();
        fake.put(path, object, false);
        sync(&fake).await;
        assert_eq!(
            [fake.calls("POST", "capacitypools"), fake.calls("PATCH", "capacitypools")],
            [[], []],
            "{path}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_pool_that_the_chart_has_rendered_without_limits_gets_them_only_in_a_new_cluster() {
    let rendered = |spec: Value| {
        let fake = Fake::default();
        let metadata = json!({"annotations": {"bigfleet.lucy.sh/default-pool": "true"}});
        fake.put(POOL, json!({"metadata": metadata, "spec": spec}), false);
        fake
    };
    let (new, upgraded, limited) =
        (rendered(json!({})), rendered(json!({})), rendered(json!({"limits": {"cpu": "8"}})));
    save_state(&upgraded);
    for (fake, expected) in [
        (new, json!({"nodes": "100", "cpu": "1000"})),
        (upgraded, Value::Null),
        (limited, json!({"cpu": "8"})),
    ] {
        sync(&fake).await;
        assert_eq!(limits(&fake), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_waits_for_whatever_its_pool_needs() {
    for (verb, resource, code, expected) in [
        ("list", "capacitypools", 404, "bigfleet crds install"),
        ("POST", "capacitypools", 403, "may not create capacitypools.bigfleet.lucy.sh"),
        ("POST", "capacitypools", 422, "check the default pool's spec"),
        ("GET", "configmaps", 403, "needs get on this ConfigMap"),
    ] {
        let fake = Fake::default();
        fake.answer(verb, resource, code, status(code, "Failure", "no"), usize::MAX);
        let (shell, mut observations) = start(&fake).await;
        let verdict = until_verdict(&mut observations).await.pop().unwrap();
        assert!(verdict.starts_with("forbidden") && verdict.contains(expected), "{verdict}");
        tokio::time::sleep(std::time::Duration::from_secs(600)).await;
        assert!(shell.readiness.reason().unwrap().contains(expected));
        fake.forget_answers();
        assert_eq!(until_verdict(&mut observations).await.last().unwrap(), "synced");
        assert_eq!(limits(&fake)["nodes"], "100");
    }
}

#[tokio::test(start_paused = true)]
async fn an_upgraded_cluster_needs_no_permission_to_create_pools() {
    let fake = Fake::default();
    save_state(&fake);
    forbid(&fake, "POST", "capacitypools", usize::MAX);
    sync(&fake).await;
}
