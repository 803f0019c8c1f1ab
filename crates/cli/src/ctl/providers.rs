//! A shard's named providers in the output of `ctl`.

use std::fmt;

use bigfleet_proto::v1alpha1::{GetStatusRequest, ShardProvider};
use serde::Serialize;

use super::amounts::count;
use super::client::Shard;
use super::time;
use crate::outcome::{Failure, Outcome};

/// One provider as JSON or YAML.
#[derive(Serialize)]
pub(super) struct Provider {
    name: String,
    address: String,
    list_age_seconds: Option<u64>,
    problem: String,
    avoided: bool,
    machines: i64,
    bound_machines: i64,
    dollars_per_hour: f64,
    clusters: i64,
}

impl Provider {
    /// `now` is the shard's time.
    pub(super) fn new(row: ShardProvider, now: i64) -> Self {
        let ShardProvider {
            name,
            address,
            problem,
            avoided,
            machines,
            bound_machines,
            dollars_per_hour,
            clusters,
            ..
        } = row;
        let list_age_seconds = time::seconds_since(row.listed_unix_nanos, now);
        Self {
            name,
            address,
            list_age_seconds,
            problem,
            avoided,
            machines,
            bound_machines,
            dollars_per_hour,
            clusters,
        }
    }
}

impl fmt::Display for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, address, problem, bound_machines, dollars_per_hour, .. } = self;
        let (machines, clusters) = (count(self.machines, "machine"), count(self.clusters, "cluster"));
        write!(
            f,
            "{name} ({address}): {bound_machines} of {machines} bound, ${dollars_per_hour:.2} an hour, {clusters}"
        )?;
        if problem.is_empty() { Ok(()) } else { write!(f, "; {problem}") }
    }
}

/// A misspelt name must not look like a provider without machines, which could be removed.
pub(super) async fn require(shard: &Shard<'_>, name: &str) -> Outcome {
    let status =
        shard.ask("its status", "", async |client| client.get_status(GetStatusRequest {}).await).await?;
    let known = Vec::from_iter(bigfleet_inspect::providers::of(&status).into_iter().map(|one| one.name));
    if known.iter().any(|one| one == name) {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "--provider-name: the shard has no provider {name:?}; use one of: {}",
        known.join(", ")
    )))
}
