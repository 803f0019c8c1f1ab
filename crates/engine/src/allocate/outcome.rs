//! Outcomes.

use bigfleet_types::MachineState;

use super::gang::Choice;
use crate::base::index::{RowIx, SharedListIx, Slot};
use crate::model::resource_vector::ResourceVector;
use crate::model::step::RowHandle;
use crate::pass::{BestDomains, Pass};
use crate::state::{Shortage, Unclaimed};

/// What Phase 2 found for a row that Phase 1 could not satisfy.
#[derive(Debug, Default, Clone)]
pub(crate) struct PreemptionResult {
    /// Machines preempted for the row, in the order picked.
    pub(crate) victims: Vec<Slot>,
    /// What no phase could meet.
    pub(crate) unresolved: Option<ResourceVector>,
    /// Draining machines that the row counts on.
    pub(crate) drains: Vec<Slot>,
    /// Machines kept for a gang in the domain that it moves to.
    pub(crate) reserved: Vec<Slot>,
}

/// What was found for a row that bid for free machines. Phase 2 completes it.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) handle: RowHandle,
    pub(crate) ix: RowIx,
    /// What it bid for.
    pub(super) shortage: Shortage,
    /// The row has units: the packer knows what it lacks, and `missing` and `residual` are zero.
    pub(crate) is_packed: bool,
    /// So many of the credited machines are of its own cluster. The rest is being created for nobody known.
    pub(super) local: usize,
    /// What credit left missing, raised to the floor where no credited machine is as large.
    pub(crate) missing: ResourceVector,
    /// What is missing in the end; no positive lane when satisfied.
    pub(crate) residual: ResourceVector,
    /// Bound and in-flight machines claimed, in the order of the walk.
    pub(crate) credited: Vec<Slot>,
    /// Free machines claimed, in the order of acquisition.
    pub(crate) acquired: Vec<Slot>,
    /// Where a gang goes; `None` for a plain Need.
    pub(crate) choice: Option<Box<Choice>>,
    /// What Phase 2 did for a row that is not satisfied.
    pub(crate) preemption: Option<Box<PreemptionResult>>,
}

/// What the phase found.
#[derive(Default)]
pub(crate) struct Allocation {
    /// Those of the rows of the pass.
    pub(crate) outcomes: Vec<Outcome>,
    /// Rows that credit covers and whose verdicts say something else, with how many machines they claim.
    pub(crate) served: Vec<(RowHandle, u32)>,
    /// Gangs that credit covers and that may hear something else of domains than before.
    pub(crate) choices: Vec<(RowHandle, Choice)>,
    /// Bulletins that name other domains than before.
    pub(crate) published: Vec<(SharedListIx, BestDomains)>,
    pub(crate) unclaimed: Unclaimed,
    /// How many rows took a turn or bid.
    pub(crate) rows: u64,
}

impl Outcome {
    /// Machines preempted for the row, in the order picked.
    pub(crate) fn victims(&self) -> &[Slot] {
        self.preemption.as_ref().map_or(&[], |preemption| &preemption.victims)
    }

    /// Draining machines that the row counts on.
    pub(crate) fn drains(&self) -> &[Slot] {
        self.preemption.as_ref().map_or(&[], |preemption| &preemption.drains)
    }

    /// Machines kept for a gang in the domain that it moves to.
    pub(crate) fn reserved(&self) -> &[Slot] {
        self.preemption.as_ref().map_or(&[], |preemption| &preemption.reserved)
    }

    /// What no phase could meet.
    pub(crate) fn unresolved(&self) -> Option<&ResourceVector> {
        self.preemption.as_ref()?.unresolved.as_ref()
    }

    /// What Phase 2 does for the row.
    pub(crate) fn preemption_mut(&mut self) -> &mut PreemptionResult {
        self.preemption.get_or_insert_default()
    }

    /// Whether what is free for all, or what others acquire, may change the outcome.
    pub(crate) fn is_open(&self) -> bool {
        self.shortage.is_any()
    }

    /// How many of the acquired machines were in this state.
    pub(crate) fn acquired_from(&self, pass: &Pass<'_>, state: MachineState) -> usize {
        self.acquired.iter().filter(|slot| pass.fleet.state(**slot) == state).count()
    }

    /// The machines that it has and any cluster could have had.
    pub(super) fn shared(&self) -> impl Iterator<Item = &Slot> {
        self.credited[self.local..].iter().chain(&self.acquired)
    }

    /// All machines claimed.
    pub(crate) fn claimed(&self) -> impl Iterator<Item = Slot> {
        self.credited.iter().chain(&self.acquired).copied()
    }

    /// That of a row with units. It has no machines before [`finish`].
    pub(super) fn packed(handle: RowHandle, ix: RowIx) -> Self {
        let shortage = Shortage { amounts: ResourceVector::default(), min_unit: false };
        let (missing, residual, credited, acquired) = Default::default();
        let (choice, preemption) = (None, None);
        Self {
            handle,
            ix,
            shortage,
            is_packed: true,
            local: 0,
            missing,
            residual,
            credited,
            acquired,
            choice,
            preemption,
        }
    }
}
