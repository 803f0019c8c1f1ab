//! What walks leave to be done in the order of all turns of the fleet, because it touches machines that clusters share.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use bigfleet_types::UnixNanos;

use super::gang::Choice;
use crate::base::index::ClusterIx;
use crate::demand::{Precedence, Row};
use crate::model::step::{Round, Step};
use crate::model::symbols::Symbols;
use crate::state::{AcquisitionRequest, ClusterState};

/// When a turn is among all: precedence, round, the arrival of its row, the rank of its cluster, its place there.
type Time = (Precedence, Round, UnixNanos, u32, u32);

/// That of a turn of a row.
pub(super) fn time(symbols: &Symbols, state: &ClusterState, row: &Row, step: Step) -> Time {
    (row.precedence, step.round(), row.arrival, symbols.rank(row.cluster), state.position(step))
}

/// One thing to do.
pub(super) enum Item {
    /// A row acquires what credit left missing; a gang where it chose to go.
    Request(AcquisitionRequest, Option<Box<Choice>>),
    /// The same as in the pass before, unless the row has taken a turn by then.
    RepeatedRequest(AcquisitionRequest),
    /// The walk of a cluster goes on with a turn that waited.
    Resume(ClusterIx, Step),
}

/// All of it, the earliest first.
#[derive(Default)]
pub(super) struct PriorityQueue {
    /// With the places of the items, which are too large to be moved about.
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
