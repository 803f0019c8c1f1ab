//! `--leader-elect`: of the processes with one shard id, only the holder of the Lease `ID-leader` runs the shard.
//!
//! The Lease `ID-state` carries the epoch and the replicated files from one holder to the next.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_kubernetes::connect;
use bigfleet_kubernetes::lease::{self, Elector};
use bigfleet_net::clock::SystemClock;
use bigfleet_types::ShardId;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use super::launch::Launch;
use super::leader::{Leader, register_leader};
use super::standby::Standby;
use crate::config::kind::{FilePath, Optional, PositiveDuration, Switch};
use crate::config::settings;
use crate::outcome::{Failure, Outcome};
use crate::stop::Signals;
use crate::transport;

const MAX_LEASE_DURATION: Duration = Duration::from_secs(3600);
/// The longest name of a Kubernetes object, less `-leader`.
const MAX_ID_BYTES: usize = 246;

settings! {
    pub(crate) struct ElectionFlags {
        /// Run the shard only while this process holds the Kubernetes Lease ID-leader. Until then it is a standby
        "leader-elect" => enabled: Switch = "false",
        /// How long a standby waits for an active process that has stopped renewing the Lease, in whole seconds
        "leader-elect-lease-duration" => lease_duration: PositiveDuration = "15s",
        /// Kubeconfig file that names the cluster and namespace of the Leases; defaults to $KUBECONFIG, then to the pod's
        /// service account
        "kubeconfig" => kubeconfig: Optional<FilePath> = "",
    }
}

impl ElectionFlags {
    pub(super) fn validate(&self, id: &ShardId) -> Outcome {
        let is_label = |label: &str| {
            let is_allowed = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
            !label.is_empty() && label.trim_matches('-') == label && label.bytes().all(is_allowed)
        };
        let problem = if !self.enabled {
            self.kubeconfig
                .is_some()
                .then(|| "--kubeconfig: only the election uses it; set --leader-elect too".to_owned())
        } else if self.lease_duration.subsec_nanos() != 0 || self.lease_duration > MAX_LEASE_DURATION {
            Some("--leader-elect-lease-duration: must be a whole number of seconds from 1s to 1h".to_owned())
        } else if id.as_str().len() > MAX_ID_BYTES || !id.as_str().split('.').all(is_label) {
            Some(format!(
                "--id: {:?} cannot name a Lease; with --leader-elect, use at most {MAX_ID_BYTES} lower-case letters and \
                 digits, with `.` and `-` between them",
                id.as_str()
            ))
        } else {
            None
        };
        problem.map_or(Ok(()), |problem| Err(Failure::Usage(problem)))
    }

    /// Waits as a standby, then runs the shard. The Lease is released only after the shard has stopped.
    pub(super) async fn run(&self, mut launch: Launch, mut signals: Signals) -> Outcome {
        // By default SIGHUP ends a process, and log rotation sends it to a standby too.
        let _hangups = signal(SignalKind::hangup())?;
        let config = connect::config(self.kubeconfig.as_deref()).await?;
        let namespace = config.default_namespace.clone();
        let client = connect::client_of(config)?;
        let standby = Box::pin(Standby::start(&mut launch)).await?;
        transport::warn_of_plaintext(launch.options.tls.as_ref(), &[("listen", &launch.options.listen)]);

        let (id, identity) = (&launch.options.id, lease::identity(&launch.options.ownership.advertise_addr));
        let options = |suffix: &str| {
            lease::Options::new(&namespace, format!("{id}-{suffix}"), &identity)
                .with_duration(self.lease_duration)
        };
        let elector = Elector::new(client.clone(), options("leader"), Arc::new(SystemClock::start()));
        let stop = CancellationToken::new();
        let mut acquiring = Box::pin(elector.acquire_watching(&stop, |holder| standby.follow(holder)));
        let acquired = tokio::select! {
            acquired = &mut acquiring => acquired,
            signal = signals.next() => {
                tracing::info!(signal, "stopping");
                None
            }
        };
        drop(acquiring);
        let Some(leadership) = acquired else { return Ok(()) };
        let leader = Arc::new(Leader::new(client, &options("leader"), options("state"), &leadership));
        launch.leader = Some(leader.clone());
        launch.register = Box::new(|registry| register_leader(registry, true));
        let lead = async {
            standby.follow("");
            let epoch = tokio::select! {
                epoch = leader.claim(&launch.options.data_dir, 0) => epoch?,
                signal = signals.next() => {
                    tracing::info!(signal, "stopping");
                    return Ok(());
                }
            };
            standby.stop().await;
            let running = Box::pin(launch.start(epoch)).await?;
            running.announce()?;
            Box::pin(launch.serve(running, signals)).await
        };
        let outcome = Box::pin(lead).await;
        leadership.release().await;
        outcome
    }
}
