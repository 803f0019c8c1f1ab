//! The web dashboard: a read-only HTTP API over the shards and the coordinator, and the pages that show it.
//!
//! Nothing depends on the dashboard. It asks its sources only while somebody watches, and all viewers share the answers.
//! `ui/` holds the sources of the pages, `assets/` their build, and `openapi.json` describes the API.

mod access;
mod api;
mod app;
mod ask;
mod assets;
mod cache;
mod fleet;
mod merge;
mod openapi;
mod problem;
mod query;
mod rate;
mod route;
mod scope;
mod server;
mod session;
mod values;

use std::net::SocketAddr;
use std::sync::Arc;

use bigfleet_net::listen::Listener;
use bigfleet_net::tls::Tls;
pub use ipnet::IpNet;
use tokio_util::sync::{CancellationToken, DropGuard};

/// How viewers prove who they are.
#[derive(Clone, Default)]
pub enum Auth {
    /// Not at all. The listener must be on loopback, and requests must name a loopback host.
    #[default]
    Loopback,
    /// Not at all, on any address.
    Open,
    /// With this shared secret, as a bearer token or on the login page.
    Token(String),
    /// A proxy in [`Options::trusted_proxies`] names the user in this header.
    Proxy(String),
    /// With a `readonly` or `admin` client certificate. The dashboard serves HTTPS with these files.
    Mtls(Tls),
}

impl std::fmt::Debug for Auth {
    /// Leaves out the token.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

impl Auth {
    fn name(&self) -> &'static str {
        match self {
            Self::Loopback | Self::Open => "none",
            Self::Token(_) => "token",
            Self::Proxy(_) => "proxy",
            Self::Mtls(_) => "mtls",
        }
    }
}

/// What a dashboard shows, and to whom.
#[derive(Debug, Clone)]
pub struct Options {
    /// Shards as `host:port`, besides those that the coordinator lists.
    pub shards: Vec<String>,
    /// The coordinator's replicas, comma-separated.
    pub coordinator: Option<String>,
    /// The certificate that the dashboard shows to shards and the coordinator.
    pub tls: Option<Tls>,
    /// How viewers are authenticated.
    pub auth: Auth,
    /// The only clusters that viewers see, at most 100; empty for the whole fleet.
    pub clusters: Vec<String>,
    /// With [`Auth::Proxy`]: the header in which the proxy lists the clusters that the user may see, or `*`.
    pub clusters_header: Option<String>,
    /// Peers whose `X-Forwarded-For` and `X-Forwarded-Prefix` headers are believed.
    pub trusted_proxies: Vec<IpNet>,
    /// The path under which everything is served, such as `/bigfleet`.
    pub base_path: String,
    /// API requests a second for each client; 0 for no limit.
    pub rate_limit: u32,
    /// The largest shard that a what-if copies, in machines and slots.
    pub what_if_max_machines: u32,
    /// The `frame-ancestors` of the content security policy.
    pub frame_ancestors: String,
    /// A link to Grafana; empty for none.
    pub grafana_url: String,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            shards: Vec::new(),
            coordinator: None,
            tls: None,
            auth: Auth::Loopback,
            clusters: Vec::new(),
            clusters_header: None,
            trusted_proxies: Vec::new(),
            base_path: "/".to_owned(),
            rate_limit: 20,
            what_if_max_machines: 100_000,
            frame_ancestors: "'none'".to_owned(),
            grafana_url: String::new(),
        }
    }
}

/// Why a dashboard did not start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A setting cannot be used. The message begins with its flag.
    #[error("{0}")]
    Setting(String),
    /// Anybody on the network could read the fleet.
    #[error("{0} can be reached from other machines, and nobody would be authenticated")]
    Exposed(SocketAddr),
}

/// A dashboard that serves until it is dropped.
#[derive(Debug)]
pub struct Dashboard {
    address: SocketAddr,
    url: String,
    _stop: DropGuard,
}

impl Dashboard {
    /// Must run on a tokio runtime.
    ///
    /// # Errors
    /// Every variant of [`Error`]; nothing is served then.
    pub fn start(listener: Listener, options: Options) -> Result<Self, Error> {
        if matches!(options.auth, Auth::Loopback) && !listener.local_addr().ip().is_loopback() {
            return Err(Error::Exposed(listener.local_addr()));
        }
        let tls = if let Auth::Mtls(tls) = &options.auth { Some(tls.clone()) } else { None };
        let app = Arc::new(app::App::new(options)?);
        let (address, stop) = (listener.dial_addr(), CancellationToken::new());
        let url = format!("{}://{address}{}/", if tls.is_some() { "https" } else { "http" }, app.base_path);
        tokio::spawn(stop.clone().run_until_cancelled_owned(app.fleet.clone().keep_discovering()));
        tokio::spawn(bigfleet_net::http::serve(listener, tls, server::router(app), stop.clone()));
        Ok(Self { address, url, _stop: stop.drop_guard() })
    }

    /// Where a client on this machine reaches it.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The home page, for a browser on this machine.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }
}
