//! Keeps the elastic machines of the shard within its quota slices. A quota stops purchases; it never reclaims.
//!
//! Each Create is checked when it starts. While a slice is used up its slots are also withheld from the engine, so that
//! verdicts and shortfalls show the demand as unmet.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bigfleet_proto::gate::saturating_count;
use bigfleet_proto::v1alpha1::QuotaUsage;
use bigfleet_types::{Machine, MachineId, NeedKey, UnixNanos};

use crate::cause::Cause;
use crate::control::state::obstacle::Obstacle;
use crate::ownership::Slice;

#[derive(Debug)]
pub(crate) struct Usage {
    pub(crate) slice: Slice,
    /// Machines in the inventory that count against it.
    pub(crate) held: usize,
    /// A lent machine counts against its lender, so that a loan never adds to what the fleet may buy.
    pub(crate) lent: usize,
    /// Set while the engine does not see its slots.
    pub(crate) withheld: Option<Obstacle>,
}

impl Usage {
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
    /// The machines that [`Usage::held`] counts, with their region. Empty without slices.
    pub(crate) charged: HashMap<MachineId, Box<str>>,
    /// The slices have changed since the engine was told which slots are withheld.
    pub(crate) is_stale: bool,
    /// When the engine was last told. That scans the inventory, so slots come back at most once a cycle interval.
    pub(crate) reviewed: Option<UnixNanos>,
    /// One withheld slot of each offering, to explain unmet demand with.
    pub(crate) withheld_offerings: Vec<(Arc<Machine>, Obstacle)>,
    /// Gangs whose purchases of this cycle do not all fit. Part of a gang would be paid for and useless.
    pub(crate) oversized_gangs: BTreeMap<NeedKey, Obstacle>,
}

impl Quotas {
    pub(crate) fn covering<'a>(&'a mut self, region: &'a str) -> impl Iterator<Item = &'a mut Usage> {
        self.slices.iter_mut().filter(move |usage| usage.slice.covers(region))
    }

    pub(crate) fn to_wire(&self) -> Vec<QuotaUsage> {
        let usage = |usage: &Usage| QuotaUsage {
            slice: Some(usage.slice.to_wire()),
            used: saturating_count(usage.held + usage.lent),
        };
        self.slices.iter().map(usage).collect()
    }

    /// How many more machines each slice allows, for [`Ownership::reserve_quota`].
    pub(crate) fn room(&self) -> Vec<usize> {
        self.slices.iter().map(Usage::room).collect()
    }
}
