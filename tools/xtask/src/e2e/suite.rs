//! The steps of the end-to-end test. They run in order on one cluster, each with a timeout.

mod arithmetic;
mod away;
mod budget;
mod capacity;
mod crds;
mod pods;
mod rights;
mod scale;
mod watches;

use std::time::Duration;

use anyhow::Result;

use super::world::World;
pub(super) use pods::deployment;

/// One step.
#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    /// A description of what the step verifies.
    pub(super) name: &'static str,
    /// The step's timeout. Generous, so that a slow machine does not fail the step.
    pub(super) within: Duration,
    /// Whether the step runs only with `--long`.
    pub(super) long: bool,
    /// Whether the step runs with `--short`.
    pub(super) short: bool,
    pub(super) run: fn(&mut World) -> Result<()>,
}

/// Returns all steps. A step may depend on the state that earlier steps left.
pub(super) fn steps() -> Vec<Step> {
    let minutes = |minutes: u64| Duration::from_secs(60 * minutes);
    let step = |name, within, run| Step { name, within, long: false, short: false, run };
    let short = |name, within, run| Step { short: true, ..step(name, within, run) };
    vec![
        short("custom resources: established, checked and shown as promised", minutes(3), crds::run),
        short("rights: what we ship is enough to start and no more", minutes(3), rights::ship),
        step("pod arithmetic: 2,000 pods as the scheduler adds them up", minutes(12), arithmetic::run),
        short("fifty pods of six shapes get machines and run", minutes(6), pods::fifty),
        short("order: Registered, Node Ready, CONFIGURED, UpcomingNode Ready", minutes(2), pods::order),
        short("each CapacityRequest is acknowledged once", minutes(2), pods::acknowledged_once),
        step("a second operator replica takes over", minutes(4), away::second_replica),
        step(
            "dropped watches: a real compaction behind a sleeping operator",
            minutes(5),
            watches::compaction,
        ),
        step(
            "static stability: all of BigFleet away under load, then back at once",
            minutes(30),
            away::silence,
        ),
        step("deleted pods give the machines back, Idle", minutes(12), capacity::back_to_idle),
        step(
            "aggregate mode: a budget blocks a drain until its grace; an operator killed in it resumes",
            minutes(5),
            budget::run,
        ),
        Step { long: true, ..step("25,000 CapacityRequests in one cluster", minutes(60), scale::run) },
        step("rights: every one used, none missing, no foreign Node touched", minutes(2), rights::used),
    ]
}
