//! Groups the classes that match some profiles.
//!
//! Thousands of classes may differ only in labels such as the rack. Packing works on groups of such classes.

use smallvec::SmallVec;

use super::tier::Tier;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, KeyIx, PlaceIx, PoolIx, ProfileIx, ValueIx};
use crate::pass::Pass;

/// The distinct profiles of a row or gang.
pub(super) type Profiles = SmallVec<ProfileIx, 2>;

/// The tiers of the machines that any cluster may take.
pub(super) const SHARED: [(Tier, PlaceIx); 3] = [
    (Tier::Unowned, PlaceIx::UNOWNED),
    (Tier::Idle, PlaceIx::IDLE),
    (Tier::Speculative, PlaceIx::SPECULATIVE),
];

/// The populated classes that match some profiles. The classes of a group match the same profiles, and have
/// one provider, instance type, node class, capacity type, capacity, cost and set of commitments.
#[derive(Debug, Default)]
pub(super) struct Groups {
    pub(super) of_class: Map<ClassIx, usize>,
    /// By group. Any class represents its group.
    pub(super) classes: Vec<Vec<ClassIx>>,
}

impl Groups {
    pub(super) fn new(pass: &Pass<'_>, profiles: &[ProfileIx]) -> Self {
        let (mut groups, mut numbers) = (Self::default(), Map::default());
        for ix in profiles.iter().flat_map(|profile| pass.matching.classes(*profile)).copied() {
            let class = pass.fleet.classes.get(ix);
            if !class.is_populated() || groups.of_class.contains_key(&ix) {
                continue;
            }
            let matched: Profiles =
                profiles.iter().copied().filter(|profile| pass.matching.matches(*profile, ix)).collect();
            let traits = &class.traits;
            let key = (
                traits.provider,
                traits.instance_type,
                traits.node_class,
                traits.capacity_type,
                class.capacity,
                class.price,
                traits.probability,
                traits.avoidance,
                traits.consumption.as_ref().map(|host| host.matched),
                matched,
            );
            let group = *numbers.entry(key).or_insert_with(|| {
                groups.classes.push(Vec::new());
                groups.classes.len() - 1
            });
            groups.of_class.insert(ix, group);
            groups.classes[group].push(ix);
        }
        groups
    }
}

/// The same classes by the domains of one key. A domain's *position* is its index in the order of names.
#[derive(Debug)]
pub(super) struct Layout {
    /// By position: the classes with their groups, sorted.
    domains: Vec<SmallVec<(usize, ClassIx), 1>>,
    positions: Map<ValueIx, usize>,
}

impl Layout {
    pub(super) fn new(pass: &Pass<'_>, groups: &Groups, key: KeyIx) -> Self {
        let mut found: Map<ValueIx, SmallVec<_, _>> = Map::default();
        for (group, classes) in groups.classes.iter().enumerate() {
            for class in classes {
                if let Some(value) = pass.fleet.classes.domain(*class, key) {
                    found.entry(value).or_default().push((group, *class));
                }
            }
        }
        let mut found: Vec<_> = found.into_iter().collect();
        found.sort_by_cached_key(|(value, _)| pass.symbols.value_text(*value));
        let positions = found.iter().enumerate().map(|(at, (value, _))| (*value, at)).collect();
        Self { domains: found.into_iter().map(|(_, classes)| classes).collect(), positions }
    }

    pub(super) fn len(&self) -> usize {
        self.domains.len()
    }

    /// `None`: no matching class is in that domain.
    pub(super) fn position(&self, value: ValueIx) -> Option<usize> {
        self.positions.get(&value).copied()
    }

    /// The shared pools of the domain at a position, with their groups and tiers.
    pub(super) fn pools(&self, pass: &Pass<'_>, at: usize) -> impl Iterator<Item = (usize, Tier, PoolIx)> {
        let pools = &pass.fleet.pools;
        self.domains[at].iter().flat_map(move |(group, class)| {
            SHARED.iter().filter_map(move |(tier, place)| Some((*group, *tier, pools.find(*class, *place)?)))
        })
    }
}
