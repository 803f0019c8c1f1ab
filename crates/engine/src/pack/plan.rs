//! Chooses machines for pods by cost. It works on kinds of machines and counts, never on single
//! machines or pods.
//!
//! A pod's *value* is its lowest cost on any kind filled with its shape alone. Each step fills every kind,
//! the most valuable shapes first, and takes the kind with the most value per cost. Values do not depend on
//! availability, so the same machines are chosen again from any inventory that contains them.
//!
//! The scheduler does not follow a plan. It spreads small pods over all nodes, which leaves a gap on each that is
//! too small for a large pod. So for pods of mixed sizes each machine is also charged for such a gap.

use std::cmp::Reverse;

use smallvec::SmallVec;

use super::cost::Cost;
use crate::model::resource_vector::ResourceVector;

/// The charge for a machine's gap, in differences between the highest and the lowest value of a pod.
const GAP: f64 = 1.0;

/// Numbers of pods, by shape.
pub(super) type Pods = SmallVec<[u64; 4]>;

/// How many of the last steps of a plan are compared with finishing on several machines of one kind.
const TAIL: usize = 8;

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
}

/// Machines with the same cost and the same offer for a row.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Kind {
    pub(super) cost: Cost,
    pub(super) offer: ResourceVector,
}

/// Machines of one kind that each hold the same pods.
#[derive(Debug, Clone)]
pub(super) struct Batch {
    pub(super) kind: usize,
    pub(super) machines: u64,
    pub(super) pods: Pods,
}

/// Machines for some pods.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    pub(super) batches: Vec<Batch>,
    /// The pods without a machine.
    pub(super) left: Pods,
}

impl Plan {
    /// No machine for any pod.
    pub(super) fn none(pods: &[u64]) -> Self {
        Self { batches: Vec::new(), left: pods.into() }
    }

    pub(super) fn unserved(&self) -> u128 {
        self.left.iter().map(|pods| u128::from(*pods)).sum()
    }

    /// By kind: how many machines it takes.
    pub(super) fn used(&self, kinds: usize) -> SmallVec<[u64; 8]> {
        let mut used = SmallVec::from_elem(0, kinds);
        self.batches.iter().for_each(|batch| used[batch.kind] += batch.machines);
        used
    }

    fn push(&mut self, batch: Batch) {
        self.left.iter_mut().zip(&batch.pods).for_each(|(left, pods)| *left -= pods * batch.machines);
        self.batches.push(batch);
    }

    fn pop(&mut self) -> Option<Batch> {
        let batch = self.batches.pop()?;
        self.left.iter_mut().zip(&batch.pods).for_each(|(left, pods)| *left += pods * batch.machines);
        Some(batch)
    }

    /// How many machines can be filled with these pods.
    fn repeats(&self, pods: &[u64]) -> u64 {
        self.left.iter().zip(pods).filter_map(|(left, pods)| left.checked_div(*pods)).min().unwrap_or(0)
    }
}

/// The shapes of one row and all kinds that match it, whether available or not.
#[derive(Debug)]
pub(super) struct Catalog {
    /// Identifies the shapes and kinds in the keys of cached plans.
    pub(super) id: u64,
    pub(super) shapes: Vec<PodShape>,
    /// Sorted, so that their numbers do not depend on the order of events.
    pub(super) kinds: Vec<Kind>,
    /// By kind: how many pods of each shape it holds alone.
    alone: Vec<Pods>,
    /// By shape. Only IEEE addition, multiplication and division in a fixed order touch them, so results are
    /// reproducible.
    values: Vec<f64>,
    /// The charge for a machine's gap, in half nano-dollars per hour.
    gap: u128,
    /// The shapes, the most valuable first.
    pub(super) order: Vec<usize>,
}

impl Catalog {
    pub(super) fn new(id: u64, shapes: Vec<PodShape>, kinds: Vec<Kind>) -> Self {
        let alone: Vec<Pods> =
            kinds.iter().map(|kind| shapes.iter().map(|shape| shape.fit(&kind.offer)).collect()).collect();
        let value = |shape: usize| {
            let holders = kinds.iter().zip(&alone).filter(|(_, alone)| alone[shape] > 0);
            let costs = holders
                .map(|(kind, alone)| (kind.cost.is_infinite(), kind.cost.weight() / alone[shape] as f64));
            costs.min_by(|a, b| a.0.cmp(&b.0).then(a.1.total_cmp(&b.1))).map_or(0.0, |(_, cost)| cost)
        };
        let values: Vec<f64> = (0..shapes.len()).map(value).collect();
        let mut order: Vec<usize> = (0..shapes.len()).collect();
        order.sort_by_key(|shape| Reverse((rounded(values[*shape]), &shapes[*shape].request)));
        let served = || values.iter().copied().filter(|value| *value > 0.0);
        let highest = served().fold(0.0, f64::max);
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "not negative, and a fraction is negligible"
        )]
        let gap = (GAP * (highest - served().fold(highest, f64::min))) as u128;
        Self { id, shapes, kinds, alone, values, gap, order }
    }

    /// What a plan counts for one machine of a kind.
    pub(super) fn charge(&self, kind: usize) -> Cost {
        self.kinds[kind].cost.with_surcharge(self.gap)
    }

    /// Whether a machine of a kind holds one pod of a shape.
    pub(super) fn holds(&self, kind: usize, shape: usize) -> bool {
        self.alone[kind][shape] > 0
    }

    /// Whether a machine of a kind holds one of some pods.
    pub(super) fn holds_any(&self, kind: usize, pods: &[u64]) -> bool {
        pods.iter().zip(&self.alone[kind]).any(|(pods, alone)| *pods > 0 && *alone > 0)
    }

    /// The cheapest plan found within an inventory of machines by kind. Planning again on exactly its
    /// machines gives the same plan.
    pub(super) fn plan(&self, inventory: &[u64], pods: &[u64]) -> Plan {
        let mut plan = self.search(inventory, pods);
        let mut searched = SmallVec::<[u64; 8]>::from_slice(inventory);
        loop {
            let used = plan.used(self.kinds.len());
            if used == searched || plan.batches.len() <= 1 {
                return plan;
            }
            let again = self.search(&used, pods);
            if again.unserved() > plan.unserved() {
                return plan;
            }
            (plan, searched) = (again, used);
        }
    }

    /// The pods that one empty machine of a kind takes.
    pub(super) fn fill(&self, order: &[usize], kind: usize, left: &[u64]) -> Pods {
        let (mut room, mut pods) = (self.kinds[kind].offer.clone(), Pods::from_elem(0, left.len()));
        for shape in order.iter().copied().filter(|shape| left[*shape] > 0 && self.holds(kind, *shape)) {
            pods[shape] = self.shapes[shape].fit(&room).min(left[shape]);
            if pods[shape] > 0 {
                self.shapes[shape].occupy(&mut room, pods[shape]);
            }
        }
        pods
    }

    fn search(&self, inventory: &[u64], pods: &[u64]) -> Plan {
        let available: Vec<usize> =
            (0..inventory.len()).filter(|kind| inventory[*kind] > 0 && self.holds_any(*kind, pods)).collect();
        let plan = self.improved(&self.order, &available, inventory, pods);
        if !available.iter().any(|kind| self.holds_any(*kind, &plan.left)) {
            return plan;
        }
        // Pods with a choice of machines may have taken the only ones that hold the others.
        let mut order = self.order.clone();
        order.sort_by_key(|shape| plan.left[*shape] == 0);
        if order == self.order {
            return plan;
        }
        let other = self.improved(&order, &available, inventory, pods);
        let is_better = other.left.iter().zip(&plan.left).all(|(other, first)| other <= first);
        if is_better && other.left != plan.left { other } else { plan }
    }

    /// The greedy plan, or a cheaper one that shares its first steps and finishes on a single kind.
    fn improved(&self, order: &[usize], available: &[usize], inventory: &[u64], pods: &[u64]) -> Plan {
        let (mut prefix, mut inventory) = (Plan::none(pods), inventory.to_vec());
        while let Some((kind, pods)) = self.best_fill(order, available, &inventory, &prefix.left) {
            // The last of equal machines is a step of its own, so that it can be merged with the remainder.
            let machines = (prefix.repeats(&pods) - 1).clamp(1, inventory[kind]);
            inventory[kind] -= machines;
            prefix.push(Batch { kind, machines, pods });
        }
        let possible: Vec<bool> =
            (0..pods.len()).map(|shape| available.iter().any(|kind| self.holds(*kind, shape))).collect();
        let is_complete = prefix.left.iter().zip(&possible).all(|(left, possible)| *left == 0 || !possible);
        let (steps, mut best) = (prefix.batches.len(), prefix.clone());
        let mut lowest = is_complete.then(|| self.cost(&best));
        while let Some(undone) = prefix.pop() {
            inventory[undone.kind] += undone.machines;
            let (step, spent) = (prefix.batches.len(), self.cost(&prefix));
            let rest: Pods =
                prefix.left.iter().zip(&possible).map(|(left, is)| left * u64::from(*is)).collect();
            let (total, most) =
                (self.total(&rest), if step == 0 || step + TAIL >= steps { u64::MAX } else { 1 });
            for kind in available.iter().copied().filter(|kind| inventory[*kind] > 0) {
                let is_cheaper =
                    |machines| lowest.is_none_or(|lowest| spent + self.charge(kind) * machines < lowest);
                let is_allowed =
                    |machines: u64| machines <= inventory[kind].min(most) && is_cheaper(machines);
                if !self.fewest(kind, &rest, &total).is_some_and(is_allowed) {
                    continue;
                }
                let finish = self.on_one_kind(order, kind, &rest);
                let machines = finish.iter().fold(0u64, |sum, batch| sum.saturating_add(batch.machines));
                if is_allowed(machines) {
                    lowest = Some(spent + self.charge(kind) * machines);
                    best = prefix.clone();
                    finish.into_iter().for_each(|batch| best.push(batch));
                }
            }
        }
        best
    }

    fn best_fill(
        &self,
        order: &[usize],
        available: &[usize],
        inventory: &[u64],
        left: &[u64],
    ) -> Option<(usize, Pods)> {
        let useful =
            available.iter().copied().filter(|kind| inventory[*kind] > 0 && self.holds_any(*kind, left));
        useful.map(|kind| (kind, self.fill(order, kind, left))).min_by_key(|(kind, pods)| {
            let cost = self.charge(*kind);
            let value: f64 = pods.iter().zip(&self.values).map(|(pods, value)| *pods as f64 * value).sum();
            (cost.is_infinite(), rounded(cost.weight() / value), cost.unrequested(), Reverse(rounded(value)))
        })
    }

    /// First-fit decreasing on a kind that holds every one of the pods.
    fn on_one_kind(&self, order: &[usize], kind: usize, pods: &[u64]) -> Vec<Batch> {
        let mut plan = Plan::none(pods);
        while self.holds_any(kind, &plan.left) {
            let pods = self.fill(order, kind, &plan.left);
            plan.push(Batch { kind, machines: plan.repeats(&pods), pods });
        }
        plan.batches
    }

    /// The total request of some pods.
    fn total(&self, pods: &[u64]) -> ResourceVector {
        let mut total = ResourceVector::default();
        for (shape, pods) in self.shapes.iter().zip(pods) {
            total.add(&shape.request.times(i64::try_from(*pods).unwrap_or(i64::MAX)));
        }
        total
    }

    /// A lower bound of the machines of a kind that hold some pods; `None` if one of them does not fit.
    fn fewest(&self, kind: usize, pods: &[u64], total: &ResourceVector) -> Option<u64> {
        let mut fewest = 0;
        for (pods, alone) in pods.iter().zip(&self.alone[kind]).filter(|(pods, _)| **pods > 0) {
            fewest = (*alone > 0).then(|| pods.div_ceil(*alone))?.max(fewest);
        }
        let offer = &self.kinds[kind].offer;
        let by_dimension =
            |dimension| total.get(dimension).unsigned_abs().div_ceil(offer.get(dimension).unsigned_abs());
        Some(total.positive().map(by_dimension).fold(fewest, u64::max))
    }

    fn cost(&self, plan: &Plan) -> Cost {
        plan.batches.iter().map(|batch| self.charge(batch.kind) * batch.machines).sum()
    }
}

/// A sort key for a positive number, to about nine digits: ratios that are equal but for rounding errors tie.
fn rounded(number: f64) -> u64 {
    (number.to_bits() + (1 << 21)) >> 22
}
