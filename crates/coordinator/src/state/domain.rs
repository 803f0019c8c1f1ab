//! Topology domains, and the order of their keys.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{AssignDomain, TopologyDomain};
use bigfleet_types::keys;

use super::limits;
use super::refusal::{Refusal, check_text};

/// The keys with a known nesting, most specific first.
const NESTED_KEYS: [&str; 3] = ["topology.kubernetes.io/rack", keys::ZONE, keys::REGION];

/// Sorts keys with the most specific first: unknown keys by name, then rack, zone and region.
pub(crate) fn specificity(key: &str) -> (Option<usize>, &str) {
    (NESTED_KEYS.iter().position(|nested| *nested == key), key)
}

/// One value of a topology label.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Domain {
    pub(crate) key: Arc<str>,
    pub(crate) value: Arc<str>,
}

impl Domain {
    pub(crate) fn new(key: &str, value: &str) -> Self {
        Self { key: key.into(), value: value.into() }
    }

    pub(crate) fn check(key: &str, value: &str) -> Result<(), Refusal> {
        check_text("topology key", key, limits::KEY_BYTES)?;
        check_text("topology value", value, limits::VALUE_BYTES)
    }
}

/// The least specific key in `domains`, found without a scan.
pub(super) fn widest_key(domains: &BTreeSet<Domain>) -> Option<&str> {
    let last = domains.last()?;
    let present = |key: &&str| domains.range(Domain::new(key, "")..).next().is_some_and(|d| *d.key == **key);
    Some(NESTED_KEYS.into_iter().rev().find(present).unwrap_or(&last.key))
}

impl fmt::Display for Domain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.key, self.value)
    }
}

impl From<&Domain> for AssignDomain {
    fn from(domain: &Domain) -> Self {
        Self { topology_key: domain.key.to_string(), topology_value: domain.value.to_string() }
    }
}

impl From<&Domain> for TopologyDomain {
    fn from(domain: &Domain) -> Self {
        Self { key: domain.key.to_string(), value: domain.value.to_string() }
    }
}
