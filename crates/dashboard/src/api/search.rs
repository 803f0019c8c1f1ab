//! One text, looked up everywhere.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::clusters::{self, Session, SessionsQuery};
use super::machines::{self, Machine, MachinesQuery};
use super::needs::{self, Need, NeedsQuery};
use crate::ask::Ask;
use crate::problem::Problem;

const LIMIT: Option<u32> = Some(10);

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SearchQuery {
    /// Part of a name, fingerprint, group, zone, requirement or error.
    q: String,
}

/// The first ten of each.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Found {
    clusters: Vec<Session>,
    machines: Vec<Machine>,
    needs: Vec<Need>,
}

pub(super) async fn search(ask: Ask, SearchQuery { q }: SearchQuery) -> Result<Found, Problem> {
    let q = q.trim().to_owned();
    if q.is_empty() {
        return Err(Problem::bad_request("q: is empty; give the text to search for"));
    }
    let (clusters, machines, needs) = tokio::try_join!(
        Box::pin(clusters::sessions(
            ask.clone(),
            SessionsQuery { q: q.clone(), limit: LIMIT, ..Default::default() }
        )),
        Box::pin(machines::list(
            ask.clone(),
            MachinesQuery { q: q.clone(), limit: LIMIT, ..Default::default() }
        )),
        Box::pin(needs::query(ask.clone(), NeedsQuery { q, limit: LIMIT, ..Default::default() })),
    )?;
    Ok(Found { clusters: clusters.sessions, machines: machines.machines, needs: needs.needs })
}
