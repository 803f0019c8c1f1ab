//! Counts machines for a fleet policy. The caller counts, because the engine does not keep the cluster of a Failed or
//! Draining machine.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{CapacityType, ClusterId, Machine, MachineState, ResourceName, UnixNanos};

use super::rules::PreemptionRate;
use crate::model::event::{CreatedFor, Facts, Purpose};
use crate::model::measure::Measure;

/// Whether machines of a type are paid for by the hour.
#[must_use]
pub fn is_elastic(capacity_type: CapacityType) -> bool {
    matches!(capacity_type, CapacityType::OnDemand | CapacityType::Spot)
}

/// Whether a machine's host exists only while the fleet wants it, so that it counts against the fleet's limits. That includes a host
/// in a cloud's capacity reservation.
#[must_use]
pub fn is_launched_on_request(machine: &Machine) -> bool {
    is_elastic(machine.capacity_type)
        || (machine.capacity_type == CapacityType::Reserved && machine.launch.is_single_use)
}

/// The sums of some machines.
#[derive(Debug, Clone, Default)]
pub struct Tally {
    machines: i64,
    nano_dollars: i128,
    resources: Vec<(ResourceName, i128)>,
}

impl Tally {
    /// Adds (`sign` 1) or takes away (`sign` -1) a machine.
    pub fn count(&mut self, machine: &Machine, sign: i64) {
        self.machines += sign;
        self.nano_dollars += i128::from(sign * machine.price.nano());
        for (name, amount) in machine.capacity().iter() {
            let amount = i128::from(sign) * i128::from(amount);
            match self.resources.iter_mut().find(|(known, _)| known == name) {
                Some((_, sum)) => *sum += amount,
                None => self.resources.push((name.clone(), amount)),
            }
        }
    }

    /// One sum. It saturates.
    #[must_use]
    pub fn get(&self, measure: &Measure) -> i64 {
        let sum = match measure {
            Measure::Machines => self.machines.into(),
            Measure::Dollars => self.nano_dollars,
            Measure::Resource(name) => {
                self.resources.iter().find(|(known, _)| known == name).map_or(0, |(_, sum)| *sum)
            }
        };
        i64::try_from(sum).unwrap_or(i64::MAX)
    }
}

/// The machines of one cluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterUsage {
    /// All that are bound to it in any state, or on their way to it. Limits count these.
    pub all: Tally,
    /// Those that are Configured or Configuring. A floor protects these.
    pub bound: Tally,
    /// Those that are being created or preempted for it.
    pub coming: Tally,
    /// The state of its [`PreemptionRate`] since its last preemption.
    empty_at: Option<UnixNanos>,
}

static UNUSED: ClusterUsage = {
    const NONE: Tally = Tally { machines: 0, nano_dollars: 0, resources: Vec::new() };
    ClusterUsage { all: NONE, bound: NONE, coming: NONE, empty_at: None }
};

/// The usage of a shard and of its clusters, for [`crate::Engine::apply_usage`].
#[derive(Debug, Clone, Default)]
pub struct Usage {
    fleet: Tally,
    clusters: BTreeMap<ClusterId, ClusterUsage>,
    /// When every preemption bucket was empty; `None`: they start full.
    started: Option<UnixNanos>,
    /// The clusters that changed since the last copy.
    changed: BTreeSet<ClusterId>,
    has_changed: bool,
    /// It has been the source or the target of a copy. If both have, only changes are copied.
    was_copied: bool,
}

impl Usage {
    /// The usage of these machines.
    pub fn of<'m>(machines: impl IntoIterator<Item = (&'m Machine, &'m Facts)>) -> Self {
        let mut usage = Self::default();
        for (machine, facts) in machines {
            usage.count(machine, &facts.created_for, &facts.preempted_for, 1);
        }
        usage
    }

    /// A copy, with the state of the preemption rates, all of which the next [`crate::Engine::apply_usage`] takes.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        Self { was_copied: false, ..self.clone() }
    }

    /// Adds (`sign` 1) or takes away (`sign` -1) a machine. The other arguments are those of its [`Facts`].
    pub fn count(&mut self, machine: &Machine, created_for: &CreatedFor, purpose: &Purpose, sign: i64) {
        if !self.count_host(machine, sign) {
            return;
        }
        if let Some(cluster) = &machine.cluster {
            let usage = self.edit(cluster);
            usage.all.count(machine, sign);
            if matches!(machine.state, MachineState::Configured | MachineState::Configuring) {
                usage.bound.count(machine, sign);
            }
        }
        let destination = match (machine.state, purpose) {
            (MachineState::Creating, _) => created_for.as_ref(),
            (MachineState::Draining | MachineState::Deleting, Purpose::Preemption(by)) => Some(&by.need),
            _ => None,
        };
        if let Some(need) = destination {
            let usage = self.edit(&need.cluster);
            usage.all.count(machine, sign);
            usage.coming.count(machine, sign);
        }
    }

    /// Counts a machine against the fleet's limits only. Returns whether it has or is getting a host.
    pub fn count_host(&mut self, machine: &Machine, sign: i64) -> bool {
        let has_host = match machine.state {
            MachineState::Speculative => false,
            MachineState::Failed => machine.host.is_some(),
            _ => true,
        };
        if has_host && is_launched_on_request(machine) {
            self.fleet.count(machine, sign);
            self.has_changed = true;
        }
        has_host
    }

    /// Makes `now` the time at which every preemption bucket was empty, as after a restart.
    pub fn start_rates(&mut self, now: UnixNanos) {
        (self.started, self.has_changed) = (Some(now), true);
    }

    /// Records that a cluster loses a machine with pods.
    pub fn count_preemption(&mut self, cluster: &ClusterId, rate: PreemptionRate, now: UnixNanos) {
        let before = self.cluster(cluster).empty_at.or(self.started);
        self.edit(cluster).empty_at = Some(rate.after_one(before, now));
    }

    /// How many machines with pods a cluster may lose at `now`.
    #[must_use]
    pub fn may_lose(&self, cluster: &ClusterId, rate: PreemptionRate, now: UnixNanos) -> u32 {
        rate.available(self.cluster(cluster).empty_at.or(self.started), now)
    }

    /// The hosts that are launched on request.
    #[must_use]
    pub fn fleet(&self) -> &Tally {
        &self.fleet
    }

    /// The usage of a cluster, which may be unknown.
    #[must_use]
    pub fn cluster(&self, cluster: &ClusterId) -> &ClusterUsage {
        self.clusters.get(cluster).unwrap_or(&UNUSED)
    }

    fn edit(&mut self, cluster: &ClusterId) -> &mut ClusterUsage {
        self.has_changed = true;
        self.changed.insert(cluster.clone());
        self.clusters.entry(cluster.clone()).or_default()
    }

    /// Brings `copy` up to date, and returns whether that changed it. Clusters without machines are dropped.
    pub(crate) fn copy_to(&mut self, copy: &mut Self) -> bool {
        let is_first = !(self.was_copied && copy.was_copied);
        (self.was_copied, copy.was_copied) = (true, true);
        if is_first {
            copy.clusters.clear();
            self.changed.extend(self.clusters.keys().cloned());
        } else if !self.has_changed {
            return false;
        }
        (copy.fleet, copy.started, self.has_changed) = (self.fleet.clone(), self.started, false);
        for cluster in std::mem::take(&mut self.changed) {
            let usage = self.cluster(&cluster);
            if usage.all.machines == 0 && usage.empty_at.is_none() {
                self.clusters.remove(&cluster);
                copy.clusters.remove(&cluster);
            } else {
                copy.clusters.insert(cluster, usage.clone());
            }
        }
        true
    }
}
