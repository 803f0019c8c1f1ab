//! The single coordinator replica of `all-in-one`.
//!
//! With default flags it requires nothing beyond what the shard does: no fixed port, no other interface and no other
//! writable directory.

use std::sync::Arc;

use bigfleet_coordinator::{Bound, Coordinator, Handle, Options, StartError};
use bigfleet_net::tls::Role;
use bigfleet_net::{admin, listen};

use super::Flags;
use crate::command::coordinator::{announce, not_started};
use crate::command::shard::Launch;
use crate::config::kind::{Line, ListenOrOff, Optional};
use crate::config::settings;
use crate::outcome::Failure;

/// The ports that `ctl` connects to by default.
const SHARD_PORT: u16 = 7780;
const COORDINATOR_PORT: u16 = 7790;

settings! {
    pub(crate) struct CoordinatorFlags {
        /// Address of the coordinator's gRPC server; 0 disables the coordinator. Defaults to the shard's host, with port
        /// 7790 if that is free and the shard uses 7780, and otherwise any free port
        "coordinator-listen" => listen: Optional<ListenOrOff> = "",
        /// Address of the coordinator's HTTP server for metrics and health probes; 0 disables it. By default its metrics
        /// are served with the shard's
        "coordinator-metrics-addr" => metrics_addr: Optional<ListenOrOff> = "",
        /// ID of the coordinator replica
        "coordinator-id" => id: Line = "node-1",
        /// Address of the coordinator's Raft listener
        "raft-bind" => raft_bind: ListenOrOff = "127.0.0.1:0",
    }
}

/// A validated coordinator that has not started yet.
pub(super) struct Plan {
    options: Options,
    /// `None` if the address is chosen automatically.
    listen: Option<listen::Addr>,
    shard_listen: listen::Addr,
    /// Whether the shard serves the coordinator's metrics.
    shares_metrics: bool,
}

impl Plan {
    /// `None` when the coordinator is disabled, or has no certificate and no flag asked for it.
    pub(super) fn new(flags: &Flags) -> Result<Option<Self>, Failure> {
        let own = &flags.coordinator;
        let listen = match &own.listen {
            Some(admin::Addr::Off) => return Ok(None),
            Some(admin::Addr::On(address)) => Some(address.clone()),
            None => None,
        };
        let mut options = Options::new(&own.id, flags.data_dir.join("coord"));
        options.tls = match flags.tls.load_as(Role::Coordinator, &options.id) {
            Err(Failure::Usage(problem)) if listen.is_none() => {
                tracing::warn!(
                    problem,
                    "running without a coordinator; put {{id}} in the TLS paths to give it a certificate"
                );
                return Ok(None);
            }
            loaded => loaded?,
        };
        let admin::Addr::On(raft_bind) = &own.raft_bind else {
            let message =
                "--raft-bind: the coordinator needs an address; give one, or set --coordinator-listen=0";
            return Err(Failure::Usage(message.to_owned()));
        };
        options.raft_bind = raft_bind.to_string();
        let separate = own.metrics_addr.clone().filter(|address| *address != flags.shard_metrics_addr);
        let shares_metrics = separate.is_none();
        options.metrics_addr = separate.unwrap_or(admin::Addr::Off);
        Ok(Some(Self { options, listen, shard_listen: flags.shard_listen.clone(), shares_metrics }))
    }

    /// `None` when its directory is not writable and no flag asked for it.
    pub(super) async fn start(&self, shard: &mut Launch) -> Result<Option<Handle>, Failure> {
        let started = async { self.bind().await?.start(self.options.clone()).await };
        match Box::pin(started).await {
            Ok(coordinator) => {
                if self.shares_metrics {
                    let metrics = Arc::new(coordinator.metrics());
                    shard.register =
                        Box::new(move |registry| registry.register_collector(Box::new(metrics.clone())));
                }
                announce(&coordinator).map(|()| Some(coordinator))
            }
            Err(error @ StartError::DataDir(_)) if self.listen.is_none() => {
                tracing::warn!(%error, "running without a coordinator");
                Ok(None)
            }
            Err(error) if self.listen.is_none() => Err(not_started(error, "shard-listen")),
            Err(error) => Err(not_started(error, "coordinator-listen")),
        }
    }

    async fn bind(&self) -> Result<Bound, StartError> {
        if let Some(addr) = &self.listen {
            return Coordinator::bind(addr.to_string()).await;
        }
        let shard = self.shard_listen.to_string();
        let host = shard.rsplit_once(':').map_or("", |(host, _)| host);
        if self.shard_listen.port() == SHARD_PORT
            && let Ok(bound) = Coordinator::bind(format!("{host}:{COORDINATOR_PORT}")).await
        {
            return Ok(bound);
        }
        Coordinator::bind(format!("{host}:0")).await
    }
}

/// Runs the coordinator until `stop` resolves. Its failure is only logged, because the shard does not need it.
pub(super) async fn serve(coordinator: Option<Handle>, stop: impl Future) {
    let Some(mut coordinator) = coordinator else { return };
    let ended = tokio::select! {
        ended = coordinator.wait() => ended,
        _ = stop => {
            coordinator.shutdown();
            coordinator.wait().await
        }
    };
    if let Err(error) = ended {
        tracing::error!(%error, "the coordinator stopped; the shard continues without it");
    }
}
