//! A snapshot of the demo as plain data, which the live view draws.

use std::time::Duration;

use bigfleet_types::MachineState;

use super::cluster::Tier;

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
    /// The most recent actions, newest last.
    pub(crate) actions: Vec<ActionLine>,
    /// The Needs that lack machines.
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
    /// The level of each tier, in row order.
    pub(crate) demand: Vec<(Tier, u32)>,
    pub(crate) wanted: usize,
    pub(crate) running: usize,
    pub(crate) pending: usize,
    /// Nodes that are Ready.
    pub(crate) nodes: usize,
    /// Pods that were evicted by a drain. `lost` counts those whose machine was lost.
    pub(crate) evicted: u64,
    pub(crate) lost: u64,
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

/// One Need that is not satisfied.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UnmetLine {
    pub(crate) cluster: String,
    pub(crate) priority: i32,
    pub(crate) missing: String,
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
