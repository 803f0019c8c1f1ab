//! Tests of matching machines to Nodes, and of a Node during a drain and the next binding.

use std::assert_matches;
use std::sync::Arc;

use bigfleet_operator::io::{Input, Write, WriteError};
use bigfleet_operator::objects::Node;
use bigfleet_proto::v1alpha1::shard_message::Payload as Down;
use bigfleet_proto::v1alpha1::{MachineState, NodeStateUpdate, ReclaimInstruction};

use crate::core_kit::{Rig, node, node_input, pod, state_update, strings};

/// The node that the operator finds for a host reference, among nodes given as name and provider id.
fn resolved(host: &str, nodes: &[(&str, &str)]) -> Option<String> {
    let mut rig = Rig::running();
    for (name, provider_id) in nodes {
        let node =
            Node { name: (*name).to_owned(), provider_id: (*provider_id).to_owned(), ..Node::default() };
        rig.input(node_input(node));
    }
    let update = state_update("pool/slot-1", MachineState::Configured);
    rig.frame(Down::NodeStateUpdate(NodeStateUpdate { provider_id: host.to_owned(), ..update }));
    rig.take_writes().into_iter().find_map(|write| match write {
        Write::PutUpcomingNode(object) => object.node,
        _ => None,
    })
}

#[test]
fn nodes_are_found_by_the_host_references_of_public_providers() {
    let azure = "/subscriptions/s/resourceGroups/FLEET/providers/Microsoft.Compute/virtualMachines/vm-1";
    for (host, ours, other) in [
        ("i-0abc", "aws:///eu-west-1a/i-0abc", "aws:///eu-west-1a/i-0abcd"),
        ("europe-west1-b/vm-1", "gce://project/europe-west1-b/vm-1", "gce://project/europe-west1-c/vm-1"),
        (azure, &format!("azure://{}", azure.replace("FLEET", "fleet")), &format!("azure://{azure}0")),
        ("4711", "hcloud://4711", "hcloud://14711"),
        ("rack1/domain-1", "libvirt://rack1/domain-1", "libvirt://rack2/domain-1"),
        ("pve-1/12345", "proxmox://region/12345", "proxmox://region/12346"),
    ] {
        assert_eq!(resolved(host, &[("other", other), ("ours", ours)]).as_deref(), Some("ours"), "{host}");
    }
    assert_eq!(resolved("rack1/domain-1", &[("domain-1", "")]).as_deref(), Some("domain-1"));
}

#[test]
fn an_instance_of_the_same_name_in_another_zone_is_not_the_node() {
    assert_eq!(resolved("europe-west1-b/vm-1", &[("vm-1", "gce://project/europe-west1-c/vm-1")]), None);
}

fn draining() -> Rig {
    let mut rig = Rig::running();
    rig.pods = Some(vec![Arc::new(pod("a", "n-1"))]);
    rig.input(node_input(node("n-1", "m-1")));
    rig.state("m-1", MachineState::Configured);
    rig
}

fn reclaim() -> Down {
    let machine_ids = vec!["m-1".to_owned()];
    Down::ReclaimInstruction(ReclaimInstruction {
        machine_ids,
        grace_period_seconds: 600,
        ..Default::default()
    })
}

#[test]
fn an_eviction_that_conflicts_is_retried_and_the_drain_stays_open() {
    let mut rig = draining();
    rig.answer = Box::new(|write| {
        Some(if matches!(write, Write::Evict { .. }) { Err(WriteError::Conflict) } else { Ok(()) })
    });
    rig.frame(reclaim());
    rig.seconds(60);
    assert!(rig.take_writes().iter().filter(|write| matches!(write, Write::Evict { .. })).count() > 2);
    assert_eq!(rig.core.counters().drains_active, 1);
}

#[test]
fn a_node_that_was_left_behind_is_uncordoned_as_soon_as_its_machine_is_configured_again() {
    let mut rig = draining();
    rig.frame(reclaim());
    let cordon = rig.take_writes().into_iter().find_map(|write| match write {
        Write::Cordon { annotations, .. } => Some(annotations),
        _ => None,
    });
    rig.input(node_input(Node { unschedulable: true, annotations: cordon.unwrap(), ..node("n-1", "m-1") }));
    let uncordons =
        |rig: &mut Rig| rig.take_writes().iter().any(|write| matches!(write, Write::Uncordon { .. }));
    for state in [MachineState::Draining, MachineState::Idle, MachineState::Configuring] {
        rig.state("m-1", state);
        rig.seconds(5);
        assert!(!uncordons(&mut rig), "{state:?}");
    }
    rig.state("m-1", MachineState::Configured);
    assert!(uncordons(&mut rig));
}

#[test]
fn the_operator_adds_the_labels_that_a_kubelet_may_not_set() {
    let mut rig = Rig::running();
    rig.input(node_input(node("n-1", "m-1")));
    let rack = ("topology.kubernetes.io/rack", "r1");
    let labels = strings(&[rack, ("pool", "a"), ("node-role.kubernetes.io/control-plane", "")]);
    rig.frame(Down::NodeStateUpdate(NodeStateUpdate {
        labels,
        ..state_update("m-1", MachineState::Configured)
    }));
    let added = rig.take_writes().into_iter().find_map(|write| match write {
        Write::LabelNode { labels, .. } => Some(labels),
        _ => None,
    });
    assert_eq!(added, Some(strings(&[rack])));
}

#[test]
fn a_label_value_that_the_api_server_would_refuse_is_left_out_of_the_upcoming_node() {
    let mut rig = Rig::running();
    let labels = strings(&[("long", &"x".repeat(64)), ("pool", "a")]);
    rig.frame(Down::NodeStateUpdate(NodeStateUpdate {
        labels,
        ..state_update("m-1", MachineState::Configured)
    }));
    let [Write::PutUpcomingNode(object)] = &rig.take_writes()[..] else { panic!("expected one write") };
    assert_eq!(object.labels, strings(&[("pool", "a")]));
}

fn unmatched(rig: &Rig) -> Vec<&str> {
    let warnings = rig.events.iter().filter(|event| event.reason == "BigFleetNodeUnmatched");
    warnings.map(|event| event.about.as_str()).collect()
}

#[test]
fn a_joined_node_that_matches_no_machine_is_reported_once_within_a_minute() {
    let mut rig = Rig::running();
    let unlabelled = |name: &str| node_input(Node { labels: strings(&[]), ..node(name, "") });
    rig.input(unlabelled("unmanaged"));
    rig.ack("resync");
    rig.seconds(1);
    rig.state("m-1", MachineState::Configured);
    rig.state("m-2", MachineState::Configured);
    rig.input(unlabelled("anonymous"));
    rig.input(node_input(node("mislabelled", "m-9")));
    rig.input(node_input(node("linked", "m-2")));
    rig.seconds(60);
    assert_eq!(unmatched(&rig), ["Node anonymous", "Node mislabelled"]);
    rig.seconds(60);
    assert_eq!(unmatched(&rig).len(), 2);
}

#[test]
fn an_idle_host_that_registers_again_is_cordoned() {
    let mut rig = Rig::running();
    rig.input(node_input(node("n-1", "m-1")));
    rig.state("m-1", MachineState::Configured);
    rig.state("m-1", MachineState::Idle);
    rig.input(Input::NodeGone("n-1".to_owned()));
    rig.take_writes();
    rig.input(node_input(Node { uid: "second".into(), ready: false, ..node("n-1", "m-1") }));
    assert_matches!(&rig.take_writes()[..], [Write::Cordon { uid, .. }] if &**uid == "second");
}

#[test]
fn a_node_with_pods_is_deleted_only_when_the_shard_says_that_its_host_has_stopped() {
    let mut rig = draining();
    rig.input(node_input(Node { ready: false, ..node("n-1", "m-1") }));
    rig.state("m-1", MachineState::Idle);
    rig.seconds(120);
    let deletes =
        |rig: &mut Rig| rig.take_writes().iter().any(|write| matches!(write, Write::DeleteNode { .. }));
    assert!(!deletes(&mut rig));
    let answer = NodeStateUpdate { node_name: "n-1".to_owned(), host_stopped: true, ..Default::default() };
    rig.frame(Down::NodeStateUpdate(NodeStateUpdate { machine_id: "other".to_owned(), ..answer.clone() }));
    assert!(!deletes(&mut rig));
    rig.frame(Down::NodeStateUpdate(NodeStateUpdate { machine_id: "m-1".to_owned(), ..answer }));
    assert!(deletes(&mut rig));
}

#[test]
fn an_uncordon_leaves_a_load_balancer_exclusion_that_is_not_the_operators() {
    let mut rig = draining();
    let mut excluded = node("n-1", "m-1");
    excluded
        .labels
        .insert("node.kubernetes.io/exclude-from-external-load-balancers".to_owned(), String::new());
    rig.input(node_input(excluded.clone()));
    rig.frame(reclaim());
    let mut writes = rig.take_writes();
    let Some(Write::Cordon { annotations, .. }) =
        writes.iter().find(|write| matches!(write, Write::Cordon { .. }))
    else {
        panic!("no cordon")
    };
    rig.input(node_input(Node { unschedulable: true, annotations: annotations.clone(), ..excluded }));
    rig.state("m-1", MachineState::Draining);
    rig.state("m-1", MachineState::Configured);
    writes.extend(rig.take_writes());
    assert!(writes.iter().any(|write| matches!(write, Write::Uncordon { .. })));
    assert!(writes.iter().all(|write| write.cordon_label().is_none()));
}
