//! The core's configuration and its fixed limits.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_engine::Policy;
use bigfleet_types::{CapacityType, MachineState};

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
    /// Ask a provider that returns a revision for its changes only.
    pub incremental_reconcile: bool,
    /// The longest time between two full Lists when only changes are asked for.
    pub full_reconcile_interval: Duration,
    /// How long the machines of a cluster that is not reporting cannot be preempted; `None` means forever.
    pub silent_cluster_protection: Option<Duration>,
    /// How many hosts a run of failures may leave behind before its offering is no longer probed. The joins
    /// of one cluster stop at twice that, whatever the offerings.
    pub max_failed_hosts: usize,
    /// How long a machine stays Failed before it is released. `None` means forever, and also keeps the hosts of
    /// dead nodes whose capacity type has no idle hold.
    pub release_failed_after: Option<Duration>,
    /// How long a new host is Idle before its first Configure.
    pub configure_delay: Duration,
    /// How long after the first List no action starts while a cluster of the stored state has not reported.
    /// Otherwise the first cluster to reconnect takes the Idle machines of the others, and is then preempted.
    pub reconnect_wait: Duration,
    /// With several providers: how long one may leave calls unanswered before demand goes to the others, how long it
    /// must then answer again, and how long the start waits for it.
    pub provider_failover_after: Duration,
    /// Overrides [`Self::stuck`] by capacity type and transitional state. A
    /// default entry is ignored if the general limit for its state is not the default.
    pub stuck_after_by_type: BTreeMap<(CapacityType, MachineState), Duration>,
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
        let bare_metal = |(state, hours)| ((CapacityType::BareMetal, state), Duration::from_hours(hours));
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
            incremental_reconcile: true,
            full_reconcile_interval: Duration::from_secs(300),
            silent_cluster_protection: None,
            max_failed_hosts: 10,
            release_failed_after: Some(Duration::from_secs(120)),
            configure_delay: Duration::ZERO,
            reconnect_wait: Duration::ZERO,
            provider_failover_after: Duration::from_secs(60),
            stuck_after_by_type: [
                (MachineState::Creating, 6),
                (MachineState::Configuring, 1),
                (MachineState::Draining, 4),
                (MachineState::Deleting, 1),
            ]
            .map(bare_metal)
            .into(),
        }
    }
}

impl Config {
    /// Drops each default for a capacity type whose general limit was changed, so that the choice holds for
    /// all types.
    pub(crate) fn defer_to_general_limits(&mut self) {
        let (stuck, defaults) = (self.stuck, Self::default());
        self.stuck_after_by_type.retain(|key, limit| {
            defaults.stuck_after_by_type.get(key) != Some(limit)
                || stuck.of(key.1) == defaults.stuck.of(key.1)
        });
    }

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
    pub(crate) fn waits_per_cluster(&self) -> usize {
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
