//! The recommended installation for tests of evictions: a pool, `--pod-demand` and single-use machines.

use std::time::Duration;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Settings, Workload, World};
use bigfleet_types::keys;
use serde_json::{Value, json};

use crate::harness::Sim;

/// Single-use machines of the type `m`, with 8 CPUs.
pub(crate) fn machines() -> MachineClass {
    let labels = [(keys::SINGLE_USE.to_owned(), "true".to_owned())].into();
    MachineClass { labels, ..MachineClass::new("m", 40, "8", "32Gi", 0.4) }
}

pub(crate) fn install(pool: &Value) -> Sim {
    install_on(machines(), Duration::from_secs(5), pool)
}

pub(crate) fn install_on(class: MachineClass, boot_time: Duration, pool: &Value) -> Sim {
    let mut sim = Sim::stopped(Settings { fleet: vec![class], boot_time, ..Settings::default() });
    sim.world.set_pod_demand(true);
    sim.world.set_flags("shard", "--reclaim-after=10s").unwrap();
    sim.world.set_flags("operator", "--bootstrap-revision=1").unwrap();
    sim.world.start_all();
    sim.wait(5);
    set_pool(&mut sim, pool);
    sim
}

/// Creates or edits the only pool.
pub(crate) fn set_pool(sim: &mut Sim, spec: &Value) {
    let metadata = json!({"name": "main"});
    let version = "bigfleet.lucy.sh/v1alpha1";
    sim.create(&[json!({"apiVersion": version, "kind": "CapacityPool", "metadata": metadata, "spec": spec})]);
    sim.wait(1);
}

/// Each pod needs a machine of its own.
pub(crate) fn large(name: &str, replicas: u32) -> Workload {
    Workload::deployment(name, replicas, "6").annotation("kubelet.example/stops-in", "1s")
}

/// Hosts boot this image from now on, and the provider reports all present ones as outdated.
pub(crate) fn publish(sim: &mut Sim, image: &str) {
    sim.world.set_flags("provider", &format!("--image={image}")).unwrap();
    for node in sim.world.nodes(0) {
        sim.world.set_flags("provider", &format!("--outdated={node}")).unwrap();
    }
}

/// No pod can be created until the ResourceQuota `webhook` is deleted.
pub(crate) fn refuse_new_pods(sim: &mut Sim) {
    let (metadata, spec) =
        (json!({"name": "webhook"}), json!({"hard": {"requests.example.com/licence": "1"}}));
    sim.create(&[json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec})]);
}

/// Why the operator keeps its nodes, as it has told the shard.
pub(crate) fn reasons(sim: &Sim) -> String {
    let timeline = sim.world.timeline();
    timeline.lines().filter(|line| line.contains("Busy")).collect::<Vec<_>>().join("\n")
}

/// The UIDs of the Nodes. A later host in the same slot has the same name.
pub(crate) fn node_uids(world: &World) -> Vec<String> {
    world.node_objects(0).filter_map(|node| node.metadata.uid.clone()).collect()
}

pub(crate) fn are_replaced(world: &World, uids: &[String]) -> bool {
    node_uids(world).iter().all(|uid| !uids.contains(uid))
}

pub(crate) fn is_eviction(event: &Event) -> bool {
    matches!(event, Event::Evicted { .. })
}

pub(crate) fn is_cordon(event: &Event) -> bool {
    matches!(event, Event::Cordoned { .. })
}

pub(crate) fn is_launch(event: &Event) -> bool {
    matches!(event, Event::Called { call: Call::Configure, .. })
}
