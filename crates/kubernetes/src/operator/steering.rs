//! Asks the API server whether the operator may steer pods.

use std::time::Duration;

use k8s_openapi::api::authorization::v1::{
    ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec,
};
use kube::api::PostParams;
use kube::{Api, Client};

const TIMEOUT: Duration = Duration::from_secs(5);

/// Whether the operator may patch the pods of all namespaces. Without an answer it may try, since a refused patch only
/// delays a join by seconds.
pub(super) async fn is_permitted(client: &Client) -> bool {
    let resource_attributes = Some(ResourceAttributes {
        verb: Some("patch".to_owned()),
        resource: Some("pods".to_owned()),
        ..ResourceAttributes::default()
    });
    let spec = SelfSubjectAccessReviewSpec { resource_attributes, ..SelfSubjectAccessReviewSpec::default() };
    let review = SelfSubjectAccessReview { spec, ..SelfSubjectAccessReview::default() };
    let (api, params) = (Api::<SelfSubjectAccessReview>::all(client.clone()), PostParams::default());
    let answer = tokio::time::timeout(TIMEOUT, api.create(&params, &review)).await;
    let is_denied =
        matches!(answer, Ok(Ok(SelfSubjectAccessReview { status: Some(status), .. })) if !status.allowed);
    if is_denied {
        tracing::warn!(
            "steering is off, because the operator may not patch pods; apply deploy/rbac/operator-steering.yaml and \
             restart the operator, or set --steering=false"
        );
    }
    !is_denied
}
