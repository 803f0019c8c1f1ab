//! ProvisioningRequests.

use bigfleet_cluster_sim::{Event, MachineClass, Process, Settings, Workload};
use bigfleet_types::MachineState;
use serde_json::{Value, json};

use crate::harness::{Sim, ZONE};

const ATOMIC: &str = "best-effort-atomic-scale-up";

/// Each pod needs a machine of its own.
fn job(name: &str, pods: u32) -> Workload {
    Workload::job(name, pods, "7", 100)
}

fn atomic(sets: &[Workload]) -> Vec<Value> {
    Workload::provisioning_request(ATOMIC, sets, &Value::Null)
}

fn billed(sim: &Sim) -> usize {
    sim.world.provider_machines().filter(|machine| machine.state != MachineState::Speculative).count()
}

#[test]
fn a_request_that_cannot_be_whole_buys_nothing_and_fails_on_time_across_a_restart() {
    let mut sim = Sim::new();
    sim.create(&atomic(&[job("workers", 12), job("launcher", 1).select(ZONE, "zone-a")]));
    sim.wait(5);
    sim.apply(&job("workers", 12).consume("workers"));
    sim.wait(300);
    sim.restart(Process::Operator(0));
    sim.wait(270);
    sim.expect("failed==0 untold==0");
    sim.reach(60, "failed==1");
    sim.wait(300);
    sim.expect("creates==0");
    assert!(sim.warnings("ProvisioningRequest/workers").contains("too few free machines"));
}

#[test]
fn a_request_that_loses_a_part_keeps_no_machine() {
    let zones = ["zone-a", "zone-b"].map(str::to_owned).into();
    let mut sim = Sim::on(&[MachineClass { zones, count: 4, ..MachineClass::default() }]);
    sim.world.fail_zone("zone-b");
    sim.create(&atomic(&[job("job", 4)]));
    sim.reach(200, "joins==2");
    sim.reach(3600, "failed==1 provisioned==0");
    sim.world.recover_zone("zone-b");
    sim.wait(1800);
    assert_eq!(billed(&sim), 0);
}

#[test]
fn consumers_use_up_the_booking() {
    let mut sim = Sim::new();
    sim.create(&atomic(&[job("job", 4)]));
    sim.reach(100, "provisioned==1");
    sim.apply(&job("job", 3).consume("job"));
    sim.reach(3, "running==3");
    sim.wait(400);
    sim.expect("creates==4 machines==1 evictions==0");
}

#[test]
fn a_booking_is_kept_from_others_for_ten_minutes_across_restarts() {
    let mut sim = Sim::new();
    sim.create(&atomic(&[job("first", 3)]));
    sim.reach(100, "provisioned==1");
    sim.create(&job("spare", 1).buffer());
    sim.create(&Workload::provisioning_request("check-capacity", &[job("check", 2)], &Value::Null));
    sim.wait(200);
    sim.restart(Process::Operator(0));
    sim.restart(Process::Shard);
    sim.wait(380);
    sim.expect("machines==4 joins==4 provisioned==1");
    sim.next(20, |event| matches!(event, Event::Told { reason: "CapacityReservationTimeExpired", .. }));
    sim.wait(300);
    sim.expect("machines==3 joins==4 provisioned==2");
}

#[test]
fn of_two_requests_that_do_not_fit_together_the_older_is_served() {
    let mut sim = Sim::new();
    sim.create(&atomic(&[job("older", 7)]));
    sim.wait(2);
    sim.create(&atomic(&[job("newer", 8)]));
    sim.wait(200);
    sim.expect("provisioned==1 creates==7");
    sim.kubectl("delete provisioningrequest older");
    sim.reach(100, "provisioned==1 creates==8");
}

#[test]
fn a_gpu_gang_and_its_launcher_start_at_once() {
    let zones = ["zone-b", "zone-c"].map(str::to_owned).into();
    let gpus = MachineClass { zones, ..MachineClass::new("h100", 8, "8", "64Gi", 9.0).with_gpus(2, "h100") };
    let mut sim = Sim::on(&[MachineClass::default(), gpus]);
    let sets = [
        job("workers", 4).claim_gpus(2, None).affinity(ZONE, "workers"),
        job("launcher", 1).select(ZONE, "zone-a"),
    ];
    sim.create(&atomic(&sets));
    sim.reach(100, "provisioned==1");
    sets.into_iter().for_each(|set| sim.apply(&set.consume("workers")));
    sim.reach(3, "running==5 creates==5");
}

#[test]
fn a_spread_request_gets_machines_in_each_zone() {
    let zones = ["zone-a", "zone-b", "zone-c"].map(str::to_owned).into();
    let mut sim = Sim::on(&[MachineClass { zones, ..MachineClass::default() }]);
    let pods = job("job", 6).spread(ZONE);
    sim.create(&atomic(std::slice::from_ref(&pods)));
    sim.reach(100, "provisioned==1");
    sim.apply(&pods.consume("job"));
    sim.reach(5, "running==6 creates==6");
}

#[test]
fn a_request_preempts_at_the_priority_of_its_template() {
    let mut sim = Sim::with(Settings { clusters: 2, ..Settings::default() });
    sim.apply_in(1, &Workload::deployment("low", 10, "7"));
    sim.wait(100);
    sim.create(&atomic(&[job("job", 4).priority(1000)]));
    sim.reach(500, "provisioned==1");
    sim.wait(200);
    sim.expect("machines==4 joins==4");
}

#[test]
fn a_bad_request_affects_only_itself_and_says_why() {
    let mut sim = Sim::new();
    let cases = [
        ("queued", job("class", 1), Value::Null, "provisioningClassName"),
        ("check-capacity", job("check", 5), json!({"noRetry": "true"}), "only checks the existing nodes"),
        (ATOMIC, job("time", 1), json!({"ValidUntilSeconds": "1h"}), "whole number of seconds"),
        (ATOMIC, job("late", 99), json!({"ValidUntilSeconds": "30"}), "ValidUntilSeconds has passed"),
        (ATOMIC, job("huge", u32::MAX), Value::Null, "ask for fewer"),
        (ATOMIC, job("rank", 1).spec("priorityClassName", "none".into()), Value::Null, "PriorityClass"),
        (ATOMIC, job("large", 1).request("cpu", "99"), Value::Null, "no machine holds that"),
    ];
    for (class, pods, parameters, _) in &cases {
        sim.create(&Workload::provisioning_request(class, std::slice::from_ref(pods), parameters));
    }
    sim.create(&atomic(&[job("template", 1)])[1..]);
    sim.wait(2);
    sim.create(&atomic(&[job("good", 2)]));
    sim.wait(100);
    sim.expect("provisioned==1 failed==3 creates==2");
    for why in cases.map(|(.., why)| why).into_iter().chain(["its PodTemplate"]) {
        assert!(sim.warnings("ProvisioningRequest").contains(why), "{why}");
    }
    assert_eq!(sim.warnings("ProvisioningRequest/class").lines().count(), 1);
}

#[test]
fn a_request_that_the_fleet_cannot_serve_does_not_take_the_machines_of_a_newer_one() {
    let mut sim = Sim::new();
    sim.create(&atomic(&[job("older", 13)]));
    sim.wait(20);
    sim.create(&atomic(&[job("newer", 2)]));
    sim.wait(200);
    sim.expect("provisioned==1 creates==2");
}

#[test]
fn a_pod_set_with_a_required_topology_gets_its_room_in_one_domain() {
    let class = |zone: &str, count, price| MachineClass {
        zones: vec![zone.to_owned()],
        ..MachineClass::new(zone, count, "8", "32Gi", price)
    };
    let mut sim = Sim::on(&[class("zone-a", 2, 0.1), class("zone-b", 4, 0.4)]);
    sim.create(&atomic(&[job("job", 4).annotation("kueue.x-k8s.io/podset-required-topology", ZONE)]));
    sim.reach(100, "provisioned==1");
    sim.expect("creates==4 cents==160");
}
