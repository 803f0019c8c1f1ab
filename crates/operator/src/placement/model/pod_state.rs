//! One pod in placement's model of the cluster.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::objects::Pod;
use super::templates::Template;
use crate::objects::Uid;

/// A terminating pod's resources count as free if its grace period ends within this time, because waiting is
/// faster than adding a machine.
const ENDS_SOON: Duration = Duration::from_secs(60);
/// A pod that still exists this long after its grace period is stuck: its resources count as used again, and it no
/// longer keeps its node.
const STUCK_AFTER: Duration = Duration::from_secs(30);

/// A pod and its template.
#[derive(Debug)]
pub(crate) struct PodState {
    pub(crate) pod: Pod,
    pub(crate) template: Arc<Template>,
    /// When this process first saw it ready to be scheduled.
    pub(crate) since: UnixNanos,
    /// Whether its requests are part of its node's `used`.
    pub(crate) occupies: bool,
    /// As of [`Cluster::update_terminating`].
    pub(crate) is_stuck: bool,
}

impl PodState {
    /// A pod that exists only in plans.
    pub(super) fn planned(name: &str, template: Template) -> Self {
        let pod = Pod { name: name.into(), spec: template.spec.clone(), ..Pod::default() };
        Self { pod, template: Arc::new(template), since: UnixNanos(0), occupies: false, is_stuck: false }
    }

    /// The workload's ID: the UID of the pod's controller, or its own if it has none.
    pub(crate) fn workload(&self) -> &Uid {
        self.pod.spec.owner.as_ref().map_or(&self.pod.uid, |owner| &owner.uid)
    }

    /// `namespace/name`.
    pub(crate) fn display(&self) -> String {
        format!("{}/{}", self.pod.spec.namespace, self.pod.name)
    }

    /// Whether it is terminating and not stuck.
    pub(crate) fn is_leaving(&self, now: UnixNanos) -> bool {
        self.pod.deletion.is_some_and(|end| now < end.after(STUCK_AFTER))
    }

    /// Whether it must be gone before its node is removed.
    pub(crate) fn must_leave(&self) -> bool {
        !self.template.is_per_node() && !self.is_stuck
    }

    /// Whether it is terminating, and its resources will be free sooner than a new machine's.
    pub(super) fn ends_soon(&self, now: UnixNanos) -> bool {
        self.is_leaving(now) && self.pod.deletion.is_some_and(|end| end <= now.after(ENDS_SOON))
    }
}
