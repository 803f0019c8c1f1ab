//! The Kubernetes objects that placement reads, reduced to the fields that affect scheduling.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{PenaltyBucket, Resources, UnixNanos};

use super::device_objects::ClaimSource;
use crate::objects::{CapacityRequest, LabelSelector, NodeTerm, Toleration, Uid};

/// Labels by key.
pub type Labels = BTreeMap<String, String>;

/// A pod that has not finished.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Pod {
    /// Its uid.
    pub uid: Uid,
    /// Its name.
    pub name: Arc<str>,
    /// The fields that it shares with its replicas.
    pub spec: Arc<PodSpec>,
    /// The node that it is bound to.
    pub node: Option<Arc<str>>,
    /// `status.nominatedNodeName`; for an unbound DaemonSet pod, the node that it was created for.
    pub nominated: Option<Arc<str>>,
    /// Whether its `PodScheduled` condition is false with the reason `Unschedulable`.
    pub unschedulable: bool,
    /// Whether scheduling gates hold it back.
    pub gated: bool,
    /// `metadata.deletionTimestamp`: when its grace period ends.
    pub deletion: Option<UnixNanos>,
    /// Whether it runs this operator.
    pub operator_itself: bool,
    /// Whether it serves.
    pub readiness: Readiness,
    /// `metadata.creationTimestamp`.
    pub created: UnixNanos,
    /// `status.startTime`.
    pub started: Option<UnixNanos>,
    /// For each of [`PodSpec::device_claims`], the name of the ResourceClaim that was made for it, or an empty text.
    pub generated_claims: Vec<String>,
    /// `metadata.deletionGracePeriodSeconds`.
    pub deletion_grace_seconds: Option<u32>,
    /// Whether its condition `DisruptionTarget` is true.
    pub is_evicted: bool,
}

/// Whether a pod serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Readiness {
    /// Its Ready condition is true.
    #[default]
    Ready,
    /// Its phase is Pending.
    Starting,
    /// It has started, and its Ready condition is not true.
    Unready,
}

/// The scheduling constraints of a pod. Replicas have equal ones.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct PodSpec {
    /// Its namespace.
    pub namespace: String,
    /// Its labels.
    pub labels: Labels,
    /// Its controller.
    pub owner: Option<Owner>,
    /// Whether it mirrors a static pod.
    pub mirror: bool,
    /// Its effective requests as the scheduler computes them, without the `pods` slot.
    pub requests: Resources,
    /// Its priority.
    pub priority: i32,
    /// The interruption penalty from its annotation, if valid.
    pub interruption: Option<PenaltyBucket>,
    /// The reclamation penalty from its annotation, if valid.
    pub reclamation: Option<PenaltyBucket>,
    /// `Some(false)` for `karpenter.sh/do-not-disrupt: "true"`, or for `cluster-autoscaler.kubernetes.io/safe-to-evict`
    /// with `"false"` or `"on-completion"`; else `Some(true)` for `safe-to-evict: "true"`.
    pub safe_to_evict: Option<bool>,
    /// `spec.nodeSelector`.
    pub node_selector: Labels,
    /// The terms of the required node affinity, of which one must match. `None` if there is no affinity.
    pub node_terms: Option<Vec<NodeTerm>>,
    /// Its tolerations.
    pub tolerations: Vec<Toleration>,
    /// The host ports of its containers and sidecars.
    pub host_ports: Vec<HostPort>,
    /// Required pod affinity.
    pub affinity: Vec<PodTerm>,
    /// Required pod anti-affinity.
    pub anti_affinity: Vec<PodTerm>,
    /// Topology spread constraints with `DoNotSchedule`.
    pub spread: Vec<Spread>,
    /// The names of its PersistentVolumeClaims, including those of generic ephemeral volumes.
    pub claims: Vec<String>,
    /// Whether it has a DRA resource claim.
    pub resource_claims: bool,
    /// The duration in `karpenter.sh/do-not-disrupt`: how long after its start the pod must not be evicted.
    pub protected_for: Option<Duration>,
    /// What is wrong with an annotation that may be meant to protect it, and what to write instead.
    pub invalid_annotation: Option<String>,
    /// Whether its `restartPolicy` is `Never` or `OnFailure`.
    pub runs_once: bool,
    /// `preemptionPolicy: Never`.
    pub never_preempts: bool,
    /// Whether an annotation says that it belongs to its node like a DaemonSet's pod.
    pub daemon: bool,
    /// Whether it is annotated `bigfleet.lucy.sh/ignore: "true"`.
    pub ignored: bool,
    /// What it adds to the cluster's demand under [`super::io::Config::pod_demand`]; `None` if it never counts. The
    /// request's uid and name are not read.
    pub demand: Option<Arc<CapacityRequest>>,
    /// Whether it is annotated `bigfleet.lucy.sh/move-by: rollout`.
    pub moves_by_rollout: bool,
    /// `spec.resourceClaims`.
    pub device_claims: Vec<ClaimSource>,
    /// The name of the ProvisioningRequest that it is annotated to consume.
    pub consumes: Option<String>,
    /// Topology spread constraints with `ScheduleAnyway`.
    pub preferred_spread: Vec<Spread>,
    /// The terms of the preferred node affinity, the highest weight first.
    pub preferred_nodes: Vec<NodeTerm>,
    /// Preferred pod anti-affinity, of any weight.
    pub preferred_anti_affinity: Vec<PodTerm>,
    /// The annotation `cluster-autoscaler.kubernetes.io/enable-ds-eviction` of a DaemonSet's pod.
    pub evicted_with_node: Option<bool>,
    /// `spec.schedulingGroup.podGroupName`.
    pub pod_group: Option<String>,
    /// Only in a template: for each container and sidecar, the resources that get no default from a LimitRange.
    pub set_resources: Vec<Vec<String>>,
}

impl PodSpec {
    /// Whether it belongs to its node: a DaemonSet's or a mirror pod.
    pub(crate) fn is_per_node(&self) -> bool {
        self.mirror || self.daemon || self.owner.as_ref().is_some_and(|owner| owner.kind == "DaemonSet")
    }

    pub(crate) fn runs_to_completion(&self) -> bool {
        self.runs_once || self.owner.as_ref().is_some_and(|owner| owner.kind == "Job")
    }

    /// Whether it may end soon by itself. Work that must not be interrupted is often run by a controller that is not known
    /// here, and shows only by its protection.
    pub(crate) fn may_end_soon(&self) -> bool {
        self.runs_to_completion() || self.safe_to_evict == Some(false) || self.protected_for.is_some()
    }

    /// Whether it is meant to use only room that no other pod needs, so that it neither buys nor keeps a node.
    pub(crate) fn fills_gaps(&self) -> bool {
        self.ignored && self.priority < 0
    }

    pub(crate) fn has_preferences(&self) -> bool {
        !(self.preferred_spread.is_empty() && self.preferred_anti_affinity.is_empty())
    }

    pub(crate) fn shares_claim(&self) -> bool {
        self.device_claims.iter().any(|one| matches!(one, ClaimSource::Shared(_)))
    }
}

/// How many pods a ReplicaSet or StatefulSet should have.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Scale {
    /// `spec.replicas`.
    pub replicas: u32,
    /// The uid of its own controller, such as a Deployment.
    pub parent: Option<Uid>,
    /// Whether it creates a pod only while the others are Ready, as with `podManagementPolicy: OrderedReady`.
    pub ordered: bool,
    /// The name of `parent`, if that is a Deployment.
    pub deployment: Option<String>,
    /// A StatefulSet's `spec.ordinals.start`.
    pub first_ordinal: u32,
}

/// The controller of a pod.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Owner {
    /// Its uid.
    pub uid: Uid,
    /// Its kind, such as `ReplicaSet`, `Job` or `DaemonSet`.
    pub kind: String,
    /// Its name, for display only.
    pub name: String,
    /// Whether it is in Kubernetes' own group `apps`. Other groups have a kind `StatefulSet` too.
    pub is_built_in: bool,
}

/// A port that a pod opens on its node.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct HostPort {
    /// The port number.
    pub port: i32,
    /// `TCP`, `UDP` or `SCTP`.
    pub protocol: String,
    /// The address; empty for all addresses.
    pub ip: String,
}

/// A pod affinity or anti-affinity term.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct PodTerm {
    /// The node label that defines the domains.
    pub topology_key: String,
    /// The pods that the term applies to. `None` matches no pod.
    pub selector: Option<LabelSelector>,
    /// Their namespaces. Holds the pod's own namespace when the term has neither names nor a selector.
    pub namespaces: Vec<String>,
    /// Further namespaces, by label.
    pub namespace_selector: Option<LabelSelector>,
}

/// A topology spread constraint.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Spread {
    /// The node label that defines the domains.
    pub topology_key: String,
    /// The largest allowed difference between a domain and the least populated one.
    pub max_skew: u32,
    /// Which pods count, with `matchLabelKeys` merged in; `None` matches no pod.
    pub selector: Option<LabelSelector>,
    /// With fewer domains than this, the minimum is zero. 0 when unset.
    pub min_domains: u32,
    /// `nodeAffinityPolicy: Ignore`.
    pub ignore_node_affinity: bool,
    /// `nodeTaintsPolicy: Honor`.
    pub honor_taints: bool,
}

/// A PodDisruptionBudget.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Budget {
    /// Which pods of its namespace it covers; `None` covers none.
    pub selector: Option<LabelSelector>,
    /// `status.disruptionsAllowed`; 0 while the status is of an older generation.
    pub disruptions_allowed: u32,
    /// Whether unready pods may be evicted even so: the policy is `AlwaysAllow`, or the budget is met.
    pub allows_unready: bool,
}

/// A PersistentVolumeClaim.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Claim {
    /// `spec.volumeName`, once set.
    pub volume: Option<String>,
    /// `spec.storageClassName`, unless unset or empty.
    pub storage_class: Option<String>,
    /// Whether it is being deleted.
    pub deleting: bool,
    /// Whether its access modes let only one node or one pod use it at a time.
    pub exclusive: bool,
    /// Whether its data may be lost: it ends with its pod, or is annotated `bigfleet.lucy.sh/disposable: "true"`.
    pub disposable: bool,
    /// The node for which the scheduler had its volume provisioned.
    pub selected_node: Option<String>,
}

/// A PersistentVolume.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Volume {
    /// Its required node affinity, or its zone label as a term; `None` when every node can mount it.
    pub node_terms: Option<Vec<NodeTerm>>,
    /// Its CSI driver and volume handle.
    pub csi: Option<(String, String)>,
    /// Whether it is a `hostPath` volume.
    pub is_host_path: bool,
}

/// A StorageClass.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StorageClass {
    /// `volumeBindingMode: WaitForFirstConsumer`.
    pub waits_for_consumer: bool,
    /// False for `kubernetes.io/no-provisioner`.
    pub provisions: bool,
    /// `allowedTopologies` as terms of `In` conditions; `None` without any.
    pub node_terms: Option<Vec<NodeTerm>>,
    /// The CSI driver that creates its volumes.
    pub provisioner: String,
}
