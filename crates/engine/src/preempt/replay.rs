//! Repeats the victim search of one row, to find the alternatives for an explanation.

use super::victims::{Pick, Victims};
use super::{drains, score};
use crate::allocate::Outcome;
use crate::base::index::Slot;
use crate::demand::Row;
use crate::fleet::Importance;
use crate::model::policy::Policy;
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Domain, Pass};
use crate::state::PreemptionSet;

/// The state in which one row picked its victims.
pub(crate) struct Replay {
    victims: Victims,
    /// The machines that earlier rows took.
    taken: PreemptionSet,
    /// The domain in which a gang preempts.
    domain: Option<Domain>,
    deficit: ResourceVector,
}

impl Replay {
    /// `pass` must have the claims as of the end of allocation.
    pub(crate) fn new(pass: &Pass<'_>, outcomes: &[Outcome], position: usize, reported: &[bool]) -> Self {
        let (row, outcome) = (pass.rows[position], &outcomes[position]);
        let mut taken = PreemptionSet::default();
        for before in &outcomes[..position] {
            taken.victims.extend(before.victims().iter().map(|slot| (*slot, 0)));
            taken.reserved.extend(before.reserved());
        }
        let domain = outcome.victims().first().and_then(|slot| pass.domain_of(row, *slot));
        let recorded = outcome.choice.as_ref().and_then(|choice| choice.domain);
        let moves = domain.is_some() && domain != recorded;
        let mut deficit = if moves { row.aggregate.clone() } else { outcome.residual.clone() };
        let have = if moves { outcome.reserved() } else { outcome.drains() };
        have.iter().for_each(|slot| deficit.subtract(&row.usable_capacity(pass.fleet.capacity(*slot))));
        Self { victims: Victims::of(pass, [row].into_iter(), reported), taken, domain, deficit }
    }

    /// The victims that the row would pick if the `excluded` machines did not exist.
    pub(crate) fn pick(
        &mut self,
        pass: &Pass<'_>,
        position: usize,
        outcome: &Outcome,
        excluded: &[Slot],
        policy: &Policy,
    ) -> Vec<Slot> {
        let row = pass.rows[position];
        let was_free: Vec<Slot> = excluded.iter().copied().filter(|slot| !self.taken.has(*slot)).collect();
        self.taken.reserved.extend(&was_free);
        let deficit = self.deficit.clone();
        let pick = if self.domain.is_some() {
            self.victims.pick(
                pass,
                row,
                self.domain,
                None,
                Pick::new(deficit, pass.allowance(row)),
                &self.taken,
                policy,
            )
        } else {
            self.victims.pick_plain(pass, row, outcome, deficit, &self.taken, policy)
        };
        was_free.iter().for_each(|slot| {
            self.taken.reserved.remove(slot);
        });
        self.victims.rewind();
        // A gang preempts all or nothing.
        if self.domain.is_some() && !pick.left.is_zero() { Vec::new() } else { pick.slots }
    }
}

/// Whether a row may count on a draining machine.
pub(crate) fn may_count_on(row: &Row, is_gang: bool, pass: &Pass<'_>, slot: Slot) -> bool {
    drains::part(row, is_gang, pass, pass.fleet.pool(slot)).is_some()
}

/// The victim score of a machine with this effective importance.
pub(crate) fn score_of(importance: Importance, preemptor: i32, policy: &Policy) -> i128 {
    let Importance { priority, interruption, reclamation, .. } = importance;
    score::score(&policy.victims, preemptor, priority, interruption, reclamation)
}
