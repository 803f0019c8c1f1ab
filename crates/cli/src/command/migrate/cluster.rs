//! The requests of a takeover and of a hand-back.

use anyhow::{Result, anyhow};
use bigfleet_types::keys;
use clap::ArgMatches;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Node;
use kube::api::{DeleteParams, ListParams, PostParams};
use kube::core::Request;
use serde_json::Value;

use crate::command::Failure;
use crate::command::kubeconfig::connect_to;
use crate::ctl::output::printable;

pub(super) const NODE_POOLS: &str = "/apis/karpenter.sh/v1/nodepools";
pub(super) const NODE_CLAIMS: &str = "/apis/karpenter.sh/v1/nodeclaims";
pub(super) const CAPACITY_POOLS: &str = "/apis/bigfleet.lucy.sh/v1alpha1/capacitypools";
/// How often an update is tried whose object someone else has changed meanwhile.
const ATTEMPTS: u32 = 5;

pub(super) fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

pub(super) fn has_condition(object: &Value, kind: &str) -> bool {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|one| one["type"] == kind && one["status"] == "True")
}

fn has_code(error: &kube::Error, code: u16) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == code)
}

pub(super) struct Cluster {
    pub(super) client: kube::Client,
    pub(super) server: String,
}

impl Cluster {
    pub(super) async fn connect(matches: &ArgMatches) -> Result<Self, Failure> {
        let (client, server) = connect_to(matches).await?;
        Ok(Self { client, server })
    }

    pub(super) fn failed(&self, what: &str, error: &dyn std::fmt::Display) -> anyhow::Error {
        anyhow!("cannot {what} at {}: {}", self.server, printable(&error.to_string()))
    }

    fn refused(&self, verb: &str, collection: &str, name: &str, error: &kube::Error) -> anyhow::Error {
        let what = format!("{verb} {} {name}", collection.rsplit('/').next().unwrap_or_default());
        match error {
            kube::Error::Api(status) => self.failed(what.trim_end(), &status.message),
            _ => self.failed(what.trim_end(), error),
        }
    }

    /// The objects with these labels. `None` if the cluster does not serve the kind.
    pub(super) async fn list(&self, collection: &str, labels: &str) -> Result<Option<Vec<Value>>> {
        let request = Request::new(collection).list(&ListParams::default().labels(labels))?;
        match self.client.request::<Value>(request).await {
            Ok(mut list) => Ok(Some(serde_json::from_value(list["items"].take()).unwrap_or_default())),
            Err(error) if has_code(&error, 404) => Ok(None),
            Err(error) => Err(self.refused("list", collection, "", &error)),
        }
    }

    /// The Lease with this name that was renewed last, in any namespace.
    pub(super) async fn lease(&self, name: &str) -> Result<Option<Lease>> {
        let params = ListParams::default().fields(&format!("metadata.name={name}"));
        let leases = kube::Api::<Lease>::all(self.client.clone()).list(&params).await;
        let leases = leases.map_err(|error| self.refused("list", "leases", "", &error))?;
        Ok(leases.into_iter().max_by_key(|lease| Some(lease.spec.as_ref()?.renew_time.as_ref()?.0)))
    }

    /// The Nodes that Karpenter has launched for a NodePool.
    pub(super) async fn nodes_of(&self, pool: &str) -> Result<Vec<Node>> {
        let labels = format!("{}={pool},karpenter.sh/registered", keys::POOL_KARPENTER);
        let nodes = self.list("/api/v1/nodes", &labels).await?.unwrap_or_default();
        Ok(nodes.into_iter().map(serde_json::from_value).collect::<Result<_, _>>()?)
    }

    pub(super) async fn get(&self, collection: &str, name: &str) -> Result<Option<Value>> {
        match self.client.request(Request::new(collection).get(name, &kube::api::GetParams::default())?).await
        {
            Ok(object) => Ok(Some(object)),
            Err(error) if has_code(&error, 404) => Ok(None),
            Err(error) => Err(self.refused("read", collection, name, &error)),
        }
    }

    /// Writes what `edit` makes of the present object, unless that is the same or `None`. In a dry run the API server
    /// checks the permission and the object, and stores nothing.
    pub(super) async fn update(
        &self,
        (collection, name): (&str, &str),
        is_dry_run: bool,
        edit: impl Fn(Option<&Value>) -> Option<Value>,
    ) -> Result<()> {
        let params = PostParams { dry_run: is_dry_run, field_manager: Some("bigfleet-migrate".to_owned()) };
        let mut attempt = 1;
        loop {
            let present = self.get(collection, name).await?;
            let Some(wanted) = edit(present.as_ref()).filter(|wanted| Some(wanted) != present.as_ref())
            else {
                return Ok(());
            };
            let (request, body) = (Request::new(collection), wanted.to_string().into_bytes());
            let request = if present.is_some() {
                request.replace(name, &params, body)
            } else {
                request.create(&params, body)
            };
            match self.client.request::<Value>(request?).await {
                Ok(_) => return Ok(()),
                Err(error) if has_code(&error, 409) && attempt < ATTEMPTS => attempt += 1,
                Err(error) => return Err(self.refused("write", collection, name, &error)),
            }
        }
    }

    /// Does nothing if the object is gone.
    pub(super) async fn delete(&self, (collection, name): (&str, &str), is_dry_run: bool) -> Result<()> {
        let params = DeleteParams { dry_run: is_dry_run, ..DeleteParams::default() };
        match self.client.request::<Value>(Request::new(collection).delete(name, &params)?).await {
            Err(error) if !has_code(&error, 404) => Err(self.refused("delete", collection, name, &error)),
            _ => Ok(()),
        }
    }
}
