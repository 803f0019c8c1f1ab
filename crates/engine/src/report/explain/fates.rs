//! Explains one Need: for every machine, how the Need uses it or the first rule that prevented that.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::placement::NodeUse;
use bigfleet_types::{EffectiveCost, MachineState, NeedKey, keys};

use super::explanation::{ClassExplanation, Fate, NeedExplanation, RIVALS, Rival, Rule, Shape};
use crate::allocate::Outcome;
use crate::base::hash::{Map, Set};
use crate::base::index::{ClassIx, KeyIx, Slot};
use crate::demand::{Mode, Row};
use crate::model::cost::{AcquireKey, acquire_key};
use crate::model::event::Eligibility;
use crate::model::place::{Binding, Place};
use crate::model::resource_vector::{DimensionSet, ResourceVector};
use crate::pack::Footprint;
use crate::pass::{Domain, Pass};
use crate::preempt;

/// Whether machines of a class could serve the Need, are too small, or do not match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Suitability {
    Fits,
    BelowMinUnit,
    Mismatch,
}

/// The sort key of a class in an explanation. Classes with equal keys are reported as one.
type ClassKey =
    (Suitability, AcquireKey, [Arc<str>; 2], u8, Vec<(String, String)>, Vec<Option<Arc<str>>>, u32);

/// By rule and state number.
type FatesOfClass = BTreeMap<(Rule, u8), Fate>;

/// One Need and the results of the phases.
pub(super) struct Fates<'p, 'a> {
    pass: &'p Pass<'a>,
    claims: &'p [Option<usize>],
    reported: &'p [bool],
    position: usize,
    row: &'a Row,
    outcome: &'p Outcome,
    /// The machines that serve this Need, and how.
    taken: Map<Slot, Rule>,
    /// The machines that preemption took for earlier Needs.
    taken_before: Set<Slot>,
    /// The aggregate, raised to the minimum unit if no credited machine covers that.
    wanted: ResourceVector,
    /// The deficit after allocation, before any acquisition was withdrawn.
    left: ResourceVector,
    /// The part of `left` that pending drains do not cover.
    deficit: ResourceVector,
    requested: DimensionSet,
    /// The label keys that the Need mentions, except those with a field in [`Shape`].
    labels: Vec<(Arc<str>, KeyIx)>,
    /// `None` unless the Need has units.
    footprint: Option<Footprint>,
}

impl<'p, 'a> Fates<'p, 'a> {
    pub(super) fn new(
        pass: &'p Pass<'a>,
        claims: &'p [Option<usize>],
        outcomes: &'p [Outcome],
        reported: &'p [bool],
        position: usize,
        footprint: Option<Footprint>,
    ) -> Self {
        let (row, outcome): (&'a Row, _) = (pass.rows[position], &outcomes[position]);
        let mut taken: Map<Slot, Rule> = Map::default();
        let mut note = |slots: &[Slot], rule: &Rule| {
            slots.iter().for_each(|slot| {
                taken.insert(*slot, rule.clone());
            });
        };
        note(&outcome.request.credited, &Rule::Credited);
        note(outcome.victims(), &Rule::Preempted);
        note(outcome.reserved(), &Rule::ReservedForMove);
        note(outcome.drains(), &Rule::DrainCounted);
        for slot in &outcome.acquired {
            let idle = pass.fleet.state(*slot) == MachineState::Idle;
            note(&[*slot], if idle { &Rule::Bootstrapped } else { &Rule::Provisioned });
        }
        for slot in footprint.iter().flat_map(|footprint| &footprint.machines) {
            let is_drained = matches!(pass.fleet.place(*slot), Some(Place::Draining(_)));
            let is_victim = pass.fleet.cluster(*slot).is_some_and(|cluster| cluster != row.cluster);
            taken.entry(*slot).or_insert(if is_drained || is_victim {
                Rule::DrainCounted
            } else {
                Rule::Credited
            });
        }
        let missing = outcome.missing.clone();
        let mut wanted = row.aggregate.clone();
        wanted.raise(&missing);
        let mut left = missing;
        let acquired = pass.fleet.ids.in_order().filter(|slot| {
            claims[slot.at()] == Some(position)
                && matches!(pass.fleet.state(**slot), MachineState::Idle | MachineState::Speculative)
        });
        acquired.for_each(|slot| left.subtract(&row.usable_capacity(pass.fleet.capacity(*slot))));
        let mut deficit = left.clone();
        outcome
            .drains()
            .iter()
            .for_each(|slot| deficit.subtract(&row.usable_capacity(pass.fleet.capacity(*slot))));
        let before = outcomes[..position].iter();
        let mentioned = pass.symbols.mentioned_keys();
        let asked: std::collections::BTreeSet<&Arc<str>> = {
            let profile = &row.need.profile;
            let spread = profile.spread().iter().map(|term| &term.topology_key);
            profile.requirements().iter().map(|requirement| &requirement.key).chain(spread).collect()
        };
        let labels = asked.into_iter().filter(|key| !keys::OF_FIELDS.contains(&&***key)).filter_map(|key| {
            let at = mentioned.iter().position(|known| known == key)?;
            Some((key.clone(), KeyIx::new(at)))
        });
        Self {
            pass,
            claims,
            reported,
            position,
            row,
            outcome,
            taken_before: before.flat_map(|o| o.victims().iter().chain(o.reserved())).copied().collect(),
            taken,
            wanted,
            left,
            deficit,
            requested: row.requested(&pass.symbols.dimensions),
            labels: labels.collect(),
            footprint,
        }
    }

    pub(super) fn explain(&self) -> NeedExplanation {
        let fleet = self.pass.fleet;
        // Classes with equal keys share one entry of `fates_of`.
        let mut known: Map<ClassIx, (Option<usize>, usize)> = Map::default();
        let mut classes: BTreeMap<ClassKey, (ClassIx, usize)> = BTreeMap::new();
        let mut fates_of: Vec<FatesOfClass> = Vec::new();
        let mut rivals: BTreeMap<usize, u32> = BTreeMap::new();
        for slot in fleet.ids.in_order() {
            let (class, state) = (fleet.class(*slot), fleet.state(*slot));
            let (failing, at) = *known.entry(class).or_insert_with(|| {
                let (failing, key) = self.class_key(class);
                let (_, at) = *classes.entry(key).or_insert((class, fates_of.len()));
                fates_of.resize_with(classes.len(), BTreeMap::new);
                (failing, at)
            });
            let rule = self.by_policy(*slot, self.rule(*slot, failing));
            if matches!(rule, Rule::Claimed | Rule::PriorityNotLower)
                && let Some(by) = self.claims[slot.at()]
            {
                *rivals.entry(by).or_default() += 1;
            }
            let fate = fates_of[at].entry((rule.clone(), state.number())).or_insert_with(|| Fate {
                rule,
                state,
                machines: 0,
                first: fleet.ids.id(*slot),
            });
            fate.machines += 1;
        }
        let mut rivals: Vec<Rival> =
            rivals.into_iter().map(|(by, machines)| self.rival(by, machines)).collect();
        rivals.sort_by(|a, b| (b.machines, &a.key).cmp(&(a.machines, &b.key)));
        rivals.truncate(RIVALS);
        let classes = classes.into_iter().map(|((_, (_, cost, unrequested), ..), (class, at))| {
            let fates: Vec<Fate> = std::mem::take(&mut fates_of[at]).into_values().collect();
            ClassExplanation {
                shape: self.shape(class),
                cost,
                unrequested,
                machines: fates.iter().map(|fate| fate.machines).sum(),
                fates,
            }
        });
        NeedExplanation { verdict: self.position, classes: classes.collect(), rivals }
    }

    fn rival(&self, by: usize, machines: u32) -> Rival {
        let row = self.pass.rows[by];
        let key: NeedKey = row.key(self.pass.symbols);
        Rival { key, priority: row.need.profile.priority(), machines }
    }

    /// The first requirement that a class fails, and its sort key.
    fn class_key(&self, ix: ClassIx) -> (Option<usize>, ClassKey) {
        let class = self.pass.fleet.classes.get(ix);
        let failing = self.pass.matching.failing(self.row.profile, &class.traits);
        let suitability = if failing.is_some() {
            Suitability::Mismatch
        } else if class.traits.capacity.covers(&self.row.min_unit)
            && self.footprint.as_ref().is_none_or(|footprint| footprint.classes.contains_key(&ix))
        {
            Suitability::Fits
        } else {
            Suitability::BelowMinUnit
        };
        let interruption = self.row.need.profile.interruption();
        let cost = acquire_key(class, interruption, &self.requested, &self.pass.symbols.dimensions);
        let shape = self.shape(ix);
        let capacity = shape.capacity.to_strings().into_iter().collect();
        let labels = shape.labels.into_iter().map(|(_, value)| value).collect();
        let names = [shape.instance_type, shape.zone];
        let chance = shape.interruption_probability.nano();
        (failing, (suitability, cost, names, shape.capacity_type as u8, capacity, labels, chance))
    }

    fn shape(&self, ix: ClassIx) -> Shape {
        let symbols = self.pass.symbols;
        let traits = &self.pass.fleet.classes.get(ix).traits;
        let text = |value| symbols.value_text(value).cloned();
        let label = |key: KeyIx| traits.attributes.get(key.at()).and_then(|value| text(*value));
        Shape {
            instance_type: text(traits.instance_type).unwrap_or_default(),
            zone: text(traits.zone).unwrap_or_default(),
            capacity_type: traits.capacity_type,
            capacity: symbols.dimensions.resources(&traits.capacity),
            price: traits.price,
            interruption_probability: traits.probability,
            labels: self.labels.iter().map(|(key, ix)| (key.clone(), label(*ix))).collect(),
        }
    }

    /// Under a fleet policy, an unmet row may have left machines that no other rule keeps from it.
    fn by_policy(&self, slot: Slot, rule: Rule) -> Rule {
        let is_unmet = !self.left.is_zero()
            || self
                .footprint
                .as_ref()
                .is_some_and(|footprint| footprint.classes.values().any(|helps| *helps));
        let is_unexplained = matches!(rule, Rule::Skew | Rule::GangIncomplete | Rule::NotNeeded);
        let is_forbidden =
            || !self.pass.allowance(self.row).permits(self.pass, slot) || preempt::is_exempt(self.pass, slot);
        if is_unmet && is_unexplained && is_forbidden() { Rule::Withheld } else { rule }
    }

    /// The first rule that applies to a machine. `failing` is the requirement that its class fails.
    fn rule(&self, slot: Slot, failing: Option<usize>) -> Rule {
        if let Some(rule) = self.taken.get(&slot) {
            return rule.clone();
        }
        if self.claims[slot.at()] == Some(self.position) {
            return Rule::Withdrawn;
        }
        let fleet = self.pass.fleet;
        let Some(place) = fleet.place(slot).filter(|place| *place != Place::Held) else {
            let state = fleet.state(slot);
            let draining =
                state == MachineState::Draining && fleet.eligibility(slot) != Eligibility::WITHHELD;
            let dead = matches!(state, MachineState::Failed | MachineState::Deleting);
            return if draining || dead { Rule::NotUsable } else { Rule::Withheld };
        };
        if let Some(at) = failing {
            let requirement = self.row.need.profile.requirements().get(at);
            return Rule::Requirement(
                requirement.map_or_else(|| keys::ONLY_CLUSTER.into(), |requirement| requirement.key.clone()),
            );
        }
        if let Some(footprint) = &self.footprint {
            return self.by_units(footprint, slot, place);
        }
        let is_own = !matches!(place, Place::Draining(_)) && fleet.owner(slot) == self.row.owner();
        if !is_own && !fleet.capacity(slot).covers(&self.row.min_unit) {
            return Rule::BelowMinUnit;
        }
        match place {
            Place::Bound(binding) if fleet.owner(slot).cluster != self.row.cluster => {
                self.bound_elsewhere(slot, binding)
            }
            Place::CreatingFor { .. } if !is_own => Rule::ForAnotherNeed,
            Place::Bound(_) | Place::CreatingFor { .. } if !place.is_creditable() => Rule::Withheld,
            Place::Bound(_) if matches!(fleet.node_use(slot), Some(NodeUse::Drained | NodeUse::Failed)) => {
                Rule::NotUsable
            }
            Place::Draining(_) => self.draining(slot),
            _ => self.phase1(slot, place),
        }
    }

    /// Why allocation did not claim a machine that it could have claimed.
    fn phase1(&self, slot: Slot, place: Place) -> Rule {
        let usable = self.row.usable_capacity(self.pass.fleet.capacity(slot));
        let is_free = matches!(place, Place::Idle | Place::Speculative);
        // Only acquired machines have to make up for the minimum unit.
        let wanted = if is_free { &self.wanted } else { &self.row.aggregate };
        if self.is_claimed_before(slot, place) {
            Rule::Claimed
        } else if self.row.aggregate.is_zero() {
            Rule::NotNeeded
        } else if !usable.reduces(wanted) {
            Rule::NoProgress
        } else if self.is_in_other_domain(slot, self.outcome.choice.as_ref().and_then(|c| c.domain)) {
            Rule::OtherDomain
        } else if self.left.is_zero() {
            Rule::NotNeeded
        } else if !is_free || !usable.reduces(&self.left) {
            Rule::NoProgress
        } else if self.outcome.choice.is_some() {
            Rule::GangIncomplete
        } else {
            Rule::Skew
        }
    }

    /// Whether another row claimed the machine first. Rows of equal precedence keep their own machines before
    /// any of them takes others.
    fn is_claimed_before(&self, slot: Slot, place: Place) -> bool {
        let Some(by) = self.claims[slot.at()] else { return false };
        let other = self.pass.rows[by];
        let equal = other.precedence == self.row.precedence;
        let own = place.binding().is_some() && self.pass.fleet.owner(slot) == other.owner();
        by < self.position || equal && own
    }

    fn is_in_other_domain(&self, slot: Slot, domain: Option<Domain>) -> bool {
        domain.is_some_and(|domain| !domain.has(&self.pass.fleet.classes, self.pass.fleet.class(slot)))
    }

    /// The rule that protects a machine of another cluster from preemption, if any.
    fn not_preempted(&self, slot: Slot, binding: Binding) -> Option<Rule> {
        let claimant = self.claims[slot.at()].map(|by| self.pass.rows[by]);
        let importance = preempt::effective_importance(self.pass, slot, claimant)?;
        if binding.configuring {
            Some(Rule::BoundElsewhere)
        } else if !binding.preemptible {
            Some(Rule::Withheld)
        } else if importance.priority >= self.pass.priority(self.row) {
            Some(Rule::PriorityNotLower)
        } else if !importance.attributed && !self.reported[self.pass.fleet.owner(slot).cluster.at()] {
            Some(Rule::ClusterSilent)
        } else {
            self.taken_before.contains(&slot).then_some(Rule::TakenInPhase2)
        }
    }

    /// Why a machine of another cluster was not preempted.
    fn bound_elsewhere(&self, slot: Slot, binding: Binding) -> Rule {
        let pass = self.pass;
        if self.left.is_zero() || binding.configuring {
            return Rule::BoundElsewhere;
        }
        let usable = self.row.usable_capacity(pass.fleet.capacity(slot));
        let is_gang = self.outcome.choice.is_some();
        let target = self.outcome.victims().first().and_then(|victim| pass.domain_of(self.row, *victim));
        if let Some(rule) = self.not_preempted(slot, binding) {
            rule
        } else if self.deficit.is_zero() {
            Rule::NotNeeded
        } else if is_gang && self.outcome.unresolved().is_some() {
            Rule::GangIncomplete
        } else if self.is_in_other_domain(slot, target) {
            Rule::OtherDomain
        } else if !usable.reduces(if is_gang { &self.row.aggregate } else { &self.deficit }) {
            Rule::NoProgress
        } else {
            match self.outcome.unresolved() {
                None => Rule::NotNeeded,
                Some(unresolved) if usable.reduces(unresolved) => Rule::Skew,
                Some(_) => Rule::NoProgress,
            }
        }
    }

    /// Why a draining machine does not count.
    fn draining(&self, slot: Slot) -> Rule {
        let is_gang = self.outcome.choice.is_some();
        let usable = self.row.usable_capacity(self.pass.fleet.capacity(slot));
        if !preempt::may_count_on(self.row, is_gang, self.pass, slot) {
            Rule::ForAnotherNeed
        } else if self.left.is_zero() {
            Rule::NotNeeded
        } else if self.is_in_other_domain(slot, self.outcome.choice.as_ref().and_then(|c| c.domain)) {
            Rule::OtherDomain
        } else if self.pass.is_claimed(slot) {
            Rule::TakenInPhase2
        } else if !usable.reduces(&self.left) {
            Rule::NoProgress
        } else {
            Rule::NotNeeded
        }
    }

    fn by_units(&self, footprint: &Footprint, slot: Slot, place: Place) -> Rule {
        let (fleet, row) = (self.pass.fleet, self.row);
        let Some(would_help) = footprint.classes.get(&fleet.class(slot)).copied() else {
            return Rule::BelowMinUnit;
        };
        let is_elsewhere = fleet.owner(slot).cluster != row.cluster;
        let is_unserved = footprint.classes.values().any(|would_help| *would_help);
        let unused = match would_help {
            true if row.need.profile.same().is_some()
                || row.units.as_ref().is_some_and(|units| units.atomic) =>
            {
                Rule::GangIncomplete
            }
            false if is_unserved => Rule::NoProgress,
            _ => Rule::NotNeeded,
        };
        let spares_it = row.mode() == Mode::Replacement
            || (row.units.as_ref().is_some_and(|units| units.never_preempts)
                && fleet.node_use(slot) != Some(NodeUse::Empty));
        match place {
            Place::Bound(_) if fleet.node_use(slot) == Some(NodeUse::Failed) => Rule::NotUsable,
            Place::Bound(_) if is_elsewhere && (!would_help || spares_it) => Rule::BoundElsewhere,
            Place::Bound(binding) if is_elsewhere => self.not_preempted(slot, binding).unwrap_or(unused),
            Place::Bound(_) if fleet.node_use(slot).is_some() => Rule::NoProgress,
            Place::CreatingFor { .. } if is_elsewhere => Rule::ForAnotherNeed,
            Place::Bound(_) | Place::CreatingFor { .. } if !place.is_creditable() => Rule::Withheld,
            Place::Draining(_) if self.pass.is_claimed(slot) || unused != Rule::GangIncomplete => {
                Rule::ForAnotherNeed
            }
            _ if self.is_claimed_before(slot, place) => Rule::Claimed,
            _ => unused,
        }
    }
}

/// The hourly cost of a machine of a class to a Need.
pub(super) fn cost(pass: &Pass<'_>, row: &Row, class: ClassIx) -> EffectiveCost {
    let traits = &pass.fleet.classes.get(class).traits;
    EffectiveCost::new(traits.price, traits.probability, row.need.profile.interruption())
}
