//! Karpenter's NodePools before and after their takeover.

use bigfleet_inspect::comparison::ComparedPool;
use bigfleet_proto::v1alpha1::GetComparisonRequest;
use schemars::JsonSchema;
use serde::Serialize;

use super::clusters::OfCluster;
use crate::ask::Ask;
use crate::problem::Problem;

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Comparison {
    /// By cluster and name.
    pools: Vec<ComparedPool>,
    /// The sum over the pools that can be compared; null if there is none.
    saving_per_hour: Option<f64>,
}

pub(super) async fn compare(ask: Ask, OfCluster { cluster }: OfCluster) -> Result<Comparison, Problem> {
    let answers = ask.each(&ask.shards("").await?, GetComparisonRequest { cluster_id: cluster }).await?;
    let mut pools =
        Vec::from_iter(answers.iter().flat_map(|(_, answer)| &answer.pools).map(ComparedPool::from));
    pools.sort_by(|a, b| (&a.cluster, &a.pool).cmp(&(&b.cluster, &b.pool)));
    Ok(Comparison {
        saving_per_hour: pools.iter().filter_map(|pool| pool.saving_per_hour).reduce(|sum, one| sum + one),
        pools,
    })
}
