//! The priority queue of work that touches shared machines, and therefore has to run in fleet-wide order.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use bigfleet_types::UnixNanos;

use super::gang::Choice;
use crate::base::index::ClusterIx;
use crate::demand::{Precedence, Row};
use crate::model::step::{Round, Step};
use crate::model::symbols::Symbols;
use crate::state::{AcquisitionRequest, ClusterState};

/// The fleet-wide order of steps: precedence, round, arrival, cluster rank, position within the cluster.
type Time = (Precedence, Round, UnixNanos, u32, u32);

/// The fleet-wide position of a step.
pub(super) fn time(symbols: &Symbols, state: &ClusterState, row: &Row, step: Step) -> Time {
    (row.precedence, step.round(), row.arrival, symbols.rank(row.cluster), state.position(step))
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
