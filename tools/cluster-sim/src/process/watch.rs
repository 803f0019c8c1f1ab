//! Converts simulated watch events into the operator core's inputs, using the real shell's conversions.

use bigfleet_kubernetes::observe;
use bigfleet_operator::io::Input;
use bigfleet_operator::objects;
use bigfleet_operator::placement::Observation;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use crate::class::text_map;
use crate::kube::matching::NAMESPACE_NAME;
use crate::kube::objects::{Phase, Pod};
use crate::kube::{Change, Cluster, Kind};
use crate::time::Stream;

pub(super) fn stream(change: &Change) -> Stream {
    let (Change::Put(kind, _) | Change::Deleted { kind, .. }) = change;
    match kind {
        Kind::Pod => Stream::Pods,
        Kind::Node => Stream::Nodes,
        Kind::Request => Stream::Requests,
        _ => Stream::OtherObjects,
    }
}

/// `None` for an object that has been deleted since; its deletion follows.
pub(super) fn input(cluster: &Cluster, change: &Change) -> Option<Input> {
    let observation = match change {
        Change::Put(kind, name) => match kind {
            Kind::Pod => observe::pod(&cluster.pods.get(name)?.object),
            Kind::Node => return observe::node(&cluster.nodes.get(name)?.object),
            Kind::Request => return observe::request(cluster.requests.get(name)?),
            Kind::DaemonSet => observe::daemon_set(cluster.daemon_sets.get(name)?),
            Kind::ReplicaSet => observe::replica_set(cluster.replica_sets.get(name)?),
            Kind::StatefulSet => observe::stateful_set(cluster.stateful_sets.get(name)?),
            Kind::Budget => observe::budget(cluster.budgets.get(name)?),
            Kind::Claim => observe::claim(cluster.claims.get(name)?),
            Kind::Volume => observe::volume(cluster.volumes.get(name)?),
            Kind::StorageClass => observe::storage_class(cluster.storage_classes.get(name)?),
            Kind::Other(kind) => observe::optional(kind, cluster.other(kind, name)?).ok()?,
            Kind::Namespace => {
                let mut namespace = Namespace::default();
                namespace.metadata.name = Some(name.clone());
                namespace.metadata.labels = Some(text_map(&[(NAMESPACE_NAME, name)]));
                observe::namespace(&namespace)
            }
        },
        Change::Deleted { kind, namespace, name, uid } => {
            let meta = ObjectMeta {
                namespace: Some(namespace.clone()),
                name: Some(name.clone()),
                uid: Some(uid.clone()),
                ..ObjectMeta::default()
            };
            let (name, uid) = (name.clone(), uid.as_str().into());
            Some(match kind {
                Kind::Pod => Observation::PodGone(uid),
                Kind::Node => return Some(Input::NodeGone(name)),
                Kind::Request => return Some(Input::RequestGone(uid)),
                Kind::DaemonSet => Observation::DaemonSet(uid, None),
                Kind::ReplicaSet | Kind::StatefulSet => Observation::Controller(uid, None),
                Kind::Budget => Observation::Budget((namespace.clone(), name), None),
                Kind::Claim => Observation::Claim((namespace.clone(), name), None),
                Kind::Volume => Observation::Volume(name, None),
                Kind::StorageClass => Observation::StorageClass(name, None),
                Kind::Namespace => Observation::Namespace(name, None),
                Kind::Other(kind) => observe::optional_gone(kind, &meta)?,
            })
        }
    };
    observation.map(Input::from)
}

/// The observation that follows that of a pod, ReplicaSet or StatefulSet.
pub(super) fn follow_up(cluster: &Cluster, change: &Change) -> Option<Observation> {
    match change {
        Change::Put(Kind::Pod, name) => observe::scheduling_failure(&cluster.pods.get(name)?.object),
        Change::Put(Kind::ReplicaSet, name) => observe::replica_set_scale(cluster.replica_sets.get(name)?),
        Change::Put(Kind::StatefulSet, name) => observe::stateful_set_scale(cluster.stateful_sets.get(name)?),
        _ => None,
    }
}

/// A pod of a node that is being drained.
pub(super) fn drained_pod(pod: &Pod) -> Input {
    Input::Pod(
        objects::Pod {
            uid: pod.uid().into(),
            namespace: pod.namespace().to_owned(),
            name: pod.name().to_owned(),
            node: pod.node().unwrap_or_default().to_owned(),
            finished: pod.phase == Phase::Succeeded,
            deleting: pod.deletion.is_some(),
            daemon_set: pod.is_owned_by("DaemonSet"),
            mirror: false,
            operator_itself: false,
            naked: pod.owner_uid().is_none(),
            termination_grace: pod.grace(),
        }
        .into(),
    )
}
