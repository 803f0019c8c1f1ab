//! The results of allocation, which preemption completes and reporting reads.

use bigfleet_types::MachineState;

use super::gang::Choice;
use crate::base::index::{RowIx, SharedListIx, Slot};
use crate::model::resource_vector::ResourceVector;
use crate::model::step::RowHandle;
use crate::pack::Packer;
use crate::pass::{BestDomains, Pass};
use crate::state::{AcquisitionRequest, Shortage, Unclaimed};

/// The result of preemption for a row that allocation could not satisfy.
#[derive(Debug, Default, Clone)]
pub(crate) struct PreemptionResult {
    /// Machines preempted for the row, in the order picked.
    pub(crate) victims: Vec<Slot>,
    /// The deficit that no phase could meet.
    pub(crate) unresolved: Option<ResourceVector>,
    /// Draining machines that the row counts on.
    pub(crate) drains: Vec<Slot>,
    /// Machines reserved for a gang in the domain that it moves to.
    pub(crate) reserved: Vec<Slot>,
}

/// The result for a row that requested shared machines. Preemption completes it.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// Its `credited` is extended by the unowned machines that the row counts on.
    pub(crate) request: AcquisitionRequest,
    /// The row has units. The packer tracks its deficit, and `missing` and `residual` are zero.
    pub(crate) is_packed: bool,
    /// The number of leading credited machines that belong to its cluster. The rest are unowned.
    pub(super) local: usize,
    /// The deficit after credit, raised to the minimum unit if no credited machine covers that.
    pub(crate) missing: ResourceVector,
    /// The deficit after acquisition; zero when the row is satisfied.
    pub(crate) residual: ResourceVector,
    /// The free machines that it claims, in acquisition order.
    pub(crate) acquired: Vec<Slot>,
    /// The domain of a gang; `None` for a plain Need.
    pub(crate) choice: Option<Box<Choice>>,
    /// Set by preemption.
    pub(crate) preemption: Option<Box<PreemptionResult>>,
}

/// The result of allocation.
#[derive(Default)]
pub(crate) struct Allocation {
    /// Parallel to `Pass::rows`.
    pub(crate) outcomes: Vec<Outcome>,
    /// The rows that credit covers and whose verdicts are out of date, each with its number of machines.
    pub(crate) served: Vec<(RowHandle, u32)>,
    /// The satisfied gangs whose candidate domains may have changed.
    pub(crate) choices: Vec<(RowHandle, Choice)>,
    /// The shared candidate lists that changed.
    pub(crate) published: Vec<(SharedListIx, BestDomains)>,
    pub(crate) unclaimed: Unclaimed,
    /// The number of rows that ran a step or made a request.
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

    /// Machines reserved for a gang in the domain that it moves to.
    pub(crate) fn reserved(&self) -> &[Slot] {
        self.preemption.as_ref().map_or(&[], |preemption| &preemption.reserved)
    }

    /// The deficit that no phase could meet.
    pub(crate) fn unresolved(&self) -> Option<&ResourceVector> {
        self.preemption.as_ref()?.unresolved.as_ref()
    }

    /// The preemption result, which is created if there is none.
    pub(crate) fn preemption_mut(&mut self) -> &mut PreemptionResult {
        self.preemption.get_or_insert_default()
    }

    /// Whether credit leaves the row uncovered, so that its outcome depends on shared machines.
    pub(crate) fn is_open(&self) -> bool {
        self.request.shortage.is_any()
    }

    /// Whether allocation left the row short of machines that preemption could find.
    pub(crate) fn is_unmet(&self, packer: &Packer<'_>) -> bool {
        if self.is_packed { packer.is_unmet(self.request.handle) } else { !self.residual.is_zero() }
    }

    /// The number of acquired machines in a state.
    pub(crate) fn acquired_from(&self, pass: &Pass<'_>, state: MachineState) -> usize {
        self.acquired.iter().filter(|slot| pass.fleet.state(**slot) == state).count()
    }

    /// The claimed machines that any cluster could have used.
    pub(super) fn shared(&self) -> impl Iterator<Item = &Slot> {
        self.request.credited[self.local..].iter().chain(&self.acquired)
    }

    /// All machines claimed.
    pub(crate) fn claimed(&self) -> impl Iterator<Item = Slot> {
        self.request.credited.iter().chain(&self.acquired).copied()
    }

    /// The outcome of a row with units. It has no machines until the packer has finished.
    pub(super) fn packed(handle: RowHandle, ix: RowIx) -> Self {
        let shortage = Shortage { amounts: ResourceVector::default(), min_unit: false };
        let request = AcquisitionRequest { handle, ix, credited: Vec::new(), shortage };
        let (missing, residual, acquired, choice, preemption) = Default::default();
        Self { request, is_packed: true, local: 0, missing, residual, acquired, choice, preemption }
    }
}
