//! The units of a roll-up: pods that need another machine, by row and shape.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{self as wire, CapacityNeed};
use bigfleet_proto::validate::MAX_AMOUNT;
use bigfleet_types::placement::{ConditionalOverhead, MAX_UNITS};
use bigfleet_types::{Fingerprint, Group, MachineId, NanoDollars, Profile, Resources};
use hashbrown::HashMap;

/// Separates a group from the number of its part, when a row has too many units for one message.
const PART: char = '#';
/// An hourly cost limit that refuses no machine. It only makes its row one that is served last, and never preempts.
pub(crate) const ANY_COST: NanoDollars = NanoDollars::from_nano(1_000_000 * 1_000_000_000);

/// The row that a pod is listed in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) profile: Arc<Profile>,
    pub(crate) group: Group,
    /// The `DaemonSet` requests on the row's machines.
    pub(crate) overhead: Resources,
    pub(crate) conditional_overhead: Vec<ConditionalOverhead>,
    /// The cost limit per hour. Set only for a replacement and for headroom.
    pub(crate) max_effective_cost: Option<NanoDollars>,
    pub(crate) never_preempts: bool,
    pub(crate) atomic: bool,
    pub(crate) headroom: bool,
    /// Whether it replaces nodes of another pool.
    pub(crate) grows_pool: bool,
    /// The machines that it replaces, with the marginal prices that its limit assumes.
    pub(crate) replaces: Vec<(MachineId, NanoDollars)>,
    /// For display: what its machines are for, unless that is pending pods.
    pub(crate) purpose: Option<Arc<str>>,
}

/// Identifies the unit that a verdict refers to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct UnitKey {
    pub(crate) fingerprint: Fingerprint,
    pub(crate) group: Group,
    pub(crate) resources: Resources,
    pub(crate) max_per_machine: u32,
}

impl Row {
    pub(crate) fn unit(&self, resources: &Resources, max_per_machine: u32) -> UnitKey {
        // A larger amount would make the shard refuse the whole roll-up.
        let capped = resources.iter().map(|(name, amount)| (name.clone(), amount.min(MAX_AMOUNT)));
        let (fingerprint, group) = (self.profile.fingerprint(), self.group.clone());
        UnitKey { fingerprint, group, resources: Resources::from_amounts(capped), max_per_machine }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Unit {
    key: Arc<UnitKey>,
    count: u64,
}

/// All rows with units, in the order in which their first pod was listed.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    rows: Vec<(Row, Vec<Unit>)>,
    row_index: HashMap<(Fingerprint, Group), usize>,
    /// By key and exclusion: pods that limit each other per machine are one unit, all others are separate.
    unit_index: HashMap<(Arc<UnitKey>, u64), (usize, usize)>,
    counts: HashMap<Arc<UnitKey>, u64>,
}

impl Listing {
    /// How many pods are listed under a key.
    pub(crate) fn count(&self, key: &UnitKey) -> u64 {
        self.counts.get(key).copied().unwrap_or(0)
    }

    /// Lists one pod and returns the index of its row.
    pub(crate) fn add(&mut self, row: &Row, key: &Arc<UnitKey>, exclusion: u64) -> usize {
        *self.counts.entry(key.clone()).or_default() += 1;
        let (row_at, unit_at) = *self.unit_index.entry((key.clone(), exclusion)).or_insert_with(|| {
            let at = *self.row_index.entry((key.fingerprint, key.group.clone())).or_insert_with(|| {
                self.rows.push((row.clone(), Vec::new()));
                self.rows.len() - 1
            });
            let units = &mut self.rows[at].1;
            units.push(Unit { key: key.clone(), count: 0 });
            (at, units.len() - 1)
        });
        self.rows[row_at].1[unit_at].count += 1;
        row_at
    }

    /// The keys of each set of pending pods that limit each other per machine and are in several units, the highest priority
    /// first. A key that has the pods of several sets is left out, because one verdict covers them all.
    pub(crate) fn divided_units(&self) -> Vec<Vec<Arc<UnitKey>>> {
        let mut sets = BTreeMap::<u64, BTreeMap<_, Arc<UnitKey>>>::new();
        for ((key, exclusion), &(row_at, unit_at)) in &self.unit_index {
            let (row, units) = &self.rows[row_at];
            let is_limited = *exclusion != 0 && key.max_per_machine > 0;
            let is_alone = || self.count(key) <= units[unit_at].count;
            if is_limited && row.max_effective_cost.is_none() && !row.atomic && is_alone() {
                let order = (Reverse(row.profile.priority()), row_at, unit_at);
                sets.entry(*exclusion).or_default().insert(order, key.clone());
            }
        }
        sets.into_values().filter(|set| set.len() > 1).map(|set| set.into_values().collect()).collect()
    }

    /// Asks for room for more pods than are listed under a key. [`Self::count`] does not change.
    pub(crate) fn pad(&mut self, key: &UnitKey, pods: u64) {
        let Some(at) = self.row_index.get(&(key.fingerprint, key.group.clone())) else { return };
        self.rows[*at].1.iter_mut().filter(|unit| *unit.key == *key).for_each(|unit| unit.count += pods);
    }

    /// Whether both listings have the same rows and units.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.rows == other.rows
    }

    pub(crate) fn row(&self, at: usize) -> &Row {
        &self.rows[at].0
    }

    /// The rows, in index order.
    pub(crate) fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().map(|(row, _)| row)
    }

    /// Writes the units of a row into its message. Returns additional messages for the units that do not fit.
    pub(crate) fn fill(&self, at: usize, need: &mut CapacityNeed) -> Vec<CapacityNeed> {
        let (row, units) = &self.rows[at];
        need.overhead = row.overhead.to_strings();
        need.conditional_overhead = row.conditional_overhead.iter().map(Into::into).collect();
        need.max_effective_cost = row.max_effective_cost.map(NanoDollars::dollars);
        need.never_preempts = row.never_preempts;
        (need.atomic, need.headroom) = (row.atomic, row.headroom);
        need.grows_pool = row.grows_pool;
        need.replaces = row.replaces.iter().map(|(id, price)| (id.to_string(), price.dollars())).collect();
        let mut parts = units.chunks(MAX_UNITS).map(|units| units.iter().map(Unit::message).collect());
        need.units = parts.next().unwrap_or_default();
        if row.profile.same().is_some() || row.atomic || row.headroom {
            // A second part could be placed in another domain, so the remaining units wait until the first
            // pods have fixed the domain.
            return Vec::new();
        }
        let template = CapacityNeed {
            requirements: need.requirements.clone(),
            priority: need.priority,
            interruption_penalty_bucket: need.interruption_penalty_bucket,
            reclamation_penalty_bucket: need.reclamation_penalty_bucket,
            overhead: need.overhead.clone(),
            conditional_overhead: need.conditional_overhead.clone(),
            by_units: true,
            never_preempts: need.never_preempts,
            purpose: need.purpose.clone(),
            ..CapacityNeed::default()
        };
        let part = |(units, number): (_, u32)| CapacityNeed {
            group: format!("{}{PART}{number}", need.group),
            units,
            ..template.clone()
        };
        parts.zip(2..).map(part).collect()
    }
}

impl Unit {
    fn message(&self) -> wire::Unit {
        wire::Unit {
            resources: self.key.resources.to_strings(),
            count: i64::try_from(self.count).unwrap_or(i64::MAX),
            max_per_machine: i32::try_from(self.key.max_per_machine).unwrap_or(i32::MAX),
        }
    }
}

/// Strips the part number from a group name.
pub(crate) fn without_part(group: &str) -> &str {
    group.split_once(PART).map_or(group, |(group, _)| group)
}
