//! The steps of the installation test, in order.

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::super::kubectl::list;
use super::super::plane::KWOK;
use super::super::suite::deployment;
use super::super::world::{ensure, name};
use super::charts::{self, DASHBOARD, OPERATOR, POD_CONTROLLER, SERVERS};
use super::pods::BOOTED;
use super::{
    ADMIN, DASHBOARD_PORT, DASHBOARD_TOKEN, IMAGE, Installation, NAMESPACE, SHARD_METRICS, access, clean_up,
    coordinators, defaults, host, leaks, monitoring, policies, read_dashboard, rendering, shard_options,
    stack,
};

type Step = (&'static str, fn(&mut Installation) -> Result<()>);

pub(super) const STEPS: &[Step] = &[
    ("a cluster with one node, volumes and restricted Pod Security", prepare_cluster),
    ("the trial values install, run and uninstall", trial),
    ("three coordinators form a group, and restart together", coordinators::restart),
    ("each pod of a shard with a standby can take the Lease", shard_options::take_over),
    ("a rendered manifest gives a new cluster the limited default pool", defaults::apply_rendered),
    ("one command installs everything in a dry run, and one value ends that", stack::install),
    ("a viewer can run explain and doctor, and read no other key", access::viewer),
    ("a public provider would accept only shards", access::provider_accepts_only_shards),
    ("a certificate is renewed, and one command on each side adds a cluster", stack::add_cluster),
    ("the three charts install with TLS, in dry-run mode", install),
    ("after an upgrade a host joins, its pod runs, and the dashboards have data", first_node),
    ("the web dashboard's chart shows that machine with a readonly certificate", web_dashboard),
    ("no key or token is in a log, file, metric, object or answer", leaks::check),
    ("the operator can touch no other Secret", secrets_are_protected),
    ("the switch to pod demand and back keeps the machine", switch_to_pod_demand),
    // These need no installation. Here they pass the time until the token expires.
    ("wrong values are refused, and all options render", charts::check_values),
    ("every workload of every chart has the common values", rendering::check_common_values),
    ("an upgrade from the last release keeps names, selectors and arguments", rendering::check_upgrade),
    ("the operator's chart and the stack have the same defaults", defaults::check_flags),
    ("every policy of the manual renders unchanged", policies::check),
    ("the policy's values become the shards' policy file", shard_options::check_policy),
    ("named providers become flags", shard_options::check_providers),
    ("a shard and its standby share an id and a Service", shard_options::check_standby),
    ("alerts pass their rule tests and have runbooks", monitoring::test_rules),
    ("the expired token is deleted and refused", token_expires),
    ("a rollback keeps the machine, and uninstalling keeps the pod and the data", roll_back_and_uninstall),
];

/// So that the search for secrets covers debug messages too.
const VERBOSE: &str = "--log-level=debug";
/// The pod controller's release, as `docs/install.md` names it.
const PODS_RELEASE: &str = "bigfleet-pods";
const OPERATOR_METRICS: &str = "127.0.0.1:8770";
/// A coordinator, a shard, fakecloud, the operator and the pod controller.
const PODS: usize = 5;

fn prepare_cluster(it: &mut Installation) -> Result<()> {
    let hardware = json!({"cpu": "16", "memory": "64Gi", "pods": "110"});
    let info = json!({"apiVersion": "v1", "kind": "Config", "clusters": [{"name": "", "cluster": {"server": it.plane.server()}}]});
    let mut objects = vec![
        json!({"apiVersion": "v1", "kind": "Namespace",
            "metadata": {"name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}),
        json!({"apiVersion": "v1", "kind": "Node", "status": {"allocatable": hardware, "capacity": hardware},
            "metadata": {"name": "static", "labels": {"kubernetes.io/os": "linux"}, "annotations": {KWOK.0: KWOK.1}}}),
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cluster-info", "namespace": "kube-public"},
            "data": {"kubeconfig": info.to_string()}}),
    ];
    // Three for the trial, five with three coordinators, and four for the installation after them.
    objects.extend((0..12).map(|n| {
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": format!("disk-{n}")},
            "spec": {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/unused"}}})
    }));
    it.kubectl.call(&["create", "-f", "-"], &list(&objects)).map(drop)
}

fn trial(it: &mut Installation) -> Result<()> {
    it.helm.run(&["install", SERVERS, SERVERS, IMAGE, "--values", "bigfleet/values-trial.yaml"])?;
    it.until("the trial's pods to be ready", |it| it.pods.ready(3))?;
    it.until("`ctl doctor` to pass", |it| it.bigfleet("ctl doctor"))?;
    it.helm.run(&["uninstall", SERVERS])?;
    it.until("the trial's pods to end", |it| it.pods.ready(0))?;
    it.kubectl.run(&["delete", "pvc", "--all", "-n", NAMESPACE])?;
    Ok(std::fs::remove_dir_all(it.folder.join("volumes"))?)
}

fn install(it: &mut Installation) -> Result<()> {
    it.bigfleet("certs --shards 1 --coordinators 1 admin cluster/prod provider/bigfleet-fakecloud")?;
    for secrets in ["certs/control_plane", "certs/prod/secret.yaml"] {
        it.kubectl.run(&["apply", "-f", &it.folder.join(secrets).to_string_lossy()])?;
    }
    it.kubectl.create(&[json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups", "namespace": NAMESPACE},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    })])?;
    let boot = format!(
        "--boot-command=/bin/sh -c 'cat >/{BOOTED}/.new && mv /{BOOTED}/.new /{BOOTED}/$BIGFLEET_OPERATION'"
    );
    let servers = json!({
        "coordinator": {"replicas": 1, "snapshotExport": {"existingClaim": "backups"}, "extraArgs": [VERBOSE]},
        "shard": {"dryRun": true, "provider": {"id": "bigfleet-fakecloud"},
            "policy": {"fleet": {"limits": {"dollarsPerHour": 400}}, "clusters": {"prod": {"limits": {"machines": 1_000_000}}}},
            "auditLog": "/var/lib/bigfleet-shard/audit.jsonl", "extraArgs": [VERBOSE]},
        "fakecloud": {"enabled": true, "extraArgs": [boot, VERBOSE]},
    });
    let template =
        std::fs::read_to_string(charts::directory().join(OPERATOR).join("files/bootstrap/kubeadm.tmpl"))?;
    // Not `distribution`, which relies on the role bindings of a cluster that kubeadm made.
    let operator = json!({
        "clusterID": "prod",
        "shardAddress": format!("bigfleet-shard-0.{NAMESPACE}.svc:7780"),
        "shardID": "bigfleet-shard-0",
        "bootstrapTemplate": template,
        "podDemand": false,
        // A killed pod keeps its Lease, which would delay each switch. The operator of the stack has used one.
        "extraArgs": [VERBOSE, "--leader-elect=false"],
        "bootstrap": {"mintTokens": true, "ttl": "30s", "nodeTaints": ["fleet=true:NoSchedule"]},
    });
    for (chart, values) in
        [(SERVERS, servers), (OPERATOR, operator), (POD_CONTROLLER, json!({"extraArgs": [VERBOSE]}))]
    {
        let file = it.folder.join(format!("{chart}.json"));
        std::fs::write(&file, values.to_string())?;
        let release = if chart == POD_CONTROLLER { PODS_RELEASE } else { chart };
        it.helm.run(&["install", release, chart, IMAGE, "--values", &file.to_string_lossy()])?;
    }
    it.until("all pods to be ready", |it| it.pods.ready(PODS))?;
    quotas_cover_the_pods(it)?;
    // The chart's CRDs must match those of the executable.
    let definitions = it.bigfleet("crds print")?;
    it.kubectl.call(&["diff", "--server-side", "--force-conflicts", "-f", "-"], &definitions)?;

    let pod = json!({
        "nodeSelector": {"node.kubernetes.io/instance-type": "m6i.large"},
        "tolerations": [{"key": "fleet", "operator": "Exists"}],
        "containers": [{"name": "web", "image": "web:1", "resources": {"requests": {"cpu": "1"}}}],
    });
    it.kubectl.create(&[deployment("default", "web", 1, &pod)])?;
    it.until("the shard to report what it would do", |_| {
        ensure(shard_metric("bigfleet_shard_actions_dryrun_total", &[])? > 0.0, || "it has not".to_owned())
    })?;
    ensure(!it.folder.join(BOOTED).join("Configure").exists(), || "a host booted in dry-run mode".to_owned())
}

/// GKE admits a pod of a system priority class only if a ResourceQuota selects that class. Each chart must bring its own,
/// because it may be alone in its namespace.
fn quotas_cover_the_pods(it: &Installation) -> Result<()> {
    let quotas = it.kubectl.list(&["resourcequotas", "-n", NAMESPACE])?;
    let mut names = Vec::from_iter(quotas.iter().map(name));
    names.sort_unstable();
    ensure(names == [SERVERS, OPERATOR, POD_CONTROLLER], || format!("the ResourceQuotas are {names:?}"))?;
    for pod in it.kubectl.list(&["pods", "-n", NAMESPACE])? {
        let class = &pod["spec"]["priorityClassName"];
        let selector = json!([{"scopeName": "PriorityClass", "operator": "In", "values": [class]}]);
        let covers = |quota: &Value| quota["spec"]["scopeSelector"]["matchExpressions"] == selector;
        ensure(quotas.iter().all(covers), || {
            format!("a ResourceQuota does not select {class} of {}", name(&pod))
        })?;
    }
    Ok(())
}

fn shard_metric(name: &str, labels: &[&str]) -> Result<f64> {
    Ok(bigfleet_harness::http::metric(SHARD_METRICS, name, labels)?.unwrap_or_default())
}

fn running_workload(it: &Installation) -> Result<Value> {
    let pod = it.kubectl.list(&["pods", "-n", "default"])?.pop().context("there is no pod")?;
    let runs = pod["status"]["phase"] == "Running" && pod["spec"]["nodeName"] == host::NODE;
    ensure(runs, || format!("the pod is {}", pod["status"]))?;
    Ok(pod)
}

fn first_node(it: &mut Installation) -> Result<()> {
    let _prometheus = monitoring::start(it)?;
    it.helm.run(&["upgrade", SERVERS, SERVERS, "--reuse-values", "--set", "shard.dryRun=false"])?;
    let script = it.folder.join(BOOTED).join("Configure");
    it.until("a host to boot", |_| Ok(script.metadata()?))?;
    it.bootstrap_token = Some(host::join(it, &script)?);
    it.until("the pod to run on the new node", running_workload)?;
    let taints = it.kubectl.get(&["node", host::NODE])?["spec"]["taints"].take();
    ensure(taints.to_string().contains("\"fleet\""), || format!("the node's taints are {taints}"))?;
    it.until("`ctl doctor` to pass", |it| it.bigfleet(&format!("ctl {ADMIN} doctor")))?;
    it.until("every query to return data", |_| monitoring::check())
}

fn token_expires(it: &mut Installation) -> Result<()> {
    let token = it.bootstrap_token.clone().context("no host has joined")?;
    let (id, _) = token.split_once('.').context("the token has no dot")?;
    it.until("the expired token to be deleted", |it| {
        it.kubectl.refused(
            &["get", "secret", &format!("bootstrap-token-{id}"), "-n", "kube-system"],
            "",
            "NotFound",
        )
    })?;
    let expired = host::as_token(it, &token)?;
    it.until("the expired token to be refused", |_| {
        expired.refused(&["get", "--raw", "/api"], "", "logged in")
    })
}

fn web_dashboard(it: &mut Installation) -> Result<()> {
    it.bigfleet("certs readonly")?;
    it.kubectl.run(&["apply", "-f", &it.folder.join("certs/readonly/secret.yaml").to_string_lossy()])?;
    it.kubectl
        .create(&[json!({"apiVersion": "v1", "kind": "Secret", "stringData": {"token": DASHBOARD_TOKEN},
        "metadata": {"name": "bigfleet-dashboard-token", "namespace": NAMESPACE}})])?;
    it.helm.run(&[
        "install",
        DASHBOARD,
        DASHBOARD,
        IMAGE,
        "--set",
        &format!("port={DASHBOARD_PORT},extraArgs={{{VERBOSE}}}"),
    ])?;
    it.until("the dashboard to be ready", |it| it.pods.ready(PODS + 1))?;
    it.until("the dashboard to show the machine", |_| {
        let totals = read_dashboard(DASHBOARD_TOKEN, "fleet/overview")?;
        ensure(totals["machinesByState"]["Configured"] == 1, || totals.to_string())
    })?;
    let refusal = read_dashboard("wrong", "fleet/overview");
    let is_refused = refusal.as_ref().is_err_and(|error| error.to_string().contains("401 Unauthorized"));
    ensure(is_refused, || format!("a wrong token got {refusal:?}"))
}

fn secrets_are_protected(it: &mut Installation) -> Result<()> {
    let operator = it.kubectl.with_kubeconfig(&it.plane.service_account(OPERATOR, NAMESPACE)?);
    let create = ["create", "secret", "generic", "other", "-n", "kube-system"];
    operator.refused(&create, "", "only create and delete its own bootstrap tokens")?;
    it.kubectl.run(&create)?;
    operator.refused(&["delete", "secret", "other", "-n", "kube-system"], "", "its own bootstrap tokens")?;
    operator.refused(&["get", "secret", "other", "-n", "kube-system"], "", "forbidden")
}

fn switch_to_pod_demand(it: &mut Installation) -> Result<()> {
    let requests = |it: &Installation| anyhow::Ok(it.documented("wc -l")?.trim().parse::<usize>()?);
    // The operator's pod is replaced, and the new one must have reported the same demand as the old one.
    let switch = |it: &mut Installation, value: &str| {
        let has_all_demand = |it: &Installation| {
            let needs: Vec<Value> =
                serde_json::from_str(&it.bigfleet(&format!("ctl {ADMIN} --output=json needs"))?)?;
            // One each for the workload, the dashboard, and BigFleet's other pods at their higher priority.
            ensure(needs.len() == 3, || format!("the Needs are {needs:?}"))
        };
        it.until("the old operator to report every pod", |it| has_all_demand(it))?;
        it.documented(value)?;
        it.until("the new operator to report", |it| {
            it.pods.ready(PODS + 1)?;
            let reports = bigfleet_harness::http::metric(
                OPERATOR_METRICS,
                "bigfleet_operator_rollup_duration_seconds_count",
                &[],
            )?;
            ensure(reports.is_some_and(|count| count > 0.0), || "it has not".to_owned())?;
            has_all_demand(it)
        })
    };
    switch(it, "podDemand=true")?;
    it.documented("uninstall bigfleet-pods")?;
    it.until("the pod controller to end", |it| it.pods.ready(PODS))?;
    it.documented("delete capacityrequests")?;
    ensure(requests(it)? == 0, || "CapacityRequests are left".to_owned())?;

    it.kubectl.run(&["delete", "leases", "--all", "-n", NAMESPACE])?;
    it.documented("helm install bigfleet-pods")?;
    it.until("the pod controller to write requests", |it| {
        ensure(requests(it)? > 0, || "it has not".to_owned())
    })?;
    switch(it, "podDemand=false")?;
    let node = it.kubectl.get(&["node", host::NODE])?;
    ensure(node["spec"]["unschedulable"] != true, || "the node was cordoned".to_owned())?;
    running_workload(it).map(drop)
}

fn roll_back_and_uninstall(it: &mut Installation) -> Result<()> {
    it.helm.run(&["uninstall", DASHBOARD])?;
    it.until("the dashboard to end", |it| it.pods.ready(PODS))?;
    let before = running_workload(it)?;
    let shard = |it: &Installation| {
        it.kubectl.run(&["get", "pod", "bigfleet-shard-0", "-n", NAMESPACE, "-o=jsonpath={.metadata.uid}"])
    };
    let old = shard(it)?;
    it.helm.run(&["rollback", SERVERS])?;
    it.until("the shard's pod to be replaced", |it| ensure(shard(it)? != old, || "it is not".to_owned()))?;
    it.until("the new shard to know the machine", |it| {
        it.pods.ready(PODS)?;
        let machines = shard_metric("bigfleet_shard_inventory_machines", &["state=\"Configured\""])?;
        ensure((machines - 1.0).abs() < 0.5, || format!("{machines} machines are Configured"))
    })?;

    let hooks = clean_up::hooks(it, OPERATOR)?;
    it.helm.run(&["uninstall", SERVERS, OPERATOR, PODS_RELEASE])?;
    it.until("all pods to end", |it| it.pods.ready(0))?;
    ensure(name(&running_workload(it)?) == name(&before), || "the pod was replaced".to_owned())?;
    let kinds = "all,roles,rolebindings,clusterroles,clusterrolebindings,networkpolicies,resourcequotas,validatingadmissionpolicies";
    it.until("the charts' objects to be deleted", |it| {
        let left = it.kubectl.run(&[
            "get",
            kinds,
            "-A",
            "-l",
            "app.kubernetes.io/part-of=bigfleet",
            "-o",
            "name",
        ])?;
        ensure(left.is_empty(), || format!("these are left: {left}"))
    })?;
    clean_up::check(it, hooks)?;
    let kept = it.kubectl.list(&["crd,pvc", "-n", NAMESPACE])?;
    ensure(kept.len() == 8, || format!("four definitions and four claims must stay, not {}", kept.len()))
}
