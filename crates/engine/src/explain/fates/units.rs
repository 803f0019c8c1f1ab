//! Why a matching machine holds no pod of a Need with units.

use bigfleet_types::placement::NodeUse;

use super::{Fates, Rule};
use crate::demand::Mode;
use crate::pack::Footprint;
use crate::place::Place;
use crate::pools::Slot;

impl Fates<'_, '_> {
    pub(super) fn by_units(&self, footprint: &Footprint, slot: Slot, place: Place) -> Rule {
        let (fleet, row) = (self.pass.fleet, self.row);
        let Some(would_help) = footprint.classes.get(&fleet.class(slot)).copied() else {
            return Rule::BelowMinUnit;
        };
        let is_elsewhere = fleet.owner(slot).cluster != row.cluster;
        let is_unserved = footprint.classes.values().any(|would_help| *would_help);
        let unused = match would_help {
            true if row.need.profile.same().is_some() => Rule::GangIncomplete,
            false if is_unserved => Rule::NoProgress,
            _ => Rule::NotNeeded,
        };
        match place {
            Place::Bound(_) if fleet.node_use(slot) == Some(NodeUse::Failed) => Rule::NotUsable,
            Place::Bound(_) if is_elsewhere && (!would_help || row.mode() == Mode::Replacement) => {
                Rule::BoundElsewhere
            }
            Place::Bound(binding) if is_elsewhere => self.not_preempted(slot, binding).unwrap_or(unused),
            Place::Bound(_) if fleet.node_use(slot).is_some() => Rule::NoProgress,
            Place::CreatingFor { .. } if is_elsewhere => Rule::ForAnotherNeed,
            Place::Bound(_) | Place::CreatingFor { .. } if !place.is_creditable() => Rule::Withheld,
            Place::Draining(_) if self.pass.is_claimed(slot) || unused != Rule::GangIncomplete => {
                Rule::ForAnotherNeed
            }
            _ if self.is_claimed_before(slot, place) => Rule::Claimed,
            _ => unused,
        }
    }
}
