//! The priority queue of work that touches shared machines, and therefore has to run in fleet-wide order.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use bigfleet_types::{PenaltyBucket, UnixNanos};

use super::gang::Choice;
use crate::base::index::ClusterIx;
use crate::demand::{Precedence, Row};
use crate::model::step::{Round, RowHandle, Step};
use crate::pass::Pass;
use crate::state::{AcquisitionRequest, ClusterState};

/// The fleet-wide order of steps: precedence, round, arrival, cluster rank, position within the cluster.
pub(super) type Time = (Precedence, Round, UnixNanos, u32, u32);

/// The fleet-wide position of a step.
pub(super) fn time(pass: &Pass<'_>, state: &ClusterState, row: &Row, step: Step) -> Time {
    let (precedence, round, arrival) =
        at_ceiling(pass, state, row).unwrap_or((row.precedence, step.round(), row.arrival));
    (precedence, round, arrival, pass.symbols.rank(row.cluster), state.position(step))
}

/// In a cluster with a priority above its ceiling, the rows at or above the ceiling share one place: after the other
/// clusters' rows of that priority. Their positions then keep the order within the cluster.
fn at_ceiling(pass: &Pass<'_>, state: &ClusterState, row: &Row) -> Option<(Precedence, Round, UnixNanos)> {
    let (ceiling, arrival) = exceeded_ceiling(pass, state, row.cluster)?;
    let (is_replacement, Reverse(priority), ..) = row.precedence;
    let lowest = Reverse(PenaltyBucket::ZERO);
    let precedence = (false, Reverse(ceiling), lowest, lowest);
    (!is_replacement && priority >= ceiling).then_some((precedence, Round::Second, arrival))
}

/// The ceiling of a cluster and the arrival of its first row, if that row's priority is above the ceiling.
pub(super) fn exceeded_ceiling(
    pass: &Pass<'_>,
    state: &ClusterState,
    cluster: ClusterIx,
) -> Option<(i32, UnixNanos)> {
    let ceiling = pass.budgets.rules(cluster)?.max_priority?;
    let first = pass.demand.row(state.row_states[state.steps.first()?.row()? as usize].ix)?;
    (first.need.profile.priority() > ceiling).then_some((ceiling, first.arrival))
}

/// One piece of deferred work.
pub(super) enum Item {
    /// Acquire machines for a row; for a gang, in its chosen domain.
    Request(AcquisitionRequest, Option<Box<Choice>>),
    /// Serve the request of the previous pass again, unless the row has run a step since.
    RepeatedRequest(AcquisitionRequest),
    /// Resume the walk of a cluster at a deferred step.
    Resume(ClusterIx, Step),
}

impl Item {
    /// The row that may take shared machines.
    pub(super) fn row(&self) -> Option<RowHandle> {
        match self {
            Self::Request(request, _) | Self::RepeatedRequest(request) => Some(request.handle),
            Self::Resume(cluster, step) => step
                .row()
                .filter(|_| step.round() == Round::Second)
                .map(|at| RowHandle { cluster: *cluster, at }),
        }
    }
}

/// Deferred work, the earliest first.
#[derive(Default)]
pub(super) struct PriorityQueue {
    /// The heap holds indices into `items`, which are too large to move cheaply.
    times: BinaryHeap<Reverse<(Time, usize)>>,
    items: Vec<Option<Item>>,
    vacant: Vec<usize>,
}

impl PriorityQueue {
    pub(super) fn push(&mut self, time: Time, item: Item) {
        let at = self.vacant.pop().unwrap_or_else(|| {
            self.items.push(None);
            self.items.len() - 1
        });
        self.items[at] = Some(item);
        self.times.push(Reverse((time, at)));
    }

    pub(super) fn pop(&mut self) -> Option<Item> {
        let Reverse((_, at)) = self.times.pop()?;
        self.vacant.push(at);
        self.items[at].take()
    }

    pub(super) fn len(&self) -> usize {
        self.times.len()
    }
}
