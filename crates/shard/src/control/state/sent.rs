//! Caches of the messages last sent to each operator, so that unchanged ones are not repeated.

pub(crate) mod hints;
mod price_list;
pub(crate) mod prices;
pub(crate) mod updates;

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::PriceAdjustments;
use bigfleet_types::ClusterId;

use self::hints::SentHints;
use self::prices::SentPrices;
use self::updates::SentUpdates;

/// The last capacity hints, price lists and placement updates.
#[derive(Debug, Default)]
pub(crate) struct SentCaches {
    pub(crate) hints: SentHints,
    pub(crate) prices: SentPrices,
    pub(crate) updates: SentUpdates,
    /// Without their instance types, which are the same for all clusters.
    pub(crate) adjustments: BTreeMap<ClusterId, PriceAdjustments>,
}
