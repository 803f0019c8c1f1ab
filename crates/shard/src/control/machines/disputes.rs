//! Keeps a machine in its cluster while only the provider says that it has left.
//!
//! A provider that has lost its store lists running hosts as Idle. Believing it would cordon their nodes and delete the
//! hosts. A disputed machine instead stays Configured, until the cluster confirms the provider's record or the machine
//! is drained in the usual way.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, UnixNanos};
use tracing::warn;

use crate::control::effects::messages::OperatorSender;
use crate::control::handler::handler;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::host::{Concession, Dispute, Host};
use crate::control::state::inventory::record::Record;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Ownership, Placement, Restrictions, Sessions, Tombstones,
};

/// How long after its Configure a host may get a Ready Node.
pub(crate) const MAY_JOIN_WITHIN: Duration = Duration::from_secs(120);
/// How long after the loss of its host a Node may still be Ready. One that fails later may only be cut off.
pub(crate) const NODE_FAILS_WITHIN: Duration = Duration::from_secs(120);

handler! {
    /// Opens and closes disputes.
    struct DisputeHandler {
        reads { ctx: Context, restrictions: Restrictions, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
        }
    }
}

impl DisputeHandler<'_> {
    /// Compares a machine with the provider's record, or with its absence. Returns whether that is overruled.
    pub(crate) fn review(&mut self, now: UnixNanos, id: &MachineId, reported: Option<&Machine>) -> bool {
        let Some(record) = self.inventory.get(id).filter(|record| record.state() == MachineState::Configured)
        else {
            return false;
        };
        let is_rebound = reported.is_some_and(|theirs| theirs.cluster.is_some());
        let before = record.host.dispute();
        let after = match (self.is_in_doubt(record, reported), before) {
            (true, _) => record.host.contradicted(now, is_rebound),
            (false, Some(_)) => Host::Serving,
            (false, None) => return false,
        };
        let is_overruled = after.is_disputed();
        if after != record.host {
            if before.is_none() {
                warn!(
                    machine = %id, cluster = record.machine.cluster.as_ref().map_or("", ClusterId::as_str),
                    reported = reported.map_or("missing", |theirs| theirs.state.name()),
                    "the provider no longer has this machine in its cluster, although it was not drained; keeping it \
                     there while its node may run pods. Check whether the provider has lost its store"
                );
            }
            MachineUpdater!(self).change(now, id, |record| record.host = after);
            self.tell_operator(id);
        }
        is_overruled
    }

    fn is_in_doubt(&self, record: &Record, reported: Option<&Machine>) -> bool {
        let has_left = |theirs: &Machine| match theirs.state {
            MachineState::Idle | MachineState::Speculative => true,
            MachineState::Configured => theirs.cluster != record.machine.cluster,
            _ => false,
        };
        // In a dry run, and for a cluster that this shard does not serve, another shard drains the machines.
        let cluster = record.machine.cluster.as_ref().filter(|_| reported.is_none_or(has_left));
        cluster.is_some_and(|cluster| {
            // Without evidence, nothing would end a dispute about a host that is really gone.
            let has_host = reported.is_some_and(|theirs| theirs.state == MachineState::Idle);
            !self.ctx.config.dry_run
                && self.ownership.serves(cluster)
                && (has_host || self.ownership.has_evidence(cluster))
        })
    }

    /// Returns a machine that the provider has in no cluster to the one that has its node.
    pub(crate) fn restore(&mut self, now: UnixNanos, id: &MachineId, cluster: &ClusterId) {
        warn!(
            machine = %id, %cluster,
            "the cluster has a Ready node on a machine that the provider has in no cluster; keeping it there. Check \
             whether the provider has lost its store"
        );
        MachineUpdater!(self).change(now, id, |record| {
            let machine = Arc::make_mut(&mut record.machine);
            (machine.state, machine.cluster) = (MachineState::Configured, Some(cluster.clone()));
            machine.last_error = Arc::default();
            record.host = Host::restored(now);
        });
    }

    /// Lets restored machines be preempted or reclaimed once the engine knows what runs on them, or their cluster is
    /// released.
    pub(crate) fn review_unreported(&mut self, now: UnixNanos) {
        let reports = &self.placement.reports;
        let is_reported = |id: &&MachineId| {
            let record =
                self.inventory.get(id).filter(|one| one.host.dispute().is_some_and(|it| it.is_unreported));
            record.and_then(|record| record.machine.cluster.as_ref()).is_some_and(|cluster| {
                match reports.applied.get(cluster) {
                    _ if self.ownership.evidence.is_released(cluster) => true,
                    Some(report) => report.nodes.contains_key(*id),
                    None => self.restrictions.protection.silent_since.get(cluster) == Some(&None),
                }
            })
        };
        for id in Vec::from_iter(self.inventory.disputed().iter().filter(is_reported).cloned()) {
            self.edit(now, &id, |dispute| dispute.is_unreported = false);
        }
    }

    /// Records whether the cluster agrees with the provider's record.
    pub(crate) fn set_concession(&mut self, now: UnixNanos, id: &MachineId, concession: Concession) {
        let dispute = self.inventory.get(id).and_then(|record| record.host.dispute());
        if dispute.is_some_and(|dispute| dispute.concession != concession) {
            self.edit(now, id, |dispute| dispute.concession = concession);
        }
    }

    fn edit(&mut self, now: UnixNanos, id: &MachineId, edit: impl FnOnce(&mut Dispute)) {
        MachineUpdater!(self).change(now, id, |record| {
            if let Host::Disputed(dispute) = &mut record.host {
                edit(dispute);
            }
        });
    }

    fn tell_operator(&mut self, id: &MachineId) {
        let Some(record) = self.inventory.get(id).filter(|record| record.in_flight.is_none()) else { return };
        let machine = record.machine.clone();
        // The update would cancel a proposal.
        if let Some(cluster) = machine.cluster.as_ref().filter(|of| !self.placement.proposals.is_open(of, id))
        {
            OperatorSender!(self).send_node_state(cluster, &machine, machine.state);
        }
    }
}
