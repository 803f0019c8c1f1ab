//! A copy of the records, and the machines that they tell of.

use std::sync::Arc;

use bigfleet_types::{Attribution, Fingerprint, Group, Machine, MachineState, NeedKey, UnixNanos, keys};

use super::{Fleet, NEVER, Record};
use crate::content::{Mark, Marks};
use crate::event::{Facts, PreemptedFor, Purpose};
use crate::ids::Names;
use crate::intern::{StampIx, Texts};
use crate::owner::Owner;
use crate::place::{Binding, Drain, Place};
use crate::pools::Slot;
use crate::shape::{Shape, ShapeIx};

/// What is known of machines, by slot, and the tables that it refers to.
#[derive(Debug)]
pub(crate) struct Columns {
    names: Names,
    records: Vec<Record>,
    shape_of: Vec<ShapeIx>,
    /// In ascending order of slots.
    hosts: Vec<(Slot, Box<str>)>,
    shapes: Vec<Option<Shape>>,
    places: Vec<Place>,
}

impl Fleet {
    /// A copy of what was told of the machines.
    pub(crate) fn columns(&self) -> Columns {
        let mut hosts: Vec<_> = self.hosts.iter().map(|(slot, host)| (*slot, host.clone())).collect();
        hosts.sort_unstable_by_key(|(slot, _)| *slot);
        Columns {
            names: self.ids.names(),
            records: self.records.clone(),
            shape_of: self.shape_of.clone(),
            hosts,
            shapes: self.shapes.all().to_vec(),
            places: self.places.all().to_vec(),
        }
    }

    /// By slot: since when the machine is Idle or excess.
    pub(crate) fn since(&self) -> Vec<i64> {
        self.records.iter().map(|record| record.since).collect()
    }
}

impl Columns {
    fn slots(&self) -> impl Iterator<Item = Slot> {
        (0..self.records.len()).map(Slot::new).filter(|slot| self.names.text(*slot).is_some())
    }

    /// All machines by slot.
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
        machine.resources = shape.capacity.clone();
        machine.labels = shape.labels().map(|(key, value)| (key.clone(), value.clone())).collect();
        if let Ok(host) = self.hosts.binary_search_by_key(&slot, |(slot, _)| *slot) {
            machine.labels.insert(keys::HOSTNAME.into(), Arc::from(&*self.hosts[host].1));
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
                machine.attribution = attribution(&binding, owner.stamp, texts);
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

    /// What `marks` say of every machine.
    pub(crate) fn marked(&self, marks: &Marks) -> impl Iterator<Item = Mark> {
        self.slots().filter_map(|slot| {
            let since = marks.since.get(slot.at()).filter(|since| **since != NEVER);
            let configured = self.records[slot.at()].state == MachineState::Configured;
            Some(Mark {
                machine: self.names.id(slot)?,
                claimed: marks.claimed.get(slot.at()).is_some_and(|claimed| *claimed),
                excess_since: since.filter(|_| configured).map(|since| UnixNanos(*since)),
            })
        })
    }
}

/// Stamps that place a machine where it is.
fn attribution(binding: &Binding, stamp: StampIx, texts: &Texts) -> Attribution {
    if !binding.attributed {
        return Attribution::default();
    }
    let (fingerprint, group) = texts.stamp(stamp).unzip();
    Attribution {
        priority: Some(binding.priority),
        interruption: Some(binding.interruption),
        reclamation: Some(binding.reclamation),
        fingerprint: fingerprint.map(Arc::from),
        group: group.map(Arc::from),
    }
}

fn key(Owner { cluster, stamp }: Owner, texts: &Texts) -> Option<NeedKey> {
    let (fingerprint, group) = texts.stamp(stamp)?;
    Some(NeedKey {
        cluster: texts.cluster(cluster).clone(),
        fingerprint: Fingerprint::parse(fingerprint)?,
        group: Group::new(group),
    })
}
