//! Starts a shard, and starts it again in the same process when the coordinator asks for a higher epoch.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_coordinator_client::Client;
use bigfleet_net::{admin, listen};
use bigfleet_shard::options::Options;
use bigfleet_shard::service::{Handle, Shard};
use prometheus_client::registry::Registry;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use super::leader::Leader;
use crate::console::ready;
use crate::outcome::{Failure, Outcome};
use crate::reporting::{Reporter, start_reporting_shard};
use crate::stop::Signals;

/// How long a shard that has lost its Lease may take to close its sessions and flush its audit log.
const EXIT_WITHIN: Duration = Duration::from_secs(2);

/// Everything that a start of the shard needs.
pub(crate) struct Launch {
    pub(crate) options: Options,
    /// The coordinator's client, and the time between two reports.
    pub(crate) coordinator: Option<(Client, Duration)>,
    /// Registers the metrics that are served with the shard's.
    pub(crate) register: Box<dyn Fn(&mut Registry)>,
    pub(super) leader: Option<Arc<Leader>>,
    last_valid_policy: Option<watch::Receiver<Vec<u8>>>,
}

pub(crate) struct Running {
    pub(crate) shard: Handle,
    _reporter: Option<Reporter>,
}

impl Running {
    /// Prints the shard's `ready` lines.
    pub(crate) fn announce(&self) -> Outcome {
        ready("shard", self.shard.grpc_addr())?;
        self.shard.metrics_addr().map_or(Ok(()), |addr| ready("shard-metrics", addr))
    }

    async fn stop(&mut self) -> Outcome {
        self.shard.shutdown();
        Ok(self.shard.wait().await?)
    }
}

impl Launch {
    /// Must run on a tokio runtime.
    pub(crate) fn new(mut options: Options) -> Self {
        let policy = options.policy_file.clone().zip(options.policy_fallback.take());
        let last_valid_policy = policy.map(|(path, content)| super::policy::follow(path, content));
        Self { options, coordinator: None, register: Box::new(|_| {}), leader: None, last_valid_policy }
    }

    /// Starts the shard with an epoch of at least `min_epoch`.
    pub(crate) async fn start(&mut self, min_epoch: i64) -> Result<Running, Failure> {
        let mut options = self.options.clone();
        options.min_epoch = min_epoch;
        options.policy_fallback = self.last_valid_policy.as_ref().map(|content| content.borrow().clone());
        if let Some(leader) = &self.leader {
            options.election = Some(leader.clone());
        }
        let mut registry = Registry::default();
        (self.register)(&mut registry);
        let (shard, reporter) = match self.coordinator.clone() {
            None => (Shard::start(options, registry).await?, None),
            Some((client, interval)) => {
                let (shard, reporter) = start_reporting_shard(options, client, interval, registry).await?;
                (shard, Some(reporter))
            }
        };
        self.keep_ports(shard.grpc_addr(), shard.metrics_addr())?;
        Ok(Running { shard, _reporter: reporter })
    }

    /// Replaces port 0 with the ports that were bound, so that the next start has the same addresses.
    pub(super) fn keep_ports(&mut self, grpc: SocketAddr, metrics: Option<SocketAddr>) -> Outcome {
        let with_port = |addr: &listen::Addr, bound: SocketAddr| {
            let text = addr.to_string();
            format!("{}:{}", text.rsplit_once(':').map_or("", |(host, _)| host), bound.port()).parse()
        };
        self.options.listen = with_port(&self.options.listen, grpc)?;
        if let (admin::Addr::On(addr), Some(bound)) = (&mut self.options.metrics_addr, metrics) {
            *addr = with_port(addr, bound)?;
        }
        Ok(())
    }

    /// Runs until SIGINT or SIGTERM arrives, the shard fails or its Lease is lost. SIGHUP reopens the audit log.
    pub(crate) async fn serve(mut self, mut running: Running, mut signals: Signals) -> Outcome {
        let mut hangups = signal(SignalKind::hangup())?;
        let leader = self.leader.clone();
        let lost = async {
            match &leader {
                Some(leader) => leader.lost().await,
                None => std::future::pending().await,
            }
        };
        let mut lost = std::pin::pin!(lost);
        loop {
            let restart_wanted = running.shard.restart_wanted();
            tokio::select! {
                biased;
                failure = &mut lost => {
                    // The lost Lease is the error to report, however the shard ends.
                    let _ = tokio::time::timeout(EXIT_WITHIN, running.stop()).await;
                    return Err(failure);
                }
                signal = signals.next() => {
                    tracing::info!(signal, "stopping");
                    return running.stop().await;
                }
                ended = running.shard.wait() => {
                    ended?;
                    return Err(anyhow::anyhow!("the shard stopped unexpectedly; see the preceding log lines").into());
                }
                Some(()) = hangups.recv() => running.shard.reopen_audit_log(),
                above = restart_wanted => running = Box::pin(self.restart(running, above)).await?,
            }
        }
    }

    async fn restart(&mut self, mut running: Running, above: i64) -> Result<Running, Failure> {
        tracing::warn!(above, "the coordinator knows a higher epoch of this shard; restarting above it");
        running.stop().await?;
        drop(running);
        let mut min_epoch = above.saturating_add(1);
        if let Some(leader) = &self.leader {
            min_epoch = leader.claim(&self.options.data_dir, min_epoch).await?;
        }
        Box::pin(self.start(min_epoch)).await
    }
}
