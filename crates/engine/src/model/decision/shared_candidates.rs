//! Candidate domains that satisfied gangs share.
//!
//! Tens of thousands of satisfied gangs list the same best domains by free capacity. Each such list is stored
//! once and merged into a gang's verdict on access, so a change of free capacity rewrites no verdict.

use std::cmp::Reverse;

use smallvec::SmallVec;

use super::verdict::{Candidate, SameVerdict, Verdict};

/// Completes an abridged verdict, which lists only the gang's own domains, with a shared list.
pub(super) fn merged(abridged: &Verdict, shared_list: &[Candidate]) -> Verdict {
    let mut verdict = abridged.clone();
    if let Some(SameVerdict { candidates, .. }) = &mut verdict.same {
        let same_domain = |a: &Candidate, b: &Candidate| a.domain == b.domain;
        let precedes = |a: &Candidate, b: &Candidate| {
            (Reverse(a.per_mille), &a.domain) < (Reverse(b.per_mille), &b.domain)
        };
        *candidates = merge_best(shared_list, candidates, same_domain, precedes).into_vec();
    }
    verdict
}

/// The best domains among `free`, which is sorted, and `own`. An entry of `own` replaces that of `free` for
/// the same domain, because it already includes the free capacity.
#[inline]
pub(crate) fn merge_best<T: Clone>(
    free: &[T],
    own: &[T],
    same_domain: impl Fn(&T, &T) -> bool,
    precedes: impl Fn(&T, &T) -> bool,
) -> SmallVec<T, { SameVerdict::CANDIDATES }> {
    let others = free.iter().filter(|free| !own.iter().any(|own| same_domain(own, free)));
    let mut best: SmallVec<T, { SameVerdict::CANDIDATES }> = others.cloned().collect();
    for own in own {
        let place = best.iter().rposition(|other| precedes(other, own)).map_or(0, |last| last + 1);
        if place < SameVerdict::CANDIDATES {
            best.truncate(SameVerdict::CANDIDATES - 1);
            best.insert(place, own.clone());
        }
    }
    best
}
