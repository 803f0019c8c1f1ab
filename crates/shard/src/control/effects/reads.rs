//! Sends the List and Get calls that are due.

use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::control::handler::handler;
use crate::control::state::inventory::operation::Stage;
use crate::control::state::provider::calls::Call;
use crate::control::state::reconcile::Source;
use crate::control::state::{Context, Effects, Inventory, Ownership, Providers, Reconcile};
use crate::io::{Known, Output};

/// The shortest time from one List to an early one.
const EARLY_LIST_GAP: Duration = Duration::from_secs(1);

handler! {
    /// Issues the read-only provider calls.
    struct ProviderReader {
        reads { ctx: Context }
        writes {
            effects: Effects,
            inventory: Inventory,
            ownership: Ownership,
            providers: Providers,
            reconcile: Reconcile,
        }
    }
}

impl ProviderReader<'_> {
    /// Requests the Lists that are due.
    pub(crate) fn request_lists(&mut self, now: UnixNanos) {
        self.reconcile.start_deadline.get_or_insert(now.after(self.ctx.config.provider_failover_after));
        for (provider, Source { lists, removals }) in
            self.providers.all.iter_mut().zip(&mut self.reconcile.sources)
        {
            if lists.at.is_some()
                && self.effects.needs_list.remove(&*provider.name)
                && lists.failures == 0
                && !removals.is_holding()
            {
                lists.at = lists.at.min(Some(lists.asked.after(EARLY_LIST_GAP)));
            }
            if self.ctx.stopping || lists.at.is_none_or(|at| at > now) {
                continue;
            }
            (lists.at, lists.asked) = (None, now);
            let mut known = std::mem::take(&mut lists.known);
            if std::mem::take(&mut lists.needs_whole) {
                (*known, lists.awaits_whole) = (Known::default(), true);
            }
            let is_enough = now < lists.full_at
                && !removals.needs_full_list()
                && self.inventory.gauges().of_provider(&provider.name).machines > 0;
            let is_delta = known.expect_delta(self.ctx.config.incremental_reconcile && is_enough);
            let call = provider.calls.open(Call::List { generation: self.inventory.generation(), is_delta });
            provider.failover.sent(now, false);
            self.effects.outputs.push_back(Output::List { call, known });
        }
    }

    /// Sends the Gets that are due.
    pub(crate) fn send_gets(&mut self, now: UnixNanos) {
        if !self.ctx.stopping {
            (0..self.providers.all.len()).for_each(|at| self.send_gets_to(now, at));
        }
    }

    fn send_gets_to(&mut self, now: UnixNanos, at: usize) {
        let provider = &mut self.providers.all[at];
        while let Some(next) = provider.gets.pop(now) {
            let (call, machine) = match next {
                Ok((due, id)) => {
                    let Some(Stage::Poll(poll)) = self.inventory.in_flight_mut(&id).map(|f| &mut f.stage)
                    else {
                        continue;
                    };
                    if poll.get.is_some() || poll.due != due {
                        continue;
                    }
                    let call = provider.calls.open(Call::Poll(id.clone()));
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
                    (provider.calls.open(Call::Recheck { id: id.clone(), generation }), id)
                }
            };
            provider.gets.begun();
            provider.failover.sent(now, false);
            self.effects.outputs.push_back(Output::Get { call, machine });
        }
    }
}
