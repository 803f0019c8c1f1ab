//! Stores the hosts of each provider, so that those of a provider that is removed are not billed unseen.

use bigfleet_types::{MachineId, keys};
use itertools::Itertools as _;

use crate::control::handler::handler;
use crate::control::state::inventory::record::Record;
use crate::control::state::{Inventory, Ownership, Providers, Reconcile};
use crate::ownership::ProviderHosts;

const NAMED_MACHINES: usize = 10;

handler! {
    /// Maintains the stored hosts of the providers.
    struct ProviderHostCounter {
        reads { inventory: Inventory, providers: Providers, reconcile: Reconcile }
        writes { ownership: Ownership }
    }
}

impl ProviderHostCounter<'_> {
    pub(crate) fn update(&mut self) {
        let stored = &self.ownership.state.extension.provider_hosts;
        let mut all = Vec::from_iter((0..self.providers.all.len()).filter_map(|at| self.count(at, stored)));
        for earlier in stored.iter().filter(|one| !self.is_counted_again(one)) {
            // A provider that has not answered yet may still have these hosts.
            let is_awaited = (self.providers.all.iter().zip(&self.reconcile.sources))
                .any(|(provider, source)| *provider.name == *earlier.name && source.lists.last.is_none());
            all.push(ProviderHosts { is_removed: !is_awaited, ..earlier.clone() });
        }
        if all != *stored {
            self.ownership.state.extension.provider_hosts = all;
            self.ownership.version += 1;
        }
    }

    /// The hosts of a provider that has been listed, unless it has none or they are simulated.
    fn count(&self, at: usize, stored: &[ProviderHosts]) -> Option<ProviderHosts> {
        let (provider, _) = (&self.providers.all[at], self.reconcile.sources[at].lists.last?);
        let totals = self.inventory.gauges().of_provider(&provider.name);
        let named = usize::try_from(totals.billed).ok().filter(|hosts| *hosts > 0)?.min(NAMED_MACHINES);
        let earlier = stored.iter().find(|one| *one.name == *provider.name).map(|one| &one.machines);
        // Choosing others visits every record.
        let machines = match earlier {
            Some(ids) if ids.len() == named && ids.iter().all(|id| self.host(id).is_some()) => ids.clone(),
            _ => {
                let hosts = self.inventory.iter().filter(|(_, record)| record.is_billed()).map(|(id, _)| id);
                let mut own = hosts.filter(|id| self.providers.position(id) == at).peekable();
                if self.host(own.peek()?.as_str())?.machine.labels.get(keys::SIMULATED).is_some() {
                    return None;
                }
                own.k_smallest(named).map(ToString::to_string).collect()
            }
        };
        Some(ProviderHosts {
            name: provider.name.to_string(),
            address: provider.address.clone(),
            hosts: totals.billed,
            nano_dollars_per_hour: i64::try_from(totals.price).unwrap_or(i64::MAX),
            machines,
            is_removed: false,
        })
    }

    fn host(&self, id: &str) -> Option<&Record> {
        self.inventory.get(&MachineId::trusted(id)).filter(|record| record.is_billed())
    }

    /// Whether a provider that has been listed is the one that had these hosts. Its name or its address may have changed.
    fn is_counted_again(&self, earlier: &ProviderHosts) -> bool {
        let all = self.providers.all.iter().zip(&self.reconcile.sources);
        all.filter(|(_, source)| source.lists.last.is_some()).any(|(provider, _)| {
            match (*provider.name == *earlier.name, provider.address == earlier.address) {
                (true, true) => true,
                (true, false) => earlier.machines.iter().any(|id| self.host(id).is_some()),
                (false, true) => self.inventory.gauges().of_provider(&provider.name).billed > 0,
                (false, false) => false,
            }
        })
    }
}
