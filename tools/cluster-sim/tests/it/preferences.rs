//! Scale-down keeps the soft spread and preferred anti-affinity that are met.

use bigfleet_cluster_sim::{MachineClass, Workload};
use serde_json::json;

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

#[test]
fn a_due_node_is_emptied_in_spite_of_preferences() {
    let mut sim = shrink("{}", 0, &[apart(3, HOSTNAME)]);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
    sim.until(600, |world| !world.nodes(0).contains(&node));
    sim.expect("running==3");
}

#[test]
fn the_move_of_two_replicas_is_not_cancelled_once_one_has_left() {
    let sim = shrink("{}", 0, &[apart(6, HOSTNAME)]);
    assert_eq!(sim.warnings("Node/"), "");
}
