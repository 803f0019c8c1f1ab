//! Applies the safety limits to the actions of a decision and queues the rest.

use std::collections::BTreeMap;

use bigfleet_engine::{Action, ActionKind, Decisions};
use bigfleet_types::{ClusterId, MachineState, UnixNanos};
use tracing::info;

use crate::control::actions::admission::Admission;
use crate::control::actions::alternatives::AlternativeFinder;
use crate::control::actions::reasons::ActionExplainer;
use crate::control::cycle::used_hosts::HostReplacer;
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::inputs::lending::victim_rank;
use crate::control::machines::unusable::UnusableMachines;
use crate::control::state::dispatch::limits::cap_actions;
use crate::control::state::dispatch::queue::work_key;
use crate::control::state::inventory::operation::Work;
use crate::control::state::inventory::record::Record;
use crate::control::state::placement::proposals::ReclaimStep;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Dispatch, Effects, Inventory, Operators, Ownership,
    Placement, Providers, Restrictions, Sessions,
};
use crate::ownership::Stage;

/// The most open proposals in one cluster. Opening or cancelling all of them at once must fit in the
/// session's outbox.
const MAX_OPEN: usize = 256;
/// More acquisitions of one priority than this take long enough for their order to matter.
const FEW_ACQUISITIONS: usize = 128;

handler! {
    /// Replaces the action queue after a decision.
    struct Dispatcher {
        reads {
            ctx: Context,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            sessions: Sessions,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            demand: Demand,
            results: CycleResults,
        }
        writes { effects: Effects, dispatch: Dispatch }
    }
}

impl Dispatcher<'_> {
    /// Queues the actions that pass admission, the reclaim cap and the limit on actions per cycle.
    pub(crate) fn dispatch(&mut self, now: UnixNanos, decisions: &Decisions) {
        let for_other_shards = self.drains_for_other_shards();
        let for_disks = HostReplacer!(self).deletes(&decisions.actions);
        let of_released_clusters = UnusableMachines!(self).of_released_clusters();
        let releases = UnusableMachines!(self).actions(now);
        let mut actions: Vec<&Action> = Vec::with_capacity(decisions.actions.len());
        // Proposals whose node is empty now. They counted against the reclaim cap when they were made. The
        // machines of a released cluster have no pods for the cap to protect.
        let mut drains: Vec<&Action> = Vec::new();
        self.dispatch.suppressed = Default::default();
        let halted = self.ctx.superseded.is_some();
        let for_room = self.restrictions.fleet_limit.preempts.iter().filter(|action| {
            let is_waiting =
                |record: &Record| record.state() == MachineState::Configured && record.in_flight.is_none();
            self.inventory.get(&action.machine).is_some_and(is_waiting)
                && decisions
                    .actions
                    .iter()
                    .chain(&for_other_shards)
                    .all(|other| other.machine != action.machine)
        });
        for action in for_disks
            .iter()
            .chain(decisions.actions.iter())
            .chain(&for_other_shards)
            .chain(for_room)
            .filter(|action| {
                !halted && self.reaches_provider(now, action) && Admission!(self).is_dispatchable(now, action)
            })
        {
            if self.placement.proposals.continues(action) {
                drains.push(action)
            } else {
                actions.push(action)
            }
        }
        self.order_proposals(now, &mut actions);
        self.take_turns(&mut actions);
        let is_admitted = |action: &&Action| {
            !halted && self.reaches_provider(now, action) && Admission!(self).admits(now, action)
        };
        actions.extend(releases.iter().filter(is_admitted));
        drains.extend(of_released_clusters.iter().filter(is_admitted));
        let inventory = self.inventory;
        let fraction = self.ctx.config.reclaim_cap_fraction;
        let capped = self
            .dispatch
            .reclaim_limiter
            .cap_reclaims(now, fraction, &mut actions, |cluster| inventory.configured(cluster));
        self.ctx.metrics.reclaims_capped.inc_by(u64::try_from(capped).unwrap_or(u64::MAX));
        actions.splice(0..0, drains);
        let limit = usize::try_from(self.ctx.config.max_actions_per_cycle).unwrap_or(usize::MAX);
        let deferred = cap_actions(limit, &mut actions);
        if deferred > 0 {
            self.ctx.metrics.actions_deferred.inc_by(u64::try_from(deferred).unwrap_or(u64::MAX));
            self.effects.needs_cycle = true;
            // The limit already sets the rate. A longer gap between cycles would lower it further.
            self.dispatch.pacing.decided(0);
        }

        self.dispatch.queue.replace(actions.iter().map(|action| {
            (self.providers.position(&action.machine), Work::new((*action).clone(), self.ctx.cycle))
        }));
        self.dispatch.posted = actions.into_iter().map(work_key).collect();

        let posted = &self.dispatch.posted;
        debug_assert_eq!(self.dispatch.queue.len(), posted.len(), "every posted action is queued");
        debug_assert!(limit == 0 || posted.len() <= limit, "the limit on actions per cycle holds");
        debug_assert!(!halted || posted.is_empty(), "nothing is queued while the shard is halted");
        debug_assert!(
            posted
                .iter()
                .all(|(id, ..)| self.inventory.get(id).is_some_and(|record| record.in_flight.is_none())),
            "actions are queued only for known machines without an in-flight operation"
        );
    }

    fn reaches_provider(&self, now: UnixNanos, action: &Action) -> bool {
        let provider = self.providers.of(&action.machine);
        // Reclaims that cannot finish would use up the cap of the other providers' machines.
        let would_stall = action.kind == ActionKind::Reclaim
            && self.providers.are_several()
            && (provider.outage.is_some() || provider.is_avoided());
        !provider.is_blocked(now) && !would_stall
    }

    /// Queues nothing, for a pause or dry run. Each action is counted and audited in the first cycle that
    /// decides it.
    pub(crate) fn suppress(&mut self, now: UnixNanos, decisions: &Decisions, paused: bool) {
        self.dispatch.queue.clear();
        self.dispatch.posted.clear();
        let (was_paused, mut recorded) = std::mem::take(&mut self.dispatch.suppressed);
        if was_paused != paused {
            recorded.clear();
        }
        self.dispatch.suppressed = (paused, decisions.actions.iter().map(work_key).collect());
        for action in decisions.actions.iter().filter(|action| !recorded.contains(&work_key(action))) {
            let labels = [("kind", action.kind.name())];
            let (work, choice) =
                (Work::new(action.clone(), self.ctx.cycle), AlternativeFinder!(self).choice(action));
            let why = ActionExplainer!(self).why(now, action, choice.as_ref());
            let work = ActionRecorder!(self).mark_started(None, work, (choice, why));
            if paused {
                self.ctx.metrics.actions_suppressed.get_or_create(&labels).inc();
                ActionRecorder!(self).write_audit_record(&work, "suppressed", "", "");
            } else {
                self.ctx.metrics.actions_dryrun.get_or_create(&labels).inc();
                info!(
                    kind = action.kind.name(), machine = %action.machine,
                    cluster = action.cluster.as_ref().map_or("", |cluster| cluster.as_str()),
                    reason = action.kind.reason(), grace_seconds = action.grace.as_secs(),
                    "dry run: action not executed"
                );
                ActionRecorder!(self).write_audit_record(&work, "dryrun", "", "");
            }
        }
    }

    /// Lets the clusters take turns among many acquisitions of equal priority, those with the fewest first.
    fn take_turns(&self, actions: &mut [&Action]) {
        if actions.len() <= FEW_ACQUISITIONS {
            return;
        }
        let rank = |action: &Action| {
            let need = action
                .need
                .as_ref()
                .filter(|_| matches!(action.kind, ActionKind::Bootstrap | ActionKind::Provision))?;
            Some((need.profile.priority(), self.demand.is_replacement(action.need_key.as_ref()?)))
        };
        let runs = actions.chunk_by_mut(|one, next| rank(one).is_some() && rank(one) == rank(next));
        for equals in runs.filter(|equals| equals.len() > FEW_ACQUISITIONS) {
            let mut counts: BTreeMap<Option<&ClusterId>, usize> = BTreeMap::new();
            let mut turns = Vec::new();
            for action in equals.iter().copied() {
                let cluster = action.need_key.as_ref().map(|key| &key.cluster);
                turns.push((
                    *counts.entry(cluster).and_modify(|count| *count += 1).or_default(),
                    cluster,
                    action,
                ));
            }
            turns.sort_by_cached_key(|(turn, cluster, _)| (*turn, counts[cluster]));
            equals.iter_mut().zip(turns).for_each(|(place, (.., action))| *place = action);
        }
    }

    /// Moves the Reclaims of machines whose proposal was refused to the end, so that they cannot use up the
    /// reclaim cap, and drops the proposals beyond [`MAX_OPEN`].
    fn order_proposals(&self, now: UnixNanos, actions: &mut Vec<&Action>) {
        if self.placement.reports.iter().next().is_none() {
            return;
        }
        if !self.placement.proposals.refused.is_empty() {
            actions.sort_by_cached_key(|action| {
                let cluster = action.cluster.as_ref().filter(|_| action.kind == ActionKind::Reclaim)?;
                let (at, was_empty) = self.placement.proposals.refused.get(&action.machine)?;
                // A node that has become empty since goes before those with pods.
                (*was_empty || !self.placement.is_reported_empty(cluster, &action.machine)).then_some(at)
            });
        }
        let mut open: BTreeMap<&ClusterId, usize> = BTreeMap::new();
        actions.retain(|action| {
            let Some(cluster) = action.cluster.as_ref().filter(|_| action.kind == ActionKind::Reclaim) else {
                return true;
            };
            if self.placement.reclaim_step(self.ctx, self.sessions, now, cluster, &action.machine)
                != ReclaimStep::Propose
            {
                return true;
            }
            let open = open
                .entry(cluster)
                .or_insert_with(|| self.placement.proposals.open.get(cluster).map_or(0, BTreeMap::len));
            *open += 1;
            *open <= MAX_OPEN
        });
    }

    /// The Preempts for other shards that have not started. A lending evicts pods only once it is on disk.
    fn drains_for_other_shards(&self) -> Vec<Action> {
        let mut actions = Vec::new();
        for (transfer, lending) in self.ownership.state.transfers.lendings() {
            let Stage::Draining { priority, .. } = lending.stage else { continue };
            if !self.ownership.durable.1.transfers.lendings().contains_key(transfer) {
                continue;
            }
            let records = lending.machines.keys().filter_map(|id| self.inventory.get_by_str(id));
            for Record { machine, .. } in records.filter(|record| record.in_flight.is_none()) {
                actions.extend(victim_rank(self.engine, machine, lending.stage).map(|rank| Action {
                    kind: ActionKind::Preempt,
                    machine: machine.id.clone(),
                    cluster: machine.cluster.clone(),
                    need: None,
                    need_key: None,
                    grace: rank.grace(),
                    preemptor_priority: priority,
                }));
            }
        }
        actions
    }
}
