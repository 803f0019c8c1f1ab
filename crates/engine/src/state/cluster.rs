//! What is known of the rows of one cluster.

use bigfleet_types::UnixNanos;
use smallvec::SmallVec;

use super::bounds::Leeway;
use super::change_set::{Minds, News};
use super::claims::{Claim, Claims};
use crate::base::index::{ProfileIx, RowIx, StampIx};
use crate::base::prefetch;
use crate::demand::{Demand, Mode, Precedence, Row, compare_neighbours};
use crate::fleet::Member;
use crate::model::resource_vector::Lanes;
use crate::model::step::{Round, Turn};

/// What tells whether a row is the one that it was, and whether it keeps its machines when it wants something else.
#[derive(Debug)]
pub(crate) struct Entry {
    precedence: Precedence,
    arrival: UnixNanos,
    /// The row is a fold.
    folded: bool,
    /// The least that a machine of it had to have.
    min_unit: Lanes,
    /// `None`: it has its machines only for what it wanted.
    pub(crate) leeway: Option<Leeway>,
}

impl Entry {
    fn new(row: &Row) -> Self {
        let (folded, min_unit) = (row.gangs.is_some(), row.min_unit.clone());
        Self { precedence: row.precedence, arrival: row.arrival, folded, min_unit, leeway: None }
    }

    /// Takes in what the row wants now. Says whether it has the same machines, if nobody else changes.
    pub(crate) fn stands(&mut self, row: &Row) -> bool {
        // Rows with units are packed in every pass anyway.
        if row.units.is_some() {
            return true;
        }
        if row.min_unit != self.min_unit {
            *self = Self::new(row);
        }
        self.leeway.as_ref().is_some_and(|leeway| leeway.allows(&row.aggregate))
    }
}

/// A row of a cluster after folding, and where it is seated.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Planned {
    pub(crate) ix: RowIx,
    pub(crate) at: u32,
    /// The one of which all is known.
    pub(crate) version: u64,
}

/// What tells whether a row takes its turns.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Brief {
    pub(crate) ix: RowIx,
    pub(crate) stamp: StampIx,
    pub(crate) profile: ProfileIx,
    pub(crate) mode: Mode,
    /// By round: how many machines of the roster it claims.
    pub(crate) held: [u32; 2],
    /// By round: for what it takes its turn again.
    pub(crate) minds: [Minds; 2],
    /// It claims machines in the first round that it gives back in the second, and the roster does not show these.
    pub(crate) lends: bool,
    /// It lacks what it lacked in the pass before, and bids for that without taking a turn.
    pub(crate) bids_again: bool,
    /// By how many machines its verdict says that credit covers it; `None`: the verdict says something else.
    pub(crate) served_by: Option<u32>,
}

impl Brief {
    /// That of a row of which nothing is known.
    fn new(ix: RowIx, row: &Row) -> Self {
        let minds = [Minds::Due; 2];
        Self {
            ix,
            stamp: row.stamp,
            profile: row.profile,
            mode: row.mode(),
            held: [0; 2],
            minds,
            lends: false,
            bids_again: false,
            served_by: None,
        }
    }
}

/// One cluster. Each of its rows keeps its seat as long as it is there.
#[derive(Debug, Default)]
pub(crate) struct Book {
    /// By seat.
    pub(crate) briefs: Vec<Brief>,
    /// By seat.
    pub(crate) entries: Vec<Entry>,
    /// All turns in order.
    pub(crate) turns: Vec<Turn>,
    /// By turn: its place in that order, from 1 on.
    ticks: Vec<u32>,
    /// Those of all rows, in ascending order.
    stamps: Vec<StampIx>,
    /// Those of replacement rows, whose unreported machines no other row takes.
    replacements: SmallVec<[StampIx; 2]>,
    /// Since the last walk ended.
    pub(crate) news: News,
    /// Seats that nobody has.
    vacant: Vec<u32>,
    /// The rows in the order of the plan.
    pub(crate) planned: Vec<Planned>,
    /// The profiles of gangs that no free machine holds whole: they fold if one of the cluster does.
    pub(crate) homebound: SmallVec<[ProfileIx; 4]>,
}

impl Book {
    /// Prefetches what every walk reads.
    pub(crate) fn fetch(&self) {
        prefetch::fetch_all(&self.briefs);
        prefetch::fetch_all(&self.turns);
        prefetch::fetch_all(&self.ticks);
        prefetch::fetch_all(&self.stamps);
    }

    /// Tells whether a machine is there for a turn: no earlier one claims it.
    pub(crate) fn open_to(&self, turn: Turn) -> impl Fn(&Member) -> bool + Copy {
        let (ticks, now) = (&self.ticks[..], self.ticks[turn.at()]);
        move |member| ticks[member.claim.get().at()] >= now
    }

    /// The place of a turn in the order of the cluster, from 1 on.
    pub(crate) fn tick(&self, turn: Turn) -> u32 {
        self.ticks[turn.at()]
    }

    pub(crate) fn bids_again(&self, seat: u32) -> bool {
        self.briefs[seat as usize].bids_again
    }

    /// How many machines of the roster are claimed.
    pub(crate) fn claimed(&self) -> usize {
        self.briefs.iter().flat_map(|brief| brief.held).sum::<u32>() as usize
    }

    /// Whether a stamp names a Need of today.
    pub(crate) fn names(&self, stamp: StampIx) -> bool {
        self.stamps.binary_search(&stamp).is_ok()
    }

    /// Whether a stamp names a replacement row.
    pub(crate) fn is_replacement(&self, stamp: StampIx) -> bool {
        self.replacements.contains(&stamp)
    }

    /// Takes the claim off a machine, which is news to later turns.
    pub(crate) fn release(&mut self, member: &Member, claims: &mut Claims) {
        member.claim.set(Turn::NOBODY);
        claims.set(member.slot, Claim::NOBODY);
        self.news.more(member.class, member.stamp);
    }

    /// A machine with this claim on it is gone, or an earlier turn took it.
    pub(crate) fn lose(&mut self, claim: Turn) {
        if let Some(seat) = claim.seat() {
            let (brief, round) = (&mut self.briefs[seat as usize], claim.round() as usize);
            brief.held[round] -= 1;
            brief.minds[round] = Minds::Due;
        }
    }

    /// Whether the row at its place in the table is the one that it was, though it may want something else.
    pub(crate) fn stays(&self, planned: &Planned, demand: &Demand) -> bool {
        if planned.version == demand.version(planned.ix) {
            return true;
        }
        let (brief, entry) = (&self.briefs[planned.at as usize], &self.entries[planned.at as usize]);
        let key = (brief.stamp, brief.profile, entry.folded, entry.arrival, brief.mode, entry.precedence);
        demand.row(planned.ix).is_some_and(|row| {
            (row.stamp, row.profile, row.gangs.is_some(), row.arrival, row.mode(), row.precedence) == key
        })
    }

    /// Gives a row a seat. It has no turns before [`Self::line_up`].
    pub(crate) fn seat(&mut self, ix: RowIx, row: &Row) -> u32 {
        let (brief, entry) = (Brief::new(ix, row), Entry::new(row));
        if let Some(at) = self.vacant.pop() {
            self.briefs[at as usize] = brief;
            self.entries[at as usize] = entry;
            return at;
        }
        self.briefs.push(brief);
        self.entries.push(entry);
        u32::try_from(self.entries.len() - 1).unwrap_or(u32::MAX)
    }

    /// Takes seats, which are in ascending order, and their turns. [`Self::line_up`] has to follow.
    pub(crate) fn vacate(&mut self, seats: &[u32]) {
        self.turns.retain(|turn| turn.seat().is_some_and(|at| seats.binary_search(&at).is_err()));
        for at in seats {
            let brief = &mut self.briefs[*at as usize];
            (brief.held, brief.bids_again) = ([0; 2], false);
        }
        self.vacant.extend(seats);
    }

    /// Gives rows, which are in precedence order, their turns among the others.
    pub(crate) fn line_up(&mut self, seated: &[(u32, &Row)], demand: &Demand) {
        let firsts = self.turns.iter().filter(|turn| turn.round() == Round::First);
        let known: Vec<u32> = firsts.filter_map(|turn| turn.seat()).collect();
        let (mut all, mut rest) = (Vec::with_capacity(known.len() + seated.len()), &known[..]);
        for (at, row) in seated {
            let is_before = |at: &u32| {
                demand
                    .row(self.briefs[*at as usize].ix)
                    .is_some_and(|other| compare_neighbours(other, row).is_lt())
            };
            let (before, behind) = rest.split_at(rest.partition_point(is_before));
            all.extend(before);
            all.push(*at);
            rest = behind;
        }
        all.extend(rest);

        self.turns.clear();
        self.turns.reserve(2 * all.len());
        let precedence = |at: &u32| self.entries[*at as usize].precedence;
        for equals in all.chunk_by(|a, b| precedence(a) == precedence(b)) {
            for round in [Round::First, Round::Second] {
                self.turns.extend(equals.iter().map(|at| Turn::of(*at, round)));
            }
        }
        self.ticks.resize(Turn::count(self.briefs.len()), 0);
        self.ticks[Turn::NOBODY.at()] = u32::MAX;
        (1..).zip(&self.turns).for_each(|(tick, turn)| self.ticks[turn.at()] = tick);
        self.stamps.clear();
        self.stamps.extend(all.iter().map(|at| self.briefs[*at as usize].stamp));
        self.stamps.sort_unstable();
        let last = all.iter().rev().take_while(|at| precedence(at).0).map(|at| &self.briefs[*at as usize]);
        self.replacements =
            last.filter(|brief| brief.mode == Mode::Replacement).map(|brief| brief.stamp).collect();
    }
}
