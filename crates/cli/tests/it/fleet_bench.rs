//! The stages of `cargo xtask bench fleet` and `bench dashboard` on a tiny fleet. No test asserts on timing.

use std::time::Duration;

use bigfleet_load::dashboard::Watched;
use bigfleet_load::fleet::{Setup, Size};
use bigfleet_load::mixed::Deployment;
use bigfleet_load::mixed::real::RealFleet;
use bigfleet_load::operator;
use bigfleet_load::policy::Comparison;
use bigfleet_load::stages::{Ramp, soak, steady};

const SIZE: Size = Size { machines: 200, sessions: 4 };

fn setup(reports: bool) -> Setup {
    Setup {
        exe: env!("CARGO_BIN_EXE_bigfleet").into(),
        shard_flags: ["--reclaim-after=0", "--reclaim-cap-fraction=0"].map(str::to_owned).into(),
        tls: reports,
        operator: operator::Options {
            reports,
            rollup_interval: Duration::from_millis(100),
            ..Default::default()
        },
        warm_up: Duration::ZERO,
        limit: Duration::from_secs(60),
    }
}

async fn run_every_stage(reports: bool) {
    let setup = setup(reports);
    let ramp = Ramp { size: SIZE, bound_percent: 50, binds: 40 }.run(&setup).await.unwrap();
    assert!(ramp.complete && ramp.binds == 40 && ramp.cycles > 0.0, "{ramp:?}");

    let steady = steady(&setup, SIZE, Duration::from_millis(300)).await.unwrap();
    assert!(steady.shard_rss > 1e6 && steady.provider_rss > 1e6 && steady.ctl_peak_rss > 0.0, "{steady:?}");

    // Each cluster ends with one machine more than it began with.
    let soak = soak(&setup, SIZE, Duration::from_millis(1_500), Duration::from_secs(1)).await.unwrap();
    assert!(soak.binds >= SIZE.sessions && soak.first_rss > 1e6 && soak.last_rss > 1e6, "{soak:?}");
}

#[tokio::test]
async fn every_stage_of_the_fleet_benchmark_ends_with_the_machines_asked_for() {
    tokio::join!(Box::pin(run_every_stage(false)), Box::pin(run_every_stage(true)));
}

#[tokio::test]
async fn the_policy_of_the_benchmark_applies_to_every_cluster_and_withholds_no_machine() {
    let ramp = Ramp { size: SIZE, bound_percent: 50, binds: 40 };
    let printed = Comparison::run(&setup(false), ramp, 1).await.unwrap().to_string();
    assert!(printed.contains("ramp of 40") && printed.contains("at most 1.2"), "{printed}");
}

#[tokio::test]
async fn every_pod_of_a_mixed_cluster_gets_a_node() {
    let printed = Deployment::run(&setup(false), 1, Duration::from_millis(100)).await.unwrap().to_string();
    assert!(printed.contains("999 pods got"), "{printed}");
}

#[tokio::test]
async fn a_real_cluster_keeps_its_nodes_through_a_burst_a_day_and_a_restart() {
    let (setup, second) = (Setup { limit: Duration::from_secs(300), ..setup(false) }, Duration::from_secs(1));
    let printed = Box::pin(RealFleet::run(&setup, 1, second, second)).await.unwrap().to_string();
    assert!(printed.contains("Reconnection: 2 sessions"), "{printed}");
}

#[tokio::test]
async fn the_dashboard_benchmark_gets_every_page_that_it_asks_for() {
    let setup = Setup { shard_flags: vec!["--cycle-interval=100ms".into()], ..setup(false) };
    let watched = Box::pin(Watched::start(&setup, SIZE)).await.unwrap();
    watched.shard_cpu(2, 1).await.unwrap();
    assert!(watched.cycle_p99(2, Duration::from_secs(3)).await.unwrap() > Duration::ZERO);
    watched.page_cpu("machines", 2).await.unwrap();
    let short = watched.page_cpu("sessions", 1).await.unwrap_err();
    assert_eq!(short.to_string(), "sessions has 4 rows instead of 100");
    watched.stop().await;
}

#[tokio::test]
async fn seven_providers_with_tls_bind_their_machines_while_the_eighth_is_frozen() {
    let ramp = Ramp { size: SIZE, bound_percent: 50, binds: 40 };
    let printed = bigfleet_load::providers::Split::run(&setup(true), ramp, 1).await.unwrap().to_string();
    assert!(printed.contains("at most 1.5"), "{printed}");
}
