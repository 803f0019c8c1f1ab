//! A shard or the coordinator loses its disk.

use serde_json::Value;

use super::fleet::{Fleet, NO_REBALANCING, Supply, need};
use crate::ctl::assert_has;
use crate::process::eventually;

const FAST_REBALANCING: &[&str] = &[
    "--rebalance-interval=500ms",
    "--rebalance-grace=1s",
    "--rebalance-min-age=1s",
    "--rebalance-cooldown=2s",
];

fn save_backup(fleet: &Fleet) {
    fleet.coordinator.ctl(0, &format!("snapshot save {}", fleet.path("backup.tar")));
}

fn restore(fleet: &mut Fleet) {
    let backup = fleet.path("backup.tar");
    fleet.coordinator.restore(&backup);
    eventually("both shards report", || {
        let has_reported = |row: &Value| row["reported"] == true;
        fleet.coordinator.json("list-assignment-drift").as_array()?.iter().all(has_reported).then_some(())
    });
}

#[test]
fn shards_keep_their_assignments_and_serve_demand_beside_an_empty_coordinator() {
    let mut fleet = Fleet::start(Supply::Cloud, &[("a", 20), ("b", 20)], NO_REBALANCING);
    let shards = fleet.two_shards(10);
    fleet.coordinator.kill_all();
    std::fs::remove_dir_all(fleet.coordinator.data_dir(0)).unwrap();
    fleet.coordinator.start_all();
    fleet.coordinator.leader();
    for shard in &shards {
        shard.wait_for_more("coordinator_report_failures_total", 2.0);
        assert_eq!(shard.holds(), (1.0, 10.0));
    }
    let _web = fleet.cluster(&shards[0], "web", 5, 1000);
    fleet.served("web", 5);
}

#[test]
fn after_a_disk_loss_the_quota_counts_machines_of_clusters_that_have_not_reported() {
    let fleet = Fleet::start(Supply::Cloud, &[("a", 40), ("b", 20)], NO_REBALANCING);
    let [mut a, _b] = fleet.two_shards(10);
    let web = fleet.cluster(&a, "web", 10, 1000);
    fleet.served("web", 10);
    let _batch = fleet.cluster(&a, "batch", 10, 1000);
    drop(web);
    a.restart_with_an_empty_disk();
    a.wait_until_it_holds(1, 10);
    a.wait_for("active_sessions", 1);
    a.run_some_cycles();
    assert_eq!(fleet.bought("ab"), 10);

    let _web = fleet.cluster(&a, "web", 10, 1000);
    fleet.set_quota(20, 10);
    fleet.served("batch", 10);
    assert_eq!(fleet.bought("ab"), 20);
}

#[test]
fn a_first_shard_that_loses_its_disk_during_an_outage_takes_nothing_of_the_other_shard() {
    let mut fleet = Fleet::start(Supply::Cloud, &[("a", 10), ("b", 30)], NO_REBALANCING);
    let b = fleet.shard("shard-b", &[]);
    fleet.link.retain(|flag| flag != "--require-assignment");
    let mut shards = [fleet.shard("shard-a", &[]), b];
    fleet.divide(&shards, 0);
    let a = &mut shards[0];
    let web = fleet.cluster(a, "web", 5, 1000);
    fleet.served("web", 5);
    fleet.coordinator.kill_all();
    a.restart_with_an_empty_disk();
    web.ask_for(&[need(40, 1000)]);
    a.wait_for("active_sessions", 1);
    a.run_some_cycles();
    assert_eq!((fleet.bought("ab"), a.metric("recovering")), (5, 1.0));

    fleet.coordinator.start_all();
    fleet.served("web", 10);
    a.run_some_cycles();
    assert_eq!((fleet.bought("a"), fleet.bought("b"), a.metric("recovering")), (10, 0, 0.0));
}

#[test]
fn a_lender_that_loses_its_disk_still_counts_the_loan() {
    let fleet = Fleet::start(Supply::Cloud, &[("b", 40)], FAST_REBALANCING);
    let [a, mut b] = fleet.two_shards(10);
    fleet.set_quota(0, 10);
    a.wait_until_it_holds(1, 0);
    let _web = fleet.cluster(&a, "web", 8, 1000);
    let borrowed = fleet.served("web", 8);
    let _batch = fleet.cluster(&b, "batch", 10, 1000);
    fleet.served("batch", 2);

    b.restart_with_an_empty_disk();
    b.wait_until_it_holds(1, 10);
    b.wait_for("active_sessions", 1);
    b.run_some_cycles();
    assert_eq!((fleet.bought("b"), fleet.bound("web")), (10, borrowed));
    assert_eq!(fleet.coordinator.json("transfers")[0]["from"], "shard-b");
}

#[test]
fn accepting_a_restore_without_flags_keeps_what_changed_since_the_backup() {
    let mut fleet = Fleet::start(Supply::Cloud, &[("a", 5), ("b", 5), ("c", 5)], NO_REBALANCING);
    let [a, _b] = fleet.two_shards(0);
    save_backup(&fleet);
    fleet.assign("shard-a", "c");
    fleet.set_quota(10, 10);
    a.wait_until_it_holds(2, 10);
    restore(&mut fleet);
    fleet.coordinator.ctl(0, "accept-assignments");
    a.wait_for_more("coordinator_reports_total", 3.0);
    assert_eq!(a.holds(), (2.0, 10.0));
}

#[test]
fn a_shard_that_lost_its_disk_with_the_coordinator_gets_its_assignments_from_the_backup() {
    let mut fleet = Fleet::start(Supply::Cloud, &[("a", 20), ("b", 20)], NO_REBALANCING);
    let [mut a, _b] = fleet.two_shards(10);
    save_backup(&fleet);
    fleet.coordinator.kill_all();
    a.restart_with_an_empty_disk();
    restore(&mut fleet);
    // The coordinator cannot tell a lost disk from a domain that went to a shard which the backup lacks.
    assert_has(&fleet.coordinator.ctl(4, "accept-assignments"), &["no known shard holds domain", "--force"]);
    fleet.coordinator.ctl(0, "accept-assignments --from shards --force");
    let _web = fleet.cluster(&a, "web", 15, 1000);
    fleet.served("web", 10);
    assert_eq!(a.holds(), (1.0, 10.0));
}
