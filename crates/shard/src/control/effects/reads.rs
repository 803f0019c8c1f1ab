//! Sends the List and Get calls that are due.

use bigfleet_types::UnixNanos;

use crate::control::handler::handler;
use crate::control::state::inventory::operation::Stage;
use crate::control::state::provider::calls::Call;
use crate::control::state::{Context, Effects, Inventory, Ownership, Provider, Reconcile};
use crate::io::{Known, Output};

handler! {
    /// Issues the read-only provider calls.
    struct ProviderReader {
        reads { ctx: Context }
        writes {
            effects: Effects,
            inventory: Inventory,
            ownership: Ownership,
            provider: Provider,
            reconcile: Reconcile,
        }
    }
}

impl ProviderReader<'_> {
    /// Requests a List if one is due.
    pub(crate) fn request_list(&mut self, now: UnixNanos) {
        if self.ctx.stopping || self.reconcile.lists.at.is_none_or(|at| at > now) {
            return;
        }
        self.reconcile.lists.at = None;
        self.reconcile.lists.asked = now;
        let mut known = std::mem::take(&mut self.reconcile.lists.known);
        if self.ownership.take_whole_list() {
            *known = Known::default();
        }
        let is_enough = now < self.reconcile.lists.full_at
            && !self.reconcile.removals.needs_full_list()
            && self.inventory.len() > 0;
        let is_delta = known.expect_delta(self.ctx.settings.incremental_reconcile && is_enough);
        let call = self.provider.calls.open(Call::List { generation: self.inventory.generation(), is_delta });
        self.effects.outputs.push_back(Output::List { call, known });
    }

    /// Sends the Gets that are due.
    pub(crate) fn send_gets(&mut self, now: UnixNanos) {
        if self.ctx.stopping {
            return;
        }
        while let Some(next) = self.provider.gets.pop(now) {
            let (call, machine) = match next {
                Ok((due, id)) => {
                    let Some(Stage::Poll(poll)) = self.inventory.in_flight_mut(&id).map(|f| &mut f.stage)
                    else {
                        continue;
                    };
                    if poll.get.is_some() || poll.due != due {
                        continue;
                    }
                    let call = self.provider.calls.open(Call::Poll(id.clone()));
                    poll.get = Some(call);
                    (call, id)
                }
                Err(id) => {
                    if self
                        .inventory
                        .get(&id)
                        .map_or(!self.ownership.awaits(&id), |record| record.in_flight.is_some())
                    {
                        continue;
                    }
                    let generation = self.inventory.generation();
                    (self.provider.calls.open(Call::Recheck { id: id.clone(), generation }), id)
                }
            };
            self.provider.gets.begun();
            self.effects.outputs.push_back(Output::Get { call, machine });
        }
    }
}
