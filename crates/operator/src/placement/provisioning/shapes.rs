//! The requests under which pods are listed, where those must be larger than their own.

use bigfleet_types::placement::MAX_UNITS;
use bigfleet_types::{Resources, is_extended, keys};
use hashbrown::{HashMap, HashSet};

use super::admission::Admission;
use super::claims;
use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::instance_types::InstanceTypes;
use crate::placement::scheduling::choices::exclusion;
use crate::placement::scheduling::topology::{is_anchor, is_follower};

/// When there are many shapes, amounts are rounded up to this many significant bits: by at most 6.25 %.
const SIGNIFICANT_BITS: u32 = 5;
/// Multiples of this many millicores stay exact. Pods with such requests fill machines exactly: 32 CPUs hold four pods
/// of 8, but only three of 8.192.
const EXACT_MILLICORES: i64 = 250;

/// Merges shapes upward where separate units would be wrong or too many.
pub(super) struct Shapes {
    /// The largest requests among pods that limit each other per machine: only one unit can express that limit.
    exclusive: HashMap<u64, Resources>,
    /// By template: the requests of the pending pods that must share a node with each of its pods.
    followers: HashMap<u64, Resources>,
    /// By template: what its volumes and the pods that share its claims add.
    claimed: HashMap<u64, Resources>,
    round: bool,
}

impl Shapes {
    pub(super) fn of<'a>(
        cluster: &Cluster,
        types: &InstanceTypes,
        admission: &Admission,
        pods: impl Iterator<Item = &'a PodState>,
    ) -> Self {
        let mut templates: HashMap<u64, (&PodState, usize)> = HashMap::new();
        let (mut exclusive, mut admitted) = (HashMap::new(), HashMap::new());
        for pod in pods {
            templates.entry(pod.template.id).or_insert((pod, 0)).1 += 1;
            if admission.admits(&pod.pod.uid) {
                admitted.insert(pod.template.id, &pod.pod.spec);
            }
        }
        let distinct: HashSet<&Resources> = admitted.values().map(|spec| &spec.requests).collect();
        for spec in admitted.values() {
            let largest: &mut Resources = exclusive.entry(exclusion(spec)).or_default();
            *largest = Resources::max(largest, &common(&spec.requests));
        }
        exclusive.remove(&0);
        Self {
            exclusive,
            claimed: claims::additions(cluster, types, &templates),
            followers: followers(cluster, &templates),
            round: distinct.len() > MAX_UNITS,
        }
    }

    /// The shapes under which a pod may be listed: the merged one, then its own.
    pub(super) fn of_pod(&self, pod: &PodState) -> Vec<Resources> {
        let own = &pod.pod.spec.requests;
        let merged =
            self.exclusive.get(&exclusion(&pod.pod.spec)).map_or_else(|| own.clone(), |max| own.max(max));
        let merged =
            self.followers.get(&pod.template.id).map_or_else(|| merged.clone(), |more| merged.add(more));
        let merged = if self.round { merged.max(&rounded(&common(&merged))) } else { merged };
        let merged =
            self.claimed.get(&pod.template.id).map_or_else(|| merged.clone(), |more| merged.add(more));
        if merged == *own { vec![merged] } else { vec![merged, own.clone()] }
    }
}

/// A follower by hostname cannot get a machine of its own, so its anchor's machine must hold both. `templates` has a
/// waiting pod of each template, and their number.
fn followers(cluster: &Cluster, templates: &HashMap<u64, (&PodState, usize)>) -> HashMap<u64, Resources> {
    let mut sums: HashMap<u64, Resources> = HashMap::new();
    for (follower, followers) in templates.values() {
        let spec = &follower.pod.spec;
        if !(spec.affinity.iter().any(|term| term.topology_key == keys::HOSTNAME)
            && is_follower(cluster, spec))
        {
            continue;
        }
        for (anchor, anchors) in templates.values().filter(|(one, _)| is_anchor(cluster, spec, &one.pod.spec))
        {
            // With fewer followers than anchors, most of the added room would stay unused.
            if followers >= anchors {
                let sum = sums.entry(anchor.template.id).or_default();
                *sum = sum.add(&spec.requests);
            }
        }
    }
    sums
}

/// The requests without devices, which must never be asked for on behalf of another pod.
fn common(requests: &Resources) -> Resources {
    let common = requests.iter().filter(|(name, _)| !is_extended(name.as_str()));
    Resources::from_amounts(common.map(|(name, amount)| (name.clone(), amount)))
}

fn rounded(requests: &Resources) -> Resources {
    Resources::from_amounts(requests.iter().map(|(name, amount)| {
        if name.as_str() == "cpu" && amount % EXACT_MILLICORES == 0 {
            return (name.clone(), amount);
        }
        let step = 1_i64 << (amount.ilog2() + 1).saturating_sub(SIGNIFICANT_BITS);
        (name.clone(), amount.saturating_add(step - 1) / step * step)
    }))
}
