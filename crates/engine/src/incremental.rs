//! What the last decision found, cluster by cluster, so that the next one looks only at what may have changed.
//!
//! What a cluster is credited with depends on that cluster alone, and its claims stay on its roster. A decision walks the
//! clusters that are *stirred*: their machines changed, or some row wants something else and does not *stand* (keep the machines
//! that it has), or some gang is *open* (credit does not cover it, so it competes for what is free). Even there only those turns
//! are taken that the news concern (`news.rs`).

use crate::allocate::{Carried, Listeners};
use crate::base::bits::has;
use crate::base::hash::{Map, Set};
use crate::base::index::{ClusterIx, RowIx, StampIx};
use crate::base::prefetch;
use crate::demand::{Demand, Plan, Reach, Row, Tables, compare_neighbours};
use crate::fleet::{Fleet, Shift};
use crate::model::attribution::Owner;
use crate::model::decision::Verdicts;
use crate::model::matching::Matching;
use crate::model::policy::Policy;
use crate::model::step::Seat;
use crate::model::symbols::Symbols;
use crate::pack::Memo;
use crate::pass::Lookout;
use crate::reclaim::{Candidates, Excess, Holds};
use crate::report::verdict;
use crate::state::{Bid, Book, Claim, Claims, Minds, Planned, Taken};

/// All that outlives a pass.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// By cluster.
    pub(crate) books: Vec<Book>,
    /// The clusters that the next decision walks. Perhaps repeatedly.
    pub(crate) stirred: Vec<ClusterIx>,
    /// Those of the plain rows that credit did not cover.
    pub(crate) bids: Vec<Bid>,
    /// Rows that may take other machines of their own cluster when some are being created for nobody known. Perhaps not any more.
    pub(crate) swayable: Set<Seat>,
    /// There were such machines in the last pass.
    had_unowned: bool,
    pub(crate) claims: Claims,
    pub(crate) lookout: Lookout,
    pub(crate) memo: Memo,
    pub(crate) listeners: Listeners,
    pub(crate) holds: Holds,
    pub(crate) excess: Excess,
    pub(crate) taken: Taken,
    pub(crate) verdicts: Verdicts,
    reach: Reach,
}

impl Ledger {
    /// Takes in the changes of a settled fleet. Gives the clusters to walk, in ascending order.
    pub(crate) fn open(
        &mut self,
        fleet: &Fleet,
        demand: &mut Demand,
        (forms, symbols, matching): Tables<'_>,
        policy: &Policy,
    ) -> Result<Vec<ClusterIx>, NeedsHosts> {
        let refolds = if fleet.changes.is_everything() || self.reach.is_littered(demand.len()) {
            self.start_over(fleet, symbols, policy);
            self.stirred.iter().map(|cluster| (*cluster, None)).collect()
        } else {
            self.catch_up(fleet, demand, symbols, matching, policy)
        };
        for (cluster, shifts) in refolds {
            self.refold(cluster, shifts, fleet, demand, (forms, symbols, matching))?;
        }
        let has_unowned = fleet.pools.has_unowned();
        if std::mem::replace(&mut self.had_unowned, has_unowned) || has_unowned {
            for Seat { cluster, at } in self.swayable.drain() {
                self.books[cluster.at()].briefs[at as usize].minds = [Minds::Due; 2];
                self.stirred.push(cluster);
            }
        }
        self.stirred.sort_unstable();
        self.stirred.dedup();
        Ok(std::mem::take(&mut self.stirred))
    }

    fn start_over(&mut self, fleet: &Fleet, symbols: &Symbols, policy: &Policy) {
        // Without a book there is no claim.
        if !std::mem::take(self).books.is_empty() {
            fleet.rosters.unclaim_all();
        }
        self.claims = Claims::none(fleet);
        self.holds.start_over(fleet, policy);
        self.stirred.extend((0..symbols.cluster_count()).map(ClusterIx::new));
    }

    /// Gives the clusters whose gangs may fold otherwise now, with the shifts if only these are the reason.
    fn catch_up<'f>(
        &mut self,
        fleet: &'f Fleet,
        demand: &Demand,
        symbols: &Symbols,
        matching: &mut Matching,
        policy: &Policy,
    ) -> Vec<(ClusterIx, Option<&'f [Shift]>)> {
        let changes = &fleet.changes;
        self.books.resize_with(symbols.cluster_count(), Book::default);
        self.claims.catch_up(fleet, |pool| self.lookout.note(&fleet.pools, pool));
        self.holds.catch_up(fleet, policy, &changes.idle);
        for Owner { cluster, stamp } in &changes.drains {
            self.books[cluster.at()].news.own(*stamp);
            self.stirred.push(*cluster);
        }
        for shifts in changes.shifts.chunks(prefetch::MANY) {
            shifts.iter().for_each(|shift| prefetch::fetch(&self.books[shift.cluster.at()]));
            shifts.iter().for_each(|shift| self.take_in(shift));
        }

        let mut refolds = Vec::new();
        let sizes = self.reach.review(&changes.flipped, fleet, matching);
        if !sizes.is_empty() {
            refolds.extend(demand.with_gangs(&sizes).into_iter().map(|cluster| (cluster, None)));
        }
        for shifts in changes.shifts.chunk_by(|a, b| a.cluster == b.cluster) {
            let cluster = shifts[0].cluster;
            self.stirred.push(cluster);
            // Most machines are nothing to any gang, and that is known without a look at the gangs.
            let matters = |shift: &Shift| {
                let mut homebound = self.books[cluster.at()].homebound.iter();
                symbols.is_of_gang(shift.stamp)
                    || homebound.any(|profile| has(matching.look(*profile, &fleet.classes), shift.class))
            };
            if shifts.iter().any(matters)
                && demand
                    .wants(symbols.name(cluster))
                    .is_some_and(|wants| !Plan::stands(wants, shifts, fleet, matching))
            {
                refolds.push((cluster, Some(shifts)));
            }
        }
        refolds
    }

    fn take_in(&mut self, shift: &Shift) {
        let book = &mut self.books[shift.cluster.at()];
        match shift.left {
            None => book.news.more(shift.class, shift.stamp),
            Some(claim) => {
                book.lose(claim);
                book.news.less(shift.class);
                self.claims.set(shift.slot, Claim::NOBODY);
            }
        }
    }

    /// Folds the demand of a cluster again, and takes in the rows. `shifts`: those of its roster since the last time; `None`:
    /// all has to be asked again.
    pub(crate) fn refold(
        &mut self,
        cluster: ClusterIx,
        shifts: Option<&[Shift]>,
        fleet: &Fleet,
        demand: &mut Demand,
        (forms, symbols, matching): Tables<'_>,
    ) -> Result<(), NeedsHosts> {
        self.books.resize_with(symbols.cluster_count(), Book::default);
        let name = symbols.name(cluster).clone();
        let mut rows: Vec<RowIx> = Vec::new();
        self.books[cluster.at()].homebound.clear();
        if let Some(wants) = demand.wants(&name) {
            let tables = (forms, &mut *symbols, &mut *matching);
            let plan = Plan::of(wants, shifts, fleet, demand, &mut self.reach, tables);
            if plan.needs_hosts {
                plan.made.iter().for_each(|row| matching.release(row.profile));
                return Err(NeedsHosts);
            }
            (rows, self.books[cluster.at()].homebound) = (plan.rows, plan.homebound);
            rows.extend(demand.take_plan(&name, plan.foldings, plan.made, matching));
        }
        let book = &self.books[cluster.at()];
        for planned in book.planned.iter().filter(|planned| planned.version != demand.version(planned.ix)) {
            prefetch::fetch(&book.entries[planned.at as usize]);
            self.verdicts.fetch(Seat { cluster, at: planned.at });
        }
        let are_same = rows.iter().eq(book.planned.iter().map(|planned| &planned.ix));
        if !are_same || !book.planned.iter().all(|planned| book.stays(planned, demand)) {
            self.enter(cluster, &rows, fleet, demand, symbols);
        }
        self.renew(cluster, demand);
        Ok(())
    }

    /// Takes in what the rows of a cluster want now. Those that do not stand are due.
    fn renew(&mut self, cluster: ClusterIx, demand: &Demand) {
        let Book { planned, entries, briefs, .. } = &mut self.books[cluster.at()];
        for Planned { ix, at, version } in
            planned.iter_mut().filter(|row| row.version != demand.version(row.ix))
        {
            let Some(row) = demand.row(*ix) else { continue };
            *version = demand.version(*ix);
            if let Some(verdict) = self.verdicts.edit(Seat { cluster, at: *at }) {
                verdict::renew(verdict, row);
            }
            if !entries[*at as usize].stands(row) {
                briefs[*at as usize].minds = [Minds::Due; 2];
                self.stirred.push(cluster);
            }
        }
    }

    /// Replaces the rows of a cluster. Those that were there keep their seats and all that is known of them.
    fn enter(
        &mut self,
        cluster: ClusterIx,
        rows: &[RowIx],
        fleet: &Fleet,
        demand: &Demand,
        symbols: &Symbols,
    ) {
        let book = &mut self.books[cluster.at()];
        let mut known: Map<RowIx, Planned> =
            book.planned.drain(..).map(|planned| (planned.ix, planned)).collect();
        let mut gone: Vec<u32> = Vec::new();
        let mut fresh: Vec<(usize, RowIx, &Row)> = Vec::new();
        for ix in rows {
            let before = known.remove(ix);
            if let Some(stays) = before.filter(|planned| book.stays(planned, demand)) {
                book.planned.push(stays);
            } else if let Some(row) = demand.row(*ix) {
                gone.extend(before.map(|planned| planned.at));
                fresh.push((book.planned.len(), *ix, row));
                book.planned.push(Planned { ix: *ix, at: u32::MAX, version: demand.version(*ix) });
            }
        }
        gone.extend(known.into_values().map(|planned| planned.at));
        if gone.is_empty() && fresh.is_empty() {
            return;
        }
        book.news.is_all |= fresh.len() == book.planned.len();
        self.stirred.push(cluster);
        self.take_out(cluster, gone, fleet);

        let book = &mut self.books[cluster.at()];
        fresh.sort_unstable_by(|(.., a), (.., b)| compare_neighbours(a, b));
        let mut seated = Vec::with_capacity(fresh.len());
        for (place, ix, row) in fresh {
            let at = book.seat(ix, row);
            book.planned[place].at = at;
            seated.push((at, row));
            self.verdicts.replace(Seat { cluster, at }, Some(verdict::blank(row, symbols)));
            restamp(book, cluster, row.stamp, fleet);
        }
        book.line_up(&seated, demand);
    }

    /// Takes the rows of some seats out of the book of a cluster, and their claims off its machines.
    fn take_out(&mut self, cluster: ClusterIx, mut seats: Vec<u32>, fleet: &Fleet) {
        if seats.is_empty() {
            return;
        }
        seats.sort_unstable();
        let book = &mut self.books[cluster.at()];
        for member in fleet.rosters.of(cluster) {
            if member.claim.get().seat().is_some_and(|at| seats.binary_search(&at).is_ok()) {
                book.release(member, &mut self.claims);
            }
        }
        for seat in seats.iter().map(|at| Seat { cluster, at: *at }) {
            self.verdicts.replace(seat, None);
            self.listeners.remove(seat);
            restamp(book, cluster, book.briefs[seat.at as usize].stamp, fleet);
        }
        book.vacate(&seats);
    }

    /// The parts that allocation uses, and the list of dirty clusters.
    pub(crate) fn for_allocation(&mut self) -> (Carried<'_>, &mut Vec<ClusterIx>) {
        let Self { books, listeners, swayable, bids, stirred, .. } = self;
        (Carried { books, listeners, swayable, bids }, stirred)
    }

    /// The parts that reclaim reads.
    pub(crate) fn for_reclaim(&self) -> Candidates<'_> {
        let Self { claims, taken, excess, holds, .. } = self;
        Candidates { claims, taken, excess, holds }
    }
}

/// A gang that stays as it is wants one host, and the classes do not tell hosts apart yet.
pub(crate) struct NeedsHosts;

/// A row came or went: the machines with its stamp cease or begin to be orphans.
fn restamp(book: &mut Book, cluster: ClusterIx, stamp: StampIx, fleet: &Fleet) {
    if !book.news.is_all {
        fleet.rosters.line(cluster, stamp).iter().for_each(|member| book.news.more(member.class, stamp));
    }
}
