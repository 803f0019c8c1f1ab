//! Keeps room for the virtual pods of ProvisioningRequests and CapacityBuffers, after real pods have had their turn.
//!
//! `layout` places them on nodes, and `purchase` lists those that are left. `requests` and `headroom` apply the rules of
//! the two kinds, and `status` tells their owners.

mod entry;
mod headroom;
mod layout;
mod purchase;
mod requests;
mod status;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) use self::entry::Entry;
use self::headroom::Headroom;
pub(super) use self::layout::Inputs;
use self::layout::Planner;
use super::model::io::Effect;
use super::model::reservations::{Asked, Held};
use super::provisioning::scale_up::Listed;
use super::scheduling::simulation::Simulation;
use crate::io::Uid;

#[derive(Debug, Default)]
pub(super) struct Reserver {
    pub(super) entries: BTreeMap<Uid, Entry>,
    pub(super) held: Held,
    headroom: Headroom,
}

impl Reserver {
    /// Leaves the virtual pods in the simulation, and adds those without room to `listed`. Returns the nodes whose
    /// disposition may have changed.
    pub(super) fn plan<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        inputs: Inputs<'a, '_>,
        listed: &mut Listed,
        effects: &mut Vec<Effect>,
    ) -> BTreeSet<Arc<str>> {
        let (now, reservations) = (inputs.builder.now, inputs.reservations);
        if reservations.asked.is_empty() && self.entries.is_empty() {
            return BTreeSet::new();
        }
        let mut planner = Planner::new(simulation, inputs, listed);
        let (mut before, mut buffers) = (std::mem::take(&mut self.entries), Vec::new());
        let earlier = reservations.asked.iter().filter_map(|(uid, asked)| match asked {
            Asked::Pods(sets) => Some(sets.iter().zip(&before.get(uid)?.nodes)),
            _ => None,
        });
        planner.place_evicted(earlier.flatten());
        let consumers = requests::consumers(&planner);
        for (uid, asked) in &reservations.asked {
            let object = &reservations.objects[uid];
            let mut entry = before.remove(uid).unwrap_or_else(|| Entry::new(object));
            entry.lack = None;
            match asked {
                Asked::Ignored(why) => entry.ignore(object, why),
                _ if object.buffer.is_some() => buffers.push((uid, asked)),
                _ => {
                    let consumers =
                        consumers.get(&(&*object.namespace, &*object.name)).map_or(&[][..], Vec::as_slice);
                    requests::plan(&mut planner, object, asked, consumers, &mut entry);
                }
            }
            self.entries.insert(uid.clone(), entry);
        }
        self.headroom.plan(&mut planner, &buffers, &mut self.entries);
        for (uid, entry) in &mut self.entries {
            entry.status.flush(now, uid, &reservations.objects[uid], effects);
        }
        let before = std::mem::replace(&mut self.held, planner.finish());
        let booked = before.booked.keys().chain(self.held.booked.keys());
        let booked = booked.filter(|node| before.booked.get(*node) != self.held.booked.get(*node));
        booked.chain(before.spare.symmetric_difference(&self.held.spare)).cloned().collect()
    }
}
