//! Pods and nodes: the API object, plus the state that kubelets and the scheduler keep for it.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use k8s_openapi::api::core::v1::{self, PodCondition, PodSpec, PodStatus, Taint};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};

use super::amounts::Amounts;
use super::summary::{Key, Summary};
use crate::time::{api_time, seconds};

pub(crate) type Labels = BTreeMap<String, String>;

pub(crate) const HOSTNAME: &str = "kubernetes.io/hostname";
pub(crate) const ATTACH_LIMIT: &str = "kubelet.example/attach-limit";
pub(crate) const GPU_MODEL: &str = "kubelet.example/gpu-model";
pub(crate) const GPU: &str = "example.com/gpu";
pub(super) const CSI_DRIVER: &str = "disk.example";
pub(crate) const ZONE: &str = "topology.kubernetes.io/zone";

static NO_LABELS: Labels = Labels::new();
static NO_SPEC: LazyLock<PodSpec> = LazyLock::new(PodSpec::default);

pub(crate) fn labels(meta: &ObjectMeta) -> &Labels {
    meta.labels.as_ref().unwrap_or(&NO_LABELS)
}

pub(crate) fn name(meta: &ObjectMeta) -> &str {
    meta.name.as_deref().unwrap_or_default()
}

pub(crate) fn uid(meta: &ObjectMeta) -> &str {
    meta.uid.as_deref().unwrap_or_default()
}

pub(crate) fn namespace(meta: &ObjectMeta) -> &str {
    meta.namespace.as_deref().unwrap_or_default()
}

pub(crate) fn owner(meta: &ObjectMeta) -> Option<&OwnerReference> {
    meta.owner_references.as_ref()?.first()
}

pub(crate) fn annotation<'a>(meta: &'a ObjectMeta, key: &str) -> Option<&'a str> {
    meta.annotations.as_ref()?.get(key).map(String::as_str)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    Pending,
    Running,
    Succeeded,
}

#[derive(Debug, Clone)]
pub(crate) struct Pod {
    pub(crate) object: Box<v1::Pod>,
    pub(super) summary: Summary,
    pub(crate) requests: Amounts,
    pub(crate) phase: Phase,
    pub(crate) ready: bool,
    pub(crate) created: UnixNanos,
    /// Orders pods by creation.
    pub(super) serial: u64,
    /// When its grace period ends, once it is being deleted.
    pub(crate) deletion: Option<UnixNanos>,
    /// When its containers have stopped, once it is being deleted.
    pub(super) stops: UnixNanos,
    /// From when its readiness probe passes; `None` if it never does or the pod has not started.
    pub(crate) ready_from: Option<UnixNanos>,
    /// From when its readiness probe fails for good, because of its node's image.
    pub(crate) fails_from: Option<UnixNanos>,
    /// When its containers exit by themselves.
    pub(super) exits: Option<UnixNanos>,
    /// When the scheduler first found no node for it; `None` once it is bound.
    pub(crate) unschedulable_since: Option<UnixNanos>,
    /// When BigFleet first recorded a Warning on it.
    pub(crate) warned: Option<UnixNanos>,
    pub(super) attempts: u32,
    pub(super) backoff_until: UnixNanos,
    /// The cluster's generation at the last attempt.
    pub(super) tried_generation: u64,
}

impl Pod {
    pub(super) fn new(object: v1::Pod, now: UnixNanos, serial: u64) -> Self {
        let mut pod = Self {
            summary: Summary::default(),
            requests: Amounts::requested_by(&object),
            object: Box::new(object),
            phase: Phase::Pending,
            ready: false,
            created: now,
            serial,
            deletion: None,
            stops: now,
            ready_from: None,
            fails_from: None,
            exits: None,
            unschedulable_since: None,
            warned: None,
            attempts: 0,
            backoff_until: now,
            tried_generation: 0,
        };
        pod.summarize();
        pod
    }

    /// Must follow every change of the owner or the spec.
    pub(crate) fn summarize(&mut self) {
        self.summary = Summary {
            owner: self.owner_uid().map(Key::of),
            node: self.node().map(Key::of),
            priority: self.spec().priority.unwrap_or(0),
            has_anti_affinity: self
                .spec()
                .affinity
                .as_ref()
                .is_some_and(|all| all.pod_anti_affinity.is_some()),
        };
    }

    pub(crate) fn meta(&self) -> &ObjectMeta {
        &self.object.metadata
    }

    pub(crate) fn name(&self) -> &str {
        name(self.meta())
    }

    pub(crate) fn uid(&self) -> &str {
        uid(self.meta())
    }

    pub(crate) fn namespace(&self) -> &str {
        namespace(self.meta())
    }

    pub(crate) fn labels(&self) -> &Labels {
        labels(self.meta())
    }

    pub(crate) fn spec(&self) -> &PodSpec {
        self.object.spec.as_ref().unwrap_or_else(|| &NO_SPEC)
    }

    pub(crate) fn node(&self) -> Option<&str> {
        self.spec().node_name.as_deref()
    }

    pub(crate) fn nominated(&self) -> Option<&str> {
        self.object.status.as_ref()?.nominated_node_name.as_deref()
    }

    pub(crate) fn priority(&self) -> i32 {
        self.summary.priority
    }

    pub(crate) fn grace(&self) -> Duration {
        seconds(self.spec().termination_grace_period_seconds.unwrap_or(0).unsigned_abs())
    }

    pub(crate) fn owner_uid(&self) -> Option<&str> {
        owner(self.meta()).map(|owner| owner.uid.as_str())
    }

    pub(crate) fn is_owned_by(&self, kind: &str) -> bool {
        owner(self.meta()).is_some_and(|owner| owner.kind == kind)
    }

    /// Whether it has not finished and no DaemonSet owns it.
    pub(crate) fn is_workload(&self) -> bool {
        self.phase != Phase::Succeeded && !self.is_owned_by("DaemonSet")
    }

    /// Whether it has not finished and is not being deleted.
    pub(crate) fn is_active(&self) -> bool {
        self.phase != Phase::Succeeded && self.deletion.is_none()
    }

    /// Whether it is Ready and not being deleted.
    pub(crate) fn serves(&self) -> bool {
        self.ready && self.is_active()
    }

    /// Whether it has had its whole grace period and still exists.
    pub(crate) fn is_overdue(&self, now: UnixNanos) -> bool {
        self.deletion.is_some_and(|end| end < now)
    }

    pub(super) fn status_mut(&mut self) -> &mut PodStatus {
        self.object.status.get_or_insert_default()
    }

    pub(super) fn set_phase(&mut self, phase: Phase) {
        self.phase = phase;
        self.status_mut().phase = Some(format!("{phase:?}"));
    }

    pub(super) fn set_ready(&mut self, ready: bool, now: UnixNanos) {
        self.ready = ready;
        self.set_condition("Ready", ready, None, now);
    }

    pub(super) fn set_condition(&mut self, kind: &str, holds: bool, reason: Option<&str>, now: UnixNanos) {
        let conditions = self.status_mut().conditions.get_or_insert_default();
        conditions.retain(|condition| condition.type_ != kind);
        conditions.push(PodCondition {
            type_: kind.to_owned(),
            status: if holds { "True" } else { "False" }.to_owned(),
            reason: reason.map(str::to_owned),
            last_transition_time: Some(api_time(now)),
            ..PodCondition::default()
        });
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Node {
    pub(crate) object: Box<v1::Node>,
    pub(crate) allocatable: Amounts,
    pub(crate) kubelet_runs: bool,
    pub(super) drivers_run: bool,
    /// How long pods stay Ready on its image; `None` if there is no limit.
    pub(crate) pod_lifetime: Option<Duration>,
    /// When the Ready condition catches up with `kubelet_runs`.
    pub(super) status_due: UnixNanos,
}

impl Node {
    pub(crate) fn new(mut object: v1::Node) -> Self {
        let allocatable = Amounts::of(object.status.as_ref().and_then(|status| status.allocatable.as_ref()));
        if labels(&object.metadata).contains_key(GPU_MODEL) {
            object.status.get_or_insert_default().allocatable.get_or_insert_default().remove(GPU);
        }
        Self {
            object: Box::new(object),
            allocatable,
            drivers_run: true,
            pod_lifetime: None,
            kubelet_runs: true,
            status_due: UnixNanos(0),
        }
    }

    pub(crate) fn name(&self) -> &str {
        name(&self.object.metadata)
    }

    pub(crate) fn labels(&self) -> &Labels {
        labels(&self.object.metadata)
    }

    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        self.labels().get(key).map(String::as_str)
    }

    pub(crate) fn taints(&self) -> &[Taint] {
        self.object.spec.as_ref().and_then(|spec| spec.taints.as_deref()).unwrap_or_default()
    }

    pub(crate) fn is_cordoned(&self) -> bool {
        self.object.spec.as_ref().and_then(|spec| spec.unschedulable).unwrap_or(false)
    }

    /// `True`, `False` or `Unknown`.
    pub(super) fn ready_status(&self) -> &str {
        let conditions = self.object.status.as_ref().and_then(|status| status.conditions.as_deref());
        let ready = conditions.into_iter().flatten().find(|condition| condition.type_ == "Ready");
        ready.map_or("Unknown", |condition| &condition.status)
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ready_status() == "True"
    }
}
