//! One text, looked up everywhere.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::actions::{self, Action, ActionsQuery};
use super::clusters::{self, Session, SessionsQuery};
use super::machines::{self, Machine, MachinesQuery};
use super::needs::{self, Need, NeedsQuery};
use super::workloads::{self, Workload, WorkloadsQuery};
use crate::ask::Ask;
use crate::problem::Problem;

const SHOWN: usize = 10;
const LIMIT: Option<u32> = Some(10);
/// The matching workloads whose namespaces are listed.
const SCANNED: Option<u32> = Some(500);

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct SearchQuery {
    /// Part of a name, fingerprint, group, zone, requirement or error; a pod's whole name; or `NAMESPACE/NAME`.
    q: String,
}

/// The first ten of each.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Found {
    clusters: Vec<Session>,
    machines: Vec<Machine>,
    needs: Vec<Need>,
    /// They also find a node that has been removed.
    actions: Vec<Action>,
    namespaces: Vec<Namespace>,
    workloads: Vec<Workload>,
    /// The workloads that have a pod of exactly this name, each with its `pod`.
    pods: Vec<Workload>,
    /// Why some workloads are not known by name.
    notes: Vec<String>,
}

#[derive(Debug, PartialEq, Serialize, JsonSchema)]
struct Namespace {
    cluster: String,
    name: String,
}

pub(super) async fn search(ask: Ask, SearchQuery { q }: SearchQuery) -> Result<Found, Problem> {
    let q = q.trim().to_owned();
    if q.is_empty() {
        return Err(Problem::bad_request("q: is empty; give the text to search for"));
    }
    let (namespace, name) = q.split_once('/').unwrap_or(("", &q));
    let (within, name) =
        (WorkloadsQuery { namespace: namespace.to_owned(), ..Default::default() }, name.to_owned());
    let by_name = WorkloadsQuery { q: name.clone(), limit: SCANNED, ..within.clone() };
    let by_pod = WorkloadsQuery { pod: name.clone(), limit: LIMIT, ..within };
    let (mut named, mut pods, clusters, machines, needs, actions) = tokio::try_join!(
        Box::pin(workloads::list(ask.clone(), by_name)),
        Box::pin(workloads::list(ask.clone(), by_pod)),
        Box::pin(clusters::sessions(
            ask.clone(),
            SessionsQuery { q: q.clone(), limit: LIMIT, ..Default::default() }
        )),
        Box::pin(machines::list(
            ask.clone(),
            MachinesQuery { q: q.clone(), limit: LIMIT, ..Default::default() }
        )),
        Box::pin(needs::query(ask.clone(), NeedsQuery { q: q.clone(), limit: LIMIT, ..Default::default() })),
        Box::pin(actions::list(
            ask.clone(),
            ActionsQuery { q: q.clone(), limit: LIMIT, ..Default::default() }
        )),
    )?;
    let matching =
        named.workloads.iter().filter(|row| row.namespace.to_lowercase().contains(&name.to_lowercase()));
    let mut namespaces = Vec::from_iter(
        matching.map(|row| Namespace { cluster: row.cluster.clone(), name: row.namespace.clone() }),
    );
    namespaces.dedup();
    namespaces.truncate(SHOWN);
    named.workloads.truncate(SHOWN);
    // Without a name, the request for a pod matched every workload.
    pods.workloads.retain(|_| !name.is_empty());
    Ok(Found {
        clusters: clusters.sessions,
        machines: machines.machines,
        needs: needs.needs,
        actions: actions.actions,
        namespaces,
        workloads: named.workloads,
        pods: pods.workloads,
        notes: named.notes,
    })
}
