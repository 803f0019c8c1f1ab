//! Starts and stops a provider: the gRPC listener, health service, admin pages and periodic reconciliation.

use std::net::SocketAddr;
use std::sync::Arc;

use bigfleet_net::admin::{self, BuildInfo, Pages, Readiness, Supervised};
use bigfleet_net::listen::Listener;
use bigfleet_net::{grpc, limits, tunnel};
use bigfleet_proto::v1alpha1::capacity_provider_server::CapacityProviderServer;
use bigfleet_proto::v1alpha1::cluster_tunnel_server::ClusterTunnelServer;
use prometheus_client::registry::Registry;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tonic::server::NamedService as _;

use super::listing::Lists;
use super::service::Service;
use super::{Driver, Options, Provider, Source, StartError, admin_server};
use crate::backend::Backend;
use crate::faults::{Faults, NoFaults};
use crate::single_use::Platform;
use crate::store::Store;

/// The server stopped unexpectedly.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    /// The transport failed.
    #[error(transparent)]
    Transport(#[from] grpc::Error),
    /// Its task panicked.
    #[error("the gRPC server stopped unexpectedly: {0}")]
    Task(#[from] tokio::task::JoinError),
}

/// A running provider. Dropping the handle stops it without waiting.
#[derive(Debug)]
pub struct Handle {
    local: SocketAddr,
    dial: SocketAddr,
    provider: Provider,
    readiness: Readiness,
    pages: Pages,
    stop: CancellationToken,
    /// `None` once the server task's result has been taken.
    serving: Option<JoinHandle<Result<grpc::Stopped, grpc::Error>>>,
    admin: Option<Supervised>,
    /// Cancelled after `stop`, so that probes see the provider as not ready during shutdown.
    admin_stop: CancellationToken,
}

impl Provider {
    /// Opens the store, describes the back end, and serves on `listener`. Must run on a tokio runtime.
    ///
    /// # Errors
    /// See [`StartError`]; nothing is served then.
    pub async fn start(
        listener: Listener,
        backend: Arc<dyn Backend>,
        options: Options,
        store: Box<dyn Store>,
    ) -> Result<Handle, StartError> {
        Self::start_with_faults(listener, backend, Arc::new(NoFaults), options, store).await
    }

    /// Like [`Provider::start`], with fault injection for tests.
    ///
    /// # Errors
    /// See [`StartError`]; nothing is served then.
    pub async fn start_with_faults(
        listener: Listener,
        backend: Arc<dyn Backend>,
        faults: Arc<dyn Faults>,
        options: Options,
        store: Box<dyn Store>,
    ) -> Result<Handle, StartError> {
        Self::launch(listener, backend, faults, options, store, Source::Backend).await
    }

    /// Like [`Provider::start`], for a platform with single-use hosts. `name` marks the provider's hosts, so no other
    /// installation on the platform may have it. With a [`crate::MemStore`], a restart keeps every machine with a host.
    ///
    /// # Errors
    /// See [`StartError`]; nothing is served then.
    pub async fn start_single_use(
        listener: Listener,
        platform: Arc<dyn Platform>,
        name: &str,
        options: Options,
        store: Box<dyn Store>,
    ) -> Result<Handle, StartError> {
        if name.is_empty() {
            let error =
                crate::backend::Error::new("the provider has no name to mark its hosts with; set --provider");
            return Err(StartError::Describe(error.into()));
        }
        let driver = Arc::new(Driver::new(platform, name));
        let source = Source::Platform(Arc::clone(&driver));
        Self::launch(listener, driver, Arc::new(NoFaults), options, store, source).await
    }

    /// As [`Provider::start_with_faults`], with the machines of `source`.
    pub(crate) async fn launch(
        listener: Listener,
        backend: Arc<dyn Backend>,
        faults: Arc<dyn Faults>,
        options: Options,
        store: Box<dyn Store>,
        source: Source<'_>,
    ) -> Result<Handle, StartError> {
        let mut registry = Registry::default();
        let build = BuildInfo::this("provider");
        build.register(&mut registry);
        let (metrics_addr, grace) = (options.metrics_addr.clone(), options.shutdown_grace);
        let admin_socket = match &options.admin_socket {
            None => None,
            Some(path) => Some((admin_server::bind(path).await?, path.clone())),
        };
        let (reflection, tls) = (options.reflection, options.tls.clone());
        let monitor = bigfleet_net::tls::monitor(tls.as_ref(), Some(listener.local_addr()), &mut registry);
        if tls.is_none() {
            tracing::warn!(
                "no TLS: anyone who can reach this port can create, drain and delete machines; set --tls-cert, --tls-key and --tls-ca, or run on a trusted network only"
            );
        }
        let provider = Self::open(backend, faults, options, store, source, &mut registry).await?;

        let (local, dial) = (listener.local_addr(), listener.dial_addr());
        let (health, health_service) = tonic_health::server::health_reporter();
        health.set_serving::<CapacityProviderServer<Service>>().await;
        let service = CapacityProviderServer::new(Service(provider.clone()))
            .max_decoding_message_size(limits::PROVIDER_REQUEST_BYTES)
            .max_encoding_message_size(limits::LIST_BYTES);
        let stop = provider.shared.ending.clone();
        // Each tunnel has a connection.
        let connections = provider.tunnels().map_or(limits::PROVIDER_CONNECTIONS, |_| limits::CONNECTIONS);
        let tunnels = ClusterTunnelServer::new(Service(provider.clone()))
            .max_decoding_message_size(tunnel::MESSAGE_BYTES);
        let mut server = grpc::Server::new(listener)
            .tls(tls)
            .connections(connections, provider.shared.security.connections.clone())
            .add_service(Lists(service))
            .add_service(tunnels)
            .add_service(health_service);
        if reflection {
            let schema = || {
                tonic_reflection::server::Builder::configure()
                    .register_encoded_file_descriptor_set(bigfleet_proto::FILE_DESCRIPTOR_SET)
                    .with_service_name(CapacityProviderServer::<Service>::NAME)
            };
            server = server.add_service(schema().build_v1()?).add_service(schema().build_v1alpha()?);
        }
        let serving = Some(tokio::spawn(server.serve(stop.clone(), grace)));
        tokio::spawn({
            let stop = stop.clone();
            async move {
                let _monitor = monitor;
                stop.cancelled().await;
                health.set_not_serving::<CapacityProviderServer<Service>>().await;
            }
        });
        provider.reconcile_periodically();
        if let Some((listener, path)) = admin_socket {
            provider.serve_admin_socket(listener, path);
        }

        let readiness = Readiness::settable("starting");
        readiness.set_ready();
        provider.unready_when_broken(&readiness);
        let pages = Pages { registry: Arc::new(registry), readiness: readiness.clone(), build };
        let admin_stop = CancellationToken::new();
        let admin = match metrics_addr {
            admin::Addr::Off => None,
            admin::Addr::On(addr) => Some(admin::supervise(addr, pages.clone(), admin_stop.clone())),
        };
        tracing::info!(%local, machines = provider.count(), "provider ready");
        Ok(Handle { local, dial, provider, readiness, pages, stop, serving, admin, admin_stop })
    }

    /// Marks the provider as not ready if its store fails permanently, because it can then serve only reads.
    fn unready_when_broken(&self, readiness: &Readiness) {
        let (stop, mut broken) = (self.shared.stop.clone(), self.shared.journal.broken());
        let readiness = readiness.clone();
        self.shared.tasks.spawn(async move {
            let reason = tokio::select! {
                () = stop.cancelled() => return,
                reason = broken.wait_for(Option::is_some) => reason.ok().and_then(|reason| reason.clone()),
            };
            if let Some(reason) = reason {
                readiness.set_unready(format!(
                    "the state store is read-only after a failure ({reason}); fix the cause and restart the provider"
                ));
            }
        });
    }

    fn reconcile_periodically(&self) {
        let Some(interval) = self.shared.options.reconcile_interval else { return };
        let provider = self.clone();
        self.shared.tasks.spawn(async move {
            let stop = provider.shared.stop.clone();
            loop {
                tokio::select! {
                    () = stop.cancelled() => return,
                    () = tokio::time::sleep(interval) => {}
                }
                // `reconcile` logs and counts its outcome; the loop continues either way.
                tokio::select! {
                    () = stop.cancelled() => return,
                    _ = provider.reconcile() => {}
                }
            }
        });
    }
}

impl Handle {
    /// The bound address, with the actual port.
    #[must_use]
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// The address that a local client connects to.
    #[must_use]
    pub fn dial_addr(&self) -> SocketAddr {
        self.dial
    }

    /// In-process access to the provider.
    #[must_use]
    pub fn provider(&self) -> &Provider {
        &self.provider
    }

    /// The admin pages, for a program that serves several components on one admin listener.
    #[must_use]
    pub fn pages(&self) -> &Pages {
        &self.pages
    }

    pub(crate) fn stop_token(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Waits until the admin listener of [`Options::metrics_addr`] is bound; `None` when there is none.
    pub async fn admin_addr(&mut self) -> Option<SocketAddr> {
        self.admin.as_mut()?.wait_bound().await
    }

    /// Watches the admin listener's bound address. Returns `None` if there is no admin listener.
    #[must_use]
    pub fn admin_bound(&self) -> Option<tokio::sync::watch::Receiver<Option<SocketAddr>>> {
        Some(self.admin.as_ref()?.bound())
    }

    /// Waits until the server stops unexpectedly.
    ///
    /// # Errors
    /// The transport failed or the server task panicked.
    pub async fn failed(&mut self) -> Result<(), Failed> {
        if let Some(serving) = &mut self.serving {
            let ended = serving.await;
            self.serving = None;
            ended??;
        }
        Ok(())
    }

    /// Begins a graceful stop, and waits for the operations that a restart could not resume
    /// ([`Backend::can_resume`]).
    ///
    /// The provider becomes unready and rejects mutating calls with `UNAVAILABLE`, but still serves Get and List.
    /// The wait is bounded by the operations' timeouts; drop the future to give up earlier. Call
    /// [`Handle::shutdown`] next.
    pub async fn finish_work(&self) {
        let shared = &self.provider.shared;
        self.readiness.set_unready("shutting down");
        shared.unresumable.close();
        let operations = shared.unresumable.len();
        if operations > 0 {
            tracing::info!(
                operations,
                "waiting for operations that a restart could not resume; signal again to stop now"
            );
        }
        let mut broken = shared.journal.broken();
        tokio::select! {
            () = shared.unresumable.wait() => {}
            // No result can be stored any more.
            _ = broken.wait_for(Option::is_some) => {}
        }
    }

    /// Stops the provider. Call [`Handle::finish_work`] first, or joins in progress may be lost.
    ///
    /// The provider becomes unready, accepts no new calls and gives calls in flight a bounded time. It then cancels
    /// running operations, which the next start resumes, and closes the store.
    ///
    /// # Errors
    /// The server had failed, and [`Handle::failed`] has not yet returned that error.
    pub async fn shutdown(mut self) -> Result<(), Failed> {
        self.readiness.set_unready("shutting down");
        self.stop.cancel();
        let served = self.failed().await;
        self.provider.close().await;
        self.admin_stop.cancel();
        if let Some(admin) = self.admin.take() {
            admin.join().await;
        }
        served
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.stop.cancel();
        self.admin_stop.cancel();
        self.provider.shared.stop.cancel();
    }
}
