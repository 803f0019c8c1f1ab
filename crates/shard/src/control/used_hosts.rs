//! The entry points of [`Control`] that save and restore which cluster has used each free host.

use std::collections::BTreeMap;

use bigfleet_types::{ClusterId, MachineId};

use crate::control::driver::Control;

impl Control {
    /// Takes what [`Self::used_hosts`] returned in an earlier process. Call it before the first List.
    pub fn restore_used_hosts(&mut self, users: BTreeMap<MachineId, ClusterId>) {
        self.inventory.saved_users = users;
    }

    /// The last cluster of each host whose provider would not tell a new process of it.
    pub fn used_hosts(&mut self) -> BTreeMap<MachineId, ClusterId> {
        if self.reconcile.is_complete() {
            self.inventory.saved_users.clear();
        }
        let unrecorded = self.inventory.used().filter(|record| {
            let machine = &record.machine;
            machine.last_cluster.is_none()
                && !self.restrictions.wipes_disk(machine)
                && !machine.launch.is_single_use
        });
        let mut users = self.inventory.saved_users.clone();
        users.extend(
            unrecorded.filter_map(|record| Some((record.machine.id.clone(), record.used_by()?.clone()))),
        );
        users
    }
}
