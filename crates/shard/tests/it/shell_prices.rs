//! Price lists over gRPC, with operators that do not read them or keep reconnecting.

use bigfleet_proto::v1alpha1::operator_message::Payload as Said;
use bigfleet_proto::v1alpha1::shard_message::Payload as Heard;
use bigfleet_proto::v1alpha1::{ClusterCapacityNeeds, Machine, NodeReport};

use crate::core_reporter::listed;
use crate::shell_fake::{Fake, idle};
use crate::shell_flow::shard;
use crate::shell_operator::Operator;
use crate::shell_shard::stop;

const TYPES: usize = 1_000;

fn asking() -> ClusterCapacityNeeds {
    let report = NodeReport {
        want_prices: true,
        accepts_price_changes: true,
        catalogue_keys: vec!["example.com/note".to_owned()],
        ..NodeReport::default()
    };
    ClusterCapacityNeeds { placement: true, node_report: Some(report), ..ClusterCapacityNeeds::default() }
}

async fn offerings(operator: &mut Operator) -> usize {
    let count = |heard: &Heard| match heard {
        Heard::PriceList(list) => Some(list.offerings.len()),
        _ => None,
    };
    match operator.passed.iter().find_map(count) {
        Some(count) => count,
        None => operator.until("a price list", count).await,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_that_do_not_read_or_keep_reconnecting_hold_up_no_other() {
    let machine = |n| Machine {
        instance_type: format!("type-{n}"),
        labels: [("example.com/note".to_owned(), format!("{n:063}"))].into(),
        ..idle(&format!("m-{n}"))
    };
    let provider = Fake::with((0..TYPES).map(machine).collect()).serve("127.0.0.1:0").await;
    let dir = tempfile::tempdir().unwrap();
    let shard = shard(dir.path(), provider.addr).await;
    let mut slow = Operator::hello(shard.grpc_addr(), "slow").await;
    slow.say(Said::Rollup(ClusterCapacityNeeds { cluster_id: "slow".to_owned(), ..asking() })).await;
    let addr = shard.grpc_addr();
    let reconnecting = tokio::spawn(async move {
        loop {
            Operator::hello(addr, "reconnecting").await.send(asking()).await;
        }
    });

    let mut other = Operator::hello(addr, "other").await;
    let (cluster_id, needs) = ("other".to_owned(), vec![listed(0, &[(1, 1)])]);
    other.say(Said::Rollup(ClusterCapacityNeeds { cluster_id, needs, ..asking() })).await;
    other.bootstrap_request().await;
    assert_eq!((offerings(&mut other).await, offerings(&mut slow).await), (TYPES, TYPES));
    assert!(!reconnecting.is_finished());
    reconnecting.abort();
    stop(shard).await;
}
