//! Several shards on one provider. The caller makes their cores, and plays their disks and their coordinator.

use bigfleet_shard::control::Control;
use bigfleet_types::{Machine, UnixNanos};

use crate::history::Attempt;
use crate::process::Shard;
use crate::world::World;

impl World {
    /// Makes room for `count` shards, none of which runs. Cluster `n` talks to shard `n` modulo `count`.
    pub fn share_provider(&mut self, count: usize) {
        self.shards.resize_with(count, || None);
    }

    /// Starts a shard that binds machines under `id`. `make` gets the epoch of the process.
    ///
    /// # Errors
    /// Those of `make`.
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

    /// Has a shard polled at once, because its core was given an input.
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

    /// The calls that reached the provider since the last time.
    pub fn take_attempts(&mut self) -> Vec<Attempt> {
        std::mem::take(&mut self.provider.attempts)
    }
}
