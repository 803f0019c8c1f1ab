//! A gRPC server with keep-alive and a bounded shutdown.
//!
//! Session streams never end, so a graceful shutdown alone would never return. The server refuses new connections,
//! gives calls in flight a grace period, and then closes the remaining connections.

pub(crate) mod accept;
mod recheck;
mod socket;

use std::convert::Infallible;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http;
use tonic::server::NamedService;
use tonic::service::Routes;

use crate::listen::Listener;
use crate::tls::access::Rule;
use crate::tls::{Access, Tls};
use crate::{describe, limits};
use accept::{ConnectionLimit, accept};

pub use crate::tls::connection::Connection;

/// Time to wait for force-closed connections to finish before leaving their tasks to the runtime.
const AFTER_CUT: Duration = Duration::from_secs(1);

/// The server's transport failed before a stop was requested.
#[derive(Debug, thiserror::Error)]
#[error("the gRPC server on {addr} stopped unexpectedly: {}", describe::error(source))]
pub struct Error {
    addr: std::net::SocketAddr,
    source: tonic::transport::Error,
}

/// How the server shut down after a stop request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stopped {
    /// Every call finished within the grace period.
    Drained,
    /// The grace period expired, and the remaining connections were closed.
    Cut,
}

/// A gRPC server that is bound but not serving yet.
#[derive(Debug)]
pub struct Server {
    listener: Listener,
    routes: Routes,
    keep_alive: (Duration, Duration),
    tls: Option<Tls>,
    rules: Option<(Access, &'static [Rule])>,
    connections: usize,
    refused: Counter,
    age: Duration,
}

impl Server {
    /// A server without services. Connections already queue on `listener`.
    #[must_use]
    pub fn new(listener: Listener) -> Self {
        Self {
            listener,
            routes: Routes::default(),
            keep_alive: (limits::KEEP_ALIVE_INTERVAL, limits::KEEP_ALIVE_TIMEOUT),
            tls: None,
            rules: None,
            connections: limits::CONNECTIONS,
            refused: Counter::default(),
            age: jittered(limits::CONNECTION_AGE),
        }
    }

    /// Adds a generated service. The caller must set its message size limits, using [`limits`].
    #[must_use]
    pub fn add_service<S>(mut self, service: S) -> Self
    where
        S: Service<http::Request<Body>, Error = Infallible> + NamedService + Clone + Send + Sync + 'static,
        S::Response: axum::response::IntoResponse,
        S::Future: Send + 'static,
    {
        self.routes = self.routes.add_service(service);
        self
    }

    /// Sets the idle time before a keep-alive ping, and the timeout for the reply.
    #[must_use]
    pub fn keep_alive(mut self, interval: Duration, timeout: Duration) -> Self {
        self.keep_alive = (interval, timeout);
        self
    }

    /// Enables mutual TLS if `tls` is set. Each request then carries a [`Connection`] with the client's
    /// identity. The service must do its own authorization.
    #[must_use]
    pub fn tls(mut self, tls: Option<Tls>) -> Self {
        self.tls = tls;
        self
    }

    /// As [`Self::tls`], and also refuses every call that no rule allows for the caller's role. `component`
    /// is the label value in the refusal metric.
    #[must_use]
    pub fn tls_with_rules(
        mut self,
        tls: Option<&Tls>,
        component: &'static str,
        rules: &'static [Rule],
    ) -> Self {
        let access = Access::new(component, tls);
        access.start_counting_rules(rules);
        self.rules = tls.map(|_| (access, rules));
        self.tls(tls.cloned())
    }

    /// Sets the maximum number of concurrent connections. Further ones are closed immediately and counted in
    /// `refused`.
    #[must_use]
    pub fn connections(mut self, limit: usize, refused: Counter) -> Self {
        self.connections = limit;
        self.refused = refused;
        self
    }

    /// Sets the age at which a TLS connection is shut down gracefully.
    #[must_use]
    pub fn connection_age(mut self, age: Duration) -> Self {
        self.age = age;
        self
    }

    /// The address at which a local client can connect.
    #[must_use]
    pub fn dial_addr(&self) -> std::net::SocketAddr {
        self.listener.dial_addr()
    }

    /// Serves until `stop` is cancelled. Then stops accepting, waits up to `grace` for calls in flight, and
    /// closes the remaining connections. Dropping the future also closes every connection.
    ///
    /// # Errors
    /// When the transport fails before `stop`.
    pub async fn serve(self, stop: CancellationToken, grace: Duration) -> Result<Stopped, Error> {
        let Self { listener, routes, keep_alive: (interval, timeout), tls, rules, connections, refused, age } =
            self;
        let routes = match rules {
            Some((access, rules)) => enforce(routes, access, rules),
            None => routes,
        };
        let addr = listener.local_addr();
        let cut = CancellationToken::new();
        let _cut_on_drop = cut.clone().drop_guard();
        let mut server = tonic::transport::Server::builder()
            .http2_keepalive_interval(Some(interval))
            .http2_keepalive_timeout(Some(timeout))
            .max_concurrent_streams(limits::STREAMS)
            .http2_max_header_list_size(limits::HEADER_BYTES)
            .http2_max_pending_accept_reset_streams(Some(limits::RESET_STREAMS));
        if tls.is_some() {
            // At this age the connection accepts no new calls. If it is still open at `oldest`, it is
            // force-closed.
            server = server.max_connection_age(age);
        }
        let oldest = age.saturating_add(limits::CONNECTION_AGE_GRACE);
        let incoming = accept(listener, tls, ConnectionLimit::new(connections, refused), oldest, cut.clone());
        let serving =
            server.add_routes(routes).serve_with_incoming_shutdown(incoming, stop.clone().cancelled_owned());
        let mut serving = std::pin::pin!(serving);
        tokio::select! {
            result = &mut serving => {
                result.map_err(|source| Error { addr, source })?;
                return Ok(Stopped::Drained);
            }
            () = async { stop.cancelled().await; tokio::time::sleep(grace).await } => {}
        }
        cut.cancel();
        if tokio::time::timeout(AFTER_CUT, serving).await.is_err() {
            tracing::warn!(%addr, "some gRPC connections were still open after the forced shutdown");
        }
        Ok(Stopped::Cut)
    }
}

fn enforce(routes: Routes, access: Access, rules: &'static [Rule]) -> Routes {
    let check = move |request: axum::extract::Request, next: axum::middleware::Next| {
        let allowed = access.check_path(rules, request.uri().path(), request.extensions());
        async move {
            match allowed {
                Ok(()) => next.run(request).await,
                Err(refusal) => refusal.into_http(),
            }
        }
    };
    routes.into_axum_router().layer(axum::middleware::from_fn(check)).into()
}

/// Varies `time` randomly by up to 20%, so that servers that started together do not disconnect their peers
/// at the same time.
fn jittered(time: Duration) -> Duration {
    let fifth = time / 5;
    let span = u64::try_from(fifth.as_millis()).unwrap_or(u64::MAX).saturating_mul(2).max(1);
    let chance = crate::ids::random_u64().unwrap_or(0) % span;
    time.saturating_sub(fifth).saturating_add(Duration::from_millis(chance))
}
