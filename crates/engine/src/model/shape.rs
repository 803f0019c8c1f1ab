//! Shapes: the provider's description of a machine, stored once for all machines with the same description.
//!
//! A shape keeps all labels, so machines can be reclassified by other labels without asking the caller again.
//! The hostname is stored separately, because it is unique.

use std::borrow::Cow;
use std::hash::{BuildHasher, Hash, Hasher};
use std::sync::Arc;

use bigfleet_types::attributes::Hardware;
use bigfleet_types::{CapacityType, Launch, Machine, NanoDollars, Probability, Resources, keys};
use hashbrown::HashTable;

use crate::base::hash::{Keyed, KeyedSet};
use crate::base::index::{ClassIx, ShapeIx};

/// The provider's description of a machine without its id, hostname and state.
#[derive(Debug, Clone)]
pub(crate) struct MachineShape {
    pub(crate) instance_type: Arc<str>,
    pub(crate) zone: Arc<str>,
    pub(crate) capacity_type: CapacityType,
    pub(crate) price: NanoDollars,
    pub(crate) probability: Probability,
    pub(crate) capacity: Resources,
    /// What derived attributes are read from.
    pub(crate) hardware: Resources,
    pub(crate) launch: Launch,
    /// Sorted by key, without the hostname.
    labels: Box<[(Arc<str>, Arc<str>)]>,
    /// Caches the class of its machines whose hostname no requirement mentions. Cleared by a rebuild.
    pub(crate) class: Option<ClassIx>,
    machines: u32,
    hash: u64,
}

impl MachineShape {
    fn is_of(&self, machine: &Machine) -> bool {
        let hardware = machine.hardware().resources;
        self.capacity_type == machine.capacity_type
            && self.price == machine.price
            && self.probability == machine.interruption_probability
            && *self.instance_type == *machine.instance_type
            && *self.zone == *machine.zone
            && (self.capacity.is_shared_with(machine.capacity()) || self.capacity == *machine.capacity())
            && (self.hardware.is_shared_with(hardware) || self.hardware == *hardware)
            && self.launch == machine.launch
            && self.has_labels_of(machine)
    }

    fn has_labels_of(&self, machine: &Machine) -> bool {
        let mut others = labels_of(machine);
        let is_next = |(key, value): &(Arc<str>, Arc<str>)| {
            others.next().is_some_and(|(k, v)| **k == **key && **v == **value)
        };
        self.labels.iter().all(is_next) && others.next().is_none()
    }

    /// All labels except the hostname, sorted by key.
    pub(crate) fn labels(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<str>)> {
        self.labels.iter().map(|(key, value)| (key, value))
    }

    /// As [`Machine::described`]. Not for the hostname.
    pub(crate) fn described(&self, key: &str) -> Option<Cow<'_, str>> {
        let derived =
            || Hardware::new(&self.instance_type, &self.hardware).get(key, |key| self.attribute(key));
        self.attribute(key).map(Cow::Borrowed).or_else(derived)
    }

    /// As [`Machine::attribute`]. Not for the hostname.
    pub(crate) fn attribute(&self, key: &str) -> Option<&str> {
        let field = match key {
            keys::INSTANCE_TYPE | keys::INSTANCE_TYPE_BETA => Some(&*self.instance_type),
            keys::ZONE | keys::ZONE_BETA => Some(&*self.zone),
            keys::CAPACITY_TYPE | keys::CAPACITY_TYPE_KARPENTER => self.capacity_type.label(),
            _ => self.launch.label(key),
        };
        let label = || {
            let place = self.labels.binary_search_by(|(known, _)| (**known).cmp(key)).ok()?;
            Some(&*self.labels[place].1)
        };
        field.filter(|value| !value.is_empty()).or_else(label)
    }
}

/// The hostname label of a machine. A linear scan is fastest, because most keys differ in length.
pub(crate) fn hostname(machine: &Machine) -> Option<&Arc<str>> {
    machine.labels.iter().find(|(key, _)| &***key == keys::HOSTNAME).map(|(_, value)| value)
}

fn labels_of(machine: &Machine) -> impl Iterator<Item = (&Arc<str>, &Arc<str>)> {
    machine.labels.iter().filter(|(key, _)| &***key != keys::HOSTNAME)
}

fn hash_of(machine: &Machine) -> u64 {
    let mut hasher = Keyed.build_hasher();
    machine.instance_type.hash(&mut hasher);
    machine.zone.hash(&mut hasher);
    (machine.capacity_type, machine.price, machine.interruption_probability).hash(&mut hasher);
    machine.capacity().iter().for_each(|entry| entry.hash(&mut hasher));
    machine.launch.hash(&mut hasher);
    labels_of(machine).for_each(|label| label.hash(&mut hasher));
    hasher.finish()
}

/// All shapes with at least one machine.
#[derive(Debug, Default)]
pub(crate) struct Shapes {
    all: Vec<Option<MachineShape>>,
    free: Vec<ShapeIx>,
    index: HashTable<ShapeIx>,
    /// Interned strings, so that shapes share them.
    texts: KeyedSet<Arc<str>>,
    /// The number of strings after the last sweep.
    swept: usize,
    /// The result of the last search. Providers list equal machines together, and comparing is cheaper than
    /// hashing.
    last: Option<ShapeIx>,
}

impl Shapes {
    /// The shape of a machine. The caller must [`Self::join`] a new one. `before` is its previous shape,
    /// which is tried first.
    pub(crate) fn of(&mut self, machine: &Machine, before: Option<ShapeIx>) -> ShapeIx {
        let is_match = |ix: &ShapeIx| self.get(*ix).is_some_and(|shape| shape.is_of(machine));
        before.or(self.last).filter(is_match).unwrap_or_else(|| {
            let found = self.find(machine);
            *self.last.insert(found)
        })
    }

    /// Adds a machine to a shape.
    pub(crate) fn join(&mut self, ix: ShapeIx) {
        if let Some(shape) = &mut self.all[ix.at()] {
            shape.machines += 1;
        }
    }

    fn find(&mut self, machine: &Machine) -> ShapeIx {
        let hash = hash_of(machine);
        let is_same = |ix: &ShapeIx| self.get(*ix).is_some_and(|s| s.hash == hash && s.is_of(machine));
        match self.index.find(hash, is_same) {
            Some(ix) => *ix,
            None => self.open(machine, hash),
        }
    }

    fn open(&mut self, machine: &Machine, hash: u64) -> ShapeIx {
        let shape = MachineShape {
            instance_type: self.text(&machine.instance_type),
            zone: self.text(&machine.zone),
            capacity_type: machine.capacity_type,
            price: machine.price,
            probability: machine.interruption_probability,
            capacity: machine.capacity().clone(),
            hardware: machine.hardware().resources.clone(),
            launch: machine.launch.clone(),
            labels: labels_of(machine).map(|(key, value)| (self.text(key), self.text(value))).collect(),
            class: None,
            machines: 0,
            hash,
        };
        let ix = if let Some(ix) = self.free.pop() {
            self.all[ix.at()] = Some(shape);
            ix
        } else {
            self.all.push(Some(shape));
            ShapeIx::new(self.all.len() - 1)
        };
        let all = &self.all;
        let hash_again = |ix: &ShapeIx| all[ix.at()].as_ref().map_or(0, |shape| shape.hash);
        self.index.insert_unique(hash, ix, hash_again);
        ix
    }

    /// All shapes, by index.
    pub(crate) fn all(&self) -> &[Option<MachineShape>] {
        &self.all
    }

    /// Removes a machine from a shape. The last one frees the shape.
    pub(crate) fn leave(&mut self, ix: ShapeIx) {
        let Some(shape) = &mut self.all[ix.at()] else { return };
        shape.machines -= 1;
        if shape.machines > 0 {
            return;
        }
        if let Ok(entry) = self.index.find_entry(shape.hash, |other| *other == ix) {
            entry.remove();
        }
        self.all[ix.at()] = None;
        self.free.push(ix);
        if self.texts.len() > 2 * self.swept + 1024 {
            self.texts.retain(|text| Arc::strong_count(text) > 1);
            self.swept = self.texts.len();
        }
    }

    pub(crate) fn get(&self, ix: ShapeIx) -> Option<&MachineShape> {
        self.all[ix.at()].as_ref()
    }

    pub(crate) fn get_mut(&mut self, ix: ShapeIx) -> Option<&mut MachineShape> {
        self.all[ix.at()].as_mut()
    }

    /// Clears the cached classes.
    pub(crate) fn invalidate_classes(&mut self) {
        self.all.iter_mut().flatten().for_each(|shape| shape.class = None);
    }

    fn text(&mut self, text: &Arc<str>) -> Arc<str> {
        if let Some(known) = self.texts.get(text) {
            return known.clone();
        }
        // Copy the string, so that the engine does not keep the caller's allocation alive.
        let text: Arc<str> = (**text).into();
        self.texts.insert(text.clone());
        text
    }
}
