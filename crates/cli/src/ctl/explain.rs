//! `bigfleet ctl explain`: the cause and the remedy for a pod, a workload, a node, a machine or a cluster.

mod choice;
mod cluster;
mod machine;
mod search;
mod subject;
mod workload;

use clap::ArgMatches;

use super::Context;
use super::client::Shard;
use crate::outcome::Outcome;
use search::Found;
use subject::Subject;

/// Nodes, machines, audit records and facet values shown for one subject.
const SHOWN: usize = 5;

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (subject, shard) = (subject::parse(matches)?, Shard::new(context)?);
    match subject {
        Subject::Cluster(id) => cluster::run(context, &shard, id, matches).await,
        Subject::Machine(id) => machine::run_by_id(context, &shard, &id).await,
        Subject::Named(query) => match search::find(context, &shard, &query).await? {
            Found::Pod(row, pod) => workload::run(context, &shard, row, Some((&query.name, pod))).await,
            Found::Workload(row) => workload::run(context, &shard, row, None).await,
            Found::Node(row) => machine::run(context, &shard, *row).await,
        },
    }
}
