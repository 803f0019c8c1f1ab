//! The engine itself: events in, decisions out.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::placement::{NodeReport, UnitDemand};
use bigfleet_types::{ClusterId, Fingerprint, Group, MachineId, Need, UnixNanos};

use super::snapshot_builder::SnapshotBuilder;
use crate::allocate;
use crate::base::index::ClusterIx;
use crate::demand::{Demand, FoldTemplates};
use crate::fleet::{Fleet, Handle, Transitions};
use crate::incremental::IncrementalState;
use crate::model::decision::{Action, Decisions, Packing, Shared, Shortfall};
use crate::model::event::Event;
use crate::model::matching::Matching;
use crate::model::policy::Policy;
use crate::model::stats::{DecisionStats, Phase};
use crate::model::symbols::Symbols;
use crate::pack::Packer;
use crate::pass::Pass;
use crate::preempt;
use crate::reclaim;
use crate::report::{Explainer, Explanation, Question, actions, unit_verdict, verdict};

/// Owns the fleet and the demand of a shard.
#[derive(Debug)]
pub struct Engine {
    pub(super) policy: Policy,
    pub(super) symbols: Symbols,
    pub(super) fleet: Fleet,
    pub(super) demand: Demand,
    templates: FoldTemplates,
    pub(super) matching: Matching,
    pub(super) reported: BTreeSet<ClusterId>,
    /// The same by number, as of the last decision; empty when it has to be found again.
    reported_by_cluster: Vec<bool>,
    pub(super) incremental: IncrementalState,
    last: LastDecision,
    /// Machines were classed anew since the last decision.
    rebuilt_early: bool,
    /// How many texts and places there were in the first decision after the last fresh start.
    live_symbols: Option<usize>,
    stats: DecisionStats,
    pub(super) snapshot_builder: Option<Box<SnapshotBuilder>>,
}

/// The last answer, but for the verdicts.
#[derive(Debug, Default)]
struct LastDecision {
    actions: Shared<Action>,
    /// How many of the first are of Phases 1 and 2. The others are of Phase 3, as of the time that follows.
    served: usize,
    shortfalls: Shared<Shortfall>,
    packings: Vec<Packing>,
    at: Option<UnixNanos>,
    next_deadline: Option<UnixNanos>,
}

impl Engine {
    /// An engine without machines, demand or clusters that spoke.
    #[must_use]
    pub fn new(policy: Policy) -> Self {
        Self {
            policy,
            symbols: Symbols::default(),
            fleet: Fleet::default(),
            demand: Demand::default(),
            templates: FoldTemplates::default(),
            matching: Matching::default(),
            reported: BTreeSet::new(),
            reported_by_cluster: Vec::new(),
            incremental: IncrementalState::default(),
            last: LastDecision::default(),
            rebuilt_early: false,
            live_symbols: None,
            stats: DecisionStats::default(),
            snapshot_builder: None,
        }
    }

    /// Takes one change. Every event is total: what it names need not be known before.
    pub fn apply(&mut self, event: Event) {
        match event {
            Event::Machine { machine, facts } => self.fleet.upsert(&machine, &facts, &mut self.symbols),
            Event::Removed(id) => self.fleet.remove(&id),
            Event::Demand { cluster, rows, at } => {
                let tables = (&mut self.templates, &mut self.symbols, &mut self.matching);
                let changed = self.demand.replace(&cluster, rows, at, tables);
                self.demand_applied(&cluster, changed);
            }
            Event::DemandChanged { cluster, changed, removed, at } => {
                let tables = (&mut self.templates, &mut self.symbols, &mut self.matching);
                let changed = self.demand.change(
                    &cluster,
                    changed.into_iter().map(|need| (need, None)),
                    &removed,
                    at,
                    tables,
                );
                self.demand_applied(&cluster, changed);
            }
            Event::Heard(cluster) => {
                let known = self.symbols.known_cluster(&cluster);
                if self.reported.insert(cluster)
                    && let Some(known) = known
                {
                    self.reported_by_cluster.clear();
                    self.incremental.dirty.push(known);
                    self.fleet.changes.none = false;
                }
            }
        }
    }

    /// Changes some rows of a cluster's demand and removes others, as [`Event::DemandChanged`] does. `Some` marks a row
    /// that acquires machines for its units only; its units may change while its Need stays equal.
    pub fn apply_rows(
        &mut self,
        cluster: ClusterId,
        changed: Vec<(Arc<Need>, Option<Arc<UnitDemand>>)>,
        removed: &[(Fingerprint, Group)],
        at: UnixNanos,
    ) {
        let tables = (&mut self.templates, &mut self.symbols, &mut self.matching);
        let changed = self.demand.change(&cluster, changed.into_iter(), removed, at, tables);
        self.demand_applied(&cluster, changed);
    }

    /// Replaces a cluster's node report; `None` drops it. An entry has an effect only while its machine is Configured or
    /// Configuring in that cluster, whichever of the two was applied first.
    pub fn apply_report(&mut self, cluster: ClusterId, report: Option<Arc<NodeReport>>) {
        self.fleet.report(&cluster, report, &mut self.symbols);
    }

    /// What the last decision planned for every row that has units, sorted by key.
    #[must_use]
    pub fn packings(&self) -> &[Packing] {
        &self.last.packings
    }

    /// What stands for a machine in [`Transitions`], until it is removed. `None`: there is no such machine.
    #[must_use]
    pub fn handle(&self, machine: &MachineId) -> Option<Handle> {
        self.fleet.handle(machine)
    }

    /// Takes transitions, one after the other. Many at once take less time each, for their waits for memory overlap. That of a
    /// machine which was removed since changes nothing.
    pub fn apply_transitions(&mut self, transitions: &Transitions) {
        self.fleet.apply_transitions(transitions, &mut self.symbols);
    }

    fn demand_applied(&mut self, cluster: &ClusterId, changed: bool) {
        if let Some(snapshot_builder) = &mut self.snapshot_builder {
            snapshot_builder.stale_clusters.insert(cluster.clone());
        }
        // Classing half a million machines anew is better done before somebody waits for a decision, but not once for
        // every cluster that mentions a key of its own.
        if self.symbols.classes_stale && !std::mem::replace(&mut self.rebuilt_early, true) {
            self.rebuild(false);
            self.fleet.settle();
            self.matching.update_all(&self.fleet.classes);
        }
        let Some(cluster) = self.symbols.known_cluster(cluster).filter(|_| changed) else { return };
        self.fleet.changes.none = false;
        // While its rows are at hand. What became of its machines in the meantime follows in the next decision.
        let tables = (&mut self.templates, &mut self.symbols, &mut self.matching);
        if self.fleet.changes.is_everything()
            || tables.1.classes_stale
            || self.incremental.refold(cluster, Some(&[]), &self.fleet, &mut self.demand, tables).is_err()
        {
            self.invalidate();
        }
    }

    /// Decides on all that was applied. The same content and the same `now` give the same answer, whatever the
    /// order of events; the only thing that a call leaves behind is since when each machine is excess.
    pub fn decide(&mut self, now: UnixNanos) -> Decisions {
        self.decide_observed(now, &mut |_| ())
    }

    /// [`Self::decide`], which calls `ended` whenever work of a phase ends: all that was done since the call before
    /// belongs to the phase named. A phase may end several times. For callers who measure; the answer is the same.
    pub fn decide_observed(&mut self, now: UnixNanos, ended: &mut impl FnMut(Phase)) -> Decisions {
        self.run(now, ended, None).0
    }

    /// [`Self::decide`] with the reasons behind all that is asked about. The decisions are the same. For people who
    /// ask: it takes time in proportion to the fleet for each Need and action in question.
    pub fn decide_explained(&mut self, now: UnixNanos, question: &Question) -> (Decisions, Explanation) {
        self.run(now, &mut |_| (), Some(Explainer::new(question)))
    }

    /// [`Self::decide`] without regard to what was found before: the definition of all decisions. It leaves behind what
    /// any other does.
    pub fn decide_full(&mut self, now: UnixNanos) -> Decisions {
        self.invalidate();
        self.decide(now)
    }

    /// Forgets what was found before, so that the next decision looks at everything, as [`Self::decide_full`] does.
    pub fn invalidate(&mut self) {
        self.fleet.changes.all();
    }

    fn run(
        &mut self,
        now: UnixNanos,
        ended: &mut impl FnMut(Phase),
        mut explainer: Option<Explainer<'_>>,
    ) -> (Decisions, Explanation) {
        if explainer.is_some() {
            self.fleet.changes.all();
        }
        if self.symbols.classes_stale || self.needs_compaction() || self.fleet.classes.mostly_empty() {
            self.rebuild(false);
        }
        self.rebuilt_early = false;
        if self.fleet.changes.none {
            self.stats = DecisionStats::default();
            let decisions = self.repeat(now, ended);
            return (decisions, Explanation::default());
        }
        let dirty = self.settle(ended);
        self.live_symbols.get_or_insert(self.symbols.size() + self.fleet.places());
        self.update_reported();
        let Self { fleet, demand, symbols, matching, incremental, policy, reported_by_cluster, .. } = self;
        let (claims, supply_cache) =
            (std::mem::take(&mut incremental.claims), std::mem::take(&mut incremental.supply_cache));
        let mut pass = Pass::new(fleet, demand, symbols, matching, claims, supply_cache);
        let mut packer = Packer::new(std::mem::take(&mut incremental.plan_cache));
        let (carried, _) = incremental.for_allocation();
        let mut allocation = allocate::run(&mut pass, &mut packer, carried, &dirty, explainer.is_some());
        ended(Phase::Phase1);
        if let Some(explainer) = &mut explainer {
            explainer.after_phase1(&pass, &allocation.outcomes);
        }
        incremental.taken =
            preempt::run(&mut pass, &mut packer, &mut allocation.outcomes, reported_by_cluster, policy);
        ended(Phase::Phase2);

        let actions = actions::of(&pass, &allocation.outcomes, &incremental.taken);
        let packed = packer.results(&pass);
        let of_units =
            |packed| unit_verdict::write(&mut incremental.verdicts, &pass, &allocation.outcomes, packed);
        let of_units = packed.iter().filter_map(of_units).collect();
        let shortfalls =
            verdict::shortfalls(symbols, pass.rows.iter().copied().zip(&allocation.outcomes), of_units);
        verdict::write(&mut incremental.verdicts, &pass, &allocation);
        if let Some(explainer) = &mut explainer {
            explainer.after_phase2(
                &mut pass,
                &packer,
                &allocation.outcomes,
                &actions,
                reported_by_cluster,
                policy,
            );
        }
        incremental.plan_cache = packer.into_cache();
        self.stats = DecisionStats { needs: allocation.rows, machines: pass.examined() };
        (incremental.claims, incremental.supply_cache) = pass.into_parts();
        incremental.supply_cache.evict();
        let (carried, dirty) = incremental.for_allocation();
        allocate::keep_open(allocation.outcomes, carried, dirty);
        ended(Phase::Verdicts);

        self.stats.machines += incremental.excess.update(
            fleet,
            &incremental.claims,
            &allocation.unclaimed,
            reported_by_cluster,
            now,
        );
        fleet.changes.clear();
        let served = actions.len();
        let (actions, shortfalls) = (actions.into(), shortfalls.into());
        let packings = packed.into_iter().map(|packed| packed.packing).collect();
        self.last = LastDecision { actions, served, shortfalls, packings, ..LastDecision::default() };
        let decisions = self.repeat(now, ended);
        let explanation = explainer
            .map(|explainer| explainer.after_phase3(&self.fleet, &decisions.actions, served, &self.policy));
        (decisions, explanation.unwrap_or_default())
    }

    /// Phase 3, and the answer of the phases before as it was found last.
    fn repeat(&mut self, now: UnixNanos, ended: &mut impl FnMut(Phase)) -> Decisions {
        let last = &mut self.last;
        let is_same = last.at.is_some_and(|at| at <= now) && last.next_deadline.is_none_or(|due| now < due);
        if !is_same {
            let releases =
                reclaim::run(&self.fleet, &self.symbols, self.incremental.for_reclaim(), &self.policy, now);
            self.stats.machines += releases.examined;
            last.at = Some(now);
            last.next_deadline = releases.next_deadline;
            let all = Arc::make_mut(&mut last.actions.0);
            all.truncate(last.served);
            all.extend(releases.actions);
        }
        ended(Phase::Phase3);
        let (actions, shortfalls) = (last.actions.clone(), last.shortfalls.clone());
        Decisions { actions, verdicts: self.incremental.verdicts.clone(), shortfalls }
    }

    /// How much the last decision looked at.
    #[must_use]
    pub fn stats(&self) -> DecisionStats {
        self.stats
    }

    /// The machines that some Need claimed in the last decision, sorted by id. To be asked for before anything else
    /// is applied.
    pub fn claimed(&self) -> impl Iterator<Item = MachineId> {
        let slots = self.fleet.ids.in_order().filter(|slot| self.incremental.claims.has(**slot));
        slots.map(|slot| self.fleet.ids.id(*slot))
    }

    /// How many rows of demand there are, over all clusters.
    #[must_use]
    pub fn demand_rows(&self) -> usize {
        self.demand.len()
    }

    /// How many machines there are, withheld ones included.
    #[must_use]
    pub fn machines(&self) -> usize {
        self.fleet.len()
    }

    /// Whether the cluster has spoken, so that its excess machines may be reclaimed.
    #[must_use]
    pub fn has_reported(&self, cluster: &ClusterId) -> bool {
        self.reported.contains(cluster)
    }

    /// When [`Self::decide`] should run again even if nothing is applied: the earliest time at which a hold or the
    /// delay of a Reclaim ends, as the last decision saw it; never before `now`. `None`: nothing is waiting.
    #[must_use]
    pub fn next_deadline(&self, now: UnixNanos) -> Option<UnixNanos> {
        self.last.next_deadline.map(|deadline| deadline.max(now))
    }

    /// Brings every index up to date and gives the clusters to walk.
    fn settle(&mut self, ended: &mut impl FnMut(Phase)) -> Vec<ClusterIx> {
        loop {
            self.fleet.settle();
            self.symbols.settle();
            ended(Phase::Settle);
            let Self { fleet, demand, templates, symbols, matching, incremental, policy, .. } = self;
            if let Ok(dirty) =
                incremental.apply_changes(fleet, demand, (templates, symbols, matching), policy)
            {
                ended(Phase::Fold);
                return dirty;
            }
            self.rebuild(true);
        }
    }

    /// Whether most texts and places may be dead: there are far more than before, and as much has come and gone.
    fn needs_compaction(&self) -> bool {
        let Some(live) = self.live_symbols else { return false };
        let more = (self.symbols.size() + self.fleet.places()).saturating_sub(live);
        // One machine or row that goes leaves a cluster, a stamp, a place and a value.
        let gone = 4 * (self.fleet.moves + self.demand.withdrawn);
        more > live + 4096 && gone > more / 2
    }

    /// Numbers all texts anew and classes all machines by the keys that requirements mention now; by host, too, if
    /// some gang wants one.
    fn rebuild(&mut self, by_host: bool) {
        let mut symbols = Symbols::default();
        symbols.distinct_hosts = by_host;
        symbols.epoch = self.symbols.epoch.wrapping_add(1);
        self.matching = Matching::default();
        self.templates = FoldTemplates::default();
        self.demand.recompile(&mut self.templates, &mut symbols, &mut self.matching);
        self.fleet.reindex(&self.symbols, &mut symbols);
        symbols.classes_stale = false;
        self.live_symbols = None;
        self.symbols = symbols;
        self.reported_by_cluster.clear();
        self.fleet.changes.all();
    }

    /// Brings up to date which cluster has spoken.
    fn update_reported(&mut self) {
        if self.reported_by_cluster.len() != self.symbols.cluster_count() {
            self.reported_by_cluster.clear();
            self.reported_by_cluster.resize(self.symbols.cluster_count(), false);
            for cluster in self.reported.iter().filter_map(|id| self.symbols.known_cluster(id)) {
                self.reported_by_cluster[cluster.at()] = true;
            }
        }
    }
}
