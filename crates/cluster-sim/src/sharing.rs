//! Several shards on one provider. The caller creates their cores and simulates their disks and coordinator.

use bigfleet_shard::control::Control;
use bigfleet_types::{Machine, UnixNanos};

use crate::history::Attempt;
use crate::process::Shard;
use crate::world::World;

impl World {
    /// Allocates slots for `count` shards without starting any. Cluster `n` connects to shard `n` modulo
    /// `count`.
    pub fn share_provider(&mut self, count: usize) {
        self.shards.resize_with(count, || None);
    }

    /// Starts a shard that binds machines under `id`. `make` receives the process's epoch.
    ///
    /// # Errors
    /// Any error from `make`.
    pub fn start_shard<E>(
        &mut self,
        index: usize,
        id: &str,
        make: impl FnOnce(i64) -> Result<Control, E>,
    ) -> Result<(), E> {
        self.epoch += 1;
        let (control, rng) = (make(self.epoch.into())?, self.rng.fork());
        self.shards[index] =
            Some(Shard::around(control, id.to_owned(), self.now, self.epoch, &self.settings, rng));
        Ok(())
    }

    /// The core of a running shard.
    pub fn shard(&mut self, index: usize) -> Option<&mut Control> {
        self.shards[index].as_mut().map(|shard| &mut shard.control)
    }

    /// Schedules an immediate poll of a shard. Call it after passing an input directly to its core.
    pub fn wake_shard(&mut self, index: usize) {
        if let Some(shard) = &mut self.shards[index] {
            shard.core_wake = Some(self.now);
        }
    }

    /// The virtual clock.
    #[must_use]
    pub fn now(&self) -> UnixNanos {
        self.now
    }

    /// The provider's machines, each with the shard that has bound it.
    pub fn machines(&self) -> impl Iterator<Item = (&Machine, Option<&str>)> {
        self.provider.slots.values().map(|slot| (&*slot.machine, slot.owner()))
    }

    /// Returns and clears the calls that have reached the provider.
    pub fn take_attempts(&mut self) -> Vec<Attempt> {
        std::mem::take(&mut self.provider.attempts)
    }
}
