//! Follows the successors of evicted pods beyond their round, and across restarts. A fault that is not in the workload, such
//! as a broken image or admission webhook, shows only here: each workload alone loses no more than one pod.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use serde::{Deserialize, Serialize};

use super::context::DisruptionContext;
use super::holds::Harm;
use super::obstacle::Obstacle;
use super::rounds::{READY_TIMEOUTS, Rounds};
use crate::objects::Uid;
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::reason::{Reason, Rollout};
use crate::placement::model::workloads::serves;

/// With this many workloads that lack a Ready successor, no further one is evicted to save money.
const MAX_UNREADY: usize = 2;
/// Once a drain has moved one workload well, successors that exist and are starting count only against this limit.
const MAX_STARTING: usize = 8;
/// How long Ready successors are followed, unless their rollout lasts longer.
const FOLLOW_FOR: Duration = Duration::from_secs(3600);
/// The limit keeps the saved state small.
const MAX_SAVED: usize = 500;

/// The evictions of one workload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Evicted {
    /// The namespace and name of the last evicted pod.
    pod: String,
    /// When that was evicted, or when its successor became Ready.
    at_unix_nanos: i64,
    /// How many pods the workload had before.
    live: u32,
    /// How many of them must be Ready again.
    ready: u32,
    /// Whether its controller was known, so that its absence means that the workload was deleted.
    had_scale: bool,
    /// The reasons of the unfinished rollouts that have moved it.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    rollouts: BTreeSet<Reason>,
    /// The pools of those rollouts. Without any, they are rollouts of all nodes.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pools: BTreeSet<String>,
}

impl Evicted {
    fn rollouts(&self) -> impl Iterator<Item = Rollout> {
        let pools = || {
            self.pools
                .iter()
                .map(|pool| Some(Arc::from(&**pool)))
                .chain(self.pools.is_empty().then_some(None))
        };
        self.rollouts.iter().flat_map(move |reason| pools().map(|pool| Rollout { reason: *reason, pool }))
    }

    fn leave_rollouts(&mut self, reason: Reason) {
        self.rollouts.remove(&reason);
        if self.rollouts.is_empty() {
            self.pools.clear();
        }
    }
}

#[derive(Debug, Default)]
struct Record {
    evicted: Evicted,
    /// Since when successors are awaited.
    awaited: Option<UnixNanos>,
    /// The successors that have been Ready.
    pods: BTreeSet<Uid>,
    /// When this process first evicted one of its pods.
    first_eviction: Option<UnixNanos>,
}

impl Record {
    /// Whether the workload has fewer pods, or fewer Ready ones, than it had and still wants.
    fn is_short(&self, cluster: &Cluster, workload: &str) -> bool {
        let Evicted { live, ready, had_scale, .. } = self.evicted;
        let unknown = if had_scale { 0 } else { u32::MAX };
        let most = cluster.workloads.scale(workload).map_or(unknown, |scale| scale.replicas);
        [Harm::NotCreated(live), Harm::NotReady(ready)]
            .iter()
            .any(|harm| harm.persists(cluster, workload, most))
    }

    /// The successors that have been Ready, and are not now.
    fn relapsed<'a>(&self, cluster: &'a Cluster, workload: &str) -> Vec<&'a PodState> {
        let replicas = cluster.workloads.replicas(workload);
        if replicas.ready == replicas.live {
            return Vec::new();
        }
        self.pods.iter().filter_map(|uid| cluster.pods.get(uid)).filter(|pod| is_unready(pod)).collect()
    }
}

fn is_unready(pod: &PodState) -> bool {
    pod.pod.deletion.is_none() && !serves(&pod.pod)
}

/// Why a workload lacks a Ready successor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lack {
    /// Its round is open, and its controller has not created all successors.
    Uncreated,
    /// Its round is open, and they exist.
    Starting,
    /// Its round has timed out or was ended.
    Overdue,
    /// A successor has been Ready.
    Relapsed,
}

#[derive(Debug, Default)]
pub(super) struct Successors {
    records: BTreeMap<Uid, Record>,
    /// As of the last update or eviction.
    lacking: BTreeMap<Uid, Lack>,
}

impl Successors {
    /// Starts to await the successor of a pod that is about to be evicted.
    pub(super) fn evict(&mut self, context: DisruptionContext<'_>, pod: &PodState, rollout: &Rollout) {
        // Such pods also leave by themselves, or have no successor.
        if !pod.template.runs_once() && pod.pod.spec.owner.is_some() {
            self.follow(context, pod.workload(), pod.display(), rollout, context.now);
        }
    }

    /// Follows the pods of a workload that have appeared `since`, and take the place of the named pod.
    pub(super) fn follow(
        &mut self,
        context: DisruptionContext<'_>,
        workload: &Uid,
        pod: String,
        rollout: &Rollout,
        since: UnixNanos,
    ) {
        let (cluster, record) = (context.cluster, self.records.entry(workload.clone()).or_default());
        let replicas = cluster.workloads.replicas(workload);
        // Starting from the lower count would accept the loss of the earlier pods.
        let relapsed = u32::try_from(record.relapsed(cluster, workload).len()).unwrap_or(0);
        let (mut live, mut ready) = (replicas.live, replicas.ready + relapsed);
        let evicted = &mut record.evicted;
        if record.awaited.is_some() {
            (live, ready) = (live.max(evicted.live), ready.max(evicted.ready));
        }
        (evicted.pod, evicted.at_unix_nanos) = (pod, context.now.0);
        (evicted.live, evicted.ready) = (live, ready);
        evicted.had_scale = cluster.workloads.scale(workload).is_some();
        if rollout.reason.is_due() {
            evicted.rollouts.insert(rollout.reason);
            evicted.pools.extend(rollout.pool.as_deref().map(str::to_owned));
        }
        record.awaited.get_or_insert(since);
        record.first_eviction.get_or_insert(since);
        let lack = self.lacking.entry(workload.clone()).or_insert(Lack::Uncreated);
        if *lack == Lack::Starting {
            *lack = Lack::Uncreated;
        }
    }

    /// Finds the workloads that lack a Ready successor. Returns the rollouts that have just lost a new one.
    pub(super) fn update(&mut self, context: DisruptionContext<'_>, rounds: &Rounds) -> BTreeSet<Rollout> {
        let DisruptionContext { now, cluster, .. } = context;
        let probation = context.config.drain_stall_timeout.saturating_mul(READY_TIMEOUTS);
        let before = std::mem::take(&mut self.lacking);
        let (mut recovered, mut harmful) = (BTreeMap::new(), BTreeSet::new());
        self.records.retain(|workload, record| {
            let is_starting = record.awaited.is_some() && rounds.is_open(workload);
            if let Some(since) =
                record.awaited.filter(|_| !is_starting && !record.is_short(cluster, workload))
            {
                recovered.insert(workload.clone(), since);
                record.awaited = None;
                // After a restart nothing has been lacking yet, and the saved time stands.
                if before.contains_key(workload) {
                    record.evicted.at_unix_nanos = now.0;
                }
            }
            let age = now.since(UnixNanos(record.evicted.at_unix_nanos));
            let relapsed = record.relapsed(cluster, workload);
            let lack = if !relapsed.is_empty() {
                Lack::Relapsed
            } else if is_starting {
                if rounds.has_successors(cluster, workload) { Lack::Starting } else { Lack::Uncreated }
            } else if record.awaited.is_some() {
                Lack::Overdue
            } else {
                let is_followed = age < FOLLOW_FOR || !record.evicted.rollouts.is_empty();
                return is_followed && cluster.workloads.replicas(workload).all > 0;
            };
            // Without its scale, a workload that was deleted or scaled down looks like one that lacks pods.
            if lack == Lack::Overdue && !record.evicted.had_scale && age >= FOLLOW_FOR {
                return false;
            }
            // A failure on a node that is due again says nothing against the present revision.
            let is_on_current_node = |pod: &&PodState| {
                pod.pod.node.as_ref().is_some_and(|node| context.due.reason(node).is_none())
            };
            if before.get(workload) != Some(&lack)
                && age < probation
                && relapsed.iter().any(is_on_current_node)
            {
                harmful.extend(record.evicted.rollouts());
            }
            self.lacking.insert(workload.clone(), lack);
            true
        });
        self.find_successors(cluster, &recovered);
        harmful
    }

    /// Records the Ready pods of each workload that have appeared since its time.
    fn find_successors(&mut self, cluster: &Cluster, recovered: &BTreeMap<Uid, UnixNanos>) {
        if recovered.is_empty() {
            return;
        }
        for (_, record) in self.records.iter_mut().filter(|(workload, _)| recovered.contains_key(*workload)) {
            record.pods.retain(|uid| cluster.pods.contains_key(uid));
        }
        for pod in cluster.pods.values().filter(|pod| serves(&pod.pod)) {
            if recovered.get(pod.workload()).is_some_and(|since| pod.since >= *since)
                && let Some(record) = self.records.get_mut(pod.workload())
            {
                record.pods.insert(pod.pod.uid.clone());
            }
        }
    }

    /// Later rollouts for this reason do not wait for the pods that were moved so far.
    pub(super) fn end_rollout(&mut self, reason: Reason) {
        for record in self.records.values_mut() {
            record.evicted.leave_rollouts(reason);
        }
    }

    /// Ends the rollout of a reason for which no node is due. Nodes expire one by one with gaps between them, so that
    /// rollout keeps its failed and recent successors.
    pub(super) fn finish_rollout(&mut self, now: UnixNanos, reason: Reason) {
        for (workload, Record { evicted, .. }) in &mut self.records {
            let is_recent = now.since(UnixNanos(evicted.at_unix_nanos)) < FOLLOW_FOR;
            if reason != Reason::Expired || !(is_recent || self.lacking.contains_key(workload)) {
                evicted.leave_rollouts(reason);
            }
        }
    }

    pub(super) fn follows(&self, workload: &str) -> bool {
        self.records.contains_key(workload)
    }

    /// Whether a pod has recently taken the place of one that this process has evicted. A stalled rollout keeps its records
    /// for longer.
    pub(super) fn is_recent(&self, now: UnixNanos, pod: &PodState) -> bool {
        now.since(pod.pod.created) < FOLLOW_FOR
            && self.records.get(pod.workload()).is_some_and(|record| {
                record.pods.contains(&pod.pod.uid) && record.first_eviction.is_some_and(|at| pod.since >= at)
            })
    }

    /// The evictions of a workload whose successor is overdue or has stopped being Ready.
    fn failure(&self, workload: &str) -> Option<&Evicted> {
        self.lacking.get(workload).filter(|lack| matches!(lack, Lack::Overdue | Lack::Relapsed))?;
        Some(&self.records.get(workload)?.evicted)
    }

    fn failures(&self) -> impl Iterator<Item = &Evicted> {
        self.lacking.keys().filter_map(|workload| self.failure(workload))
    }

    /// Whether a node is due, and has an unready or stuck pod of a failed workload. Its replacement may be the remedy,
    /// so it does not wait for any successor.
    pub(super) fn is_remedy(&self, context: DisruptionContext<'_>, node: &NodeState) -> bool {
        let has_failed = |pod: &PodState| {
            // A StatefulSet creates no successor until the stuck pod has gone with its node.
            let is_broken = if pod.must_leave() { is_unready(pod) } else { pod.is_stuck };
            is_broken && self.failure(pod.workload()).is_some()
        };
        self.failures().next().is_some()
            && context.due.reason(&node.name).is_some()
            && context.cluster.pods_on(node).any(has_failed)
    }

    /// Why a pod must not be evicted, because an eviction has cost its workload a Ready pod.
    pub(super) fn pod_obstacle(&self, pod: &PodState) -> Option<Obstacle> {
        let evicted = self.failure(pod.workload()).filter(|_| serves(&pod.pod))?;
        Some(Obstacle::NoSuccessor(format!(
            "the evicted pod {} has no Ready successor, so the other pods of its workload stay",
            evicted.pod
        )))
    }

    /// Why no further workload may be evicted for a rollout.
    pub(super) fn rollout_obstacle(&self, rollout: &Rollout) -> Option<Obstacle> {
        let reason = rollout.reason;
        if reason.is_due() {
            let evicted =
                self.failures().find(|evicted| evicted.rollouts().any(|own| own.covers(rollout)))?;
            return Some(Obstacle::NoSuccessor(format!(
                "the evicted pod {} has no Ready successor, so no further {} node is replaced; check its workload, and \
                 the image of new nodes",
                evicted.pod,
                reason.name()
            )));
        }
        let failed = Vec::from_iter(self.failures().take(MAX_UNREADY).map(|one| format!("pod {}", one.pod)));
        (failed.len() == MAX_UNREADY && reason != Reason::Empty).then(|| {
            Obstacle::NoSuccessor(format!(
                "the evicted {} have no Ready successor, so no further pod is evicted to save money; check their \
                 workloads, admission webhooks and quotas",
                failed.join(" and ")
            ))
        })
    }

    /// Why an evacuation must not evict these replicas now. `is_proven` is whether it has moved a pod well.
    pub(super) fn replica_obstacle(
        &self,
        replicas: &[&PodState],
        rollout: &Rollout,
        is_proven: bool,
    ) -> Option<Obstacle> {
        let is_further = replicas.iter().any(|pod| !self.lacking.contains_key(pod.workload()));
        let unready = self.lacking.values().filter(|lack| !(is_proven && **lack == Lack::Starting)).count();
        let is_full = unready >= MAX_UNREADY || self.lacking.len() >= MAX_STARTING;
        let must_queue = !rollout.reason.is_due() && is_further && is_full;
        (replicas.iter().find_map(|pod| self.pod_obstacle(pod)))
            .or_else(|| self.rollout_obstacle(rollout))
            .or(must_queue.then_some(Obstacle::OthersStarting))
    }

    /// The records that survive a restart: those that lack a successor, and then the newest.
    pub(super) fn saved(&self) -> BTreeMap<String, Evicted> {
        let mut records = Vec::from_iter(&self.records);
        records.sort_by_key(|(uid, record)| (self.lacking.contains_key(*uid), record.evicted.at_unix_nanos));
        let kept = records.into_iter().rev().take(MAX_SAVED);
        kept.map(|(workload, record)| (workload.to_string(), record.evicted.clone())).collect()
    }

    /// Which pods are successors is not saved, so all Ready pods of these workloads count as such.
    pub(super) fn restore(&mut self, saved: &BTreeMap<String, Evicted>) {
        for (workload, evicted) in saved {
            let awaited = Some(UnixNanos(i64::MIN));
            let record = Record { evicted: evicted.clone(), awaited, ..Record::default() };
            self.records.entry(workload.as_str().into()).or_insert(record);
        }
    }
}
