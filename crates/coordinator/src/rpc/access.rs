//! The roles that may call each method under TLS.

use bigfleet_consensus::PeerService;
use bigfleet_net::tls::Role;
use bigfleet_net::tls::access::{ADMINS, READERS, REPLICAS, Rule};

const PUBLIC: &str = "bigfleet.v1alpha1.Coordinator";
const ADMIN: &str = "bigfleet.v1alpha1.CoordinatorAdmin";

/// A shard may report, and a replica may join, only under the id in its certificate; the handlers check that.
pub(super) const RULES: &[Rule] = &[
    (PUBLIC, &["ReportShard"], &[Role::Shard]),
    (PUBLIC, &["JoinRaftCluster"], REPLICAS),
    // A snapshot changes nothing, but it holds the whole state.
    (PUBLIC, &["AssignDomain", "UnassignDomain", "RemoveShard", "SnapshotSave"], ADMINS),
    (
        PUBLIC,
        &["ListShards", "ListDomainAssignments", "ListQuotas", "ListProviders", "ListShardReports"],
        READERS,
    ),
    (
        ADMIN,
        &["AssignDomains", "UnassignDomains", "BindCluster", "UnbindCluster", "SetQuota", "MoveQuota"],
        ADMINS,
    ),
    (
        ADMIN,
        &["UpsertProvider", "RemoveProvider", "AbortTransfer", "AcceptAssignments", "RemoveRaftMember"],
        ADMINS,
    ),
    (
        ADMIN,
        &["CoordinatorStatus", "ListShardStatuses", "ListDomainStatuses", "ListClusterBindings"],
        READERS,
    ),
    (ADMIN, &["ListQuotaStatuses", "ListProviderStatuses", "ListTransfers", "ListFleetShortfalls"], READERS),
    (ADMIN, &["ListAssignmentDrift", "ListRaftMembers"], READERS),
    PeerService::ACCESS,
    ("grpc.health.v1.Health", &["Check", "Watch"], Role::ALL),
    ("grpc.reflection.v1.ServerReflection", &["ServerReflectionInfo"], READERS),
    ("grpc.reflection.v1alpha.ServerReflection", &["ServerReflectionInfo"], READERS),
];
