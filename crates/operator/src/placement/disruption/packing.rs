//! Finds new machines for running pods with the shard's planner, and checks that the scheduler would fill them.

use std::cmp::Reverse;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bigfleet_engine::plan_machines;
use bigfleet_types::{NanoDollars, Resources};
use hashbrown::HashMap;

use crate::placement::model::cluster::INDEXED;

/// How often a plan gets room for the pods that the scheduler would leave over.
const TRIES: usize = 3;
/// The number of results that are kept. Most are failures, which every scan of an unchanged cluster would repeat.
const CACHED: usize = 4096;

/// Some pods, and the machines on offer.
#[derive(Debug, Hash)]
pub(super) struct Problem {
    /// The room for pods on one machine of each type and its hourly effective cost, the cheapest first.
    pub(super) offers: Vec<(Resources, NanoDollars)>,
    /// The sizes of each node's pods, in the order of their eviction.
    pub(super) nodes: Vec<Vec<Resources>>,
    pub(super) most_machines: usize,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Packing {
    /// Of all machines, for an hour.
    pub(super) cost: NanoDollars,
    /// The pods of each machine, as the positions of their node and in it.
    pub(super) machines: Vec<Vec<(usize, usize)>>,
}

/// Where the scheduler would put the pods.
struct Rehearsal {
    machines: Vec<Vec<(usize, usize)>>,
    left_over: Vec<Resources>,
}

impl Problem {
    /// The cheapest offer that holds these pods.
    fn cheapest(&self, pods: &[(usize, usize)]) -> Option<usize> {
        let load = pods.iter().fold(Resources::EMPTY, |sum, (node, at)| sum.add(&self.nodes[*node][*at]));
        self.offers.iter().position(|(room, _)| room.covers(&load))
    }

    fn pods(&self, nodes: impl Iterator<Item = usize>) -> impl Iterator<Item = (usize, usize)> {
        nodes.flat_map(|node| (0..self.nodes[node].len()).map(move |at| (node, at)))
    }

    /// Empties the nodes in this order onto machines of these offers. Each pod goes to the emptiest.
    fn rehearse(&self, offers: &[usize], nodes: impl Iterator<Item = usize>) -> Rehearsal {
        let mut free = Vec::from_iter(offers.iter().map(|offer| self.offers[*offer].0.clone()));
        let mut result = Rehearsal { machines: vec![Vec::new(); offers.len()], left_over: Vec::new() };
        for (node, at) in self.pods(nodes) {
            let size = &self.nodes[node][at];
            let emptiness = |machine: &usize| -> i128 {
                let (room, free) = (&self.offers[offers[*machine]].0, &free[*machine]);
                let share = |name| {
                    1000 * i128::from(free.get(name) - size.get(name)) / i128::from(room.get(name).max(1))
                };
                INDEXED.into_iter().map(share).sum()
            };
            match (0..free.len()).filter(|machine| free[*machine].covers(size)).max_by_key(emptiness) {
                Some(machine) => {
                    free[machine] = free[machine].saturating_sub(size);
                    result.machines[machine].push((node, at));
                }
                None => result.left_over.push(size.clone()),
            }
        }
        result
    }

    /// The pods of each machine that the shard would buy, starting from `offers`.
    ///
    /// # Errors
    /// The pods that the scheduler would leave over, if the nodes were emptied in their order or its reverse.
    fn fill(&self, offers: &[usize]) -> Result<Vec<Vec<(usize, usize)>>, Vec<Resources>> {
        let first = self.rehearse(offers, 0..self.nodes.len());
        if !first.left_over.is_empty() {
            return Err(first.left_over);
        }
        // The shard is told only each machine's load, and may find a cheaper type for it.
        let loads = Vec::from_iter(first.machines.into_iter().filter(|pods| !pods.is_empty()));
        let bought = Vec::from_iter(loads.iter().filter_map(|pods| self.cheapest(pods)));
        let orders = [
            self.rehearse(&bought, 0..self.nodes.len()),
            self.rehearse(&bought, (0..self.nodes.len()).rev()),
        ];
        orders.into_iter().map(|one| one.left_over).find(|pods| !pods.is_empty()).map_or(Ok(loads), Err)
    }

    fn on_several_machines(&self) -> Option<Vec<Vec<(usize, usize)>>> {
        let mut shapes = Vec::new();
        let mut more = Vec::from_iter(self.nodes.iter().flatten().cloned());
        for _ in 0..TRIES {
            for size in more {
                match shapes.iter_mut().find(|(known, _)| *known == size) {
                    Some((_, count)) => *count += 1,
                    None => shapes.push((size, 1)),
                }
            }
            let offers =
                plan_machines(&self.offers, &shapes).filter(|all| all.len() <= self.most_machines)?;
            match self.fill(&offers) {
                Ok(machines) => return Some(machines),
                Err(left_over) => more = left_over,
            }
        }
        None
    }

    /// The cheapest machines that were found, and the fewest at equal cost.
    fn solve(&self) -> Option<Packing> {
        let priced = |machines: Vec<Vec<(usize, usize)>>| {
            let costs = machines.iter().map(|pods| Some(self.offers[self.cheapest(pods)?].1.nano()));
            let cost = costs.into_iter().try_fold(0_i64, |sum, cost| sum.checked_add(cost?))?;
            Some(Packing { cost: NanoDollars::from_nano(cost), machines })
        };
        let one = priced(vec![self.pods(0..self.nodes.len()).collect()]);
        let several = (self.most_machines > 1).then(|| priced(self.on_several_machines()?)).flatten();
        several.into_iter().chain(one).max_by_key(|packing| Reverse((packing.cost, packing.machines.len())))
    }
}

/// The results of earlier problems, by their hash.
#[derive(Debug, Default)]
pub(super) struct Packings(HashMap<u64, Option<Arc<Packing>>>);

/// A problem is new, and the scan may solve no more.
#[derive(Debug)]
pub(super) struct OutOfTime;

impl Packings {
    /// Solves a problem, unless its result is known. A new one takes one off `allowed`.
    pub(super) fn solve(
        &mut self,
        problem: &Problem,
        allowed: &mut usize,
    ) -> Result<Option<Arc<Packing>>, OutOfTime> {
        let mut hasher = DefaultHasher::new();
        problem.hash(&mut hasher);
        let key = hasher.finish();
        if !self.0.contains_key(&key) {
            *allowed = allowed.checked_sub(1).ok_or(OutOfTime)?;
            if self.0.len() >= CACHED {
                self.0.clear();
            }
        }
        Ok(self.0.entry(key).or_insert_with(|| problem.solve().map(Arc::new)).clone())
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::ResourceName;

    use super::*;

    fn cpus(count: i64) -> Resources {
        Resources::from_amounts([(ResourceName::new("cpu"), count)])
    }

    /// The cost and the number of machines, if each has 2, 4, 8 or 16 CPUs at one nano-dollar for each.
    fn solve(nodes: &[&[i64]], most_machines: usize) -> Option<(i64, usize)> {
        let offers = [2, 4, 8, 16].map(|size| (cpus(size), NanoDollars::from_nano(size))).into();
        let nodes = nodes.iter().map(|pods| pods.iter().copied().map(cpus).collect()).collect();
        let packing = Problem { offers, nodes, most_machines }.solve()?;
        Some((packing.cost.nano(), packing.machines.len()))
    }

    #[test]
    fn machines_differ_in_size_and_are_few_at_equal_cost() {
        assert_eq!(solve(&[&[1; 9], &[1; 9]], 8), Some((18, 2)));
        assert_eq!(solve(&[&[1; 4], &[1; 4]], 8), Some((8, 1)));
        assert_eq!(solve(&[&[1; 5], &[1; 5]], 1), Some((16, 1)));
        assert_eq!(solve(&[&[17]], 8), None);
    }

    #[test]
    fn a_plan_that_the_scheduler_would_not_fill_gets_more_room() {
        // Two machines of 16 hold them, but the small pods of the first node would be spread over both.
        let (cost, _) = solve(&[&[1; 28], &[4]], 8).unwrap();
        assert!(cost > 32, "{cost}");
        // No number of machines helps a pod that needs a whole one.
        assert_eq!(solve(&[&[1; 16], &[16]], 8), None);
    }
}
