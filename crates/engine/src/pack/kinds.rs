//! The kinds of machines that match a row, and which of them make others unnecessary.

use super::cost::Cost;
use crate::model::resource_vector::ResourceVector;

/// How many cheaper kinds, and how many roots, are searched for a kind's parent. A missed parent only costs time.
const PARENT_SEARCH: usize = 256;

/// Machines with the same cost and the same offer for a row.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Kind {
    pub(super) cost: Cost,
    pub(super) offer: ResourceVector,
}

/// Kinds as a forest in which a parent is cheaper than its children and at least as large. A plan needs a kind only
/// when its ancestors have run out. Of the 2,228 kinds of EC2, about 150 are roots.
#[derive(Debug)]
pub(super) struct Kinds {
    /// Sorted, so that their numbers do not depend on the order of events.
    pub(super) all: Vec<Kind>,
    /// The kind of each element of the list that it was built from.
    pub(super) numbers: Vec<usize>,
    pub(super) roots: Vec<usize>,
    /// By kind: its first child and its next sibling.
    links: Vec<(Option<u32>, Option<u32>)>,
}

impl Kinds {
    pub(super) fn new(list: impl Iterator<Item = Kind>) -> Self {
        let mut found: Vec<(Kind, usize)> = list.zip(0..).collect();
        found.sort_unstable();
        let (mut all, mut numbers) = (Vec::with_capacity(found.len()), vec![0; found.len()]);
        for (kind, at) in found {
            if all.last() != Some(&kind) {
                all.push(kind);
            }
            numbers[at] = all.len() - 1;
        }
        let (mut roots, mut links) = (Vec::<usize>::new(), vec![(None, None); all.len()]);
        for (at, kind) in all.iter().enumerate() {
            let is_better =
                |other: &usize| all[*other].offer.covers(&kind.offer) && all[*other].cost < kind.cost;
            // The nearest one gives long chains, so that a kind that runs out adds few others.
            let mut earlier =
                (0..at).rev().take(PARENT_SEARCH).chain(roots.iter().copied().rev().take(PARENT_SEARCH));
            match earlier.find(is_better).zip(u32::try_from(at).ok()) {
                Some((parent, child)) => links[at].1 = links[parent].0.replace(child),
                None => roots.push(at),
            }
        }
        Self { all, numbers, roots, links }
    }

    pub(super) fn children(&self, kind: usize) -> impl Iterator<Item = usize> {
        let next = |child: &u32| self.links[*child as usize].1;
        std::iter::successors(self.links[kind].0, next).map(|child| child as usize)
    }

    /// The available kinds among `tops` and their descendants that have no available ancestor there, in ascending order.
    pub(super) fn best(
        &self,
        tops: impl Iterator<Item = usize>,
        mut is_available: impl FnMut(usize) -> bool,
    ) -> Vec<usize> {
        let (mut open, mut found) = (Vec::from_iter(tops), Vec::new());
        while let Some(kind) = open.pop() {
            if is_available(kind) {
                found.push(kind);
            } else {
                open.extend(self.children(kind));
            }
        }
        found.sort_unstable();
        found
    }
}
