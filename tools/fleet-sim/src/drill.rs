//! Adds a fleet policy, losses of state, wrong answers of the provider, takeovers and moves of clusters to a scenario.

use bigfleet_cluster_sim::{Lie, Rng};
use serde::{Deserialize, Serialize};

use crate::policy::Policy;
use crate::scenario::{Action, EVENTFUL_SECONDS, Scenario};

/// Something that happens to the fleet, besides the [`Action`]s of its scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Incident {
    /// A shard is killed, and starts with a blank disk after `seconds`.
    LoseDisk { shard: usize, seconds: u32 },
    /// A shard's process stops for `seconds`. If its lease ends first, a standby takes over with the replicated state.
    Freeze { shard: usize, seconds: u32 },
    /// A second process with the id of `shard` and a blank disk runs for `seconds`. Its clock is `ahead` seconds fast.
    Twin { shard: usize, seconds: u32, ahead: u32 },
    /// All replicas come back empty, as a new group. After `seconds` the administrator restores the backup.
    EmptyCoordinator { seconds: u32 },
    /// The administrator moves a `cluster` to `shard`, without waiting for an earlier move.
    Move { cluster: usize, shard: usize },
    /// The operator of `cluster` is restarted with the address of `shard`.
    Repoint { cluster: usize, shard: usize },
    /// The policy file changes. Each shard notices within 10 s.
    SetPolicy(Policy),
    /// A `cluster` runs this many `pods` of a priority above all others from now on, besides its usual ones.
    Runaway { cluster: usize, pods: u32 },
    /// The provider has a fault for `seconds`.
    Lie {
        #[serde(with = "crate::stored::lie")]
        lie: Lie,
        seconds: u32,
    },
    /// The provider restarts without its store, and lists its Configured hosts as Idle.
    LoseStore,
    /// An empty cluster runs an operator with the id of `cluster` for `seconds`.
    Duplicate { cluster: usize, seconds: u32 },
    /// A host of `cluster` vanishes. With `has_notice`, the provider says so two minutes earlier.
    Interrupt { cluster: usize, has_notice: bool },
}

/// Like [`crate::Bug`], for the code that a [`Drill`] exercises.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Defect {
    /// The coordinator lets a shard adopt a cluster that the old shard has not released.
    AdoptBeforeRelease,
    /// The coordinator does not restore the loans of a shard that lost its disk.
    ForgetLoans,
    /// The coordinator lets a process with a blank disk replace one that still reports.
    TwinReplacesIncumbent,
    /// A reload of the policy fills the preemption buckets.
    ReloadRefillsRate,
}

/// A scenario with more kinds of events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Drill {
    /// The fleet and its other events.
    pub scenario: Scenario,
    /// How many clusters there are. Cluster `n` starts with shard `n` modulo their number, and has a higher priority
    /// than cluster `n + 1`. [`Action::Scale`] and [`Action::CrashOperator`] take the cluster's index.
    pub clusters: usize,
    /// The policy at the start.
    pub policy: Option<Policy>,
    /// By the second at which each happens.
    pub incidents: Vec<(u32, Incident)>,
    /// The planted defect.
    pub defect: Option<Defect>,
    /// The elastic machines are spot machines.
    pub is_spot: bool,
    /// Every second rack belongs to a named provider.
    pub has_two_providers: bool,
}

impl Drill {
    /// The scenario and nothing else.
    #[must_use]
    pub fn new(scenario: Scenario) -> Self {
        let (policy, incidents, defect, is_spot, has_two_providers) = Default::default();
        Self { clusters: scenario.shards, scenario, policy, incidents, defect, is_spot, has_two_providers }
    }

    /// The drill of a seed.
    #[must_use]
    pub fn random(seed: u64) -> Self {
        let (mut this, rng) = (Self::truthful(seed), &mut Rng::new(seed.rotate_left(32) ^ 2));
        for (_, incident) in &mut this.incidents {
            // A twin can win after five minutes.
            if let Incident::Twin { seconds, .. } = incident
                && rng.percent(33)
            {
                *seconds *= 8;
            }
        }
        if rng.percent(60) {
            this.add_lies(rng);
        }
        this.sorted()
    }

    fn sorted(mut self) -> Self {
        self.scenario.actions.sort_by_key(|(at, _)| *at);
        self.incidents.sort_by_key(|(at, _)| *at);
        self
    }

    /// The drill of a seed without wrong answers and long-lived twins. One in ten is only its [`Scenario::random`].
    #[must_use]
    pub fn truthful(seed: u64) -> Self {
        let (mut this, rng) = (Self::new(Scenario::random(seed)), &mut Rng::new(seed.rotate_left(32) ^ 1));
        if rng.percent(10) {
            return this;
        }
        // Without other faults, the checks excuse less.
        if rng.percent(30) {
            this.scenario.actions.retain(|(_, action)| matches!(action, Action::Scale { .. }));
        }
        if rng.percent(30) {
            let scale = Action::Scale { shard: this.clusters, pods: rng.range(1..=3) };
            this.scenario.actions.push((rng.range(0..=30), scale));
            this.clusters += 1;
        }
        if rng.percent(55) {
            this.add_policies(rng);
        }
        for _ in 0..rng.range(1..=4) {
            this.add_fault(rng);
        }
        this.sorted()
    }

    fn add_policies(&mut self, rng: &mut Rng) {
        self.policy = rng.percent(85).then(|| Policy::random(rng, self.clusters));
        for _ in 0..rng.range(u32::from(self.policy.is_none())..=2) {
            let change = Incident::SetPolicy(Policy::random(rng, self.clusters));
            self.incidents.push((rng.range(10..=EVENTFUL_SECONDS), change));
        }
        for _ in 0..rng.range(0..=2) {
            let (cluster, at) = (rng.index(self.clusters), rng.range(20..=EVENTFUL_SECONDS));
            let pods = self.scenario.racks.iter().sum::<u32>() + 1;
            if rng.percent(40) {
                self.scenario.actions.push((at, Action::Scale { shard: cluster, pods }));
            } else {
                self.incidents.push((at, Incident::Runaway { cluster, pods }));
                let corrected = (at + rng.range(20..=90), Incident::Runaway { cluster, pods: 0 });
                self.incidents.extend(rng.percent(50).then_some(corrected));
            }
        }
    }

    fn add_fault(&mut self, rng: &mut Rng) {
        let (shards, at, seconds) =
            (self.scenario.shards, rng.range(10..=EVENTFUL_SECONDS), rng.range(1..=40));
        let shard = rng.index(shards);
        let incident = match rng.index(12) {
            0..3 => {
                if rng.percent(30) {
                    let seconds = seconds + rng.range(5..=40);
                    let outage = (0..shards).map(|shard| (at - 5, Action::Partition { shard, seconds }));
                    self.scenario.actions.extend(outage);
                }
                Incident::LoseDisk { shard, seconds }
            }
            3..5 => Incident::Freeze { shard, seconds },
            5..7 => {
                Incident::Twin { shard, seconds: seconds * 2, ahead: rng.range(0..=1) * rng.range(1..=90) }
            }
            7 if !self.has_restore() => Incident::EmptyCoordinator { seconds },
            _ => return self.add_moves(at, rng),
        };
        self.incidents.push((at, incident));
    }

    fn add_lies(&mut self, rng: &mut Rng) {
        self.is_spot = self.scenario.elastic && rng.percent(40);
        // A slice applies to one provider.
        self.has_two_providers = self.scenario.slices.is_empty() && rng.percent(40);
        for _ in 0..rng.range(1..=3) {
            let (cluster, at, seconds) =
                (rng.index(self.clusters), rng.range(30..=EVENTFUL_SECONDS), rng.range(5..=90));
            let lies = [
                Lie::EmptyList,
                Lie::PartialList,
                Lie::StaleList,
                Lie::Prices(0),
                Lie::Prices(100),
                Lie::Outage,
            ];
            let incident = match rng.index(10) {
                0..3 => Incident::LoseStore,
                3 => Incident::Duplicate { cluster, seconds: seconds * 10 },
                4..6 => Incident::Interrupt { cluster, has_notice: self.is_spot && rng.percent(70) },
                _ => Incident::Lie { lie: lies[rng.index(5 + usize::from(self.has_two_providers))], seconds },
            };
            self.incidents.push((at, incident));
            let (soon, seconds) = (at - 5 + rng.range(0..=20), rng.range(1..=30));
            let crashes = [
                Action::CrashShard { shard: cluster % self.scenario.shards, seconds },
                Action::CrashOperator { shard: cluster, seconds },
            ];
            self.scenario
                .actions
                .extend(crashes.into_iter().filter(|_| rng.percent(35)).map(|crash| (soon, crash)));
        }
        if self.incidents.iter().any(|(_, incident)| *incident == Incident::LoseStore) {
            self.keep_ownership();
        }
    }

    /// After a lost store, nothing tells a shard that a host in its domain serves the cluster of another, or that it has
    /// had machines before it lost its disk.
    fn keep_ownership(&mut self) {
        use Incident::{EmptyCoordinator, LoseDisk, Move, Repoint, Twin};
        let moves = |action: &Action| {
            matches!(action, Action::HandOver { .. } | Action::Restore { .. } | Action::AbortTransfer)
        };
        self.scenario.actions.retain(|(_, action)| !moves(action));
        self.incidents.retain(|(_, one)| {
            !matches!(
                one,
                LoseDisk { .. } | Twin { .. } | EmptyCoordinator { .. } | Move { .. } | Repoint { .. }
            )
        });
    }

    /// The epoch of a restore comes from the clock, and no real restore is done within seconds of another.
    fn has_restore(&self) -> bool {
        self.scenario.actions.iter().any(|(_, action)| matches!(action, Action::Restore { .. }))
            || self
                .incidents
                .iter()
                .any(|(_, incident)| matches!(incident, Incident::EmptyCoordinator { .. }))
    }

    /// Up to three moves of one cluster, close enough to overlap each other and a fault.
    fn add_moves(&mut self, mut at: u32, rng: &mut Rng) {
        let (cluster, shards) = (rng.index(self.clusters), self.scenario.shards);
        let mut shard = cluster % shards;
        for _ in 0..[1, 1, 2, 3][rng.index(4)] {
            shard = (shard + 1 + rng.index(shards - 1)) % shards;
            self.incidents.push((at, Incident::Move { cluster, shard }));
            if rng.percent(40) {
                self.incidents.push((at - 8 + rng.range(0..=25), Incident::Repoint { cluster, shard }));
            }
            let (soon, victim, seconds) = (at + rng.range(0..=12), rng.index(shards), rng.range(1..=30));
            let actions = &mut self.scenario.actions;
            match rng.index(10) {
                0 => actions.push((soon, Action::CrashShard { shard: victim, seconds })),
                1 => actions.push((soon, Action::Partition { shard: victim, seconds })),
                2 => actions.push((soon, Action::ChangeLeader { deposed_seconds: seconds })),
                3 => self.incidents.push((soon, Incident::Freeze { shard: victim, seconds })),
                4 => self.incidents.push((soon, Incident::LoseDisk { shard: victim, seconds })),
                _ => {}
            }
            at += rng.range(1..=30);
        }
    }
}
