//! Counts how often each check of a simulator was judged, and how often it was excused.
//!
//! An occasion is excused if the check was skipped, or would have failed without the excuse. A run stays on one thread,
//! so the counts are kept for each thread.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;

/// Whether an excuse applies, and its name.
pub type Excuse = (bool, &'static str);

thread_local! {
    static COUNTS: RefCell<Coverage> = RefCell::default();
}

/// The counts of one check.
#[derive(Debug, Clone, Default)]
struct Tally {
    rule: String,
    judged: u64,
    excused: BTreeMap<&'static str, u64>,
}

/// The counts of some runs, by the name of the check.
#[derive(Debug, Clone, Default)]
pub struct Coverage(BTreeMap<&'static str, Tally>);

/// Records an occasion for a check. Returns whether it must be made, because no excuse applies.
pub fn judges(rule: impl fmt::Debug, check: &'static str, excuses: &[Excuse]) -> bool {
    let excuse = excuses.iter().find(|(applies, _)| *applies);
    COUNTS.with_borrow_mut(|counts| {
        let tally =
            counts.0.entry(check).or_insert_with(|| Tally { rule: format!("{rule:?}"), ..Tally::default() });
        *excuse.map_or(&mut tally.judged, |(_, name)| tally.excused.entry(name).or_default()) += 1;
    });
    excuse.is_none()
}

/// Records a check that was made. Returns whether it `holds`, or an excuse applies.
pub fn passes(rule: impl fmt::Debug, check: &'static str, holds: bool, excuses: &[Excuse]) -> bool {
    let is_judged = judges(rule, check, if holds { &[] } else { excuses });
    holds || !is_judged
}

impl Coverage {
    /// Returns and resets the counts of this thread.
    #[must_use]
    pub fn take() -> Self {
        COUNTS.take()
    }

    /// Adds the counts of other runs.
    pub fn add(&mut self, other: Self) {
        for (check, Tally { rule, judged, excused }) in other.0 {
            let tally = self.0.entry(check).or_insert_with(|| Tally { rule, ..Tally::default() });
            tally.judged += judged;
            excused.into_iter().for_each(|(name, count)| *tally.excused.entry(name).or_default() += count);
        }
    }

    /// Adds the counts to those of this thread.
    pub(crate) fn put_back(self) {
        COUNTS.with_borrow_mut(|counts| counts.add(self));
    }

    /// Each excuse of this thread with its count, and the occasions of its check.
    pub(crate) fn excuses() -> Vec<(&'static str, u64, u64)> {
        COUNTS.with_borrow(|counts| counts.into_iter().collect())
    }

    /// How often the checks of a rule were judged, and how often excused.
    #[must_use]
    pub fn of_rule(&self, rule: impl fmt::Debug) -> (u64, u64) {
        let rule = format!("{rule:?}");
        sum(self.0.values().filter(|tally| tally.rule == rule))
    }
}

/// Each excuse with its count, and the occasions of its check.
impl IntoIterator for &Coverage {
    type Item = (&'static str, u64, u64);
    type IntoIter = std::vec::IntoIter<Self::Item>;

    fn into_iter(self) -> Self::IntoIter {
        let of_check = |tally: &Tally| {
            let all = tally.judged + tally.excused.values().sum::<u64>();
            Vec::from_iter(tally.excused.iter().map(|(excuse, count)| (*excuse, *count, all)))
        };
        Vec::from_iter(self.0.values().flat_map(of_check)).into_iter()
    }
}

fn sum<'a>(tallies: impl Iterator<Item = &'a Tally>) -> (u64, u64) {
    tallies.fold((0, 0), |(judged, excused), one| {
        (judged + one.judged, excused + one.excused.values().sum::<u64>())
    })
}

/// A table with a row for each rule, its checks, and their excuses.
impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let share = |part: u64, all: u64| format!("{:.1} %", 100.0 * part as f64 / all as f64);
        let row = |name: &str, (judged, excused): (u64, u64)| {
            format!("{judged:>10} {excused:>9} {:>8}  {name}", share(excused, judged + excused))
        };
        let mut rules = BTreeMap::<&str, Vec<_>>::new();
        self.0.iter().for_each(|(check, tally)| rules.entry(&tally.rule).or_default().push((check, tally)));
        writeln!(f, "{:>10} {:>9} {:>8}  rule, check and excuse", "judged", "excused", "share")?;
        for (rule, checks) in rules {
            writeln!(f, "{}", row(rule, sum(checks.iter().map(|(_, tally)| *tally))))?;
            for (check, tally) in checks {
                let (judged, excused) = sum(std::iter::once(tally));
                writeln!(f, "{}", row(&format!("  {check}"), (judged, excused)))?;
                for (excuse, count) in &tally.excused {
                    writeln!(f, "{:10} {count:>9} {:>8}      {excuse}", "", share(*count, judged + excused))?;
                }
            }
        }
        Ok(())
    }
}
