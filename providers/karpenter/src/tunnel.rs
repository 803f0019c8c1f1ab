//! A client for the API server of a cluster whose operator has opened a tunnel.

use bigfleet_catalogue::karpenter::Service;
use bigfleet_provider_kit::single_use::Tunnel;
use futures::FutureExt as _;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use kube::client::Body;
use tower::BoxError;

use crate::api::Api;

/// The client, and the future that drives its connection and ends with it.
pub(crate) fn connect(
    Tunnel { karpenter_service, connection, .. }: Tunnel,
) -> Result<(Api, impl Future<Output = ()>), String> {
    let karpenter =
        Service::parse(&karpenter_service).map_err(|problem| format!("Karpenter's Service: {problem}"))?;
    let (ready, sender) = futures::channel::oneshot::channel::<http2::SendRequest<Body>>();
    let drive = async move {
        if let Ok((sender, connection)) =
            http2::handshake(TokioExecutor::new(), TokioIo::new(connection)).await
            && ready.send(sender).is_ok()
        {
            // The requests that fail report it.
            let _ = connection.await;
        }
    };
    let sender = sender.shared();
    let service = tower::service_fn(move |mut request: http::Request<Body>| {
        let sender = sender.clone();
        async move {
            // HTTP/2 needs a host, which the operator ignores.
            *request.uri_mut() = format!("http://cluster{}", request.uri()).parse()?;
            Ok::<_, BoxError>(sender.await?.send_request(request).await?)
        }
    });
    Ok((Api { client: kube::Client::new(service, "default"), karpenter }, drive))
}
