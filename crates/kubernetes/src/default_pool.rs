//! The CapacityPool that bounds a new cluster's purchases until someone writes pools of their own.

use std::path::Path;

use bigfleet_input::Limits;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams, PostParams};
use kube::{Api, Client, ResourceExt as _};
use serde_json::json;

use crate::api_error;
use crate::crd::{OPERATOR, names};

const BUILT_IN: &str = include_str!("default_pool.yaml");
const KIND: &str = "CapacityPool";

/// The file cannot be read, or holds no CapacityPool. The message names the flag and the path.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

/// The manifest of the default pool. It gets no labels: they would conflict with a copy that someone applies later.
#[derive(Debug, Clone)]
pub struct DefaultPool(Box<DynamicObject>);

impl DefaultPool {
    /// Reads the manifest from a file, or takes the built-in one. The API server checks its spec later.
    ///
    /// # Errors
    /// The file cannot be read, or is not one CapacityPool with a name.
    pub fn read(file: Option<&Path>) -> Result<Self, Error> {
        let Some(path) = file else { return Self::parse(BUILT_IN).map_err(Error) };
        let text = bigfleet_input::read_text(path, Limits::SETTINGS).map_err(|error| error.to_string());
        text.and_then(|text| Self::parse(&text))
            .map_err(|problem| Error(format!("--default-pool-file {}: {problem}", path.display())))
    }

    fn parse(text: &str) -> Result<Self, String> {
        let manifests =
            bigfleet_input::manifests(text, Limits::SETTINGS).map_err(|error| error.to_string())?;
        match <[_; 1]>::try_from(manifests) {
            Ok([manifest]) if manifest["kind"] == KIND && manifest["metadata"]["name"].is_string() => {
                serde_json::from_value(manifest).map(Self).map_err(|error| error.to_string())
            }
            _ => Err(format!("must hold exactly one {KIND}, with metadata.name")),
        }
    }

    /// Bounds the cluster if it is new: creates the pool unless there are pools, or adds its limits to the copy that a
    /// chart has rendered without them. `is_new` is an error while that cannot be told.
    ///
    /// # Errors
    /// What is missing, and how to provide it.
    pub(crate) async fn ensure(&self, client: &Client, is_new: Result<bool, String>) -> Result<(), String> {
        if is_new == Ok(false) {
            return Ok(());
        }
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("bigfleet.lucy.sh", "v1alpha1", KIND));
        let (api, name) = (Api::<DynamicObject>::all_with(client.clone(), &resource), self.0.name_any());
        let pools = api.list(&ListParams::default()).await.map_err(|error| self.explain("list", &error))?;
        let limits = &self.0.data["spec"]["limits"];
        let is_rendered_without_limits = |pool: &DynamicObject| {
            pool.name_any() == name
                && pool.annotations().contains_key(names::DEFAULT_POOL)
                && ["limits", "replicas"].iter().all(|field| pool.data["spec"][field].is_null())
        };
        let unbounded = pools.iter().find(|pool| !limits.is_null() && is_rendered_without_limits(pool));
        if unbounded.is_none() && !pools.items.is_empty() {
            return Ok(());
        }
        is_new.map_err(|error| {
            format!("cannot tell whether this cluster is new and needs the default pool: {error}")
        })?;
        let field_manager = Some(OPERATOR.to_owned());
        if let Some(pool) = unbounded {
            let patch =
                json!({"metadata": {"resourceVersion": pool.resource_version()}, "spec": {"limits": limits}});
            let params = PatchParams { field_manager, ..PatchParams::default() };
            api.patch(&name, &params, &Patch::Merge(patch))
                .await
                .map_err(|error| self.explain("patch", &error))?;
        } else {
            let params = PostParams { field_manager, ..PostParams::default() };
            api.create(&params, &self.0).await.map_err(|error| self.explain("create", &error))?;
        }
        tracing::info!(pool = name, %limits, "this cluster is new, so it has got the default pool");
        Ok(())
    }

    fn explain(&self, verb: &str, error: &kube::Error) -> String {
        let cause = match error {
            kube::Error::Api(status) if status.code == 403 => format!(
                "the operator's service account may not {verb} capacitypools.bigfleet.lucy.sh ({}); grant that as \
                 deploy/rbac/operator.yaml or the chart does",
                status.message
            ),
            kube::Error::Api(status) if status.code == 404 => {
                "the CustomResourceDefinition capacitypools.bigfleet.lucy.sh is missing; run `bigfleet crds install`"
                    .to_owned()
            }
            other => format!("cannot {verb} CapacityPools: {}; check the default pool's spec", api_error::describe(other)),
        };
        format!(
            "this new cluster needs the default pool {}, but {cause}, or do without it: --default-pool=false, in the \
             chart defaultPool.create=false",
            self.0.name_any()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_has_the_built_in_pool() {
        let values = include_str!("../../../deploy/helm/bigfleet-operator/values.yaml");
        let mut chart = serde_saphyr::from_str::<serde_json::Value>(values).unwrap()["defaultPool"].take();
        chart["spec"]["limits"] = chart["initialLimits"].take();
        let DefaultPool(pool) = DefaultPool::read(None).unwrap();
        assert_eq!((&json!(pool.name_any()), &pool.data["spec"]), (&chart["name"], &chart["spec"]));
    }

    #[test]
    fn a_file_without_exactly_one_named_pool_is_refused() {
        let two = format!("{BUILT_IN}---\n{BUILT_IN}");
        for text in ["", "kind: CapacityPool", "{kind: NodePool, metadata: {name: a}}", &two] {
            assert!(DefaultPool::parse(text).unwrap_err().contains("exactly one CapacityPool"), "{text}");
        }
        let missing = DefaultPool::read(Some(Path::new("missing.yaml"))).unwrap_err();
        assert!(missing.to_string().starts_with("--default-pool-file missing.yaml: "));
    }
}
