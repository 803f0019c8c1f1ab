//! The stages of `cargo xtask bench coordinator` at a tiny size. No test asserts on timing.

use std::time::Duration;

use bigfleet_load::coordinator::scale::Workload;
use bigfleet_load::coordinator::{Setup, failover};

#[tokio::test]
async fn both_stages_of_the_coordinator_benchmark_keep_every_write() {
    let setup = Setup {
        exe: env!("CARGO_BIN_EXE_bigfleet").into(),
        election_timeout: Duration::from_millis(600),
        limit: Duration::from_secs(120),
    };
    let workload = Workload { shards: 2, report_interval: Duration::from_millis(200), intervals: 4 };

    let (kills, usage) = tokio::join!(Box::pin(failover::run(&setup, 1)), Box::pin(workload.run(&setup)));

    let (kills, usage) = (kills.unwrap(), usage.unwrap());
    assert_eq!((kills.recoveries.len(), kills.lost, kills.stuck), (1, 0, 0), "{kills:?}");
    assert!(kills.acknowledged > 1, "{kills:?}");
    assert!(usage.peak_rss > 1e6 && usage.total_cpu > Duration::ZERO, "{usage:?}");
}
