//! Rotation of certificates and CAs while calls are in progress.

use std::sync::atomic::{AtomicBool, Ordering};

use bigfleet_net::channel;
use bigfleet_net::tls::issue::write_private;
use bigfleet_net::tls::{Expect, Role};
use bigfleet_proto::v1alpha1::GetStatusRequest;
use bigfleet_proto::v1alpha1::shard_inspect_client::ShardInspectClient;

use super::fleet::{Certs, Fleet};
use crate::process::{eventually, metric};

const NAMES: [&str; 5] = ["shard-0", "fakecloud", "coordinator-0", "east", "readonly"];

fn reloads(fleet: &Fleet, result: &str) -> f64 {
    metric(fleet.shard_metrics, &format!("bigfleet_tls_reload_total{{result=\"{result}\"}}")).unwrap()
}

/// Runs `change`, and waits until the shard has read its files and no process can have older ones.
fn reload(fleet: &Fleet, result: &str, change: impl FnOnce()) {
    let before = reloads(fleet, result);
    change();
    eventually("a reload", || (reloads(fleet, result) > before).then_some(()));
    // Every process checks its files at a handshake, unless it has within the last second.
    std::thread::sleep(std::time::Duration::from_millis(1100));
}

#[test]
fn the_authority_and_all_certificates_are_replaced_without_a_failed_call() {
    let fleet = Fleet::start(1);
    let operator = fleet.operator("east");
    fleet.settle(&operator, 2);
    let next = Certs::new(&[
        "shard/shard-0",
        "provider/fakecloud",
        "coordinator/coordinator-0",
        "cluster/east",
        "readonly",
    ]);
    let read = |certs: &Certs, path: &str| std::fs::read_to_string(certs.dir().join(path)).unwrap();
    let put = |name: &str, file: &str, text: &str| {
        write_private(&fleet.certs.dir().join(name).join(file), text).unwrap()
    };
    let (done, address) = (AtomicBool::new(false), fleet.shard_addr.to_string());
    let (options, runtime) = (fleet.certs.options("readonly", Expect::Role(Role::Shard)), &fleet.runtime);
    std::thread::scope(|scope| {
        let load = scope.spawn(|| {
            let mut calls = 0;
            while !done.load(Ordering::Relaxed) {
                // A new connection for each call, because only a handshake reads certificates.
                runtime.block_on(Box::pin(async {
                    let channel = channel::connect_lazy(&address, &options).unwrap();
                    ShardInspectClient::new(channel).get_status(GetStatusRequest {}).await.unwrap();
                    tokio::time::sleep(std::time::Duration::from_millis(10)).await;
                }));
                calls += 1;
            }
            calls
        });
        let rotate = std::panic::AssertUnwindSafe(|| {
            let both = read(&next, "ca.crt") + &read(&fleet.certs, "ca.crt");
            reload(&fleet, "ok", || NAMES.iter().for_each(|name| put(name, "ca.crt", &both)));
            let replace = |file: &str| {
                NAMES.iter().for_each(|name| put(name, file, &read(&next, &format!("{name}/{file}"))))
            };
            reload(&fleet, "failed", || replace("tls.crt"));
            reload(&fleet, "ok", || replace("tls.key"));
            reload(&fleet, "ok", || replace("ca.crt"));
            reload(&fleet, "failed", || put("shard-0", "tls.crt", "half a certificate"));
            reload(&fleet, "failed", || {
                ["tls.crt", "tls.key"]
                    .iter()
                    .for_each(|file| put("shard-0", file, &read(&next, &format!("east/{file}"))));
            });
        });
        let rotated = std::panic::catch_unwind(rotate);
        done.store(true, Ordering::Relaxed);
        assert!(load.join().unwrap() > 10 && rotated.is_ok());
    });
    assert!(
        fleet.shard.logged().contains("needs the URI SAN bigfleet://shard/shard-0"),
        "{}",
        fleet.shard.logged()
    );
    assert_eq!(operator.status().error, None);
    // The first authority is no longer trusted.
    put("admin", "ca.crt", &read(&next, "ca.crt"));
    assert!(fleet.ctl(1, "admin", &["doctor"]).contains("refused --tls-cert"));
}

#[test]
fn a_file_that_has_grown_past_its_limit_leaves_the_previous_ones_in_use() {
    let fleet = Fleet::start(1);
    reload(&fleet, "failed", || {
        std::fs::File::create(fleet.certs.dir().join("denied")).unwrap().set_len(3 << 30).unwrap();
    });
    fleet.settle(&fleet.operator("east"), 2);
}

#[test]
fn a_denied_cluster_loses_its_open_session() {
    let fleet = Fleet::start(1);
    let operator = fleet.operator("east");
    fleet.settle(&operator, 2);
    std::fs::write(fleet.certs.dir().join("denied"), "bigfleet://cluster/east\n").unwrap();
    eventually("the end of the session", || operator.status().error);
    let again = fleet.operator("east");
    assert!(eventually("the refusal", || again.status().error).contains("deny list"));
    assert_eq!(fleet.ctl(0, "admin", &["machines", "--cluster=east", "--no-headers"]).lines().count(), 2);
}
