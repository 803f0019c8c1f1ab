//! Batches pods that become Unschedulable together, so that machines are chosen for all of them at once.

use std::time::Duration;

use bigfleet_types::UnixNanos;
use hashbrown::{HashMap, HashSet};

use crate::objects::Uid;
use crate::placement::model::cluster::{Cluster, PodState};
use crate::placement::model::supply::RETRY_AFTER;

/// A batch closes when no pod has joined it for this long.
const QUIET: Duration = Duration::from_secs(1);
/// The maximum time that a batch stays open.
const LONGEST: Duration = Duration::from_secs(5);
/// The same once a node has joined, because the pods that it leaves have already waited for one boot.
const LONGEST_AFTER_JOIN: Duration = Duration::from_secs(2);

#[derive(Debug)]
struct Batch {
    opened: UnixNanos,
    /// When the last pod or machine joined.
    extended: UnixNanos,
    /// When the first machine joined.
    first_join: Option<UnixNanos>,
}

#[derive(Debug, Default)]
pub(crate) struct Admission {
    /// Unschedulable pods that count as demand, and whether their batch has closed.
    pods: HashMap<Uid, bool>,
    batch: Option<Batch>,
    /// When the first plan ran.
    started: Option<UnixNanos>,
}

impl Admission {
    pub(crate) fn update(
        &mut self,
        now: UnixNanos,
        cluster: &Cluster,
        stand_ins: &[PodState],
        has_new_nodes: bool,
    ) {
        let leaving: HashSet<&Uid> = stand_ins.iter().map(|pod| &pod.pod.uid).collect();
        self.pods.retain(|uid, _| cluster.pending.contains(uid) || leaving.contains(uid));
        // Pods that were pending before this process started may already have machines coming, so list them
        // immediately.
        let admitted = self.started.is_none();
        self.started.get_or_insert(now);
        for pod in cluster.pending_pods().chain(stand_ins).map(|pod| &pod.pod) {
            if pod.unschedulable && !self.pods.contains_key(&pod.uid) && cluster.requests.of(pod).is_some() {
                self.pods.insert(pod.uid.clone(), admitted);
                self.extend_batch(now);
            }
        }
        // The scheduler now fills the new nodes in its own way, and the pods that it leaves belong in one purchase.
        if has_new_nodes && !self.pods.is_empty() {
            self.extend_batch(now).first_join.get_or_insert(now);
        }
        if self.closes().is_some_and(|at| at <= now) {
            self.batch = None;
            self.pods.values_mut().for_each(|admitted| *admitted = true);
        }
    }

    fn extend_batch(&mut self, now: UnixNanos) -> &mut Batch {
        let batch = self.batch.get_or_insert(Batch { opened: now, extended: now, first_join: None });
        batch.extended = now;
        batch
    }

    /// Whether nodes have joined during the open batch, so that the listed pods are still changing.
    pub(crate) fn is_filling_nodes(&self) -> bool {
        self.batch.as_ref().is_some_and(|batch| batch.first_join.is_some())
    }

    /// Whether a pod may be listed.
    pub(crate) fn admits(&self, pod: &str) -> bool {
        self.pods.get(pod) == Some(&true)
    }

    /// Whether a pod may be pending because of a shortage that has expired from the cache or predates this
    /// process.
    pub(crate) fn is_retry(&self, now: UnixNanos, pod: &PodState) -> bool {
        Some(pod.since) <= self.started || now.since(pod.since) >= RETRY_AFTER
    }

    /// When the open batch closes.
    pub(crate) fn closes(&self) -> Option<UnixNanos> {
        let batch = self.batch.as_ref()?;
        let closes = batch.opened.after(LONGEST).min(batch.extended.after(QUIET));
        Some(batch.first_join.map_or(closes, |at| closes.min(at.after(LONGEST_AFTER_JOIN))))
    }
}
