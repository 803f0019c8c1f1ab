//! Where a machine is, as far as any phase tells it apart from others of its class.

use bigfleet_types::{Machine, MachineState, NanoDollars, StampedPenalty};

use crate::ahead;
use crate::event::{Eligibility, Facts, Purpose};
use crate::intern::{ClusterIx, Map, StampIx, Symbols, index};

index! {
    /// A place.
    PlaceIx;
}

impl PlaceIx {
    /// That of [`Place::Idle`].
    pub(crate) const IDLE: Self = Self(0);
    /// That of [`Place::Speculative`].
    pub(crate) const SPECULATIVE: Self = Self(1);
    /// That of [`Place::Held`].
    pub(crate) const HELD: Self = Self(2);
    /// No phase has a use for the machine.
    pub(crate) const NONE: Self = Self(u32::MAX);
}

/// All places that some machine is or was in. They are only ever added; a fresh start drops the empty ones.
#[derive(Debug)]
pub(crate) struct Places {
    numbers: Map<Place, PlaceIx>,
    all: Vec<Place>,
}

impl Default for Places {
    fn default() -> Self {
        let mut places = Self { numbers: Map::default(), all: Vec::new() };
        places.number(Place::Idle);
        places.number(Place::Speculative);
        places.number(Place::Held);
        places
    }
}

impl Places {
    /// Where the phases find a machine. `cluster`: where it is bound.
    pub(crate) fn of(
        &mut self,
        machine: &Machine,
        facts: &Facts,
        cluster: Option<ClusterIx>,
        symbols: &mut Symbols,
    ) -> PlaceIx {
        let other = || place(machine, facts, cluster, symbols).map(|place| self.number(place));
        fixed_place(machine.state, facts).or_else(other).unwrap_or(PlaceIx::NONE)
    }

    pub(crate) fn number(&mut self, place: Place) -> PlaceIx {
        let next = PlaceIx::new(self.all.len());
        *self.numbers.entry(place).or_insert_with(|| {
            self.all.push(place);
            next
        })
    }

    pub(crate) fn get(&self, ix: PlaceIx) -> Option<&Place> {
        self.all.get(ix.at())
    }

    pub(crate) fn fetch(&self, ix: PlaceIx) {
        self.all.get(ix.at()).into_iter().for_each(ahead::fetch);
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// By number.
    pub(crate) fn all(&self) -> &[Place] {
        &self.all
    }
}

/// Where machines of a class are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Place {
    /// Ready to join any cluster.
    Idle,
    /// Not bought yet.
    Speculative,
    /// Idle, but not for anybody now. It may still be released.
    Held,
    /// Configured or Configuring in a cluster.
    Bound(Binding),
    /// Being created for a known Need.
    CreatingFor { cluster: ClusterIx, stamp: StampIx, creditable: bool },
    /// Being created for a Need that nobody remembers.
    CreatingForAnyone,
    /// Draining, but not for a reclaim.
    Draining(Drain),
}

/// How a machine is bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Binding {
    pub(crate) cluster: ClusterIx,
    /// Not Ready yet.
    pub(crate) configuring: bool,
    pub(crate) stamp: StampIx,
    /// The stamped priority; 0 when there is none.
    pub(crate) priority: i32,
    pub(crate) interruption: StampedPenalty,
    pub(crate) reclamation: StampedPenalty,
    /// Some stamp is there at all.
    pub(crate) attributed: bool,
    pub(crate) creditable: bool,
    pub(crate) preemptible: bool,
}

/// What a machine drains for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Drain {
    /// For this Need, which had this priority then.
    For { cluster: ClusterIx, stamp: StampIx, priority: i32 },
    /// Nobody knows: found draining after a restart.
    Unknown,
}

/// On which roster a machine is, and in which line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Owner {
    /// `None`: it is created for nobody known.
    pub(crate) cluster: Option<ClusterIx>,
    pub(crate) stamp: StampIx,
}

impl Place {
    /// `None`: machines here are in pools.
    pub(crate) fn owner(&self) -> Option<Owner> {
        match *self {
            Self::Bound(Binding { cluster, stamp, .. }) | Self::CreatingFor { cluster, stamp, .. } => {
                Some(Owner { cluster: Some(cluster), stamp })
            }
            Self::CreatingForAnyone => Some(Owner { cluster: None, stamp: StampIx::NONE }),
            Self::Idle | Self::Speculative | Self::Held | Self::Draining(_) => None,
        }
    }

    pub(crate) fn binding(self) -> Option<Binding> {
        if let Self::Bound(binding) = self { Some(binding) } else { None }
    }

    /// The same place in other numbers.
    pub(crate) fn renumbered(self, old: &Symbols, new: &mut Symbols) -> Self {
        match self {
            Self::Idle | Self::Speculative | Self::Held | Self::CreatingForAnyone => self,
            Self::Bound(binding) => Self::Bound(Binding {
                cluster: new.renumbered_cluster(binding.cluster, old),
                stamp: new.renumbered_stamp(binding.stamp, old),
                ..binding
            }),
            Self::CreatingFor { cluster, stamp, creditable } => Self::CreatingFor {
                cluster: new.renumbered_cluster(cluster, old),
                stamp: new.renumbered_stamp(stamp, old),
                creditable,
            },
            Self::Draining(Drain::For { cluster, stamp, priority }) => Self::Draining(Drain::For {
                cluster: new.renumbered_cluster(cluster, old),
                stamp: new.renumbered_stamp(stamp, old),
                priority,
            }),
            Self::Draining(Drain::Unknown) => self,
        }
    }

    /// Whether a machine here may count as supply of whom it is for.
    pub(crate) fn is_creditable(self) -> bool {
        match self {
            Self::Bound(binding) => binding.creditable,
            Self::CreatingFor { creditable, .. } => creditable,
            Self::CreatingForAnyone => true,
            Self::Idle | Self::Speculative | Self::Held | Self::Draining(_) => false,
        }
    }
}

/// The penalty of a stamp; none counts as nothing.
fn penalty(stamped: Option<StampedPenalty>) -> StampedPenalty {
    stamped.unwrap_or(StampedPenalty::Finite(NanoDollars::ZERO))
}

/// Where a machine is, if that has the same number in every engine: no cluster or Need has a part in it.
pub(crate) fn fixed_place(state: MachineState, facts: &Facts) -> Option<PlaceIx> {
    let acquirable = facts.eligibility.acquirable;
    match state {
        MachineState::Configured => None,
        _ if facts.eligibility == Eligibility::WITHHELD => Some(PlaceIx::NONE),
        MachineState::Idle => Some(if acquirable { PlaceIx::IDLE } else { PlaceIx::HELD }),
        MachineState::Speculative => Some(if acquirable { PlaceIx::SPECULATIVE } else { PlaceIx::NONE }),
        MachineState::Deleting | MachineState::Failed => Some(PlaceIx::NONE),
        MachineState::Draining => (facts.preempted_for == Purpose::None).then_some(PlaceIx::NONE),
        MachineState::Creating | MachineState::Configuring => None,
    }
}

/// Where any other machine is; `None` when no phase has a use for it.
fn place(
    machine: &Machine,
    facts: &Facts,
    cluster: Option<ClusterIx>,
    symbols: &mut Symbols,
) -> Option<Place> {
    let Eligibility { creditable, preemptible, .. } = facts.eligibility;
    match machine.state {
        MachineState::Configured | MachineState::Configuring => Some(Place::Bound(Binding {
            cluster: cluster?,
            configuring: machine.state == MachineState::Configuring,
            stamp: stamp(machine, symbols),
            priority: machine.attribution.priority.unwrap_or(0),
            interruption: penalty(machine.attribution.interruption),
            reclamation: penalty(machine.attribution.reclamation),
            attributed: !machine.attribution.is_empty(),
            creditable,
            preemptible: preemptible && machine.state == MachineState::Configured,
        })),
        MachineState::Creating => match &facts.created_for {
            Some(key) => {
                let (cluster, stamp) = symbols.destination(key);
                Some(Place::CreatingFor { cluster, stamp, creditable })
            }
            None => creditable.then_some(Place::CreatingForAnyone),
        },
        MachineState::Draining => match &facts.preempted_for {
            Purpose::None => None,
            Purpose::Unknown => Some(Place::Draining(Drain::Unknown)),
            Purpose::Preemption(by) => {
                let (cluster, stamp) = symbols.destination(&by.need);
                Some(Place::Draining(Drain::For { cluster, stamp, priority: by.priority }))
            }
        },
        MachineState::Idle | MachineState::Speculative | MachineState::Deleting | MachineState::Failed => {
            None
        }
    }
}

fn stamp(machine: &Machine, symbols: &mut Symbols) -> StampIx {
    let attribution = &machine.attribution;
    match &attribution.fingerprint {
        // A stamp without a group is one whose group is empty.
        Some(fingerprint) => symbols.stamp(fingerprint, attribution.group.as_deref().unwrap_or("")),
        None => StampIx::NONE,
    }
}
