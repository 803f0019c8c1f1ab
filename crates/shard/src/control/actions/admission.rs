//! Checks whether a decided action may start. A safety limit that blocks single actions belongs here.

use bigfleet_engine::{Action, ActionKind};
use bigfleet_proto::names::pod_hash;
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, Machine, MachineState, UnixNanos, keys};
use tracing::debug;

use crate::control::actions::host_guard::HostGuard;
use crate::control::actions::policy_guard::PolicyGuard;
use crate::control::handler::handler;
use crate::control::state::denial::Denial;
use crate::control::state::inventory::operation::Operation;
use crate::control::state::inventory::record::Record;
use crate::control::state::ownership::cluster_view::ClusterView;
use crate::control::state::ownership::evidence::Account;
use crate::control::state::placement::proposals::ReclaimStep;
use crate::control::state::sessions::ABSENT_AFTER;
use crate::control::state::{Context, Inventory, Operators, Ownership, Placement, Restrictions, Sessions};

const UNSEEN_TAINTS: &str = "the operator has not seen the machine's taints";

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
        self.admits(now, action)
    }

    /// Whether [`Self::check`] passes. Logs a denial.
    pub(crate) fn admits(&self, now: UnixNanos, action: &Action) -> bool {
        let Some(record) = self.inventory.get(&action.machine) else { return false };
        let denial = self.check(now, record, action).err();
        if let Some(denial) = &denial {
            debug!(machine = %action.machine, kind = action.kind.name(), "action not started: {denial}");
        }
        denial.is_none()
    }

    /// Checks what the engine does not know, and what has changed since it decided.
    ///
    /// # Errors
    /// Why the action must not start now.
    pub(crate) fn check(&self, now: UnixNanos, record: &Record, action: &Action) -> Result<(), Denial> {
        if self.awaits_clusters(now) {
            return Err(Denial::Starting);
        }
        let operation = match action.kind {
            ActionKind::Provision => Operation::Create,
            ActionKind::Bootstrap => Operation::Configure,
            ActionKind::Reclaim | ActionKind::Preempt => Operation::Drain,
            ActionKind::Delete => Operation::Delete,
        };
        // The call asks again, so this permit is not kept.
        let _permit = HostGuard!(self).permit(record, operation)?;
        deny_if(record.is_cooling_down(now), "the machine is cooling down")?;
        deny_if(!self.ownership.owns(&record.machine), "the machine belongs to another shard")?;
        if record.state() == MachineState::Failed {
            // A release does not depend on the provider's support for Drain or Delete.
            return Ok(());
        }
        let machine = &record.machine;
        deny_if(
            self.restrictions.cooldowns.is_unsupported(operation, machine),
            "the provider lacks this call",
        )?;
        if let Some(key) = &action.need_key {
            self.cluster_view(now, &key.cluster).may_gain(&key.cluster)?;
            let is_usable = self.sessions.providers_of(&key.cluster).contains(machine.provider());
            deny_if(!is_usable, "the cluster does not use this provider")?;
            deny_if(
                self.operators.bootstraps.is_refused(key, machine, now),
                "the operator refuses to bootstrap it",
            )?;
        }
        let is_admitted =
            self.restrictions.failures.admits(now, action, machine) || self.drains_dead_node(action);
        deny_if(!is_admitted, "a breaker is open")?;
        match (action.kind, &action.cluster) {
            (ActionKind::Provision, Some(cluster)) => self.check_provision(now, machine, action, cluster),
            (ActionKind::Bootstrap, Some(cluster)) => self.check_bootstrap(now, record, cluster),
            (ActionKind::Reclaim, Some(cluster)) => self.check_reclaim(now, machine, cluster),
            (ActionKind::Preempt, Some(cluster)) => self.check_preempt(now, machine, action, cluster),
            (ActionKind::Delete, _) | (_, None) => Ok(()),
        }
    }

    fn check_provision(
        &self,
        now: UnixNanos,
        slot: &Machine,
        action: &Action,
        cluster: &ClusterId,
    ) -> Result<(), Denial> {
        if self.awaits_held_hosts(now) {
            return Err(Denial::AwaitsHeldHosts);
        }
        deny_if(self.has_unseen_taints(cluster, slot), UNSEEN_TAINTS)?;
        deny_if(self.restrictions.is_out_of_stock(slot, now), "the offering is out of stock")?;
        deny_if(!self.ownership.may_buy(action, slot), "the quota is used up")?;
        let is_kept = self.restrictions.fleet_limit.keeps_room_from(self.ctx, action, slot);
        deny_if(
            is_kept,
            "the room under the fleet's limit or in the reservation is kept for a higher priority",
        )
    }

    fn check_bootstrap(&self, now: UnixNanos, record: &Record, cluster: &ClusterId) -> Result<(), Denial> {
        deny_if(self.has_unseen_taints(cluster, &record.machine), UNSEEN_TAINTS)?;
        let has_foreign_disk = self.restrictions.has_foreign_disk(self.ctx, record, cluster);
        deny_if(has_foreign_disk, "the host has the disk of a cluster outside this one's trust group")?;
        deny_if(self.operators.bootstraps.is_paused(cluster, now), "the operator does not answer")?;
        let booted_at = record.booted_at(self.ctx.config.configure_delay);
        deny_if(booted_at.is_some_and(|at| now < at), "the host is booting")
    }

    fn check_reclaim(&self, now: UnixNanos, machine: &Machine, cluster: &ClusterId) -> Result<(), Denial> {
        let waits = self.sessions.of(cluster).is_some()
            && self.placement.reclaim_step(self.ctx, self.sessions, now, cluster, &machine.id)
                == ReclaimStep::Wait;
        deny_if(waits, "the operator has not emptied the node")
    }

    fn check_preempt(
        &self,
        now: UnixNanos,
        victim: &Machine,
        action: &Action,
        cluster: &ClusterId,
    ) -> Result<(), Denial> {
        let is_protected = self.restrictions.is_protected(self.ctx, self.ownership, now, cluster);
        deny_if(is_protected, "the victim's cluster is silent")?;
        deny_if(
            !PolicyGuard!(self).may_lose(now, victim, &[]),
            "the victim's floor or preemption rate is reached",
        )?;
        let Some(key) = &action.need_key else { return Ok(()) };
        if self.awaits_held_hosts(now) {
            return Err(Denial::AwaitsHeldHosts);
        }
        // A Preempt must not evict pods for a cluster that cannot take the machine.
        let cannot_join = self.operators.cannot_join(self.ctx, self.sessions, now, &key.cluster);
        deny_if(cannot_join, "no machine can join the preemptor's cluster")
    }

    fn cluster_view(&self, now: UnixNanos, cluster: &ClusterId) -> ClusterView {
        let (ownership, evidence) = (self.ownership, &self.ownership.evidence);
        let gets = ownership.unverified_claims().filter(|claimant| *claimant == cluster).count();
        if evidence.is_released(cluster) {
            ClusterView::Released
        } else if ownership.is_unverified(cluster) {
            ClusterView::Unverified
        } else if ownership.is_served_elsewhere(self.inventory, cluster) {
            ClusterView::Elsewhere
        } else if evidence.clusters.get(cluster).is_some_and(|known| known.may_have_grown) {
            ClusterView::MayHaveGrown
        } else if gets > 0 {
            ClusterView::Reconciling { gets }
        } else if !self.restrictions.protection.silent_since.contains_key(cluster) {
            ClusterView::Unheard
        } else if self.restrictions.awaits_rollup(self.sessions, now, cluster) {
            ClusterView::Reconnecting
        } else {
            ClusterView::Known
        }
    }

    /// See `Config::reconnect_wait`.
    fn awaits_clusters(&self, now: UnixNanos) -> bool {
        let is_early = |started| now.since(started) < self.ctx.config.reconnect_wait;
        !self.ownership.absent.is_empty() && self.restrictions.protection.started.is_some_and(is_early)
    }

    /// Whether Idle hosts are held for a cluster that may still be reconnecting after the shard's start. A drain just
    /// before a crash is enough to cause that, so the hosts are usually free and will meet the demand.
    fn awaits_held_hosts(&self, now: UnixNanos) -> bool {
        let (evidence, protection) = (&self.ownership.evidence, &self.restrictions.protection);
        evidence.holds_idle_hosts
            && protection.started.is_some_and(|started| now.since(started) < ABSENT_AFTER)
            && evidence
                .with_account(Account::Unaccounted)
                .any(|cluster| !protection.silent_since.contains_key(cluster))
    }

    /// Rows exclude only the taints that their operator knows of, so a machine with new ones waits for the next roll-up.
    fn has_unseen_taints(&self, cluster: &ClusterId, machine: &Machine) -> bool {
        let known = machine.launch.taints.as_ref().zip(self.placement.reports.get(cluster));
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
            node_use(cluster) == Some(NodeUse::Failed) || self.ownership.evidence.is_released(cluster)
        };
        action.kind == ActionKind::Reclaim && action.cluster.as_ref().is_some_and(is_dead)
    }
}

fn deny_if(condition: bool, reason: &'static str) -> Result<(), Denial> {
    if condition { Err(Denial::Restricted(reason)) } else { Ok(()) }
}
