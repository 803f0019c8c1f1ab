//! Caches of the messages last sent to each operator, so that unchanged ones are not repeated.

pub(crate) mod hints;
pub(crate) mod prices;
pub(crate) mod updates;

use self::hints::SentHints;
use self::prices::SentPrices;
use self::updates::SentUpdates;

/// The last capacity hints, price lists and placement updates.
#[derive(Debug, Default)]
pub(crate) struct SentCaches {
    pub(crate) hints: SentHints,
    pub(crate) prices: SentPrices,
    pub(crate) updates: SentUpdates,
}
