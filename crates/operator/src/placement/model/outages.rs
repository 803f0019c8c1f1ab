//! Failures that affect many machines: of a zone, or of something that all nodes depend on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos, keys};

use super::cluster::Cluster;
use super::io::Config;
use super::machines::{Binding, Health, Machine, Machines};

/// How long a zone in which several machines failed is avoided after they have left the cluster.
const REMEMBER: Duration = Duration::from_secs(3600);

/// Whether so many nodes are unready that the cause is probably not in the machines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum MassFailure {
    #[default]
    None,
    /// New nodes may fail too, for example if the fault is in the control plane.
    Unexplained,
    /// A machine that was bound after the failures is healthy.
    Contained,
}

#[derive(Debug)]
struct ZoneFailure {
    /// When its last machine failed.
    at: UnixNanos,
    until: UnixNanos,
}

#[derive(Debug, Default)]
pub(crate) struct Outages {
    pub(crate) mass_failure: MassFailure,
    /// By the provider's name of the zone.
    zones: BTreeMap<String, ZoneFailure>,
    /// The machines that are joining in those zones, and probably never will.
    pub(crate) doubtful: BTreeSet<MachineId>,
}

/// When a machine failed. For one that never joined, only later machines show that the fault is over.
fn failed_at(machine: &Machine, cluster: &Cluster, config: &Config) -> Option<UnixNanos> {
    let has_timed_out = |at: UnixNanos| at.since(machine.bound_at) >= config.node_failure_timeout;
    let node = machine.node.as_deref().and_then(|name| cluster.node(name));
    match machine.health {
        _ if machine.binding == Binding::Draining || machine.is_cleaned_up => None,
        // The shard avoids an offering whose Configures fail. Blaming the zone would abandon its other joining machines.
        // After a timeout, however, the pod would otherwise wait as long for each other type in that zone.
        Health::NeverJoined(_) if machine.failed_at.is_some_and(|at| !has_timed_out(at)) => None,
        // A cloud takes spot hosts back in a working zone, and the shard avoids their offering.
        Health::Unready(_) if machine.is_spot() && (machine.binding == Binding::Failed || node.is_none()) => {
            None
        }
        // After a restart, only the Node shows which machines have come up since.
        Health::Unready(seen) => {
            Some(node.and_then(|(node, _)| node.status.ready_changed).map_or(seen, |at| at.min(seen)))
        }
        Health::NeverJoined(at) => Some(at),
        Health::Joining | Health::Healthy => None,
    }
}

/// Whether this many failing nodes are more than two, and more than a fifth of the machines.
pub(crate) fn is_mass(failing: usize, machines: &Machines) -> bool {
    failing > 2 && failing * 5 > machines.all.len()
}

fn healthy(machines: &Machines) -> impl Iterator<Item = &Machine> {
    machines.all.values().filter(|machine| machine.health == Health::Healthy)
}

impl Outages {
    pub(crate) fn update(&mut self, now: UnixNanos, config: &Config, machines: &Machines, cluster: &Cluster) {
        let unsettled = machines.unsettled.iter().filter_map(|id| machines.all.get(id));
        let failed: Vec<_> =
            unsettled.filter_map(|machine| Some((machine, failed_at(machine, cluster, config)?))).collect();
        // A cloud controller deletes the Node of a host that is gone, so the cause of that failure is known.
        let unready = failed.iter().filter(|(machine, _)| {
            matches!(machine.health, Health::Unready(_))
                && machine.binding != Binding::Failed
                && machine.node.as_ref().is_some_and(|node| cluster.node(node).is_some())
        });
        let (count, last) =
            unready.fold((0, None), |(count, last), (_, at)| (count + 1, last.max(Some(*at))));
        self.mass_failure = if !is_mass(count, machines) {
            MassFailure::None
        } else if healthy(machines).any(|machine| Some(machine.bound_at) >= last) {
            MassFailure::Contained
        } else {
            MassFailure::Unexplained
        };
        self.update_zones(now, machines, &failed);
        let is_doubtful = |id: &&MachineId| {
            let joining = machines.all.get(*id).filter(|machine| machine.health == Health::Joining);
            joining
                .and_then(|machine| machine.label(keys::ZONE))
                .is_some_and(|zone| self.zones.contains_key(zone))
        };
        self.doubtful = machines.unsettled.iter().filter(is_doubtful).cloned().collect();
    }

    fn update_zones(&mut self, now: UnixNanos, machines: &Machines, failed: &[(&Machine, UnixNanos)]) {
        let mut by_zone: BTreeMap<&str, (usize, UnixNanos)> = BTreeMap::new();
        for (machine, at) in failed {
            let Some(zone) = machine.label(keys::ZONE) else { continue };
            let (count, last) = by_zone.entry(zone).or_insert((0, *at));
            (*count, *last) = (*count + 1, (*last).max(*at));
        }
        if by_zone.is_empty() && self.zones.is_empty() {
            return;
        }
        // By zone: the healthy machines, and when the last of them came up.
        let mut working: BTreeMap<&str, (usize, UnixNanos)> = BTreeMap::new();
        for (machine, zone) in
            healthy(machines).filter_map(|machine| Some((machine, machine.label(keys::ZONE)?)))
        {
            let at = machine.recovered_at.unwrap_or(machine.bound_at);
            let (count, last) = working.entry(zone).or_insert((0, at));
            (*count, *last) = (*count + 1, (*last).max(at));
        }
        for (zone, (count, at)) in by_zone {
            if count > working.get(zone).map_or(0, |(count, _)| *count) {
                // One failed machine is weak evidence, and counts only while it is there.
                let until = if count > 1 { now.after(REMEMBER) } else { now };
                let known = self.zones.entry(zone.to_owned()).or_insert(ZoneFailure { at, until });
                (known.at, known.until) = (known.at.max(at), known.until.max(until));
            }
        }
        self.zones.retain(|zone, failure| {
            now <= failure.until
                && working.get(zone.as_str()).is_none_or(|(_, came_up)| *came_up < failure.at)
        });
    }

    /// The provider's names of the zones in which most machines have failed, and none has come up since.
    pub(crate) fn failing_zones(&self) -> BTreeSet<&str> {
        self.zones.keys().map(String::as_str).collect()
    }
}
