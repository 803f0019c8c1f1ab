//! What is known of the rows of one cluster.

use bigfleet_types::UnixNanos;
use smallvec::SmallVec;

use super::bounds::DemandBounds;
use super::change_set::{ChangeSet, Trigger};
use super::claims::{Claim, Claims};
use crate::base::index::{AttributionIx, ProfileIx, RowIx};
use crate::base::prefetch;
use crate::demand::{Demand, Mode, Precedence, Row, compare_neighbours};
use crate::fleet::Member;
use crate::model::resource_vector::ResourceVector;
use crate::model::step::{Round, Step};

/// What tells whether a row is the one that it was, and whether it keeps its machines when it wants something else.
#[derive(Debug)]
pub(crate) struct CachedDemand {
    precedence: Precedence,
    arrival: UnixNanos,
    /// The row is a fold.
    folded: bool,
    /// The least that a machine of it had to have.
    min_unit: ResourceVector,
    /// `None`: it has its machines only for what it wanted.
    pub(crate) bounds: Option<DemandBounds>,
}

impl CachedDemand {
    fn new(row: &Row) -> Self {
        let (folded, min_unit) = (row.gangs.is_some(), row.min_unit.clone());
        Self { precedence: row.precedence, arrival: row.arrival, folded, min_unit, bounds: None }
    }

    /// Takes in what the row wants now. Says whether it has the same machines, if nobody else changes.
    pub(crate) fn keeps_machines(&mut self, row: &Row) -> bool {
        // Rows with units are packed in every pass anyway.
        if row.units.is_some() {
            return true;
        }
        if row.min_unit != self.min_unit {
            *self = Self::new(row);
        }
        self.bounds.as_ref().is_some_and(|bounds| bounds.allows(&row.aggregate))
    }
}

/// A row of a cluster after folding, and where it is seated.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlannedRow {
    pub(crate) ix: RowIx,
    pub(crate) at: u32,
    /// The one of which all is known.
    pub(crate) version: u64,
}

/// What tells whether a row takes its turns.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RowState {
    pub(crate) ix: RowIx,
    pub(crate) attribution: AttributionIx,
    pub(crate) profile: ProfileIx,
    pub(crate) mode: Mode,
    /// By round: how many machines of the roster it claims.
    pub(crate) held: [u32; 2],
    /// By round: for what it takes its turn again.
    pub(crate) triggers: [Trigger; 2],
    /// It claims machines in the first round that it gives back in the second, and the roster does not show these.
    pub(crate) releases_own: bool,
    /// It lacks what it lacked in the pass before, and bids for that without taking a turn.
    pub(crate) repeats_request: bool,
    /// By how many machines its verdict says that credit covers it; `None`: the verdict says something else.
    pub(crate) served_by: Option<u32>,
}

impl RowState {
    /// That of a row of which nothing is known.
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

/// One cluster. Each of its rows keeps its seat as long as it is there.
#[derive(Debug, Default)]
pub(crate) struct ClusterState {
    /// By seat.
    pub(crate) row_states: Vec<RowState>,
    /// By seat.
    pub(crate) cached_demands: Vec<CachedDemand>,
    /// All turns in order.
    pub(crate) steps: Vec<Step>,
    /// By turn: its place in that order, from 1 on.
    positions: Vec<u32>,
    /// Those of all rows, in ascending order.
    attributions: Vec<AttributionIx>,
    /// Those of replacement rows, whose unreported machines no other row takes.
    replacements: SmallVec<[AttributionIx; 2]>,
    /// Since the last walk ended.
    pub(crate) changes: ChangeSet,
    /// Seats that nobody has.
    vacant: Vec<u32>,
    /// The rows in the order of the plan.
    pub(crate) planned: Vec<PlannedRow>,
    /// The profiles of gangs that no free machine holds whole: they fold if one of the cluster does.
    pub(crate) cluster_dependent: SmallVec<[ProfileIx; 4]>,
}

impl ClusterState {
    /// Prefetches what every walk reads.
    pub(crate) fn prefetch(&self) {
        prefetch::slice(&self.row_states);
        prefetch::slice(&self.steps);
        prefetch::slice(&self.positions);
        prefetch::slice(&self.attributions);
    }

    /// Tells whether a machine is there for a turn: no earlier one claims it.
    pub(crate) fn open_to(&self, step: Step) -> impl Fn(&Member) -> bool + Copy {
        let (positions, now) = (&self.positions[..], self.positions[step.at()]);
        move |member| positions[member.claim.get().at()] >= now
    }

    /// The place of a turn in the order of the cluster, from 1 on.
    pub(crate) fn position(&self, step: Step) -> u32 {
        self.positions[step.at()]
    }

    pub(crate) fn repeats_request(&self, handle: u32) -> bool {
        self.row_states[handle as usize].repeats_request
    }

    /// How many machines of the roster are claimed.
    pub(crate) fn claimed(&self) -> usize {
        self.row_states.iter().flat_map(|row_state| row_state.held).sum::<u32>() as usize
    }

    /// Whether a stamp names a Need of today.
    pub(crate) fn names(&self, attribution: AttributionIx) -> bool {
        self.attributions.binary_search(&attribution).is_ok()
    }

    /// Whether a stamp names a replacement row.
    pub(crate) fn is_replacement(&self, attribution: AttributionIx) -> bool {
        self.replacements.contains(&attribution)
    }

    /// Takes the claim off a machine, which is news to later turns.
    pub(crate) fn release(&mut self, member: &Member, claims: &mut Claims) {
        member.claim.set(Step::NOBODY);
        claims.set(member.slot, Claim::NOBODY);
        self.changes.added(member.class, member.attribution);
    }

    /// A machine with this claim on it is gone, or an earlier turn took it.
    pub(crate) fn lose(&mut self, claim: Step) {
        if let Some(handle) = claim.row() {
            let (row_state, round) = (&mut self.row_states[handle as usize], claim.round() as usize);
            row_state.held[round] -= 1;
            row_state.triggers[round] = Trigger::Always;
        }
    }

    /// Whether the row at its place in the table is the one that it was, though it may want something else.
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

    /// Gives a row a seat. It has no turns before [`Self::schedule`].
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

    /// Takes seats, which are in ascending order, and their turns. [`Self::schedule`] has to follow.
    pub(crate) fn remove_rows(&mut self, handles: &[u32]) {
        self.steps.retain(|step| step.row().is_some_and(|at| handles.binary_search(&at).is_err()));
        for at in handles {
            let row_state = &mut self.row_states[*at as usize];
            (row_state.held, row_state.repeats_request) = ([0; 2], false);
        }
        self.vacant.extend(handles);
    }

    /// Gives rows, which are in precedence order, their turns among the others.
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
        let last =
            all.iter().rev().take_while(|at| precedence(at).0).map(|at| &self.row_states[*at as usize]);
        self.replacements = last
            .filter(|row_state| row_state.mode == Mode::Replacement)
            .map(|row_state| row_state.attribution)
            .collect();
    }
}
