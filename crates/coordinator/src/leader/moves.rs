//! Moves a cluster, with its bound machines, from one shard to another.
//!
//! Ownership passes as a record with a generation, which shards keep on disk and list in every report. The old shard
//! writes the next generation when it has stopped acting for the cluster. The leader passes the highest record on, to
//! the new owner only when no other shard claims the cluster. So any leader can finish a move that has begun.

use std::collections::BTreeSet;

use bigfleet_proto::v1alpha1::ClusterOwner;
use bigfleet_types::ShardId;

use super::claims::{Claim, Clusters, Record};
use super::memory::{Leader, Peer};
use super::report::MOVES_CLUSTERS;
use crate::state::command::{BindClusters, UnbindCluster};
use crate::state::{Command, Refusal, RefusalKind, State, check_id, provider_list};

fn rebind(state: &State, cluster: &str, to: &str) -> Vec<Command> {
    let unbind = Command::UnbindCluster(UnbindCluster { cluster: cluster.to_owned() });
    let bind =
        Command::BindClusters(BindClusters { shard: to.to_owned(), clusters: vec![cluster.to_owned()] });
    match state.binding(cluster) {
        Some(bound) if bound.as_str() == to => Vec::new(),
        Some(_) => vec![unbind, bind],
        None => vec![bind],
    }
}

impl Peer {
    /// Whether its report shows every cluster that it claims. It has a revision only after its first List.
    fn lists_all_clusters(&self) -> bool {
        self.current && self.revision != 0 && !self.has_unwritten_changes && !self.provisional
    }
}

impl Leader {
    /// Orders a cluster's move to the shard `to`, and returns the commands to commit, in order. Repeat it after a
    /// change of leader, until [`Self::move_step`] is `operator` or `done`.
    ///
    /// # Errors
    /// `NotFound` for an unknown cluster or shard. `Aborted` while the state is held, or if the shards use different
    /// providers or one of them does not support moves.
    pub fn move_cluster(&mut self, state: &State, cluster: &str, to: &str) -> Result<Vec<Command>, Refusal> {
        check_id("cluster id", cluster)?;
        check_id("shard id", to)?;
        let unknown = |what: String| RefusalKind::NotFound.because(what);
        let target = state
            .shard(to)
            .ok_or_else(|| unknown(format!("shard {to} is not registered; see list-shards")))?;
        let bound = state.binding(cluster);
        let is_listed = |(id, peer): (&ShardId, &Peer)| {
            peer.clusters.claim(id, cluster).is_some()
                || peer.clusters.refused.contains_key(cluster)
                || peer.clusters.records.contains_key(cluster)
        };
        if bound.is_none() && !self.registered_peers(state).any(is_listed) {
            return Err(unknown(format!(
                "no shard knows cluster {cluster}; check its name with list-clusters, or if its shard was \
                 removed, first point its operator at {to}"
            )));
        }
        let refuse = |problem: String| Err(RefusalKind::Aborted.because(problem));
        if state.is_held() {
            return refuse("clusters do not move after a restore; run accept-assignments first".to_owned());
        }
        let claimants = self.claimants(state, cluster, to).map(|(id, _)| id);
        for id in bound.into_iter().chain(claimants).map(ShardId::as_str).chain([to]) {
            if self.peer(state, id).is_some_and(|peer| !peer.can(MOVES_CLUSTERS)) {
                return refuse(format!(
                    "shard {id} runs a release that cannot move clusters; upgrade it first"
                ));
            }
            if state.shard(id).is_some_and(|shard| {
                !provider_list::includes(&target.provider_address, &shard.provider_address)
            }) {
                return refuse(format!(
                    "shards {id} and {to} have different --provider-addr or --provider values, so {to} could not \
                     manage the cluster's machines; choose a shard with the same providers and names"
                ));
            }
        }
        let target = ShardId::trusted(to);
        if self.moves.ordered.insert(cluster.to_owned(), target.clone()).as_ref() != Some(&target) {
            self.moves.unconfirmed.insert(cluster.to_owned(), target);
        }
        Ok(rebind(state, cluster, to))
    }

    /// The commands that bind each moved cluster to the shard which has it. A backup may be older than the move.
    pub(super) fn bindings_of_moved_clusters(&self, state: &State) -> Vec<Command> {
        let moved = self.moves.newest.iter().filter(|(_, (_, owner))| state.has_shard(owner));
        moved.flat_map(|(cluster, (_, owner))| rebind(state, cluster, owner)).collect()
    }

    /// What keeps a cluster from being served by the shard that it is bound to, and the shard that must act: `release`,
    /// `adoption`, `operator` or `done`. `None` if the cluster is not bound.
    #[must_use]
    pub fn move_step(&self, state: &State, cluster: &str) -> Option<(&'static str, String)> {
        let bound = state.binding(cluster)?;
        let others = self.claimants(state, cluster, bound.as_str()).max_by_key(|(_, claim)| *claim);
        let newest = self.moves.newest.get(cluster).map(|(_, owner)| owner.as_str());
        let holder = newest.filter(|owner| *owner != bound.as_str() && state.has_shard(owner));
        if let Some(other) = others.map(|(id, _)| id.as_str()).or(holder) {
            return Some(("release", other.to_owned()));
        }
        if self.moves.unconfirmed.contains_key(cluster) {
            return Some(("adoption", bound.to_string()));
        }
        let own = self.peer(state, bound.as_str()).map(|peer| &peer.clusters);
        let has_record =
            |own: &Clusters| own.records.get(cluster).is_some_and(|(_, id)| id == bound.as_str());
        let needs_record = newest.is_some() || self.is_ordered(cluster, bound);
        Some(
            match own.filter(|own| has_record(own) || !needs_record).and_then(|own| own.claim(bound, cluster))
            {
                Some(Claim::Connected) => ("done", String::new()),
                Some(Claim::Silent) => ("operator", String::new()),
                Some(Claim::Machines) | None => {
                    match self.unheard(state).filter(|_| newest != Some(bound.as_str())) {
                        Some(silent) => ("release", silent.to_string()),
                        None => ("adoption", bound.to_string()),
                    }
                }
            },
        )
    }

    /// [`Self::move_step`] if a move of the cluster has been ordered or recorded and its machines have not arrived.
    pub(crate) fn unfinished_move(&self, state: &State, cluster: &str) -> Option<(&'static str, String)> {
        let has_moved = self.moves.ordered.contains_key(cluster) || self.moves.newest.contains_key(cluster);
        has_moved.then(|| self.move_step(state, cluster))?.filter(|(step, _)| *step != "done")
    }

    fn is_ordered(&self, cluster: &str, to: &ShardId) -> bool {
        self.moves.ordered.get(cluster) == Some(to)
    }

    /// The shards other than `except` that claim a cluster.
    fn claimants<'a>(
        &'a self,
        state: &'a State,
        cluster: &'a str,
        except: &'a str,
    ) -> impl Iterator<Item = (&'a ShardId, Claim)> {
        let others = self.registered_peers(state).filter(move |(id, _)| id.as_str() != except);
        others.filter_map(move |(id, peer)| Some((id, peer.clusters.claim(id, cluster)?)))
    }

    /// A shard that may claim clusters of which this leader does not know.
    fn unheard<'a>(&self, state: &'a State) -> Option<&'a ShardId> {
        let is_heard = |peer: &Peer| peer.lists_all_clusters() || !peer.can(MOVES_CLUSTERS);
        state.shards().map(|(id, _)| id).find(|id| !self.peer(state, id.as_str()).is_some_and(is_heard))
    }

    /// The records that a shard must write.
    pub(super) fn cluster_owners(&self, state: &State, id: &ShardId) -> Vec<ClusterOwner> {
        // A record in its memory that the report lacks could be contradicted here.
        let Some(peer) =
            self.peers.get(id).filter(|peer| peer.can(MOVES_CLUSTERS) && !peer.has_unwritten_changes)
        else {
            return Vec::new();
        };
        let Clusters { connected, silent, unserved, refused, records, .. } = &peer.clusters;
        let listed =
            connected.iter().chain(silent).chain(unserved).chain(refused.keys()).chain(records.keys());
        // Nearly all clusters are where they have always been, which one lookup shows.
        let listed = listed.filter(|cluster| {
            state.binding(cluster) != Some(id)
                || refused.contains_key(*cluster)
                || self.moves.newest.contains_key(*cluster)
        });
        let arriving =
            self.moves.newest.iter().filter(|(_, (_, owner))| owner == id.as_str()).map(|(c, _)| c);
        let ordered = self.moves.ordered.iter().filter(|(_, to)| *to == id).map(|(cluster, _)| cluster);
        let clusters: BTreeSet<&String> = listed.chain(arriving).chain(ordered).collect();
        let owner = |cluster: &String| {
            let (generation, shard_id) = self.next_record(state, id, peer, cluster)?;
            let shard_address = state.shard(&shard_id).map(|shard| shard.address.clone()).unwrap_or_default();
            Some(ClusterOwner { cluster_id: cluster.clone(), shard_id, generation, shard_address })
        };
        clusters.into_iter().filter_map(owner).collect()
    }

    fn next_record(&self, state: &State, id: &ShardId, peer: &Peer, cluster: &str) -> Option<Record> {
        let newest = self.moves.newest.get(cluster);
        let is_alone = || self.claimants(state, cluster, id.as_str()).next().is_none();
        if let Some(newest) = newest.filter(|newest| Some(*newest) > peer.clusters.records.get(cluster)) {
            return (newest.1 != id.as_str() || is_alone()).then(|| newest.clone());
        }
        // The owner's address may have changed since the record was written.
        if let Some((newest, redirect)) = newest.zip(peer.clusters.redirects.get(cluster))
            && state.shard(&newest.1).is_some_and(|owner| owner.address != *redirect)
        {
            return Some(newest.clone());
        }
        let bound = state.binding(cluster)?;
        let target = self.peer(state, bound.as_str()).filter(|target| target.can(MOVES_CLUSTERS))?;
        let (is_ordered, is_awaited) =
            (self.is_ordered(cluster, bound), target.clusters.refused.get(cluster));
        // Without the record of a shard that serves the cluster, only the reports of all shards show that none does.
        let is_abandoned = || {
            let cannot_tell =
                |owner: &String| self.peer(state, owner).is_some_and(|peer| !peer.can(MOVES_CLUSTERS));
            (is_ordered || is_awaited.is_some())
                && !is_awaited.is_some_and(cannot_tell)
                && newest.is_none_or(|(_, owner)| !state.has_shard(owner))
                && self.unheard(state).is_none()
                && self.claimants(state, cluster, bound.as_str()).all(|(_, claim)| claim == Claim::Machines)
        };
        let provider = |id: &ShardId| state.shard(id.as_str()).map(|shard| &shard.provider_address);
        let passes = match peer.clusters.claim(id, cluster) {
            _ if bound == id => is_abandoned() && is_alone(),
            _ if peer.provisional => false,
            _ if provider(bound)
                .zip(provider(id))
                .is_none_or(|(all, part)| !provider_list::includes(all, part)) =>
            {
                false
            }
            Some(Claim::Connected) => is_ordered,
            Some(Claim::Silent) => {
                is_ordered
                    || is_awaited.is_some()
                    || target.clusters.claim(bound, cluster) == Some(Claim::Connected)
            }
            Some(Claim::Machines) => is_abandoned(),
            None => false,
        };
        passes.then(|| (newest.map_or(0, |(generation, _)| *generation) + 1, bound.to_string()))
    }

    /// The clusters that a shard served before it lost its disk, as records of generation 0, and the records of
    /// those that have moved to other shards, whose machines may still carry its id.
    pub(super) fn clusters_to_restore(&self, state: &State, id: &ShardId) -> Vec<ClusterOwner> {
        let bound =
            state.shard(id.as_str()).into_iter().flat_map(|shard| &shard.clusters).map(|c| c.as_str());
        // A cluster that first reported while the coordinator was down has no binding.
        let unserved = self.peers.get(id).into_iter().flat_map(|peer| &peer.clusters.unserved);
        let unbound = unserved.map(String::as_str).filter(|cluster| state.binding(cluster).is_none());
        let is_free = |cluster: &&str| {
            self.claimants(state, cluster, id.as_str()).all(|(_, claim)| claim == Claim::Machines)
                && self.moves.newest.get(*cluster).is_none_or(|(_, owner)| !state.has_shard(owner))
        };
        let owner = |cluster: &str| ClusterOwner {
            cluster_id: cluster.to_owned(),
            shard_id: id.to_string(),
            ..ClusterOwner::default()
        };
        let elsewhere = self.moves.newest.iter().filter(|(_, (_, owner))| owner != id.as_str());
        let elsewhere = elsewhere.filter_map(|(cluster, (generation, owner))| {
            Some(ClusterOwner {
                cluster_id: cluster.clone(),
                shard_id: owner.clone(),
                generation: *generation,
                shard_address: state.shard(owner)?.address.clone(),
            })
        });
        bound.chain(unbound).filter(is_free).map(owner).chain(elsewhere).collect()
    }
}
