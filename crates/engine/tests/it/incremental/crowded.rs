//! A changing fleet with more machines, racks and sizes than the random sequences, in which most rows are
//! satisfied and actions are executed. After every step the engine, fed as a shard feeds it, must agree with
//! the oracle.

use std::collections::BTreeMap;

use bigfleet_engine::{
    Action, ActionKind, Engine, Event, Facts, Handle, PreemptedFor, Purpose, Transitions, fold_key,
};
use bigfleet_oracle::World;
use bigfleet_types::{Attribution, MachineId, MachineState, Need, Operator, WhenUnsatisfiable, keys};
use proptest::prelude::*;

use super::bytes::{Bytes, CLUSTERS};
use crate::against_oracle::{answer, comparable};
use crate::dsl::{M, cluster, machine, need, pass, secs};

/// How many machines there are at most.
const MACHINES: u8 = 120;
/// How many rows each cluster has.
const ROWS: u8 = 6;
const STEPS: usize = 12;

proptest! {
    #![proptest_config(ProptestConfig {
        // The oracle is slow.
        cases: ProptestConfig::default().cases.div_ceil(2),
        failure_persistence: None,
        max_shrink_iters: 0,
        ..ProptestConfig::default()
    })]

    #[test]
    fn p08_a_living_fleet_is_decided_as_by_the_oracle(bytes in prop::collection::vec(any::<u8>(), 2000)) {
        live(&mut Bytes(&bytes));
    }
}

struct Life {
    engine: Engine,
    /// Without the machines.
    world: World,
    machines: BTreeMap<MachineId, (Handle, M)>,
}

fn live(bytes: &mut Bytes<'_>) {
    let world = World::default();
    let mut life = Life { engine: Engine::new(world.policy.clone()), world, machines: BTreeMap::new() };
    (0..MACHINES - 20).for_each(|number| life.put(free_machine(bytes, number)));
    for name in CLUSTERS {
        life.want(name, (0..ROWS).map(|number| row(bytes, number)).collect());
    }
    for step in 0..STEPS {
        let machines = life.machines.values().map(|(_, m)| (m.machine.clone(), m.facts.clone())).collect();
        let expected = bigfleet_oracle::decide(&World { machines, ..life.world.clone() });
        let decided = pass(&mut life.engine, life.world.now);
        assert_eq!(answer(&decided), comparable(&expected), "step {step}: engine (left) and oracle");

        let most = if step == 0 { usize::MAX } else { bytes.pick(&[0, 2, 8, 100]) };
        let mut done = Transitions::default();
        decided.actions.iter().take(most).for_each(|action| life.carry_out(bytes, action, &mut done));
        life.engine.apply_transitions(&done);
        (0..bytes.pick(&[0, 1, 1, 2, 5])).for_each(|_| life.change(bytes));
    }
}

impl Life {
    fn put(&mut self, m: M) {
        self.engine.apply(m.event());
        self.machines.insert(m.machine.id.clone(), (self.engine.handle(&m.machine.id).unwrap(), m));
    }

    fn want(&mut self, name: &str, rows: Vec<Need>) {
        self.engine.apply(Event::Demand { cluster: cluster(name), rows: rows.clone(), at: secs(0) });
        self.engine.apply(Event::Heard(cluster(name)));
        self.world.demand.insert(cluster(name), rows);
        self.world.heard.insert(cluster(name));
    }

    fn change(&mut self, bytes: &mut Bytes<'_>) {
        let (name, number) = (bytes.pick(&CLUSTERS), bytes.byte() % MACHINES);
        let (mut rows, at) = (self.world.demand[&cluster(name)].clone(), usize::from(number % ROWS));
        let (other, m) = (row(bytes, number % ROWS), free_machine(bytes, number));
        match bytes.byte() % 9 {
            0 => self.put(m),
            1 => self.put(m.configured(name).of(&rows[at])),
            2 => {
                self.machines.remove(&m.machine.id);
                self.engine.apply(Event::Removed(m.machine.id));
            }
            3 => rows[at] = other,
            4 => rows[at].min_unit = other.min_unit,
            // Give the row the key of a fold.
            5 if let Some((profile, group)) = rows.iter().find_map(fold_key) => {
                rows[at] = Need { profile: profile.into(), group, ..other };
            }
            6 => {
                for other in (number..MACHINES).take(bytes.pick(&[1, 1, 12])) {
                    self.put(free_machine(bytes, other).state(MachineState::Creating));
                }
            }
            _ => rows[at].aggregate = other.aggregate,
        }
        self.want(name, rows);
    }

    fn carry_out(&mut self, bytes: &mut Bytes<'_>, action: &Action, done: &mut Transitions) {
        let (handle, M { machine, facts }) = self.machines.get_mut(&action.machine).unwrap();
        (machine.cluster, machine.attribution, *facts) = (None, Attribution::default(), Facts::default());
        machine.state = match (action.kind, action.need_key.clone().filter(|_| bytes.one_in(6))) {
            (ActionKind::Provision, Some(need)) => {
                // A restart loses the Need that it was created for.
                facts.created_for = bytes.one_in(2).then_some(need);
                MachineState::Creating
            }
            (ActionKind::Preempt, Some(need)) => {
                facts.preempted_for =
                    Purpose::Preemption(PreemptedFor { need, priority: action.preemptor_priority });
                MachineState::Draining
            }
            (ActionKind::Bootstrap | ActionKind::Provision, on_its_way) => {
                machine.cluster.clone_from(&action.cluster);
                machine.attribution = Attribution::of(action.need.as_ref().unwrap());
                on_its_way.map_or(MachineState::Configured, |_| MachineState::Configuring)
            }
            _ => MachineState::Idle,
        };
        done.push(*handle, machine, facts, Some(action));
    }
}

fn free_machine(bytes: &mut Bytes<'_>, number: u8) -> M {
    let rack = bytes.byte() % 12;
    machine(&format!("m-{number}"))
        .has(bytes.pick(&["cpu=4 memory=8", "cpu=4 memory=8", "cpu=4 memory=8", "cpu=8", "cpu=16 memory=16"]))
        .zone(&format!("z{}", rack % 3))
        .label("rack", &format!("r{rack}"))
        .price(bytes.pick(&[1.0, 1.0, 1.0, 2.0]))
        .state(bytes.pick(&[MachineState::Idle, MachineState::Speculative]))
}

fn row(bytes: &mut Bytes<'_>, number: u8) -> Need {
    let amounts =
        format!("cpu={} memory={}", bytes.pick(&[3, 4, 7, 12, 19, 20, 20, 36]), bytes.pick(&[0, 0, 8, 30]));
    let row = need(bytes.pick(&[0, 0, 10]), &amounts)
        .floor(bytes.pick(&["", "cpu=1", "cpu=1", "cpu=1", "cpu=8", "cpu=16"]))
        .group(&format!("g{number}"))
        .arrival(secs(bytes.pick(&[1, 1, 2])));
    let row = match bytes.byte() % 8 {
        0..4 => row.requires("rack", Operator::Same, &[]),
        4 => row.requires(keys::ZONE, Operator::In, &[bytes.pick(&["z0", "z1"])]),
        5 => row.spread(keys::ZONE, WhenUnsatisfiable::DoNotSchedule),
        _ => row,
    };
    row.build()
}
