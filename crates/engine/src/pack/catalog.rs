//! The pod shapes of a row, together with the kinds of machines that match it.

use std::cmp::Reverse;
use std::sync::Arc;

use super::cost::{Cost, rounded};
use super::kinds::{Kind, Kinds};
use super::plan::Fill;
use crate::model::resource_vector::ResourceVector;

/// The pods of one unit.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct PodShape {
    pub(super) request: ResourceVector,
    /// How many may share a machine.
    pub(super) limit: u64,
}

impl PodShape {
    /// The number of pods that fit into `room`.
    pub(super) fn fit(&self, room: &ResourceVector) -> u64 {
        room.whole_units(&self.request).unsigned_abs().min(self.limit)
    }

    /// Subtracts the requests of `pods` pods from `room`.
    pub(super) fn occupy(&self, room: &mut ResourceVector, pods: u64) {
        room.subtract(&self.request.times(i64::try_from(pods).unwrap_or(i64::MAX)));
    }

    /// A pod's *value*: its lowest cost on one of these machines, filled with this shape alone. 0 if none holds it.
    pub(super) fn value<'k>(&self, machines: impl Iterator<Item = (Cost, &'k ResourceVector)>) -> f64 {
        let costs = machines.filter_map(|(cost, offer)| {
            let pods = self.fit(offer);
            (pods > 0).then(|| (cost.grade(), cost.weight() / pods as f64))
        });
        costs.min_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1))).map_or(0.0, |(_, cost)| cost)
    }
}

/// The shapes of one row and all kinds that match it, whether available or not.
#[derive(Debug)]
pub(super) struct Catalog {
    /// Identifies the shapes and kinds in the keys of cached plans.
    pub(super) id: u64,
    pub(super) shapes: Vec<PodShape>,
    /// Whether the scheduler will follow a plan.
    pub(super) is_steered: bool,
    pub(super) kinds: Arc<Kinds>,
    /// By shape. Only IEEE addition, multiplication and division in a fixed order touch values, so results are
    /// reproducible.
    values: Vec<f64>,
    /// The shapes, the most valuable first.
    pub(super) order: Vec<usize>,
}

impl Catalog {
    pub(super) fn new(id: u64, shapes: Vec<PodShape>, is_steered: bool, kinds: Arc<Kinds>) -> Self {
        let roots = || kinds.roots.iter().map(|kind| (kinds.all[*kind].cost, &kinds.all[*kind].offer));
        let values: Vec<f64> = shapes.iter().map(|shape| shape.value(roots())).collect();
        let mut order: Vec<usize> = (0..shapes.len()).collect();
        order.sort_by_key(|shape| Reverse((rounded(values[*shape]), &shapes[*shape].request)));
        Self { id, shapes, is_steered, kinds, values, order }
    }

    pub(super) fn kind(&self, kind: usize) -> &Kind {
        &self.kinds.all[kind]
    }

    pub(super) fn kind_count(&self) -> usize {
        self.kinds.all.len()
    }

    /// Whether a machine of a kind holds one pod of a shape.
    pub(super) fn holds(&self, kind: usize, shape: usize) -> bool {
        self.kind(kind).offer.covers(&self.shapes[shape].request)
    }

    /// Whether a machine of a kind holds one of some pods.
    pub(super) fn holds_any(&self, kind: usize, pods: &[u64]) -> bool {
        pods.iter().enumerate().any(|(shape, pods)| *pods > 0 && self.holds(kind, shape))
    }

    /// The pods that one empty machine of a kind takes, first-fit in some order of shapes.
    pub(super) fn fill(&self, order: &[usize], kind: usize, left: &[u64]) -> Fill {
        let (mut room, mut fill) = (self.kind(kind).offer.clone(), Fill::new());
        for at in order.iter().copied().filter(|at| left[*at] > 0) {
            let shape = &self.shapes[at];
            if room.covers(&shape.request) {
                let pods = shape.fit(&room).min(left[at]);
                shape.occupy(&mut room, pods);
                fill.push((at, pods));
            }
        }
        fill
    }

    /// Whether some kind holds a pod of a shape.
    pub(super) fn is_possible(&self, shape: usize) -> bool {
        self.values[shape] > 0.0
    }

    /// Whether some kind holds one of some pods.
    pub(super) fn is_any_possible(&self, pods: &[u64]) -> bool {
        pods.iter().enumerate().any(|(shape, pods)| *pods > 0 && self.is_possible(shape))
    }

    /// A sort key for the total value of some pods, which estimates what their machines will cost.
    pub(super) fn worth(&self, pods: &[u64]) -> u64 {
        rounded(pods.iter().zip(&self.values).fold(0.0, |sum, (pods, value)| sum + *pods as f64 * value))
    }

    /// The total value of the pods of one machine, comparable with [`Cost::weight`].
    pub(super) fn value(&self, pods: &Fill) -> f64 {
        pods.iter().fold(0.0, |sum, (shape, pods)| sum + *pods as f64 * self.values[*shape])
    }
}
