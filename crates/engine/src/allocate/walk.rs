//! The walk through one cluster: its turns in order, of which those are taken that the news concern.
//!
//! Claims stay on the roster from one walk to the next. A turn sees a machine as unclaimed unless an earlier turn claims it; if it
//! takes one from a later turn, that one is due.

use bigfleet_types::placement::NodeUse;

use super::credit::{Credit, Stock, View};
use super::gang::{self, Choice};
use super::outcome::{Found, Outcome};
use super::priority_queue::{Agenda, Item, time};
use super::satisfied_gangs::Listeners;
use super::{min_unit, unowned};
use crate::base::bits::has;
use crate::base::hash::Set;
use crate::base::index::{ClusterIx, KeyIx};
use crate::demand::Row;
use crate::fleet::{Fleet, Member};
use crate::model::step::{Round, Seat, Turn};
use crate::pack::Packer;
use crate::pass::{Best, Pass, Queues};
use crate::state::{Bid, Book, Claim, Lack, Minds, News, Unclaimed};

/// What all walks of a pass share.
pub(super) struct Walker<'a, 'p> {
    pub(super) pass: &'p mut Pass<'a>,
    pub(super) listeners: &'p mut Listeners,
    pub(super) swayable: &'p mut Set<Seat>,
    /// Rows that credit covers bid, too, for nothing: an explanation wants the outcomes of all.
    pub(super) all_bid: bool,
    pub(super) packer: &'p mut Packer<'a>,
    pub(super) agenda: Agenda,
    pub(super) queues: Queues,
    pub(super) found: Found,
    pub(super) stock: Stock<'a>,
    pub(super) credit: Credit<'a>,
}

/// A turn that is being taken.
#[derive(Clone, Copy)]
struct Now<'a> {
    seat: Seat,
    turn: Turn,
    row: &'a Row,
    /// The machines with the row's stamp; empty for a row with units.
    line: &'a [Member],
    /// All earlier turns of all clusters were taken, and no later one has touched what they share.
    is_in_order: bool,
}

/// The turn depends on machines that all clusters share, and has to wait for its time among all turns.
struct Waits;

impl<'a> Walker<'a, '_> {
    /// Walks a cluster from its first turn, or from one that waited and whose time has come, to its end or to a turn that waits.
    pub(super) fn walk(&mut self, cluster: ClusterIx, book: &mut Book, waited: Option<Turn>) {
        let fleet = self.pass.fleet;
        self.stock.turn_to(cluster);
        for at in waited.map_or(0, |turn| book.tick(turn) as usize - 1)..book.turns.len() {
            let turn = book.turns[at];
            let Some(seat) = turn.seat().map(|at| Seat { cluster, at }) else { continue };
            let brief = &book.briefs[seat.at as usize];
            let minds = brief.minds[turn.round() as usize];
            if !book
                .news
                .concern(minds, brief.stamp, || self.pass.matching.look(brief.profile, &fleet.classes))
            {
                continue;
            }
            // The packer has its own list of the joining machines.
            let line = if brief.mode.is_packed() { &[] } else { fleet.rosters.line(cluster, brief.stamp) };
            let Some(row) = self.pass.demand.row(brief.ix) else { continue };
            let now = Now { seat, turn, row, line, is_in_order: waited == Some(turn) };
            if let Err(Waits) = self.take(book, now) {
                book.briefs[seat.at as usize].bids_again = false;
                return self
                    .agenda
                    .push(time(self.pass.symbols, book, row, turn), Item::Resume(cluster, turn));
            }
        }
        book.news = News::default();
        if !self.packer.has(cluster) {
            list_unclaimed(fleet, cluster, book, &mut self.found.unclaimed);
        }
    }

    /// A row with units is packed in the second round of every pass, in order with the rows of all clusters.
    fn pack(&mut self, book: &mut Book, now: Now<'a>) -> Result<(), Waits> {
        let brief = &mut book.briefs[now.seat.at as usize];
        brief.minds = [Minds::Nothing, Minds::Due];
        if now.turn.round() == Round::First {
            return Ok(());
        }
        if !now.is_in_order {
            return Err(Waits);
        }
        let outcome = Outcome::packed(now.seat, brief.ix);
        let credited = self.packer.pack(self.pass, book, now.seat, self.found.outcomes.len());
        claim(self.pass, book, now, Round::Second, &credited);
        self.pass.rows.push(now.row);
        self.found.outcomes.push(outcome);
        self.found.rows += 1;
        Ok(())
    }

    fn take(&mut self, book: &mut Book, now: Now<'a>) -> Result<(), Waits> {
        let Now { row, seat, .. } = now;
        if book.briefs[seat.at as usize].mode.is_packed() {
            return self.pack(book, now);
        }
        self.pass.matching.look(row.profile, &self.pass.fleet.classes);
        let same = self.pass.matching.same(row.profile).filter(|_| row.units.is_none());
        let round = now.turn.round();
        self.credit.reset(row);
        if std::mem::take(&mut book.briefs[seat.at as usize].lends) {
            now.line.iter().for_each(|member| book.news.more(member.class, member.stamp));
        }
        match (same, round) {
            (Some(_), _) if row.aggregate.is_zero() => {
                self.listeners.remove(seat);
                self.found.told.push((seat, Choice::nothing_wanted()));
                self.settle(book, now, Minds::Nothing, Some(Choice::nothing_wanted()));
            }
            (Some(key), Round::First)
                if !gang::own_suffice(&now.view(self.pass, book), &mut self.stock, key) =>
            {
                self.go_on(book, now);
            }
            (Some(key), _) => self.choose_domain(book, now, key)?,
            (None, Round::First) => self.keep_own(book, now),
            (None, Round::Second) => self.take_others(book, now)?,
        }
        Ok(())
    }

    /// The first round of a plain Need: it keeps its own bound machines until they cover it.
    fn keep_own(&mut self, book: &mut Book, now: Now<'a>) {
        let (view, is_open) = (now.view(self.pass, book), book.open_to(now.turn));
        self.stock.looked_at +=
            self.credit.pick_own(&view, |member| is_open(member) && has(view.matches, member.class));
        if self.credit.gap.is_closed() && (self.credit.floor_met || now.row.aggregate.is_zero()) {
            self.settle(book, now, Minds::Own, None);
        } else {
            self.go_on(book, now);
        }
    }

    /// Its second round. It begins with its own again: a row of the same stamp may have given some back.
    fn take_others(&mut self, book: &mut Book, now: Now<'a>) -> Result<(), Waits> {
        let (view, first) = (now.view(self.pass, book), Turn::of(now.seat.at, Round::First));
        self.credit.pick_own(&view, |member| member.claim.get() == first);
        self.credit.pick(&view, &mut self.stock, None);
        let mut minds = Minds::More;
        if !self.credit.floor_met {
            if let Some(large) = min_unit::first_large(&view, &mut self.stock)
                && !self.will_count_on_unowned(now)?
            {
                min_unit::guarantee(&now.view(self.pass, book), large, &mut self.credit);
            }
            // What it picked and dropped again had a part in what it keeps.
            minds = Minds::Any;
        }
        self.settle(book, now, minds, None);
        Ok(())
    }

    /// Whether the bid of a plain row will get a machine that is created for nobody known, and with it its floor.
    fn will_count_on_unowned(&mut self, now: Now<'a>) -> Result<bool, Waits> {
        let missing = self.credit.gap.missing();
        Ok(!missing.is_zero()
            && self.minds_unowned(now)?
            && unowned::first(self.pass, &mut self.queues, now.row, |worth| worth.reduces(&missing))
                .is_some())
    }

    /// Notes that such machines may change what a turn takes in its own cluster. Says whether there are any.
    fn minds_unowned(&mut self, now: Now<'a>) -> Result<bool, Waits> {
        self.swayable.insert(now.seat);
        let are_there = self.pass.fleet.pools.has_unowned();
        if are_there && !now.is_in_order { Err(Waits) } else { Ok(are_there) }
    }

    /// A gang chooses its domain and is credited there. What is free has no part in that if credit covers it somewhere.
    fn choose_domain(&mut self, book: &mut Book, now: Now<'a>, key: KeyIx) -> Result<(), Waits> {
        let Now { row, seat, turn, .. } = now;
        let offers = gang::claims_on(&now.view(self.pass, book), &mut self.stock, key);
        let mut served = gang::served_in(self.pass.symbols, &offers, row, key);
        let mut chosen = None;
        if served.is_some_and(|domain| !gang::is_at_home(&offers, row, domain)) && self.minds_unowned(now)? {
            let choice = chosen.insert(gang::choose(self.pass, offers.clone(), row, key));
            served = choice.domain.filter(|domain| gang::is_served(&offers, row, *domain));
        }
        let choice = if let Some(domain) = served {
            let ix = book.briefs[seat.at as usize].ix;
            self.listeners.enter(seat, (ix, row), turn.round(), domain, &offers);
            // It is told of other domains when all have acquired.
            Choice { domain: Some(domain), satisfiable: true, candidates: Best::new(), bulletin: None }
        } else if now.is_in_order {
            self.listeners.remove(seat);
            chosen.unwrap_or_else(|| gang::choose(self.pass, offers, row, key))
        } else {
            return Err(Waits);
        };
        if choice.domain.is_some() {
            self.credit.pick(&now.view(self.pass, book), &mut self.stock, choice.domain);
        }
        self.settle(book, now, Minds::Any, Some(choice));
        Ok(())
    }

    /// Ends a first turn that does not settle its row.
    fn go_on(&mut self, book: &mut Book, now: Now<'a>) {
        claim(self.pass, book, now, Round::First, &self.credit.picks);
        book.briefs[now.seat.at as usize].minds = [Minds::Own, Minds::Due];
    }

    /// Ends the last turn of a row: claims all that it picked, and bids for what it lacks.
    fn settle(&mut self, book: &mut Book, now: Now<'a>, minds: Minds, choice: Option<Choice>) {
        let (Now { row, seat, turn, .. }, Credit { gap, picks, floor_met, .. }) = (now, &self.credit);
        let (at, first) = (seat.at as usize, Turn::of(seat.at, Round::First));
        let own = picks.iter().take_while(|member| turn == first || member.claim.get() == first).count();
        let lends = turn != first && own < book.briefs[at].held[0] as usize;
        if turn == first || lends {
            claim(self.pass, book, now, Round::First, &picks[..own]);
        }
        claim(self.pass, book, now, Round::Second, &picks[own..]);

        let lacks_floor = !floor_met && turn != first && choice.is_none();
        let is_open = lacks_floor || !gap.is_closed();
        book.entries[at].leeway = matches!(minds, Minds::Own | Minds::More).then(|| gap.leeway()).flatten();
        let brief = &mut book.briefs[at];
        brief.minds[1] = Minds::Nothing;
        brief.minds[turn.round() as usize] = if is_open && choice.is_some() { Minds::Due } else { minds };
        brief.bids_again = false;
        if lends {
            (brief.lends, brief.minds[0]) = (true, Minds::Due);
            self.stock.clear();
        }
        let served_by = u32::try_from(picks.len()).ok().filter(|_| !is_open);
        if std::mem::replace(&mut brief.served_by, served_by) != served_by {
            self.found.served.extend(served_by.map(|machines| (seat, machines)));
        }
        self.found.rows += 1;

        if is_open || self.all_bid {
            let lack = Lack { amounts: gap.missing(), floor: lacks_floor };
            let credited = picks.iter().map(|member| member.slot).collect();
            let bid = Bid { seat, ix: brief.ix, credited, lack };
            let time = time(self.pass.symbols, book, row, Turn::of(seat.at, Round::Second));
            self.agenda.push(time, Item::Bid(bid, choice.map(Box::new)));
        }
    }
}

impl<'a> Now<'a> {
    fn view<'t>(self, pass: &'t Pass<'a>, book: &'t Book) -> View<'a, 't> {
        let Self { row, turn, line, .. } = self;
        View { fleet: pass.fleet, book, row, turn, line, matches: pass.matching.bits(row.profile) }
    }
}

/// Lists the machines of a cluster that no turn claims and that are not busy.
pub(super) fn list_unclaimed(fleet: &Fleet, cluster: ClusterIx, book: &Book, list: &mut Unclaimed) {
    let roster = fleet.rosters.of(cluster);
    let unclaimed = roster.iter().filter(|member| member.claim.get() == Turn::NOBODY);
    let unclaimed = unclaimed.take(roster.len() - book.claimed());
    let unused = unclaimed.filter(|member| fleet.rosters.terms(member).node_use != Some(NodeUse::Busy));
    list.add(cluster, unused.map(|member| member.slot));
}

/// From now on the row claims these machines in a round, and no others. What changes hands is news.
fn claim(pass: &mut Pass<'_>, book: &mut Book, now: Now<'_>, round: Round, picks: &[&Member]) {
    let (at, turn) = (now.seat.at as usize, Turn::of(now.seat.at, round));
    let (rosters, by) = (&pass.fleet.rosters, Claim::of(book.briefs[at].ix));
    let kept = || picks.iter().filter(|member| member.claim.get() == turn);
    let held = book.briefs[at].held[round as usize] as usize;
    let dropped = held - kept().take(held).count();
    if dropped > 0 {
        // What is left of the turn's claims when those that it keeps are marked.
        kept().for_each(|member| member.claim.set(Turn::TAKEN));
        let all = now.line.iter().chain(rosters.of(now.seat.cluster));
        for member in all.filter(|member| member.claim.get() == turn).take(dropped) {
            book.release(member, &mut pass.claims);
        }
    }
    for member in picks {
        let before = member.claim.replace(turn);
        if before != turn && before != Turn::TAKEN {
            book.lose(before);
            book.news.less(member.class);
            pass.claims.set(member.slot, by);
        }
    }
    book.briefs[at].held[round as usize] = u32::try_from(picks.len()).unwrap_or(u32::MAX);
}
