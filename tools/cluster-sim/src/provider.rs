//! A simulated provider and its hosts.
//!
//! It has the limitations of a real one: a machine is Configured before its Node exists, only
//! `spec.providerID` links the two, and Drain does not delete the Node.
//!
//! With `real_hosts` it behaves like the public providers on a kubeadm cluster without a cloud controller: Create
//! ends before the host has booted, Configure and Drain fail on a host that they cannot reach, Drain leaves the
//! kubelet and its containers running, and only a label links a machine to its Node.

pub(crate) mod caller;
pub(crate) mod image;
mod launches;
pub(crate) mod lies;
mod transitions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_shard::io::{Acknowledged, CallError, Mutation, Reported};
use bigfleet_types::provider::DEFAULT;
use bigfleet_types::{
    Attribution, CapacityType, Machine, MachineId, MachineState, Probability, UnixNanos, keys,
};
use k8s_openapi::api::core::v1::Taint;

use self::caller::Caller;
use self::image::Image;
use self::transitions::{bootstrap_data, fail, finish, new_host, stop_host};
use crate::class::{MachineClass, node_name};
use crate::history::{Attempt, Call, Event};
use crate::kube::Cluster;
use crate::kube::matching::is_label_value;
use crate::kube::objects::{Labels, Node, Pod};
use crate::settings::cluster_index;
use crate::time::{Rng, Timers, seconds};

const OPERATION_TIME: Duration = seconds(2);
const DRAIN_POLL: Duration = seconds(2);
const JOIN_RETRY: Duration = seconds(5);
/// How long a Configure waits for a host that does not boot.
const CONFIGURE_TIMEOUT: Duration = seconds(600);
/// From a Node's registration until it is Ready.
const READY_TIME: Duration = seconds(3);

/// The actual state of a machine.
#[derive(Debug, Clone)]
pub(crate) struct Slot {
    pub(crate) machine: Arc<Machine>,
    pub(crate) class: Arc<MachineClass>,
    /// The shard that bound it last.
    owner: String,
    /// The identity of the cluster that it was last bound to.
    identity: String,
    /// The highest epoch with which each shard has called for it.
    marks: BTreeMap<String, i64>,
    /// When its host last failed to boot.
    pub(crate) boot_failed: Option<UnixNanos>,
    /// The labels in its bootstrap data.
    pub(crate) labels: Labels,
    /// The taints in its bootstrap data.
    taints: Vec<Taint>,
    /// The image at its last Configure.
    image: Image,
    /// Counts its operations, so that the timers of earlier ones are ignored.
    operations: u64,
    /// The cluster and name of the Node whose containers the host runs.
    joined: Option<(usize, String)>,
    /// From when the host can be reached; `None` if it has vanished.
    reachable_from: Option<UnixNanos>,
}

impl Slot {
    pub(crate) fn cluster(&self) -> Option<usize> {
        cluster_index(self.machine.cluster.as_ref()?.as_str())
    }

    /// The name that its Node has or would have.
    pub(crate) fn node(&self) -> Option<String> {
        self.machine.host.as_ref().map(|host| node_name(&host.reference))
    }

    /// The Node whose containers its host runs.
    pub(crate) fn joined_node(&self) -> Option<&str> {
        self.joined.as_ref().map(|(_, name)| name.as_str())
    }

    /// Whether it is Configured, and `node` is its Node.
    pub(crate) fn is_in_use_as(&self, node: &str) -> bool {
        self.machine.state == MachineState::Configured && self.joined_node() == Some(node)
    }

    /// Its hourly price.
    pub(crate) fn cents(&self) -> usize {
        usize::try_from((self.machine.price.nano() + 5_000_000) / 10_000_000).unwrap_or(0)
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
        if machine.cluster.is_some() && !reader.has_identity(&self.identity) {
            reader.mark_identity(Arc::make_mut(&mut machine), &self.identity);
        }
        Reported { id: Some(machine.id.clone()), record: Ok(machine), violations: Vec::new() }
    }
}

#[derive(Debug, Clone, Copy)]
enum Stage {
    Finish,
    /// Gives a single-use machine its host.
    Launch,
    Register,
    /// Waits for the pods to leave, at most until this deadline.
    Drain(UnixNanos),
    /// Deletes the host of a Failed machine.
    Release,
    TimeOut,
}

#[derive(Debug)]
pub(crate) struct Provider {
    pub(crate) slots: BTreeMap<MachineId, Slot>,
    /// Events that are not in the history yet, with their cluster.
    pub(crate) events: Vec<(Option<usize>, Event)>,
    /// The calls of shards that share the provider, each with its caller's epoch.
    pub(crate) attempts: Vec<(Attempt, i64)>,
    /// How many of the next hosts never start a kubelet.
    pub(crate) failing_joins: u32,
    pub(crate) image: Image,
    /// If set, the other instance types boot a good image.
    pub(crate) image_type: Option<Arc<str>>,
    /// While set, every Configure ends as Failed with this error and keeps its host.
    pub(crate) configure_error: Option<Arc<str>>,
    /// While set, every Drain does the same.
    pub(crate) drain_error: Option<Arc<str>>,
    /// The zones whose new hosts never boot. Calls for them are still accepted.
    pub(crate) dead_zones: BTreeSet<String>,
    /// The instance types whose Creates are accepted and then fail.
    pub(crate) sold_out: BTreeSet<Arc<str>>,
    /// The taints that operators put into bootstrap data.
    pub(crate) bootstrap_taints: Vec<(Taint, Option<String>)>,
    pub(crate) configure_time: Duration,
    pub(crate) real_hosts: bool,
    /// Whether Nodes register with their machine's label even without `real_hosts`.
    pub(crate) has_machine_labels: bool,
    /// Whether it notices lost hosts and releases Failed machines, as the provider kit does.
    pub(crate) has_extensions: bool,
    pub(crate) can_delete: bool,
    pub(crate) wipes_disks: bool,
    pub(crate) lies: lies::Lies,
    pub(crate) launches: launches::Launches,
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
                        identity: String::new(),
                        marks: BTreeMap::new(),
                        boot_failed: None,
                        labels: Labels::new(),
                        taints: Vec::new(),
                        image: Image::Good,
                        operations: 0,
                        joined: None,
                        reachable_from: None,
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
            image: Image::Good,
            image_type: None,
            configure_error: None,
            drain_error: None,
            dead_zones: BTreeSet::new(),
            sold_out: BTreeSet::new(),
            bootstrap_taints: Vec::new(),
            configure_time: OPERATION_TIME,
            real_hosts: false,
            has_machine_labels: false,
            has_extensions: true,
            can_delete: true,
            wipes_disks: true,
            lies: lies::Lies::default(),
            launches: launches::Launches::default(),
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

    /// The names of the providers that the machines belong to, in the order of a shard's. Empty if none has a name.
    pub(crate) fn names(&self) -> Vec<String> {
        let named = self.slots.values().map(|slot| slot.machine.provider()).find(|name| *name != DEFAULT);
        named.into_iter().flat_map(|name| [DEFAULT, name]).map(str::to_owned).collect()
    }

    /// The machines of the provider at this position.
    pub(crate) fn list(&self, position: usize, reader: &OwnIds) -> Vec<Reported> {
        let listed = self.lies.listed(self.slots.values()).into_iter();
        let own = listed.filter(|slot| usize::from(slot.machine.provider() != DEFAULT) == position);
        own.map(|slot| self.lies.distort(slot.reported(reader))).collect()
    }

    pub(crate) fn get(&self, id: &MachineId, reader: &OwnIds) -> Result<Reported, CallError> {
        self.slots.get(id).map(|slot| self.lies.distort(slot.reported(reader))).ok_or(CallError::NotFound)
    }

    pub(crate) fn mutate(
        &mut self,
        now: UnixNanos,
        caller: &Caller<'_>,
        id: &MachineId,
        mutation: Mutation,
    ) -> Result<Acknowledged, CallError> {
        let Caller { shard: caller, epoch, reader, identity } = *caller;
        self.unbind_forgotten(id);
        let slot = self.slots.get_mut(id).ok_or(CallError::NotFound)?;
        let is_single_use = slot.machine.launch.is_single_use;
        let (call, during, stage) = match &mutation {
            Mutation::Create
                if slot.machine.capacity_type == CapacityType::Spot
                    && let Some(entry) = self.launches.unavailable(now) =>
            {
                return Err(CallError::Exhausted(entry.reason));
            }
            Mutation::Create => (Call::Create, MachineState::Creating, Stage::Finish),
            Mutation::Configure { .. } if is_single_use => {
                (Call::Configure, MachineState::Configuring, Stage::Launch)
            }
            Mutation::Configure { .. } => (Call::Configure, MachineState::Configuring, Stage::Finish),
            Mutation::Drain { grace } => {
                (Call::Drain, MachineState::Draining, Stage::Drain(now.after(*grace)))
            }
            Mutation::Delete { .. } if !self.can_delete => return Err(CallError::Unimplemented),
            Mutation::Delete { .. } => (Call::Delete, MachineState::Deleting, Stage::Finish),
        };
        let state = slot.machine.state;
        if !caller.is_empty() {
            let mark = slot.marks.entry(caller.to_owned()).or_default();
            if epoch < *mark {
                return Err(CallError::Fenced(format!("epoch {epoch} is below {mark}")));
            }
            *mark = epoch;
            let (shard, owner) = (caller.to_owned(), slot.owner().map(str::to_owned));
            let is_accepted = during.origin() == Some(state);
            self.attempts.push((Attempt { shard, call, machine: id.clone(), owner, is_accepted }, epoch));
        }
        if (call, state) == (Call::Delete, MachineState::Failed) && self.has_extensions {
            slot.operations += 1;
            self.timers.set(now.after(OPERATION_TIME), (id.clone(), slot.operations, Stage::Release));
            self.events.push((slot.cluster(), Event::Called { call, machine: id.to_string() }));
        } else if state != during {
            // Repeating a call that is under way is not an error.
            if during.origin() != Some(state) {
                return Err(CallError::Rejected(format!("cannot {call:?} {id}: it is {state}")));
            }
            let machine = Arc::make_mut(&mut slot.machine);
            machine.state = during;
            if let Mutation::Configure { cluster, blob, attribution, .. } = mutation {
                (machine.cluster, machine.attribution) = (Some(cluster), attribution);
                (slot.owner, slot.identity) = (caller.to_owned(), identity.to_owned());
                let is_affected =
                    self.image_type.as_ref().is_none_or(|name| *name == slot.machine.instance_type);
                slot.image = if is_affected { self.image } else { Image::Good };
                (slot.labels, slot.taints) = bootstrap_data(&blob.into_bytes());
                slot.labels.retain(|_, _| !self.launches.ignores_labels);
                slot.taints.retain(|_| !self.launches.ignores_taints);
                let label = || (keys::MACHINE_HASH.to_owned(), keys::machine_hash(id.as_str()));
                slot.labels.extend(self.has_machine_labels.then(label));
                let has = |label: &String| {
                    slot.labels.iter().any(|(key, value)| *label == format!("{key}={value}"))
                };
                let own = self.bootstrap_taints.iter().filter(|(_, label)| label.as_ref().is_none_or(has));
                slot.taints.extend(own.map(|(taint, _)| taint.clone()));
            }
            slot.operations += 1;
            let time = if call == Call::Configure { self.configure_time } else { OPERATION_TIME };
            if is_single_use && call == Call::Create {
                finish(slot, &mut self.hosts);
            } else {
                self.timers.set(now.after(self.rng.jitter(time)), (id.clone(), slot.operations, stage));
            }
            self.events.push((slot.cluster(), Event::Called { call, machine: id.to_string() }));
        }
        Ok(Acknowledged {
            operation_id: format!("{id}#{}", slot.operations),
            machine: self.lies.distort(slot.reported(reader)),
        })
    }

    /// Forgets the metadata that the shard stored with its machines.
    pub(crate) fn lose_metadata(&mut self) {
        for slot in self.slots.values_mut() {
            Arc::make_mut(&mut slot.machine).attribution = Attribution::default();
        }
    }

    /// Switches off the host of a Node for good.
    pub(crate) fn lose_host(&mut self, node: &str, clusters: &mut [impl AsMut<Cluster>]) {
        let Some(slot) = self.slot_of(node) else { return };
        stop_host(slot, clusters);
        slot.reachable_from = None;
        if self.has_extensions {
            self.fail_machine(node, "host gone");
        }
    }

    pub(crate) fn fail_machine(&mut self, node: &str, error: &str) {
        if let Some(slot) = self.slot_of(node) {
            slot.operations += 1;
            fail(slot, error.into());
        }
    }

    pub(crate) fn announce_interruption(&mut self, node: &str) {
        if let Some((slot, probability)) = self.slot_of(node).zip(Probability::new(0.99)) {
            Arc::make_mut(&mut slot.machine).interruption_probability = probability;
        }
    }

    pub(crate) fn slot_of(&mut self, node: &str) -> Option<&mut Slot> {
        self.slots.values_mut().find(|slot| slot.node().as_deref() == Some(node))
    }

    pub(crate) fn next_wake(&self) -> Option<UnixNanos> {
        self.timers.next()
    }

    pub(crate) fn step(&mut self, now: UnixNanos, clusters: &mut [impl AsMut<Cluster>]) {
        while let Some((id, operation, stage)) = self.timers.pop(now) {
            let Some(slot) = self.slots.get_mut(&id).filter(|slot| slot.operations == operation) else {
                continue;
            };
            let state = slot.machine.state;
            let needs_host = matches!(state, MachineState::Configuring | MachineState::Draining);
            if self.real_hosts && needs_host && slot.reachable_from.is_none_or(|at| now < at) {
                fail(slot, "cannot connect to the host".into());
                continue;
            }
            if state == MachineState::Creating && self.sold_out.contains(&slot.machine.instance_type) {
                fail(slot, "out of stock".into());
                continue;
            }
            let is_launching = state == MachineState::Configuring && slot.machine.launch.is_single_use;
            if matches!(state, MachineState::Configuring | MachineState::Deleting | MachineState::Failed)
                && !is_launching
            {
                stop_host(slot, clusters);
            }
            let cluster = slot.cluster().and_then(|index| clusters.get_mut(index)).map(AsMut::as_mut);
            let node = slot.node().unwrap_or_default();
            let is_dead = self.dead_zones.contains(&*slot.machine.zone);
            match (stage, cluster) {
                (Stage::Launch, _) => {
                    let is_sold_out = self.sold_out.contains(&slot.machine.instance_type);
                    let machine = Arc::make_mut(&mut slot.machine);
                    let error = self.launches.error(now, machine, is_sold_out);
                    machine.host = error.is_none().then(|| new_host(&mut self.hosts));
                    if let Some(error) = error {
                        fail(slot, error.into());
                        continue;
                    }
                    let booted = now.after(self.boot_time);
                    self.timers.set(booted, (id.clone(), operation, Stage::Register));
                    self.timers.set(booted.after(READY_TIME * 3), (id, operation, Stage::Finish));
                }
                (Stage::Register, _) if is_dead || slot.image == Image::NeverJoins => {}
                (Stage::Finish, Some(_)) if is_dead => {
                    self.timers.set(now.after(CONFIGURE_TIMEOUT), (id, operation, Stage::TimeOut))
                }
                (Stage::TimeOut, _) => {
                    slot.boot_failed = Some(now);
                    fail(slot, "the host did not boot".into());
                }
                (Stage::Register, _) if self.failing_joins > 0 => self.failing_joins -= 1,
                // kubeadm refuses the name of a Ready Node, and the template tries again.
                (Stage::Register, Some(cluster))
                    if self.real_hosts && cluster.nodes.get(&node).is_some_and(Node::is_ready) =>
                {
                    self.timers.set(now.after(JOIN_RETRY), (id, operation, stage))
                }
                (Stage::Register, Some(cluster)) => {
                    if let Some(label) = slot.labels.iter().find(|(_, value)| !is_label_value(value)) {
                        cluster
                            .events
                            .push(Event::Defect(format!("{id} is to join with the invalid label {label:?}")));
                    }
                    let host = slot.machine.host.as_ref().map_or("", |host| &host.reference);
                    let mut object = slot.class.node(host, &slot.machine.zone, &slot.labels);
                    let spec = object.spec.get_or_insert_default();
                    spec.taints.get_or_insert_default().extend(slot.taints.iter().cloned());
                    if self.real_hosts {
                        spec.provider_id = None;
                    }
                    cluster.start_kubelet(object, self.rng.jitter(READY_TIME));
                    cluster.limit_pod_lifetime(&node, slot.image.pod_lifetime());
                    slot.joined = slot.cluster().map(|index| (index, node.clone()));
                    cluster.events.push(Event::Joined { node: node.clone() });
                    cluster.events.push(Event::Trace(format!("{node} is {id} in {}", slot.machine.zone)));
                }
                (Stage::Drain(_), _) if let Some(error) = &self.drain_error => fail(slot, error.clone()),
                (Stage::Drain(_), _) if self.real_hosts => finish(slot, &mut self.hosts),
                (Stage::Drain(deadline), Some(cluster)) => {
                    if now < deadline && cluster.pods_on(&node).any(Pod::is_workload) {
                        self.timers.set(now.after(DRAIN_POLL).min(deadline), (id, operation, stage));
                    } else {
                        stop_host(slot, clusters);
                        finish(slot, &mut self.hosts);
                    }
                }
                (Stage::Finish, Some(_)) if let Some(error) = &self.configure_error => {
                    fail(slot, error.clone())
                }
                (Stage::Release, _) => {
                    let machine = Arc::make_mut(&mut slot.machine);
                    (machine.state, machine.last_error) = (MachineState::Deleting, Arc::default());
                    finish(slot, &mut self.hosts);
                }
                _ => {
                    if state == MachineState::Creating {
                        slot.reachable_from = Some(now.after(self.boot_time));
                    }
                    finish(slot, &mut self.hosts);
                    if slot.machine.state == MachineState::Configured && !is_launching {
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
