//! Groups the domains of one key by their available machines, so that a gang compares a few racks instead of
//! thousands.

use std::collections::VecDeque;
use std::sync::Arc;

use smallvec::SmallVec;

use super::groups::Layout;
use super::tier::Tier;
use crate::base::hash::KeyedMap;
use crate::base::index::KeyIx;
use crate::pass::Pass;

/// How many machines of each group and tier are available, sorted and without zeros.
type Supply = SmallVec<(usize, Tier, u64), 1>;

/// The index for one pass. It stays current by reading the log of pool claims of all rows.
pub(super) struct Domains {
    pub(super) layout: Arc<Layout>,
    key: KeyIx,
    /// Each distinct supply with the positions of the domains that have it, in ascending order.
    buckets: Vec<(Supply, VecDeque<usize>)>,
    numbers: KeyedMap<Supply, usize>,
    /// By position. `None`: nothing is available.
    bucket_of: Vec<Option<usize>>,
    /// The position read so far in the log of claims; `None` before the first query.
    read: Option<usize>,
}

impl Domains {
    pub(super) fn new(layout: Arc<Layout>, key: KeyIx) -> Self {
        let (buckets, numbers) = Default::default();
        Self { bucket_of: vec![None; layout.len()], layout, key, buckets, numbers, read: None }
    }

    /// The first domain of each distinct supply, excluding `skipped`. Counts are capped at `most` before they
    /// are compared.
    pub(super) fn distinct(
        &mut self,
        pass: &Pass<'_>,
        skipped: &[usize],
        most: u64,
    ) -> impl Iterator<Item = usize> + use<> {
        self.catch_up(pass);
        let mut firsts: Vec<(Supply, usize)> = Vec::with_capacity(self.numbers.len());
        for (supply, positions) in &self.buckets {
            if let Some(first) = positions.iter().find(|at| skipped.binary_search(at).is_err()) {
                let capped = supply.iter().map(|(group, tier, free)| (*group, *tier, most.min(*free)));
                firsts.push((capped.collect(), *first));
            }
        }
        firsts.sort_unstable();
        firsts.dedup_by(|later, first| later.0 == first.0);
        firsts.into_iter().map(|(_, at)| at)
    }

    fn catch_up(&mut self, pass: &Pass<'_>) {
        let log = pass.claims.pool_log();
        let unread = self.read.replace(log.len()).map(|read| &log[read..]);
        let Some(unread) = unread.filter(|unread| unread.len() < self.layout.len()) else {
            return (0..self.layout.len()).for_each(|at| self.refresh(pass, at));
        };
        for (_, pool) in unread {
            let value = pass.fleet.classes.domain(pass.fleet.class_of(*pool), self.key);
            if let Some(at) = value.and_then(|value| self.layout.position(value)) {
                self.refresh(pass, at);
            }
        }
    }

    /// Moves a domain to the bucket of its present supply.
    fn refresh(&mut self, pass: &Pass<'_>, at: usize) {
        let mut supply = Supply::new();
        for (group, tier, pool) in self.layout.pools(pass, at).filter(|(.., pool)| pass.free(*pool) > 0) {
            let free = u64::from(pass.free(pool));
            match supply.binary_search_by_key(&(group, tier), |(group, tier, _)| (*group, *tier)) {
                Ok(known) => supply[known].2 += free,
                Err(place) => supply.insert(place, (group, tier, free)),
            }
        }
        let bucket = (!supply.is_empty()).then(|| {
            *self.numbers.entry(supply).or_insert_with_key(|supply| {
                self.buckets.push((supply.clone(), VecDeque::new()));
                self.buckets.len() - 1
            })
        });
        let before = std::mem::replace(&mut self.bucket_of[at], bucket);
        if before == bucket {
            return;
        }
        if let Some((_, positions)) = before.map(|before| &mut self.buckets[before]) {
            positions.remove(positions.partition_point(|other| *other < at));
        }
        match bucket.map(|bucket| &mut self.buckets[bucket].1) {
            Some(positions) if positions.back().is_none_or(|last| *last < at) => positions.push_back(at),
            Some(positions) => positions.insert(positions.partition_point(|other| *other < at), at),
            None => {}
        }
    }
}
