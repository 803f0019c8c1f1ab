//! `bigfleet ctl cost` by namespace or workload, and by day.

use bigfleet_inspect::spreadsheet::{self, Cell};
use bigfleet_proto::v1alpha1::{
    CostCategory, CostGrouping, CostSeries, GetCostHistoryRequest, ListWorkloadsRequest,
};
use clap::ArgMatches;
use serde::Serialize;
use tonic::Code;

use crate::console::print;
use crate::ctl::amounts::{money, rounded};
use crate::ctl::client::{self, Shard};
use crate::ctl::output::{self, Format, List, notice, or_dash, printable};
use crate::ctl::{Context, text, time, workloads};
use crate::outcome::Outcome;

const WHAT: &str = "its costs";
const CSV_NAMES: [&str; 5] = ["category", "cluster", "namespace", "kind", "name"];

/// What a cost belongs to.
#[derive(Serialize, Default)]
struct Owner {
    /// `requested`, `unused`, `idle` or `other`.
    category: &'static str,
    cluster: String,
    namespace: String,
    kind: String,
    name: String,
}

#[derive(Serialize, Default)]
struct Series {
    #[serde(flatten)]
    owner: Owner,
    dollars_per_hour: f64,
    /// One for each day; `None` for the current rate alone, as is `total_dollars`.
    #[serde(skip_serializing_if = "Option::is_none")]
    dollars: Option<Vec<f64>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    total_dollars: Option<f64>,
}

#[derive(Serialize)]
struct Day {
    date: String,
    recorded_seconds: i64,
}

#[derive(Serialize)]
struct History {
    days: Vec<Day>,
    series: Vec<Series>,
}

impl Owner {
    fn csv_cells(&self) -> impl Iterator<Item = Cell> {
        let names = [self.category, &self.cluster, &self.namespace, &self.kind, &self.name];
        names.into_iter().map(|name| Cell::Text(printable(name)))
    }

    /// The cells under CLUSTER, NAMESPACE and WORKLOAD. The last one that `by` shows names the category.
    fn cells(&self, by: CostGrouping) -> [String; 3] {
        let workload =
            if self.name.is_empty() { String::new() } else { format!("{}/{}", self.kind, self.name) };
        let mut cells = [self.cluster.clone(), self.namespace.clone(), workload];
        let label = match self.category {
            "requested" => None,
            "unused" => Some("(unused capacity)"),
            "idle" => Some("(idle machines)"),
            "total" => Some("(total)"),
            _ => Some("(other)"),
        };
        if let Some(label) = label {
            let cell = &mut cells[by as usize];
            *cell = format!("{cell} {label}").trim_start().to_owned();
        }
        cells.map(|cell| or_dash(&cell))
    }
}

impl Series {
    fn new(series: CostSeries, has_days: bool) -> Self {
        let category = match CostCategory::try_from(series.category) {
            Ok(CostCategory::Unspecified) => "requested",
            Ok(CostCategory::Unused) => "unused",
            Ok(CostCategory::Idle) => "idle",
            Ok(CostCategory::Other) | Err(_) => "other",
        };
        let CostSeries { cluster_id: cluster, namespace, kind, name, dollars, dollars_per_hour, .. } = series;
        Self {
            owner: Owner { category, cluster, namespace, kind, name },
            dollars_per_hour: rounded(dollars_per_hour),
            total_dollars: has_days.then(|| rounded(dollars.iter().sum())),
            dollars: has_days.then(|| dollars.into_iter().map(rounded).collect()),
        }
    }

    fn on(&self, day: usize) -> f64 {
        self.dollars.as_ref().and_then(|dollars| dollars.get(day)).copied().unwrap_or(0.0)
    }
}

impl History {
    fn total(&self) -> Series {
        let on = |day| self.series.iter().map(|series| series.on(day)).sum::<f64>();
        let dollars = Vec::from_iter((0..self.days.len()).map(on));
        Series {
            owner: Owner { category: "total", ..Owner::default() },
            dollars_per_hour: self.series.iter().map(|series| series.dollars_per_hour).sum(),
            total_dollars: Some(dollars.iter().sum()),
            dollars: Some(dollars),
        }
    }

    /// Each series on each day, the oldest day first.
    fn by_day(&self) -> impl Iterator<Item = (&Day, &Owner, f64)> {
        let days = self.days.iter().enumerate();
        days.flat_map(|(index, day)| {
            self.series.iter().map(move |series| (day, &series.owner, series.on(index)))
        })
    }
}

pub(super) async fn run(context: &Context, matches: &ArgMatches, by: CostGrouping) -> Outcome {
    let (cluster, days) = (text(matches, "cluster"), matches.get_one::<i32>("days").copied());
    let request = GetCostHistoryRequest {
        by: by.into(),
        cluster_ids: client::clusters(&cluster),
        namespace: text(matches, "namespace"),
        days: days.unwrap_or(1),
        limit: client::page_size(client::limit(matches)),
    };
    let shard = Shard::new(context)?;
    let answer =
        match shard.call_workloads(async |client| client.get_cost_history(request.clone()).await).await {
            Ok(answer) => answer,
            Err(status) if status.code() == Code::Unimplemented => return Err(shard.lacks_names(WHAT)),
            Err(status) => return Err(shard.failure(WHAT, &cluster, status).await),
        };
    if days.is_none() {
        client::computed(answer.freshness)?;
    }
    if by != CostGrouping::Unspecified {
        let request = ListWorkloadsRequest { cluster_ids: request.cluster_ids, ..Default::default() };
        workloads::first(&shard, request, 1).await?.notes.iter().for_each(|note| notice(note));
    }
    let day = |(start, recorded_seconds): (i64, i64)| Day {
        date: time::timestamp(start).unwrap_or_default().chars().take(10).collect(),
        recorded_seconds,
    };
    let mut history = History {
        days: answer.days_unix_nanos.into_iter().zip(answer.recorded_seconds).map(day).collect(),
        series: answer.series.into_iter().map(|series| Series::new(series, days.is_some())).collect(),
    };
    let is_csv = text(matches, "output") == "csv";
    if days.is_some() {
        return if is_csv { history_csv(context, &history) } else { print_history(context, &history, by) };
    }
    // The shard orders by what was spent today.
    history.series.sort_by(|a, b| b.dollars_per_hour.total_cmp(&a.dollars_per_hour));
    if is_csv { rates_csv(context, &history) } else { print_rates(context, history, by) }
}

fn rates_csv(context: &Context, history: &History) -> Outcome {
    let headers = [&CSV_NAMES[..], &["dollars_per_hour"]].concat();
    let line =
        |series: &Series| series.owner.csv_cells().chain([Cell::Number(series.dollars_per_hour)]).collect();
    print(&spreadsheet::csv(context.headers.then_some(&headers), history.series.iter().map(line))?)
}

fn history_csv(context: &Context, history: &History) -> Outcome {
    let headers = [&["date"], &CSV_NAMES[..], &["dollars", "recorded_seconds"]].concat();
    let lines = history.by_day().map(|(day, owner, dollars)| {
        let numbers = [dollars, day.recorded_seconds as f64].map(Cell::Number);
        std::iter::once(Cell::Text(day.date.clone())).chain(owner.csv_cells()).chain(numbers).collect()
    });
    print(&spreadsheet::csv(context.headers.then_some(&headers), lines)?)
}

/// The columns that are finer than the grouping.
fn unused_columns(by: CostGrouping) -> &'static [&'static str] {
    &["NAMESPACE", "WORKLOAD"][by as usize..]
}

fn print_rates(context: &Context, mut history: History, by: CostGrouping) -> Outcome {
    if context.format == Format::Table {
        history.series.push(history.total());
    }
    let mut list =
        List::new(context, ["CLUSTER", "NAMESPACE", "WORKLOAD", "$/H"]).without(unused_columns(by));
    list.page(&history.series, |series| {
        let [cluster, namespace, workload] = series.owner.cells(by);
        [cluster, namespace, workload, money(series.dollars_per_hour)]
    })?;
    list.finish()
}

fn print_history(context: &Context, history: &History, by: CostGrouping) -> Outcome {
    if context.format != Format::Table {
        return output::document(context.format, history, Vec::new);
    }
    if context.wide {
        let headers = ["DAY", "CLUSTER", "NAMESPACE", "WORKLOAD", "$"];
        let mut list = List::new(context, headers).without(unused_columns(by));
        list.page(&Vec::from_iter(history.by_day()), |(day, owner, dollars)| {
            let [cluster, namespace, workload] = owner.cells(by);
            [day.date.clone(), cluster, namespace, workload, money(*dollars)]
        })?;
        list.finish()?;
    } else {
        let headers = ["CLUSTER", "NAMESPACE", "WORKLOAD", "TOTAL $", "$/H NOW", "BY DAY"];
        let (mut list, total) = (List::new(context, headers).without(unused_columns(by)), history.total());
        list.page(&Vec::from_iter(history.series.iter().chain([&total])), |series| {
            let [cluster, namespace, workload] = series.owner.cells(by);
            let (sum, now) = (money(series.total_dollars.unwrap_or(0.0)), money(series.dollars_per_hour));
            [cluster, namespace, workload, sum, now, bars(series.dollars.as_deref().unwrap_or_default())]
        })?;
        list.finish()?;
    }
    let recorded = history.days.iter().map(|day| u64::try_from(day.recorded_seconds).unwrap_or(0));
    context.hint(&match history.days.first() {
        Some(first) => format!(
            "since {} (UTC), the shard has recorded {}; --wide or --output csv lists each day",
            first.date,
            time::span(recorded.fold(0, u64::saturating_add))
        ),
        None => "the shard has recorded no cost yet".to_owned(),
    });
    Ok(())
}

/// One bar for each day, relative to the most expensive. A day without cost is a dot.
fn bars(dollars: &[f64]) -> String {
    let most = dollars.iter().copied().fold(0.0, f64::max);
    let bar = |day: &f64| {
        let reached =
            "▁▂▃▄▅▆▇█".chars().zip(0_u8..).filter(|(_, eighths)| day * 8.0 > most * f64::from(*eighths));
        reached.last().map_or('·', |(bar, _)| bar)
    };
    dollars.iter().map(bar).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_series_has_a_line_and_a_bar_for_every_day() {
        let day = |date: &str| Day { date: date.to_owned(), recorded_seconds: 86_400 };
        let series = |category: CostCategory, dollars: [f64; 3]| {
            let series =
                CostSeries { category: category.into(), dollars: dollars.into(), ..Default::default() };
            Series::new(series, true)
        };
        let history = History {
            days: ["01", "02", "03"].map(day).into(),
            series: vec![
                series(CostCategory::Unused, [0.0, 1.0, 8.0]),
                series(CostCategory::Idle, [0.0, 4.0, 2.0]),
            ],
        };
        let lines = history
            .by_day()
            .map(|(day, owner, dollars)| format!("{} {} {dollars}", day.date, owner.category));
        assert_eq!(
            Vec::from_iter(lines),
            ["01 unused 0", "01 idle 0", "02 unused 1", "02 idle 4", "03 unused 8", "03 idle 2"]
        );
        let total = history.total();
        assert_eq!((total.total_dollars, bars(&total.dollars.unwrap()).as_str()), (Some(15.0), "·▄█"));
    }
}
