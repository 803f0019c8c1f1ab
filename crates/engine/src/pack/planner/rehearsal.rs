//! Estimates what kube-scheduler makes of a plan: it puts each pod on the emptiest node that holds it.

use bigfleet_types::chance::{Rng as _, Seeded};

use crate::model::resource_vector::ResourceVector;
use crate::pack::catalog::Catalog;
use crate::pack::plan::Plan;

/// How many orders of the pods are tried.
const ORDERS: u64 = 8;
/// The most pairs of a pod and a machine in a plan that is rehearsed.
pub(super) const MOST_PAIRS: u64 = 5_000;

/// The mean value of the pods that the scheduler leaves without a node.
pub(super) fn left_over(catalog: &Catalog, plan: &Plan, pods: &[u64], values: &[f64]) -> f64 {
    let offers =
        plan.batches.iter().flat_map(|batch| (0..batch.machines).map(|_| &catalog.kind(batch.kind).offer));
    let empty = Vec::from_iter(offers.map(|offer| (offer, offer.clone())));
    let (mut rng, mut order, mut sum) = (Seeded::new(0), catalog.order.clone(), 0.0);
    for _ in 0..ORDERS {
        // The replicas of a workload are created together.
        order.sort_by_cached_key(|_| rng.next_u64());
        let mut nodes = empty.clone();
        for at in order.iter().copied() {
            let (shape, mut taken) = (&catalog.shapes[at], vec![0; nodes.len()]);
            for left in (1..=pods[at] - plan.left[at]).rev() {
                let fits = |node: &usize| taken[*node] < shape.limit && nodes[*node].1.covers(&shape.request);
                let free = |node: usize| free_share(nodes[node].0, &nodes[node].1, &shape.request);
                let scored = (0..nodes.len()).filter(fits).map(|node| (free(node), node));
                let Some((_, node)) = scored.max_by(|a, b| a.0.total_cmp(&b.0)) else {
                    sum += left as f64 * values[at];
                    break;
                };
                shape.occupy(&mut nodes[node].1, 1);
                taken[node] += 1;
            }
        }
    }
    sum / ORDERS as f64
}

/// The sum of a node's free shares of the requested resources, once it has the pod.
fn free_share(offer: &ResourceVector, room: &ResourceVector, request: &ResourceVector) -> f64 {
    request.positive().map(|at| (room.get(at) - request.get(at)) as f64 / offer.get(at) as f64).sum()
}
