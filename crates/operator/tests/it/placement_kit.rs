//! A core with placement under test. Closed loops with a scheduler and a shard are in `bigfleet-cluster-sim`.

use std::sync::Arc;

use bigfleet_operator::io::Input;
use bigfleet_operator::objects::{Node, NodeStatus};
use bigfleet_operator::placement::{Config, Effect, Observation, Owner, Pod, PodSpec};
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::shard_message::Payload as Down;
use bigfleet_proto::v1alpha1::{
    Acknowledgement, CapacityNeed, ClusterCapacityNeeds, LabelValues, MachineState, NodeReport,
    NodeStateUpdate, PlacementUpdate,
};
use bigfleet_proto::validate::rollup;
use bigfleet_types::{ClusterId, Resources, Rounding, keys};

use crate::core_kit::{CLUSTER, Rig, node, request, state_update, strings};

pub(crate) fn resources(pairs: &[(&str, &str)]) -> Resources {
    Resources::parse(pairs.iter().copied(), Rounding::Up).unwrap()
}

/// The spec of the replicas of a ReplicaSet.
pub(crate) fn spec(workload: &str, cpu: &str) -> PodSpec {
    let mut owner = Owner::default();
    (owner.uid, owner.kind) = (workload.into(), "ReplicaSet".to_owned());
    owner.name = workload.to_owned();
    let mut spec = PodSpec::default();
    (spec.namespace, spec.labels) = ("ns".to_owned(), strings(&[("app", workload)]));
    (spec.owner, spec.requests) = (Some(owner), resources(&[("cpu", cpu)]));
    spec
}

/// A pod that is bound to `node`, or Unschedulable. It has its demand, for a core that takes that from pods.
pub(crate) fn pod(name: &str, spec: &PodSpec, node: Option<&str>) -> Pod {
    let (mut spec, mut demand) = (spec.clone(), request("", &[]));
    demand.resources = spec.requests.to_strings();
    spec.demand = Some(Arc::new(demand));
    let mut pod = Pod::default();
    (pod.uid, pod.name, pod.spec) = (name.into(), name.into(), Arc::new(spec));
    (pod.node, pod.unschedulable) = (node.map(Arc::from), node.is_none());
    pod
}

impl Rig {
    /// Placement is enabled, and nothing is synced or connected.
    pub(crate) fn with_placement() -> Self {
        Self::with(|core| core.placement = Some(Config::default()))
    }

    /// Synced, and connected to a shard with placement.
    pub(crate) fn placing() -> Self {
        Self::placing_with(|_| {})
    }

    pub(crate) fn placing_with(change: impl FnOnce(&mut Config)) -> Self {
        let mut config = Config::default();
        change(&mut config);
        let mut rig = Self::with(|core| core.placement = Some(config));
        rig.input(Input::Synced);
        rig.observe(Observation::Synced);
        rig.connect_placing();
        rig
    }

    pub(crate) fn connect_placing(&mut self) {
        self.connect_placing_without_resync();
        self.ack("resync");
    }

    pub(crate) fn connect_placing_without_resync(&mut self) {
        self.input(Input::Connected);
        self.frame(Down::Ack(Acknowledgement {
            echo: "hello".to_owned(),
            placement: true,
            ..Default::default()
        }));
        // Every pod waits for the taints that the fleet's machines declare.
        let labels = vec![LabelValues { key: keys::TAINTS.to_owned(), ..Default::default() }];
        self.frame(Down::PlacementUpdate(PlacementUpdate { labels, ..Default::default() }));
    }

    pub(crate) fn observe(&mut self, input: impl Into<Input>) {
        self.core.handle(self.now, input.into());
        self.seconds(0);
    }

    /// A pod with its request: bound to `node`, or Unschedulable.
    pub(crate) fn add_pod(&mut self, name: &str, spec: &PodSpec, node: Option<&str>) {
        let pod = pod(name, spec, node);
        let mut request = request(&format!("request-{name}"), &[]);
        (request.resources, request.acknowledged) = (spec.requests.to_strings(), true);
        self.core.handle(self.now, Observation::Pod(pod).into());
        self.observe(Input::Request(Arc::new(request), Some(name.into())));
        if let Some(node) = node {
            self.pods.get_or_insert_default().push(Arc::new(crate::core_kit::pod(name, node)));
        }
    }

    /// A Configured machine `m-N` with the Ready 8-CPU node `n-N`.
    pub(crate) fn add_machine(&mut self, number: u32) {
        let update = NodeStateUpdate {
            labels: strings(&[(keys::INSTANCE_TYPE, "m")]),
            price_per_hour: 0.4,
            ..state_update(&format!("m-{number}"), MachineState::Configured)
        };
        self.put_node(number, |_| {});
        self.frame(Down::NodeStateUpdate(update));
    }

    pub(crate) fn put_node(&mut self, number: u32, change: impl FnOnce(&mut Node)) {
        let mut node = node(&format!("n-{number}"), &format!("m-{number}"));
        change(&mut node);
        let mut status = NodeStatus::default();
        (status.allocatable, status.ready_changed) =
            (resources(&[("cpu", "8"), ("pods", "110")]), Some(self.now));
        self.observe(Input::Node(Arc::new(node), status));
    }

    /// The newest roll-up, which the shard's validation must accept.
    pub(crate) fn rollup(&self) -> &ClusterCapacityNeeds {
        let newest = &self.rollups.last().expect("a roll-up").1;
        rollup::accept(&ClusterId::trusted(CLUSTER), newest).unwrap();
        newest
    }

    pub(crate) fn rows_with_units(&self) -> Vec<&CapacityNeed> {
        self.rollup().needs.iter().filter(|need| !need.units.is_empty()).collect()
    }

    pub(crate) fn report(&self) -> &NodeReport {
        self.rollups.iter().rev().find_map(|(_, rollup)| rollup.node_report.as_ref()).expect("a node report")
    }

    /// The use of each reported machine, by id.
    pub(crate) fn uses(&self) -> Vec<Use> {
        self.report().nodes.iter().map(|node| node.r#use()).collect()
    }

    /// The newest saved state among the effects since the last call.
    pub(crate) fn saved_state(&mut self) -> Option<String> {
        std::mem::take(&mut self.effects).into_iter().rev().find_map(|effect| match effect {
            Effect::SaveState(text) => Some(text),
            _ => None,
        })
    }
}
