//! Bounds how often the checks are excused.

use std::collections::BTreeMap;

use super::{Rule, Violation, violated, waste};
use crate::coverage::Coverage;

/// The share of all settled nodes' cost, in percent, that may go to nodes whose pods fit elsewhere only with luck.
const MAX_EXCUSED_PERCENT: usize = 2;
/// The share of its check, in percent, that an excuse may have, if that is more than [`MAX_EXCUSED_PERCENT`]. Most of these
/// measure how often the scenarios contain something that BigFleet must respect.
const EXCUSED_PERCENT: [(&str, u64); 10] = [
    ("a pod is protected", 33),
    ("a pod has a preference", 8),
    ("the fit is not certain", 6),
    ("the node is kept after a failure", 3),
    ("its machine never joins", 10),
    ("a pod that was created since took its room", 40),
    ("the buffer needs it", 3),
    ("its pool was deleted", 12),
    ("a workload is unhealthy", 3),
    ("it is part of its pool's minimum", 12),
];

/// Checks the sums of many results of [`super::check`]: nodes that it excuses because their pods' fit elsewhere is not
/// certain must cost little, no excuse in this thread's [`crate::coverage`] may be common, and the waste must be within its budget.
///
/// # Errors
/// Such nodes are more than 2 % of the cost of all settled nodes, an excuse exceeds its share, or a figure its budget.
pub fn check_batch(sums: &BTreeMap<&'static str, usize>) -> Result<(), Violation> {
    waste::check(sums)?;
    for (excuse, count, all) in Coverage::excuses() {
        let percent = EXCUSED_PERCENT
            .iter()
            .find(|(name, _)| *name == excuse)
            .map_or(MAX_EXCUSED_PERCENT as u64, |(_, most)| *most);
        // The margin allows for chance in a short run.
        if count > percent * all / 100 + 10 + 3 * count.isqrt() {
            violated(
                Rule::NoDefect,
                format!("\"{excuse}\" excuses {count} of {all} checks; the limit is {percent} %"),
            )?;
        }
    }
    let [all, excused] = ["settled_cents", "excused_cents"].map(|name| sums.get(name).copied().unwrap_or(0));
    if 100 * excused <= MAX_EXCUSED_PERCENT * all {
        return Ok(());
    }
    violated(
        Rule::WasteIsReleased,
        format!("nodes whose pods may fit elsewhere cost {excused} of {all} cents"),
    )
}
