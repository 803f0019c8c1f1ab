//! Places: the state of a machine as far as the phases distinguish it.
//!
//! A place names no cluster and no Need (see `attribution.rs`), so there are few places and their table stays
//! in the CPU cache.

use std::hash::{Hash, Hasher};

use bigfleet_types::{Machine, MachineState, NanoDollars, StampedPenalty};

use super::event::{Eligibility, Facts, Purpose};
use crate::base::hash::KeyedMap;
use crate::base::index::PlaceIx;

/// The interned places. They are only appended; a rebuild drops the unused ones.
#[derive(Debug, Clone)]
pub(crate) struct Places {
    numbers: KeyedMap<Place, PlaceIx>,
    all: Vec<Place>,
}

impl Default for Places {
    fn default() -> Self {
        Self {
            numbers: KeyedMap::default(),
            all: vec![Place::Idle, Place::Speculative, Place::Held, Place::CreatingForAnyone],
        }
    }
}

impl Places {
    /// The index of a place, which is added if it is new. `None` maps to [`PlaceIx::NONE`].
    #[inline]
    pub(crate) fn number(&mut self, place: Option<&Place>) -> PlaceIx {
        match place {
            None => PlaceIx::NONE,
            Some(Place::Idle) => PlaceIx::IDLE,
            Some(Place::Speculative) => PlaceIx::SPECULATIVE,
            Some(Place::Held) => PlaceIx::HELD,
            Some(Place::CreatingForAnyone) => PlaceIx::UNOWNED,
            Some(place) => self.look_up(place),
        }
    }

    #[inline(never)]
    fn look_up(&mut self, place: &Place) -> PlaceIx {
        self.numbers.get(place).copied().unwrap_or_else(|| {
            let ix = PlaceIx::new(self.all.len());
            self.all.push(*place);
            self.numbers.insert(*place, ix);
            ix
        })
    }

    /// Removes all places but the four fixed ones.
    pub(crate) fn clear(&mut self) {
        self.all.truncate(self.all.len() - self.numbers.len());
        self.numbers.clear();
    }

    pub(crate) fn get(&self, ix: PlaceIx) -> Option<&Place> {
        self.all.get(ix.at())
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// All places, by index.
    pub(crate) fn all(&self) -> &[Place] {
        &self.all
    }
}

/// The state of a machine, combined with its eligibility and the purpose of that state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Place {
    /// Ready to join any cluster.
    Idle,
    /// Not bought yet.
    Speculative,
    /// Idle, but not acquirable now. It may still be deleted.
    Held,
    /// Configured or Configuring in a cluster.
    Bound(Binding),
    /// Being created for a known Need.
    CreatingFor { creditable: bool },
    /// Being created for an unknown Need, as after a restart.
    CreatingForAnyone,
    /// Draining, but not for a reclaim.
    Draining(Drain),
}

/// The properties of a machine that is bound to a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Binding {
    /// Not Ready yet.
    pub(crate) configuring: bool,
    /// The priority in its attribution; 0 if there is none.
    pub(crate) priority: i32,
    pub(crate) interruption: StampedPenalty,
    pub(crate) reclamation: StampedPenalty,
    /// It has any attribution at all.
    pub(crate) attributed: bool,
    pub(crate) creditable: bool,
    pub(crate) preemptible: bool,
}

impl Hash for Binding {
    /// Hashes three words without a branch, because most transitions look up a binding.
    fn hash<H: Hasher>(&self, state: &mut H) {
        let flags = [self.configuring, self.attributed, self.creditable, self.preemptible].map(u8::from);
        state.write_i64(i64::from(self.priority) << 32 | i64::from(u32::from_le_bytes(flags)));
        for penalty in [self.interruption, self.reclamation] {
            let dollars =
                if let StampedPenalty::Finite(dollars) = penalty { dollars } else { NanoDollars::ZERO };
            dollars.hash(state);
        }
    }
}

/// The purpose of a drain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Drain {
    /// A preemption for a known Need, which had this priority at the time.
    For { priority: i32 },
    /// Unknown: the machine was found draining after a restart.
    Unknown,
}

impl Place {
    /// The place of a machine; `None` if no phase uses it.
    pub(crate) fn of(machine: &Machine, facts: &Facts) -> Option<Self> {
        let Eligibility { acquirable, creditable, .. } = facts.eligibility;
        match machine.state {
            state if state != MachineState::Configured && facts.eligibility == Eligibility::WITHHELD => None,
            MachineState::Configured | MachineState::Configuring => {
                machine.cluster.is_some().then(|| Self::Bound(Binding::of(machine, facts.eligibility)))
            }
            MachineState::Idle => Some(if acquirable { Self::Idle } else { Self::Held }),
            MachineState::Speculative => acquirable.then_some(Self::Speculative),
            MachineState::Creating if facts.created_for.is_some() => Some(Self::CreatingFor { creditable }),
            MachineState::Creating => creditable.then_some(Self::CreatingForAnyone),
            MachineState::Draining => match &facts.preempted_for {
                Purpose::None => None,
                Purpose::Unknown => Some(Self::Draining(Drain::Unknown)),
                Purpose::Preemption(by) => Some(Self::Draining(Drain::For { priority: by.priority })),
            },
            MachineState::Deleting | MachineState::Failed => None,
        }
    }

    pub(crate) fn binding(self) -> Option<Binding> {
        if let Self::Bound(binding) = self { Some(binding) } else { None }
    }

    /// Whether a machine in this place may count as supply of its owner.
    pub(crate) fn is_creditable(self) -> bool {
        match self {
            Self::Bound(binding) => binding.creditable,
            Self::CreatingFor { creditable } => creditable,
            Self::Idle | Self::Speculative | Self::Held | Self::CreatingForAnyone | Self::Draining(_) => {
                false
            }
        }
    }
}

impl Binding {
    fn of(Machine { state, attribution, .. }: &Machine, eligibility: Eligibility) -> Self {
        let nothing = StampedPenalty::Finite(NanoDollars::ZERO);
        Self {
            configuring: *state == MachineState::Configuring,
            priority: attribution.priority.unwrap_or(0),
            interruption: attribution.interruption.unwrap_or(nothing),
            reclamation: attribution.reclamation.unwrap_or(nothing),
            attributed: !attribution.is_empty(),
            creditable: eligibility.creditable,
            preemptible: eligibility.preemptible && *state == MachineState::Configured,
        }
    }
}
