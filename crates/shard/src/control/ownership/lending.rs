//! Chooses machines to lend, drains them where needed, and gives back borrowed machines that are not used.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind, Hint, VictimRank};
use bigfleet_proto::gate::selector::Selector;
use bigfleet_types::{Machine, MachineId, MachineState, PenaltyBucket, UnixNanos};
use tracing::info;

use crate::control::Control;
use crate::control::record::Record;
use crate::ownership::{Lending, LentMachine, Stage, quota_region};

/// The most machines that a shard has lent at once. Every report lists them.
const MAX_LENT: usize = 10_000;
/// How long a victim may wait for its drain to begin before it is spared.
const DRAIN_START_TIMEOUT: Duration = Duration::from_secs(120);
/// The shortest time between two checks of all borrowed machines.
const REVIEW_GAP: Duration = Duration::from_secs(1);

/// What a shard is asked to lend.
#[derive(Debug, Clone, Copy)]
pub(super) enum Source {
    Idle,
    Slots,
    /// Configured machines, preempted for demand of this priority.
    Victims(i32),
}

/// The clocks of transfers. A restart starts them again, which only delays a return.
#[derive(Debug, Default)]
pub(super) struct Timers {
    /// By transfer.
    draining_since: BTreeMap<String, UnixNanos>,
    /// By borrowed machine.
    unused_since: BTreeMap<String, UnixNanos>,
    reviewed: Option<UnixNanos>,
}

fn selects(selector: &Selector, machine: &Machine) -> bool {
    (selector.capacity_types.is_empty() || selector.capacity_types.contains(&machine.capacity_type))
        && machine.capacity().covers(&selector.min_unit)
        && bigfleet_engine::matches(&selector.profile, machine)
}

impl Control {
    /// Sets machines aside for shard `to`. Returns whether there were any. Call it inside `edit_ownership`.
    pub(super) fn lend(&mut self, transfer: &str, to: &str, source: Source, selector: &Selector) -> bool {
        let (state, stage) = match source {
            Source::Idle => (MachineState::Idle, Stage::Released),
            Source::Slots => (MachineState::Speculative, Stage::Released),
            Source::Victims(priority) => {
                let interruption = selector.profile.interruption().number();
                (MachineState::Configured, Stage::Draining { priority, interruption })
            }
        };
        let ownership = &self.ownership;
        let records = self.fleet.iter().map(|(_, record)| record);
        let records = records.filter(|record| record.state() == state && selects(selector, &record.machine));
        let mut candidates: Vec<_> = records
            .filter(|record| self.may_lend(record, to))
            .filter_map(|record| {
                let machine = &*record.machine;
                let rank =
                    if state == MachineState::Configured { Some(self.rank(machine, stage)?) } else { None };
                Some(((rank, machine.price, &machine.id), machine))
            })
            .collect();
        candidates.sort_unstable_by_key(|(order, _)| *order);

        let mut room = ownership.quotas.room();
        // The borrower may buy a lent slot, and it counts against our quota.
        let chosen = candidates.into_iter().map(|(_, machine)| machine).filter(|machine| {
            state != MachineState::Speculative || ownership.reserve_quota(&mut room, machine).is_ok()
        });
        let lent = |machine: &Machine| {
            let domain = ownership.state.assignment.domain_of(machine);
            let quota_region = quota_region(machine).filter(|_| domain.is_some()).map(str::to_owned);
            let domain = domain.map(|(key, value)| (key.to_owned(), value.to_owned()));
            (machine.id.to_string(), LentMachine { domain, quota_region })
        };
        let count = selector.count.min(MAX_LENT.saturating_sub(ownership.state.transfers.lent().len()));
        let machines: BTreeMap<_, _> = chosen.take(count).map(lent).collect();
        if machines.is_empty() {
            return false;
        }
        info!(transfer, to, machines = machines.len(), %state, "lending machines to another shard");
        self.ownership.state.transfers.lend(transfer, Lending { to: to.to_owned(), stage, machines });
        true
    }

    /// Whether the machine is ours to lend, and no Need or safety limit of ours objects.
    fn may_lend(&self, record: &Record, to: &str) -> bool {
        let (machine, state) = (&record.machine, &self.ownership.state);
        let Some(standing) = self.feed.decided().standing(&machine.id) else { return false };
        let is_ours = match state.transfers.borrowed().get(machine.id.as_str()) {
            // Only its lender can have it back; a chain of loans would hide the holder from it.
            Some(lender) => lender == to && machine.state == MachineState::Configured,
            None => state.assignment.domain_of(machine).is_some(),
        };
        let is_free = if machine.state == MachineState::Configured {
            standing.eligibility.preemptible && !standing.taken
        } else {
            standing.eligibility.acquirable && standing.claimed_by.is_none()
        };
        is_ours && is_free && record.flight.is_none() && self.ownership.owns_unbound(machine)
    }

    /// `None` unless the stage is a drain and the machine matters less than its preemptor.
    fn rank(&self, machine: &Machine, stage: Stage) -> Option<VictimRank> {
        let Stage::Draining { priority, interruption } = stage else { return None };
        let interruption = PenaltyBucket::from_wire(interruption.into()).ok()?;
        self.feed.decided().victim_rank(&machine.id, (priority, interruption))
    }

    /// The Preempts for other shards that have not begun. Only a lending that is on disk evicts.
    pub(in crate::control) fn drains_for_other_shards(&self) -> Vec<Action> {
        let mut actions = Vec::new();
        for (transfer, lending) in self.ownership.state.transfers.lendings() {
            let Stage::Draining { priority, .. } = lending.stage else { continue };
            if !self.ownership.durable.1.transfers.lendings().contains_key(transfer) {
                continue;
            }
            let records = lending.machines.keys().filter_map(|id| self.record_of(id));
            for Record { machine, .. } in records.filter(|record| record.flight.is_none()) {
                actions.extend(self.rank(machine, lending.stage).map(|rank| Action {
                    kind: ActionKind::Preempt,
                    machine: machine.id.clone(),
                    cluster: machine.cluster.clone(),
                    need: None,
                    need_key: None,
                    hint: Hint::default(),
                    grace: rank.grace(),
                    preemptor_priority: priority,
                }));
            }
        }
        actions
    }

    fn record_of(&self, id: &str) -> Option<&Record> {
        self.fleet.get(&MachineId::trusted(id))
    }

    /// Advances the drains for other shards, and gives back what is not used.
    pub(super) fn review_loans(&mut self, now: UnixNanos) {
        let (spared, drained) = self.review_drains(now);
        let mut returned = self.unused_loans(now);
        if spared.is_empty() && drained.is_empty() && returned.is_empty() {
            return;
        }
        self.edit_ownership(now, |core| {
            let transfers = &mut core.ownership.state.transfers;
            transfers.edit_lendings(|transfer, lending| {
                lending.machines.retain(|id, _| !spared.contains(id));
                if drained.contains(transfer) {
                    lending.stage = Stage::Released;
                    let borrowed = lending.machines.extract_if(.., |_, machine| machine.domain.is_none());
                    returned.extend(borrowed.map(|(id, _)| id));
                }
            });
            transfers.give_back(&returned);
        });
    }

    /// The victims that will not be drained after all, and the transfers whose other victims have left the inventory.
    fn review_drains(&mut self, now: UnixNanos) -> (BTreeSet<String>, BTreeSet<String>) {
        let (mut spared, mut drained, mut draining_since) =
            (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
        let lendings = self.ownership.state.transfers.lendings().iter();
        for (transfer, lending) in
            lendings.filter(|(_, lending)| matches!(lending.stage, Stage::Draining { .. }))
        {
            let since = self.ownership.loans.draining_since.get(transfer).copied().unwrap_or(now);
            draining_since.insert(transfer.clone(), since);
            let is_over = now.since(since) >= DRAIN_START_TIMEOUT || self.is_halted();
            let mut is_drained = true;
            for record in lending.machines.keys().filter_map(|id| self.record_of(id)) {
                let may_start = record.state() == MachineState::Configured
                    && !is_over
                    && self.rank(&record.machine, lending.stage).is_some();
                if record.flight.is_some() || may_start {
                    is_drained = false;
                } else {
                    spared.insert(record.machine.id.to_string());
                }
            }
            drained.extend(is_drained.then(|| transfer.clone()));
        }
        self.ownership.loans.draining_since = draining_since;
        (spared, drained)
    }

    /// The borrowed machines that have been unbound and unclaimed for too long, or that we never got.
    fn unused_loans(&mut self, now: UnixNanos) -> BTreeSet<String> {
        let timers = &self.ownership.loans;
        if timers.reviewed.is_some_and(|at| now.since(at) < REVIEW_GAP) {
            return BTreeSet::new();
        }
        let is_used = |record: &Record| {
            let standing = || self.feed.decided().standing(&record.machine.id);
            record.machine.cluster.is_some()
                || record.flight.is_some()
                || standing().is_some_and(|standing| standing.claimed_by.is_some())
        };
        let (mut unused_since, mut returned, mut useless) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
        for id in self.ownership.state.transfers.borrowed().keys() {
            let record = self.record_of(id);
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
            info!(machines = returned.len(), "giving back borrowed machines that are not used");
        }
        useless.iter().for_each(|machine| self.ownership.reporting.did_not_help(now, machine));
        (self.ownership.loans.unused_since, self.ownership.loans.reviewed) = (unused_since, Some(now));
        returned
    }
}
