//! What is known of one machine, but for its name and shape.

use bigfleet_types::{MachineState, UnixNanos};

use crate::base::index::{ClassIx, PlaceIx, PoolIx};
use crate::model::attribution::Owner;
use crate::model::event::Eligibility;

/// No point in time: not Idle, not excess.
pub(super) const NEVER: i64 = i64::MIN;

/// Half a cache line, and never parts of two. For its alignment a list of them is also copied when it grows, and not remapped,
/// which would break up its huge pages and double every wait for a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(align(32))]
pub(crate) struct Record {
    pub(super) state: MachineState,
    pub(super) eligibility: EligibilityBits,
    /// How many machines had the slot before, modulo 2^16.
    pub(super) generation: u16,
    pub(crate) class: ClassIx,
    pub(crate) place: PlaceIx,
    pub(crate) owner: Owner,
    /// [`PoolIx::NONE`] also from a move until the fleet is settled.
    pub(crate) pool: PoolIx,
    pub(super) since: i64,
}

const _: () = assert!(size_of::<Record>() == 32);

impl Record {
    /// That of a slot without a machine.
    pub(super) fn vacant() -> Self {
        Self {
            state: MachineState::Failed,
            eligibility: EligibilityBits::WITHHELD,
            generation: 0,
            class: ClassIx::new(0),
            place: PlaceIx::NONE,
            owner: Owner::NOBODY,
            pool: PoolIx::NONE,
            since: NEVER,
        }
    }

    /// Since when the machine is Idle or, if it is Configured, excess.
    pub(crate) fn since(&self) -> Option<UnixNanos> {
        (self.since != NEVER).then_some(UnixNanos(self.since))
    }

    /// Whether the machine belongs in a pool. All others that have a place belong on a roster.
    pub(crate) fn is_pooled(&self) -> bool {
        self.place != PlaceIx::NONE && (self.owner == Owner::NOBODY || self.state == MachineState::Draining)
    }
}

/// An [`Eligibility`] in one byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct EligibilityBits(u8);

impl EligibilityBits {
    pub(super) const WITHHELD: Self = Self(0);
}

impl From<Eligibility> for EligibilityBits {
    fn from(Eligibility { acquirable, creditable, preemptible, releasable }: Eligibility) -> Self {
        Self(
            [acquirable, creditable, preemptible, releasable]
                .into_iter()
                .fold(0, |bits, bit| 2 * bits + u8::from(bit)),
        )
    }
}

impl From<EligibilityBits> for Eligibility {
    fn from(EligibilityBits(bits): EligibilityBits) -> Self {
        let [acquirable, creditable, preemptible, releasable] = [8, 4, 2, 1].map(|bit| bits & bit != 0);
        Self { acquirable, creditable, preemptible, releasable }
    }
}
