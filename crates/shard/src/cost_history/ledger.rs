//! Adds up rates by day, in bounded memory.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::comparison::Comparison;
use super::sheet::{self, LIMIT, Sheet};

/// The days that are kept.
pub(crate) const DAYS: usize = 35;
pub(super) const DAY: Duration = Duration::from_secs(86_400);
const DAY_NANOS: i64 = 86_400_000_000_000;
/// A longer time between two samples means that the process was frozen. What ran meanwhile is unknown.
const LONGEST_GAP: Duration = Duration::from_secs(60);

/// The number of a UTC day, counted from 1970.
pub(crate) fn day_of(time: UnixNanos) -> i64 {
    time.0.div_euclid(DAY_NANOS)
}

pub(crate) fn start_of(day: i64) -> UnixNanos {
    UnixNanos(day.saturating_mul(DAY_NANOS))
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Day {
    /// At most a day.
    pub(crate) recorded: Duration,
    pub(crate) dollars: Sheet,
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// By [`day_of`].
    pub(crate) days: BTreeMap<i64, Day>,
    /// Dollars an hour at the last sample.
    pub(crate) rates: Sheet,
    pub(crate) comparison: Comparison,
    /// The time of this process's last sample. It is not stored, so downtime adds nothing.
    sampled: Option<UnixNanos>,
}

impl Ledger {
    pub(super) fn has_sampled(&self) -> bool {
        self.sampled.is_some()
    }

    /// Charges the time since the previous sample at `rates`.
    pub(crate) fn record(&mut self, now: UnixNanos, rates: Sheet) {
        self.rates = rates;
        let previous = self.sampled.replace(now).filter(|at| *at <= now && now.since(*at) <= LONGEST_GAP);
        let (previous, today) = (previous.unwrap_or(now), day_of(now));
        for day in day_of(previous)..=today {
            self.charge(day, now.min(start_of(day + 1)).since(previous.max(start_of(day))));
        }
        // Days are dropped by number, not by age, so that one start with a wrong clock does not erase them all.
        while self.days.len() > DAYS
            && let Some(farthest) = self.days.keys().copied().max_by_key(|day| day.abs_diff(today))
        {
            self.days.remove(&farthest);
        }
    }

    fn charge(&mut self, number: i64, time: Duration) {
        let mut day = self.days.remove(&number).unwrap_or_default();
        // After a restart with an earlier clock, a day passes twice.
        let time = time.min(DAY.saturating_sub(day.recorded));
        day.recorded += time;
        let (hours, yesterday) = (time.as_secs_f64() / 3600.0, self.days.get(&(number - 1)));
        for (key, rate) in self.rates.iter().filter(|_| hours > 0.0) {
            if let Some(dollars) = day.dollars.get_mut(key) {
                *dollars += rate * hours;
            } else {
                let shared = yesterday.and_then(|day| day.dollars.get_key_value(key));
                day.dollars.insert(shared.map_or(key, |(key, _)| key).clone(), rate * hours);
            }
        }
        sheet::fold(&mut day.dollars, &self.rates, LIMIT);
        self.days.insert(number, day);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::sheet::{Category, Key};
    use super::*;

    fn key(name: &str) -> Arc<Key> {
        Arc::new(Key::new(Category::Pods, ["a", "shop", "Job", name]))
    }

    /// Samples a cost of $1 a second.
    fn sample(ledger: &mut Ledger, day: i64, second: u64) {
        ledger.record(start_of(day).after(Duration::from_secs(second)), [(key("web"), 3600.0)].into());
    }

    /// Each day's number, seconds and dollars.
    fn days(ledger: &Ledger) -> Vec<(i64, u64, f64)> {
        let dollars = |day: &Day| day.dollars.values().sum::<f64>().round();
        ledger.days.iter().map(|(number, day)| (*number, day.recorded.as_secs(), dollars(day))).collect()
    }

    #[test]
    fn time_is_split_at_midnight_and_gaps_and_jumps_cost_nothing() {
        let mut ledger = Ledger::default();
        // Across midnight, frozen for an hour, and set back.
        for second in [86_390, 86_397, 86_402, 90_000, 90_005, 89_990] {
            sample(&mut ledger, 100, second);
        }
        assert_eq!(days(&ledger), [(100, 10, 10.0), (101, 7, 7.0)]);
    }

    #[test]
    fn a_day_that_passes_twice_costs_one_day() {
        let mut ledger = Ledger::default();
        (0..2).for_each(|_| (0..1440).for_each(|minute| sample(&mut ledger, 100, minute * 60)));
        assert_eq!(days(&ledger), [(100, 86_400, 86_400.0)]);
    }

    #[test]
    fn the_oldest_days_go_and_a_wrong_clock_displaces_only_one() {
        let mut ledger = Ledger::default();
        (100..150).for_each(|day| sample(&mut ledger, day, 0));
        assert!(ledger.days.keys().copied().eq(115..150));
        sample(&mut ledger, 9000, 0);
        sample(&mut ledger, 150, 0);
        assert!(ledger.days.keys().copied().eq(116..=150));
    }

    #[test]
    fn short_lived_workloads_do_not_displace_a_cheap_steady_one() {
        let mut ledger = Ledger::default();
        for minute in 0..=8 {
            let jobs = (0..2000).map(|n| (key(&format!("job-{minute}-{n}")), 6.0));
            let now = start_of(100).after(Duration::from_secs(minute * 60));
            ledger.record(now, jobs.chain([(key("steady"), 0.6)]).collect());
        }
        let day = &ledger.days[&100].dollars;
        assert_eq!(day.keys().filter(|key| !key.name.is_empty()).count(), LIMIT);
        assert!((day[&key("steady")] - 0.08).abs() < 1e-9);
        assert!((day.values().sum::<f64>() - 1600.08).abs() < 1e-6);
    }
}
