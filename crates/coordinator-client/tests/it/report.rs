//! The report loop from a shard to the leader and back.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bigfleet_coordinator_client::{Client, ReportMetrics, ReportingShard, report_forever};
use bigfleet_proto::v1alpha1::{ReportAck, ShardReport};
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tonic::Code;

use crate::replica::{Replica, Role, TIMEOUT};

type Answers = Vec<(i64, ReportAck)>;

struct Shard {
    cycle: AtomicI64,
    answers: watch::Sender<Answers>,
}

impl ReportingShard for Shard {
    async fn report(&self) -> Option<ShardReport> {
        Some(ShardReport { cycle: self.cycle.fetch_add(1, Ordering::Relaxed), ..ShardReport::default() })
    }

    async fn answer(&self, cycle: i64, answer: ReportAck) {
        self.answers.send_modify(|answers| answers.push((cycle, answer)));
    }

    async fn news(&self) {
        std::future::pending().await
    }
}

fn start(addresses: &str) -> (watch::Receiver<Answers>, ReportMetrics) {
    let ((answers, received), metrics) = (watch::channel(Vec::new()), ReportMetrics::default());
    let (client, shard) = (Client::new(addresses).unwrap(), Shard { cycle: AtomicI64::new(1), answers });
    tokio::spawn(report_forever(client, shard, Duration::from_millis(20), metrics.clone()));
    (received, metrics)
}

async fn wait_for(answers: &mut watch::Receiver<Answers>, wanted: impl Fn(&ReportAck) -> bool) -> i64 {
    let find = |answers: &Answers| answers.iter().find(|(_, answer)| wanted(answer)).map(|(cycle, _)| *cycle);
    let answers = tokio::time::timeout(TIMEOUT, answers.wait_for(|answers| find(answers).is_some())).await;
    find(&answers.unwrap().unwrap()).unwrap()
}

#[tokio::test]
async fn reports_go_on_across_a_change_of_leader_and_are_counted() {
    let (first, second) = (Replica::start(Role::Leader(1)).await, Replica::start(Role::Silent).await);
    let (mut answers, metrics) = start(&format!("{},{}", first.address, second.address));
    let early = wait_for(&mut answers, |answer| answer.coordinator_term == 1).await;
    drop(first);
    second.set_role(Role::Leader(2));
    assert!(wait_for(&mut answers, |answer| answer.coordinator_term == 2).await > early);
    assert!(metrics.accepted.get() >= 2 && metrics.last_success.get() > 0);

    let (mut registry, mut page) = (Registry::default(), String::new());
    metrics.register(&mut registry);
    prometheus_client::encoding::text::encode(&mut page, &registry).unwrap();
    for name in ["reports_total", "report_failures_total", "last_report_timestamp_seconds"] {
        assert!(page.contains(&format!("\nbigfleet_shard_coordinator_{name} ")), "{page}");
    }
}

#[tokio::test]
async fn refused_and_unacknowledged_reports_count_as_failures_and_do_not_end_the_loop() {
    let replica = Replica::start(Role::Failing(Code::InvalidArgument)).await;
    let (mut answers, metrics) = start(&replica.address.to_string());
    replica.wait_for_requests(2).await;
    assert!(answers.borrow().is_empty());
    replica.set_role(Role::Superseding);
    let cycle = wait_for(&mut answers, |answer| !answer.acknowledged).await;
    assert!(cycle >= 3 && metrics.failures.get() >= cycle.cast_unsigned());
    assert_eq!((metrics.accepted.get(), metrics.last_success.get()), (0, 0));
    replica.set_role(Role::Leader(1));
    wait_for(&mut answers, |answer| answer.acknowledged).await;
}
