//! Labels that Nodes, volumes and other autoscalers name differently from the provider.

use bigfleet_cluster_sim::{MachineClass, Workload};
use serde_json::json;

use crate::harness::{Sim, ZONE};

const LOCATION: &str = "csi.hetzner.cloud/location";

/// One type in three zones. Its Nodes get this label from a cloud controller or a CSI driver.
fn in_three_zones(key: &str, value: &str) -> Sim {
    let zones = ["fsn1", "hel1", "nbg1"].map(str::to_owned).into();
    let node_labels = [(key.to_owned(), value.to_owned())].into();
    Sim::on(&[MachineClass { zones, node_labels, ..MachineClass::default() }])
}

fn zones_bought(sim: &Sim) -> Vec<&str> {
    let hosts = sim.world.provider_machines().filter(|machine| machine.host.is_some());
    let mut zones: Vec<&str> = hosts.map(|machine| &*machine.zone).collect();
    zones.sort_unstable();
    zones
}

#[test]
fn a_pod_that_selects_the_zone_name_of_the_nodes_gets_a_machine_there() {
    let mut sim = in_three_zones(ZONE, "{zone}-dc3");
    sim.run(&Workload::deployment("web", 1, "7").select(ZONE, "nbg1-dc3"), 1);
    sim.kubectl("scale deployment web --replicas=2");
    sim.until(60, |world| world.running(0) == 2);
    assert_eq!(zones_bought(&sim), ["nbg1", "nbg1"]);
}

#[test]
fn an_unrelated_zone_name_is_learned_from_the_first_node_and_survives_a_restart() {
    let mut sim = in_three_zones(ZONE, "az-{zone}");
    sim.run(&Workload::deployment("first", 1, "7"), 1);
    sim.wait(20);
    sim.restart(bigfleet_cluster_sim::Process::Operator(0));
    sim.run(&Workload::deployment("web", 1, "7").select(ZONE, "az-fsn1"), 2);
    sim.run(&Workload::deployment("apart", 1, "7").node_affinity(&[(ZONE, "NotIn", &["az-fsn1"])]), 3);
    assert_eq!(zones_bought(&sim), ["fsn1", "fsn1", "hel1"]);
}

#[test]
fn a_pod_that_selects_the_providers_zone_name_is_told_the_name_on_the_nodes() {
    let mut sim = in_three_zones(ZONE, "{zone}-dc3");
    sim.apply(&Workload::deployment("web", 1, "1").select(ZONE, "nbg1"));
    sim.wait(3600);
    sim.expect("pending==1 creates==1");
    assert!(sim.warnings("web").contains("have the zone label nbg1-dc3"), "{}", sim.warnings("web"));
}

#[test]
fn a_zone_spread_counts_a_zone_once_under_both_of_its_names() {
    let mut sim = in_three_zones(ZONE, "{zone}-dc3");
    sim.run(&Workload::deployment("web", 3, "7").spread(ZONE), 3);
    sim.kubectl("scale deployment web --replicas=6");
    sim.until(120, |world| world.running(0) == 6);
    assert_eq!(zones_bought(&sim), ["fsn1", "fsn1", "hel1", "hel1", "nbg1", "nbg1"]);
}

#[test]
fn a_pod_gets_a_machine_in_the_location_of_its_volume() {
    let mut sim = in_three_zones(LOCATION, "{zone}");
    for (running, location) in [(1, "nbg1"), (2, "hel1"), (3, "nbg1")] {
        let name = format!("db{running}");
        let term = json!({"matchExpressions": [{"key": LOCATION, "operator": "In", "values": [location]}]});
        let volume = json!({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
            "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}},
        });
        let claim = json!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": {"volumeName": name},
        });
        sim.world.apply(0, &[volume, claim]).unwrap();
        let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": name}}]);
        sim.run(&Workload::deployment(&name, 1, "7").spec("volumes", volumes), running);
    }
    assert_eq!(zones_bought(&sim), ["hel1", "nbg1", "nbg1"]);
}

#[test]
fn a_pod_that_selects_a_region_gets_no_machine_in_a_zone_of_another() {
    let region = "topology.kubernetes.io/region";
    let mut sim = in_three_zones(region, "{zone}");
    sim.run(&Workload::deployment("first", 3, "7").spread(ZONE), 3);
    sim.run(&Workload::deployment("web", 1, "7").select(region, "hel1"), 4);
    assert_eq!(zones_bought(&sim), ["fsn1", "hel1", "hel1", "nbg1"]);
}

#[test]
fn karpenters_capacity_type_label_selects_machines_and_nodes() {
    let key = "karpenter.sh/capacity-type";
    let spot =
        MachineClass { capacity_type: "spot".to_owned(), ..MachineClass::new("spot", 2, "8", "32Gi", 0.1) };
    let mut sim = Sim::on(&[spot, MachineClass::default()]);
    sim.run(&Workload::deployment("batch", 1, "1").select(key, "spot"), 1);
    sim.run(&Workload::deployment("web", 1, "1").node_affinity(&[(key, "NotIn", &["spot"])]), 2);
    assert_ne!(sim.world.node_of(0, "batch"), sim.world.node_of(0, "web"));
    sim.expect("creates==2");
}
