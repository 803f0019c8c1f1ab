//! [`Engine`]: applies events and runs the phases of a decision.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::{ClusterId, MachineId, NeedKey, UnixNanos};

use super::snapshot_builder::SnapshotBuilder;
use crate::allocate;
use crate::base::hash::Set;
use crate::base::index::ClusterIx;
use crate::base::sorted::are_distinct;
use crate::demand::{Demand, FoldTemplates};
use crate::fleet::{Fleet, Handle, Transitions};
use crate::fleet_policy::Restraint;
use crate::incremental::IncrementalState;
use crate::model::decision::{Action, Decisions, Packing, Shared, Shortfall};
use crate::model::event::Event;
use crate::model::matching::Matching;
use crate::model::policy::Policy;
use crate::model::stats::{DecisionStats, Phase};
use crate::model::symbols::Symbols;
use crate::pack::Packer;
use crate::pass::{Budgets, Pass, PolicyInput, coverage};
use crate::preempt;
use crate::reclaim;
use crate::report::{Explainer, Explanation, Question, actions, restraints, unit_verdict, verdict};

/// Holds the fleet and the demand of one shard, and decides which machine serves which cluster.
#[derive(Debug)]
pub struct Engine {
    pub(super) policy: Policy,
    pub(super) policy_input: Option<PolicyInput>,
    /// Of the last decision.
    pub(super) replacement_limits: BTreeMap<NeedKey, Restraint>,
    /// A preemption rate restricted the last decision, so time alone can change the next one.
    awaits_refill: bool,
    pub(super) symbols: Symbols,
    pub(super) fleet: Fleet,
    pub(super) demand: Demand,
    templates: FoldTemplates,
    pub(super) matching: Matching,
    pub(super) reported: BTreeSet<ClusterId>,
    /// A cache of `reported` by `ClusterIx`. Emptied when that set or the cluster indices change.
    reported_by_cluster: Vec<bool>,
    pub(super) incremental: IncrementalState,
    last: LastDecision,
    /// See [`Self::keep_packings`].
    pub(super) kept: Arc<[Packing]>,
    /// New demand has already caused a rebuild since the last decision.
    rebuilt_early: bool,
    /// The number of symbols and places at the first decision after the last rebuild.
    live_symbols: Option<usize>,
    stats: DecisionStats,
    pub(super) snapshot_builder: Option<Box<SnapshotBuilder>>,
}

/// The last result without its verdicts. It is returned again until something is applied; its Reclaims and
/// Deletes also expire at `next_deadline`.
#[derive(Debug, Default)]
struct LastDecision {
    actions: Shared<Action>,
    /// The number of leading actions that come from allocation and preemption. The rest come from reclaim at
    /// time `at`.
    served: usize,
    shortfalls: Shared<Shortfall>,
    packings: Arc<[Packing]>,
    restraints: Arc<BTreeMap<NeedKey, Restraint>>,
    at: Option<UnixNanos>,
    next_deadline: Option<UnixNanos>,
}

impl Engine {
    /// An engine without machines, demand or clusters that have reported.
    #[must_use]
    pub fn new(policy: Policy) -> Self {
        Self {
            policy,
            policy_input: None,
            replacement_limits: BTreeMap::new(),
            awaits_refill: false,
            symbols: Symbols::default(),
            fleet: Fleet::default(),
            demand: Demand::default(),
            templates: FoldTemplates::default(),
            matching: Matching::default(),
            reported: BTreeSet::new(),
            reported_by_cluster: Vec::new(),
            incremental: IncrementalState::default(),
            last: LastDecision::default(),
            kept: Arc::default(),
            rebuilt_early: false,
            live_symbols: None,
            stats: DecisionStats::default(),
            snapshot_builder: None,
        }
    }

    /// Applies one change. It cannot fail: an event may name a machine or cluster that the engine does not
    /// know yet.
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
                let changed = self.demand.change(&cluster, changed.into_iter(), &removed, at, tables);
                self.demand_applied(&cluster, changed);
            }
            Event::NodeReport { cluster, report } => self.fleet.report(&cluster, report, &mut self.symbols),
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

    /// Forgets a cluster's demand and node report, and that it has reported.
    pub fn forget_cluster(&mut self, cluster: &ClusterId) {
        self.apply(Event::Demand { cluster: cluster.clone(), rows: Vec::new(), at: UnixNanos(0) });
        self.apply(Event::NodeReport { cluster: cluster.clone(), report: None });
        if self.reported.remove(cluster) {
            self.reported_by_cluster.clear();
            self.invalidate();
        }
    }

    /// Makes the packings of the last decision an input of the following ones. Pods then stay planned for their machine
    /// while it is created and joins, and only a higher priority takes that machine while it is Idle. Without this, each
    /// decision plans from scratch. Returns whether that input has changed.
    pub fn keep_packings(&mut self) -> bool {
        let is_new = !Arc::ptr_eq(&self.kept, &self.last.packings) && self.kept != self.last.packings;
        self.kept = self.last.packings.clone();
        self.fleet.changes.none &= !is_new;
        is_new
    }

    /// The handle of a machine for [`Transitions`], valid until the machine is removed. `None` for an unknown
    /// machine.
    #[must_use]
    pub fn handle(&self, machine: &MachineId) -> Option<Handle> {
        self.fleet.handle(machine)
    }

    /// Applies transitions in order. Larger batches take less time per transition, because their cache misses
    /// overlap. A transition of a machine that has been removed is ignored.
    pub fn apply_transitions(&mut self, transitions: &Transitions) {
        self.fleet.apply_transitions(transitions, &mut self.symbols);
    }

    /// Updates the derived state after a cluster's demand was applied.
    fn demand_applied(&mut self, cluster: &ClusterId, changed: bool) {
        if let Some(snapshot_builder) = &mut self.snapshot_builder {
            snapshot_builder.stale_clusters.insert(cluster.clone());
        }
        // The new demand mentions a label that the classes do not reflect. Reclassifying a large fleet is
        // slow, so do it now and not in the next decision, but at most once between two decisions.
        if self.symbols.classes_stale && !std::mem::replace(&mut self.rebuilt_early, true) {
            self.rebuild(false);
            self.fleet.settle();
            self.matching.update_all(&self.fleet.classes);
        }
        let Some(cluster) = self.symbols.known_cluster(cluster).filter(|_| changed) else { return };
        self.fleet.changes.none = false;
        // Fold now, while the rows are in the CPU cache. The next decision accounts for machine changes.
        let tables = (&mut self.templates, &mut self.symbols, &mut self.matching);
        if self.fleet.changes.is_everything()
            || tables.1.classes_stale
            || self.incremental.refold(cluster, Some(&[]), &self.fleet, &mut self.demand, tables).is_err()
        {
            self.invalidate();
        }
    }

    /// Decides on everything applied so far.
    ///
    /// The same inputs and the same `now` give the same result, whatever the order of events. The only effect
    /// on later results is that excess timers start and stop.
    pub fn decide(&mut self, now: UnixNanos) -> Decisions {
        self.decide_observed(now, &mut |_| ())
    }

    /// [`Self::decide`] for callers that measure time. `ended` is called whenever a stretch of work ends,
    /// with the phase that this work belongs to. A phase may end several times.
    pub fn decide_observed(&mut self, now: UnixNanos, ended: &mut impl FnMut(Phase)) -> Decisions {
        self.run(now, ended, None).0
    }

    /// [`Self::decide`], with an explanation of the Needs and actions that `question` selects. The decisions
    /// are the same. It takes time in proportion to the fleet for each selected Need and action.
    pub fn decide_explained(&mut self, now: UnixNanos, question: &Question) -> (Decisions, Explanation) {
        self.run(now, &mut |_| (), Some(Explainer::new(question)))
    }

    /// [`Self::decide`] without any incremental state. This is the reference result that incremental
    /// decisions must equal, and it has the same effects.
    pub fn decide_full(&mut self, now: UnixNanos) -> Decisions {
        self.invalidate();
        self.decide(now)
    }

    /// Invalidates all incremental state, so that the next decision is a full one like [`Self::decide_full`].
    pub fn invalidate(&mut self) {
        self.fleet.changes.all();
    }

    /// Runs one decision: settle, allocate, preempt, report, reclaim.
    fn run(
        &mut self,
        now: UnixNanos,
        ended: &mut impl FnMut(Phase),
        mut explainer: Option<Explainer<'_>>,
    ) -> (Decisions, Explanation) {
        // An explanation needs the outcome of every row, which only a full decision computes.
        if explainer.is_some() {
            self.fleet.changes.all();
        }
        self.symbols.classes_stale |= self.commitments() != self.symbols.commitments;
        if self.symbols.classes_stale || self.needs_compaction() || self.fleet.classes.mostly_empty() {
            self.rebuild(false);
        }
        self.rebuilt_early = false;
        self.enforce_trust();
        // Nothing was applied, so only the passing of time can change the result.
        if self.fleet.changes.none && !self.awaits_refill {
            self.stats = DecisionStats::default();
            let decisions = self.repeat(now, ended);
            return (decisions, Explanation::default());
        }
        let dirty = self.settle(ended);
        self.live_symbols.get_or_insert(self.symbols.size() + self.fleet.places());
        self.update_reported();
        self.policy_input.iter_mut().for_each(|input| input.settle(&self.symbols));
        let Self { fleet, demand, symbols, matching, incremental, policy, reported_by_cluster, kept, .. } =
            self;
        let budgets = Budgets::new(
            self.policy_input.as_ref(),
            symbols,
            now,
            coverage(fleet, symbols, now).map(Arc::new),
        );
        // The pass owns the claims and the supply cache while it runs, and returns them below.
        let carried =
            (std::mem::take(&mut incremental.claims), std::mem::take(&mut incremental.supply_cache));
        let mut pass = Pass::new(fleet, demand, symbols, matching, carried, budgets);
        let mut packer = Packer::new(std::mem::take(&mut incremental.plan_cache), kept);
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
        let restraints = Arc::new(restraints::of(&pass, &packer, &allocation.outcomes, &incremental.taken));
        self.replacement_limits = restraints::of_replacements(&pass);
        self.awaits_refill = pass.budgets.awaits_refill;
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
        let standing = Set::from_iter(packer.standing(&pass, &packed));
        incremental.plan_cache = packer.into_cache();
        self.stats = DecisionStats { needs: allocation.rows, machines: pass.examined() };
        (incremental.claims, incremental.supply_cache) = pass.into_parts();
        incremental.supply_cache.evict();
        let (carried, next_dirty) = incremental.for_allocation();
        allocate::keep_open(allocation.outcomes, carried, &standing, next_dirty);
        let packings = packed.into_iter().map(|packed| packed.packing);
        let packings = incremental.standing.merge(&self.last.packings, (&dirty, symbols), packings, standing);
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
        self.last =
            LastDecision { actions, served, shortfalls, packings, restraints, ..LastDecision::default() };
        let decisions = self.repeat(now, ended);
        let explanation = explainer
            .map(|explainer| explainer.after_phase3(&self.fleet, &decisions.actions, served, &self.policy));
        (decisions, explanation.unwrap_or_default())
    }

    /// Builds the result from the last allocation and preemption. Runs reclaim unless its last result still
    /// holds at `now`.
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
            debug_assert!(
                are_distinct(all.iter().map(|action| &action.machine)),
                "a machine gets at most one action"
            );
        }
        ended(Phase::Phase3);
        Decisions {
            actions: last.actions.clone(),
            verdicts: self.incremental.verdicts.clone(),
            shortfalls: last.shortfalls.clone(),
            packings: last.packings.clone(),
            restraints: last.restraints.clone(),
        }
    }

    /// How much work the last decision did.
    #[must_use]
    pub fn stats(&self) -> DecisionStats {
        self.stats
    }

    /// The machines that a Need claimed in the last decision, sorted by id. Call it before applying anything
    /// else.
    pub fn claimed(&self) -> impl Iterator<Item = MachineId> {
        let slots = self.fleet.ids.in_order().filter(|slot| self.incremental.claims.has(**slot));
        slots.map(|slot| self.fleet.ids.id(*slot))
    }

    /// The number of demand rows in all clusters.
    #[must_use]
    pub fn demand_rows(&self) -> usize {
        self.demand.len()
    }

    /// The number of machines, including withheld ones.
    #[must_use]
    pub fn machines(&self) -> usize {
        self.fleet.len()
    }

    /// Whether the cluster has reported its demand. Until then its machines are not reclaimed.
    #[must_use]
    pub fn has_reported(&self, cluster: &ClusterId) -> bool {
        self.reported.contains(cluster)
    }

    /// When [`Self::decide`] should run again even if nothing is applied: the earliest end of an idle hold or
    /// a reclaim delay as of the last decision, and never before `now`. `None` if nothing is waiting.
    #[must_use]
    pub fn next_deadline(&self, now: UnixNanos) -> Option<UnixNanos> {
        self.last.next_deadline.map(|deadline| deadline.max(now))
    }

    /// Applies pending changes to all indexes and returns the dirty clusters. If a gang needs classes by
    /// hostname, it rebuilds and tries again.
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

    /// Whether most symbols and places may be unused: their number has more than doubled since the last
    /// rebuild, and enough machines and rows were removed to explain that.
    fn needs_compaction(&self) -> bool {
        let Some(live) = self.live_symbols else { return false };
        let more = (self.symbols.size() + self.fleet.places()).saturating_sub(live);
        // Each removed machine or row can leave four unused entries: a cluster, an attribution, a place and a
        // value.
        let gone = 4 * (self.fleet.moves + self.demand.withdrawn);
        more > live + 4096 && gone > more / 2
    }

    /// Renumbers all symbols and reclassifies all machines by the label keys that live requirements mention.
    /// With `by_host`, every hostname gets its own class. This invalidates all incremental state.
    fn rebuild(&mut self, by_host: bool) {
        let mut symbols = Symbols::default();
        (symbols.distinct_hosts, symbols.commitments) = (by_host, self.commitments());
        self.symbols.dedicated.iter().for_each(|cluster| _ = symbols.dedicate(cluster));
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

    /// Refills `reported_by_cluster` if it is out of date.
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
