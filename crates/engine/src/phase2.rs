//! Phase 2: what Phase 1 left unmet preempts what matters less.
//!
//! First a Need counts on machines that drain already, then it picks victims. A plain Need takes what it gets, a gang
//! all or nothing.

mod again;
mod drains;
mod gang;
mod hunt;
mod rank;
mod score;
mod stake;
mod units;
mod victims;

use crate::demand::Row;
use crate::intern::Set;
use crate::lanes::Lanes;
use crate::pack::Packer;
use crate::pass::Pass;
use crate::phase1::Outcome;
use crate::policy::Policy;
use crate::pools::Slot;

pub(crate) use self::again::{Again, may_count_on, score_of};
pub use self::rank::VictimRank;
pub(crate) use self::score::grace;
pub(crate) use self::stake::{effective_stake, has_pods};
use self::victims::Victims;

/// What the phase took out of the others' hands.
#[derive(Debug, Default)]
pub(crate) struct Taken {
    /// Machines that are preempted, with their effective priority.
    pub(crate) victims: crate::intern::Map<Slot, i32>,
    /// Machines kept for gangs that move.
    pub(crate) reserved: Set<Slot>,
}

impl Taken {
    pub(crate) fn is_empty(&self) -> bool {
        self.victims.is_empty() && self.reserved.is_empty()
    }

    pub(crate) fn has(&self, slot: Slot) -> bool {
        self.victims.contains_key(&slot) || self.reserved.contains(&slot)
    }
}

/// A group of victims in the order picked, and what of the deficit they leave.
struct Pick {
    slots: Vec<Slot>,
    left: Lanes,
}

/// Runs the phase for those rows of the pass that lack something. `heard` is by cluster: it has spoken.
pub(crate) fn run<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    outcomes: &mut [Outcome],
    heard: &[bool],
    policy: &Policy,
) -> Taken {
    let mut taken = Taken::default();
    let is_unmet = |outcome: &Outcome| match outcome.is_packed {
        true => packer.is_unmet(outcome.seat),
        false => !outcome.residual.is_zero(),
    };
    let unmet: Vec<usize> = (0..outcomes.len()).filter(|at| is_unmet(&outcomes[*at])).collect();
    let mut victims = Victims::of(pass, unmet.iter().map(|at| pass.rows[*at]), heard);
    pass.serve_nobody();
    for at in unmet {
        if outcomes[at].is_packed {
            units::preempt(pass, packer, (outcomes, at), (&mut victims, &mut taken), policy);
            continue;
        }
        let (row, outcome) = (pass.rows[at], &mut outcomes[at]);
        let mut deficit = outcome.residual.clone();
        let drains = drains::count_on(pass, row, outcome, &mut deficit);
        if !drains.is_empty() {
            outcome.relief_mut().drains = drains;
        }
        if deficit.is_zero() {
            continue;
        }
        if outcome.choice.is_some() {
            gang::preempt(pass, row, outcome, deficit, &mut victims, &mut taken, policy);
        } else {
            let pick = victims.pick_plain(pass, row, outcome, deficit, &taken, policy);
            victims.take(pass, &pick.slots, &mut taken);
            let relief = outcome.relief_mut();
            relief.victims = pick.slots;
            relief.unresolved = (!pick.left.is_zero()).then_some(pick.left);
        }
    }
    pass.looked(victims.looked);
    taken
}

/// Whether a machine of the class matches and is as large as the largest pod.
fn suits(pass: &Pass<'_>, row: &Row, class: crate::class::ClassIx) -> bool {
    pass.matching.matches(row.profile, class) && pass.fleet.classes.capacity(class).covers(&row.min_unit)
}
