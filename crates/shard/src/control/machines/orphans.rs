//! Finds the hosts that still run although their provider has none, as after it was renamed or lost its store.
//!
//! A Ready Node proves that its host runs. The operator reports such Nodes in every session, so an orphan stays known across
//! restarts, until its Node is gone or no longer Ready.

use std::collections::BTreeSet;

use bigfleet_types::{ClusterId, MachineId, MachineState, UnixNanos};
use tracing::warn;

use crate::control::handler::handler;
use crate::control::machines::disputes::NODE_FAILS_WITHIN;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::host::Host;
use crate::control::state::inventory::record::Record;
use crate::control::state::ownership::evidence::Leftover;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Ownership, Placement, Providers, Reconcile, Restrictions,
    Sessions, Tombstones,
};

handler! {
    /// Compares the Ready Nodes of released machines with the providers' records.
    struct OrphanFinder {
        reads {
            ctx: Context,
            restrictions: Restrictions,
            sessions: Sessions,
            providers: Providers,
            reconcile: Reconcile,
        }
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

impl OrphanFinder<'_> {
    /// Replaces the machines that have left a cluster and still have a Ready Node in it.
    pub(crate) fn set_leftovers(
        &mut self,
        now: UnixNanos,
        cluster: &ClusterId,
        machines: BTreeSet<MachineId>,
    ) {
        // In a dry run another shard releases the machines.
        if self.ctx.config.dry_run {
            return;
        }
        let leftovers = &mut self.ownership.evidence.leftovers;
        leftovers.retain(|id, leftover| leftover.cluster != *cluster || machines.contains(id));
        for id in machines {
            leftovers.entry(id).or_insert_with(|| Leftover {
                cluster: cluster.clone(),
                since: now,
                is_unlisted: false,
            });
        }
    }

    /// Call it before a decision.
    pub(crate) fn review_orphans(&mut self, now: UnixNanos) {
        let mut leftovers = std::mem::take(&mut self.ownership.evidence.leftovers);
        for (id, leftover) in &mut leftovers {
            let Some(record) = self.inventory.get(id) else {
                if let Some(has_host) = self.is_listed_with_host(id) {
                    leftover.is_unlisted = !has_host && now.since(leftover.since) >= NODE_FAILS_WITHIN;
                }
                continue;
            };
            leftover.is_unlisted = false;
            if has_outlived_its_record(now, record, leftover) {
                warn!(
                    machine = %id, cluster = %leftover.cluster,
                    "the machine's node is Ready, although the provider has no host for it; terminate that host at the \
                     platform"
                );
                MachineUpdater!(self).change(now, id, |record| record.host = Host::Orphaned);
            }
        }
        // The operator reports the Node only after it has learnt of the release.
        let has_ended = |id: &&MachineId| {
            let is_reported =
                |record: &Record| now.since(record.state_since) >= self.ctx.config.cycle_interval;
            !leftovers.contains_key(*id) && self.inventory.get(id).is_some_and(is_reported)
        };
        for id in Vec::from_iter(self.inventory.orphaned().iter().filter(has_ended).cloned()) {
            MachineUpdater!(self).change(now, &id, |record| record.host = Host::Unknown);
        }
        self.ownership.evidence.leftovers = leftovers;
    }

    /// For a machine outside the inventory, which may be another shard's. `None` while its provider's List is not at hand.
    fn is_listed_with_host(&self, id: &MachineId) -> Option<bool> {
        let Some(at) = self.providers.routes.of_machine(id.as_str()) else { return Some(false) };
        let lists = &self.reconcile.sources[at].lists;
        let has_host = lists.known.get(id).is_some_and(|machine| machine.state != MachineState::Speculative);
        (lists.last.is_some() && lists.at.is_some()).then_some(has_host)
    }
}

fn has_outlived_its_record(now: UnixNanos, record: &Record, leftover: &Leftover) -> bool {
    record.state() == MachineState::Speculative
        && match record.host {
            Host::Unknown => true,
            // The provider has confirmed its end, and Kubernetes takes a while to notice.
            Host::Empty => now.since(record.state_since.max(leftover.since)) >= NODE_FAILS_WITHIN,
            _ => false,
        }
}
