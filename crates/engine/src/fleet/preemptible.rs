//! Indexes which clusters have preemptible machines of each class, so that preemption scans only those.

use crate::base::index::{ClassIx, ClusterIx};

/// A priority and a cluster, and the number of such machines.
type Entry = ((i32, ClusterIx), u32);

/// By class, the lowest priority first. It is updated with every membership change.
#[derive(Debug, Default)]
pub(crate) struct PreemptibleIndex(Vec<Vec<Entry>>);

impl PreemptibleIndex {
    /// The priorities and clusters of the machines of a class, the lowest priority first.
    pub(crate) fn of(&self, class: ClassIx) -> impl Iterator<Item = (i32, ClusterIx)> {
        self.0.get(class.at()).into_iter().flatten().map(|(entry, _)| *entry)
    }

    /// Adds `change` to the count of a class, priority and cluster.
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
