//! Several nodes that give way to one machine.

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Workload};

use crate::harness::{HOSTNAME, Sim};

fn classes(price: f64) -> [MachineClass; 2] {
    [MachineClass::new("small", 8, "2", "8Gi", 0.1), MachineClass::new("large", 4, "8", "32Gi", price)]
}

/// With it, four nodes at $0.10 with one pod each merge onto a machine below $0.313.
const READILY: &str = "evictionCost: 0.035";

/// Four nodes at $0.10 with one pod each. One machine at `price` would hold all four pods.
fn small_nodes(price: f64, file: &str, workload: impl Fn(u32) -> Workload) -> Sim {
    let mut sim = Sim::on(&classes(price));
    sim.world.set_disruption_file(file).unwrap();
    (1..=4).for_each(|count| sim.run(&workload(count), count as usize));
    sim.expect("cents==40");
    sim
}

fn separate(number: u32) -> Workload {
    Workload::deployment(&format!("app{number}"), 1, "1500m")
}

#[test]
fn no_machine_is_bought_for_a_terminating_pod_that_its_stateful_set_will_not_recreate() {
    for command in ["scale statefulset db --replicas=0", "delete statefulset db"] {
        let mut sim = Sim::on(&classes(0.8));
        sim.run(&Workload::deployment("first", 1, "6"), 1);
        sim.run(&Workload::stateful_set("db", 1, "1").spec("terminationGracePeriodSeconds", 900.into()), 2);
        sim.kubectl("delete deployment first");
        sim.kubectl(command);
        sim.wait(1200);
        sim.expect("creates==1 machines==0");
    }
}

#[test]
fn four_nodes_merge_and_the_event_names_the_saving() {
    let mut sim = small_nodes(0.28, READILY, separate);
    let told = sim.next(300, |event| matches!(event, Event::Told { reason: "BigFleetReclaim", .. }));
    assert!(told.to_string().contains("(cheaper, saving $0.120 an hour)"), "{told}");
    sim.next(90, |event| matches!(event, Event::Called { call: Call::Delete, .. }));
    sim.wait(900);
    sim.expect("running==4 cents==28 creates==5 evictions==4");
    assert_eq!(sim.count(|event| matches!(event, Event::Unschedulable { .. })), 4);
}

/// The limit is 23/24 of $0.40, less half of four evictions at $0.07: $0.243.
#[test]
fn a_merge_must_pay_for_its_evictions() {
    let penalised = |number| separate(number).annotation("bigfleet.lucy.sh/reclamation-penalty", "1");
    let sims = [
        (small_nodes(0.24, "{}", separate), "cents==24"),
        (small_nodes(0.25, "{}", separate), "creates==4"),
        (small_nodes(0.36, "evictionCost: 0", separate), "cents==36"),
        (small_nodes(0.24, "evictionCost: 0.1", separate), "creates==4"),
        (small_nodes(0.24, "{}", penalised), "creates==4"),
        (small_nodes(0.24, "budgets: [{nodes: 0, reasons: [cheaper]}]", separate), "creates==4"),
    ];
    for (mut sim, expected) in sims {
        sim.wait(900);
        sim.expect(&format!("running==4 {expected}"));
    }
}

#[test]
fn no_merge_removes_room_that_a_growing_cluster_is_about_to_fill() {
    let [_, large] = classes(0.28);
    let mut sim = Sim::on(&[MachineClass::new("small", 20, "2", "8Gi", 0.1), large]);
    sim.world.set_disruption_file(READILY).unwrap();
    sim.apply(&Workload::deployment("web", 0, "1900m").annotation("karpenter.sh/do-not-disrupt", "true"));
    for count in 1..=12 {
        sim.kubectl(&format!("scale deployment web --replicas={count}"));
        sim.wait(180);
    }
    (1..=4).for_each(|number| sim.run(&separate(number), 12 + number as usize));
    sim.wait(300);
    sim.expect("cents==160 evictions==0");
    sim.wait(1500);
    sim.expect("cents==148 evictions==4");
}

/// At half the cost of an eviction, the limit is $0.313.
#[test]
fn a_replica_of_a_large_workload_is_cheaper_to_evict() {
    let [_, large] = classes(0.3);
    let mut sim = Sim::on(&[MachineClass::new("small", 50, "2", "8Gi", 0.1), large]);
    sim.apply(&Workload::deployment("web", 0, "1900m"));
    for count in 1..=50 {
        sim.expect("evictions==0");
        sim.kubectl(&format!("scale deployment web --replicas={count}"));
        sim.until(120, |world| world.running(0) == count);
    }
    sim.wait(600);
    sim.expect("evictions>=4");
}

#[test]
fn no_merge_gathers_all_replicas_or_pods_that_exclude_each_other() {
    let mut replicas = Sim::on(&classes(0.3));
    replicas.world.set_disruption_file(READILY).unwrap();
    replicas.apply(&Workload::deployment("web", 0, "1500m"));
    for count in 1..=4 {
        replicas.kubectl(&format!("scale deployment web --replicas={count}"));
        replicas.until(120, |world| world.running(0) == count);
    }
    let ports = |number| separate(number).host_port(80);
    let apart = |number| separate(number).anti_affinity(HOSTNAME, if number == 1 { "app2" } else { "app1" });
    for mut sim in [replicas, small_nodes(0.3, READILY, ports), small_nodes(0.3, READILY, apart)] {
        sim.wait(900);
        sim.expect("running==4 creates==4 evictions==0");
    }
}

#[test]
fn a_restart_during_a_merge_buys_no_second_machine() {
    for process in [Process::Shard, Process::Operator(0)] {
        for seconds in [0, 3, 8, 20, 70, 80, 100] {
            let mut sim = small_nodes(0.28, READILY, separate);
            sim.next(200, |event| matches!(event, Event::Called { call: Call::Create, .. }));
            sim.wait(seconds);
            sim.restart(process);
            sim.wait(700);
            sim.expect("running==4 cents==28 creates==5 evictions==4 cordoned==0");
        }
    }
}

#[test]
fn nodes_stay_for_an_hour_when_the_new_machine_cannot_take_their_pods() {
    let mut sim = small_nodes(0.28, READILY, separate);
    sim.world.fail_joins(1);
    sim.wait(3600);
    sim.expect("running==4 cents==40 creates==5 evictions==0");
    assert!(sim.warnings("Node/").contains("replacement is given up for now: a new machine has not joined"));
    sim.wait(1800);
    sim.expect("running==4 cents==28");
}

#[test]
fn a_cheaper_machine_is_released_when_the_pods_fit_without_it() {
    let mut sim = Sim::on(&classes(0.8));
    let kept = Workload::deployment("kept", 1, "1").annotation("karpenter.sh/do-not-disrupt", "true");
    let slow = separate(1).spec("terminationGracePeriodSeconds", 900.into());
    let workloads =
        [Workload::deployment("first", 1, "6"), slow, Workload::deployment("second", 1, "6500m"), kept];
    (1..).zip(&workloads).for_each(|(running, workload)| sim.run(workload, running));
    sim.expect("cents==160");
    sim.kubectl("delete deployment first");
    sim.next(600, |event| matches!(event, Event::Joined { .. }));
    sim.kubectl("delete deployment second");
    sim.wait(400);
    sim.expect("cents==160 cordoned==1 joins==3");
    sim.wait(900);
    sim.expect("running==2 cents==80 joins==3 evictions==1");
}

#[test]
fn the_day_benchmark_bills_at_least_the_lower_bound_and_accepts_an_equal_baseline() {
    let day = env!("CARGO_BIN_EXE_day");
    let flags = ["--pods=30", "--hours=2", "--seeds=1", "--baseline", day];
    let output = std::process::Command::new(day).args(flags).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let table = String::from_utf8(output.stdout).unwrap();
    let cost = |row: &str| row.split('|').nth(3).unwrap().trim().parse::<f64>().unwrap();
    let costs: Vec<f64> = table.lines().skip(2).map(cost).collect();
    assert!(costs.len() == 2 && costs.iter().all(|cost| (1.0..2.0).contains(cost)), "{table}");
}

#[test]
fn a_node_no_longer_reports_a_request_that_was_refused() {
    let mut sim = Sim::on(&classes(0.28));
    let workload = Workload::deployment("web", 1, "1")
        .spec("nodeSelector", serde_json::json!({"node.kubernetes.io/instance-type": "large"}));
    sim.run(&workload, 1);
    sim.wait(300);
    let timeline = sim.world.timeline();
    assert!(timeline.contains("has been requested"));
    let report = timeline.lines().rfind(|line| line.contains("node report:")).unwrap();
    assert!(report.contains("fits on no other node"), "{report}");
}

/// The overlap and four evictions cost $0.31, which a saving of $0.04 an hour pays in 7.8 hours.
#[test]
fn a_saving_that_is_too_small_for_new_nodes_merges_old_ones() {
    let mut sim = small_nodes(0.36, "{}", separate);
    sim.wait(7 * 3600);
    sim.expect("creates==4");
    sim.wait(8 * 3600);
    sim.expect("running==4 cents==36 evictions==4");
}

/// A node of 32 CPUs is left with pods of 10, beside one of 8 CPUs with pods of 6. No merge pays for its evictions.
fn oversized_beside_small() -> Sim {
    let class = |name, cpus, price| MachineClass::new(name, 4, cpus, "64Gi", price);
    let mut sim = Sim::on(&[class("small", "8", 0.8), class("medium", "13", 1.2), class("large", "32", 3.2)]);
    sim.world.set_disruption_file("evictionCost: 0.3").unwrap();
    sim.run(&Workload::deployment("filler", 1, "20"), 1);
    sim.run(&Workload::deployment("web", 10, "1"), 11);
    sim.run(&Workload::deployment("api", 2, "3"), 13);
    sim.wait(600);
    sim.expect("cents==400");
    sim.kubectl("delete deployment filler");
    sim
}

#[test]
fn pods_are_not_drained_onto_a_node_whose_replacement_saves_more() {
    let mut sim = oversized_beside_small();
    sim.wait(3600);
    sim.expect("running==12 cents==200 evictions==10");
}

#[test]
fn a_drain_does_not_wait_for_ever_for_a_destination_whose_pods_keep_changing() {
    let mut sim = oversized_beside_small();
    for round in 0..12 {
        sim.apply(&Workload::deployment("batch", round % 2, "2100m"));
        sim.wait(40);
    }
    sim.expect("machines==1");
}
