//! The turns of rows with units. The packer finds their machines; here these become claims and outcomes.

use super::outcome::Found;
use super::walk;
use crate::model::step::{Round, Seat, Turn};
use crate::pack::{Machines, Packer};
use crate::pass::Pass;
use crate::state::{Book, Claim};

/// Completes the outcomes of all rows with units, and lists the unclaimed machines of their clusters.
pub(super) fn finish<'a>(
    pass: &mut Pass<'a>,
    packer: &mut Packer<'a>,
    books: &mut [Book],
    found: &mut Found,
) {
    packer.finish(pass, |pass, at, Machines { joining, shared, acquired, drains }, more| {
        let outcome = &mut found.outcomes[at];
        let Seat { cluster, at: seat } = outcome.seat;
        let book = &mut books[cluster.at()];
        for member in more {
            book.lose(member.claim.replace(Turn::of(seat, Round::Second)));
            book.briefs[seat as usize].held[Round::Second as usize] += 1;
            pass.claims.set(member.slot, Claim::of(outcome.ix));
        }
        (outcome.local, outcome.credited, outcome.acquired) = (joining.len(), joining, acquired);
        outcome.credited.extend(shared);
        if !drains.is_empty() {
            outcome.relief_mut().drains = drains;
        }
    });
    for cluster in packer.clusters() {
        walk::list_unclaimed(pass.fleet, cluster, &books[cluster.at()], &mut found.unclaimed);
    }
}
