//! The table of all verdicts.
//!
//! It is copy-on-write per cluster, so a decision copies, and a consumer compares, only the clusters that
//! changed.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use super::shared_candidates::merged;
use super::verdict::{Candidate, Verdict};
use crate::base::index::SharedListIx;
use crate::model::step::RowHandle;

/// One verdict per Need after folding. It is immutable and cheap to clone.
///
/// It dereferences to a slice in precedence order, which is sorted on first access. [`Self::changes`] and
/// [`Self::unordered`] avoid that work and return *abridged* verdicts: for a gang that its cluster's machines
/// cover, `candidates` may list only the domains where the gang has credit. All other fields are as in the
/// slice.
#[derive(Clone, Default)]
pub struct Verdicts(Arc<Inner>);

#[derive(Default)]
struct Inner {
    by_cluster: Vec<Arc<List>>,
    shared_lists: Vec<Arc<[Candidate]>>,
    ordered: OnceLock<Vec<Arc<Verdict>>>,
}

/// The verdicts of one cluster, by row handle.
type List = Vec<Entry>;

#[derive(Clone, Default)]
struct Entry {
    verdict: Option<Arc<Verdict>>,
    /// The shared list that completes an abridged verdict.
    shared_list: Option<SharedListIx>,
}

impl Clone for Inner {
    /// A clone is made only to be modified, which invalidates `ordered`.
    fn clone(&self) -> Self {
        Self {
            by_cluster: self.by_cluster.clone(),
            shared_lists: self.shared_lists.clone(),
            ordered: OnceLock::new(),
        }
    }
}

impl Verdicts {
    /// The abridged verdicts that differ by pointer from `before`, as `(before, now)` pairs. Both tables must
    /// come from one engine. Only the clusters that changed are scanned.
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

    /// All verdicts, abridged and in no particular order.
    pub fn unordered(&self) -> impl Iterator<Item = &Arc<Verdict>> {
        self.entries().filter_map(|entry| entry.verdict.as_ref())
    }

    fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.0.by_cluster.iter().flat_map(|list| list.iter())
    }

    fn entry(&self, handle: RowHandle) -> Option<&Entry> {
        self.0.by_cluster.get(handle.cluster.at())?.get(handle.at as usize)
    }

    /// The verdict of a row.
    pub(crate) fn get(&self, handle: RowHandle) -> Option<&Verdict> {
        self.entry(handle)?.verdict.as_deref()
    }

    /// The verdict of a row for modification. Clones of the table keep the old verdict.
    pub(crate) fn edit(&mut self, handle: RowHandle) -> Option<&mut Verdict> {
        self.entry_mut(handle).verdict.as_mut().map(Arc::make_mut)
    }

    /// Sets the verdict of a new row, or clears that of a removed one.
    pub(crate) fn replace(&mut self, handle: RowHandle, verdict: Option<Verdict>) {
        *self.entry_mut(handle) = Entry { verdict: verdict.map(Arc::new), shared_list: None };
    }

    /// Sets the shared list that completes the verdict of a gang.
    pub(crate) fn subscribe(&mut self, handle: RowHandle, shared_list: Option<SharedListIx>) {
        if self.entry(handle).is_some_and(|entry| entry.shared_list != shared_list) {
            self.entry_mut(handle).shared_list = shared_list;
        }
    }

    /// Replaces the contents of a shared list.
    pub(crate) fn publish(&mut self, ix: SharedListIx, best: Arc<[Candidate]>) {
        let shared_lists = &mut self.inner_mut().shared_lists;
        shared_lists.resize_with(shared_lists.len().max(ix.at() + 1), Arc::default);
        shared_lists[ix.at()] = best;
    }

    fn inner_mut(&mut self) -> &mut Inner {
        let inner = Arc::make_mut(&mut self.0);
        inner.ordered.take();
        inner
    }

    fn entry_mut(&mut self, handle: RowHandle) -> &mut Entry {
        let (cluster, place) = (handle.cluster.at(), handle.at as usize);
        let by_cluster = &mut self.inner_mut().by_cluster;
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
        let all = self.entries().filter_map(|Entry { verdict, shared_list }| match shared_list {
            Some(ix) => Some(Arc::new(merged(verdict.as_ref()?, &self.0.shared_lists[ix.at()]))),
            None => verdict.clone(),
        });
        let mut keyed: Vec<_> = all.map(|v| ((v.need.precedence(), v.arrival), v)).collect();
        // A fold sorts after a row with the same key.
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
    /// The verdicts must be in precedence order.
    fn from_iter<I: IntoIterator<Item = Arc<Verdict>>>(verdicts: I) -> Self {
        let ordered: Vec<_> = verdicts.into_iter().collect();
        let by_cluster = vec![Arc::new(
            ordered
                .iter()
                .map(|verdict| Entry { verdict: Some(verdict.clone()), shared_list: None })
                .collect(),
        )];
        Self(Arc::new(Inner { by_cluster, shared_lists: Vec::new(), ordered: ordered.into() }))
    }
}

impl<'v> IntoIterator for &'v Verdicts {
    type Item = &'v Arc<Verdict>;
    type IntoIter = std::slice::Iter<'v, Arc<Verdict>>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}
