//! The scheduler: binds pending pods, highest priority first, to the fullest node that fits them.

use std::collections::BTreeMap;

use bigfleet_types::{Resources, UnixNanos};

use super::store::{NodeRecord, PodRecord, Store};
use crate::objects::Uid;
use crate::placement::CANDIDATE_TAINT;

/// A node and the resources in use on it.
struct FreeCapacity<'a> {
    record: &'a NodeRecord,
    used: Resources,
    pods: i64,
}

impl FreeCapacity<'_> {
    fn takes(&self, pod: &PodRecord) -> bool {
        let allocatable = &self.record.allocatable;
        let slots = allocatable.get("pods");
        (slots == 0 || self.pods < slots)
            && allocatable.covers(&self.used.add(&pod.requests))
            && pod
                .spec
                .requirements
                .iter()
                .all(|(key, operator, values)| matches(self.record.node.labels.get(key), operator, values))
    }

    fn is_scale_down_candidate(&self) -> bool {
        self.record.node.taints.iter().any(|(key, ..)| key == CANDIDATE_TAINT)
    }

    /// The utilization of the most used resource, in parts per million.
    fn fullness(&self) -> i128 {
        let shares = self.record.allocatable.iter().map(|(name, whole)| {
            i128::from(self.used.get(name.as_str())) * 1_000_000 / i128::from(whole.max(1))
        });
        shares.max().unwrap_or(0)
    }
}

/// Whether a label value (`None` if absent) satisfies a Kubernetes node selector requirement.
fn matches(label: Option<&String>, operator: &str, values: &[String]) -> bool {
    match operator {
        "In" => label.is_some_and(|value| values.contains(value)),
        "NotIn" => label.is_none_or(|value| !values.contains(value)),
        "Exists" => label.is_some(),
        "DoesNotExist" => label.is_none(),
        _ => false,
    }
}

impl Store {
    /// Binds pending pods by priority, then age. Each goes to the fullest node that fits it, with ties broken
    /// by name. Scale-down candidates come last.
    pub(super) fn bind_pods(&mut self, now: UnixNanos) {
        let waits = |pod: &PodRecord| pod.node.is_none() && pod.gone_at.is_none();
        let mut waiting: Vec<(&Uid, &PodRecord)> = self.pods.iter().filter(|(_, pod)| waits(pod)).collect();
        if waiting.is_empty() {
            return;
        }
        waiting.sort_by_key(|(uid, pod)| (std::cmp::Reverse(pod.spec.priority), *uid));
        let open = self.nodes.iter().filter(|(_, record)| record.node.ready && !record.node.unschedulable);
        let mut rooms: BTreeMap<&str, FreeCapacity<'_>> = open
            .map(|(name, record)| (name.as_str(), FreeCapacity { record, used: Resources::EMPTY, pods: 0 }))
            .collect();
        for pod in self.pods.values() {
            if let Some(room) = pod.node.as_deref().and_then(|node| rooms.get_mut(node)) {
                room.used = room.used.add(&pod.requests);
                room.pods += 1;
            }
        }
        let mut decided: Vec<(Uid, Option<String>)> = Vec::new();
        for (uid, pod) in waiting {
            let takers = rooms.iter_mut().filter(|(_, room)| room.takes(pod));
            let best = takers.min_by_key(|(name, room)| {
                (room.is_scale_down_candidate(), std::cmp::Reverse(room.fullness()), **name)
            });
            if let Some((name, room)) = best {
                room.used = room.used.add(&pod.requests);
                room.pods += 1;
                decided.push((uid.clone(), Some((*name).to_owned())));
            } else if !pod.unschedulable {
                decided.push((uid.clone(), None));
            }
        }
        for (uid, node) in decided {
            if let Some(pod) = self.pods.get_mut(&uid) {
                pod.unschedulable = node.is_none();
                pod.runs_at = node.is_some().then(|| now.after(self.config.pod_start));
                pod.node = node;
            }
            self.publish_pod(now, &uid);
        }
    }
}
