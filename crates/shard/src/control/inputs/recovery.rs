//! Rebuilds the stored state of a shard that started without any, from the coordinator's answer.

use std::time::Duration;

use bigfleet_proto::v1alpha1::OpenTransfer;
use bigfleet_proto::v1alpha1::open_transfer::Role;
use bigfleet_types::{ClusterId, Machine, MachineId, UnixNanos};
use tracing::info;

use crate::control::handler::handler;
use crate::control::state::{Ownership, Reconcile};
use crate::ownership::{Lending, LentMachine, Stage, State, quota_region};

/// How long a recovered shard without operators waits for another process with its id to report.
const PROVISIONAL_FOR: Duration = Duration::from_mins(5);

handler! {
    /// Ends a recovery.
    struct RecoveryHandler {
        reads { reconcile: Reconcile }
        writes { ownership: Ownership }
    }
}

impl RecoveryHandler<'_> {
    /// Call it after a List. If it edits the ownership state, it returns the previous state.
    pub(crate) fn finish_recovery(&mut self, now: UnixNanos) -> Option<State> {
        let Some(answer) = self.ownership.recovery.take() else { return self.update_loans() };
        let (before, set) = (self.ownership.state.clone(), answer.assignment.as_ref()?);
        let state = &mut self.ownership.state;
        state.assign(state.assignment.replaced_by(set));
        state.extension.recovering = false;
        state.extension.provisional_until = answer.replaces_process.then(|| now.after(PROVISIONAL_FOR).0);
        answer.restored_transfers.iter().for_each(|transfer| self.restore(transfer));
        self.ownership.unchecked_for_loans = (0..self.reconcile.sources.len()).collect();
        self.update_loans();
        // Their machines count against the quota before their operators are back.
        let served = answer.cluster_owners.iter().filter(|owner| owner.generation == 0);
        for cluster in served.filter_map(|owner| ClusterId::parse(&owner.cluster_id).ok()) {
            if self.ownership.refusal(&cluster).is_some() {
                self.ownership.note_refused(now, &cluster);
            } else {
                self.ownership.state.clusters.insert(cluster.to_string());
            }
        }
        info!(
            transfers = answer.restored_transfers.len(),
            "received the first assignment from the coordinator"
        );
        Some(before)
    }

    /// Returns the previous state if it changed.
    fn update_loans(&mut self) -> Option<State> {
        let before = self.describe_restored_loans();
        before.or(self.update_presumed_loans())
    }

    /// Takes the domain and region of each machine of a restored loan from the first List that has it. Returns the
    /// previous state if it changed.
    fn describe_restored_loans(&mut self) -> Option<State> {
        let Ownership { state, routes, .. } = &mut *self.ownership;
        let listed =
            |id: &str, lent: &LentMachine| self.reconcile.listed(routes, id).filter(|_| lent.is_unlisted());
        let mut lent = state.transfers.lendings().values().flat_map(|lending| &lending.machines);
        let before = lent.any(|(id, lent)| listed(id, lent).is_some()).then(|| state.clone())?;
        state.transfers.edit_lendings(|_, lending| {
            for (id, lent) in &mut lending.machines {
                let Some(machine) = listed(id, lent) else { continue };
                *lent = LentMachine::of(machine, &state.assignment);
                // Without its domain, the loss of that domain would not recall the machine.
                if lent.domain.is_none() {
                    lending.stage = Stage::Recalled;
                }
            }
        });
        Some(before)
    }

    /// Finds presumed loans in each provider's first List after a recovery, and ends those whose machines the other
    /// shard has released. Returns the previous state if it changed.
    fn update_presumed_loans(&mut self) -> Option<State> {
        let Ownership { state, routes, unchecked_for_loans, .. } = &mut *self.ownership;
        let mut presumed = state.extension.presumed_lent.clone();
        for (at, source) in self.reconcile.sources.iter().enumerate() {
            let lists = &source.lists;
            if lists.at.is_none() || lists.last.is_none() || lists.failures > 0 || lists.needs_whole {
                continue;
            }
            if unchecked_for_loans.remove(&at) {
                let lent = lists.known.machines().filter(|machine| may_be_lent(state, machine));
                presumed.extend(
                    lent.filter_map(|machine| {
                        Some((machine.id.to_string(), quota_region(machine)?.to_owned()))
                    }),
                );
            }
            presumed.retain(|id, _| {
                routes.of_machine(id) != Some(at)
                    || lists
                        .known
                        .get(&MachineId::trusted(id.as_str()))
                        .is_some_and(|machine| may_be_lent(state, machine))
            });
        }
        let before = (presumed != state.extension.presumed_lent).then(|| state.clone());
        state.extension.presumed_lent = presumed;
        before
    }

    fn restore(&mut self, transfer: &OpenTransfer) {
        let OpenTransfer { transfer_id: id, peer_shard_id: peer, machine_ids, .. } = transfer;
        let state = &mut self.ownership.state;
        if transfer.role() == Role::Recipient {
            return state.transfers.borrow(id, peer, machine_ids);
        }
        let machines = machine_ids.iter().map(|id| (id.clone(), LentMachine::unlisted())).collect();
        state.transfers.lend(id, Lending { to: peer.clone(), stage: Stage::Lent, machines });
    }
}

/// Whether another shard has bound a machine of this shard's domains, and neither a loan nor a move explains that.
fn may_be_lent(state: &State, machine: &Machine) -> bool {
    machine.other_owner().is_some()
        && state.assignment.covers(machine)
        && !state.transfers.lent().contains(machine.id.as_str())
        && machine.cluster.as_ref().is_some_and(|cluster| state.was_moved_here(cluster.as_str()).is_none())
}
