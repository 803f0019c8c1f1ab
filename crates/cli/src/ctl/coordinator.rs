//! The `ctl` commands that read and change the coordinator's state.

mod args;
mod client;
mod clusters;
mod domain_file;
mod domains;
mod drift;
mod moves;
mod providers;
mod quotas;
mod replicas;
mod shards;
mod snapshot;
mod transfers;

use bigfleet_proto::v1alpha1::ShardStatusEntry;
use clap::ArgMatches;

use super::Context;
use crate::outcome::{Failure, Outcome};
pub(super) use args::commands;
use client::Coordinator;

/// The registered shards.
pub(super) async fn registered_shards(context: &Context) -> Result<Vec<ShardStatusEntry>, Failure> {
    Coordinator::new(context)?.shards("").await
}

/// Runs the command `name` of [`commands`].
pub(super) async fn run(context: &Context, name: &str, matches: &ArgMatches) -> Outcome {
    let coordinator = &Coordinator::new(context)?;
    let (action, m) = matches.subcommand().unwrap_or(("", matches));
    match (name, action) {
        ("coordinator-status", _) => replicas::status(coordinator).await,
        ("list-shards", _) => shards::list(coordinator, m).await,
        ("list-shard-reports", _) => shards::reports(coordinator, m).await,
        ("remove-shard", _) => shards::remove(coordinator, m).await,
        ("list-domain-assignments", _) => domains::list(coordinator, m).await,
        ("assign-domain", _) => domains::assign(coordinator, m).await,
        ("unassign-domain", _) => domains::unassign(coordinator, m).await,
        ("list-clusters", _) => clusters::list(coordinator, m).await,
        ("bind-cluster", _) => clusters::bind(coordinator, m).await,
        ("unbind-cluster", _) => clusters::unbind(coordinator, m).await,
        ("move-cluster", _) => moves::run(coordinator, m).await,
        ("list-quotas", _) => quotas::list(coordinator, m).await,
        ("set-quota", _) => quotas::set(coordinator, m).await,
        ("move-quota", _) => quotas::move_slice(coordinator, m).await,
        ("list-providers", _) => providers::list(coordinator).await,
        ("register-provider", _) => providers::register(coordinator, m).await,
        ("remove-provider", _) => providers::remove(coordinator, m).await,
        ("list-shortfalls", _) => transfers::shortfalls(coordinator, m).await,
        ("transfers", _) => transfers::list(coordinator).await,
        ("transfer", "abort") => transfers::abort(coordinator, m).await,
        ("list-assignment-drift", _) => drift::list(coordinator).await,
        ("accept-assignments", _) => drift::accept(coordinator, m).await,
        ("raft", "members") => replicas::members(coordinator).await,
        ("raft", "remove") => replicas::remove(coordinator, m).await,
        ("snapshot", "save") => snapshot::save(coordinator, m).await,
        ("snapshot", "verify") => snapshot::verify(context, m),
        ("snapshot", "restore") => snapshot::restore(context, m),
        _ => Err(Failure::Usage("ctl needs a command; see `bigfleet ctl --help`".to_owned())),
    }
}
