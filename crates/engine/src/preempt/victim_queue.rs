//! A priority queue of victim groups, shared by the rows of one pass that look for the same victims.
//!
//! Victims are never given back, so a group's cached rank is a lower bound and is updated lazily. A row
//! therefore examines few groups.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use smallvec::SmallVec;

use super::victim_group::{Order, VictimGroup};
use crate::allocate::Spread;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, ClusterIx, Slot, ValueIx};
use crate::demand::Row;
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Allowance, Pass};
use crate::state::PreemptionSet;

/// The domains of a class, one per spread rule.
pub(super) type Domains = SmallVec<Option<ValueIx>, 1>;

/// Victim groups in the order of preemption.
#[derive(Debug)]
pub(super) struct VictimQueue {
    chunks: Vec<Chunk>,
    /// All chunks before this one are exhausted.
    first: usize,
}

/// Groups with equal order and equal spread domains.
#[derive(Debug)]
struct Chunk {
    order: Order,
    /// The class of any of its groups.
    class: ClassIx,
    /// The groups, by the cached rank of their first available machine.
    by_rank: BTreeSet<(u32, usize)>,
    /// The number of these groups in each cluster.
    clusters: Map<ClusterIx, usize>,
}

impl VictimQueue {
    pub(super) fn new(
        mut found: Vec<(Order, Domains, usize)>,
        groups: &[VictimGroup],
        rank: impl Fn(Slot) -> u32,
    ) -> Self {
        found.sort_unstable();
        let mut chunks = Vec::new();
        for equals in found.chunk_by(|a, b| (a.0, &a.1) == (b.0, &b.1)) {
            let mut clusters: Map<ClusterIx, usize> = Map::default();
            let mut by_rank = BTreeSet::new();
            for (.., at) in equals {
                if let Some(slot) = groups[*at].slots.get(groups[*at].next) {
                    *clusters.entry(groups[*at].kind.cluster).or_default() += 1;
                    by_rank.insert((rank(*slot), *at));
                }
            }
            let (order, _, any) = &equals[0];
            chunks.push(Chunk { order: *order, class: groups[*any].kind.class, by_rank, clusters });
        }
        Self { chunks, first: 0 }
    }
}

/// One row's search.
pub(super) struct Search<'s, 'a> {
    pass: &'s Pass<'a>,
    row: &'s Row,
    allowance: &'s mut Allowance,
    taken: &'s PreemptionSet,
    groups: &'s mut [VictimGroup],
    /// The chunks opened so far, by position.
    open: Map<usize, Opened>,
    /// No chunk before this one helps the row.
    from: usize,
    /// The number of groups and machines examined.
    pub(super) examined: usize,
}

/// A chunk that the search has opened.
#[derive(Default)]
struct Opened {
    /// For each group taken out of the chunk: the rank of its next machine, the group, and that machine's
    /// index.
    heads: BinaryHeap<Reverse<(u32, usize, usize)>>,
    /// The groups taken out, which [`Search::finish`] puts back.
    out: Vec<usize>,
}

impl<'s, 'a> Search<'s, 'a> {
    pub(super) fn new(
        pass: &'s Pass<'a>,
        (row, allowance): (&'s Row, &'s mut Allowance),
        taken: &'s PreemptionSet,
        groups: &'s mut [VictimGroup],
    ) -> Self {
        Self { pass, row, allowance, taken, groups, open: Map::default(), from: 0, examined: 0 }
    }

    /// The next victim: the machine with the smallest id in the first chunks of equal order that have one.
    pub(super) fn next(
        &mut self,
        queue: &mut VictimQueue,
        spread: Option<&Spread>,
        left: &ResourceVector,
    ) -> Option<(Slot, ClassIx)> {
        while queue.chunks.get(queue.first).is_some_and(|chunk| chunk.by_rank.is_empty())
            && !self.open.contains_key(&queue.first)
        {
            queue.first += 1;
        }
        let mut from = self.from.max(queue.first);
        while let Some(order) = queue.chunks.get(from).map(|chunk| chunk.order) {
            let mut best: Option<(u32, usize)> = None;
            let mut at = from;
            self.examined += 1;
            while let Some(chunk) = queue.chunks.get_mut(at).filter(|chunk| chunk.order == order) {
                let allowed = spread.is_none_or(|spread| spread.allows(self.pass, chunk.class));
                if allowed && let Some(rank) = self.head(chunk, at, left) {
                    best = Some(best.map_or((rank, at), |other| other.min((rank, at))));
                }
                at += 1;
            }
            if let Some((_, at)) = best {
                return self.take(at);
            }
            from = at;
            if spread.is_none() {
                self.from = from;
            }
        }
        None
    }

    /// The rank of the first machine of a chunk that is in another cluster and helps.
    fn head(&mut self, chunk: &mut Chunk, at: usize, left: &ResourceVector) -> Option<u32> {
        let own = chunk.clusters.get(&self.row.cluster).copied().unwrap_or(0);
        if chunk.by_rank.len() <= own && !self.open.contains_key(&at) || self.allowance.is_used_up() {
            return None;
        }
        let Opened { heads, out } = self.open.entry(at).or_default();
        loop {
            while let Some((bound, group)) = chunk.by_rank.first().copied()
                && heads.peek().is_none_or(|Reverse((rank, ..))| bound <= *rank)
            {
                chunk.by_rank.pop_first();
                self.examined += 1;
                let VictimGroup { slots, next, kind } = &mut self.groups[group];
                let rest = slots.get(*next..).unwrap_or_default();
                *next += rest.iter().take_while(|slot| self.taken.has(**slot)).count();
                let Some(slot) = slots.get(*next) else {
                    // The group is exhausted for all rows.
                    chunk.clusters.entry(kind.cluster).and_modify(|groups| *groups -= 1);
                    continue;
                };
                out.push(group);
                if kind.cluster != self.row.cluster {
                    heads.push(Reverse((self.pass.fleet.rank(*slot), group, *next)));
                }
            }
            let Reverse((rank, group, place)) = *heads.peek()?;
            let capacity = self.pass.fleet.classes.capacity(self.groups[group].kind.class);
            if self.row.usable_capacity(capacity).reduces(left)
                && self.allowance.permits(self.pass, self.groups[group].slots[place])
            {
                return Some(rank);
            }
            // The deficit and the allowance only shrink, so this group will not help the row again.
            self.examined += 1;
            heads.pop();
        }
    }

    /// Takes the first machine of a chunk.
    fn take(&mut self, at: usize) -> Option<(Slot, ClassIx)> {
        let heads = &mut self.open.get_mut(&at)?.heads;
        let Reverse((_, group, place)) = heads.pop()?;
        let VictimGroup { slots, kind, .. } = &self.groups[group];
        let after = slots.get(place + 1..).unwrap_or_default();
        if let Some(further) = after.iter().position(|slot| !self.taken.has(*slot)) {
            let next = place + 1 + further;
            heads.push(Reverse((self.pass.fleet.rank(slots[next]), group, next)));
        }
        self.allowance.spend(self.pass, slots[place]);
        Some((slots[place], kind.class))
    }

    /// Puts the opened groups back into the queue.
    pub(super) fn finish(self, queue: &mut VictimQueue) {
        for (at, opened) in self.open {
            let ranked = opened.out.into_iter().map(|group| {
                let VictimGroup { slots, next, .. } = &self.groups[group];
                (self.pass.fleet.rank(slots[*next]), group)
            });
            queue.chunks[at].by_rank.extend(ranked);
        }
    }
}
