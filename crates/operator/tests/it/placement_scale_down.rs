//! Proposals: what is evicted and in which order, and when the node is uncordoned again.

use bigfleet_operator::io::{Input, Write};
use bigfleet_operator::placement::Observation;
use bigfleet_proto::v1alpha1::ReclaimInstruction;
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::operator_message::Payload as Up;
use bigfleet_proto::v1alpha1::shard_message::Payload as Down;

use crate::core_kit::Rig;
use crate::placement_kit::spec;

/// Node 1 has one large and two small pods, which all fit on node 2.
fn underused() -> Rig {
    let mut rig = Rig::placing();
    (1..=2).for_each(|number| rig.add_machine(number));
    rig.add_pod("large", &spec("large", "2"), Some("n-1"));
    ["small-1", "small-2"].iter().for_each(|name| rig.add_pod(name, &spec("small", "500m"), Some("n-1")));
    (1..=4).for_each(|at| rig.add_pod(&format!("stays-{at}"), &spec("stays", "1"), Some("n-2")));
    rig.seconds(10);
    assert_eq!(rig.uses(), [Use::Movable, Use::Busy]);
    rig
}

/// Proposes a machine and delivers any cordon to the core. Returns the number of drains that the operator
/// started.
fn propose(rig: &mut Rig, number: u32) -> i32 {
    let machine_ids = vec![format!("m-{number}")];
    rig.frame(Down::ReclaimInstruction(ReclaimInstruction {
        machine_ids,
        proposal: true,
        ..Default::default()
    }));
    rig.seconds(1);
    for write in rig.take_writes() {
        if let Write::Cordon { annotations, .. } = write {
            rig.put_node(number, |node| (node.unschedulable, node.annotations) = (true, annotations));
        }
    }
    match rig.sent.pop() {
        Some((_, Up::ReclaimAck(ack))) => ack.nodes_started,
        other => panic!("{other:?}"),
    }
}

/// The pods evicted within ten seconds, and whether the node was uncordoned.
fn next_writes(rig: &mut Rig) -> (Vec<String>, bool) {
    rig.seconds(10);
    let writes = rig.take_writes();
    let evicted = writes.iter().filter_map(|write| match write {
        Write::Evict { pod, .. } => Some(pod.to_string()),
        _ => None,
    });
    (evicted.collect(), writes.iter().any(|write| matches!(write, Write::Uncordon { .. })))
}

fn remove(rig: &mut Rig, pod: &str) {
    rig.observe(Observation::PodGone(pod.into()));
    rig.input(Input::PodGone(pod.into()));
}

#[test]
fn pods_are_evicted_largest_first_and_only_after_the_last_replacement_is_bound() {
    let mut rig = underused();
    assert_eq!(propose(&mut rig, 1), 1);
    for (pod, workload, cpu) in
        [("large", "large", "2"), ("small-1", "small", "500m"), ("small-2", "small", "500m")]
    {
        assert_eq!(next_writes(&mut rig), (vec![pod.to_owned()], false));
        remove(&mut rig, pod);
        rig.add_pod(&format!("new-{pod}"), &spec(workload, cpu), None);
        assert_eq!(next_writes(&mut rig), (vec![], false));
        assert_eq!(rig.uses()[0], Use::Movable);
        rig.add_pod(&format!("new-{pod}"), &spec(workload, cpu), Some("n-2"));
    }
    rig.seconds(5);
    assert_eq!(rig.uses(), [Use::Drained, Use::Busy]);
}

#[test]
fn a_proposal_for_a_busy_or_unknown_machine_is_refused() {
    let mut rig = underused();
    assert_eq!((propose(&mut rig, 2), propose(&mut rig, 9)), (0, 0));
    assert_eq!(next_writes(&mut rig), (vec![], false));
}

#[test]
fn a_replacement_without_room_gets_its_node_back_and_buys_nothing() {
    let mut rig = underused();
    propose(&mut rig, 1);
    next_writes(&mut rig);
    remove(&mut rig, "large");
    rig.add_pod("rival", &spec("rival", "3"), Some("n-2"));
    rig.add_pod("new-large", &spec("large", "2"), None);
    rig.seconds(3);
    assert!(rig.rows_with_units().is_empty());
    assert!(rig.take_writes().iter().any(|write| matches!(write, Write::Uncordon { .. })));
    rig.put_node(1, |_| {});
    rig.add_pod("new-large", &spec("large", "2"), Some("n-1"));
    rig.seconds(120);
    assert_eq!(rig.uses()[0], Use::Busy, "{:?}", rig.report());
    remove(&mut rig, "rival");
    rig.seconds(120);
    assert_eq!(rig.uses()[0], Use::Movable, "{:?}", rig.report());
}

#[test]
fn a_refused_eviction_cancels_the_scale_down_after_two_minutes() {
    let mut rig = underused();
    propose(&mut rig, 1);
    rig.seconds(100);
    assert!(!next_writes(&mut rig).1);
    rig.seconds(10);
    assert!(next_writes(&mut rig).1);
    assert_eq!(rig.uses()[0], Use::Busy);
    assert!(rig.events.iter().any(|event| event.reason == "BigFleetScaleDownCancelled"));
}

#[test]
fn losing_the_shard_stops_evictions_and_uncordons() {
    let mut rig = underused();
    propose(&mut rig, 1);
    rig.input(Input::Disconnected);
    assert_eq!(next_writes(&mut rig), (vec![], true));
}

#[test]
fn a_drained_node_stays_cordoned_while_the_shard_is_away() {
    let mut rig = Rig::placing();
    rig.add_machine(1);
    rig.seconds(2);
    propose(&mut rig, 1);
    rig.seconds(2);
    assert_eq!(rig.uses(), [Use::Drained]);
    rig.input(Input::Disconnected);
    assert_eq!(next_writes(&mut rig), (vec![], false));

    rig.connect_placing();
    assert_eq!(rig.uses(), [Use::Busy]);
    rig.state("m-1", bigfleet_proto::v1alpha1::MachineState::Configured);
    assert_eq!(next_writes(&mut rig), (vec![], true));
}

#[test]
fn an_empty_node_is_drained_once_its_volumes_are_detached_or_after_a_minute() {
    for detaches in [true, false] {
        let mut rig = Rig::placing();
        rig.add_machine(1);
        rig.seconds(10);
        let put_volumes = |rig: &mut Rig, volumes, cordon: Option<&Write>| {
            let mut node = crate::core_kit::node("n-1", "m-1");
            if let Some(Write::Cordon { annotations, .. }) = cordon {
                (node.unschedulable, node.annotations) = (true, annotations.clone());
            }
            let status = bigfleet_operator::objects::NodeStatus {
                volumes,
                ..bigfleet_operator::objects::NodeStatus::default()
            };
            rig.observe(Input::Node(node.into(), status));
        };
        put_volumes(&mut rig, 1, None);
        let machine_ids = vec!["m-1".to_owned()];
        rig.frame(Down::ReclaimInstruction(ReclaimInstruction {
            machine_ids,
            proposal: true,
            ..Default::default()
        }));
        rig.seconds(1);
        let cordon = rig.take_writes().into_iter().find(|write| matches!(write, Write::Cordon { .. }));
        put_volumes(&mut rig, 1, cordon.as_ref());
        rig.seconds(30);
        assert_eq!(rig.uses(), [Use::Movable]);
        put_volumes(&mut rig, usize::from(!detaches), cordon.as_ref());
        rig.seconds(if detaches { 10 } else { 45 });
        assert_eq!(rig.uses(), [Use::Drained]);
    }
}
