//! The results of the last cycle.

pub(crate) mod open_verdicts;
pub(crate) mod unit_verdicts;

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::Pricing;
use bigfleet_types::NeedKey;

use self::open_verdicts::OpenVerdicts;
use self::unit_verdicts::UnitVerdicts;
use crate::control::state::obstacle::Obstacle;

/// What the last cycle found. Each cycle replaces all of it.
#[derive(Debug, Default)]
pub(crate) struct CycleResults {
    pub(crate) open_verdicts: OpenVerdicts,
    pub(crate) obstacles: BTreeMap<NeedKey, Obstacle>,
    pub(crate) verdicts: UnitVerdicts,
    /// As of the last sweep; `None` without commitments.
    pub(crate) pricing: Option<Arc<Pricing>>,
}

impl CycleResults {
    /// Why the Need was not getting its machines at the last cycle.
    pub(crate) fn obstacle(&self, key: &NeedKey) -> Option<&Obstacle> {
        self.obstacles.get(key)
    }
}
