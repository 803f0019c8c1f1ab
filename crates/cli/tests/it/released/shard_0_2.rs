//! The data directory of a shard of release 0.2.0.

use bigfleet_harness::Invocation;
use serde_json::Value;

use super::fixture_0_2;
use crate::process::{Folder, eventually, lasting_address, metric, run, stdout};

#[test]
fn a_shard_keeps_its_pause_assignments_bindings_and_cost_history() {
    let folder = Folder::new();
    let copied = std::process::Command::new("cp").arg("-R").arg(fixture_0_2(".")).arg(folder.path()).status();
    assert!(copied.unwrap().success());
    // A shard keeps 35 days.
    let day = (jiff::Timestamp::now() - jiff::SignedDuration::from_hours(7 * 24)).strftime("%F").to_string();
    let history = "shard-a/cost-history.json";
    std::fs::write(folder.file(history), folder.read(history).replace("2026-12-30", &day)).unwrap();

    let [unnamed, named, address, coordinator] = [(); 4].map(|()| lasting_address());
    let _providers = [("provider", unnamed), ("cloud", named)].map(|(name, address)| {
        let provider = Invocation::fakecloud(name, address).unwrap();
        folder.start(&provider.flag("state", name).flag("archetypes", format!("{name}.json")))
    });
    let shard = Invocation::shard("shard-a", address).unwrap().flag("provider-addr", unnamed);
    let shard = shard.flag("id", "shard-a").flag("provider", format!("cloud={named}"));
    let mut shard =
        folder.start(&shard.flag("policy-file", "policy.yaml").flag("coordinator-addr", coordinator));
    let metrics = shard.ready("shard-metrics");
    let ask = |words: &[&str]| -> Value {
        let args = [&["ctl", "--shard", &address.to_string(), "--output=json"], words].concat().join(" ");
        serde_json::from_str(&stdout(&run(&Vec::from_iter(args.split(' '))))).unwrap_or_default()
    };

    let bound = |cluster| ask(&["machines", "--cluster", cluster]).as_array().map(Vec::len);
    eventually("the bindings", || ([bound("prod"), bound("batch")] == [Some(5), Some(3)]).then_some(()));
    for (series, value) in [("actuation_paused", 1.0), ("quota_limit{provider=\"cloud\",region=\"r1\"}", 5.0)]
    {
        eventually(series, || (metric(metrics, &format!("bigfleet_shard_{series}"))? == value).then_some(()));
    }
    let cost = ask(&["cost", "--days=35", "--by=workload"]);
    let index = cost["days"].as_array().unwrap().iter().position(|one| one["date"] == *day).unwrap();
    let dollars =
        cost["series"].as_array().unwrap().iter().map(|one| one["dollars"][index].as_f64().unwrap());
    assert_eq!(format!("{:.4}", dollars.sum::<f64>()), "1.1925");
}
