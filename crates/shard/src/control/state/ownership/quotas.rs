//! The usage of the shard's quota slices.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bigfleet_proto::v1alpha1::QuotaUsage;
use bigfleet_proto::validate::saturating_count;
use bigfleet_types::{Machine, MachineId, NeedKey, UnixNanos};

use crate::cause::Cause;
use crate::control::state::obstacle::Obstacle;
use crate::ownership::Slice;

#[derive(Debug)]
pub(crate) struct Usage {
    pub(crate) slice: Slice,
    /// The position of the provider that it limits.
    pub(crate) provider: Option<usize>,
    /// Machines in the inventory that count against it.
    pub(crate) held: usize,
    /// A lent machine counts against its lender, so that a loan never adds to what the fleet may buy.
    pub(crate) lent: usize,
    /// Set while the engine does not see its slots.
    pub(crate) withheld: Option<Obstacle>,
}

impl Usage {
    pub(crate) fn covers(&self, provider: Option<usize>, region: &str) -> bool {
        self.provider == provider && self.slice.covers(region)
    }

    pub(crate) fn room(&self) -> usize {
        usize::try_from(self.slice.limit).unwrap_or(0).saturating_sub(self.held + self.lent)
    }

    pub(crate) fn obstacle(&self, now: UnixNanos, problem: &str) -> Obstacle {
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
pub(crate) struct Quotas {
    pub(crate) slices: Vec<Usage>,
    /// Caches the region of each machine that [`Usage::held`] counts. Updated on every change of a machine,
    /// and rebuilt when the slices change. Empty without slices.
    pub(crate) charged: HashMap<MachineId, Box<str>>,
    /// The set of withheld slots has changed since the engine was last refreshed.
    pub(crate) is_stale: bool,
    /// When the engine was last refreshed. That scans the inventory, so slots are released at most once per
    /// cycle interval.
    pub(crate) reviewed: Option<UnixNanos>,
    /// Caches one withheld slot of each offering, to explain unmet demand. Rebuilt when `is_stale` is set.
    pub(crate) withheld_offerings: Vec<(Arc<Machine>, Obstacle)>,
    /// Gangs whose purchases of this cycle do not all fit. Part of a gang would be paid for and useless.
    pub(crate) oversized_gangs: BTreeMap<NeedKey, Obstacle>,
}

impl Quotas {
    pub(crate) fn covering<'a>(
        &'a mut self,
        provider: Option<usize>,
        region: &'a str,
    ) -> impl Iterator<Item = &'a mut Usage> {
        self.slices.iter_mut().filter(move |usage| usage.covers(provider, region))
    }

    /// Leaves out the slices of providers whose machines are not counted yet.
    pub(crate) fn to_wire(&self, is_counted: impl Fn(usize) -> bool) -> Vec<QuotaUsage> {
        let usage = |usage: &Usage| QuotaUsage {
            slice: Some(usage.slice.to_wire()),
            used: saturating_count(usage.held + usage.lent),
        };
        self.slices.iter().filter(|usage| usage.provider.is_none_or(&is_counted)).map(usage).collect()
    }

    /// How many more machines each slice allows, for `Ownership::reserve_quota`.
    pub(crate) fn room(&self) -> Vec<usize> {
        self.slices.iter().map(Usage::room).collect()
    }
}
