//! The terms on which a cluster has a machine. Most machines share theirs with very many others, so they are always at hand.

use crate::class::{CapacityIx, ClassIx, Classes};
use crate::cost::{KeepKey, keep_key};
use crate::intern::{Map, index};
use crate::place::Place;

index! {
    /// Terms.
    TermsIx;
}

/// What credit asks of a machine besides its class and stamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Terms {
    pub(crate) capacity: CapacityIx,
    pub(crate) keep: KeepKey,
    /// Not bound yet.
    pub(crate) creating: bool,
    pub(crate) creditable: bool,
    /// The stamped priority, if the machine may be preempted.
    pub(crate) preemptible: Option<i32>,
}

/// All terms. They are only ever added; a fresh start drops those that nobody has.
#[derive(Debug, Default)]
pub(super) struct AllTerms {
    all: Vec<Terms>,
    numbers: Map<Terms, TermsIx>,
}

impl AllTerms {
    pub(super) fn get(&self, ix: TermsIx) -> &Terms {
        &self.all[ix.at()]
    }

    /// Those of a machine of a class in a place.
    pub(super) fn number(&mut self, place: Place, class: ClassIx, classes: &Classes) -> TermsIx {
        let (class, binding) = (classes.get(class), place.binding());
        let terms = Terms {
            capacity: class.capacity,
            keep: keep_key(place, class.price),
            creating: binding.is_none(),
            creditable: place.is_creditable(),
            preemptible: binding.filter(|binding| binding.preemptible).map(|binding| binding.priority),
        };
        *self.numbers.entry(terms).or_insert_with(|| {
            self.all.push(terms);
            TermsIx::new(self.all.len() - 1)
        })
    }
}
