//! What a reader who is limited to some clusters may see.
//!
//! Each request is limited to one of the reader's clusters, and what its answer says about another cluster is removed. The
//! dashboard does that for its users, and a shard for a cluster's operator.

use std::collections::BTreeSet;

use crate::v1alpha1 as wire;

/// The breakers that concern a whole shard. The messages of the others may name any cluster.
const SHARD_WIDE: [&str; 4] = ["paused", "dry_run", "fenced", "provider_down"];
/// How a shard begins to state a limit of the fleet. The limit and the fleet's use follow. Older shards, and the
/// operators' messages that quote a shard, have no `NoteKind`.
const FLEET_LIMIT: &str = "the fleet policy limits this shard";

/// The ids of the clusters that a reader may see.
#[derive(Debug, Clone)]
pub struct Scope(pub BTreeSet<String>);

impl Scope {
    fn hides(&self, cluster: &str) -> bool {
        !cluster.is_empty() && !self.0.contains(cluster)
    }

    /// Shards write `of cluster ID`, `to cluster ID` or `in cluster ID`. An id has no space.
    fn redact(&self, text: &mut String) {
        // Only ASCII letters change, so the position holds for `text`.
        if let Some(at) = text.to_ascii_lowercase().find(FLEET_LIMIT) {
            text.replace_range(at + FLEET_LIMIT.len().., "'s machines");
        }
        let mut words = Vec::from_iter(text.split(' ').map(str::to_owned));
        for at in 2..words.len() {
            let id = words[at].trim_end_matches([',', ';', ':', '.']);
            if matches!(&*words[at - 2], "of" | "to" | "in") && words[at - 1] == "cluster" && self.hides(id) {
                words[at] = format!("cluster{}", &words[at][id.len()..]);
                "another".clone_into(&mut words[at - 1]);
            }
        }
        *text = words.join(" ");
    }

    fn hide_need(&self, need: &mut Option<wire::NeedRef>) -> bool {
        need.take_if(|need| self.hides(&need.cluster_id)).is_some()
    }
}

/// A request that can be limited to one cluster.
pub trait Scoped {
    /// Its response.
    type Response;

    /// The field that selects a cluster. A request without one is not sent for a limited reader.
    fn cluster(&mut self) -> Option<&mut String> {
        None
    }

    /// Removes what the answer for one cluster says about those outside `scope`.
    fn redact(&self, _answer: &mut Self::Response, _scope: &Scope) {}
}

fn only(ids: &mut Vec<String>) -> Option<&mut String> {
    ids.resize(1, String::new());
    ids.first_mut()
}

impl Scoped for wire::GetHistoryRequest {
    type Response = wire::GetHistoryResponse;
}

impl Scoped for wire::ListDomainsRequest {
    type Response = wire::ListDomainsResponse;
}

impl Scoped for wire::GetStatusRequest {
    type Response = wire::GetStatusResponse;

    fn redact(&self, status: &mut wire::GetStatusResponse, scope: &Scope) {
        (status.totals, status.sessions, status.policy) = (None, 0, None);
        status.breakers.retain(|breaker| SHARD_WIDE.contains(&&*breaker.cause));
        status.problems.retain(|problem| scope.0.contains(&problem.cluster_id));
    }
}

impl Scoped for wire::ListSessionsRequest {
    type Response = wire::ListSessionsResponse;

    fn cluster(&mut self) -> Option<&mut String> {
        Some(&mut self.cluster_id)
    }

    fn redact(&self, answer: &mut wire::ListSessionsResponse, scope: &Scope) {
        let policies = answer.sessions.iter_mut().filter_map(|row| row.policy.as_mut());
        policies.for_each(|policy| scope.redact(&mut policy.restraint));
    }
}

impl Scoped for wire::GetCostHistoryRequest {
    type Response = wire::GetCostHistoryResponse;

    fn cluster(&mut self) -> Option<&mut String> {
        only(&mut self.cluster_ids)
    }
}

impl Scoped for wire::GetComparisonRequest {
    type Response = wire::GetComparisonResponse;

    fn cluster(&mut self) -> Option<&mut String> {
        Some(&mut self.cluster_id)
    }
}

impl Scoped for wire::GetCostRequest {
    type Response = wire::GetCostResponse;

    fn cluster(&mut self) -> Option<&mut String> {
        Some(&mut self.filter.get_or_insert_default().cluster_id)
    }

    fn redact(&self, answer: &mut wire::GetCostResponse, _: &Scope) {
        answer.commitments.clear();
    }
}

impl Scoped for wire::ListWorkloadsRequest {
    type Response = wire::ListWorkloadsResponse;

    fn cluster(&mut self) -> Option<&mut String> {
        only(&mut self.cluster_ids)
    }

    fn redact(&self, answer: &mut wire::ListWorkloadsResponse, scope: &Scope) {
        let groups = answer.workloads.iter_mut().flat_map(|row| &mut row.pending);
        groups.for_each(|group| scope.redact(&mut group.message));
    }
}

impl Scoped for wire::ListNeedsRequest {
    type Response = wire::ListNeedsResponse;

    fn cluster(&mut self) -> Option<&mut String> {
        Some(&mut self.cluster_id)
    }

    fn redact(&self, answer: &mut wire::ListNeedsResponse, scope: &Scope) {
        let is_search = !self.text.is_empty() && self.fingerprint_prefix.is_empty();
        answer.needs.retain_mut(|row| {
            let messages = row.obstacle.iter_mut().map(|obstacle| (obstacle.kind(), &mut obstacle.message));
            let mut is_whole = true;
            for (kind, text) in
                messages.chain(row.view.iter_mut().map(|view| (view.note_kind(), &mut view.note)))
            {
                let whole = text.clone();
                if kind == wire::NoteKind::FleetLimit {
                    FLEET_LIMIT.clone_into(text);
                }
                scope.redact(text);
                is_whole &= whole == *text;
            }
            // The shard searched the whole text, so a match would give away what was removed.
            !is_search || is_whole
        });
    }
}

impl Scoped for wire::ListMachinesRequest {
    type Response = wire::ListMachinesResponse;

    fn cluster(&mut self) -> Option<&mut String> {
        Some(&mut self.filter.get_or_insert_default().cluster_id)
    }

    fn redact(&self, answer: &mut wire::ListMachinesResponse, scope: &Scope) {
        for row in &mut answer.machines {
            scope.redact(&mut row.cause);
            // A machine that is being preempted is claimed by its next cluster.
            if scope.hide_need(&mut row.need) {
                row.effective_cost = None;
            }
        }
    }
}

impl Scoped for wire::ListActionsRequest {
    type Response = wire::ListActionsResponse;

    fn cluster(&mut self) -> Option<&mut String> {
        Some(&mut self.filter.get_or_insert_default().cluster_id)
    }

    fn redact(&self, answer: &mut wire::ListActionsResponse, scope: &Scope) {
        // Whether a search finds a preemption would give away the name of its victim, or of its preemptor.
        if self.filter.as_ref().is_some_and(|filter| !filter.text.is_empty()) {
            let preemptor = |record: &wire::ActionRecord| {
                record.need.as_ref().is_some_and(|need| scope.hides(&need.cluster_id))
            };
            answer.actions.retain(|record| !scope.hides(&record.cluster_id) && !preemptor(record));
        }
        answer.actions.retain(|record| record.kind != "Policy");
        answer.evicted = 0;
        for record in &mut answer.actions {
            scope.redact(&mut record.detail);
            scope.redact(&mut record.why);
            if scope.hides(&record.cluster_id) {
                record.cluster_id.clear();
                record.node.clear();
                (record.victim_interruption_penalty, record.victim_reclamation_penalty) = (None, None);
            }
            if scope.hide_need(&mut record.need) {
                (record.shape, record.alternatives, record.purpose) = (None, Vec::new(), String::new());
                record.chosen.iter_mut().for_each(|offer| offer.effective_cost = None);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_keeps_only_the_names_of_the_readers_clusters() {
        let mut text = "machines of cluster west are kept, as that cluster is silent; joins to cluster east, or to cluster north; done".to_owned();
        Scope(["east".to_owned()].into()).redact(&mut text);
        assert_eq!(
            text,
            "machines of another cluster are kept, as that cluster is silent; joins to cluster east, or to another cluster; done"
        );
    }

    #[test]
    fn a_message_keeps_the_clusters_own_limit_but_not_the_fleets() {
        let redacted = |rule: &str| {
            let policy = Some(wire::ClusterPolicy { restraint: rule.to_owned(), ..Default::default() });
            let sessions = vec![wire::SessionRow { policy, ..Default::default() }];
            let mut answer = wire::ListSessionsResponse { sessions, ..Default::default() };
            wire::ListSessionsRequest::default().redact(&mut answer, &Scope(BTreeSet::new()));
            answer.sessions.remove(0).policy.unwrap().restraint
        };
        let own = "the fleet policy limits this cluster to 3 machines, and it has 3 machines";
        assert_eq!(redacted(own), own);
        assert_eq!(
            redacted(
                "The fleet policy limits this shard's on-demand and spot hosts to 7 machines, and it has 7"
            ),
            "The fleet policy limits this shard's machines"
        );
    }

    #[test]
    fn the_policy_file_and_its_records_are_hidden() {
        let scope = Scope(["east".to_owned()].into());
        let mut status =
            wire::GetStatusResponse { policy: Some(wire::PolicyStatus::default()), ..Default::default() };
        wire::GetStatusRequest {}.redact(&mut status, &scope);
        assert_eq!(status.policy, None);
        let record = |kind: &str| wire::ActionRecord { kind: kind.to_owned(), ..Default::default() };
        let actions = vec![record("Policy"), record("Provision")];
        let mut answer = wire::ListActionsResponse { actions, ..Default::default() };
        wire::ListActionsRequest::default().redact(&mut answer, &scope);
        assert_eq!(answer.actions, [record("Provision")]);
    }
}
