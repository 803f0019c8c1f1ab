//! Explains actions. Alternatives are found by running the phase again without the chosen machine.

use bigfleet_types::{EffectiveCost, MachineState, PenaltyBucket, Probability, StampedPenalty};

use super::explanation::{ActionExplanation, Alternative, RUNNERS_UP, Victim, Why};
use super::fates::cost;
use crate::allocate::{self, Outcome};
use crate::base::hash::Map;
use crate::base::index::{ClassIx, Slot};
use crate::fleet::Fleet;
use crate::model::decision::{Action, ActionKind};
use crate::model::policy::Policy;
use crate::pass::Pass;
use crate::preempt::{self, Replay};

/// Explains the actions of allocation and preemption. `is_about` selects by row position and action.
pub(super) fn explain(
    pass: &mut Pass<'_>,
    claims: &[Option<usize>],
    outcomes: &[Outcome],
    actions: &[Action],
    reported: &[bool],
    policy: &Policy,
    is_about: &dyn Fn(usize, &Action) -> bool,
) -> Vec<ActionExplanation> {
    let rows = pass.rows.clone();
    let mut replay = pass.without_claims();
    let mut claimed: Vec<(usize, Slot)> = Vec::new();
    claimed.extend((0..).zip(claims).filter_map(|(at, by)| Some(((*by)?, Slot::new(at)))));
    claimed.sort_unstable();
    let mut claimed = claimed.into_iter().peekable();
    let mut explained = Vec::new();
    let mut number = 0;
    // Replay the decision: first the acquisitions, each row seeing the claims of the rows before it.
    for (position, outcome) in outcomes.iter().enumerate() {
        let mut by_class = ByClass::default();
        for slot in &outcome.acquired {
            if is_about(position, &actions[number]) {
                let next = by_class
                    .of(replay.fleet.class(*slot), || alternatives(&mut replay, position, outcome, *slot));
                let why = Why::Acquired { next };
                let cost = cost(&replay, rows[position], replay.fleet.class(*slot));
                explained.push(ActionExplanation { action: number, cost, why });
            }
            number += 1;
        }
        while let Some((by, slot)) = claimed.next_if(|(by, _)| *by <= position) {
            replay.serve(outcomes[by].request.ix);
            replay.claim(slot);
        }
    }
    // Then the preemptions, which see all claims.
    replay.serve_nobody();
    for (position, outcome) in outcomes.iter().enumerate() {
        let mut search: Option<Replay> = None;
        let mut by_class = ByClass::default();
        for slot in outcome.victims() {
            if is_about(position, &actions[number]) {
                let search = search.get_or_insert_with(|| Replay::new(&replay, outcomes, position, reported));
                let class = replay.fleet.class(*slot);
                let next =
                    by_class.of(class, || next_victims(&replay, search, position, outcomes, *slot, policy));
                let next =
                    next.into_iter().filter_map(|slot| victim(&replay, position, slot, reported, policy));
                let next = next.collect();
                let why = victim(&replay, position, *slot, reported, policy)
                    .map(|victim| Why::Preempted { victim, next });
                let cost = cost(&replay, rows[position], class);
                explained.extend(why.map(|why| ActionExplanation { action: number, cost, why }));
            }
            number += 1;
        }
    }
    explained
}

/// The alternatives of one row, by class. Machines of one class have the same alternatives.
struct ByClass<T>(Map<ClassIx, T>);

impl<T> Default for ByClass<T> {
    fn default() -> Self {
        Self(Map::default())
    }
}

impl<T: Clone> ByClass<T> {
    fn of(&mut self, class: ClassIx, find: impl FnOnce() -> T) -> T {
        self.0.entry(class).or_insert_with(find).clone()
    }
}

/// The machines that a row would acquire instead of `without`, found by excluding each in turn.
fn alternatives(pass: &mut Pass<'_>, position: usize, outcome: &Outcome, without: Slot) -> Vec<Alternative> {
    let row = pass.rows[position];
    pass.serve_nobody();
    let mut excluded = vec![without];
    pass.claim(without);
    let mut found: Vec<Slot> = Vec::new();
    while found.len() < RUNNERS_UP {
        let taken = allocate::acquire_instead(pass, row, outcome);
        let new: Vec<Slot> = taken.into_iter().filter(|slot| !outcome.acquired.contains(slot)).collect();
        if new.is_empty() {
            break;
        }
        new.iter().for_each(|slot| pass.claim(*slot));
        excluded.extend(&new);
        found.extend(new);
    }
    excluded.into_iter().for_each(|slot| pass.unclaim(slot));
    found.truncate(RUNNERS_UP);
    let alternative = |slot: Slot| Alternative {
        machine: pass.fleet.ids.id(slot),
        kind: match pass.fleet.state(slot) {
            MachineState::Idle => ActionKind::Bootstrap,
            _ => ActionKind::Provision,
        },
        cost: cost(pass, row, pass.fleet.class(slot)),
    };
    found.into_iter().map(alternative).collect()
}

/// The machines that a row would preempt instead of `without`, found by excluding each in turn.
fn next_victims(
    pass: &Pass<'_>,
    search: &mut Replay,
    position: usize,
    outcomes: &[Outcome],
    without: Slot,
    policy: &Policy,
) -> Vec<Slot> {
    let outcome = &outcomes[position];
    let mut excluded = vec![without];
    let mut found: Vec<Slot> = Vec::new();
    while found.len() < RUNNERS_UP {
        let picked = search.pick(pass, position, outcome, &excluded, policy);
        let new: Vec<Slot> = picked.into_iter().filter(|slot| !outcome.victims().contains(slot)).collect();
        if new.is_empty() {
            break;
        }
        excluded.extend(&new);
        found.extend(new);
    }
    found.truncate(RUNNERS_UP);
    found
}

fn victim(
    pass: &Pass<'_>,
    position: usize,
    slot: Slot,
    reported: &[bool],
    policy: &Policy,
) -> Option<Victim> {
    let claimed_by = pass.claimant(slot);
    let has_reported = pass.fleet.cluster(slot).is_some_and(|cluster| reported[cluster.at()]);
    let importance = preempt::effective_importance(pass, slot, claimed_by)?;
    Some(Victim {
        machine: pass.fleet.ids.id(slot),
        cluster: pass.fleet.cluster(slot).map(|cluster| pass.symbols.name(cluster).clone()),
        priority: importance.priority,
        claimed_by: claimed_by.map(|by| by.key(pass.symbols)),
        excess: claimed_by.is_none() && has_reported && !preempt::has_pods(pass.fleet.node_use(slot)),
        score: preempt::score_of(importance, pass.priority(pass.rows[position]), policy),
    })
}

/// Explains a Reclaim or Delete.
pub(super) fn release(
    fleet: &Fleet,
    number: usize,
    action: &Action,
    policy: &Policy,
) -> Option<ActionExplanation> {
    let slot = fleet.ids.find(action.machine.as_str())?;
    let why = match action.kind {
        ActionKind::Reclaim => Why::Excess {
            reclamation: match fleet.binding(slot) {
                Some(binding) => binding.reclamation,
                None => StampedPenalty::from(PenaltyBucket::ZERO),
            },
            since: fleet.excess_since(slot)?,
        },
        _ => Why::HoldOver {
            since: fleet.idle_since(slot)?,
            hold: fleet.classes.get(fleet.class(slot)).traits.idle_hold(policy)?,
        },
    };
    let cost = EffectiveCost::new(fleet.price(slot), Probability::ZERO, PenaltyBucket::ZERO);
    Some(ActionExplanation { action: number, cost, why })
}
