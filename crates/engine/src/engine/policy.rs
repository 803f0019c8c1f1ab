//! The engine's interface for a fleet policy.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::NeedKey;

use super::decide::Engine;
use crate::fleet_policy::{FleetPolicy, Restraint, Usage};

impl Engine {
    /// Sets, replaces or removes the fleet policy. While there is one, call [`Self::apply_usage`] before each decision.
    pub fn set_fleet_policy(&mut self, policy: Option<Arc<FleetPolicy>>) {
        match policy {
            Some(policy) => self.policy_input.get_or_insert_default().set_policy(policy),
            None => self.policy_input = None,
        }
        self.fleet.changes.none = false;
    }

    /// The fleet policy, if there is one.
    #[must_use]
    pub fn fleet_policy(&self) -> Option<&Arc<FleetPolicy>> {
        self.policy_input.as_ref().map(|input| &input.policy)
    }

    /// Takes the changes of `usage` since the last call with it. Does nothing without a fleet policy.
    pub fn apply_usage(&mut self, usage: &mut Usage) {
        if self.policy_input.as_mut().is_some_and(|input| usage.copy_to(&mut input.usage)) {
            self.fleet.changes.none = false;
        }
    }

    /// For each Need that the fleet policy left unmet in the last decision, the rule that did.
    #[must_use]
    pub fn restraints(&self) -> &BTreeMap<NeedKey, Restraint> {
        &self.restraints
    }
}
