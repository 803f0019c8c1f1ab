//! Logs each committed change to the fleet's state.

use bigfleet_proto::v1alpha1::TopologyDomain;
use tracing::{debug, info};

use crate::state::{Applied, Command};

/// Every text in `command` has been checked to be printable.
pub(crate) fn log(command: &Command, applied: &Applied) {
    let Applied::Changed(count @ 1..) = *applied else { return };
    match command {
        Command::ObserveShard(seen) if seen.register => {
            info!(shard = %seen.shard, address = %seen.address, provider = %seen.provider_address, "shard registered");
        }
        Command::ObserveShard(seen) => {
            debug!(shard = %seen.shard, revision = seen.revision, "shard record updated")
        }
        Command::RemoveShard(remove) => {
            info!(shard = %remove.shard, "shard removed with its domains, clusters and quota slices");
        }
        Command::BindClusters(bind) => info!(shard = %bind.shard, count, "clusters bound"),
        Command::UnbindCluster(unbind) => info!(cluster = %unbind.cluster, "cluster unbound"),
        Command::AssignDomains(assign) => {
            let first = first(&assign.domains);
            info!(shard = %assign.shard, count, %first, force = assign.force, "domains assigned");
        }
        Command::UnassignDomains(unassign) => {
            info!(count, first = %first(&unassign.domains), force = unassign.force, "domains unassigned");
        }
        Command::SetQuota(set) => {
            let total: i64 = set.per_shard.values().copied().map(i64::from).sum();
            info!(provider = %set.provider, region = %set.region, slices = set.per_shard.len(), total, "quota set");
        }
        Command::MoveQuota(step) => info!(
            provider = %step.provider,
            region = %step.region,
            from = %step.from,
            to = %step.to,
            count = step.count,
            "quota move started"
        ),
        Command::UpsertProvider(entry) => {
            info!(name = %entry.name, address = %entry.address, "provider registered")
        }
        Command::RemoveProvider(remove) => info!(name = %remove.name, "provider removed"),
        Command::SetFeatureLevel(set) => debug!(level = set.level, "feature level raised"),
        Command::ReconcileDomains(domains) => {
            info!(shard = %domains.shard, count, "restored domains corrected")
        }
        Command::AcceptAssignments(_) => {
            info!("restored assignments accepted; sending assignment sets to shards again")
        }
        Command::BeginLeadership(_) => {}
    }
}

fn first(domains: &[TopologyDomain]) -> String {
    domains.first().map(|domain| format!("{}={}", domain.key, domain.value)).unwrap_or_default()
}
