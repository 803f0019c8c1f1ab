//! Audit records from the shards' memory.

use bigfleet_inspect::names::{RECORD_KINDS, RECORD_OUTCOMES, choices};
use bigfleet_proto::v1alpha1::{self as wire, ActionFilter, ListActionsRequest, ListActionsResponse};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::ask::{Ask, sum};
use crate::merge::{self, Paged, SortKey};
use crate::problem::Problem;
use crate::values::{self, Amounts, Dollars, NeedLink, amounts, text, time};

/// One record of the audit log.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Action {
    /// Unique among the records of all shards.
    id: String,
    time: Option<String>,
    shard: String,
    /// `Bootstrap`, `Provision`, `Preempt`, `Reclaim` or `Delete`; `Policy` for a reading of the policy file.
    pub(super) kind: String,
    /// `success`, `dryrun`, `suppressed`, or how it failed.
    outcome: String,
    /// Empty for a `Policy` record.
    machine: String,
    /// The destination; for a Preempt or Reclaim the source.
    pub(super) cluster: Option<String>,
    reason: String,
    detail: Option<String>,
    grace_seconds: u64,
    duration_ms: Option<u64>,
    /// The Need served; for a Preempt the preemptor.
    pub(super) need: Option<NeedLink>,
    priority: Option<i32>,
    /// That Need's largest pod.
    shape: Amounts,
    /// The workloads that the machine is acquired for, or the nodes that it replaces.
    purpose: Option<String>,
    /// Why this machine was chosen, or why it is removed.
    why: Option<String>,
    /// The name of the machine's Node.
    node: Option<String>,
    pub(super) victim_priority: Option<i32>,
    victim_interruption_penalty: Option<Dollars>,
    victim_reclamation_penalty: Option<Dollars>,
    chosen: Option<Offer>,
    /// At most three, the cheapest first.
    alternatives: Vec<Offer>,
}

/// A machine and what it costs.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Offer {
    machine: String,
    state: &'static str,
    instance_type: String,
    zone: String,
    capacity_type: String,
    /// The list price.
    price_per_hour: f64,
    effective_cost: Option<Dollars>,
}

impl From<&wire::Offer> for Offer {
    fn from(offer: &wire::Offer) -> Self {
        Self {
            machine: offer.machine_id.clone(),
            state: values::state_name(offer.state),
            instance_type: offer.instance_type.clone(),
            zone: offer.zone.clone(),
            capacity_type: values::capacity_type(offer.capacity_type).to_string(),
            price_per_hour: offer.price_per_hour,
            effective_cost: offer.effective_cost.map(Dollars::from),
        }
    }
}

impl From<&wire::ActionRecord> for Action {
    fn from(record: &wire::ActionRecord) -> Self {
        Self {
            id: format!("{}/{}/{}", record.shard_id, record.epoch, record.sequence),
            time: time(record.time_unix_nanos),
            shard: record.shard_id.clone(),
            kind: record.kind.clone(),
            outcome: record.outcome.clone(),
            machine: record.machine_id.clone(),
            cluster: text(&record.cluster_id),
            reason: record.reason.clone(),
            detail: text(&record.detail),
            grace_seconds: record.grace_seconds,
            duration_ms: record.duration_ms,
            need: record.need.as_ref().map(NeedLink::from),
            priority: record.priority,
            shape: amounts(record.shape.as_ref()),
            purpose: text(&record.purpose),
            why: text(&record.why),
            node: text(&record.node),
            victim_priority: record.victim_priority,
            victim_interruption_penalty: record.victim_interruption_penalty.map(Dollars::from),
            victim_reclamation_penalty: record.victim_reclamation_penalty.map(Dollars::from),
            chosen: record.chosen.as_ref().map(Offer::from),
            alternatives: record.alternatives.iter().map(Offer::from).collect(),
        }
    }
}

impl Paged for ListActionsRequest {
    type Row = wire::ActionRecord;

    fn with_token(&self, token: &str) -> Self {
        Self { page_token: token.to_owned(), ..self.clone() }
    }

    fn page(answer: &ListActionsResponse) -> (&[wire::ActionRecord], &str) {
        (&answer.actions, &answer.next_page_token)
    }

    fn sort_key(&self, row: &wire::ActionRecord) -> SortKey {
        (
            row.time_unix_nanos.saturating_neg(),
            0_i64.saturating_sub_unsigned(row.sequence),
            Default::default(),
        )
    }
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct ActionsQuery {
    pub(super) shard: String,
    /// The destination, the source or the preemptor's cluster.
    pub(super) cluster: String,
    pub(super) machine: String,
    /// Comma-separated.
    pub(super) kind: String,
    /// Comma-separated.
    pub(super) outcome: String,
    /// From this RFC 3339 time on.
    pub(super) since: String,
    /// Before this RFC 3339 time.
    pub(super) until: String,
    /// Searched in action id, machine, node, cluster, reason, purpose, why, detail and operation id.
    pub(super) q: String,
    /// 1 to 2000; 100 by default.
    pub(super) limit: Option<u32>,
    /// The `nextPage` of the page before.
    pub(super) page: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Actions {
    pub(super) actions: Vec<Action>,
    pub(super) next_page: Option<String>,
    /// Older records that the shards no longer hold in memory.
    evicted: Option<u64>,
}

fn unix_nanos(parameter: &str, text: &str) -> Result<i64, Problem> {
    match text.parse() {
        _ if text.is_empty() => Ok(0),
        Ok(time) => Ok(values::nanos(time).max(1)),
        Err(_) => Err(Problem::bad_request(format!(
            "{parameter}: {text:?} is not a time such as 2026-01-31T14:02:00Z"
        ))),
    }
}

fn words(parameter: &str, list: &str, known: &[&'static str]) -> Result<Vec<String>, Problem> {
    let chosen = choices(
        Some(list).filter(|list| !list.is_empty()),
        known.iter().copied().map(str::to_owned),
        |word| word,
    );
    chosen.map_err(|problem| Problem::bad_request(format!("{parameter}: {problem}")))
}

pub(super) async fn list(ask: Ask, query: ActionsQuery) -> Result<Actions, Problem> {
    let filter = ActionFilter {
        kinds: words("kind", &query.kind, RECORD_KINDS)?,
        outcomes: words("outcome", &query.outcome, RECORD_OUTCOMES)?,
        since_unix_nanos: unix_nanos("since", &query.since)?,
        until_unix_nanos: unix_nanos("until", &query.until)?,
        cluster_id: query.cluster,
        machine_id: query.machine,
        text: query.q,
        ..ActionFilter::default()
    };
    let page_size = values::page_size(query.limit)?;
    let request = ListActionsRequest { page_size, filter: Some(filter), ..ListActionsRequest::default() };
    let members = ask.shards(&query.shard).await?;
    let page = merge::page(&ask, &members, request.clone(), page_size, &query.page).await?;
    Ok(Actions {
        actions: page.rows.iter().map(|(_, record)| record.into()).collect(),
        next_page: page.next,
        evicted: sum(&ask.each(&members, request).await?, |answer| answer.evicted),
    })
}
