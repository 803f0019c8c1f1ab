//! Sessions at their limits: the largest roll-ups, and operators that stop reading.

use std::time::Duration;

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator as Match;
use bigfleet_proto::v1alpha1::operator_message::Payload as Request;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, Machine, MachineState, NodeSelectorRequirement,
};
use bigfleet_shard::service::Shard;
use prometheus_client::registry::Registry;
use prost::Message as _;
use tonic::Code;

use crate::shell_fake::{Fake, idle};
use crate::shell_flow::shard;
use crate::shell_operator::{Operator, hello, pods};
use crate::shell_shard::{eventually, metric, options, ready, stop};

const LARGE_TIMESTAMP: i64 = 1_000;

/// A roll-up of 60 MiB. Its large rows are equal, so they merge into one and only the decoding is expensive.
fn large_rollup(cluster: &str) -> ClusterCapacityNeeds {
    let values = (0..256).map(|n| format!("{n:063}")).collect();
    let requirement =
        NodeSelectorRequirement { key: "example.com/rack".to_owned(), operator: Match::In.into(), values };
    let row = CapacityNeed { requirements: vec![requirement], ..pods(1) };
    let mut needs = vec![row.clone(); (60 << 20) / row.encoded_len()];
    needs.push(pods(2));
    ClusterCapacityNeeds {
        cluster_id: cluster.to_owned(),
        timestamp_unix_nanos: LARGE_TIMESTAMP,
        needs,
        ..Default::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollup_of_60_mib_is_accepted_and_bootstrap_responses_overtake_it() {
    let provider = Fake::with(vec![idle("m-1"), idle("m-2")]).serve("127.0.0.1:0").await;
    let dir = tempfile::tempdir().unwrap();
    let shard = shard(dir.path(), provider.addr).await;
    let rollup = large_rollup("large");
    let mut large = Operator::hello(shard.grpc_addr(), "large").await;
    let mut other = Operator::hello(shard.grpc_addr(), "other").await;
    let mut requests = Vec::new();
    for operator in [&mut large, &mut other] {
        operator.rollup(vec![pods(2)]).await;
        requests.push(operator.bootstrap_request().await.0);
    }

    // The first response follows the roll-up on its stream, so from its Configure on the roll-up is in the shard.
    large.say(Request::Rollup(rollup)).await;
    for (calls, (operator, request)) in (1..).zip([&large, &other].into_iter().zip(requests)) {
        operator.answer_bootstrap(request, b"join").await;
        eventually("a Configure", async || (provider.fake.asked().len() >= calls).then_some(())).await;
    }
    // Acknowledgements keep their order, so this one marks the moment.
    large.say(Request::Hello(hello("large", "v1alpha1"))).await;
    let mut acks = Vec::new();
    for _ in 0..2 {
        let ack = large.until("an acknowledgement", |frame| match frame {
            Payload::Ack(ack) if ack.echo != "resync" => {
                Some((ack.echo.clone(), ack.rollup_timestamp_unix_nanos, ack.reason.clone()))
            }
            _ => None,
        });
        acks.push(ack.await);
    }
    assert_eq!(
        acks,
        [("hello".to_owned(), 0, String::new()), ("rollup".to_owned(), LARGE_TIMESTAMP, String::new())]
    );
    eventually("its demand", async || (metric(&shard, "demand_rows", &[]).await == 3.0).then_some(())).await;
    stop(shard).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_that_is_not_read_is_closed_and_the_next_one_gets_every_machine() {
    // About 10 MB of node states, more than the transport buffers.
    const MACHINES: usize = 600;
    let machine = |n| Machine {
        state: MachineState::Configured.into(),
        cluster: "asleep".to_owned(),
        labels: (0..60).map(|label| (format!("label-{label}"), "x".repeat(250))).collect(),
        ..idle(&format!("m-{n}"))
    };
    let provider = Fake::with((0..MACHINES).map(machine).collect()).serve("127.0.0.1:0").await;
    let dir = tempfile::tempdir().unwrap();
    let mut options = options(dir.path(), provider.addr);
    // One List of this size is enough.
    options.control.cycle_interval = Duration::from_secs(600);
    assert_eq!(options.unread_timeout, Duration::from_secs(60));
    options.unread_timeout = Duration::from_secs(2);
    let shard = Shard::start(options, Registry::default()).await.unwrap();
    ready(&shard).await;

    let mut awake = Operator::hello(shard.grpc_addr(), "awake").await;
    let asleep = Operator::hello(shard.grpc_addr(), "asleep").await;
    let closed = async || metric(&shard, "session_lifecycle_total", &["removed"]).await;
    eventually("the session's end", async || (closed().await > 0.0).then_some(())).await;
    let (code, message) = asleep.end().await;
    assert_eq!(
        (code, message.as_str()),
        (Code::ResourceExhausted, "nothing was read from the session for 2 s")
    );
    assert_eq!(awake.rollup(vec![pods(1)]).await.echo, "rollup", "a session with nothing to read stays");

    Operator::hello(shard.grpc_addr(), "asleep").await.until_state(MACHINES, MachineState::Configured).await;
    stop(shard).await;
}
