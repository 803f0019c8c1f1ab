//! What the fleet pays in an hour.

use std::collections::BTreeMap;

use bigfleet_inspect::cost::{Bill, Dimension, Line, exact};
use bigfleet_proto::v1alpha1::{GetCostRequest, GetCostResponse, MachineFilter};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::clusters::OfCluster;
use crate::ask::{Answers, Ask, sum};
use crate::problem::Problem;

/// Lines of each dimension in a summary.
const SUMMARY_LINES: usize = 100;

pub(super) async fn read(ask: &Ask, cluster: String) -> Result<Answers<GetCostResponse>, Problem> {
    let filter =
        (!cluster.is_empty()).then(|| MachineFilter { cluster_id: cluster, ..MachineFilter::default() });
    ask.each(&ask.shards("").await?, GetCostRequest { filter }).await
}

pub(super) fn bodies(answers: &Answers<GetCostResponse>) -> Vec<&GetCostResponse> {
    answers.iter().map(|(_, answer)| &**answer).collect()
}

fn bill<'a>(ask: &Ask, cluster: &str, answers: &'a Answers<GetCostResponse>) -> Bill<'a> {
    Bill { answers: bodies(answers), is_whole: cluster.is_empty() && ask.scope.is_none() }
}

/// Machines whose cost deserves a look.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct CostWarning {
    kind: String,
    title: &'static str,
    remedy: &'static str,
    shard: String,
    /// The addresses of the shard's providers.
    provider: Option<String>,
    machines: i64,
    dollars_per_hour: f64,
    /// The first five.
    machine_ids: Vec<String>,
}

fn words(kind: &str) -> (&'static str, &'static str) {
    match kind {
        "spot_without_risk" => (
            "Spot with an interruption probability of 0",
            "make the provider report a real probability; with 0, even pinned workloads go to spot",
        ),
        "high_penalty_on_spot" => (
            "Spot machines serve an interruption penalty of $1,024 or more",
            "check the provider's probability, and that on-demand machines of this shape are available",
        ),
        "idle_overdue" => (
            "Idle for more than twice the idle hold",
            "check that the shard is not paused and that the provider accepts Delete",
        ),
        "failed_with_host" => {
            ("Failed machines that may still be billed", "repair or delete their hosts at the provider")
        }
        _ => ("A warning that this dashboard is too old to describe", "upgrade the dashboard"),
    }
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct CostSummary {
    total: Option<Line>,
    /// The 100 most expensive lines of each dimension.
    by: BTreeMap<&'static str, Vec<Line>>,
    /// Interruption probability times penalty, over Configured machines that are not pinned. It is not billed.
    expected_interruption_per_hour: Option<f64>,
    /// What spot machines in use cost less than the cheapest on-demand machine of their type and zone.
    spot_saving_per_hour: Option<f64>,
    /// Spot machines in use that have no such machine to compare with.
    spot_without_basis: Option<i64>,
    warnings: Vec<CostWarning>,
}

pub(super) async fn summary(ask: Ask, OfCluster { cluster }: OfCluster) -> Result<CostSummary, Problem> {
    let answers = read(&ask, cluster.clone()).await?;
    let bill = bill(&ask, &cluster, &answers);
    let lines = |by: Dimension| (by.name(), bill.lines(by).into_iter().take(SUMMARY_LINES).collect());
    let warnings = answers.iter().flat_map(|(member, answer)| {
        answer.flags.iter().map(|flag| {
            let (title, remedy) = words(&flag.kind);
            CostWarning {
                kind: flag.kind.clone(),
                title,
                remedy,
                shard: member.id.clone(),
                provider: member
                    .status
                    .as_ref()
                    .map(|(status, _)| bigfleet_inspect::providers::addresses(status)),
                machines: flag.machines,
                dollars_per_hour: flag.dollars_per_hour,
                machine_ids: flag.machine_ids.clone(),
            }
        })
    });
    Ok(CostSummary {
        total: (!answers.is_empty()).then(|| bill.total()),
        by: Dimension::all().map(lines).collect(),
        expected_interruption_per_hour: sum(&answers, |answer| answer.expected_interruption_per_hour)
            .map(exact),
        spot_saving_per_hour: sum(&answers, |answer| answer.spot_saving_per_hour).map(exact),
        spot_without_basis: sum(&answers, |answer| answer.spot_without_basis),
        warnings: warnings.collect(),
    })
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct BreakdownQuery {
    by: Dimension,
    #[serde(default)]
    cluster: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Breakdown {
    total: Option<Line>,
    /// The most expensive first. They add up to `total`.
    pub(super) lines: Vec<Line>,
}

pub(super) async fn breakdown(ask: Ask, query: BreakdownQuery) -> Result<Breakdown, Problem> {
    let answers = read(&ask, query.cluster.clone()).await?;
    let bill = bill(&ask, &query.cluster, &answers);
    Ok(Breakdown { total: (!answers.is_empty()).then(|| bill.total()), lines: bill.lines(query.by) })
}
