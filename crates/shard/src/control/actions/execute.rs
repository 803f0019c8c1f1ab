//! Starts queued actions. A machine has at most one action at a time, and an action at most one call.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{ActionKind, PreemptedFor, Purpose};
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, UnixNanos};

use crate::control::actions::admission::Admission;
use crate::control::actions::alternatives::AlternativeFinder;
use crate::control::actions::bootstrap::BootstrapHandler;
use crate::control::actions::calls::CallSender;
use crate::control::actions::drain::DrainHandler;
use crate::control::actions::policy_guard::PolicyGuard;
use crate::control::actions::reasons::ActionExplainer;
use crate::control::actions::release::ReleaseHandler;
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::update::{MachineUpdater, with_state};
use crate::control::state::inventory::operation::{Operation, Stage, Work};
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Dispatch, Effects, Inventory, Operators, Ownership,
    Placement, Providers, Restrictions, Sessions, Tombstones,
};
use crate::io::Mutation;

/// The most Preempt instructions outstanding for one operator. They are urgent, but must fit in the session's
/// outbox.
const PREEMPTS_PER_CLUSTER: usize = 256;

handler! {
    /// Takes actions from the queue while workers are free.
    struct Executor {
        reads { ctx: Context, sessions: Sessions, demand: Demand, results: CycleResults }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            dispatch: Dispatch,
        }
    }
}

impl Executor<'_> {
    /// Fills the free workers, first with calls that are ready and then with queued actions.
    pub(crate) fn fill_workers(&mut self, now: UnixNanos) {
        CallSender!(self).send_ready_calls(now);
        // Providers take turns, because they share the limits on requests to operators.
        let (providers, mut passed) = (self.providers.all.len(), 0);
        while passed < providers {
            self.operators
                .requests
                .take_answered()
                .iter()
                .for_each(|cluster| self.dispatch.queue.resume(cluster));
            if self.dispatch.resumes_at(self.ctx, self.operators, now).is_some() {
                return;
            }
            let at = self.dispatch.queue.turn;
            self.dispatch.queue.turn = (at + 1) % providers;
            let Some(work) = self.next_action(now, at) else {
                passed += 1;
                continue;
            };
            passed = 0;
            let id = work.action.machine.clone();
            self.providers.all[at].breaker.begins(&id);
            self.start(now, work);
            let in_flight = self.inventory.get(&id).and_then(|record| record.in_flight.as_deref());
            debug_assert!(
                in_flight.is_some()
                    || !self.inventory.machine(&id).is_some_and(|machine| machine.state.is_transitional()),
                "a machine in transition has an in-flight operation"
            );
            if in_flight.is_none_or(|in_flight| matches!(in_flight.stage, Stage::Poll(_))) {
                self.providers.all[at].breaker.ends(&id);
            }
        }
    }

    /// Takes the next action for a provider that has a free worker.
    fn next_action(&mut self, now: UnixNanos, at: usize) -> Option<Work> {
        let provider = &self.providers.all[at];
        let (workers, per_cluster) = (provider.workers(self.ctx), self.ctx.config.waits_per_cluster());
        // No other action starts while a probe of the provider is outstanding.
        if provider.is_halted(self.ctx)
            || provider.breaker.is_blocking(now)
            || provider.breaker.is_probing()
            || provider.calls.mutations() >= workers
        {
            return None;
        }
        let is_busy = |kind, cluster: &ClusterId| {
            let limit = if kind == ActionKind::Preempt { PREEMPTS_PER_CLUSTER } else { per_cluster };
            self.operators.requests.of(cluster).len() >= limit
        };
        // An eighth of the workers is reserved for Reclaims and Deletes.
        let releases_first = provider.calls.releases() < (workers / 8).max(1);
        self.dispatch.queue.of(at).next(releases_first, is_busy)
    }

    /// Starts one action, if its machine is still in the state that the engine saw.
    fn start(&mut self, now: UnixNanos, work: Work) {
        let id = work.action.machine.clone();
        let Some(record) = self.inventory.get(&id) else {
            self.count_action(&work);
            return ActionRecorder!(self).record_outcome(&work, "transition_error", "inventory_miss", "");
        };
        if record.in_flight.is_some() {
            self.ctx.metrics.actions_deduped.inc();
            return;
        }
        if self.dispatch.pacing.is_outdated(&work.action) || !Admission!(self).admits(now, &work.action) {
            return;
        }
        if work.kind() == ActionKind::Bootstrap
            && record.machine.launch.is_single_use
            && record.extra().reserved_for != work.action.need_key
        {
            // The engine prefers it for being Idle, which saves nothing here. It is deleted, and then competes by price.
            self.effects.needs_cycle = true;
            return MachineUpdater!(self).change(now, &id, |record| record.extra_mut().reserved_for = None);
        }
        let (machine, is_unusable) = (record.machine.clone(), record.is_unusable());
        self.count_action(&work);
        if work.kind() == ActionKind::Preempt
            && let Some((rate, cluster)) = PolicyGuard!(self).rate_for(&machine).zip(machine.cluster.as_ref())
            && let Some(usage) = self.inventory.usage_mut()
        {
            usage.count_preemption(cluster, rate, now);
        }
        // After a probe starts, the next cycle finds other machines for the rest of the demand.
        self.effects.needs_cycle |= self.restrictions.failures.begins(&work.action, &machine);
        let acquires = matches!(work.kind(), ActionKind::Bootstrap | ActionKind::Provision);
        if acquires && work.action.need_key.as_ref().is_some_and(|key| !self.demand.is_replacement(key)) {
            self.placement.last_growth = Some(now);
        }
        let choice = AlternativeFinder!(self).choice(&work.action);
        let why = ActionExplainer!(self).why(now, &work.action, choice.as_ref());
        let work = ActionRecorder!(self).mark_started(Some(now), work, (choice, why));
        match work.kind() {
            ActionKind::Reclaim | ActionKind::Delete if is_unusable => {
                ReleaseHandler!(self).start_release(now, work)
            }
            ActionKind::Provision => self.start_create(now, work, &machine),
            ActionKind::Bootstrap => BootstrapHandler!(self).start_bootstrap(now, work, &machine),
            ActionKind::Reclaim | ActionKind::Preempt => DrainHandler!(self).start_drain(now, work, &machine),
            ActionKind::Delete => self.start_delete(now, work, &machine),
        }
    }

    fn start_delete(&mut self, now: UnixNanos, work: Work, machine: &Machine) {
        let id = &machine.id;
        if machine.state != MachineState::Idle {
            return ActionRecorder!(self).record_outcome(&work, "success", "", "");
        }
        let is_used = self.inventory.get(id).is_some_and(|record| record.used_by().is_some());
        // Until a used host is gone, demand waits for its slot and does not preempt.
        let purpose = match work.action.need_key.clone().zip(work.action.need.as_ref()) {
            Some((key, need)) => {
                let own = need.profile.priority();
                let priority =
                    self.ctx.fleet_policy.rules(&key.cluster).map_or(own, |rules| rules.capped(own));
                Purpose::Preemption(PreemptedFor { need: key, priority })
            }
            None if is_used && self.restrictions.guards_disk(self.ctx, machine) => Purpose::Unknown,
            None => Purpose::None,
        };
        // The Need may find a free slot sooner than this one.
        self.effects.needs_cycle |= work.action.need_key.is_some();
        self.inventory.start_operation(now, id, Operation::Delete, work);
        MachineUpdater!(self).change(now, id, |record| {
            record.machine = with_state(&record.machine, MachineState::Deleting);
            record.extra_mut().purpose = purpose;
        });
        CallSender!(self).call(now, id, Mutation::Delete { release_failed: false }, Duration::MAX);
    }

    /// Counts an action that will end in exactly one outcome.
    fn count_action(&mut self, work: &Work) {
        self.dispatch.pacing.started();
        if !self.placement.proposals.continues(&work.action) {
            self.ctx.metrics.actions.get_or_create(&[("kind", work.kind().name())]).inc();
        }
    }

    fn start_create(&mut self, now: UnixNanos, work: Work, machine: &Arc<Machine>) {
        let Some((_, _, key)) = work.target() else {
            return ActionRecorder!(self).record_outcome(&work, "transition_error", "missing_profile", "");
        };
        if machine.state != MachineState::Speculative {
            return ActionRecorder!(self).record_outcome(&work, "transition_error", "stale_state", "");
        }
        let (key, is_for_pods) = (key.clone(), self.placement.reports.get(&key.cluster).is_some());
        self.inventory.start_operation(now, &machine.id, Operation::Create, work);
        let promised = machine.capacity().clone();
        MachineUpdater!(self).change(now, &machine.id, |record| {
            let mut machine = Machine::clone(&record.machine);
            machine.state = MachineState::Creating;
            machine.last_error = Arc::default();
            record.machine = Arc::new(machine);
            record.extra_mut().created_for = Some(key);
            record.extra_mut().unaccepted = true;
            record.extra_mut().is_for_pods = is_for_pods;
            record.advertised = promised;
        });
        CallSender!(self).call(now, &machine.id, Mutation::Create, Duration::MAX);
    }

    /// Handles the timeout of a stage that waits for an operator.
    pub(crate) fn on_stage_timeout(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        if in_flight.deadline > now {
            return;
        }
        match &in_flight.stage {
            Stage::Blob { .. } => {
                BootstrapHandler!(self).on_blob_lost(now, id, "the operator did not answer in time")
            }
            Stage::Instructed { .. } | Stage::Evicting { .. } => DrainHandler!(self).on_no_answer(now, id),
            Stage::Call { .. } | Stage::Poll(_) => {}
        }
    }
}
