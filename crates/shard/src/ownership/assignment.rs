//! The domains and quota slices that the coordinator has given a shard.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::{AssignDomain, AssignmentSet, QuotaSlice};
use bigfleet_types::{CapacityType, Machine, keys};
use serde::{Deserialize, Serialize};

/// Label values by label key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Domains(BTreeMap<String, BTreeSet<String>>);

impl Domains {
    fn from_wire(domains: &[AssignDomain]) -> Self {
        let mut all = Self::default();
        domains.iter().for_each(|domain| all.insert(&domain.topology_key, &domain.topology_value));
        all
    }

    fn to_wire(&self) -> Vec<AssignDomain> {
        let domain = |(key, value): (&str, &str)| AssignDomain {
            topology_key: key.to_owned(),
            topology_value: value.to_owned(),
        };
        self.iter().map(domain).collect()
    }

    fn insert(&mut self, key: &str, value: &str) {
        self.0.entry(key.to_owned()).or_default().insert(value.to_owned());
    }

    fn contains(&self, key: &str, value: &str) -> bool {
        self.0.get(key).is_some_and(|values| values.contains(value))
    }

    fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().flat_map(|(key, values)| values.iter().map(|value| (key.as_str(), value.as_str())))
    }

    fn is_subset(&self, other: &Self) -> bool {
        self.iter().all(|(key, value)| other.contains(key, value))
    }
}

/// The most elastic machines that the shard may hold in one region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Slice {
    pub(crate) provider: String,
    pub(crate) region: String,
    pub(crate) limit: i32,
}

impl Slice {
    /// `region` is from [`quota_region`].
    pub(crate) fn covers(&self, region: &str) -> bool {
        region.is_empty() || region == self.region
    }

    pub(crate) fn to_wire(&self) -> QuotaSlice {
        QuotaSlice { provider: self.provider.clone(), region: self.region.clone(), limit: self.limit }
    }
}

/// The region whose quota a machine counts against; empty if it has no region label. `None`: it is not
/// elastic.
pub(crate) fn quota_region(machine: &Machine) -> Option<&str> {
    let is_elastic = matches!(machine.capacity_type, CapacityType::OnDemand | CapacityType::Spot);
    is_elastic.then(|| machine.attribute(keys::REGION).unwrap_or(""))
}

/// An `AssignmentSet`, indexed for lookups.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Assignment {
    pub(crate) revision: u64,
    /// Once set it stays set, whatever the coordinator sends: owning everything again is never safe.
    pub(crate) restricted: bool,
    /// Most specific first.
    keys: Vec<String>,
    domains: Domains,
    /// Domains of other shards that may lie inside ours.
    excluded: Domains,
    pub(crate) quotas: Vec<Slice>,
}

impl Assignment {
    /// The assignment that follows this one when the coordinator sends `set`.
    pub(crate) fn replaced_by(&self, set: &AssignmentSet) -> Self {
        let slice = |slice: &QuotaSlice| Slice {
            provider: slice.provider.clone(),
            region: slice.region.clone(),
            limit: slice.limit.max(0),
        };
        let mut next = Self {
            revision: set.revision,
            restricted: self.restricted || set.restricted || !set.domains.is_empty(),
            keys: set.domain_keys.clone(),
            domains: Domains::from_wire(&set.domains),
            excluded: Domains::from_wire(&set.excluded_domains),
            quotas: set.quotas.iter().map(slice).collect(),
        };
        next.add_missing_keys();
        next
    }

    fn add_missing_keys(&mut self) {
        for key in self.excluded.0.keys().chain(self.domains.0.keys()) {
            if !self.keys.contains(key) {
                self.keys.push(key.clone());
            }
        }
    }

    pub(crate) fn to_wire(&self) -> AssignmentSet {
        AssignmentSet {
            revision: self.revision,
            domains: self.domains.to_wire(),
            quotas: self.quotas.iter().map(Slice::to_wire).collect(),
            restricted: self.restricted,
            excluded_domains: self.excluded.to_wire(),
            domain_keys: self.keys.clone(),
        }
    }

    /// For a coordinator that sends single domains instead of sets.
    pub(crate) fn assign(&mut self, key: &str, value: &str) {
        self.restricted = true;
        self.domains.insert(key, value);
        self.add_missing_keys();
    }

    /// The reverse of [`Self::assign`].
    pub(crate) fn unassign(&mut self, key: &str, value: &str) {
        if let Some(values) = self.domains.0.get_mut(key) {
            values.remove(value);
        }
    }

    pub(crate) fn domain_count(&self) -> usize {
        self.domains.0.values().map(BTreeSet::len).sum()
    }

    /// The domain of this shard that contains the machine.
    pub(crate) fn domain_of<'a>(&'a self, machine: &'a Machine) -> Option<(&'a str, &'a str)> {
        let labels = self.keys.iter().filter_map(|key| Some((key.as_str(), machine.attribute(key)?)));
        let mut known =
            labels.filter(|(key, value)| self.has(key, value) || self.excluded.contains(key, value));
        known.next().filter(|(key, value)| !self.excluded.contains(key, value))
    }

    /// Whether this shard owns the machine while it is unbound, ignoring transfers.
    pub(crate) fn covers(&self, machine: &Machine) -> bool {
        !self.restricted || self.domain_of(machine).is_some()
    }

    pub(crate) fn has(&self, key: &str, value: &str) -> bool {
        self.domains.contains(key, value)
    }

    /// Whether it excludes a domain that `earlier` did not.
    pub(crate) fn excludes_more_than(&self, earlier: &Self) -> bool {
        !self.excluded.is_subset(&earlier.excluded)
    }

    /// Whether it may cover a machine that `other` does not.
    pub(crate) fn may_exceed(&self, other: &Self) -> bool {
        other.restricted
            && (!self.restricted || !self.domains.is_subset(&other.domains) || other.excludes_more_than(self))
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{MachineId, MachineState};

    use super::*;

    fn domains(pairs: &[(&str, &str)]) -> Vec<AssignDomain> {
        let mut all = Domains::default();
        pairs.iter().for_each(|(key, value)| all.insert(key, value));
        all.to_wire()
    }

    fn machine(rack: &str, zone: &str) -> Machine {
        let mut machine = Machine::new(MachineId::trusted("m"), MachineState::Idle);
        for (key, value) in [("rack", rack), ("zone", zone), ("region", "west")] {
            machine.labels.insert(key.into(), value.into());
        }
        machine
    }

    #[test]
    fn the_most_specific_assigned_key_decides() {
        let assignment = Assignment::default().replaced_by(&AssignmentSet {
            domains: domains(&[("region", "west"), ("rack", "r5")]),
            excluded_domains: domains(&[("zone", "z2"), ("rack", "r1")]),
            domain_keys: ["rack", "zone", "region"].map(String::from).into(),
            ..AssignmentSet::default()
        });
        let covered = [("r0", "z1"), ("r1", "z1"), ("r4", "z2"), ("r5", "z2")]
            .map(|(rack, zone)| assignment.covers(&machine(rack, zone)));
        assert_eq!(covered, [true, false, false, true]);
    }

    #[test]
    fn a_shard_that_had_domains_never_owns_everything_again() {
        let first = AssignmentSet { domains: domains(&[("zone", "z1")]), ..AssignmentSet::default() };
        let quota_only = Assignment::default().replaced_by(&AssignmentSet::default());
        assert!(quota_only.covers(&machine("r", "z2")));
        let emptied = quota_only.replaced_by(&first).replaced_by(&AssignmentSet::default());
        assert!(!emptied.covers(&machine("r", "z1")));
    }
}
