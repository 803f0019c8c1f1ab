//! Phase 1: every Need, in precedence order, is credited with machines that it has and acquires what it lacks.
//!
//! Needs of equal precedence take two rounds, so that none takes a machine that serves an equal.
//!
//! Credit is the matter of one cluster, so clusters are walked one after the other (`walk.rs`). What touches machines that all
//! of them share is put on an agenda and done afterwards, in the order of all turns of the fleet.

mod acquire;
mod agenda;
mod credit;
mod floor;
mod gang;
mod leeway;
mod lookout;
mod queue;
mod spread;
mod stock;
mod tell;
mod terrain;
pub(crate) mod trim;
mod units;
mod unowned;
mod walk;

use bigfleet_types::MachineState;

use self::acquire::Within;
pub(crate) use self::agenda::Bid;
use self::agenda::{Item, Lack};
use self::gang::Best;
pub(crate) use self::gang::Choice;
pub(crate) use self::leeway::Leeway;
pub(crate) use self::lookout::Lookout;
pub(crate) use self::queue::Queue;
pub(crate) use self::spread::{Key as SpreadKey, Spread, Universe};
pub(crate) use self::tell::Listeners;
use self::walk::Walker;
use crate::ahead;
use crate::decision::BulletinIx;
use crate::demand::{Row, RowIx};
use crate::intern::ClusterIx;
use crate::lanes::Lanes;
use crate::ledger::{Book, Ledger};
use crate::pack::Packer;
use crate::pass::Pass;
use crate::phase3::Unclaimed;
use crate::pools::Slot;
use crate::turn::{Round, Seat, Turn};

/// What Phase 2 found for a row that Phase 1 could not satisfy.
#[derive(Debug, Default, Clone)]
pub(crate) struct Relief {
    /// Machines preempted for the row, in the order picked.
    pub(crate) victims: Vec<Slot>,
    /// What no phase could meet.
    pub(crate) unresolved: Option<Lanes>,
    /// Draining machines that the row counts on.
    pub(crate) drains: Vec<Slot>,
    /// Machines kept for a gang in the domain that it moves to.
    pub(crate) reserved: Vec<Slot>,
}

/// What was found for a row that bid for free machines. Phase 2 completes it.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) seat: Seat,
    pub(crate) ix: RowIx,
    /// What it bid for.
    lack: Lack,
    /// The row has units: the packer knows what it lacks, and `missing` and `residual` are zero.
    pub(crate) is_packed: bool,
    /// So many of the credited machines are of its own cluster. The rest is being created for nobody known.
    local: usize,
    /// What credit left missing, raised to the floor where no credited machine is as large.
    pub(crate) missing: Lanes,
    /// What is missing in the end; no positive lane when satisfied.
    pub(crate) residual: Lanes,
    /// Bound and in-flight machines claimed, in the order of the walk.
    pub(crate) credited: Vec<Slot>,
    /// Free machines claimed, in the order of acquisition.
    pub(crate) acquired: Vec<Slot>,
    /// Where a gang goes; `None` for a plain Need.
    pub(crate) choice: Option<Box<Choice>>,
    /// What Phase 2 did for a row that is not satisfied.
    pub(crate) relief: Option<Box<Relief>>,
}

/// What the phase found.
#[derive(Default)]
pub(crate) struct Found {
    /// Those of the rows of the pass.
    pub(crate) outcomes: Vec<Outcome>,
    /// Rows that credit covers and whose verdicts say something else, with how many machines they claim.
    pub(crate) served: Vec<(Seat, u32)>,
    /// Gangs that credit covers and that may hear something else of domains than before.
    pub(crate) told: Vec<(Seat, Choice)>,
    /// Bulletins that name other domains than before.
    pub(crate) posted: Vec<(BulletinIx, Best)>,
    pub(crate) unclaimed: Unclaimed,
    /// How many rows took a turn or bid.
    pub(crate) rows: u64,
}

/// Runs the phase: walks some clusters, and serves their bids and those that the ledger kept. `all_bid`: the outcomes of rows that
/// credit covers are wanted, too.
pub(crate) fn run<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    ledger: &mut Ledger,
    clusters: &[ClusterIx],
    all_bid: bool,
) -> Found {
    let Ledger { books, listeners, swayable, bids, .. } = ledger;
    let (agenda, found, stock, credit) = Default::default();
    let mut walker = Walker { pass, listeners, swayable, all_bid, packer, agenda, found, stock, credit };
    for (at, cluster) in clusters.iter().enumerate() {
        fetch_for(walker.pass, books, &clusters[at..]);
        ahead::read_all(walker.pass.fleet.rosters.of(*cluster), |member| member.slot.at());
        walker.walk(*cluster, &mut books[cluster.at()], None);
    }
    for bid in bids.drain(..) {
        let book = &books[bid.seat.cluster.at()];
        if book.bids_again(bid.seat.at)
            && let Some(row) = walker.pass.demand.row(bid.ix)
        {
            let time = agenda::time(walker.pass.symbols, book, row, Turn::of(bid.seat.at, Round::Second));
            walker.agenda.push(time, Item::BidAgain(bid));
        }
    }
    walker.found.outcomes.reserve(walker.agenda.len());
    while let Some(item) = walker.agenda.pop() {
        match item {
            Item::Resume(cluster, turn) => walker.walk(cluster, &mut books[cluster.at()], Some(turn)),
            Item::Bid(bid, choice) => walker.found.outcomes.extend(serve(walker.pass, bid, choice)),
            Item::BidAgain(bid) if books[bid.seat.cluster.at()].bids_again(bid.seat.at) => {
                walker.found.rows += 1;
                walker.found.outcomes.extend(serve(walker.pass, bid, None));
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
pub(crate) fn keep_open(ledger: &mut Ledger, outcomes: Vec<Outcome>) {
    for Outcome { seat, ix, mut credited, local, lack, choice, is_packed, .. } in
        outcomes.into_iter().filter(|outcome| outcome.is_open() || outcome.is_packed)
    {
        if choice.is_some() || is_packed {
            ledger.stirred.push(seat.cluster);
        } else {
            ledger.books[seat.cluster.at()].briefs[seat.at as usize].bids_again = true;
            credited.truncate(local);
            ledger.bids.push(Bid { seat, ix, credited, lack });
        }
    }
}

/// Acquires for a bid, and adds its row to those of the pass.
fn serve(
    pass: &mut Pass<'_>,
    Bid { seat, ix, mut credited, lack }: Bid,
    choice: Option<Box<Choice>>,
) -> Option<Outcome> {
    let (row, local) = (pass.demand.row(ix)?, credited.len());
    pass.rows.push(row);
    pass.serve(ix);
    pass.matching.look(row.profile, &pass.fleet.classes);
    let missing = unowned::count_on(pass, row, choice.as_deref(), &lack, &mut credited);
    let mut residual = missing.clone();
    let acquired = acquire(pass, row, &credited, choice.as_deref(), &mut residual);
    Some(Outcome {
        seat,
        ix,
        lack,
        is_packed: false,
        local,
        missing,
        residual,
        credited,
        acquired,
        choice,
        relief: None,
    })
}

/// Prefetches for the clusters that follow the first: the nearer, the deeper.
fn fetch_for(pass: &Pass<'_>, books: &[Book], clusters: &[ClusterIx]) {
    if let Some(cluster) = clusters.get(3) {
        ahead::fetch(&books[cluster.at()]);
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
                ahead::fetch(&entry.leeway);
            }
        }
    }
}

/// Claims free machines for what a row lacks, and takes them off that.
fn acquire(
    pass: &mut Pass<'_>,
    row: &Row,
    credited: &[Slot],
    choice: Option<&Choice>,
    missing: &mut Lanes,
) -> Vec<Slot> {
    match choice {
        _ if missing.is_zero() => Vec::new(),
        Some(Choice { domain: None, .. }) => Vec::new(),
        // No money for a gang that cannot start.
        Some(choice) => {
            acquire::acquire(pass, row, missing, Within { domain: choice.domain, buys: choice.satisfiable })
        }
        None if pass.matching.spread(row.profile).is_empty() => {
            acquire::acquire(pass, row, missing, Within::ANYWHERE)
        }
        None => spread::acquire(pass, row, credited, missing),
    }
}

/// What a row would acquire now. Claims nothing for good.
pub(crate) fn acquire_instead(pass: &mut Pass<'_>, row: &Row, outcome: &Outcome) -> Vec<Slot> {
    let taken =
        acquire(pass, row, &outcome.credited, outcome.choice.as_deref(), &mut outcome.missing.clone());
    taken.iter().for_each(|slot| pass.unclaim(*slot));
    // Lists forget what is used up, and here nothing was.
    pass.candidates.clear();
    pass.spread_candidates.clear();
    taken
}

impl Outcome {
    /// Machines preempted for the row, in the order picked.
    pub(crate) fn victims(&self) -> &[Slot] {
        self.relief.as_ref().map_or(&[], |relief| &relief.victims)
    }

    /// Draining machines that the row counts on.
    pub(crate) fn drains(&self) -> &[Slot] {
        self.relief.as_ref().map_or(&[], |relief| &relief.drains)
    }

    /// Machines kept for a gang in the domain that it moves to.
    pub(crate) fn reserved(&self) -> &[Slot] {
        self.relief.as_ref().map_or(&[], |relief| &relief.reserved)
    }

    /// What no phase could meet.
    pub(crate) fn unresolved(&self) -> Option<&Lanes> {
        self.relief.as_ref()?.unresolved.as_ref()
    }

    /// What Phase 2 does for the row.
    pub(crate) fn relief_mut(&mut self) -> &mut Relief {
        self.relief.get_or_insert_default()
    }

    /// Whether what is free for all, or what others acquire, may change the outcome.
    pub(crate) fn is_open(&self) -> bool {
        self.lack.is_any()
    }

    /// How many of the acquired machines were in this state.
    pub(crate) fn acquired_from(&self, pass: &Pass<'_>, state: MachineState) -> usize {
        self.acquired.iter().filter(|slot| pass.fleet.state(**slot) == state).count()
    }

    /// The machines that it has and any cluster could have had.
    fn shared(&self) -> impl Iterator<Item = &Slot> {
        self.credited[self.local..].iter().chain(&self.acquired)
    }

    /// All machines claimed.
    pub(crate) fn claimed(&self) -> impl Iterator<Item = Slot> {
        self.credited.iter().chain(&self.acquired).copied()
    }
}
