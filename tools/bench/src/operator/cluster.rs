//! A cluster whose nodes, Deployments and budgets grow in proportion to its pods.
//!
//! Every node has 16 CPUs and 25 pods: two of DaemonSets, and one of each of the 23 Deployments of its block of 30 nodes. Over
//! three CPUs are free on each, but its largest pod needs four, so scale-down searches and finds no node to remove.

use std::collections::BTreeMap;

use anyhow::Result;
use bigfleet_kubernetes::{crd, observe};
use bigfleet_operator::io::Input;
use bigfleet_operator::placement::{CapacityPool, Observation};
use bigfleet_proto::v1alpha1::{MachineState, NodeStateUpdate, PriceList, PricedOffering};
use bigfleet_types::{attributes, keys};
use k8s_openapi::api::apps::v1::{DaemonSet, ReplicaSet};
use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use serde_json::json;

use super::driver::Driver;
use super::objects::{Template, parse};
use crate::catalogue::ZONES;
use crate::factory::cluster;
use crate::realistic::amounts;

pub(super) const PODS_PER_NODE: u32 = 25;
pub(super) const BLOCK: u32 = 30;
pub(super) const DEPLOYMENTS_PER_BLOCK: u32 = 23;
const POOLS: [&str; 3] = ["general", "batch", "overflow"];
const NAMESPACES: u32 = 20;

/// An object as a watch delivers it.
pub(super) enum Object {
    Pod(Box<Pod>),
    Request(Box<crd::CapacityRequest>),
    Node(Box<Node>),
    ReplicaSet(Box<ReplicaSet>),
    DaemonSet(Box<DaemonSet>),
    Budget(Box<PodDisruptionBudget>),
}

impl Object {
    /// The conversion that the operator's watches make.
    pub(super) fn input(&self) -> Option<Input> {
        match self {
            Self::Pod(pod) => observe::pod(pod).map(Input::from),
            Self::Request(request) => observe::request(request),
            Self::Node(node) => observe::node(node),
            Self::ReplicaSet(set) => observe::replica_set(set).map(Input::from),
            Self::DaemonSet(set) => observe::daemon_set(set).map(Input::from),
            Self::Budget(budget) => observe::budget(budget).map(Input::from),
        }
    }
}

/// Builds the cluster's objects.
pub(super) struct Cluster {
    daemon_sets: [Template; 2],
    /// The labels that each pool gives its nodes.
    pool_labels: [BTreeMap<String, String>; POOLS.len()],
    pods: u64,
}

impl Cluster {
    pub(super) fn new() -> Result<Self> {
        let requests = amounts(100, 128, 0).to_strings();
        let set = |name| Template::new("kube-system", name, ("DaemonSet", name), &requests, json!({}));
        let mut driver = Driver::new();
        pools().for_each(|pool| driver.observe(pool));
        driver.connect([])?;
        let pool_labels = POOLS.map(|name| {
            let mut labels = BTreeMap::from([(keys::POOL.to_owned(), name.to_owned())]);
            driver.core.complete_node(&mut labels);
            labels
        });
        Ok(Self { daemon_sets: [set("network")?, set("logs")?], pool_labels, pods: 0 })
    }

    pub(super) fn daemon_sets(&self) -> Result<Vec<Object>> {
        self.daemon_sets.iter().map(|set| Ok(Object::DaemonSet(set.controller()?))).collect()
    }

    /// All objects of the block that begins at node `first`, without nodes from `end` on.
    pub(super) fn block(&mut self, first: u32, end: u32) -> Result<Vec<Object>> {
        let (nodes, mut objects) = (first..end.min(first + BLOCK), Vec::new());
        for number in nodes.clone() {
            objects.extend(self.node(number)?);
        }
        for slot in 0..DEPLOYMENTS_PER_BLOCK {
            let template = deployment(first / BLOCK, slot)?;
            objects.push(Object::ReplicaSet(template.controller()?));
            if slot % 4 == 3 {
                objects.push(Object::Budget(template.budget()?));
            }
            for node in nodes.clone() {
                let pod = template.pod(self.next_pod(), Some(node_name(node)));
                objects.push(Object::Request(Template::request(&pod, true)?.into()));
                objects.push(Object::Pod(pod.into()));
            }
        }
        Ok(objects)
    }

    /// A Ready node and its DaemonSet pods.
    pub(super) fn node(&mut self, number: u32) -> Result<Vec<Object>> {
        let (name, mut labels) = (node_name(number), machine_labels(number));
        labels.extend([
            (keys::HOSTNAME.to_owned(), name.clone()),
            ("kubernetes.io/os".to_owned(), "linux".to_owned()),
            ("bigfleet.lucy.sh/machine-id".to_owned(), machine_id(number)),
        ]);
        labels.extend(self.pool_labels[pool_of(number)].clone());
        let since = "2023-01-01T00:00:00Z";
        let mut objects = vec![Object::Node(parse(json!({
            "metadata": {"name": name, "uid": format!("uid-{name}"), "labels": labels, "creationTimestamp": since},
            "spec": {"providerID": format!("cloud:///region/{}", machine_id(number))},
            "status": {
                "allocatable": {"cpu": "15890m", "memory": "58Gi", "pods": "110", "ephemeral-storage": "100Gi"},
                "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": since}],
            },
        }))?)];
        for at in 0..self.daemon_sets.len() {
            let pod = self.next_pod();
            objects.push(Object::Pod(self.daemon_sets[at].pod(pod, Some(name.clone())).into()));
        }
        Ok(objects)
    }

    /// A further replica: first Unschedulable with a new request, then acknowledged and bound to a node.
    pub(super) fn new_pod(&mut self, template: &Template, node: u32) -> Result<[Vec<Object>; 2]> {
        let number = self.next_pod();
        let state = |node: Option<String>| -> Result<_> {
            let (acknowledged, pod) = (node.is_some(), template.pod(number, node));
            let request = Template::request(&pod, acknowledged)?;
            Ok(vec![Object::Pod(pod.into()), Object::Request(request.into())])
        };
        Ok([state(None)?, state(Some(node_name(node)))?])
    }

    fn next_pod(&mut self) -> u64 {
        self.pods += 1;
        self.pods
    }
}

/// Pools of equal weight, so that the cluster is at rest.
pub(super) fn pools() -> impl Iterator<Item = Observation> {
    POOLS.into_iter().map(|name| {
        let object = json!({"metadata": {"name": name}, "spec": {"limits": {"nodes": "100000"}}});
        Observation::Pool(name.to_owned(), Some(Box::new(CapacityPool::new(&object))))
    })
}

/// The position in [`POOLS`] of a node's pool.
fn pool_of(node: u32) -> usize {
    (node / BLOCK) as usize % POOLS.len()
}

/// A fifth of the Deployments are spread over zones and a seventh have one pod per node.
pub(super) fn deployment(block: u32, slot: u32) -> Result<Template> {
    let name = format!("app-{block}-{slot}");
    let millicores = if slot == 0 { 4000 } else { 250 * i64::from(1 + slot % 2) };
    let constraints = match (slot % 5, slot % 7) {
        (1, _) => Template::zone_spread(&name),
        (_, 2) => Template::affinity("podAntiAffinity", &name, keys::HOSTNAME),
        _ => json!({}),
    };
    let requests = amounts(millicores, 512 + 64 * i64::from(slot), 0).to_strings();
    Template::new(
        &format!("team-{}", block % NAMESPACES),
        &name,
        ("ReplicaSet", &name),
        &requests,
        constraints,
    )
}

/// A Deployment whose pods fit only on an empty node.
pub(super) fn large_deployment(number: u32) -> Result<Template> {
    let name = format!("large-{number}");
    Template::new("team-0", &name, ("ReplicaSet", &name), &amounts(14_000, 1024, 0).to_strings(), json!({}))
}

/// The shard's state update for a node's machine.
pub(super) fn machine(number: u32) -> NodeStateUpdate {
    NodeStateUpdate {
        machine_id: machine_id(number),
        provider_id: machine_id(number),
        cluster_id: cluster(0).to_string(),
        state: MachineState::Configured.into(),
        labels: machine_labels(number),
        resources: Some((&amounts(16_000, 65_536, 0)).into()),
        price_per_hour: 0.768,
        ..NodeStateUpdate::default()
    }
}

/// 300 instance types, whose price per core is at least that of the cluster's own. A merge saves too little on any.
pub(super) fn prices() -> PriceList {
    let keys = BTreeMap::from([(attributes::ARCH, "amd64"), (attributes::ACCELERATOR, "false")]);
    let offering = |number: u32| {
        let (cores, family) = (2 << (number % 6), number / 6);
        PricedOffering {
            instance_type: format!("f{family}-{cores}"),
            capacity_type: "on-demand".to_owned(),
            resources: [
                ("cpu".to_owned(), cores.to_string()),
                ("memory".to_owned(), format!("{}Gi", 4 * cores)),
            ]
            .into(),
            label_values: keys.values().map(|value| (*value).to_owned()).collect(),
            price_per_hour: f64::from(cores) * (0.048 + 0.0005 * f64::from(family)),
            ..PricedOffering::default()
        }
    };
    let label_keys = keys.keys().map(|key| (*key).to_owned()).collect();
    PriceList { offerings: (0..300).map(offering).collect(), label_keys }
}

fn machine_labels(number: u32) -> BTreeMap<String, String> {
    let zone = ZONES[number as usize % ZONES.len()];
    let labels = [(keys::INSTANCE_TYPE, "m16"), (keys::ZONE, zone), (keys::POOL, POOLS[pool_of(number)])];
    labels.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn machine_id(number: u32) -> String {
    format!("i-{number:017x}")
}

fn node_name(number: u32) -> String {
    format!("node-{number:06}")
}
