//! Units, node reports and what the shard answers to them.

use std::assert_matches;

use bigfleet_engine::Engine;
use bigfleet_proto::v1alpha1::node_usage::Use::{Busy, Drained, Empty};
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::unit_verdict::Reason;
use bigfleet_proto::v1alpha1::{CapacityNeed, NodeSelectorRequirement, node_selector_requirement::Operator};
use bigfleet_shard::io::Input;
use bigfleet_types::MachineState::{Configured, Failed, Idle, Speculative};
use bigfleet_types::{Machine, NanoDollars, Probability, ResourceName, Resources, keys};

use crate::core_model::{Op, id};
use crate::core_reporter::{Reporter, listed, machine, node, world};
use crate::core_world::{Blobs, World, config};

fn slots(count: usize) -> impl Iterator<Item = Machine> {
    (0..count).map(|n| machine(&format!("s{n}"), Speculative))
}

fn reported(world: &World, node_use: &str) -> f64 {
    world.metric(&format!(r#"reported_nodes{{use="{node_use}"}}"#))
}

fn ignored(world: &World, reason: &str) -> f64 {
    world.metric(&format!(r#"report_entries_ignored_total{{reason="{reason}"}}"#))
}

/// Rows of running pods that differ in their group.
fn running(count: usize) -> Vec<CapacityNeed> {
    let row = |n| CapacityNeed {
        group: format!("g{n}"),
        units: Vec::new(),
        pending_pods: 0,
        ..listed(0, &[(1, 1)])
    };
    (0..count).map(row).collect()
}

#[test]
fn every_unit_gets_a_verdict_and_an_unchanged_one_is_not_repeated() {
    let mut world = world(config(), slots(5));
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs =
        vec![CapacityNeed { blocked_pods: 2, pending_pods: 6, ..listed(0, &[(3, 5), (1, 500)]) }];
    a.send(&mut world);
    world.seconds(5);
    assert_eq!(world.count(Configured), 3);
    let units = a.last_update(&world).rows.remove(0).units;
    assert_eq!(
        (units[0].unserved, units[0].machines.len(), units[0].machines[0].zone.as_str()),
        (0, 3, "us-east-1a")
    );
    assert_eq!(
        (units[1].unserved, units[1].reason(), units[1].largest["cpu"].as_str()),
        (1, Reason::TooLarge, "8")
    );
    let gauges = [r#"unserved_pods{reason="too_large"}"#, "pending_pods", "blocked_pods"];
    assert_eq!(gauges.map(|gauge| world.metric(gauge)), [1.0, 6.0, 2.0]);

    let sent = a.updates(&world).len();
    a.send(&mut world);
    world.seconds(60);
    assert_eq!(a.updates(&world).len(), sent);
    a.rollup.needs = running(1);
    a.send(&mut world);
    assert_eq!((a.last_update(&world).rows.len(), gauges.map(|gauge| world.metric(gauge))), (0, [0.0; 3]));

    let mut again = Reporter::connect(&mut world, "a");
    world.seconds(20);
    assert_eq!(again.updates(&world).len(), 0);
    again.send(&mut world);
    assert_eq!(again.updates(&world).len(), 1, "a new session gets one, even an empty one");
}

#[test]
fn a_verdict_says_why_its_machines_are_not_coming() {
    let mut world = world(config(), [machine("m", Idle)]);
    world.handle(Input::Paused(true));
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = vec![listed(0, &[(1, 5)])];
    a.send(&mut world);
    assert_eq!(a.last_update(&world).rows[0].note, "paused");
    assert_eq!(Vec::from_iter(world.core.placement_view().undelivered.values().copied()), [1]);
    world.blobs.insert(crate::core_model::cluster("a"), Blobs::Refuse);
    world.handle(Input::Paused(false));
    world.seconds(5);
    assert!(a.last_update(&world).rows[0].note.ends_with("the template does not render"));
    world.blobs.clear();
    world.seconds(70);
    assert_eq!(
        (a.last_update(&world).rows[0].note.as_str(), world.core.placement_view().undelivered.len()),
        ("", 0)
    );
}

#[test]
fn a_machine_is_neither_coming_nor_billed_until_the_provider_accepts_its_create() {
    let mut world = world(config(), [machine("m", Speculative)]);
    (world.hold, world.model.create_dwell) = (true, Some(std::time::Duration::from_secs(600)));
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = vec![listed(0, &[(1, 5)])];
    a.send(&mut world);
    world.seconds(15);
    let creating = r#"capacity_dollars_per_hour{state="Creating",capacity_type="OnDemand"}"#;
    let is_served_by_none =
        |unit: &bigfleet_proto::v1alpha1::UnitVerdict| (unit.machines.len(), unit.unserved) == (0, 0);
    assert!(a.updates(&world).iter().all(|update| is_served_by_none(&update.rows[0].units[0])));
    assert_eq!((world.held.len(), world.metric(creating)), (1, 0.0));
    world.release();
    world.seconds(1);
    let row = a.last_update(&world).rows.remove(0);
    assert_eq!((row.units[0].machines.len(), row.note.as_str(), world.metric(creating)), (1, "", 1.0));
}

#[test]
fn every_requested_label_is_answered_and_follows_the_fleet() {
    let zoned = |name, zone: &str, state| Machine { zone: zone.into(), ..machine(name, state) };
    let mut world = world(
        config(),
        [zoned("m", "b", Speculative), zoned("n", "a", Speculative), zoned("o", "c", Failed)],
    );
    let mut a = Reporter::connect(&mut world, "a");
    a.node_report().label_keys = vec![keys::ZONE.to_owned(), "absent".to_owned()];
    a.send(&mut world);
    let values = |world: &World| {
        Vec::from_iter(a.last_update(world).labels.into_iter().map(|label| label.values.join(" ")))
    };
    assert_eq!(values(&world), ["", "a b"]);
    world.model.arrive(&id("o"), Speculative);
    world.model.machines.remove(&id("n"));
    world.seconds(11);
    assert_eq!(values(&world), ["", "b c"]);
}

#[test]
fn a_node_gets_every_label_that_was_matched_and_its_price() {
    let mut world = world(config(), [machine("m", Idle)]);
    let mut a = Reporter::connect(&mut world, "a");
    let requirements = vec![NodeSelectorRequirement {
        key: keys::CAPACITY_TYPE.to_owned(),
        operator: Operator::In.into(),
        values: vec!["on-demand".to_owned()],
    }];
    a.rollup.needs = vec![CapacityNeed { requirements: requirements.clone(), ..listed(0, &[(1, 5)]) }];
    a.send(&mut world);
    assert_matches!(&world.frames[0].1, Payload::Ack(ack) if ack.echo == "hello" && ack.placement);
    let request = world.frames.iter().find_map(|(_, payload)| match payload {
        Payload::BootstrapRequest(request) => Some(request.clone()),
        _ => None,
    });
    let request = request.unwrap();
    assert_eq!(request.requirements, requirements);
    assert_eq!(
        [&request.labels[keys::CAPACITY_TYPE], &request.labels[keys::ZONE_BETA]],
        ["on-demand", "us-east-1a"]
    );
    let record = world.model.machines.get_mut(&id("m")).unwrap();
    (record.price, record.interruption_probability) =
        (NanoDollars::from_nano(500_000_000), Probability::new(0.25).unwrap());
    world.seconds(11);
    let update = world.updates("m").pop().unwrap();
    assert_eq!(
        (update.price_per_hour, update.interruption_probability, &update.labels),
        (0.5, 0.25, &request.labels)
    );
}

#[test]
fn a_replacement_row_gets_a_verdict_but_no_hint_and_is_never_unmet() {
    let mut world = world(config(), slots(1));
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = vec![CapacityNeed { max_effective_cost: Some(0.5), ..listed(0, &[(1, 5)]) }];
    a.send(&mut world);
    assert_eq!(a.last_update(&world).rows[0].units[0].reason(), Reason::TooExpensive);
    assert!(!world.frames.iter().any(|(_, payload)| matches!(payload, Payload::AvailableCapacity(_))));
    let unmet =
        ["bigfleet_shard_unmet_needs{", "bigfleet_shard_unserved_pods{", "bigfleet_shard_shortfalls "];
    let lines: Vec<String> =
        world.lines().filter(|line| unmet.iter().any(|name| line.starts_with(name))).collect();
    assert!(lines.len() == 10 && lines.iter().all(|line| line.ends_with(" 0")), "{lines:#?}");
}

#[test]
fn entries_about_machines_of_others_are_ignored_and_counted() {
    let mut world = world(config(), [node("ours", "a"), node("theirs", "b")]);
    let (mut a, mut b) = (Reporter::connect(&mut world, "a"), Reporter::connect(&mut world, "b"));
    b.report(&mut world, &[("theirs", Busy)]);
    a.report(&mut world, &[("ours", Busy), ("theirs", Drained), ("unknown", Empty)]);
    a.send(&mut world);
    world.seconds(60);
    assert_eq!([ignored(&world, "other_cluster"), ignored(&world, "not_bound")], [1.0, 1.0]);
    assert_eq!([reported(&world, "busy"), reported(&world, "drained")], [2.0, 0.0]);
    assert_eq!(world.audit, []);
}

#[test]
fn an_entry_of_an_earlier_binding_does_not_apply_to_the_next() {
    let mut world = world(config(), [node("m", "a")]);
    let mut a = Reporter::connect(&mut world, "a");
    a.report(&mut world, &[("m", Drained)]);
    a.answer(&mut world, 1);
    a.send(&mut world);
    assert_eq!(world.state("m"), Idle);
    a.rollup.needs = vec![listed(0, &[(1, 5)])];
    for _ in 0..3 {
        a.send(&mut world);
        world.seconds(10);
    }
    assert_eq!(
        (world.state("m"), a.proposed(&world).len(), reported(&world, "drained")),
        (Configured, 1, 0.0)
    );
    a.rollup.needs.clear();
    a.report(&mut world, &[("m", Busy)]);
    assert_eq!(reported(&world, "busy"), 1.0);
}

#[test]
fn a_refused_or_held_rollup_leaves_its_report_out_of_force() {
    let mut world = world(config(), [node("m", "a")]);
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = running(12);
    a.report(&mut world, &[("m", Busy)]);
    a.rollup.needs[0].pending_pods = -1;
    a.report(&mut world, &[("m", Empty)]);
    assert_eq!(world.acks().pop().unwrap().0, "rollup_rejected");
    a.rollup.needs.clear();
    a.send(&mut world);
    a.rollup.node_report = None;
    a.send(&mut world);
    assert_eq!([reported(&world, "busy"), world.metric("demand_rows")], [1.0, 12.0]);
    a.send(&mut world);
    assert_eq!([reported(&world, "empty"), world.metric("demand_rows")], [1.0, 0.0]);
}

#[test]
fn rows_that_merge_or_only_listed_units_do_not_trip_the_guard() {
    let mut world = world(config(), []);
    let mut a = Reporter::connect(&mut world, "a");
    let replacements =
        running(20).into_iter().map(|row| CapacityNeed { max_effective_cost: Some(1.0), ..row });
    for needs in [running(20), vec![listed(0, &[(20, 1)])], replacements.collect(), Vec::new()] {
        a.rollup.needs = needs;
        a.send(&mut world);
        assert_eq!(world.acks().pop().unwrap(), ("rollup".to_owned(), String::new()));
    }
}

#[test]
fn busy_machines_without_stamps_cause_no_purchase_and_no_eviction() {
    let mut world = world(config(), slots(3).chain([node("m", "a"), node("n", "a")]));
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = running(9);
    a.report(&mut world, &[("m", Busy), ("n", Busy)]);
    world.seconds(900);
    assert_eq!(world.metric("unattributed_bound_machines"), 2.0);
    assert_eq!((world.model.calls.len(), a.instructions(&world).len()), (0, 0));
}

#[test]
fn an_engine_rebuilt_from_the_core_decides_the_same() {
    let mut world = world(config(), slots(3).chain([node("m", "a"), node("n", "a")]));
    world.handle(Input::Paused(true));
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = vec![listed(0, &[(3, 5)])];
    a.report(&mut world, &[("m", Busy), ("n", Drained)]);
    let mut engine = Engine::new(config().policy);
    world.core.engine_events(world.now).into_iter().for_each(|event| engine.apply(event));
    world.core.copy_placement_to(&mut engine);
    let (rebuilt, live) = (engine.decide(world.now), &world.published.as_ref().unwrap().decisions);
    let actions = |actions: &[bigfleet_engine::Action]| {
        Vec::from_iter(actions.iter().map(|a| (a.kind, a.machine.clone())))
    };
    assert_eq!((actions(&rebuilt.actions), &rebuilt.verdicts), (actions(&live.actions), &live.verdicts));
    assert_eq!(live.actions.len(), 4);
}

#[test]
fn a_class_is_lowered_by_a_host_that_was_being_created_at_the_start() {
    let mut world = world(config(), slots(2).chain([machine("m", bigfleet_types::MachineState::Creating)]));
    world.seconds(1);
    world.model.arrive(&id("m"), Idle);
    world.model.machines.get_mut(&id("m")).unwrap().allocatable =
        Resources::from_amounts([(ResourceName::new("cpu"), 7000)]);
    world.seconds(11);
    let mut a = Reporter::connect(&mut world, "a");
    a.rollup.needs = vec![listed(0, &[(1, 8)])];
    a.send(&mut world);
    assert_eq!((world.metric("over_advertised_shapes"), world.calls(Op::Create)), (1.0, 0));
}
