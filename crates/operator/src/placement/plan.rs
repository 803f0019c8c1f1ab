//! One plan, from the machines' health to the node report.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::alternatives::Translator;
use super::machines::Machines;
use super::report::{Classifier, Report};
use super::saved::Saved;
use super::scale_down::View;
use super::trial::Trial;
use super::{Effect, Placement, pending};

/// Timers are checked and nodes are scanned this often, or more often when the configured timers are shorter.
const TICK: Duration = Duration::from_secs(5);
const MIN_TICK: Duration = Duration::from_millis(250);

impl Placement {
    /// Runs one plan. Returns `true` if the shard should get a roll-up soon.
    pub(crate) fn plan(&mut self, now: UnixNanos) -> bool {
        let tick = now >= self.next_tick;
        if tick {
            self.next_tick = now.after((self.config.scheduler_timeout / 6).clamp(MIN_TICK, TICK));
        }
        self.last_plan = Some(now);
        self.dirty = false;
        let settled = self.update_machines(now, tick);
        let mut urgent = false;
        if std::mem::take(&mut self.overhead_changed) || tick || !settled.is_empty() {
            urgent |= self.report.set_types(self.types.report(&self.cluster));
        }
        urgent |= self.plan_pods(now, tick, &settled);
        self.removal.answer_proposals(now, &mut self.machines, &self.report);
        self.effects.extend(
            self.removal.patches(now, &self.cluster, &self.report).into_iter().map(Effect::PatchNode),
        );
        if tick {
            self.save();
        }
        self.stats.nodes = self.report.counts(self.machines.all.len());
        let results = ["accepted", "refused", "cancelled"];
        self.stats.proposals =
            results.map(|result| (result, self.removal.results.get(result).copied().unwrap_or(0))).into();
        urgent
    }

    /// Updates nodes and machine health. Returns the machines that have stopped joining.
    fn update_machines(&mut self, now: UnixNanos, tick: bool) -> Vec<MachineId> {
        self.cluster.update_terminating(now);
        for workload in std::mem::take(&mut self.cluster.bound_workloads) {
            self.pending.attempts.get_mut(&workload).into_iter().for_each(|attempt| attempt.bound());
        }
        for node in self.cluster.settle() {
            self.machines.touch(&node);
            self.removal.marks.observe(&self.cluster, &node);
        }
        let settled = self.machines.update_health(now, &self.config, &self.cluster, &mut self.types);
        for node in settled.iter().filter_map(|id| self.machines.all.get(id)?.node.as_ref()) {
            self.cluster.renew_node(now, node);
            self.removal.invalidate();
        }
        if tick {
            self.machines.confirm_types(now, &self.cluster, &mut self.types);
        }
        let mass_failure = self.machines.is_mass_failure();
        if mass_failure && !self.stats.mass_failure {
            tracing::error!(
                "over 20 % of the managed nodes in this cluster are unready or deleted; no node is \
                 released and machines are added slowly until they recover; check the network and the \
                 control plane"
            );
        }
        self.stats.mass_failure = mass_failure;
        settled
    }

    /// Plans scale-up, then scale-down, in the same simulation. Returns `true` if the units or the node
    /// report changed.
    fn plan_pods(&mut self, now: UnixNanos, tick: bool, settled: &[MachineId]) -> bool {
        let Self { config, cluster, machines, types, supply, pending, removal, report, .. } = self;
        let (config, cluster) = (&*config, &*cluster);
        let translator = Translator { cluster, types, supply };
        let mut trial = Trial::new(cluster);
        trial
            .vacated
            .extend(removal.evacuations.keys().filter_map(|name| Some(&*cluster.nodes.get(name)?.name)));

        trial
            .joining
            .extend(machines.joining_nodes().filter_map(|name| Some(&*cluster.nodes.get(name)?.name)));

        let moving = removal.moving(now);
        let (outcomes, mut listed) =
            pending.plan(now, &mut trial, (translator, machines), settled, moving.clone());
        self.dirty |= pending.detect_rejections(now, config, cluster, &outcomes, &moving);
        pending.record(now, cluster, &outcomes).iter().for_each(|node| machines.touch(node));
        let events = pending.notices.due(now, cluster, &outcomes, (&listed.listing, supply));
        self.effects.extend(events.into_iter().map(Effect::PodEvent));
        self.stats.pending_pods = pending::counts(cluster, &outcomes);

        // Runs before scale-down as well as after it, because scale-down needs to know which nodes are empty.
        let mass_failure = self.stats.mass_failure;
        let classify = |machines: &mut Machines, report: &mut Report, removal: &super::Removal| {
            let changed = std::mem::take(&mut machines.changed);
            let (scale_down, evacuations, assigned) =
                (&removal.scale_down, &removal.evacuations, &pending.assigned);
            let classifier = Classifier {
                now,
                config,
                cluster,
                machines,
                scale_down,
                evacuations,
                assigned,
                mass_failure,
            };
            report.update(&classifier, &changed)
        };
        let mut urgent = classify(machines, report, removal);
        let assigned: BTreeSet<_> = pending.assigned.keys().cloned().collect();
        let view = View { now, cluster, machines, assigned: &assigned, empty: &report.empty };
        removal.plan(trial, (view, translator), config, &outcomes, (tick, settled));
        std::mem::take(&mut removal.scale_down.changed).iter().for_each(|node| machines.touch(node));
        urgent |= classify(machines, report, removal);

        if let Some(request) = &removal.replacement.current {
            listed.listing.add(&request.row, &request.key, 0);
        }
        supply.expire_limits(now, listed.avoided.iter().map(|key| &**key));
        if supply.ask(&listed.label_keys) {
            report.version += 1;
            urgent = true;
        }
        urgent |= !pending.listing.is_same(&listed.listing);
        pending.listing = listed.listing;
        urgent
    }

    fn save(&mut self) {
        let saved = Saved::of(&self.types, &self.pending.attempts);
        if saved.is_same(&self.saved) {
            return;
        }
        match saved.to_text() {
            Ok(text) => self.effects.push(Effect::SaveState(text)),
            Err(error) => {
                tracing::warn!(%error, "cannot save the operator's state; instance types will be relearned after a restart")
            }
        }
        self.saved = saved;
    }
}
