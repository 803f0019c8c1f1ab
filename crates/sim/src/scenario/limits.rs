//! Limits on the size of a scenario, so that a small file cannot use unbounded time, memory or disk space.

use bigfleet_input::Refused;

use super::Scenario;
use super::steps::{Fault, Step, Target};

/// The maximum number of machines.
pub(super) const MACHINES: u64 = 1_000_000;
/// The maximum total size of the machine records, in bytes.
pub(super) const RECORDS: u64 = 512 << 20;
/// The maximum number of steps and cycles, with all repeats expanded.
const STEPS: u64 = 1_000_000;
/// The maximum of cycles times machines and rows.
const WORK: u64 = 10_000_000_000;
/// The maximum total size of the names in faults, in bytes, with all repeats expanded.
const FAULTS: u64 = 64 << 20;

/// The total size of a list of steps.
#[derive(Debug, Clone, Copy, Default)]
struct Total {
    steps: u64,
    cycles: u64,
    /// The rows, units and reported nodes of the roll-ups, with all repeats expanded.
    sent: u64,
    /// The same without expanding repeats: an upper bound on the demand at any time.
    rows: u64,
    faults: u64,
}

/// Rejects a scenario that exceeds a limit.
pub(super) fn check(scenario: &Scenario) -> Result<(), Refused> {
    let total = Total::of(&scenario.steps);
    let refuse = |member: &str, is: u64, what: &str, most: u64| {
        let reason =
            format_args!("are {is} {what} when every repeat is written out; {most} are allowed").to_string();
        Err(Refused::at(member, reason))
    };
    if total.steps > STEPS {
        return refuse("steps", total.steps, "steps and cycles", STEPS);
    }
    if total.faults > FAULTS {
        return refuse("steps", total.faults, "bytes of machine names in faults", FAULTS);
    }
    let machines = u64::try_from(scenario.fleet.len()).unwrap_or(u64::MAX);
    let work = machines.saturating_add(total.rows).saturating_mul(total.cycles).saturating_add(total.sent);
    if work > WORK {
        return refuse("steps", work, "cycles times machines and rows", WORK);
    }
    let last = i64::try_from(total.cycles).ok().and_then(|cycles| cycles.checked_mul(scenario.cycle_seconds));
    match last.and_then(|seconds| seconds.checked_add(1)?.checked_mul(1_000_000_000)) {
        Some(_) => Ok(()),
        None => {
            Err(Refused::at("cycleSeconds", "lets the time of the last cycle exceed 64 bits of nanoseconds"))
        }
    }
}

impl Total {
    fn of(steps: &[Step]) -> Self {
        steps.iter().map(Self::of_step).fold(Self::default(), |a, b| Self {
            steps: a.steps.saturating_add(b.steps),
            cycles: a.cycles.saturating_add(b.cycles),
            sent: a.sent.saturating_add(b.sent),
            rows: a.rows.saturating_add(b.rows),
            faults: a.faults.saturating_add(b.faults),
        })
    }

    fn of_step(step: &Step) -> Self {
        let one = Self { steps: 1, ..Self::default() };
        match step {
            Step::Rollup(rollup) => {
                let units: usize = rollup.placement.units.values().map(|demand| demand.units.len()).sum();
                let nodes: usize = rollup.placement.reports.values().map(|report| report.nodes.len()).sum();
                let rows = 1 + u64::try_from(rollup.needs.len() + units + nodes).unwrap_or(u64::MAX - 1);
                Self { sent: rows, rows, ..one }
            }
            Step::Cycles(cycles) => Self { steps: cycles.saturating_add(1), cycles: *cycles, ..one },
            Step::Fault(fault) => Self { faults: named(fault), ..one },
            Step::Repeat { times, steps } => {
                let inner = Self::of(steps);
                Self {
                    // Each iteration counts as a step, so that an empty repeat is bounded too.
                    steps: inner.steps.saturating_add(1).saturating_mul(*times).saturating_add(1),
                    cycles: inner.cycles.saturating_mul(*times),
                    sent: inner.sent.saturating_mul(*times),
                    rows: inner.rows,
                    faults: inner.faults.saturating_mul(*times),
                }
            }
        }
    }
}

/// Estimates the bytes of a fault's trace note. Faults that target a cluster count without names: each
/// machine fails only once, so the fleet size bounds them.
fn named(fault: &Fault) -> u64 {
    let name = match fault {
        Fault::Ends(_, machine)
        | Fault::Fail(Target::Machine(machine))
        | Fault::Remove(Target::Machine(machine)) => machine.as_str(),
        Fault::Restart
        | Fault::Fail(Target::Configured { .. })
        | Fault::Remove(Target::Configured { .. }) => "",
    };
    32 + u64::try_from(name.len()).unwrap_or(u64::MAX - 32)
}
