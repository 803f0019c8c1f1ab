//! Folding: gangs that fit one machine whole need no domain; equal ones become one plain Need counted in whole gangs.
//!
//! What gangs would fold into is made when their cluster's demand arrives; which do depends on the fleet, and is found
//! again when the machines of the cluster or the gangs change.

use bigfleet_types::{Fingerprint, keys};
use smallvec::SmallVec;

use super::gang_set::{Folding, GangSet, Room, Way};
use super::row::Row;
use super::table::{Demand, Tables, Wants};
use crate::base::bits::has;
use crate::base::hash::{KeyedMap, KeyedSet, Map};
use crate::base::index::{ClassIx, ClusterIx, ProfileIx, RowIx, StampIx};
use crate::fleet::{Fleet, Member, Shift};
use crate::model::matching::Matching;
use crate::model::resource_vector::Lanes;
use crate::model::symbols::Symbols;

/// Which gangs some free machine of the fleet holds whole, so that equal gangs ask once.
#[derive(Debug, Default)]
pub(crate) struct Reach {
    free: KeyedMap<(Fingerprint, Lanes), bool>,
}

impl GangSet {
    /// How the gangs folded last, unless machines came or went that have a say in it.
    fn folding_after(&self, shifts: &[Shift], fleet: &Fleet, matching: &mut Matching) -> Option<Folding> {
        let folding = self.folding?;
        let mut is_large = |class| {
            has(matching.look(self.profile, &fleet.classes), class)
                && fleet.classes.capacity(class).covers(&self.size)
        };
        let has_a_say = |shift: &Shift| {
            folding.room != Room::Nowhere && self.stamps.binary_search(&shift.stamp).is_ok()
                || folding.room != Room::Free && is_large(shift.class)
        };
        (!shifts.iter().any(has_a_say)).then_some(folding)
    }
}

/// The demand of one cluster, folded.
#[derive(Default)]
pub(crate) struct Plan {
    /// Rows of the table that stay as they came, and the folds of sets of which every gang folds.
    pub(crate) rows: Vec<RowIx>,
    /// Other folds.
    pub(crate) made: Vec<Row>,
    /// How each set folds.
    pub(crate) foldings: Vec<Folding>,
    /// The profiles of gangs that no free machine holds whole.
    pub(crate) homebound: SmallVec<[ProfileIx; 4]>,
    /// A gang that stays wants one host, and the classes do not tell hosts apart yet.
    pub(crate) needs_hosts: bool,
}

impl Plan {
    /// Whether the demand of a cluster folds as it did last time: it did not change, and these machines came or went.
    pub(crate) fn stands(wants: &Wants, shifts: &[Shift], fleet: &Fleet, matching: &mut Matching) -> bool {
        wants.sets.iter().all(|set| set.folding_after(shifts, fleet, matching).is_some())
    }

    /// Sorts what a cluster wants into what folds and what does not. `shifts`: those of its roster since the last time;
    /// `None`: all has to be asked again.
    pub(crate) fn of(
        wants: &Wants,
        shifts: Option<&[Shift]>,
        fleet: &Fleet,
        demand: &Demand,
        reach: &mut Reach,
        (forms, symbols, matching): Tables<'_>,
    ) -> Self {
        let mut plan = Self::default();
        // Folds that are not those of one whole set.
        let mut parts: Map<StampIx, Vec<&Row>> = Map::default();
        plan.rows.extend(&wants.plain);
        for set in &wants.sets {
            let folding = match shifts.and_then(|shifts| set.folding_after(shifts, fleet, matching)) {
                Some(known) if known.way == Way::Whole && !set.shared => {
                    plan.rows.push(set.fold);
                    known
                }
                Some(known) if known.way == Way::Apart => {
                    plan.rows.extend(&set.gangs);
                    known
                }
                _ => plan.sort(set, &mut parts, fleet, demand, reach, (symbols, matching)),
            };
            if folding.room != Room::Free && !plan.homebound.contains(&set.profile) {
                plan.homebound.push(set.profile);
            }
            plan.foldings.push(folding);
        }
        for mut gangs in parts.into_values() {
            gangs.sort_by_key(|row| (row.arrival, row.need.profile.fingerprint(), row.need.group.clone()));
            plan.made.extend(forms.fold(&gangs, symbols, matching));
        }
        plan
    }

    /// Asks of each gang of a set whether it folds, and adds those of which not all do to `parts`.
    fn sort<'a>(
        &mut self,
        set: &GangSet,
        parts: &mut Map<StampIx, Vec<&'a Row>>,
        fleet: &Fleet,
        demand: &'a Demand,
        reach: &mut Reach,
        (symbols, matching): (&Symbols, &mut Matching),
    ) -> Folding {
        let rows = || set.gangs.iter().filter_map(|ix| Some((*ix, demand.row(*ix)?)));
        let Some(fold) = demand.row(set.fold) else {
            return Folding { way: Way::Mixed, room: Room::Nowhere };
        };
        matching.look(set.profile, &fleet.classes);
        let room = reach.room(fleet, matching, set, fold);
        let folds =
            |stamp: StampIx| room != Room::Nowhere && keeps_whole(fleet, fold.cluster, stamp, &set.size);
        // Nearly always, and found without a look at the gangs.
        if !set.shared && set.stamps.iter().all(|stamp| folds(*stamp)) {
            self.rows.push(set.fold);
            return Folding { way: Way::Whole, room };
        }
        let mut way = Way::Apart;
        for (ix, row) in rows() {
            if folds(row.stamp) {
                way = Way::Mixed;
                parts.entry(fold.stamp).or_default().push(row);
            } else {
                let by_host = row.need.profile.same().is_some_and(|same| &*same.key == keys::HOSTNAME);
                self.needs_hosts |= by_host && !symbols.distinct_hosts;
                self.rows.push(ix);
            }
        }
        Folding { way, room }
    }
}

/// Whether no machine serves a gang of this stamp and size already as one of several.
fn keeps_whole(fleet: &Fleet, cluster: ClusterIx, stamp: StampIx, size: &Lanes) -> bool {
    !fleet.rosters.is_stamped(stamp)
        || fleet.rosters.line(cluster, stamp).iter().all(|member| fleet.capacity_of(member).covers(size))
}

impl Reach {
    /// Where some machine within reach of its cluster holds a whole gang of a set with this fold.
    fn room(&mut self, fleet: &Fleet, matching: &Matching, set: &GangSet, fold: &Row) -> Room {
        let matches = matching.bits(set.profile);
        // Where such gangs are folded already, there is one.
        let home =
            || fleet.rosters.line(fold.cluster, fold.stamp).iter().chain(fleet.rosters.of(fold.cluster));
        let is_within_reach = |member: &Member| {
            fleet.rosters.terms(member).is_vacant()
                || member.stamp == fold.stamp
                || set.stamps.binary_search(&member.stamp).is_ok()
        };
        let free = self.free.entry((set.fingerprint, set.size.clone()));
        if *free.or_insert_with(|| is_free(fleet, matching, set.profile, &set.size)) {
            Room::Free
        } else if home().any(|member| {
            has(matches, member.class)
                && fleet.capacity_of(member).covers(&set.size)
                && is_within_reach(member)
        }) {
            Room::Home
        } else {
            Room::Nowhere
        }
    }

    /// Whether it knows of far more sizes than a demand of so many rows can have.
    pub(crate) fn is_littered(&self, rows: usize) -> bool {
        self.free.len() > 2 * rows + 1024
    }

    /// Looks again after some classes got their first free machine or lost the last one. Gives the profiles and sizes
    /// for which the answer is another one now; those not given any more are forgotten.
    pub(crate) fn review(
        &mut self,
        flipped: &[ClassIx],
        fleet: &Fleet,
        matching: &mut Matching,
    ) -> KeyedSet<(Fingerprint, Lanes)> {
        let mut changed = KeyedSet::default();
        if flipped.is_empty() {
            return changed;
        }
        self.free.retain(|(fingerprint, aggregate), free| {
            let Some(profile) = matching.find(*fingerprint) else { return false };
            matching.look(profile, &fleet.classes);
            let concerns = |class: &ClassIx| {
                let class_is_free = fleet.classes.supply(*class).is_free();
                class_is_free != *free
                    && matching.matches(profile, *class)
                    && fleet.classes.capacity(*class).covers(aggregate)
            };
            if flipped.iter().any(concerns) {
                let now = is_free(fleet, matching, profile, aggregate);
                if std::mem::replace(free, now) != now {
                    changed.insert((*fingerprint, aggregate.clone()));
                }
            }
            true
        });
        changed
    }
}

/// Whether some free machine that matches is as large as this.
fn is_free(fleet: &Fleet, matching: &Matching, profile: ProfileIx, aggregate: &Lanes) -> bool {
    matching.classes(profile).iter().any(|class| {
        fleet.classes.supply(*class).is_free() && fleet.classes.capacity(*class).covers(aggregate)
    })
}
