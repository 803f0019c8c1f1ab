//! Fail-over, partitions and leadership transfer.

use std::assert_matches;
use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_consensus::{Error, Leader, Leadership, NotLeader};

use crate::group::{Group, name};
use crate::journal::{PATIENCE, command, eventually, numbers, until};

#[tokio::test]
async fn a_follower_refuses_writes_and_names_the_leader() {
    let group = Group::of_three().await;
    eventually("the follower names the leader", async || {
        let leader = group.leader().await;
        let expected = Leader { name: name(leader), grpc_addr: group.grpc_addr(leader).to_owned() };
        let follower = group.replica((leader + 1) % 3);
        let refusal = follower.propose(command(1), Duration::from_secs(5)).await;
        let watched = follower.leadership().borrow().clone();
        (refusal == Err(Error::NotLeader(NotLeader { leader: Some(expected.clone()) }))
            && watched == Leadership::Following(expected))
        .then_some(())
    })
    .await;
}

#[tokio::test]
async fn killed_leaders_lose_no_write_and_no_term_has_two_leaders() {
    let mut group = Group::of_three().await;
    let mut leaders = BTreeMap::new();
    for number in 2..=6 {
        let (leader, term) = eventually("a leader is elected", async || {
            let leading = group.running().filter_map(|(n, replica)| Some((n, replica.check_leader().ok()?)));
            leading.inspect(|(n, term)| assert_eq!(leaders.entry(*term).or_insert(*n), n)).last()
        })
        .await;
        group.kill(leader);
        assert!(group.write(number).await.term > term);
        group.start_all([leader]).await;
    }
    group.converged(&[1, 2, 3, 4, 5, 6]).await;
    assert_eq!(leaders.len(), 5);
}

#[tokio::test]
async fn an_isolated_leader_stops_leading_before_its_successor_starts() {
    let group = Group::of_three().await;
    let (old, old_term) = eventually("the leader is isolated", async || {
        group.isolate(None);
        let old = group.leader().await;
        group.isolate(Some(old));
        Some((old, group.replica(old).check_leader().ok()?))
    })
    .await;

    let takeover = async {
        let successor =
            async || group.running().find_map(|(n, r)| r.check_leader().ok().filter(|_| n != old));
        let term = eventually("a successor is elected", successor).await;
        assert!(term > old_term);
        assert_eq!(group.replica(old).check_leader(), Err(NotLeader { leader: None }));
        until("the watch shows it", || *group.replica(old).leadership().borrow() == Leadership::Unknown)
            .await;
        group.write(2).await;
        group.isolate(None);
    };
    let (lost, ()) = tokio::join!(group.replica(old).propose(command(99), PATIENCE), takeover);

    assert_matches!(lost, Err(Error::NotLeader(_)));
    group.converged(&[1, 2]).await;
}

#[tokio::test]
async fn a_leader_that_shuts_down_hands_over_without_an_election_timeout() {
    let mut group = Group::new(3).await;
    group.start_all([0]).await;
    // Neither follower campaigns by itself while this test runs.
    group.election_timeout = Duration::from_secs(60);
    group.start_all([1, 2]).await;
    let term = group.write(1).await.term;
    group.converged(&[1]).await;
    until("a follower is known to be up", || {
        group.replica(0).status().members.iter().all(|member| member.reachable == Some(true))
    })
    .await;

    group.stop(0).await;

    let written = tokio::time::timeout(group.election_timeout, group.write(2)).await.unwrap();
    assert_eq!(written.term, term + 1);
    assert_eq!(numbers(group.replica(group.leader().await)), [1, 2]);
}

#[tokio::test]
async fn a_leader_keeps_its_lease_when_answers_take_longer_than_a_heartbeat_interval() {
    let mut group = Group::new(3).await;
    group.election_timeout = Duration::from_millis(1_000);
    group.start_all(0..3).await;
    group.write(1).await;
    group.delay_raft_calls(Duration::from_millis(210));

    // Outlasts the lease that the write earned, so that only heartbeats can have renewed it.
    tokio::time::sleep(group.election_timeout * 3 / 2).await;

    group.write(2).await;
}
