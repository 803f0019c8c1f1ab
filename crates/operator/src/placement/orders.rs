//! Orders machines from the shard, and reads from its verdicts which machines are coming for whom.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use bigfleet_types::{MachineId, UnixNanos};
use hashbrown::HashSet;

use super::model::listing::{Listing, Row, UnitKey};
use super::model::machines::Machines;
use super::model::supply::Supply;
use super::scheduling::choices::Choice;
use crate::objects::Uid;

/// For whom machines are ordered.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Buyer {
    /// The pending pods of a workload.
    Workload(Uid),
    /// The virtual pods of a ProvisioningRequest or CapacityBuffer.
    Reservation(Uid),
    /// The headroom of a node that should go.
    MovingHeadroom,
    /// The nodes that a pool's minimum lacks.
    Minimum,
    /// The disruption with this number.
    Replacement(u64),
}

/// A machine that the shard has chosen for a buyer.
#[derive(Debug, Clone)]
pub(crate) struct Order {
    pub(crate) machine: MachineId,
    /// When a verdict first named it.
    pub(crate) since: UnixNanos,
    /// The units that it is for, each with its number of pods. Empty if the shard has since chosen other machines.
    pub(crate) units: Vec<(Arc<UnitKey>, i64)>,
}

/// The unit under which one pod is to be listed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pick<'c> {
    pub(crate) choice: &'c Choice,
    pub(crate) key: &'c Arc<UnitKey>,
    /// Whether the fleet may have a machine for it.
    pub(crate) is_servable: bool,
    /// The choices that it was taken from.
    among: &'c [Rc<Choice>],
}

fn units(choices: &[Rc<Choice>]) -> impl Iterator<Item = (&Choice, &Arc<UnitKey>)> {
    choices.iter().flat_map(|choice| choice.units.iter().map(move |key| (&**choice, key)))
}

impl<'c> Pick<'c> {
    /// The first unit that `is_servable`. If there is none, the pod's own shape without its preferences, so that it is
    /// served as soon as the fleet has any machine for it.
    pub(crate) fn first(
        among: &'c [Rc<Choice>],
        is_servable: impl Fn(&Arc<UnitKey>) -> bool,
    ) -> Option<Self> {
        if let Some((choice, key)) = units(among).find(|(_, key)| is_servable(key)) {
            return Some(Self { choice, key, is_servable: true, among });
        }
        let choice = among.iter().find(|choice| !choice.is_preference).or(among.first())?;
        Some(Self { choice, key: choice.units.last()?, is_servable: false, among })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Orders {
    /// The units of the current plan.
    pub(crate) listing: Listing,
    /// The label keys whose values in the fleet those units depend on.
    pub(crate) label_keys: BTreeSet<String>,
    /// The units that pods have passed over for another choice.
    pub(crate) avoided: HashSet<Arc<UnitKey>>,
    /// The units of each buyer, without repetition.
    listed: BTreeMap<Buyer, Vec<Arc<UnitKey>>>,
    coming: BTreeMap<Buyer, BTreeMap<MachineId, Order>>,
    /// The buyers for which the present verdicts name a machine.
    answered: BTreeSet<Buyer>,
    /// The machines that have just joined, or failed to.
    delivered: BTreeMap<Buyer, Vec<Order>>,
}

impl Orders {
    /// Starts a plan: reads the verdicts on the last plan's units, and returns those units. `settled` are the machines that
    /// have just stopped joining.
    pub(crate) fn begin(
        &mut self,
        now: UnixNanos,
        supply: &Supply,
        machines: &Machines,
        settled: &[MachineId],
    ) -> Listing {
        let (settled, listed) = (BTreeSet::from_iter(settled), std::mem::take(&mut self.listed));
        self.delivered.clear();
        self.answered.clear();
        // A machine that has failed is gone from the newest verdict, and must still count.
        self.collect(&settled);
        for (buyer, keys) in &listed {
            let is_new = |id: &MachineId| {
                machines.is_coming(id)
                    || (settled.contains(id) && !self.deliveries(buyer).iter().any(|one| one.machine == *id))
            };
            let of_key = |key: &Arc<UnitKey>| {
                let named = supply.verdict(key).into_iter().flat_map(|verdict| verdict.coming());
                Vec::from_iter(named.filter(|(id, _)| is_new(id)).map(|(id, pods)| (id, key.clone(), pods)))
            };
            self.record_verdicts(now, buyer, keys.iter().flat_map(of_key).collect());
        }
        self.collect(&settled);
        self.coming.retain(|buyer, orders| {
            let is_listed = listed.contains_key(buyer);
            orders
                .retain(|id, order| machines.all.contains_key(id) || (is_listed && !order.units.is_empty()));
            !orders.is_empty()
        });
        self.label_keys.clear();
        self.avoided.clear();
        std::mem::take(&mut self.listing)
    }

    /// Replaces a buyer's machines with the `named` ones. Without any, as between two sessions, the last ones stand.
    fn record_verdicts(&mut self, now: UnixNanos, buyer: &Buyer, named: Vec<(MachineId, Arc<UnitKey>, i64)>) {
        if named.is_empty() {
            return;
        }
        self.answered.insert(buyer.clone());
        let orders = self.coming.entry(buyer.clone()).or_default();
        orders.values_mut().for_each(|order| order.units.clear());
        for (id, key, pods) in named {
            let new = |id: &MachineId| Order { machine: id.clone(), since: now, units: Vec::new() };
            orders.entry(id).or_insert_with_key(new).units.push((key, pods));
        }
    }

    fn collect(&mut self, settled: &BTreeSet<&MachineId>) {
        for (buyer, orders) in self.coming.iter_mut().filter(|_| !settled.is_empty()) {
            for (_, order) in orders.extract_if(.., |id, _| settled.contains(id)) {
                self.delivered.entry(buyer.clone()).or_default().push(order);
            }
        }
    }

    /// Lists one pod, or one machine's load, and returns the index of its row. Pods with the same `exclusion` limit each
    /// other per machine.
    pub(crate) fn order(&mut self, buyer: Buyer, row: &Row, key: &Arc<UnitKey>, exclusion: u64) -> usize {
        let keys = self.listed.entry(buyer).or_default();
        if !keys.iter().rev().any(|known| Arc::ptr_eq(known, key) || known == key) {
            keys.push(key.clone());
        }
        self.listing.add(row, key, exclusion)
    }

    /// Lists one more pod for each place on a coming machine that the pod of another unit takes, so that the shard finds
    /// further machines. It must run after the last order of a plan.
    pub(crate) fn replace_taken_places(&mut self, supply: &Supply, machines: &Machines) {
        for keys in self.listing.divided_units() {
            // The verdicts are older than the listing, so some of the pods that took a place may have been bound since.
            let mut earlier = 0;
            for key in keys {
                let taken = supply.verdict(&key).into_iter().flat_map(|verdict| &verdict.taken);
                let taken: u64 = taken.filter(|(id, _)| machines.is_coming(id)).map(|(_, pods)| pods).sum();
                self.listing.pad(&key, taken.min(earlier));
                earlier += self.listing.count(&key);
            }
        }
    }

    /// Records the units that a pod has passed over, so that they are not tried again while its machine is coming.
    pub(crate) fn pass_over(&mut self, pick: Pick<'_>) {
        let earlier =
            units(pick.among).take_while(|(_, key)| pick.is_servable && !Arc::ptr_eq(key, pick.key));
        self.avoided.extend(earlier.map(|(_, key)| key.clone()));
    }

    /// Whether the shard's present verdicts name a machine for a buyer.
    pub(crate) fn is_answered(&self, buyer: &Buyer) -> bool {
        self.answered.contains(buyer)
    }

    /// The machines of a buyer that have not joined yet.
    pub(crate) fn coming(&self, buyer: &Buyer) -> impl Iterator<Item = &Order> {
        self.coming.get(buyer).into_iter().flat_map(BTreeMap::values)
    }

    /// The machines of a buyer that have joined, or failed to, since the last plan.
    pub(crate) fn deliveries(&self, buyer: &Buyer) -> &[Order] {
        self.delivered.get(buyer).map_or(&[], Vec::as_slice)
    }
}
