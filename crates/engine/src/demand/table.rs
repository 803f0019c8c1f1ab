//! The demand table: one row per Need of each cluster, and the folds of its gangs.

use std::hash::BuildHasher;
use std::sync::Arc;

use bigfleet_types::placement::UnitDemand;
use bigfleet_types::{ClusterId, Fingerprint, Group, Need, UnixNanos};
use hashbrown::HashTable;

use super::gang_set::{FoldTemplates, Folding, GangSet};
use super::merge::merge;
use super::row::{Row, compile, is_compatible};
use crate::base::hash::{Keyed, KeyedMap, KeyedSet, Set};
use crate::base::index::{ClusterIx, RowIx};
use crate::model::matching::Matching;
use crate::model::resource_vector::ResourceVector;
use crate::model::symbols::Symbols;

/// The rows of one cluster.
#[derive(Debug, Default)]
pub(crate) struct ClusterDemand {
    /// All submitted rows, by key.
    rows: HashTable<RowIx>,
    /// The rows that are not gangs.
    pub(crate) plain: Vec<RowIx>,
    /// The gangs, grouped by profile and size.
    pub(crate) sets: Vec<GangSet>,
    /// The folds that do not stand for exactly one whole set, as of the last folding.
    made: Vec<RowIx>,
}

/// `Some` marks a row that is served by units.
pub(crate) type Units = Option<Arc<UnitDemand>>;

/// The tables that compiling a row reads and extends.
pub(crate) type Tables<'a> = (&'a mut FoldTemplates, &'a mut Symbols, &'a mut Matching);

/// The rows of all clusters.
#[derive(Debug, Default)]
pub(crate) struct Demand {
    clusters: KeyedMap<ClusterId, ClusterDemand>,
    /// Submitted rows and fold rows. `None` is a free position.
    rows: Vec<Option<Row>>,
    /// By row: see [`Self::version`].
    versions: Vec<u64>,
    free: Vec<RowIx>,
    /// The number of submitted rows.
    wanted: usize,
    /// The number of rows removed since the last rebuild.
    pub(crate) withdrawn: usize,
    /// The latest version given to any row.
    last_version: u64,
}

impl Demand {
    /// Replaces all rows of a cluster, and returns whether anything changed. Rows with equal keys are merged.
    /// A key that remains keeps its arrival time unless the new row has one.
    pub(crate) fn replace(
        &mut self,
        cluster: &ClusterId,
        rows: Vec<Need>,
        at: UnixNanos,
        tables: Tables<'_>,
    ) -> bool {
        let mut cluster_demand = self.clusters.remove(cluster).unwrap_or_default();
        let needs = merge(rows);
        let located: Vec<_> =
            needs.into_iter().map(|need| (self.place_of(&cluster_demand, &need), need, None)).collect();
        let staying: Set<RowIx> = located.iter().filter_map(|(ix, ..)| *ix).collect();
        let mut gone = match cluster_demand.rows.len() - staying.len() {
            0 => Vec::new(),
            _ => cluster_demand.rows.iter().copied().filter(|ix| !staying.contains(ix)).collect(),
        };
        gone.sort_unstable();
        self.remove_keys(&mut cluster_demand, &gone);
        self.insert_rows(cluster, cluster_demand, located, gone, at, tables)
    }

    /// Adds, updates and removes some rows of a cluster, and returns whether anything changed. `changed` has
    /// at most one row per key.
    pub(crate) fn change(
        &mut self,
        cluster: &ClusterId,
        changed: impl Iterator<Item = (Arc<Need>, Units)>,
        removed: &[(Fingerprint, Group)],
        at: UnixNanos,
        tables: Tables<'_>,
    ) -> bool {
        let mut cluster_demand = self.clusters.remove(cluster).unwrap_or_default();
        let find =
            |(fingerprint, group): &(Fingerprint, Group)| self.find(&cluster_demand, *fingerprint, group);
        let mut gone: Vec<RowIx> = removed.iter().filter_map(find).collect();
        gone.sort_unstable();
        gone.dedup();
        self.remove_keys(&mut cluster_demand, &gone);
        let located: Vec<_> = changed
            .map(|(need, units)| (self.place_of(&cluster_demand, &need), Arc::unwrap_or_clone(need), units))
            .collect();
        self.insert_rows(cluster, cluster_demand, located, gone, at, tables)
    }

    /// Removes rows from a cluster's key index.
    fn remove_keys(&self, cluster_demand: &mut ClusterDemand, gone: &[RowIx]) {
        for ix in gone {
            if let Ok(entry) = cluster_demand.rows.find_entry(self.hash(*ix), |other| other == ix) {
                entry.remove();
            }
        }
    }

    /// Adds or updates rows, each paired with its index if its key exists, and frees the `gone` rows, whose
    /// keys are already removed. Returns whether anything changed.
    fn insert_rows(
        &mut self,
        cluster: &ClusterId,
        mut cluster_demand: ClusterDemand,
        located: Vec<(Option<RowIx>, Need, Units)>,
        mut gone: Vec<RowIx>,
        at: UnixNanos,
        (templates, symbols, matching): Tables<'_>,
    ) -> bool {
        let before = cluster_demand.rows.len() + gone.len();
        let (mut fresh, mut touched): (Vec<RowIx>, Set<RowIx>) = (Vec::new(), gone.iter().copied().collect());
        // A row that gains or loses its units may become a gang or stop being one, so it is replaced and not
        // updated. So is one whose overhead has other terms.
        let mut replaced: Set<RowIx> = Set::default();
        for (place, mut need, units) in located {
            let mut ix =
                place.filter(|ix| !replaced.contains(ix)).or_else(|| self.place_of(&cluster_demand, &need));
            let old = ix.and_then(|ix| self.row(ix));
            need.arrival = Some(need.arrival.or(old.map(|row| row.arrival)).unwrap_or(at));
            if old.is_some_and(|row| *row.need == need && row.units == units) {
                continue;
            }
            if let Some(ix) =
                ix.take_if(|_| old.is_some_and(|row| !is_compatible(row.units.as_deref(), units.as_deref())))
            {
                self.remove_keys(&mut cluster_demand, &[ix]);
                replaced.insert(ix);
                touched.insert(ix);
                gone.push(ix);
            }
            match ix {
                Some(ix) => {
                    self.update(ix, need, units, symbols);
                    touched.insert(ix);
                }
                None => {
                    let hash = hash(need.profile.fingerprint(), &need.group);
                    let row = compile(Arc::new(need), units, cluster, symbols, matching);
                    let ix = self.insert(row);
                    cluster_demand.rows.insert_unique(hash, ix, |ix| self.hash(*ix));
                    fresh.push(ix);
                }
            }
        }
        fresh.retain(|ix| !replaced.contains(ix));
        let anything = !(fresh.is_empty() && touched.is_empty());
        if anything {
            self.wanted = self.wanted + cluster_demand.rows.len() - before;
            let mut old = self.regroup(&mut cluster_demand, &fresh, &touched, templates, symbols, matching);
            old.extend(gone);
            if cluster_demand.rows.is_empty() {
                old.append(&mut cluster_demand.made);
            }
            // Old rows are freed last, so that the match results that new rows share with them are kept.
            old.into_iter().for_each(|ix| self.withdraw(ix, matching));
            templates.bound(self.rows.len());
        }
        if !cluster_demand.rows.is_empty() {
            self.clusters.insert(cluster.clone(), cluster_demand);
        }
        anything
    }

    /// The row with the key of a Need.
    fn place_of(&self, cluster_demand: &ClusterDemand, need: &Need) -> Option<RowIx> {
        self.find(cluster_demand, need.profile.fingerprint(), &need.group)
    }

    /// The row with a key.
    fn find(&self, cluster_demand: &ClusterDemand, fingerprint: Fingerprint, group: &Group) -> Option<RowIx> {
        let is_match = |ix: &RowIx| {
            self.row(*ix)
                .is_some_and(|row| row.need.profile.fingerprint() == fingerprint && row.need.group == *group)
        };
        cluster_demand.rows.find(hash(fingerprint, group), is_match).copied()
    }

    /// The hash of a row's key.
    fn hash(&self, ix: RowIx) -> u64 {
        self.row(ix).map_or(0, |row| hash(row.need.profile.fingerprint(), &row.need.group))
    }

    /// Stores the result of folding a cluster's gangs, and replaces its partial folds. Returns the rows of
    /// the new partial folds.
    pub(crate) fn take_plan(
        &mut self,
        cluster: &ClusterId,
        foldings: Vec<Folding>,
        folds: Vec<Row>,
        matching: &mut Matching,
    ) -> Vec<RowIx> {
        let Some(mut old) = self.clusters.get_mut(cluster).map(|cluster_demand| {
            cluster_demand
                .sets
                .iter_mut()
                .zip(foldings)
                .for_each(|(set, folding)| set.folding = Some(folding));
            std::mem::take(&mut cluster_demand.made)
        }) else {
            return Vec::new();
        };
        if old.is_empty() && folds.is_empty() {
            return Vec::new();
        }
        let made: Vec<RowIx> = folds.into_iter().map(|fold| self.put(fold, &mut old, matching)).collect();
        old.into_iter().for_each(|ix| self.withdraw(ix, matching));
        if let Some(cluster_demand) = self.clusters.get_mut(cluster) {
            cluster_demand.made.clone_from(&made);
        }
        made
    }

    /// Inserts a fold. If `old` has one with the same key, that row is reused and removed from `old`, and it
    /// keeps its version unless its content changed.
    fn put(&mut self, fold: Row, old: &mut Vec<RowIx>, matching: &mut Matching) -> RowIx {
        let is_match = |ix: &RowIx| self.row(*ix).is_some_and(|row| row.attribution == fold.attribution);
        let Some(at) = old.iter().position(is_match) else { return self.insert(fold) };
        let ix = old.swap_remove(at);
        // Equal keys imply one profile, which the old row already retains.
        matching.release(fold.profile);
        if let Some(row) = &mut self.rows[ix.at()]
            && (row.need != fold.need || row.gangs != fold.gangs)
        {
            *row = fold;
            self.renumber(ix);
        }
        ix
    }

    fn update(&mut self, ix: RowIx, need: Need, units: Units, symbols: &mut Symbols) {
        let Some(row) = &mut self.rows[ix.at()] else { return };
        row.set(Arc::new(need), units, symbols);
        self.renumber(ix);
    }

    fn insert(&mut self, row: Row) -> RowIx {
        let ix = self.free.pop().unwrap_or_else(|| {
            self.rows.push(None);
            self.versions.push(0);
            RowIx::new(self.rows.len() - 1)
        });
        self.rows[ix.at()] = Some(row);
        self.renumber(ix);
        ix
    }

    fn renumber(&mut self, ix: RowIx) {
        self.last_version += 1;
        self.versions[ix.at()] = self.last_version;
    }

    fn withdraw(&mut self, ix: RowIx, matching: &mut Matching) {
        if let Some(row) = self.rows[ix.at()].take() {
            row.profiles().for_each(|profile| matching.release(profile));
            self.withdrawn += 1;
            self.free.push(ix);
        }
    }

    /// Updates a cluster's plain rows and gang sets after `fresh` rows were added and `touched` rows changed
    /// or were removed. Returns the folds that are obsolete.
    fn regroup(
        &mut self,
        cluster_demand: &mut ClusterDemand,
        fresh: &[RowIx],
        touched: &Set<RowIx>,
        templates: &mut FoldTemplates,
        symbols: &mut Symbols,
        matching: &mut Matching,
    ) -> Vec<RowIx> {
        let is_there = |demand: &Self, cluster_demand: &ClusterDemand, ix: RowIx| {
            cluster_demand.rows.find(demand.hash(ix), |other| *other == ix).is_some()
        };
        if touched.iter().any(|ix| !self.is_gang(*ix, matching)) {
            let mut plain = std::mem::take(&mut cluster_demand.plain);
            plain.retain(|ix| !touched.contains(ix) || is_there(self, cluster_demand, *ix));
            cluster_demand.plain = plain;
        }
        cluster_demand.plain.extend(fresh.iter().filter(|ix| !self.is_gang(**ix, matching)));

        let mut gangs: Vec<RowIx> =
            fresh.iter().chain(touched).copied().filter(|ix| self.is_gang(*ix, matching)).collect();
        if gangs.is_empty() {
            return Vec::new();
        }
        gangs.retain(|ix| is_there(self, cluster_demand, *ix));
        let size = |demand: &Self, ix: RowIx| demand.row(ix).map(|row| (row.profile, row.aggregate.clone()));
        let sizes: KeyedSet<_> = gangs.iter().map(|ix| size(self, *ix)).collect();
        let mut folds = Vec::new();
        let sets = std::mem::take(&mut cluster_demand.sets);
        // Only the sets that lose or gain a gang are built again; the others keep their cached folding.
        for set in sets {
            let concerned = set.gangs.iter().any(|ix| touched.contains(ix))
                || set.gangs.first().is_some_and(|ix| sizes.contains(&size(self, *ix)));
            if concerned {
                folds.push(set.fold);
                gangs.extend(set.gangs.iter().filter(|ix| !touched.contains(*ix)));
            } else {
                cluster_demand.sets.push(set);
            }
        }
        cluster_demand.sets.extend(self.gang_sets(gangs, &mut folds, templates, symbols, matching));
        self.mark_shared(&mut cluster_demand.sets);
        folds
    }

    fn is_gang(&self, ix: RowIx, matching: &Matching) -> bool {
        self.row(ix).is_some_and(|row| row.units.is_none() && matching.same(row.profile).is_some())
    }

    /// Groups gangs by profile and size and builds the fold of each group, reusing rows from `old`.
    fn gang_sets(
        &mut self,
        mut gangs: Vec<RowIx>,
        old: &mut Vec<RowIx>,
        templates: &mut FoldTemplates,
        symbols: &mut Symbols,
        matching: &mut Matching,
    ) -> Vec<GangSet> {
        let row_of = |ix: &RowIx| self.rows[ix.at()].as_ref();
        gangs.sort_unstable_by(|a, b| {
            let size = |ix| row_of(ix).map(|row| (row.need.profile.fingerprint(), &row.aggregate));
            let tie_break = |ix| row_of(ix).map(|row| (row.arrival, &row.need.group));
            size(a).cmp(&size(b)).then_with(|| tie_break(a).cmp(&tie_break(b)))
        });
        let equal = |a: &RowIx, b: &RowIx| {
            let size = |ix| row_of(ix).map(|row| (row.profile, &row.aggregate));
            size(a) == size(b)
        };
        let groups: Vec<Box<[RowIx]>> = gangs.chunk_by(equal).map(Into::into).collect();
        let mut sets = Vec::with_capacity(groups.len());
        for group in groups {
            let members: Vec<&Row> = group.iter().filter_map(|ix| self.rows[ix.at()].as_ref()).collect();
            if let (Some(first), Some(fold)) = (members.first(), templates.fold(&members, symbols, matching))
            {
                let (profile, size) = (first.profile, first.aggregate.clone());
                let fingerprint = first.need.profile.fingerprint();
                let mut attributions: Box<[_]> = members.iter().map(|row| row.attribution).collect();
                attributions.sort_unstable();
                let fold = self.put(fold, old, matching);
                sets.push(GangSet {
                    profile,
                    fingerprint,
                    size,
                    gangs: group,
                    attributions,
                    fold,
                    shared: false,
                    folding: None,
                });
            }
        }
        sets
    }

    /// Marks the sets that fold into the same key as another set.
    fn mark_shared(&self, sets: &mut [GangSet]) {
        let attribution = |set: &GangSet| self.row(set.fold).map(|row| row.attribution);
        sets.sort_unstable_by_key(attribution);
        sets.iter_mut().for_each(|set| set.shared = false);
        for at in 1..sets.len() {
            if attribution(&sets[at - 1]) == attribution(&sets[at]) {
                sets[at - 1].shared = true;
                sets[at].shared = true;
            }
        }
    }

    /// Recompiles every row after a rebuild replaced `symbols` and `matching`.
    pub(crate) fn recompile(
        &mut self,
        templates: &mut FoldTemplates,
        symbols: &mut Symbols,
        matching: &mut Matching,
    ) {
        self.withdrawn = 0;
        let mut clusters = Vec::from_iter(std::mem::take(&mut self.clusters));
        clusters.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
        for (cluster, mut cluster_demand) in clusters {
            for fold in cluster_demand.sets.drain(..).map(|set| set.fold).chain(cluster_demand.made.drain(..))
            {
                self.rows[fold.at()] = None;
                self.free.push(fold);
            }
            let mut fresh: Vec<RowIx> = cluster_demand.rows.iter().copied().collect();
            fresh.sort_unstable();
            for ix in &fresh {
                if let Some(row) = &mut self.rows[ix.at()] {
                    *row = compile(row.need.clone(), row.units.take(), &cluster, symbols, matching);
                    self.renumber(*ix);
                }
            }
            cluster_demand.plain.clear();
            self.regroup(&mut cluster_demand, &fresh, &Set::default(), templates, symbols, matching);
            self.clusters.insert(cluster, cluster_demand);
        }
    }

    /// The clusters that have a gang with one of these profiles and sizes, in ascending order.
    pub(crate) fn with_gangs(&self, sizes: &KeyedSet<(Fingerprint, ResourceVector)>) -> Vec<ClusterIx> {
        let is_match = |set: &&GangSet| sizes.contains(&(set.fingerprint, set.size.clone()));
        let cluster = |cluster_demand: &ClusterDemand| {
            Some(self.row(cluster_demand.sets.iter().find(is_match)?.fold)?.cluster)
        };
        let mut clusters: Vec<ClusterIx> = self.clusters.values().filter_map(cluster).collect();
        clusters.sort_unstable();
        clusters
    }

    /// The clusters that have demand, in no particular order.
    pub(crate) fn cluster_ids(&self) -> impl Iterator<Item = &ClusterId> {
        self.clusters.keys()
    }

    /// The submitted rows of a cluster, in an order that does not depend on the hash key.
    pub(crate) fn rows_of(&self, cluster: &ClusterId) -> Option<Vec<&Row>> {
        let mut rows: Vec<RowIx> = self.clusters.get(cluster)?.rows.iter().copied().collect();
        rows.sort_unstable();
        Some(rows.into_iter().filter_map(|ix| self.row(ix)).collect())
    }

    /// The rows of a cluster; `None` if it has no demand.
    pub(crate) fn of_cluster(&self, cluster: &ClusterId) -> Option<&ClusterDemand> {
        self.clusters.get(cluster)
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().flatten()
    }

    pub(crate) fn row(&self, ix: RowIx) -> Option<&Row> {
        self.rows[ix.at()].as_ref()
    }

    /// The version of a row. It takes a new, never used value when the row changes or its index is reused.
    pub(crate) fn version(&self, ix: RowIx) -> u64 {
        self.versions[ix.at()]
    }

    /// The number of submitted rows in all clusters.
    pub(crate) fn len(&self) -> usize {
        self.wanted
    }
}

fn hash(fingerprint: Fingerprint, group: &Group) -> u64 {
    Keyed.hash_one((fingerprint, group))
}
