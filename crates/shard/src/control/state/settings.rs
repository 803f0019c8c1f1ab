//! Settings added after the fields of [`Config`](crate::control::Config) were frozen.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::{CapacityType, MachineState};

use crate::control::state::config::StuckAfter;

/// More settings of the core. Start from [`Settings::default`], which has the defaults of the shard's flags.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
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
    /// Overrides [`Config::stuck`](crate::control::Config::stuck) by capacity type and transitional state. A
    /// default entry is ignored if the general limit for its state is not the default.
    pub stuck_after_by_type: BTreeMap<(CapacityType, MachineState), Duration>,
}

impl Default for Settings {
    fn default() -> Self {
        let bare_metal = |(state, hours)| ((CapacityType::BareMetal, state), Duration::from_hours(hours));
        Self {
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

impl Settings {
    /// Drops each default for a capacity type whose general limit was changed, so that the choice holds for
    /// all types.
    pub(crate) fn defer_to(mut self, stuck: &StuckAfter) -> Self {
        let (general, defaults) = (StuckAfter::default(), Self::default().stuck_after_by_type);
        self.stuck_after_by_type
            .retain(|key, limit| defaults.get(key) != Some(limit) || stuck.of(key.1) == general.of(key.1));
        self
    }

    /// The settings of simulations and golden scenarios: clusters without an operator can be preempted.
    #[must_use]
    pub fn bare() -> Self {
        Self { silent_cluster_protection: Some(Duration::ZERO), ..Self::default() }
    }
}
