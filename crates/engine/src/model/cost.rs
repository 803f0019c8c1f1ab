//! The two fixed machine orders: acquisition order for free machines, and keep order for bound ones.

use std::cmp::Reverse;

use bigfleet_types::placement::NodeUse;
use bigfleet_types::{EffectiveCost, NanoDollars, PenaltyBucket, StampedPenalty};

use super::class::Class;
use super::place::Place;
use super::resource_vector::Dimensions;

/// The sort key within a tier: the level of avoidance, then lower effective cost, then fewer kinds of unrequested
/// devices. Machine ids break ties.
pub(crate) type AcquireKey = (u8, EffectiveCost, usize);

/// The acquisition key of a class for a Need.
pub(crate) fn acquire_key(
    class: &Class,
    interruption: PenaltyBucket,
    requested: &[usize],
    dimensions: &Dimensions,
) -> AcquireKey {
    let traits = &class.traits;
    let cost = EffectiveCost::new(traits.price, traits.probability, interruption);
    (traits.avoidance, cost, dimensions.unrequested(&traits.capacity, requested))
}

/// The sort key for crediting: busy, movable, other Configured, then Configuring machines; then lower price;
/// then higher reclamation penalty. Machine ids break ties. Machines are reclaimed in the reverse order.
pub(crate) type KeepKey = (u8, NanoDollars, Reverse<StampedPenalty>);

/// The keep key of a machine.
pub(crate) fn keep_key(place: Place, node_use: Option<NodeUse>, price: NanoDollars) -> KeepKey {
    match place {
        Place::Bound(binding) => {
            let stage = match node_use {
                Some(NodeUse::Busy) => 0,
                Some(NodeUse::Movable) => 1,
                _ => 2 + u8::from(binding.configuring),
            };
            (stage, price, Reverse(binding.reclamation))
        }
        _ => (0, price, Reverse(StampedPenalty::Finite(NanoDollars::ZERO))),
    }
}
