//! The fleet policy file, `bigfleet.policy/v1`. `docs/policy.md` describes it.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::{FleetPolicy, Measure};
use bigfleet_input::{Limits, ParseError, shown};
use bigfleet_types::{NanoDollars, ResourceName, is_resource_name};

use crate::input::fleet_policy;

/// The size of the largest policy file.
pub const MAX_BYTES: usize = Limits::SETTINGS.file_bytes;

/// Why a policy file is invalid. The message names the file, the field and the line.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{name}: {error}")]
pub struct PolicyError {
    name: String,
    error: ParseError,
}

/// A valid policy file. All shards read the same one.
#[derive(Debug, Clone, PartialEq)]
pub struct PolicyFile {
    /// With the limits of the whole fleet.
    whole: Arc<FleetPolicy>,
    /// The positive weights by shard id, in billionths.
    shares: BTreeMap<String, i64>,
}

impl PolicyFile {
    /// The same as [`MAX_BYTES`].
    pub const MAX_BYTES: usize = MAX_BYTES;

    /// Reads a file in YAML or JSON. `name` is only for the error.
    ///
    /// # Errors
    /// The first field that is unknown, repeated or breaks a rule of the format.
    pub fn parse(name: &str, content: &[u8]) -> Result<Self, PolicyError> {
        let text = bigfleet_input::decode(content).map_err(ParseError::from);
        text.and_then(|text| bigfleet_input::parse(&text, Limits::SETTINGS, fleet_policy::file))
            .map(|(whole, shares)| Self { whole, shares })
            .map_err(|error| PolicyError { name: name.to_owned(), error })
    }

    /// A shard loads such a file and reports the problem, because earlier releases accepted it.
    ///
    /// # Errors
    /// A limit or floor names a resource that no pod can request.
    pub fn check_resources(&self) -> Result<(), String> {
        let names = self.whole.resources().into_iter().map(ResourceName::as_str);
        match &Vec::from_iter(names.filter(|name| !is_resource_name(name)).map(shown))[..] {
            [] => Ok(()),
            wrong => Err(format!(
                "resources: Kubernetes has no resource called {}; write cpu, memory, or a device with its domain, \
                 such as nvidia.com/gpu",
                wrong.join(" or ")
            )),
        }
    }

    /// The policy of one shard. Its part of each fleet limit and commitment is rounded down, so the parts never exceed the whole.
    #[must_use]
    pub fn for_shard(&self, id: &str, has_coordinator: bool) -> Arc<FleetPolicy> {
        let mut policy = self.whole.clone();
        if self.lacks_share(id, has_coordinator) {
            // Limits of zero on price or resources would still allow machines that are free or lack the resource.
            Arc::make_mut(&mut policy).fleet_limits = [(Measure::Machines, 0)].into();
        } else if self.shares.contains_key(id) {
            Arc::make_mut(&mut policy)
                .fleet_limits
                .values_mut()
                .for_each(|limit| *limit = self.part(id, *limit));
        }
        if !self.shares.is_empty() {
            for one in Arc::make_mut(&mut Arc::make_mut(&mut policy).commitments) {
                one.amount = self.part(id, one.amount);
                one.price = one.price.map(|price| NanoDollars::from_nano(self.part(id, price.nano())));
            }
        }
        policy
    }

    /// A shard's part of an amount, by its share.
    fn part(&self, id: &str, whole: i64) -> i64 {
        let total: i128 = self.shares.values().copied().map(i128::from).sum();
        let share = self.shares.get(id).copied().unwrap_or(0);
        i64::try_from(i128::from(whole) * i128::from(share) / total.max(1)).unwrap_or(whole)
    }

    /// The policy for a saved fleet, which does not record its shard. Without shares it gets the whole limits.
    ///
    /// # Errors
    /// The file divides limits between several shards, and `shard` is none of them.
    pub fn for_saved_fleet(&self, shard: Option<&str>) -> Result<Arc<FleetPolicy>, String> {
        let is_known = shard.map_or(self.shares.len() == 1, |id| self.shares.contains_key(id));
        if is_known
            || self.shares.is_empty()
            || (self.whole.fleet_limits.is_empty() && self.whole.commitments.is_empty())
        {
            let only = self.shares.keys().next().map(String::as_str);
            return Ok(self.for_shard(shard.or(only).unwrap_or_default(), false));
        }
        let known = Vec::from_iter(self.shares.keys().take(10).map(String::as_str)).join(", ");
        Err(match shard {
            Some(id) => format!("fleet.shares has no share for the shard {}; it has: {known}", shown(id)),
            None => format!("fleet.shares divides the limits; add --shard with one of: {known}"),
        })
    }

    /// The policy of all shards together.
    #[must_use]
    pub fn whole(&self) -> &FleetPolicy {
        &self.whole
    }

    /// Whether a shard buys nothing, because other shards may be using all of the fleet's limits.
    #[must_use]
    pub fn lacks_share(&self, id: &str, has_coordinator: bool) -> bool {
        has_coordinator && !self.whole.fleet_limits.is_empty() && !self.shares.contains_key(id)
    }

    /// Whether the fleet has a limit, or else every cluster does, including those that the file does not name.
    #[must_use]
    pub fn is_limited(&self) -> bool {
        // An entry can change a default limit, but cannot remove it.
        !self.whole.fleet_limits.is_empty() || !self.whole.defaults.limits.is_empty()
    }
}
