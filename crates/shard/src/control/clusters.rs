//! The entry points of [`Control`] for a cluster's identity, and for giving up a cluster or a provider.

use bigfleet_proto::v1alpha1::{
    ForgetProviderRequest, ForgetProviderResponse, ReleaseClusterRequest, ReleaseClusterResponse,
};
use bigfleet_types::{ClusterId, UnixNanos};
use tracing::warn;

use crate::control::driver::Control;
use crate::control::inputs::clusters::ClusterHandler;
use crate::control::inputs::identity::IdentityHandler;
use crate::convert::dollars;
use crate::io::Refusal;
use crate::ownership::ProviderHosts;

/// The most machine ids in the answer to a release.
const NAMED_MACHINES: usize = 100;

/// Why a cluster or a provider is not given up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReleaseError {
    /// The shard has not had a List.
    #[error("the shard has not listed its machines yet; try again when it is ready")]
    NotReady,
    /// The shard has nothing of it.
    #[error("cluster {0} has no session, demand or machine in this shard")]
    Unknown(String),
    /// The shard reports no hosts of a removed provider with this name.
    #[error(
        "this shard remembers no hosts of a removed provider {0}; `bigfleet ctl doctor` names those that it does"
    )]
    UnknownProvider(String),
    /// Its operator has a session.
    #[error("the operator of cluster {0} is connected; to give its machines back, scale its workloads down")]
    Connected(String),
    /// Its machines may be another installation's.
    #[error(
        "this shard has no record of the machines of cluster {0}, so another installation with the same provider name may \
         run pods on them. If they are this installation's, run the command with --keep-machines first"
    )]
    Unverified(String),
}

impl Control {
    /// Checks the `cluster_uid` of a Hello before its session replaces another.
    ///
    /// # Errors
    /// Another cluster has this id.
    pub(crate) fn check_identity(
        &mut self,
        now: UnixNanos,
        cluster: &ClusterId,
        uid: &str,
    ) -> Result<(), Refusal> {
        IdentityHandler!(self).check_identity(now, cluster, uid)
    }

    /// The identity to store with each machine that is configured for the cluster, under `IDENTITY_KEY`. `None` if its
    /// operator sent no UID.
    #[must_use]
    pub fn cluster_identity(&self, cluster: &ClusterId) -> Option<&str> {
        self.ownership.identity(cluster)
    }

    /// Implements `ShardAdmin.ForgetProvider`.
    ///
    /// # Errors
    /// [`ReleaseError::NotReady`] or [`ReleaseError::UnknownProvider`].
    pub fn forget_provider(
        &mut self,
        request: &ForgetProviderRequest,
    ) -> Result<ForgetProviderResponse, ReleaseError> {
        if !self.ready() {
            return Err(ReleaseError::NotReady);
        }
        let is_meant = |one: &ProviderHosts| one.is_removed && one.name == request.name;
        let stored = &mut self.ownership.state.extension.provider_hosts;
        let meant = || stored.iter().filter(|one| is_meant(one));
        let first = meant().next().ok_or_else(|| ReleaseError::UnknownProvider(request.name.clone()))?;
        let response = ForgetProviderResponse {
            hosts: meant().map(|one| one.hosts).sum(),
            dollars_per_hour: dollars(meant().map(|one| i128::from(one.nano_dollars_per_hour)).sum()),
            machine_ids: first.machines.clone(),
        };
        if request.confirm {
            warn!(
                provider = request.name,
                hosts = response.hosts,
                "an administrator has confirmed that the hosts are gone"
            );
            stored.retain(|one| !is_meant(one));
            self.ownership.version += 1;
        }
        Ok(response)
    }

    /// Implements `ShardAdmin.ReleaseCluster`.
    ///
    /// # Errors
    /// Every variant of [`ReleaseError`] that is about a cluster. Nothing has changed then.
    pub fn release_cluster(
        &mut self,
        now: UnixNanos,
        request: &ReleaseClusterRequest,
    ) -> Result<ReleaseClusterResponse, ReleaseError> {
        if !self.ready() {
            return Err(ReleaseError::NotReady);
        }
        let is_known =
            |cluster: &ClusterId| self.knows_cluster(cluster) || self.ownership.record_of(cluster).is_some();
        let cluster = ClusterId::parse(&request.cluster_id).ok().filter(is_known);
        let cluster = cluster.ok_or_else(|| ReleaseError::Unknown(request.cluster_id.clone()))?;
        if self.sessions.of(&cluster).is_some() && !request.keep_machines {
            return Err(ReleaseError::Connected(cluster.to_string()));
        }
        if !request.keep_machines && IdentityHandler!(self).is_in_doubt(&cluster) {
            return Err(ReleaseError::Unverified(cluster.to_string()));
        }
        let (machines, price) = self.inventory.gauges().of_cluster(&cluster);
        let is_bound = |id: &&_| self.inventory.machine(id).is_some_and(|machine| machine.cluster.is_some());
        let halted = self.providers.halted_by(&self.ctx, now);
        let response = ReleaseClusterResponse {
            machines,
            dollars_per_hour: dollars(price),
            machine_ids: self
                .inventory
                .of(&cluster)
                .filter(is_bound)
                .take(NAMED_MACHINES)
                .map(ToString::to_string)
                .collect(),
            halted: halted.map(|obstacle| obstacle.message.to_string()).unwrap_or_default(),
        };
        if request.confirm {
            warn!(%cluster, machines, keep_machines = request.keep_machines, "an administrator has released the cluster");
            IdentityHandler!(self).keep_machines(&cluster);
            if request.keep_machines {
                ClusterHandler!(self).forget_record(&cluster);
            } else {
                ClusterHandler!(self).release(now, &cluster);
            }
        }
        Ok(response)
    }
}
