//! Corrects the capacity of offerings whose hosts are smaller than advertised.
//!
//! A Need that buys by the advertised size and counts by the actual size would buy and release forever. Once
//! a smaller host has appeared, the engine therefore sees the offering's slots with the smallest size
//! observed.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{Machine, MachineState, Resources};

use crate::control::state::inventory::record::{Offering, offering_of};

/// The smallest host observed for each over-advertised offering. Kept until a restart.
#[derive(Debug, Default)]
pub(crate) struct Shapes {
    smallest: BTreeMap<Offering, Resources>,
}

fn smaller(left: &Resources, right: &Resources) -> Resources {
    Resources::from_amounts(
        left.iter().map(|(name, amount)| (name.clone(), amount.min(right.get(name.as_str())))),
    )
}

/// Whether the machine has no host yet, so that its allocatable is only what the provider advertises.
pub(crate) fn has_no_host_yet(machine: &Machine) -> bool {
    matches!(machine.state, MachineState::Speculative | MachineState::Creating)
}

impl Shapes {
    /// Records a host with capacity `delivered` that was advertised as `promised`. Returns whether the
    /// offering's size was lowered.
    pub(crate) fn delivered(&mut self, class: Offering, promised: &Resources, delivered: &Resources) -> bool {
        if delivered.covers(promised) {
            return false;
        }
        match self.smallest.get_mut(&class) {
            None => {
                self.smallest.insert(class, delivered.clone());
                true
            }
            Some(known) if delivered.covers(known) => false,
            Some(known) => {
                *known = smaller(known, delivered);
                true
            }
        }
    }

    /// The number of over-advertised offerings.
    pub(crate) fn len(&self) -> usize {
        self.smallest.len()
    }

    /// Whether the engine sees the machine with a corrected capacity.
    pub(crate) fn is_reduced(&self, machine: &Machine) -> bool {
        self.smallest_for(machine).is_some()
    }

    fn smallest_for(&self, machine: &Machine) -> Option<&Resources> {
        if !has_no_host_yet(machine) || self.smallest.is_empty() {
            return None;
        }
        self.smallest.get(&offering_of(machine))
    }

    /// The machine as the engine must see it, with its corrected capacity.
    pub(crate) fn reduced(&self, machine: &Arc<Machine>) -> Arc<Machine> {
        match self.smallest_for(machine) {
            None => machine.clone(),
            Some(smallest) => {
                let mut lowered = Machine::clone(machine);
                lowered.allocatable = smaller(machine.capacity(), smallest);
                if lowered.allocatable.is_empty() {
                    // An empty allocatable stands for all of `resources`.
                    lowered.resources = Resources::EMPTY;
                }
                Arc::new(lowered)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{MachineId, ResourceName};

    use super::*;

    #[test]
    fn only_machines_without_a_host_are_lowered() {
        let cpu = |milli| Resources::from_amounts([(ResourceName::new("cpu"), milli)]);
        let machine =
            |state| Machine { resources: cpu(8000), ..Machine::new(MachineId::trusted("m"), state) };
        let class: Offering = offering_of(&machine(MachineState::Idle));
        let mut shapes = Shapes::default();
        for delivered in [7000, 0] {
            assert!(shapes.delivered(class.clone(), &cpu(8000), &cpu(delivered)));
            let believed = [MachineState::Speculative, MachineState::Creating, MachineState::Idle]
                .map(|state| shapes.reduced(&Arc::new(machine(state))).capacity().get("cpu"));
            assert_eq!(believed, [delivered, delivered, 8000]);
        }
    }
}
