//! A snapshot of the demo as plain data, which the live view draws.

use std::time::Duration;

use bigfleet_types::{CapacityType, MachineState};

/// The states in the order of their columns.
pub(crate) const STATES: [MachineState; 8] = MachineState::ALL;

/// One sample of the demo's state.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Picture {
    /// The time since the start.
    pub(crate) uptime: Duration,
    /// How long after the start the first machine was Configured.
    pub(crate) first_bound: Option<Duration>,
    pub(crate) clusters: Vec<ClusterLine>,
    pub(crate) classes: Vec<ClassLine>,
    /// The sum of the declared prices of all machines except Speculative slots.
    pub(crate) dollars_per_hour: f64,
    /// The highest `dollars_per_hour` so far.
    pub(crate) peak_dollars_per_hour: f64,
    /// The most recent actions, newest last.
    pub(crate) actions: Vec<ActionLine>,
    /// The Deployments whose Pending pods get no machine.
    pub(crate) unmet: Vec<UnmetLine>,
    /// The last cycle that the shard reported; `None` while it does not respond.
    pub(crate) cycle: Option<i64>,
    pub(crate) paused: bool,
    pub(crate) broken: bool,
    /// The most recent messages about scenarios, key presses and problems.
    pub(crate) story: Vec<String>,
    /// Example commands for inspecting the components and their logs.
    pub(crate) hints: Vec<String>,
    /// Always on the screen: the shortened timers and the dashboard's address.
    pub(crate) notices: Vec<String>,
}

/// One cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ClusterLine {
    pub(crate) name: String,
    pub(crate) deployments: Vec<DeploymentLine>,
    /// The Ready nodes, by name.
    pub(crate) nodes: Vec<NodeLine>,
    /// Pods that were evicted by a drain. `lost` counts those whose machine was lost.
    pub(crate) evicted: u64,
    pub(crate) lost: u64,
}

impl ClusterLine {
    /// The sum of a count over its Deployments.
    pub(crate) fn pods(&self, count: impl Fn(&DeploymentLine) -> usize) -> usize {
        self.deployments.iter().map(count).sum()
    }
}

/// One Deployment and the number of its pods.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct DeploymentLine {
    /// `namespace/name`.
    pub(crate) name: &'static str,
    pub(crate) priority: i32,
    pub(crate) wanted: usize,
    pub(crate) running: usize,
    pub(crate) pending: usize,
}

/// One node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct NodeLine {
    pub(crate) name: String,
    pub(crate) capacity_type: CapacityType,
    pub(crate) pods: usize,
    pub(crate) cordoned: bool,
}

/// The machines of one class.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct ClassLine {
    pub(crate) name: String,
    pub(crate) capacity_type: &'static str,
    pub(crate) price: f64,
    /// The number of machines in each of [`STATES`].
    pub(crate) counts: [usize; 8],
}

/// One action of the shard.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ActionLine {
    pub(crate) clock: String,
    pub(crate) headline: String,
    pub(crate) why: String,
    pub(crate) outcome: String,
}

/// One Deployment whose Pending pods get no machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UnmetLine {
    pub(crate) cluster: String,
    pub(crate) deployment: &'static str,
    pub(crate) why: String,
}

impl Picture {
    /// How many machines are in each of [`STATES`].
    pub(crate) fn totals(&self) -> [usize; 8] {
        let mut totals = [0; 8];
        for class in &self.classes {
            totals.iter_mut().zip(class.counts).for_each(|(total, count)| *total += count);
        }
        totals
    }
}
