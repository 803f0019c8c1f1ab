//! The platform against an API server in memory, which can lose responses. `e2e/story.py` uses the real one.

mod launches;
mod upgrades;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::single_use::{HostState, NodeClass, Platform as _, Tags, tags};
use bigfleet_provider_kit::{Blob, MachineId, Operation};
use kube::client::Body;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::api::{entries, names};
use crate::platform::ClusterApi;

const DEPLOYMENT: &str = "machinedeployments/web";
const MACHINE: &str = "machines/bigfleet-op-1";
const LONG_AGO: &str = "2020-01-01T00:00:00Z";

#[derive(Default)]
struct Server {
    /// By `PLURAL/NAME`.
    objects: BTreeMap<String, Value>,
    /// The method and body of each request.
    requests: Vec<(String, Value)>,
    /// The status for the next creation of a Machine. With 504 the Machine is created nevertheless.
    fault: Option<u16>,
}

impl Server {
    fn answer(&mut self, method: &str, uri: &http::Uri, body: Value) -> Result<Value, (u16, &'static str)> {
        self.requests.push((method.to_owned(), body.clone()));
        let missing = (404, "not found");
        match (method, &Vec::from_iter(uri.path().split('/').skip(2))[..]) {
            ("GET", ["lab"]) => {
                Ok(json!({"versions": [{"groupVersion": "lab/v2"}, {"groupVersion": "lab/v1"}]}))
            }
            ("GET", ["lab", version]) => {
                let kinds: &[&str] = if *version == "v2" {
                    &["Vm"]
                } else {
                    &[
                        "Vm",
                        "VmTemplate",
                        "Boot",
                        "BootTemplate",
                        "KubeadmConfig",
                        "KubeadmConfigTemplate",
                        "Plane",
                    ]
                };
                Ok(
                    json!({"resources": Vec::from_iter(kinds.iter().map(|it| json!({"kind": it, "name": it.to_lowercase() + "s"})))}),
                )
            }
            ("GET", [_, _, plural]) => {
                let query: BTreeMap<String, String> =
                    serde_urlencoded::from_str(uri.query().unwrap()).unwrap();
                let selected = |it: &Value| {
                    query["labelSelector"]
                        .split_once('=')
                        .is_none_or(|(key, value)| it["metadata"]["labels"][key] == value)
                };
                let mut rest = self
                    .objects
                    .range(query["continue"].clone()..)
                    .filter(|(key, it)| key.starts_with(&format!("{plural}/")) && selected(it));
                let page =
                    Vec::from_iter(rest.by_ref().take(query["limit"].parse().unwrap()).map(|(_, it)| it));
                Ok(json!({"items": page, "metadata": {"continue": rest.next().map(|(key, _)| key)}}))
            }
            ("POST", [.., plural]) => {
                let fault = self.fault.take_if(|_| *plural == "machines");
                if fault == Some(403) {
                    return Err((403, "User \"u\" cannot create resource"));
                }
                match (self.objects.insert(format!("{plural}/{}", names(&body).1), body), fault) {
                    (Some(_), _) => Err((409, "it already exists")),
                    (None, Some(code)) => Err((code, "timeout")),
                    (None, None) => Ok(json!({})),
                }
            }
            ("PATCH", [.., plural, name]) => {
                let object = self.objects.get_mut(&format!("{plural}/{name}")).ok_or(missing)?;
                for (key, value) in entries(&body["metadata"]["annotations"]) {
                    object["metadata"]["annotations"][key] = json!(value);
                }
                Ok(json!({}))
            }
            ("GET", [.., "planes", "denied"]) => Err((403, "User \"u\" cannot get resource")),
            ("DELETE", [.., plural, name]) => self.objects.remove(&format!("{plural}/{name}")).ok_or(missing),
            (_, [.., plural, name]) => self.objects.get(&format!("{plural}/{name}")).cloned().ok_or(missing),
            _ => Err(missing),
        }
    }
}

struct Rig {
    server: Arc<Mutex<Server>>,
    platform: ClusterApi,
}

impl Rig {
    fn new() -> Self {
        let reference = |kind| json!({"apiGroup": "lab", "kind": kind, "name": "t"});
        let deployment = json!({
            "metadata": {"annotations": {"bigfleet.lucy.sh/max-machines": "9", "bigfleet.lucy.sh/price-per-hour": "0.2"}},
            "spec": {"clusterName": "prod", "selector": {"matchLabels": {"pool": "web"}}, "template": {
                "metadata": {"labels": {"pool": "web", "node-role.kubernetes.io/web": "", "topology.cluster.x-k8s.io/owned": ""}},
                "spec": {"failureDomain": "a", "infrastructureRef": reference("VmTemplate"), "bootstrap": {"configRef": reference("BootTemplate")}},
            }},
        });
        let status = json!({"capacity": {"cpu": 4, "memory": "8Gi"}, "nodeInfo": {"architecture": "arm64"}});
        let template = json!({"spec": {"template": {"spec": {"image": "1"}}}, "status": status});
        let server = Arc::new(Mutex::new(Server::default()));
        for (key, mut object) in [
            (DEPLOYMENT, deployment),
            ("vmtemplates/t", template),
            ("boottemplates/t", json!({})),
            ("kubeadmconfigtemplates/t", json!({})),
            ("planes/prod", json!({})),
            ("clusters/prod", json!({})),
        ] {
            object["metadata"]["namespace"] = json!("ns");
            object["metadata"]["name"] = json!(key.split_once('/').unwrap().1);
            server.lock().objects.insert(key.to_owned(), object);
        }
        let served = Arc::clone(&server);
        let service = tower::service_fn(move |request: http::Request<Body>| {
            let (server, (head, body)) = (Arc::clone(&served), request.into_parts());
            async move {
                let body = serde_json::from_slice(&body.collect_bytes().await.unwrap()).unwrap_or_default();
                let (code, body) = match server.lock().answer(head.method.as_str(), &head.uri, body) {
                    Ok(body) => (200, body),
                    Err((code, message)) => {
                        (code, json!({"status": "Failure", "code": code, "message": message}))
                    }
                };
                Ok::<_, Infallible>(
                    http::Response::builder()
                        .status(code)
                        .body(Body::from(body.to_string().into_bytes()))
                        .unwrap(),
                )
            }
        });
        Self {
            server,
            platform: ClusterApi::new(
                kube::Client::new(service, "ns"),
                "ours",
                None,
                Duration::from_secs(300),
            ),
        }
    }

    /// Sets the field at `path`, whose keys are separated by spaces.
    fn set(&self, key: &str, path: &str, value: impl Into<Value>) {
        let mut server = self.server.lock();
        *path.split(' ').fold(server.objects.get_mut(key).unwrap(), |it, field| &mut it[field]) =
            value.into();
    }

    fn annotate(&self, key: &str, value: &str) {
        let key = key.replace("capacity/", "capacity.cluster-autoscaler.kubernetes.io/");
        self.set(DEPLOYMENT, &format!("metadata annotations {key}"), value);
    }

    fn use_kubeadm(&self) {
        self.set(DEPLOYMENT, "spec template spec bootstrap configRef kind", "KubeadmConfigTemplate");
    }

    async fn class(&self) -> NodeClass {
        self.platform.catalogue().await.unwrap().node_classes.remove(0)
    }

    async fn problem(&self) -> String {
        self.platform.catalogue().await.unwrap().unavailable.remove(0).reason
    }

    async fn launch(&self, operation_id: &str) -> Result<(), Error> {
        self.launch_with(operation_id, "").await
    }

    /// Launches the last offering.
    async fn launch_with(&self, operation_id: &str, blob: &'static str) -> Result<(), Error> {
        let class = self.class().await;
        let machine = &class.slots().unwrap().pop().unwrap();
        let operation = Operation { id: &MachineId::trusted("m"), machine, operation_id, grace_seconds: 0 };
        let tags = Tags::from([
            (tags::OPERATION.to_owned(), operation_id.to_owned()),
            (tags::REVISION.to_owned(), class.revision),
        ]);
        self.platform.launch(operation, &tags, &Blob::new(blob)).await
    }

    fn launched(&self) -> Vec<String> {
        self.server.lock().objects.keys().filter(|key| key.contains("bigfleet-")).cloned().collect()
    }
}

#[tokio::test]
async fn annotations_override_the_templates_capacity() {
    let rig = Rig::new();
    for (key, value) in
        [("memory", " 16G\n"), ("gpu-count", "2"), ("labels", "a=b, c.io/d=,"), ("taints", "gpu:NoSchedule")]
    {
        rig.annotate(&format!("capacity/{key}"), value);
    }
    let taints =
        ["Always", "OnInitialization"].map(|it| json!({"key": it, "effect": "NoExecute", "propagation": it}));
    rig.set(DEPLOYMENT, "spec template spec taints", taints);
    let slot = rig.class().await.slots().unwrap().remove(0);
    assert_eq!(
        [slot.node_class, slot.only_cluster, slot.instance_type, slot.zone],
        ["ns.web", "prod", "web", "a"]
    );
    assert_eq!(
        json!(slot.resources.unwrap().resources),
        json!({"cpu": "4", "memory": "16G", "nvidia.com/gpu": "2", "pods": "110"})
    );
    assert_eq!(
        json!(slot.labels),
        json!({"a": "b", "c.io/d": "", "kubernetes.io/arch": "arm64", "node-role.kubernetes.io/web": ""})
    );
    assert_eq!(Vec::from_iter(slot.taints.iter().map(|it| &it.key)), ["gpu", "Always"]);
}

#[tokio::test]
async fn a_node_class_declares_further_resources() {
    let rig = Rig::new();
    rig.annotate("bigfleet.lucy.sh/resources", "vpc.amazonaws.com/pod-eni=9, hugepages-2Mi=1Gi");
    let resources = rig.class().await.slots().unwrap().remove(0).resources.unwrap().resources;
    assert_eq!(
        ["vpc.amazonaws.com/pod-eni", "hugepages-2Mi", "cpu"].map(|it| &resources[it]),
        ["9", "1Gi", "4"]
    );
}

#[tokio::test]
async fn a_wrong_annotation_is_named_with_its_value() {
    for (key, value) in [
        ("bigfleet.lucy.sh/max-machines", "-1"),
        ("bigfleet.lucy.sh/price-per-hour", "0,19"),
        ("bigfleet.lucy.sh/price-per-hour", "NaN"),
        ("bigfleet.lucy.sh/capacity-type", "cheap"),
        ("bigfleet.lucy.sh/provisioning-timeout", "45"),
        ("bigfleet.lucy.sh/resources", "pod-eni=9"),
        ("bigfleet.lucy.sh/resources", "example.com/device=-1"),
        ("capacity/memory", "500mb"),
        ("capacity/labels", "a=$(reboot)"),
        ("capacity/taints", "gpu=true"),
    ] {
        let rig = Rig::new();
        rig.annotate(key, value);
        let problem = rig.problem().await;
        assert!(
            problem.contains(&format!("{} is {value:?}; use", key.split_once('/').unwrap().1)),
            "{problem}"
        );
    }
}

#[tokio::test]
async fn a_node_class_that_cannot_launch_keeps_its_slots_and_outdates_no_host() {
    for (key, path, value, expected) in [
        ("clusters/prod", "spec paused", json!(true), "Cluster prod is paused"),
        (DEPLOYMENT, "spec clusterName", json!("x"), "Cluster x does not exist"),
        (
            DEPLOYMENT,
            "metadata annotations cluster.x-k8s.io/cluster-api-autoscaler-node-group-max-size",
            json!("3"),
            "cluster-autoscaler also",
        ),
        (
            DEPLOYMENT,
            "spec template spec bootstrap configRef name",
            json!("x"),
            "BootTemplate x does not exist",
        ),
        (
            DEPLOYMENT,
            "spec template spec bootstrap configRef apiGroup",
            json!("x"),
            "no kind BootTemplate in x",
        ),
    ] {
        let rig = Rig::new();
        rig.set(key, path, value);
        assert!(rig.problem().await.contains(expected), "{expected}");
        assert_eq!(rig.class().await.revision, "");
        assert!(rig.launch("op-1").await.unwrap_err().is_untouched());
    }
}

#[tokio::test]
async fn two_clusters_may_not_share_an_id() {
    let rig = Rig::new();
    let mut other = rig.server.lock().objects[DEPLOYMENT].clone();
    other["metadata"]["namespace"] = json!("other");
    rig.server.lock().objects.insert("machinedeployments/web2".into(), other);
    assert!(rig.problem().await.starts_with("Cluster other/prod also has the id prod"));
}

#[tokio::test]
async fn only_a_change_to_new_hosts_changes_the_revision() {
    let rig = Rig::new();
    for (key, path, changes) in [
        (DEPLOYMENT, "spec replicas", false),
        (DEPLOYMENT, "metadata annotations bigfleet.lucy.sh/price-per-hour", false),
        (DEPLOYMENT, "spec template spec version", true),
        ("vmtemplates/t", "spec template spec image", true),
        ("boottemplates/t", "spec template spec files", true),
    ] {
        let before = rig.class().await.revision;
        rig.set(key, path, "7");
        assert_eq!(rig.class().await.revision != before, changes, "{path}");
    }
}

#[tokio::test]
async fn a_lost_response_gives_one_machine_that_no_machine_set_selects() {
    let rig = Rig::new();
    rig.server.lock().fault = Some(504);
    rig.launch("op-1").await.unwrap();
    assert_eq!(rig.launched(), ["boots/bigfleet-op-1", MACHINE, "vms/bigfleet-op-1"]);
    let objects = &rig.server.lock().objects;
    let labels = json!({"bigfleet-provider": "ours", "cluster.x-k8s.io/cluster-name": "prod", "node-role.kubernetes.io/web": ""});
    assert_eq!(objects[MACHINE]["metadata"]["labels"], labels);
    assert_eq!(objects["vms/bigfleet-op-1"]["apiVersion"], "lab/v1");
}

#[tokio::test]
async fn a_denied_launch_names_the_permission_and_leaves_nothing() {
    let rig = Rig::new();
    rig.server.lock().fault = Some(403);
    let error = rig.launch("op-1").await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "the provider may not create machines.cluster.x-k8s.io; add that to its role"
    );
    assert!(error.is_untouched() && rig.launched().is_empty());
}

#[tokio::test]
async fn a_host_follows_its_machine_and_is_drained_with_a_limit() {
    let rig = Rig::new();
    rig.launch("op-1").await.unwrap();
    for (path, value, state) in [
        ("metadata creationTimestamp", json!(jiff::Timestamp::now().to_string()), HostState::Starting),
        ("metadata creationTimestamp", json!(LONG_AGO), HostState::Refused),
        ("spec providerID", json!("lab://1"), HostState::Starting),
        ("status conditions", json!([{"type": "NodeReady", "status": "True"}]), HostState::Ready),
        ("status", json!({"nodeRef": {"name": "unreachable"}}), HostState::Starting),
        ("metadata deletionTimestamp", json!(LONG_AGO), HostState::Terminating),
    ] {
        rig.set(MACHINE, path, value);
        let host = rig.platform.hosts().await.unwrap().remove(0);
        assert_eq!(host.state, state, "{path}");
        assert_eq!(host.has_node, ["status", "metadata deletionTimestamp"].contains(&path), "{path}");
    }
    let host = rig.platform.hosts().await.unwrap().remove(0);
    for _ in 0..2 {
        rig.platform.terminate(&host, Duration::ZERO).await.unwrap();
    }
    let server = rig.server.lock();
    assert!(
        server
            .requests
            .contains(&("PATCH".into(), json!({"spec": {"deletion": {"nodeDrainTimeoutSeconds": 1}}})))
    );
    assert!(!server.objects.contains_key(MACHINE));
}

#[tokio::test]
async fn the_sweep_deletes_only_its_own_old_clones_without_a_machine() {
    let rig = Rig::new();
    let operations = ["orphan", "foreign", "young", "waiting"];
    for operation in operations {
        rig.launch(operation).await.unwrap();
        rig.set(&format!("vms/bigfleet-{operation}"), "metadata creationTimestamp", LONG_AGO);
    }
    rig.server.lock().objects.retain(|key, _| !key.starts_with("machines/") || key.ends_with("waiting"));
    rig.set("vms/bigfleet-foreign", "metadata labels bigfleet-provider", "theirs");
    rig.set("vms/bigfleet-young", "metadata creationTimestamp", jiff::Timestamp::now().to_string());
    rig.platform.sweep().await.unwrap();
    assert_eq!(
        operations.map(|it| rig.launched().contains(&format!("vms/bigfleet-{it}"))),
        [false, true, true, true]
    );
}

#[tokio::test]
async fn the_machines_of_a_former_name_are_counted_and_not_adopted() {
    let rig = Rig::new();
    for operation in ["op-1", "op-2"] {
        rig.launch(operation).await.unwrap();
    }
    rig.set(MACHINE, "metadata labels bigfleet-provider", "former");
    assert_eq!(rig.platform.other_providers().await.unwrap(), [("former".to_owned(), 1)].into());
    assert_eq!(rig.platform.hosts().await.unwrap().len(), 1);
}

#[tokio::test]
async fn five_hundred_hosts_are_listed_with_two_requests() {
    let rig = Rig::new();
    for n in 0..501 {
        rig.launch(&format!("op-{n}")).await.unwrap();
    }
    rig.set(MACHINE, "metadata labels bigfleet-provider", "theirs");
    rig.server.lock().requests.clear();
    assert_eq!(rig.platform.hosts().await.unwrap().len(), 500);
    assert_eq!(rig.server.lock().requests.len(), 2);
}
