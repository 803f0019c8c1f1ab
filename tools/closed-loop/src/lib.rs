//! The closed loop: simulated clusters and a simulated provider around the production shard.
//!
//! Each cycle has these steps:
//! - Provider transitions advance.
//! - The scenario scales workloads and injects faults.
//! - The shard polls its machines, and the roll-ups arrive.
//! - The shard decides once and executes the actions.
//! - Clusters update their nodes, evict and recreate pods, and bind pending pods.

mod cluster;
mod draw;
pub mod fleet;
pub mod history;
mod knobs;
mod provider;
mod shard;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_engine::matches;
use bigfleet_shard::control::Control;
use bigfleet_shard::io::Published;
use bigfleet_shard::step::{FleetState, StepAction};
use bigfleet_types::chance::{Rng, shuffle};
use bigfleet_types::{ClusterId, Machine, MachineState, UnixNanos};

pub use cluster::Cluster;
pub use history::{Cycle, History};
pub use knobs::{Knobs, Requests, STEP, Through};
pub use provider::Provider;
pub use workload::{RACK, Workload, rack_of};

/// How long before each cycle the shard polls its machines.
const LOOK_AHEAD: Duration = Duration::from_secs(1);

/// A shard, a provider and clusters that run in virtual time.
pub struct ClosedLoop {
    knobs: Knobs,
    now: UnixNanos,
    cycle: u32,
    provider: Provider,
    shard: shard::Shard,
    clusters: BTreeMap<ClusterId, Cluster>,
    /// Clusters whose last roll-up was lost.
    unheard: BTreeSet<ClusterId>,
    history: History,
}

impl ClosedLoop {
    /// Creates the state before the first cycle: the shard has listed the machines, and no cluster has
    /// reported.
    #[must_use]
    pub fn new(
        knobs: Knobs,
        machines: impl IntoIterator<Item = Machine>,
        clusters: impl IntoIterator<Item = Cluster>,
    ) -> Self {
        let mut world = Self {
            now: UnixNanos(0).after(Duration::from_secs(1_000_000)),
            cycle: 0,
            provider: Provider::new(knobs.clone(), machines),
            shard: shard::Shard::new(&knobs),
            clusters: clusters.into_iter().map(|cluster| (cluster.id().clone(), cluster)).collect(),
            unheard: BTreeSet::new(),
            history: History::default(),
            knobs,
        };
        // List the machines before the operators connect, so that none of their messages is lost. Nothing is
        // decided yet.
        world.shard.settle(world.now, &mut world.provider);
        for cluster in world.in_order() {
            world.shard.connect(world.now, &cluster);
        }
        world.shard.settle(world.now, &mut world.provider);
        world.look();
        world
    }

    /// Runs `cycles` cycles. `events` is called with the cycle number at the start of each, to scale
    /// workloads and inject faults.
    ///
    /// # Errors
    /// The shard's validation rejects a row, or a decision audit fails.
    pub fn run(&mut self, cycles: u32, mut events: impl FnMut(&mut Self, u32)) -> Result<(), String> {
        for _ in 0..cycles {
            self.cycle += 1;
            self.now = self.now.after(STEP);
            self.provider.age();
            events(self, self.cycle);
            let ahead = UnixNanos(self.now.0.saturating_sub(UnixNanos(0).after(LOOK_AHEAD).0));
            self.shard.settle(ahead, &mut self.provider);
            self.roll_up()?;
            let is_audited = self.knobs.audit_every > 0 && self.cycle.is_multiple_of(self.knobs.audit_every);
            if is_audited {
                self.shard.core.capture_next_input();
            }
            self.shard.settle(self.now, &mut self.provider);
            if is_audited {
                self.shard.audit(self.now).map_err(|why| format!("cycle {}: {why}", self.cycle))?;
            }
            self.look();
            self.record();
        }
        Ok(())
    }

    /// Runs `cycles` cycles without events.
    ///
    /// # Errors
    /// As [`ClosedLoop::run`].
    pub fn idle(&mut self, cycles: u32) -> Result<(), String> {
        self.run(cycles, |_, _| {})
    }

    /// Returns the settings of the run.
    #[must_use]
    pub fn knobs(&self) -> &Knobs {
        &self.knobs
    }

    /// Returns the provider, for injecting faults.
    pub fn provider(&mut self) -> &mut Provider {
        &mut self.provider
    }

    /// Returns the actual state of all machines, sorted by id.
    pub fn machines(&self) -> impl Iterator<Item = &Machine> {
        self.provider.machines()
    }

    /// Returns a cluster, for scaling its workloads.
    pub fn cluster_mut(&mut self, name: &str) -> Option<&mut Cluster> {
        self.clusters.get_mut(&ClusterId::trusted(name))
    }

    /// All clusters, by id.
    pub fn clusters(&self) -> impl Iterator<Item = &Cluster> {
        self.clusters.values()
    }

    /// The shard's core.
    #[must_use]
    pub fn shard(&self) -> &Control {
        &self.shard.core
    }

    /// Returns the result of the shard's last cycle.
    #[must_use]
    pub fn published(&self) -> Option<&Published> {
        self.shard.published.as_deref()
    }

    /// Returns the time of the last cycle.
    #[must_use]
    pub fn now(&self) -> UnixNanos {
        self.now
    }

    /// Returns the recorded cycles.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Drops all but the last `keep` cycles from the history.
    pub fn forget(&mut self, keep: usize) {
        let old = self.history.0.len().saturating_sub(keep);
        self.history.0.drain(..old);
    }

    fn in_order(&self) -> Vec<ClusterId> {
        let mut clusters: Vec<ClusterId> = self.clusters.keys().cloned().collect();
        shuffle(&mut clusters, &mut draw::about(self.knobs.order, "clusters", u64::from(self.cycle)));
        clusters
    }

    fn roll_up(&mut self) -> Result<(), String> {
        for id in self.in_order() {
            let Some(cluster) = self.clusters.get_mut(&id) else { continue };
            let rows = cluster.rows(&self.knobs, self.cycle)?;
            let mut chance = draw::about(self.knobs.seed, id.as_str(), u64::from(self.cycle));
            let lost = chance.below(100) < self.knobs.lost_rollups;
            let doubled = chance.below(100) < self.knobs.doubled_rollups;
            if lost && self.unheard.insert(id.clone()) {
                continue;
            }
            self.unheard.remove(&id);
            if doubled {
                self.shard.rollup(self.now, &id, rows.clone());
            }
            self.shard.rollup(self.now, &id, rows);
        }
        Ok(())
    }

    /// Applies machine changes to the clusters, which evict and recreate pods and then bind pending ones.
    fn look(&mut self) {
        for id in self.provider.take_changed() {
            let machine = self.provider.shared(&id).cloned();
            let joined = machine.filter(|machine| machine.state == MachineState::Configured);
            let home = joined.as_ref().and_then(|machine| machine.cluster.clone());
            for (name, cluster) in &mut self.clusters {
                if home.as_ref() == Some(name) {
                    cluster.look(&id, joined.as_ref(), self.knobs.managed);
                } else if cluster.has(&id) {
                    cluster.look(&id, None, self.knobs.managed);
                }
            }
        }
        self.clusters.values_mut().for_each(Cluster::bind);
    }

    fn record(&mut self) {
        let mut actions: Vec<StepAction> = self.shard.core.posted().iter().map(StepAction::from).collect();
        actions.sort();
        let found = self.shard.published.as_ref().map(|published| &published.decisions.shortfalls);
        let shortfalls = found.into_iter().flatten();
        let wanting = |machine: &Machine| {
            let mut shortfalls = found.into_iter().flatten();
            shortfalls.any(|short| {
                matches(&short.need.profile, machine) && machine.capacity().covers(&short.need.min_unit)
            })
        };
        let foolish = actions.iter().filter(|action| action.kind == "Reclaim");
        let foolish =
            foolish.filter(|action| self.provider.machine(&action.machine).is_some_and(wanting)).count();
        let fleet = FleetState::of(self.provider.machines());
        let (mut bound, mut pods) = (0, 0);
        for (here, all) in self.clusters.values().map(Cluster::pods) {
            bound += here;
            pods += all;
        }
        self.history.0.push(Cycle {
            number: self.cycle,
            shortfalls: shortfalls.map(|short| (short.key.clone(), short.deficit.clone())).collect(),
            fleet,
            bound,
            pods,
            destroyed: self.clusters.values().map(Cluster::destroyed).sum(),
            foolish_reclaims: foolish,
            actions,
        });
    }
}
