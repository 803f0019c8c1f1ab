//! Which rows a cluster has after folding, and which of them stand though they want something else.

use super::book::{Book, Planned};
use super::{Ledger, Minds};
use crate::demand::{Demand, Row, RowIx, Tables, compare_neighbours};
use crate::fleet::Fleet;
use crate::fold::Plan;
use crate::intern::{ClusterIx, Map, StampIx, Symbols};
use crate::roster::Shift;
use crate::turn::Seat;
use crate::{ahead, verdict};

/// A gang that stays as it is wants one host, and the classes do not tell hosts apart yet.
pub(crate) struct NeedsHosts;

impl Ledger {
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
            ahead::fetch(&book.entries[planned.at as usize]);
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
}

/// A row came or went: the machines with its stamp cease or begin to be orphans.
fn restamp(book: &mut Book, cluster: ClusterIx, stamp: StampIx, fleet: &Fleet) {
    if !book.news.is_all {
        fleet.rosters.line(cluster, stamp).iter().for_each(|member| book.news.more(member.class, stamp));
    }
}
