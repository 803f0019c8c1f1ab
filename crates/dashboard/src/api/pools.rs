//! CapacityPools, as their clusters last reported them.

use bigfleet_proto::v1alpha1::{self as wire, ListSessionsRequest};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::policy::{BoundUse, bounds};
use crate::ask::Ask;
use crate::merge;
use crate::problem::Problem;
use crate::values::{self, Amounts, amounts};

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Pool {
    name: String,
    cluster: String,
    shard: String,
    /// Whether its cluster's operator is connected. If not, the figures may be out of date.
    connected: bool,
    /// Why it is not Ready, or why a limit has no effect.
    problem: Option<String>,
    /// Without the machines that are still coming.
    limits: Vec<BoundUse>,
    nodes: i64,
    allocatable: Amounts,
    /// With the nodes' shares of the commitments' prices.
    dollars_per_hour: f64,
    /// The nodes to which a commitment applies.
    committed_nodes: i64,
    /// The nodes that no longer match the pool's template.
    drifted_nodes: i64,
    /// The nodes that are empty or being emptied.
    leaving_nodes: i64,
    /// The pending pods that ask for its machines.
    pending_pods: i64,
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct PoolsQuery {
    pub(super) cluster: String,
    /// Clusters on a page: 1 to 2000; 100 by default.
    pub(super) limit: Option<u32>,
    /// The `nextPage` of the page before.
    pub(super) page: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Pools {
    /// By cluster and name.
    pub(super) pools: Vec<Pool>,
    pub(super) next_page: Option<String>,
}

fn pool(shard: &str, session: &wire::SessionRow, row: &wire::PoolRow) -> Pool {
    Pool {
        name: row.name.clone(),
        cluster: session.cluster_id.clone(),
        shard: shard.to_owned(),
        connected: session.connected,
        problem: values::text(&row.problem),
        limits: bounds(&row.limits),
        nodes: row.nodes,
        allocatable: amounts(row.allocatable.as_ref()),
        dollars_per_hour: row.dollars_per_hour,
        committed_nodes: row.committed_nodes,
        drifted_nodes: row.drifted_nodes,
        leaving_nodes: row.leaving_nodes,
        pending_pods: row.pending_pods,
    }
}

pub(super) async fn list(ask: Ask, query: PoolsQuery) -> Result<Pools, Problem> {
    let page_size = values::page_size(query.limit)?;
    let request =
        ListSessionsRequest { page_size, cluster_id: query.cluster, pools: true, ..Default::default() };
    let page = merge::page(&ask, &ask.shards("").await?, request, page_size, &query.page).await?;
    let pools = page
        .rows
        .iter()
        .flat_map(|(shard, session)| session.pools.iter().map(|row| pool(shard, session, row)));
    Ok(Pools { pools: pools.collect(), next_page: page.next })
}
