//! Starts a provider's server from the common flags and runs it until a signal arrives.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::listen::{self, Listener};
use bigfleet_net::tls::Tls;
use bigfleet_provider_kit::server::admin_socket::socket_beside;
use bigfleet_provider_kit::single_use::Platform;
use bigfleet_provider_kit::{Backend, FileStore, Handle, MemStore, Options, Provider, Store};
use tokio::sync::watch;

use super::flags::CommonFlags;
use crate::console::ready;
use crate::outcome::{Failure, Outcome, block_on};
use crate::stop::Signals;

/// A provider's server that has not started yet.
pub(super) struct Server<'a> {
    name: &'static str,
    addr: &'a listen::Addr,
    flags: &'a CommonFlags,
    tls: Option<Tls>,
    pub(super) reconcile_interval: Option<Duration>,
}

impl<'a> Server<'a> {
    /// Loads the TLS files. `name` is the provider's subcommand.
    pub(super) fn new(
        name: &'static str,
        addr: &'a listen::Addr,
        flags: &'a CommonFlags,
    ) -> Result<Self, Failure> {
        let reconcile_interval = Options::default().reconcile_interval;
        Ok(Self { name, addr, flags, tls: flags.tls.load(&flags.label(name))?, reconcile_interval })
    }

    /// Copies the flags into the provider kit's options.
    pub(super) fn configure(&self, kit: &mut Options) {
        let flags = self.flags;
        kit.name = self.name.to_owned();
        kit.metrics_addr = flags.metrics_addr.clone();
        kit.reflection = flags.reflection;
        kit.strict_epoch = flags.strict_epoch;
        kit.tls.clone_from(&self.tls);
        kit.admin_socket = flags.admin_socket.clone().or_else(|| socket_beside(flags.state.as_ref()?));
        kit.timeouts = flags.timeouts();
    }

    /// Opens the store in `--state`, if that flag is set.
    pub(super) fn store(&self) -> Result<Option<FileStore>, Failure> {
        Ok(self.flags.state.as_ref().map(FileStore::open).transpose()?)
    }

    fn options_and_store(&self) -> Result<(Options, Box<dyn Store>), Failure> {
        let mut options = Options { reconcile_interval: self.reconcile_interval, ..Options::default() };
        self.configure(&mut options);
        let store: Box<dyn Store> = match self.store()? {
            Some(store) => Box::new(store),
            None => Box::new(MemStore),
        };
        Ok((options, store))
    }

    pub(super) fn serve_platform(&self, platform: Arc<dyn Platform>) -> Outcome {
        let ((options, store), name) = (self.options_and_store()?, self.flags.label(self.name));
        self.serve(async |listener| {
            Ok(Provider::start_single_use(listener, platform, &name, options, store).await?)
        })
    }

    pub(super) fn serve_backend(&self, backend: Arc<dyn Backend>) -> Outcome {
        let (options, store) = self.options_and_store()?;
        self.serve(async |listener| Ok(Provider::start(listener, backend, options, store).await?))
    }

    /// Binds the address, passes the listener to `start`, and runs the provider until a signal arrives.
    pub(super) fn serve(&self, start: impl AsyncFnOnce(Listener) -> anyhow::Result<Handle>) -> Outcome {
        block_on(async {
            let mut signals = Signals::listen()?;
            let listener = listen::bind_addr(self.addr).await?;
            let mut provider = start(listener).await?;
            if self.tls.is_none() {
                self.addr.explain_loopback("addr");
            }
            ready("provider", provider.dial_addr())?;
            let mut metrics = provider.admin_bound();
            loop {
                tokio::select! {
                    signal = signals.next() => {
                        tracing::info!(signal, "stopping");
                        break;
                    }
                    ended = provider.failed() => {
                        ended?;
                        return Err(anyhow::anyhow!("the provider stopped unexpectedly; see the preceding log lines").into());
                    }
                    // If the metrics port is in use, it is bound later or never. The provider works without it.
                    Some(addr) = first_bound(&mut metrics) => ready("provider-metrics", addr)?,
                }
            }
            tokio::select! {
                () = provider.finish_work() => {}
                signal = signals.next() => {
                    tracing::warn!(signal, "stopping now; unfinished operations resume at the next start");
                }
            }
            provider.shutdown().await?;
            Ok(())
        })
    }
}

/// Waits until the metrics listener is bound. Returns its address once, and `None` afterwards.
async fn first_bound(metrics: &mut Option<watch::Receiver<Option<SocketAddr>>>) -> Option<SocketAddr> {
    let bound = match metrics {
        Some(bound) => bound.wait_for(Option::is_some).await.ok().and_then(|addr| *addr),
        None => None,
    };
    *metrics = None;
    bound
}
