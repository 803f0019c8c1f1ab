//! What has happened in one run. `providers/karpenter/e2e/hour.py` writes the same as JSON for a real one.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_cluster_sim::{Event, World};
use bigfleet_types::{MachineState, keys};
use serde::Deserialize;

use crate::load::Load;

/// Times are in seconds since the run began.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Record {
    pub(crate) samples: Vec<Sample>,
    /// The time of each, and the reason for the removal of its node.
    pub(crate) evictions: Vec<(f64, String)>,
    pub(crate) bindings: Vec<Binding>,
}

/// The hosts at one time. They count since the previous sample.
#[derive(Debug, Deserialize)]
pub(crate) struct Sample {
    pub(crate) at: f64,
    /// The types of all hosts that are billed.
    pub(crate) hosts: Vec<String>,
    /// The types of those that have left their cluster.
    pub(crate) left: Vec<String>,
    pub(crate) nodes: Vec<Node>,
}

/// A Ready node.
#[derive(Debug, Deserialize)]
pub(crate) struct Node {
    pub(crate) cluster: usize,
    pub(crate) instance_type: String,
    pub(crate) is_cordoned: bool,
    /// The app of each pod.
    pub(crate) pods: Vec<usize>,
}

/// A pod that has got a node.
#[derive(Debug, Deserialize)]
pub(crate) struct Binding {
    pub(crate) at: f64,
    pub(crate) cluster: usize,
    pub(crate) app: usize,
    pub(crate) waited: f64,
}

/// The Ready nodes of all clusters, from the lines of [`World::summary`], such as `c0 node-1 cordoned: a3-1-x a4-1-y`.
pub(crate) fn nodes(world: &World, clusters: usize) -> Vec<Node> {
    let in_use = BTreeSet::from_iter((0..clusters).flat_map(|cluster| world.nodes(cluster)));
    let objects = (0..clusters).flat_map(|cluster| world.node_objects(cluster));
    let types = BTreeMap::from_iter(objects.filter_map(|node| {
        Some((node.metadata.name.as_deref()?, node.metadata.labels.as_ref()?.get(keys::INSTANCE_TYPE)?))
    }));
    let node = |line: &str| {
        let (head, pods) = line.split_once(':').filter(|(head, _)| !head.ends_with("NotReady"))?;
        let mut words = head.split(' ');
        let cluster = words.next()?.strip_prefix('c')?.parse().ok()?;
        let instance_type = types.get(words.next().filter(|name| in_use.contains(*name))?)?.to_string();
        let pods = pods.split_whitespace().filter_map(Load::app_of).collect();
        Some(Node { cluster, instance_type, is_cordoned: words.next().is_some(), pods })
    };
    world.summary().lines().filter_map(node).collect()
}

/// The reason in an Event such as `the node is not needed (underused, saving ...)`. Users have no other record of it.
fn reason(message: &str) -> Option<&str> {
    message.split_once('(')?.1.split([',', ')']).next()
}

impl Record {
    pub(crate) fn sample(&mut self, world: &World, clusters: usize) {
        let types = |wanted: fn(MachineState) -> bool| {
            let hosts = world.provider_machines().filter(|machine| wanted(machine.state));
            hosts.map(|host| host.instance_type.to_string()).collect()
        };
        self.samples.push(Sample {
            at: world.elapsed().as_secs_f64(),
            hosts: types(|state| state != MachineState::Speculative),
            left: types(|state| matches!(state, MachineState::Idle | MachineState::Deleting)),
            nodes: nodes(world, clusters),
        });
    }

    /// Adds the evictions and the bindings of a run that has ended. A pod waits from when it is Unschedulable.
    pub(crate) fn finish(&mut self, world: &World) {
        let (mut since, mut reasons) = (BTreeMap::new(), BTreeMap::new());
        for entry in world.history() {
            let (Some(cluster), at) = (entry.cluster, entry.at.as_secs_f64()) else { continue };
            match &entry.event {
                Event::Unschedulable { pod } => drop(since.insert((cluster, pod), at)),
                Event::Bound { pod, .. } => {
                    let waited = at - since.remove(&(cluster, pod)).unwrap_or(at);
                    self.bindings.extend(Load::app_of(pod).map(|app| Binding { at, cluster, app, waited }));
                }
                Event::Told { object, reason: "BigFleetReclaim", message, .. } => {
                    reasons.insert(object.trim_start_matches("Node/"), reason(message));
                }
                Event::Evicted { node, .. } => {
                    let reason = reasons.get(node.as_str()).copied().flatten().unwrap_or("other");
                    self.evictions.push((at, reason.to_owned()));
                }
                _ => {}
            }
        }
    }
}
