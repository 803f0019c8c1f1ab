//! The behaviour of the public providers in `intUnderflow/bigfleet-providers`, as read in their source.
//!
//! Their ids contain `/`. Create returns before the host has booted, and Configure and Drain each try once to reach
//! the host. They do not notice a host that has vanished, and they never release a Failed machine.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::MachineId;
use tokio::time::Instant;

use crate::backend::Error;
use crate::instance::Instance;

/// Which hosts can be reached.
#[derive(Debug, Default)]
pub(super) struct Hosts {
    boot_time: Duration,
    booted_at: BTreeMap<MachineId, Instant>,
    vanished: BTreeSet<MachineId>,
}

impl Hosts {
    pub(super) fn new(boot_time: Duration) -> Self {
        Self { boot_time, ..Self::default() }
    }

    pub(super) fn created(&mut self, id: &MachineId) {
        self.vanished.remove(id);
        self.booted_at.insert(id.clone(), Instant::now() + self.boot_time);
    }

    /// Returns whether the host still existed.
    pub(super) fn vanish(&mut self, id: &str) -> bool {
        self.vanished.insert(MachineId::trusted(id))
    }

    pub(super) fn connect(&self, id: &MachineId) -> Result<(), Error> {
        if self.vanished.contains(id) {
            Err(Error::new("cannot connect to the host: no route to host"))
        } else if self.booted_at.get(id).is_some_and(|at| Instant::now() < *at) {
            Err(Error::new("cannot connect to the host: connection refused"))
        } else {
            Ok(())
        }
    }
}

/// Gives a machine an id of the form `PROVIDER/CAPACITY-TYPE/INSTANCE-TYPE/ZONE/NAME`.
pub(super) fn renamed(provider: &str, instance: Instance) -> Instance {
    let Instance { capacity_type, instance_type, zone, id, .. } = &instance;
    Instance { id: format!("{provider}/{}/{instance_type}/{zone}/{id}", capacity_type.name()), ..instance }
}
