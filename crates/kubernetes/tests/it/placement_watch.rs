//! The shell's watches for placement, against the API server in this process. Time is tokio's paused clock.

use std::time::Duration;

use bigfleet_kubernetes::operator;
use bigfleet_kubernetes::pods::core::Rules;
use bigfleet_kubernetes::pods::direct::PodDemand;
use bigfleet_kubernetes::shell::Options;
use bigfleet_operator::io::Input;
use bigfleet_operator::placement::{Config, Observation};
use bigfleet_operator::service::ClusterShell as _;
use serde_json::{Value, json};
use tokio::sync::mpsc::Receiver;
use tokio::time::timeout;

use crate::fake_api::{Answer, Fake, status};
use crate::leader;
use crate::shell_watch::{Shell, limited_shell, limited_shell_with, metrics, put_node, request};

pub(crate) const STATE: &str = "namespaces/default/configmaps/bigfleet-operator-state";
const APPLY: &str = "; grant that with `kubectl apply -f deploy/rbac/operator.yaml`";

fn word(input: &Input) -> String {
    match input {
        Input::Synced => "requests synced".to_owned(),
        Input::PodsListed(node) => format!("pods listed {node}"),
        Input::Request(request, pod) => format!("request {} of {pod:?}", request.name),
        Input::Node(node, _) => format!("node {}", node.name),
        Input::Observed(observation) => describe(observation),
        other => format!("{other:?}"),
    }
}

fn describe(observation: &Observation) -> String {
    let state = |present: bool| if present { "" } else { " gone" };
    match observation {
        Observation::Pod(pod) => {
            format!("pod {}{}", pod.name, if pod.operator_itself { " (self)" } else { "" })
        }
        Observation::PodGone(uid) => format!("pod {uid} gone"),
        Observation::DaemonSet(uid, set) => format!("daemon set {uid}{}", state(set.is_some())),
        Observation::Scale(uid, scale) => format!("scale {uid} {}", scale.replicas),
        Observation::Controller(uid, requests) => format!("controller {uid}{}", state(requests.is_some())),
        Observation::Budget((_, name), budget) => format!("budget {name}{}", state(budget.is_some())),
        Observation::Claim((_, name), claim) => format!("claim {name}{}", state(claim.is_some())),
        Observation::Volume(name, volume) => format!("volume {name}{}", state(volume.is_some())),
        Observation::StorageClass(name, class) => format!("class {name}{}", state(class.is_some())),
        Observation::Namespace(name, labels) => format!("namespace {name}{}", state(labels.is_some())),
        Observation::SavedState(text) => format!("state {text}"),
        Observation::Synced => "synced".to_owned(),
        Observation::Forbidden(text) => format!("forbidden: {text}"),
        other => format!("{other:?}"),
    }
}

async fn next(observations: &mut Receiver<Input>) -> String {
    word(&timeout(Duration::from_secs(300), observations.recv()).await.expect("nothing came").unwrap())
}

/// Everything up to and including the next `Synced` or `Forbidden`.
pub(crate) async fn until_verdict(observations: &mut Receiver<Input>) -> Vec<String> {
    let mut all = Vec::new();
    while !all.last().is_some_and(|last: &String| last == "synced" || last.starts_with("forbidden")) {
        all.push(next(observations).await);
    }
    // Optional features come on in any order.
    all.retain(|word| !word.ends_with("Watched(true)"));
    all
}

async fn start(fake: &Fake) -> (Shell, Receiver<Input>) {
    let shell = limited_shell(fake);
    shell.shell.prime().await;
    shell.shell.first_inputs();
    let observations = shell.shell.inputs(true);
    (shell, observations)
}

fn put(fake: &Fake, path: &str, mut object: Value, tell: bool) {
    let parts: Vec<&str> = path.split('/').collect();
    object["metadata"]["uid"] = json!(parts.last());
    if parts.len() == 4 {
        object["metadata"]["namespace"] = json!(parts[1]);
    }
    fake.put(path, object, tell);
}

fn pod(phase: &str) -> Value {
    json!({ "spec": { "containers": [] }, "status": { "phase": phase } })
}

/// Stores one object of each kind that only placement watches. Returns each path and its expected `word`.
fn put_one_of_each(fake: &Fake) -> Vec<(&'static str, &'static str)> {
    let workload = json!({ "spec": { "selector": {}, "template": { "spec": { "containers": [] } } } });
    let all = [
        ("namespaces/a/pods/p", "pod p", pod("Running")),
        ("namespaces/a/daemonsets/ds", "daemon set ds", workload.clone()),
        ("namespaces/a/replicasets/rs", "controller rs", workload.clone()),
        ("namespaces/a/statefulsets/ss", "controller ss", workload),
        ("namespaces/a/poddisruptionbudgets/b", "budget b", json!({})),
        ("namespaces/a/persistentvolumeclaims/c", "claim c", json!({})),
        ("persistentvolumes/v", "volume v", json!({})),
        ("storageclasses/sc", "class sc", json!({ "provisioner": "x" })),
        ("namespaces/a", "namespace a", json!({})),
    ];
    let put_one = |(path, word, object)| {
        put(fake, path, object, false);
        (path, word)
    };
    all.into_iter().map(put_one).collect()
}

pub(crate) fn forbid(fake: &Fake, verb: &str, resource: &str, times: usize) {
    fake.answer(verb, resource, 403, status(403, "Forbidden", "forbidden"), times);
}

#[tokio::test(start_paused = true)]
async fn every_object_and_the_saved_state_come_before_synced() {
    let fake = Fake::default();
    let kinds = put_one_of_each(&fake);
    put_node(&fake, "n1", false);
    put(&fake, "namespaces/sys/pods/operator", pod("Running"), false);
    put(&fake, "namespaces/a/pods/done", pod("Succeeded"), false);
    put(&fake, STATE, json!({ "data": { "placement": "learned" } }), false);
    let (path, mut owned) = request("r");
    owned["metadata"]["ownerReferences"] =
        json!([{ "apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "p" }]);
    fake.put(&path, owned, false);
    fake.script("list", "capacityrequests", Answer::Throttle(5), 1);

    let shell = limited_shell(&fake);
    shell.shell.prime().await;
    assert!(shell.shell.first_inputs().iter().any(|input| word(input) == "node n1"));
    let mut observations = shell.shell.inputs(true);
    let mut seen = until_verdict(&mut observations).await;
    let mut expected: Vec<&str> = kinds.iter().map(|(_, word)| *word).collect();
    expected.extend(["pod operator (self)", "state learned", "request r of Some(\"p\")"]);
    expected.extend(["Listing", "requests synced", "synced", "scale rs 1", "scale ss 1"]);
    seen.sort_unstable();
    expected.sort_unstable();
    assert_eq!(seen, expected);
    shell.readiness.wait_ready().await;
    assert!(metrics(&shell.registry).contains("cache_synced{kind=\"PodDisruptionBudget\"} 1"));
    shell.shell.watch_pods("n1");
    assert_eq!(next(&mut observations).await, "pods listed n1");
}

#[tokio::test(start_paused = true)]
async fn a_relist_finds_the_deletions_that_a_gap_has_hidden() {
    let fake = Fake::default();
    let kinds = put_one_of_each(&fake);
    let (_shell, mut observations) = start(&fake).await;
    until_verdict(&mut observations).await;
    for (path, word) in kinds {
        let resource = path.rsplit('/').nth(1).unwrap();
        // The first watch is the permission check.
        fake.called("watch", resource, 2).await;
        fake.remove(path, false);
        fake.expire(resource);
        assert_eq!(next(&mut observations).await, format!("{word} gone"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_pod_is_gone_once_when_it_finishes_and_kept_while_it_is_unreadable() {
    let fake = Fake::default();
    put(&fake, "namespaces/a/pods/p", pod("Running"), false);
    put(&fake, "namespaces/a/pods/q", pod("Running"), false);
    let (_shell, mut observations) = start(&fake).await;
    until_verdict(&mut observations).await;
    fake.called("watch", "pods", 2).await;
    put(&fake, "namespaces/a/pods/p", pod("Failed"), true);
    fake.remove("namespaces/a/pods/p", true);
    put(&fake, "namespaces/a/pods/q", json!({ "spec": { "containers": "none" } }), true);
    fake.expire("pods");
    fake.called("watch", "pods", 3).await;
    fake.remove("namespaces/a/pods/q", true);
    assert_eq!([next(&mut observations).await, next(&mut observations).await], ["pod p gone", "pod q gone"]);
    assert!(observations.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_operator_is_unready_until_every_kind_is_listed() {
    let fake = Fake::default();
    fake.script("list", "persistentvolumes?&limit=500", Answer::Hang, 1);
    let (shell, mut observations) = start(&fake).await;
    assert!(timeout(Duration::from_secs(20), until_verdict(&mut observations)).await.is_err());
    assert_eq!(shell.readiness.reason().as_deref(), Some("not read yet for placement: PersistentVolume"));
    assert_eq!(until_verdict(&mut observations).await, ["synced"]);
}

#[tokio::test(start_paused = true)]
async fn missing_rights_are_named_and_placement_starts_once_they_are_granted() {
    let fake = Fake::default();
    put(&fake, "namespaces/a/pods/p", pod("Running"), false);
    forbid(&fake, "watch", "daemonsets", usize::MAX);
    forbid(&fake, "list", "persistentvolumes", usize::MAX);
    forbid(&fake, "watch", "persistentvolumes", usize::MAX);
    let (shell, mut observations) = start(&fake).await;
    let missing = "watch daemonsets.apps, list and watch persistentvolumes";
    let forbidden = format!("forbidden: the operator's service account may not {missing}{APPLY}");
    assert_eq!(until_verdict(&mut observations).await, ["Listing", "requests synced", &forbidden]);
    assert!(timeout(Duration::from_secs(600), observations.recv()).await.is_err(), "it is said once");
    assert!(shell.readiness.reason().unwrap().contains(missing));
    assert_eq!(fake.calls("list", "pods").len(), 1, "pods are checked, but not listed in vain");

    fake.forget_answers();
    assert_eq!(until_verdict(&mut observations).await, ["pod p", "synced"]);
    shell.readiness.wait_ready().await;
}

#[tokio::test(start_paused = true)]
async fn one_refusal_at_start_up_is_not_reported() {
    let fake = Fake::default();
    forbid(&fake, "list", "storageclasses", 1);
    let (_shell, mut observations) = start(&fake).await;
    assert_eq!(until_verdict(&mut observations).await.last().unwrap(), "synced");
}

#[tokio::test(start_paused = true)]
async fn a_revoked_right_makes_the_operator_unready_until_the_kind_is_listed_again() {
    let fake = Fake::default();
    put(&fake, "namespaces/a/pods/p", pod("Running"), false);
    let (shell, mut observations) = start(&fake).await;
    until_verdict(&mut observations).await;
    fake.called("watch", "pods", 2).await;
    forbid(&fake, "watch", "pods", usize::MAX);
    fake.end_watches("pods");
    let text = format!("the operator's service account may not watch pods{APPLY}");
    assert_eq!(next(&mut observations).await, format!("forbidden: {text}"));
    assert!(timeout(Duration::from_secs(600), observations.recv()).await.is_err(), "it does not flap");
    assert_eq!(shell.readiness.reason().as_deref(), Some(text.as_str()));
    fake.remove("namespaces/a/pods/p", false);
    fake.forget_answers();
    assert_eq!(until_verdict(&mut observations).await, ["pod p gone", "synced"]);
    shell.readiness.wait_ready().await;
}

#[tokio::test(start_paused = true)]
async fn placement_waits_for_a_saved_state_whose_reads_are_throttled() {
    let fake = Fake::default();
    put(&fake, STATE, json!({ "data": { "placement": "learned" } }), false);
    fake.script("GET", "configmaps", Answer::Throttle(1), 12);
    let (shell, mut observations) = start(&fake).await;
    fake.called("GET", "configmaps", 6).await;
    assert!(shell.readiness.reason().unwrap().contains("ConfigMap default/bigfleet-operator-state"));
    assert_eq!(until_verdict(&mut observations).await[2..], ["state learned", "synced"]);
}

#[tokio::test(start_paused = true)]
async fn a_saved_state_that_stays_unreadable_does_not_stop_placement_and_is_read_later() {
    for code in [403, 500] {
        let fake = Fake::default();
        put(&fake, STATE, json!({ "data": { "placement": "learned" } }), false);
        fake.answer("GET", "configmaps", code, status(code, "Failure", "no"), usize::MAX);
        let (_shell, mut observations) = start(&fake).await;
        assert_eq!(until_verdict(&mut observations).await[2..], ["SavedStateRead(false)", "synced"]);
        assert!(timeout(Duration::from_secs(600), observations.recv()).await.is_err());
        fake.forget_answers();
        assert_eq!(next(&mut observations).await, "state learned");
        assert_eq!(next(&mut observations).await, "SavedStateRead(true)");
    }
}

#[tokio::test(start_paused = true)]
async fn objects_that_keep_nodes_or_limit_purchases_are_waited_for_unless_their_kind_does_not_exist() {
    for resource in ["capacitypools", "capacitybuffers", "provisioningrequests"] {
        for code in [403, 404] {
            let fake = Fake::default();
            fake.answer("list", resource, code, status(code, "Failure", "no"), usize::MAX);
            let shell = limited_shell_with(
                &fake,
                Options { capacity_buffers: true, provisioning_requests: true, ..Options::default() },
            );
            shell.shell.prime().await;
            let mut observations = shell.shell.inputs(true);
            let mut verdict = until_verdict(&mut observations).await.pop().unwrap();
            if code == 403 {
                assert!(verdict.contains(&format!("cannot list {resource}.")), "{verdict}");
                assert!(!shell.readiness.is_ready());
                fake.forget_answers();
                verdict = until_verdict(&mut observations).await.pop().unwrap();
            }
            assert_eq!(verdict, "synced");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn pools_that_are_off_need_no_permission() {
    let fake = Fake::default();
    forbid(&fake, "list", "capacitypools", usize::MAX);
    let shell = limited_shell_with(&fake, Options { ignores_pools: true, ..Options::default() });
    shell.shell.prime().await;
    assert_eq!(until_verdict(&mut shell.shell.inputs(true)).await.last().unwrap(), "synced");
}

#[tokio::test(start_paused = true)]
async fn pools_whose_list_fails_do_not_count_as_deleted() {
    let fake = Fake::default();
    fake.answer("list", "capacitypools", 500, status(500, "Failure", "no"), usize::MAX);
    let (shell, mut observations) = start(&fake).await;
    tokio::time::sleep(Duration::from_secs(600)).await;
    assert_eq!(shell.readiness.reason().unwrap(), "not read yet for placement: CapacityPools");
    fake.forget_answers();
    assert_eq!(until_verdict(&mut observations).await.last().unwrap(), "synced");
}

#[tokio::test(start_paused = true)]
async fn the_address_for_new_machines_is_looked_up_again_after_an_error() {
    let fake = Fake::default();
    let info = json!({ "clusters": [{ "name": "", "cluster": { "server": "https://api.example:6443" } }] });
    let object = json!({ "data": { "kubeconfig": info.to_string() } });
    put(&fake, "namespaces/kube-public/configmaps/cluster-info", object, false);
    fake.script("GET", "cluster-info", Answer::Throttle(1), 3);
    let config = kube::Config::new("https://kubernetes.default.svc".parse().unwrap());
    let found = operator::external_endpoint(&fake.client(), &config).await;
    assert_eq!(found.as_deref(), Some("https://api.example:6443"));
}

#[tokio::test(start_paused = true)]
async fn pods_carry_their_demand_and_get_new_penalties_when_the_file_changes() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "gold: {interruptionPenalty: 64}").unwrap();
    let rules = Rules { excluded_namespaces: ["theirs".to_owned()].into(), ..Rules::default() };
    let fake = Fake::default();
    let container = json!({ "name": "c", "resources": { "requests": { "cpu": "2" } } });
    let object = json!({ "spec": { "priorityClassName": "gold", "containers": [container] } });
    for path in ["namespaces/a/pods/counted", "namespaces/theirs/pods/excluded"] {
        put(&fake, path, object.clone(), false);
    }
    let shell = limited_shell_with(
        &fake,
        Options {
            pod_demand: Some(PodDemand::new(rules, "", Some(file.path())).unwrap()),
            ..Options::default()
        },
    );
    shell.shell.prime().await;
    let mut observations = shell.shell.inputs(true);
    let mut two_pods = async || {
        let mut pods = Vec::new();
        while pods.len() < 2 {
            if let Input::Observed(Observation::Pod(pod)) = observations.recv().await.unwrap() {
                let demand = pod.spec.demand.as_ref();
                pods.push(
                    demand.map(|one| format!("{} {:?}", one.resources["cpu"], one.interruption_penalty)),
                );
            }
        }
        pods
    };
    assert_eq!(two_pods().await, [Some(r#"2 Some("64")"#.to_owned()), None]);
    std::fs::write(&file, "gold: {interruptionPenalty: 128}").unwrap();
    assert_eq!(two_pods().await, [Some(r#"2 Some("128")"#.to_owned()), None]);
}

/// Real time: the metrics listener is a real socket.
#[tokio::test]
async fn an_operator_with_placement_becomes_ready_and_exports_its_stats() {
    let fake = Fake::default();
    let stop = tokio_util::sync::CancellationToken::new();
    let (send_addr, addr) = tokio::sync::oneshot::channel();
    let mut options = leader::options();
    options.service.core.placement = Some(Config::default());
    let running = tokio::spawn(operator::run(
        fake.client(),
        options,
        |addr| send_addr.send(addr).unwrap(),
        stop.clone(),
    ));
    let addr = addr.await.unwrap();
    let ready = async {
        while leader::page(addr, "/readyz").await.0 != 200 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_secs(60), ready).await.unwrap();
    let (_, metrics) = leader::page(addr, "/metrics").await;
    for line in ["bigfleet_operator_cache_synced{kind=\"Pod\"} 1", "bigfleet_operator_mass_node_failure 0"] {
        assert!(metrics.lines().any(|found| found == line), "{line}\n{metrics}");
    }
    stop.cancel();
    running.await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_missing_api_or_permission_turns_off_only_its_feature_until_it_appears() {
    let fake = Fake::default();
    put(&fake, "namespaces/a/capacitybuffers/spare", json!({ "spec": { "replicas": 1 } }), false);
    put(&fake, "namespaces/a/capacitybuffers/bad", json!({ "spec": { "replicas": "x" } }), false);
    put(&fake, "namespaces/a/provisioningrequests/job", json!({}), false);
    put(&fake, "csinodes/n", json!({}), false);
    forbid(&fake, "list", "resourceslices", 1000);
    fake.answer("list", "provisioningrequests", 404, status(404, "NotFound", "no such kind"), 1000);
    fake.script("list", "capacitybuffers", Answer::Throttle(5), 2);
    let shell = limited_shell_with(
        &fake,
        Options { capacity_buffers: true, provisioning_requests: true, ..Options::default() },
    );
    shell.shell.prime().await;
    let mut observations = shell.shell.inputs(true);

    let seen = until_verdict(&mut observations).await.join("\n");
    for expected in ["DevicesWatched(false)", "AttachLimits(\"n\", Some", "Reservation(\"spare\", Some"] {
        assert!(seen.contains(expected), "{seen}");
    }
    assert!(seen.ends_with("synced") && seen.matches("Reservation(").count() == 1, "{seen}");
    shell.readiness.wait_ready().await;
    assert!(timeout(Duration::from_secs(200), observations.recv()).await.is_err());

    fake.forget_answers();
    let seen = next(&mut observations).await + &next(&mut observations).await;
    assert!(seen.contains("DevicesWatched(true)") && seen.contains("Reservation(\"job\", Some"), "{seen}");
    fake.remove("namespaces/a/capacitybuffers/spare", true);
    assert_eq!(next(&mut observations).await, "Reservation(\"spare\", None)");
}
