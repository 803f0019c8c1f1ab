//! The spot offerings whose hosts have lately been interrupted.
//!
//! A cloud that takes one host back usually wants more of its type in that zone, so a new one would be lost too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{CapacityType, ClusterId, Machine, MachineState, Profile, UnixNanos};

use crate::control::state::backoff::Backoff;
use crate::control::state::inventory::Inventory;
use crate::control::state::inventory::record::{Offering, is_announced, offering_of};
use crate::control::state::obstacle::describe_offering;

/// Longer than a notice, so that it covers the purchases for all pods of the interrupted hosts.
const FIRST_PAUSE: Duration = Duration::from_mins(3);
const LONGEST_PAUSE: Duration = Duration::from_mins(48);
/// Each such time without an interruption after a pause halves the next one.
const HALF_LIFE: Duration = Duration::from_mins(30);

/// The node classes of an offering share the cloud's hosts.
fn without_class(machine: &Machine) -> Offering {
    let (instance_type, zone, capacity_type, provider, _) = offering_of(machine);
    (instance_type, zone, capacity_type, provider, None)
}

/// Whether a change of a provider's record shows an interruption. Each host counts once: at its notice or, if there was
/// none, when it fails.
pub(crate) fn is_interruption(before: &Machine, after: &Machine) -> bool {
    let is_noticed = is_announced(after) && before.host.is_some() && after.host.is_some();
    let is_lost = after.state == MachineState::Failed
        && matches!(before.state, MachineState::Idle | MachineState::Configured);
    before.capacity_type == CapacityType::Spot && !is_announced(before) && (is_noticed || is_lost)
}

/// The interruptions of one offering during a pause.
#[derive(Debug)]
struct Wave {
    pause: Backoff,
    /// As of the last review.
    is_paused: bool,
    /// The last host that each cluster has lost.
    lost: BTreeMap<ClusterId, Arc<Machine>>,
}

impl Wave {
    /// The pause for an interruption after the end of this one's.
    fn next_pause(&self, now: UnixNanos) -> Duration {
        let halvings = now.since(self.pause.until).as_secs() / HALF_LIFE.as_secs();
        let divisor = 2_u32.saturating_pow(u32::try_from(halvings).unwrap_or(u32::MAX));
        (self.pause.wait * 2 / divisor).clamp(FIRST_PAUSE, LONGEST_PAUSE)
    }
}

/// The last wave of each offering.
#[derive(Debug, Default)]
pub(crate) struct Interruptions {
    waves: BTreeMap<Offering, Wave>,
    /// Hosts that had a notice when the shard first saw them, as after its restart.
    found: Vec<Arc<Machine>>,
}

impl Interruptions {
    /// Counts the interruption of a host. Returns the pause that it begins, or `None` if it only extends one.
    pub(super) fn count(&mut self, now: UnixNanos, host: &Arc<Machine>) -> Option<Duration> {
        let offering = without_class(host);
        let (wait, mut lost, is_new) = match self.waves.remove(&offering) {
            Some(wave) if now < wave.pause.until => (wave.pause.wait, wave.lost, false),
            Some(wave) => (wave.next_pause(now), BTreeMap::new(), true),
            None => (FIRST_PAUSE, BTreeMap::new(), true),
        };
        if let Some(cluster) = &host.cluster {
            lost.insert(cluster.clone(), host.clone());
        }
        let pause = Backoff { until: now.after(wait), wait };
        self.waves.insert(offering, Wave { pause, is_paused: true, lost });
        is_new.then_some(wait)
    }

    /// Notes a machine that is new to the shard.
    pub(crate) fn discover(&mut self, machine: &Arc<Machine>) {
        if machine.host.is_some() && machine.state != MachineState::Failed && is_announced(machine) {
            self.found.push(machine.clone());
        }
    }

    /// The discovered hosts that are interrupted. A provider may declare a high probability for a whole offering, so one
    /// of its slots must have a lower one.
    pub(crate) fn take_discovered(&mut self, inventory: &Inventory) -> Vec<Arc<Machine>> {
        let mut found = std::mem::take(&mut self.found);
        if !found.is_empty() {
            let machines = inventory.iter().map(|(_, record)| &*record.machine);
            let slots = machines.filter(|one| one.state == MachineState::Speculative && !is_announced(one));
            let usual = BTreeSet::from_iter(slots.map(without_class));
            found.retain(|host| usual.contains(&without_class(host)));
        }
        found
    }

    /// Ends the pauses that are over. Returns when the next one ends.
    pub(super) fn review(&mut self, now: UnixNanos) -> Option<UnixNanos> {
        self.waves.retain(|_, wave| {
            wave.is_paused = now < wave.pause.until;
            wave.is_paused || wave.next_pause(now) > FIRST_PAUSE
        });
        self.waves.values().filter(|wave| wave.is_paused).map(|wave| wave.pause.until).min()
    }

    pub(super) fn is_paused(&self, slot: &Machine) -> bool {
        self.waves.get(&without_class(slot)).is_some_and(|wave| wave.is_paused)
    }

    /// Describes the paused offerings in which the cluster has lost a host that matches the profile.
    pub(super) fn describe(&self, cluster: &ClusterId, profile: &Profile) -> impl Iterator<Item = String> {
        let concerns = move |wave: &Wave| {
            wave.is_paused
                && wave.lost.get(cluster).is_some_and(|host| bigfleet_engine::matches(profile, host))
        };
        let offerings = self.waves.iter().filter(move |(_, wave)| concerns(wave));
        offerings
            .map(|(offering, _)| format!("{} is avoided after an interruption", describe_offering(offering)))
    }
}
