//! The pods of the workloads that an operator is given, and the nodes that they are bound to.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use bigfleet_operator::core::Core;
use bigfleet_operator::objects::Uid;
use bigfleet_operator::placement::{Claim, Observation, Pod, PodEvent, PodSpec, Shortage, Volume};
use bigfleet_types::{UnixNanos, keys};

use crate::workload::{Workload, with_label};

const NOT_CREATED: &str = "its StatefulSet creates it only once the pod before it runs";
const NO_REQUEST: &str = "BigFleet asks for no machine for it, because it names its node or opts out";
const NO_NODE: &str = "its constraints allow no node while other pods are Pending";

/// A pod's node, and its constraints.
pub(crate) type Binding = (Arc<str>, Arc<PodSpec>);

/// Pods of one workload that have no node.
#[derive(Debug, Clone)]
pub(crate) struct Waiting {
    /// The position of the workload among those that were added.
    pub(crate) workload: usize,
    pub(crate) name: Arc<str>,
    pub(crate) spec: Arc<PodSpec>,
    pub(crate) pods: u64,
    /// How many of them are in no roll-up, so that the engine does not know of them, and why.
    pub(crate) unlisted: Option<(u64, Arc<str>)>,
    /// The operator's last Warning on one of them.
    warning: Option<String>,
}

impl Waiting {
    pub(super) fn of_reservation(Shortage { uid, pods, message, .. }: Shortage) -> Self {
        Self {
            workload: usize::MAX,
            name: uid,
            spec: Arc::default(),
            pods,
            unlisted: None,
            warning: Some(message),
        }
    }

    /// The cause and the remedy, in sentences.
    pub(crate) fn why(&self) -> String {
        match (&self.warning, &self.unlisted) {
            (_, Some((pods, why))) if *pods == self.pods => format!("No machine is requested: {why}."),
            (Some(warning), _) => warning.clone(),
            (None, _) => "No available machine holds such a pod.".to_owned(),
        }
    }
}

struct Entry {
    workload: Workload,
    /// The numbers of its pods, once they are created.
    pods: Option<Range<usize>>,
    warning: Option<String>,
}

#[derive(Default)]
pub(super) struct Pods {
    entries: Vec<Entry>,
    /// The entries whose pods are still to be created.
    uncreated: Vec<usize>,
    /// The entry and the node of each pod. Its position is its number and its uid.
    all: Vec<(usize, Option<Arc<str>>)>,
    by_node: BTreeMap<Arc<str>, Vec<usize>>,
    /// Claims, by namespace and name, whose volume is created in the zone of their first pod.
    unbound: BTreeSet<(String, String)>,
    /// Whether a pending pod may fit now.
    retry: bool,
    pub(super) bindings: Vec<Binding>,
}

impl Pods {
    pub(super) fn add(&mut self, workload: Workload) {
        self.uncreated.push(self.entries.len());
        self.entries.push(Entry { workload, pods: None, warning: None });
        self.retry();
    }

    pub(super) fn observe(&mut self, observation: &Observation) {
        if let Observation::Claim(name, Some(Claim { volume: None, .. })) = observation {
            self.unbound.insert(name.clone());
        }
    }

    pub(super) fn retry(&mut self) {
        self.retry = true;
    }

    pub(super) fn take_retry(&mut self) -> bool {
        std::mem::take(&mut self.retry)
    }

    /// Creates the pods that are due, as Unschedulable. Returns whether there were any.
    pub(super) fn create(&mut self, core: &mut Core, now: UnixNanos) -> bool {
        let before = self.all.len();
        for at in std::mem::take(&mut self.uncreated) {
            let previous = at.checked_sub(1).and_then(|at| self.entries[at].pods.clone());
            let runs = previous.is_some_and(|pods| self.all[pods].iter().all(|(_, node)| node.is_some()));
            if self.entries[at].workload.waits && !runs {
                self.uncreated.push(at);
                continue;
            }
            let first = self.all.len();
            self.all.extend((0..self.entries[at].workload.replicas).map(|_| (at, None)));
            self.entries[at].pods = Some(first..self.all.len());
            (first..self.all.len()).for_each(|number| self.publish(core, now, number));
        }
        self.all.len() > before
    }

    fn publish(&self, core: &mut Core, now: UnixNanos, number: usize) {
        let (entry, node) = &self.all[number];
        let mut pod = Pod { uid: uid(number), ..Pod::default() };
        (pod.name, pod.spec) = (pod.uid.clone(), self.entries[*entry].workload.spec.clone());
        (pod.node, pod.unschedulable) = (node.clone(), node.is_none());
        core.handle(now, Observation::Pod(pod).into());
    }

    fn number(&self, uid: &str) -> Option<usize> {
        uid.parse().ok().filter(|number| *number < self.all.len())
    }

    pub(super) fn bind(
        &mut self,
        core: &mut Core,
        now: UnixNanos,
        uid: &str,
        node: Arc<str>,
        zone: Option<&str>,
    ) {
        let Some(number) = self.number(uid) else { return };
        self.all[number].1 = Some(node.clone());
        self.by_node.entry(node.clone()).or_default().push(number);
        self.publish(core, now, number);
        let spec = self.entries[self.all[number].0].workload.spec.clone();
        for name in
            spec.claims.iter().filter_map(|name| self.unbound.take(&(spec.namespace.clone(), name.clone())))
        {
            let (mut claim, mut volume) = (Claim::default(), Volume::default());
            let volume_name = format!("{}/{}", name.0, name.1);
            claim.volume = Some(volume_name.clone());
            volume.node_terms = zone.map(|zone| with_label(keys::ZONE, zone));
            core.handle(now, Observation::Volume(volume_name, Some(volume)).into());
            core.handle(now, Observation::Claim(name, Some(claim)).into());
        }
        self.bindings.push((node, spec));
        // A bound pod can satisfy the affinity or the spread of another.
        self.retry();
    }

    /// Replaces the pods of a node by pending ones, and returns their uids.
    pub(super) fn evict(&mut self, core: &mut Core, now: UnixNanos, node: &str) -> Vec<Uid> {
        let numbers = self.by_node.remove(node).unwrap_or_default();
        for &number in &numbers {
            self.all[number].1 = None;
            core.handle(now, Observation::PodGone(uid(number)).into());
            self.publish(core, now, number);
            self.retry();
        }
        numbers.into_iter().map(uid).collect()
    }

    pub(super) fn tell(&mut self, event: PodEvent) {
        if let Some(number) = self.number(&event.uid).filter(|_| event.warning) {
            self.entries[self.all[number].0].warning = Some(event.message);
        }
    }

    pub(super) fn waiting(&self, core: &Core) -> Vec<Waiting> {
        let mut unlisted: BTreeMap<usize, (u64, Arc<str>)> = BTreeMap::new();
        for (uid, why) in core.unlisted_requests() {
            let Some(number) = self.number(&uid) else { continue };
            unlisted
                .entry(self.all[number].0)
                .or_insert_with(|| (0, why.unwrap_or_else(|| NO_NODE.into())))
                .0 += 1;
        }
        let of_entry = |(at, Entry { workload, pods, warning }): (usize, &Entry)| {
            let pending =
                |pods| self.all[Range::clone(pods)].iter().filter(|(_, node)| node.is_none()).count();
            let count = pods.as_ref().map_or(workload.replicas, |pods| pending(pods) as u64);
            let unlisted = match (pods, &workload.spec.demand) {
                (None, _) => Some((count, NOT_CREATED.into())),
                (_, None) => Some((count, NO_REQUEST.into())),
                _ => unlisted.remove(&at),
            };
            let (name, spec, warning) = (workload.name.clone(), workload.spec.clone(), warning.clone());
            (count > 0).then_some(Waiting { workload: at, name, spec, pods: count, unlisted, warning })
        };
        self.entries.iter().enumerate().filter_map(of_entry).collect()
    }
}

fn uid(number: usize) -> Uid {
    number.to_string().into()
}
