//! Describes the fleet policy and how much of it is in use.

use bigfleet_engine::fleet_policy::{Bounds, Measure, Tally};
use bigfleet_proto::v1alpha1::{BoundUse, ClusterPolicy, PolicyStatus};
use bigfleet_types::{ClusterId, Resources, UnixNanos};

use crate::control::handler::handler;
use crate::control::state::{BufferedEngine, Context, Demand, Inventory, Ownership, Placement, Sessions};
use crate::convert::{count, dollars};

/// The most names in a list of clusters in a status.
const NAMED: usize = 100;

fn uses(bounds: &Bounds, tally: &Tally) -> Vec<BoundUse> {
    bounds.iter().map(|(measure, bound)| bound_use(measure, *bound, tally.get(measure))).collect()
}

pub(super) fn bound_use(measure: &Measure, bound: i64, used: i64) -> BoundUse {
    // In billionths of the unit, and as text.
    let show = |amount: i64| match measure {
        Measure::Dollars => (amount.into(), dollars(amount.into()).to_string()),
        Measure::Resource(name) => {
            let quantity = Resources::quantity(name.as_str(), amount);
            (quantity.nano(), quantity.to_string())
        }
        _ => (i128::from(amount) * 1_000_000_000, amount.to_string()),
    };
    let ((bound, bound_text), (used, used_text)) = (show(bound), show(used));
    let measure = match measure {
        Measure::Dollars => "dollarsPerHour",
        Measure::Resource(name) => name.as_str(),
        _ => "machines",
    };
    BoundUse {
        measure: measure.to_owned(),
        bound: dollars(bound),
        used: dollars(used),
        bound_text,
        used_text,
    }
}

handler! {
    /// Reads the fleet policy for inspection.
    struct PolicyView {
        reads {
            ctx: Context,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            sessions: Sessions,
            demand: Demand,
            placement: Placement,
        }
    }
}

impl PolicyView<'_> {
    pub(crate) fn status(&self) -> PolicyStatus {
        let mut status = self.ctx.fleet_policy.file.clone();
        if let Some((policy, usage)) = self.ctx.fleet_policy.in_force.as_ref().zip(self.inventory.usage()) {
            status.fleet_limits = uses(&policy.fleet_limits, usage.fleet());
            status.unknown_clusters = self.unknown_clusters().take(NAMED).map(ToString::to_string).collect();
            status.unknown_cluster_count = count(self.unknown_clusters().count());
        }
        if !status.is_limited {
            let reported = self.demand.iter().map(|(cluster, _)| cluster);
            let (limited, mut unlimited): (Vec<_>, Vec<_>) =
                reported.partition(|cluster| self.is_limited(cluster));
            unlimited.sort_unstable();
            status.limited_cluster_count = count(limited.len());
            status.unlimited_cluster_count = count(unlimited.len());
            status.unlimited_clusters = unlimited.iter().take(NAMED).map(ToString::to_string).collect();
        }
        status
    }

    /// Whether a cluster's entry in the policy, its pools, or a quota at every provider bounds what it can get.
    fn is_limited(&self, cluster: &ClusterId) -> bool {
        let has_quota =
            |provider| self.ownership.quotas.slices.iter().any(|usage| usage.provider == Some(provider));
        self.ctx.fleet_policy.rules(cluster).is_some_and(|rules| !rules.limits.is_empty())
            || self.placement.reports.get(cluster).is_some_and(|known| known.report.pools_are_limited)
            || self.ownership.routes.all().all(has_quota)
    }

    /// The clusters that the policy names and of which this shard has seen no session or machine.
    pub(crate) fn unknown_clusters(&self) -> impl Iterator<Item = &ClusterId> {
        let policy = self.ctx.fleet_policy.in_force.iter().filter(|_| self.ctx.cycle > 0);
        policy.flat_map(|policy| policy.clusters.keys()).filter(|cluster| {
            self.sessions.of(cluster).is_none()
                && self.demand.get(cluster).is_none()
                && self.inventory.of(cluster).next().is_none()
                && self.ownership.presumed_owner(cluster).is_none()
        })
    }

    /// `None` without a policy.
    pub(crate) fn of_cluster(&self, now: UnixNanos, cluster: &ClusterId) -> Option<ClusterPolicy> {
        let (rules, usage) = self.ctx.fleet_policy.rules(cluster).zip(self.inventory.usage())?;
        let (rate, types) = (rules.preemption_rate, rules.capacity_types.iter().flatten());
        let mut restraints = self.engine.last().restraints.iter();
        let restraint =
            restraints.find(|(key, _)| key.cluster == *cluster && !self.demand.is_replacement(key));
        Some(ClusterPolicy {
            limits: uses(&rules.limits, &usage.cluster(cluster).all),
            floor: uses(&rules.floor, &usage.cluster(cluster).bound),
            max_priority: rules.max_priority,
            preemption_machines: rate.map(|rate| rate.machines.into()),
            preemption_seconds: rate.map_or(0.0, |rate| rate.per.as_secs_f64()),
            preemption_available: rate.map_or(0, |rate| usage.may_lose(cluster, rate, now).into()),
            spare_pinned: rules.spare_pinned,
            capacity_types: types.filter_map(|kind| kind.label()).map(str::to_owned).collect(),
            restraint: restraint.map(|(_, restraint)| restraint.to_string()).unwrap_or_default(),
        })
    }
}
