//! Delta Lists from the kit's cloud, over real gRPC.

use bigfleet_shard::service::Handle;

use crate::shell_flow::{cloud, host, hosts, shard};
use crate::shell_shard::{eventually, metric, stop};

async fn reaches(shard: &Handle, name: &str, labels: &[&str], value: f64) {
    let what = format!("{name} {labels:?} = {value}");
    eventually(&what, async || ((metric(shard, name, labels).await - value).abs() < 1e-6).then_some(()))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn additions_changes_and_removals_arrive_without_a_full_list() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(hosts(20)).await);
    let (shard, control) = (shard(dir.path(), cloud.dial_addr()).await, cloud.control());
    control.add(host("new-1")).await.unwrap();
    control.add(host("new-2")).await.unwrap();
    control.remove_machine("m-03").await.unwrap();
    control.fail_machine("m-04", "broken").await.unwrap();
    control.edit("m-05", |machine| machine.price_per_hour = 2.5).await.unwrap();
    reaches(&shard, "capacity_dollars_per_hour", &[], 2.5).await;
    reaches(&shard, "inventory_machines", &["Idle"], 20.0).await;
    reaches(&shard, "inventory_machines", &["Failed"], 1.0).await;
    reaches(&shard, "lists_total", &["full"], 1.0).await;
    stop(shard).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_removed_ids_need_three_full_lists_that_agree() {
    let slots = (0..20).map(|n| crate::shell_flow::slot(&format!("s-{n:02}")));
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(hosts(3).chain(slots)).await);
    let shard = shard(dir.path(), cloud.dial_addr()).await;
    assert_eq!(cloud.control().shed_speculative(1.0).await.unwrap(), 20);
    reaches(&shard, "inventory_machines", &[], 3.0).await;
    assert!(metric(&shard, "lists_total", &["full"]).await >= 4.0);
    stop(shard).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_list_is_followed_by_a_full_one() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(hosts(3)).await);
    let shard = shard(dir.path(), cloud.dial_addr()).await;
    cloud.control().break_provider();
    let unavailable =
        async || metric(&shard, "provider_rpc_duration_seconds_count", &["List", "UNAVAILABLE"]).await;
    eventually("a failed List", async || (unavailable().await > 0.5).then_some(())).await;
    cloud.control().heal();
    reaches(&shard, "lists_total", &["full"], 2.0).await;
    stop(shard).await;
}
