//! Records and answers of a provider over real gRPC, and what operators and metrics show of them.

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{Machine, MachineState};
use bigfleet_provider_kit::fakecloud::Latency;
use bigfleet_provider_kit::{Instance, Method};
use bigfleet_types::CapacityType;

use crate::shell_fake::{Asked, Fake, idle};
use crate::shell_flow::{cloud, cycles, host, shard, slot};
use crate::shell_operator::{Operator, pods};
use crate::shell_shard::{eventually, metric, options, ready, start, stop};

#[tokio::test(flavor = "multi_thread")]
async fn a_configured_machine_without_a_cluster_is_rejected_and_the_others_are_used() {
    let orphan = Machine { state: MachineState::Configured.into(), ..idle("orphan") };
    let provider = Fake::with(vec![orphan, idle("sound")]).serve("127.0.0.1:0").await;
    let dir = tempfile::tempdir().unwrap();
    let shard = shard(dir.path(), provider.addr).await;
    let mut operator = Operator::hello(shard.grpc_addr(), "a").await;
    operator.rollup(vec![pods(2)]).await;
    assert_eq!(operator.bootstrap_request().await.1, "sound");
    assert!(metric(&shard, "machines_rejected_total", &["structural"]).await >= 1.0);
    assert_eq!(metric(&shard, "inventory_machines", &[]).await, 1.0);
    stop(shard).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_machine_with_its_old_binding_is_usable_and_nothing_of_the_binding_returns() {
    const PRIORITY: &str = "bigfleet.lucy.sh/assigned-priority";
    let leftovers = [(PRIORITY, "999999"), ("example.com/old-note", "x")];
    let shard_metadata = leftovers.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let machine = Machine { cluster: "former".to_owned(), shard_metadata, ..idle("m") };
    let provider = Fake::with(vec![machine]).serve("127.0.0.1:0").await;
    let dir = tempfile::tempdir().unwrap();
    let shard = shard(dir.path(), provider.addr).await;
    for kind in ["unbound_cluster", "unbound_metadata"] {
        assert!(metric(&shard, "provider_contract_violations_total", &[kind]).await >= 1.0, "{kind}");
    }
    assert_eq!(metric(&shard, "machines_rejected_total", &[]).await, 0.0);

    let mut former = Operator::hello(shard.grpc_addr(), "former").await;
    let resync = |frame: &Payload| matches!(frame, Payload::Ack(ack) if ack.echo == "resync").then_some(());
    former.until("the end of the replay", resync).await;
    assert!(former.passed.iter().all(|frame| matches!(frame, Payload::Ack(_))), "{:?}", former.passed);

    let mut next = Operator::hello(shard.grpc_addr(), "next").await;
    next.rollup(vec![pods(2)]).await;
    let (request, _) = next.bootstrap_request().await;
    next.answer_bootstrap(request, b"join").await;
    let first_call = eventually("a call", async || provider.fake.asked().into_iter().next()).await;
    let Asked::Configure(configure) = first_call else { panic!("{first_call:?}") };
    assert_eq!((configure.cluster_id.as_str(), configure.shard_metadata[PRIORITY].as_str()), ("next", "100"));
    assert!(!configure.shard_metadata.contains_key("example.com/old-note"));
    stop(shard).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_without_delete_is_asked_once_and_its_machines_stay_usable() {
    let on_demand = |n| Instance {
        capacity_type: CapacityType::OnDemand,
        price_per_hour: 0.1,
        ..host(&format!("m-{n}"))
    };
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud((0..3).map(on_demand)).await);
    cloud.control().can_delete(false);
    let mut options = options(dir.path(), cloud.dial_addr());
    options.control.policy.on_demand_idle_hold = std::time::Duration::from_millis(50);
    options.control.execute_concurrency = 1;
    let shard = start(options).await;
    ready(&shard).await;
    let deletes = async || metric(&shard, "action_execute_outcomes_total", &["Delete"]).await;
    eventually("a Delete", async || (deletes().await > 0.0).then_some(())).await;
    cycles(shard.grpc_addr(), 2).await;
    assert_eq!(metric(&shard, "inventory_machines", &["Idle"]).await, 3.0);

    let mut operator = Operator::hello(shard.grpc_addr(), "a").await;
    operator.rollup(vec![pods(6)]).await;
    operator.work_until_all(3, MachineState::Configured, b"join").await;
    assert_eq!((deletes().await, metric(&shard, "idle_releases_total", &[]).await), (1.0, 0.0));
    stop(shard).await;
    cloud.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_calls_on_different_machines_are_never_fenced_in_whatever_order_they_arrive() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud((0..256).map(|n| slot(&format!("s-{n}")))).await);
    for method in [Method::Create, Method::Configure] {
        // The provider checks a call's token after this delay, so sequence numbers reach it out of order.
        cloud.control().set_rpc_latency(method, Some(Latency { min_ms: 0, max_ms: 100 }));
    }
    let mut options = options(dir.path(), cloud.dial_addr());
    options.control.execute_concurrency = 256;
    let shard = start(options).await;
    ready(&shard).await;
    let mut operator = Operator::hello(shard.grpc_addr(), "a").await;
    operator.rollup(vec![pods(2 * 256)]).await;
    operator.work_until_all(256, MachineState::Configured, b"join").await;
    assert_eq!(metric(&shard, "action_execute_outcomes_total", &["fenced"]).await, 0.0);
    assert_eq!(
        [Method::Create, Method::Configure].map(|method| cloud.control().total_calls(method)),
        [256; 2]
    );
    stop(shard).await;
    cloud.shutdown().await.unwrap();
}
