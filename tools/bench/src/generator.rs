//! The interface of a workload: a generator that fills an engine and then changes its demand.

use std::time::Duration;

use bigfleet_engine::{Event, Policy};
use bigfleet_types::UnixNanos;

use crate::compare::Recorded;
use crate::extensions::Extensions;
use crate::sizing::{CardinalityError, Tally};

/// The start time of every workload.
pub const START: UnixNanos = UnixNanos(1_700_000_000_000_000_000);

/// Time from one roll-up of a cluster to the next.
pub const ROLLUP: Duration = Duration::from_secs(10);

/// A callback that receives the generated events.
pub type Emit<'a> = &'a mut dyn FnMut(Event);

/// The row counts of one round of roll-ups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Changed {
    /// The number of rows sent.
    pub rows: u64,
    /// The number of rows that differ from the previous round.
    pub changed: u64,
}

/// A fleet with its demand.
pub trait Workload {
    /// Its name in reports.
    fn name(&self) -> &str;

    /// Emits the whole fleet and then the demand.
    ///
    /// # Errors
    /// The generated counts differ from the expected ones.
    fn fill(&self, emit: Emit<'_>) -> Result<Tally, CardinalityError>;

    /// Emits every cluster's roll-up for `round`, which starts at 1. Round 0 is the demand from
    /// [`Self::fill`].
    fn churn(&self, round: u64, emit: Emit<'_>) -> Changed;

    /// The maximum number of actions in the first decision on `records` machines, or `None` for no limit. A
    /// fleet in a steady state needs few.
    fn most_actions(&self, records: u64) -> Option<u64>;

    /// The recorded figure and target for this workload, if any.
    fn recorded(&self) -> Option<Recorded> {
        None
    }

    /// Whether later decisions are incremental. If not, the engine's cached state is invalidated before each.
    fn remembers(&self) -> bool {
        false
    }

    /// The units and node reports that go with its roll-ups; `None` for plain roll-ups.
    fn extensions(&self) -> Option<&Extensions> {
        None
    }

    /// The engine's policy. Idle holds are long, because the workload's number of Idle machines must stay
    /// constant.
    fn policy(&self) -> Policy {
        let hold = Duration::from_secs(24 * 3600);
        Policy {
            on_demand_idle_hold: hold,
            spot_idle_hold: hold,
            reclaim_after: Duration::from_secs(60),
            ..Policy::default()
        }
    }
}
