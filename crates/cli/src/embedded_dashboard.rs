//! The dashboard that `demo` and `all-in-one` serve on `--dashboard-listen`.

use std::net::SocketAddr;

use bigfleet_dashboard::{Dashboard, Error, Options};
use bigfleet_net::admin;
use bigfleet_net::listen::{self, Listener};

use crate::config::Unsupported;
use crate::outcome::Failure;

/// The Go implementation's name for `--dashboard-listen`.
pub(crate) const GO_FLAG: Unsupported =
    Unsupported { name: "dashboard-addr", reason: "use --dashboard-listen" };

/// A bound listener. It is bound before anything else starts, so that a bad address has no side effects.
pub(crate) struct EmbeddedDashboard(Listener);

impl EmbeddedDashboard {
    /// Returns `None` if the dashboard is disabled.
    pub(crate) async fn bind(address: &admin::Addr) -> Result<Option<Self>, Failure> {
        let admin::Addr::On(address) = address else { return Ok(None) };
        let listener = listen::bind_addr(address).await?;
        if !listener.local_addr().ip().is_loopback() {
            return Err(Failure::Usage(format!(
                "--dashboard-listen: {}; use 127.0.0.1, or run `bigfleet dashboard` with --auth",
                Error::Exposed(listener.local_addr())
            )));
        }
        Ok(Some(Self(listener)))
    }

    pub(crate) fn start(
        self,
        shards: &[SocketAddr],
        coordinator: Option<String>,
    ) -> Result<Dashboard, Error> {
        let mut options = Options {
            shards: shards.iter().map(|shard| listen::dialable(*shard).to_string()).collect(),
            coordinator,
            ..Options::default()
        };
        // All viewers share the loopback address, so a limit for each client would apply to all of them together.
        options.rate_limit = 0;
        Dashboard::start(self.0, options)
    }
}
