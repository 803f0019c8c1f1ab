//! The order in which the classes that match a profile are acquired.

use std::ops::Range;
use std::sync::Arc;

use smallvec::SmallVec;

use super::view::Tier;
use crate::base::index::ClassIx;
use crate::model::cost::AcquireKey;

/// Classes in acquisition order, grouped by equal keys. It does not depend on which machines are free.
#[derive(Debug)]
pub(crate) struct Order<K> {
    /// By tier and key: the range in `classes`.
    pub(super) groups: Vec<((Tier, K), Range<usize>)>,
    pub(super) classes: Vec<ClassIx>,
}

impl<K: PartialEq> Order<K> {
    /// `sorted` must be in order of tier and key.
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

    /// All classes with their keys, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&(Tier, K), ClassIx)> {
        let classes = |range: &Range<usize>| self.classes[range.clone()].iter().copied();
        self.groups.iter().flat_map(move |(key, range)| classes(range).map(move |class| (key, class)))
    }
}

/// The acquisition key under a spread: the usual key, then the domain names, one per rule. Machine ids break
/// ties.
pub(crate) type SpreadKey = (AcquireKey, SmallVec<Option<Arc<str>>, 1>);
