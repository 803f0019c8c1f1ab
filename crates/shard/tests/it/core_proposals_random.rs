//! Random units, reports, answers, pauses and reconnects. The world audits every decision against a full pass.

use std::assert_matches;

use bigfleet_proto::v1alpha1::node_usage::Use::{self, Busy, Drained, Empty, Failed, Movable};
use bigfleet_shard::control::Config;
use bigfleet_shard::io::Input;
use bigfleet_types::MachineState::{Configured, Speculative};
use bigfleet_types::chance::{Rng, Seeded};

use crate::core_model::cluster;
use crate::core_reporter::{Reporter, listed, machine, node, usage, world};
use crate::core_world::config;

const USES: [Use; 7] = [Busy, Movable, Movable, Empty, Drained, Drained, Failed];

/// Returns how many machines were drained.
fn run(seed: u64) -> usize {
    let mut chance = Seeded::new(seed);
    let mut below = |n: usize| usize::try_from(chance.below(n.try_into().unwrap())).unwrap();
    let names = ["m0", "m1", "m2", "s0", "s1"];
    let machines =
        names.map(|name| if name.starts_with('m') { node(name, "a") } else { machine(name, Speculative) });
    let mut world = world(Config { reclaim_cap_fraction: 0.0, ..config() }, machines);
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &[("m0", Busy), ("m1", Busy), ("m2", Busy)]);
    for step in 0..80 {
        let drains = world.model.drains.len();
        match below(10) {
            0 => a.rollup.needs = vec![listed(0, &[(1, 5), (2, 2)][..below(3)])],
            1 => world.handle(Input::Paused(below(4) == 0)),
            2 if below(3) == 0 => {
                let rollup = a.rollup;
                a = Reporter::connect(&mut world, "a");
                a.rollup = rollup;
            }
            3 | 4 if !a.instructions(&world).is_empty() => a.answer(&mut world, i32::from(below(4) > 0)),
            5 => world.seconds(below(70).try_into().unwrap()),
            _ => {
                let name = names[below(names.len())];
                a.node_report().nodes.retain(|entry| entry.machine_id != name);
                a.node_report()
                    .nodes
                    .extend(USES.get(below(USES.len() + 1)).map(|node_use| usage(name, *node_use)));
                a.send(&mut world);
            }
        }
        for (id, _) in &world.model.drains[drains..] {
            let entry = a.node_report().nodes.iter().find(|entry| entry.machine_id == id.as_str());
            let node_use = entry.map(|entry| entry.r#use());
            assert_matches!(
                node_use,
                Some(Drained | Failed),
                "seed {seed}, step {step}: {id} was {node_use:?}"
            );
        }
        let configured =
            world.core.machines().filter(|m| m.state == Configured && m.cluster == Some(cluster("a")));
        let configured = f64::from(u32::try_from(configured.count()).unwrap());
        assert!(world.metric("reclaim_proposals_open") <= configured, "seed {seed}, step {step}");
    }
    world.disconnect("a");
    assert_eq!(world.metric("reclaim_proposals_open"), 0.0, "seed {seed}");
    world.model.drains.len()
}

#[test]
fn a_reclaim_drains_only_what_is_reported_drained_or_failed() {
    let drained: usize = (0..30).map(run).sum();
    assert!(drained >= 30, "only {drained} drains were checked");
}
