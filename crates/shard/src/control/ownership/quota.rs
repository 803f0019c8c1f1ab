//! Keeps the elastic machines of the shard within its quota slices. A quota stops purchases; it never reclaims.
//!
//! Each Create is checked when it starts. While a slice is used up its slots are also withheld from the engine, so that
//! verdicts and shortfalls show the demand as unmet.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_proto::gate::saturating_count;
use bigfleet_proto::v1alpha1::QuotaUsage;
use bigfleet_types::{Machine, MachineId, MachineState, NeedKey, UnixNanos};
use tracing::warn;

use super::Ownership;
use crate::control::Control;
use crate::control::obstacle::{Cause, Obstacle};
use crate::control::record::{Record, stock_class};
use crate::ownership::{Slice, quota_region};

#[derive(Debug)]
struct Usage {
    slice: Slice,
    /// Machines in the inventory that count against it.
    held: usize,
    /// A lent machine counts against its lender, so that a loan never adds to what the fleet may buy.
    lent: usize,
    /// Set while the engine does not see its slots.
    withheld: Option<Obstacle>,
}

impl Usage {
    fn room(&self) -> usize {
        usize::try_from(self.slice.limit).unwrap_or(0).saturating_sub(self.held + self.lent)
    }

    fn obstacle(&self, now: UnixNanos, problem: &str) -> Obstacle {
        let Slice { provider, region, limit } = &self.slice;
        let message = format!(
            "this shard's quota of {limit} machines for {provider} in {region} {problem}; raise it with \
             `bigfleet ctl set-quota`"
        );
        Obstacle::new(Cause::QuotaExhausted, message, now)
    }
}

/// The use of all slices.
#[derive(Debug, Default)]
pub(super) struct Quotas {
    slices: Vec<Usage>,
    /// The machines that [`Usage::held`] counts, with their region. Empty without slices.
    charged: HashMap<MachineId, Box<str>>,
    /// The slices have changed since the engine was told which slots are withheld.
    is_stale: bool,
    /// When the engine was last told. That scans the inventory, so slots come back at most once a cycle interval.
    reviewed: Option<UnixNanos>,
    /// One withheld slot of each offering, to explain unmet demand with.
    withheld_offerings: Vec<(Arc<Machine>, Obstacle)>,
    /// Gangs whose purchases of this cycle do not all fit. Part of a gang would be paid for and useless.
    oversized_gangs: BTreeMap<NeedKey, Obstacle>,
}

impl Quotas {
    fn covering<'a>(&'a mut self, region: &'a str) -> impl Iterator<Item = &'a mut Usage> {
        self.slices.iter_mut().filter(move |usage| usage.slice.covers(region))
    }

    pub(super) fn to_wire(&self) -> Vec<QuotaUsage> {
        let usage = |usage: &Usage| QuotaUsage {
            slice: Some(usage.slice.to_wire()),
            used: saturating_count(usage.held + usage.lent),
        };
        self.slices.iter().map(usage).collect()
    }

    /// How many more machines each slice allows, for [`Ownership::reserve_quota`].
    pub(super) fn room(&self) -> Vec<usize> {
        self.slices.iter().map(Usage::room).collect()
    }
}

impl Ownership {
    /// The slices that buying this machine would count against, with their positions.
    fn slices_of<'a>(&'a self, machine: &'a Machine) -> impl Iterator<Item = (usize, &'a Usage)> + Clone {
        let is_borrowed = || self.state.transfers.borrowed().contains_key(machine.id.as_str());
        let covers = move |usage: &Usage| {
            quota_region(machine).is_some_and(|region| usage.slice.covers(region)) && !is_borrowed()
        };
        self.quotas.slices.iter().enumerate().filter(move |(_, usage)| covers(usage))
    }

    /// Takes one machine out of `room`.
    ///
    /// # Errors
    /// The position of a slice that has no room for it.
    pub(super) fn reserve_quota(&self, room: &mut [usize], machine: &Machine) -> Result<(), usize> {
        let slices = self.slices_of(machine).map(|(at, _)| at);
        if let Some(full) = slices.clone().find(|at| room[*at] == 0) {
            return Err(full);
        }
        slices.for_each(|at| room[at] -= 1);
        Ok(())
    }

    /// Whether the quota allows this Provision to start.
    pub(in crate::control) fn may_buy(&self, action: &Action, machine: &Machine) -> bool {
        self.slices_of(machine).all(|(_, usage)| usage.room() > 0)
            && action.need_key.as_ref().is_none_or(|key| self.oversized_gang(key).is_none())
    }

    /// Why nothing is bought for a gang.
    pub(in crate::control) fn oversized_gang(&self, key: &NeedKey) -> Option<&Obstacle> {
        self.quotas.oversized_gangs.get(key)
    }

    /// Why a slot is withheld from the engine.
    pub(in crate::control) fn withholds<'a>(&'a self, slot: &'a Machine) -> Option<&'a Obstacle> {
        self.slices_of(slot).find_map(|(_, usage)| usage.withheld.as_ref())
    }

    pub(in crate::control) fn withheld_offerings(&self) -> impl Iterator<Item = (&Arc<Machine>, Obstacle)> {
        self.quotas.withheld_offerings.iter().map(|(slot, obstacle)| (slot, obstacle.clone()))
    }

    /// The region whose slices count a machine of the inventory.
    fn charge_of<'a>(&self, machine: &'a Machine) -> Option<&'a str> {
        let (id, transfers) = (machine.id.as_str(), &self.state.transfers);
        let counts = (machine.host.is_some() || machine.state == MachineState::Creating)
            && machine.cluster.as_ref().is_none_or(|cluster| self.serves(cluster))
            && !transfers.lent().contains(id)
            && !transfers.borrowed().contains_key(id);
        quota_region(machine).filter(|_| counts)
    }
}

impl Control {
    /// Counts everything again, because the slices are new.
    pub(super) fn recount_quotas(&mut self) {
        let Ownership { state, quotas, metrics, .. } = &mut self.ownership;
        let usage = |slice: &Slice| Usage { slice: slice.clone(), held: 0, lent: 0, withheld: None };
        let slices = state.assignment.quotas.iter().map(usage).collect();
        *quotas = Quotas { slices, is_stale: true, ..Quotas::default() };
        metrics.quota_limit.clear();
        metrics.quota_used.clear();
        for id in self.fleet.iter().map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.recharge_quota(&id);
        }
        self.count_lent_quota();
        self.dirty = true;
    }

    /// Brings the count in line with one machine, which may have been removed.
    pub(super) fn recharge_quota(&mut self, id: &MachineId) {
        if self.ownership.quotas.slices.is_empty() {
            return;
        }
        let region = self.fleet.get(id).and_then(|record| self.ownership.charge_of(&record.machine));
        let quotas = &mut self.ownership.quotas;
        if quotas.charged.get(id).map(|region| &**region) == region {
            return;
        }
        if let Some(before) = quotas.charged.remove(id) {
            quotas.covering(&before).for_each(|usage| usage.held -= 1);
        }
        if let Some(region) = region {
            quotas.charged.insert(id.clone(), region.into());
            quotas.covering(region).for_each(|usage| usage.held += 1);
            self.dirty |= quotas.covering(region).any(|usage| usage.room() == 0 && usage.withheld.is_none());
        }
    }

    pub(super) fn count_lent_quota(&mut self) {
        let Ownership { state, quotas, returning, .. } = &mut self.ownership;
        let lent = state.transfers.lendings().values().flat_map(|lending| lending.machines.values());
        let regions = lent.filter_map(|machine| machine.quota_region.as_deref());
        let regions = regions.chain(returning.values().map(String::as_str));
        for usage in &mut quotas.slices {
            usage.lent = regions.clone().filter(|region| usage.slice.covers(region)).count();
        }
    }

    /// Stops counting returned machines as lent once the provider has said what became of them.
    fn settle_returned_quota(&mut self) {
        let Ownership { returning, awaited, durable: (_, durable), .. } = &mut self.ownership;
        let before = returning.len();
        returning.retain(|id, _| {
            self.fleet.get(id).is_none()
                && (awaited.contains(id) || durable.transfers.lent().contains(id.as_str()))
        });
        if returning.len() < before {
            self.count_lent_quota();
        }
    }

    /// Withholds the slots of the slices that are used up, and releases the others.
    pub(super) fn review_quotas(&mut self, now: UnixNanos) {
        self.settle_returned_quota();
        let Ownership { quotas, metrics, .. } = &mut self.ownership;
        let may_release = quotas.reviewed.is_none_or(|at| now.since(at) >= self.config.cycle_interval);
        for usage in &mut quotas.slices {
            let Slice { provider, region, limit } = &usage.slice;
            let labels = [("provider", provider.clone()), ("region", region.clone())];
            metrics.quota_limit.get_or_create(&labels).set(i64::from(*limit));
            metrics.quota_used.get_or_create(&labels).set(saturating_count(usage.held + usage.lent).into());
            if usage.room() == 0 && usage.withheld.is_none() {
                warn!(
                    provider,
                    region, limit, "the quota is used up; no more elastic machines are bought there"
                );
                usage.withheld = Some(usage.obstacle(now, "is used up"));
                quotas.is_stale = true;
            } else if usage.room() > 0 && may_release {
                quotas.is_stale |= usage.withheld.take().is_some();
            }
        }
        if !std::mem::take(&mut quotas.is_stale) {
            return;
        }
        quotas.reviewed = Some(now);
        self.rejudge(now, |record: &Record| record.state() == MachineState::Speculative);
        let mut offerings = BTreeSet::new();
        let classes = self.fleet.stock().from(0).filter(|(_, class)| !class.speculative.is_empty());
        let withheld =
            classes.filter_map(|(_, class)| Some((&class.sample, self.ownership.withholds(&class.sample)?)));
        let withheld = withheld.filter(|(slot, _)| offerings.insert(stock_class(slot)));
        self.ownership.quotas.withheld_offerings =
            withheld.map(|(slot, obstacle)| (slot.clone(), obstacle.clone())).collect();
    }

    /// Finds the gangs for which the quota that the Needs before them leave is too small.
    pub(in crate::control) fn find_oversized_gangs(&mut self, now: UnixNanos, actions: &[Action]) {
        let (ownership, mut found) = (&self.ownership, BTreeMap::new());
        let mut room = ownership.quotas.room();
        let actions = if room.is_empty() { &[] } else { actions };
        for of_need in actions.chunk_by(|a, b| a.need_key == b.need_key) {
            let (Some(key), Some(need)) = (&of_need[0].need_key, &of_need[0].need) else { continue };
            let mut left = room.clone();
            let purchases = of_need.iter().filter(|action| action.kind == ActionKind::Provision);
            let mut slots = purchases.filter_map(|action| self.machine(&action.machine));
            match slots.try_for_each(|slot| ownership.reserve_quota(&mut left, slot)) {
                Err(full) if need.profile.same().is_some() => {
                    let obstacle =
                        ownership.quotas.slices[full].obstacle(now, "has no room for the whole gang");
                    found.insert(key.clone(), obstacle);
                }
                _ => room = left,
            }
        }
        self.ownership.quotas.oversized_gangs = found;
    }
}
