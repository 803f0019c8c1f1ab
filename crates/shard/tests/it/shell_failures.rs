//! The core's failure tests, repeated through the whole shard against the fake cloud's fault injection.

use bigfleet_proto::v1alpha1::MachineState as Wire;
use bigfleet_proto::v1alpha1::shard_message::Payload as Heard;
use bigfleet_provider_kit::Method;
use bigfleet_provider_kit::fakecloud::{self, Corruption, ListFault};
use bigfleet_shard::service::{Handle, Shard};
use bigfleet_types::MachineState;
use prometheus_client::registry::Registry;

use crate::shell_flow::{all_in, cloud, count, cycles, host, hosts, rows, slot};
use crate::shell_logs;
use crate::shell_operator::Operator;
use crate::shell_shard::{eventually, metric, options, ready, stop};

struct Fixture {
    cloud: fakecloud::Handle,
    shard: Handle,
    operator: Operator,
    _dir: tempfile::TempDir,
}

async fn start(
    cluster: &str,
    machines: impl IntoIterator<Item = bigfleet_provider_kit::Instance>,
) -> Fixture {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(machines).await);
    // A corrupted record or List does not change the revision, so only full Lists show it.
    let mut options = options(dir.path(), cloud.dial_addr());
    options.control.incremental_reconcile = false;
    let shard = Shard::start(options, Registry::default()).await.unwrap();
    ready(&shard).await;
    let operator = Operator::hello(shard.grpc_addr(), cluster).await;
    Fixture { cloud, shard, operator, _dir: dir }
}

impl Fixture {
    fn calls(&self, method: Method) -> u64 {
        self.cloud.control().total_calls(method)
    }

    async fn metric(&self, name: &str, labels: &[&str]) -> f64 {
        metric(&self.shard, name, labels).await
    }

    async fn cycles(&self, n: i64) {
        cycles(self.shard.grpc_addr(), n).await;
    }

    async fn stop(self) {
        stop(self.shard).await;
        self.cloud.shutdown().await.unwrap();
    }
}

/// Fails with this mutation: treat a silent Configure as not done: another machine is taken.
#[tokio::test(flavor = "multi_thread")]
async fn a_configure_whose_ack_is_lost_takes_no_second_machine() {
    let mut fixture = start("configure-ack", hosts(3)).await;
    for n in 0..3 {
        fixture.cloud.control().drop_next_answer(&format!("m-{n:02}"), Method::Configure);
    }
    fixture.operator.rollup(rows(1)).await;
    fixture.operator.work_until_all(1, Wire::Configured, b"blob").await;
    fixture.cycles(3).await;
    assert_eq!(fixture.calls(Method::Configure), 1, "no second machine");
    assert_eq!(count(&fixture.cloud, MachineState::Configured).await, 1);
    fixture.stop().await;
}

/// Fails with this mutation: treat an unanswered Create as not done: a second machine is bought.
#[tokio::test(flavor = "multi_thread")]
async fn a_create_whose_ack_is_lost_buys_no_second_machine() {
    let mut fixture = start("create-ack", (0..3).map(|n| slot(&format!("s-{n}")))).await;
    for n in 0..3 {
        fixture.cloud.control().drop_next_answer(&format!("s-{n}"), Method::Create);
    }
    fixture.operator.rollup(rows(1)).await;
    fixture.operator.work_until_all(1, Wire::Configured, b"blob").await;
    fixture.cycles(3).await;
    assert_eq!((fixture.calls(Method::Create), fixture.calls(Method::Configure)), (1, 1));
    assert_eq!(count(&fixture.cloud, MachineState::Speculative).await, 2);
    fixture.stop().await;
}

/// Fails with this mutation: accept commanded edges only: the Failed machine stays credited.
#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_spot_machine_is_replaced() {
    let mut fixture = start("spot", hosts(2)).await;
    fixture.operator.rollup(rows(1)).await;
    let lost = fixture.operator.work_until_all(1, Wire::Configured, b"blob").await.remove(0);
    assert!(fixture.cloud.control().fail_machine(&lost, "reclaimed").await.unwrap());
    let told = |heard: &Heard| match heard {
        Heard::NodeStateUpdate(u) if u.state() == Wire::Failed => {
            Some((u.machine_id.clone(), u.last_error.clone()))
        }
        _ => None,
    };
    let (machine, error) = fixture.operator.work_until("FAILED", b"blob", told).await;
    assert_eq!((machine, error.contains("reclaimed")), (lost.clone(), true), "{error}");
    let other = fixture.operator.work_until_all(1, Wire::Configured, b"blob").await.remove(0);
    assert_ne!(other, lost);
    fixture.cycles(3).await;
    assert_eq!(fixture.cloud.control().calls(Method::Drain, &lost), 0);
    assert_eq!(fixture.cloud.control().calls(Method::Delete, &lost), 0);
    fixture.stop().await;
}

/// Fails with this mutation: accept the first empty List, so everything is removed and bought again.
#[tokio::test(flavor = "multi_thread")]
async fn an_empty_list_does_not_remove_the_fleet_at_once() {
    shell_logs::keep();
    let mut fixture = start("empty-list", hosts(23)).await;
    fixture.operator.rollup(rows(2)).await;
    fixture.operator.work_until_all(2, Wire::Configured, b"blob").await;
    // The first empty List starts the quarantine. Three would be accepted, so clear the fault as soon as it
    // shows.
    fixture.cloud.control().spoil_list(Some(ListFault::Empty));
    eventually("the quarantine", async || {
        (fixture.metric("removals_quarantined", &[]).await > 0.5).then_some(())
    })
    .await;
    fixture.cloud.control().spoil_list(None);
    eventually("its end", async || (fixture.metric("removals_quarantined", &[]).await < 0.5).then_some(()))
        .await;
    fixture.cycles(2).await;
    assert!(!shell_logs::with(&["ERROR", "many machines are missing", "inventory=23"]).is_empty());
    assert_eq!(fixture.metric("inventory_machines", &[]).await.round(), 23.0);
    assert_eq!((fixture.calls(Method::Configure), fixture.calls(Method::Drain)), (2, 0));
    fixture.stop().await;
}

/// Fails with this mutation: count only accepted records as seen: the refused machines are removed.
#[tokio::test(flavor = "multi_thread")]
async fn invalid_records_remove_no_configured_machine() {
    let mut fixture = start("bad-records", hosts(6)).await;
    fixture.operator.rollup(rows(5)).await;
    let bound = fixture.operator.work_until_all(5, Wire::Configured, b"blob").await;
    let spoilt = [
        Corruption::Price(-1.0),
        Corruption::Price(f64::NAN),
        Corruption::Probability(1.7),
        Corruption::State(99),
        Corruption::EmptyId,
    ];
    for (machine, corruption) in bound.iter().zip(spoilt) {
        fixture.cloud.control().corrupt(machine, Some(corruption));
    }
    for (reason, at_least) in [("price", 2.0), ("interruption_probability", 1.0), ("structural", 1.0)] {
        let enough = async || {
            (fixture.metric("machines_rejected_total", &[reason]).await > at_least - 0.5).then_some(())
        };
        eventually(reason, enough).await;
    }
    fixture.cycles(3).await;
    assert_eq!((fixture.calls(Method::Configure), fixture.calls(Method::Drain)), (5, 0));
    assert_eq!(fixture.metric("inventory_machines", &["Configured"]).await, 5.0, "none is removed");
    fixture.stop().await;
}

/// Fails with this mutation: latch at the first fenced machine: one mistake of the provider stops the shard.
#[tokio::test(flavor = "multi_thread")]
async fn one_fenced_machine_does_not_stop_the_shard() {
    let mut fixture = start("one-fenced", hosts(3)).await;
    fixture.cloud.control().misuse_failed_precondition("m-00", true);
    fixture.operator.rollup(rows(2)).await;
    fixture.operator.work_until_all(2, Wire::Configured, b"blob").await;
    fixture.cycles(3).await;
    assert_eq!(fixture.cloud.control().state("m-00"), Some(MachineState::Idle));
    assert_eq!(fixture.metric("self_fenced", &[]).await.round(), 0.0);
    let fenced = fixture.metric("action_execute_outcomes_total", &["Bootstrap", "fenced"]).await;
    assert_eq!((fenced.round(), fixture.cloud.control().calls(Method::Configure, "m-00")), (1.0, 1));
    fixture.stop().await;
}

/// Fails with this mutation: leave Instructed Reclaims to their time-out when the session ends: the provider
/// is told to drain.
#[tokio::test(flavor = "multi_thread")]
async fn reclaim_waits_for_its_operator() {
    let mut fixture = start("reclaim", [host("m-00"), host("m-01")]).await;
    fixture.operator.rollup(rows(2)).await;
    fixture.operator.work_until_all(2, Wire::Configured, b"blob").await;
    fixture.operator.rollup(rows(1)).await;
    let told = |heard: &Heard| matches!(heard, Heard::ReclaimInstruction(_)).then_some(());
    fixture.operator.until("an instruction", told).await;
    let Fixture { cloud, shard, operator, _dir } = fixture;
    drop(operator);
    let deferred = async || {
        let outcomes = metric(&shard, "action_execute_outcomes_total", &["Reclaim", "no_session"]).await;
        (outcomes > 0.5).then_some(())
    };
    eventually("the Reclaim to be put off", deferred).await;
    cycles(shard.grpc_addr(), 3).await;
    assert_eq!(cloud.control().total_calls(Method::Drain), 0);
    let mut operator = Operator::hello(shard.grpc_addr(), "reclaim").await;
    let work = operator.work_until("nothing, for ever", b"blob", |_| None::<()>);
    tokio::select! {
        () = work => unreachable!(),
        () = all_in(&cloud, MachineState::Idle, 1) => {}
    }
    assert_eq!(cloud.control().total_calls(Method::Drain), 1);
    stop(shard).await;
    cloud.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_machine_is_released_through_the_provider_and_its_slot_is_free_again() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud([slot("s-0")]).await);
    let mut options = options(dir.path(), cloud.dial_addr());
    options.control.release_failed_after = Some(std::time::Duration::from_millis(100));
    // An operator with aggregate roll-ups gets this long to empty the node.
    options.control.policy.reclaim_grace = std::time::Duration::from_secs(1);
    let shard = Shard::start(options, Registry::default()).await.unwrap();
    ready(&shard).await;
    let operator = Operator::hello(shard.grpc_addr(), "release").await;
    let mut fixture = Fixture { cloud, shard, operator, _dir: dir };
    fixture.operator.rollup(rows(1)).await;
    fixture.operator.work_until_all(1, Wire::Configured, b"blob").await;
    fixture.cloud.control().lose_host("s-0", "host gone").await.unwrap();
    fixture.operator.work_until_all(1, Wire::Failed, b"blob").await;
    fixture.operator.work_until_all(1, Wire::Configured, b"blob").await;
    let actions = fixture.cloud.control().actions("s-0");
    assert_eq!((actions.create, actions.delete), (2, 1));
    fixture.stop().await;
}
