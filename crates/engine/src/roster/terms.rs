//! The terms on which a cluster has a machine. Most machines share theirs with very many others, so they are always at hand.

use bigfleet_types::StampedPenalty;

use crate::class::{CapacityIx, ClassIx, Classes};
use crate::cost::{KeepKey, keep_key};
use crate::intern::{Map, index};
use crate::place::{Binding, Place};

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
    /// `None`: the machine may not be preempted.
    pub(crate) preemptible: Option<Stake>,
}

/// What preemption asks of a machine's [`Binding`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Stake {
    pub(crate) priority: i32,
    pub(crate) interruption: StampedPenalty,
    pub(crate) reclamation: StampedPenalty,
    pub(crate) attributed: bool,
}

impl From<Binding> for Stake {
    fn from(Binding { priority, interruption, reclamation, attributed, .. }: Binding) -> Self {
        Self { priority, interruption, reclamation, attributed }
    }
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
            preemptible: binding.filter(|binding| binding.preemptible).map(Stake::from),
        };
        *self.numbers.entry(terms).or_insert_with(|| {
            self.all.push(terms);
            TermsIx::new(self.all.len() - 1)
        })
    }
}
