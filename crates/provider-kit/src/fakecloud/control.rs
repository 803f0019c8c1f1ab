//! [`Control`] inspects a running fake cloud, changes its machines and injects faults.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};
use tonic::Status;

use super::actions::Actions;
use super::catalogue::{host, seeded_binding};
use super::class_key::ClassKey;
use super::cloud::Cloud;
use super::knobs::{Corruption, ListFault};
use super::options::Latency;
use crate::faults::Method;
use crate::instance::Instance;
use crate::kind::Kind;
use crate::server::{NotStored, Provider};

/// Inspects a running fake cloud and injects faults. Clones control the same cloud.
#[derive(Debug, Clone)]
pub struct Control {
    cloud: Arc<Cloud>,
    provider: Provider,
}

impl Control {
    pub(super) fn new(cloud: Arc<Cloud>, provider: Provider) -> Self {
        Self { cloud, provider }
    }

    /// In-process access to the provider's real state, without injected faults.
    #[must_use]
    pub fn provider(&self) -> &Provider {
        &self.provider
    }

    /// All machines in id order, without injected faults.
    #[must_use]
    pub fn machines(&self) -> Vec<Arc<pb::Machine>> {
        self.provider.machines()
    }

    /// The state of a machine; `None` when there is no such machine.
    #[must_use]
    pub fn state(&self, id: &str) -> Option<MachineState> {
        MachineState::from_number(self.provider.machine(id)?.state)
    }

    /// The number of operations started on one machine.
    #[must_use]
    pub fn actions(&self, id: &str) -> Actions {
        self.cloud.actions().get(id).copied().unwrap_or_default()
    }

    /// The number of operations started on each machine.
    #[must_use]
    pub fn all_actions(&self) -> BTreeMap<MachineId, Actions> {
        self.cloud.actions().clone()
    }

    /// The number of `method` calls received for machine `id` (empty for List), including rejected calls.
    #[must_use]
    pub fn calls(&self, method: Method, id: &str) -> u64 {
        self.cloud.calls(method, id)
    }

    /// The number of `method` calls received for all machines.
    #[must_use]
    pub fn total_calls(&self, method: Method) -> u64 {
        self.cloud.total_calls(method)
    }

    /// The ids of the machines in `state`, in order.
    pub(super) async fn ids_in(&self, state: MachineState) -> Vec<MachineId> {
        self.provider.scan(|id, record| (record.state() == state).then(|| id.clone())).await
    }

    pub(super) fn note_past(&self, now: std::time::Instant, lag: std::time::Duration) {
        self.cloud.note_past(now, lag, self.machines());
    }

    // Adding, changing and removing machines.

    /// Fails a machine in any state, as a broken host or a spot interruption would. Returns false if it is unknown
    /// or already Failed.
    ///
    /// # Errors
    /// The change could not be stored.
    pub async fn fail_machine(&self, id: &str, reason: &str) -> Result<bool, NotStored> {
        self.provider.fail(id, reason).await
    }

    /// Loses a machine's host. The machine fails for `reason`, unless the cloud behaves like the public providers,
    /// which do not notice. Returns whether anything changed.
    ///
    /// # Errors
    /// The change could not be stored.
    pub async fn lose_host(&self, id: &str, reason: &str) -> Result<bool, NotStored> {
        match self.cloud.turn(|knobs| knobs.public.as_mut().map(|hosts| hosts.vanish(id))) {
            Some(vanished) => Ok(vanished),
            None => self.fail_machine(id, reason).await,
        }
    }

    /// Removes a machine, so that List omits it. Returns false if it is unknown.
    ///
    /// # Errors
    /// The change could not be stored.
    pub async fn remove_machine(&self, id: &str) -> Result<bool, NotStored> {
        self.cloud.instances().remove(id);
        self.provider.remove(id).await
    }

    /// Adds a machine: Idle with a host, Speculative without. The instance must be valid.
    ///
    /// # Errors
    /// The change could not be stored.
    pub async fn add(&self, instance: Instance) -> Result<bool, NotStored> {
        self.cloud.instances().insert(instance.clone());
        self.provider.add(&instance).await
    }

    /// Adds a machine that already serves `cluster`, attributed to a high-priority Need. Returns false if the id
    /// exists.
    ///
    /// # Errors
    /// The change could not be stored.
    pub async fn add_configured(&self, mut instance: Instance, cluster: &str) -> Result<bool, NotStored> {
        instance.host.get_or_insert_with(|| host(&instance.id));
        self.cloud.instances().insert(instance.clone());
        self.provider.add_bound(&instance, &seeded_binding(cluster.to_owned())).await
    }

    /// Changes a seeded machine's price, interruption probability, resources, allocatable or labels. Returns false
    /// if it is unknown or nothing changed.
    ///
    /// # Errors
    /// The change could not be stored.
    pub async fn edit(&self, id: &str, change: impl FnOnce(&mut Instance)) -> Result<bool, NotStored> {
        let edited = {
            let mut instances = self.cloud.instances();
            instances.get(id).map(|mut instance| {
                change(&mut instance);
                instances.insert(instance.clone());
                instance
            })
        };
        match edited {
            Some(instance) => self.provider.add(&instance).await,
            None => Ok(false),
        }
    }

    /// Removes the first `fraction` (0 to 1) of the Speculative machines in id order, and returns their number.
    ///
    /// # Errors
    /// A removal could not be stored. Earlier removals remain in effect.
    pub async fn shed_speculative(&self, fraction: f64) -> Result<usize, NotStored> {
        let slots = self.ids_in(MachineState::Speculative).await;
        let count = floor_share(slots.len(), fraction);
        for slot in &slots[..count] {
            self.remove_machine(slot.as_str()).await?;
        }
        Ok(count)
    }

    // Faults in background operations.

    /// Turns staging on or off for `kind`. A staged operation waits in its transitional state until it is released.
    pub fn stage(&self, kind: Kind, staged: bool) {
        self.cloud.turn(|knobs| {
            if staged {
                knobs.staged.insert(kind)
            } else {
                knobs.staged.remove(&kind)
            };
        });
    }

    /// Releases one machine's staged operation of `kind`, now or as soon as it starts waiting.
    pub fn complete(&self, kind: Kind, id: &str) {
        self.cloud.turn(|knobs| knobs.released.insert((kind, id.to_owned())));
    }

    /// Releases all operations of `kind` that are waiting, and returns their number.
    pub fn complete_all(&self, kind: Kind) -> usize {
        self.cloud.turn(|knobs| {
            let held: Vec<_> = knobs.held.iter().filter(|(k, _)| *k == kind).cloned().collect();
            let count = held.len();
            knobs.released.extend(held);
            count
        })
    }

    /// The machines with a staged operation of `kind` waiting, in id order.
    #[must_use]
    pub fn staged(&self, kind: Kind) -> Vec<String> {
        self.cloud
            .turn(|knobs| knobs.held.iter().filter(|(k, _)| *k == kind).map(|(_, id)| id.clone()).collect())
    }

    /// Sets the latency of future operations of `kind`.
    pub fn set_latency(&self, kind: Kind, latency: Latency) {
        self.cloud.turn(|knobs| knobs.latency.set(kind, latency));
    }

    /// Makes the next operation of `kind` on a machine fail, which also fails the machine.
    pub fn fail_next_work(&self, id: &str, kind: Kind, reason: &str) {
        self.cloud.turn(|knobs| {
            knobs.fail_work.entry((id.to_owned(), kind)).or_default().push_back(reason.to_owned());
        });
    }

    /// Starts or ends a stock-out of `class`.
    pub fn stock_out(&self, class: ClassKey, out: bool) {
        self.cloud.turn(|knobs| {
            if out {
                knobs.out_of_stock.insert(class)
            } else {
                knobs.out_of_stock.remove(&class)
            };
        });
    }

    /// Starts or ends a stock-out as public clouds report it: Create is accepted, and after its latency the machine
    /// is Failed without a host.
    pub fn async_stock_out(&self, instance_type: &str, out: bool) {
        self.cloud.turn(|knobs| {
            if out {
                knobs.async_stock_outs.insert(instance_type.to_owned())
            } else {
                knobs.async_stock_outs.remove(instance_type)
            };
        });
    }

    /// Sets whether Delete works or returns `UNIMPLEMENTED`.
    pub fn can_delete(&self, can: bool) {
        self.cloud.turn(|knobs| knobs.can_delete = can);
    }

    // Faults in gRPC calls and responses.

    /// Answers every call with `UNAVAILABLE`, until [`Control::heal`].
    pub fn break_provider(&self) {
        self.cloud.turn(|knobs| knobs.broken = true);
    }

    /// Ends [`Control::break_provider`].
    pub fn heal(&self) {
        self.cloud.turn(|knobs| knobs.broken = false);
    }

    /// Whether every call is currently answered with an injected `UNAVAILABLE`.
    #[must_use]
    pub fn is_broken(&self) -> bool {
        self.cloud.turn(|knobs| knobs.broken)
    }

    /// Blocks all calls of `method`, or unblocks them.
    pub fn hang(&self, method: Method, hang: bool) {
        self.cloud.turn(|knobs| {
            if hang {
                knobs.hanging.insert(method)
            } else {
                knobs.hanging.remove(&method)
            };
        });
    }

    /// Delays every call of `method`. `None` removes the delay.
    pub fn set_rpc_latency(&self, method: Method, latency: Option<Latency>) {
        self.cloud.turn(|knobs| match latency {
            Some(latency) => knobs.rpc_latency.insert(method, latency),
            None => knobs.rpc_latency.remove(&method),
        });
    }

    /// Rejects the next call of `method` for a machine with `status`. The call has no effect.
    pub fn fail_next(&self, id: &str, method: Method, status: Status) {
        self.cloud.turn(|knobs| {
            knobs.fail_calls.entry((id.to_owned(), method)).or_default().push_back(status);
        });
    }

    /// Drops the response to the next call of `method` for a machine. The call still takes effect.
    pub fn drop_next_answer(&self, id: &str, method: Method) {
        self.cloud.turn(|knobs| *knobs.drop_answers.entry((id.to_owned(), method)).or_default() += 1);
    }

    /// Sets whether every mutating call for a machine returns `FAILED_PRECONDITION`, a code that many providers
    /// misuse.
    pub fn misuse_failed_precondition(&self, id: &str, misuse: bool) {
        self.cloud.turn(|knobs| {
            if misuse {
                knobs.misused.insert(id.to_owned())
            } else {
                knobs.misused.remove(id)
            };
        });
    }

    /// Corrupts a machine in every response. `None` clears the fault.
    pub fn corrupt(&self, id: &str, corruption: Option<Corruption>) {
        self.cloud.turn(|knobs| match corruption {
            Some(corruption) => knobs.corrupted.insert(id.to_owned(), corruption),
            None => knobs.corrupted.remove(id),
        });
    }

    /// Sets whether Configuring machines are reported as Configured.
    pub fn early_configured(&self, early: bool) {
        self.cloud.turn(|knobs| knobs.early_configured = early);
    }

    /// Injects a fault into List responses. `None` clears the fault.
    pub fn spoil_list(&self, fault: Option<ListFault>) {
        self.cloud.turn(|knobs| {
            knobs.list = fault;
            knobs.frozen = None;
        });
    }
}

/// Returns `count * fraction`, rounded down.
fn floor_share(count: usize, fraction: f64) -> usize {
    let whole = u32::try_from(count).unwrap_or(u32::MAX);
    let wanted = f64::from(whole) * fraction;
    // Counting avoids a float-to-integer cast. The epsilon covers products that fall just below an integer.
    (0..whole).take_while(|n| f64::from(n + 1) <= wanted + 1e-9).count()
}

#[cfg(test)]
mod tests {
    use super::floor_share;

    #[test]
    fn shares_round_down() {
        for (count, fraction, share) in
            [(10, 0.3, 3), (10, 0.39, 3), (7, 1.0, 7), (7, 0.0, 0), (0, 0.5, 0), (10, 0.1, 1)]
        {
            assert_eq!(floor_share(count, fraction), share, "{count} x {fraction}");
        }
    }
}
