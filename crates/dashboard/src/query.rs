//! The calls that the dashboard makes. All of them only read.

use bigfleet_net::limits::CALL_BYTES;
use bigfleet_proto::v1alpha1 as wire;
use bigfleet_proto::v1alpha1::coordinator_admin_client::CoordinatorAdminClient;
use bigfleet_proto::v1alpha1::coordinator_client::CoordinatorClient;
use bigfleet_proto::v1alpha1::shard_inspect_client::ShardInspectClient;
use bigfleet_proto::v1alpha1::workload_inspect_client::WorkloadInspectClient;
use futures::future::BoxFuture;
use tonic::transport::Channel;
use tonic::{Response, Status};

/// A request that knows its method.
pub(crate) trait Query: prost::Message + Clone + 'static {
    type Answer: prost::Message + Clone + Default + 'static;

    fn send(self, channel: Channel) -> BoxFuture<'static, Result<Response<Self::Answer>, Status>>;
}

/// A request to a shard.
pub(crate) trait ShardQuery: Query {
    /// A shard that lacks the method is left out with a note, and does not count as failing.
    const IS_OPTIONAL: bool;

    /// False before the shard's first cycle, when empty lists and zeros mean "unknown".
    fn is_computed(answer: &Self::Answer) -> bool;
}

macro_rules! queries {
    ($client:ident: $($method:ident($request:ident) -> $answer:ident,)*) => {$(
        impl Query for wire::$request {
            type Answer = wire::$answer;

            fn send(self, channel: Channel) -> BoxFuture<'static, Result<Response<Self::Answer>, Status>> {
                Box::pin(async move { $client::new(channel).max_decoding_message_size(CALL_BYTES).$method(self).await })
            }
        }
    )*};
}

macro_rules! shard_queries {
    ($client:ident, optional = $optional:literal: $($method:ident($request:ident) -> $answer:ident,)*) => {
        queries! { $client: $($method($request) -> $answer,)* }
        $(impl ShardQuery for wire::$request {
            const IS_OPTIONAL: bool = $optional;

            fn is_computed(answer: &Self::Answer) -> bool {
                answer.freshness.is_some_and(|freshness| freshness.computed)
            }
        })*
    };
}

shard_queries! { WorkloadInspectClient, optional = true:
    list_workloads(ListWorkloadsRequest) -> ListWorkloadsResponse,
    get_cost_history(GetCostHistoryRequest) -> GetCostHistoryResponse,
    get_comparison(GetComparisonRequest) -> GetComparisonResponse,
}

shard_queries! { ShardInspectClient, optional = false:
    get_status(GetStatusRequest) -> GetStatusResponse,
    get_history(GetHistoryRequest) -> GetHistoryResponse,
    get_cost(GetCostRequest) -> GetCostResponse,
    list_needs(ListNeedsRequest) -> ListNeedsResponse,
    list_machines(ListMachinesRequest) -> ListMachinesResponse,
    list_actions(ListActionsRequest) -> ListActionsResponse,
    list_sessions(ListSessionsRequest) -> ListSessionsResponse,
    list_domains(ListDomainsRequest) -> ListDomainsResponse,
}

queries! { CoordinatorAdminClient:
    coordinator_status(CoordinatorStatusRequest) -> CoordinatorStatusResponse,
    list_shard_statuses(ListShardStatusesRequest) -> ListShardStatusesResponse,
    list_domain_statuses(ListDomainStatusesRequest) -> ListDomainStatusesResponse,
    list_quota_statuses(ListQuotaStatusesRequest) -> ListQuotaStatusesResponse,
    list_provider_statuses(ListProviderStatusesRequest) -> ListProviderStatusesResponse,
    list_transfers(ListTransfersRequest) -> ListTransfersResponse,
    list_fleet_shortfalls(ListFleetShortfallsRequest) -> ListFleetShortfallsResponse,
    list_raft_members(ListRaftMembersRequest) -> ListRaftMembersResponse,
}

queries! { CoordinatorClient:
    list_shard_reports(ListShardReportsRequest) -> ListShardReportsResponse,
    list_domain_assignments(ListDomainAssignmentsRequest) -> ListDomainAssignmentsResponse,
}
