//! The machine table: one small record per slot, and the indexes over these records.
//!
//! The table keeps no reference to a caller's data. A machine costs its record and its id; everything else is
//! shared.

use bigfleet_types::placement::{NodeUsage, NodeUse};
use bigfleet_types::{Machine, MachineId, MachineState, NanoDollars, UnixNanos};

use super::changes::Changes;
use super::ids::Ids;
use super::location::Location;
use super::membership::{Member, Membership, Reports, Sources};
use super::pools::Pools;
use super::record::{EligibilityBits, NEVER, Record};
use crate::base::hash::Map;
use crate::base::index::{ClassIx, ClusterIx, PlaceIx, PoolIx, ShapeIx, Slot};
use crate::model::attribution::Owner;
use crate::model::class::Classes;
use crate::model::event::{Eligibility, Facts};
use crate::model::place::{Binding, Place, Places};
use crate::model::resource_vector::ResourceVector;
use crate::model::shape::{Shapes, hostname};
use crate::model::symbols::Symbols;

/// All machines. Changes update the records at once, and the indexes in [`Self::settle`].
#[derive(Debug, Default)]
pub(crate) struct Fleet {
    pub(crate) ids: Ids,
    /// By slot.
    pub(super) records: Vec<Record>,
    /// By slot. Meaningless for a vacant slot.
    pub(super) shape_of: Vec<ShapeIx>,
    /// The hostname labels that differ from the machine's id.
    pub(super) hosts: Map<Slot, Box<str>>,
    /// Slots vacated since the last [`Self::settle`]. They cannot be reused until the indexes have dropped
    /// them.
    retired: Vec<Slot>,
    free: Vec<Slot>,
    pub(super) shapes: Shapes,
    pub(super) places: Places,
    /// The number of times that a machine left its place since the last rebuild.
    pub(crate) moves: usize,
    pub(crate) classes: Classes,
    pub(crate) membership: Membership,
    pub(crate) pools: Pools,
    pub(crate) reports: Reports,
    /// The changes since the last decision.
    pub(crate) changes: Changes,
    /// While a snapshot is in progress: the slots that it has to copy again, with duplicates.
    pub(crate) written: Option<Vec<Slot>>,
}

impl Fleet {
    /// Adds a machine or replaces everything known about it.
    pub(crate) fn upsert(&mut self, machine: &Machine, facts: &Facts, symbols: &mut Symbols) {
        let known = self.ids.find(machine.id.as_str());
        let (to, name) = Location::of(machine, facts, &mut self.places);
        let owner = name.map_or(Owner::NOBODY, |name| symbols.owner(&name));
        let shape = self.shapes.of(machine, known.map(|slot| self.shape_of[slot.at()]));
        let host = hostname(machine).map(|host| &**host).filter(|host| *host != machine.id.as_str());
        // Fast path: most updates change the state and keep the shape.
        let is_same_kind = |slot: &Slot| {
            self.shape_of[slot.at()] == shape && self.hosts.get(slot).map(|known| &**known) == host
        };
        if let Some(slot) = known.filter(is_same_kind) {
            return self.relocate(slot, to, owner);
        }
        let slot = known.unwrap_or_else(|| self.take_slot(&machine.id));
        let record = self.records[slot.at()].moved(to, owner);
        // Join before leaving, because the last machine to leave a shape frees it.
        self.shapes.join(shape);
        if known.is_some() {
            self.leave_place(slot);
            self.leave_class(slot);
        }
        match host {
            Some(host) => drop(self.hosts.insert(slot, host.into())),
            None => drop(self.hosts.remove(&slot)),
        }
        self.shape_of[slot.at()] = shape;
        self.classify(slot, record, symbols);
    }

    /// Replaces the record of a machine that stays in its class.
    #[inline(always)]
    pub(super) fn relocate(&mut self, slot: Slot, to: Location, owner: Owner) {
        let record = self.records[slot.at()].moved(to, owner);
        if record != self.records[slot.at()] {
            self.leave_place(slot);
            self.join_place(slot, record);
        }
    }

    /// Removes a machine. An unknown id is ignored.
    pub(crate) fn remove(&mut self, id: &MachineId) {
        if let Some(slot) = self.ids.find(id.as_str()) {
            self.leave_place(slot);
            self.leave_class(slot);
            self.ids.vacate(slot);
            self.hosts.remove(&slot);
            let record = &mut self.records[slot.at()];
            *record = Record { generation: record.generation.wrapping_add(1), ..Record::vacant() };
            self.retired.push(slot);
            self.log_write(slot);
        }
    }

    /// Rebuilds all classes and indexes after the symbol tables were replaced.
    pub(crate) fn reindex(&mut self, old: &Symbols, new: &mut Symbols) {
        self.changes.all();
        self.classes = Classes::default();
        self.moves = 0;
        self.shapes.invalidate_classes();
        (self.pools, self.membership) = Default::default();
        self.renumber(old, new);
        self.reports = self.reports.drain().map(|(ix, report)| (new.cluster(old.name(ix)), report)).collect();
        for slot in (0..self.ids.slots()).map(Slot::new) {
            if self.ids.is_named(slot) {
                self.classify(slot, self.records[slot.at()], new);
            }
        }
    }

    /// Renumbers the places and owners of all records, which drops the unused ones.
    fn renumber(&mut self, old: &Symbols, new: &mut Symbols) {
        let (places, mut owners) = (std::mem::take(&mut self.places), Map::default());
        for Record { place, owner, .. } in &mut self.records {
            *place = self.places.number(places.get(*place));
            if *owner != Owner::NOBODY {
                *owner = *owners.entry(*owner).or_insert_with(|| new.renumbered(*owner, old));
            }
        }
    }

    /// Applies pending changes to the id order, the pools and the cluster membership. Every pass begins with
    /// it.
    pub(crate) fn settle(&mut self) {
        self.ids.settle();
        self.pools.admit(&mut self.records);
        let (records, ranks) = (&self.records, self.ids.ranks());
        self.pools.settle(records, ranks, |pool| self.changes.pool(pool));
        let (places, classes, ids, reports) = (&self.places, &self.classes, &self.ids, &self.reports);
        let sources = Sources { records, ranks, places, classes, ids, reports };
        self.membership.settle(&sources, |change| self.changes.membership(change));
        self.free.append(&mut self.retired);
    }

    fn take_slot(&mut self, id: &MachineId) -> Slot {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.records.push(Record::vacant());
            self.shape_of.push(ShapeIx::new(0));
            Slot::new(self.records.len() - 1)
        });
        self.ids.name(slot, id.as_str());
        slot
    }

    /// Adds a machine, whose shape and host are already stored, to its class and to the place in `record`.
    fn classify(&mut self, slot: Slot, record: Record, symbols: &mut Symbols) {
        let host = match self.hosts.get(&slot) {
            Some(host) => symbols.host(host),
            None => symbols.host(self.ids.text(slot)),
        };
        let Some(shape) = self.shapes.get_mut(self.shape_of[slot.at()]) else { return };
        let class = self.classes.join(shape, host, symbols);
        self.join_place(slot, Record { class, ..record });
    }

    /// Removes a machine from its shape and class. It must have left its place already.
    fn leave_class(&mut self, slot: Slot) {
        self.shapes.leave(self.shape_of[slot.at()]);
        self.classes.leave(self.records[slot.at()].class);
    }

    /// Stores a record and adds the machine to its place. [`Self::settle`] assigns its pool.
    #[inline(always)]
    fn join_place(&mut self, slot: Slot, record: Record) {
        let record = Record { pool: PoolIx::NONE, ..record };
        self.log_move(slot, record, 1);
        self.records[slot.at()] = record;
        self.log_write(slot);
    }

    /// Logs a record change for a snapshot in progress. It must follow every write except to `pool`, which
    /// snapshots do not read.
    #[inline(always)]
    fn log_write(&mut self, slot: Slot) {
        if let Some(written) = &mut self.written {
            written.push(slot);
        }
    }

    /// Removes a machine from its place. The caller must replace its record next.
    #[inline(always)]
    fn leave_place(&mut self, slot: Slot) {
        self.log_move(slot, self.records[slot.at()], -1);
        self.moves += 1;
    }

    /// Logs that a machine entered (`change` is 1) or is about to leave (-1) the place in `record`, and
    /// updates the supply counts.
    #[inline(always)]
    fn log_move(&mut self, slot: Slot, record: Record, change: i32) {
        let Record { state, eligibility, class, place, owner, pool, .. } = record;
        self.changes.machine(slot, state, owner);
        if record.is_pooled() {
            self.pools.touch(pool, slot);
        } else if place != PlaceIx::NONE {
            self.membership.touch(owner, slot);
        }
        self.classes.count_host(class, state, change);
        // A withheld machine is not supply, but a Configured one is never withheld.
        let is_supply = state == MachineState::Configured || eligibility != EligibilityBits::WITHHELD;
        if is_supply && self.classes.supply_mut(class).count(state, change) {
            self.changes.flipped(class);
        }
    }

    /// The number of slots, used or vacant.
    pub(crate) fn slots(&self) -> usize {
        self.ids.slots()
    }

    /// The number of machines.
    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    /// The number of places used since the last rebuild.
    pub(crate) fn places(&self) -> usize {
        self.places.len()
    }

    /// A number that sorts machines in the byte order of their ids.
    pub(crate) fn rank(&self, slot: Slot) -> u32 {
        self.ids.ranks()[slot.at()]
    }

    pub(crate) fn state(&self, slot: Slot) -> MachineState {
        self.records[slot.at()].state
    }

    pub(crate) fn releasable(&self, slot: Slot) -> bool {
        self.eligibility(slot).releasable
    }

    pub(crate) fn class(&self, slot: Slot) -> ClassIx {
        self.records[slot.at()].class
    }

    /// The class of the machines of a pool.
    pub(crate) fn class_of(&self, pool: PoolIx) -> ClassIx {
        self.pools.get(pool).class
    }

    pub(crate) fn capacity(&self, slot: Slot) -> &ResourceVector {
        self.classes.capacity(self.class(slot))
    }

    /// The capacity of a cluster member, without reading its record or class.
    pub(crate) fn capacity_of(&self, member: &Member) -> &ResourceVector {
        self.classes.amounts(self.membership.info(member).capacity)
    }

    pub(crate) fn pool(&self, slot: Slot) -> PoolIx {
        self.records[slot.at()].pool
    }

    /// The place of a machine; `None` if no phase uses it.
    pub(crate) fn place(&self, slot: Slot) -> Option<Place> {
        self.places.get(self.records[slot.at()].place).copied()
    }

    /// The place of the machines of a pool.
    pub(crate) fn place_of(&self, pool: PoolIx) -> Place {
        self.places.all()[self.pools.get(pool).place.at()]
    }

    pub(crate) fn owner(&self, slot: Slot) -> Owner {
        self.records[slot.at()].owner
    }

    /// The binding of a bound machine.
    pub(crate) fn binding(&self, slot: Slot) -> Option<Binding> {
        self.place(slot)?.binding()
    }

    /// The cluster of a bound machine.
    pub(crate) fn cluster(&self, slot: Slot) -> Option<ClusterIx> {
        self.binding(slot).map(|_| self.owner(slot).cluster)
    }

    /// Those of a row's replaced machines that are bound to its cluster.
    pub(crate) fn replaced_by(
        &self,
        cluster: ClusterIx,
        machines: &[(MachineId, NanoDollars)],
    ) -> impl Iterator<Item = Slot> {
        let slots = machines.iter().filter_map(|(id, _)| self.ids.find(id.as_str()));
        slots.filter(move |slot| self.cluster(*slot) == Some(cluster))
    }

    /// The hostname of a machine.
    pub(crate) fn host(&self, slot: Slot) -> &str {
        self.hosts.get(&slot).map_or_else(|| self.ids.text(slot), Box::as_ref)
    }

    pub(crate) fn price(&self, slot: Slot) -> NanoDollars {
        self.classes.get(self.class(slot)).price
    }

    pub(crate) fn eligibility(&self, slot: Slot) -> Eligibility {
        self.records[slot.at()].eligibility.into()
    }

    /// The start of a Configured machine's excess timer, if it is running.
    pub(crate) fn excess_since(&self, slot: Slot) -> Option<UnixNanos> {
        self.idle_since(slot)
    }

    /// Since when an Idle machine has been Idle, if known.
    pub(crate) fn idle_since(&self, slot: Slot) -> Option<UnixNanos> {
        self.records[slot.at()].since()
    }

    /// Starts the excess timer unless it is running, and returns its start.
    pub(crate) fn start_excess(&mut self, slot: Slot, now: UnixNanos) -> UnixNanos {
        if self.records[slot.at()].since == NEVER {
            self.records[slot.at()].since = now.0;
            self.log_write(slot);
        }
        UnixNanos(self.records[slot.at()].since)
    }

    /// Replaces the list of a cluster's excess machines. The timer of a previously listed machine stops if it
    /// is busy or `is_not_excess`.
    pub(crate) fn set_excess(
        &mut self,
        cluster: ClusterIx,
        excess: &[Slot],
        is_not_excess: impl Fn(Slot) -> bool,
    ) {
        let Some(listed) = self.membership.excess_mut(cluster).filter(|listed| *listed != excess) else {
            return;
        };
        let mut listed = std::mem::take(listed);
        for slot in listed.drain(..) {
            if is_not_excess(slot) || self.node_use(slot) == Some(NodeUse::Busy) {
                self.records[slot.at()].since = NEVER;
                self.log_write(slot);
            }
        }
        listed.extend(excess);
        if let Some(place) = self.membership.excess_mut(cluster) {
            *place = listed;
        }
    }

    /// What its own cluster reports about a bound machine.
    pub(crate) fn usage(&self, slot: Slot) -> Option<NodeUsage> {
        if self.reports.is_empty() {
            return None;
        }
        self.reports.get(&self.cluster(slot)?)?.nodes.get(self.ids.text(slot)).copied()
    }

    /// How the node of a bound machine is used, if it is reported.
    pub(crate) fn node_use(&self, slot: Slot) -> Option<NodeUse> {
        self.usage(slot).map(|usage| usage.node_use)
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::keys;

    use super::*;
    use crate::fleet::columns::Columns;

    #[test]
    fn a_machine_keeps_its_shape_when_only_its_host_has_another_name() {
        let (mut fleet, mut symbols) = (Fleet::default(), Symbols::default());
        let mut machine = Machine::new(MachineId::trusted("m-1"), MachineState::Idle);
        machine.instance_type = "small".into();
        for host in ["host-1", "host-2", "m-1", "host-1"] {
            machine.labels.insert(keys::HOSTNAME.into(), host.into());
            fleet.upsert(&machine, &Facts::default(), &mut symbols);
            let mut columns = Columns::with_capacity_for(&fleet);
            columns.extend(&fleet, 1);
            let (coverage, _) =
                columns.machines(&symbols.texts_with(symbols.attributions().clone())).next().unwrap();
            assert_eq!(&*coverage.instance_type, "small", "{host}");
            let known = coverage.attribute(keys::HOSTNAME);
            assert_eq!(known, Some(host));
        }
        let classes = (0..fleet.classes.len()).map(|at| fleet.classes.supply(ClassIx::new(at)).idle);
        assert_eq!(classes.sum::<u32>(), 1);
    }

    #[test]
    fn a_machine_that_only_moves_leaves_one_place_and_joins_another() {
        let (mut fleet, mut symbols) = (Fleet::default(), Symbols::default());
        let machine = |state| Machine::new(MachineId::trusted("m-1"), state);
        for state in [MachineState::Idle, MachineState::Failed, MachineState::Speculative, MachineState::Idle]
        {
            fleet.upsert(&machine(state), &Facts::default(), &mut symbols);
            fleet.settle();
            let supply = fleet.classes.supply(fleet.class(Slot::new(0)));
            let expected =
                (u32::from(state == MachineState::Idle), u32::from(state == MachineState::Speculative));
            assert_eq!((supply.idle, supply.speculative), expected, "{state:?}");
            let members: usize = fleet.pools.all().map(|pool| pool.members().len()).sum();
            assert_eq!(members, usize::from(state != MachineState::Failed), "{state:?}");
        }
        assert!(!fleet.classes.mostly_empty());
        fleet.remove(&MachineId::trusted("m-1"));
        assert!(fleet.shapes.all().iter().all(Option::is_none));
    }
}
