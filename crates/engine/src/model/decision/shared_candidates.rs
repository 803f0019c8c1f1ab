//! Candidate domains that satisfied gangs share.
//!
//! Tens of thousands of satisfied gangs list the same best domains by free capacity. Each such list is stored
//! once and merged into a gang's verdict on access, so a change of free capacity rewrites no verdict.

use std::cmp::Reverse;

use super::verdict::{Candidate, SameVerdict, Verdict};

/// Completes an abridged verdict, which lists only the gang's own domains, with a shared list.
pub(super) fn merged(abridged: &Verdict, shared_list: &[Candidate]) -> Verdict {
    let mut verdict = abridged.clone();
    if let Some(SameVerdict { candidates, .. }) = &mut verdict.same {
        for free in shared_list {
            // The gang's own entry for a domain already includes its free capacity.
            if candidates.iter().all(|own| own.domain != free.domain) {
                candidates.push(free.clone());
            }
        }
        candidates.sort_unstable_by(|a, b| {
            (Reverse(a.per_mille), &a.domain).cmp(&(Reverse(b.per_mille), &b.domain))
        });
        candidates.truncate(SameVerdict::CANDIDATES);
    }
    verdict
}
