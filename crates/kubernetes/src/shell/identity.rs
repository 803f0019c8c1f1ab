//! Reads the UID of the namespace `kube-system`, by which the shard tells apart two clusters with one id.

use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::api::{Api, ListParams};
use kube::{Client, ResourceExt as _};

use crate::api_error;

const NAMESPACE: &str = "kube-system";
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// Empty if the operator may not read it. It uses `list`, which the permissions of earlier releases include.
pub(super) async fn cluster_uid(client: &Client) -> String {
    let params = ListParams::default().fields(&format!("metadata.name={NAMESPACE}"));
    loop {
        match Api::<Namespace>::all(client.clone()).list(&params).await {
            Ok(list) => {
                let found = list.items.iter().find(|namespace| namespace.name_any() == NAMESPACE);
                return found.and_then(Namespace::uid).unwrap_or_default();
            }
            Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => {
                tracing::warn!(
                    "cannot list the namespace {NAMESPACE}, so the shard cannot refuse a second cluster with this \
                     --cluster-id; apply the RBAC rules of this release"
                );
                return String::new();
            }
            Err(error) => {
                tracing::warn!(
                    error = api_error::describe(&error),
                    "cannot list the namespace {NAMESPACE}; retrying"
                );
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }
}
