//! Decides when to release the machines that the engine leaves alone although no cluster can use them: Failed ones,
//! the hosts of dead nodes whose capacity type has no idle hold, and the machines of a released cluster.

use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, MachineState, UnixNanos};

use crate::control::handler::handler;
use crate::control::state::inventory::record::{Record, Release};
use crate::control::state::ownership::evidence::Account;
use crate::control::state::{Context, Inventory, Ownership, Placement, Sessions};

/// How long a provider has to release a Failed machine before it is called again.
const CALL_AGAIN_AFTER: Duration = Duration::from_secs(300);

handler! {
    /// Plans the releases of unusable machines.
    struct UnusableMachines {
        reads { ctx: Context, inventory: Inventory, ownership: Ownership, sessions: Sessions, placement: Placement }
    }
}

impl UnusableMachines<'_> {
    /// The actions that are due, by machine id.
    pub(crate) fn actions(&self, now: UnixNanos) -> Vec<Action> {
        let action = |record: &Record| Some(self.action(record, self.next_step(now, record)?));
        self.inventory.unusable().filter(|record| record.in_flight.is_none()).filter_map(action).collect()
    }

    /// The Reclaims for the clusters that an administrator has released.
    pub(crate) fn of_released_clusters(&self) -> Vec<Action> {
        let ids = self
            .ownership
            .evidence
            .with_account(Account::Released)
            .flat_map(|cluster| self.inventory.of(cluster));
        let is_due =
            |record: &&Record| record.state() == MachineState::Configured && record.in_flight.is_none();
        let records = ids.filter_map(|id| self.inventory.get(id)).filter(is_due);
        records.map(|record| self.action(record, ActionKind::Reclaim)).collect()
    }

    fn action(&self, record: &Record, kind: ActionKind) -> Action {
        let drains = kind == ActionKind::Reclaim;
        Action {
            kind,
            machine: record.machine.id.clone(),
            cluster: record.machine.cluster.clone().filter(|_| drains),
            need: None,
            need_key: None,
            grace: if drains { self.ctx.config.policy.reclaim_grace } else { Duration::ZERO },
            preemptor_priority: 0,
        }
    }

    /// The next step in the release of an unusable machine, if one is due.
    pub(crate) fn next_step(&self, now: UnixNanos, record: &Record) -> Option<ActionKind> {
        let was_just_called =
            matches!(record.extra().release, Release::Called(at) if now.since(at) < CALL_AGAIN_AFTER);
        // There is no host to inspect and no pod to protect.
        if record.machine.is_refused() {
            return (!was_just_called).then_some(ActionKind::Delete);
        }
        let hold = self.ctx.config.release_failed_after?;
        if record.state() == MachineState::Idle {
            // Its containers may still run, and the operator cannot let their pods start elsewhere until they stop.
            let is_left_to_engine = self.ctx.idle_hold(record).is_some();
            return (!is_left_to_engine).then_some(ActionKind::Delete);
        }
        if !self.inventory.releases_failed.contains(record.machine.provider())
            || now.since(record.state_since) < hold
            || was_just_called
        {
            return None;
        }
        match &record.machine.cluster {
            Some(cluster) if !self.ownership.evidence.is_released(cluster) => {
                self.step_in_cluster(now, record, cluster)
            }
            _ => Some(ActionKind::Delete),
        }
    }

    /// A machine can fail after its node has joined, so the node may run pods.
    fn step_in_cluster(&self, now: UnixNanos, record: &Record, cluster: &ClusterId) -> Option<ActionKind> {
        let session = self.sessions.of(cluster).filter(|_| self.ownership.serves(cluster))?;
        let release = record.extra().release;
        let Some(report) = self.placement.reports.get(cluster) else {
            return match release {
                Release::NotBegun => Some(ActionKind::Reclaim),
                Release::Draining(at) if now.since(at) < self.ctx.config.policy.reclaim_grace => None,
                Release::Draining(_) | Release::Called(_) => Some(ActionKind::Delete),
            };
        };
        let was_just_asked =
            matches!(release, Release::Draining(at) if now.since(at) < self.ctx.pause_after_refusal());
        let node_use = self.placement.reports.node_use(cluster, &record.machine.id);
        match node_use.filter(|_| report.position.session == session)? {
            NodeUse::Drained | NodeUse::Failed => Some(ActionKind::Delete),
            NodeUse::Empty | NodeUse::Movable if !was_just_asked => Some(ActionKind::Reclaim),
            _ => None,
        }
    }
}
