//! The nodes, pods and volumes of a cluster, as `kubectl get` or the API server gives them.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use bigfleet_input::{Limits, ParseError, Refused};
use bigfleet_kubernetes::observe;
use bigfleet_operator::io::Input;
use bigfleet_operator::placement::{
    Budget, CapacityPool, Claim, Conversion, Labels, Observation, PodSpec, Volume, volume_protections,
};
use bigfleet_types::{Resources, UnixNanos, keys};
use k8s_openapi::api::core::v1;

use crate::objects;
use crate::workload::{MAX_PODS, Workload};

/// Kubernetes' documented limit for one cluster is 5,000.
const MAX_NODES: usize = 15_000;

/// A namespace and a name.
pub(super) type Name = (String, String);

#[derive(Debug)]
pub(super) struct Node {
    pub(super) object: Arc<bigfleet_operator::objects::Node>,
    pub(super) allocatable: Resources,
}

#[derive(Debug)]
pub(super) struct Pod {
    /// The pod as if it were new.
    pub(super) workload: Workload,
    pub(super) node: Option<String>,
    /// For a DaemonSet or static pod, a name that it shares with those of the other nodes.
    pub(super) daemon: Option<String>,
    /// `None` if the input does not say.
    pub(super) created: Option<UnixNanos>,
}

/// What has been read of one cluster. An object that is read twice counts once.
#[derive(Debug, Default)]
pub struct Cluster {
    pub(super) nodes: BTreeMap<String, Node>,
    /// Without those that have finished or are being deleted.
    pub(super) pods: BTreeMap<Name, Pod>,
    pub(super) namespaces: Vec<Observation>,
    claims: BTreeMap<Name, Claim>,
    volumes: BTreeMap<String, Volume>,
    pub(super) budgets: BTreeMap<Name, Budget>,
    /// CapacityPools, and NodePools as they would be converted.
    pub(super) pools: BTreeMap<String, CapacityPool>,
    has_node_pool: bool,
    /// Replicas share their spec, which is most of a pod.
    specs: HashSet<Arc<PodSpec>>,
    pub(super) assumptions: Vec<String>,
}

impl Cluster {
    /// The size of one file.
    pub const LIMITS: Limits = Limits::of_bytes(512 << 20);

    /// Adds the objects of a file or of an API server's page, in YAML or JSON. Kinds that do not matter are skipped.
    ///
    /// # Errors
    /// The first wrong field, or the first object above the limits of 15,000 nodes and 150,000 pods.
    pub fn read(&mut self, text: &str) -> Result<(), ParseError> {
        objects::each(text, Self::LIMITS, |kind, node| self.add(kind, node))
    }

    pub(crate) fn add(&mut self, kind: &str, node: bigfleet_input::Node<'_>) -> Result<(), Refused> {
        match kind {
            "Node" => self.add_node(&node.deserialize()?)?,
            "Pod" => self.add_pod(node.deserialize()?)?,
            "Namespace" => self.namespaces.extend(observe::namespace(&node.deserialize()?)),
            "PersistentVolumeClaim" => {
                let mut claim: v1::PersistentVolumeClaim = node.deserialize()?;
                claim.metadata.namespace = Some(objects::namespace(&claim.metadata).into());
                if let Some(Observation::Claim(name, Some(claim))) = observe::claim(&claim) {
                    self.claims.insert(name, claim);
                }
            }
            "PersistentVolume" => {
                if let Some(Observation::Volume(name, Some(volume))) = observe::volume(&node.deserialize()?) {
                    self.volumes.insert(name, volume);
                }
            }
            "PodDisruptionBudget" => {
                if let Some(Observation::Budget(name, Some(budget))) = observe::budget(&node.deserialize()?) {
                    self.budgets.insert(name, budget);
                }
            }
            "CapacityPool" => {
                let pool = CapacityPool::new(&objects::value(node)?);
                self.pools.insert(pool.name.clone(), pool);
            }
            "NodePool" => {
                let pool = CapacityPool::new(&Conversion::of(&objects::value(node)?).object);
                self.pools.entry(pool.name.clone()).or_insert(pool);
                self.has_node_pool = true;
            }
            _ => {}
        }
        Ok(())
    }

    /// The pods that do not belong to their node, each with that node's labels if it is known.
    pub(crate) fn workloads(&self) -> impl Iterator<Item = (&Workload, Option<&Labels>)> {
        self.pods.values().filter(|pod| pod.daemon.is_none()).map(|pod| {
            let node = pod.node.as_ref().and_then(|name| self.nodes.get(name));
            (&pod.workload, node.map(|node| &node.object.labels))
        })
    }

    /// The pods of DaemonSets.
    pub(crate) fn daemons(&self) -> impl Iterator<Item = &Workload> {
        self.pods
            .values()
            .filter(|pod| pod.daemon.is_some() && !pod.workload.spec.mirror)
            .map(|pod| &pod.workload)
    }

    /// Adds a line to the report's assumptions, such as a kind that could not be read.
    pub fn assume(&mut self, text: String) {
        self.assumptions.push(text);
    }

    pub(super) fn has_karpenter(&self) -> bool {
        self.has_node_pool
            || self.nodes.values().any(|node| node.object.labels.contains_key(keys::POOL_KARPENTER))
    }

    pub(super) fn volume_of(&self, claim: &Name) -> Option<&Volume> {
        self.volumes.get(self.claims.get(claim)?.volume.as_ref()?)
    }

    /// See [`volume_protections`].
    pub(super) fn kept_for_volumes(&self) -> BTreeMap<String, String> {
        volume_protections(self.nodes.values().map(|node| &node.object), &self.claims, &self.volumes)
    }

    fn add_node(&mut self, node: &v1::Node) -> Result<(), Refused> {
        objects::check_amounts(node.status.as_ref().and_then(|status| status.allocatable.as_ref()))
            .map_err(|refused| refused.within("allocatable").within("status"))?;
        let Some(Input::Node(object, status)) = observe::node(node) else { return Err(no_name()) };
        self.nodes.insert(object.name.clone(), Node { object, allocatable: status.allocatable });
        match self.nodes.len() {
            ..=MAX_NODES => Ok(()),
            _ => {
                Err(Refused::here(format_args!("is above the limit of {MAX_NODES} nodes; give one cluster")))
            }
        }
    }

    fn add_pod(&mut self, mut pod: v1::Pod) -> Result<(), Refused> {
        objects::check_spec(pod.spec.as_ref())?;
        let meta = &mut pod.metadata;
        let key = (objects::namespace(meta).to_owned(), meta.name.clone().ok_or_else(no_name)?);
        // The replacement of a pod that is being deleted is counted instead. A StatefulSet has none yet.
        let is_replaced = objects::controller(meta).is_none_or(|owner| owner.kind != "StatefulSet");
        if meta.deletion_timestamp.take().is_some() && is_replaced {
            return Ok(());
        }
        (meta.namespace, meta.uid) = (Some(key.0.clone()), Some(format!("{}/{}", key.0, key.1)));
        let node = pod.spec.as_mut().and_then(|spec| spec.node_name.take()).filter(|name| !name.is_empty());
        let (kind, name) = owner(&pod);
        let display = objects::display(kind, Some(&format!("{}/{name}", key.0)));
        let Some(mut workload) = Workload::of(display.as_str().into(), &pod) else { return Ok(()) };
        workload.spec = self.specs.get(&workload.spec).cloned().unwrap_or(workload.spec);
        self.specs.insert(workload.spec.clone());
        let created = pod
            .metadata
            .creation_timestamp
            .as_ref()
            .and_then(|time| Some(UnixNanos(time.0.as_nanosecond().try_into().ok()?)));
        let daemon = match kind {
            // A static pod's name ends in that of its node.
            _ if workload.spec.mirror => {
                Some(key.1.trim_end_matches(node.as_deref().unwrap_or("")).to_owned())
            }
            _ => (kind == "DaemonSet" || workload.spec.daemon).then_some(display),
        };
        self.pods.insert(key, Pod { workload, node, daemon, created });
        match self.pods.len() as u64 {
            ..=MAX_PODS => Ok(()),
            _ => Err(Refused::here(format_args!("is above the limit of {MAX_PODS} pods; give one cluster"))),
        }
    }
}

fn no_name() -> Refused {
    Refused::at("name", "is missing; give the object as kubectl prints it").within("metadata")
}

/// The kind and name by which users know a pod's workload.
fn owner(pod: &v1::Pod) -> (&str, &str) {
    let meta = &pod.metadata;
    let Some(owner) = objects::controller(meta) else { return ("Pod", objects::name(meta)) };
    let hash = meta.labels.as_ref().and_then(|labels| labels.get("pod-template-hash"));
    match hash.and_then(|hash| owner.name.strip_suffix(hash)?.strip_suffix('-')) {
        Some(name) if owner.kind == "ReplicaSet" => ("Deployment", name),
        _ => (&owner.kind, &owner.name),
    }
}
