//! Simulates the hosts of one cluster and their kubelets, including the awkward behaviour of real ones.
//!
//! The provider reports CONFIGURED before the Node exists. The kubelet adds labels, taints and reservations
//! that the provider does not declare. By default a deleted pod uses its whole grace period, and it never
//! terminates on a dead node. A drained host leaves its Node behind, and reuses it unchanged when it rejoins.
//! kwok renews the leases and starts the pods.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bigfleet_case_file::Class;
use serde_json::{Value, json};

use super::super::boot::stays;
use super::super::plane::{KWOK, OFF};
use super::super::world::name;
use super::cluster::Cluster;
use super::fields::{is_daemon, node_of};
use super::terminating::Terminating;

/// The provider's boot command. It appends its call to the cluster's journal, and at Drain waits for the shutdown.
/// In a failed zone a Configure hangs until the provider ends it or exits. Its argument is a prefix for the id.
pub(super) const BOOT_SCRIPT: &str = r#"set -e
id="$1$BIGFLEET_MACHINE_ID"
case "$BIGFLEET_OPERATION" in
  Configure) blob=$(cat); echo "$BIGFLEET_CLUSTER" >"$id.host" ;;
  Drain) blob=null ;;
esac
if [ "$BIGFLEET_OPERATION" = Configure ] && [ -e "$BIGFLEET_ZONE.outage" ]; then
  while kill -0 "$PPID"; do sleep 1; done
  exit 1
fi
printf '{"operation":"%s","machine":"%s","type":"%s","zone":"%s","grace":%s,"blob":%s}\n' \
  "$BIGFLEET_OPERATION" "$id" "$BIGFLEET_INSTANCE_TYPE" "$BIGFLEET_ZONE" "${BIGFLEET_GRACE_SECONDS:-0}" "$blob" \
  >>"$(cat "$id.host")/hosts.jsonl"
while [ "$BIGFLEET_OPERATION" = Drain ] && [ -e "$id.host" ] && kill -0 "$PPID"; do sleep 0.5; done
"#;

/// The operator's bootstrap template: one line of JSON.
pub(super) const TEMPLATE: &str = concat!(
    r#"{"labels": {{ toJson .NodeLabels }}, "taints": [{{ range $i, $t := .Taints }}{{ if $i }}, {{ end }}"#,
    r#"{"key": {{ quote $t.Key }}, "value": {{ quote $t.Value }}, "effect": {{ quote $t.Effect }} }{{ end }}]}"#,
);

/// The delay from CONFIGURED to the Node's registration, and again from there to Ready. Divided by the speed.
const BOOT_STAGE: Duration = Duration::from_secs(5);

#[derive(Debug)]
struct Host {
    zone: String,
    class: Class,
    state: State,
}

#[derive(Debug)]
enum State {
    /// Registers this Node at the given time.
    Booting(Instant, Value),
    /// Becomes Ready at the given time.
    Registered(Instant),
    /// Its DRA driver publishes its devices at the given time.
    Ready(Instant),
    Up,
    /// Its zone has failed. It stays bound to the cluster until it is drained.
    Dead,
    /// Shuts down when its pods have left, or at the given time.
    Draining(Instant),
}

#[derive(Debug)]
pub(super) struct Hosts {
    folder: PathBuf,
    classes: Vec<Class>,
    speed: u32,
    /// The powered-on hosts, by machine id.
    hosts: BTreeMap<String, Host>,
    /// How many lines of the journal have been handled.
    handled: usize,
    pub(super) terminating: Terminating,
    pub(super) joins: usize,
    /// Pods that still ran when their host shut down, unless their grace period was over.
    pub(super) killed: usize,
    /// Pods of DaemonSets that still ran when their host shut down.
    pub(super) daemons_killed: usize,
}

impl Hosts {
    /// `folder` is the provider's working directory.
    pub(super) fn new(folder: &Path, classes: &[Class], speed: u32) -> Self {
        Self {
            folder: folder.to_owned(),
            classes: classes.to_vec(),
            speed,
            hosts: BTreeMap::new(),
            handled: 0,
            terminating: Terminating::default(),
            joins: 0,
            killed: 0,
            daemons_killed: 0,
        }
    }

    /// How many hosts are powered on.
    pub(super) fn count(&self) -> usize {
        self.hosts.len()
    }

    /// The hourly price of the hosts that are powered on.
    pub(super) fn cents(&self) -> Result<usize> {
        let dollars = self.hosts.values().fold(0.0, |sum, host| sum + host.class.price());
        format!("{:.0}", 100.0 * dollars).parse().context("the fleet's price is out of range")
    }

    /// Kills the kubelets in a zone, and makes every later Configure there hang.
    pub(super) fn fail_zone(&mut self, cluster: &Cluster, zone: &str) -> Result<()> {
        std::fs::write(self.folder.join(format!("{zone}.outage")), "")?;
        self.read_journal(cluster, Instant::now())?;
        for (machine, host) in self.hosts.iter_mut().filter(|(_, host)| host.zone == zone) {
            let node = format!("node-{machine}");
            // Without this annotation kwok neither renews the lease nor starts pods.
            annotate(cluster, &node, &json!({KWOK.0: null}))?;
            shut_down(cluster, &node)?;
            if !matches!(host.state, State::Draining(_)) {
                host.state = State::Dead;
            }
        }
        Ok(())
    }

    /// Whether a drained host left this Node behind.
    pub(super) fn is_left_behind(&self, node: &Value) -> bool {
        node["metadata"]["labels"][MACHINE_ID]
            .as_str()
            .is_some_and(|machine| !self.hosts.contains_key(machine))
    }

    /// Performs the host and pod transitions that are due, based on the cluster's last refresh.
    pub(super) fn advance(&mut self, cluster: &Cluster) -> Result<()> {
        let now = Instant::now();
        for (machine, host) in std::mem::take(&mut self.hosts) {
            let node = format!("node-{machine}");
            let state = match host.state {
                State::Booting(at, object) if at <= now => {
                    if let Some(count) = host.class.attach_limit {
                        let driver = json!({"name": "disk.example", "nodeID": "host", "allocatable": {"count": count}});
                        publish(
                            cluster,
                            ("storage.k8s.io/v1", "CSINode"),
                            &node,
                            &json!({"drivers": [driver]}),
                        )?;
                    }
                    register(cluster, &node, &object)?;
                    State::Registered(now + BOOT_STAGE / self.speed)
                }
                State::Registered(at) if at <= now => {
                    annotate(cluster, &node, &json!({OFF: null}))?;
                    State::Ready(now + BOOT_STAGE)
                }
                State::Ready(at) if at <= now => {
                    if let Some(model) = &host.class.gpu_model {
                        let spec = slice(&host.class, model, &node)?;
                        publish(cluster, ("resource.k8s.io/v1", "ResourceSlice"), &node, &spec)?;
                    }
                    State::Up
                }
                State::Draining(deadline) => {
                    let alive = cluster.node(&node).is_some_and(has_kubelet);
                    let on_node = cluster.pods.iter().filter(|pod| alive && node_of(pod) == node);
                    let left = on_node
                        .clone()
                        .filter(|pod| stays(pod) && !self.terminating.is_overdue(pod, now))
                        .count();
                    if left == 0 || deadline <= now {
                        self.killed += left;
                        self.daemons_killed += on_node
                            .filter(|pod| is_daemon(pod) && pod["status"]["phase"] == "Running")
                            .count();
                        shut_down(cluster, &node)?;
                        std::fs::remove_file(self.folder.join(format!("{machine}.host")))?;
                        continue;
                    }
                    State::Draining(deadline)
                }
                waiting => waiting,
            };
            self.hosts.insert(machine, Host { state, ..host });
        }
        self.end_pods(cluster, now)?;
        // Read the journal last, so that a Drain is checked against a pod list that is newer than the call.
        self.read_journal(cluster, now)
    }

    fn read_journal(&mut self, cluster: &Cluster, now: Instant) -> Result<()> {
        let path = self.folder.join(cluster.id).join("hosts.jsonl");
        let journal = if path.exists() { std::fs::read_to_string(path)? } else { String::new() };
        for line in journal.split_inclusive('\n').skip(self.handled).filter(|line| line.ends_with('\n')) {
            let call: Value =
                serde_json::from_str(line).with_context(|| format!("a boot command wrote {line}"))?;
            let machine = call["machine"].as_str().context("a boot command without a machine")?;
            let class = self.classes.iter().find(|class| class.declared["instance_type"] == call["type"]);
            let class = class.with_context(|| format!("no class has the instance type {}", call["type"]))?;
            let state = if call["operation"] == "Configure" {
                self.joins += 1;
                State::Booting(now + BOOT_STAGE / self.speed, node_object(machine, class, &call)?)
            } else {
                // Not divided by the speed: the operator's deadline is not either.
                State::Draining(now + Duration::from_secs(call["grace"].as_u64().unwrap_or(0)))
            };
            let zone = call["zone"].as_str().unwrap_or_default().to_owned();
            self.hosts.insert(machine.to_owned(), Host { zone, class: class.clone(), state });
            self.handled += 1;
        }
        Ok(())
    }

    fn end_pods(&mut self, cluster: &Cluster, now: Instant) -> Result<()> {
        for pod in &cluster.pods {
            let stopped = self.terminating.observe(pod, self.speed, now)?;
            if stopped && cluster.node(node_of(pod)).is_some_and(has_kubelet) {
                let namespace = pod["metadata"]["namespace"].as_str().unwrap_or_default();
                let path = format!("/api/v1/namespaces/{namespace}/pods/{}", name(pod));
                cluster.api.send("DELETE", &path, &json!({"gracePeriodSeconds": 0}))?;
            }
        }
        Ok(())
    }
}

const MACHINE_ID: &str = "bigfleet.lucy.sh/machine-id";
const GPU: &str = "example.com/gpu";

/// The `spec` of the ResourceSlice with a node's GPUs.
fn slice(class: &Class, model: &str, node: &str) -> Result<Value> {
    let count = class.allocatable[GPU].as_str().and_then(|count| count.parse().ok());
    let count: u32 = count.with_context(|| format!("gpu_model needs a whole number of {GPU}"))?;
    let device = |at| json!({"name": format!("gpu-{at}"), "attributes": {"model": {"string": model}}});
    Ok(json!({
        "driver": "gpu.example", "nodeName": node, "devices": Vec::from_iter((0..count).map(device)),
        "pool": {"name": node, "generation": 1, "resourceSliceCount": 1},
    }))
}

fn node_object(machine: &str, class: &Class, call: &Value) -> Result<Value> {
    let name = format!("node-{machine}");
    let mut labels = json!({
        "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64", "kubernetes.io/hostname": name,
        MACHINE_ID: machine,
    });
    for (key, value) in call["blob"]["labels"].as_object().context("the bootstrap blob has no labels")? {
        labels[key] = value.clone();
    }
    for (key, value) in &class.labels {
        labels[key] = value.replace("{zone}", call["zone"].as_str().unwrap_or_default()).into();
    }
    let mut allocatable = class.allocatable.as_object().cloned().unwrap_or_default();
    allocatable.retain(|resource, _| resource != GPU || class.gpu_model.is_none());
    let mut taints = class.taints.clone();
    taints.extend(
        call["blob"]["taints"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|t| !class.taints.contains(t))
            .cloned(),
    );
    Ok(json!({
        "apiVersion": "v1", "kind": "Node",
        "metadata": {"name": name, "labels": labels, "annotations": {KWOK.0: KWOK.1, OFF: "yes"}},
        "spec": {"providerID": format!("fakecloud:///host-{machine}"), "taints": taints},
        "status": {
            "allocatable": allocatable, "capacity": class.declared["resources"],
            "conditions": [not_ready()],
        },
    }))
}

fn not_ready() -> Value {
    json!({"type": "Ready", "status": "False", "reason": "KubeletNotReady"})
}

fn has_kubelet(node: &Value) -> bool {
    let annotations = &node["metadata"]["annotations"];
    annotations[KWOK.0] == KWOK.1 && annotations[OFF].is_null()
}

/// Creates the Node unless it exists. Like a kubelet, keeps an existing Node's taints and cordon.
fn register(cluster: &Cluster, node: &str, object: &Value) -> Result<()> {
    if cluster.node(node).is_none() {
        cluster.api.send("POST", "/api/v1/nodes", object)?;
    }
    Ok(())
}

/// Creates the object of a node's driver.
fn publish(cluster: &Cluster, (version, kind): (&str, &str), node: &str, spec: &Value) -> Result<()> {
    let object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": node}, "spec": spec});
    cluster.kubectl().call(&["apply", "--validate=false", "-f", "-"], &object.to_string()).map(drop)
}

fn annotate(cluster: &Cluster, node: &str, annotations: &Value) -> Result<()> {
    let patch = json!({"metadata": {"annotations": annotations}});
    cluster.api.send("PATCH", &format!("/api/v1/nodes/{node}"), &patch).map(drop)
}

fn shut_down(cluster: &Cluster, node: &str) -> Result<()> {
    annotate(cluster, node, &json!({OFF: "yes"}))?;
    let patch = json!({"status": {"conditions": [not_ready()]}});
    cluster.api.send("PATCH", &format!("/api/v1/nodes/{node}/status"), &patch).map(drop)
}
