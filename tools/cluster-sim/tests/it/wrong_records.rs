//! Wrong answers of the provider, and mistakes with cluster ids. Pods and hosts are counted where they really are.

use bigfleet_cluster_sim::{Call, Event, Lie, MachineClass, Process, Settings, Workload};
use bigfleet_types::{MachineState, NanoDollars, keys};

use crate::harness::Sim;

const RESTARTS: [&[Process]; 4] =
    [&[], &[Process::Shard], &[Process::Operator(0)], &[Process::Shard, Process::Operator(0)]];

/// Each of six nodes has a pod that may not be disrupted. A second cluster has no operator.
fn protected_pods() -> Sim {
    let fleet = vec![MachineClass::new("m", 20, "8", "32Gi", 1.0)];
    let mut sim = Sim::with(Settings { fleet, clusters: 2, ..Settings::default() });
    sim.world.kill(Process::Operator(1));
    sim.run(&Workload::deployment("web", 6, "6").annotation("karpenter.sh/do-not-disrupt", "true"), 6);
    sim.wait(30);
    sim
}

impl Sim {
    #[track_caller]
    fn assert_undisturbed(&self) {
        self.expect("running==6 killed==0 evictions==0");
        let is_harm = |event: &Event| {
            matches!(event, Event::Cordoned { .. } | Event::Called { call: Call::Drain | Call::Delete, .. })
        };
        assert_eq!(self.count(is_harm), 0);
    }
}

#[test]
fn a_provider_that_loses_its_store_costs_no_pod_whichever_processes_restart() {
    for (stopped, is_reversed) in RESTARTS.into_iter().flat_map(|one| [(one, false), (one, true)]) {
        let mut sim = protected_pods();
        stopped.iter().for_each(|process| sim.world.kill(*process));
        sim.world.lose_provider_store();
        let mut order = stopped.to_vec();
        order.sort_by_key(|process| (*process == Process::Shard) == is_reversed);
        for process in order {
            // Longer than the idle hold.
            sim.wait(900);
            sim.world.start(process);
        }
        sim.wait(1800);
        sim.assert_undisturbed();
        sim.expect("creates==6");
        assert_eq!(sim.problems(), ["machines_disputed"], "{stopped:?}");
        assert!(sim.warnings("Node/").contains("lost its store"), "{stopped:?}");
    }
}

#[test]
fn forgotten_hosts_are_not_given_to_another_cluster() {
    for stopped in RESTARTS {
        let mut sim = protected_pods();
        stopped.iter().for_each(|process| sim.world.kill(*process));
        sim.world.lose_provider_store();
        stopped.iter().filter(|one| **one == Process::Shard).for_each(|process| sim.world.start(*process));
        sim.world.start(Process::Operator(1));
        sim.apply_in(1, &Workload::deployment("batch", 3, "6"));
        sim.until(900, |world| world.running(1) == 3);
        sim.assert_undisturbed();
    }
}

#[test]
fn forgotten_hosts_are_deleted_once_their_pods_are_gone() {
    let mut sim = protected_pods();
    sim.world.lose_provider_store();
    sim.wait(60);
    sim.kubectl("scale deployment web --replicas=0");
    sim.until(3600, |world| world.provider_machines().all(|machine| machine.host.is_none()));
    sim.expect("killed==0 creates==6");
    assert_eq!(sim.problems(), [""; 0]);
}

#[test]
fn a_second_cluster_with_the_same_id_is_refused_whichever_processes_restart() {
    for stopped in RESTARTS {
        let mut sim = protected_pods();
        stopped.iter().for_each(|process| sim.world.kill(*process));
        sim.world.start_duplicate(1, 0);
        for process in stopped {
            sim.wait(900);
            sim.world.start(*process);
        }
        sim.wait(1800);
        sim.assert_undisturbed();
        assert_eq!(sim.problems(), ["duplicate_cluster"], "{stopped:?}");
        sim.kubectl("scale deployment web --replicas=7");
        sim.reach(120, "running==7");
    }
}

#[test]
fn hosts_that_a_list_omits_count_against_the_limit() {
    for lie in [Lie::EmptyList, Lie::PartialList] {
        let mut sim = protected_pods();
        sim.set_policy("fleet: {limits: {machines: 6}}");
        sim.apply(&Workload::deployment("more", 3, "6"));
        sim.world.tell_lie(Some(lie));
        sim.wait(900);
        sim.assert_undisturbed();
        assert_eq!(sim.problems(), ["hosts_unlisted"], "{lie:?}");
        sim.world.tell_lie(None);
        sim.wait(120);
        sim.expect("creates==6");
        assert_eq!(sim.problems(), [""; 0]);
    }
}

#[test]
fn a_price_of_zero_does_not_lift_a_limit_in_dollars() {
    let mut sim = protected_pods();
    sim.set_policy("fleet: {limits: {dollarsPerHour: 6}}");
    sim.apply(&Workload::deployment("more", 3, "6"));
    sim.world.tell_lie(Some(Lie::Prices(0)));
    sim.wait(300);
    sim.expect("creates==6");
    assert_eq!(sim.problems(), ["prices_missing"]);

    // A new process has no earlier price.
    sim.restart(Process::Shard);
    sim.set_policy("fleet: {limits: {dollarsPerHour: 6}}");
    sim.wait(300);
    sim.expect("creates==6");
    assert_eq!(sim.problems(), ["prices_missing"]);
}

#[test]
fn a_price_that_is_right_again_before_the_first_eviction_moves_no_pod() {
    let mut sim =
        Sim::on(&[MachineClass::new("m", 8, "8", "32Gi", 1.0), MachineClass::new("n", 8, "8", "32Gi", 1.5)]);
    sim.run(&Workload::deployment("web", 4, "6"), 4);
    sim.wait(900);
    sim.world.set_price("m", NanoDollars::from_dollars(100.0).unwrap());
    sim.next(900, |event| matches!(event, Event::Called { call: Call::Create, .. }));
    sim.world.set_price("m", NanoDollars::from_dollars(1.0).unwrap());
    sim.wait(3600);
    sim.expect("running==4 evictions==0 machines==4");
}

#[test]
fn nothing_is_bought_for_a_cluster_that_has_been_silent_for_long_and_nothing_is_taken_from_it() {
    let mut sim = protected_pods();
    sim.world.kill(Process::Operator(0));
    sim.wait(120);
    let node = sim.world.nodes(0).remove(0);
    sim.world.fail_machine(&node, "the host has stopped");
    sim.wait(3600);
    sim.expect("creates==6 running>=5");
    assert!(sim.problems().contains(&"cluster_disconnected".to_owned()));
}

#[test]
fn pending_pods_are_told_while_the_shard_is_down() {
    let mut sim = protected_pods();
    sim.world.kill(Process::Shard);
    sim.apply(&Workload::deployment("more", 2, "6"));
    sim.wait(90);
    let is_told = |event: &Event| {
        matches!(event, Event::Told { reason: "BigFleetShardUnreachable", warning: true, .. })
    };
    assert_eq!(sim.count(is_told), 2);
    sim.world.start(Process::Shard);
    sim.reach(120, "running==8");
}

#[test]
fn a_host_that_is_forgotten_as_it_joins_is_kept_and_not_replaced_while_its_operator_is_down() {
    let mut sim = Sim::new();
    sim.apply(&Workload::deployment("web", 1, "6"));
    sim.until(60, |world| world.provider_machines().any(|one| one.state == MachineState::Configured));
    sim.world.kill(Process::Operator(0));
    sim.world.lose_provider_store();
    sim.wait(1800);
    sim.world.start(Process::Operator(0));
    sim.wait(1800);
    sim.expect("running==1 killed==0 joins==1 machines==1 creates==1 deletes==0 cordoned==0");
}

#[test]
fn the_hosts_that_a_renamed_provider_has_forgotten_stay_reported_until_they_end() {
    let labels = [(keys::SINGLE_USE.to_owned(), "true".to_owned())].into();
    let mut sim = Sim::on(&[MachineClass { labels, ..MachineClass::new("m", 4, "8", "32Gi", 1.0) }]);
    sim.run(&Workload::deployment("web", 3, "6"), 3);
    let nodes = sim.world.nodes(0);
    sim.wait(30);
    sim.world.lose_provider_store();
    sim.kubectl("scale deployment web --replicas=0");
    for _ in 0..90 {
        sim.wait(10);
        assert_ne!(sim.problems(), [""; 0]);
    }
    for stopped in RESTARTS {
        stopped.iter().for_each(|process| sim.restart(*process));
        sim.wait(60);
        assert_eq!(sim.problems(), ["hosts_orphaned"], "{stopped:?}");
    }

    // A new host under the id of an orphan would take its Node away.
    sim.kubectl("scale deployment web --replicas=2");
    sim.wait(300);
    sim.expect("running==1 creates==4");
    assert!(sim.warnings("web-").contains("terminate it at the platform"));
    nodes.iter().for_each(|node| sim.kill_kubelet(node));
    sim.wait(120);
    assert!(!sim.problems().contains(&"hosts_orphaned".to_owned()));
}

#[test]
fn the_ready_node_of_a_host_that_was_just_deleted_is_no_orphan() {
    let mut sim = protected_pods();
    sim.kubectl("scale deployment web --replicas=0");
    for _ in 0..360 {
        sim.wait(10);
        assert_eq!(sim.problems(), [""; 0]);
    }
    sim.expect("deletes==6");
}
