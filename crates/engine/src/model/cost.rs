//! The two fixed orders: in which machines are acquired, and in which bound ones are kept.

use std::cmp::Reverse;

use bigfleet_types::placement::NodeUse;
use bigfleet_types::{EffectiveCost, NanoDollars, PenaltyBucket, StampedPenalty};

use super::class::Class;
use super::place::Place;
use super::resource_vector::Dimensions;

/// Sorts the pools of one tier: cheaper first, then fewer kinds of devices that nobody asked for. Ids break ties.
pub(crate) type AcquireKey = (EffectiveCost, usize);

/// The place of a class in the order of acquisition.
pub(crate) fn acquire_key(
    class: &Class,
    interruption: PenaltyBucket,
    requested: &[usize],
    dimensions: &Dimensions,
) -> AcquireKey {
    let traits = &class.traits;
    let cost = EffectiveCost::new(traits.price, traits.probability, interruption);
    (cost, dimensions.unrequested(&traits.capacity, requested))
}

/// Sorts machines for crediting: busy ones, movable ones, other Configured ones, Configuring ones; then the cheaper,
/// then the more valuable pairing. Ids break ties. Machines are released in the reverse order.
pub(crate) type KeepKey = (u8, NanoDollars, Reverse<StampedPenalty>);

/// The place in the order of crediting of machines that are there and have that price.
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
