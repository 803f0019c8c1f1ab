//! `--ctl-addr`: passes `kubectl bigfleet` to the shard, in a cluster that does not run one.
//!
//! The calls carry the operator's certificate, so the shard answers only about this cluster.

use std::time::Duration;

use bigfleet_net::listen::Listener;
use bigfleet_net::tunnel;
use hyper::body::Incoming;
use hyper::{Request, Response};
use tonic::Status;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::ServiceExt as _;

/// With the operator's certificate, other services could replace its session.
const SERVICES: [&str; 2] = ["/bigfleet.v1alpha1.ShardInspect/", "/bigfleet.v1alpha1.WorkloadInspect/"];
const RETRY: Duration = Duration::from_millis(500);

async fn pass(shard: Channel, request: Request<Incoming>) -> Response<Body> {
    if !SERVICES.iter().any(|service| request.uri().path().starts_with(service)) {
        return Status::permission_denied(
            "an operator passes only questions; use the --context of the cluster that runs the shard",
        )
        .into_http();
    }
    let unreachable = |error| {
        Status::unavailable(format!("this cluster's operator cannot reach its shard: {error}")).into_http()
    };
    shard.oneshot(request.map(Body::new)).await.unwrap_or_else(unreachable)
}

/// It never returns.
pub(super) async fn serve(listener: Listener, shard: Channel) {
    let socket = listener.into_socket();
    loop {
        match socket.accept().await {
            Ok((connection, _)) => {
                let shard = shard.clone();
                tokio::spawn(tunnel::serve(connection, move |request| pass(shard.clone(), request)));
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection at --ctl-addr; trying again");
                tokio::time::sleep(RETRY).await;
            }
        }
    }
}
