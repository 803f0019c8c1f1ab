//! What walks leave to be done in the order of all turns of the fleet, because it touches machines that clusters share.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use bigfleet_types::{Precedence, UnixNanos};

use super::Outcome;
use crate::demand::Row;
use crate::intern::{ClusterIx, Symbols};
use crate::ledger::Book;
use crate::turn::{Round, Turn};

/// When a turn is among all: precedence, round, the arrival of its row, the rank of its cluster, its place there.
type Time = (Precedence, Round, UnixNanos, u32, u32);

/// That of a turn of a row.
pub(super) fn time(symbols: &Symbols, book: &Book, row: &Row, turn: Turn) -> Time {
    (row.precedence, turn.round(), row.arrival, symbols.rank(row.cluster), book.tick(turn))
}

/// One thing to do.
pub(super) enum Item<'a> {
    /// A row acquires what credit left missing.
    Bid(&'a Row, Outcome),
    /// The walk of a cluster goes on with a turn that waited.
    Resume(ClusterIx, Turn),
}

/// All of it, the earliest first.
#[derive(Default)]
pub(super) struct Agenda<'a> {
    /// With the places of the items, which are too large to be moved about.
    times: BinaryHeap<Reverse<(Time, usize)>>,
    items: Vec<Option<Item<'a>>>,
    vacant: Vec<usize>,
}

impl<'a> Agenda<'a> {
    pub(super) fn push(&mut self, time: Time, item: Item<'a>) {
        let at = self.vacant.pop().unwrap_or_else(|| {
            self.items.push(None);
            self.items.len() - 1
        });
        self.items[at] = Some(item);
        self.times.push(Reverse((time, at)));
    }

    pub(super) fn pop(&mut self) -> Option<Item<'a>> {
        let Reverse((_, at)) = self.times.pop()?;
        self.vacant.push(at);
        self.items[at].take()
    }

    pub(super) fn len(&self) -> usize {
        self.times.len()
    }
}
