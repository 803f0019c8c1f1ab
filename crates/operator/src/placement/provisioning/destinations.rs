//! Which of the coming machines each listed pod is planned for, and which pods have lost theirs to newer pods.

use std::collections::BTreeMap;

use bigfleet_types::{MachineId, Resources, UnixNanos};
use hashbrown::HashMap;

use super::assign::{Outcome, Outcomes};
use super::drains::RoomAhead;
use crate::objects::Uid;
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::listing::UnitKey;
use crate::placement::model::machines::Machines;
use crate::placement::model::supply::Supply;

/// The most room that is added for one loss, in sizes of the lost node.
const PADDING_PER_LOSS: i64 = 4;

#[derive(Debug, Default)]
struct Record {
    machine: Option<MachineId>,
    /// When the pod last got a machine after having none.
    since: UnixNanos,
    /// How often newer pods have taken its node.
    losses: i64,
}

/// By the UID of a pending pod.
#[derive(Debug, Default)]
pub(crate) struct Destinations {
    pods: HashMap<Uid, Record>,
    /// The pod that is listed with room for others, and that room. One at a time, which limits the waste.
    padded: Option<(Uid, Resources)>,
    ahead: Option<RoomAhead>,
}

impl Destinations {
    pub(crate) fn machine(&self, pod: &str) -> Option<&MachineId> {
        self.pods.get(pod)?.machine.as_ref()
    }

    /// Whether a pod's machine has yet to join.
    pub(crate) fn awaits_machine(&self, pod: &str, machines: &Machines) -> bool {
        self.machine(pod).is_some_and(|id| machines.is_coming(id))
    }

    /// The node of a pod's machine, once it exists.
    pub(crate) fn node<'a>(
        &self,
        pod: &str,
        cluster: &'a Cluster,
        machines: &Machines,
    ) -> Option<&'a NodeState> {
        cluster.nodes.get(machines.all.get(self.machine(pod)?)?.node.as_ref()?)
    }

    /// The room to ask for beyond a pod's requests.
    pub(crate) fn padding(&self, pod: &str) -> Option<&Resources> {
        let ahead = self.ahead.as_ref().filter(|ahead| *ahead.pod == *pod && !ahead.room.is_empty());
        let padded = self.padded.as_ref().filter(|(uid, _)| &**uid == pod);
        padded.map(|(_, room)| room).or(ahead.map(|ahead| &ahead.room))
    }

    /// Finds the room that is bought for the rest of someone else's drain.
    pub(crate) fn follow_drain(&mut self, now: UnixNanos, cluster: &Cluster, outcomes: &Outcomes<'_>) {
        let kept = self.ahead.take().and_then(|ahead| ahead.updated(cluster));
        let waiting =
            outcomes.iter().filter(|(_, outcome)| *outcome == Outcome::Waiting).map(|(pod, _)| *pod);
        let unserved = waiting.filter(|pod| self.machine(&pod.pod.uid).is_none());
        self.ahead = kept.or_else(|| RoomAhead::new(now, cluster, unserved));
    }

    /// Divides the machines of the shard's verdicts among the listed pods. A pod keeps its machine while that has room
    /// for it. `prefers` tells whether a pod without one should get a certain machine.
    pub(crate) fn update(
        &mut self,
        now: UnixNanos,
        outcomes: &[(Uid, Outcome)],
        (supply, machines): (&Supply, &Machines),
        prefers: impl Fn(&Uid, &MachineId) -> bool,
    ) {
        let mut by_key: HashMap<&UnitKey, Vec<&Uid>> = HashMap::new();
        for (uid, outcome) in outcomes {
            if let Outcome::Listed { key, .. } = outcome {
                by_key.entry(key).or_default().push(uid);
            }
        }
        for (key, mut pods) in by_key {
            let Some(verdict) = supply.verdict(key) else { continue };
            let coming = Vec::from_iter(verdict.coming().filter(|(id, _)| machines.is_coming(id)));
            let mut room: BTreeMap<&MachineId, i64> = BTreeMap::new();
            coming.iter().for_each(|(id, pods)| *room.entry(id).or_default() += pods);
            let mut take =
                |id: &MachineId| room.get_mut(id).filter(|room| **room > 0).map(|room| *room -= 1).is_some();
            pods.retain(|uid| !self.machine(uid).is_some_and(&mut take));
            pods.retain(|uid| {
                let preferred = coming.iter().find(|(id, _)| prefers(uid, id) && take(id));
                preferred.map(|(id, _)| self.set(now, uid, Some(id))).is_none()
            });
            // In the verdict's order, because units with one key may exclude each other's pods from a machine.
            let places = coming.iter().flat_map(|(id, pods)| (0..*pods).map(move |_| id));
            let mut places = places.filter(|id| take(id));
            pods.into_iter().for_each(|uid| self.set(now, uid, places.next()));
        }
    }

    fn set(&mut self, now: UnixNanos, pod: &Uid, machine: Option<&MachineId>) {
        if machine.is_some() || self.pods.contains_key(pod) {
            let record = self.pods.entry(pod.clone()).or_default();
            if std::mem::replace(&mut record.machine, machine.cloned()).is_none() {
                record.since = now;
            }
        }
    }

    /// Finds the pods whose machine has joined without room for them.
    ///
    /// The scheduler tries the pods with the fewest attempts first. While pods keep arriving, an old one therefore loses
    /// each node that has room only for it. So its next machine also gets room for the other waiting pods, whose
    /// own machines then take the pods that arrive.
    pub(crate) fn find_losses(&mut self, cluster: &Cluster, machines: &Machines, outcomes: &Outcomes<'_>) {
        self.pods.retain(|uid, _| cluster.pending.contains(uid));
        self.padded.take_if(|(uid, _)| !cluster.pending.contains(uid));
        let has_lost = |pod: &&PodState| self.machine(&pod.pod.uid).is_some_and(|id| !machines.is_coming(id));
        let waiting =
            outcomes.iter().filter(|(_, outcome)| *outcome == Outcome::Waiting).map(|(pod, _)| *pod);
        let mut losers = Vec::from_iter(waiting.filter(has_lost));
        losers.sort_by_key(|pod| pod.since);
        for pod in losers {
            let (uid, node) = (&pod.pod.uid, self.node(&pod.pod.uid, cluster, machines));
            let Some(record) = self.pods.get_mut(uid) else { continue };
            record.machine = None;
            self.padded.take_if(|(padded, _)| padded == uid);
            // A replica of its own workload is as good as the pod.
            let is_newer = |other: &&PodState| {
                other.since > record.since
                    && !other.template.is_per_node()
                    && other.workload() != pod.workload()
            };
            let Some(node) = node.filter(|node| cluster.pods_on(node).any(|other| is_newer(&other))) else {
                continue;
            };
            record.losses += 1;
            let are_arriving = record.losses > 1 || cluster.pending_pods().any(|other| is_newer(&other));
            if self.padded.is_some() || !are_arriving {
                continue;
            }
            let size = &node.status.allocatable;
            let others = cluster.pending_pods().filter(|other| other.pod.uid != *uid);
            let rivals =
                cluster.pods_on(node).filter(is_newer).chain(others).map(|other| &other.pod.spec.requests);
            let all = rivals
                .filter(|requests| size.covers(requests))
                .fold(Resources::EMPTY, |sum, one| sum.add(one));
            let most = size.scale(PADDING_PER_LOSS.saturating_mul(record.losses));
            // So many rivals are one large deployment, whose remaining pods soon get machines together.
            if record.losses > 1 || most.covers(&all) {
                let names = pod.pod.spec.requests.iter().map(|(name, _)| name);
                let room =
                    names.map(|name| (name.clone(), all.get(name.as_str()).min(most.get(name.as_str()))));
                self.padded = Some((uid.clone(), Resources::from_amounts(room)));
            }
        }
    }
}
