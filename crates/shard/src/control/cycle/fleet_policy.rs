//! Gives the engine the usage that the fleet policy bounds, before a decision.

use std::sync::Arc;

use bigfleet_types::{CapacityType, Machine, MachineId, MachineState, NanoDollars, ResourceName, Resources};

use crate::control::handler::handler;
use crate::control::state::{BufferedEngine, Inventory, Ownership, Providers, Reconcile};
use crate::ownership::ProviderUsage;

handler! {
    /// Sends the changes of the usage to the engine.
    struct UsageSync {
        reads { providers: Providers, reconcile: Reconcile }
        writes { inventory: Inventory, engine: BufferedEngine, ownership: Ownership }
    }
}

impl UsageSync<'_> {
    pub(crate) fn apply_usage(&mut self) {
        // A lent host counts against its lender too. Otherwise each loan would raise what the fleet may buy.
        let Ownership { state, loans, returning, evidence, .. } = &mut *self.ownership;
        let is_away = |id: &String| {
            state.transfers.lent().contains(id) || returning.contains_key(&MachineId::trusted(id.as_str()))
        };
        loans.lent.retain(|id, _| is_away(id));
        if self.inventory.usage().is_none() {
            return;
        }
        let lent = loans.lent.values().filter(|machine| self.inventory.get(&machine.id).is_none());
        let all = self.providers.all.iter().zip(&self.reconcile.sources);
        let unlisted = all.filter(|(_, source)| !source.is_counted());
        let stored = unlisted.filter_map(|(provider, _)| state.extension.usage.get(&*provider.name));
        let hosts = if self.reconcile.is_complete() { evidence.unlisted } else { 0 };
        let omitted = ProviderUsage { hosts, ..ProviderUsage::default() };
        let stored = stored.chain([&omitted]);
        self.inventory.count_outside(lent.cloned().chain(stored.flat_map(as_hosts)).collect());
        if let Some(usage) = self.inventory.usage_mut() {
            self.engine.flushed().apply_usage(usage);
        }
    }
}

/// Hosts that add up to a provider's stored usage. The first has all of the price and the resources.
fn as_hosts(usage: &ProviderUsage) -> impl Iterator<Item = Arc<Machine>> + use<> {
    let mut empty = Machine::new(MachineId::trusted("unlisted"), MachineState::Idle);
    empty.capacity_type = CapacityType::OnDemand;
    let amounts = usage.resources.iter().map(|(name, amount)| (ResourceName::new(name.as_str()), *amount));
    let (price, resources) =
        (NanoDollars::from_nano(usage.nano_dollars_per_hour), Resources::from_amounts(amounts));
    let whole = Arc::new(Machine { price, resources, ..empty.clone() });
    std::iter::once(whole).chain(std::iter::repeat(Arc::new(empty))).take(usage.hosts)
}
