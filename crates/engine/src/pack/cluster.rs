//! Cluster.

use smallvec::SmallVec;

use super::bin::Bin;
use super::cache::Memo;
use super::job::Job;
use super::offer::Offers;
use super::shared_supply::Market;
use super::tiers::{Stock, Tier};
use crate::base::hash::{KeyedMap, Map, Set};
use crate::base::index::{ClusterIx, Slot, StampIx};
use crate::demand::Mode;
use crate::fleet::Member;
use crate::model::step::{Round, Seat};
use crate::pass::Pass;
use crate::state::Book;

/// The packing of one cluster.
pub(super) struct Cluster<'a> {
    pub(super) offers: Offers<'a>,
    /// Its rows with units, in the order of their turns.
    pub(super) jobs: Vec<Job<'a>>,
    /// The number of the job at each seat.
    pub(super) numbers: Map<u32, usize>,
    /// By leader: the jobs that are packed together.
    pub(super) members: Vec<SmallVec<[usize; 2]>>,
    /// Its creditable, unreported machines, by id.
    pub(super) joining: Vec<&'a Member>,
    /// The stamps of its rows that may still need their joining machines: plain ones, and those that are not packed yet.
    pub(super) unserved: Set<StampIx>,
    /// Those of replacement rows.
    pub(super) replacements: Set<StampIx>,
    /// Joining machines that the later row they were acquired for does not need.
    pub(super) surplus: Set<Slot>,
    pub(super) bins: Vec<Bin>,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(pass: &mut Pass<'a>, market: &mut Market, book: &Book, cluster: ClusterIx) -> Self {
        let (fleet, demand) = (pass.fleet, pass.demand);
        let seats =
            book.turns.iter().filter(|turn| turn.round() == Round::Second).filter_map(|turn| turn.seat());
        let briefs = seats.map(|at| (Seat { cluster, at }, &book.briefs[at as usize]));
        // Most rows of a cluster have no pending pod.
        let briefs: Vec<_> = briefs.filter(|(_, brief)| brief.mode != Mode::NoUnits).collect();
        let packed = briefs.iter().copied().filter(|(_, brief)| brief.mode.is_packed());
        let demands = packed.clone().filter_map(|(_, brief)| demand.row(brief.ix)?.units.as_deref());
        let mut offers = Offers::new(demands, fleet.reports.get(&cluster).map(|report| &**report));

        let mut jobs = Vec::with_capacity(packed.clone().count());
        let (mut members, mut leaders) =
            (Vec::<SmallVec<_>>::with_capacity(jobs.capacity()), KeyedMap::default());
        for (seat, brief) in packed {
            let Some(mut job) = Job::new(pass, (market, &mut offers), seat, brief.ix, jobs.len()) else {
                continue;
            };
            let group = &job.row.need.group;
            if let Some(key) = pass.matching.same(brief.profile).filter(|_| !group.as_str().is_empty()) {
                job.leader =
                    *leaders.entry((group, key, brief.mode == Mode::Replacement)).or_insert(job.leader);
            }
            members.push(SmallVec::new());
            members[job.leader].push(jobs.len());
            jobs.push(job);
        }
        let is_joining = |member: &&Member| {
            let terms = fleet.rosters.terms(member);
            terms.creditable && terms.node_use.is_none()
        };
        let mut joining: Vec<&Member> = fleet.rosters.of(cluster).iter().filter(is_joining).collect();
        joining.sort_unstable_by_key(|member| fleet.rank(member.slot));
        pass.looked(fleet.rosters.of(cluster).len());
        let stamps = |wanted: fn(Mode) -> bool| {
            briefs.iter().filter(|(_, brief)| wanted(brief.mode)).map(|(_, brief)| brief.stamp).collect()
        };
        let cluster = Self {
            offers,
            numbers: jobs.iter().enumerate().map(|(number, job)| (job.seat.at, number)).collect(),
            jobs,
            members,
            joining,
            unserved: stamps(|_| true),
            replacements: stamps(|mode| mode == Mode::Replacement),
            surplus: Set::default(),
            bins: Vec::new(),
        };
        Self { surplus: cluster.find_surplus(&mut market.memo), ..cluster }
    }

    /// The joining machine of a slot.
    pub(super) fn member(&self, pass: &Pass<'_>, slot: Slot) -> Option<&'a Member> {
        let at =
            self.joining.binary_search_by_key(&pass.fleet.rank(slot), |member| pass.fleet.rank(member.slot));
        at.ok().map(|at| self.joining[at])
    }

    /// The joining machines that the row they were acquired for does not need, even if it gets room on no other.
    fn find_surplus(&self, memo: &mut Memo) -> Set<Slot> {
        let mut surplus = Set::default();
        let mut lines: Map<StampIx, Vec<&Member>> = Map::default();
        for member in self.joining.iter().filter(|_| self.jobs.len() > 1) {
            lines.entry(member.stamp).or_default().push(member);
        }
        for job in self.jobs.iter().skip(1).filter(|job| !job.is_gang() && !job.is_replacement()) {
            let Some(line) = lines.get(&job.row.stamp) else { continue };
            let (kinds, mut stock) = (job.catalog.kinds.len(), Stock::default());
            let joining = &mut stock[Tier::Joining as usize];
            joining.resize(kinds, 0);
            line.iter().filter_map(|member| job.kind(member.class)).for_each(|kind| joining[kind] += 1);
            let mut needed = memo.plan(&job.catalog, stock, &job.left).used(kinds);
            for member in line {
                match job.kind(member.class).filter(|kind| needed[*kind] > 0) {
                    Some(kind) => needed[kind] -= 1,
                    None => drop(surplus.insert(member.slot)),
                }
            }
        }
        surplus
    }
}
