//! Random fleets, random demand, random faults.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_closed_loop::fleet::Pool;
use bigfleet_closed_loop::history::{acquired, churn};
use bigfleet_closed_loop::{ClosedLoop, Cluster, Knobs, RACK, Through, Workload, rack_of};
use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::{Attribution, CapacityType, MachineId, MachineState, ResourceName, Resources};

/// Numbers drawn for one seed.
struct Draw(Seeded);

impl Draw {
    fn up_to(&mut self, most: u64) -> usize {
        usize::try_from(self.0.below(most + 1)).unwrap()
    }

    fn one<T: Clone>(&mut self, of: &[T]) -> T {
        let most = u64::try_from(of.len() - 1).unwrap();
        of[self.up_to(most)].clone()
    }

    fn knobs(&mut self, seed: u64) -> Knobs {
        let dwell = |draw: &mut Self| u32::try_from(draw.one(&[0, 0, 1, 2, 3, 5])).unwrap();
        let mut knobs = Knobs {
            seed,
            order: self.0.next_u64(),
            through: Through::Multiplied,
            creating: dwell(self),
            configuring: dwell(self),
            draining: dwell(self),
            deleting: dwell(self),
            drawn_out: u32::try_from(self.one(&[0, 0, 2])).unwrap(),
            list_lag: self.one(&[0, 0, 1, 3]),
            lost_rollups: self.one(&[0, 20]),
            doubled_rollups: self.one(&[0, 20]),
            drawn_arrivals: self.one(&[false, true]),
            ..Knobs::default()
        };
        if self.one(&[false, false, true]) {
            knobs.shard.policy.reclaim_after = std::time::Duration::from_secs(60);
        } else if knobs.drawn_arrivals {
            knobs.audit_every = 17;
        }
        knobs
    }

    fn workload(&mut self, name: &str) -> Workload {
        let kinds = ["small", "large", "gpu"];
        let kind = self.up_to(2);
        let requests: [&[(&str, &str)]; 3] = [
            &[("cpu", "1"), ("memory", "1Gi")],
            &[("cpu", "3"), ("memory", "2Gi")],
            &[("cpu", "2"), ("nvidia.com/gpu", "4")],
        ];
        let pods = self.up_to(12);
        let priority = self.one(&[i32::MIN, 0, 0, 100, 100, 5000, i32::MAX]);
        let mut workload = Workload::new(name, kinds[kind], requests[kind], priority, pods);
        if self.one(&[false, true]) && kind < 2 {
            workload.types.push("large".to_owned());
        }
        let (interruption, reclamation) = (self.one(&["0", "0.5", "64", "99999999"]), self.one(&["0", "64"]));
        workload = workload.penalties(interruption, reclamation);
        match self.up_to(5) {
            0 | 1 => workload.gang(),
            2 => Workload { spread: vec![RACK.to_owned()], ..workload },
            _ => workload,
        }
    }

    fn world(&mut self, seed: u64) -> ClosedLoop {
        let knobs = self.knobs(seed);
        let clusters = 1 + self.up_to(3);
        let names: Vec<String> = (0..clusters).map(|n| format!("cluster-{n}")).collect();
        let mut inside: Vec<Vec<Workload>> = Vec::new();
        for _ in 0..clusters {
            let workloads = 1 + self.up_to(3);
            inside.push((0..workloads).map(|n| self.workload(&format!("workload-{n}"))).collect());
        }
        let capacity = |cpu: i64, gpus: i64| {
            Resources::from_amounts([
                (ResourceName::new("cpu"), cpu * 1000),
                (ResourceName::new("memory"), cpu << 30),
                (ResourceName::new("nvidia.com/gpu"), gpus),
            ])
        };
        let mut machines = Vec::new();
        for (kind, cpu, gpus) in [("small", 4, 0), ("large", 8, 0), ("gpu", 8, 8)] {
            let payment = self.one(&[CapacityType::BareMetal, CapacityType::OnDemand, CapacityType::Spot]);
            let (price, percent) = (self.one(&[0, 1000, 1000, 5000]), self.one(&[0, 0, 10, 100]));
            let mut pool = Pool::new(kind, capacity(cpu, gpus)).priced(payment, price, percent);
            pool = match self.up_to(2) {
                0 => pool,
                1 => pool.racks_of(1 + self.up_to(5)),
                _ => pool.over_racks(1 + self.up_to(3)),
            };
            for (name, workloads) in names.iter().zip(&inside) {
                let serving = self.up_to(4);
                if self.one(&[false, true]) {
                    pool.configured(name, serving, &Attribution::default());
                } else {
                    let workload = self.one(workloads);
                    pool.serving(name, &workload, serving);
                }
            }
            pool.idle(self.up_to(8));
            pool.speculative(self.up_to(12));
            machines.extend(pool.machines());
        }
        let clusters = names.iter().zip(inside).map(|(name, inside)| Cluster::new(name, inside).unwrap());
        ClosedLoop::new(knobs, machines, clusters.collect::<Vec<_>>())
    }

    /// Applies a random change to the machines or the demand.
    fn event(&mut self, world: &mut ClosedLoop) {
        let ids: Vec<MachineId> = world.machines().map(|machine| machine.id.clone()).collect();
        let names: Vec<String> = world.clusters().map(|cluster| cluster.id().to_string()).collect();
        let name = self.one(&names);
        match self.up_to(6) {
            0 => {
                let id = self.one(&ids);
                world.provider().lose(&id);
            }
            1 => {
                let id = self.one(&ids);
                world.provider().doom(&id);
            }
            2 => {
                let hosted: Vec<MachineId> = world
                    .machines()
                    .filter(|m| matches!(m.state, MachineState::Idle | MachineState::Configured))
                    .map(|m| m.id.clone())
                    .collect();
                if !hosted.is_empty() {
                    let id = self.one(&hosted);
                    world.provider().fail(&id);
                }
            }
            3 => {
                let number = self.up_to(5);
                let workload = self.workload(&format!("later-{number}"));
                world.cluster_mut(&name).unwrap().scale(workload).unwrap();
            }
            _ => {
                let cluster = world.cluster_mut(&name).unwrap();
                let all: Vec<String> = cluster.workloads().map(|workload| workload.name.clone()).collect();
                let pods = self.up_to(15);
                cluster.resize(&self.one(&all), pods);
            }
        }
    }
}

/// One machine has at most one action in a cycle, and a gang's acquisitions and victims share its rack.
fn check(world: &ClosedLoop, seed: u64) {
    let Some(published) = world.published() else { return };
    let decisions = &published.decisions;
    let once: BTreeSet<&MachineId> = decisions.actions.iter().map(|action| &action.machine).collect();
    assert_eq!(once.len(), decisions.actions.len(), "seed {seed}: two actions on one machine");
    let mut racks: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for action in &decisions.actions {
        let Some(key) = &action.need_key else { continue };
        let gang = decisions.verdicts.iter().any(|verdict| verdict.key == *key && verdict.same.is_some());
        if gang && let Some(machine) = world.shard().machine(&action.machine) {
            racks
                .entry(key)
                .or_default()
                .insert(rack_of(machine).map(ToString::to_string).unwrap_or_default());
        }
    }
    for (key, racks) in racks {
        assert!(racks.len() == 1 && !racks.contains(""), "seed {seed}: gang {key:?} in {racks:?}");
    }
}

/// A random world converges once the events stop.
fn comes_to_rest(seed: u64) {
    let mut draw = Draw(Seeded::new(seed));
    let mut world = draw.world(seed);
    let eventful = 100;
    for _ in 0..eventful {
        world
            .run(1, |world, _| {
                if draw.up_to(3) == 0 {
                    draw.event(world);
                }
            })
            .unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        check(&world, seed);
    }
    let delay = world.knobs().shard.policy.reclaim_after.as_secs() / 10;
    let bound = 4 * (2 + world.knobs().slowest() + u32::try_from(delay).unwrap());
    for _ in 0..bound {
        world.idle(1).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        check(&world, seed);
    }
    world.idle(50).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
    for cycle in world.history().last(50) {
        // Deletes wait for their idle holds, so they may still occur.
        let restless: Vec<_> = cycle.actions.iter().filter(|action| action.kind != "Delete").collect();
        assert!(restless.is_empty(), "seed {seed}, cycle {}: {restless:?}", cycle.number);
    }
    let transitional =
        |m: &bigfleet_types::Machine| m.state.is_transitional() && m.state != MachineState::Deleting;
    assert_eq!(world.machines().find(|m| transitional(m)), None, "seed {seed}");
    assert_eq!(world.shard().machines().count(), world.machines().count(), "seed {seed}");
}

/// With one workload and no excess, exactly as many machines are acquired as are lost.
fn one_for_one(seed: u64) {
    let mut draw = Draw(Seeded::new(!seed));
    let knobs = draw.knobs(seed);
    let (pods, density) = (1 + draw.up_to(8), 1 + i64::try_from(draw.up_to(3)).unwrap());
    let mut workload = Workload::new("only", "small", &[("cpu", "1")], 0, pods);
    if draw.one(&[false, true]) {
        workload = workload.gang();
    }
    let needed = pods.div_ceil(usize::try_from(density).unwrap());
    let mut pool = Pool::holding(&workload, density).racks_of(1000);
    pool.serving("cluster-0", &workload, needed);
    pool.idle(draw.up_to(3));
    pool.speculative(20);
    let cluster = Cluster::new("cluster-0", [workload]).unwrap();
    let mut world = ClosedLoop::new(knobs, pool.machines(), [cluster]);
    let mut lost = 0;
    world
        .run(140, |world, cycle| {
            if (5..60).contains(&cycle) && draw.up_to(9) == 0 && lost < 10 {
                let serving = |m: &&bigfleet_types::Machine| m.state == MachineState::Configured;
                let ids: Vec<MachineId> = world.machines().filter(serving).map(|m| m.id.clone()).collect();
                if !ids.is_empty() {
                    world.provider().lose(&draw.one(&ids));
                    lost += 1;
                }
            }
        })
        .unwrap_or_else(|why| panic!("seed {seed}: {why}"));
    let all = &world.history().0;
    assert_eq!(acquired(all).len(), lost, "seed {seed}: {:?}", world.knobs());
    assert_eq!(churn(world.history().last(30)), 0, "seed {seed}");
    assert_eq!(world.clusters().next().unwrap().pods(), (pods, pods), "seed {seed}");
}

#[test]
fn random_fleets_keep_the_invariants() {
    let seeds = crate::env_number("BIGFLEET_SIM_SEEDS", 64);
    let first = crate::env_number("BIGFLEET_SIM_FIRST", 0);
    let half = first + seeds / 2;
    std::thread::scope(|scope| {
        let run = |seeds: std::ops::Range<u64>| {
            for seed in seeds {
                comes_to_rest(seed);
                one_for_one(seed);
            }
        };
        scope.spawn(move || run(first..half));
        run(half..first + seeds);
    });
}

/// Regression test: a lagging List still showed machines that a Get had reported as gone. They were credited,
/// so their replacements were reclaimed as excess and then bought again.
#[test]
fn a_lagging_list_does_not_restore_removed_machines() {
    [733, 5252].into_iter().for_each(one_for_one);
}

/// Regression test: a gang on its siblings' machines kept moving to the smaller rack, and each move changed
/// which rack that was.
#[test]
fn a_gang_at_its_siblings_machines_comes_to_rest() {
    [2324, 4689, 5843, 6678, 7951, 8248].into_iter().for_each(comes_to_rest);
}

/// Regression test: the new engine was loaded before the cycle had marked the offerings to avoid, so it chose
/// another machine than the shard.
#[test]
fn the_audit_sees_the_offerings_that_its_cycle_begins_to_avoid() {
    comes_to_rest(1_798_841_014);
}
