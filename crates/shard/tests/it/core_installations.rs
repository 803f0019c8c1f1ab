//! Two installations with the same provider, shard and cluster names in one account. Each provider lists the hosts of both.

use std::assert_matches;

use bigfleet_proto::v1alpha1::{Hello, ReleaseClusterRequest};
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_shard::control::ReleaseError;
use bigfleet_shard::io::{Input, SessionId};
use bigfleet_types::Machine;
use bigfleet_types::MachineState::{Configured, Idle};

use crate::core_coordinated::Coordinated;
use crate::core_model::{Op, bound, cluster, gpu, id, need};

/// The UIDs of the two Kubernetes clusters, which both use the id `prod`.
const FIRST: &str = "uid-1";
const SECOND: &str = "uid-2";

fn hello(session: SessionId, uid: &str) -> Input {
    let hello = Box::new(Hello { cluster_uid: uid.to_owned(), ..Hello::default() });
    Input::Hello { session, cluster: cluster("prod"), hello }
}

/// Connects an operator of `prod` that has Ready nodes on these machines, and wants `machines`.
fn connect(shard: &mut Coordinated, uid: &str, serving: &[&str], machines: i64) {
    let (now, prod) = (shard.now, cluster("prod"));
    let session = SessionId(now.0.unsigned_abs());
    shard.handle(hello(session, uid));
    shard.sessions.insert(prod, session);
    shard.send_evidence(session, serving);
    want(shard, machines);
    assert_eq!(shard.refusal(session), None);
}

fn want(shard: &mut Coordinated, machines: i64) {
    // A sharp drop takes three roll-ups.
    for _ in 0..3 {
        shard.rollup("prod", Vec::from_iter((machines > 0).then(|| need(1000, machines))));
    }
    shard.wait(120);
}

/// A machine of `prod` that was bound for the cluster with this UID. Without one, release 0.3.0 bound it.
fn host(name: &str, uid: &str) -> Machine {
    let mut scratch = Coordinated::new([]);
    scratch.handle(hello(SessionId(1), uid));
    let identity = scratch.core.cluster_identity(&cluster("prod")).unwrap_or_default();
    let mut machine = bound(name, Configured, "prod", &need(1000, 1));
    OwnIds::default().with_identities([]).mark_identity(&mut machine, identity);
    machine
}

fn problems(shard: &Coordinated) -> Vec<String> {
    shard.core.problems(shard.now).into_iter().map(|problem| problem.kind).collect()
}

fn release(shard: &mut Coordinated, keep_machines: bool) -> Result<(), ReleaseError> {
    let request = ReleaseClusterRequest { cluster_id: "prod".into(), confirm: true, keep_machines };
    let now = shard.now;
    let result = shard.core.release_cluster(now, &request).map(drop);
    shard.wait(30);
    result
}

#[test]
fn a_second_installation_leaves_the_hosts_of_the_first_alone_and_says_why() {
    for launched_for in [FIRST, ""] {
        let mut shard =
            Coordinated::new([host("a", launched_for), host("b", launched_for), gpu("free", Idle)]);
        for _ in 0..2 {
            connect(&mut shard, SECOND, &[], 0);
            want(&mut shard, 3);
            assert_eq!(shard.model.calls, [], "{launched_for:?}");
            assert_eq!(problems(&shard), ["cluster_unverified"]);
            assert!(shard.causes().contains("may be another installation's"), "{}", shard.causes());
            shard = shard.restart();
        }
        assert_matches!(release(&mut shard, false), Err(ReleaseError::Unverified(_)));
        assert_eq!(shard.model.calls, []);
    }
}

#[test]
fn the_first_installation_neither_counts_nor_drains_a_host_of_the_second() {
    let mut shard = Coordinated::new([host("ours", FIRST), gpu("free", Idle)]);
    connect(&mut shard, FIRST, &["ours"], 1);
    shard.model.machines.insert(id("theirs"), host("theirs", SECOND));
    want(&mut shard, 2);
    assert_eq!(shard.model.calls, [(id("free"), Op::Configure)]);
    assert_eq!(problems(&shard), ["hosts_foreign"]);

    let mut shard = shard.restart();
    connect(&mut shard, FIRST, &["ours"], 0);
    assert_eq!((shard.calls(Op::Drain), shard.model.machines[&id("theirs")].state), (2, Configured));
    shard.model.machines.remove(&id("theirs"));
    shard.wait(30);
    assert_eq!(problems(&shard), [""; 0]);
}

#[test]
fn a_shard_that_has_lost_its_disk_recognises_its_hosts_by_their_identity_or_by_a_node() {
    for (launched_for, serving) in [(FIRST, &[][..]), ("", &["a"][..])] {
        let mut shard =
            Coordinated::new([host("a", launched_for), host("b", launched_for), host("theirs", SECOND)]);
        connect(&mut shard, FIRST, serving, 0);
        assert_eq!(shard.model.calls, [(id("b"), Op::Drain), (id("a"), Op::Drain)], "{launched_for:?}");
        assert_eq!(problems(&shard), ["hosts_foreign"]);
    }
}

#[test]
fn the_hosts_of_release_0_3_0_stay_ours_after_an_upgrade_although_their_nodes_are_gone() {
    let mut shard = Coordinated::new([host("a", "")]);
    connect(&mut shard, FIRST, &["a"], 1);
    let mut shard = shard.restart();
    connect(&mut shard, FIRST, &[], 0);
    assert_eq!((shard.calls(Op::Drain), problems(&shard)), (1, vec![]));
}

#[test]
fn the_real_cluster_displaces_a_newcomer_that_reached_its_blank_shard_first() {
    let mut shard = Coordinated::new([host("a", FIRST), gpu("free", Idle)]);
    connect(&mut shard, SECOND, &[], 2);
    connect(&mut shard, FIRST, &["a"], 2);
    assert_eq!((&shard.model.calls[..], problems(&shard)), (&[(id("free"), Op::Configure)][..], vec![]));
}

#[test]
fn the_hosts_of_a_cluster_that_never_connected_are_released_only_after_they_were_kept() {
    let mut shard = Coordinated::new([host("a", FIRST)]);
    shard.wait(90);
    assert!(problems(&shard).contains(&"cluster_unverified".to_owned()));
    let error = release(&mut shard, false).unwrap_err();
    assert!(error.to_string().contains("--keep-machines first"), "{error}");
    release(&mut shard, true).unwrap();
    assert_eq!(shard.model.calls, []);
    release(&mut shard, false).unwrap();
    assert_eq!(shard.calls(Op::Drain), 1);
}

#[test]
fn a_rebuilt_cluster_keeps_the_machines_of_its_predecessor_across_a_restart() {
    let mut shard = Coordinated::new([host("a", FIRST)]);
    connect(&mut shard, FIRST, &["a"], 1);
    shard.disconnect("prod");
    release(&mut shard, true).unwrap();
    connect(&mut shard, SECOND, &["a"], 1);
    let mut shard = shard.restart();
    connect(&mut shard, SECOND, &["a"], 0);
    assert_eq!((shard.calls(Op::Drain), problems(&shard)), (1, vec![]));
}
