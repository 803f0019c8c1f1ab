//! The engine's interface for a fleet policy.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::NeedKey;

use super::decide::Engine;
use crate::fleet_policy::{FleetPolicy, ProviderAccess, Restraint, Usage};

impl Engine {
    /// Sets, replaces or removes the fleet policy. While there is one, call [`Self::apply_usage`] before each decision.
    pub fn set_fleet_policy(&mut self, policy: Option<Arc<FleetPolicy>>) {
        self.policy_input.get_or_insert_default().set_policy(policy);
        self.policy_changed();
    }

    /// Sets which providers each cluster may take machines from. It needs no fleet policy.
    pub fn set_provider_access(&mut self, access: Arc<ProviderAccess>) {
        let input = self.policy_input.get_or_insert_default();
        input.set_policy(input.policy().cloned());
        input.access = access;
        self.policy_changed();
    }

    fn policy_changed(&mut self) {
        self.policy_input
            .take_if(|input| input.policy().is_none() && *input.access == ProviderAccess::default());
        self.fleet.changes.none = false;
    }

    /// The fleet policy, if there is one.
    #[must_use]
    pub fn fleet_policy(&self) -> Option<&Arc<FleetPolicy>> {
        self.policy_input.as_ref()?.policy()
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

    /// The limit that left no room for a further replacement after the last decision, if the Need asks for one.
    #[must_use]
    pub fn replacement_limit(&self, key: &NeedKey) -> Option<&Restraint> {
        self.replacement_limits.get(key)
    }
}
