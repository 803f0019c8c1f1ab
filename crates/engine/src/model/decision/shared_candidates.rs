//! Bulletins: the best domains by what is free, kept once for tens of thousands of served gangs. When they change, no verdict is
//! written; the verdict of such a gang is completed when it is read.

use std::cmp::Reverse;

use super::verdict::{Candidate, SameVerdict, Verdict};

/// A verdict that names only the gang's own domains, with the best of a bulletin among them.
pub(super) fn merged(abridged: &Verdict, shared_list: &[Candidate]) -> Verdict {
    let mut verdict = abridged.clone();
    if let Some(SameVerdict { candidates, .. }) = &mut verdict.same {
        for free in shared_list {
            // What is free in one of its own is counted there.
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
