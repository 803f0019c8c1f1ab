//! Every command with each of its results, and entries and snapshots that cannot be read.

use bigfleet_coordinator::state::RefusalKind::{Aborted, AlreadyExists, Exhausted, Invalid, NotFound};
use bigfleet_coordinator::state::command::{
    AcceptAssignments, BindClusters, MoveQuota, ObserveShard, ReconcileDomains, RemoveProvider,
    SetFeatureLevel, UnbindCluster,
};
use bigfleet_coordinator::state::{Applied, Command, State, limits};
use bigfleet_proto::v1alpha1::{ProviderEntry, QuotaAllocation};
use bigfleet_types::{ClusterId, ShardId};

use super::fleet::{Fleet, RACK, START, ZONE, assign, domains, move_quota, remove, set_quota, unassign};

fn bind(shard: &str, clusters: &[&str]) -> Command {
    Command::BindClusters(BindClusters {
        shard: shard.into(),
        clusters: clusters.iter().map(|&c| c.into()).collect(),
    })
}

fn unbind(cluster: &str) -> Command {
    Command::UnbindCluster(UnbindCluster { cluster: cluster.into() })
}

fn provider(name: &str, address: &str) -> Command {
    Command::UpsertProvider(ProviderEntry { name: name.into(), address: address.into(), region: "eu".into() })
}

fn remove_provider(name: &str) -> Command {
    Command::RemoveProvider(RemoveProvider { name: name.into() })
}

fn observe(shard: &str, address: &str, register: bool) -> Command {
    let (shard, address, provider_address) = (shard.into(), address.into(), "provider:1".into());
    let seen =
        ObserveShard { shard, address, provider_address, register, restricted: true, ..Default::default() };
    Command::ObserveShard(seen)
}

fn level(level: u32) -> Command {
    Command::SetFeatureLevel(SetFeatureLevel { level })
}

fn populated() -> Fleet {
    let mut fleet = Fleet::of(&["a", "b", "c"]);
    for command in [
        assign("a", RACK, &["r1"]),
        bind("a", &["c1"]),
        set_quota(&[("a", 5), ("b", 5)]),
        provider("p", "p:1"),
    ] {
        fleet.commit(command);
    }
    fleet
}

#[test]
fn a_refused_command_names_the_problem_and_changes_nothing() {
    let many: Vec<String> = (0..=limits::BATCH).map(|n| n.to_string()).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    let Command::MoveQuota(step) = move_quota("a", "b", 1) else { unreachable!() };
    let reconcile = ReconcileDomains { shard: "a".into(), domains: domains(RACK, &["r2"]), granted: true };
    let cases = [
        (observe("", "", true), Invalid, "shard id must not be empty"),
        (observe("a\u{1b}[2J", "", true), Invalid, "\"a\\u{1b}[2J\" must be printable"),
        (observe(&"a".repeat(254), "", true), Invalid, "has 254 bytes; at most 253"),
        (observe("a", "host name", true), Invalid, "shard address"),
        (observe("x", "", false), NotFound, "shard x is not registered"),
        (remove(""), Invalid, "shard id"),
        (remove("x"), NotFound, "shard x"),
        (bind("x", &["c2"]), NotFound, "shard x"),
        (bind("a", &[]), Invalid, "clusters must not be empty"),
        (bind("a", &[""]), Invalid, "cluster id"),
        (bind("a", &many), Invalid, "1001 entries"),
        (unbind(""), Invalid, "cluster id"),
        (assign("x", RACK, &["r1"]), NotFound, "shard x"),
        (assign("b", RACK, &["r0", "r1"]), AlreadyExists, "rack=r1 is assigned to shard a"),
        (assign("a", "", &["r"]), Invalid, "topology key must not be empty"),
        (assign("a", &"k".repeat(318), &["r"]), Invalid, "at most 317"),
        (assign("a", RACK, &[&"r".repeat(64)]), Invalid, "at most 63"),
        (assign("a", RACK, &many), Invalid, "1001 entries"),
        (unassign(RACK, &[""], false), Invalid, "topology value"),
        (unassign(RACK, &[], false), Invalid, "domains must not be empty"),
        (set_quota(&[("a", -1)]), Invalid, "must not be negative"),
        (set_quota(&[("a", 1), ("x", 1)]), NotFound, "shard x"),
        (Command::SetQuota(QuotaAllocation::default()), Invalid, "provider must not be empty"),
        (move_quota("a", "b", 0), Invalid, "above 0"),
        (move_quota("a", "a", 1), Invalid, "different shards"),
        (move_quota("a", "x", 1), NotFound, "shard x"),
        (move_quota("a", "b", 6), Aborted, "less than 6"),
        (move_quota("a", "c", 1), Aborted, "shard c has no slice"),
        (
            Command::MoveQuota(MoveQuota { expected_from_limit: Some(6), ..step }),
            Aborted,
            "not the expected 6",
        ),
        (provider("", "p:1"), Invalid, "provider name"),
        (provider("p", ""), Invalid, "provider address"),
        (remove_provider(""), Invalid, "provider name"),
        (level(2), Invalid, "newer version"),
        (Command::ReconcileDomains(reconcile), Aborted, "accepted already"),
    ];
    let mut fleet = populated();
    let before = fleet.state.clone();
    for (command, kind, text) in cases {
        assert_eq!(
            command.to_entry(START).is_err(),
            kind == Invalid,
            "only invalid ones stay out of the log: {text}"
        );
        let refusal = fleet.try_commit(&command).unwrap_err();
        assert!(refusal.kind == kind && refusal.message.contains(text), "{text}: {refusal:?}");
        assert_eq!(fleet.state, before, "{text}");
    }
}

#[test]
fn a_repeated_command_changes_nothing_more() {
    let cases = [
        (observe("d", "d:1", true), 1),
        (observe("a", "a:2", false), 1),
        (bind("a", &["c1", "c2", "c3", "c3"]), 2),
        (unbind("c1"), 1),
        (assign("a", RACK, &["r1", "r2", "r2"]), 1),
        (unassign(RACK, &["r1", "r9"], false), 1),
        (set_quota(&[("a", 5), ("c", 1)]), 2),
        (set_quota(&[]), 2),
        (provider("p", "p:2"), 1),
        (remove_provider("p"), 1),
        (level(1), 1),
        (level(0), 0),
        (Command::AcceptAssignments(AcceptAssignments {}), 0),
    ];
    let mut fleet = populated();
    for (command, changed) in cases {
        assert_eq!(fleet.try_commit(&command), Ok(Applied::Changed(changed)), "{command:?}");
        assert_eq!(fleet.try_commit(&command), Ok(Applied::Changed(0)), "{command:?}");
    }
    assert_eq!((fleet.state.feature_level(), fleet.state.quotas().count()), (1, 0));
}

#[test]
fn a_conflict_does_not_stop_the_other_bindings_of_a_batch() {
    let mut fleet = populated();
    let conflict = (ClusterId::trusted("c1"), ShardId::trusted("a"));
    assert_eq!(fleet.commit(bind("b", &["c1", "c2"])), Applied::Conflicts(vec![conflict]));
    let bindings: Vec<_> =
        fleet.state.clusters(None).map(|(cluster, shard)| format!("{cluster}:{shard}")).collect();
    assert_eq!(bindings, ["c1:a", "c2:b"]);
}

#[test]
fn removing_a_shard_deletes_all_that_names_it() {
    let mut fleet = populated();
    for command in
        [assign("a", RACK, &["r2"]), unassign(RACK, &["r2"], false), move_quota("b", "a", 2), remove("a")]
    {
        fleet.commit(command);
    }
    assert_eq!((fleet.state.domains(None).count(), fleet.state.counts().clusters), (0, 0));
    assert_eq!(fleet.slices(), [(5, 0)], "quota on its way to the shard goes back");
    assert_eq!(State::load(&fleet.state.snapshot()).unwrap(), fleet.state);
}

#[test]
fn domains_are_listed_in_order_from_a_page_token() {
    let mut fleet = Fleet::of(&["a", "b"]);
    for command in [assign("b", RACK, &["r1"]), assign("a", ZONE, &["a"]), assign("a", RACK, &["r2"])] {
        fleet.commit(command);
    }
    let page = |after| fleet.state.domains(after).map(|domain| domain.value).collect::<Vec<_>>();
    assert_eq!(page(None), ["r1", "r2", "a"]);
    assert_eq!(page(Some((RACK, "r1"))), ["r2", "a"]);
    assert_eq!(fleet.state.assignments().map(|a| a.topology_value).collect::<Vec<_>>(), ["r2", "a", "r1"]);
}

#[test]
fn the_state_does_not_grow_beyond_its_limits() {
    let mut fleet = Fleet::of(&["a"]);
    let batch = |n: usize| (0..limits::BATCH).map(|item| format!("c{n}-{item}")).collect();
    type Make<'a> = &'a dyn Fn(usize) -> Command;
    let kinds: [(usize, Make<'_>); 4] = [
        (limits::SHARDS - 1, &|n| observe(&format!("s{n}"), "", true)),
        (limits::PROVIDERS, &|n| provider(&format!("p{n}"), "p:1")),
        (limits::CLUSTERS / limits::BATCH, &|n| {
            Command::BindClusters(BindClusters { shard: "a".into(), clusters: batch(n) })
        }),
        (limits::QUOTAS, &|n| {
            let per_shard = [("a".to_owned(), 1)].into();
            Command::SetQuota(QuotaAllocation { provider: "p".into(), region: format!("r{n}"), per_shard })
        }),
    ];
    for (room, make) in kinds {
        (0..room).for_each(|n| drop(fleet.commit(make(n))));
        assert_eq!(fleet.try_commit(&make(room)).unwrap_err().kind, Exhausted);
        assert_eq!(fleet.commit(make(0)), Applied::Changed(0), "what exists can still be repeated");
    }
}

#[test]
fn an_entry_from_a_newer_version_stops_the_replica() {
    let mut state = State::default();
    let mut next_version = level(1).to_entry(START).unwrap();
    next_version[1] = 2;
    let mut next_level = level(1).to_entry(START).unwrap();
    *next_level.last_mut().unwrap() = 2;
    // Version 1, and an empty message with tag 99.
    let unknown_kind = vec![0x08, 1, 0x9a, 0x06, 0];
    for (entry, text) in [
        (next_version, "format version 2; upgrade"),
        (next_level, "feature level 2; upgrade"),
        (unknown_kind, "unknown command; upgrade"),
        (vec![0xff], "corrupt"),
    ] {
        let error = state.apply(&entry).unwrap_err().to_string();
        assert!(error.contains(text), "{error}");
    }
    assert_eq!(state, State::default());
}

#[test]
fn a_damaged_or_truncated_snapshot_never_loads() {
    let snapshot = populated().state.snapshot();
    for at in 0..snapshot.len() {
        let mut damaged = snapshot.clone();
        damaged[at] ^= 1;
        assert!(State::load(&damaged).is_err() && State::load(&snapshot[..at]).is_err(), "byte {at}");
    }
}
