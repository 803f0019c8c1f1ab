//! Machine classes. Machines of one class differ only in id and state as far as any live Need can tell, so
//! matching and cost are computed per class.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{CapacityType, MachineState, NanoDollars, Probability, keys, provider};
use smallvec::SmallVec;

use super::commitments::Consumption;
use super::policy::Policy;
use super::resource_vector::ResourceVector;
use super::shape::MachineShape;
use super::symbols::Symbols;
use crate::base::hash::KeyedMap;
use crate::base::index::{CapacityIx, ClassIx, KeyIx, ValueIx};

/// The attributes that define a class.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Traits {
    /// The name of the provider.
    pub(crate) provider: ValueIx,
    /// The instance type.
    pub(crate) instance_type: ValueIx,
    /// The zone.
    pub(crate) zone: ValueIx,
    /// On-demand, spot, reserved or bare metal.
    pub(crate) capacity_type: CapacityType,
    /// The capacity of one machine.
    pub(crate) capacity: ResourceVector,
    /// The hourly price of one machine.
    pub(crate) price: NanoDollars,
    /// The probability of an interruption.
    pub(crate) probability: Probability,
    /// The value of [`keys::AVOIDED`], or 0.
    pub(crate) avoidance: u8,
    /// The node class, which may be empty.
    pub(crate) node_class: ValueIx,
    /// The only cluster that can take the machines, or [`ValueIx::ABSENT`].
    pub(crate) only_cluster: ValueIx,
    /// Whether the machines have [`keys::KEEPS_DISK`].
    pub(crate) keeps_disk: bool,
    /// The value of [`keys::USED_BY`].
    pub(crate) used_by: Option<Arc<str>>,
    /// What a host takes of the policy's commitments, if any applies.
    pub(crate) consumption: Option<Consumption>,
    /// Whether an Idle machine is only a reservation.
    is_single_use: bool,
    /// The values of the label keys that requirements mention, by `KeyIx`.
    pub(crate) attributes: SmallVec<ValueIx, 8>,
}

impl Traits {
    /// `host` is the result of `Symbols::host`.
    fn of(shape: &MachineShape, host: ValueIx, symbols: &mut Symbols) -> Self {
        let attributes = (0..symbols.mentioned_keys().len())
            .map(|position| {
                let key = symbols.mentioned_keys()[position].clone();
                match shape.described(&key) {
                    _ if &*key == keys::HOSTNAME => host,
                    None => ValueIx::ABSENT,
                    Some(value) => symbols.value(&value),
                }
            })
            .collect();
        let keeps_disk = shape.attribute(keys::KEEPS_DISK) == Some("true");
        let used_by: Option<Arc<str>> = shape.attribute(keys::USED_BY).map(Arc::from);
        symbols.has_kept_disks |= keeps_disk;
        symbols.disk_users.extend(used_by.clone());
        Self {
            provider: symbols.value(shape.attribute(keys::PROVIDER).unwrap_or(provider::DEFAULT)),
            instance_type: symbols.value(&shape.instance_type),
            zone: symbols.value(&shape.zone),
            capacity_type: shape.capacity_type,
            capacity: symbols.dimensions.vector(&shape.capacity),
            price: shape.price,
            probability: shape.probability,
            avoidance: shape.attribute(keys::AVOIDED).and_then(|level| level.parse().ok()).unwrap_or(0),
            node_class: symbols.value(shape.launch.node_class.as_deref().unwrap_or_default()),
            only_cluster: shape
                .launch
                .only_cluster
                .as_ref()
                .map_or(ValueIx::ABSENT, |id| symbols.dedicate(id.as_str())),
            keeps_disk,
            used_by,
            consumption: Consumption::of_shape(&symbols.commitments, shape),
            is_single_use: shape.launch.is_single_use,
            attributes,
        }
    }

    /// See [`crate::fleet_policy::is_launched_on_request`].
    pub(crate) fn is_launched_on_request(&self) -> bool {
        match self.capacity_type {
            CapacityType::OnDemand | CapacityType::Spot => true,
            other => other == CapacityType::Reserved && self.is_single_use,
        }
    }

    /// What a host takes of the policy's reservations, if one applies.
    pub(crate) fn reservation(&self) -> Option<&Consumption> {
        self.consumption.as_ref().filter(|_| self.capacity_type == CapacityType::Reserved)
    }

    /// How long an Idle machine is kept; `None` for ever.
    pub(crate) fn idle_hold(&self, policy: &Policy) -> Option<Duration> {
        if self.is_single_use { Some(Duration::ZERO) } else { policy.idle_hold(self.capacity_type) }
    }
}

/// The number of machines of a class in each state that counts as supply.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Supply {
    pub(crate) idle: u32,
    pub(crate) configured: u32,
    pub(crate) speculative: u32,
}

impl Supply {
    /// Adds `change` to the count of a state. Returns whether [`Self::is_free`] changed.
    #[inline]
    pub(crate) fn count(&mut self, state: MachineState, change: i32) -> bool {
        let was_free = self.is_free();
        // Branch-free, because the state is unpredictable.
        let count = |number: u32, of| number.saturating_add_signed(change * i32::from(state == of));
        self.idle = count(self.idle, MachineState::Idle);
        self.configured = count(self.configured, MachineState::Configured);
        self.speculative = count(self.speculative, MachineState::Speculative);
        self.is_free() != was_free
    }

    /// Whether some machine is Idle or Speculative.
    pub(crate) fn is_free(self) -> bool {
        self.idle > 0 || self.speculative > 0
    }
}

/// One class and its number of machines.
#[derive(Debug)]
pub(crate) struct Class {
    pub(crate) traits: Arc<Traits>,
    pub(crate) capacity: CapacityIx,
    /// A copy of `traits.price`, which saves following the pointer.
    pub(crate) price: NanoDollars,
    population: u32,
    /// Its machines that have or are getting a host, and are not about to lose it.
    hosts: u32,
}

impl Class {
    /// What each of its hosts takes of the commitments, and their number.
    pub(crate) fn consumption(&self) -> Option<(&Consumption, i64)> {
        Some((self.traits.consumption.as_ref()?, self.hosts.into()))
    }

    /// Whether the class has a machine in any state.
    pub(crate) fn is_populated(&self) -> bool {
        self.population > 0
    }
}

/// All classes. Classes are only appended, so cached match results stay valid. A rebuild drops the empty
/// ones.
#[derive(Debug, Default)]
pub(crate) struct Classes {
    by_traits: KeyedMap<Arc<Traits>, ClassIx>,
    all: Vec<Class>,
    /// By class. Stored apart from `all` for locality, because most transitions update one.
    supplies: Vec<Supply>,
    /// A copy of the traits' attributes, by key and then class.
    attributes: Vec<Vec<ValueIx>>,
    capacities: Vec<ResourceVector>,
    by_capacity: KeyedMap<ResourceVector, CapacityIx>,
    empty: usize,
    populated_version: u64,
}

impl Classes {
    /// Adds a machine to its class, which is created if needed. `host` is the result of `Symbols::host`.
    pub(crate) fn join(&mut self, shape: &mut MachineShape, host: ValueIx, symbols: &mut Symbols) -> ClassIx {
        let ordinary = host == ValueIx::OTHER_HOST;
        let ix = match shape.class.filter(|_| ordinary) {
            Some(ix) => ix,
            None => self.find(Traits::of(shape, host, symbols)),
        };
        if ordinary {
            shape.class = Some(ix);
        }
        let class = &mut self.all[ix.at()];
        self.empty -= usize::from(class.population == 0);
        self.populated_version += u64::from(class.population == 0);
        class.population += 1;
        ix
    }

    fn find(&mut self, traits: Traits) -> ClassIx {
        if let Some(ix) = self.by_traits.get(&traits) {
            return *ix;
        }
        let (ix, traits) = (ClassIx::new(self.all.len()), Arc::new(traits));
        self.by_traits.insert(traits.clone(), ix);
        let capacities = &mut self.capacities;
        let capacity = *self.by_capacity.entry(traits.capacity.clone()).or_insert_with(|| {
            capacities.push(traits.capacity.clone());
            CapacityIx::new(capacities.len() - 1)
        });
        for (key, value) in traits.attributes.iter().enumerate() {
            if key == self.attributes.len() {
                self.attributes.push(vec![ValueIx::ABSENT; ix.at()]);
            }
            self.attributes[key].push(*value);
        }
        self.all.push(Class { price: traits.price, traits, capacity, population: 0, hosts: 0 });
        self.supplies.push(Supply::default());
        self.empty += 1;
        ix
    }

    /// Removes a machine from its class.
    pub(crate) fn leave(&mut self, ix: ClassIx) {
        let class = &mut self.all[ix.at()];
        class.population -= 1;
        self.empty += usize::from(class.population == 0);
        self.populated_version += u64::from(class.population == 0);
    }

    /// A version that changes whenever a class gains its first machine or loses its last one.
    pub(crate) fn populated_version(&self) -> u64 {
        self.populated_version
    }

    /// Adds `change` to the hosts of a class if a machine in this state has one.
    #[inline]
    pub(crate) fn count_host(&mut self, ix: ClassIx, state: MachineState, change: i32) {
        if !matches!(state, MachineState::Speculative | MachineState::Deleting | MachineState::Failed) {
            let hosts = &mut self.all[ix.at()].hosts;
            *hosts = hosts.saturating_add_signed(change);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Class> {
        self.all.iter()
    }

    pub(crate) fn supply_mut(&mut self, ix: ClassIx) -> &mut Supply {
        &mut self.supplies[ix.at()]
    }

    pub(crate) fn supply(&self, ix: ClassIx) -> Supply {
        self.supplies[ix.at()]
    }

    pub(crate) fn get(&self, ix: ClassIx) -> &Class {
        &self.all[ix.at()]
    }

    pub(crate) fn capacity(&self, ix: ClassIx) -> &ResourceVector {
        self.amounts(self.all[ix.at()].capacity)
    }

    /// The amounts of a capacity.
    pub(crate) fn amounts(&self, ix: CapacityIx) -> &ResourceVector {
        &self.capacities[ix.at()]
    }

    /// The topology domain of a class for a key. `None` if the label is absent or empty.
    pub(crate) fn domain(&self, ix: ClassIx, key: KeyIx) -> Option<ValueIx> {
        let value = self.attributes.get(key.at())?[ix.at()];
        (value != ValueIx::ABSENT && value != ValueIx::EMPTY).then_some(value)
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// Whether most classes are empty, so that a rebuild is worthwhile.
    pub(crate) fn mostly_empty(&self) -> bool {
        self.empty > 1024 && self.empty * 2 > self.all.len()
    }
}

/// Classifies a machine outside any fleet.
#[cfg(test)]
pub(crate) fn class_of(
    machine: &bigfleet_types::Machine,
    classes: &mut Classes,
    symbols: &mut Symbols,
) -> ClassIx {
    let mut shapes = crate::model::shape::Shapes::default();
    let ix = shapes.of(machine, None);
    let host = symbols.host(machine.attribute(keys::HOSTNAME).unwrap_or_default());
    shapes.get_mut(ix).map(|shape| classes.join(shape, host, symbols)).unwrap()
}
