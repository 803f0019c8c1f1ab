//! The fixed-size record of one machine.

use bigfleet_types::{MachineState, UnixNanos};

use crate::base::index::{ClassIx, PlaceIx, PoolIx};
use crate::model::attribution::Owner;
use crate::model::event::Eligibility;

/// The value of `since` when no timer runs.
pub(super) const NEVER: i64 = i64::MIN;

/// The state of one machine in half a cache line.
///
/// The alignment keeps a record within one line. It also makes the allocator copy a growing vector of records
/// instead of remapping it, which would split its huge pages and double the cost of each cache miss.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(align(32))]
pub(crate) struct Record {
    pub(super) state: MachineState,
    pub(super) eligibility: EligibilityBits,
    /// The number of earlier machines in this slot, modulo 2^16. It detects stale handles.
    pub(super) generation: u16,
    pub(crate) class: ClassIx,
    pub(crate) place: PlaceIx,
    pub(crate) owner: Owner,
    /// [`PoolIx::NONE`] if the machine is not pooled, or has moved since the fleet was last settled.
    pub(crate) pool: PoolIx,
    pub(super) since: i64,
}

const _: () = assert!(size_of::<Record>() == 32);

impl Record {
    /// The record of a vacant slot.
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

    /// Since when the machine has been Idle or, if it is Configured, excess.
    pub(crate) fn since(&self) -> Option<UnixNanos> {
        (self.since != NEVER).then_some(UnixNanos(self.since))
    }

    /// Whether the machine belongs in a pool. Every other machine with a place is a member of a cluster.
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
