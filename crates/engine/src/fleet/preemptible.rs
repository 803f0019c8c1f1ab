//! Which clusters have machines of a class that may be preempted, so that Phase 2 looks only where there may be victims.

use crate::base::index::{ClassIx, ClusterIx};
use crate::base::prefetch;

/// A stamped priority and a cluster, and how many such machines there are.
type Entry = ((i32, ClusterIx), u32);

/// By class, the lowest priority first.
#[derive(Debug, Default)]
pub(crate) struct PreemptibleIndex(Vec<Vec<Entry>>);

impl PreemptibleIndex {
    /// The clusters with machines of a class that are stamped with a lower priority. Perhaps repeatedly.
    pub(crate) fn below(&self, class: ClassIx, priority: i32) -> impl Iterator<Item = ClusterIx> {
        let entries = self.0.get(class.at()).into_iter().flatten();
        entries.map_while(move |((own, cluster), _)| (*own < priority).then_some(*cluster))
    }

    /// Prefetches where those of a class are.
    pub(super) fn prefetch(&self, class: ClassIx) {
        self.0.get(class.at()).into_iter().for_each(prefetch::value);
    }

    /// Prefetches those of a class.
    pub(super) fn prefetch_list(&self, class: ClassIx) {
        self.0
            .get(class.at())
            .into_iter()
            .for_each(|entries| prefetch::slice(&entries[..entries.len().min(64)]));
    }

    /// Counts machines that came or went.
    pub(super) fn count(&mut self, class: ClassIx, priority: i32, cluster: ClusterIx, change: i32) {
        if class.at() >= self.0.len() {
            self.0.resize_with(class.at() + 1, Vec::new);
        }
        let (entries, key) = (&mut self.0[class.at()], (priority, cluster));
        let at = entries.binary_search_by_key(&key, |(key, _)| *key).unwrap_or_else(|at| {
            entries.insert(at, (key, 0));
            at
        });
        entries[at].1 = entries[at].1.saturating_add_signed(change);
        if entries[at].1 == 0 {
            entries.remove(at);
        }
    }
}
