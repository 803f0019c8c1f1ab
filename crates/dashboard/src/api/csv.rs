//! Whole lists as CSV files. A file cannot say that it is incomplete, so it is refused unless every shard answers.

use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use bigfleet_inspect::spreadsheet::{self, Cell};
use futures::TryFutureExt as _;
use serde::Serialize;
use serde_json::Value;

use super::actions::ActionsQuery;
use super::clusters::SessionsQuery;
use super::cost::BreakdownQuery;
use super::cost_history::{CostHistory, CostHistoryQuery, MAX_SERIES};
use super::machines::MachinesQuery;
use super::needs::NeedsQuery;
use super::pools::PoolsQuery;
use super::workloads::WorkloadsQuery;
use crate::ask::Ask;
use crate::assets;
use crate::problem::Problem;
use crate::values;

const MAX_ROWS: usize = 100_000;
const PAGE: Option<u32> = Some(values::MAX_ROWS);

/// Members of the JSON rows; a slash leads into an object.
const NEEDS: &str = "shard clusterId key status priority shape aggregateResources residualDeficit claimedMachineCount \
                     pendingPods unmetReason cause firstSeen";
const MACHINES: &str = "shard id state since cluster instanceType zone capacityType pricePerHour interruptionProbability why \
                        priority host lastError node/name pool cause dollarsPerHour";
const ACTIONS: &str = "time shard kind outcome machine cluster priority victimPriority graceSeconds chosen/instanceType \
                       chosen/pricePerHour chosen/effectiveCost reason detail node purpose why";
const POOLS: &str = "cluster name connected problem nodes allocatable dollarsPerHour committedNodes driftedNodes leavingNodes pendingPods";
const SESSIONS: &str =
    "cluster shard connected since reported rollupAt rows pendingPods heldRollups configuredMachines";
const WORKLOADS: &str = "cluster namespace kind name boundPods pendingPods cpuCores memoryBytes dollarsPerHour pending/0/state \
                         pending/0/message";
const COST_HISTORY: [&str; 9] = [
    "date",
    "category",
    "cluster",
    "namespace",
    "kind",
    "name",
    "dollars",
    "recordedSeconds",
    "dollarsPerHourNow",
];
const COST: &str = "label machines dollarsPerHour idleMachines idleWastePerHour";

fn cell(value: Option<&Value>) -> Cell {
    match value {
        None | Some(Value::Null) => Cell::Text(String::new()),
        Some(Value::String(text)) => Cell::Text(text.clone()),
        Some(Value::Object(amounts)) => {
            let amounts = amounts
                .iter()
                .map(|(name, amount)| format!("{name} {}", amount.as_str().unwrap_or_default()));
            Cell::Text(Vec::from_iter(amounts).join(", "))
        }
        Some(other) => other.as_f64().map_or_else(|| Cell::Text(other.to_string()), Cell::Number),
    }
}

/// `page` takes a page token, and gives rows and the next token.
async fn file<T: Serialize, F>(
    ask: &Ask,
    request: &Parts,
    columns: &str,
    page: impl Fn(String) -> F,
) -> Result<Response, Problem>
where
    F: Future<Output = Result<(Vec<T>, Option<String>), Problem>>,
{
    let _turn = ask.app.csv.acquire().await;
    let columns = Vec::from_iter(columns.split_whitespace());
    let pointers = Vec::from_iter(columns.iter().map(|column| format!("/{column}")));
    let (mut text, mut count, mut next) =
        (spreadsheet::csv(Some(&columns), []).map_err(Problem::internal)?, 0, Some(String::new()));
    while let Some(token) = next {
        let rows;
        (rows, next) = Box::pin(page(token)).await?;
        ask.require_live()?;
        count += rows.len();
        if count > MAX_ROWS {
            let hint = "narrow the filter, or use `bigfleet ctl` with --output json";
            return Err(Problem::new(
                StatusCode::PAYLOAD_TOO_LARGE,
                format!("more than {MAX_ROWS} rows match"),
                hint,
            ));
        }
        let rows = rows
            .iter()
            .map(serde_json::to_value)
            .collect::<Result<Vec<_>, _>>()
            .map_err(Problem::internal)?;
        let cells =
            rows.iter().map(|row| pointers.iter().map(|pointer| cell(row.pointer(pointer))).collect());
        text += &spreadsheet::csv(None, cells).map_err(Problem::internal)?;
    }
    Ok(attachment(request, text))
}

fn attachment(request: &Parts, text: String) -> Response {
    let mut response = assets::body(request, "text/csv; charset=utf-8", text.into_bytes());
    response.headers_mut().insert(header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment"));
    response
}

pub(super) async fn workloads(ask: Ask, query: WorkloadsQuery, request: Parts) -> Result<Response, Problem> {
    let page =
        |page| super::workloads::list(ask.clone(), WorkloadsQuery { page, limit: PAGE, ..query.clone() });
    file(&ask, &request, WORKLOADS, |token| page(token).map_ok(|page| (page.workloads, page.next_page))).await
}

/// One row for each day on which a series cost anything. The limits on series and days bound its size.
pub(super) async fn cost_history(
    ask: Ask,
    mut query: CostHistoryQuery,
    request: Parts,
) -> Result<Response, Problem> {
    let _turn = ask.app.csv.acquire().await;
    query.limit = query.limit.or(Some(MAX_SERIES));
    let CostHistory { days, series, .. } = super::cost_history::history(ask.clone(), query).await?;
    ask.require_live()?;
    let rows = days.iter().enumerate().flat_map(|(at, day)| {
        series.iter().filter(move |one| one.dollars[at] > 0.0).map(move |one| {
            let names = [&one.cluster, &one.namespace, &one.kind, &one.name];
            let mut row =
                vec![Cell::Text(day.date.clone()), cell(serde_json::to_value(one.category).ok().as_ref())];
            row.extend(names.map(|name| Cell::Text(name.clone().unwrap_or_default())));
            row.extend([
                Cell::Number(one.dollars[at]),
                Cell::Number(day.recorded_seconds as f64),
                Cell::Number(one.dollars_per_hour),
            ]);
            row
        })
    });
    Ok(attachment(&request, spreadsheet::csv(Some(&COST_HISTORY), rows).map_err(Problem::internal)?))
}

pub(super) async fn needs(ask: Ask, query: NeedsQuery, request: Parts) -> Result<Response, Problem> {
    let page = |page| super::needs::query(ask.clone(), NeedsQuery { page, limit: PAGE, ..query.clone() });
    file(&ask, &request, NEEDS, |token| page(token).map_ok(|page| (page.needs, page.next_page))).await
}

pub(super) async fn machines(ask: Ask, query: MachinesQuery, request: Parts) -> Result<Response, Problem> {
    let page =
        |page| super::machines::list(ask.clone(), MachinesQuery { page, limit: PAGE, ..query.clone() });
    file(&ask, &request, MACHINES, |token| page(token).map_ok(|page| (page.machines, page.next_page))).await
}

pub(super) async fn actions(ask: Ask, query: ActionsQuery, request: Parts) -> Result<Response, Problem> {
    let page = |page| super::actions::list(ask.clone(), ActionsQuery { page, limit: PAGE, ..query.clone() });
    file(&ask, &request, ACTIONS, |token| page(token).map_ok(|page| (page.actions, page.next_page))).await
}

pub(super) async fn sessions(ask: Ask, query: SessionsQuery, request: Parts) -> Result<Response, Problem> {
    let page =
        |page| super::clusters::sessions(ask.clone(), SessionsQuery { page, limit: PAGE, ..query.clone() });
    file(&ask, &request, SESSIONS, |token| page(token).map_ok(|page| (page.sessions, page.next_page))).await
}

pub(super) async fn pools(ask: Ask, query: PoolsQuery, request: Parts) -> Result<Response, Problem> {
    let page = |page| super::pools::list(ask.clone(), PoolsQuery { page, limit: PAGE, ..query.clone() });
    file(&ask, &request, POOLS, |token| page(token).map_ok(|page| (page.pools, page.next_page))).await
}

pub(super) async fn cost(ask: Ask, query: BreakdownQuery, request: Parts) -> Result<Response, Problem> {
    file(&ask, &request, COST, |_| {
        super::cost::breakdown(ask.clone(), query.clone()).map_ok(|all| (all.lines, None))
    })
    .await
}
