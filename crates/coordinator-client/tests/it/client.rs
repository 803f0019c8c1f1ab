//! Finding and following the leader.

use std::assert_matches;
use std::net::SocketAddr;
use std::time::Duration;

use bigfleet_coordinator_client::{CallError, Client, coordinator};
use bigfleet_proto::v1alpha1::ShardReport;
use tokio::net::{TcpListener, TcpSocket};
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::replica::{Replica, Role, TIMEOUT};

fn client(addresses: &[SocketAddr]) -> Client {
    Client::new(&Vec::from_iter(addresses.iter().map(ToString::to_string)).join(", ")).unwrap()
}

async fn epoch(channel: Channel) -> Result<Response<i64>, Status> {
    let answer = coordinator(channel).report_shard(ShardReport::default()).await?;
    Ok(answer.map(|answer| answer.coordinator_term))
}

/// An address at which connections are refused while the socket lives.
fn refusing() -> (SocketAddr, TcpSocket) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    (socket.local_addr().unwrap(), socket)
}

#[tokio::test]
async fn a_follower_leads_to_the_leader_which_is_then_called_first() {
    let leader = Replica::start(Role::Leader(3)).await;
    let follower = Replica::start(Role::Follower(format!("localhost:{}", leader.address.port()))).await;
    let client = Client::new(&format!("dns:///localhost:{}", follower.address.port())).unwrap();
    assert_eq!(client.call(TIMEOUT, epoch).await.unwrap(), 3);
    assert_eq!(client.leader(), Some(leader.address));
    // Only a client that remembers the leader can find it now.
    drop(follower);
    assert_eq!(client.call(TIMEOUT, epoch).await.unwrap(), 3);
}

#[tokio::test]
async fn replicas_that_are_down_silent_failing_or_no_coordinator_are_passed_over() {
    let (down, _socket) = refusing();
    let black_hole = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut addresses = vec![down, black_hole.local_addr().unwrap()];
    let mut replicas = Vec::new();
    for role in [
        Role::Failing(Code::Unavailable),
        Role::Failing(Code::DeadlineExceeded),
        Role::Failing(Code::Unimplemented),
        Role::Follower(black_hole.local_addr().unwrap().to_string()),
        Role::Follower("no address".to_owned()),
        Role::Leader(5),
    ] {
        replicas.push(Replica::start(role).await);
    }
    addresses.extend(replicas.iter().map(|replica| replica.address));
    assert_eq!(client(&addresses).call(TIMEOUT, epoch).await.unwrap(), 5);
}

#[tokio::test]
async fn the_next_leader_is_found_when_the_last_one_falls_silent_or_dies() {
    let (first, second) = (Replica::start(Role::Leader(1)).await, Replica::start(Role::Silent).await);
    let client = client(&[first.address, second.address]);
    assert_eq!(client.call(TIMEOUT, epoch).await.unwrap(), 1);
    first.set_role(Role::Silent);
    second.set_role(Role::Leader(2));
    assert_eq!(client.call(TIMEOUT, epoch).await.unwrap(), 2);

    second.set_role(Role::Silent);
    let before = second.requests();
    let dies_during_the_call = async {
        second.wait_for_requests(before + 1).await;
        drop(second);
        first.set_role(Role::Leader(3));
    };
    assert_eq!(tokio::join!(client.call(TIMEOUT, epoch), dies_during_the_call).0.unwrap(), 3);
}

#[tokio::test]
async fn a_slow_leader_is_waited_for_and_gets_the_request_once() {
    let leader = Replica::start(Role::Silent).await;
    let follower = Replica::start(Role::Follower(leader.address.to_string())).await;
    let answers_late = async {
        follower.wait_for_requests(2).await;
        leader.set_role(Role::Leader(1));
    };
    let client = client(&[leader.address, follower.address]);
    assert_eq!(tokio::join!(client.call(TIMEOUT, epoch), answers_late).0.unwrap(), 1);
    assert_eq!(leader.requests(), 1);
}

#[tokio::test]
async fn a_call_outlasts_an_election_in_which_replicas_name_each_other() {
    let first = Replica::start(Role::Silent).await;
    let second = Replica::start(Role::Follower(first.address.to_string())).await;
    first.set_role(Role::Follower(second.address.to_string()));
    let election = async {
        second.wait_for_requests(3).await;
        second.set_role(Role::Leader(9));
    };
    let client = client(&[first.address]);
    assert_eq!(tokio::join!(client.call(TIMEOUT, epoch), election).0.unwrap(), 9);
}

#[tokio::test]
async fn without_a_leader_the_call_backs_off_and_ends_with_every_address_and_its_problem() {
    let ((down, _socket), follower) = (refusing(), Replica::start(Role::Follower(String::new())).await);
    let client = client(&[down, follower.address]);
    let deadline_passes = async {
        follower.wait_for_requests(3).await;
        tokio::time::pause();
    };
    let error = tokio::join!(client.call(TIMEOUT, epoch), deadline_passes).0.unwrap_err().to_string();
    assert!(error.starts_with("no coordinator leader answered within 2m ("), "{error}");
    assert!(error.contains(&format!("{down}: Connection refused")), "{error}");
    assert!(
        error.contains(&format!("{}: not the leader, and knows of no leader", follower.address)),
        "{error}"
    );
    // Pauses of at least 0.1 s for 3 s, five that grow, then at least 2.5 s each.
    assert!(follower.requests() <= 1 + 30 + 5 + 48, "{}", follower.requests());
}

#[tokio::test]
async fn a_refusal_is_final_and_names_the_replica() {
    for code in [Code::NotFound, Code::Aborted, Code::Unimplemented] {
        let replica = Replica::start(Role::Failing(code)).await;
        let error = client(&[replica.address]).call(TIMEOUT, epoch).await.unwrap_err();
        assert_eq!(error.to_string(), format!("coordinator {} refused: as scripted", replica.address));
        assert_matches!(error, CallError::Refused { status, .. } if status.code() == code);
        assert_eq!(replica.requests(), 1);
    }
}

#[tokio::test]
async fn every_replica_can_be_asked_for_its_own_answer() {
    let ((down, _socket), leader) = (refusing(), Replica::start(Role::Leader(4)).await);
    let client = Client::new(&format!("{down},localhost:{}", leader.address.port())).unwrap();
    let answers = client.call_each(TIMEOUT, epoch).await;
    assert_eq!(answers[&leader.address.to_string()], Ok(4));
    assert!(answers[&down.to_string()].as_ref().unwrap_err().starts_with("Connection refused"));

    leader.set_role(Role::Silent);
    let answers = client.call_each(Duration::from_millis(100), epoch).await;
    assert!(answers.values().any(|answer| *answer == Err("no answer".to_owned())), "{answers:?}");
}

#[tokio::test]
async fn a_list_with_a_bad_item_is_refused_by_that_item() {
    for (list, item) in [("a:1,b", "\"b\""), ("a:1,,b:2", "\"\""), ("", "\"\""), ("https://a:1", "https")] {
        let error = Client::new(list).unwrap_err().to_string();
        assert!(error.contains(item), "{list}: {error}");
    }
}
