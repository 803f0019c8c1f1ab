//! Decides which gangs fold.
//!
//! A gang that fits on one machine needs no topology domain, so equal gangs of that kind become one plain row
//! that is counted in whole gangs. The fold rows are built when demand arrives (`gang_set.rs`). Whether a
//! gang folds depends on the fleet, and is decided again when the gangs or the relevant machines change.

use bigfleet_types::{Fingerprint, keys};
use smallvec::SmallVec;

use super::gang_set::{Extent, Fit, Folding, GangSet};
use super::row::Row;
use super::table::{ClusterDemand, Demand, Tables};
use crate::base::bits::has;
use crate::base::hash::{KeyedMap, KeyedSet, Map};
use crate::base::index::{AttributionIx, ClassIx, ClusterIx, ProfileIx, RowIx, ValueIx};
use crate::fleet::{Fleet, Member, MembershipChange};
use crate::model::matching::Matching;
use crate::model::resource_vector::ResourceVector;
use crate::model::symbols::Symbols;

/// Caches, by gang profile, scope and size, whether some free machine holds a whole gang.
///
/// An entry can change only when a class gains its first free machine or loses its last one;
/// [`Self::revalidate`] handles that.
#[derive(Debug, Default)]
pub(crate) struct FreeFitCache {
    free: KeyedMap<(Fingerprint, ValueIx, ResourceVector), bool>,
}

impl GangSet {
    /// The cached folding, unless one of the membership changes can affect it.
    fn folding_after(
        &self,
        membership_changes: &[MembershipChange],
        fleet: &Fleet,
        matching: &mut Matching,
    ) -> Option<Folding> {
        let folding = self.folding?;
        let mut is_large = |class| {
            has(matching.update(self.profile, &fleet.classes), class)
                && fleet.classes.capacity(class).covers(&self.size)
        };
        let affects = |change: &MembershipChange| {
            folding.fit != Fit::Nowhere && self.attributions.binary_search(&change.attribution).is_ok()
                || folding.fit != Fit::Free && is_large(change.class)
        };
        (!membership_changes.iter().any(affects)).then_some(folding)
    }
}

/// The demand of one cluster, folded.
#[derive(Default)]
pub(crate) struct Plan {
    /// The rows that do not fold, and the folds of sets that fold completely.
    pub(crate) rows: Vec<RowIx>,
    /// New folds of parts of sets, or of several sets.
    pub(crate) made: Vec<Row>,
    /// The folding of each set.
    pub(crate) foldings: Vec<Folding>,
    /// The profiles of gangs that no free machine holds whole.
    pub(crate) cluster_dependent: SmallVec<ProfileIx, 4>,
    /// An unfolded gang needs a single host, and the classes do not distinguish hosts yet.
    pub(crate) needs_hosts: bool,
}

impl Plan {
    /// Whether the last folding of a cluster with unchanged demand still holds after these membership
    /// changes.
    pub(crate) fn is_valid(
        cluster_demand: &ClusterDemand,
        membership_changes: &[MembershipChange],
        fleet: &Fleet,
        matching: &mut Matching,
    ) -> bool {
        cluster_demand.sets.iter().all(|set| set.folding_after(membership_changes, fleet, matching).is_some())
    }

    /// Folds the demand of a cluster. `membership_changes` are those since the last folding; `None` ignores
    /// all cached foldings.
    pub(crate) fn of(
        cluster_demand: &ClusterDemand,
        membership_changes: Option<&[MembershipChange]>,
        fleet: &Fleet,
        demand: &Demand,
        free_fit: &mut FreeFitCache,
        (templates, symbols, matching): Tables<'_>,
    ) -> Self {
        let mut plan = Self::default();
        // The gangs of folds that do not stand for exactly one whole set.
        let mut parts: Map<AttributionIx, Vec<&Row>> = Map::default();
        plan.rows.extend(&cluster_demand.plain);
        for set in &cluster_demand.sets {
            let folding = match membership_changes
                .and_then(|membership_changes| set.folding_after(membership_changes, fleet, matching))
            {
                Some(known) if known.extent == Extent::All && !set.shared => {
                    plan.rows.push(set.fold);
                    known
                }
                Some(known) if known.extent == Extent::Separate => {
                    plan.rows.extend(&set.gangs);
                    known
                }
                _ => plan.sort(set, &mut parts, fleet, demand, free_fit, (symbols, matching)),
            };
            if folding.fit != Fit::Free && !plan.cluster_dependent.contains(&set.profile) {
                plan.cluster_dependent.push(set.profile);
            }
            plan.foldings.push(folding);
        }
        for mut gangs in parts.into_values() {
            gangs.sort_by_key(|row| (row.arrival, row.need.profile.fingerprint(), row.need.group.clone()));
            plan.made.extend(templates.fold(&gangs, symbols, matching));
        }
        plan
    }

    /// Decides for each gang of a set whether it folds. Unless the set folds as a whole, the folding gangs go
    /// to `parts`.
    fn sort<'a>(
        &mut self,
        set: &GangSet,
        parts: &mut Map<AttributionIx, Vec<&'a Row>>,
        fleet: &Fleet,
        demand: &'a Demand,
        free_fit: &mut FreeFitCache,
        (symbols, matching): (&Symbols, &mut Matching),
    ) -> Folding {
        let rows = || set.gangs.iter().filter_map(|ix| Some((*ix, demand.row(*ix)?)));
        let Some(fold) = demand.row(set.fold) else {
            return Folding { extent: Extent::Partial, fit: Fit::Nowhere };
        };
        matching.update(set.profile, &fleet.classes);
        let fit = free_fit.fit(fleet, matching, set, fold);
        let folds = |attribution: AttributionIx| {
            fit != Fit::Nowhere && keeps_whole(fleet, fold.cluster, attribution, &set.size)
        };
        // The usual case, decided without reading the gangs' rows.
        if !set.shared && set.attributions.iter().all(|attribution| folds(*attribution)) {
            self.rows.push(set.fold);
            return Folding { extent: Extent::All, fit };
        }
        let mut extent = Extent::Separate;
        for (ix, row) in rows() {
            if folds(row.attribution) {
                extent = Extent::Partial;
                parts.entry(fold.attribution).or_default().push(row);
            } else {
                let by_host = row.need.profile.same().is_some_and(|same| &*same.key == keys::HOSTNAME);
                self.needs_hosts |= by_host && !symbols.distinct_hosts;
                self.rows.push(ix);
            }
        }
        Folding { extent, fit }
    }
}

/// Whether every machine attributed to a gang holds it whole. A gang that already spans several machines must
/// not fold.
fn keeps_whole(fleet: &Fleet, cluster: ClusterIx, attribution: AttributionIx, size: &ResourceVector) -> bool {
    !fleet.membership.is_attributed(attribution)
        || fleet
            .membership
            .attributed_to(cluster, attribution)
            .iter()
            .all(|member| fleet.capacity_of(member).covers(size))
}

impl FreeFitCache {
    /// Where a machine that is available to the cluster holds a whole gang of a set.
    fn fit(&mut self, fleet: &Fleet, matching: &Matching, set: &GangSet, fold: &Row) -> Fit {
        let matches = matching.bits(set.profile);
        // The fold's own machines come first, because they most likely fit.
        let members = || {
            fleet
                .membership
                .attributed_to(fold.cluster, fold.attribution)
                .iter()
                .chain(fleet.membership.of(fold.cluster))
        };
        let is_available = |member: &Member| {
            fleet.membership.info(member).is_vacant()
                || member.attribution == fold.attribution
                || set.attributions.binary_search(&member.attribution).is_ok()
        };
        let free = self.free.entry((set.fingerprint, matching.scope(set.profile), set.size.clone()));
        if *free.or_insert_with(|| is_free(fleet, matching, set.profile, &set.size)) {
            Fit::Free
        } else if members().any(|member| {
            has(matches, member.class) && fleet.capacity_of(member).covers(&set.size) && is_available(member)
        }) {
            Fit::Cluster
        } else {
            Fit::Nowhere
        }
    }

    /// Whether the cache is far larger than a demand of `rows` rows can use.
    pub(crate) fn needs_compaction(&self, rows: usize) -> bool {
        self.free.len() > 2 * rows + 1024
    }

    /// Updates the cache after the `flipped` classes gained their first free machine or lost their last one.
    /// Returns the keys whose answer changed, and drops the entries of profiles that are no longer in use.
    pub(crate) fn revalidate(
        &mut self,
        flipped: &[ClassIx],
        fleet: &Fleet,
        matching: &mut Matching,
    ) -> KeyedSet<(Fingerprint, ResourceVector)> {
        let mut changed = KeyedSet::default();
        if flipped.is_empty() {
            return changed;
        }
        self.free.retain(|(fingerprint, scope, aggregate), free| {
            let Some(profile) = matching.find(*fingerprint, *scope) else { return false };
            matching.update(profile, &fleet.classes);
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

/// Whether some free, matching machine covers `aggregate`.
fn is_free(fleet: &Fleet, matching: &Matching, profile: ProfileIx, aggregate: &ResourceVector) -> bool {
    matching.classes(profile).iter().any(|class| {
        fleet.classes.supply(*class).is_free() && fleet.classes.capacity(*class).covers(aggregate)
    })
}
