//! How many of the pending pods fit on the machines that were chosen for them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use anyhow::Result;
use bigfleet_engine::{Decisions, Event};
use bigfleet_types::{Machine, MachineId};
use serde::Serialize;

use super::{ARCH_KEY, Constraint, Pod, cycled, units};
use crate::catalogue::ZONES;
use crate::extended::PREFIX;
use crate::packing::{Room, Shape, fit_as_planned};

/// How many pods fit on the machines of one `pending-pods` decision, with at most 110 pods per machine.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Fit {
    /// Pods that first-fit decreasing places under their constraints; a gang counts whole or not at all.
    pub pods_fit: u64,
    /// With units: pods that fit on the machine that the engine planned for them.
    pub pods_fit_as_planned: Option<u64>,
    /// The total price of the machines, in dollars an hour.
    pub machines_cost_per_hour: i64,
}

impl Fit {
    /// Returns name and value pairs for printing.
    #[must_use]
    pub fn lines(&self) -> Vec<(String, String)> {
        let mut lines = vec![
            ("machines cost".to_owned(), format!("${} an hour", self.machines_cost_per_hour)),
            ("pods that fit".to_owned(), self.pods_fit.to_string()),
        ];
        lines.extend(
            self.pods_fit_as_planned.map(|pods| ("pods that fit as planned".to_owned(), pods.to_string())),
        );
        lines
    }
}

/// Runs the decision of a `pending-pods` workload, untimed, and counts the pods that fit. Returns `None` for
/// any other workload.
///
/// # Errors
/// As for the timed run.
#[must_use]
pub fn fit(workload: &str) -> Option<Result<Fit>> {
    let plain = workload.strip_prefix(PREFIX);
    let pods = plain.unwrap_or(workload).strip_prefix("pending-pods-")?.parse().ok()?;
    let decided = match plain {
        Some(_) => units::decide(pods).map(|(_, decisions)| (decisions, true)),
        None => super::decide(pods).map(|(_, decisions)| (decisions, false)),
    };
    Some(decided.map(|(decisions, has_units)| {
        let machines = chosen(&decisions);
        let room = |machine: &Arc<Machine>| Room::new(Shape::of(machine.capacity()));
        let mut by_id = machines.iter().map(|machine| (machine.id.clone(), room(machine))).collect();
        let rooms = machines.iter().map(room).collect();
        Fit {
            pods_fit: FirstFit { machines: &machines, rooms, cursors: HashMap::new() }.place_all(pods),
            pods_fit_as_planned: has_units.then(|| fit_as_planned(&decisions.packings, &mut by_id)),
            machines_cost_per_hour: machines.iter().map(|machine| machine.price.nano() / 1_000_000_000).sum(),
        }
    }))
}

fn chosen(decisions: &Decisions) -> Vec<Arc<Machine>> {
    let ids: HashSet<&MachineId> = decisions.actions.iter().map(|action| &action.machine).collect();
    let mut machines = Vec::new();
    super::machines(&mut |event| {
        if let Event::Machine { machine, .. } = event
            && ids.contains(&machine.id)
        {
            machines.push(machine);
        }
    });
    machines
}

/// A pod's millicores and MiB, and the zone or architecture that it needs.
type Key = (i64, i64, Option<&'static str>);

struct FirstFit<'a> {
    machines: &'a [Arc<Machine>],
    rooms: Vec<Room>,
    /// For each kind of pod, the index of the first machine that may still have room for it.
    cursors: HashMap<Key, usize>,
}

impl FirstFit<'_> {
    /// Pods that need a zone or an architecture first, then gangs, then the rest.
    fn place_all(&mut self, pods: u64) -> u64 {
        let (mut single, mut gangs) = (Vec::new(), BTreeMap::<u64, Vec<_>>::new());
        for number in 0..pods {
            let Pod { millicores, mebibytes, constraint } = Pod::numbered(number);
            match constraint {
                Constraint::None => single.push((millicores, mebibytes, None)),
                Constraint::Spread => single.push((millicores, mebibytes, Some(cycled(&ZONES, number / 5)))),
                Constraint::Zone(value) | Constraint::Architecture(value) => {
                    single.push((millicores, mebibytes, Some(value)));
                }
                Constraint::Gang(gang) => gangs.entry(gang).or_default().push((millicores, mebibytes)),
            }
        }
        single.sort_unstable_by_key(|pod| Reverse(*pod));
        let (constrained, free): (Vec<Key>, Vec<Key>) = single.into_iter().partition(|pod| pod.2.is_some());
        let mut fit = constrained.into_iter().filter_map(|pod| self.place(pod)).count();
        // Free capacity only shrinks, so a zone that could not fit a gang cannot fit an equal one later.
        let mut refused = HashSet::new();
        for mut gang in gangs.into_values() {
            gang.sort_unstable_by_key(|pod| Reverse(*pod));
            for zone in ZONES {
                if !refused.contains(&(gang.clone(), zone)) && self.place_gang(&gang, zone) {
                    fit += gang.len();
                    break;
                }
                refused.insert((gang.clone(), zone));
            }
        }
        (fit + free.into_iter().filter_map(|pod| self.place(pod)).count()) as u64
    }

    fn place_gang(&mut self, gang: &[(i64, i64)], zone: &'static str) -> bool {
        let (cursors, mut undo) = (self.cursors.clone(), Vec::new());
        let placed = gang.iter().map_while(|(cpu, memory)| self.place((*cpu, *memory, Some(zone))));
        undo.extend(placed);
        if undo.len() == gang.len() {
            return true;
        }
        undo.into_iter().rev().for_each(|(at, room)| self.rooms[at] = room);
        self.cursors = cursors;
        false
    }

    /// Places a pod, and returns its machine's index and previous free capacity.
    fn place(&mut self, pod: Key) -> Option<(usize, Room)> {
        let (millicores, mebibytes, value) = pod;
        let cursor = self.cursors.entry(pod).or_default();
        loop {
            let (machine, before) = (self.machines.get(*cursor)?, self.rooms[*cursor]);
            let matches = value
                .is_none_or(|value| *machine.zone == *value || machine.attribute(ARCH_KEY) == Some(value));
            if matches && self.rooms[*cursor].take(Shape::new(millicores, mebibytes), 1) == 1 {
                return Some((*cursor, before));
            }
            *cursor += 1;
        }
    }
}
