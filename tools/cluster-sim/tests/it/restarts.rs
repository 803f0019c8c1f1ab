//! A process can be killed at any moment without a second purchase or a stuck drain.

use bigfleet_cluster_sim::{Call, Event, Process, Settings, Workload};

use crate::harness::Sim;

const PROCESSES: [Process; 3] = [Process::Shard, Process::Operator(0), Process::PodController(0)];

type Moment = fn(&Event) -> bool;

#[test]
fn a_restart_while_machines_join_buys_nothing_twice() {
    let moments: [Moment; 4] = [
        |event| matches!(event, Event::Called { call: Call::Create, .. }),
        |event| matches!(event, Event::Called { call: Call::Configure, .. }),
        |event| matches!(event, Event::Joined { .. }),
        |event| matches!(event, Event::Ready { .. }),
    ];
    for (process, moment) in PROCESSES.into_iter().flat_map(|process| moments.map(|moment| (process, moment)))
    {
        let mut sim =
            Sim::with(Settings { boot_time: std::time::Duration::from_secs(40), ..Settings::default() });
        sim.apply(&Workload::deployment("big", 3, "5"));
        sim.next(120, moment);
        sim.restart(process);
        sim.wait(300);
        sim.expect("running==3 machines==3 creates==3 joins==3 evictions==0");
    }
}

#[test]
fn a_restart_during_a_drain_still_releases_the_node_without_harm() {
    let moments: [Moment; 4] = [
        |event| matches!(event, Event::Instructed { .. }),
        |event| matches!(event, Event::Cordoned { .. }),
        |event| matches!(event, Event::Evicted { .. }),
        |event| matches!(event, Event::Called { call: Call::Drain, .. }),
    ];
    for (process, moment) in PROCESSES.into_iter().flat_map(|process| moments.map(|moment| (process, moment)))
    {
        let mut sim = Sim::new();
        sim.leave_two_nodes_underused(|workload| workload);
        sim.next(300, moment);
        sim.restart(process);
        sim.wait(400);
        sim.expect("running==6 machines==1 joins==2 evictions==3 cordoned==0 killed==0 grace_cut==0");
    }
}

#[test]
fn a_restart_just_after_a_release_shows_no_upcoming_node() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("web", 1, "5"), 1);
    sim.kubectl("delete deployment web");
    sim.until(300, |world| world.expect(0, "machines==0 upcoming==0").is_ok());
    sim.restart(Process::Operator(0));
    sim.wait(30);
    sim.expect("upcoming==0");
}

#[test]
fn a_process_that_is_down_for_an_hour_causes_no_action() {
    for process in PROCESSES {
        let mut sim = Sim::new();
        sim.run(&Workload::deployment("big", 3, "5"), 3);
        let actions = sim.count(Event::is_action);
        sim.world.kill(process);
        sim.wait(3600);
        sim.world.start(process);
        sim.wait(900);
        assert_eq!(sim.count(Event::is_action), actions);
        sim.expect("running==3 machines==3");
    }
}

#[test]
fn pods_without_a_capacity_request_keep_their_node() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("first", 1, "7"), 1);
    sim.world.kill(Process::PodController(0));
    sim.kubectl("delete deployment first");
    sim.run(&Workload::deployment("second", 1, "1"), 1);
    sim.wait(900);
    sim.expect("running==1 machines==1 evictions==0");
}

#[test]
fn lost_provider_metadata_buys_nothing_and_evicts_nothing() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("big", 3, "5").priority(1000), 3);
    let actions = sim.count(Event::is_action);
    sim.world.lose_provider_metadata();
    sim.wait(300);
    sim.restart(Process::Shard);
    sim.wait(900);
    assert_eq!(sim.count(Event::is_action), actions);
    sim.expect("running==3 machines==3");
}

#[test]
fn a_type_that_rejects_the_pods_is_remembered_across_a_restart() {
    let mut tainted = bigfleet_cluster_sim::MachineClass::new("batch", 12, "8", "32Gi", 0.25);
    tainted.node_taints = serde_json::from_str(r#"[{"key": "dedicated", "effect": "NoSchedule"}]"#).unwrap();
    let mut sim = Sim::on(&[Default::default(), tainted]);
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    sim.wait(1200);
    sim.expect("machines==1 joins==2");
    sim.restart(Process::Operator(0));
    sim.kubectl("scale deployment web --replicas=2");
    sim.wait(300);
    sim.expect("running==2 machines==2 joins==3");
}

#[test]
fn a_restarted_operator_buys_nothing_for_the_stopping_pod_of_a_deleted_stateful_set() {
    let mut sim = Sim::new();
    let slow = Workload::stateful_set("db", 1, "5").annotation("kubelet.example/stops-in", "5m");
    sim.run(&slow.spec("terminationGracePeriodSeconds", 600.into()), 1);
    let node = sim.world.nodes(0).remove(0);
    sim.run(&Workload::deployment("web", 1, "5"), 2);
    sim.kubectl("delete statefulset db");
    sim.world.kill(Process::Operator(0));
    sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
    sim.wait(5);
    sim.world.start(Process::Operator(0));
    sim.wait(900);
    sim.expect("joins==2 machines==1");
}
