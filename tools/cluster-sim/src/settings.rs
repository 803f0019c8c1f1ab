//! The settings of a simulated world, and the ids of its clusters.

use std::time::Duration;

use bigfleet_operator::placement;
use bigfleet_shard::control;
use bigfleet_types::ClusterId;

use crate::class::MachineClass;
use crate::time::seconds;

/// The protocol that the operators and the shard use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Mode {
    /// The default: units, node reports and proposals.
    #[default]
    Placement,
    /// The operators send plain aggregate roll-ups.
    Aggregate,
    /// The operators lack an RBAC permission that placement needs.
    Forbidden,
    /// The placement extensions are stripped from all frames.
    ShardWithoutExtensions,
}

/// The settings of a simulated world. Every core runs with its default configuration.
#[derive(Debug, Clone, PartialEq)]
pub struct Settings {
    /// Seeds delays, the scheduler's ties and the cores.
    pub seed: u64,
    /// The provider's machines.
    pub fleet: Vec<MachineClass>,
    /// How many clusters share the shard. Methods take their index, and panic if there is no such cluster.
    pub clusters: usize,
    /// The protocol in use.
    pub mode: Mode,
    /// The shortest time from a Configured machine to the registration of its Node.
    pub boot_time: Duration,
    /// The label and value of the pod controller's `--unmanaged-node-selector`.
    pub unmanaged_nodes: Option<(String, String)>,
    /// Whether the history also holds roll-ups, node reports and verdicts.
    pub trace: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            seed: 0,
            fleet: vec![MachineClass::default()],
            clusters: 1,
            mode: Mode::default(),
            boot_time: seconds(2),
            unmanaged_nodes: None,
            trace: true,
        }
    }
}

/// The configuration with which processes start.
#[derive(Debug, Default)]
pub(crate) struct Flags {
    pub(crate) shard: control::Config,
    pub(crate) operator: placement::Config,
    pub(crate) pod_demand: bool,
    /// How long each plan of an operator takes.
    pub(crate) plan_time: Duration,
    /// How long the API server takes for each patch of a pod.
    pub(crate) pod_patch_time: Duration,
    pub(crate) force_delete_at_deadline: bool,
    /// Whether the shard has a `PAUSE` file.
    pub(crate) is_paused: bool,
}

pub(crate) fn cluster_id(index: usize) -> ClusterId {
    ClusterId::trusted(format!("c{index}"))
}

pub(crate) fn cluster_index(id: &str) -> Option<usize> {
    id.strip_prefix('c')?.parse().ok()
}
