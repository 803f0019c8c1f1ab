//! The interface between the controller and the reasons to remove a node.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::node_usage::KeptFor;
use bigfleet_types::UnixNanos;

use super::budgets::backoff;
use super::context::DisruptionContext;
use super::holds::Scope;
use super::lifecycle::Lifecycle;
use super::obstacle::{MAX_REQUESTS, Obstacle};
use super::replacement_request::{Load, Purpose, ReplacementRequest};
use crate::placement::model::cluster::NodeState;
use crate::placement::model::machines::Machine;
use crate::placement::model::pools::PoolState;
use crate::placement::model::reason::Reason;
use crate::placement::pools::Statuses;
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::topology::repel_across_nodes;

/// What the shard may do with a machine that has joined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Disposition {
    /// It stays, for this reason.
    Keep(String),
    /// It stays until someone acts, for this reason.
    Kept(KeptFor, String),
    /// It stays only for headroom, as described.
    Spare(String),
    /// Its node has no pod to evict.
    Empty,
    /// Its node's pods may be evicted, and fit on nodes that stay.
    Movable,
    /// Its node is cordoned and has been emptied.
    Drained,
    /// Its node is dead, for this reason.
    Failed(String),
}

/// A machine whose state or node has changed.
#[derive(Debug, Clone, Copy)]
pub(super) struct MachineCandidate<'a> {
    pub(super) machine: &'a Machine,
    pub(super) node: Option<&'a NodeState>,
    /// Whether a pending or moving pod is expected on the node.
    pub(super) expects_pods: bool,
}

/// A healthy node with pods, in a scan.
#[derive(Debug)]
pub(super) struct NodeCandidate<'a> {
    pub(super) node: &'a NodeState,
    /// Why it must be replaced, if it must.
    pub(super) due: Option<Reason>,
    /// What a protection or an earlier method has found against its removal.
    pub(super) blocked: Option<Obstacle>,
}

impl NodeCandidate<'_> {
    /// Whether only the lack of room keeps it, and it is not replaced anyway.
    pub(super) fn may_be_cheaper(&self) -> bool {
        self.due.is_none() && self.blocked.as_ref().is_some_and(Obstacle::is_lack_of_room)
    }
}

/// Whether machines were requested in one pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Requested {
    Yes,
    /// A later scan may request them there.
    NotYet,
    /// The shard has had none for such a request.
    Refused,
    /// The pods cannot run there.
    Impossible,
}

/// The state that methods share during a scan.
#[derive(Debug)]
pub(super) struct Planner<'a, 'p> {
    pub(super) context: DisruptionContext<'a>,
    pub(super) builder: RequirementBuilder<'a>,
    pub(super) statuses: &'p Statuses,
    pub(super) simulation: &'p mut Simulation<'a>,
    pub(super) lifecycle: &'p mut Lifecycle,
    /// The label keys whose values in the fleet may be all that a request lacked.
    pub(super) label_keys: &'p mut BTreeSet<String>,
    /// The candidates that were in `Offers::finishing` before this scan.
    pub(super) were_finishing: BTreeSet<Arc<str>>,
    /// When all nodes are scanned again, unless the cluster changes first. A method may bring it forward.
    pub(super) next_pass: &'p mut UnixNanos,
}

impl<'a> Planner<'a, '_> {
    /// The candidates whose pods have not changed for a while. A machine that is bought for pods which still change may
    /// be the wrong one when it has joined.
    pub(super) fn stable(&mut self, candidates: &[&mut NodeCandidate<'a>]) -> Vec<&'a NodeState> {
        let context = self.context;
        let stable_at = |node: &NodeState| node.pods_changed.after(context.config.replace_after);
        let nodes = candidates.iter().map(|candidate| candidate.node);
        let (stable, changing): (Vec<_>, Vec<_>) = nodes
            .filter(|node| self.is_free(node) && self.pool_may_save(node))
            .partition(|node| stable_at(node) <= context.now);
        *self.next_pass = changing.into_iter().map(stable_at).fold(*self.next_pass, Ord::min);
        stable
    }

    /// Whether the last replacements of a node's pool for their cost have failed.
    pub(super) fn is_paused(&self, node: &NodeState) -> bool {
        let rollout = self.context.rollout(&node.name, Reason::Cheaper);
        backoff(&self.lifecycle.offers.holds, self.context.now, &rollout).is_some()
    }

    /// Whether a node is part of no disruption.
    pub(super) fn is_free(&self, node: &NodeState) -> bool {
        let offers = &self.lifecycle.offers;
        !offers.is_destination(self.context, &node.name) && offers.disruptions.of(&node.name).is_none()
    }

    /// Whether machines may be requested to save money. A node that is about to be uncordoned may have room for the pods.
    pub(super) fn may_save(&self) -> bool {
        self.free_number().is_some()
            && !self.lifecycle.evictions.awaits_uncordon(self.context.now)
            && self.lifecycle.offers.admit(self.context, "", Reason::Cheaper).is_ok()
    }

    /// Whether a node's pool and its budgets let it be replaced to save money.
    pub(super) fn pool_may_save(&self, node: &NodeState) -> bool {
        self.lifecycle.offers.admit(self.context, &node.name, Reason::Cheaper).is_ok()
    }

    /// A number that no open request has, or `None` if too many are open.
    pub(super) fn free_number(&self) -> Option<usize> {
        let open = || self.lifecycle.offers.disruptions.purchases();
        (1..=MAX_REQUESTS).find(|number| open().all(|purchase| purchase.request.number != *number))
    }

    /// The builders of the pools that may buy for pending pods and that `wanted` accepts, the highest weight first. A
    /// cluster without pools has one builder.
    pub(super) fn builders(&self, wanted: impl Fn(&PoolState) -> bool) -> Vec<RequirementBuilder<'a>> {
        if !self.builder.pools.were_used {
            return vec![self.builder];
        }
        self.builder
            .pools
            .valid
            .iter()
            .filter(|pool| wanted(pool))
            .map(|pool| self.builder.in_pool(pool))
            .collect()
    }

    /// Requests cheaper machines for a load in its own pool, or in any if it has none. Returns whether it did.
    pub(super) fn request_cheaper(&mut self, load: &Load<'a>) -> bool {
        let is_own =
            |pool: &PoolState| !pool.spec.is_static && load.pool.is_none_or(|own| *own == *pool.spec.name);
        for builder in self.builders(is_own) {
            match self.request(builder, load) {
                Requested::Yes => return true,
                Requested::NotYet => return false,
                Requested::Refused | Requested::Impossible => {}
            }
        }
        if load.purpose == Purpose::Merge {
            let nodes = Vec::from_iter(load.nodes.iter().map(|node| node.name.clone()));
            self.lifecycle.offers.holds.refuse_merge(self.context.now, &nodes, load.parts.len());
        }
        false
    }

    /// Requests machines for a load in the builder's pool.
    pub(super) fn request(&mut self, builder: RequirementBuilder<'a>, load: &Load<'a>) -> Requested {
        if !load.ask(self.builder, self.label_keys) {
            *self.next_pass = self.context.now;
            return Requested::NotYet;
        }
        let request = match self.build_request(builder, load) {
            Ok(_) if self.competes_for_domain(load) => return Requested::NotYet,
            Ok(request) => request,
            Err(why) => return why,
        };
        self.lifecycle.request(
            self.context,
            load.nodes.iter().map(|node| node.name.clone()).collect(),
            request,
        );
        Requested::Yes
    }

    /// Whether anti-affinity keeps a pod of the load out of the zone, or other domain, of a pod whose node is being
    /// replaced. Neither request knows where the other's machine will be, so both could get the same zone.
    fn competes_for_domain(&self, load: &Load<'a>) -> bool {
        let cluster = self.context.cluster;
        let replacements = self.lifecycle.offers.disruptions.all().filter(|record| record.is_replacement());
        let sources = replacements.flat_map(|record| &record.sources);
        let mut others = sources
            .filter_map(|(name, _)| cluster.nodes.get(name))
            .flat_map(|node| cluster.workload_pods(node));
        let own = Vec::from_iter(load.nodes.iter().flat_map(|node| cluster.workload_pods(node)));
        others.any(|other| own.iter().any(|pod| repel_across_nodes(cluster, &pod.pod.spec, &other.pod.spec)))
    }

    fn build_request(
        &mut self,
        builder: RequirementBuilder<'a>,
        load: &Load<'a>,
    ) -> Result<ReplacementRequest, Requested> {
        let (number, holds) =
            (self.free_number().ok_or(Requested::NotYet)?, &mut self.lifecycle.offers.holds);
        let pool = builder.pool.map(|pool| pool.spec.name.clone());
        // The node's refusal may be that of the request with its preferences.
        let own = match load.nodes[..] {
            [node] if !load.is_relaxed => Some(Scope::Request(node.name.clone(), pool)),
            _ => None,
        };
        // Finding the requirements reads other nodes, so it is done once per node and refusal, not in every scan.
        if own.as_ref().is_some_and(|own| holds.is_refused(own, &load.demand)) {
            return Err(Requested::Refused);
        }
        self.simulation.vacated.extend(load.nodes.iter().map(|node| &*node.name));
        let request = ReplacementRequest::new(self.simulation, builder, load, number);
        for node in &load.nodes {
            self.simulation.vacated.remove(&*node.name);
        }
        let request = request.ok_or(Requested::Impossible)?;
        if let Some(own) = own {
            holds.share_refusal(request.scope(), own, &load.demand);
        }
        if holds.is_refused(&request.scope(), &load.demand) { Err(Requested::Refused) } else { Ok(request) }
    }
}

/// One reason to remove a node. A method implements either `release`, or `selects` and `plan`.
pub(super) trait Method: Sync {
    /// Decides about a machine that needs no eviction, or returns `None` to leave it to the next method. It is
    /// called after every change, so it must not search other nodes in the usual case.
    fn release(&self, _: DisruptionContext<'_>, _: MachineCandidate<'_>) -> Option<Disposition> {
        None
    }

    /// Whether `plan` should get this node.
    fn selects(&self, _: &NodeCandidate<'_>) -> bool {
        false
    }

    /// Offers nodes, or prepares their removal. A node that is not offered goes on to the next method.
    fn plan<'a>(&self, _: &mut Planner<'a, '_>, _: Vec<&mut NodeCandidate<'a>>) {}
}
