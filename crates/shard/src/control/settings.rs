//! Settings that are not in [`super::Config`], whose fields are fixed.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::{CapacityType, MachineState};

/// More settings of the core. Start from [`Settings::default`], which has the defaults of the shard's flags.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// Ask a provider that returns a revision for its changes only.
    pub incremental_reconcile: bool,
    /// The longest time between two full Lists when only changes are asked for.
    pub full_reconcile_interval: Duration,
    /// For how long the machines of a cluster that is not reporting cannot be preempted; `None` is for ever.
    pub silent_cluster_protection: Option<Duration>,
    /// How many hosts a run of failures may leave behind before its offering is no longer probed. The joins of one cluster
    /// stop at twice that, whatever the offerings.
    pub max_failed_hosts: usize,
    /// Replaces [`super::Config::stuck`] for machines of a capacity type in a transitional state.
    pub stuck_after_by_type: BTreeMap<(CapacityType, MachineState), Duration>,
}

impl Default for Settings {
    fn default() -> Self {
        let bare_metal = |state| ((CapacityType::BareMetal, state), Duration::from_secs(4 * 3600));
        Self {
            incremental_reconcile: true,
            full_reconcile_interval: Duration::from_secs(300),
            silent_cluster_protection: None,
            max_failed_hosts: 10,
            stuck_after_by_type: [MachineState::Creating, MachineState::Draining].map(bare_metal).into(),
        }
    }
}
