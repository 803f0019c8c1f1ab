//! How pending pods become units.

use bigfleet_operator::placement::{HostPort, Observation};
use bigfleet_proto::v1alpha1::CapacityNeed;

use crate::core_kit::{Rig, cpu};
use crate::placement_kit::{pod, spec};

/// The cpu, count and limit per machine of each unit.
fn units(need: &CapacityNeed) -> Vec<(&str, i64, i32)> {
    need.units.iter().map(|unit| (&*unit.resources["cpu"], unit.count, unit.max_per_machine)).collect()
}

#[test]
fn only_pods_without_room_become_units_and_aggregates_stay_total_demand() {
    let mut rig = Rig::placing();
    rig.add_machine(1);
    rig.add_pod("bound", &spec("web", "3"), Some("n-1"));
    (0..4).for_each(|n| rig.add_pod(&format!("p-{n}"), &spec("web", "3"), None));
    rig.input(cpu("without-pod", "2"));
    rig.seconds(3);
    let [listed] = rig.rows_with_units()[..] else { panic!("{:?}", rig.rollup()) };
    assert_eq!(units(listed), [("3", 3, 0)]);
    let needs = &rig.rollup().needs;
    let sum = |by_units| {
        let rows = needs.iter().filter(|need| need.by_units == by_units);
        rows.map(|need| need.aggregate_resources["cpu"].parse::<i64>().unwrap()).sum::<i64>()
    };
    assert_eq!((sum(true), sum(false)), (15, 2));
    assert_eq!(needs.iter().map(|need| need.pending_pods).sum::<i64>(), 4);
}

#[test]
fn pods_that_arrive_within_a_second_are_listed_together() {
    let mut rig = Rig::placing();
    rig.seconds(1);
    for name in ["a", "b", "c"] {
        rig.add_pod(name, &spec(name, "1"), None);
        rig.pass(std::time::Duration::from_millis(600));
    }
    rig.seconds(2);
    let counts = rig
        .rollups
        .iter()
        .flat_map(|(_, rollup)| &rollup.needs)
        .flat_map(|need| &need.units)
        .map(|unit| unit.count);
    assert_eq!(counts.collect::<Vec<_>>(), [3]);
}

#[test]
fn many_shapes_are_rounded_up_and_split_over_rows_without_losing_a_pod() {
    let mut rig = Rig::placing();
    (1..=3000).for_each(|n| rig.add_pod(&format!("p-{n}"), &spec("web", &format!("{n}m")), None));
    rig.seconds(3);
    let rows = rig.rows_with_units();
    let all = || rows.iter().flat_map(|row| &row.units);
    assert!(rows.len() > 1 && all().count() < 200, "{} rows, {} units", rows.len(), all().count());
    assert_eq!(all().map(|unit| unit.count).sum::<i64>(), 3000);
    let milli = |text: &str| crate::placement_kit::resources(&[("cpu", text)]).get("cpu");
    let listed: i64 = all().map(|unit| unit.count * milli(&unit.resources["cpu"])).sum();
    assert!((4_501_500..4_501_500 * 17 / 16).contains(&listed), "{listed}");
}

#[test]
fn round_cpu_requests_stay_exact_among_many_shapes() {
    let mut rig = Rig::placing();
    (1..=70).for_each(|n| rig.add_pod(&format!("p-{n}"), &spec("web", &format!("{n}m")), None));
    let round = ["250m", "1", "8"];
    round.iter().for_each(|cpu| rig.add_pod(cpu, &spec(cpu, cpu), None));
    rig.seconds(3);
    let listed = Vec::from_iter(rig.rows_with_units().into_iter().flat_map(units));
    assert!(round.iter().all(|cpu| listed.contains(&(cpu, 1, 0))), "{listed:?}");
}

#[test]
fn pending_pods_that_get_no_machine_do_not_round_up_the_others() {
    let mut rig = Rig::placing();
    for n in 1..=70 {
        let mut pod = pod(&format!("p-{n}"), &spec("other-scheduler", &format!("{n}m")), None);
        pod.unschedulable = false;
        rig.observe(Observation::Pod(pod));
    }
    rig.add_pod("web", &spec("web", "1300m"), None);
    rig.seconds(3);
    assert_eq!(units(rig.rows_with_units()[0]), [("1300m", 1, 0)]);
}

#[test]
fn workloads_with_one_host_port_share_a_unit_and_those_with_different_ports_do_not() {
    let mut rig = Rig::placing();
    for (name, cpu, number) in [("a", "1", 80), ("b", "2", 80), ("c", "2", 443)] {
        let (mut spec, mut port) = (spec(name, cpu), HostPort::default());
        port.port = number;
        spec.host_ports.push(port);
        rig.add_pod(name, &spec, None);
    }
    rig.seconds(3);
    assert_eq!(units(rig.rows_with_units()[0]), [("2", 2, 1), ("2", 1, 1)]);
}

#[test]
fn a_pending_pod_that_gets_no_machine_does_not_enlarge_one_with_the_same_host_port() {
    let mut rig = Rig::placing();
    let [other, web] = [spec("other-scheduler", "30"), spec("web", "1")].map(|mut spec| {
        let port = HostPort { port: 80, ..HostPort::default() };
        spec.host_ports.push(port);
        spec
    });
    let mut other = pod("other", &other, None);
    other.unschedulable = false;
    rig.observe(Observation::Pod(other));
    rig.add_pod("web", &web, None);
    rig.seconds(3);
    assert_eq!(units(rig.rows_with_units()[0]), [("1", 1, 1)]);
}

#[test]
fn an_absurd_request_does_not_get_the_rollup_refused() {
    let mut rig = Rig::placing();
    rig.add_pod("typo", &spec("typo", "9E"), None);
    rig.add_pod("fine", &spec("fine", "1"), None);
    rig.seconds(3);
    assert_eq!(rig.rows_with_units()[0].units.len(), 2);
}

#[test]
fn a_pod_that_the_scheduler_keeps_rejecting_is_listed_after_thirty_seconds() {
    let mut rig = Rig::placing();
    rig.add_machine(1);
    rig.add_pod("a", &spec("web", "1"), None);
    rig.seconds(28);
    assert!(rig.rows_with_units().is_empty());
    rig.seconds(10);
    assert_eq!(units(rig.rows_with_units()[0]), [("1", 1, 0)]);
    rig.observe(Observation::PodGone("a".into()));
    rig.seconds(1);
    assert!(rig.rows_with_units().is_empty());
}

#[test]
fn a_pod_that_the_scheduler_refuses_gets_a_machine_although_another_of_its_pod_group_cannot_run() {
    // The basic policy, and a gang that one pod can start.
    for least in [None, Some(1)] {
        let mut rig = Rig::placing();
        rig.add_machine(1);
        rig.observe(Observation::PodGroup(("ns".to_owned(), "train".to_owned()), least));
        let (mut refused, mut blocked) = (spec("worker", "2"), spec("db", "1"));
        (refused.pod_group, blocked.pod_group) = (Some("train".to_owned()), Some("train".to_owned()));
        blocked.claims = vec!["missing".to_owned()];
        rig.add_pod("worker-0", &refused, None);
        rig.add_pod("db-0", &blocked, None);
        rig.seconds(5);
        assert!(rig.rows_with_units().is_empty(), "the node seems to have room");
        (0..30).for_each(|_| rig.seconds(10));
        assert_eq!(rig.rows_with_units().len(), 1, "{least:?}");
    }
}

#[test]
fn a_member_with_room_is_not_taken_for_refused_while_its_gang_lacks_a_machine() {
    let mut rig = Rig::placing();
    rig.add_machine(1);
    rig.observe(Observation::PodGroup(("ns".to_owned(), "train".to_owned()), Some(2)));
    for name in ["launcher", "worker"] {
        let mut member = spec(name, "7");
        member.pod_group = Some("train".to_owned());
        rig.add_pod(name, &member, None);
    }
    (0..30).for_each(|_| rig.seconds(10));
    assert_eq!(Vec::from_iter(rig.rows_with_units().into_iter().flat_map(units)), [("7", 1, 0)]);
}
