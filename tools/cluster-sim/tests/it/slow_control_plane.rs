//! A scheduler that lags, and plans that take long.

use bigfleet_cluster_sim::{Event, MachineClass, Process, Workload};

use crate::disruption_kit::{is_cordon, is_eviction};
use crate::harness::Sim;
use crate::pools::{large, of_type};

#[test]
fn nothing_is_bought_or_released_while_the_scheduler_catches_up() {
    for (lag, steering) in [("3m", false), ("8m", false), ("3m", true)] {
        let mut sim = Sim::new();
        sim.world.set_flags("operator", &format!("--steering={steering}")).unwrap();
        sim.restart(Process::Operator(0));
        sim.apply(&large("web", 3));
        sim.apply(&Workload::deployment("small", 9, "1"));
        sim.until(10, |world| {
            world.history().iter().any(|entry| matches!(entry.event, Event::Unschedulable { .. }))
        });
        sim.world.set_flags("simulator", &format!("--scheduler-lag={lag}")).unwrap();
        sim.reach(170, "machines==3 running==0");
        sim.reach(1200, "running==12");
        sim.expect("joins==3 machines==3");
        assert_eq!(sim.count(is_cordon), 0);
    }
}

/// Two nodes whose pods fit on one, at the moment when one is cordoned. Each plan takes two seconds.
fn cordoned_with_slow_plans() -> Sim {
    let mut sim = Sim::new();
    sim.world.set_flags("simulator", "--plan-time=2s").unwrap();
    sim.restart(Process::Operator(0));
    sim.leave_two_nodes_underused(|workload| workload);
    sim.next(600, is_cordon);
    sim
}

/// The milliseconds from the cordon to the first eviction, if nothing changes.
fn time_to_first_eviction() -> u64 {
    let mut sim = cordoned_with_slow_plans();
    let cordoned = sim.world.elapsed();
    sim.next(60, is_eviction);
    u64::try_from(sim.world.elapsed().saturating_sub(cordoned).as_millis()).unwrap()
}

#[test]
fn a_plan_that_is_out_of_date_when_it_ends_evicts_nothing() {
    let protect = |sim: &mut Sim| {
        let patch = r#"'{"metadata": {"annotations": {"karpenter.sh/do-not-disrupt": "true"}}}'"#;
        let pods = sim.world.history().iter().filter_map(|entry| match &entry.event {
            Event::Bound { pod, .. } => Some(format!("patch pod {pod} -p {patch}")),
            _ => None,
        });
        // Those that the scale-in has deleted cannot be patched.
        let patched =
            Vec::from_iter(pods).iter().filter(|command| sim.world.kubectl(0, command).is_ok()).count();
        assert!(patched >= 6);
    };
    let close_destination = |sim: &mut Sim| {
        let open =
            sim.world.node_objects(0).find(|node| node.spec.as_ref().unwrap().unschedulable != Some(true));
        let name = open.unwrap().metadata.name.clone().unwrap();
        sim.kubectl(&format!(r#"patch node {name} -p '{{"spec": {{"unschedulable": true}}}}'"#));
    };
    let during_the_plan = std::time::Duration::from_millis(time_to_first_eviction() - 1000);
    for change in [protect, close_destination] {
        let mut sim = cordoned_with_slow_plans();
        sim.world.run_for(during_the_plan).unwrap();
        change(&mut sim);
        sim.wait(600);
        sim.expect("evictions==0 running==6");
    }
}

#[test]
fn only_the_pods_that_overflow_a_rack_get_cloud_nodes_while_the_scheduler_fills_it() {
    for lag in ["0s", "3s", "8s"] {
        let rack = MachineClass {
            capacity_type: "bare-metal".to_owned(),
            ..MachineClass::new("rack", 2, "62", "500Gi", 0.0)
        };
        let mut sim = Sim::on(&[rack, MachineClass::new("cloud", 20, "2", "4Gi", 0.04)]);
        sim.pool("rack", &of_type("rack", "weight: 100"));
        sim.pool("cloud", &of_type("cloud", ""));
        sim.world.set_flags("simulator", &format!("--scheduler-lag={lag}")).unwrap();
        sim.apply(&Workload::deployment("burst", 1, "1800m"));
        for replicas in [3, 7, 15, 31, 63, 70] {
            sim.kubectl(&format!("scale deployment burst --replicas={replicas}"));
            sim.wait(2);
        }
        sim.reach(600, "running==70");
        sim.wait(120);
        sim.expect("joins==4");
    }
}
