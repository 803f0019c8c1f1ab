//! Sets of equal gangs, and the fold rows that replace them when each gang fits on one machine.

use std::sync::Arc;

use bigfleet_types::{Fingerprint, Group, Need, Operator, Profile, Requirement, Resources};
use sha2::{Digest, Sha256};

use super::merge::earliest;
use super::row::{Row, precedence};
use crate::base::hash::KeyedMap;
use crate::base::index::{AttributionIx, ProfileIx, RowIx};
use crate::model::attribution::NeedAttribution;
use crate::model::matching::{Matching, is_enforced};
use crate::model::resource_vector::ResourceVector;
use crate::model::symbols::Symbols;

/// All gangs of one cluster with one profile and size.
#[derive(Debug)]
pub(crate) struct GangSet {
    pub(crate) profile: ProfileIx,
    /// The fingerprint of the profile.
    pub(crate) fingerprint: Fingerprint,
    /// The aggregate of each gang.
    pub(crate) size: ResourceVector,
    /// Sorted by arrival and group.
    pub(crate) gangs: Box<[RowIx]>,
    /// The attributions of the gangs, in ascending order.
    pub(crate) attributions: Box<[AttributionIx]>,
    /// The row that replaces the gangs if all of them fold.
    pub(crate) fold: RowIx,
    /// Gangs of another profile fold into the same key.
    pub(crate) shared: bool,
    /// The cached result of the last folding; `None` after the gangs changed.
    pub(crate) folding: Option<Folding>,
}

/// Which gangs of a set fold, and why.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Folding {
    pub(super) extent: Extent,
    pub(super) fit: Fit,
}

/// Where there is a machine that holds a whole gang.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fit {
    /// Among the free machines.
    Free,
    /// Only among the machines of the gang's cluster.
    Cluster,
    Nowhere,
}

/// Which gangs of a set fold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// All of them, into the fold of the set.
    All,
    /// None of them.
    Separate,
    /// Some of them, or all of them into a fold shared with other sets.
    Partial,
}

/// The profile and group of the fold of all gangs with one profile and size.
#[derive(Debug)]
struct FoldTemplate {
    profile: Arc<Profile>,
    group: Group,
}

/// Caches fold templates by gang profile and size, because building one takes two hashes. Entries never
/// become invalid; [`Self::bound`] limits their number.
#[derive(Debug, Default)]
pub(crate) struct FoldTemplates {
    by_size: KeyedMap<(Fingerprint, ResourceVector), FoldTemplate>,
}

impl FoldTemplates {
    /// Builds the fold of gangs with one cluster and size, sorted by arrival, fingerprint and group. `None`
    /// if there are no gangs.
    pub(crate) fn fold(
        &mut self,
        gangs: &[&Row],
        symbols: &mut Symbols,
        matching: &mut Matching,
    ) -> Option<Row> {
        let first = gangs.first()?;
        let size = (first.need.profile.fingerprint(), first.aggregate.clone());
        let template = self.by_size.entry(size).or_insert_with(|| FoldTemplate {
            profile: Arc::new(plain(&first.need.profile)),
            group: group(&first.need.aggregate),
        });
        let number = i64::try_from(gangs.len()).unwrap_or(i64::MAX);
        let arrival = gangs.iter().map(|gang| gang.need.arrival).fold(None, earliest);
        let fold = Need {
            profile: template.profile.clone(),
            aggregate: first.need.aggregate.scale(number),
            min_unit: first.need.aggregate.clone(),
            group: template.group.clone(),
            arrival: Some(arrival.unwrap_or_default()),
        };
        Some(Row {
            precedence: precedence(&fold, None),
            arrival: arrival.unwrap_or_default(),
            cluster: first.cluster,
            profile: matching.retain(&fold.profile, matching.scope(first.profile), symbols),
            overhead_terms: Box::default(),
            attribution: symbols
                .attribution(NeedAttribution::of(fold.profile.fingerprint(), &fold.group).bytes()),
            aggregate: first.aggregate.times(number),
            min_unit: first.aggregate.clone(),
            gangs: Some(gangs.iter().map(|gang| gang.need.clone()).collect()),
            units: None,
            need: Arc::new(fold),
        })
    }

    /// Clears the cache when it is far larger than a demand of `rows` rows can use.
    pub(crate) fn bound(&mut self, rows: usize) {
        if self.by_size.len() > 2 * rows + 1024 {
            self.by_size.clear();
        }
    }
}

/// The profile and group that machines are attributed to when this gang is folded; `None` if the Need is not
/// a gang. Whether the gang does fold depends on the fleet.
#[must_use]
pub fn fold_key(gang: &Need) -> Option<(Profile, Group)> {
    gang.profile.same().map(|_| (plain(&gang.profile), group(&gang.aggregate)))
}

/// The profile of a gang without its `Same` constraint. The key must still be present on the machine. A gang
/// ignores an enforced spread, and so does its fold.
fn plain(gang: &Profile) -> Profile {
    let requirements = gang.requirements().iter().map(|requirement| match requirement.operator {
        Operator::Same if requirement.values.is_empty() => {
            Requirement { operator: Operator::Exists, ..requirement.clone() }
        }
        Operator::Same => Requirement { operator: Operator::In, ..requirement.clone() },
        _ => requirement.clone(),
    });
    Profile::new(
        requirements.collect(),
        gang.spread().iter().filter(|term| !is_enforced(term)).cloned().collect(),
        gang.priority(),
        gang.interruption(),
        gang.reclamation(),
    )
}

/// The group of a fold. It is a hash of the gang size, so that folds of different sizes and plain Needs of
/// the same profile have different keys.
fn group(aggregate: &Resources) -> Group {
    let length = |number: usize| u32::try_from(number).unwrap_or(u32::MAX).to_be_bytes();
    let mut hash = Sha256::new();
    hash.update([1u8]);
    hash.update(length(aggregate.iter().count()));
    for (name, amount) in aggregate.iter() {
        hash.update(length(name.as_str().len()));
        hash.update(name.as_str().as_bytes());
        hash.update(u64::try_from(amount).unwrap_or(0).to_be_bytes());
    }
    Group::new(&format!("fold/{}", hex::encode(&hash.finalize()[..16])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::resource_vector::Dimensions;

    /// A cache with `number` sizes of one profile.
    fn templates(number: i64) -> FoldTemplates {
        let mut dimensions = Dimensions::default();
        let profile = Arc::new(Profile::new(
            Vec::new(),
            Vec::new(),
            0,
            bigfleet_types::PenaltyBucket::ZERO,
            bigfleet_types::PenaltyBucket::ZERO,
        ));
        let mut templates = FoldTemplates::default();
        for amount in 1..=number {
            let size = Resources::from_amounts([(bigfleet_types::ResourceName::new("cpu"), amount)]);
            let template = FoldTemplate { profile: profile.clone(), group: group(&size) };
            templates.by_size.insert((profile.fingerprint(), dimensions.vector(&size)), template);
        }
        templates
    }

    #[test]
    fn templates_are_evicted_when_there_are_far_more_than_rows() {
        for (number, rows, kept) in [(1030, 3, 1030), (1031, 3, 0), (1031, 4, 1031), (0, 0, 0)] {
            let mut templates = templates(number);
            templates.bound(rows);
            assert_eq!(templates.by_size.len(), kept, "{number} forms, {rows} rows");
        }
    }
}
