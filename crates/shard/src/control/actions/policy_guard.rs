//! Checks a preemption against the victim's floor and preemption rate.
//!
//! The engine does the same for its own decision. It does not know the drains for other shards, nor the victims that
//! are still Configured while their operator is being told.

use bigfleet_engine::ActionKind;
use bigfleet_engine::fleet_policy::{Measure, PreemptionRate};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, Machine, MachineState, UnixNanos};

use crate::control::handler::handler;
use crate::control::state::{Context, Inventory, Operators, Placement};

handler! {
    /// Applies the fleet policy to victims.
    struct PolicyGuard {
        reads { ctx: Context, inventory: Inventory, placement: Placement, operators: Operators }
    }
}

impl PolicyGuard<'_> {
    /// Whether a Configured machine may be preempted now, together with the machines `also`.
    pub(crate) fn may_lose(&self, now: UnixNanos, machine: &Machine, also: &[&Machine]) -> bool {
        let Some((usage, cluster)) = self.inventory.usage().zip(machine.cluster.as_ref()) else {
            return true;
        };
        let Some(rules) = self.ctx.fleet_policy.rules(cluster) else { return true };
        let also = || also.iter().copied().filter(|other| other.cluster == machine.cluster);
        let keeps_floor = |(measure, floor): (&Measure, &i64)| {
            let leaving = self.instructed(cluster).chain(also()).chain([machine]);
            let left = leaving.fold(usage.cluster(cluster).bound.get(measure), |left, one| {
                left.saturating_sub(measure.of(one))
            });
            measure.of(machine) == 0 || left >= *floor
        };
        let has_token = |rate| {
            let taken = also().filter(|other| self.rate_for(other).is_some()).count();
            usize::try_from(usage.may_lose(cluster, rate, now)).is_ok_and(|tokens| tokens > taken)
        };
        rules.floor.iter().all(keeps_floor) && self.rate_for(machine).is_none_or(has_token)
    }

    /// The rate that the machine's preemption counts against. Only a node report shows that it runs no pod.
    pub(crate) fn rate_for(&self, machine: &Machine) -> Option<PreemptionRate> {
        let cluster = machine.cluster.as_ref()?;
        let node_use = self.placement.reports.node_use(cluster, &machine.id);
        let has_pods = !matches!(node_use, Some(NodeUse::Empty | NodeUse::Drained));
        self.ctx.fleet_policy.rules(cluster)?.preemption_rate.filter(|_| has_pods)
    }

    /// The cluster's victims whose instruction has not been acknowledged.
    fn instructed(&self, cluster: &ClusterId) -> impl Iterator<Item = &Machine> {
        let records = self.operators.requests.of(cluster).iter().filter_map(|id| self.inventory.get(id));
        records
            .filter(|record| {
                let work = record.in_flight.as_ref().and_then(|in_flight| in_flight.work.as_ref());
                record.state() == MachineState::Configured
                    && work.is_some_and(|work| work.kind() == ActionKind::Preempt)
            })
            .map(|record| &*record.machine)
    }
}
