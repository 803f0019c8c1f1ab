//! Several shards on one provider. The caller creates their cores and simulates their disks and coordinator.

use std::sync::Arc;

use bigfleet_shard::control::Control;
use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};

use crate::history::Attempt;
use crate::process::{Shard, ToOperator};
use crate::world::{Process, World};

impl World {
    /// Allocates slots for `count` shards without starting any. Cluster `n` connects to shard `n` modulo
    /// `count`. A shard's address, as in a redirect, is its index in decimal.
    pub fn share_provider(&mut self, count: usize) {
        self.shards.resize_with(count, || None);
        self.sites.iter_mut().zip((0..count).cycle()).for_each(|(site, shard)| site.shard = shard);
    }

    /// Configures a cluster's operator with another shard, and restarts it if it runs.
    pub fn point_operator(&mut self, cluster: usize, shard: usize) {
        let runs = self.sites[cluster].operator.is_some();
        self.kill(Process::Operator(cluster));
        self.sites[cluster].shard = shard;
        if runs {
            self.start(Process::Operator(cluster));
        }
    }

    /// Makes Nodes register with their machine's label, as they do with the shipped templates.
    pub fn label_hosts(&mut self) {
        self.provider.has_machine_labels = true;
    }

    /// Ends the binding of each host that the provider has forgotten, that was emptied, and that its shard has given up.
    /// No Drain marks that moment, and no Configure marks its return if the drain is cancelled.
    pub fn unbind_emptied_hosts(&mut self) {
        let is_emptied = |id: &&MachineId| {
            let mut views =
                self.shards.iter().flatten().filter_map(|shard| shard.control.machine(id)).peekable();
            let is_given_up = views.peek().is_some() && views.all(|machine| machine.cluster.is_none());
            is_given_up
                && (0..self.sites.len()).all(|at| {
                    let mut nodes = self
                        .node_objects(at)
                        .filter_map(|node| Some((node.metadata.name.as_deref()?, node.spec.as_ref())));
                    nodes.all(|(name, spec)| {
                        self.machine_of(name).is_none_or(|machine| machine.id != **id)
                            || (spec.is_some_and(|spec| spec.unschedulable == Some(true))
                                && !self.sites[at]
                                    .cluster
                                    .pods
                                    .values()
                                    .any(|pod| pod.is_workload() && pod.node() == Some(name)))
                    })
                })
                && self.provider.has_joined(id)
        };
        for id in Vec::from_iter(self.provider.lies.forgotten().filter(is_emptied).cloned()) {
            self.provider.unbind_emptied(&id);
        }
        let is_back = |(id, before): &(&MachineId, &Arc<Machine>)| {
            let mut views = self.shards.iter().flatten().filter_map(|shard| shard.control.machine(id));
            views
                .any(|machine| machine.state == MachineState::Configured && machine.cluster == before.cluster)
        };
        for id in Vec::from_iter(self.provider.lies.emptied.iter().filter(is_back).map(|(id, _)| id.clone()))
        {
            self.provider.rebind_emptied(&id);
        }
    }

    /// Whether the provider lists a Configured machine as Idle.
    #[must_use]
    pub fn is_forgotten(&self, id: &MachineId) -> bool {
        self.provider.lies.forgotten().any(|one| one == id)
    }

    /// Starts the operator of the cluster `copy` with the id and the shard of `original`.
    pub fn start_duplicate(&mut self, copy: usize, original: usize) {
        self.kill(Process::Operator(copy));
        let shard = self.connected_shard(original).unwrap_or(self.sites[original].shard);
        (self.sites[copy].id, self.sites[copy].shard) = (original, shard);
        self.start(Process::Operator(copy));
    }

    /// The index of the shard with which a cluster's operator has a session.
    #[must_use]
    pub fn connected_shard(&self, cluster: usize) -> Option<usize> {
        let site = &self.sites[cluster];
        let operator = site.operator.as_ref()?;
        operator.session.map(|_| operator.redirect.unwrap_or(site.shard))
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
        let shard = Shard::around(control, id.to_owned(), self.now, self.epoch, &self.settings, rng);
        self.shards[index].insert(shard).providers = self.provider.names();
        Ok(())
    }

    /// Kills the shard with this index, and closes its sessions.
    pub fn kill_shard(&mut self, index: usize) {
        if let Some(disk) = self.shards[index].take().and_then(|shard| shard.disk) {
            self.disk = disk;
        }
        for cluster in 0..self.sites.len() {
            if self.connected_shard(cluster) == Some(index)
                && let Some(operator) = &mut self.sites[cluster].operator
                && let Some(session) = operator.session
            {
                operator.send(self.now, session, ToOperator::Closed { redirect: None });
            }
        }
    }

    /// Stops or resumes a shard's process. Its sessions stay open, and the calls that it has sent still arrive.
    pub fn freeze_shard(&mut self, index: usize, is_frozen: bool) {
        if let Some(shard) = &mut self.shards[index] {
            shard.is_frozen = is_frozen;
        }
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

    /// The machine whose host has this Node.
    #[must_use]
    pub fn machine_of(&self, node: &str) -> Option<&Machine> {
        let slot = self.provider.slots.values().find(|slot| slot.node().as_deref() == Some(node))?;
        Some(&slot.machine)
    }

    /// Removes and returns the provider calls that the shards have attempted, with the epoch of each caller's process.
    pub fn take_attempts(&mut self) -> Vec<(Attempt, i64)> {
        std::mem::take(&mut self.provider.attempts)
    }
}
