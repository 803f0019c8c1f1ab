//! Caches of the messages last sent to each operator, so that unchanged ones are not repeated.

pub(crate) mod hints;
pub(crate) mod updates;

use self::hints::SentHints;
use self::updates::SentUpdates;

/// The last capacity hints and placement updates.
#[derive(Debug, Default)]
pub(crate) struct SentCaches {
    pub(crate) hints: SentHints,
    pub(crate) updates: SentUpdates,
}
