//! The names by which people know a pod's workload, and their removal from texts.

use crate::placement::model::objects::Pod;

/// The labels with which a controller marks its ReplicaSets, and its kind.
const TEMPLATE_HASHES: [(&str, &str); 2] =
    [("pod-template-hash", "Deployment"), ("rollouts-pod-template-hash", "Rollout")];
/// A CronJob names a Job after the minute that it was scheduled for. Its pods may be created this much later.
const LONGEST_JOB_MINUTES: i64 = 366 * 24 * 60;
/// Allows for the clocks of the controller and the API server to differ.
const CLOCK_SKEW_MINUTES: i64 = 60;

/// The name and kind of a pod's workload. Deployments and CronJobs are not watched, so they are recognised by how they
/// name their ReplicaSets and Jobs.
pub(super) fn workload(pod: &Pod) -> (&str, &str) {
    let owner = pod.spec.owner.as_ref().filter(|owner| !pod.spec.mirror && !owner.name.is_empty());
    let Some(owner) = owner else { return (&pod.name, "Pod") };
    let parent = match &*owner.kind {
        "ReplicaSet" => TEMPLATE_HASHES.into_iter().find_map(|(label, kind)| {
            Some((owner.name.strip_suffix(pod.spec.labels.get(label)?)?.strip_suffix('-')?, kind))
        }),
        "Job" => owner.name.rsplit_once('-').and_then(|(name, minute)| {
            let age = (pod.created.0 / 60_000_000_000).checked_sub(minute.parse().ok()?)?;
            (-CLOCK_SKEW_MINUTES..LONGEST_JOB_MINUTES).contains(&age).then_some((name, "CronJob"))
        }),
        _ => None,
    };
    parent.unwrap_or((&owner.name, &owner.kind))
}

/// Removes the names of objects from one of placement's reasons. Those always follow their kind.
pub(super) fn redact(reason: &str) -> String {
    let mut previous = "";
    let words = reason.split(' ').map(|word| {
        let is_name = match std::mem::replace(&mut previous, word) {
            "pod" => word.contains('/'),
            "PodDisruptionBudget"
            | "PersistentVolumeClaim"
            | "PersistentVolume"
            | "ResourceClaim"
            | "ResourceClaimTemplate"
            | "PodGroup"
            | "ProvisioningRequest"
            | "CapacityBuffer" => true,
            _ => false,
        };
        if is_name { "(name withheld)" } else { word }
    });
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bigfleet_types::UnixNanos;

    use super::*;
    use crate::placement::model::objects::{Owner, PodSpec};

    #[test]
    fn a_workload_has_the_name_that_its_user_wrote() {
        for (kind, owner, label, expected) in [
            ("ReplicaSet", "web-6dd6", "pod-template-hash", ("web", "Deployment")),
            ("ReplicaSet", "web-6dd6", "rollouts-pod-template-hash", ("web", "Rollout")),
            ("ReplicaSet", "web-6dd6", "app", ("web-6dd6", "ReplicaSet")),
            ("ReplicaSet", "bare", "pod-template-hash", ("bare", "ReplicaSet")),
            ("Job", "backup-29999990", "app", ("backup", "CronJob")),
            ("Job", "backup-20261227", "app", ("backup-20261227", "Job")),
            ("Job", "step-2", "app", ("step-2", "Job")),
            ("StatefulSet", "db", "app", ("db", "StatefulSet")),
            ("Node", "", "app", ("the-pod", "Pod")),
        ] {
            let owner = Some(Owner { kind: kind.to_owned(), name: owner.to_owned(), ..Owner::default() });
            let labels = [(label.to_owned(), "6dd6".to_owned())].into();
            let spec = Arc::new(PodSpec { owner, labels, ..PodSpec::default() });
            let created = UnixNanos(30_000_000 * 60_000_000_000);
            assert_eq!(workload(&Pod { name: "the-pod".into(), spec, created, ..Pod::default() }), expected);
        }
    }
}
