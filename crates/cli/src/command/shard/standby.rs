//! What a process serves while it waits for the Lease: probes, metrics, and connections to the active process.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bigfleet_net::admin::{self, BuildInfo, Pages, Readiness, Supervised};
use bigfleet_net::{listen, tls};
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDropHandle;

use super::launch::Launch;
use super::leader::register_leader;
use super::relay::{self, Holder};
use crate::console::ready;
use crate::outcome::Failure;

/// How long the metrics listener may delay the start or the end of the standby.
const ADMIN_WITHIN: Duration = Duration::from_secs(1);

pub(super) struct Standby {
    own_address: String,
    holder: watch::Sender<Holder>,
    relay: JoinHandle<()>,
    admin: Option<Supervised>,
    stop: DropGuard,
    _transport: AbortOnDropHandle<()>,
}

impl Standby {
    /// Binds the shard's listeners. Sets the advertised address in `launch`, if that is empty.
    pub(super) async fn start(launch: &mut Launch) -> Result<Self, Failure> {
        let data_dir = &launch.options.data_dir;
        // Fail now instead of at the takeover.
        let writable = std::fs::create_dir_all(data_dir).and_then(|()| tempfile::tempfile_in(data_dir));
        writable.with_context(|| format!("--data-dir: cannot write to {}", data_dir.display()))?;
        bigfleet_shard::epoch::stored(data_dir)?;
        let channel = bigfleet_net::channel::Options::with_tls(launch.options.provider_tls.clone());
        if !launch.options.provider_addr.is_empty() {
            bigfleet_net::channel::connect_lazy(&launch.options.provider_addr, &channel)
                .context("--provider-addr")?;
        }

        let listener = listen::bind_addr(&launch.options.listen).await.context("--listen")?;
        let (local, grpc_addr) = (listener.local_addr(), listener.dial_addr());
        let advertised = &mut launch.options.ownership.advertise_addr;
        if advertised.is_empty() {
            *advertised = grpc_addr.to_string();
            if local.ip().is_unspecified() {
                tracing::warn!(
                    "a standby on another host cannot pass connections to this process; set --advertise-addr"
                );
            }
        }
        let own_address = advertised.clone();

        let (mut registry, build) = (Registry::default(), BuildInfo::this("shard"));
        build.register(&mut registry);
        register_leader(&mut registry, false);
        let transport = tls::monitor(launch.options.tls.as_ref(), Some(local), &mut registry);
        let readiness = Readiness::latched("standby: this process does not hold the shard's Lease");
        let pages = Pages { registry: Arc::new(registry), readiness, build };
        let stop = CancellationToken::new();
        let (mut admin, mut metrics_addr) = (None, None);
        if let admin::Addr::On(addr) = &launch.options.metrics_addr {
            let admin = admin.insert(admin::supervise(addr.clone(), pages, stop.clone()));
            metrics_addr = tokio::time::timeout(ADMIN_WITHIN, admin.wait_bound()).await.ok().flatten();
        }
        launch.keep_ports(grpc_addr, metrics_addr)?;

        let (holder, holders) = watch::channel(Holder::default());
        let relay = tokio::spawn(relay::serve(listener, holders, stop.clone()));
        tracing::info!(id = %launch.options.id, addr = %grpc_addr, "standby started");
        ready("standby", grpc_addr)?;
        metrics_addr.map_or(Ok(()), |addr| ready("standby-metrics", addr))?;
        Ok(Self { own_address, holder, relay, admin, stop: stop.drop_guard(), _transport: transport })
    }

    /// Passes connections to the process with this holder identity, which is its address, `_` and a random suffix.
    pub(super) fn follow(&self, identity: &str) {
        if self.holder.borrow().identity != identity {
            let address = identity.rsplit_once('_').map(|(address, _)| address);
            // After a restart, the Lease still names this process's predecessor.
            let address = address.filter(|address| *address != self.own_address).map(str::to_owned);
            self.holder.send_replace(Holder { identity: identity.to_owned(), address });
        }
    }

    /// Closes all connections, and frees the ports for the shard.
    pub(super) async fn stop(self) {
        drop(self.stop);
        // If the task has panicked, its listener is closed too.
        let _ = self.relay.await;
        if let Some(admin) = self.admin {
            // The port is free before the last request ends.
            let _ = tokio::time::timeout(ADMIN_WITHIN, admin.join()).await;
        }
    }
}
