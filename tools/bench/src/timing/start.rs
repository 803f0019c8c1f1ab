//! Measures a shard's start, from an encoded List and roll-ups to the first decision, and all operators
//! reconnecting at once.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bigfleet_engine::Event;

use super::core::{Core, Wire, rollup, rollup_in};
use super::list::HALF_A_MILLION;
use super::{Laps, Made, Run};
use crate::compare::{Recorded, Timed};
use crate::realistic::Realistic;
use crate::workload::{START, Workload, by_name};

pub(super) const COLD: &str =
    "a shard that starts: from the bytes of its List and of all roll-ups to the first decision";
pub(super) const NONE: Recorded = Recorded::none(Timed::Cold, "none");

pub(super) const HERD: &str = "500,000 machines after validation, then 419 operators at once: Hello, replay of their machines, \
    roll-ups, first decision";
pub(super) const HERD_RECORDED: Recorded =
    Recorded::none(Timed::Cold, "31 s until all 5 sessions were back, most of it the process's")
        .target(2_000.0);

pub(super) const ROUND: &str = "a running shard: from the bytes of one roll-up of every cluster, 7 % of the rows changed, to the decision";

pub(super) fn cold(workload: &str) -> Result<Run> {
    let fleet = &*by_name(workload).context("no such workload")?;
    let wire = Wire::of(fleet)?;
    let mut core = Core::new(fleet.policy());
    let mut laps = Laps::begin();
    let answer = core.read_list(&wire.list)?;
    let read = laps.end();
    core.list(answer);
    let mut parts = vec![("list read", read), ("list apply", laps.end())];
    let made = Made { bytes: Some(wire.bytes()), ..ready(fleet, &wire, &mut core, &mut parts)? };
    Ok(Run { parts, made })
}

/// Measures the mean time of the roll-up rounds that follow a start.
pub(super) fn round(workload: &str) -> Result<Run> {
    const ROUNDS: u32 = 5;
    let fleet = &*by_name(workload).context("no such workload")?;
    let wire = Wire::of(fleet)?;
    let mut core = Core::new(fleet.policy());
    let answer = core.read_list(&wire.list)?;
    core.list(answer);
    let mut made = ready(fleet, &wire, &mut core, &mut Vec::new())?;
    let [mut ingest, mut cycle] = [Duration::ZERO; 2];
    for round in 1..=u64::from(ROUNDS) {
        let mut frames = Vec::new();
        fleet.churn(round, &mut |event| {
            if let Event::Demand { cluster, rows, .. } = event {
                frames.push(rollup(&cluster, &rows, fleet.extensions(), round));
            }
        });
        made.bytes = Some(frames.iter().map(|frame| frame.len() as u64).sum());
        let now = START.after(Duration::from_secs(round));
        let mut laps = Laps::begin();
        for (session, frame) in (1..).zip(&frames) {
            core.rollup_bytes(now, session, rollup_in(frame)?);
        }
        ingest += laps.end();
        made.actions = core.cycle(now)?.decisions.actions.len() as u64;
        cycle += laps.end();
    }
    Ok(Run { parts: vec![("ingest", ingest / ROUNDS), ("cycle", cycle / ROUNDS)], made })
}

pub(super) fn herd() -> Result<Run> {
    let fleet = Realistic::new(HALF_A_MILLION);
    let wire = Wire::of(&fleet)?;
    let mut core = Core::new(fleet.policy());
    let answer = core.read_list(&wire.list)?;
    let mut laps = Laps::begin();
    core.list(answer);
    let mut parts = vec![("list apply", laps.end())];
    let bytes = wire.bytes() - wire.list.len() as u64;
    let made = Made { bytes: Some(bytes), ..ready(&fleet, &wire, &mut core, &mut parts)? };
    // Three frames per cluster (Hello ack, end of replay, roll-up ack) and one per bound machine.
    let least = wire.made.configured + 3 * wire.made.clusters;
    ensure!(core.frames >= least, "{} frames went to operators, at least {least} were due", core.frames);
    Ok(Run { parts, made })
}

/// Opens every cluster's session, applies its roll-up, and runs the first cycle.
fn ready(
    fleet: &dyn Workload,
    wire: &Wire,
    core: &mut Core,
    parts: &mut Vec<(&'static str, Duration)>,
) -> Result<Made> {
    let [mut hello, mut decode, mut gate, mut apply] = [Duration::ZERO; 4];
    let mut laps = Laps::begin();
    for (session, (cluster, frame)) in (1..).zip(&wire.rollups) {
        core.hello(session, cluster);
        hello += laps.end();
        let message = rollup_in(frame)?;
        decode += laps.end();
        if fleet.extensions().is_some() {
            // One call validates and applies a roll-up with extensions, so validation is not timed
            // separately.
            core.rollup_bytes(START, session, message);
        } else {
            let rows = core.accept(session, cluster, &message)?;
            drop(message);
            gate += laps.end();
            core.rollup(session, rows);
        }
        apply += laps.end();
    }
    let published = core.cycle(START)?;
    let cycle = laps.end();
    parts.extend([("hello", hello), ("rollup decode", decode), ("rollup gate", gate)]);
    parts.extend([("rollup apply", apply), ("cycle", cycle)]);

    let (records, needs) = (wire.made.records(), wire.made.needs);
    ensure!(core.holds() == (records, needs), "the core holds {:?} of {:?}", core.holds(), (records, needs));
    let actions = published.decisions.actions.len() as u64;
    ensure!(
        fleet.most_actions(records).is_none_or(|most| actions <= most),
        "a fleet at rest takes {actions} actions when its shard starts"
    );
    Ok(Made { records, needs, gangs: wire.made.gangs(), actions, ..Made::default() })
}
