//! What the last decision found, cluster by cluster, so that the next one looks only at what may have changed.
//!
//! What a cluster is credited with depends on that cluster alone, and its claims stay on its roster. A decision walks the
//! clusters that are *stirred*: their machines changed, or some row wants something else and does not *stand* (keep the machines
//! that it has), or some gang is *open* (credit does not cover it, so it competes for what is free). Even there only those turns
//! are taken that the news concern (`news.rs`).

mod book;
mod news;
mod rows;

pub(crate) use self::book::Book;
pub(crate) use self::news::{Minds, News};
use self::rows::NeedsHosts;
use crate::ahead;
use crate::bits::has;
use crate::claims::{Claim, Claims};
use crate::decision::Verdicts;
use crate::demand::{Demand, Tables};
use crate::fleet::Fleet;
use crate::fold::{Plan, Reach};
use crate::intern::{ClusterIx, Set, Symbols};
use crate::matching::Matching;
use crate::owner::Owner;
use crate::pack::Memo;
use crate::phase1::{Bid, Listeners, Lookout};
use crate::phase2::Taken;
use crate::phase3::{Excess, Holds};
use crate::policy::Policy;
use crate::roster::Shift;
use crate::turn::Seat;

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
        for shifts in changes.shifts.chunks(ahead::MANY) {
            shifts.iter().for_each(|shift| ahead::fetch(&self.books[shift.cluster.at()]));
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
}
