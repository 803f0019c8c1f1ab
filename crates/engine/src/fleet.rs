//! The machines: one small record by slot; names, shapes, classes, rosters and pools beside them.
//!
//! Nothing of what a caller hands in is kept: a machine costs its record and its name, and shares the rest.

use bigfleet_types::{CapacityType, Machine, MachineId, MachineState, NanoDollars, UnixNanos};

use crate::ahead;
use crate::changes::Changes;
use crate::class::{ClassIx, Classes};
use crate::event::{Eligibility, Facts};
use crate::ids::Ids;
use crate::intern::{ClusterIx, Map, Symbols};
use crate::lanes::Lanes;
use crate::place::{Binding, Place, PlaceIx, Places};
use crate::pools::{PoolIx, Pools, Slot};
use crate::roster::{Rosters, Sources};
use crate::shape::{ShapeIx, Shapes, hostname};

mod columns;
mod transition;

pub(crate) use columns::Columns;
pub use transition::{Handle, Transition};

/// No point in time: not Idle, not excess.
const NEVER: i64 = i64::MIN;

/// What is known of one machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Record {
    state: MachineState,
    eligibility: Eligibility,
    /// How many machines had the slot before, modulo 2^16.
    generation: u16,
    shape: ShapeIx,
    pub(crate) class: ClassIx,
    pub(crate) place: PlaceIx,
    pub(crate) pool: PoolIx,
    since: i64,
}

impl Record {
    /// That of a slot without a machine.
    fn vacant() -> Self {
        Self {
            state: MachineState::Failed,
            eligibility: Eligibility::WITHHELD,
            generation: 0,
            shape: ShapeIx::new(0),
            class: ClassIx::new(0),
            place: PlaceIx::NONE,
            pool: PoolIx::NONE,
            since: NEVER,
        }
    }

    /// Since when the machine is Idle or, if it is Configured, excess.
    pub(crate) fn since(&self) -> Option<UnixNanos> {
        (self.since != NEVER).then_some(UnixNanos(self.since))
    }
}

/// All machines.
#[derive(Debug, Default)]
pub(crate) struct Fleet {
    pub(crate) ids: Ids,
    /// By slot.
    records: Vec<Record>,
    /// Hostnames that are labels and not the machine's name.
    hosts: Map<Slot, Box<str>>,
    /// Slots given up since the last settling. Nothing may reuse them before rosters, pools and order have forgotten them.
    retired: Vec<Slot>,
    free: Vec<Slot>,
    shapes: Shapes,
    places: Places,
    /// How often a machine left its class and place since the last fresh start.
    pub(crate) moves: usize,
    pub(crate) classes: Classes,
    pub(crate) rosters: Rosters,
    pub(crate) pools: Pools,
    /// Since the last decision.
    pub(crate) changes: Changes,
}

impl Fleet {
    /// Adds a machine or replaces all that was known of it.
    pub(crate) fn upsert(&mut self, machine: &Machine, facts: &Facts, symbols: &mut Symbols) {
        let known = self.ids.find(machine.id.as_str());
        let shape = self.shapes.of(machine, known.map(|slot| self.records[slot.at()].shape));
        let host = hostname(machine).map(|host| &**host).filter(|host| *host != machine.id.as_str());
        // What changes most often is where a machine is, and not what it is.
        let is_same_kind = |slot: &Slot| {
            self.records[slot.at()].shape == shape && self.hosts.get(slot).map(|known| &**known) == host
        };
        if let Some(slot) = known.filter(is_same_kind) {
            let record = self.moved(slot, machine, facts, symbols);
            return self.relocate(slot, record);
        }
        let slot = known.unwrap_or_else(|| self.take_slot(&machine.id));
        let record = Record { shape, ..self.moved(slot, machine, facts, symbols) };
        self.shapes.join(shape);
        if known.is_some() {
            self.leave_place(slot);
            self.leave_class(slot);
        }
        match host {
            Some(host) => drop(self.hosts.insert(slot, host.into())),
            None => drop(self.hosts.remove(&slot)),
        }
        self.records[slot.at()] = record;
        self.join_class(slot, symbols);
        self.join_place(slot, record.place);
    }

    /// Replaces the record of a machine that stays in its class.
    fn relocate(&mut self, slot: Slot, record: Record) {
        if record != self.records[slot.at()] {
            self.leave_place(slot);
            self.records[slot.at()] = record;
            self.join_place(slot, record.place);
        }
    }

    /// The record of a slot with what is told of where its machine is.
    #[inline]
    fn moved(&mut self, slot: Slot, machine: &Machine, facts: &Facts, symbols: &mut Symbols) -> Record {
        // No other state has a place in a cluster.
        let bound = matches!(machine.state, MachineState::Configured | MachineState::Configuring);
        let cluster = if bound { machine.cluster.as_ref().map(|id| symbols.cluster(id)) } else { None };
        let since = match (machine.state, facts.excess_since, facts.idle_since) {
            (MachineState::Configured, Some(since), _) | (MachineState::Idle, _, Some(since)) => since.0,
            (MachineState::Configured, None, _) => self.excess_of(slot, cluster),
            _ => NEVER,
        };
        let place = self.places.of(machine, facts, cluster, symbols);
        Record {
            state: machine.state,
            eligibility: facts.eligibility,
            place,
            since,
            ..self.records[slot.at()]
        }
    }

    /// Since when a machine is excess, if it stays in this cluster.
    fn excess_of(&self, slot: Slot, cluster: Option<ClusterIx>) -> i64 {
        let stays = self.state(slot) == MachineState::Configured && self.cluster(slot) == cluster;
        if stays { self.records[slot.at()].since } else { NEVER }
    }

    /// Forgets a machine. An unknown id is no matter.
    pub(crate) fn remove(&mut self, id: &MachineId) {
        if let Some(slot) = self.ids.find(id.as_str()) {
            self.leave_place(slot);
            self.leave_class(slot);
            self.ids.vacate(slot);
            self.hosts.remove(&slot);
            let record = &mut self.records[slot.at()];
            *record = Record { generation: record.generation.wrapping_add(1), ..Record::vacant() };
            self.retired.push(slot);
        }
    }

    /// Files every machine anew, after classes changed their meaning and numbers went from `old` to `new`.
    pub(crate) fn refile(&mut self, old: &Symbols, new: &mut Symbols) {
        self.changes.all();
        self.classes = Classes::default();
        self.moves = 0;
        self.shapes.forget_classes();
        (self.pools, self.rosters) = Default::default();
        let places = std::mem::take(&mut self.places);
        let mut renumbered: Vec<Option<PlaceIx>> = vec![None; places.len()];
        for position in 0..self.ids.slots() {
            let slot = Slot::new(position);
            if !self.ids.is_named(slot) {
                continue;
            }
            let ix = self.records[position].place;
            let place = places.get(ix).map_or(PlaceIx::NONE, |place| {
                *renumbered[ix.at()].get_or_insert_with(|| self.places.number(place.renumbered(old, new)))
            });
            self.join_class(slot, new);
            self.join_place(slot, place);
        }
    }

    /// Brings order, rosters and pools up to date. Every pass begins with it.
    pub(crate) fn settle(&mut self) {
        self.ids.settle();
        let (records, ranks) = (&self.records, self.ids.ranks());
        self.pools.settle(records, ranks, |pool| self.changes.pool(pool));
        let sources = Sources { records, ranks, places: &self.places, classes: &self.classes };
        self.rosters.settle(&sources, |shift| self.changes.shifted(shift));
        self.free.append(&mut self.retired);
    }

    fn take_slot(&mut self, id: &MachineId) -> Slot {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.records.push(Record::vacant());
            Slot::new(self.records.len() - 1)
        });
        self.ids.name(slot, id.as_str());
        slot
    }

    /// Enters the machine of a slot, whose shape and host are known, into its class.
    fn join_class(&mut self, slot: Slot, symbols: &mut Symbols) {
        let at = slot.at();
        let host = match self.hosts.get(&slot) {
            Some(host) => symbols.host(host),
            None => symbols.host(self.ids.text(slot)),
        };
        let Some(shape) = self.shapes.get_mut(self.records[at].shape) else { return };
        self.records[at].class = self.classes.join(shape, host, symbols);
    }

    /// Takes the machine of a slot, which is in no place any more, out of its shape and class.
    fn leave_class(&mut self, slot: Slot) {
        self.shapes.leave(self.records[slot.at()].shape);
        self.classes.leave(self.records[slot.at()].class);
    }

    /// Enters the machine of a slot, whose class and state are known, into a place.
    #[inline]
    fn join_place(&mut self, slot: Slot, ix: PlaceIx) {
        let record = &mut self.records[slot.at()];
        let is_pooled = self.places.get(ix).is_some_and(|place| place.owner().is_none());
        record.pool = if is_pooled { self.pools.open(record.class, ix) } else { PoolIx::NONE };
        record.place = ix;
        self.touch(slot);
        self.count(slot.at(), 1);
    }

    /// Takes the machine of a slot out of its place.
    #[inline]
    fn leave_place(&mut self, slot: Slot) {
        self.touch(slot);
        self.count(slot.at(), -1);
        self.moves += 1;
        let record = &mut self.records[slot.at()];
        (record.place, record.pool) = (PlaceIx::NONE, PoolIx::NONE);
    }

    /// Notes that a machine came to where its record says, or is about to leave.
    #[inline]
    fn touch(&mut self, slot: Slot) {
        let place = self.places.get(self.records[slot.at()].place);
        self.changes.machine(slot, place);
        match place.map(Place::owner) {
            Some(Some(owner)) => self.rosters.touch(owner, slot),
            Some(None) => self.pools.touch(self.pool(slot), slot),
            None => {}
        }
    }

    /// Keeps the class's supply numbers. A withheld machine is invisible; a Configured one is never withheld.
    #[inline]
    fn count(&mut self, at: usize, change: i32) {
        let withheld = self.records[at].eligibility == Eligibility::WITHHELD;
        let class = self.records[at].class;
        let supply = self.classes.supply_mut(class);
        let was_free = supply.is_free();
        let number = match self.records[at].state {
            MachineState::Configured => &mut supply.configured,
            MachineState::Idle if !withheld => &mut supply.idle,
            MachineState::Speculative if !withheld => &mut supply.speculative,
            _ => return,
        };
        *number = number.saturating_add_signed(change);
        if supply.is_free() != was_free {
            self.changes.flipped(class);
        }
    }

    /// How many slots there are, for columns of a pass.
    pub(crate) fn slots(&self) -> usize {
        self.ids.slots()
    }

    /// How many machines there are.
    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    /// How many places were ever in use since the last fresh start.
    pub(crate) fn places(&self) -> usize {
        self.places.len()
    }

    /// The slot's place in the byte order of ids.
    pub(crate) fn rank(&self, slot: Slot) -> u32 {
        self.ids.ranks()[slot.at()]
    }

    pub(crate) fn state(&self, slot: Slot) -> MachineState {
        self.records[slot.at()].state
    }

    pub(crate) fn releasable(&self, slot: Slot) -> bool {
        self.records[slot.at()].eligibility.releasable
    }

    pub(crate) fn class(&self, slot: Slot) -> ClassIx {
        self.records[slot.at()].class
    }

    /// The class of the machines of a pool.
    pub(crate) fn class_of(&self, pool: PoolIx) -> ClassIx {
        self.pools.get(pool).class
    }

    pub(crate) fn capacity(&self, slot: Slot) -> &Lanes {
        self.classes.capacity(self.class(slot))
    }

    pub(crate) fn pool(&self, slot: Slot) -> PoolIx {
        self.records[slot.at()].pool
    }

    /// Where a machine is; `None`: no phase has a use for it.
    pub(crate) fn place(&self, slot: Slot) -> Option<Place> {
        self.places.get(self.records[slot.at()].place).copied()
    }

    /// Where the machines of a pool are.
    pub(crate) fn place_of(&self, pool: PoolIx) -> Place {
        self.places.all()[self.pools.get(pool).place.at()]
    }

    /// How a machine is bound, if it is.
    pub(crate) fn binding(&self, slot: Slot) -> Option<Binding> {
        self.place(slot)?.binding()
    }

    /// Where a bound machine is bound.
    pub(crate) fn cluster(&self, slot: Slot) -> Option<ClusterIx> {
        self.binding(slot).map(|binding| binding.cluster)
    }

    /// How a machine is paid for.
    pub(crate) fn capacity_type(&self, slot: Slot) -> CapacityType {
        self.classes.get(self.class(slot)).traits.capacity_type
    }

    pub(crate) fn price(&self, slot: Slot) -> NanoDollars {
        self.classes.get(self.class(slot)).price
    }

    /// Prefetches the record of a machine.
    pub(crate) fn fetch(&self, slot: Slot) {
        ahead::fetch(&self.records[slot.at()]);
    }

    pub(crate) fn eligibility(&self, slot: Slot) -> Eligibility {
        self.records[slot.at()].eligibility
    }

    /// Since when the Configured machine is excess, if it is.
    pub(crate) fn excess_since(&self, slot: Slot) -> Option<UnixNanos> {
        self.idle_since(slot)
    }

    /// Since when the machine is Idle, if that is known.
    pub(crate) fn idle_since(&self, slot: Slot) -> Option<UnixNanos> {
        self.records[slot.at()].since()
    }

    /// Starts the clock of excess unless it runs; says since when it runs.
    pub(crate) fn start_excess(&mut self, slot: Slot, now: UnixNanos) -> UnixNanos {
        let since = &mut self.records[slot.at()].since;
        if *since == NEVER {
            *since = now.0;
        }
        UnixNanos(*since)
    }

    /// Replaces the list of a cluster's excess. Of those that were on it, the clock stops where `is_not_excess` says so.
    pub(crate) fn set_excess(
        &mut self,
        cluster: ClusterIx,
        excess: &[Slot],
        is_not_excess: impl Fn(Slot) -> bool,
    ) {
        let Some(listed) = self.rosters.excess_mut(cluster).filter(|listed| *listed != excess) else {
            return;
        };
        listed
            .drain(..)
            .filter(|slot| is_not_excess(*slot))
            .for_each(|slot| self.records[slot.at()].since = NEVER);
        listed.extend(excess);
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::keys;

    use super::*;

    #[test]
    fn a_machine_keeps_its_shape_when_only_its_host_has_another_name() {
        let (mut fleet, mut symbols) = (Fleet::default(), Symbols::default());
        let mut machine = Machine::new(MachineId::trusted("m-1"), MachineState::Idle);
        machine.instance_type = "small".into();
        for host in ["host-1", "host-2", "m-1", "host-1"] {
            machine.labels.insert(keys::HOSTNAME.into(), host.into());
            fleet.upsert(&machine, &Facts::default(), &mut symbols);
            let (told, _) = fleet.columns().machines(&symbols.texts()).next().unwrap();
            assert_eq!(&*told.instance_type, "small", "{host}");
            let known = told.attribute(keys::HOSTNAME);
            assert_eq!(known, Some(host));
        }
        let classes = (0..fleet.classes.len()).map(|at| fleet.classes.get(ClassIx::new(at)).supply.idle);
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
            let supply = fleet.classes.get(fleet.class(Slot::new(0))).supply;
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
