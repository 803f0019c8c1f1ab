//! The window of free slots for each offering.
//!
//! Slot ids follow from their offering. If a restart without a store renamed them, shards would take the List for
//! truncated, and keep trying the old ones.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{MachineId, MachineState};

use super::{Driver, State};
use crate::backend::Operation;
use crate::scrub::scrub;
use crate::server::{NotStored, Provider};
use crate::single_use::{Catalogue, NodeClass, Unlisted};
use crate::table::{Change, Encoded, Table};
use crate::unavailable::{KEPT, Unavailable};

const MOST_FREE_SLOTS: usize = 10_000;
/// Creates with shorter pauses than this belong to one burst.
const BURST: Duration = Duration::from_secs(30);
/// A window shrinks to its usual size after this long without a Create.
const QUIET: Duration = Duration::from_secs(600);
/// The relative change at which a price is published. Each one makes every shard read the slots again.
const PRICE_STEP: f64 = 0.02;

/// An offering: node class, instance type, zone and capacity type.
pub(super) type Key = (String, String, String, i32);

pub(super) fn key(machine: &pb::Machine) -> Key {
    (machine.node_class.clone(), machine.instance_type.clone(), machine.zone.clone(), machine.capacity_type)
}

/// The ids of an offering's slots, without their number.
fn id_prefix((class, instance_type, zone, capacity_type): &Key) -> String {
    format!("{class}-{:08x}", crc32fast::hash(format!("{instance_type} {zone} {capacity_type}").as_bytes()))
}

pub(super) struct Class {
    pub(super) max: usize,
    pub(super) revision: String,
}

pub(super) struct Window {
    /// A slot without an id.
    slot: Encoded,
    /// The offering's machines, in any state.
    machines: Vec<MachineId>,
    /// The wanted number of free slots.
    size: usize,
    /// The Creates of this burst since `size` changed.
    taken: usize,
    last_create: Instant,
}

/// The slot to publish in place of `old`. A small change of its price is left out.
fn successor(old: Encoded, new: &Encoded) -> Encoded {
    if old == *new {
        return old;
    }
    let (published, mut slot) = (old.decode().price_per_hour, new.decode());
    if (slot.price_per_hour - published).abs() < published * PRICE_STEP {
        slot.price_per_hour = published;
    }
    Encoded::of(&slot)
}

impl State {
    /// The entries that withhold the slots of `part`. Shards know no entry for a cluster, so it becomes its node classes.
    pub(super) fn slots_of(&self, part: &Unlisted) -> Vec<Unavailable> {
        let entry = |class: &str| Unavailable {
            zone: part.zone.clone(),
            ..Unavailable::node_class(class, &part.reason)
        };
        if part.cluster.is_empty() {
            return vec![entry(&part.node_class)];
        }
        let mut entries = Vec::new();
        for (class, cluster) in &self.only_clusters {
            if *cluster == part.cluster && (part.node_class.is_empty() || part.node_class == *class) {
                entries.push(entry(class));
            }
        }
        if entries.is_empty() {
            // Covers no slot, but lets shards report the reason.
            entries.push(entry(&format!("{}.*", part.cluster)));
        }
        entries
    }

    /// The offering of a machine. One whose host had another gets its own back when it is released.
    fn offering_of(&self, machine: &pb::Machine) -> Key {
        let (key, prefix) = (key(machine), machine.id.rsplit_once('-').map_or("", |(prefix, _)| prefix));
        if !machine.cluster.is_empty() || prefix == machine.node_class || prefix == id_prefix(&key) {
            return key;
        }
        self.windows.keys().find(|own| own.0 == key.0 && id_prefix(own) == prefix).cloned().unwrap_or(key)
    }

    /// Whether a machine is known to equal the slot of its offering, so that [`Driver::plan_offering`] would do nothing.
    fn is_current(&self, id: &MachineId, machine: &Encoded) -> bool {
        let key = machine.offering();
        self.windows.get(&key).is_some_and(|window| machine.is_copy_of(&window.slot))
            && id.as_str().rsplit_once('-').is_some_and(|(prefix, _)| prefix == id_prefix(&key))
            && !self.refused.contains_key(id)
    }

    /// The free slots of an offering, and how many it should have.
    fn free(&self, key: &Key) -> (Vec<MachineId>, usize) {
        let (Some(window), Some(class)) = (self.windows.get(key), self.classes.get(&key.0)) else {
            return (Vec::new(), 0);
        };
        let free =
            Vec::from_iter(window.machines.iter().filter(|id| !self.in_use.contains_key(*id)).cloned());
        let room = class.max.saturating_sub(window.machines.len() - free.len());
        // One slot stays at the maximum, so that shards can say why it is not bought.
        (free, window.size.min(room).clamp(1, MOST_FREE_SLOTS))
    }

    /// Names the slots that an offering lacks.
    fn refill(&mut self, key: &Key) -> BTreeMap<MachineId, Encoded> {
        let (free, wanted) = self.free(key);
        let Some(window) = self.windows.get_mut(key) else { return BTreeMap::new() };
        let prefix = id_prefix(key);
        let taken: HashSet<_> = window.machines.iter().collect();
        let ids = (0..).map(|n| MachineId::trusted(format!("{prefix}-{n:03}")));
        // A machine whose host has got another offering is in that window, and keeps its id.
        let ids = Vec::from_iter(
            ids.filter(|id| !taken.contains(id) && !self.in_use.contains_key(id))
                .take(wanted.saturating_sub(free.len())),
        );
        window.machines.extend_from_slice(&ids);
        ids.into_iter().map(|id| (id, window.slot.clone())).collect()
    }
}

impl Driver {
    pub(super) fn set_catalogue(&self, provider: &Provider, catalogue: Catalogue) {
        let Catalogue { node_classes, mut unavailable } = catalogue;
        let slots = Vec::from_iter(node_classes.iter().map(NodeClass::encoded_slots));
        let mut state = self.state.lock();
        let (classes, mut windows) = (std::mem::take(&mut state.classes), std::mem::take(&mut state.windows));
        let State { only_clusters, unlisted, .. } = &mut *state;
        only_clusters.retain(|_, cluster| unlisted.iter().any(|part| part.cluster == *cluster));
        for (class, slots) in node_classes.into_iter().zip(slots) {
            let name = class.name;
            let twice = state
                .classes
                .contains_key(&name)
                .then(|| format!("two node classes are named {name}; rename one"));
            let slots = match twice.map_or(slots, Err) {
                Ok(slots) => slots,
                Err(reason) => {
                    unavailable.push(Unavailable::node_class(name, reason));
                    continue;
                }
            };
            for (slot, size) in slots {
                let key = slot.offering();
                let window = match windows.remove(&key) {
                    Some(old) => {
                        let size = if old.last_create.elapsed() < QUIET { old.size.max(size) } else { size };
                        Window { slot: successor(old.slot, &slot), size, ..old }
                    }
                    None => {
                        Window { slot, machines: Vec::new(), size, taken: 0, last_create: Instant::now() }
                    }
                };
                state.windows.entry(key).or_insert(window);
            }
            if classes.get(&name).is_some_and(|old| old.revision != class.revision) {
                provider.shared.refusals.forget(&name);
            }
            if !class.only_cluster.is_empty() {
                state.only_clusters.insert(name.clone(), class.only_cluster);
            }
            state.classes.insert(name, Class { max: class.max_machines, revision: class.revision });
        }
        for entry in &mut unavailable {
            entry.reason = scrub(&entry.reason, None);
            if !state.unavailable.contains(entry) {
                tracing::warn!(node_class = entry.node_class, reason = entry.reason, "slots are unavailable");
            }
        }
        state.unavailable = unavailable;
    }

    /// Updates all machines from the catalogue, and adds and removes slots. Returns the number of changes.
    pub(super) async fn reconcile_slots(&self, provider: &Provider) -> Result<usize, NotStored> {
        let ids = provider
            .scan(|id, it| (!self.state.lock().is_current(id, &it.encoded())).then(|| id.clone()))
            .await;
        let mut changed = 0;
        for ids in ids.chunks(1024) {
            changed += provider.change_all(ids, |table, at| self.plan_offering(table, &ids[at])).await?;
        }
        let _reserving = self.reserving.lock().await;
        let mut machines = HashMap::<Key, Vec<MachineId>>::new();
        for (id, state, encoded) in provider.scan(|id, it| Some((id.clone(), it.state(), it.encoded()))).await
        {
            let key = encoded.offering();
            if state != MachineState::Speculative {
                self.state.lock().in_use.insert(id.clone(), key.0.clone());
            }
            machines.entry(key).or_default().push(id);
        }
        self.recount(provider);
        let (mut missing, mut surplus) = (BTreeMap::new(), Vec::new());
        {
            let mut state = self.state.lock();
            let mut keys = Vec::new();
            for (key, window) in &mut state.windows {
                window.machines = machines.remove(key).unwrap_or_default();
                keys.push((key.clone(), window.last_create.elapsed() >= QUIET));
            }
            for (key, is_quiet) in keys {
                let (free, wanted) = state.free(&key);
                if is_quiet
                    && let (Some(extra), Some(window)) = (free.get(wanted..), state.windows.get_mut(&key))
                {
                    // The scan has sorted the ids.
                    window.machines.retain(|id| extra.binary_search(id).is_err());
                    surplus.extend_from_slice(extra);
                }
                missing.extend(state.refill(&key));
            }
        }
        changed +=
            provider.change_all(&surplus, |table, at| table.plan_removal(surplus[at].as_str())).await?;
        Ok(changed + add(provider, &missing).await?)
    }

    /// Plans to update a machine from its offering. A bound one keeps the attributes of its launch, except for the price.
    fn plan_offering(&self, table: &mut Table, id: &MachineId) -> Option<Change> {
        let (machine, mut state) = (table.machine(id.as_str())?, self.state.lock());
        if machine.refused {
            // Shards release it at once, unless they are old or were told not to release machines.
            let since = *state.refused.entry(id.clone()).or_insert_with(Instant::now);
            return (since.elapsed() >= KEPT).then(|| table.plan_release(id, None))?;
        }
        state.refused.remove(id);
        let Some(slot) = state.windows.get(&state.offering_of(&machine)).map(|window| window.slot.decode())
        else {
            let is_unlisted = state.unlisted.iter().any(|part| part.covers(&machine));
            if is_unlisted && !machine.only_cluster.is_empty() {
                state.only_clusters.insert(machine.node_class.clone(), machine.only_cluster.clone());
            }
            let is_explained = is_unlisted || state.unavailable.iter().any(|entry| entry.covers(&machine));
            let is_free = machine.state() == pb::MachineState::Speculative;
            return (is_free && !is_explained).then(|| table.plan_removal(id.as_str()))?;
        };
        table.plan_edit(id, |edited| {
            if machine.cluster.is_empty() {
                let pb::Machine { id, state, host, last_error, .. } = Arc::unwrap_or_clone(machine);
                *edited = pb::Machine { id, state, host, last_error, ..slot };
            } else {
                edited.price_per_hour = slot.price_per_hour;
            }
        })
    }

    /// Removes what a machine still has of its previous host, such as an announced interruption.
    pub(in crate::server) async fn refresh(&self, provider: &Provider, id: &MachineId) {
        // The journal logs a failure, and the next reconciliation repeats this.
        let _ = provider.change_one(id.as_str(), |table| self.plan_offering(table, id)).await;
    }

    /// Stops counting the machines that have become free.
    pub(in crate::server) fn recount(&self, provider: &Provider) {
        let table = provider.shared.journal.read();
        let is_used = |id: &MachineId| {
            table.record(id.as_str()).is_some_and(|it| it.state() != MachineState::Speculative)
        };
        self.state.lock().in_use.retain(|id, _| is_used(id));
    }

    /// Counts a slot as used, and replaces it in its window.
    pub(super) async fn reserved(&self, provider: &Provider, operation: Operation<'_>) {
        let missing = {
            let (mut state, key) = (self.state.lock(), key(operation.machine));
            state.in_use.insert(operation.id.clone(), key.0.clone());
            if let Some(window) = state.windows.get_mut(&key) {
                window.taken = if window.last_create.elapsed() < BURST { window.taken + 1 } else { 1 };
                window.last_create = Instant::now();
                if window.taken >= window.size {
                    (window.size, window.taken) = (window.size.saturating_mul(2), 0);
                }
            }
            state.refill(&key)
        };
        // The journal logs a failure, and the next reconciliation repeats this.
        let _ = add(provider, &missing).await;
    }
}

async fn add(provider: &Provider, slots: &BTreeMap<MachineId, Encoded>) -> Result<usize, NotStored> {
    let ids = Vec::from_iter(slots.keys().cloned());
    let slot = |at: usize| pb::Machine { id: ids[at].to_string(), ..slots[&ids[at]].decode() };
    provider.change_all(&ids, |table, at| table.plan_slot(slot(at))).await
}
