//! Chooses the machines to lend to another shard.

use std::collections::BTreeMap;

use bigfleet_engine::VictimRank;
use bigfleet_proto::validate::selector::Selector;
use bigfleet_types::{Machine, MachineState, PenaltyBucket, UnixNanos};
use tracing::info;

use crate::control::actions::policy_guard::PolicyGuard;
use crate::control::handler::handler;
use crate::control::state::inventory::record::Record;
use crate::control::state::{
    BufferedEngine, Context, Inventory, Operators, Ownership, Placement, Restrictions,
};
use crate::ownership::{Lending, LentMachine, Stage};

/// The most machines that a shard has lent at once. Every report lists them.
const MAX_LENT: usize = 10_000;

/// What a shard is asked to lend.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Source {
    Idle,
    Slots,
    /// Configured machines, preempted for demand of this priority.
    Victims(i32),
}

handler! {
    /// Sets machines aside for a transfer.
    struct Lender {
        reads { ctx: Context, inventory: Inventory, engine: BufferedEngine, placement: Placement, operators: Operators, restrictions: Restrictions }
        writes { ownership: Ownership }
    }
}

impl Lender<'_> {
    /// Sets machines aside for shard `to`. Returns whether there were any. The caller then calls
    /// `on_state_edited`.
    pub(crate) fn lend(
        &mut self,
        now: UnixNanos,
        transfer: &str,
        to: &str,
        source: Source,
        selector: &Selector,
    ) -> bool {
        let (state, stage) = match source {
            Source::Idle => (MachineState::Idle, Stage::Released),
            Source::Slots => (MachineState::Speculative, Stage::Released),
            Source::Victims(priority) => {
                let interruption = selector.profile.interruption().number();
                (MachineState::Configured, Stage::Draining { priority, interruption })
            }
        };
        let ownership = &*self.ownership;
        let records = self.inventory.iter().map(|(_, record)| record);
        let records = records.filter(|record| record.state() == state && selects(selector, &record.machine));
        let mut candidates: Vec<_> = records
            .filter(|record| self.may_lend(record) && !ownership.evidence.holds(record))
            .filter_map(|record| {
                let machine = &*record.machine;
                let rank = if state == MachineState::Configured {
                    Some(victim_rank(self.engine, machine, stage)?)
                } else {
                    None
                };
                // The machine of a third shard reaches `to` only by a further loan.
                let lender = ownership.state.transfers.borrowed().get(machine.id.as_str());
                Some((
                    (lender.is_some_and(|lender| lender != to), rank, machine.price, &machine.id),
                    &record.machine,
                ))
            })
            .collect();
        candidates.sort_unstable_by_key(|(order, _)| *order);

        let mut room = ownership.quotas.room();
        let count = selector.count.min(MAX_LENT.saturating_sub(ownership.state.transfers.lent().len()));
        let (mut chosen, mut victims) = (Vec::new(), Vec::new());
        for (_, machine) in candidates {
            let is_allowed = match source {
                _ if chosen.len() == count => break,
                Source::Idle => true,
                // The borrower may buy a lent slot, which then counts against this shard's quota.
                Source::Slots => ownership.reserve_quota(&mut room, machine).is_ok(),
                Source::Victims(_) => PolicyGuard!(self).may_lose(now, machine, &victims),
            };
            if is_allowed {
                chosen.push(machine);
                victims.push(&**machine);
            }
        }
        let lent = |machine: &Machine| {
            (machine.id.to_string(), LentMachine::of(machine, &ownership.state.assignment))
        };
        let machines: BTreeMap<_, _> = victims.into_iter().map(lent).collect();
        if machines.is_empty() {
            return false;
        }
        info!(transfer, to, machines = machines.len(), %state, "lending machines to another shard");
        self.ownership
            .loans
            .lent
            .extend(chosen.into_iter().map(|machine| (machine.id.to_string(), machine.clone())));
        self.ownership.state.transfers.lend(transfer, Lending { to: to.to_owned(), stage, machines });
        true
    }

    /// Whether this shard owns the machine, and no Need or safety limit keeps it here.
    fn may_lend(&self, record: &Record) -> bool {
        let (machine, state) = (&record.machine, &self.ownership.state);
        let Some(standing) = self.engine.decided().standing(&machine.id) else { return false };
        // After its drain a borrowed machine goes back to its lender, who would lose track of it in a chain of loans.
        let is_ours = if state.transfers.borrowed().contains_key(machine.id.as_str()) {
            machine.state == MachineState::Configured
        } else {
            state.assignment.domain_of(machine).is_some()
        };
        let is_free = if machine.state == MachineState::Configured {
            standing.eligibility.preemptible && !standing.taken
        } else {
            standing.eligibility.acquirable && standing.claimed_by.is_none()
        };
        // A request does not say which cluster it is for.
        let keeps_data = record.has_used_disk() && self.restrictions.guards_disk(self.ctx, machine);
        is_ours
            && is_free
            && !keeps_data
            && record.in_flight.is_none()
            && self.ownership.owns_unbound(machine)
    }
}

fn selects(selector: &Selector, machine: &Machine) -> bool {
    (selector.capacity_types.is_empty() || selector.capacity_types.contains(&machine.capacity_type))
        && machine.capacity().covers(&selector.min_unit)
        && bigfleet_engine::matches(&selector.profile, machine)
        // A request does not say which cluster it is for.
        && machine.can_join(None)
}

/// The machine's rank as a victim. `None` unless `stage` is a drain and the machine ranks below its
/// preemptor.
pub(crate) fn victim_rank(engine: &BufferedEngine, machine: &Machine, stage: Stage) -> Option<VictimRank> {
    let Stage::Draining { priority, interruption } = stage else { return None };
    let interruption = PenaltyBucket::from_wire(interruption.into()).ok()?;
    engine.decided().victim_rank(&machine.id, (priority, interruption))
}
