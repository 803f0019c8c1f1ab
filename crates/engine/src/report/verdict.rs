//! Writes verdicts and shortfalls from the outcomes of a pass.

use std::sync::Arc;

use bigfleet_types::{MachineState, Resources};

use crate::allocate::{Allocation, Choice, Outcome};
use crate::base::hash::KeyedMap;
use crate::base::index::{ClassIx, ProfileIx};
use crate::demand::Row;
use crate::model::decision::{
    Candidate, Gangs, MatchingSupply, Preemption, SameVerdict, Shortfall, UnmetReason, Verdict, Verdicts,
};
use crate::model::resource_vector::{DimensionSet, ResourceVector};
use crate::model::step::RowHandle;
use crate::model::symbols::Symbols;
use crate::pass::Pass;

/// The cap on each count of matching supply.
const SUPPLY_CAP: u16 = 256;

/// The initial verdict of a new row, which the next decision fills in.
pub(crate) fn blank(row: &Row, symbols: &Symbols) -> Verdict {
    let gangs = |needs: &Arc<[_]>| Gangs::new(symbols.name(row.cluster).clone(), needs.clone(), needs.len());
    Verdict {
        need: row.need.clone(),
        key: row.key(symbols),
        arrival: row.arrival,
        satisfied: true,
        residual: Resources::EMPTY,
        claimed: 0,
        bootstraps: 0,
        provisions: 0,
        reason: UnmetReason::Unspecified,
        supply: None,
        same: None,
        preemption: None,
        gangs: row.gangs.as_ref().map(gangs).unwrap_or_default(),
    }
}

/// Updates the verdicts from an allocation. An unchanged verdict keeps its allocation, so consumers can
/// compare by pointer.
pub(crate) fn write(verdicts: &mut Verdicts, pass: &Pass<'_>, allocation: &Allocation) {
    for (handle, claimed) in &allocation.served {
        Finding::served(*claimed).write(verdicts, *handle);
    }
    for (handle, choice) in &allocation.choices {
        write_domain(verdicts, *handle, choice, pass.symbols);
    }
    for (ix, best) in &allocation.published {
        let candidates = best.iter().filter_map(|coverage| {
            let (domain, per_mille) = (pass.symbols.value_text(coverage.value)?.clone(), coverage.per_mille);
            Some(Candidate { domain, per_mille, satisfiable: per_mille == 1000 })
        });
        verdicts.publish(*ix, candidates.collect());
    }
    let mut evaluator = Evaluator::default();
    for (row, outcome) in pass.rows.iter().zip(&allocation.outcomes).filter(|(_, outcome)| outcome.is_open())
    {
        evaluator.of(pass, row, outcome).write(verdicts, outcome.request.handle);
        outcome
            .choice
            .iter()
            .for_each(|choice| write_domain(verdicts, outcome.request.handle, choice, pass.symbols));
    }
}

/// The fields of a verdict that a pass computes.
#[derive(PartialEq)]
pub(super) struct Finding {
    pub(super) residual: Resources,
    /// The numbers of machines claimed, to be bootstrapped and to be provisioned.
    pub(super) machines: [u32; 3],
    pub(super) reason: UnmetReason,
    pub(super) supply: Option<MatchingSupply>,
    pub(super) preemption: Option<Preemption>,
    /// The number of unsatisfied gangs in a fold.
    pub(super) unmet_gangs: usize,
}

impl Finding {
    /// The finding of a row that `claimed` credited machines cover.
    fn served(claimed: u32) -> Self {
        let (residual, reason) = (Resources::EMPTY, UnmetReason::Unspecified);
        Self { residual, machines: [claimed, 0, 0], reason, supply: None, preemption: None, unmet_gangs: 0 }
    }

    fn read(verdict: &Verdict) -> Self {
        Self {
            residual: verdict.residual.clone(),
            machines: [verdict.claimed, verdict.bootstraps, verdict.provisions],
            reason: verdict.reason,
            supply: verdict.supply,
            preemption: verdict.preemption.clone(),
            unmet_gangs: verdict.gangs.len() - verdict.gangs.satisfied,
        }
    }

    pub(super) fn write(self, verdicts: &mut Verdicts, handle: RowHandle) {
        debug_assert_eq!(
            self.residual.is_empty(),
            self.reason == UnmetReason::Unspecified,
            "a row has an unmet reason exactly when it has a residual"
        );
        if verdicts.get(handle).is_some_and(|known| Self::read(known) != self)
            && let Some(verdict) = verdicts.edit(handle)
        {
            verdict.satisfied = self.reason == UnmetReason::Unspecified;
            [verdict.claimed, verdict.bootstraps, verdict.provisions] = self.machines;
            (verdict.residual, verdict.reason) = (self.residual, self.reason);
            (verdict.supply, verdict.preemption) = (self.supply, self.preemption);
            verdict.gangs.satisfied = verdict.gangs.len() - self.unmet_gangs;
        }
    }
}

/// Computes the findings of rows that credit does not cover. It caches the matching supply for one pass.
#[derive(Debug, Default)]
struct Evaluator {
    supply: KeyedMap<(ProfileIx, ResourceVector, DimensionSet), MatchingSupply>,
}

impl Evaluator {
    fn of(&mut self, pass: &Pass<'_>, row: &Row, outcome: &Outcome) -> Finding {
        let supply = (!outcome.residual.is_zero()).then(|| self.supply(pass, row));
        let dimensions = &pass.symbols.dimensions;
        Finding {
            residual: dimensions.resources(&outcome.residual),
            machines: machines(pass, outcome),
            reason: reason(outcome, supply),
            supply,
            preemption: preemption(pass, outcome),
            unmet_gangs: unmet_gangs(pass, row, outcome),
        }
    }

    fn supply(&mut self, pass: &Pass<'_>, row: &Row) -> MatchingSupply {
        let demanded: DimensionSet = row.aggregate.positive().collect();
        let key = (row.profile, row.min_unit.clone(), demanded);
        if let Some(supply) = self.supply.get(&key) {
            return *supply;
        }
        let helps = |class: &&ClassIx| {
            let capacity = pass.fleet.classes.capacity(**class);
            capacity.covers(&row.min_unit) && capacity.reduces(&row.aggregate)
        };
        let supply = supply_of(pass, pass.matching.classes(row.profile).iter().filter(helps));
        self.supply.insert(key, supply);
        supply
    }
}

/// The total supply of some classes.
pub(super) fn supply_of<'c>(pass: &Pass<'_>, classes: impl Iterator<Item = &'c ClassIx>) -> MatchingSupply {
    let (mut idle, mut configured, mut speculative) = (0u64, 0u64, 0u64);
    for supply in classes.map(|class| pass.fleet.classes.supply(*class)) {
        idle += u64::from(supply.idle);
        configured += u64::from(supply.configured);
        speculative += u64::from(supply.speculative);
    }
    let cap = |number: u64| u16::try_from(number).unwrap_or(SUPPLY_CAP).min(SUPPLY_CAP);
    let capped = [idle, configured, speculative].into_iter().any(|number| number > u64::from(SUPPLY_CAP));
    MatchingSupply { idle: cap(idle), configured: cap(configured), speculative: cap(speculative), capped }
}

/// How many machines a row claims, bootstraps and provisions.
pub(super) fn machines(pass: &Pass<'_>, outcome: &Outcome) -> [u32; 3] {
    let from = |state| outcome.acquired_from(pass, state);
    let claimed = outcome.request.credited.len() + outcome.acquired.len();
    [claimed, from(MachineState::Idle), from(MachineState::Speculative)].map(count)
}

pub(super) fn preemption(pass: &Pass<'_>, outcome: &Outcome) -> Option<Preemption> {
    (!outcome.victims().is_empty()).then(|| {
        let mut freed = ResourceVector::default();
        outcome.victims().iter().for_each(|slot| freed.add(pass.fleet.capacity(*slot)));
        Preemption {
            victims: count(outcome.victims().len()),
            freed: pass.symbols.dimensions.resources(&freed),
        }
    })
}

/// Updates the Need in a row's verdict.
pub(crate) fn update_demand(verdict: &mut Verdict, row: &Row) {
    verdict.need = row.need.clone();
    if let Some(needs) = &row.gangs {
        verdict.gangs.satisfied = needs.len();
        verdict.gangs.needs = Some(needs.clone());
    }
}

/// The first reason that applies.
fn reason(outcome: &Outcome, supply: Option<MatchingSupply>) -> UnmetReason {
    let Some(supply) = supply else { return UnmetReason::Unspecified };
    if outcome.choice.as_ref().is_some_and(|choice| !choice.satisfiable) {
        UnmetReason::TopologyUnsatisfiable
    } else if outcome.claimed().next().is_none() && supply == MatchingSupply::default() {
        UnmetReason::NoMatchingSupply
    } else if outcome.unresolved().is_some() && !outcome.victims().is_empty() {
        UnmetReason::PreemptionExhausted
    } else {
        UnmetReason::PriorityStarved
    }
}

/// Writes a gang's domain and candidates, if they changed.
fn write_domain(verdicts: &mut Verdicts, handle: RowHandle, choice: &Choice, symbols: &Symbols) {
    verdicts.subscribe(handle, choice.shared_list);
    let domain = choice.domain.and_then(|domain| symbols.value_text(domain.value));
    let named = || {
        choice
            .candidates
            .iter()
            .filter_map(|coverage| Some((symbols.value_text(coverage.value)?, coverage.per_mille)))
    };
    // Strings are interned, so comparing pointers is enough.
    let is_there = |known: &SameVerdict| {
        known.domain.as_ref().map(Arc::as_ptr) == domain.map(Arc::as_ptr)
            && known.satisfiable == choice.satisfiable
    };
    let stays = |known: &SameVerdict| {
        let candidates = known.candidates.iter().map(|known| (Arc::as_ptr(&known.domain), known.per_mille));
        is_there(known) && candidates.eq(named().map(|(text, per_mille)| (Arc::as_ptr(text), per_mille)))
    };
    if !verdicts.get(handle).and_then(|verdict| verdict.same.as_ref()).is_some_and(stays)
        && let Some(verdict) = verdicts.edit(handle)
    {
        let same = verdict.same.get_or_insert_with(|| SameVerdict {
            domain: None,
            satisfiable: true,
            candidates: Vec::with_capacity(choice.candidates.len()),
        });
        if !is_there(same) {
            (same.domain, same.satisfiable) = (domain.cloned(), choice.satisfiable);
        }
        // Most candidates remain. Reordering them in place avoids atomic updates of their reference counts.
        let candidates = &mut same.candidates;
        for (at, (text, per_mille)) in named().enumerate() {
            let known = (at..candidates.len()).find(|other| Arc::ptr_eq(&candidates[*other].domain, text));
            let from = known.unwrap_or_else(|| {
                candidates.truncate(choice.candidates.len() - 1);
                candidates.push(Candidate { domain: text.clone(), per_mille, satisfiable: false });
                candidates.len() - 1
            });
            candidates.swap(at, from);
            (candidates[at].per_mille, candidates[at].satisfiable) = (per_mille, per_mille == 1000);
        }
        candidates.truncate(choice.candidates.len());
    }
}

/// The number of a fold's gangs that its machines do not hold.
fn unmet_gangs(pass: &Pass<'_>, row: &Row, outcome: &Outcome) -> usize {
    let Some(needs) = row.gangs.as_ref().filter(|_| !outcome.residual.is_zero()) else { return 0 };
    let whole = |slot| pass.fleet.capacity(slot).whole_units(&row.min_unit);
    let covered = outcome.claimed().map(whole).fold(0, i64::saturating_add);
    needs.len().saturating_sub(usize::try_from(covered).unwrap_or(0))
}

/// The deficits that no phase could meet, in the order of `Decisions::shortfalls`.
pub(crate) fn shortfalls<'o>(
    symbols: &Symbols,
    unmet: impl Iterator<Item = (&'o Row, &'o Outcome)>,
    of_units: Vec<Shortfall>,
) -> Vec<Shortfall> {
    let unresolved = unmet.filter_map(|(row, outcome)| {
        Some(Shortfall {
            key: row.key(symbols),
            need: row.need.clone(),
            deficit: symbols.dimensions.resources(outcome.unresolved()?),
            preempted: !outcome.victims().is_empty(),
        })
    });
    let mut shortfalls: Vec<_> = unresolved.chain(of_units).collect();
    shortfalls.sort_by(|a, b| {
        let order = |s: &Shortfall| (std::cmp::Reverse(s.need.profile.priority()), s.key.fingerprint);
        let ties = |s: &Shortfall| (s.key.cluster.clone(), s.key.group.clone());
        order(a).cmp(&order(b)).then_with(|| ties(a).cmp(&ties(b)))
    });
    shortfalls
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
