//! Joining and removing by request.

use std::assert_matches;

use bigfleet_consensus::Error;

use crate::group::{Group, name};
use crate::journal::{eventually, until};

/// Starts a replica that joins only on request, and that is a group of its own with `bootstrap`.
async fn start_apart(group: &mut Group, ordinal: usize, id: &str, bootstrap: bool) {
    let mut config = group.config(ordinal);
    (config.id, config.bootstrap, config.join) = (id.to_owned(), bootstrap, Vec::new());
    group.start_with(ordinal, config).await;
}

#[tokio::test]
async fn a_group_of_one_grows_by_join_and_a_repeated_join_changes_nothing() {
    let mut group = Group::new(2).await;
    start_apart(&mut group, 0, &name(0), true).await;
    start_apart(&mut group, 1, &name(1), false).await;
    group.write(1).await;
    let join =
        async || group.ask(async |leader| leader.join(&name(1), group.raft_addr(1)).await).await.unwrap();

    join().await;
    group.converged(&[1]).await;
    let node_ids = || group.replica(0).status().members.iter().map(|m| m.node_id).collect::<Vec<_>>();
    let before = node_ids();
    join().await;

    assert_eq!(node_ids(), before);
}

#[tokio::test]
async fn join_refuses_a_wrong_address_a_taken_name_and_another_group() {
    let mut group = Group::new(4).await;
    start_apart(&mut group, 0, "first", true).await;
    start_apart(&mut group, 1, "first", false).await;
    start_apart(&mut group, 2, "other", true).await;
    until("both groups lead", || [0, 2].iter().all(|n| group.replica(*n).check_leader().is_ok())).await;
    let leader = group.replica(0);

    for (id, at, expected) in
        [("first", 1, "another replica named"), ("x", 1, "is first"), ("other", 2, "another cluster")]
    {
        let refusal = group.ask(async |_| leader.join(id, group.raft_addr(at)).await).await;
        assert_matches!(&refusal, Err(Error::Conflict(text)) if text.contains(expected));
    }
    assert_matches!(leader.join("absent", group.raft_addr(3)).await, Err(Error::Unavailable(_)));
    for (id, addr) in [("", group.raft_addr(1)), ("a\nb", group.raft_addr(1)), ("x", ""), ("x", ":7791")] {
        assert_matches!(leader.join(id, addr).await, Err(Error::Invalid(_)), "{id:?} {addr:?}");
    }
    assert_eq!(leader.status().members.len(), 1);
}

#[tokio::test]
async fn removal_keeps_a_quorum_and_the_last_voter() {
    let mut group = Group::of_three().await;
    group.stop(2).await;
    eventually("the leader sees that the replica is down", async || {
        (group.replica(group.leader().await).status().members[2].reachable == Some(false)).then_some(())
    })
    .await;
    let remove =
        async |group: &Group, n| group.ask(async |leader| leader.remove_member(&name(n), false).await).await;
    // A repeated request finds the member gone, and a new leader has not yet heard from its follower.
    let removed = async |group: &Group, n| {
        let gone = async || matches!(remove(group, n).await, Ok(()) | Err(Error::NotFound(_))).then_some(());
        eventually("the member is removed", gone).await;
    };

    assert_matches!(remove(&group, 1).await, Err(Error::Unsafe(_)));
    assert_matches!(remove(&group, 7).await, Err(Error::NotFound(_)));
    removed(&group, 2).await;
    group.converged(&[1]).await;

    let leader = group.leader().await;
    removed(&group, leader).await;
    until("the other replica leads alone", || group.replica(1 - leader).check_leader().is_ok()).await;
    group.stop(leader).await;
    assert_matches!(remove(&group, 1 - leader).await, Err(Error::Unsafe(_)));

    group.start_all([leader, 2]).await;
    group.write(2).await;
    group.converged(&[1, 2]).await;
}
