//! The workloads that can be measured, by name.

use crate::aggregated::Aggregated;
use crate::extended::{self, Extended};
pub use crate::generator::{Changed, Emit, ROLLUP, START, Workload};
use crate::published;
use crate::realistic::Realistic;
use crate::sizing::PROFILES;

/// Returns the workload with this name, if there is one.
#[must_use]
pub fn by_name(name: &str) -> Option<Box<dyn Workload>> {
    if let Some(plain) = name.strip_prefix(extended::PREFIX) {
        return Some(Box::new(Extended::new(by_name(plain)?)));
    }
    if let Some(profile) = PROFILES.iter().find(|profile| profile.name == name) {
        return Some(Box::new(Realistic::new(*profile)));
    }
    // `incremental-PROFILE-ROWS`: ROWS rows change in each round.
    if let Some((profile, rows)) = name.strip_prefix("incremental-").and_then(|rest| rest.split_once('-')) {
        let profile = PROFILES.iter().find(|known| known.name == profile)?;
        return Some(Box::new(Realistic::changing(*profile, name, rows.parse().ok()?)));
    }
    if let Some(published) = published::by_name(name) {
        return Some(Box::new(published));
    }
    match name {
        "aggregated" => Some(Box::new(Aggregated::at_rest())),
        "aggregated-ramp" => Some(Box::new(Aggregated::all_idle())),
        _ => None,
    }
}
