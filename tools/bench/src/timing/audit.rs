//! Measures a decision audit: the snapshot that the deciding thread copies, and the full pass over it that a
//! shard runs on another thread.

use anyhow::{Context, Result, ensure};
use bigfleet_engine::Engine;

use super::{Laps, Made, Run};
use crate::compare::{Recorded, Timed};
use crate::realistic::Realistic;
use crate::sizing::PROFILES;
use crate::workload::{START, Workload as _};

pub(super) const WHAT: &str = "what one audit of a decision takes: the slices of the copy on the deciding thread, the full pass over it on another";
pub(super) const COPY: Recorded = Recorded::none(Timed::Part("longest slice"), "none");
/// The size of one step of the copy, the same as in the shard.
const SLICE: usize = 4096;

pub(super) fn run(profile: &str) -> Result<Run> {
    let profile = PROFILES.into_iter().find(|known| known.name == profile).context("no such profile")?;
    let fleet = Realistic::new(profile);
    let mut engine = Engine::new(fleet.policy());
    let tally = fleet.fill(&mut |event| engine.apply(event))?;
    let live = engine.decide(START);
    let mut laps = Laps::begin();
    let mut slices = Vec::new();
    while slices.is_empty() || engine.is_snapshot_behind() {
        engine.advance_snapshot(SLICE);
        slices.push(laps.end());
    }
    let (content, marks) = engine.take_snapshot();
    slices.push(laps.end());
    let (full, full_marks) = content.decide(START);
    let pass = laps.end();
    ensure!(live == full && content.marked(&marks) == full_marks, "the copy decides otherwise");
    let made = Made { records: tally.records(), needs: engine.demand_rows() as u64, ..Made::default() };
    slices.sort_unstable();
    let longest = slices.pop().unwrap_or_default();
    let parts = vec![("longest slice", longest), ("other slices", slices.iter().sum()), ("full pass", pass)];
    Ok(Run { parts, made })
}
