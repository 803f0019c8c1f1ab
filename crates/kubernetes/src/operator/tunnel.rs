//! Lets the Karpenter provider reach this cluster's NodeClaims, over a connection that the operator opens to its shard.
//!
//! The operator makes each request with its own credentials, so it passes only those that the provider needs.

use std::time::Duration;

use bigfleet_catalogue::karpenter::{REPORT_LEASE, Service};
use bigfleet_net::backoff::Backoff;
use bigfleet_net::{channel, describe, tunnel};
use bigfleet_operator::session;
use bigfleet_proto::v1alpha1::TunnelData;
use bigfleet_proto::v1alpha1::cluster_tunnel_client::ClusterTunnelClient;
use futures::{StreamExt as _, future};
use http::header::CONTENT_TYPE;
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use kube::Client;
use kube::client::Body;
use serde_json::json;
use tonic::{Code, Status};

use crate::api_error;

/// The first and the longest pause after a failure. A provider that starts waits for only a few of them.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(2));
/// The pause while the provider reaches the cluster directly.
const NOT_NEEDED: Duration = Duration::from_secs(60);
/// Above the size limit of any object.
const REQUEST_BYTES: usize = 4 << 20;

fn is_allowed(karpenter: &Service, method: &Method, path: &str) -> bool {
    let parts = Vec::from_iter(path.split('/').skip(1));
    let is_plain = |part: &&str| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric())
            && part.chars().all(|c| c.is_ascii_alphanumeric() || "-.:".contains(c))
    };
    parts.iter().all(is_plain)
        && match (method.as_str(), &parts[..]) {
            ("GET", ["apis", _] | ["api", "v1", "namespaces", "default", "events"])
            | ("GET", ["apis", "karpenter.sh", "v1", "nodepools" | "nodeclaims"])
            | ("GET", ["apis", "karpenter.sh", "v1", "nodepools" | "nodeclaims", _])
            | ("POST", ["apis", "karpenter.sh", "v1", "nodeclaims"])
            | ("PATCH" | "DELETE", ["apis", "karpenter.sh", "v1", "nodeclaims", _])
            | ("POST", ["apis", "authorization.k8s.io", "v1", "selfsubjectaccessreviews"]) => true,
            ("GET", ["apis", _, _, resource, _]) => resource.ends_with("nodeclasses"),
            ("GET", ["api", "v1", "namespaces", namespace, "services", name, "proxy", "metrics"]) => {
                *namespace == karpenter.namespace && *name == karpenter.name
            }
            ("PATCH", ["apis", "coordination.k8s.io", "v1", "namespaces", namespace, "leases", name]) => {
                *namespace == karpenter.namespace && *name == REPORT_LEASE
            }
            _ => false,
        }
}

fn failure(code: StatusCode, message: &str) -> Response<Body> {
    let status = json!({"kind": "Status", "status": "Failure", "code": code.as_u16(), "message": message});
    let mut response = Response::new(Body::from(status.to_string().into_bytes()));
    *response.status_mut() = code;
    response
}

async fn answer(client: Client, karpenter: Service, request: Request<Incoming>) -> Response<Body> {
    let (head, body) = request.into_parts();
    let Some(target) =
        head.uri.path_and_query().filter(|target| is_allowed(&karpenter, &head.method, target.path()))
    else {
        let (method, path) = (head.method, head.uri.path());
        tracing::warn!(%method, path, "refused a request of the provider");
        return failure(StatusCode::FORBIDDEN, &format!("the operator does not pass {method} {path}"));
    };
    let Ok(body) = Limited::new(body, REQUEST_BYTES).collect().await else {
        return failure(StatusCode::BAD_REQUEST, "the request is incomplete or too large");
    };
    let mut request = Request::new(Body::from(body.to_bytes()));
    (*request.method_mut(), *request.uri_mut()) = (head.method.clone(), target.clone().into());
    // Other headers could impersonate a user.
    request.headers_mut().extend(head.headers.get(CONTENT_TYPE).map(|value| (CONTENT_TYPE, value.clone())));
    match client.send(request).await {
        Ok(response) => {
            let (head, body) = response.into_parts();
            let mut response = Response::new(body);
            *response.status_mut() = head.status;
            response
        }
        Err(error) => failure(StatusCode::BAD_GATEWAY, &api_error::describe(&error)),
    }
}

/// The provider's way to the API server.
#[derive(Clone)]
pub(super) struct Tunnel {
    /// Without the operator's rate limits, because the provider has its own.
    pub(super) client: Client,
    pub(super) karpenter: Service,
}

impl Tunnel {
    /// Keeps a tunnel open. It never returns.
    pub(super) async fn run(self, session: session::Options) {
        let (mut retries, mut logged) = (Backoff::new(RETRY.0, RETRY.1), String::new());
        for address in session.shard_addr.split(',').map(str::trim).cycle() {
            let pause = match Box::pin(self.open(address, &session)).await {
                Ok(()) => {
                    tracing::info!("the tunnel to the Karpenter provider has ended");
                    logged.clear();
                    retries.reset();
                    retries.next_delay_os()
                }
                Err(status) => {
                    let (error, is_needed) =
                        (describe::status(&status), status.code() != Code::AlreadyExists);
                    if is_needed && error != logged {
                        tracing::warn!(error, "cannot open a tunnel to the Karpenter provider; trying again");
                        logged = error;
                    }
                    if is_needed { retries.next_delay_os() } else { NOT_NEEDED }
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    /// Returns when the tunnel has ended.
    async fn open(&self, address: &str, session: &session::Options) -> Result<(), Status> {
        let invalid = |error: &dyn std::fmt::Display| Status::invalid_argument(error.to_string());
        let channel = channel::connect_lazy(address, &session.channel).map_err(|error| invalid(&error))?;
        let (connection, sent, receiver) = tunnel::pipe();
        let mut request = tonic::Request::new(sent.map(|data| TunnelData { data: data.into() }));
        let Service { namespace, name } = &self.karpenter;
        for (key, value) in [
            (tunnel::CLUSTER_ID, session.cluster_id.to_string()),
            (tunnel::KARPENTER_SERVICE, format!("{namespace}/{name}")),
        ] {
            request.metadata_mut().insert(key, value.parse().map_err(|error| invalid(&error))?);
        }
        let received = ClusterTunnelClient::new(channel).open_tunnel(request).await?.into_inner();
        tracing::info!("opened a tunnel to the Karpenter provider");
        let received =
            received.scan((), |(), message| future::ready(message.ok().map(|message| message.data)));
        let Self { client, karpenter } = self.clone();
        tokio::select! {
            () = receiver.run(received) => {}
            _ = tunnel::serve(connection, move |request| answer(client.clone(), karpenter.clone(), request)) => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_provider_gets_karpenters_objects_and_none_of_the_operators_other_rights() {
        let karpenter = Service::parse("kube-system/karpenter:8080").unwrap();
        let allows = |request: &str| {
            let (method, path) = request.split_once(' ').unwrap();
            is_allowed(&karpenter, &method.parse().unwrap(), path)
        };
        for request in [
            "GET /apis/karpenter.sh/v1/nodepools",
            "DELETE /apis/karpenter.sh/v1/nodeclaims/web-1",
            "GET /apis/karpenter.k8s.aws/v1/ec2nodeclasses/default",
            "GET /api/v1/namespaces/kube-system/services/karpenter:8080/proxy/metrics",
            "PATCH /apis/coordination.k8s.io/v1/namespaces/kube-system/leases/bigfleet-karpenter-provider",
        ] {
            assert!(allows(request), "{request}");
        }
        for request in [
            "GET /api/v1/pods",
            "GET /api/v1/namespaces/bigfleet-system/secrets/bigfleet-operator-identity",
            "POST /api/v1/namespaces/default/pods/web/eviction",
            "PATCH /apis/karpenter.sh/v1/nodepools/web",
            "DELETE /apis/karpenter.sh/v1/nodeclaims",
            "DELETE /apis/karpenter.sh/v1/nodeclaims/",
            "GET /apis/karpenter.sh/v1/nodeclaims/..",
            "GET /apis/karpenter.sh/v1/nodeclaims/a%2F..%2F..",
            "GET /api/v1/namespaces/kube-system/services/other:80/proxy/metrics",
            "PATCH /apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler",
        ] {
            assert!(!allows(request), "{request}");
        }
    }
}
