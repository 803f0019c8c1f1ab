//! Explains the units of a Need: where their pods are placed, and why some are unserved.

use bigfleet_engine::{Packing, UnitPacking, Unserved};
use bigfleet_types::placement::UnitDemand;

use super::page::{Page, machines, price};

/// The maximum number of machines that are listed for a unit.
const NAMED: usize = 6;

/// Writes the demand of a Need with units. `packing` is `None` if the list of units is empty.
pub(super) fn write(page: &mut Page, demand: &UnitDemand, packing: Option<&Packing>) {
    if demand.units.is_empty() {
        page.line(1, format_args!("wants       no machine: all its pods have a node"));
    }
    packing.into_iter().flat_map(|packing| &packing.units).for_each(|packed| unit(page, packed));
    if !demand.overhead.is_empty() {
        page.line(1, format_args!("overhead    {} on every new machine", demand.overhead));
    }
    if demand.atomic {
        page.line(1, format_args!("atomic      its group gets all of its machines or none"));
    }
    if demand.headroom {
        page.line(1, format_args!("headroom    served last, and never preempts"));
    } else if let Some(limit) = demand.max_effective_cost {
        page.line(1, format_args!("replaces    a node, with a machine of at most {}", price(limit)));
    }
    if demand.never_preempts {
        page.line(1, format_args!("preempts    no machine that has pods"));
    }
}

fn unit(page: &mut Page, packed: &UnitPacking) {
    let unit = &packed.unit;
    let shape = if unit.resources.is_empty() {
        "without requests".to_owned()
    } else {
        format!("of {}", unit.resources)
    };
    let limit = match unit.max_per_machine {
        0 => String::new(),
        most => format!("; at most {most} per machine"),
    };
    page.line(1, format_args!("wants       {} {shape}{limit}", pods(unit.count)));
    if !packed.machines.is_empty() {
        let named = packed.machines.iter().take(NAMED).map(|on| {
            format!("{} on {}{}", on.pods, on.machine, if on.preempted { " (preempted)" } else { "" })
        });
        let more = match packed.machines.len().saturating_sub(NAMED) {
            0 => String::new(),
            more => format!(", the rest on {}", machines(more as u64)),
        };
        page.line(2, format_args!("placed    {}{more}", named.collect::<Vec<_>>().join(", ")));
    }
    if let Some(reason) = packed.reason {
        let words = match reason {
            Unserved::NoMatchingMachine => "no machine of the fleet meets its requirements".to_owned(),
            Unserved::TooLarge if packed.largest.is_empty() => {
                "no matching machine offers what one requests".to_owned()
            }
            Unserved::TooLarge => {
                format!("no matching machine holds one; they offer at most {}", packed.largest)
            }
            Unserved::NoDomain => "no single domain holds the whole gang".to_owned(),
            Unserved::TooExpensive => "no available machine is within its cost limit".to_owned(),
            _ => "the machines that would hold them are in use and cannot be preempted".to_owned(),
        };
        page.line(2, format_args!("unserved  {}: {}, {words}", pods(packed.unserved), reason.name()));
    }
}

fn pods(number: u64) -> String {
    if number == 1 { "1 pod".to_owned() } else { format!("{number} pods") }
}
