//! Checks whether a decided action may start. A safety limit that blocks single actions belongs here.

use bigfleet_engine::{Action, ActionKind};
use bigfleet_proto::names::pod_hash;
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, Machine, MachineState, NeedKey, UnixNanos, keys};

use crate::control::actions::host_guard::HostGuard;
use crate::control::actions::policy_guard::PolicyGuard;
use crate::control::handler::handler;
use crate::control::state::inventory::operation::Operation;
use crate::control::state::inventory::record::Record;
use crate::control::state::placement::proposals::ReclaimStep;
use crate::control::state::sessions::ABSENT_AFTER;
use crate::control::state::{Context, Inventory, Operators, Ownership, Placement, Restrictions, Sessions};

handler! {
    /// Checks actions against state that the engine does not have.
    struct Admission {
        reads {
            ctx: Context,
            inventory: Inventory,
            ownership: Ownership,
            restrictions: Restrictions,
            sessions: Sessions,
            placement: Placement,
            operators: Operators,
        }
    }
}

impl Admission<'_> {
    /// Whether the action still matches the machine's state and may be queued. Counts the actions that are
    /// dropped.
    pub(crate) fn is_dispatchable(&self, now: UnixNanos, action: &Action) -> bool {
        let Some(record) = self.inventory.get(&action.machine) else { return false };
        let machine = &record.machine;
        let fits = match action.kind {
            ActionKind::Bootstrap | ActionKind::Delete => machine.state == MachineState::Idle,
            ActionKind::Provision => machine.state == MachineState::Speculative,
            ActionKind::Reclaim | ActionKind::Preempt => {
                machine.state == MachineState::Configured && machine.cluster == action.cluster
            }
        };
        if !fits || record.in_flight.is_some() {
            self.ctx.metrics.actions_deduped.inc();
            return false;
        }
        if action.kind == ActionKind::Reclaim
            && action.cluster.as_ref().is_some_and(|cluster| self.sessions.of(cluster).is_none())
        {
            self.ctx.metrics.reclaims_deferred_no_session.inc();
            return false;
        }
        !self.is_blocked(now, record, action)
    }

    /// Whether a step in the release of an unusable machine may be queued.
    pub(crate) fn admits_release(&self, now: UnixNanos, action: &Action) -> bool {
        self.inventory.get(&action.machine).is_some_and(|record| !self.is_blocked(now, record, action))
    }

    /// Whether the action must not start now, for a reason that the engine does not know or that arose after
    /// it decided.
    pub(crate) fn is_blocked(&self, now: UnixNanos, record: &Record, action: &Action) -> bool {
        let operation = match action.kind {
            ActionKind::Provision => Operation::Create,
            ActionKind::Bootstrap => Operation::Configure,
            ActionKind::Reclaim | ActionKind::Preempt => Operation::Drain,
            ActionKind::Delete => Operation::Delete,
        };
        if HostGuard!(self).forbids(record, operation) {
            return true;
        }
        if record.state() == MachineState::Failed {
            // A release does not depend on the provider's support for Drain or Delete.
            return record.is_cooling_down(now) || !self.ownership.owns(&record.machine);
        }
        let is_refused = |key: &NeedKey| {
            self.operators.bootstraps.is_refused(key, &record.machine, now)
                || !self.sessions.providers_of(&key.cluster).contains(record.machine.provider())
        };
        if record.is_cooling_down(now)
            || !self.ownership.owns(&record.machine)
            || self.restrictions.cooldowns.is_unsupported(operation, &record.machine)
            || action.need_key.as_ref().is_some_and(is_refused)
            || !(self.restrictions.failures.admits(now, action, &record.machine)
                || self.drains_dead_node(action))
        {
            return true;
        }
        let Some(cluster) = &action.cluster else { return false };
        match action.kind {
            ActionKind::Provision | ActionKind::Bootstrap
                if self.may_have_unknown_machines(cluster)
                    || self.restrictions.awaits_rollup(self.sessions, now, cluster)
                    || self.has_unseen_taints(cluster, &record.machine) =>
            {
                true
            }
            ActionKind::Provision => {
                self.restrictions.is_out_of_stock(&record.machine, now)
                    || self.awaits_held_hosts(now)
                    || !self.ownership.may_buy(action, &record.machine)
                    || self.restrictions.fleet_limit.keeps_room_from(self.ctx, action, &record.machine)
            }
            ActionKind::Bootstrap => {
                self.operators.bootstraps.is_paused(cluster, now)
                    || record.booted_at(self.ctx.settings.configure_delay).is_some_and(|at| now < at)
            }
            ActionKind::Reclaim => {
                self.sessions.of(cluster).is_some()
                    && self.placement.reclaim_step(self.ctx, self.sessions, now, cluster, &action.machine)
                        == ReclaimStep::Wait
            }
            // A Preempt must not evict pods for a cluster that cannot take the machine.
            _ => {
                self.restrictions.is_protected(self.ctx, self.ownership, now, cluster)
                    || !PolicyGuard!(self).may_lose(now, &record.machine, &[])
                    || action.need_key.as_ref().is_some_and(|key| {
                        self.operators.cannot_join(self.ctx, self.sessions, now, &key.cluster)
                            || self.restrictions.awaits_rollup(self.sessions, now, &key.cluster)
                            || self.may_have_unknown_machines(&key.cluster)
                            || self.awaits_held_hosts(now)
                    })
            }
        }
    }

    /// Machines that are being looked up, or that may have joined, may already meet the cluster's demand or its floor.
    fn may_have_unknown_machines(&self, cluster: &ClusterId) -> bool {
        self.ownership.evidence.may_have_grown.contains(cluster)
            || self.ownership.unverified_claims().any(|claimant| claimant == cluster)
            // A Get has found its machines at another shard, and the next List ends its session.
            || self.ownership.is_served_elsewhere(self.inventory, cluster)
    }

    /// Whether Idle hosts are held for a cluster that may still be reconnecting after the shard's start. A drain just
    /// before a crash is enough to cause that, so the hosts are usually free and will meet the demand.
    fn awaits_held_hosts(&self, now: UnixNanos) -> bool {
        let (evidence, protection) = (&self.ownership.evidence, &self.restrictions.protection);
        evidence.holds_idle_hosts
            && protection.started.is_some_and(|started| now.since(started) < ABSENT_AFTER)
            && evidence.unaccounted.iter().any(|cluster| !protection.silent_since.contains_key(cluster))
    }

    /// Rows exclude only the taints that their operator knows of, so a machine with new ones waits for the next roll-up.
    fn has_unseen_taints(&self, cluster: &ClusterId, machine: &Machine) -> bool {
        let known = machine.labels.get(keys::TAINTS).zip(self.placement.reports.get(cluster));
        known.is_some_and(|(taints, known)| {
            let offered =
                || self.placement.labels.values(keys::TAINTS, cluster, self.sessions.providers_of(cluster));
            !known.report.known_taints.contains(&pod_hash(taints))
                && known.report.label_keys.iter().any(|key| &**key == keys::TAINTS)
                && offered().values.iter().any(|value| **value == **taints)
        })
    }

    /// A dead node serves no pod, so nothing is lost if its Drain fails too.
    fn drains_dead_node(&self, action: &Action) -> bool {
        let node_use = |cluster| self.placement.reports.node_use(cluster, &action.machine);
        let is_dead = |cluster| {
            node_use(cluster) == Some(NodeUse::Failed) || self.ownership.evidence.released.contains(cluster)
        };
        action.kind == ActionKind::Reclaim && action.cluster.as_ref().is_some_and(is_dead)
    }
}
