//! The published verdicts on rows with units. A cycle builds only those whose inputs have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_engine::Packing;
use bigfleet_proto::v1alpha1::{NoteKind, RowVerdict};
use bigfleet_proto::validate::rollup::Extension;
use bigfleet_types::{ClusterId, NeedKey};

use crate::io::PlacementView;

/// What a row's verdict and its cluster's update depend on, besides the packing.
#[derive(Debug, PartialEq)]
pub(crate) struct RowInputs {
    pub(crate) note: String,
    pub(crate) note_kind: NoteKind,
    pub(crate) unavailable: String,
    /// The type and zone of each of its machines, and whether that is billed.
    pub(crate) machines: Vec<(Arc<str>, Arc<str>, bool)>,
    /// How many of them are not Configured for its cluster yet.
    pub(crate) undelivered: usize,
    pub(crate) is_replacement: bool,
}

type Pending = Arc<BTreeMap<NeedKey, Arc<Extension>>>;

#[derive(Debug, Default)]
pub(crate) struct UnitVerdicts {
    /// By key.
    rows: Vec<(Packing, RowInputs)>,
    view: Arc<PlacementView>,
    /// The view before. Readers hold the present one, so this one is brought up to date and takes its place.
    spare: Arc<PlacementView>,
    /// The keys in which the two differ.
    differing: Vec<NeedKey>,
}

impl UnitVerdicts {
    pub(crate) fn view(&self) -> &Arc<PlacementView> {
        &self.view
    }

    /// Takes a cycle's rows, sorted by key, and returns the clusters in which one has changed, come or gone.
    pub(crate) fn update(
        &mut self,
        rows: Vec<(&Packing, RowInputs)>,
        verdict: impl Fn(&Packing, &RowInputs) -> RowVerdict,
        (pending, undelivered): (Pending, BTreeMap<NeedKey, u32>),
    ) -> BTreeSet<ClusterId> {
        let next = Arc::make_mut(&mut self.spare);
        (next.pending, next.undelivered) = (pending, undelivered);
        for key in std::mem::take(&mut self.differing) {
            match self.view.verdicts.get(&key) {
                Some(verdict) => next.verdicts.insert(key, verdict.clone()),
                None => next.verdicts.remove(&key),
            };
        }
        let mut before =
            std::mem::replace(&mut self.rows, Vec::with_capacity(rows.len())).into_iter().peekable();
        let mut gone = Vec::new();
        for (packing, inputs) in rows {
            gone.extend(std::iter::from_fn(|| before.next_if(|(old, _)| old.key < packing.key)));
            match before.next_if(|(old, _)| old.key == packing.key) {
                Some(old) if old.0 == *packing && old.1 == inputs => self.rows.push(old),
                _ => {
                    next.verdicts.insert(packing.key.clone(), verdict(packing, &inputs));
                    self.differing.push(packing.key.clone());
                    self.rows.push((packing.clone(), inputs));
                }
            }
        }
        for (packing, _) in gone.into_iter().chain(before) {
            next.verdicts.remove(&packing.key);
            self.differing.push(packing.key);
        }
        std::mem::swap(&mut self.view, &mut self.spare);
        debug_assert!(
            self.view
                .verdicts
                .values()
                .cloned()
                .eq(self.rows.iter().map(|(packing, inputs)| verdict(packing, inputs))),
            "the kept verdicts equal new ones"
        );
        self.differing.iter().map(|key| key.cluster.clone()).collect()
    }
}
