//! How claims change what is requested for pending pods: a volume or a shared device is needed once, not once per pod.

use bigfleet_types::Resources;
use hashbrown::{HashMap, HashSet};

use super::assign::{Outcome, Outcomes};
use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::device_objects::ClaimSource;
use crate::placement::model::instance_types::InstanceTypes;
use crate::placement::model::reservations::Reservations;
use crate::placement::scheduling::simulation::Simulation;

/// The namespace and name of each of a pod's shared claims that is not allocated.
fn shared<'a>(cluster: &Cluster, pod: &'a PodState) -> impl Iterator<Item = (&'a str, &'a str)> {
    let spec = &pod.pod.spec;
    spec.device_claims.iter().filter_map(|source| {
        let ClaimSource::Shared(name) = source else { return None };
        cluster
            .devices
            .claim(&spec.namespace, name)?
            .allocated
            .is_none()
            .then_some((&*spec.namespace, &**name))
    })
}

/// Lets only the first pod of each shared claim request a machine, and none that waits for a ProvisioningRequest.
pub(super) fn hold_back(
    simulation: &Simulation<'_>,
    reservations: &Reservations,
    outcomes: &mut Outcomes<'_>,
) {
    let mut seen = HashSet::new();
    for (pod, outcome) in outcomes.iter_mut().filter(|(_, outcome)| *outcome == Outcome::Waiting) {
        if let Some(why) = reservations.holds_back(&pod.pod.spec) {
            *outcome = Outcome::Blocked(why.into());
            continue;
        }
        let own = Vec::from_iter(shared(simulation.cluster, pod));
        match own.iter().find(|claim| seen.contains(*claim) || simulation.has_claim(claim.0, claim.1)) {
            Some((_, name)) => {
                let why = format!(
                    "it shares the ResourceClaim {name} with another pod, and can run only on that pod's node"
                );
                *outcome = Outcome::Blocked(why.into());
            }
            None => seen.extend(own),
        }
    }
}

/// By template: the volumes that only its pod uses, and the requests of the other pods of its shared claim.
/// `templates` has a waiting pod of each template, and their number.
pub(super) fn additions(
    cluster: &Cluster,
    types: &InstanceTypes,
    templates: &HashMap<u64, (&PodState, usize)>,
) -> HashMap<u64, Resources> {
    let (mut users, mut sums) = (HashMap::<_, usize>::new(), HashMap::<_, Resources>::new());
    for (pod, count) in templates.values() {
        for volume in cluster.storage.attachments([&*pod.pod.spec]) {
            *users.entry(volume).or_default() += count;
        }
    }
    if templates.values().any(|(pod, _)| shared(cluster, pod).next().is_some()) {
        for pod in cluster.pending_pods() {
            for claim in shared(cluster, pod) {
                let sum = sums.entry(claim).or_default();
                *sum = sum.add(&pod.pod.spec.requests);
            }
        }
    }
    let additions = templates.iter().map(|(id, (pod, _))| {
        let volumes = cluster
            .storage
            .attachments([&*pod.pod.spec])
            .into_iter()
            .filter(|one| users.get(one) == Some(&1));
        let together = shared(cluster, pod)
            .filter_map(|claim| sums.get(&claim))
            .fold(Resources::EMPTY, |most, sum| most.max(sum));
        (*id, types.attach_requests(volumes).add(&together.saturating_sub(&pod.pod.spec.requests)))
    });
    additions.filter(|(_, more)| !more.is_empty()).collect()
}
