//! Order.

use std::ops::Range;
use std::sync::Arc;

use smallvec::SmallVec;

use super::view::Tier;
use crate::base::index::ClassIx;
use crate::model::cost::AcquireKey;

/// Classes, those of equal keys together. They say in which order free machines are taken, not whether there are any.
#[derive(Debug)]
pub(crate) struct Order<K> {
    /// By tier and key, with the places of the classes.
    pub(super) groups: Vec<((Tier, K), Range<usize>)>,
    pub(super) classes: Vec<ClassIx>,
}

impl<K: PartialEq> Order<K> {
    /// `sorted`: by tier and key.
    pub(crate) fn of(sorted: impl IntoIterator<Item = ((Tier, K), ClassIx)>) -> Self {
        let mut groups: Vec<((Tier, K), Range<usize>)> = Vec::new();
        let mut classes: Vec<ClassIx> = Vec::new();
        for (key, class) in sorted {
            classes.push(class);
            match groups.last_mut() {
                Some((last, range)) if *last == key => range.end = classes.len(),
                _ => groups.push((key, classes.len() - 1..classes.len())),
            }
        }
        Self { groups, classes }
    }

    /// All of it, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&(Tier, K), ClassIx)> {
        let classes = |range: &Range<usize>| self.classes[range.clone()].iter().copied();
        self.groups.iter().flat_map(move |(key, range)| classes(range).map(move |class| (key, class)))
    }
}

/// The order of candidates of a tier: the usual one, then the texts of the domains, one per rule. Ids break ties.
pub(crate) type SpreadKey = (AcquireKey, SmallVec<[Option<Arc<str>>; 1]>);
