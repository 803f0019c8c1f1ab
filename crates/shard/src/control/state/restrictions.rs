//! Restrictions on the use of machines, learned from failures and from silent clusters.

pub(crate) mod avoidance;
pub(crate) mod cooldowns;
pub(crate) mod disks;
pub(crate) mod failures;
pub(crate) mod fleet_limit;
pub(crate) mod interruptions;
pub(crate) mod protection;
pub(crate) mod shapes;
pub(crate) mod unavailable;

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::{ClusterId, Machine, UnixNanos};

use self::avoidance::Avoidance;
use self::cooldowns::Cooldowns;
use self::failures::Failures;
use self::fleet_limit::FleetLimit;
use self::protection::Protection;
use self::shapes::Shapes;
use self::unavailable::Unavailability;
use crate::control::state::context::Context;
use crate::control::state::inventory::record::offering_of;
use crate::control::state::ownership::Ownership;
use crate::control::state::sessions::{FIRST_ROLLUP_TIMEOUT, Sessions};

/// Inputs of a machine's eligibility. After changing one, refresh the affected machines with `EngineSync`.
#[derive(Debug, Default)]
pub(crate) struct Restrictions {
    pub(crate) avoidance: Avoidance,
    pub(crate) cooldowns: Cooldowns,
    pub(crate) failures: Failures,
    pub(crate) fleet_limit: FleetLimit,
    pub(crate) shapes: Shapes,
    pub(crate) protection: Protection,
    pub(crate) unavailable: Unavailability,
    /// The providers that erase a host's disks between two clusters.
    pub(crate) wiping_providers: BTreeSet<Arc<str>>,
}

impl Restrictions {
    /// Whether the provider has just refused a slot's offering, or says that it would.
    pub(crate) fn is_out_of_stock(&self, slot: &Machine, now: UnixNanos) -> bool {
        self.cooldowns.is_out_of_stock(&offering_of(slot), now) || self.unavailable.obstacle(slot).is_some()
    }

    /// Whether any offering may be out of stock or withheld after failures.
    pub(crate) fn may_withhold_offerings(&self, now: UnixNanos) -> bool {
        self.cooldowns.stock_outs(now).next().is_some()
            || !self.unavailable.is_empty()
            || self.failures.iter().next().is_some()
    }

    /// Whether the cluster's operator has just reconnected, so that its demand is out of date and about to be replaced.
    pub(crate) fn awaits_rollup(&self, sessions: &Sessions, now: UnixNanos, cluster: &ClusterId) -> bool {
        self.protection.silent_since.get(cluster).is_some_and(Option::is_some)
            && sessions.opened(cluster).is_some_and(|opened| now.since(opened) < FIRST_ROLLUP_TIMEOUT)
    }

    /// Whether the machines of a cluster cannot be preempted.
    pub(crate) fn is_protected(
        &self,
        ctx: &Context,
        ownership: &Ownership,
        now: UnixNanos,
        cluster: &ClusterId,
    ) -> bool {
        self.protection.since(now, ctx.config.silent_cluster_protection, cluster).is_some()
            || !ownership.serves(cluster)
    }
}
