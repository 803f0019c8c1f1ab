//! Configuration, metrics and run mode: state that every handler may read and only `Control` changes.

use std::time::Duration;

use bigfleet_proto::v1alpha1::ShardProblem;
use bigfleet_types::MachineState;

use crate::control::state::config::{Config, StuckAfter};
use crate::control::state::fleet_policy::PolicyState;
use crate::control::state::inventory::operation::InFlight;
use crate::control::state::inventory::record::Record;
use crate::metrics::Metrics;

/// The shortest pause after a refusal, so that a `reclaim_after` of zero does not repeat a proposal in every
/// cycle.
const MIN_REFUSAL_PAUSE: Duration = Duration::from_secs(1);
const MIN_DRAIN_TIMEOUT: Duration = Duration::from_secs(900);
/// A Configure that includes the host's boot. Providers give up after 15 minutes by default, and say why.
const LAUNCH_TIMEOUT: Duration = Duration::from_mins(20);

/// The read-only environment of the handlers.
pub(crate) struct Context {
    pub(crate) config: Config,
    pub(crate) metrics: Metrics,
    /// The number of the current or last cycle; 0 before the first.
    pub(crate) cycle: u64,
    /// Whether the PAUSE file exists.
    pub(crate) pause_file: bool,
    pub(crate) stopping: bool,
    /// Set while the coordinator takes another process for this shard: the epoch to pass in a restart, or 0 to wait.
    pub(crate) superseded: Option<i64>,
    pub(crate) fleet_policy: PolicyState,
    /// The names of all providers; empty if there is only the unnamed one.
    pub(crate) provider_names: Vec<String>,
    /// Those of the disk and of certificates, which only the shell can find.
    pub(crate) shell_problems: Vec<ShardProblem>,
}

impl Context {
    pub(crate) fn new(mut config: Config, metrics: Metrics) -> Self {
        config.defer_to_general_limits();
        Self {
            config,
            metrics,
            cycle: 0,
            pause_file: false,
            stopping: false,
            superseded: None,
            fleet_policy: PolicyState::default(),
            provider_names: Vec::new(),
            shell_problems: Vec::new(),
        }
    }

    /// Whether actuation is paused, by flag or by file.
    pub(crate) fn is_paused(&self) -> bool {
        self.config.actuation_paused || self.pause_file
    }

    pub(crate) fn has_named_providers(&self) -> bool {
        !self.provider_names.is_empty()
    }

    /// A suffix for messages about fencing, for the case that concurrent calls are the cause.
    pub(crate) fn fencing_hint(&self) -> &'static str {
        if self.config.execute_concurrency <= 1 {
            return "";
        }
        "; if no other process of this shard runs, the provider probably keeps one fencing mark per shard instead of one \
         per machine: start the shard with --execute-concurrency=1"
    }

    pub(crate) fn workers(&self) -> usize {
        usize::try_from(self.config.execute_concurrency.max(1)).unwrap_or(usize::MAX)
    }

    /// How long an Idle machine is kept for new demand; `None` if it is never deleted.
    pub(crate) fn idle_hold(&self, record: &Record) -> Option<Duration> {
        /// For a booted host that its pods no longer needed. It outlasts a restart of their operator.
        const UNNEEDED: Duration = Duration::from_secs(60);
        if record.machine.launch.is_single_use {
            return Some(Duration::ZERO);
        }
        let (hold, extra) = (self.config.policy.idle_hold(record.machine.capacity_type)?, record.extra());
        Some(if extra.node_failed || record.is_retired() || extra.is_surplus {
            Duration::ZERO
        } else if extra.is_for_pods && extra.failures_in_a_row == 0 {
            hold.min(self.config.configure_delay.saturating_add(UNNEEDED))
        } else {
            hold
        })
    }

    /// How long the machine may stay in its transition.
    pub(crate) fn transition_timeout(&self, record: &Record) -> Duration {
        let state = record.state();
        let of_type = self.config.stuck_after_by_type.get(&(record.machine.capacity_type, state));
        let limit = of_type.copied().unwrap_or_else(|| self.config.stuck.of(state));
        let is_default = of_type.is_none() && limit == StuckAfter::default().configure;
        if state == MachineState::Configuring && is_default && record.machine.launch.is_single_use {
            return LAUNCH_TIMEOUT;
        }
        if state != MachineState::Draining {
            return limit;
        }
        self.drain_grace(record.in_flight.as_deref()).saturating_add(limit).max(MIN_DRAIN_TIMEOUT)
    }

    pub(crate) fn drain_grace(&self, in_flight: Option<&InFlight>) -> Duration {
        let given = in_flight.and_then(|in_flight| in_flight.work.as_ref()).map(|work| work.action.grace);
        given.unwrap_or(self.config.policy.reclaim_grace)
    }

    pub(crate) fn pause_after_refusal(&self) -> Duration {
        self.config.policy.reclaim_after.max(MIN_REFUSAL_PAUSE)
    }

    /// Counts the provider's contract violations, by kind.
    pub(crate) fn count_violations(&self, violations: &[&'static str]) {
        for kind in violations {
            self.metrics.provider_contract_violations.get_or_create(&[("kind", *kind)]).inc();
        }
    }
}
