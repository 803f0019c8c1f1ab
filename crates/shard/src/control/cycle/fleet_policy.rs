//! Gives the engine the usage that the fleet policy bounds, before a decision.

use bigfleet_types::MachineId;

use crate::control::handler::handler;
use crate::control::state::{BufferedEngine, Inventory, Ownership};

handler! {
    /// Sends the changes of the usage to the engine.
    struct UsageSync {
        writes { inventory: Inventory, engine: BufferedEngine, ownership: Ownership }
    }
}

impl UsageSync<'_> {
    pub(crate) fn apply_usage(&mut self) {
        // A lent host counts against its lender too. Otherwise each loan would raise what the fleet may buy.
        let Ownership { state, loans, returning, .. } = &mut *self.ownership;
        let is_away = |id: &String| {
            state.transfers.lent().contains(id) || returning.contains_key(&MachineId::trusted(id.as_str()))
        };
        loans.lent.retain(|id, _| is_away(id));
        if self.inventory.usage().is_none() {
            return;
        }
        let lent = loans.lent.values().filter(|machine| self.inventory.get(&machine.id).is_none());
        self.inventory.count_lent(lent.cloned().collect());
        if let Some(usage) = self.inventory.usage_mut() {
            self.engine.flushed().apply_usage(usage);
        }
    }
}
