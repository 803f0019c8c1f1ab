//! The placement guarantees, checked on random scenarios in several clusters that grow, shrink, lose nodes and zones,
//! restart processes, run workloads that misbehave and suffer everyday mistakes. Every check uses the simulator's own fit logic.

mod awkward;
mod draws;
mod excuses;
mod fit;
mod incidents;
mod installation;
mod monitor;
mod offer;
mod pool_edits;
mod pools;
mod preferences;
mod real;
mod renewals;
mod replicas;
mod reservations;
mod run;
mod scenario;
mod settled;
mod stored;
mod waste;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use self::draws::Pools;
pub use self::excuses::check_batch;
pub use self::installation::{default_pool, has_default_installation};
use self::run::Run;
use self::scenario::Scenario;
use crate::coverage::{self, Coverage, Excuse};
use crate::settings::Mode;
use crate::time::seconds;

/// How long the clusters must be quiet before their state is checked. It exceeds the failure timeout.
const QUIET: Duration = seconds(690);
/// How long a node stays after its first cancelled scale-down. Each further one doubles that.
const HOLD: Duration = seconds(3660);

/// A guarantee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// A pod runs if the fleet has an available machine on which it can run.
    PodsRun,
    /// A pod that cannot run gets a Warning.
    UserIsTold,
    /// Scale-down takes empty nodes first, evicts no protected pod, cuts no grace period and leaves no pod Pending.
    /// It takes no workload's last Ready replica, and its evictions are bounded.
    ScaleDownIsHarmless,
    /// Machines are bought only for pods that they can help, and not repeatedly.
    PurchasesAreBounded,
    /// Steady demand causes no action, also across restarts.
    SteadyDemandIsQuiet,
    /// A node is released when it is empty or dead, or when its pods fit on other nodes or on a machine at
    /// half its price and that pays for their evictions. A due node is replaced if any available machine holds its pods.
    WasteIsReleased,
    /// No core busy-loops, sends a message that its peer rejects, or fails a decision audit.
    NoDefect,
}

/// A guarantee that did not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The violated guarantee.
    pub rule: Rule,
    /// A description of the violation.
    pub message: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.rule, self.message)
    }
}

impl From<anyhow::Error> for Violation {
    fn from(error: anyhow::Error) -> Self {
        Self { rule: Rule::NoDefect, message: format!("{error:#}") }
    }
}

fn violated(rule: Rule, message: String) -> Result<(), Violation> {
    Err(Violation { rule, message })
}

impl Rule {
    /// Fails unless the check `holds`, or an excuse applies. Counts the outcome for [`coverage`].
    fn require(
        self,
        check: &'static str,
        holds: bool,
        excuses: &[Excuse],
        message: impl FnOnce() -> String,
    ) -> Result<(), Violation> {
        if coverage::passes(self, check, holds, excuses) { Ok(()) } else { violated(self, message()) }
    }
}

/// Runs the scenario of a seed, and returns how often each kind of event happened in it. The guarantees are promised
/// only in [`Mode::Placement`].
///
/// # Errors
/// The first violation.
pub fn check(seed: u64, mode: Mode) -> Result<BTreeMap<&'static str, usize>, Violation> {
    check_scenario(&draws::scenario(seed, mode, Pools::Drawn))
}

/// Like [`check`], always with pools that are created, changed and deleted.
///
/// # Errors
/// The first violation.
pub fn check_with_pools(seed: u64) -> Result<BTreeMap<&'static str, usize>, Violation> {
    check_scenario(&draws::scenario(seed, Mode::Placement, Pools::Changing))
}

fn check_scenario(scenario: &Scenario) -> Result<BTreeMap<&'static str, usize>, Violation> {
    let mut run = Run::new(scenario)?;
    run.play(&scenario.steps)?;
    Ok(run.counts())
}

/// Returns a report of a seed: its scenario as a stored one, an empty line, its timeline and its result. With `shrink`,
/// steps that the violation does not need are removed first.
///
/// # Errors
/// The same report, if the run ends with a violation.
pub fn explain(seed: u64, shrink: bool) -> Result<String, String> {
    report(draws::scenario(seed, Mode::Placement, Pools::Drawn), shrink)
}

/// Like [`explain`], for [`check_with_pools`].
///
/// # Errors
/// The same report, if the run ends with a violation.
pub fn explain_with_pools(seed: u64, shrink: bool) -> Result<String, String> {
    report(draws::scenario(seed, Mode::Placement, Pools::Changing), shrink)
}

/// Plays a stored scenario, and returns its timeline and coverage. With `trace`, the timeline has every detail.
///
/// # Errors
/// The same text and what is wrong, if the run ends with a violation or does not meet the file's expectations.
#[doc(hidden)]
pub fn replay(text: &str, trace: bool) -> Result<String, String> {
    let (mut scenario, expected) = stored::parse(text).map_err(|error| format!("{error:#}"))?;
    scenario.settings.trace = trace;
    let mut run = Run::new(&scenario).map_err(|violation| violation.to_string())?;
    let earlier = Coverage::take();
    let result = run.play(&scenario.steps);
    let record = format!("{}\n{}", run.world.timeline(), Coverage::take());
    earlier.put_back();
    match result.map_err(anyhow::Error::msg).and_then(|()| expected.check(&record, &run.counts())) {
        Ok(()) => Ok(record),
        Err(error) => Err(format!("{record}\n{}\n{:?}\n{error}", run.world.summary(), run.monitor.waste)),
    }
}

fn report(mut scenario: Scenario, shrink: bool) -> Result<String, String> {
    if shrink {
        remove_needless_steps(&mut scenario);
    }
    scenario.settings.trace = true;
    let (seed, steps) = (scenario.settings.seed, stored::write(&scenario));
    let mut run = Run::new(&scenario).map_err(|violation| format!("{steps}\nseed {seed}: {violation}"))?;
    let result = run.play(&scenario.steps);
    let text = format!("{steps}\n{}\n{}\nseed {seed}", run.world.timeline(), run.world.summary());
    result.map(|()| format!("{text}: passed")).map_err(|violation| format!("{text}: {violation}"))
}

fn remove_needless_steps(scenario: &mut Scenario) {
    // Removing a step renumbers pods and nodes. Any other difference in the message means another violation.
    let failure = |scenario: &Scenario| {
        Some(check_scenario(scenario).err()?.to_string().replace(|one: char| one.is_ascii_digit(), ""))
    };
    let Some(original) = failure(scenario) else { return };
    for at in (0..scenario.steps.len()).rev() {
        let step = scenario.steps.remove(at);
        if failure(scenario).as_ref() != Some(&original) {
            scenario.steps.insert(at, step);
        }
    }
}
