//! How many pods each controller has, should have, and has Ready.

use std::collections::BTreeSet;

use bigfleet_types::Resources;
use hashbrown::HashMap;

use super::objects::{Owner, Pod, Readiness, Scale};
use crate::objects::Uid;

/// The pods of one controller, bound or not.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Replicas {
    pub(crate) all: u32,
    /// Those that are not terminating.
    pub(crate) live: u32,
    /// The live ones that are Ready.
    pub(crate) ready: u32,
}

/// By the controller's uid.
#[derive(Debug, Default)]
pub(crate) struct Workloads {
    replicas: HashMap<Uid, Replicas>,
    scales: HashMap<Uid, Scale>,
    /// Those of the pod template.
    requests: HashMap<Uid, Resources>,
    /// The ReplicaSets of each Deployment that should have pods.
    children: HashMap<Uid, BTreeSet<Uid>>,
    /// The controllers that were deleted. One is forgotten some time after its last pod.
    deleted: BTreeSet<Uid>,
}

/// Whether a pod is bound, Ready and not terminating.
pub(crate) fn serves(pod: &Pod) -> bool {
    pod.readiness == Readiness::Ready && pod.node.is_some() && pod.deletion.is_none()
}

impl Workloads {
    /// Adds a pod to its controller's counts, or subtracts it.
    pub(super) fn count(&mut self, pod: &Pod, add: bool) {
        let Some(owner) = &pod.spec.owner else { return };
        let replicas = self.replicas.entry(owner.uid.clone()).or_default();
        let Replicas { all, live, ready } = replicas;
        for (count, applies) in [(all, true), (live, pod.deletion.is_none()), (ready, serves(pod))] {
            *count = count.saturating_add_signed(i32::from(applies) * if add { 1 } else { -1 });
        }
        if replicas.all == 0 {
            self.replicas.remove(&owner.uid);
        }
    }

    /// Stores the requests of a controller's pod template, or removes the controller. Returns `false` if it is unchanged.
    pub(crate) fn set_requests(&mut self, uid: Uid, requests: Option<Resources>) -> bool {
        match requests {
            Some(requests) => self.requests.insert(uid, requests.clone()) != Some(requests),
            None => {
                self.deleted.insert(uid.clone());
                // Each scan removes at least half of the entries, so deleting many controllers takes linear time.
                if self.deleted.len() > 2 * self.replicas.len() {
                    self.deleted.retain(|uid| self.replicas.contains_key(uid));
                }
                self.set_scale(&uid, None) | self.requests.remove(&uid).is_some()
            }
        }
    }

    pub(crate) fn requests(&self, workload: &str) -> Option<&Resources> {
        self.requests.get(workload)
    }

    /// Stores or removes a controller's scale. Returns `false` if it is unchanged.
    pub(crate) fn set_scale(&mut self, uid: &Uid, scale: Option<Scale>) -> bool {
        if self.scales.get(uid) == scale.as_ref() {
            return false;
        }
        if let Some(parent) = self.scales.remove(uid).and_then(|before| before.parent)
            && self.children.get_mut(&parent).is_some_and(|sets| sets.remove(uid) && sets.is_empty())
        {
            self.children.remove(&parent);
        }
        if let Some(scale) = scale {
            if let Some(parent) = scale.parent.clone().filter(|_| scale.replicas > 0) {
                self.children.entry(parent).or_default().insert(uid.clone());
            }
            self.scales.insert(uid.clone(), scale);
        }
        true
    }

    pub(crate) fn replicas(&self, workload: &str) -> Replicas {
        self.replicas.get(workload).copied().unwrap_or_default()
    }

    /// `None` for kinds of controller that are not watched.
    pub(crate) fn scale(&self, workload: &str) -> Option<&Scale> {
        self.scales.get(workload)
    }

    /// Whether a StatefulSet will create the pod with this name again. One that is not watched is assumed to.
    pub(crate) fn will_recreate(&self, owner: &Owner, pod: &str) -> bool {
        let workload = &owner.uid;
        let Some(scale) = self.scale(workload) else {
            // It may have been deleted before this process started. Without permission, no scale is known at all.
            let is_watched = owner.is_built_in && !self.scales.is_empty();
            return !is_watched && !self.deleted.contains(workload);
        };
        let ordinal = pod.rsplit('-').next().and_then(|text| text.parse::<u32>().ok());
        let wanted = scale.first_ordinal..scale.first_ordinal.saturating_add(scale.replicas);
        ordinal.map_or(self.replicas(workload).live < scale.replicas, |ordinal| wanted.contains(&ordinal))
    }

    /// The workload, and during a rollout the other ReplicaSets of its Deployment.
    pub(crate) fn family<'a>(&'a self, workload: &'a Uid) -> impl Iterator<Item = &'a Uid> {
        let parent = self.scale(workload).and_then(|scale| scale.parent.as_ref());
        let others = parent.and_then(|parent| self.children.get(parent)).into_iter().flatten();
        others.filter(move |other| *other != workload).chain([workload])
    }

    /// How many pods a workload has or should have, whichever is more.
    pub(crate) fn size(&self, workload: &str) -> u32 {
        self.replicas(workload).live.max(self.scale(workload).map_or(0, |scale| scale.replicas))
    }
}
