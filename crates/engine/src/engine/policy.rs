//! The engine's interface for a fleet policy.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{NeedKey, UnixNanos};

use super::decide::Engine;
use crate::base::index::ClusterIx;
use crate::fleet::Member;
use crate::fleet_policy::{Commitment, FleetPolicy, HostPrice, Pricing, ProviderAccess, Restraint, Usage};
use crate::pass::{Savings, coverage};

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

    /// Without a policy no cluster trusts another, and only the accounts of a policy can keep a disk from a row.
    pub(super) fn enforce_trust(&mut self) {
        if self.policy_input.is_none() && self.symbols.disks_restrict() {
            self.set_fleet_policy(None);
        }
    }

    fn policy_changed(&mut self) {
        let is_needed = self.symbols.disks_restrict();
        self.policy_input.take_if(|input| {
            !is_needed && input.policy().is_none() && *input.access == ProviderAccess::default()
        });
        (self.fleet.changes.none, self.fleet.changes.policy) = (false, true);
    }

    /// The fleet policy, if there is one.
    #[must_use]
    pub fn fleet_policy(&self) -> Option<&Arc<FleetPolicy>> {
        self.policy_input.as_ref()?.policy()
    }

    pub(super) fn commitments(&self) -> Arc<[Commitment]> {
        self.policy_input.as_ref().map(|input| input.commitments().clone()).unwrap_or_default()
    }

    /// What the policy's commitments make of list prices at `now`; `None` without any. Call it after a decision, before
    /// applying anything else. It takes time in proportion to the clusters' machines and rows.
    #[must_use]
    pub fn pricing(&self, now: UnixNanos) -> Option<Pricing> {
        let Self { fleet, demand, symbols, .. } = self;
        let (coverage, savings) = (coverage(fleet, symbols, now)?, Savings::new(fleet, demand, symbols, now));
        let price = |member: &Member| {
            let class = fleet.classes.get(member.class);
            let billed = coverage.billed_for(class.traits.consumption.as_ref()?, class.price);
            let (machine, marginal) = (fleet.ids.id(member.slot), savings.of(fleet, member.slot));
            fleet.binding(member.slot).map(|_| HostPrice { machine, list: class.price, marginal, billed })
        };
        let of_cluster = |cluster: ClusterIx| {
            let mut hosts = Vec::from_iter(fleet.membership.of(cluster).iter().filter_map(price));
            hosts.sort_unstable_by(|a, b| a.machine.cmp(&b.machine));
            (!hosts.is_empty()).then(|| (symbols.name(cluster).clone(), hosts))
        };
        let hosts: BTreeMap<_, _> =
            (0..symbols.cluster_count()).map(ClusterIx::new).filter_map(of_cluster).collect();
        let (mut instance_types, mut matched) = (BTreeMap::new(), 0);
        let changes = hosts.values().flatten().map(|host| i128::from(host.billed.nano() - host.list.nano()));
        let mut unbound_change = -changes.sum::<i128>();
        for class in fleet.classes.iter().filter(|class| class.is_populated()) {
            let Some((host, count)) = class.consumption() else { continue };
            let change = coverage.billed_for(host, class.price).nano() - class.price.nano();
            unbound_change += i128::from(count) * i128::from(change);
            matched |= host.matched;
            let part = coverage.of_next(host);
            if let Some(name) = symbols
                .value_text(class.traits.instance_type)
                .filter(|_| part < 1.0 && class.traits.reservation().is_none())
            {
                let least = instance_types.entry(name.clone()).or_insert(part);
                *least = part.min(*least);
            }
        }
        let is_matched =
            (0..symbols.commitments.len()).map(|at| at < Commitment::MAX && matched >> at & 1 == 1);
        Some(Pricing { coverage, hosts, unbound_change, instance_types, is_matched: is_matched.collect() })
    }

    /// Takes the changes of `usage` since the last call with it. Does nothing without a fleet policy.
    pub fn apply_usage(&mut self, usage: &mut Usage) {
        if self.policy_input.as_mut().is_some_and(|input| usage.copy_to(&mut input.usage)) {
            self.fleet.changes.none = false;
        }
    }

    /// The limit that left no room for a further replacement after the last decision, if the Need asks for one.
    #[must_use]
    pub fn replacement_limit(&self, key: &NeedKey) -> Option<&Restraint> {
        self.replacement_limits.get(key)
    }
}
