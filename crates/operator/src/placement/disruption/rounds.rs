//! Follows each workload from its evictions until the replacements are Ready, across all nodes that are being emptied.

use std::collections::BTreeMap;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::holds::{Harm, Holds};
use super::protection;
use crate::objects::Uid;
use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::objects::Scale;
use crate::placement::model::workloads::{Replicas, serves};

/// A replacement may take this many stall timeouts to become Ready: by default a Deployment's progress deadline.
pub(super) const READY_TIMEOUTS: u32 = 5;

/// The evictions of one workload whose replacements are awaited.
#[derive(Debug)]
struct Round {
    before: Replicas,
    /// Whether its controller was known, so that its absence means that the workload was deleted.
    had_scale: bool,
    pods: Vec<Uid>,
    /// Whether more pods may join it, because the previous round has ended well.
    is_proven: bool,
    /// When one of its pods was last running or terminating.
    active: UnixNanos,
}

impl Round {
    /// Whether none of its pods runs any more.
    fn is_evicted(&self, cluster: &Cluster) -> bool {
        self.pods.iter().filter_map(|uid| cluster.pods.get(uid)).all(|pod| pod.pod.deletion.is_some())
    }

    /// Whether an evicted pod could have been replaced by now, and is not. A webhook or a quota may be refusing new pods.
    fn awaits_creation(&self, cluster: &Cluster, workload: &str) -> bool {
        let is_stopping = |uid: &Uid| cluster.pods.get(uid).is_some_and(|pod| cluster.awaits_successor(pod));
        let most = cluster.workloads.scale(workload).map_or(u32::MAX, |scale| scale.replicas);
        Harm::NotCreated(self.before.live).persists(cluster, workload, most)
            && !self.pods.iter().any(is_stopping)
    }
}

#[derive(Debug, Default)]
pub(super) struct Rounds {
    open: BTreeMap<Uid, Round>,
    /// The workloads of which a replacement has become Ready while nodes are being emptied.
    proven: Vec<Uid>,
}

impl Rounds {
    pub(super) fn is_idle(&self) -> bool {
        self.open.is_empty()
    }

    pub(super) fn is_open(&self, workload: &str) -> bool {
        self.open.contains_key(workload)
    }

    pub(super) fn is_proven(&self, workload: &Uid) -> bool {
        self.proven.contains(workload)
    }

    /// Whether a workload's controller is known to have created a pod for each evicted one.
    pub(super) fn has_successors(&self, cluster: &Cluster, workload: &str) -> bool {
        let is_complete = |scale: &Scale| cluster.workloads.replicas(workload).live >= scale.replicas;
        cluster.workloads.scale(workload).is_some_and(|scale| {
            self.open.get(workload).is_none_or(|round| round.is_evicted(cluster) && is_complete(scale))
        })
    }

    /// Whether this pod could be evicted before the replacements of its workload's earlier ones are Ready.
    pub(super) fn has_more(&self, cluster: &Cluster, pod: &PodState) -> bool {
        self.allowed(cluster, pod, usize::MAX) > 0
    }

    /// Whether a round of the workload, or of another ReplicaSet of its Deployment, is open.
    pub(super) fn affects(&self, cluster: &Cluster, workload: &Uid) -> bool {
        cluster.workloads.family(workload).any(|one| self.is_open(one))
    }

    /// Ends the rounds whose replacements are Ready or overdue, and returns the overdue ones. `is_permitted` says
    /// whether a pod may still be evicted, and `is_moving` whether an evacuation has evicted a workload.
    pub(super) fn update(
        &mut self,
        context: DisruptionContext<'_>,
        holds: &mut Holds,
        is_permitted: impl Fn(&Uid) -> bool,
        is_moving: impl Fn(&Uid) -> bool,
    ) -> Vec<(Uid, Harm)> {
        let DisruptionContext { now, cluster, .. } = context;
        let mut overdue = Vec::new();
        self.proven.retain(&is_moving);
        self.open.retain(|workload, round| {
            let pods = || round.pods.iter().filter_map(|uid| cluster.pods.get(uid));
            let awaits_eviction = pods().any(|pod| pod.pod.deletion.is_none() && is_permitted(&pod.pod.uid));
            if awaits_eviction || pods().any(|pod| pod.is_leaving(now)) {
                round.active = now;
            }
            let scale = cluster.workloads.scale(workload).map(|scale| scale.replicas);
            let most = scale.unwrap_or(if round.had_scale { 0 } else { u32::MAX });
            let harms = [
                (Harm::NotCreated(round.before.live), 1),
                (Harm::NotReady(round.before.ready), READY_TIMEOUTS),
            ];
            match harms.into_iter().find(|(harm, _)| harm.persists(cluster, workload, most)) {
                _ if awaits_eviction => return true,
                None if self.proven.contains(workload) => {}
                // A workload that is scaled down loses its unready pods first, so that proves nothing.
                None if harms.iter().any(|(harm, _)| harm.persists(cluster, workload, u32::MAX)) => {}
                None => self.proven.push(workload.clone()),
                Some((harm, timeouts)) => {
                    if now.since(round.active) < context.config.drain_stall_timeout.saturating_mul(timeouts) {
                        return true;
                    }
                    // On a dead node every pod hangs, which says nothing about the workload.
                    let has_kubelet = |pod: &&PodState| {
                        pod.pod
                            .node
                            .as_ref()
                            .and_then(|name| cluster.node(name))
                            .is_some_and(|(_, node)| node.ready)
                    };
                    let has_hung = pods()
                        .filter(has_kubelet)
                        .any(|pod| pod.is_stuck && pod.template.owner_is("StatefulSet"));
                    let harm = if has_hung { Harm::Hung } else { harm };
                    holds.harm(now, workload, harm);
                    self.proven.retain(|other| other != workload);
                    overdue.push((workload.clone(), harm));
                }
            }
            false
        });
        overdue
    }

    /// Ends the rounds whose pods have all been evicted, without a verdict.
    pub(super) fn end_waits(&mut self, cluster: &Cluster) {
        self.open.retain(|_, round| !round.is_evicted(cluster));
    }

    /// How many replicas like this one may be evicted now, at most `limit`.
    fn allowed(&self, cluster: &Cluster, pod: &PodState, limit: usize) -> usize {
        let (workload, current) = (pod.workload(), replicas_of(cluster, pod));
        let round = self.open.get(workload);
        let is_blocked = round.map_or_else(
            || self.affects(cluster, workload),
            |round| !round.is_proven || round.awaits_creation(cluster, workload),
        );
        if is_blocked {
            return 0;
        }
        let (before, taken) = round.map_or((current, &[][..]), |round| (round.before, &round.pods[..]));
        let is_running = |uid: &&Uid| cluster.pods.get(*uid).is_some_and(|pod| pod.pod.deletion.is_none());
        let (running, taken) = (taken.iter().filter(is_running).count(), taken.len());
        // Half of the Ready pods stay. Ordered pods are recreated one at a time anyway.
        let is_ordered = cluster.workloads.scale(workload).is_some_and(|scale| scale.ordered);
        let share = if self.is_proven(workload) && !is_ordered { before.ready / 2 } else { 1 };
        let mut count = (share.max(1) as usize).saturating_sub(taken).min(limit);
        // Other pods may have become unready since the round began.
        count = count.min((current.ready as usize).saturating_sub(running + 1).max(usize::from(taken == 0)));
        // Evictions beyond a budget would be refused for as long as the replacements take to start.
        let allowed = protection::budgets(cluster, pod).map(|(_, one)| one.disruptions_allowed).min();
        allowed.map_or(count, |allowed| count.min((allowed as usize).max(usize::from(taken == 0))))
    }

    /// Chooses which of these replicas to evict now, at most `limit`, and adds them to their workload's round.
    pub(super) fn take(
        &mut self,
        context: DisruptionContext<'_>,
        replicas: &[&PodState],
        limit: usize,
    ) -> Vec<Uid> {
        let (cluster, first) = (context.cluster, replicas[0]);
        let (workload, count) = (first.workload(), self.allowed(cluster, first, limit));
        let mut replicas = replicas.to_vec();
        replicas.sort_by_key(|pod| serves(&pod.pod));
        let allowed =
            replicas.iter().take(count).take_while(|pod| protection::of_workload(cluster, pod).is_none());
        let pods: Vec<Uid> = allowed.map(|pod| pod.pod.uid.clone()).collect();
        if !pods.is_empty() {
            let new = Round {
                before: replicas_of(cluster, first),
                had_scale: cluster.workloads.scale(workload).is_some(),
                pods: Vec::new(),
                is_proven: self.is_proven(workload),
                active: context.now,
            };
            self.open.entry(workload.clone()).or_insert(new).pods.extend(pods.iter().cloned());
        }
        pods
    }
}

/// Pods that run to completion also leave by themselves, so their number shows nothing.
fn replicas_of(cluster: &Cluster, pod: &PodState) -> Replicas {
    if pod.template.runs_once() { Replicas::default() } else { cluster.workloads.replicas(pod.workload()) }
}
