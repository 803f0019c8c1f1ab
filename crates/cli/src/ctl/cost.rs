//! `bigfleet ctl cost`.

mod workloads;

use bigfleet_inspect::cost::{Bill, CommitmentPrice, Dimension, Line};
use bigfleet_inspect::spreadsheet::{self, Cell};
use bigfleet_proto::v1alpha1::{CommitmentStatus, CostGrouping, GetCostRequest, MachineFilter};
use clap::ArgMatches;
use clap::parser::ValueSource;
use serde::Serialize;

use super::client::{self, Shard};
use super::output::{List, notice, printable};
use super::{Context, names, text};
use crate::console::print;
use crate::outcome::{Failure, Outcome};

const HEADERS: [&str; 6] = ["BY", "VALUE", "MACHINES", "$/H", "IDLE", "WASTE $/H"];
const CSV_HEADERS: [&str; 6] =
    ["by", "value", "machines", "dollars_per_hour", "idle_machines", "idle_waste_per_hour"];

#[derive(Serialize)]
struct Row {
    by: &'static str,
    value: String,
    machines: i64,
    /// `None` if it is unknown, as is the waste.
    dollars_per_hour: Option<f64>,
    idle_machines: i64,
    idle_waste_per_hour: Option<f64>,
    /// Why a commitment's price is not in the total.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
}

impl Row {
    fn new(by: &'static str, line: Line) -> Self {
        let Line { label, machines, dollars_per_hour, idle_machines, idle_waste_per_hour, .. } = line;
        let (dollars_per_hour, idle_waste_per_hour) = (Some(dollars_per_hour), Some(idle_waste_per_hour));
        Self {
            by,
            value: label,
            machines,
            dollars_per_hour,
            idle_machines,
            idle_waste_per_hour,
            problem: None,
        }
    }

    /// A line that is no group of the machines.
    fn apart(by: &'static str, value: &str, machines: i64, price: f64) -> Self {
        let (value, dollars_per_hour, idle_waste_per_hour) = (value.to_owned(), Some(price), Some(0.0));
        Self { by, value, machines, dollars_per_hour, idle_machines: 0, idle_waste_per_hour, problem: None }
    }

    fn of_commitment(one: &CommitmentStatus) -> Self {
        let CommitmentPrice { dollars_per_hour, waste_per_hour, problem } = CommitmentPrice::of(one);
        let row = Self::apart("commitment", &one.name, one.machines, 0.0);
        Self { dollars_per_hour, idle_waste_per_hour: waste_per_hour, problem, ..row }
    }

    fn cells(&self) -> [String; HEADERS.len()] {
        let dollars =
            |amount: Option<f64>| amount.map_or("unknown".to_owned(), |amount| format!("{amount:.2}"));
        [
            self.by.to_owned(),
            self.value.clone(),
            self.machines.to_string(),
            dollars(self.dollars_per_hour),
            self.idle_machines.to_string(),
            dollars(self.idle_waste_per_hour),
        ]
    }

    fn csv_cells(&self) -> Vec<Cell> {
        let texts = [self.by.to_owned(), printable(&self.value)].map(Cell::Text);
        let numbers = [
            Some(self.machines as f64),
            self.dollars_per_hour,
            Some(self.idle_machines as f64),
            self.idle_waste_per_hour,
        ];
        let cell = |number: Option<f64>| number.map_or(Cell::Text(String::new()), Cell::Number);
        texts.into_iter().chain(numbers.map(cell)).collect()
    }
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let known = Dimension::all().map(Dimension::name).chain(["namespace", "workload"]);
    let by = names::choices(matches, "by", known, str::to_owned)?;
    if let Some(grouping) = grouping(matches, &by)? {
        return workloads::run(context, matches, grouping).await;
    }
    let dimensions = by.iter().filter_map(|name| Dimension::all().find(|known| known.name() == *name));
    let cluster = text(matches, "cluster");
    let filter = Some(MachineFilter { cluster_id: cluster.clone(), ..MachineFilter::default() });
    let request = GetCostRequest { filter };
    let shard = Shard::new(context)?;
    let answer =
        shard.ask("its costs", &cluster, async |client| client.get_cost(request.clone()).await).await?;
    client::computed(answer.freshness)?;
    let (mut rows, bill) = (Vec::new(), Bill { answers: vec![&answer], is_whole: cluster.is_empty() });
    for by in dimensions {
        rows.extend(bill.lines(by).into_iter().map(|line| Row::new(by.name(), line)));
    }
    for one in answer.commitments.iter().filter(|one| !one.has_expired) {
        if !one.price_problem.is_empty() {
            notice(&printable(&format!(
                "the machines of the commitment {} count at list prices, because {}; see `bigfleet ctl doctor`",
                one.name, one.price_problem
            )));
        }
        rows.extend(bill.is_whole.then(|| Row::of_commitment(one)));
    }
    rows.push(Row::new("total", bill.total()));
    rows.extend(
        answer.node_cost.iter().map(|sum| Row::apart("nodeCost", "", sum.count, sum.dollars_per_hour)),
    );
    if text(matches, "output") == "csv" {
        let headers = context.headers.then_some(&CSV_HEADERS[..]);
        return print(&spreadsheet::csv(headers, rows.iter().map(Row::csv_cells))?);
    }
    let mut list = List::new(context, HEADERS);
    list.page(&rows, Row::cells)?;
    list.finish()
}

/// How to group what pods request; `None` if the flags ask for the current prices of machines instead.
fn grouping(matches: &ArgMatches, by: &[&str]) -> Result<Option<CostGrouping>, Failure> {
    let given = |flag| matches.value_source(flag) == Some(ValueSource::CommandLine);
    let grouping = match given("by") {
        false if given("namespace") => return Ok(Some(CostGrouping::Workload)),
        false if given("days") => return Ok(Some(CostGrouping::Unspecified)),
        _ if by.contains(&"workload") => CostGrouping::Workload,
        _ if by.contains(&"namespace") => CostGrouping::Namespace,
        _ if given("days") || given("namespace") || given("limit") => CostGrouping::Unspecified,
        _ => return Ok(None),
    };
    match by.iter().find(|name| !["cluster", "namespace", "workload"].contains(name)) {
        Some(other) => Err(Failure::Usage(format!(
            "--by: {other} cannot be combined with namespace, workload, --namespace, --days or --limit; give --by \
             cluster, namespace or workload"
        ))),
        None => Ok(Some(grouping)),
    }
}
