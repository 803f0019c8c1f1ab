//! Scale-up meets preferences where it can, and scale-down keeps those that are met.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_cluster_sim::{MachineClass, Settings, Workload};
use k8s_openapi::api::core::v1::Node;
use serde_json::json;

use crate::disruption_kit::{are_replaced, node_uids, publish};
use crate::harness::{HOSTNAME, Sim, ZONE};

const ZONES: [&str; 3] = ["zone-a", "zone-b", "zone-c"];

fn spread(replicas: u32, key: &str) -> Workload {
    let constraint = json!({
        "maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": {"matchLabels": {"app": "web"}},
    });
    Workload::deployment("web", replicas, "250m").spec("topologySpreadConstraints", json!([constraint]))
}

fn avoiding(workload: Workload, key: &str, app: &str) -> Workload {
    let term = json!({"weight": 100, "podAffinityTerm": {"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}}});
    workload.spec(
        "affinity",
        json!({"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}),
    )
}

fn apart(replicas: u32, key: &str) -> Workload {
    avoiding(Workload::deployment("web", replicas, "250m"), key, "web")
}

/// Runs `workloads` on one node at $0.40 in each of three zones, and leaves them alone there for an hour.
fn shrink(file: &str, small_machines: u32, workloads: &[Workload]) -> Sim {
    let in_zones = |class| MachineClass { zones: ZONES.map(str::to_owned).to_vec(), ..class };
    let mut fleet = vec![in_zones(MachineClass::default())];
    fleet.extend(
        (small_machines > 0).then(|| in_zones(MachineClass::new("small", small_machines, "2", "8Gi", 0.1))),
    );
    let mut sim = Sim::on(&fleet);
    sim.world.set_disruption_file(file).unwrap();
    for (at, zone) in ZONES.into_iter().enumerate() {
        sim.run(&Workload::deployment(zone, 1, "6").select(ZONE, zone), at + 1);
    }
    for workload in workloads {
        sim.apply(workload);
        sim.wait(10);
    }
    sim.world.track(0, "web");
    sim.kubectl("delete deployment zone-a zone-b zone-c");
    sim.wait(3600);
    sim
}

#[test]
fn replicas_that_prefer_to_be_apart_stay_apart_and_the_node_says_why() {
    for workload in
        [spread(3, ZONE), spread(6, ZONE), spread(3, HOSTNAME), apart(3, HOSTNAME), apart(3, ZONE)]
    {
        let sim = shrink("{}", 0, &[workload]);
        sim.expect("hosts==3 zones==3 evictions==0");
        assert!(sim.world.timeline().contains("would break a preferred spread or anti-affinity"));
    }
}

#[test]
fn such_replicas_still_get_cheaper_machines() {
    shrink("{}", 9, &[spread(3, ZONE)]).expect("zones==3 cents==30 evictions==3");
    shrink("{}", 9, &[apart(3, HOSTNAME)]).expect("hosts==3 cents==30 evictions==3");
}

#[test]
fn replicas_that_already_share_nodes_are_not_gathered_on_one() {
    shrink("{}", 0, &[apart(6, HOSTNAME)]).expect("running==6 hosts==2");
}

#[test]
fn a_pod_is_not_moved_next_to_one_that_prefers_to_avoid_it() {
    let shy = avoiding(Workload::deployment("shy", 1, "1"), HOSTNAME, "web");
    let pinned = shy.annotation("karpenter.sh/do-not-disrupt", "true");
    shrink("{}", 0, &[Workload::deployment("web", 1, "1"), pinned])
        .expect("running==2 machines==2 evictions==0");
}

#[test]
fn one_setting_makes_scale_down_ignore_preferences() {
    shrink("ignorePreferences: true", 0, &[spread(3, ZONE)]).expect("running==3 machines==1");
}

/// The number of zones that have a node with a pod.
fn zones_in_use(sim: &Sim) -> usize {
    let is_used = |node: &&Node| node.metadata.name.as_ref().is_some_and(|name| sim.world.has_pods(0, name));
    let zones =
        sim.world.node_objects(0).filter(is_used).filter_map(|node| node.metadata.labels.as_ref()?.get(ZONE));
    BTreeSet::from_iter(zones).len()
}

#[test]
fn a_rollout_keeps_replicas_in_their_zones() {
    for workload in [spread(3, ZONE), spread(6, ZONE), apart(3, ZONE)] {
        let mut sim = shrink("drift: true", 0, &[workload]);
        let old = node_uids(&sim.world);
        publish(&mut sim, "good");
        sim.until(3600, |world| are_replaced(world, &old));
        assert_eq!(zones_in_use(&sim), 3);
        sim.expect("machines==3 joins==6 pending==0");
    }
}

#[test]
fn a_requested_replacement_keeps_replicas_on_separate_nodes() {
    let mut sim = shrink("{}", 0, &[apart(3, HOSTNAME)]);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
    sim.until(600, |world| !world.nodes(0).contains(&node));
    sim.wait(900);
    sim.expect("running==3 machines==3 evictions==1");
}

#[test]
fn a_due_node_is_emptied_in_spite_of_preferences_that_no_machine_keeps() {
    for is_limit in [false, true] {
        let mut sim = shrink("{}", 0, &[spread(3, ZONE)]);
        match is_limit {
            true => sim.set_policy("defaults: {limits: {machines: 1}}"),
            false => sim.world.set_flags("provider", "--async-stock-out=m").unwrap(),
        }
        let node = sim.world.nodes(0).remove(0);
        sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
        sim.until(1200, |world| !world.nodes(0).contains(&node));
        sim.expect("running==3 joins==3");
    }
}

#[test]
fn the_move_of_two_replicas_is_not_cancelled_once_one_has_left() {
    let sim = shrink("{}", 0, &[apart(6, HOSTNAME)]);
    assert_eq!(sim.warnings("Node/"), "");
}

/// Expects that `workloads` get `machines` in one round, and no further ones in whichever order those join.
fn buys_at_once(fleet: &[MachineClass], workloads: &[Workload], machines: u32) {
    for seed in 0..8 {
        let boot_time = Duration::from_secs(60);
        let mut sim =
            Sim::stopped(Settings { seed, fleet: fleet.to_vec(), boot_time, ..Settings::default() });
        sim.world.start_all();
        workloads.iter().for_each(|workload| sim.apply(workload));
        sim.wait(30);
        sim.expect(&format!("creates=={machines} running==0"));
        sim.wait(300);
        sim.expect(&format!("creates=={machines} running=={machines} untold==0"));
    }
}

#[test]
fn pods_that_exclude_each_other_get_their_machines_at_once_if_the_preferred_zone_has_too_few() {
    let in_zone = |zone: &str, count| MachineClass {
        zones: vec![zone.to_owned()],
        ..MachineClass::new(zone, count, "8", "32Gi", 0.4)
    };
    let term = json!({"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["zone-a"]}]});
    let preferred =
        json!({"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": term}]});
    for (replicas, elsewhere, machines) in [(3, 8, 3), (5, 8, 5), (5, 1, 3), (3, 0, 2)] {
        let web = Workload::deployment("web", replicas, "1").host_port(80);
        let web = web.spec("affinity", json!({"nodeAffinity": preferred}));
        buys_at_once(&[in_zone("zone-a", 2), in_zone("zone-b", elsewhere)], &[web], machines);
    }
}

#[test]
fn pods_of_different_priorities_with_one_host_port_get_their_machines_at_once() {
    let workload = |name, priority| Workload::deployment(name, 2, "1").host_port(80).priority(priority);
    buys_at_once(&[MachineClass::default()], &[workload("low", 0), workload("high", 100)], 4);
}
