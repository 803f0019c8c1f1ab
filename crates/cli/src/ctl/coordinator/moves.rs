//! `move-cluster`. The coordinator and the shards carry the move out; this command starts it and watches it.

use std::time::Duration;

use bigfleet_coordinator_client::CallError;
use bigfleet_proto::v1alpha1::{BindClusterRequest, ClusterBindingEntry, ListClusterBindingsRequest};
use bigfleet_types::duration;
use clap::ArgMatches;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::client::{CONFLICT, Coordinator, NOT_FOUND, OTHER, Purpose, SEE_SHARDS, admin, fail};
use crate::console::print;
use crate::ctl::output::{self, Format};
use crate::ctl::text;
use crate::outcome::Outcome;

pub(super) const DONE: &str = "done";
const OPERATOR: &str = "operator";
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A restore can undo the binding once. If it changes more often, two commands are undoing each other.
const MAX_REVERSALS: u32 = 2;

/// What a move waits for at `step`.
pub(super) fn describe(step: &str, old_shard: &str, new_shard: &str) -> String {
    match step {
        "release" => format!("waiting for {old_shard} to give the cluster up"),
        "adoption" => format!("waiting for {new_shard} to take the cluster's machines over"),
        OPERATOR => format!("waiting for the cluster's operator to connect to {new_shard}"),
        other => format!("at the step {other:?}"),
    }
}

struct Move<'a> {
    coordinator: &'a Coordinator<'a>,
    cluster: String,
    to: String,
    /// What to do with the operator, for messages.
    repoint: String,
}

pub(super) async fn run(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let (cluster, to) = (text(matches, "cluster"), text(matches, "to"));
    let Some(target) = coordinator.shards("").await?.into_iter().find(|shard| shard.shard_id == to) else {
        return Err(fail(NOT_FOUND, &format!("--to: no shard has the id {to:?}; {SEE_SHARDS}")));
    };
    let address = if target.address.is_empty() { String::new() } else { format!(" ({})", target.address) };
    let repoint = format!("point the operator's --shard-addr at {to}{address}");
    let job = Move { coordinator, cluster, to, repoint };
    job.start().await?;
    job.watch(matches.get_one("wait").copied().unwrap_or_default()).await?;
    let Move { cluster, to, repoint, .. } = &job;
    coordinator.done(
        format!("moved {cluster} \u{2192} {to}; if you have not yet, {repoint}"),
        &json!({ "cluster": cluster, "shard": to, "address": target.address }),
    )
}

impl Move<'_> {
    async fn binding(&self) -> Result<Option<ClusterBindingEntry>, CallError> {
        let request = &ListClusterBindingsRequest {
            cluster_id: self.cluster.clone(),
            page_size: 1,
            ..Default::default()
        };
        let list = |channel| async move { admin(channel).list_cluster_bindings(request.clone()).await };
        Ok(self.coordinator.client.call(self.coordinator.context.timeout, list).await?.bindings.pop())
    }

    /// Idempotent.
    async fn order(&self) -> Result<(), CallError> {
        let request = &BindClusterRequest {
            cluster_id: self.cluster.clone(),
            shard_id: self.to.clone(),
            move_cluster: true,
        };
        let bind = |channel| async move { admin(channel).bind_cluster(request.clone()).await };
        self.coordinator.client.call(self.coordinator.context.timeout, bind).await.map(drop)
    }

    async fn start(&self) -> Outcome {
        let Self { cluster, to, .. } = self;
        let binding =
            self.binding().await.map_err(|error| Purpose::read("find the cluster").failure(&error))?;
        // `BindCluster` would bind a misspelt name.
        let Some(ClusterBindingEntry { shard_id: from, move_step, .. }) = binding else {
            let hint =
                "check the name with `bigfleet ctl list-clusters`; if it is right, run `bind-cluster` first";
            return Err(fail(NOT_FOUND, &format!("--cluster: {cluster:?} is bound to no shard; {hint}")));
        };
        if move_step.is_empty() {
            let address = &self.coordinator.context.coordinator;
            let remedy = "upgrade all its replicas and both shards, then repeat the command";
            return Err(fail(
                OTHER,
                &format!("coordinator {address} is too old to move a cluster; {remedy}"),
            ));
        }
        let purpose = Purpose::write("move the cluster").if_not_found(SEE_SHARDS);
        self.order().await.map_err(|error| purpose.failure(&error))?;
        if from == *to { Ok(()) } else { self.say(&format!("moving {cluster} from {from} to {to}")) }
    }

    /// Prints each step until the move is done. A change of leader does not end it.
    async fn watch(&self, wait: Duration) -> Outcome {
        let (Self { cluster, to, .. }, deadline) = (self, Instant::now() + wait);
        let (mut said, mut reversals) = (String::new(), 0);
        loop {
            let state = match self.poll().await {
                Ok(Some(binding)) if binding.shard_id != *to => {
                    reversals += 1;
                    format!("{cluster} is bound to {} again", binding.shard_id)
                }
                Ok(Some(binding)) if binding.move_step == DONE => return Ok(()),
                Ok(Some(binding)) => self.state(&binding),
                Ok(None) => format!("the coordinator has lost the binding of {cluster}"),
                Err(error) => format!("waiting for the coordinator: {error}"),
            };
            if reversals > MAX_REVERSALS {
                return Err(fail(CONFLICT, &format!("{state}; stop the other command that moves it")));
            }
            if Instant::now() >= deadline {
                let wait = duration::print(wait);
                let message = format!(
                    "{cluster} has not moved within {wait} (--wait): {state}. The move goes on; repeat the command to \
                     wait for it"
                );
                return Err(fail(OTHER, &message));
            }
            if state != said {
                self.say(&state)?;
                said = state;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reads the binding. Until both shards have recorded the move, also repeats the order, because a new leader
    /// does not know it.
    async fn poll(&self) -> Result<Option<ClusterBindingEntry>, CallError> {
        let binding = self.binding().await?;
        let is_recorded = |binding: &ClusterBindingEntry| {
            binding.shard_id == self.to && [OPERATOR, DONE].contains(&binding.move_step.as_str())
        };
        if !binding.as_ref().is_some_and(is_recorded) {
            self.order().await?;
        }
        Ok(binding)
    }

    fn state(&self, binding: &ClusterBindingEntry) -> String {
        let step = describe(&binding.move_step, &binding.waiting_for, &self.to);
        match binding.move_step.as_str() {
            OPERATOR => format!(
                "{step}; {} (`bigfleet operator` follows by itself until it restarts, the Go operator does not)",
                self.repoint
            ),
            _ => step,
        }
    }

    /// With JSON or YAML, standard output has only the result.
    fn say(&self, line: &str) -> Outcome {
        if self.coordinator.context.format == Format::Table {
            return print(&(output::shown(line) + "\n"));
        }
        output::notice(line);
        Ok(())
    }
}
