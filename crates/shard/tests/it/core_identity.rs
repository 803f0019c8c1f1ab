//! A shard that has lost its disk or has a twin, and clusters that move between shards.

use std::time::Duration;

use bigfleet_proto::v1alpha1::open_transfer::{Role, State};
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{ClusterOwner, OpenTransfer, ReportAck};
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_shard::io::Refusal;
use bigfleet_types::MachineState::{Configured, Idle};
use bigfleet_types::{CapacityType, Machine, ShardId};

use crate::core_coordinated::{Coordinated, in_rack, racks, with_quota};
use crate::core_model::{Model, Op, bound, cluster, id, need, priced};
use crate::core_ownership::slots;
use crate::core_world::{Lists, World, config};

fn owned_by(shard: &str, generation: u64) -> ReportAck {
    let (cluster_id, shard_id, shard_address) = ("c".into(), shard.into(), format!("{shard}:7780"));
    let cluster_owners = vec![ClusterOwner { cluster_id, shard_id, generation, shard_address }];
    ReportAck { cluster_owners, ..Coordinated::accepted() }
}

/// Two machines that shard `b` bound to cluster `c`, and two free ones.
fn bound_by_b() -> Vec<Machine> {
    let mut theirs = ["x1", "x2"].map(|name| bound(name, Configured, "c", &need(100, 2)));
    theirs.iter_mut().for_each(|machine| OwnIds::new([&ShardId::trusted("a")]).mark(machine, "b"));
    theirs.into_iter().chain(["m1", "m2"].map(|name| in_rack(name, Idle, "r1"))).collect()
}

fn refusal(shard: &mut Coordinated) -> Option<Refusal> {
    let session = shard.connect("c");
    shard.refusal(session)
}

fn with_coordinator(world: World, disk: Option<Vec<u8>>) -> Coordinated {
    Coordinated::start_reporting(world, disk, Some(Duration::from_secs(10)))
}

#[test]
fn a_cluster_with_another_shards_machines_is_refused_until_they_are_adopted_on_disk() {
    let mut shard = Coordinated::new(bound_by_b());
    assert!(refusal(&mut shard).unwrap().message.contains("--adopt-machines-of=b"));
    assert_eq!(shard.report().refused_clusters[0].shard_id, "b");
    shard.disk_works = false;
    assert_eq!(shard.answer(owned_by("a", 1)).moved_clusters, []);
    assert!(refusal(&mut shard).unwrap().message.contains("is taking over"));

    shard.disk_works = true;
    shard.wait(2);
    let mut shard = shard.restart();
    assert_eq!(refusal(&mut shard), None);
    shard.rollup("c", vec![need(100, 2)]);
    shard.wait(30);
    assert_eq!((shard.inventory().len(), shard.model.calls.len()), (4, 0));
    shard.rollup("c", vec![need(100, 1)]);
    shard.wait(30);
    assert_eq!((shard.calls(Op::Drain), shard.outcomes().last().unwrap().2), (1, "success"));
}

#[test]
fn a_cluster_that_reports_before_the_first_list_gets_no_second_set_of_machines() {
    let mut world = World::new(config(), Model::with(bound_by_b()));
    world.lists = Lists::Fail;
    let mut shard = Coordinated::start(world, None);
    shard.rollup("c", vec![need(100, 2)]);
    shard.wait(2);
    shard.lists = Lists::Truth;
    shard.wait(30);
    assert_eq!((shard.model.calls.len(), shard.closed.len()), (0, 1));
    assert!(refusal(&mut shard.restart()).is_some());
}

#[test]
fn a_refusal_ends_when_the_other_shard_has_released_the_machines() {
    let mut shard = Coordinated::new(bound_by_b());
    assert!(refusal(&mut shard).is_some());
    shard.model.machines.retain(|_, machine| machine.cluster.is_none());
    shard.wait(11);
    assert_eq!((refusal(&mut shard), shard.report().refused_clusters), (None, vec![]));
}

#[test]
fn a_cluster_is_reported_as_given_up_once_its_calls_have_ended_and_loses_no_node() {
    let mut shard = Coordinated::new(["m1", "m2", "m3"].map(|name| in_rack(name, Idle, "r1")));
    shard.rollup("c", vec![need(100, 1)]);
    shard.hold = true;
    shard.rollup("c", vec![need(100, 2)]);
    shard.wait(2);
    assert_eq!(shard.held.len(), 1);
    shard.frames.clear();
    let report = shard.answer(owned_by("b", 1));
    assert!(report.moved_clusters.is_empty() && report.has_unwritten_changes);
    let session = shard.sessions[&cluster("c")];
    assert_eq!(shard.refusal(session).unwrap().redirect, "", "a Configure is under way");

    shard.release();
    shard.wait(30);
    assert_eq!((shard.report().moved_clusters.len(), shard.inventory()), (1, vec!["m3"]));
    assert!(!shard.frames.iter().any(|(_, frame)| matches!(frame, Payload::NodeStateUpdate(_))));
    assert_eq!((shard.metric("demand_rows"), shard.model.calls.len()), (0.0, 2));
    assert_eq!(refusal(&mut shard).unwrap().redirect, "b:7780");

    let mut shard = shard.restart();
    shard.answer(owned_by("a", 1));
    assert!(
        refusal(&mut shard).unwrap().message.contains("has moved to shard b"),
        "an older record is ignored"
    );
    shard.answer(owned_by("a", 2));
    assert_eq!((refusal(&mut shard), shard.count(Configured)), (None, 2));
}

fn loan_of_s0() -> OpenTransfer {
    OpenTransfer {
        transfer_id: "t-1".into(),
        role: Role::Donor.into(),
        machine_ids: vec!["s0".into()],
        peer_shard_id: "b".into(),
        state: State::Lent.into(),
    }
}

#[test]
fn a_restored_loan_that_lists_omit_uses_quota_and_is_recalled_only_with_its_domain() {
    for (is_listed_later, kept, state) in
        [(true, "r1", State::Lent), (true, "r2", State::Recalled), (false, "r1", State::Recalled)]
    {
        let mut world = World::new(config(), Model::with(slots(2)));
        world.lists = Lists::Fixed(Vec::new());
        let mut shard = with_coordinator(world, None);
        let set = |revision, domains| ReportAck {
            assignment: Some(with_quota(racks(revision, domains), 1)),
            ..Coordinated::accepted()
        };
        shard.answer(ReportAck { restored_transfers: vec![loan_of_s0()], ..set(1, &["r1", "r2"]) });
        shard.wait(30);
        let report = shard.report();
        assert_eq!((report.open_transfers, report.quota_usage[0].used), (vec![loan_of_s0()], 1));

        if is_listed_later {
            shard.lists = Lists::Truth;
        }
        shard.rollup("c", vec![need(1, 1)]);
        shard.wait(30);
        assert_eq!(shard.model.calls, []);
        let report = shard.answer(set(2, &[kept]));
        assert_eq!(report.open_transfers[0].state(), state, "{is_listed_later} {kept}");
    }
}

#[test]
fn a_shard_without_its_disk_waits_for_its_set_and_counts_its_clusters_and_loans() {
    let old = priced(bound("m1", Configured, "c", &need(1, 1)), CapacityType::OnDemand, 1.0, 0.0);
    let mut shard = with_coordinator(World::new(config(), Model::with(slots(6).chain([old]))), None);
    shard.answer(ReportAck { want_full: true, ..Coordinated::accepted() });
    let disk = shard.disk.take();
    let model = std::mem::take(&mut shard.model);
    let mut shard = with_coordinator(World::new(config(), model), disk);
    shard.rollup("new", vec![need(1, 5)]);
    shard.wait(30);
    assert!(shard.report().recovering && shard.model.calls.is_empty());
    assert!(shard.causes().contains("empty data directory"), "{}", shard.causes());

    let lent = loan_of_s0();
    let assignment = Some(with_quota(racks(1, &["r1"]), 3));
    shard.answer(ReportAck { assignment, restored_transfers: vec![lent.clone()], ..owned_by("a", 0) });
    shard.wait(30);
    let report = shard.report();
    assert_eq!(
        (report.recovering, report.open_transfers, report.quota_usage[0].used),
        (false, vec![lent], 3)
    );
    assert_eq!(shard.model.calls, [(id("s1"), Op::Create), (id("s1"), Op::Configure)]);
}

#[test]
fn the_first_answer_of_a_coordinator_without_sets_ends_the_wait() {
    let mut shard = with_coordinator(World::new(config(), Model::with(slots(1))), None);
    shard.rollup("c", vec![need(1, 1)]);
    assert!(!shard.answer(Coordinated::accepted()).recovering);
    assert_eq!(shard.state("s0"), Configured);
}

#[test]
fn a_refusal_outlasts_a_restart_unless_the_coordinator_is_removed() {
    let world = || World::new(config(), Model::with(slots(2)));
    let mut shard = Coordinated::start(world(), None);
    shard.answer(ReportAck { acknowledged: false, want_full: true, ..Coordinated::accepted() });
    shard.wait(2);
    let buys = |shard: &mut Coordinated| {
        shard.rollup("c", vec![need(1, 1)]);
        shard.wait(30);
        shard.count(Configured) == 1
    };
    let mut restarted = with_coordinator(world(), shard.disk.clone());
    assert!(!buys(&mut restarted));
    restarted.answer(Coordinated::accepted());
    assert!(buys(&mut restarted));
    assert!(buys(&mut Coordinated::start_reporting(world(), shard.disk.clone(), None)));
}

#[test]
fn a_refused_process_stops_acting_only_if_the_leader_can_accept_it_again() {
    let refused = |want_full, raise_epoch_above| ReportAck {
        acknowledged: false,
        want_full,
        raise_epoch_above,
        ..Coordinated::accepted()
    };
    let mut shard = Coordinated::new(slots(2));
    shard.answer(refused(false, 0));
    shard.rollup("c", vec![need(1, 1)]);
    shard.answer(refused(true, 0));
    shard.rollup("c", vec![need(1, 2)]);
    shard.wait(30);
    assert_eq!((shard.count(Configured), shard.core.wanted_epoch()), (1, None));
    assert!(shard.causes().contains("another process"), "{}", shard.causes());
    shard.answer(refused(true, 77));
    assert_eq!(shard.core.wanted_epoch(), Some(77));
    shard.answer(Coordinated::accepted());
    assert_eq!((shard.count(Configured), shard.core.wanted_epoch()), (2, None));
}
