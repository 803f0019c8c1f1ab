//! Limits purchases for workloads whose pods are bound to new nodes but do not stay. A DaemonSet may preempt them,
//! the kubelet may reject or evict them, or they may bring their node down.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::attempts::Failures;
use crate::node_annotations::is_our_cordon;
use crate::objects::Uid;
use crate::placement::model::cluster::{Bound, Cluster};
use crate::placement::model::machines::{Binding, Health, Machine, Machines};

/// A machine that is in use this long after a binding has helped.
const PROBATION: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
struct Record {
    failures: Failures,
    /// The new machines to which its pods were bound, and when.
    machines: BTreeMap<MachineId, UnixNanos>,
    /// When the last lost machine got its pod, and when the loss was noticed.
    last_loss: Option<(UnixNanos, UnixNanos)>,
}

/// By workload UID.
#[derive(Debug, Default)]
pub(crate) struct Losses(BTreeMap<Uid, Record>);

/// Whether a machine serves no pod although its host exists and is not being scaled down.
fn is_wasted(cluster: &Cluster, machine: &Machine, is_assigned: impl Fn(&str) -> bool) -> bool {
    let node = machine.node.as_deref().and_then(|name| cluster.node(name));
    node.filter(|_| machine.binding == Binding::Configured).is_some_and(|(node, object)| {
        match machine.health {
            Health::Joining => false,
            Health::Healthy => {
                !(cluster.has_workload(node) || is_assigned(&node.name) || is_our_cordon(object))
            }
            Health::Unready(_) | Health::NeverJoined(_) => true,
        }
    })
}

impl Losses {
    /// Starts to watch the machine of a binding, if it may have been bought for that pod.
    pub(crate) fn bound(&mut self, now: UnixNanos, machines: &Machines, bound: &Bound) {
        let machine = machines.of_node(&bound.node).filter(|(_, one)| one.is_newer_than(now, PROBATION));
        let Some(((id, machine), since)) = machine.zip(bound.waited_since) else { return };
        let record = self.0.entry(bound.workload.clone()).or_default();
        // A machine or pod from before the last loss belongs to the round that has been counted.
        if record.last_loss.is_none_or(|(bound, noticed)| since >= bound && machine.bound_at >= noticed) {
            record.machines.entry(id.clone()).or_insert(now);
        }
    }

    /// Counts a round for a workload that needs another machine while half of its new ones are wasted. Among many
    /// machines, a few are faulty whatever runs on them.
    pub(super) fn check(
        &mut self,
        now: UnixNanos,
        (cluster, machines): (&Cluster, &Machines),
        workload: &Uid,
        is_assigned: impl Fn(&str) -> bool,
    ) {
        let Some(record) = self.0.get_mut(workload) else { return };
        let is_lost = |id| machines.all.get(id).is_some_and(|one| is_wasted(cluster, one, &is_assigned));
        let lost: Vec<_> = record.machines.iter().filter(|(id, _)| is_lost(*id)).map(|(_, at)| *at).collect();
        if let Some(bound) = lost.iter().copied().min().filter(|_| 2 * lost.len() >= record.machines.len()) {
            record.failures.add_round(now);
            record.machines.clear();
            record.last_loss = Some((bound, now));
        }
    }

    /// Clears the failures of workloads that have kept a machine for long enough.
    pub(crate) fn expire(&mut self, now: UnixNanos, machines: &Machines) {
        self.0.retain(|_, record| {
            record.machines.retain(|id, bound| {
                let Some(machine) = machines.all.get(id) else { return false };
                // The pods of a node that died are recreated minutes later, so its machine stays watched.
                let has_passed = now.since(*bound) >= PROBATION && machine.health == Health::Healthy;
                if has_passed {
                    record.failures = Failures::default();
                }
                !has_passed
            });
            !record.machines.is_empty() || !record.failures.is_stale(now)
        });
    }

    /// How many of a workload's pods may be listed.
    pub(super) fn allowance(&self, now: UnixNanos, workload: &str) -> u64 {
        self.0.get(workload).map_or(u64::MAX, |record| record.failures.allowance(now))
    }

    /// The failures to save, of at most `limit` workloads.
    pub(crate) fn failures(&self, limit: usize) -> BTreeMap<String, Failures> {
        Failures::to_save(self.0.iter().map(|(workload, record)| (workload, record.failures)), limit)
    }

    pub(crate) fn restore(&mut self, saved: BTreeMap<String, Failures>) {
        for (workload, failures) in saved {
            self.0.entry(workload.into()).or_default().failures = failures;
        }
    }
}
