//! The last hour and the last day of a bounded set of series, in memory.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bigfleet_proto::v1alpha1::{
    GetHistoryRequest, GetHistoryResponse, HistoryRange, HistorySeries, UnmetReason,
};
use bigfleet_proto::validate::saturating_count;
use bigfleet_types::{CapacityType, MachineState, Resources, UnixNanos};
use tonic::Status;

use super::needs::Deficit;
use super::page;
use crate::control::Sample;
use crate::io::Published;

/// The time between two samples.
pub(super) const STEP: Duration = Duration::from_secs(10);
/// Resource names come from clusters, so only the first ones get a series. All other names are a fixed set.
const DEFICIT_SERIES: usize = 16;

type Point = BTreeMap<String, f64>;

#[derive(Debug)]
pub(super) struct History {
    hour: Series,
    day: Series,
    resources: Vec<String>,
}

/// One ring of points.
#[derive(Debug, Default)]
struct Series {
    samples_per_point: u32,
    capacity: usize,
    times: VecDeque<i64>,
    /// Each as long as `times`.
    values: BTreeMap<String, VecDeque<f64>>,
    samples: u32,
    /// Since the last point.
    cycles: Vec<Duration>,
    /// The counters at the last point.
    actions: BTreeMap<&'static str, u64>,
}

#[allow(clippy::cast_precision_loss, reason = "for display; nothing decides by it")]
fn number(count: impl TryInto<i64>) -> f64 {
    page::count(count) as f64
}

impl Default for History {
    fn default() -> Self {
        let series =
            |samples_per_point, capacity| Series { samples_per_point, capacity, ..Series::default() };
        Self { hour: series(1, 360), day: series(6, 1440), resources: Vec::new() }
    }
}

impl History {
    /// Call it every [`STEP`]. It scans the published verdicts.
    pub(super) fn record(&mut self, now: UnixNanos, sample: &Sample, published: &Published) {
        let mut point = Point::new();
        let mut add = |name: String, value: f64| *point.entry(name).or_default() += value;
        for cell in &sample.totals.machines {
            let state = MachineState::from_number(cell.state).map_or("", MachineState::name);
            let capacity_type = CapacityType::from_number(cell.capacity_type).unwrap_or_default().name();
            add(format!("machines/{state}/{capacity_type}"), number(cell.count));
            add(format!("dollars_per_hour/{state}"), cell.dollars_per_hour);
        }
        add("dollars_per_hour".to_owned(), sample.totals.dollars_per_hour);
        add("demand_rows".to_owned(), number(sample.totals.demand_rows));
        add("shortfalls".to_owned(), number(sample.totals.shortfalls));
        add("sessions".to_owned(), number(sample.sessions));
        add("queued_actions".to_owned(), number(sample.queued_actions));
        add("needs_held_up".to_owned(), number(published.notes.len()));
        let (mut unmet, mut deficit) = (BTreeMap::new(), Deficit::default());
        for verdict in published.decisions.verdicts.unordered() {
            let held_up = published.notes.get(&verdict.key).and_then(|note| note.missing.as_ref());
            if let Some(missing) = held_up.or((!verdict.satisfied).then_some(&verdict.residual)) {
                *unmet
                    .entry(UnmetReason::try_from(verdict.reason as i32).unwrap_or_default())
                    .or_insert(0) += 1;
                deficit.add(missing);
            }
        }
        for (reason, needs) in unmet {
            add(format!("unmet/{}", reason.as_str_name()), number(needs));
        }
        for (name, amount) in deficit.finish().iter() {
            let series = format!("deficit/{name}");
            if !self.resources.contains(&series) && self.resources.len() < DEFICIT_SERIES {
                self.resources.push(series.clone());
            }
            if self.resources.contains(&series) {
                add(series, page::dollars(Resources::quantity(name.as_str(), amount).nano()));
            }
        }
        self.hour.record(now, point.clone(), sample);
        self.day.record(now, point, sample);
    }

    pub(super) fn read(&self, request: &GetHistoryRequest) -> Result<GetHistoryResponse, Status> {
        page::few("name_prefixes", request.name_prefixes.len())?;
        let ring =
            match HistoryRange::try_from(request.range).map_err(|error| page::invalid("range", error))? {
                HistoryRange::Unspecified => &self.hour,
                HistoryRange::Day => &self.day,
            };
        let first = ring.times.partition_point(|time| *time < request.since_unix_nanos);
        let prefixes = &request.name_prefixes;
        let is_wanted =
            |name: &str| prefixes.is_empty() || prefixes.iter().any(|prefix| name.starts_with(prefix));
        let series = ring.values.iter().filter(|(name, _)| is_wanted(name)).map(|(name, values)| {
            HistorySeries { name: name.clone(), values: values.range(first..).copied().collect() }
        });
        Ok(GetHistoryResponse {
            freshness: None,
            step_seconds: saturating_count((STEP * ring.samples_per_point).as_secs()),
            times_unix_nanos: ring.times.range(first..).copied().collect(),
            series: series.collect(),
        })
    }
}

impl Series {
    /// Gauges are read at the point; counts and quantiles cover the time since the point before.
    fn record(&mut self, now: UnixNanos, mut point: Point, sample: &Sample) {
        self.cycles.extend(&sample.cycles);
        let is_due = self.samples == 0;
        self.samples = (self.samples + 1) % self.samples_per_point;
        if !is_due {
            return;
        }
        for (kind, total) in &sample.actions {
            let before = self.actions.insert(kind, *total).unwrap_or(0);
            point.insert(format!("actions/{kind}"), number(total.saturating_sub(before)));
        }
        let mut cycles = std::mem::take(&mut self.cycles);
        cycles.sort_unstable();
        for percent in [50, 99] {
            let took = cycles.get((cycles.len() * percent).div_ceil(100).saturating_sub(1));
            point.insert(format!("cycle_seconds/p{percent}"), took.map_or(f64::NAN, Duration::as_secs_f64));
        }
        if self.times.len() == self.capacity {
            self.times.pop_front();
            self.values.values_mut().for_each(|values| _ = values.pop_front());
        }
        // A series is missing from a point when it counts nothing.
        for (name, values) in &mut self.values {
            values.push_back(point.remove(name).unwrap_or(0.0));
        }
        for (name, value) in point {
            self.values.insert(name, std::iter::repeat_n(0.0, self.times.len()).chain([value]).collect());
        }
        self.times.push_back(now.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(history: &History, range: HistoryRange, name: &str) -> Vec<f64> {
        let request =
            GetHistoryRequest { range: range.into(), name_prefixes: vec![name.into()], since_unix_nanos: 0 };
        let mut response = history.read(&request).unwrap();
        assert_eq!(response.series[0].values.len(), response.times_unix_nanos.len());
        response.series.remove(0).values
    }

    #[test]
    fn the_rings_are_bounded_and_a_minute_sums_its_samples() {
        let mut history = History::default();
        for n in 0..400_u32 {
            let sample = Sample {
                sessions: n as usize,
                actions: vec![("Delete", u64::from(n) * 2)],
                cycles: if n == 399 { Vec::new() } else { vec![Duration::from_secs(u64::from(n % 6) + 1)] },
                ..Sample::default()
            };
            history.record(UnixNanos(0).after(STEP * n), &sample, &Published::default());
        }
        let hour = |name| values(&history, HistoryRange::Unspecified, name);
        assert_eq!(hour("sessions"), (40..400).map(f64::from).collect::<Vec<_>>());
        assert_eq!(hour("actions/Delete"), [2.0; 360]);
        assert!(hour("cycle_seconds/p50")[359].is_nan(), "no cycle is a gap, not zero");
        let day = |name| values(&history, HistoryRange::Day, name);
        assert_eq!(day("actions/Delete")[1..], [12.0; 66]);
        assert_eq!((day("cycle_seconds/p50")[1], day("cycle_seconds/p99")[1]), (3.0, 6.0));
    }
}
