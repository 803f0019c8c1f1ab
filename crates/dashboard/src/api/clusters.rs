//! Clusters, as their shards see them.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{self as wire, GetCostRequest, ListSessionsRequest, ListSessionsResponse};
use bigfleet_types::keys;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::machines::ById;
use super::needs::Requirement;
use super::policy::ClusterPolicy;
use crate::ask::{Ask, sum};
use crate::merge::{self, Paged, SortKey};
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::{self, Amounts, amounts, time};

/// `/available-capacity` repeats a shard's offerings for each of its clusters, so it needs a limit.
const MAX_CAPACITY_ITEMS: usize = 20_000;

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Session {
    pub(super) cluster: String,
    shard: String,
    pub(super) connected: bool,
    /// When the session began, or when the last one ended.
    pub(super) since: Option<String>,
    /// Its demand is known, so excess machines may be reclaimed.
    reported: bool,
    /// When the roll-up in force arrived.
    pub(super) rollup_at: Option<String>,
    /// Of that roll-up.
    pub(super) rows: Option<i64>,
    /// Null for a cluster that sends only totals.
    pending_pods: Option<i64>,
    /// Much smaller roll-ups that were held in a row.
    pub(super) held_rollups: i32,
    /// How many in a row confirm them.
    pub(super) held_rollups_limit: i32,
    /// Frames that the operator has not read.
    outbox_frames: i64,
    configured_machines: Option<i64>,
    /// By use: empty, movable, drained, failed, busy. Null if it does not report on its nodes.
    nodes: Option<BTreeMap<String, i64>>,
    /// Pending pods that nothing reports as demand: there is neither `--pod-demand` nor a pod controller.
    pub(super) unreported_pods: i64,
    /// Why its workloads are not known by name, or only in part.
    names_note: Option<String>,
    /// Null without a fleet policy.
    policy: Option<ClusterPolicy>,
}

impl Session {
    fn new(shard: String, row: wire::SessionRow) -> Self {
        Self {
            cluster: row.cluster_id,
            shard,
            connected: row.connected,
            since: time(row.since_unix_nanos),
            reported: row.reported,
            rollup_at: time(row.rollup_unix_nanos),
            rows: (row.rollup_unix_nanos != 0).then_some(row.rows),
            pending_pods: row.reports_nodes.then_some(row.pending_pods),
            held_rollups: row.held_rollups,
            held_rollups_limit: row.held_rollups_limit,
            outbox_frames: row.outbox_frames,
            configured_machines: row.configured_machines,
            nodes: row.reports_nodes.then_some(row.nodes),
            unreported_pods: row.unreported_pods,
            names_note: values::text(&row.names_note),
            policy: row.policy.map(ClusterPolicy::from),
        }
    }
}

impl Paged for ListSessionsRequest {
    type Row = wire::SessionRow;

    fn with_token(&self, token: &str) -> Self {
        Self { page_token: token.to_owned(), ..self.clone() }
    }

    fn page(answer: &ListSessionsResponse) -> (&[wire::SessionRow], &str) {
        (&answer.sessions, &answer.next_page_token)
    }

    fn sort_key(&self, row: &wire::SessionRow) -> SortKey {
        (0, 0, [row.cluster_id.clone(), String::new(), String::new()])
    }
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct SessionsQuery {
    pub(super) shard: String,
    pub(super) cluster: String,
    /// Searched in the cluster's id.
    pub(super) q: String,
    /// Only clusters without a session.
    pub(super) disconnected: bool,
    /// Only clusters whose latest roll-up is held.
    pub(super) held: bool,
    /// 1 to 2000; 100 by default.
    pub(super) limit: Option<u32>,
    /// The `nextPage` of the page before.
    pub(super) page: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Sessions {
    pub(super) sessions: Vec<Session>,
    pub(super) next_page: Option<String>,
    pub(super) total: Option<i64>,
}

pub(super) async fn sessions(ask: Ask, query: SessionsQuery) -> Result<Sessions, Problem> {
    let request = ListSessionsRequest {
        page_size: values::page_size(query.limit)?,
        cluster_id: query.cluster,
        text: query.q,
        disconnected_only: query.disconnected,
        held_only: query.held,
        ..ListSessionsRequest::default()
    };
    let members = ask.shards(&query.shard).await?;
    let page = merge::page(&ask, &members, request.clone(), request.page_size, &query.page).await?;
    Ok(Sessions {
        sessions: page.rows.into_iter().map(|(shard, row)| Session::new(shard, row)).collect(),
        next_page: page.next,
        total: sum(&ask.each(&members, request).await?, |answer| answer.total),
    })
}

pub(super) async fn all_sessions(ask: &Ask, cluster: &str) -> Result<Vec<Session>, Problem> {
    let mut query =
        SessionsQuery { cluster: cluster.to_owned(), limit: Some(values::MAX_ROWS), ..Default::default() };
    let mut all = Vec::new();
    loop {
        let page = sessions(ask.clone(), query.clone()).await?;
        all.extend(page.sessions);
        let Some(next) = page.next_page else { return Ok(all) };
        query.page = next;
    }
}

/// The dashboard does not read the clusters' API servers, so counts of their objects are null.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Cluster {
    id: String,
    capacity_requests: Option<i64>,
    /// Pods that are not bound to a node.
    capacity_requests_pending: Option<i64>,
    upcoming_nodes: Option<i64>,
    error: Option<&'static str>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Clusters {
    clusters: Vec<Cluster>,
}

pub(super) async fn list(ask: Ask, _: NoParameters) -> Result<Clusters, Problem> {
    let cluster = |session: Session| Cluster {
        id: session.cluster,
        capacity_requests: None,
        capacity_requests_pending: session.pending_pods,
        upcoming_nodes: None,
        error: (!session.connected).then_some("its operator is not connected"),
    };
    Ok(Clusters { clusters: all_sessions(&ask, "").await?.into_iter().map(cluster).collect() })
}

/// As in `/clusters`, counts of the cluster's objects are null.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClusterDetail {
    id: String,
    session: Session,
    capacity_requests_total: Option<i64>,
    capacity_requests_by_phase: Option<BTreeMap<String, i64>>,
    upcoming_nodes_total: Option<i64>,
    upcoming_nodes_by_phase: Option<BTreeMap<String, i64>>,
}

pub(super) async fn detail(ask: Ask, ById { id }: ById) -> Result<ClusterDetail, Problem> {
    // A cluster that has moved is known to two shards.
    let session = all_sessions(&ask, &id).await?.into_iter().max_by_key(|session| session.connected);
    Ok(ClusterDetail {
        session: session.ok_or_else(|| ask.absent(format!("cluster {id} is not in any shard")))?,
        id,
        capacity_requests_total: None,
        capacity_requests_by_phase: None,
        upcoming_nodes_total: None,
        upcoming_nodes_by_phase: None,
    })
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct OfCluster {
    pub(super) cluster: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct AvailableCapacity {
    clusters: Vec<ClusterCapacity>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ClusterCapacity {
    id: String,
    items: Vec<CapacityItem>,
    error: Option<&'static str>,
}

/// One offering.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct CapacityItem {
    name: String,
    resources: Amounts,
    /// Idle machines and Speculative slots.
    available_count: i64,
    /// `High` with an Idle machine, `Medium` with a slot, else `None`.
    availability: &'static str,
    /// The lowest price in dollars an hour.
    cost: String,
    requirements: Vec<Requirement>,
}

fn capacity_item(offering: &wire::Offering) -> CapacityItem {
    let capacity_type = values::capacity_type(offering.capacity_type).label().unwrap_or_default();
    let labels = [
        (keys::INSTANCE_TYPE, &*offering.instance_type),
        (keys::ZONE, &offering.zone),
        (keys::CAPACITY_TYPE, capacity_type),
    ];
    let requirement = |(key, value): &(&str, &str)| {
        let operator = wire::node_selector_requirement::Operator::In.into();
        Requirement::from(&wire::NodeSelectorRequirement {
            key: (*key).to_owned(),
            operator,
            values: vec![(*value).to_owned()],
        })
    };
    CapacityItem {
        name: labels.map(|(_, value)| value).join("/"),
        resources: amounts(offering.allocatable.as_ref()),
        available_count: offering.idle + offering.speculative,
        availability: match (offering.idle, offering.speculative) {
            (0, 0) => "None",
            (0, _) => "Medium",
            _ => "High",
        },
        cost: offering.min_price_per_hour.to_string(),
        requirements: labels.iter().filter(|(_, value)| !value.is_empty()).map(requirement).collect(),
    }
}

pub(super) async fn available_capacity(
    ask: Ask,
    OfCluster { cluster }: OfCluster,
) -> Result<AvailableCapacity, Problem> {
    let costs = ask.each(&ask.shards("").await?, GetCostRequest::default()).await?;
    let mut room = MAX_CAPACITY_ITEMS;
    let of_cluster = |session: Session| {
        let offerings =
            costs.iter().find(|(member, _)| member.id == session.shard).map(|(_, cost)| &cost.offerings);
        let (items, error) = match offerings {
            None => (Vec::new(), Some("its shard has not answered")),
            Some(offerings) if offerings.len() > room => {
                (Vec::new(), Some("the answer is full; ask with ?cluster="))
            }
            Some(offerings) => (offerings.iter().map(capacity_item).collect(), None),
        };
        room -= items.len();
        ClusterCapacity { id: session.cluster, items, error }
    };
    Ok(AvailableCapacity {
        clusters: all_sessions(&ask, &cluster).await?.into_iter().map(of_cluster).collect(),
    })
}
