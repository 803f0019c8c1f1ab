//! A simulated provider and its hosts.
//!
//! It has the limitations of a real one: a machine is Configured before its Node exists, only
//! `spec.providerID` links the two, and Drain does not delete the Node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_shard::io::{Acknowledged, CallError, Mutation, Reported};
use bigfleet_types::{Attribution, Host, Machine, MachineId, MachineState, UnixNanos};

use crate::class::{MachineClass, node_name};
use crate::history::{Attempt, Call, Event};
use crate::kube::Cluster;
use crate::kube::matching::is_label_value;
use crate::kube::objects::{Labels, Pod};
use crate::settings::cluster_index;
use crate::time::{Rng, Timers, seconds};

const OPERATION_TIME: Duration = seconds(2);
const DRAIN_POLL: Duration = seconds(2);
/// From a Node's registration until it is Ready.
const READY_TIME: Duration = seconds(3);

/// The actual state of a machine.
#[derive(Debug)]
pub(crate) struct Slot {
    pub(crate) machine: Arc<Machine>,
    pub(crate) class: Arc<MachineClass>,
    /// The shard that bound it last.
    owner: String,
    /// The labels in its bootstrap data.
    labels: Labels,
    /// Counts its operations, so that the timers of earlier ones are ignored.
    operations: u64,
}

impl Slot {
    pub(crate) fn cluster(&self) -> Option<usize> {
        cluster_index(self.machine.cluster.as_ref()?.as_str())
    }

    /// The name that its Node has or would have.
    pub(crate) fn node(&self) -> Option<String> {
        self.machine.host.as_ref().map(|host| node_name(&host.reference))
    }

    /// The shard whose id is in its metadata.
    pub(crate) fn owner(&self) -> Option<&str> {
        Some(self.owner.as_str()).filter(|owner| !owner.is_empty() && self.machine.cluster.is_some())
    }

    fn reported(&self, reader: &OwnIds) -> Reported {
        let mut machine = self.machine.clone();
        if let Some(owner) = self.owner() {
            reader.mark(Arc::make_mut(&mut machine), owner);
        }
        Reported { id: Some(machine.id.clone()), record: Ok(machine), violations: Vec::new() }
    }
}

#[derive(Debug, Clone, Copy)]
enum Stage {
    Finish,
    Register,
    /// Waits for the pods to leave, at most until this deadline.
    Drain(UnixNanos),
}

#[derive(Debug)]
pub(crate) struct Provider {
    pub(crate) slots: BTreeMap<MachineId, Slot>,
    /// Events that are not in the history yet, with their cluster.
    pub(crate) events: Vec<(Option<usize>, Event)>,
    /// The calls of shards that share the provider.
    pub(crate) attempts: Vec<Attempt>,
    /// How many of the next hosts never start a kubelet.
    pub(crate) failing_joins: u32,
    /// While set, every Configure ends as Failed with this error and keeps its host.
    pub(crate) configure_error: Option<Arc<str>>,
    boot_time: Duration,
    timers: Timers<(MachineId, u64, Stage)>,
    hosts: u64,
    rng: Rng,
}

impl Provider {
    pub(crate) fn new(classes: &[MachineClass], boot_time: Duration, rng: Rng) -> Result<Self> {
        let mut slots = BTreeMap::new();
        for class in classes.iter().cloned().map(Arc::new) {
            for machine in class.machines().with_context(|| format!("machine class {}", class.name))? {
                let (id, machine) = (machine.id.clone(), Arc::new(machine));
                slots.insert(
                    id,
                    Slot {
                        machine,
                        class: class.clone(),
                        owner: String::new(),
                        labels: Labels::new(),
                        operations: 0,
                    },
                );
            }
        }
        let timers = Timers::default();
        Ok(Self {
            slots,
            events: Vec::new(),
            attempts: Vec::new(),
            failing_joins: 0,
            configure_error: None,
            boot_time,
            timers,
            hosts: 0,
            rng,
        })
    }

    /// The machines that are bound to a cluster.
    pub(crate) fn bound_to(&self, cluster: usize) -> impl Iterator<Item = &Slot> {
        self.slots.values().filter(move |slot| slot.cluster() == Some(cluster))
    }

    pub(crate) fn list(&self, reader: &OwnIds) -> Vec<Reported> {
        self.slots.values().map(|slot| slot.reported(reader)).collect()
    }

    pub(crate) fn get(&self, id: &MachineId, reader: &OwnIds) -> Result<Reported, CallError> {
        self.slots.get(id).map(|slot| slot.reported(reader)).ok_or(CallError::NotFound)
    }

    pub(crate) fn mutate(
        &mut self,
        now: UnixNanos,
        (caller, reader): (&str, &OwnIds),
        id: &MachineId,
        mutation: Mutation,
    ) -> Result<Acknowledged, CallError> {
        let slot = self.slots.get_mut(id).ok_or(CallError::NotFound)?;
        let (call, during, stage) = match &mutation {
            Mutation::Create => (Call::Create, MachineState::Creating, Stage::Finish),
            Mutation::Configure { .. } => (Call::Configure, MachineState::Configuring, Stage::Finish),
            Mutation::Drain { grace } => {
                (Call::Drain, MachineState::Draining, Stage::Drain(now.after(*grace)))
            }
            Mutation::Delete => (Call::Delete, MachineState::Deleting, Stage::Finish),
        };
        let state = slot.machine.state;
        if !caller.is_empty() {
            let (shard, owner) = (caller.to_owned(), slot.owner().map(str::to_owned));
            let is_accepted = during.origin() == Some(state);
            self.attempts.push(Attempt { shard, call, machine: id.clone(), owner, is_accepted });
        }
        // Repeating a call that is under way is not an error.
        if state != during {
            if during.origin() != Some(state) {
                return Err(CallError::Rejected(format!("cannot {call:?} {id}: it is {state}")));
            }
            let machine = Arc::make_mut(&mut slot.machine);
            machine.state = during;
            if let Mutation::Configure { cluster, blob, attribution } = mutation {
                (machine.cluster, machine.attribution) = (Some(cluster), attribution);
                caller.clone_into(&mut slot.owner);
                slot.labels = serde_json::from_slice(&blob.into_bytes()).unwrap_or_default();
            }
            slot.operations += 1;
            self.timers.set(now.after(self.rng.jitter(OPERATION_TIME)), (id.clone(), slot.operations, stage));
            self.events.push((slot.cluster(), Event::Called { call, machine: id.to_string() }));
        }
        Ok(Acknowledged { operation_id: format!("{id}#{}", slot.operations), machine: slot.reported(reader) })
    }

    /// Forgets the metadata that the shard stored with its machines.
    pub(crate) fn lose_metadata(&mut self) {
        for slot in self.slots.values_mut() {
            Arc::make_mut(&mut slot.machine).attribution = Attribution::default();
        }
    }

    pub(crate) fn next_wake(&self) -> Option<UnixNanos> {
        self.timers.next()
    }

    pub(crate) fn step(&mut self, now: UnixNanos, clusters: &mut [impl AsMut<Cluster>]) {
        while let Some((id, operation, stage)) = self.timers.pop(now) {
            let Some(slot) = self.slots.get_mut(&id).filter(|slot| slot.operations == operation) else {
                continue;
            };
            let cluster = slot.cluster().and_then(|index| clusters.get_mut(index)).map(AsMut::as_mut);
            let node = slot.node().unwrap_or_default();
            match (stage, cluster) {
                (Stage::Register, _) if self.failing_joins > 0 => self.failing_joins -= 1,
                (Stage::Register, Some(cluster)) => {
                    if let Some(label) = slot.labels.iter().find(|(_, value)| !is_label_value(value)) {
                        cluster
                            .events
                            .push(Event::Defect(format!("{id} is to join with the invalid label {label:?}")));
                    }
                    let host = slot.machine.host.as_ref().map_or("", |host| &host.reference);
                    cluster.start_kubelet(slot.class.node(host, &slot.labels), self.rng.jitter(READY_TIME));
                    cluster.events.push(Event::Joined { node: node.clone() });
                    cluster.events.push(Event::Trace(format!("{node} is {id} in {}", slot.machine.zone)));
                }
                (Stage::Drain(deadline), Some(cluster)) => {
                    if now < deadline && cluster.pods_on(&node).any(Pod::is_workload) {
                        self.timers.set(now.after(DRAIN_POLL).min(deadline), (id, operation, stage));
                    } else {
                        cluster.stop_host(&node);
                        finish(slot, &mut self.hosts);
                    }
                }
                (Stage::Finish, Some(_)) if let Some(error) = &self.configure_error => {
                    let machine = Arc::make_mut(&mut slot.machine);
                    (machine.state, machine.last_error) = (MachineState::Failed, error.clone());
                }
                _ => {
                    finish(slot, &mut self.hosts);
                    if slot.machine.state == MachineState::Configured {
                        self.timers.set(
                            now.after(self.rng.jitter(self.boot_time)),
                            (id, operation, Stage::Register),
                        );
                    }
                }
            }
        }
    }
}

/// Completes a machine's transition.
fn finish(slot: &mut Slot, hosts: &mut u64) {
    let machine = Arc::make_mut(&mut slot.machine);
    machine.state = machine.state.target().unwrap_or(machine.state);
    if !machine.state.is_bound() {
        (machine.cluster, machine.attribution) = (None, Attribution::default());
    }
    if machine.state == MachineState::Speculative {
        machine.host = None;
    } else if machine.host.is_none() {
        *hosts += 1;
        machine.host = Some(Host { provider: "sim".into(), reference: format!("i-{hosts:03}").into() });
    }
}
