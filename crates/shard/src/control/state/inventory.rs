//! The inventory: all machines, with indexes and gauges that are updated on every change.

pub(crate) mod capacity_counts;
pub(crate) mod gauges;
pub(crate) mod host;
pub(crate) mod operation;
pub(crate) mod record;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::RandomState;
use std::sync::Arc;

use bigfleet_engine::Handle;
use bigfleet_engine::fleet_policy::Usage;
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, UnixNanos};
use hashbrown::HashMap;

use self::capacity_counts::CapacityCounts;
use self::gauges::InventoryGauges;
use self::host::Host;
use self::operation::{InFlight, Operation, Stage, Work};
use self::record::Record;
use crate::metrics::Metrics;

/// The inventory.
#[derive(Debug, Default)]
pub(crate) struct Inventory {
    records: HashMap<MachineId, Box<Record>, RandomState>,
    indexes: Indexes,
    in_flight: BTreeSet<MachineId>,
    /// Machines whose record the next List must apply even if it equals that of the previous List.
    unverified: BTreeSet<MachineId>,
    generation: u64,
    /// The providers that can release Failed machines, if the settings allow it.
    pub(crate) releases_failed: BTreeSet<Arc<str>>,
    /// The last clusters of used hosts, as an earlier process saved them. An entry goes when its machine is added.
    pub(crate) saved_users: BTreeMap<MachineId, ClusterId>,
}

/// Derived from the records. Every change subtracts the old record and adds the new one, so they are never
/// stale.
#[derive(Debug, Default)]
struct Indexes {
    by_cluster: BTreeMap<ClusterId, BTreeSet<MachineId>>,
    configured: BTreeMap<ClusterId, usize>,
    unusable: BTreeSet<MachineId>,
    disputed: BTreeSet<MachineId>,
    may_have_joined: BTreeSet<MachineId>,
    unverified_hosts: BTreeSet<MachineId>,
    orphaned: BTreeSet<MachineId>,
    used: BTreeSet<MachineId>,
    capacity_counts: CapacityCounts,
    gauges: InventoryGauges,
    /// Kept only while there is a fleet policy.
    usage: Option<Usage>,
    /// The machines outside the inventory that `usage` counts against the fleet's limits.
    lent: Vec<Arc<Machine>>,
}

impl Inventory {
    pub(crate) fn get(&self, id: &MachineId) -> Option<&Record> {
        self.records.get(id).map(|record| &**record)
    }

    pub(crate) fn len(&self) -> usize {
        self.records.len()
    }

    /// All records, in no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&MachineId, &Record)> {
        self.records.iter().map(|(id, record)| (id, &**record))
    }

    /// Reserves room for `more` records.
    pub(crate) fn reserve(&mut self, more: usize) {
        self.records.reserve(more);
    }

    /// Increases with every change. A provider response requested at an earlier generation may be stale.
    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    /// Machine counts by class.
    pub(crate) fn capacity_counts(&self) -> &CapacityCounts {
        &self.indexes.capacity_counts
    }

    /// Frees the classes that have no machine left.
    pub(crate) fn sweep(&mut self) {
        self.indexes.capacity_counts.sweep();
    }

    /// Counts of machines.
    pub(crate) fn gauges(&self) -> &InventoryGauges {
        &self.indexes.gauges
    }

    /// What counts against the fleet policy; `None` without one.
    pub(crate) fn usage(&self) -> Option<&Usage> {
        self.indexes.usage.as_ref()
    }

    pub(crate) fn usage_mut(&mut self) -> Option<&mut Usage> {
        self.indexes.usage.as_mut()
    }

    /// Starts or stops keeping [`Self::usage`]. Its preemption buckets start empty at `now`.
    pub(crate) fn keep_usage(&mut self, keep: bool, now: UnixNanos) {
        if keep == self.indexes.usage.is_some() {
            return;
        }
        self.indexes.lent.clear();
        self.indexes.usage = keep.then(|| {
            let mut usage = Usage::default();
            usage.start_rates(now);
            self.records.values().for_each(|record| record.count_usage(&mut usage, 1));
            usage
        });
    }

    /// Replaces the hosts outside the inventory that count against the fleet's limits.
    pub(crate) fn count_outside(&mut self, lent: Vec<Arc<Machine>>) {
        let Some(usage) = self.indexes.usage.as_mut().filter(|_| lent != self.indexes.lent) else { return };
        for (machines, sign) in [(&self.indexes.lent, -1), (&lent, 1)] {
            for machine in machines {
                usage.count_host(machine, sign);
            }
        }
        self.indexes.lent = lent;
    }

    /// The clusters that have machines, by id.
    pub(crate) fn clusters(&self) -> impl Iterator<Item = &ClusterId> {
        self.indexes.by_cluster.keys()
    }

    /// Writes the gauges.
    pub(crate) fn publish(&mut self, metrics: &Metrics) {
        self.indexes.gauges.publish(metrics);
    }

    /// The machines whose state is sent to the cluster's operator, by id.
    pub(crate) fn of(&self, cluster: &ClusterId) -> impl Iterator<Item = &MachineId> {
        self.indexes.by_cluster.get(cluster).into_iter().flatten()
    }

    /// The Failed machines and the Idle ones whose node failed, by id.
    pub(crate) fn unusable(&self) -> impl Iterator<Item = &Record> {
        self.indexes.unusable.iter().filter_map(|id| self.get(id))
    }

    /// The machines whose provider's record is being overruled.
    pub(crate) fn disputed(&self) -> &BTreeSet<MachineId> {
        &self.indexes.disputed
    }

    /// For each Idle host whose Configure the provider has undone, the cluster that it may have joined.
    pub(crate) fn possibly_joined_clusters(&self) -> impl Iterator<Item = &ClusterId> {
        self.indexes.may_have_joined.iter().filter_map(|id| self.get(id)?.host.may_have_joined())
    }

    /// The machines that were bound to a cluster identity which this shard has not verified, by id.
    pub(crate) fn unverified_hosts(&self) -> impl Iterator<Item = &Record> {
        self.indexes.unverified_hosts.iter().filter_map(|id| self.get(id))
    }

    /// The slots whose previous host still runs.
    pub(crate) fn orphaned(&self) -> &BTreeSet<MachineId> {
        &self.indexes.orphaned
    }

    /// The machines that are leaving a cluster, or have left one and still have its disk, by id.
    pub(crate) fn used(&self) -> impl Iterator<Item = &Record> {
        self.indexes.used.iter().filter_map(|id| self.get(id))
    }

    /// Records that the provider has begun to configure the machine, so that it may have pods whatever follows.
    pub(crate) fn mark_joining(&mut self, id: &MachineId) {
        if let Some(record) = self.records.get_mut(id).filter(|record| record.host == Host::Empty) {
            record.host = Host::Unknown;
        }
    }

    /// Configured machines of a cluster.
    pub(crate) fn configured(&self, cluster: &ClusterId) -> usize {
        self.indexes.configured.get(cluster).copied().unwrap_or(0)
    }

    /// Clusters with Configured machines, by id.
    pub(crate) fn configured_clusters(&self) -> impl Iterator<Item = &ClusterId> {
        self.indexes.configured.keys()
    }

    /// Marks a machine whose record may differ from that of the last List.
    pub(crate) fn mark_unverified(&mut self, id: &MachineId) {
        self.unverified.insert(id.clone());
    }

    /// Marks a machine whose record agrees with the last List.
    pub(crate) fn mark_verified(&mut self, id: &MachineId) {
        self.unverified.remove(id);
    }

    /// Takes the machines whose record the current List must apply even if it is unchanged.
    pub(crate) fn take_unverified(&mut self, is_covered: impl Fn(&MachineId) -> bool) -> BTreeSet<MachineId> {
        self.unverified.extract_if(.., is_covered).collect()
    }

    /// Machines with an in-flight operation, by id.
    pub(crate) fn in_flight(&self) -> impl Iterator<Item = (&MachineId, &InFlight)> {
        self.in_flight.iter().filter_map(|id| Some((id, self.records.get(id)?.in_flight.as_deref()?)))
    }

    /// The number of machines with an in-flight operation.
    pub(crate) fn in_flight_count(&self) -> usize {
        self.in_flight.len()
    }

    /// Adds a machine that is not there yet.
    pub(crate) fn insert(&mut self, machine: Arc<Machine>, now: UnixNanos) {
        self.generation += 1;
        let id = machine.id.clone();
        let mut record = Box::new(Record::new(machine, now, self.generation));
        record.track_disk(self.saved_users.remove(&id));
        self.indexes.count(&id, &record, 1);
        self.unverified.insert(id.clone());
        self.records.insert(id, record);
    }

    /// Edits a record and updates the indexes. Handlers use `MachineUpdater::change`, which also propagates
    /// the edit.
    pub(crate) fn change(&mut self, id: &MachineId, now: UnixNanos, edit: impl FnOnce(&mut Record)) {
        let Some(record) = self.records.get_mut(id) else { return };
        self.indexes.count(id, record, -1);
        let before = record.state();
        let served = record.machine.cluster.clone().filter(|_| before != MachineState::Configuring);
        edit(record);
        if record.state() != before {
            record.entered(before, now);
        }
        record.track_disk(served);
        record.compact();
        self.generation += 1;
        record.changed = self.generation;
        self.indexes.count(id, record, 1);
        self.unverified.insert(id.clone());
    }

    /// Records that the provider has accepted the machine's Create, and returns whether that is news. The machine
    /// itself is the same, so the generation does not change.
    pub(crate) fn accept_create(&mut self, id: &MachineId) -> bool {
        let Some(record) = self.records.get_mut(id).filter(|record| record.extra().unaccepted) else {
            return false;
        };
        self.indexes.gauges.count(record, -1);
        record.extra_mut().unaccepted = false;
        self.indexes.gauges.count(record, 1);
        true
    }

    /// Stores the engine's handle of a machine, and how its copy differs. The generation does not change.
    pub(crate) fn set_handle(
        &mut self,
        id: &MachineId,
        handle: Option<Handle>,
        avoidance: u8,
        has_disk_mark: bool,
    ) {
        if let Some(record) = self.records.get_mut(id) {
            (record.handle, record.avoidance, record.has_disk_mark) = (handle, avoidance, has_disk_mark);
        }
    }

    /// Removes a machine.
    pub(crate) fn remove(&mut self, id: &MachineId) -> Option<Box<Record>> {
        let record = self.records.remove(id)?;
        self.indexes.count(id, &record, -1);
        self.in_flight.remove(id);
        self.unverified.insert(id.clone());
        self.generation += 1;
        Some(record)
    }

    /// The machine's in-flight operation.
    pub(crate) fn in_flight_mut(&mut self, id: &MachineId) -> Option<&mut InFlight> {
        self.records.get_mut(id)?.in_flight.as_deref_mut()
    }

    /// Sets or replaces the machine's in-flight operation.
    pub(crate) fn set_in_flight(&mut self, id: &MachineId, in_flight: InFlight) {
        if let Some(record) = self.records.get_mut(id) {
            record.in_flight = Some(Box::new(in_flight));
            self.in_flight.insert(id.clone());
        }
    }

    /// Removes and returns the machine's in-flight operation.
    pub(crate) fn finish_operation(&mut self, id: &MachineId, now: UnixNanos) -> Option<InFlight> {
        self.in_flight.remove(id);
        let record = self.records.get_mut(id)?;
        let in_flight = record.in_flight.take()?;
        self.unverified.insert(id.clone());
        record.settled = now;
        Some(*in_flight)
    }

    /// One machine as the core knows it.
    pub(crate) fn machine(&self, id: &MachineId) -> Option<&Machine> {
        self.get(id).map(|record| &*record.machine)
    }

    pub(crate) fn get_by_str(&self, id: &str) -> Option<&Record> {
        self.get(&MachineId::trusted(id))
    }

    /// The cluster of each machine with an in-flight operation. The engine does not keep all of these.
    pub(crate) fn clusters_of_in_flight(&self) -> BTreeMap<MachineId, ClusterId> {
        let moving = self.in_flight().filter_map(|(id, _)| self.machine(id));
        moving.filter_map(|machine| Some((machine.id.clone(), machine.cluster.clone()?))).collect()
    }

    pub(crate) fn start_operation(
        &mut self,
        now: UnixNanos,
        id: &MachineId,
        operation: Operation,
        work: Work,
    ) {
        // A placeholder: every caller next sends a call or a request, which sets the real stage.
        let stage = Stage::Instructed { instruction: String::new() };
        self.set_in_flight(
            id,
            InFlight {
                operation,
                work: Some(Box::new(work)),
                stage,
                began: now,
                deadline: now,
                operation_id: String::new(),
                reissued: false,
            },
        );
    }
}

impl Indexes {
    /// Adds (`sign` 1) or takes away (`sign` -1) a record.
    fn count(&mut self, id: &MachineId, record: &Record, sign: i64) {
        self.gauges.count(record, sign);
        self.capacity_counts.count(record, sign > 0);
        if let Some(usage) = &mut self.usage {
            record.count_usage(usage, sign);
        }
        for (is_member, set) in [
            (record.is_unusable(), &mut self.unusable),
            (record.host.is_disputed(), &mut self.disputed),
            (record.host.may_have_joined().is_some(), &mut self.may_have_joined),
            (matches!(record.host, Host::Unverified(_)), &mut self.unverified_hosts),
            (record.host == Host::Orphaned, &mut self.orphaned),
            (record.used_by().is_some(), &mut self.used),
        ] {
            if is_member && sign > 0 {
                set.insert(id.clone());
            } else if is_member {
                set.remove(id);
            }
        }
        if let Some(cluster) = record.notified_cluster() {
            let ids = self.by_cluster.entry(cluster.clone()).or_default();
            if sign > 0 {
                ids.insert(id.clone());
            } else {
                ids.remove(id);
            }
            if ids.is_empty() {
                self.by_cluster.remove(cluster);
            }
        }
        if let (MachineState::Configured, Some(cluster)) = (record.state(), &record.machine.cluster) {
            let count = self.configured.entry(cluster.clone()).or_default();
            *count = if sign > 0 { *count + 1 } else { count.saturating_sub(1) };
            if *count == 0 {
                self.configured.remove(cluster);
            }
        }
    }
}
