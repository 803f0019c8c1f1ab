//! The clusters whose pods all wait for joining machines. They are not packed again until something in them changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::ClusterId;

use crate::base::index::ClusterIx;
use crate::model::decision::Packing;
use crate::model::symbols::Symbols;

#[derive(Debug, Default)]
pub(crate) struct StandingPlans(BTreeSet<ClusterId>);

impl StandingPlans {
    pub(crate) fn clusters(&self, symbols: &Symbols) -> impl Iterator<Item = ClusterIx> {
        self.0.iter().filter_map(|name| symbols.known_cluster(name))
    }

    /// All packings after a pass, sorted by key: its `new` ones, and the `last` ones of the standing clusters that it has
    /// not `walked`. `standing` are the walked clusters whose plan stands now.
    pub(crate) fn merge(
        &mut self,
        last: &Arc<[Packing]>,
        (walked, symbols): (&[ClusterIx], &Symbols),
        new: impl Iterator<Item = Packing>,
        standing: impl IntoIterator<Item = ClusterIx>,
    ) -> Arc<[Packing]> {
        for cluster in walked {
            self.0.remove(symbols.name(*cluster));
        }
        let (mut new, mut all) = (new.peekable(), Vec::new());
        for packing in last.iter().filter(|packing| self.0.contains(&packing.key.cluster)) {
            all.extend(std::iter::from_fn(|| new.next_if(|one| one.key < packing.key)));
            all.push(packing.clone());
        }
        all.extend(new);
        self.0.extend(standing.into_iter().map(|cluster| symbols.name(cluster).clone()));
        all.into()
    }
}
