//! Kills and freezes the active process while demand grows.
//!
//! `BIGFLEET_STANDBY_KILLS` and `BIGFLEET_STANDBY_FREEZES` set the number of faults (default 2 and 1), and
//! `BIGFLEET_STANDBY_LEASE` the lease duration in seconds (default 5). With 15, the operators have their default timers.
//! `BIGFLEET_STANDBY_SEED` reproduces a run's random choices.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use bigfleet_operator::session::delay::GOOD;
use bigfleet_proto::v1alpha1::{Machine, MachineState};
use bigfleet_types::chance::{Rng as _, Seeded};
use rustix::process::Signal;

use super::fleet::{DEFAULT_LEASE, Fleet, LEASE};
use crate::kill9::{from_environment, some_seed};
use crate::process::PATIENCE;

/// Five pods are added in each lease duration.
const PODS_PER_LEASE: u32 = 5;

struct Ramp {
    fleet: Fleet,
    lease: Duration,
    next_pod: Instant,
    pods: usize,
}

impl Ramp {
    fn grow_until(&mut self, what: &str, mut holds: impl FnMut(&[Machine]) -> bool) {
        self.fleet.until(what, |fleet, bought| {
            if Instant::now() >= self.next_pod {
                self.next_pod = Instant::now() + self.lease / PODS_PER_LEASE;
                fleet.add_pods(self.pods % 3, 1);
                self.pods += 1;
            }
            holds(bought)
        });
    }

    fn grow_for(&mut self, duration: Duration) {
        let end = Instant::now() + duration;
        self.grow_until("the end of a pause", |_| Instant::now() >= end);
    }

    /// Returns the time from the fault until a machine that the next active process has bound is Configured.
    fn fault(&mut self, signal: Signal, chance: &mut Seeded) -> Duration {
        for process in 0..2 {
            if !self.fleet.shard(process).runs() {
                // On an overloaded machine, a process can miss its renewals.
                assert!(self.fleet.read(process, "data.log").ends_with("start it again as a standby\n"));
                println!("standby: process {process} lost its Lease without a fault");
                self.fleet.start_shard(process).ready("standby");
                self.grow_for(2 * self.lease);
            }
        }
        let victim = self.fleet.holder().unwrap();
        self.fleet.shard(victim).signal(signal);
        let start = Instant::now();
        let is_killed = signal == Signal::KILL;
        if is_killed {
            self.fleet.shard(victim).ended(PATIENCE);
            if chance.below(3) == 0 {
                std::fs::remove_dir_all(self.fleet.path(victim, "data")).unwrap();
            }
        }
        let restarts_at_once = is_killed && chance.below(2) == 0;
        if restarts_at_once {
            self.fleet.start_shard(victim);
        }
        // The victim's last calls have arrived by then, and the Lease has not expired.
        self.grow_for(self.lease / 3);
        let bound = self.fleet.bought().into_iter().filter(|machine| !machine.cluster.is_empty());
        let before: BTreeSet<String> = bound.map(|machine| machine.id).collect();
        let is_new =
            |machine: &Machine| machine.state() == MachineState::Configured && !before.contains(&machine.id);
        self.grow_until("the next bind", |bought| bought.iter().any(is_new));
        let took = start.elapsed();
        if !is_killed {
            self.fleet.shard(victim).signal(Signal::CONT);
            assert_eq!(self.fleet.shard(victim).ended(PATIENCE).code(), Some(1));
        }
        if !restarts_at_once {
            self.fleet.start_shard(victim).ready("standby");
        }
        took
    }
}

#[test]
fn kills_and_freezes_during_a_ramp_cause_no_duplicate_purchase_and_no_eviction() {
    let setting = |name: &str| from_environment(&format!("BIGFLEET_STANDBY_{name}"));
    let (kills, freezes) = (setting("KILLS").unwrap_or(2), setting("FREEZES").unwrap_or(1));
    let (lease, seed) =
        (setting("LEASE").map_or(LEASE, Duration::from_secs), setting("SEED").unwrap_or_else(some_seed));
    println!("standby: {kills} kills and {freezes} freezes, lease {lease:?}, BIGFLEET_STANDBY_SEED={seed}");
    let fleet = Fleet::start(lease, 30 * (kills + freezes + 1), "1s");
    let (mut ramp, mut chance) =
        (Ramp { fleet, lease, next_pod: Instant::now(), pods: 0 }, Seeded::new(seed));
    let (mut freezes_left, mut times) = (freezes, Vec::new());
    for left in (1..=kills + freezes).rev() {
        // With the default timers, let the operators' back-off reset.
        let rest = if lease >= DEFAULT_LEASE { GOOD } else { lease / 5 };
        ramp.grow_for(rest + Duration::from_millis(chance.below(4000)));
        let is_freeze = chance.below(left) < freezes_left;
        freezes_left -= u64::from(is_freeze);
        let (name, signal) = if is_freeze { ("freeze", Signal::STOP) } else { ("kill", Signal::KILL) };
        let leases = ramp.fault(signal, &mut chance).div_duration_f64(lease);
        println!("standby: {name} at {} pods, next bind after {leases:.2} lease durations", ramp.pods);
        times.push(leases);
    }
    ramp.fleet.settle();
    ramp.fleet.watch_for(lease);
    assert_eq!(ramp.fleet.bought().len(), ramp.pods);
    times.sort_by(f64::total_cmp);
    let percentile = |percent: usize| times[(times.len() * percent).div_ceil(100) - 1];
    println!(
        "standby: {0} machines for {0} pods, no eviction; next bind in lease durations: p50 {1:.2}, p99 {2:.2} (target 3)",
        ramp.pods,
        percentile(50),
        percentile(99)
    );
}
