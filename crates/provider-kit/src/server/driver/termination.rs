//! Terminates the hosts of a launch, for a Drain or for the release of a Failed machine.

use std::time::{Duration, Instant};

use bigfleet_net::backoff::Backoff;
use bigfleet_types::MachineId;

use super::Driver;
use super::hosts::describe;
use super::snapshot::{has_joined, is_ending};
use crate::backend::Error;
use crate::server::Provider;
use crate::single_use::{Host, HostState};

/// How long the acknowledgement of a Drain waits for the platform.
const ACKNOWLEDGE_WITHIN: Duration = Duration::from_secs(5);

/// The hosts of a launch that a termination may end. It only waits for the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::server) enum Scope {
    /// A shard or the provider's owner has named the machine.
    All,
    /// Only those that are known to be this installation's.
    Own,
}

impl Driver {
    /// Terminates the hosts of `launch`, and waits until they are gone.
    ///
    /// # Errors
    /// A host was disowned meanwhile, and keeps running.
    pub(in crate::server) async fn terminate(
        &self,
        launch: &str,
        grace: Duration,
        scope: Scope,
    ) -> Result<(), Error> {
        let mut asked = Vec::new();
        let mut backoff = Backoff::new(self.platform.poll_interval(), Duration::from_secs(30));
        let mut snapshot = self.latest();
        loop {
            // A host that is missing from the latest listing may still run.
            let hosts = self.hosts_of(&snapshot, launch).unwrap_or_else(|| snapshot.last_known(launch));
            if let Some(host) = hosts.iter().find(|host| host.state == HostState::Disowned) {
                return Err(Error::new(describe(host, "was handed back")));
            }
            let mut is_accepted = true;
            for host in hosts {
                if is_ending(host) || asked.contains(&host.id) {
                    self.note_detail(launch, &host.reason);
                } else if !self.may_end(host, scope) {
                    self.note_detail(launch, "another installation may have launched its host");
                    is_accepted = false;
                } else if let Err(error) = self.platform.terminate(host, grace).await {
                    tracing::warn!(host = host.id, %error, "cannot terminate a host; trying again");
                    self.note_detail(launch, &error.to_string());
                    is_accepted = false;
                    tokio::time::sleep(backoff.next_delay_os()).await;
                } else {
                    asked.push(host.id.clone());
                }
            }
            if is_accepted && !hosts.is_empty() {
                self.terminating.send_if_modified(|launches| launches.insert(launch.to_owned()));
            }
            snapshot = self.next_snapshot().await;
            if self.has_ended(&snapshot, launch) {
                self.terminating.send_if_modified(|launches| launches.insert(launch.to_owned()));
                self.state.lock().ended.insert(launch.to_owned(), Instant::now());
                return Ok(());
            }
        }
    }

    fn may_end(&self, host: &Host, scope: Scope) -> bool {
        scope == Scope::All || self.provider().is_ok_and(|provider| self.is_own(&provider, host))
    }

    /// Waits briefly until the platform has accepted the machine's Drain. A restart without a store finds only such
    /// Drains again, and shards count one that was acknowledged and lost as a failure.
    pub(in crate::server) async fn await_acceptance(&self, id: &MachineId) {
        let Some(launch) = self.launch_of(id) else { return };
        let mut terminating = self.terminating.subscribe();
        let accepted = async { terminating.wait_for(|launches| launches.contains(&launch)).await.is_ok() };
        // The Drain continues either way.
        let _ = tokio::time::timeout(ACKNOWLEDGE_WITHIN, accepted).await;
    }

    /// Whether the owner's release of `launch` has a host to terminate. Unlike a shard, the owner has evicted no pod.
    ///
    /// # Errors
    /// Why the host must stay, and how to release it.
    pub(in crate::server) fn check_release(
        &self,
        provider: &Provider,
        launch: &str,
        scope: Scope,
        skips_drain: bool,
    ) -> Result<bool, String> {
        let snapshot = self.latest();
        if self.has_ended(&snapshot, launch) {
            return Ok(false);
        }
        let hosts = snapshot.last_known(launch);
        if hosts.is_empty() {
            let reason = snapshot.unlisted(launch).unwrap_or("its absence is not confirmed yet");
            return Err(format!("its host is not listed and may still run ({reason}); try again later"));
        }
        let was_lost = self.state.lock().lost.contains(launch);
        for host in hosts.iter().filter(|host| !is_ending(host)) {
            if scope == Scope::Own && !self.is_own(provider, host) {
                return Err(format!(
                    "host {} was adopted by its tags, and another installation with the provider name {:?} may have \
                     launched it; if it is yours, release the machine by its id",
                    host.id, self.name
                ));
            }
            if !skips_drain && (has_joined(host) || (was_lost && host.state == HostState::Starting)) {
                return Err(format!(
                    "pods may run on host {}, and the provider cannot evict them; leave it to the shard, or drain its \
                     Node with kubectl and add --skip-drain",
                    host.id
                ));
            }
        }
        Ok(true)
    }

    /// Keeps the machine of `launch` from being taken back while it is released.
    pub(in crate::server) fn give_up(&self, launch: &str) {
        self.state.lock().lost.remove(launch);
    }
}
