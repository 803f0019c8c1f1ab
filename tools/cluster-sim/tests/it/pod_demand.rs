//! Demand from pods without the pod controller, the switch between the two, and the lack of both.

use std::time::Duration;

use bigfleet_cluster_sim::{Event, Mode, Process, Settings, Workload};

use crate::harness::Sim;

const CONTROLLER: Process = Process::PodController(0);

fn with_pod_demand(mode: Mode) -> Sim {
    let mut sim = Sim::stopped(Settings { mode, ..Settings::default() });
    sim.world.set_pod_demand(true);
    sim.world.start_all();
    sim
}

fn switch(sim: &mut Sim, on: bool) {
    sim.world.set_pod_demand(on);
    sim.restart(Process::Operator(0));
}

/// The CPUs of all Needs that the shard has.
fn demanded_cpus(sim: &mut Sim) -> i64 {
    let demand = sim.world.export().unwrap().input.demand;
    demand.iter().flat_map(|(_, needs)| needs).map(|need| need.aggregate.get("cpu")).sum::<i64>() / 1000
}

fn unreported(sim: &Sim) -> u64 {
    sim.world.placement_stats(0).unwrap().unreported_pods
}

#[test]
fn a_switch_and_its_rollback_count_each_pod_once_and_move_nothing() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("web", 3, "5"), 3);
    let actions = sim.count(Event::is_action);
    let steps: [fn(&mut Sim); 4] = [
        |sim| switch(sim, true),
        |sim| sim.world.kill(CONTROLLER),
        |sim| sim.world.start(CONTROLLER),
        |sim| switch(sim, false),
    ];
    for step in steps {
        step(&mut sim);
        for _ in 0..20 {
            sim.wait(15);
            assert_eq!(demanded_cpus(&mut sim), 15);
        }
    }
    assert_eq!(sim.count(Event::is_action), actions);
}

#[test]
fn a_switch_while_machines_join_buys_nothing_twice() {
    for on in [true, false] {
        let mut sim = if on { Sim::new() } else { with_pod_demand(Mode::Placement) };
        sim.world.start(CONTROLLER);
        sim.apply(&Workload::deployment("big", 3, "5"));
        sim.next(120, Event::is_action);
        switch(&mut sim, on);
        sim.wait(300);
        sim.expect("running==3 machines==3 creates==3 joins==3 evictions==0");
    }
}

#[test]
fn a_rollback_without_the_pod_controller_evicts_nothing_and_warns_of_new_pods() {
    let mut sim = with_pod_demand(Mode::Placement);
    sim.run(&Workload::deployment("web", 2, "5"), 2);
    switch(&mut sim, false);
    sim.wait(900);
    sim.expect("running==2 machines==2 evictions==0");
    assert_eq!(unreported(&sim), 0);
    sim.kubectl("scale deployment web --replicas=4");
    sim.wait(45);
    assert_eq!(unreported(&sim), 2);
    assert!(sim.warnings("").contains("--pod-demand, or start the pod controller"));
    sim.world.start(CONTROLLER);
    sim.until(300, |world| world.running(0) == 4);
    assert_eq!(unreported(&sim), 0);
}

#[test]
fn an_ignored_pod_gets_no_machine_and_raises_no_alarm() {
    for mut sim in [Sim::new(), with_pod_demand(Mode::Placement)] {
        sim.apply(&Workload::deployment("mine", 1, "5").annotation("bigfleet.lucy.sh/ignore", "true"));
        sim.wait(300);
        sim.expect("pending==1 machines==0");
        assert_eq!((unreported(&sim), sim.warnings("").as_str()), (0, ""));
    }
}

#[test]
fn a_shard_without_extensions_gets_the_sum_of_the_pods() {
    let mut sim = with_pod_demand(Mode::ShardWithoutExtensions);
    sim.run(&Workload::deployment("web", 2, "7"), 2);
    sim.restart(Process::Operator(0));
    sim.wait(900);
    sim.expect("running==2 machines==2 evictions==0");
}

#[test]
fn one_replica_of_each_workload_is_told_of_its_machine_at_once_and_the_others_if_they_keep_waiting() {
    let mut sim = Sim::stopped(Settings { boot_time: Duration::from_secs(90), ..Settings::default() });
    sim.world.set_pod_demand(true);
    sim.world.start_all();
    sim.wait(20);
    let told =
        |sim: &Sim| sim.count(|event| matches!(event, Event::Told { reason: "BigFleetMachineComing", .. }));
    sim.apply(&Workload::deployment("web", 5, "1"));
    sim.apply(&Workload::deployment("api", 2, "1"));
    sim.wait(25);
    assert_eq!(told(&sim), 2);
    sim.wait(25);
    assert_eq!(told(&sim), 7);
}
