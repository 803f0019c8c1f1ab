//! Removes the cordons and taints of an operator that has been uninstalled.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::clock::SystemClock;
use bigfleet_operator::clean_up::{Marks, is_awaited, membership};
use bigfleet_operator::objects;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Node;
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Client};
use serde_json::{Map, Value, json};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::crd::{self, OPERATOR, UpcomingNode};
use crate::lease::{self, Elector, Leadership};
use crate::{api_error, convert};

/// Longer than an operator takes to stop, and than its Lease then lasts.
const OPERATOR_STOPS_WITHIN: Duration = Duration::from_secs(60);
/// How long failing calls are repeated.
const RETRY_FOR: Duration = Duration::from_secs(30);
/// The pause between two passes over the Nodes.
const PAUSE: Duration = Duration::from_secs(2);
const PAGE: u32 = 500;

/// Why marks may be left.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The operator's Lease, in this namespace, is still being renewed.
    #[error("an operator still holds the Lease {0}/{OPERATOR}, so nothing was changed; uninstall it first")]
    OperatorRuns(String),
    /// A call has kept failing.
    #[error("cannot {0}; run `bigfleet clean-up` again once that works")]
    Api(String),
}

/// What [`run`] has done.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    /// The Nodes that it has changed.
    pub cleaned: BTreeSet<String>,
    /// The machines whose Nodes have not registered yet.
    pub awaited: Vec<String>,
}

/// Waits until the operator of `namespace` has stopped, and removes its marks from all Nodes. For up to `wait`, it also
/// cleans the Nodes of the machines that are still joining.
///
/// # Errors
/// See [`Error`].
pub async fn run(client: Client, namespace: &str, wait: Duration) -> Result<Summary, Error> {
    let leadership = take_lease(&client, namespace).await?;
    let result = clean_until(&client, Instant::now() + wait).await;
    if let Some(leadership) = leadership {
        leadership.release().await;
    }
    result
}

/// Removes all marks of the operator from a Node that is handed back while no operator does that. Returns whether it had any.
///
/// # Errors
/// The patch failed, as it does if the Node has changed since it was read.
pub async fn hand_back(client: &Client, object: &Node) -> Result<bool, Error> {
    let node = convert::node(object);
    let (marks, (labels, annotations)) = (Marks::of(&node), membership(&node));
    if marks.is_none() && labels.is_empty() && annotations.is_empty() {
        return Ok(false);
    }
    let mut patch = removal(object, &marks.unwrap_or_default());
    for (field, keys) in [("labels", labels), ("annotations", annotations)] {
        keys.into_iter().for_each(|key| patch["metadata"][field][key] = Value::Null);
    }
    match Api::<Node>::all(client.clone())
        .patch(&node.name, &PatchParams::default(), &Patch::Merge(patch))
        .await
    {
        Err(error) if !matches!(&error, kube::Error::Api(status) if status.code == 404) => {
            Err(failed(&format!("patch the Node {}", node.name), &error))
        }
        _ => Ok(true),
    }
}

fn failed(what: &str, error: &kube::Error) -> Error {
    Error::Api(format!("{what}: {}", api_error::describe(error)))
}

/// Holding the Lease keeps an operator from draining a node that is uncordoned here. `None` if there is no Lease.
async fn take_lease(client: &Client, namespace: &str) -> Result<Option<Leadership>, Error> {
    let (leases, began) = (Api::<Lease>::namespaced(client.clone(), namespace), Instant::now());
    loop {
        match leases.get_opt(OPERATOR).await {
            Ok(None) => return Ok(None),
            Ok(Some(_)) => break,
            Err(error) if began.elapsed() >= RETRY_FOR => {
                return Err(failed("read the operator's Lease", &error));
            }
            Err(_) => sleep(PAUSE).await,
        }
    }
    let options = lease::Options::new(namespace, OPERATOR, lease::identity("bigfleet-clean-up"));
    let elector = Elector::new(client.clone(), options, Arc::new(SystemClock::start()));
    let mut is_held = false;
    let acquired =
        timeout(OPERATOR_STOPS_WITHIN, elector.acquire(&CancellationToken::new(), || is_held = true)).await;
    match acquired {
        Ok(leadership) => Ok(leadership),
        Err(_) if is_held => Err(Error::OperatorRuns(namespace.to_owned())),
        Err(_) => Err(Error::Api(format!("update the Lease {namespace}/{OPERATOR}"))),
    }
}

async fn clean_until(client: &Client, deadline: Instant) -> Result<Summary, Error> {
    let (mut summary, mut last_success) = (Summary::default(), Instant::now());
    loop {
        match clean_once(client, &mut summary).await {
            Ok(()) if summary.awaited.is_empty() || Instant::now() >= deadline => return Ok(summary),
            Ok(()) => last_success = Instant::now(),
            Err(error) if last_success.elapsed() >= RETRY_FOR => return Err(error),
            Err(error) => tracing::debug!(%error, "retrying"),
        }
        sleep(PAUSE).await;
    }
}

/// One pass over all Nodes. A Node that cannot be patched does not keep the others from being cleaned.
async fn clean_once(client: &Client, summary: &mut Summary) -> Result<(), Error> {
    let (api, mut params) = (Api::<Node>::all(client.clone()), ListParams::default().limit(PAGE));
    let (mut nodes, mut result) = (Vec::new(), Ok(()));
    loop {
        let page = api.list(&params).await.map_err(|error| failed("list Nodes", &error))?;
        for object in &page.items {
            let node = convert::node(object);
            if let Some(marks) = Marks::of(&node) {
                match api
                    .patch(&node.name, &PatchParams::default(), &Patch::Merge(removal(object, &marks)))
                    .await
                {
                    Ok(_) => _ = summary.cleaned.insert(node.name.clone()),
                    Err(kube::Error::Api(status)) if status.code == 404 => {}
                    Err(error) => result = Err(failed(&format!("patch the Node {}", node.name), &error)),
                }
            }
            nodes.push(node);
        }
        params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if params.continue_token.is_none() {
            break;
        }
    }
    summary.awaited = awaited(client, &nodes).await?;
    result
}

/// The patch that removes the marks. Its version keeps it from undoing a cordon or taint that someone has just added.
fn removal(object: &Node, marks: &Marks) -> Value {
    let removed = |keys: &[&str]| Map::from_iter(keys.iter().map(|key| ((*key).to_owned(), Value::Null)));
    let mut patch = json!({"metadata": {
        "resourceVersion": object.metadata.resource_version,
        "labels": removed(&marks.labels),
        "annotations": removed(&marks.annotations),
    }});
    if marks.cordon {
        patch["spec"]["unschedulable"] = Value::Null;
    }
    if !marks.taints.is_empty() {
        let taints = object.spec.iter().flat_map(|spec| spec.taints.iter().flatten());
        patch["spec"]["taints"] =
            json!(Vec::from_iter(taints.filter(|taint| !marks.taints.contains(&&*taint.key))));
    }
    patch
}

async fn awaited(client: &Client, nodes: &[objects::Node]) -> Result<Vec<String>, Error> {
    let objects = match Api::<UpcomingNode>::all(client.clone()).list(&ListParams::default()).await {
        Ok(list) => list.items,
        // The definition has been deleted too.
        Err(kube::Error::Api(status)) if status.code == 404 => Vec::new(),
        Err(error) => return Err(failed("list UpcomingNodes", &error)),
    };
    let machines = objects.iter().filter_map(|object| crd::convert::read_upcoming_node(object).ok());
    Ok(machines
        .filter(|one| is_awaited(one, nodes))
        .filter_map(|one| Some(one.machine?.to_string()))
        .collect())
}
