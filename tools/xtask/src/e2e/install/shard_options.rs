//! The chart values for named providers, the fleet policy and standby shards.

use anyhow::{Context, Result};
use bigfleet_harness::http;
use serde_json::{Value, json};

use super::super::plane::KWOK;
use super::super::world::{ensure, name};
use super::charts::{SERVERS, STACK};
use super::rendering::{has, render};
use super::{IMAGE, Installation, NAMESPACE, SHARD_METRICS};

const SHARDS: &str = "bigfleet-shard";
const STANDBYS: &str = "bigfleet-shard-standby";
const POD_INDEX: &str = "apps.kubernetes.io/pod-index";
const TWO_SHARDS: &str = "--set=coordinator.enabled=true,shard.replicas=2,shard.provider.addrs={a:1,b:2}";

fn find<'a>(objects: &'a [Value], kind: &str, wanted: &str) -> Result<&'a Value> {
    let object = objects.iter().find(|object| object["kind"] == kind && name(object) == wanted);
    object.with_context(|| format!("there is no {kind} {wanted}"))
}

fn pod<'a>(objects: &'a [Value], set: &str) -> Result<&'a Value> {
    Ok(&find(objects, "StatefulSet", set)?["spec"]["template"])
}

fn lists(list: &Value, item: &Value) -> Result<()> {
    ensure(list.as_array().is_some_and(|items| items.contains(item)), || format!("{list} lacks {item}"))
}

pub(super) fn check_providers(it: &mut Installation) -> Result<()> {
    let values = r#"--set-json=shard.providers={"a":{"addr":"a:1","executeConcurrency":8},"b":{"addr":"b:2","plaintext":true}}"#;
    for chart in [SERVERS, STACK] {
        let objects = render(it, &[chart, IMAGE, values])?;
        let args = &pod(&objects, SHARDS)?["spec"]["containers"][0]["args"];
        for flag in ["=a=a:1", "=b=b:2", "-option=a.execute-concurrency=8", "-option=b.plaintext=true"] {
            lists(args, &json!(format!("--provider{flag}")))?;
        }
        let is_absent = |flag| !args.to_string().contains(flag);
        ensure(is_absent("--provider-addr") && is_absent("--require-tls"), || {
            format!("{chart} has a flag too many: {args}")
        })?;
    }
    Ok(())
}

pub(super) fn check_policy(it: &mut Installation) -> Result<()> {
    // Unlike `--set`, this makes floats of all numbers, as a values file does.
    let policy =
        r#"--set-json=shard.policy={"fleet":{"limits":{"machines":0}},"defaults":{"maxPriority":1e9}}"#;
    for chart in [SERVERS, STACK] {
        let render = |more: &[&str]| render(it, &[&[chart, IMAGE, TWO_SHARDS], more].concat());
        let file = |objects: &[Value]| -> Result<Value> {
            let text = &find(objects, "ConfigMap", "bigfleet-shard-policy")?["data"]["policy.yaml"];
            Ok(serde_saphyr::from_str(text.as_str().unwrap_or_default())?)
        };
        let equal = render(&[policy])?;
        let expected = json!({
            "/format": "bigfleet.policy/v1",
            "/fleet": {"limits": {"machines": 0}, "shares": {"bigfleet-shard-0": 1, "bigfleet-shard-1": 1}},
            "/defaults/maxPriority": 1_000_000_000,
        });
        has(chart, &file(&equal)?, &expected)?;
        let given = render(&[policy, "--set=shard.policy.fleet.shares.bigfleet-shard-0=3"])?;
        has(chart, &file(&given)?, &json!({"/fleet/shares": {"bigfleet-shard-0": 3}}))?;
        ensure(pod(&equal, SHARDS)? == pod(&given, SHARDS)?, || {
            format!("a change of the policy restarts the shards of {chart}")
        })?;
        let alone = "--set=coordinator.enabled=false,shard.replicas=1,shard.provider.addrs={a:1}";
        has(chart, &file(&render(&[policy, alone])?)?, &json!({"/fleet/shares": null}))?;

        let existing = render(&["--set=shard.existingPolicyConfigMap=own"])?;
        for (objects, source) in [(&equal, "bigfleet-shard-policy"), (&existing, "own")] {
            let spec = &pod(objects, SHARDS)?["spec"];
            lists(&spec["volumes"], &json!({"name": "policy", "configMap": {"name": source}}))?;
            let mount = json!({"name": "policy", "mountPath": "/etc/bigfleet/policy", "readOnly": true});
            lists(&spec["containers"][0]["volumeMounts"], &mount)?;
            lists(&spec["containers"][0]["args"], &json!("--policy-file=/etc/bigfleet/policy/policy.yaml"))?;
        }
        let plain = pod(&render(&[])?, SHARDS)?.to_string();
        ensure(!plain.contains("policy"), || format!("{chart} has a policy by default"))?;
    }
    Ok(())
}

pub(super) fn check_standby(it: &mut Installation) -> Result<()> {
    let standby = "--set=shard.standby.enabled=true,shard.standby.leaseDuration=20s,\
        tls.certManager.enabled=true,networkPolicy.shardPeers[0].ipBlock.cidr=10.0.0.0/8,\
        affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack";
    let apart = "/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution";
    for chart in [SERVERS, STACK] {
        let plain = render(it, &[chart, IMAGE, TWO_SHARDS])?;
        has(chart, pod(&plain, SHARDS)?, &json!({"/spec/automountServiceAccountToken": false}))?;
        ensure(find(&plain, "Role", "bigfleet").is_err(), || format!("{chart} has a role by default"))?;
        let selector = &find(&plain, "StatefulSet", SHARDS)?["spec"]["selector"];

        let objects = render(it, &[chart, IMAGE, TWO_SHARDS, standby])?;
        has(chart, find(&objects, "StatefulSet", SHARDS)?, &json!({"/spec/selector": selector}))?;
        let spec = &pod(&objects, SHARDS)?["spec"];
        has(STANDBYS, pod(&objects, STANDBYS)?, &json!({"/spec": spec}))?;
        let expected = json!({
            "/automountServiceAccountToken": true,
            "/containers/0/readinessProbe/httpGet/path": "/healthz",
            (format!("{apart}/0/topologyKey")): "rack",
            (format!("{apart}/1/matchLabelKeys")): [POD_INDEX],
        });
        has(chart, spec, &expected)?;
        for argument in [
            "--id=bigfleet-shard-$(POD_INDEX)",
            "--config=/etc/bigfleet/providers/bigfleet-shard-$(POD_INDEX).yaml",
            "--leader-elect",
            "--leader-elect-lease-duration=20s",
        ] {
            lists(&spec["containers"][0]["args"], &json!(argument))?;
        }
        // `kubectl bigfleet` takes Services with equal selectors for one shard.
        for (service, index) in [(SHARDS, "0"), ("bigfleet-shard-0", "0"), ("bigfleet-shard-1", "1")] {
            let mut labels = selector["matchLabels"].clone();
            labels[POD_INDEX] = index.into();
            let expected = json!({"/spec/selector": labels, "/spec/publishNotReadyAddresses": false});
            has(service, find(&objects, "Service", service)?, &expected)?;
        }
        let peers = &find(&objects, "NetworkPolicy", SHARDS)?["spec"]["ingress"][1]["from"];
        lists(peers, &json!({"podSelector": selector}))?;
        let names = &find(&objects, "Certificate", "bigfleet-shard-tls-1")?["spec"]["dnsNames"];
        lists(names, &json!(format!("{STANDBYS}-1.{SHARDS}-headless.{NAMESPACE}.svc")))?;
        let leases = &find(&objects, "Role", "bigfleet")?["rules"][1]["resourceNames"];
        lists(leases, &json!("bigfleet-shard-1-state"))?;
    }
    Ok(())
}

/// The two pods use the same ports, so the second starts only when the first has gone.
pub(super) fn take_over(it: &mut Installation) -> Result<()> {
    let hardware = json!({"cpu": "4", "memory": "16Gi", "pods": "110"});
    let labels = |node: &str| json!({"kubernetes.io/os": "linux", "kubernetes.io/hostname": node});
    let nodes = ["left", "right"];
    it.kubectl.create(&nodes.map(|node| {
        json!({"apiVersion": "v1", "kind": "Node", "status": {"allocatable": hardware, "capacity": hardware},
            "metadata": {"name": node, "labels": labels(node), "annotations": {KWOK.0: KWOK.1}}})
    }))?;
    let values = "--set=shard.standby.enabled=true,shard.storage.type=emptyDir,coordinator.enabled=false";
    it.helm.run(&["install", SERVERS, SERVERS, IMAGE, "--values=bigfleet/values-trial.yaml", values])?;
    let active = |it: &Installation| {
        it.pods.ready(2)?;
        let leader = http::metric(SHARD_METRICS, "bigfleet_shard_leader", &[])?;
        ensure(leader.is_some_and(|value| value > 0.0), || "it is a standby".to_owned())?;
        it.bigfleet("ctl doctor")?;
        it.pods.names().find(|pod| pod.starts_with(SHARDS)).map(str::to_owned).context("no shard runs")
    };
    let first = it.until("one pod to be active", active)?;
    it.kubectl.get(&["lease", "bigfleet-shard-0-leader", "-n", NAMESPACE])?;
    let set = first.trim_end_matches("-0");
    it.kubectl.run(&["delete", "statefulset", set, "-n", NAMESPACE])?;
    it.until("the other pod to be active", |it| ensure(active(it)? != first, || format!("{first} runs")))?;

    it.helm.run(&["uninstall", SERVERS])?;
    it.until("the pods to be deleted", |it| {
        it.pods.ready(0)?;
        ensure(it.kubectl.list(&["pods", "-n", NAMESPACE])?.is_empty(), || "some are left".to_owned())
    })?;
    it.kubectl.run(&["delete", "leases", "--all", "-n", NAMESPACE])?;
    it.kubectl.run(&[&["delete", "nodes"], &nodes[..]].concat()).map(drop)
}
