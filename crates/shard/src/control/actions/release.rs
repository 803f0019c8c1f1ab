//! Executes the release of a machine that no cluster can use. `machines::unusable` decides when.

use std::time::Duration;

use bigfleet_engine::ActionKind;
use bigfleet_types::{MachineState, UnixNanos};

use crate::control::actions::calls::CallSender;
use crate::control::effects::messages::{OperatorSender, Terms};
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::unusable::UnusableMachines;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::operation::{Operation, Work};
use crate::control::state::inventory::record::Release;
use crate::control::state::{
    BufferedEngine, Context, Dispatch, Effects, Inventory, Operators, Ownership, Placement, Providers,
    Restrictions, Sessions, Tombstones,
};
use crate::io::Mutation;

handler! {
    /// Executes Reclaim and Delete actions on unusable machines.
    struct ReleaseHandler {
        reads { ctx: Context, restrictions: Restrictions, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            dispatch: Dispatch,
        }
    }
}

impl ReleaseHandler<'_> {
    /// Asks the operator to empty the machine's node (Reclaim), or the provider to release its host (Delete).
    pub(crate) fn start_release(&mut self, now: UnixNanos, work: Work) {
        let id = work.action.machine.clone();
        let Some(record) = self.inventory.get(&id) else { return };
        let is_failed = record.state() == MachineState::Failed;
        // The machine may have failed, or its node got a pod, since the action was queued.
        if is_failed && UnusableMachines!(self).next_step(now, record) != Some(work.kind()) {
            return ActionRecorder!(self).record_outcome(&work, "transition_error", "stale_state", "");
        }
        if work.kind() == ActionKind::Delete {
            MachineUpdater!(self)
                .change(now, &id, |record| record.extra_mut().release = Release::Called(now));
            self.inventory.start_operation(now, &id, Operation::Delete, work);
            // A Failed machine stays Failed until the provider has finished.
            if !is_failed {
                MachineUpdater!(self).set_state(now, &id, MachineState::Deleting);
            }
            return CallSender!(self).call(
                now,
                &id,
                Mutation::Delete { release_failed: is_failed },
                Duration::MAX,
            );
        }
        let cluster = work.action.cluster.as_ref().filter(|_| is_failed);
        let Some((cluster, session)) =
            cluster.and_then(|cluster| Some((cluster, self.sessions.of(cluster)?)))
        else {
            return ActionRecorder!(self).record_outcome(&work, "transition_error", "stale_state", "");
        };
        // The node report shows the result of a proposal, so its acknowledgement is not awaited.
        let terms =
            if self.placement.reports.get(cluster).is_some() { Terms::Proposal } else { Terms::Order };
        OperatorSender!(self).send_instruction(session, &work.action, terms);
        self.dispatch.reclaim_limiter.reclaimed(now, cluster);
        MachineUpdater!(self).change(now, &id, |record| record.extra_mut().release = Release::Draining(now));
        let detail = "the machine is Failed; asked the operator to empty its node";
        ActionRecorder!(self).record_outcome(&work, "success", detail, "");
    }
}
