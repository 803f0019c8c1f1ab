//! The single coordinator replica of `all-in-one`.
//!
//! With default flags it needs nothing that the shard does not need: no particular port, no other interface and no
//! other writable directory.

use std::path::Path;

use bigfleet_coordinator::{Bound, Coordinator, Handle, Options, StartError};
use bigfleet_net::tls::Role;
use bigfleet_net::{admin, listen};
use prometheus_client::registry::Registry;

use crate::command::Failure;
use crate::command::coordinator::{announce, not_started};
use crate::command::shard::address;
use crate::config::{Flag, Kind, Values};
use crate::transport;

/// The ports that `ctl` dials by default.
const SHARD_PORT: u16 = 7780;
const COORDINATOR_PORT: u16 = 7790;

pub(super) const FLAGS: &[Flag] = &[
    Flag {
        name: "coordinator-listen",
        kind: Kind::Text,
        default: Some(""),
        help: "Where the coordinator listens; 0 switches it off. By default on the shard's host: \
               port 7790 if that is free and the shard's port is 7780, otherwise any free port",
    },
    Flag {
        name: "coordinator-metrics-addr",
        kind: Kind::Text,
        default: Some(""),
        help: "The coordinator's metrics and probes; 0 switches them off. By default its metrics are on the shard's page",
    },
    Flag {
        name: "coordinator-id",
        kind: Kind::Required,
        default: Some("node-1"),
        help: "The coordinator's name",
    },
    Flag {
        name: "raft-bind",
        kind: Kind::AddressOrOff,
        default: Some("127.0.0.1:0"),
        help: "The coordinator's Raft listener",
    },
];

/// The checked flags.
pub(super) struct Plan {
    options: Options,
    /// `None` leaves the address to us.
    listen: Option<listen::Addr>,
    shard_listen: listen::Addr,
    /// The coordinator's metrics belong on the shard's page.
    shares_metrics: bool,
}

impl Plan {
    /// `None` when the coordinator is switched off, or has no certificate and no flag asked for it.
    pub(super) fn new(values: &Values, data_dir: &Path) -> Result<Option<Self>, Failure> {
        let listen = match values.text("coordinator-listen") {
            "0" => return Ok(None),
            "" => None,
            _ => Some(address(values, "coordinator-listen")?),
        };
        let mut options = Options::new(values.text("coordinator-id"), data_dir.join("coord"));
        options.tls = match transport::load_as(values, Role::Coordinator, &options.id) {
            Err(Failure::Usage(problem)) if listen.is_none() => {
                tracing::warn!(
                    problem,
                    "running without a coordinator; put {{id}} in the TLS paths to give it a certificate"
                );
                return Ok(None);
            }
            loaded => loaded?,
        };
        options.raft_bind = address::<listen::Addr>(values, "raft-bind")?.to_string();
        let shares_metrics =
            ["", values.text("shard-metrics-addr")].contains(&values.text("coordinator-metrics-addr"));
        if !shares_metrics {
            options.metrics_addr = address::<admin::Addr>(values, "coordinator-metrics-addr")?;
        }
        Ok(Some(Self { options, listen, shard_listen: address(values, "shard-listen")?, shares_metrics }))
    }

    /// `None` when its directory is not writable and no flag asked for it. `registry` is the shard's.
    pub(super) async fn start(&self, registry: &mut Registry) -> Result<Option<Handle>, Failure> {
        let started = async { self.bind().await?.start(self.options.clone()).await };
        match Box::pin(started).await {
            Ok(coordinator) => {
                if self.shares_metrics {
                    registry.register_collector(Box::new(coordinator.metrics()));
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
