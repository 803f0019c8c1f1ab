//! Phase 1: every Need, in precedence order, is credited with machines that it has and acquires what it lacks.
//!
//! Needs of equal precedence take two rounds, so that none takes a machine that serves an equal.
//!
//! Credit is the matter of one cluster, so clusters are walked one after the other (`walk.rs`). What touches machines that all
//! of them share is put on an agenda and done afterwards, in the order of all turns of the fleet.

use super::outcome::{Found, Outcome};
use super::priority_queue::{self, Item};
use super::satisfied_gangs::Listeners;
use super::serve::serve;
use super::units;
use super::walk::Walker;
use crate::base::hash::Set;
use crate::base::index::ClusterIx;
use crate::base::prefetch;
use crate::model::step::{Round, Seat, Turn};
use crate::pack::Packer;
use crate::pass::Pass;
use crate::state::{Bid, Book};

/// The parts of the incremental state that allocation reads and updates.
pub(crate) struct Carried<'s> {
    pub(crate) books: &'s mut [Book],
    pub(crate) listeners: &'s mut Listeners,
    pub(crate) swayable: &'s mut Set<Seat>,
    pub(crate) bids: &'s mut Vec<Bid>,
}

/// Runs the phase: walks some clusters, and serves their bids and those that the ledger kept. `all_bid`: the outcomes of rows that
/// credit covers are wanted, too.
pub(crate) fn run<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    Carried { books, listeners, swayable, bids }: Carried<'_>,
    clusters: &[ClusterIx],
    all_bid: bool,
) -> Found {
    let (agenda, queues, found, stock, credit) = Default::default();
    let mut walker =
        Walker { pass, listeners, swayable, all_bid, packer, agenda, queues, found, stock, credit };
    for (at, cluster) in clusters.iter().enumerate() {
        fetch_for(walker.pass, books, &clusters[at..]);
        prefetch::read_all(walker.pass.fleet.rosters.of(*cluster), |member| member.slot.at());
        walker.walk(*cluster, &mut books[cluster.at()], None);
    }
    for bid in bids.drain(..) {
        let book = &books[bid.seat.cluster.at()];
        if book.bids_again(bid.seat.at)
            && let Some(row) = walker.pass.demand.row(bid.ix)
        {
            let time =
                priority_queue::time(walker.pass.symbols, book, row, Turn::of(bid.seat.at, Round::Second));
            walker.agenda.push(time, Item::BidAgain(bid));
        }
    }
    walker.found.outcomes.reserve(walker.agenda.len());
    while let Some(item) = walker.agenda.pop() {
        match item {
            Item::Resume(cluster, turn) => walker.walk(cluster, &mut books[cluster.at()], Some(turn)),
            Item::Bid(bid, choice) => {
                walker.found.outcomes.extend(serve(walker.pass, &mut walker.queues, bid, choice))
            }
            Item::BidAgain(bid) if books[bid.seat.cluster.at()].bids_again(bid.seat.at) => {
                walker.found.rows += 1;
                walker.found.outcomes.extend(serve(walker.pass, &mut walker.queues, bid, None));
            }
            Item::BidAgain(_) => {}
        }
    }
    let Walker { mut found, stock, .. } = walker;
    pass.looked(stock.looked_at);
    units::finish(pass, packer, books, &mut found);
    listeners.tell(pass, &mut found);
    found
}

/// Keeps for the next pass the rows that credit does not cover. A plain one bids for the same again; a gang chooses anew by what
/// is free, and with its domain what its neighbours find. A row with units is packed again.
pub(crate) fn keep_open(
    outcomes: Vec<Outcome>,
    Carried { books, bids, .. }: Carried<'_>,
    stirred: &mut Vec<ClusterIx>,
) {
    for Outcome { seat, ix, mut credited, local, lack, choice, is_packed, .. } in
        outcomes.into_iter().filter(|outcome| outcome.is_open() || outcome.is_packed)
    {
        if choice.is_some() || is_packed {
            stirred.push(seat.cluster);
        } else {
            books[seat.cluster.at()].briefs[seat.at as usize].bids_again = true;
            credited.truncate(local);
            bids.push(Bid { seat, ix, credited, lack });
        }
    }
}

/// Prefetches for the clusters that follow the first: the nearer, the deeper.
fn fetch_for(pass: &Pass<'_>, books: &[Book], clusters: &[ClusterIx]) {
    if let Some(cluster) = clusters.get(3) {
        prefetch::fetch(&books[cluster.at()]);
        pass.fleet.rosters.fetch(*cluster);
    }
    if let Some(cluster) = clusters.get(2) {
        books[cluster.at()].fetch();
    }
    if let Some(cluster) = clusters.get(1) {
        let book = &books[cluster.at()];
        for (brief, entry) in book.briefs.iter().zip(&book.entries) {
            let minds = brief.minds[0].max(brief.minds[1]);
            if book.news.concern(minds, brief.stamp, || pass.matching.bits(brief.profile)) {
                pass.demand.fetch(brief.ix);
                prefetch::fetch(&entry.leeway);
            }
        }
    }
}
