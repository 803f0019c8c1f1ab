//! One cluster on `baremetal` and two `fakecloud` processes, all with the same machine ids and type name.

use std::time::Duration;

use anyhow::Result;
use bigfleet_case_file::{Class, Count};
use bigfleet_harness::{Invocation, free_ports};
use serde_json::json;

use super::super::suite::deployment;
use super::super::world::ensure;
use super::fields::node_of;
use super::setup::Setup;
use super::testbed::Testbed;

/// With the price of a machine.
const PROVIDERS: [(&str, f64); 3] = [("racks", 0.0), ("cheap", 0.3), ("dear", 0.4)];

pub(super) fn run(setup: &Setup<'_>) -> Result<String> {
    let class = Class::new(&json!({}))?;
    Testbed::new(setup, &["e2e"], std::slice::from_ref(&class))?.run(|bed| {
        start(bed, setup, &class)?;
        scale(bed, "batch", 4, "the racks to fill", [4, 0, 0])?;
        scale(bed, "web", 2, "the cheaper cloud to take the peak", [4, 2, 0])?;
        bed.without("cheap", |bed| {
            scale(bed, "web", 4, "the other cloud to take over", [4, 2, 2])?;
            // The new shard process does not know the failed cloud's machine.
            bed.restart("shard")?;
            bed.wait(Duration::from_secs(100))?;
            let figure = bed.figure(0)?;
            ensure(
                (
                    figure[Count::Running],
                    figure[Count::Joins],
                    figure[Count::Evictions],
                    figure[Count::Cordoned],
                ) == (8, 4, 0, 0),
                || format!("expected a start without one provider to change nothing: {figure}"),
            )
        })?;
        bed.clusters[0].track("web")?;
        scale(bed, "batch", 0, "the pods to move to the racks", [4, 0, 0])?;
        bed.until("the cloud machines to be released", |bed| Ok(bed.figure(0)?[Count::Machines] == 2))?;
        let figure = bed.figure(0)?;
        ensure(
            figure[Count::Killed] + figure[Count::GraceCut] == 0
                && figure[Count::Evictions] <= 4
                && figure[Count::FewestReady] >= 2,
            || format!("expected each pod to move once, and half of them to stay Ready: {figure}"),
        )?;
        bed.check_rights()?;
        Ok(figure.to_string())
    })
}

fn start(bed: &mut Testbed, setup: &Setup<'_>, class: &Class) -> Result<()> {
    let mut flags = vec![format!("--provider-failover-after={}s", (60 / setup.speed).max(5))];
    for ((name, price), port) in PROVIDERS.into_iter().zip(free_ports::<3>()?) {
        let (address, file, boot) =
            (format!("127.0.0.1:{port}"), format!("{name}.json"), format!("sh boot.sh {name}."));
        let (content, args) = if name == "racks" {
            let machine = |id| json!({"id": id, "instance_type": "m", "zone": "zone-a", "resources": class.declared["resources"]});
            let hook = |operation| json!({"command": format!("env BIGFLEET_OPERATION={operation} {boot}")});
            let hooks = json!({"power_on": {"command": ["true"]}, "boot": hook("Configure"), "release": hook("Drain")});
            (
                json!({"hooks": hooks, "machines": [machine("m-0"), machine("m-1")]}),
                vec!["baremetal", "--inventory", &file],
            )
        } else {
            let class = Class::new(&json!({"price_per_hour": price}))?;
            (json!([class.declared]), vec!["fakecloud", "--archetypes", &file, "--boot-command", &boot])
        };
        std::fs::write(setup.folder.join(&file), content.to_string())?;
        let provider = Invocation::new(name, [&["provider"], &args[..]].concat())?;
        bed.launch(provider.flag("addr", &address).flag("state", name), &[])?;
        flags.push(format!("--provider={name}={address}"));
    }
    bed.operator_args.push("--providers=racks,cheap,dear");
    bed.start_on(&flags, &[])
}

/// Scales a Deployment whose pods take half a machine, and waits until each provider's nodes run this many pods.
fn scale(bed: &mut Testbed, app: &str, replicas: usize, what: &str, pods: [usize; 3]) -> Result<()> {
    bed.log(&format!("scale {app} to {replicas}"))?;
    let spec =
        json!({"containers": [{"name": "c", "image": "app:1", "resources": {"requests": {"cpu": "4"}}}]});
    bed.clusters[0].kubectl().apply(&deployment("default", app, replicas, &spec).to_string())?;
    bed.until(what, |bed| {
        let cluster = &bed.clusters[0];
        let nodes = || cluster.running().filter_map(|pod| cluster.node(node_of(pod)));
        let running = |(name, _)| {
            nodes().filter(|node| node["metadata"]["labels"][bigfleet_types::keys::PROVIDER] == name).count()
        };
        Ok(PROVIDERS.map(running) == pods)
    })
}
