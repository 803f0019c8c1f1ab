//! The file in which a shard remembers used hosts for a provider that does not.

use bigfleet_proto::v1alpha1::{Machine, MachineState};
use bigfleet_shard::service::Shard;
use prometheus_client::registry::Registry;

use crate::shell_fake::{Fake, idle};
use crate::shell_flow::shard;
use crate::shell_operator::{Operator, pods};
use crate::shell_shard::{eventually, options, stop};

#[tokio::test(flavor = "multi_thread")]
async fn a_host_that_was_drained_before_a_restart_does_not_go_to_another_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let draining =
        Machine { state: MachineState::Draining.into(), cluster: "bank".to_owned(), ..idle("a-used") };
    let provider = Fake::with(vec![draining]).serve("127.0.0.1:0").await;
    let first = shard(dir.path(), provider.addr).await;
    let saved =
        eventually("the file", async || std::fs::read_to_string(dir.path().join("used-hosts.json")).ok())
            .await;
    assert_eq!(saved, r#"{"a-used":"bank"}"#);
    stop(first).await;

    let addr = provider.addr.to_string();
    drop(provider);
    let free = async || std::net::TcpListener::bind(&addr).ok().map(drop);
    eventually("the provider's port", free).await;
    let provider = Fake::with(vec![idle("a-used"), idle("b-new")]).serve(&addr).await;
    let second = shard(dir.path(), provider.addr).await;
    Operator::hello(second.grpc_addr(), "bank").await.rollup(Vec::new()).await;
    let mut sandbox = Operator::hello(second.grpc_addr(), "sandbox").await;
    sandbox.rollup(vec![pods(2)]).await;
    assert_eq!(sandbox.bootstrap_request().await.1, "b-new");
    stop(second).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_file_stops_the_start_and_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("used-hosts.json");
    std::fs::write(&path, r#"{"m":"#).unwrap();
    let error =
        Shard::start(options(dir.path(), "127.0.0.1:1"), Registry::default()).await.unwrap_err().to_string();
    assert!(error.contains("used-hosts.json") && error.contains("restore the file"), "{error}");
    assert_eq!(std::fs::read_to_string(&path).unwrap(), r#"{"m":"#);
}
