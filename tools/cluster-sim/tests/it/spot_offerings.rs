//! Which spot offerings a cluster buys.

use bigfleet_cluster_sim::{MachineClass, Workload};

use crate::harness::Sim;

fn spot(name: &str, price: f64) -> MachineClass {
    let class = MachineClass::new(name, 12, "8", "32Gi", price);
    MachineClass { capacity_type: "spot".to_owned(), interruption_probability: 0.01, ..class }
}

#[test]
fn scale_down_does_not_undo_a_spread_at_the_full_premium() {
    let mut sim = Sim::on(&[spot("a", 10.0), spot("b", 10.5)]);
    sim.run(&Workload::deployment("web", 6, "6"), 6);
    sim.wait(3600);
    sim.expect("running==6 creates==6 cents==6150 evictions==0");
}

#[test]
fn an_interrupted_pod_gets_a_dearer_offering_and_is_told_why() {
    let mut sim = Sim::on(&[spot("a", 1.0), spot("b", 2.0)]);
    sim.run(&Workload::deployment("web", 2, "6"), 2);
    sim.wait(20);
    let node = sim.world.nodes(0).remove(0);
    sim.world.announce_interruption(&node);
    sim.wait(150);
    sim.expect("running==2 creates==3 cents==300");
    let warnings = sim.warnings("web");
    assert!(
        warnings.contains("while spot a in ") && warnings.contains("after an interruption"),
        "{warnings}"
    );

    // The pause has ended, so the more expensive node is replaced as usual.
    sim.wait(1800);
    sim.expect("running==2 creates==4 cents==200");
}
