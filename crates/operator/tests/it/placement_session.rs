//! Which kind of roll-up is sent, and when it carries the node report.

use bigfleet_operator::io::Input;
use bigfleet_operator::placement::{CapacityPool, Config, DisruptionPolicy, Observation};
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::operator_message::Payload;

use crate::core_kit::{Rig, cpu};
use crate::placement_kit::spec;

#[test]
fn nothing_is_sent_before_pods_are_listed() {
    let mut rig = Rig::with_placement();
    rig.input(Input::Synced);
    rig.connect_placing();
    rig.seconds(120);
    assert!(rig.rollups.is_empty());
    rig.observe(Observation::Synced);
    assert!(rig.rollup().placement);
}

#[test]
fn a_slow_hello_does_not_cause_a_plain_rollup() {
    let mut rig = Rig::with_placement();
    rig.input(Input::Synced);
    rig.observe(Observation::Synced);
    rig.input(Input::Connected);
    rig.seconds(30);
    assert!(rig.rollups.is_empty());
}

#[test]
fn a_shard_without_the_extension_gets_the_plain_aggregate() {
    let mut rig = Rig::with_placement();
    rig.add_pod("a", &spec("web", "1"), None);
    rig.input(cpu("without-pod", "2"));
    rig.input(Input::Synced);
    rig.observe(Observation::Synced);
    rig.connect();
    let rollup = rig.rollup();
    assert!(!rollup.placement && rollup.node_report.is_none());
    let [need] = &rollup.needs[..] else { panic!("{rollup:?}") };
    assert_eq!((need.by_units, &*need.aggregate_resources["cpu"], &*need.group), (false, "3", ""));
}

/// What the operator has told the shard that it waits for.
fn waits(rig: &Rig) -> Vec<&str> {
    let statuses = rig.sent.iter().filter_map(|(_, payload)| match payload {
        Payload::Status(status) => Some(&*status.waiting_for),
        _ => None,
    });
    statuses.collect()
}

#[test]
fn a_missing_permission_is_reported_and_waited_for_instead_of_sending_aggregates() {
    let mut rig = Rig::with_placement();
    rig.input(cpu("of-a-pod-controller", "2"));
    rig.input(Input::Synced);
    rig.observe(Observation::Forbidden("list poddisruptionbudgets".to_owned()));
    rig.connect_placing();
    rig.seconds(120);
    assert!(rig.rollups.is_empty(), "after an aggregate, the shard would reclaim protected nodes");
    rig.observe(Observation::Synced);
    rig.seconds(1);
    assert!(rig.rollup().placement);

    rig.observe(Observation::Forbidden("list pods".to_owned()));
    rig.rollups.clear();
    rig.seconds(60);
    assert!(rig.rollups.is_empty());
    assert_eq!(waits(&rig), ["list poddisruptionbudgets", "", "list pods"]);
}

#[test]
fn a_shard_without_the_extension_gets_nothing_while_a_permission_is_missing() {
    let mut rig = Rig::with_placement();
    rig.input(Input::Synced);
    rig.observe(Observation::Forbidden("list pods".to_owned()));
    rig.connect();
    rig.seconds(120);
    assert!(rig.rollups.is_empty() && waits(&rig).is_empty());
}

#[test]
fn the_node_report_is_repeated_until_it_is_confirmed_and_again_in_a_new_session() {
    let mut rig = Rig::placing();
    rig.add_machine(1);
    rig.seconds(25);
    assert_eq!(rig.uses(), [Use::Empty]);
    assert!(rig.rollup().node_report.is_some());
    rig.confirm();
    rig.seconds(10);
    assert!(rig.rollup().placement && rig.rollup().node_report.is_none());

    rig.input(Input::Disconnected);
    rig.connect_placing();
    assert_eq!(rig.rollup().node_report.as_ref().unwrap().nodes.len(), 1);
}

#[test]
fn instance_type_facts_survive_a_restart_and_expire_after_a_day() {
    let mut rig = Rig::placing();
    rig.add_machine(1);
    rig.seconds(10);
    let saved = rig.saved_state().unwrap();
    rig.seconds(600);
    assert_eq!(rig.saved_state(), None, "an unchanged state is not written again");

    let mut next = Rig::with_placement();
    next.observe(Observation::SavedState(saved));
    next.input(Input::Synced);
    next.observe(Observation::Synced);
    next.connect_placing();
    next.seconds(1);
    assert_eq!(next.report().types[0].allocatable["cpu"], "8");
    next.seconds(25 * 3600);
    assert_eq!(next.report().types, []);
}

#[test]
fn a_saved_state_that_is_read_late_is_not_overwritten_and_still_outdates_the_nodes() {
    let start = |revision: &str| {
        let mut config = Config::default();
        config.disruption = DisruptionPolicy::parse("drift: true").unwrap().into();
        config.bootstrap_revision = revision.to_owned();
        Rig::with(|core| core.placement = Some(config))
    };
    let sync = |rig: &mut Rig| {
        rig.input(Input::Synced);
        rig.observe(Observation::Synced);
        rig.connect_placing();
    };
    let mut first = start("1");
    sync(&mut first);
    first.add_machine(1);
    first.seconds(10);
    let saved = first.saved_state().unwrap();

    // Its machine was bound before its first plan.
    let mut next = start("2");
    next.connect_placing();
    next.add_machine(1);
    next.seconds(60);
    next.observe(Observation::SavedStateRead(false));
    next.input(Input::Synced);
    next.observe(Observation::Synced);
    next.seconds(60);
    assert_eq!((next.saved_state(), next.report().state_unread), (None, true));
    assert_eq!(next.core.placement_stats().due_nodes.values().sum::<u64>(), 0);

    next.observe(Observation::SavedState(saved));
    next.observe(Observation::SavedStateRead(true));
    next.seconds(30);
    assert_eq!((next.saved_state().is_some(), next.report().state_unread), (true, false));
    assert_eq!(next.core.placement_stats().due_nodes.values().sum::<u64>(), 1);
}

#[test]
fn a_malformed_saved_state_does_not_get_the_rollup_refused() {
    let type_with = |cpu: &str| {
        format!(r#"{{"allocatable":{{"cpu":"{cpu}"}},"confirmedUnixNanos":1700000000000000000}}"#)
    };
    let state = |name: &str, cpu| {
        format!(r#"{{"format":1,"instanceTypes":{{"types":{{"{name}":{}}}}}}}"#, type_with(cpu))
    };
    for text in ["", "{", r#"{"format":2}"#, &state("m", "many"), &state("m", "-1"), &state("", "8")] {
        let mut rig = Rig::with_placement();
        rig.observe(Observation::SavedState(text.to_owned()));
        rig.input(Input::Synced);
        rig.observe(Observation::Synced);
        rig.connect_placing();
        rig.seconds(1);
        assert!(rig.rollup().placement, "{text}");
        assert_eq!(rig.report().types, [], "{text}");
    }
}

#[test]
fn the_report_says_whether_every_pool_is_limited() {
    let mut rig = Rig::placing();
    rig.seconds(1);
    assert_eq!(rig.report().pools_are_limited, Some(false));
    for (name, spec, expected) in [
        ("a", serde_json::json!({"limits": {"nodes": "3"}}), true),
        ("b", serde_json::json!({}), false),
        ("b", serde_json::json!({"replicas": 0}), true),
    ] {
        let pool = CapacityPool::new(&serde_json::json!({"metadata": {"name": name}, "spec": spec}));
        rig.observe(Observation::Pool(name.to_owned(), Some(Box::new(pool))));
        rig.seconds(30);
        assert_eq!(rig.report().pools_are_limited, Some(expected), "{spec}");
    }
}
