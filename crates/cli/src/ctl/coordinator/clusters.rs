//! `list-clusters`, `bind-cluster` and `unbind-cluster`.

use bigfleet_proto::v1alpha1::{BindClusterRequest, ListClusterBindingsRequest, UnbindClusterRequest};
use clap::ArgMatches;
use serde::Serialize;
use serde_json::json;

use super::client::{Coordinator, PAGE_ROWS, Purpose, SEE_SHARDS, admin};
use super::moves::{self, DONE};
use crate::ctl::output::{List, optional, or_dash};
use crate::ctl::text;
use crate::outcome::Outcome;

#[derive(Serialize)]
struct Row {
    cluster: String,
    shard: String,
    also_reported_by: Vec<String>,
    /// `None` unless the cluster is being moved to `shard`.
    move_step: Option<String>,
    waiting_for: Option<String>,
}

pub(super) async fn list(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let shard_id = coordinator.shard_filter(matches).await?;
    let mut request = ListClusterBindingsRequest { shard_id, page_size: PAGE_ROWS, ..Default::default() };
    let mut list = List::new(coordinator.context, ["CLUSTER", "SHARD", "ALSO_REPORTED_BY", "MOVE"]);
    loop {
        let call = async |channel| admin(channel).list_cluster_bindings(request.clone()).await;
        let page = coordinator.call(Purpose::read("list clusters"), call).await?;
        let rows = Vec::from_iter(page.bindings.into_iter().map(|binding| Row {
            cluster: binding.cluster_id,
            shard: binding.shard_id,
            also_reported_by: binding.conflicting_shards,
            move_step: Some(binding.move_step).filter(|step| !step.is_empty() && step != DONE),
            waiting_for: Some(binding.waiting_for).filter(|shard| !shard.is_empty()),
        }));
        list.page(&rows, |row| {
            let old_shard = row.waiting_for.as_deref().unwrap_or_default();
            let step = row.move_step.as_ref().map(|step| moves::describe(step, old_shard, &row.shard));
            [row.cluster.clone(), row.shard.clone(), or_dash(&row.also_reported_by.join(",")), optional(step)]
        })?;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return list.finish();
        }
    }
}

pub(super) async fn bind(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let (cluster, shard) = (text(matches, "cluster"), text(matches, "shard"));
    let request =
        BindClusterRequest { cluster_id: cluster.clone(), shard_id: shard.clone(), move_cluster: false };
    let purpose = Purpose::write("bind the cluster").if_not_found(SEE_SHARDS);
    coordinator.call(purpose, async |channel| admin(channel).bind_cluster(request.clone()).await).await?;
    coordinator
        .done(format!("bound {cluster} \u{2192} {shard}"), &json!({ "cluster": cluster, "shard": shard }))
}

pub(super) async fn unbind(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let cluster = text(matches, "cluster");
    let request = UnbindClusterRequest { cluster_id: cluster.clone() };
    let unbind = async |channel| admin(channel).unbind_cluster(request.clone()).await;
    coordinator.call(Purpose::write("unbind the cluster"), unbind).await?;
    coordinator.done(format!("unbound {cluster}"), &json!({ "cluster": cluster }))
}
