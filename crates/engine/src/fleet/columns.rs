//! The machine part of a snapshot: a copy of the records, and their translation back to machines.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{Attribution, Fingerprint, Group, Machine, MachineState, NeedKey, UnixNanos, keys};

use super::ids::Names;
use super::marks::{Mark, Marks};
use super::record::{NEVER, Record};
use super::table::Fleet;
use crate::base::index::{AttributionIx, ShapeIx, Slot};
use crate::model::attribution::Owner;
use crate::model::event::{Facts, PreemptedFor, Purpose};
use crate::model::place::{Binding, Drain, Place};
use crate::model::shape::MachineShape;
use crate::model::symbols::Texts;

/// A copy of the per-slot columns and of the tables that they refer to.
#[derive(Debug)]
pub(crate) struct Columns {
    names: Names,
    records: Vec<Record>,
    shape_of: Vec<ShapeIx>,
    hosts: BTreeMap<Slot, Box<str>>,
    shapes: Vec<Option<MachineShape>>,
    places: Vec<Place>,
}

impl Fleet {
    /// By slot: the start of the idle or excess timer.
    pub(crate) fn since(&self) -> Vec<i64> {
        self.records.iter().map(|record| record.since).collect()
    }
}

impl Columns {
    /// An empty copy with the capacity for `fleet`, because growing would move the whole copy in one slice.
    pub(crate) fn with_capacity_for(fleet: &Fleet) -> Self {
        Self {
            names: fleet.ids.capacity_for_names(),
            records: Vec::with_capacity(fleet.records.capacity()),
            shape_of: Vec::with_capacity(fleet.records.capacity()),
            hosts: BTreeMap::new(),
            shapes: Vec::with_capacity(fleet.shapes.all().len()),
            places: Vec::new(),
        }
    }

    /// Copies up to `limit` further slots.
    pub(crate) fn extend(&mut self, fleet: &Fleet, limit: usize) {
        let next = self.records.len()..fleet.slots().min(self.records.len().saturating_add(limit));
        self.records.extend_from_slice(&fleet.records[next.clone()]);
        self.shape_of.extend_from_slice(&fleet.shape_of[next.clone()]);
        for slot in next.map(Slot::new) {
            self.copy_texts(fleet, slot);
            // A shape index is reused only by a machine that is written, and `refresh` copies the shapes of
            // those.
            if self.shapes.get(fleet.shape_of[slot.at()].at()).is_none_or(Option::is_none) {
                self.copy_shape(fleet, slot);
            }
        }
    }

    /// Copies again up to `limit` of the slots that were written since the copy began.
    pub(crate) fn refresh(&mut self, fleet: &mut Fleet, limit: usize) {
        for _ in 0..limit {
            let Some(slot) = fleet.written.as_mut().and_then(Vec::pop) else { return };
            self.copy_shape(fleet, slot);
            if slot.at() < self.records.len() {
                self.records[slot.at()] = fleet.records[slot.at()];
                self.shape_of[slot.at()] = fleet.shape_of[slot.at()];
                self.copy_texts(fleet, slot);
            }
        }
    }

    /// Whether there is anything to [`Self::extend`] or [`Self::refresh`].
    pub(crate) fn is_behind(&self, fleet: &Fleet) -> bool {
        self.records.len() < fleet.slots() || fleet.written.as_ref().is_some_and(|slots| !slots.is_empty())
    }

    /// Copies the table of places, which is small.
    pub(crate) fn copy_places(&mut self, fleet: &Fleet) {
        self.places = fleet.places.all().to_vec();
    }

    fn copy_texts(&mut self, fleet: &Fleet, slot: Slot) {
        let name = fleet.ids.get(slot);
        if name.is_none() || name != self.names.text(slot) {
            self.names.set(slot, name);
        }
        match fleet.hosts.get(&slot) {
            Some(host) => self.hosts.insert(slot, host.clone()),
            None => self.hosts.remove(&slot),
        };
    }

    fn copy_shape(&mut self, fleet: &Fleet, slot: Slot) {
        let ix = fleet.shape_of[slot.at()];
        if self.shapes.len() <= ix.at() {
            self.shapes.resize(ix.at() + 1, None);
        }
        self.shapes[ix.at()] = fleet.shapes.get(ix).cloned();
    }

    fn slots(&self) -> impl Iterator<Item = Slot> {
        (0..self.records.len()).map(Slot::new).filter(|slot| self.names.text(*slot).is_some())
    }

    /// All machines, in slot order.
    pub(crate) fn machines(&self, texts: &Texts) -> impl Iterator<Item = (Machine, Facts)> {
        self.slots().filter_map(|slot| self.machine(slot, texts))
    }

    fn machine(&self, slot: Slot, texts: &Texts) -> Option<(Machine, Facts)> {
        let at = slot.at();
        let shape = self.shapes.get(self.shape_of[at].at())?.as_ref()?;
        let mut machine = Machine::new(self.names.id(slot)?, self.records[at].state);
        machine.instance_type = shape.instance_type.clone();
        machine.zone = shape.zone.clone();
        machine.capacity_type = shape.capacity_type;
        machine.price = shape.price;
        machine.interruption_probability = shape.probability;
        machine.resources = shape.hardware.clone();
        if shape.hardware != shape.capacity {
            machine.allocatable = shape.capacity.clone();
        }
        machine.launch = shape.launch.clone();
        machine.labels = shape.labels().map(|(key, value)| (key.clone(), value.clone())).collect();
        if let Some(host) = self.hosts.get(&slot) {
            machine.labels.insert(keys::HOSTNAME.into(), Arc::from(&**host));
        }
        let since = self.records[at].since();
        let mut facts = Facts {
            eligibility: self.records[at].eligibility.into(),
            idle_since: since.filter(|_| machine.state == MachineState::Idle),
            excess_since: since.filter(|_| machine.state == MachineState::Configured),
            ..Facts::default()
        };
        let owner = self.records[at].owner;
        match self.place(slot) {
            Some(Place::Bound(binding)) => {
                machine.cluster = Some(texts.cluster(owner.cluster).clone());
                machine.attribution = attribution(&binding, owner.attribution, texts);
            }
            Some(Place::CreatingFor { .. }) => {
                facts.created_for = key(owner, texts);
            }
            Some(Place::Draining(Drain::For { priority })) => {
                let purpose = key(owner, texts).map(|need| PreemptedFor { need, priority });
                facts.preempted_for = purpose.map_or(Purpose::None, Purpose::Preemption);
            }
            Some(Place::Draining(Drain::Unknown)) => facts.preempted_for = Purpose::Unknown,
            Some(Place::Idle | Place::Speculative | Place::Held | Place::CreatingForAnyone) | None => {}
        }
        Some((machine, facts))
    }

    fn place(&self, slot: Slot) -> Option<Place> {
        self.places.get(self.records[slot.at()].place.at()).copied()
    }

    /// Translates marks to machine ids.
    pub(crate) fn marked(&self, marks: &Marks) -> impl Iterator<Item = Mark> {
        self.slots().filter_map(|slot| {
            let since = match &marks.since {
                Some(since) => since.get(slot.at()).filter(|since| **since != NEVER).copied().map(UnixNanos),
                None => self.records[slot.at()].since(),
            };
            let configured = self.records[slot.at()].state == MachineState::Configured;
            Some(Mark {
                machine: self.names.id(slot)?,
                claimed: marks.claimed.get(slot.at()).is_some_and(|claimed| *claimed),
                excess_since: since.filter(|_| configured),
            })
        })
    }
}

/// An attribution that reproduces a binding.
fn attribution(binding: &Binding, attribution: AttributionIx, texts: &Texts) -> Attribution {
    if !binding.attributed {
        return Attribution::default();
    }
    let (fingerprint, group) = texts.attribution(attribution).unzip();
    Attribution {
        priority: Some(binding.priority),
        interruption: Some(binding.interruption),
        reclamation: Some(binding.reclamation),
        fingerprint: fingerprint.map(Arc::from),
        group: group.map(Arc::from),
    }
}

fn key(Owner { cluster, attribution }: Owner, texts: &Texts) -> Option<NeedKey> {
    let (fingerprint, group) = texts.attribution(attribution)?;
    Some(NeedKey {
        cluster: texts.cluster(cluster).clone(),
        fingerprint: Fingerprint::parse(fingerprint)?,
        group: Group::new(group),
    })
}
