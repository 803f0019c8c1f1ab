//! Scale-down releases unneeded machines without harming workloads.

use std::assert_matches;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Workload};

use crate::harness::{Sim, ZONE};

fn is_eviction(event: &Event) -> bool {
    matches!(event, Event::Evicted { .. })
}

#[test]
fn a_reused_machine_is_schedulable_at_once() {
    let mut sim = Sim::on(&[MachineClass { count: 1, ..MachineClass::default() }]);
    sim.run(&Workload::deployment("first", 1, "1"), 1);
    sim.kubectl("delete deployment first");
    sim.wait(300);
    sim.expect("machines==0");
    // The kubelet finds its old Node, which is still cordoned.
    sim.apply(&Workload::deployment("second", 1, "1"));
    sim.wait(25);
    sim.expect("running==1 cordoned==0 creates==1 joins==2");
}

#[test]
fn a_machine_that_is_reused_while_its_old_node_looks_ready_stays() {
    let mut sim = Sim::on(&[MachineClass { count: 1, ..MachineClass::default() }]);
    sim.run(&Workload::deployment("first", 1, "1"), 1);
    sim.kubectl("delete deployment first");
    sim.next(300, |event| matches!(event, Event::Called { call: Call::Drain, .. }));
    sim.apply(&Workload::deployment("second", 1, "1"));
    sim.wait(30);
    sim.expect("running==1 cordoned==0");
    sim.wait(900);
    sim.expect("running==1 joins==2 evictions==0 killed==0");
}

#[test]
fn a_reclaim_that_a_new_budget_blocks_is_cancelled_and_uncordons() {
    let mut sim = Sim::new();
    sim.leave_two_nodes_underused(|workload| workload);
    sim.next(300, |event| matches!(event, Event::Instructed { proposal: true, .. }));
    sim.next(5, |event| matches!(event, Event::Cordoned { .. }));
    for name in ["first", "second"] {
        sim.world.apply(0, &Workload::deployment(name, 3, "1").budget(0).manifests()[..1]).unwrap();
    }
    sim.wait(200);
    sim.expect("running==6 machines==2 cordoned==0 killed==0");
    let cordons = sim.count(|event| matches!(event, Event::Cordoned { .. }));
    sim.wait(1800);
    assert_eq!(sim.count(|event| matches!(event, Event::Cordoned { .. })), cordons);
}

#[test]
fn a_reclaim_is_refused_when_the_room_is_taken_first() {
    let mut sim = Sim::new();
    sim.leave_two_nodes_underused(|workload| workload);
    sim.next(300, |event| matches!(event, Event::Instructed { proposal: true, .. }));
    sim.apply(&Workload::deployment("late", 2, "4"));
    sim.wait(600);
    sim.expect("running==8 pending==0 machines==2 cordoned==0 killed==0");
}

#[test]
fn a_budget_of_one_moves_pods_one_at_a_time() {
    let mut sim = Sim::new();
    sim.leave_two_nodes_underused(|workload| workload.budget(1));
    sim.wait(40);
    let mut fewest = usize::MAX;
    sim.until(900, |world| {
        fewest = fewest.min(world.running(0));
        world.expect(0, "machines==1").is_ok()
    });
    assert_eq!(fewest, 5);
    sim.expect("running==6 evictions==3 joins==2 grace_cut==0");
}

#[test]
fn the_provider_drains_only_after_a_long_grace_period_has_ended() {
    let mut sim = Sim::new();
    sim.leave_two_nodes_underused(|workload| workload.spec("terminationGracePeriodSeconds", 1500.into()));
    sim.next(2000, is_eviction);
    sim.wait(1490);
    assert_eq!(sim.count(|event| matches!(event, Event::Called { call: Call::Drain, .. })), 0);
    sim.wait(120);
    sim.expect("running==6 machines==1 grace_cut==0 killed==0 joins==2");
}

#[test]
fn a_running_job_keeps_its_node_until_it_has_finished() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    sim.run(&Workload::job("batch", 1, "2", 900), 2);
    sim.run(&Workload::bare_pod("anchor", "7"), 3);
    sim.kubectl("delete deployment web");
    sim.wait(700);
    sim.expect("running==2 machines==2 evictions==0");
    sim.wait(400);
    sim.expect("running==1 machines==1 evictions==0 killed==0");
}

#[test]
fn a_node_annotation_of_either_autoscaler_keeps_an_empty_node() {
    for annotation in ["karpenter.sh/do-not-disrupt", "cluster-autoscaler.kubernetes.io/scale-down-disabled"]
    {
        let mut sim = Sim::new();
        sim.run(&Workload::deployment("web", 1, "1"), 1);
        let node = sim.world.nodes(0).remove(0);
        sim.kubectl(&format!("annotate node {node} {annotation}=true"));
        sim.kubectl("delete deployment web");
        sim.wait(900);
        sim.expect("machines==1 cordoned==0");
        sim.kubectl(&format!("annotate node {node} {annotation}-"));
        sim.wait(120);
        sim.expect("machines==0");
    }
}

#[test]
fn a_cheaper_replacement_is_ready_before_the_first_eviction() {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("small", 4, "2", "8Gi", 0.11)]);
    sim.run(&Workload::deployment("web", 8, "1"), 8);
    sim.kubectl("scale deployment web --replicas=1");
    sim.next(600, is_eviction);
    assert_eq!(sim.count(|event| matches!(event, Event::Ready { .. })), 2);
    sim.wait(1800);
    sim.expect("running==1 machines==1 joins==2 evictions==1");
    assert!(sim.world.cost(0) < 0.2);
}

#[test]
fn a_refused_replacement_is_asked_for_again_as_soon_as_the_pods_are_fewer() {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("small", 4, "2", "8Gi", 0.11)]);
    sim.run(&Workload::deployment("web", 8, "1"), 8);
    sim.wait(120);
    sim.kubectl("scale deployment web --replicas=1");
    sim.next(120, |event| matches!(event, Event::Ready { .. }));
}

/// Leaves a pod with zone anti-affinity to its replicas alone on a node, next to a node with room in the same
/// zone.
fn leave_alone_in_its_zone(sim: &mut Sim, web: Workload) {
    sim.run(&Workload::deployment("filler", 1, "7"), 1);
    sim.run(&web.anti_affinity(ZONE, "web").spec("terminationGracePeriodSeconds", 200.into()), 2);
    sim.run(&Workload::bare_pod("anchor", "3"), 3);
    sim.kubectl("delete deployment filler");
    sim.wait(1200);
}

#[test]
fn a_pod_that_would_block_its_own_replacement_is_not_evicted() {
    let mut sim = Sim::new();
    leave_alone_in_its_zone(&mut sim, Workload::deployment("web", 1, "1"));
    sim.expect("running==2 machines==2 evictions==0 cordoned==0");
}

#[test]
fn a_stateful_set_pod_with_zone_anti_affinity_moves_within_its_zone() {
    let mut sim = Sim::new();
    leave_alone_in_its_zone(&mut sim, Workload::stateful_set("web", 1, "1"));
    sim.expect("running==2 machines==1 evictions==1 joins==2");
}

#[test]
fn a_stateful_set_pod_stays_while_a_pending_replica_could_take_its_zone() {
    let mut sim = Sim::new();
    leave_alone_in_its_zone(&mut sim, Workload::stateful_set("web", 2, "1"));
    sim.expect("running==2 pending==1 machines==2 evictions==0");
    assert_eq!(sim.count(|event| matches!(event, Event::Cordoned { .. })), 0);
}

#[test]
fn a_pod_stays_while_a_pending_replica_could_take_its_place_in_the_spread() {
    let zones = vec!["zone-b".to_owned()];
    let mut sim = Sim::on(&[
        MachineClass::default(),
        MachineClass { zones, ..MachineClass::new("only", 1, "8", "32Gi", 0.4) },
    ]);
    // zone-b is full, which limits zone-a to one replica.
    sim.run(&Workload::bare_pod("full", "8").select(ZONE, "zone-b"), 1);
    sim.run(&Workload::deployment("filler", 1, "7"), 2);
    sim.run(&Workload::deployment("web", 2, "1").spread(ZONE), 3);
    sim.run(&Workload::bare_pod("anchor", "3"), 4);
    sim.kubectl("delete deployment filler");
    sim.wait(1200);
    sim.expect("running==3 pending==1 machines==3 evictions==0");
    assert_eq!(sim.count(|event| matches!(event, Event::Cordoned { .. })), 0);
}

#[test]
fn pods_follow_their_anchor_to_a_cheaper_machine() {
    for zone in ["zone-a", "zone-c"] {
        let mut sim = with_cheap_machines_in(zone);
        sim.run(&Workload::deployment("filler", 1, "6"), 1);
        sim.run(&Workload::deployment("cache", 1, "500m"), 2);
        sim.run(&Workload::deployment("web", 1, "1").affinity(ZONE, "cache"), 3);
        sim.kubectl("delete deployment filler");
        sim.wait(1200);
        sim.expect("running==2 machines==1 evictions==2 joins==2");
        assert!(sim.world.cost(0) < 0.2);
    }
}

#[test]
fn a_cheaper_replacement_may_be_in_any_zone_that_anti_affinity_allows() {
    let small =
        MachineClass { zones: vec!["zone-b".to_owned()], ..MachineClass::new("small", 4, "2", "8Gi", 0.11) };
    let mut sim = Sim::on(&[MachineClass::default(), small]);
    leave_alone_in_its_zone(&mut sim, Workload::deployment("web", 1, "1"));
    // From the small machine in the other zone, the pod can then move to the node with room, once that pays.
    sim.wait(2400);
    sim.expect("running==2 machines==1 evictions==2 joins==3");
}

/// Large machines in the zones `zone-a` and `zone-b`, and cheap ones in `small_zone`.
fn with_cheap_machines_in(small_zone: &str) -> Sim {
    let large =
        MachineClass { zones: vec!["zone-a".to_owned(), "zone-b".to_owned()], ..MachineClass::default() };
    let small = MachineClass {
        zones: vec![small_zone.to_owned()],
        ..MachineClass::new("small", 4, "2", "8Gi", 0.11)
    };
    Sim::on(&[large, small])
}

#[test]
fn a_cheaper_replacement_may_be_in_any_zone_that_the_spread_allows() {
    let mut sim = with_cheap_machines_in("zone-c");
    sim.run(&Workload::deployment("filler", 1, "7"), 1);
    sim.run(&Workload::deployment("web", 1, "1").spread(ZONE), 2);
    sim.kubectl("delete deployment filler");
    sim.wait(1200);
    sim.expect("running==1 machines==1 evictions==1 joins==2");
    assert!(sim.world.cost(0) < 0.2);
}

#[test]
fn no_replacement_is_bought_in_a_zone_that_the_spread_forbids() {
    let mut sim = with_cheap_machines_in("zone-b");
    sim.run(&Workload::deployment("filler", 2, "7").spread(ZONE), 2);
    sim.run(&Workload::deployment("web", 2, "1").spread(ZONE), 4);
    sim.kubectl("delete deployment filler");
    sim.wait(1800);
    // Only the node in zone-b is replaced.
    sim.expect("running==2 machines==2 evictions==1 joins==3");
}

#[test]
fn daemon_set_pods_keep_no_node() {
    let mut sim = Sim::new();
    sim.apply(&Workload::daemon_set("agent", "500m"));
    sim.run(&Workload::deployment("web", 2, "5"), 2);
    sim.kubectl("delete deployment web");
    sim.wait(200);
    sim.expect("machines==0 evictions==0");
}

/// Pods of 3, 2 and 2 CPUs fit into rooms of 4 and 3 CPUs, but not once the scheduler has given the first one the
/// larger room.
#[test]
fn a_scale_down_that_the_scheduler_defeats_is_not_repeated_every_hour() {
    for has_failed_before in [false, true] {
        let mut sim = Sim::new();
        let kept =
            |name, cpu| Workload::deployment(name, 1, cpu).annotation("karpenter.sh/do-not-disrupt", "true");
        let workloads = [kept("five", "5"), kept("four", "4"), kept("fill-4", "4"), kept("fill-3", "3")];
        workloads.iter().zip(1..).for_each(|(workload, running)| sim.run(workload, running));
        sim.run(&Workload::deployment("large", 1, "3"), 5);
        sim.run(&Workload::deployment("small", 2, "2"), 7);
        if has_failed_before {
            let node = sim.world.node_of(0, "large").unwrap();
            sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/keep-until=2001-01-01T00:00:00Z"));
        }
        sim.kubectl("delete deployment fill-4 fill-3");
        sim.wait(2 * 3600);
        let attempts = usize::from(!has_failed_before);
        assert_eq!(sim.count(|event| matches!(event, Event::Uncordoned { .. })), attempts);
        sim.expect(&format!("running==5 machines==3 evictions=={attempts}"));
    }
}

#[test]
fn a_growing_cluster_keeps_an_underused_node_until_the_growth_ends() {
    let mut sim = Sim::on(&[MachineClass::new("small", 20, "2", "8Gi", 0.1)]);
    sim.run(&Workload::deployment("old", 1, "1500m"), 1);
    sim.run(&Workload::deployment("small", 1, "300m"), 2);
    sim.apply(&Workload::deployment("web", 0, "1500m"));
    for count in 1..=12 {
        sim.kubectl(&format!("scale deployment web --replicas={count}"));
        sim.wait(180);
    }
    sim.kubectl("delete deployment old");
    sim.wait(240);
    sim.expect("machines==13 evictions==0");
    sim.wait(900);
    sim.expect("machines==12 evictions==1");
}

/// The seconds between the evictions from a node that has one replica of each of four workloads. Pods start in a minute.
fn pauses_between_evictions(replicas: u32) -> Vec<u64> {
    let (mut sim, others) = (Sim::new(), replicas - 1);
    sim.apply(&Workload::deployment("filler", 1, &(8 - 2 * others).to_string()));
    for name in ["a", "b", "c", "d"] {
        sim.apply(&Workload::deployment(name, others, "500m").annotation("kubelet.example/starts-in", "60s"));
    }
    sim.wait(120);
    sim.kubectl(&format!("scale deployment a b c d --replicas={replicas}"));
    sim.wait(120);
    sim.kubectl("scale deployment filler --replicas=0");
    sim.reach(600, "machines==1 evictions==4 pending==0");
    let evictions = sim.world.history().iter().filter(|entry| is_eviction(&entry.event));
    let times = Vec::from_iter(evictions.map(|entry| entry.at));
    times.windows(2).map(|pair| (pair[1] - pair[0]).as_secs()).collect()
}

#[test]
fn once_a_workload_has_moved_those_that_can_spare_a_pod_start_together() {
    assert_matches!(pauses_between_evictions(4)[..], [60..90, 0..10, 0..10]);
}

#[test]
fn small_workloads_move_one_after_another() {
    assert_matches!(pauses_between_evictions(3)[..], [60..90, 60..90, 60..90]);
}

/// Two full nodes, after `quiet` seconds without a purchase. Returns the Deletes in the minute after one is released.
fn deletes_after_release(quiet: u64, scale: &str) -> usize {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("first", 8, "1"), 8);
    sim.run(&Workload::deployment("second", 8, "1"), 16);
    sim.wait(quiet);
    sim.kubectl(&format!("scale deployment {scale}"));
    sim.next(400, |event| matches!(event, Event::Called { call: Call::Drain, .. }));
    sim.wait(60);
    sim.count(|event| matches!(event, Event::Called { call: Call::Delete, .. }))
}

#[test]
fn a_consolidated_host_is_held_only_if_a_machine_was_needed_within_the_hold() {
    assert_eq!([0, 600].map(|quiet| deletes_after_release(quiet, "first second --replicas=3")), [0, 1]);
}

#[test]
fn a_host_whose_node_emptied_by_itself_is_always_held() {
    assert_eq!(deletes_after_release(600, "second --replicas=0"), 0);
}

#[test]
fn a_scale_down_that_new_pods_have_cancelled_is_repeated_when_they_are_gone() {
    let mut sim = Sim::new();
    sim.leave_two_nodes_underused(|workload| workload);
    sim.next(300, |event| matches!(event, Event::Cordoned { .. }));
    sim.apply(&Workload::deployment("burst", 4, "1"));
    sim.next(60, |event| matches!(event, Event::Uncordoned { .. }));
    sim.reach(60, "running==10");
    sim.kubectl("scale deployment burst --replicas=0");
    sim.reach(400, "running==6 machines==1");
}

#[test]
fn a_node_that_fills_up_while_it_waits_to_be_removed_gives_way_to_an_emptier_one() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("large", 1, "4"), 1);
    sim.run(&Workload::deployment("filler", 1, "3500m"), 2);
    sim.run(&Workload::deployment("small", 1, "600m"), 3);
    sim.kubectl("delete deployment filler");
    sim.wait(30);
    (1..=5).for_each(|number| sim.apply(&Workload::deployment(&format!("late{number}"), 1, "200m")));
    sim.wait(600);
    sim.expect("running==7 machines==1 evictions==1");
}
