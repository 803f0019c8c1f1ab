//! What a run has cost without harming a pod. The scheduler ignores BigFleet's plan, so some of it is certain. It fails no
//! seed, and counts against the budget of a batch instead.

use std::collections::BTreeMap;

use super::{Rule, Violation, violated};

/// Each figure's budget for one run. Fifty random seeds average 4.5, 0.3 and 0.
const BUDGETS: [f64; 3] = [5.0, 0.4, 0.05];
/// How much a single run may add to a batch by chance, in budgets.
const OUTLIER: f64 = 100.0;

#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Waste {
    /// What the machines cost that never had a pod.
    pub(super) unused_cents: usize,
    /// Those while an empty node stayed, and those beyond one for each replica.
    pub(super) extra_evictions: usize,
    /// The successors of evicted pods that broke a preference which was met.
    pub(super) broken_preferences: usize,
}

impl Waste {
    pub(super) fn figures(self) -> [(&'static str, usize); 3] {
        [
            ("unused_cents", self.unused_cents),
            ("extra_evictions", self.extra_evictions),
            ("broken_preferences", self.broken_preferences),
        ]
    }
}

/// Checks the sums of the counts of many runs.
pub(super) fn check(sums: &BTreeMap<&'static str, usize>) -> Result<(), Violation> {
    let sum = |name| sums.get(name).copied().unwrap_or(0) as f64;
    let runs = sum("runs");
    for ((name, _), mean) in Waste::default().figures().into_iter().zip(BUDGETS) {
        let budget = mean * (runs + 3.0 * (OUTLIER * runs).sqrt());
        if sum(name) > budget {
            violated(
                Rule::WasteIsReleased,
                format!("{runs} runs have {} {name}, and their budget is {budget:.0}", sum(name)),
            )?;
        }
    }
    Ok(())
}
