//! CapacityBuffers.

use std::time::Duration;

use bigfleet_cluster_sim::{Event, MachineClass, Process, Settings, Workload};
use serde_json::{Value, json};

use crate::harness::{HOSTNAME, Sim, ZONE};

fn spare(pods: u32, cpu: &str) -> Vec<Value> {
    Workload::deployment("spare", pods, cpu).buffer()
}

#[track_caller]
fn assert_steady(sim: &mut Sim) {
    let is_action = |event: &Event| event.is_action() || matches!(event, Event::Told { .. });
    let before = sim.count(is_action);
    for process in [Process::Operator(0), Process::Shard] {
        sim.wait(900);
        sim.restart(process);
    }
    sim.wait(900);
    assert_eq!(sim.count(is_action), before);
}

/// Two equal clusters get the same spike, in virtual time.
#[test]
fn a_spike_is_bound_ten_times_sooner_and_the_room_is_refilled() {
    let fleet = vec![MachineClass { count: 60, ..MachineClass::default() }];
    let mut sim =
        Sim::with(Settings { fleet, clusters: 2, boot_time: Duration::from_secs(60), ..Settings::default() });
    sim.create(&spare(100, "1"));
    sim.wait(200);
    let start = sim.world.elapsed();
    (0..2).for_each(|cluster| sim.apply_in(cluster, &Workload::deployment("web", 100, "1")));
    sim.wait(400);
    let [with, without] = [0, 1].map(|cluster| {
        let mut bound = sim
            .world
            .history()
            .iter()
            .filter(|one| one.cluster == Some(cluster) && matches!(one.event, Event::Bound { .. }));
        bound.nth(98).unwrap().at - start
    });
    println!("p99 time to binding: {with:?} with headroom, {without:?} without");
    assert!(with * 10 <= without);
    sim.expect("running==100 machines==25 joins==25 evictions==0");
    assert_steady(&mut sim);
}

#[test]
fn headroom_preempts_nothing_and_yields_to_the_lowest_priority_of_another_cluster() {
    let mut sim = Sim::with(Settings { clusters: 2, ..Settings::default() });
    sim.create(&Workload::deployment("spare", 8, "7").priority(1000).buffer());
    sim.wait(100);
    sim.apply_in(
        1,
        &Workload::deployment("low", 10, "7").priority(-1000).spec("preemptionPolicy", "Never".into()),
    );
    sim.wait(300);
    sim.expect_in(1, "running==10 evictions==0");
    sim.expect("machines==2");
    assert!(sim.warnings("CapacityBuffer").contains("in use or unavailable"));
    assert_steady(&mut sim);
    sim.world.kubectl(1, "delete deployment low").unwrap();
    sim.reach(600, "machines==8");
}

#[test]
fn scale_down_keeps_the_room_and_takes_the_rest() {
    let mut sim = Sim::new();
    sim.leave_two_nodes_underused(|pods| pods);
    sim.create(&spare(3, "1"));
    sim.wait(900);
    sim.expect("machines==2 joins==2 evictions==0");
    sim.create(&spare(2, "1"));
    sim.wait(900);
    sim.expect("machines==1 joins==2 evictions==3");
}

#[test]
fn a_replacement_holds_the_headroom_before_the_old_node_goes() {
    for pods in [0, 1] {
        let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("small", 9, "2", "8Gi", 0.15)]);
        sim.create(&spare(1, "6"));
        sim.wait(100);
        sim.run(&Workload::deployment("web", pods, "1"), pods as usize);
        let node = sim.world.nodes(0).remove(0);
        sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
        sim.next(400, |event| matches!(event, Event::Cordoned { .. }));
        sim.expect("joins==2 cents==80");
        sim.wait(900);
        sim.expect("joins==2 cents==40");
    }
}

#[test]
fn headroom_does_not_keep_an_expensive_node() {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("huge", 2, "64", "256Gi", 9.0)]);
    sim.run(&Workload::job("job", 1, "32", 100), 1);
    sim.create(&spare(2, "1"));
    sim.wait(900);
    sim.expect("joins==2 cents==40");
    assert_steady(&mut sim);
}

#[test]
fn headroom_follows_the_constraints_and_claims_of_its_pods() {
    let zones = ["zone-a", "zone-b", "zone-c"].map(str::to_owned).into();
    let mut sim = Sim::on(&[
        MachineClass { zones, ..MachineClass::default() },
        MachineClass::new("gpu", 4, "4", "16Gi", 3.0).with_gpus(1, "t4"),
    ]);
    let all = [
        Workload::deployment("train", 2, "4").claim_gpus(1, None),
        Workload::deployment("spread", 6, "3").spread(ZONE),
        Workload::deployment("apart", 4, "1").anti_affinity(HOSTNAME, "apart"),
    ];
    all.iter().for_each(|pods| sim.create(&pods.buffer()));
    sim.wait(600);
    sim.expect("machines==6");
    assert_steady(&mut sim);
    for (pods, running) in all.iter().zip([2, 8, 12]) {
        sim.apply(pods);
        sim.until(3, |world| world.running(0) == running);
    }
}

#[test]
fn a_scheduled_buffer_holds_room_only_in_its_window() {
    let (mut sim, mut objects) = (Sim::new(), spare(2, "7"));
    objects[1]["metadata"]["annotations"] = json!({
        "bigfleet.lucy.sh/schedule": "0 * * * *",
        "bigfleet.lucy.sh/duration": "10m",
        "bigfleet.lucy.sh/time-zone": "Asia/Kolkata",
    });
    sim.create(&objects);
    sim.wait(60);
    for _ in 0..60 {
        match sim.world.now().0 / 60_000_000_000 % 60 {
            31..40 => sim.expect("machines==2"),
            ..=29 | 43.. => sim.expect("machines==0"),
            _ => {}
        }
        sim.wait(60);
    }
}

#[test]
fn machines_that_give_no_room_are_not_bought_again_and_again() {
    let mut sim = Sim::new();
    sim.world.fail_joins(1000);
    sim.create(&spare(1, "1"));
    sim.wait(2 * 3600);
    sim.expect("creates<=6");
    assert!(sim.warnings("CapacityBuffer").contains("Pods without room: 1"));
}

#[test]
fn a_bad_buffer_affects_only_itself_and_says_why() {
    let mut sim = Sim::new();
    sim.create(&spare(1, "1"));
    let window = |schedule, zone| json!({"bigfleet.lucy.sh/schedule": schedule, "bigfleet.lucy.sh/duration": "1h", "bigfleet.lucy.sh/time-zone": zone});
    let cases = [
        (["spec", "replicas"], Value::Null, "has no size"),
        (["spec", "replicas"], 2_000_000_000.into(), "ask for fewer"),
        (["spec", "limits"], json!({"cpu": "many"}), "its limit"),
        (["spec", "podTemplateRef"], json!({"name": "none"}), "does not exist"),
        (["spec", "scalableRef"], json!({"kind": "Deployment", "name": "web"}), "exactly one"),
        (["spec", "provisioningStrategy"], "standby".into(), "provisioningStrategy"),
        (["metadata", "annotations"], window("daily", "UTC"), "/schedule"),
        (["metadata", "annotations"], window("@daily", "Mars"), "/time-zone"),
        (["metadata", "annotations"], json!({"bigfleet.lucy.sh/schedule": "@daily"}), "/duration"),
    ];
    for (at, ([parent, field], value, why)) in cases.into_iter().enumerate() {
        let mut objects = Workload::deployment(&format!("bad{at}"), 9, "7").buffer();
        objects[1][parent][field] = value;
        sim.create(&objects);
        sim.wait(30);
        assert!(sim.warnings(&format!("CapacityBuffer/bad{at}")).contains(why), "{why}");
    }
    sim.expect("creates==1 machines==1");
}

#[test]
fn headroom_is_released_while_a_limit_holds_back_a_pod() {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("large", 2, "32", "128Gi", 2.0)]);
    sim.set_policy("defaults: {limits: {machines: 2}}");
    sim.create(&spare(2, "7"));
    sim.reach(100, "joins==2");
    sim.wait(30);
    sim.run(&Workload::deployment("large", 1, "30"), 1);
    assert!(sim.warnings("CapacityBuffer").contains("its headroom is released"));
    sim.wait(600);
    sim.expect("machines==2 evictions==0");
}

#[test]
fn pods_move_to_the_room_that_a_node_has_beyond_its_headroom() {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("small", 4, "2", "8Gi", 0.11)]);
    sim.run(&Workload::deployment("web", 1, "1"), 1);
    sim.create(&Workload::deployment("spare", 2, "3").buffer());
    sim.wait(900);
    sim.expect("running==1 machines==1 cents==40 creates==2 evictions==1");
}

#[test]
fn a_buffer_has_room_for_the_requests_that_a_limit_range_gives_its_pods() {
    let mut sim = Sim::on(&[MachineClass::default()]);
    let limits = json!({"limits": [{"type": "Container", "defaultRequest": {"cpu": "4"}}]});
    sim.create(&[
        json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "defaults"}, "spec": limits}),
    ]);
    sim.create(&Workload::deployment("spare", 6, "0").container("resources", json!({})).buffer());
    sim.wait(300);
    sim.expect("creates==3 machines==3");
}
