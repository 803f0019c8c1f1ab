//! Keeps quota usage, the served clusters and the set of departing machines consistent with the inventory.

use bigfleet_types::{ClusterId, MachineId};

use crate::control::handler::handler;
use crate::control::state::ownership::quotas::{Quotas, Usage};
use crate::control::state::{Context, Effects, Inventory, Ownership};
use crate::convert::count;
use crate::ownership::Slice;

handler! {
    /// Updates the ownership counters after a change.
    struct OwnershipAccounting {
        reads { ctx: Context, inventory: Inventory }
        writes { effects: Effects, ownership: Ownership }
    }
}

impl OwnershipAccounting<'_> {
    /// Call it after a machine was added, changed or removed.
    pub(crate) fn track_ownership(&mut self, id: &MachineId) {
        if self.inventory.get(id).is_some_and(|record| !self.ownership.owns(&record.machine)) {
            self.ownership.departing.insert(id.clone());
        }
        self.recharge_quota(id);
    }

    /// Records that the cluster reports to this shard. Call it when one of its roll-ups is accepted.
    pub(crate) fn mark_served(&mut self, cluster: &ClusterId) {
        if self.ownership.serves(cluster) {
            return;
        }
        self.ownership.state.clusters.insert(cluster.to_string());
        self.ownership.version += 1;
        for id in self.inventory.of(cluster).cloned().collect::<Vec<_>>() {
            self.recharge_quota(&id);
        }
    }

    /// Recomputes the usage of all slices. Call it when the slices change.
    pub(crate) fn recount_quotas(&mut self) {
        let Ownership { state, quotas, routes, .. } = &mut *self.ownership;
        let metrics = &self.ctx.metrics;
        let usage = |slice: &Slice| Usage {
            slice: slice.clone(),
            provider: routes.of_quota(&slice.provider),
            held: 0,
            lent: 0,
            withheld: None,
        };
        let slices = state.assignment.quotas.iter().map(usage).collect();
        *quotas = Quotas { slices, is_stale: true, ..Quotas::default() };
        metrics.quota_limit.clear();
        metrics.quota_used.clear();
        for id in self.inventory.iter().map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.recharge_quota(&id);
        }
        self.count_lent_quota();
        self.effects.needs_cycle = true;
    }

    /// Updates the quota usage for one machine, which may have been removed.
    pub(crate) fn recharge_quota(&mut self, id: &MachineId) {
        if self.ownership.quotas.slices.is_empty() {
            return;
        }
        let region = self.inventory.get(id).and_then(|record| self.ownership.charge_of(&record.machine));
        let provider = self.ownership.routes.of_machine(id.as_str());
        let quotas = &mut self.ownership.quotas;
        if quotas.charged.get(id).map(|region| &**region) == region {
            return;
        }
        if let Some(before) = quotas.charged.remove(id) {
            quotas.covering(provider, &before).for_each(|usage| usage.held -= 1);
        }
        if let Some(region) = region {
            quotas.charged.insert(id.clone(), region.into());
            quotas.covering(provider, region).for_each(|usage| usage.held += 1);
            self.effects.needs_cycle |=
                quotas.covering(provider, region).any(|usage| usage.room() == 0 && usage.withheld.is_none());
        }
    }

    /// Counts the machines that are outside the inventory. The region of an unlisted one is unknown.
    pub(crate) fn count_lent_quota(&mut self) {
        let Ownership { state, quotas, returning, routes, evidence, .. } = &mut *self.ownership;
        let lent = state.transfers.lendings().values().flat_map(|lending| &lending.machines);
        let regions = lent.filter_map(|(id, machine)| Some((id.as_str(), machine.quota_region.as_ref()?)));
        let regions = regions.chain(returning.iter().map(|(id, region)| (id.as_str(), region)));
        let presumed = state.extension.presumed_lent.iter();
        let regions = regions.chain(presumed.map(|(id, region)| (id.as_str(), region)));
        for usage in &mut quotas.slices {
            usage.lent =
                regions.clone().filter(|(id, region)| usage.covers(routes.of_machine(id), region)).count()
                    + evidence.unlisted;
        }
    }

    /// Stops counting returned machines as lent once the provider has reported their state.
    pub(crate) fn settle_returned_quota(&mut self) {
        let Ownership { returning, awaited, durable: (_, durable), .. } = &mut *self.ownership;
        let before = returning.len();
        returning.retain(|id, _| {
            self.inventory.get(id).is_none()
                && (awaited.contains(id) || durable.transfers.lent().contains(id.as_str()))
        });
        if returning.len() < before {
            self.count_lent_quota();
        }
    }

    pub(crate) fn publish_ownership(&self) {
        let Ownership { state, durable: (_, durable), .. } = &*self.ownership;
        let metrics = &self.ctx.metrics;

        metrics.assignment_revision.set(i64::try_from(durable.assignment.revision).unwrap_or(i64::MAX));
        metrics.recovering.set(i64::from(durable.extension.recovering));
        metrics.domains.set(count(state.assignment.domain_count()));
        metrics.lent_machines.set(count(state.transfers.lent().len()));
        metrics.borrowed_machines.set(count(state.transfers.borrowed().len()));
    }
}
