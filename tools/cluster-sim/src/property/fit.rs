//! Whether the pods of one node fit on others.

use std::cmp::Reverse;

use bigfleet_types::chance::{Rng as _, Seeded};

use crate::kube::filter::{View, enforced_spread};
use crate::kube::matching::{affinity_terms, term_matches};
use crate::kube::objects::Pod;

/// The number of random placements that must also succeed before pods count as certain to fit.
const RANDOM_PLACEMENTS: usize = 32;

/// Whether a pod has affinity to another workload.
pub(super) fn follows(pod: &Pod) -> bool {
    affinity_terms(pod).iter().any(|term| !term_matches(term, pod, pod))
}

/// Whether the pods of node `from` fit on the `allowed` nodes under every placement that is tried.
///
/// It tries the fullest, the emptiest and random nodes, both before and after the old pods have terminated.
/// BigFleet is not required to find a fit that depends on luck.
pub(super) fn certainly_fit<'a>(
    view: &View<'a>,
    from: usize,
    pods: &[&'a Pod],
    allowed: impl Fn(usize) -> bool,
) -> bool {
    let mut pods = pods.to_vec();
    // In the documented order of eviction: pods with affinity to another workload go last.
    pods.sort_by_key(|pod| (follows(pod), Reverse((pod.requests.cpu, pod.requests.memory))));
    let mut chance = Seeded::new(0);
    let directions = [Some(1), Some(-1)].into_iter().chain([None; RANDOM_PLACEMENTS]);
    directions.flat_map(|direction| [(direction, true), (direction, false)]).all(|(direction, terminated)| {
        place(view, (from, terminated), &pods, &allowed, direction, &mut chance)
    })
}

/// Whether any of many orders and placements fits the pods of node `from` on the others. Unlike [`certainly_fit`],
/// it knows nothing of how BigFleet evicts.
pub(super) fn may_fit<'a>(
    view: &View<'a>,
    from: usize,
    pods: &[&'a Pod],
    allowed: impl Fn(usize) -> bool,
) -> bool {
    let (mut pods, mut chance) = (pods.to_vec(), Seeded::new(0));
    pods.sort_by_key(|pod| Reverse((pod.requests.cpu, pod.requests.memory)));
    // A spread counts no terminating pod, and the emptied node stays one of its domains.
    let is_spread = pods.iter().any(|pod| enforced_spread(pod).next().is_some());
    [Some(1), None].into_iter().cycle().take(RANDOM_PLACEMENTS).any(|direction| {
        let mut fits_if =
            |terminated| place(view, (from, terminated), &pods, &allowed, direction, &mut chance);
        let fits = fits_if(false) && (!is_spread || fits_if(true));
        pods.sort_by_cached_key(|_| chance.next_u64());
        fits
    })
}

/// Places pods in order: on the fullest node for a `direction` of 1, on the emptiest for -1, else on a random one.
fn place<'a>(
    view: &View<'a>,
    (from, terminated): (usize, bool),
    pods: &[&'a Pod],
    allowed: &impl Fn(usize) -> bool,
    direction: Option<i64>,
    chance: &mut Seeded,
) -> bool {
    let mut view = view.clone();
    if terminated {
        // A pod that is stuck terminating goes with the node, so it is no target for an affinity either.
        let leaving = Vec::from_iter(view.nodes[from].pods.iter().copied().filter(|pod| pod.is_workload()));
        leaving.into_iter().for_each(|pod| view.nodes[from].remove(pod));
    }
    pods.iter().all(|pod| {
        let feasible = view.feasible(pod).into_iter().filter(|at| allowed(*at));
        let chosen = match direction {
            Some(direction) => feasible.min_by_key(|at| direction * view.nodes[*at].free.cpu),
            None => feasible.min_by_key(|_| chance.below(u64::MAX)),
        };
        chosen.inspect(|at| view.nodes[*at].add(pod)).is_some()
    })
}
