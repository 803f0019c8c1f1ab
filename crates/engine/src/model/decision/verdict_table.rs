//! All verdicts, kept by cluster: a decision copies, and who follows decisions compares, only the lists of clusters of which
//! something changed. They are brought in precedence order when somebody first reads them so.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use super::shared_candidates::completed;
use super::verdict::{Candidate, Verdict};
use crate::base::index::BulletinIx;
use crate::base::prefetch;
use crate::model::step::Seat;

/// One verdict per Need after folding. As a slice they are in precedence order, which whoever reads them first pays for; a copy
/// is cheap and stays as it is.
///
/// [`Self::changes`] and [`Self::unordered`] make nothing, and give them *abridged*: of a gang that the machines of its cluster cover,
/// the candidates may be only those where it has a claim on something. All else is as in the slice.
#[derive(Clone, Default)]
pub struct Verdicts(Arc<Kept>);

#[derive(Default)]
struct Kept {
    by_cluster: Vec<Arc<List>>,
    bulletins: Vec<Arc<[Candidate]>>,
    ordered: OnceLock<Vec<Arc<Verdict>>>,
}

/// Those of one cluster. A Need keeps its place as long as it is there.
type List = Vec<Entry>;

#[derive(Clone, Default)]
struct Entry {
    verdict: Option<Arc<Verdict>>,
    /// What completes it, if it is abridged.
    bulletin: Option<BulletinIx>,
}

impl Clone for Kept {
    /// To be changed, so the order is not worth a copy.
    fn clone(&self) -> Self {
        Self {
            by_cluster: self.by_cluster.clone(),
            bulletins: self.bulletins.clone(),
            ordered: OnceLock::new(),
        }
    }
}

impl Verdicts {
    /// The abridged verdicts that are not the same value in memory as before, each with what was in its place: `(before, now)`. Takes
    /// time for clusters of which something changed. Both are of one engine.
    pub fn changes<'v>(
        &'v self,
        before: &'v Self,
    ) -> impl Iterator<Item = (Option<&'v Arc<Verdict>>, Option<&'v Arc<Verdict>>)> {
        let clusters = match Arc::ptr_eq(&self.0, &before.0) {
            true => 0,
            false => self.0.by_cluster.len().max(before.0.by_cluster.len()),
        };
        let changed = (0..clusters).filter_map(|cluster| {
            let (old, new) = (before.0.by_cluster.get(cluster), self.0.by_cluster.get(cluster));
            let is_same = old.zip(new).is_some_and(|(old, new)| Arc::ptr_eq(old, new));
            (!is_same).then_some((old, new))
        });
        let places = changed.flat_map(|(old, new)| {
            let number = |list: Option<&Arc<List>>| list.map_or(0, |list| list.len());
            let at = |list: Option<&'v Arc<List>>, place: usize| list?.get(place)?.verdict.as_ref();
            (0..number(old).max(number(new))).map(move |place| (at(old, place), at(new, place)))
        });
        places.filter(|(old, new)| match (old, new) {
            (Some(old), Some(new)) => !Arc::ptr_eq(old, new),
            (old, new) => old.is_some() || new.is_some(),
        })
    }

    /// All of them, abridged and in no particular order, which nobody has to make.
    pub fn unordered(&self) -> impl Iterator<Item = &Arc<Verdict>> {
        self.entries().filter_map(|entry| entry.verdict.as_ref())
    }

    fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.0.by_cluster.iter().flat_map(|list| list.iter())
    }

    fn entry(&self, seat: Seat) -> Option<&Entry> {
        self.0.by_cluster.get(seat.cluster.at())?.get(seat.at as usize)
    }

    /// The verdict of a row.
    pub(crate) fn get(&self, seat: Seat) -> Option<&Verdict> {
        self.entry(seat)?.verdict.as_deref()
    }

    /// Prefetches it.
    pub(crate) fn fetch(&self, seat: Seat) {
        self.get(seat).into_iter().for_each(prefetch::fetch_shared);
    }

    /// Prefetches those of some rows, and the way to them step by step.
    pub(crate) fn fetch_all(&self, seats: impl Iterator<Item = Seat> + Clone) {
        let list = |seat: Seat| self.0.by_cluster.get(seat.cluster.at()).map(|list| &**list);
        seats.clone().filter_map(list).for_each(prefetch::fetch_shared);
        seats.clone().filter_map(|seat| self.entry(seat)).for_each(prefetch::fetch);
        seats.for_each(|seat| self.fetch(seat));
    }

    /// The verdict of a row, to be changed. Whoever has a copy keeps the old one.
    pub(crate) fn edit(&mut self, seat: Seat) -> Option<&mut Verdict> {
        self.entry_mut(seat).verdict.as_mut().map(Arc::make_mut)
    }

    /// A row came to a seat, or left it.
    pub(crate) fn replace(&mut self, seat: Seat, verdict: Option<Verdict>) {
        *self.entry_mut(seat) = Entry { verdict: verdict.map(Arc::new), bulletin: None };
    }

    /// Says what completes the verdict of a gang from now on, if anything.
    pub(crate) fn subscribe(&mut self, seat: Seat, bulletin: Option<BulletinIx>) {
        if self.entry(seat).is_some_and(|entry| entry.bulletin != bulletin) {
            self.entry_mut(seat).bulletin = bulletin;
        }
    }

    /// Says what a bulletin names from now on.
    pub(crate) fn post(&mut self, ix: BulletinIx, best: Arc<[Candidate]>) {
        let bulletins = &mut self.kept_mut().bulletins;
        bulletins.resize_with(bulletins.len().max(ix.at() + 1), Arc::default);
        bulletins[ix.at()] = best;
    }

    fn kept_mut(&mut self) -> &mut Kept {
        let kept = Arc::make_mut(&mut self.0);
        kept.ordered.take();
        kept
    }

    fn entry_mut(&mut self, seat: Seat) -> &mut Entry {
        let (cluster, place) = (seat.cluster.at(), seat.at as usize);
        let by_cluster = &mut self.kept_mut().by_cluster;
        if cluster >= by_cluster.len() {
            by_cluster.resize_with(cluster + 1, Arc::default);
        }
        let list = Arc::make_mut(&mut by_cluster[cluster]);
        if place >= list.len() {
            list.resize_with(place + 1, Entry::default);
        }
        &mut list[place]
    }

    fn ordered(&self) -> Vec<Arc<Verdict>> {
        let all = self.entries().filter_map(|Entry { verdict, bulletin }| match bulletin {
            Some(ix) => Some(Arc::new(completed(verdict.as_ref()?, &self.0.bulletins[ix.at()]))),
            None => verdict.clone(),
        });
        let mut keyed: Vec<_> = all.map(|v| ((v.need.precedence(), v.arrival), v)).collect();
        // A fold comes after a row that has its key.
        keyed.sort_by(|(a, one), (b, other)| {
            let ties = || (&one.key, !one.gangs.is_empty()).cmp(&(&other.key, !other.gangs.is_empty()));
            a.cmp(b).then_with(ties)
        });
        keyed.into_iter().map(|(_, verdict)| verdict).collect()
    }
}

impl Deref for Verdicts {
    type Target = [Arc<Verdict>];

    fn deref(&self) -> &Self::Target {
        self.0.ordered.get_or_init(|| self.ordered())
    }
}

impl fmt::Debug for Verdicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self).finish()
    }
}

impl PartialEq for Verdicts {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for Verdicts {}

impl FromIterator<Arc<Verdict>> for Verdicts {
    /// Verdicts that are in precedence order.
    fn from_iter<I: IntoIterator<Item = Arc<Verdict>>>(verdicts: I) -> Self {
        let ordered: Vec<_> = verdicts.into_iter().collect();
        let by_cluster = vec![Arc::new(
            ordered.iter().map(|verdict| Entry { verdict: Some(verdict.clone()), bulletin: None }).collect(),
        )];
        Self(Arc::new(Kept { by_cluster, bulletins: Vec::new(), ordered: ordered.into() }))
    }
}

impl<'v> IntoIterator for &'v Verdicts {
    type Item = &'v Arc<Verdict>;
    type IntoIter = std::slice::Iter<'v, Arc<Verdict>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}
