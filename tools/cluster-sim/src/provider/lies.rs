//! Wrong answers of the provider. The slots keep the truth.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_shard::io::{CallError, Reported};
use bigfleet_types::{Attribution, CapacityType, Machine, MachineId, MachineState, NanoDollars};

use super::{Provider, Slot};

/// A fault of the provider that lasts for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lie {
    /// Lists have no machines.
    EmptyList,
    /// Lists lack every second machine.
    PartialList,
    /// Lists show the machines as they were when the fault began.
    StaleList,
    /// The prices of on-demand and spot machines are multiplied by this.
    Prices(u8),
    /// The named provider does not answer.
    Outage,
}

#[derive(Debug, Default)]
pub(crate) struct Lies {
    lie: Option<Lie>,
    /// The slots when the lie began.
    snapshot: Vec<Slot>,
    /// The Configured machines that the provider lists as Idle, because it has lost its store.
    forgotten: BTreeSet<MachineId>,
    /// The earlier records of the forgotten machines that were emptied, until their next call.
    pub(crate) emptied: BTreeMap<MachineId, Arc<Machine>>,
}

impl Lies {
    /// The slots that a List shows.
    pub(super) fn listed<'a>(&'a self, slots: impl Iterator<Item = &'a Slot>) -> Vec<&'a Slot> {
        match self.lie {
            Some(Lie::EmptyList) => Vec::new(),
            Some(Lie::PartialList) => slots.step_by(2).collect(),
            Some(Lie::StaleList) => self.snapshot.iter().collect(),
            _ => slots.collect(),
        }
    }

    pub(crate) fn forgotten(&self) -> impl Iterator<Item = &MachineId> {
        self.forgotten.iter()
    }

    pub(super) fn distort(&self, mut reported: Reported) -> Reported {
        if let Ok(machine) = &mut reported.record {
            if machine.state == MachineState::Configured && self.forgotten.contains(&machine.id) {
                Arc::make_mut(machine).foreign = None;
                let machine = Arc::make_mut(machine);
                (machine.state, machine.cluster) = (MachineState::Idle, None);
                machine.attribution = Attribution::default();
                // A single-use host exists for its provider only while it is bound.
                if machine.launch.is_single_use {
                    (machine.state, machine.host) = (MachineState::Speculative, None);
                }
            }
            // A price of 0 is plausible for a reserved machine.
            if let Some(Lie::Prices(factor)) = self.lie
                && matches!(machine.capacity_type, CapacityType::OnDemand | CapacityType::Spot)
            {
                Arc::make_mut(machine).price =
                    NanoDollars::from_nano(machine.price.nano() * i64::from(factor));
            }
        }
        reported
    }

    /// `position` is that of the provider among the shard's.
    pub(crate) fn reach(&self, position: usize) -> Result<(), CallError> {
        let message = "connection refused".to_owned();
        if self.lie == Some(Lie::Outage) && position > 0 {
            Err(CallError::Ambiguous { deadline: false, message })
        } else {
            Ok(())
        }
    }
}

impl Provider {
    pub(crate) fn tell_lie(&mut self, lie: Option<Lie>) {
        (self.lies.lie, self.lies.snapshot) = (lie, self.slots.values().cloned().collect());
    }

    pub(crate) fn set_price(&mut self, instance_type: &str, price: NanoDollars) {
        for slot in self.slots.values_mut().filter(|slot| &*slot.machine.instance_type == instance_type) {
            Arc::make_mut(&mut slot.machine).price = price;
        }
    }

    pub(crate) fn has_joined(&self, id: &MachineId) -> bool {
        self.slots.get(id).is_some_and(|slot| slot.joined.is_some())
    }

    pub(crate) fn lose_store(&mut self) {
        let configured = self.slots.values().filter(|slot| slot.machine.state == MachineState::Configured);
        self.lies.forgotten.extend(configured.map(|slot| slot.machine.id.clone()));
    }

    /// Like [`Self::unbind_forgotten`], but [`Self::rebind_emptied`] can undo it.
    pub(crate) fn unbind_emptied(&mut self, id: &MachineId) {
        let before = self.slots.get(id).map(|slot| slot.machine.clone());
        self.unbind_forgotten(id);
        self.lies.emptied.extend(before.map(|machine| (id.clone(), machine)));
    }

    /// Returns an emptied machine to its cluster. The provider still lists it as Idle.
    pub(crate) fn rebind_emptied(&mut self, id: &MachineId) {
        if let Some((before, slot)) = self.lies.emptied.remove(id).zip(self.slots.get_mut(id))
            && slot.machine.state == MachineState::Idle
        {
            slot.machine = Arc::new(Machine { price: slot.machine.price, ..Arc::unwrap_or_clone(before) });
            self.lies.forgotten.insert(id.clone());
        }
    }

    /// Makes a forgotten machine as Idle as the provider takes it for. Its host runs on, with any pods.
    pub(crate) fn unbind_forgotten(&mut self, id: &MachineId) {
        self.lies.emptied.remove(id);
        let slot = self.slots.get_mut(id).filter(|_| self.lies.forgotten.remove(id));
        if let Some(slot) = slot.filter(|slot| slot.machine.state == MachineState::Configured) {
            let machine = Arc::make_mut(&mut slot.machine);
            (machine.state, machine.cluster, machine.attribution) =
                (MachineState::Idle, None, Attribution::default());
        }
    }
}
