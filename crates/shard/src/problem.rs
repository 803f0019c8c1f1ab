//! The kinds of result of the health rules. `docs/runbooks.md` describes each.

use bigfleet_proto::v1alpha1::ShardProblem;
use bigfleet_types::ClusterId;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    ClusterDisconnected,
    ClusterReleasing,
    DuplicateCluster,
    MachinesDisputed,
    NodesUnaccounted,
    HostsHeld,
    HostsKept,
    ProviderRemoved,
    HostsOrphaned,
    HostsForeign,
    ClusterUnverified,
    HostsUnlisted,
    PricesMissing,
    FailedHosts,
    VictimsProtected,
    DisksUsed,
    PoolNotReady,
    PoolDeleted,
    OperatorStateUnread,
    OperatorWaiting,
    NoSystemNode,
    UnknownResource,
    MachinesExcluded,
    DisruptionFrozen,
    CommitmentExpired,
    CommitmentUnmatched,
    CommitmentIdle,
    CommitmentImplausible,
    CommitmentUnpriced,
    ProviderSimulated,
    StateNotSaved,
    CostNotSaved,
    AuditRecordsLost,
    CertificateExpiring,
}

/// A problem of the whole shard.
pub(crate) fn problem(
    kind: Kind,
    title: impl Into<String>,
    cause: impl Into<String>,
    remedy: impl Into<String>,
) -> ShardProblem {
    let (kind, is_failure) = match kind {
        Kind::ClusterDisconnected => ("cluster_disconnected", false),
        Kind::ClusterReleasing => ("cluster_releasing", false),
        Kind::DuplicateCluster => ("duplicate_cluster", true),
        Kind::MachinesDisputed => ("machines_disputed", false),
        Kind::NodesUnaccounted => ("nodes_unaccounted", false),
        Kind::HostsHeld => ("hosts_held", true),
        Kind::HostsKept => ("hosts_kept", false),
        Kind::ProviderRemoved => ("provider_removed", false),
        Kind::HostsOrphaned => ("hosts_orphaned", false),
        Kind::HostsForeign => ("hosts_foreign", false),
        Kind::ClusterUnverified => ("cluster_unverified", true),
        Kind::HostsUnlisted => ("hosts_unlisted", false),
        Kind::PricesMissing => ("prices_missing", false),
        Kind::FailedHosts => ("failed_hosts", false),
        Kind::VictimsProtected => ("victims_protected", false),
        Kind::DisksUsed => ("disks_used", false),
        Kind::PoolNotReady => ("pool_not_ready", false),
        Kind::PoolDeleted => ("pool_deleted", false),
        Kind::OperatorStateUnread => ("operator_state_unread", false),
        Kind::OperatorWaiting => ("operator_waiting", true),
        Kind::NoSystemNode => ("no_system_node", false),
        Kind::UnknownResource => ("unknown_resource", false),
        Kind::MachinesExcluded => ("machines_excluded", false),
        Kind::DisruptionFrozen => ("disruption_frozen", false),
        Kind::CommitmentExpired => ("commitment_expired", false),
        Kind::CommitmentUnmatched => ("commitment_unmatched", false),
        Kind::CommitmentIdle => ("commitment_idle", false),
        Kind::CommitmentImplausible => ("commitment_implausible", false),
        Kind::CommitmentUnpriced => ("commitment_unpriced", false),
        Kind::ProviderSimulated => ("provider_simulated", false),
        Kind::StateNotSaved => ("state_not_saved", true),
        Kind::CostNotSaved => ("cost_not_saved", false),
        Kind::AuditRecordsLost => ("audit_records_lost", false),
        Kind::CertificateExpiring => ("certificate_expiring", false),
    };
    let (kind, title, cause, remedy) = (kind.to_owned(), title.into(), cause.into(), remedy.into());
    ShardProblem { kind, is_failure, title, cause, remedy, ..ShardProblem::default() }
}

pub(crate) fn of_cluster(cluster: &ClusterId, problem: ShardProblem) -> ShardProblem {
    ShardProblem { cluster_id: cluster.to_string(), ..problem }
}

pub(crate) fn counted(count: i64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
