//! Real shard and provider processes with the load client's operators: many sessions, and a provider restart.

use std::time::Duration;

use bigfleet_load::cluster::Need;
use bigfleet_load::fleet::{Fleet, Setup, Size};
use bigfleet_load::operator::{self, Operator};

use crate::process::{PATIENCE, Program, STOP_WITHIN, eventually, lasting_address, metric};

#[tokio::test]
async fn a_shard_serves_5000_sessions_and_at_sigterm_ends_them_without_touching_a_machine() {
    bigfleet_load::process::raise_open_file_limit().unwrap();
    let setup = Setup {
        exe: env!("CARGO_BIN_EXE_bigfleet").into(),
        shard_flags: Vec::new(),
        tls: false,
        operator: operator::Options { rollup_interval: Duration::from_secs(3_600), ..Default::default() },
        warm_up: Duration::ZERO,
        limit: 3 * PATIENCE,
    };
    let mut fleet = Fleet::start(&setup, Size { machines: 5_000, sessions: 5_000 }, 0).await.unwrap();
    for operator in fleet.operators.iter().step_by(100) {
        operator.set_needs(vec![Need { instance_type: 0, priority: 1, machines: 2 }]);
    }
    assert!(fleet.settle().await.unwrap());
    assert_eq!(fleet.status().unwrap().binds, 100);
    assert_eq!(fleet.shard.metrics().await.unwrap().sum("bigfleet_shard_active_sessions").unwrap(), 5_000.0);

    let status = tokio::time::timeout(STOP_WITHIN, fleet.shard.terminate()).await.unwrap().unwrap();
    assert!(status.success(), "{status}: {}", fleet.shard.log_tail());
    fleet.check_machines().await.unwrap();
    assert!(fleet.operators.iter().all(|operator| operator.status().reclaims == 0));
}

#[test]
fn joins_that_a_provider_crash_interrupts_are_completed_or_replaced_and_the_shard_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let (addr, state, data) = (lasting_address().to_string(), path("state"), path("data"));
    let start = |name: &str, args: &[&str]| {
        Program::start(&[args, &["--metrics-addr", "127.0.0.1:0"]].concat(), &dir.path().join(name))
    };
    let start_provider = |latency| {
        let args = ["provider", "fakecloud", "--addr", &addr, "--state", &state, "--seed-machines", "40"];
        start("provider.log", &[&args[..], &["--configure-latency", latency]].concat())
    };
    let mut provider = start_provider("2m");
    let args = ["shard", "--listen", "127.0.0.1:0", "--data-dir", &data, "--provider-addr", &addr];
    let mut shard = start("shard.log", &[&args[..], &["--cycle-interval", "200ms"]].concat());
    let (shard_addr, metrics) = (shard.ready("shard").to_string(), shard.ready("shard-metrics"));
    let outcomes = |outcome: &str| {
        let series = format!(
            r#"bigfleet_shard_action_execute_outcomes_total{{kind="Bootstrap",outcome="{outcome}"}}"#
        );
        metric(metrics, &series).unwrap_or(0.0)
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _context = runtime.enter();
    let needs = |machines| vec![Need { instance_type: 0, priority: 1, machines }];
    let operator = Operator::start(&shard_addr, "a".to_owned(), needs(2), &operator::Options::default(), 0.5);
    eventually("two accepted Configure calls", || (outcomes("success") == 2.0).then_some(()));

    provider.kill();
    let _provider = start_provider("10ms");
    eventually("two nodes", || operator.status().settled.then_some(()));
    operator.set_needs(needs(3));
    eventually("a third node", || operator.status().settled.then_some(()));
    let status = operator.status();
    assert_eq!((status.binds, status.reclaims, status.error), (3, 0, None));
    assert_eq!((outcomes("fenced"), metric(metrics, "bigfleet_shard_self_fenced")), (0.0, Some(0.0)));
}
