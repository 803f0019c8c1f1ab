//! A shard acts only on its own machines, and reports only what is on disk.

use std::assert_matches;
use std::time::Duration;

use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::{AssignDomain, CoordinatorInstruction, ReportAck};
use bigfleet_shard::io::Input;
use bigfleet_shard::ownership::{Error, Settings};
use bigfleet_types::MachineState::{Configured, Draining, Idle, Speculative};
use bigfleet_types::{CapacityType, Machine, Need, Operator, PenaltyBucket, Profile, ShardId};

use crate::core_coordinated::{Coordinated, TERM, in_rack, racks, with_quota};
use crate::core_model::{Fault, Model, Op, RACK, bound, id, need, need_of, priced, requires};
use crate::core_world::{World, config};

fn two_racks() -> Coordinated {
    Coordinated::new([in_rack("m1", Idle, "r1"), in_rack("m2", Idle, "r2")])
}

pub(crate) fn slots(count: usize) -> impl Iterator<Item = Machine> {
    (0..count).map(|n| priced(in_rack(&format!("s{n}"), Speculative, "r1"), CapacityType::OnDemand, 1.0, 0.0))
}

#[test]
fn only_the_machines_of_assigned_domains_are_used_also_after_a_restart() {
    let mut shard = two_racks();
    assert!(!shard.report().restricted);
    let report = shard.assign(racks(7, &["r1"]));
    assert_eq!((report.assignment_revision, report.coordinator_term, report.restricted), (7, TERM, true));

    let mut shard = shard.restart();
    shard.rollup("c", vec![need(100, 2)]);
    shard.wait(30);
    assert_eq!((shard.inventory(), &shard.model.calls[..]), (vec!["m1"], &[(id("m1"), Op::Configure)][..]));
    assert_eq!(shard.report().shortfalls.len(), 1);

    shard.assign(racks(8, &["r1", "r2"]));
    assert_eq!(shard.state("m2"), Configured);
}

#[test]
fn a_loss_holds_at_once_and_a_gain_only_from_the_disk() {
    let mut shard = two_racks();
    shard.assign(racks(1, &["r1"]));
    shard.disk_works = false;
    let report = shard.assign(racks(2, &["r2"]));
    shard.rollup("c", vec![need(100, 2)]);
    shard.wait(30);
    assert_eq!((report.assignment_revision, shard.model.calls.len()), (1, 0));

    shard.disk_works = true;
    shard.wait(2);
    assert_eq!((shard.report().assignment_revision, shard.inventory()), (2, vec!["m2"]));
    assert_eq!(shard.state("m2"), Configured);
}

#[test]
fn a_domain_is_not_reported_as_released_while_a_call_on_it_is_open() {
    let mut shard = two_racks();
    shard.assign(racks(1, &["r1"]));
    shard.hold = true;
    shard.rollup("c", vec![need(100, 1)]);
    assert_eq!(shard.held.len(), 1);
    assert_eq!(shard.assign(racks(2, &[])).assignment_revision, 1);

    shard.release();
    shard.wait(2);
    assert_eq!((shard.report().assignment_revision, shard.state("m1")), (2, Configured));
    // The machine stays with this shard until it is drained, and then belongs to the new owner.
    shard.rollup("c", Vec::new());
    shard.wait(20);
    assert_eq!((shard.model.machines[&id("m1")].state, shard.inventory().len()), (Idle, 0));
}

#[test]
fn a_machine_that_would_leave_after_its_drain_is_not_preempted() {
    let mut shard = two_racks();
    shard.assign(racks(1, &["r1"]));
    shard.rollup("low", vec![need(1, 1)]);
    shard.assign(racks(2, &[]));
    shard.rollup("high", vec![need(1_000_000, 1)]);
    shard.wait(30);
    assert_eq!(shard.calls(Op::Drain), 0);
    assert!(shard.causes().contains("bigfleet ctl assign-domain"), "{}", shard.causes());
}

#[test]
fn a_machine_that_another_shard_bound_first_is_dropped_and_never_drained() {
    // A cluster that the other shard serves gets no second machine here.
    for (its_cluster, second) in [("other", Configured), ("c", Idle)] {
        let mut shard = two_racks();
        shard.hold = true;
        shard.rollup("c", vec![need(100, 1)]);
        let mut theirs = bound("m1", Configured, its_cluster, &need(1, 1));
        shard.core.own_ids().mark(&mut theirs, "b");
        shard.model.machines.insert(id("m1"), theirs);
        shard.release();
        shard.wait(30);
        assert_eq!((shard.inventory(), shard.state("m2")), (vec!["m2"], second));
        shard.rollup("c", Vec::new());
        shard.wait(30);
        assert_eq!(shard.model.machines[&id("m1")].state, Configured);
    }
}

#[test]
fn machines_without_an_owner_are_left_to_the_shard_that_serves_their_cluster() {
    let machines = [bound("m1", Configured, "old", &need(1, 1)), bound("m2", Draining, "old", &need(1, 1))];
    let machines = machines.map(|machine| priced(machine, CapacityType::Reserved, 1.0, 0.0));
    let start = |world: World, disk| {
        let world =
            world.with_config(|config| config.silent_cluster_protection = Some(Duration::from_secs(1)));
        Coordinated::start(world, disk)
    };
    let mut shard = start(World::new(config(), Model::with(machines.clone())), None);
    shard.rollup("new", vec![need(1_000_000, 2)]);
    // Long enough for the drain to count as stuck, when its owner would repeat the call.
    shard.seconds(1300);
    assert_eq!(shard.model.calls, []);

    // Once the cluster has reported here, the shard remembers it across a restart.
    let mut shard = start(World::new(config(), Model::with([machines[0].clone()])), None);
    shard.rollup("old", vec![need(1, 1)]);
    shard.wait(1);
    let mut shard = start(World::new(config(), Model::with([machines[0].clone()])), shard.disk);
    shard.rollup("new", vec![need(1_000_000, 1)]);
    shard.wait(30);
    assert_eq!(shard.calls(Op::Drain), 1);
}

#[test]
fn answers_of_an_older_leader_or_to_an_older_report_change_nothing() {
    let mut shard = two_racks();
    shard.assign(racks(1, &["r1"]));
    let mut shard = shard.restart();
    let both = ReportAck { assignment: Some(racks(2, &["r1", "r2"])), ..Coordinated::accepted() };
    shard.answer(ReportAck { coordinator_term: TERM - 1, ..both.clone() });
    shard.answer(ReportAck { acknowledged: false, ..both.clone() });
    let (now, outdated) = (shard.now, shard.report().cycle);
    shard.report();
    shard.core.handle(now, Input::CoordinatorAnswer { cycle: outdated, answer: Box::new(both) });
    shard.wait(2);
    assert_eq!((shard.report().assignment_revision, shard.inventory()), (1, vec!["m1"]));
}

#[test]
fn single_domains_are_fenced_and_acknowledged_until_a_report_is_answered() {
    let mut shard = two_racks();
    let assign = |id: &str, rack: &str, coordinator_term| CoordinatorInstruction {
        coordinator_term,
        instruction_id: id.into(),
        payload: Some(Payload::AssignDomain(AssignDomain {
            topology_key: RACK.into(),
            topology_value: rack.into(),
        })),
        ..Default::default()
    };
    let instructions = vec![assign("1", "r1", TERM), assign("2", "r2", TERM - 1), assign("3", "", TERM)];
    let report = shard.answer(ReportAck { instructions, ..Coordinated::accepted() });
    let outcomes: Vec<_> = report.instruction_acks.iter().map(|ack| ack.outcome()).collect();
    assert_eq!(outcomes, [Outcome::Accepted, Outcome::RejectedStale, Outcome::RejectedInvalid]);
    assert_eq!(shard.inventory(), ["m1"]);
    assert_eq!(shard.report().instruction_acks.len(), 3);
    assert_eq!(shard.answer(Coordinated::accepted()).instruction_acks, []);
    assert!(!shard.core.is_coordinator_report_due());
}

#[test]
fn stored_assignments_that_cannot_be_trusted_are_refused() {
    let mut shard = two_racks();
    shard.assign(racks(1, &["r1"]));
    let stored = String::from_utf8(shard.disk.unwrap()).unwrap();
    let open = |id: &str, text: &str| {
        let settings = Settings::new(ShardId::trusted(id), "provider:1");
        World::new(config(), Model::default()).core.start_ownership(settings, Some(text.as_bytes()))
    };
    assert_eq!(open("a", &stored), Ok(()));
    assert_eq!(open("b", &stored), Err(Error::OtherShard("a".into())));
    assert_eq!(
        open("a", &stored.replace("\"format_version\": 1", "\"format_version\": 2")),
        Err(Error::NewerFormat(2))
    );
    for broken in ["", &stored[..stored.len() / 2], &stored.replace("restricted", "restrictex")] {
        assert_matches!(open("a", broken), Err(Error::Corrupt(_)), "{broken}");
    }
}

#[test]
fn a_quota_stops_purchases_at_its_limit_says_so_and_reclaims_nothing() {
    let mut shard = Coordinated::new(slots(10));
    shard.assign(with_quota(racks(1, &["r1"]), 3));
    shard.rollup("low", vec![need(1, 2)]);
    shard.rollup("c", vec![need(1, 6)]);
    shard.wait(30);
    let report = shard.report();
    assert_eq!((shard.calls(Op::Create), report.quota_usage[0].used, report.shortfalls.len()), (3, 3, 1));
    assert!(
        shard.causes().contains("quota of 3 machines for cloud in east is used up"),
        "{}",
        shard.causes()
    );

    // The machines of a cluster that has not reconnected count too.
    let mut shard = shard.restart();
    shard.rollup("c", vec![need(1, 6)]);
    shard.assign(with_quota(racks(2, &["r1"]), 1));
    shard.wait(30);
    assert_eq!(shard.model.calls, []);

    shard.assign(with_quota(racks(3, &["r1"]), 5));
    assert_eq!(shard.calls(Op::Create), 2);
    shard.assign(racks(4, &["r1"]));
    assert_eq!(shard.count(Configured), 8);
}

#[test]
fn a_create_without_an_answer_still_counts_against_the_quota() {
    let mut shard = Coordinated::new(slots(10));
    shard.assign(with_quota(racks(1, &["r1"]), 2));
    shard.model.fault("s0", Op::Create, Fault::LoseAck);
    shard.rollup("c", vec![need(1, 6)]);
    shard.wait(60);
    assert_eq!(shard.model.machines.values().filter(|machine| machine.host.is_some()).count(), 2);
}

#[test]
fn nothing_is_bought_for_a_gang_that_the_quota_cannot_hold() {
    let mut shard = Coordinated::new(slots(10));
    shard.assign(with_quota(racks(1, &["r1"]), 3));
    let zero = PenaltyBucket::ZERO;
    let same = Profile::new(vec![requires(RACK, Operator::Same, &[])], Vec::new(), 9, zero, zero);
    let gang = Need { group: bigfleet_types::Group::new("job"), ..need_of(same.into(), 4) };
    shard.rollup("c", vec![gang]);
    shard.rollup("other", vec![need(1, 1)]);
    shard.wait(30);
    assert_eq!(shard.calls(Op::Create), 1);
    assert!(shard.causes().contains("no room for the whole gang"), "{}", shard.causes());
    shard.assign(with_quota(racks(2, &["r1"]), 5));
    assert_eq!(shard.count(Configured), 5);
}

#[test]
fn a_report_has_pools_clusters_and_only_the_shortfalls_that_machines_would_end() {
    let mut shard = Coordinated::new(slots(1).chain([in_rack("m1", Idle, "r1")]));
    shard.rollup("c", vec![need(7, 1)]);
    shard.wait(2);
    let report = shard.report();
    let summary = report.summary.unwrap();
    let pools: Vec<_> =
        summary.pools.iter().map(|p| (p.idle, p.speculative, p.preemptible, p.lowest_priority)).collect();
    assert_eq!(
        (summary.total_machines, summary.free_machines, pools),
        (2, 1, vec![(0, 0, 1, 7), (0, 1, 0, 0)])
    );
    assert_eq!(report.cluster_ids, ["c"]);
    assert_eq!(shard.answer(Coordinated::accepted()).cluster_ids.len(), 0);
    assert_eq!(shard.answer(ReportAck { want_full: true, ..Coordinated::accepted() }).cluster_ids, ["c"]);

    shard.rollup("c", vec![need(7, 5)]);
    assert!(shard.core.is_coordinator_report_due());
    assert_eq!(shard.report().shortfalls[0].deficit.as_ref().unwrap().resources["nvidia.com/gpu"], "24");
    shard.disconnect("c");
    assert_eq!(shard.report().shortfalls, []);
}
