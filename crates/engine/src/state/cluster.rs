//! The incremental state of one cluster: its rows, the order of their steps, and their cached results.

use bigfleet_types::UnixNanos;
use smallvec::SmallVec;

use super::bounds::DemandBounds;
use super::change_set::{ChangeSet, Trigger};
use super::claims::{Claim, Claims};
use crate::base::index::{AttributionIx, ProfileIx, RowIx};
use crate::demand::{Demand, Mode, Precedence, Row, compare_neighbours};
use crate::fleet::Member;
use crate::model::resource_vector::ResourceVector;
use crate::model::step::{Round, Step};

/// The cached properties of a row that tell whether new demand invalidates its steps.
#[derive(Debug)]
pub(crate) struct CachedDemand {
    precedence: Precedence,
    arrival: UnixNanos,
    /// The row is a fold.
    folded: bool,
    /// The minimum unit that its machines were chosen for.
    min_unit: ResourceVector,
    /// `None` if any change of its aggregate invalidates its steps.
    pub(crate) bounds: Option<DemandBounds>,
}

impl CachedDemand {
    fn new(row: &Row) -> Self {
        let (folded, min_unit) = (row.gangs.is_some(), row.min_unit.clone());
        Self { precedence: row.precedence, arrival: row.arrival, folded, min_unit, bounds: None }
    }

    /// Records the row's new demand. Returns whether it keeps the same machines, provided that no other row
    /// changes.
    pub(crate) fn keeps_machines(&mut self, row: &Row) -> bool {
        // Rows with units are packed in every walk anyway.
        if row.units.is_some() {
            return true;
        }
        if row.min_unit != self.min_unit {
            *self = Self::new(row);
        }
        self.bounds.as_ref().is_some_and(|bounds| bounds.allows(&row.aggregate))
    }
}

/// A row of a cluster after folding, and its index in the cluster state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlannedRow {
    pub(crate) ix: RowIx,
    pub(crate) at: u32,
    /// The version of the row that the cached state reflects.
    pub(crate) version: u64,
}

/// The per-row state that decides whether a row's steps run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RowState {
    pub(crate) ix: RowIx,
    pub(crate) attribution: AttributionIx,
    pub(crate) profile: ProfileIx,
    pub(crate) mode: Mode,
    /// By round: the number of the cluster's machines that it claims.
    pub(crate) held: [u32; 2],
    /// By round: the changes that invalidate its step.
    pub(crate) triggers: [Trigger; 2],
    /// It releases in the second round some machines that it claims in the first. The stored claims do not
    /// show these.
    pub(crate) releases_own: bool,
    /// Its request of the last pass is still valid, and is served again without running a step.
    pub(crate) repeats_request: bool,
    /// The number of machines in its verdict if that says that credit covers it; otherwise `None`.
    pub(crate) served_by: Option<u32>,
}

impl RowState {
    /// The state of a new row: both steps have to run.
    fn new(ix: RowIx, row: &Row) -> Self {
        let triggers = [Trigger::Always; 2];
        Self {
            ix,
            attribution: row.attribution,
            profile: row.profile,
            mode: row.mode(),
            held: [0; 2],
            triggers,
            releases_own: false,
            repeats_request: false,
            served_by: None,
        }
    }
}

/// The cached credit results of one cluster. A row keeps its index as long as it exists.
///
/// A step's result is invalidated by its [`Trigger`], or when the row's demand leaves its [`DemandBounds`].
#[derive(Debug, Default)]
pub(crate) struct ClusterState {
    /// By row handle.
    pub(crate) row_states: Vec<RowState>,
    /// By row handle.
    pub(crate) cached_demands: Vec<CachedDemand>,
    /// All steps, in execution order.
    pub(crate) steps: Vec<Step>,
    /// By step: its 1-based position in that order.
    positions: Vec<u32>,
    /// The attributions of all rows, in ascending order.
    attributions: Vec<AttributionIx>,
    /// The attributions of replacement rows, whose unreported machines no other row takes.
    replacements: SmallVec<AttributionIx, 2>,
    /// The changes since the last walk ended.
    pub(crate) changes: ChangeSet,
    /// Unused row indices.
    vacant: Vec<u32>,
    /// The rows, in the order of the fold plan.
    pub(crate) planned: Vec<PlannedRow>,
    /// The profiles of gangs that no free machine holds whole. They fold only if a machine of this cluster
    /// does.
    pub(crate) cluster_dependent: SmallVec<ProfileIx, 4>,
}

impl ClusterState {
    /// Returns a test for whether a machine is available to a step, which means that no earlier step claims
    /// it.
    pub(crate) fn open_to(&self, step: Step) -> impl Fn(&Member) -> bool + Copy {
        let (positions, now) = (&self.positions[..], self.positions[step.at()]);
        move |member| positions[member.claim.get().at()] >= now
    }

    /// The 1-based position of a step in the cluster's execution order.
    pub(crate) fn position(&self, step: Step) -> u32 {
        self.positions[step.at()]
    }

    pub(crate) fn repeats_request(&self, handle: u32) -> bool {
        self.row_states[handle as usize].repeats_request
    }

    /// The number of the cluster's machines that are claimed.
    pub(crate) fn claimed(&self) -> usize {
        self.row_states.iter().flat_map(|row_state| row_state.held).sum::<u32>() as usize
    }

    /// Whether an attribution names a current row.
    pub(crate) fn names(&self, attribution: AttributionIx) -> bool {
        self.attributions.binary_search(&attribution).is_ok()
    }

    /// Whether an attribution names a replacement row.
    pub(crate) fn is_replacement(&self, attribution: AttributionIx) -> bool {
        self.replacements.contains(&attribution)
    }

    /// Removes the claim on a machine, which makes it available to later steps.
    pub(crate) fn release(&mut self, member: &Member, claims: &mut Claims) {
        member.claim.set(Step::NOBODY);
        claims.set(member.slot, Claim::NOBODY);
        self.changes.added(member.class, member.attribution);
    }

    /// Invalidates a step, because a machine that it claimed left or was taken by an earlier step.
    pub(crate) fn lose(&mut self, claim: Step) {
        if let Some(handle) = claim.row() {
            let (row_state, round) = (&mut self.row_states[handle as usize], claim.round() as usize);
            row_state.held[round] -= 1;
            row_state.triggers[round] = Trigger::Always;
        }
    }

    /// Whether the demand table still has the same row at this index. Its amounts may have changed.
    pub(crate) fn is_same_row(&self, planned: &PlannedRow, demand: &Demand) -> bool {
        if planned.version == demand.version(planned.ix) {
            return true;
        }
        let (row_state, cached) =
            (&self.row_states[planned.at as usize], &self.cached_demands[planned.at as usize]);
        let key = (
            row_state.attribution,
            row_state.profile,
            cached.folded,
            cached.arrival,
            row_state.mode,
            cached.precedence,
        );
        demand.row(planned.ix).is_some_and(|row| {
            (row.attribution, row.profile, row.gangs.is_some(), row.arrival, row.mode(), row.precedence)
                == key
        })
    }

    /// Adds a row and returns its index. It has no steps until [`Self::schedule`].
    pub(crate) fn add_row(&mut self, ix: RowIx, row: &Row) -> u32 {
        let (row_state, cached) = (RowState::new(ix, row), CachedDemand::new(row));
        if let Some(at) = self.vacant.pop() {
            self.row_states[at as usize] = row_state;
            self.cached_demands[at as usize] = cached;
            return at;
        }
        self.row_states.push(row_state);
        self.cached_demands.push(cached);
        u32::try_from(self.cached_demands.len() - 1).unwrap_or(u32::MAX)
    }

    /// Removes rows, given in ascending order, and their steps. [`Self::schedule`] must follow.
    pub(crate) fn remove_rows(&mut self, handles: &[u32]) {
        self.steps.retain(|step| step.row().is_some_and(|at| handles.binary_search(&at).is_err()));
        for at in handles {
            let row_state = &mut self.row_states[*at as usize];
            (row_state.held, row_state.repeats_request) = ([0; 2], false);
        }
        self.vacant.extend(handles);
    }

    /// Merges the steps of new rows, given in precedence order, into the execution order.
    pub(crate) fn schedule(&mut self, added: &[(u32, &Row)], demand: &Demand) {
        let firsts = self.steps.iter().filter(|step| step.round() == Round::First);
        let known: Vec<u32> = firsts.filter_map(|step| step.row()).collect();
        let (mut all, mut rest) = (Vec::with_capacity(known.len() + added.len()), &known[..]);
        for (at, row) in added {
            let is_before = |at: &u32| {
                demand
                    .row(self.row_states[*at as usize].ix)
                    .is_some_and(|other| compare_neighbours(other, row).is_lt())
            };
            let (before, behind) = rest.split_at(rest.partition_point(is_before));
            all.extend(before);
            all.push(*at);
            rest = behind;
        }
        all.extend(rest);

        self.steps.clear();
        self.steps.reserve(2 * all.len());
        let precedence = |at: &u32| self.cached_demands[*at as usize].precedence;
        // All rows of one precedence run their first round before any runs its second.
        for equals in all.chunk_by(|a, b| precedence(a) == precedence(b)) {
            for round in [Round::First, Round::Second] {
                self.steps.extend(equals.iter().map(|at| Step::of(*at, round)));
            }
        }
        self.positions.resize(Step::count(self.row_states.len()), 0);
        self.positions[Step::NOBODY.at()] = u32::MAX;
        (1..).zip(&self.steps).for_each(|(position, step)| self.positions[step.at()] = position);
        self.attributions.clear();
        self.attributions.extend(all.iter().map(|at| self.row_states[*at as usize].attribution));
        self.attributions.sort_unstable();
        // Replacement rows have the lowest precedence, so they are at the end.
        let last =
            all.iter().rev().take_while(|at| precedence(at).0).map(|at| &self.row_states[*at as usize]);
        self.replacements = last
            .filter(|row_state| row_state.mode == Mode::Replacement)
            .map(|row_state| row_state.attribution)
            .collect();
    }
}
