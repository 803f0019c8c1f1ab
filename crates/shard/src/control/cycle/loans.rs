//! Advances drains for other shards and returns borrowed machines that are not used.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::{MachineId, MachineState, UnixNanos, keys};
use tracing::info;

use crate::control::actions::policy_guard::PolicyGuard;
use crate::control::handler::handler;
use crate::control::inputs::lending::victim_rank;
use crate::control::state::inventory::record::Record;
use crate::control::state::ownership::evidence::Account;
use crate::control::state::{BufferedEngine, Context, Inventory, Operators, Ownership, Placement, Providers};
use crate::ownership::{Stage, State};

/// A victim is spared if its drain has not started within this time.
const DRAIN_START_TIMEOUT: Duration = Duration::from_secs(120);
/// The shortest time between two checks of all borrowed machines.
const REVIEW_GAP: Duration = Duration::from_secs(1);

handler! {
    /// Reviews lent and borrowed machines before a decision.
    struct LoanReviewer {
        reads { ctx: Context, inventory: Inventory, engine: BufferedEngine, placement: Placement, operators: Operators, providers: Providers }
        writes { ownership: Ownership }
    }
}

impl LoanReviewer<'_> {
    /// Advances the drains for other shards and returns unused machines to their lenders. If that edits the
    /// ownership state, returns the previous state.
    pub(crate) fn review_loans(&mut self, now: UnixNanos) -> Option<State> {
        let (spared, drained) = self.review_drains(now);
        let mut returned = self.unused_loans(now);
        if spared.is_empty() && drained.is_empty() && returned.is_empty() {
            return None;
        }
        let before = self.ownership.state.clone();
        let transfers = &mut self.ownership.state.transfers;
        transfers.edit_lendings(|transfer, lending| {
            lending.machines.retain(|id, _| !spared.contains(id));
            if drained.contains(transfer) {
                lending.stage = Stage::Released;
                let borrowed = lending.machines.extract_if(.., |_, machine| machine.domain.is_none());
                returned.extend(borrowed.map(|(id, _)| id));
            }
        });
        transfers.give_back(&returned);
        Some(before)
    }

    /// Returns the victims that are spared, and the transfers whose remaining victims have all left the
    /// inventory.
    fn review_drains(&mut self, now: UnixNanos) -> (BTreeSet<String>, BTreeSet<String>) {
        let (mut spared, mut drained, mut draining_since) =
            (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
        let lendings = self.ownership.state.transfers.lendings().iter();
        for (transfer, lending) in
            lendings.filter(|(_, lending)| matches!(lending.stage, Stage::Draining { .. }))
        {
            let since = self.ownership.loans.draining_since.get(transfer).copied().unwrap_or(now);
            draining_since.insert(transfer.clone(), since);
            let is_over = now.since(since) >= DRAIN_START_TIMEOUT || self.providers.is_halted(self.ctx);
            // A victim that a List omits has not left.
            let mut is_drained =
                lending.machines.keys().all(|id| !self.ownership.awaits(&MachineId::trusted(id.as_str())));
            for record in lending.machines.keys().filter_map(|id| self.inventory.get_by_str(id)) {
                let may_start = record.state() == MachineState::Configured
                    && !is_over
                    && PolicyGuard!(self).may_lose(now, &record.machine, &[])
                    && victim_rank(self.engine, &record.machine, lending.stage).is_some();
                if record.in_flight.is_some() || may_start {
                    is_drained = false;
                } else {
                    spared.insert(record.machine.id.to_string());
                }
            }
            // A provider that has lost its store lists a victim as Idle while its pods still run.
            let evidence = &self.ownership.evidence;
            for id in lending.machines.keys().filter(|id| self.was_unbound_at_start(id)) {
                let has_node = evidence.claims.contains_key(&MachineId::trusted(id.as_str()))
                    || evidence.hashed_claims.contains_key(&keys::machine_hash(id));
                let is_unknown = evidence.with_account(Account::Unaccounted).next().is_some();
                if has_node || (is_unknown && is_over) {
                    spared.insert(id.clone());
                } else if is_unknown {
                    is_drained = false;
                }
            }
            drained.extend(is_drained.then(|| transfer.clone()));
        }
        self.ownership.loans.draining_since = draining_since;
        (spared, drained)
    }

    /// Whether this process has never seen a victim in a cluster, and so has not drained it.
    fn was_unbound_at_start(&self, id: &str) -> bool {
        self.inventory.get_by_str(id).is_none()
            && self.ownership.loans.lent.get(id).is_some_and(|machine| machine.cluster.is_none())
    }

    /// Returns the borrowed machines that have been unused for too long or never appeared in the inventory.
    fn unused_loans(&mut self, now: UnixNanos) -> BTreeSet<String> {
        let timers = &self.ownership.loans;
        if timers.reviewed.is_some_and(|at| now.since(at) < REVIEW_GAP) {
            return BTreeSet::new();
        }
        let is_used = |record: &Record| {
            let standing = || self.engine.decided().standing(&record.machine.id);
            record.machine.cluster.is_some()
                || record.in_flight.is_some()
                || self.ownership.evidence.holds(record)
                || standing().is_some_and(|standing| standing.claimed_by.is_some())
        };
        let (mut unused_since, mut returned, mut useless) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
        for id in self.ownership.state.transfers.borrowed().keys() {
            let record = self.inventory.get_by_str(id);
            if record.is_some_and(is_used) {
                continue;
            }
            let since = timers.unused_since.get(id).copied().unwrap_or(now);
            if now.since(since) < self.ownership.settings.return_borrowed_after {
                unused_since.insert(id.clone(), since);
            } else {
                returned.insert(id.clone());
                useless.extend(record.map(|record| record.machine.clone()));
            }
        }
        if !returned.is_empty() {
            info!(machines = returned.len(), "returning unused borrowed machines to their shards");
        }
        useless.iter().for_each(|machine| self.ownership.reporting.note_returned_unused(now, machine));
        (self.ownership.loans.unused_since, self.ownership.loans.reviewed) = (unused_since, Some(now));
        returned
    }
}
