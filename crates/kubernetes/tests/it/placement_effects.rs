//! Placement's writes, against the API server in this process. Time is tokio's paused clock.

use std::assert_matches;
use std::time::Duration;

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::{
    CANDIDATE_TAINT, DeploymentRestart, Effect, NodePatch, PodEvent, PodEviction, PoolStatus,
};
use bigfleet_operator::service::{ClusterShell as _, Note};
use serde_json::json;

use crate::fake_api::{Answer, Fake, status};
use crate::shell_watch::{limited_shell, metrics};

const STATE: &str = "namespaces/default/configmaps/bigfleet-operator-state";

fn warning(pod: &str, message: &str) -> Effect {
    let mut event = PodEvent::default();
    (event.uid, event.namespace, event.name) = ("uid-p".into(), "a".to_owned(), pod.to_owned());
    (event.warning, event.reason, event.message) = (true, "NoMachineFits", message.to_owned());
    Effect::PodEvent(event)
}

fn node_patch(uid: &str, candidate: Option<bool>, annotation: Option<&str>) -> Effect {
    let mut patch = NodePatch::default();
    (patch.node, patch.uid, patch.candidate) = ("n".to_owned(), uid.into(), candidate);
    patch.annotations.extend(annotation.map(|key| (key.to_owned(), "1".to_owned())));
    Effect::PatchNode(patch)
}

#[tokio::test(start_paused = true)]
async fn an_event_names_its_pod_and_keeps_to_the_api_servers_limits() {
    let fake = Fake::default();
    let shell = limited_shell(&fake).shell;
    let name = format!("{}.{}", "a".repeat(235), "b".repeat(17));
    shell.apply(warning(&name, &"é".repeat(600))).await.unwrap();
    let call = fake.called("POST", "namespaces/a/events", 1).await.remove(0);
    let event = &call.body;
    let pod = json!({ "apiVersion": "v1", "kind": "Pod", "namespace": "a", "name": name, "uid": "uid-p" });
    assert_eq!((&event["regarding"], &event["type"]), (&pod, &json!("Warning")));
    assert_eq!(event["reportingController"], "bigfleet-operator");
    assert_eq!(event["note"].as_str().unwrap().len(), 1024);
    let event_name = event["metadata"]["name"].as_str().unwrap();
    assert!(event_name.len() <= 253 && !event_name.contains(".."), "{event_name}");
}

#[tokio::test(start_paused = true)]
async fn a_burst_of_events_is_recorded_in_full_although_the_server_fails_at_first() {
    let fake = Fake::default();
    let fixture = limited_shell(&fake);
    fake.script("POST", "events", Answer::Throttle(2), 20);
    fake.answer("POST", "events", 500, status(500, "InternalError", "etcd"), 10);
    for number in 0..500 {
        fixture.shell.apply(warning(&format!("p{number}"), "no")).await.unwrap();
    }
    fake.called("POST", "events", 530).await;
    assert!(metrics(&fixture.registry).contains("pod_events_total{outcome=\"recorded\"} 500\n"));
}

#[tokio::test(start_paused = true)]
async fn stuck_events_delay_no_other_write_and_those_dropped_are_counted() {
    let fake = Fake::default();
    fake.put("nodes/n", json!({ "metadata": { "uid": "u" } }), false);
    let fixture = limited_shell(&fake);
    fake.script("POST", "events", Answer::Hang, usize::MAX);
    let began = tokio::time::Instant::now();
    let mut refused = 0;
    for _ in 0..10_100 {
        refused += usize::from(fixture.shell.apply(warning("p", "no")).await.is_err());
    }
    fixture.shell.apply(node_patch("u", None, Some("k"))).await.unwrap();
    assert_eq!(began.elapsed(), Duration::ZERO);
    assert!(refused > 0);
    assert!(
        metrics(&fixture.registry).contains(&format!("pod_events_total{{outcome=\"dropped\"}} {refused}\n"))
    );
}

#[tokio::test(start_paused = true)]
async fn an_event_about_a_daemon_set_names_the_apps_group() {
    let fake = Fake::default();
    let shell = limited_shell(&fake).shell;
    let about = ("DaemonSet".to_owned(), "a/agent".to_owned());
    shell.note(Note { about, warning: true, reason: "UnreadableObject", message: "no".to_owned() });
    assert_eq!(fake.called("POST", "events", 1).await[0].body["regarding"]["apiVersion"], "apps/v1");
}

#[tokio::test(start_paused = true)]
async fn the_candidate_taint_comes_and_goes_beside_other_taints() {
    let fake = Fake::default();
    let other = json!({ "key": "gpu", "effect": "NoExecute", "timeAdded": "2026-01-01T00:00:00Z" });
    let node =
        fake.put("nodes/n", json!({ "metadata": { "uid": "u" }, "spec": { "taints": [other] } }), false);
    let shell = limited_shell(&fake).shell;
    fake.answer("PATCH", "nodes", 409, status(409, "Conflict", "the object has been modified"), 2);
    shell.apply(node_patch("u", Some(true), Some("k"))).await.unwrap();
    let stored = fake.get("nodes/n").unwrap();
    assert_eq!(
        stored["spec"]["taints"],
        json!([other, { "key": CANDIDATE_TAINT, "effect": "PreferNoSchedule" }])
    );
    assert_eq!(stored["metadata"]["annotations"], json!({ "k": "1" }));
    let sent = &fake.calls("PATCH", "nodes")[2].body;
    assert_eq!(sent["metadata"]["resourceVersion"], node["metadata"]["resourceVersion"]);

    shell.apply(node_patch("u", Some(true), None)).await.unwrap();
    assert_eq!(fake.calls("PATCH", "nodes").len(), 3, "nothing was left to change");
    shell.apply(node_patch("u", Some(false), None)).await.unwrap();
    assert_eq!(fake.get("nodes/n").unwrap()["spec"]["taints"], json!([other]));
}

#[tokio::test]
async fn the_status_of_a_pool_without_nodes_has_no_empty_map() {
    let fake = Fake::default();
    fake.answer("PATCH", "capacitypools/web", 200, json!({ "metadata": {} }), 2);
    let shell = limited_shell(&fake).shell;
    for (nodes, resources) in [(1, json!({ "cpu": "2" })), (0, json!({}))] {
        let status: PoolStatus =
            serde_json::from_value(json!({ "nodes": nodes, "resources": resources })).unwrap();
        shell.apply(Effect::SetPoolStatus("web".into(), status.into())).await.unwrap();
    }
    let calls = fake.calls("PATCH", "capacitypools/web");
    let [before, after] = [0, 1].map(|at| &calls[at].body["status"]);
    assert_eq!(before["resources"], json!({ "cpu": "2" }));
    // Kubernetes 1.34 refuses an apply that empties a map.
    assert_eq!((&after["nodes"], after.get("resources")), (&json!(0), None));
}

#[tokio::test(start_paused = true)]
async fn another_node_of_the_same_name_is_left_alone() {
    let fake = Fake::default();
    let node = fake.put("nodes/n", json!({ "metadata": { "uid": "new" } }), false);
    let shell = limited_shell(&fake).shell;
    assert_eq!(shell.apply(node_patch("old", Some(true), None)).await, Err(WriteError::Gone));
    assert_eq!(shell.apply(node_patch("old", None, Some("k"))).await, Err(WriteError::Gone));
    assert_eq!(fake.get("nodes/n"), Some(node));
}

#[tokio::test(start_paused = true)]
async fn a_failed_save_is_repeated_with_the_newest_state() {
    let fake = Fake::default();
    let shell = limited_shell(&fake).shell;
    fake.answer("PATCH", "configmaps", 403, status(403, "Forbidden", "no"), 2);
    shell.apply(Effect::SaveState("old".to_owned())).await.unwrap();
    fake.called("PATCH", "configmaps", 1).await;
    shell.apply(Effect::SaveState("new".to_owned())).await.unwrap();
    fake.called("PATCH", "configmaps", 3).await;
    assert_eq!(fake.get(STATE).unwrap()["data"], json!({ "placement": "new" }));
}

#[tokio::test(start_paused = true)]
async fn no_effect_is_applied_after_the_lease_is_lost() {
    let fake = Fake::default();
    let fixture = limited_shell(&fake);
    fixture.halt.cancel();
    for effect in [warning("p", "no"), node_patch("u", None, Some("k")), Effect::SaveState(String::new())] {
        assert_matches!(fixture.shell.apply(effect).await, Err(WriteError::Other(_)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_daemon_set_pod_is_evicted_with_its_own_grace_period() {
    let fake = Fake::default();
    fake.answer("POST", "eviction", 201, json!({}), 1);
    let mut pod = PodEviction::default();
    (pod.uid, pod.namespace, pod.name) = ("u".into(), "a".to_owned(), "p".to_owned());
    limited_shell(&fake).shell.apply(Effect::EvictDaemon(pod)).await.unwrap();
    let options = &fake.calls("POST", "eviction")[0].body["deleteOptions"];
    assert_eq!(
        (&options["preconditions"]["uid"], &options["gracePeriodSeconds"]),
        (&json!("u"), &json!(null))
    );
}

#[tokio::test(start_paused = true)]
async fn a_restart_is_undone_unless_someone_has_restarted_the_deployment_since() {
    let (restarted, previous) = ("kubectl.kubernetes.io/restartedAt", "bigfleet.lucy.sh/previous-restart");
    let mut restart = DeploymentRestart::default();
    (restart.uid, restart.namespace, restart.name) = ("u".into(), "a".to_owned(), "web".to_owned());
    restart.at = "ours".to_owned();
    for (effect, current, expected) in [
        (Effect::RestartDeployment(restart.clone()), "first", Some((json!("ours"), json!("first")))),
        (Effect::UndoRestart(restart.clone()), "ours", Some((json!("first"), json!(null)))),
        (Effect::UndoRestart(restart), "theirs", None),
    ] {
        let fake = Fake::default();
        let deployment = json!({
            "metadata": { "uid": "u", "annotations": { previous: "first" } },
            "spec": { "selector": {}, "template": { "metadata": { "annotations": { restarted: current } } } },
        });
        fake.put("namespaces/a/deployments/web", deployment, false);
        assert_eq!(limited_shell(&fake).shell.apply(effect).await.is_ok(), expected.is_some());
        let patched = fake.calls("PATCH", "deployments/web").pop().map(|call| {
            let template = &call.body["spec"]["template"]["metadata"]["annotations"];
            (template[restarted].clone(), call.body["metadata"]["annotations"][previous].clone())
        });
        assert_eq!(patched, expected);
    }
}
