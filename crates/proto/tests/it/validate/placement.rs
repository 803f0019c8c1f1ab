//! Units and node reports in validation, and partial `allocatable`.

use std::sync::Arc;

use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, Machine, MachineList, MachineState, NodeReport, NodeUsage, Resources,
    TypeAllocatable, Unit,
};
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_proto::validate::machine::{Known, record};
use bigfleet_proto::validate::rollup::{Ingest, Update, accept};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, MachineId};
use prost::Message as _;

use super::map;

fn rollup() -> ClusterCapacityNeeds {
    let row = CapacityNeed {
        units: vec![
            Unit { resources: map(&[("cpu", "5")]), count: 3, max_per_machine: 1 },
            Unit { count: 1, ..Unit::default() },
        ],
        overhead: map(&[("cpu", "100m")]),
        max_effective_cost: Some(0.25),
        never_preempts: true,
        pending_pods: 5,
        blocked_pods: 1,
        blocked_reason: "no volume".to_owned(),
        ..CapacityNeed::default()
    };
    let node = NodeUsage {
        machine_id: "m1".to_owned(),
        r#use: Use::Busy.into(),
        reason: "a budget".to_owned(),
        priority: 7,
        ..NodeUsage::default()
    };
    let offer = TypeAllocatable {
        instance_type: "large".to_owned(),
        allocatable: map(&[("cpu", "7900m")]),
        ..TypeAllocatable::default()
    };
    ClusterCapacityNeeds {
        cluster_id: "a".to_owned(),
        needs: vec![row],
        placement: true,
        node_report: Some(NodeReport {
            nodes: vec![node],
            types: vec![offer],
            label_keys: vec!["zone".to_owned()],
            ..NodeReport::default()
        }),
        ..ClusterCapacityNeeds::default()
    }
}

fn take(ingest: &mut Ingest, rollup: &ClusterCapacityNeeds) -> Result<Update, String> {
    ingest.accept(&ClusterId::trusted("a"), &rollup.encode_to_vec()).map_err(|error| error.to_string())
}

fn report(rollup: &mut ClusterCapacityNeeds) -> &mut NodeReport {
    rollup.node_report.as_mut().unwrap()
}

#[test]
fn units_and_the_report_pass_unchanged() {
    let update = take(&mut Ingest::default(), &rollup()).unwrap();
    let mut row = CapacityNeed::default();
    update.changed[0].extension.as_ref().unwrap().write_to(&mut row);
    assert_eq!(row, CapacityNeed { by_units: true, ..rollup().needs.remove(0) });
    let (report, id) = (update.report.unwrap(), MachineId::trusted("m1"));
    assert_eq!((report.usage.nodes[&id].node_use, report.usage.nodes[&id].priority), (NodeUse::Busy, 7));
    assert_eq!(&*report.reasons[&id], "a budget");
    assert_eq!(report.usage.types["large"].allocatable.get("cpu"), 7900);
}

#[test]
fn only_differences_are_returned() {
    let (mut ingest, mut message) = (Ingest::default(), rollup());
    let first = take(&mut ingest, &message).unwrap().report.unwrap();
    for again in [message.clone(), ClusterCapacityNeeds { node_report: None, ..message.clone() }] {
        let update = take(&mut ingest, &again).unwrap();
        assert!(update.changed.is_empty() && Arc::ptr_eq(&update.report.unwrap(), &first));
    }
    message.needs[0].units[0].count = 2;
    assert_eq!(take(&mut ingest, &message).unwrap().changed[0].demand().unwrap().units[0].count, 2);
    message.placement = false;
    assert_eq!(take(&mut ingest, &message).unwrap().report, None);
}

#[test]
fn a_bad_field_is_refused_with_its_path_and_the_last_good_state_stays() {
    type Edit = fn(&mut ClusterCapacityNeeds);
    let cases: [(&str, Edit); 21] = [
        ("needs[0].units:", |m| m.needs[0].units = vec![m.needs[0].units[0].clone(); 65]),
        ("needs[0].units[1].count:", |m| m.needs[0].units[1].count = 0),
        ("needs[0].units[1].count:", |m| m.needs[0].units[1].count = i64::MAX),
        ("needs[0].units[0].max_per_machine:", |m| m.needs[0].units[0].max_per_machine = -1),
        ("needs[0].units[0].resources[\"cpu\"]:", |m| {
            m.needs[0].units[0].resources = map(&[("cpu", "lots")])
        }),
        ("needs[0].overhead[\"cpu\"]:", |m| m.needs[0].overhead = map(&[("cpu", "-1")])),
        ("needs[0].max_effective_cost:", |m| m.needs[0].max_effective_cost = Some(f64::NAN)),
        ("needs[0].pending_pods:", |m| m.needs[0].pending_pods = -1),
        ("needs[0].blocked_pods:", |m| m.needs[0].blocked_pods = -1),
        ("needs[0].blocked_reason:", |m| m.needs[0].blocked_reason = "x".repeat(4097)),
        ("needs[1].group:", |m| m.needs.push(CapacityNeed::default())),
        ("node_report.nodes[0].machine_id:", |m| report(m).nodes[0].machine_id.clear()),
        ("node_report.nodes[1].machine_id:", |m| report(m).nodes.extend_from_within(..)),
        ("node_report.nodes[0].use:", |m| report(m).nodes[0].r#use = 0),
        ("node_report.nodes[0].use:", |m| report(m).nodes[0].r#use = 99),
        ("node_report.nodes[0].reason:", |m| report(m).nodes[0].reason = "x".repeat(4097)),
        ("node_report.nodes[0].reclamation_penalty_bucket:", |m| {
            report(m).nodes[0].reclamation_penalty_bucket = 99
        }),
        ("node_report.types[1].instance_type:", |m| report(m).types.extend_from_within(..)),
        ("node_report.types[0].reserved[\"cpu\"]:", |m| report(m).types[0].reserved = map(&[("cpu", "")])),
        ("node_report.label_keys:", |m| report(m).label_keys = vec!["k".to_owned(); 65]),
        ("node_report.label_keys[0]:", |m| report(m).label_keys[0].clear()),
    ];
    let mut ingest = Ingest::default();
    let good = take(&mut ingest, &rollup()).unwrap().report;
    for (path, edit) in cases {
        let mut message = rollup();
        report(&mut message).nodes[0].priority = 8;
        edit(&mut message);
        let error = take(&mut ingest, &message).unwrap_err();
        assert!(error.starts_with(path), "{path} {error}");
        assert_eq!(accept(&ClusterId::trusted("a"), &message).unwrap_err().to_string(), error);
        let after = take(&mut ingest, &ClusterCapacityNeeds { node_report: None, ..rollup() }).unwrap();
        assert_eq!((after.changed.len(), &after.report), (0, &good), "{path}");
    }
}

#[test]
fn placement_is_refused_until_the_session_has_an_accepted_report() {
    let (mut ingest, mut bad) = (Ingest::default(), rollup());
    bad.needs[0].pending_pods = -1;
    take(&mut ingest, &bad).unwrap_err();
    let error = take(&mut ingest, &ClusterCapacityNeeds { node_report: None, ..rollup() }).unwrap_err();
    assert!(error.starts_with("node_report: is missing"), "{error}");
}

#[test]
fn allocatable_takes_omitted_devices_from_resources_but_keeps_an_explicit_zero() {
    const GPU: &str = "nvidia.com/gpu";
    let capacity = |allocatable: &[(&str, &str)]| {
        let machine = Machine {
            id: "m1".to_owned(),
            state: MachineState::Speculative.into(),
            resources: Some(Resources { resources: map(&[("cpu", "8"), ("memory", "1Gi"), (GPU, "4")]) }),
            allocatable: Some(Resources { resources: map(allocatable) }),
            ..Machine::default()
        };
        let checked = record(&machine, &OwnIds::default()).machine.unwrap();
        let mut known = Known::default();
        known
            .read(
                &MachineList { machines: vec![machine], ..MachineList::default() }.encode_to_vec(),
                &OwnIds::default(),
            )
            .unwrap();
        assert_eq!(known.get(&checked.id), Some(&checked), "a List and a Get agree");
        checked.capacity().to_string()
    };
    assert_eq!(capacity(&[("cpu", "7")]), "cpu 7, nvidia.com/gpu 4");
    assert_eq!(capacity(&[("cpu", "7"), (GPU, "2")]), "cpu 7, nvidia.com/gpu 2");
    assert_eq!(capacity(&[("cpu", "7"), (GPU, "0")]), "cpu 7");
    assert_eq!(capacity(&[(GPU, "0")]), "cpu 8, memory 1Gi");
    assert_eq!(capacity(&[]), "cpu 8, memory 1Gi, nvidia.com/gpu 4");
}
