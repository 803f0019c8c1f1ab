//! Collects an explanation between the phases of a decision.

use super::explanation::{Explanation, NeedExplanation, Question};
use super::{fates, reasons};
use crate::allocate::Outcome;
use crate::base::hash::Map;
use crate::base::index::{RowIx, Slot};
use crate::fleet::Fleet;
use crate::model::decision::{Action, ActionKind};
use crate::model::policy::Policy;
use crate::pack::Packer;
use crate::pass::Pass;

/// For each row of a pass, the index of its verdict. The orders differ because replacement rows are served
/// last, and because of priority ceilings.
fn places_of_verdicts(pass: &Pass<'_>) -> Vec<usize> {
    let mut order: Vec<usize> = (0..pass.rows.len()).collect();
    order.sort_by_cached_key(|at| {
        let row = pass.rows[*at];
        (row.need.precedence(), row.arrival, row.key(pass.symbols), row.gangs.is_some())
    });
    let mut places = vec![0; order.len()];
    order.into_iter().enumerate().for_each(|(place, at)| places[at] = place);
    places
}

/// Collects an explanation while a decision runs.
pub(crate) struct Explainer<'q> {
    question: &'q Question,
    /// By slot: the position of the row that claimed the machine at the end of allocation.
    claims: Vec<Option<usize>>,
    explanation: Explanation,
}

impl<'q> Explainer<'q> {
    pub(crate) fn new(question: &'q Question) -> Self {
        Self { question, claims: Vec::new(), explanation: Explanation::default() }
    }

    /// Records the claims before preemption changes some of them.
    pub(crate) fn after_phase1(&mut self, pass: &Pass<'_>, outcomes: &[Outcome]) {
        let positions: Map<RowIx, usize> =
            outcomes.iter().map(|outcome| outcome.request.ix).zip(0..).collect();
        let position = |at| positions.get(&pass.claiming_row(Slot::new(at))?).copied();
        self.claims = (0..pass.fleet.slots()).map(position).collect();
    }

    /// Explains the selected Needs, and the actions of allocation and preemption.
    pub(crate) fn after_phase2(
        &mut self,
        pass: &mut Pass<'_>,
        packer: &Packer<'_>,
        outcomes: &[Outcome],
        actions: &[Action],
        reported: &[bool],
        policy: &Policy,
    ) {
        let asked: Vec<bool> =
            pass.rows.iter().map(|row| self.question.is_about_row(row, pass.symbols)).collect();
        let places = places_of_verdicts(pass);
        for (position, row) in
            pass.rows.clone().into_iter().enumerate().filter(|(position, _)| asked[*position])
        {
            // Match results are computed lazily, and may be missing for a Need that requests nothing.
            pass.matching.update(row.profile, &pass.fleet.classes);
            let footprint = packer.footprint(outcomes[position].request.handle);
            let fates = fates::Fates::new(pass, &self.claims, outcomes, reported, position, footprint);
            self.explanation.needs.push(NeedExplanation { verdict: places[position], ..fates.explain() });
        }
        self.explanation.needs.sort_by_key(|need| need.verdict);
        let is_about = |position: usize, action: &Action| {
            asked[position]
                || action.kind == ActionKind::Preempt
                    && self.question.is_about_machine_of(action.cluster.as_ref())
        };
        self.explanation.actions =
            reasons::explain(pass, &self.claims, outcomes, actions, reported, policy, &is_about);
    }

    /// Explains the Reclaims and Deletes, which are the actions from `start` on.
    pub(crate) fn after_phase3(
        mut self,
        fleet: &Fleet,
        actions: &[Action],
        start: usize,
        policy: &Policy,
    ) -> Explanation {
        for (position, action) in actions.iter().enumerate().skip(start) {
            if self.question.is_about_machine_of(action.cluster.as_ref()) {
                self.explanation.actions.extend(reasons::release(fleet, position, action, policy));
            }
        }
        self.explanation
    }
}
