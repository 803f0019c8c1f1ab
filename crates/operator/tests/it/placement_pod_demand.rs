//! Demand that is taken from pods, and pods that nothing reports.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_operator::io::{Input, Write};
use bigfleet_operator::objects::{LabelSelector, Phase};
use bigfleet_operator::placement::{Config, Observation};
use bigfleet_proto::v1alpha1::MachineState;

use crate::core_kit::{Rig, cpu, request, strings};
use crate::placement_kit::{pod, spec};

/// The CPU total of each row of the next roll-up.
fn totals(rig: &mut Rig) -> Vec<String> {
    rig.seconds(10);
    rig.confirm();
    rig.rollup().needs.iter().map(|need| need.aggregate_resources["cpu"].clone()).collect()
}

#[test]
fn other_requests_count_beside_pods_also_after_a_relist() {
    let mut rig = Rig::placing_with(|config| config.pod_demand = true);
    rig.observe(Observation::Pod(pod("p", &spec("web", "2"), None)));
    let owned = Input::Request(Arc::new(request("of-p", &[("cpu", "2")])), Some("p".into()));
    rig.observe(owned.clone());
    rig.input(cpu("reservation", "5"));
    assert_eq!(totals(&mut rig), ["5", "2"]);
    assert_eq!((rig.rows_with_units().len(), rig.core.counters().requests), (1, 1));

    rig.input(Input::Listing);
    rig.observe(owned);
    rig.observe(Observation::Pod(pod("q", &spec("web", "2"), None)));
    rig.input(Input::Synced);
    assert_eq!(totals(&mut rig), ["4"]);
    assert_eq!(rig.rows_with_units()[0].units[0].count, 2);
    let acknowledged = rig.take_writes().into_iter().filter_map(|write| match write {
        Write::AcknowledgeRequest { uid, .. } => Some(uid.to_string()),
        _ => None,
    });
    assert_eq!(acknowledged.collect::<Vec<_>>(), ["reservation"]);
}

#[test]
fn pods_stop_counting_on_an_unmanaged_node_and_long_after_their_grace_period() {
    let mut rig = Rig::placing_with(|config| {
        config.pod_demand = true;
        let match_labels = strings(&[("pool", "old")]);
        config.unmanaged_nodes = Some(LabelSelector { match_labels, ..LabelSelector::default() });
    });
    rig.add_machine(1);
    let mut running = pod("p", &spec("web", "2"), Some("n-1"));
    rig.observe(Observation::Pod(running.clone()));
    assert_eq!(totals(&mut rig), ["2"]);
    rig.put_node(1, |node| node.labels.extend(strings(&[("pool", "old")])));
    assert_eq!(totals(&mut rig), [""; 0]);
    rig.put_node(1, |_| {});
    running.deletion = Some(rig.now);
    rig.observe(Observation::Pod(running));
    rig.seconds(280);
    assert_eq!(totals(&mut rig), ["2"]);
    rig.seconds(10);
    assert_eq!(totals(&mut rig), [""; 0]);
}

#[test]
fn no_rollup_is_sent_while_pods_cannot_be_read() {
    for supports_placement in [true, false] {
        let mut config = Config::default();
        config.pod_demand = true;
        let mut rig = Rig::with(|core| core.placement = Some(config));
        rig.input(Input::Synced);
        if supports_placement {
            rig.connect_placing()
        } else {
            rig.connect()
        }
        rig.seconds(120);
        rig.observe(Observation::Forbidden("list pods".to_owned()));
        rig.seconds(120);
        assert!(rig.rollups.is_empty(), "an empty roll-up would release every machine");
        rig.observe(Observation::Pod(pod("p", &spec("web", "2"), None)));
        rig.observe(Observation::Synced);
        assert_eq!(totals(&mut rig), ["2"]);
    }
}

#[test]
fn a_pod_that_a_running_pod_controller_passes_over_is_not_unreported() {
    let mut rig = Rig::placing();
    let created = |mut pod: bigfleet_operator::placement::Pod, at| {
        pod.created = at;
        Observation::Pod(pod)
    };
    rig.observe(created(pod("excluded", &spec("a", "2"), None), rig.now));
    rig.seconds(25);
    assert_eq!(rig.core.placement_stats().unreported_pods, 0);
    rig.seconds(20);
    assert_eq!(rig.core.placement_stats().unreported_pods, 1);
    rig.observe(Input::Request(Arc::new(request("of-later", &[("cpu", "2")])), Some("later".into())));
    rig.observe(created(pod("later", &spec("b", "2"), None), rig.now));
    rig.pass(Duration::from_secs(120));
    assert_eq!(rig.core.placement_stats().unreported_pods, 0);
}

#[test]
fn phases_in_quick_succession_cost_one_write_and_a_failure_is_not_delayed() {
    let mut rig = Rig::placing_with(|config| config.pod_demand = true);
    for state in [MachineState::Creating, MachineState::Configuring, MachineState::Configured] {
        rig.state("m-1", state);
        rig.seconds(1);
    }
    rig.seconds(5);
    // The machine has no Node.
    assert_eq!(rig.phases(), [("m-1".to_owned(), Some(Phase::Registered))]);
    rig.state("m-1", MachineState::Failed);
    assert_eq!(rig.phases(), [("m-1".to_owned(), Some(Phase::Failed))]);
}
