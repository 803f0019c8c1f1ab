//! Follows the shard's verdicts on one request, until all of its machines have joined.

use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::replacement_request::ReplacementRequest;
use crate::placement::model::reason::Reason;
use crate::placement::model::supply::Supply;
use crate::placement::orders::{Buyer, Order, Orders};

/// A request without a machine is withdrawn after this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Purchase {
    /// Its `units` are those whose machine has not joined.
    pub(super) request: ReplacementRequest,
    pub(super) since: UnixNanos,
    /// The limit of the fleet policy that the machine of a due node waits for.
    pub(super) limit: Option<String>,
    /// The machines that have joined, or failed to.
    pub(super) delivered: Vec<MachineId>,
    /// Whether the shard has named a machine for it.
    pub(super) is_committed: bool,
    /// When the request was made or last had a machine.
    answered: UnixNanos,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Open,
    Delivered,
    Refused,
    /// A machine that may be its own has joined before any verdict. A second one would be waste.
    Overtaken,
}

impl Purchase {
    pub(super) fn new(now: UnixNanos, request: ReplacementRequest) -> Self {
        Self { request, since: now, limit: None, delivered: Vec::new(), is_committed: false, answered: now }
    }

    /// Reads the last verdicts. `has_stray` is whether a machine has just joined that no verdict names.
    pub(super) fn follow(
        &mut self,
        now: UnixNanos,
        buyer: &Buyer,
        orders: &Orders,
        supply: &Supply,
        has_stray: bool,
    ) -> Answer {
        orders.deliveries(buyer).iter().for_each(|order| self.deliver(order));
        if orders.is_answered(buyer) {
            self.answered = now;
        }
        if self.request.units.is_empty() {
            return Answer::Delivered;
        }
        let reason = self.request.purpose.reason();
        self.is_committed = !self.delivered.is_empty() || orders.coming(buyer).next().is_some();
        if reason == Reason::Cheaper && !self.is_committed && has_stray {
            return Answer::Overtaken;
        }
        // The machine of the previous replacement counts until it is drained, so a limit is no reason to give up.
        let refused = self
            .request
            .units
            .iter()
            .filter_map(|key| supply.verdict(key))
            .find(|verdict| verdict.unserved > 0);
        let limit =
            refused.filter(|verdict| verdict.note_kind.is_policy_limit()).map(|verdict| &verdict.note);
        self.limit = limit.filter(|_| reason.is_due()).cloned();
        if self.limit.is_some() {
            self.answered = now;
        }
        let is_open = self.limit.is_some() || (refused.is_none() && now.since(self.answered) < ANSWER_WITHIN);
        if is_open { Answer::Open } else { Answer::Refused }
    }

    /// Takes the units of a machine out of the request.
    fn deliver(&mut self, order: &Order) {
        for (key, pods) in &order.units {
            let mut left = (*pods).max(1);
            self.request.units.retain(|unit| {
                left -= i64::from(unit == key);
                unit != key || left < 0
            });
        }
        if !order.units.is_empty() && !self.delivered.contains(&order.machine) {
            self.delivered.push(order.machine.clone());
        }
    }
}
