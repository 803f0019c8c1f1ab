//! Serves a router to browsers: HTTP/1 in plaintext, HTTP/2 with mutual TLS.

use std::time::Duration;

use axum::{Extension, Router};
use futures::StreamExt as _;
use hyper::server::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use prometheus_client::metrics::counter::Counter;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::Connected as _;
use tower::Layer as _;

use crate::grpc::accept::{ConnectionLimit, accept};
use crate::listen::Listener;
use crate::tls::Tls;

/// Maximum concurrent connections. Further ones are closed immediately.
const CONNECTIONS: usize = 1024;
/// For HTTP/1, the timeout for idling and for reading headers. For HTTP/2, the keep-alive interval.
const SILENCE: Duration = Duration::from_secs(30);
/// Maximum size of a request line and its headers, in bytes.
pub(crate) const HEAD_BYTES: usize = 64 * 1024;

/// Serves until `stop` is cancelled, which also closes every connection. Each request carries a
/// [`crate::grpc::Connection`] as an extension.
pub async fn serve(listener: Listener, tls: Option<Tls>, router: Router, stop: CancellationToken) {
    let is_tls = tls.is_some();
    let connection_limit = ConnectionLimit::new(CONNECTIONS, Counter::default());
    let mut sockets =
        std::pin::pin!(accept(listener, tls, connection_limit, crate::limits::CONNECTION_AGE, stop.clone()));
    while let Some(Some(Ok(socket))) = stop.run_until_cancelled(sockets.next()).await {
        let service = TowerToHyperService::new(Extension(socket.connect_info()).layer(router.clone()));
        let io = TokioIo::new(socket);
        // Ignore connection errors: they mean that the client disconnected or used another protocol.
        tokio::spawn(async move {
            if is_tls {
                let mut server = http2::Builder::new(TokioExecutor::new());
                server.timer(TokioTimer::new()).keep_alive_interval(SILENCE);
                let _ = server.serve_connection(io, service).await;
            } else {
                let mut server = http1::Builder::new();
                server.timer(TokioTimer::new()).header_read_timeout(SILENCE).max_buf_size(HEAD_BYTES);
                let _ = server.serve_connection(io, service).await;
            }
        });
    }
}
