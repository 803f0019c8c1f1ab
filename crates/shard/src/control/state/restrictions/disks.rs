//! Keeps a used disk from a cluster that does not trust its last one.
//!
//! A host that can be replaced is deleted on its way to such a cluster. The engine keeps any other host from it.

use bigfleet_engine::Purpose;
use bigfleet_types::{ClusterId, Machine, MachineState, UnixNanos};

use super::Restrictions;
use crate::control::state::context::Context;
use crate::control::state::inventory::operation::Operation;
use crate::control::state::inventory::record::Record;

/// What the engine must know of a machine's disk.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DiskMark<'r> {
    /// See [`bigfleet_types::keys::KEEPS_DISK`].
    Kept,
    /// See [`bigfleet_types::keys::USED_BY`].
    UsedBy(&'r ClusterId),
    /// Its host is being deleted so that a new one can be created. Like a drain, that frees capacity soon.
    Replacing,
}

impl Restrictions {
    /// Whether a machine's disk could take one cluster's data to another that does not trust it.
    pub(crate) fn guards_disk(&self, ctx: &Context, machine: &Machine) -> bool {
        !ctx.fleet_policy.trusts_all && !self.wipes_disk(machine) && !machine.launch.is_single_use
    }

    pub(crate) fn wipes_disk(&self, machine: &Machine) -> bool {
        self.wiping_providers.contains(machine.provider())
    }

    /// Whether a machine has a disk that `cluster` must not get.
    pub(crate) fn has_foreign_disk(&self, ctx: &Context, record: &Record, cluster: &ClusterId) -> bool {
        record.used_by().is_some_and(|user| !ctx.fleet_policy.trusts(user, cluster))
            && self.guards_disk(ctx, &record.machine)
    }

    /// Whether a host may be deleted and created again.
    pub(crate) fn can_replace(&self, ctx: &Context, machine: &Machine) -> bool {
        let has = |operation| !self.cooldowns.is_unsupported(operation, machine);
        ctx.config.policy.idle_hold(machine.capacity_type).is_some()
            && has(Operation::Delete)
            && has(Operation::Create)
    }

    pub(crate) fn disk_mark<'r>(
        &self,
        ctx: &Context,
        now: UnixNanos,
        record: &'r Record,
    ) -> Option<DiskMark<'r>> {
        let machine = &record.machine;
        let is_configured = record.state() == MachineState::Configured;
        if !(is_configured || record.used_by().is_some()) || !self.guards_disk(ctx, machine) {
            return None;
        }
        if is_configured {
            // If no new host can be created, the preemption would evict pods and give nobody a machine.
            let is_replaceable = self.can_replace(ctx, machine)
                && !self.is_out_of_stock(machine, now)
                && !self.failures.withholds(&record.offering());
            (!is_replaceable).then_some(DiskMark::Kept)
        } else if record.state() == MachineState::Deleting && record.extra().purpose != Purpose::None {
            Some(DiskMark::Replacing)
        } else {
            record.used_by().filter(|_| !self.can_replace(ctx, machine)).map(DiskMark::UsedBy)
        }
    }
}
