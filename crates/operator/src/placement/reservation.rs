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

use std::collections::BTreeMap;

pub(super) use self::entry::Entry;
use self::headroom::Headroom;
pub(super) use self::layout::Inputs;
use self::layout::Planner;
use super::assignments::Assignments;
use super::model::io::Effect;
use super::model::reservations::Asked;
use super::orders::Orders;
use super::scheduling::simulation::Simulation;
use crate::objects::Uid;

#[derive(Debug, Default)]
pub(super) struct Reserver {
    pub(super) entries: BTreeMap<Uid, Entry>,
    headroom: Headroom,
}

impl Reserver {
    /// Leaves the virtual pods in the simulation, and orders machines for those without room.
    pub(super) fn plan<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        inputs: Inputs<'a, '_>,
        table: &mut Assignments,
        orders: &mut Orders,
        effects: &mut Vec<Effect>,
    ) {
        let (now, reservations) = (inputs.builder.now, inputs.reservations);
        if reservations.asked.is_empty() && self.entries.is_empty() {
            return;
        }
        let mut planner = Planner::new(simulation, inputs, table, orders);
        let (mut before, mut buffers) = (std::mem::take(&mut self.entries), Vec::new());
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
                    requests::plan(&mut planner, uid, asked, consumers, &mut entry);
                }
            }
            self.entries.insert(uid.clone(), entry);
        }
        self.headroom.plan(&mut planner, &buffers, &mut self.entries);
        for (uid, entry) in &mut self.entries {
            entry.status.flush(now, uid, &reservations.objects[uid], effects);
        }
        planner.finish();
    }
}
