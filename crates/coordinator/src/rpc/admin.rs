//! The service `CoordinatorAdmin`.

use std::sync::Arc;

use bigfleet_consensus::Leadership;
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_proto::v1alpha1::coordinator_admin_server::CoordinatorAdmin;
use bigfleet_proto::v1alpha1::domain_status_entry::State as DomainState;
use tonic::{Request, Response, Status};

use super::page;
use crate::node::Node;
use crate::state::{Applied, Command, command};
use crate::status;

/// Separates key and value in a page token. Neither can contain it.
const TOKEN_SEPARATOR: char = ' ';

const MOVE_ATTEMPTS: usize = 3;

type Reply<T> = Result<Response<T>, Status>;

#[derive(Debug)]
pub(super) struct Service(pub(super) Arc<Node>);

/// An empty filter matches every id.
fn matches(filter: &str, id: &str) -> bool {
    filter.is_empty() || filter == id
}

fn is_waiting(domain: &pb::DomainStatusEntry) -> bool {
    domain.state() != DomainState::Active
}

fn count(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}

#[tonic::async_trait]
impl CoordinatorAdmin for Service {
    async fn coordinator_status(
        &self,
        _: Request<pb::CoordinatorStatusRequest>,
    ) -> Reply<pb::CoordinatorStatusResponse> {
        let raft = self.0.replica.status();
        let own = raft.members.iter().find(|member| member.name == raft.name);
        let (role, leader) = match (&raft.leadership, own) {
            (Leadership::Leading { .. }, _) => ("leader", own.map(|own| (&own.name, &own.grpc_addr))),
            (Leadership::Following(leader), own) => {
                let role = if own.is_some_and(|own| own.voter) { "follower" } else { "learner" };
                (role, Some((&leader.name, &leader.grpc_addr)))
            }
            (Leadership::Unknown, Some(own)) if own.voter => ("candidate", None),
            (Leadership::Unknown, _) if raft.cluster_id.is_some() => ("learner", None),
            (Leadership::Unknown, _) => ("uninitialized", None),
        };
        let (leader, leader_address) =
            leader.map(|(name, addr)| (name.clone(), addr.clone())).unwrap_or_default();
        let (counts, leader_epoch, held) =
            self.0.replica.read(|machine| (machine.0.counts(), machine.0.epoch(), machine.0.is_held()));
        Ok(Response::new(pb::CoordinatorStatusResponse {
            replica: raft.name.clone(),
            role: role.to_owned(),
            leader,
            leader_address,
            group_id: raft.cluster_id.map(|id| id.to_string()).unwrap_or_default(),
            raft_term: raft.term,
            leader_epoch,
            last_log_index: raft.last_log_index,
            applied_index: raft.applied_index,
            snapshot_index: raft.snapshot_index,
            voters: count(raft.members.iter().filter(|member| member.voter).count()),
            shards: count(counts.shards),
            clusters: count(counts.clusters),
            domains: count(counts.domains),
            shards_awaiting_acceptance: if held { count(counts.shards) } else { 0 },
            version: env!("CARGO_PKG_VERSION").to_owned(),
            now_unix_ns: self.0.now().0,
        }))
    }

    async fn list_shard_statuses(
        &self,
        request: Request<pb::ListShardStatusesRequest>,
    ) -> Reply<pb::ListShardStatusesResponse> {
        let mut shards = self.0.lead(|leader, state, now| leader.shards(state, now))?;
        shards.retain(|shard| matches(&request.get_ref().shard_id, &shard.shard_id));
        Ok(Response::new(pb::ListShardStatusesResponse { shards }))
    }

    async fn assign_domains(
        &self,
        request: Request<pb::AssignDomainsRequest>,
    ) -> Reply<pb::AssignDomainsResponse> {
        let pb::AssignDomainsRequest { shard_id: shard, domains, force } = request.into_inner();
        self.0
            .write(Command::AssignDomains(command::AssignDomains { shard, domains: domains.clone(), force }))
            .await?;
        // Without a check of leadership: the write has happened, and must not be reported as failed.
        let waiting = self.0.replica.read(|machine| {
            domains
                .iter()
                .filter_map(|domain| machine.0.domain(&domain.key, &domain.value))
                .filter(is_waiting)
                .collect()
        });
        Ok(Response::new(pb::AssignDomainsResponse { waiting }))
    }

    async fn unassign_domains(
        &self,
        request: Request<pb::UnassignDomainsRequest>,
    ) -> Reply<pb::UnassignDomainsResponse> {
        let pb::UnassignDomainsRequest { domains, force } = request.into_inner();
        self.0.write(Command::UnassignDomains(command::UnassignDomains { domains, force })).await?;
        Ok(Response::new(pb::UnassignDomainsResponse {}))
    }

    async fn list_domain_statuses(
        &self,
        request: Request<pb::ListDomainStatusesRequest>,
    ) -> Reply<pb::ListDomainStatusesResponse> {
        let pb::ListDomainStatusesRequest { shard_id, waiting_only, page_size, page_token } =
            request.into_inner();
        self.0.check_leader()?;
        let after = page_token.split_once(TOKEN_SEPARATOR);
        if after.is_none() && !page_token.is_empty() {
            return Err(Status::invalid_argument("page_token is not a next_page_token of this call"));
        }
        let (domains, next_page_token) = self.0.read(|state| {
            let wanted = state.domains(after).filter(|domain| {
                matches(&shard_id, &domain.shard_id) && (!waiting_only || is_waiting(domain))
            });
            page::take(wanted, page_size, |domain| format!("{}{TOKEN_SEPARATOR}{}", domain.key, domain.value))
        })?;
        Ok(Response::new(pb::ListDomainStatusesResponse { domains, next_page_token }))
    }

    async fn bind_cluster(&self, request: Request<pb::BindClusterRequest>) -> Reply<pb::BindClusterResponse> {
        let pb::BindClusterRequest { cluster_id, shard_id: shard, move_cluster } = request.into_inner();
        let mut conflict = None;
        // A report can bind the cluster to its old shard again between the two commands of a move.
        for _ in 0..if move_cluster { MOVE_ATTEMPTS } else { 1 } {
            let commands = if move_cluster {
                self.0
                    .lead(|leader, state, _| leader.move_cluster(state, &cluster_id, &shard))?
                    .map_err(status::refused)?
            } else {
                let (shard, clusters) = (shard.clone(), vec![cluster_id.clone()]);
                vec![Command::BindClusters(command::BindClusters { shard, clusters })]
            };
            conflict = None;
            for command in commands {
                if let Applied::Conflicts(mut conflicts) = self.0.write(command).await? {
                    conflict = conflicts.pop();
                }
            }
            if conflict.is_none() {
                break;
            }
        }
        match conflict {
            Some((cluster, owner)) => Err(Status::already_exists(format!(
                "cluster {cluster} is bound to shard {owner}; unbind it first, or use move-cluster"
            ))),
            None => Ok(Response::new(pb::BindClusterResponse {})),
        }
    }

    async fn unbind_cluster(
        &self,
        request: Request<pb::UnbindClusterRequest>,
    ) -> Reply<pb::UnbindClusterResponse> {
        let cluster = request.into_inner().cluster_id;
        self.0.write(Command::UnbindCluster(command::UnbindCluster { cluster })).await?;
        Ok(Response::new(pb::UnbindClusterResponse {}))
    }

    async fn list_cluster_bindings(
        &self,
        request: Request<pb::ListClusterBindingsRequest>,
    ) -> Reply<pb::ListClusterBindingsResponse> {
        let pb::ListClusterBindingsRequest { shard_id, page_size, page_token, cluster_id } =
            request.into_inner();
        let (bindings, next_page_token) = self.0.lead(|leader, state, _| {
            let conflicts = leader.conflicts(state);
            let wanted = state.clusters(Some(&page_token)).filter(|(cluster, shard)| {
                matches(&shard_id, shard.as_str()) && matches(&cluster_id, cluster.as_str())
            });
            let entries = wanted.map(|(cluster, shard)| {
                let step = if cluster_id.is_empty() {
                    leader.unfinished_move(state, cluster.as_str())
                } else {
                    leader.move_step(state, cluster.as_str())
                };
                let (step, waiting_for) = step.unwrap_or_default();
                pb::ClusterBindingEntry {
                    cluster_id: cluster.to_string(),
                    shard_id: shard.to_string(),
                    conflicting_shards: conflicts.get(cluster.as_str()).cloned().unwrap_or_default(),
                    move_step: step.to_owned(),
                    waiting_for,
                }
            });
            page::take(entries, page_size, |entry| entry.cluster_id.clone())
        })?;
        Ok(Response::new(pb::ListClusterBindingsResponse { bindings, next_page_token }))
    }

    async fn set_quota(&self, request: Request<pb::SetQuotaRequest>) -> Reply<pb::SetQuotaResponse> {
        let pb::SetQuotaRequest { provider, region, per_shard } = request.into_inner();
        self.0.write(Command::SetQuota(pb::QuotaAllocation { provider, region, per_shard })).await?;
        Ok(Response::new(pb::SetQuotaResponse {}))
    }

    async fn move_quota(&self, request: Request<pb::MoveQuotaRequest>) -> Reply<pb::MoveQuotaResponse> {
        let pb::MoveQuotaRequest {
            provider,
            region,
            from_shard_id: from,
            to_shard_id: to,
            count,
            expected_from_limit,
        } = request.into_inner();
        let step = command::MoveQuota { provider, region, from, to, count, expected_from_limit };
        self.0.write(Command::MoveQuota(step)).await?;
        Ok(Response::new(pb::MoveQuotaResponse {}))
    }

    async fn list_quota_statuses(
        &self,
        _: Request<pb::ListQuotaStatusesRequest>,
    ) -> Reply<pb::ListQuotaStatusesResponse> {
        Ok(Response::new(pb::ListQuotaStatusesResponse {
            slices: self.0.lead(|leader, state, _| leader.quotas(state))?,
        }))
    }

    async fn upsert_provider(
        &self,
        request: Request<pb::UpsertProviderRequest>,
    ) -> Reply<pb::UpsertProviderResponse> {
        self.0.write(Command::UpsertProvider(request.into_inner().provider.unwrap_or_default())).await?;
        Ok(Response::new(pb::UpsertProviderResponse {}))
    }

    async fn remove_provider(
        &self,
        request: Request<pb::RemoveProviderRequest>,
    ) -> Reply<pb::RemoveProviderResponse> {
        self.0
            .write(Command::RemoveProvider(command::RemoveProvider { name: request.into_inner().name }))
            .await?;
        Ok(Response::new(pb::RemoveProviderResponse {}))
    }

    async fn list_provider_statuses(
        &self,
        _: Request<pb::ListProviderStatusesRequest>,
    ) -> Reply<pb::ListProviderStatusesResponse> {
        let providers = self.0.lead(|leader, state, now| leader.providers(state, now))?;
        Ok(Response::new(pb::ListProviderStatusesResponse { providers }))
    }

    async fn list_transfers(&self, _: Request<pb::ListTransfersRequest>) -> Reply<pb::ListTransfersResponse> {
        let transfers = self.0.lead(|leader, state, now| leader.transfers(state, now))?;
        Ok(Response::new(pb::ListTransfersResponse { transfers }))
    }

    async fn abort_transfer(
        &self,
        request: Request<pb::AbortTransferRequest>,
    ) -> Reply<pb::AbortTransferResponse> {
        let pb::AbortTransferRequest { transfer_id, force } = request.into_inner();
        self.0
            .lead(|leader, state, now| leader.abort_transfer(state, now, &transfer_id, force))?
            .map_err(status::refused)?;
        tracing::info!(transfer = transfer_id, force, "transfer abort requested");
        Ok(Response::new(pb::AbortTransferResponse {}))
    }

    async fn list_fleet_shortfalls(
        &self,
        request: Request<pb::ListFleetShortfallsRequest>,
    ) -> Reply<pb::ListFleetShortfallsResponse> {
        let shortfalls =
            self.0.lead(|leader, state, now| leader.shortfalls(state, now, &request.get_ref().shard_id))?;
        Ok(Response::new(pb::ListFleetShortfallsResponse { shortfalls }))
    }

    async fn list_assignment_drift(
        &self,
        request: Request<pb::ListAssignmentDriftRequest>,
    ) -> Reply<pb::ListAssignmentDriftResponse> {
        let mut shards = self.0.lead(|leader, state, _| leader.drift(state))?;
        shards.retain(|entry| matches(&request.get_ref().shard_id, &entry.shard_id));
        Ok(Response::new(pb::ListAssignmentDriftResponse { shards }))
    }

    async fn accept_assignments(
        &self,
        request: Request<pb::AcceptAssignmentsRequest>,
    ) -> Reply<pb::AcceptAssignmentsResponse> {
        let pb::AcceptAssignmentsRequest { source, force } = request.into_inner();
        self.0.check_leader()?;
        // The generated getter would take an unknown source for the default one.
        let source =
            source.try_into().map_err(|_| Status::invalid_argument(format!("source {source} is unknown")))?;
        let (shards, commands) = self.0.lead(|leader, state, _| {
            (leader.drift(state), leader.accept_assignments(state, source, force))
        })?;
        for command in commands.map_err(status::refused)? {
            self.0.write(command).await?;
        }
        Ok(Response::new(pb::AcceptAssignmentsResponse { shards }))
    }

    async fn list_raft_members(
        &self,
        _: Request<pb::ListRaftMembersRequest>,
    ) -> Reply<pb::ListRaftMembersResponse> {
        self.0.check_leader()?;
        let mut raft = self.0.replica.status();
        raft.members.sort_by_key(|member| member.node_id);
        let members = raft.members.into_iter().map(|member| pb::RaftMemberEntry {
            node_id: member.node_id,
            leader: member.name == raft.name,
            name: member.name,
            raft_address: member.raft_addr,
            grpc_address: member.grpc_addr,
            voter: member.voter,
            reachable: member.reachable.unwrap_or(false),
            matched_index: member.matched_index.unwrap_or(0),
        });
        Ok(Response::new(pb::ListRaftMembersResponse { members: members.collect() }))
    }

    async fn remove_raft_member(
        &self,
        request: Request<pb::RemoveRaftMemberRequest>,
    ) -> Reply<pb::RemoveRaftMemberResponse> {
        self.0.check_leader()?;
        let pb::RemoveRaftMemberRequest { name, force } = request.into_inner();
        self.0.replica.remove_member(&name, force).await.map_err(status::failed)?;
        Ok(Response::new(pb::RemoveRaftMemberResponse {}))
    }
}
