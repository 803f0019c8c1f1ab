//! The core's configuration and its fixed limits.

use std::time::Duration;

use bigfleet_engine::Policy;
use bigfleet_types::MachineState;

/// The core's configuration. Durations are measured with the times passed to the core.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// This process's fencing epoch, which is sent to operators.
    pub epoch: i64,
    /// The engine's holds, graces and delays.
    pub policy: Policy,
    /// The maximum time between cycles and between Lists, and the unit of shortfall ages.
    pub cycle_interval: Duration,
    /// The minimum time between the starts of two cycles, per 2,000 waiting actions.
    pub cycle_min_gap: Duration,
    /// The most actions queued by one cycle; 0 means no limit.
    pub max_actions_per_cycle: u32,
    /// The most lifecycle calls outstanding at the provider. At least 1.
    pub execute_concurrency: u32,
    /// The fraction of a cluster's Configured machines that may be reclaimed in 10 s, but at least one
    /// machine. 0 means no limit.
    pub reclaim_cap_fraction: f64,
    /// Decide, but execute nothing. The PAUSE file has the same effect through [`crate::io::Input::Paused`].
    pub actuation_paused: bool,
    /// Decide and log the actions, but execute nothing.
    pub dry_run: bool,
    /// Hold a roll-up whose demand has dropped sharply until later roll-ups confirm it.
    pub empty_rollup_guard: bool,
    /// The minimum time between two capacity hints for one cluster and profile.
    pub available_capacity_interval: Duration,
    /// How long an operator may take to render a blob.
    pub bootstrap_timeout: Duration,
    /// How long one action may take from its start to the provider's acknowledgement.
    pub execute_timeout: Duration,
    /// The longest time between two audits of decisions.
    pub decision_audit_interval: Duration,
    /// The largest number of cycles between two audits of decisions. At least 1.
    pub decision_audit_cycles: u32,
    /// For tests: ignore changes after the first cycle until an audit finds a divergence.
    #[cfg(feature = "faults")]
    pub overlook: bool,
    /// When a transition counts as stuck.
    pub stuck: StuckAfter,
    /// Answer bootstrap requests with a stub instead of asking the operator. Tests and simulation only.
    pub local_bootstrap: bool,
}

/// How long each transition may take before it counts as stuck.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StuckAfter {
    /// Creating.
    pub create: Duration,
    /// Configuring.
    pub configure: Duration,
    /// Draining, on top of its grace; the sum is at least 15 min.
    pub drain: Duration,
    /// Deleting.
    pub delete: Duration,
}

impl StuckAfter {
    /// The limit for a transitional state.
    pub(crate) fn of(&self, state: MachineState) -> Duration {
        match state {
            MachineState::Creating => self.create,
            MachineState::Configuring => self.configure,
            MachineState::Deleting => self.delete,
            _ => self.drain,
        }
    }
}

impl Default for StuckAfter {
    fn default() -> Self {
        let ten = Duration::from_secs(600);
        Self { create: ten, configure: ten, drain: ten, delete: ten }
    }
}

impl Default for Config {
    /// The defaults of the shard's flags: all safety limits on, Reclaims after 60 s.
    fn default() -> Self {
        Self {
            epoch: 1,
            policy: Policy { reclaim_after: Duration::from_secs(60), ..Policy::default() },
            cycle_interval: Duration::from_secs(10),
            cycle_min_gap: Duration::from_millis(100),
            max_actions_per_cycle: 0,
            execute_concurrency: 32,
            reclaim_cap_fraction: 0.05,
            actuation_paused: false,
            dry_run: false,
            empty_rollup_guard: true,
            available_capacity_interval: Duration::from_secs(5),
            bootstrap_timeout: Duration::from_secs(30),
            execute_timeout: Duration::from_secs(95),
            decision_audit_interval: Duration::from_secs(60),
            decision_audit_cycles: 100,
            #[cfg(feature = "faults")]
            overlook: false,
            stuck: StuckAfter::default(),
            local_bootstrap: false,
        }
    }
}

impl Config {
    /// All safety limits off and every delay zero, for simulations and golden scenarios.
    #[must_use]
    pub fn bare() -> Self {
        Self {
            policy: Policy::default(),
            cycle_min_gap: Duration::ZERO,
            reclaim_cap_fraction: 0.0,
            empty_rollup_guard: false,
            ..Self::default()
        }
    }

    /// The most actions that may wait for one cluster's operator. Preempts have a separate, higher limit.
    #[must_use]
    pub fn waits_per_cluster(&self) -> usize {
        usize::try_from((self.execute_concurrency / 4).max(4)).unwrap_or(usize::MAX)
    }
}

/// How long to wait for the operator to start a drain before calling the provider anyway.
pub(crate) const RECLAIM_ACK_WAIT: Duration = Duration::from_secs(10);

/// The delay between an acknowledgement and the first poll.
pub(crate) const FIRST_POLL_DELAY: Duration = Duration::from_millis(250);

/// The longest interval between polls of one machine.
pub(crate) const MAX_POLL_INTERVAL: Duration = Duration::from_secs(10);

/// The most Gets outstanding at the provider.
pub(crate) const MAX_CONCURRENT_GETS: usize = 32;

/// For this long after an operation ends, a List that contradicts it must be confirmed by a Get.
pub(crate) const SETTLED_FOR: Duration = Duration::from_secs(60);

/// The window of the reclaim cap.
pub(crate) const RECLAIM_WINDOW: Duration = Duration::from_secs(10);

/// How long a machine is withheld after a call on it was fenced.
pub(crate) const FENCED_COOLDOWN: Duration = Duration::from_secs(600);

/// After calls on this many distinct machines in a row are fenced, this process considers itself superseded.
pub(crate) const FENCED_LATCH: usize = 3;

/// The fewest simultaneous removals that the removal guard holds.
pub(crate) const GUARD_REMOVALS: usize = 10;

/// The number of full Lists that must confirm held removals.
pub(crate) const GUARD_LISTS: u32 = 3;

/// The number of roll-ups in a row that confirm a sharp drop in demand.
pub(crate) const GUARD_ROLLUPS: u32 = 3;

/// The roll-up guard applies only to clusters with at least this many rows or, at the first roll-up,
/// Configured machines.
pub(crate) const GUARD_ROWS: usize = 10;
