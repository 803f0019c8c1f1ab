//! Fencing marks: the highest accepted token per shard and machine.
//!
//! Marks are also kept for unknown machine ids, so that a stale caller is fenced before it learns whether a machine
//! exists. Their number is limited per shard, and the least recently used one is evicted.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;

use super::change::Mark;

/// Marks kept per shard for machines that do not exist.
pub const MAX_GHOSTS: usize = 65_536;

/// The marks of all shards.
#[derive(Debug, Default)]
pub(super) struct Marks {
    shards: BTreeMap<String, ShardMarks>,
}

#[derive(Debug, Default)]
struct ShardMarks {
    /// The shard's highest epoch. With strict epochs, eviction cannot lose it, because every mark that is used
    /// later has the same epoch or a higher one.
    newest: Option<i64>,
    marks: BTreeMap<String, (i64, i64)>,
    ghosts: UnknownMarks,
}

/// The ids of unknown machines ("ghosts"), in order of last use.
#[derive(Debug, Default)]
struct UnknownMarks {
    uses: u64,
    by_use: BTreeMap<u64, String>,
    last_use: HashMap<String, u64>,
}

impl Marks {
    /// Checks that `token` is newer than the mark for this shard and machine.
    ///
    /// # Errors
    /// The current mark as (epoch, sequence), if the token is not newer.
    pub(super) fn check(&self, shard: &str, machine: &str, token: (i64, i64)) -> Result<(), (i64, i64)> {
        match self.shards.get(shard).and_then(|s| s.marks.get(machine)) {
            Some(mark) if token <= *mark => Err(*mark),
            _ => Ok(()),
        }
    }

    /// The highest epoch of a shard on any machine.
    pub(super) fn newest_epoch(&self, shard: &str) -> Option<i64> {
        self.shards.get(shard)?.newest
    }

    /// Whether a mark exists for this shard and machine.
    pub(super) fn has(&self, shard: &str, machine: &str) -> bool {
        self.shards.get(shard).is_some_and(|shard| shard.marks.contains_key(machine))
    }

    /// Advances a mark; an older token leaves it unchanged. `known` is true if the machine exists.
    pub(super) fn set(&mut self, mark: Mark, known: bool) {
        let shard = self.shards.entry(mark.shard_id).or_default();
        let token = (mark.epoch, mark.sequence);
        shard.newest = shard.newest.max(Some(mark.epoch));
        let kept = shard.marks.entry(mark.machine_id.clone()).or_insert(token);
        *kept = token.max(*kept);
        if known {
            shard.ghosts.forget(&mark.machine_id);
        } else if let Some(evicted) = shard.ghosts.touch(mark.machine_id) {
            shard.marks.remove(&evicted);
        }
    }

    /// Exempts the marks of a machine that now exists from eviction.
    pub(super) fn adopt(&mut self, machine: &str) {
        for shard in self.shards.values_mut() {
            shard.ghosts.forget(machine);
        }
    }

    /// Makes the marks of a removed machine evictable.
    pub(super) fn orphan(&mut self, machine: &str) {
        for shard in self.shards.values_mut() {
            if shard.marks.contains_key(machine)
                && let Some(evicted) = shard.ghosts.touch(machine.to_owned())
            {
                shard.marks.remove(&evicted);
            }
        }
    }

    /// All marks. Those of unknown machines come last, in order of use.
    pub(super) fn iter(&self) -> impl Iterator<Item = Mark> + '_ {
        self.known_after(None).chain(self.ghosts())
    }

    /// Marks of machines that exist, by shard and machine, beginning after the pair of `after`.
    pub(super) fn known_after<'a>(&'a self, after: Option<&'a Mark>) -> impl Iterator<Item = Mark> + 'a {
        let first = after.map_or(Bound::Unbounded, |mark| Bound::Included(mark.shard_id.as_str()));
        self.shards.range::<str, _>((first, Bound::Unbounded)).flat_map(move |(shard_id, shard)| {
            let resumed = after.filter(|mark| mark.shard_id == *shard_id);
            let from = resumed.map_or(Bound::Unbounded, |mark| Bound::Excluded(mark.machine_id.as_str()));
            let marks = shard.marks.range::<str, _>((from, Bound::Unbounded));
            let known = marks.filter(|(id, _)| !shard.ghosts.last_use.contains_key(*id));
            known.map(move |(id, token)| mark_of(shard_id, id, *token))
        })
    }

    /// Marks of machines that do not exist, for each shard in the order of their use.
    pub(super) fn ghosts(&self) -> impl Iterator<Item = Mark> + '_ {
        self.shards.iter().flat_map(|(shard_id, shard)| {
            let ids = shard.ghosts.by_use.values();
            ids.filter_map(move |id| Some(mark_of(shard_id, id, *shard.marks.get(id)?)))
        })
    }
}

fn mark_of(shard: &str, machine: &str, (epoch, sequence): (i64, i64)) -> Mark {
    Mark { shard_id: shard.to_owned(), machine_id: machine.to_owned(), epoch, sequence }
}

impl UnknownMarks {
    fn forget(&mut self, id: &str) {
        if let Some(used) = self.last_use.remove(id) {
            self.by_use.remove(&used);
        }
    }

    /// Records a use of `id`. Returns the evicted id if the limit was exceeded.
    fn touch(&mut self, id: String) -> Option<String> {
        self.forget(&id);
        self.uses += 1;
        self.by_use.insert(self.uses, id.clone());
        self.last_use.insert(id, self.uses);
        if self.last_use.len() <= MAX_GHOSTS {
            return None;
        }
        let (_, oldest) = self.by_use.pop_first()?;
        self.last_use.remove(&oldest);
        Some(oldest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(shard: &str, machine: &str, epoch: i64, sequence: i64) -> Mark {
        Mark { shard_id: shard.into(), machine_id: machine.into(), epoch, sequence }
    }

    #[test]
    fn tokens_compare_by_epoch_then_sequence() {
        let mut marks = Marks::default();
        marks.set(mark("s", "m", 5, 7), true);
        for (token, passes) in
            [((5, 8), true), ((6, 0), true), ((5, 7), false), ((5, 6), false), ((4, 99), false)]
        {
            assert_eq!(marks.check("s", "m", token).is_ok(), passes, "{token:?}");
        }
        assert_eq!(marks.check("other", "m", (0, 0)), Ok(()));
        assert_eq!(marks.check("s", "other", (0, 0)), Ok(()));
        marks.set(mark("s", "m", 1, 1), true);
        assert_eq!(marks.check("s", "m", (5, 7)), Err((5, 7)), "marks never go back");
    }

    #[test]
    fn ghosts_are_bounded_per_shard_and_known_machines_are_not() {
        let mut marks = Marks::default();
        marks.set(mark("s", "real", 1, 1), true);
        for n in 0..=MAX_GHOSTS {
            marks.set(mark("s", &format!("ghost-{n}"), 1, 1), false);
        }
        assert_eq!(marks.check("s", "ghost-0", (1, 1)), Ok(()), "the least recently used one went");
        assert_eq!(marks.check("s", "ghost-1", (1, 1)), Err((1, 1)));
        assert_eq!(marks.check("s", "real", (1, 1)), Err((1, 1)));
        marks.adopt("ghost-1");
        for n in 0..=MAX_GHOSTS {
            marks.set(mark("s", &format!("more-{n}"), 1, 1), false);
        }
        assert_eq!(marks.check("s", "ghost-1", (1, 1)), Err((1, 1)), "it exists now");
        assert_eq!(marks.iter().count(), MAX_GHOSTS + 2);
    }

    #[test]
    fn marks_of_removed_machines_are_bounded() {
        let mut marks = Marks::default();
        for n in 0..=MAX_GHOSTS {
            let id = format!("m-{n}");
            marks.set(mark("s", &id, 1, 1), true);
            marks.orphan(&id);
        }
        assert_eq!(marks.iter().count(), MAX_GHOSTS);
        assert_eq!(marks.check("s", "m-0", (1, 1)), Ok(()), "the one that went first");
        assert_eq!(marks.check("s", "m-1", (1, 1)), Err((1, 1)), "fenced beyond its end");
        marks.orphan("never-heard-of");
        assert_eq!(marks.iter().count(), MAX_GHOSTS);
    }
}
