//! Runs the commands of `docs/first-node.md` in one shell.
//!
//! The cluster has one simulated node, whose pods from the charts run as processes. The provider of step 2 is the exec
//! provider with the habits of the public Hetzner one: its ids, Configure and Drain, and a Create that returns before the host boots.

use std::os::unix::fs::symlink;
use std::process::Command;

use anyhow::{Context, Result, bail};
use base64::Engine as _;
use bigfleet_harness::{Process, tail};
use serde_json::{Value, json};

use super::life::HETZNER_PREFIX;
use crate::e2e::fleet::NAMESPACE;
use crate::e2e::install::guide;
use crate::e2e::install::pods::Pods;
use crate::e2e::nodes::backend::{Catalogue, HETZNER_CONFIGURE, HETZNER_DRAIN};
use crate::e2e::nodes::host::{self, Host};
use crate::e2e::nodes::lab::{Final, Lab};
use crate::e2e::plane::KWOK;
use crate::e2e::world::ensure;

const PAGE: &str = "first-node.md";
const MOST_COMMANDS: usize = 8;
const NODE: &str = "static";
const PROVIDER: &str = "bigfleet-hetzner";
const CONFIGURE_DELAY: &str = "shard.configureDelay=60s";

/// What the page describes without a command: the pod answers, and its machine is given back.
const ASK_THE_POD: &str = "kubectl port-forward pod/bigfleet-hello 8000 &
curl --silent --retry 10 --retry-connrefused http://127.0.0.1:8000
kill $!
kubectl bigfleet doctor
";
const AWAIT_DELETE: &str =
    "until kubectl bigfleet actions | grep Delete; do sleep 2; done\nkubectl bigfleet cost\n";

pub(super) fn first_node(lab: &mut Lab) -> Result<()> {
    lab.add_cluster("prod")?;
    prepare(lab)?;
    // What step 2 installs, without the pod.
    lab.a().api.send("POST", "/api/v1/namespaces", &json!({"metadata": {"name": NAMESPACE}}))?;
    let service = json!({"metadata": {"name": PROVIDER}, "spec": {"ports": [{"port": 9000}]}});
    lab.a().api.send("POST", &format!("/api/v1/namespaces/{NAMESPACE}/services"), &service)?;
    lab.ctl_flags =
        &["--tls-cert=readonly/tls.crt", "--tls-key=readonly/tls.key", "--tls-ca=readonly/ca.crt"];
    lab.pods = Some(Pods::new(&lab.a().plane, &lab.folder));
    let mut shell = Process::start("document", shell(lab)?, &lab.folder)?;
    // Waits until the shell has printed `text`, or without one until it has ended.
    let mut follow = |lab: &mut Lab, what: &str, text: Option<&str>| {
        lab.until(what, |_| {
            let (ended, printed) = (shell.ended()?, shell.printed()?);
            match ended {
                _ if text.is_some_and(|text| printed.contains(text)) => Ok(()),
                Some(status) if text.is_none() && status.success() => Ok(()),
                Some(status) => bail!(Final(format!("the shell ended ({status}):\n{}", tail(&printed, 15)))),
                None => bail!("the shell printed last:\n{}", tail(&printed, 5)),
            }
        })
    };

    follow(lab, "the chart is installed", Some("+ kubectl create"))?;
    lab.until("the certificates are issued", |lab| {
        save_secret(lab, "bigfleet-dashboard-tls", "readonly")?;
        save_secret(lab, &format!("{PROVIDER}-tls"), PROVIDER)
    })?;
    start_provider(lab)?;
    follow(lab, "the dry run shows what the shard would buy", Some("+ helm upgrade"))?;
    lab.check("nothing was bought before that", |lab| lab.operations(&[("create", 0)]));
    lab.check("the shard has a volume claim, as the cluster has a default StorageClass", |lab| {
        lab.a().kubectl().get(&["pvc", "data-bigfleet-shard-0", "-n", NAMESPACE]).map(drop)
    });
    follow(lab, "a container on a new host answers a request", Some("\nHello from bigfleet-hello"))?;
    lab.within(30, "the UpcomingNode names the Node", |lab| {
        lab.a().links(&Host::existing(&lab.folder).next().context("there is no host")?)
    })?;
    follow(lab, "the remaining commands succeed", None)?;
    lab.within(30, "no host is billed", Lab::no_host)?;
    lab.check("one host was bought, joined, drained and deleted", |lab| {
        lab.operations(&[("create", 1), ("configure", 1), ("drain", 1), ("delete", 1)])
    });
    lab.check("the public provider's Drain succeeded", |lab| {
        let actions = lab.ctl(&["actions", "--output=json"])?;
        // A machine whose Drain fails is deleted too, but leaves a record with this outcome.
        let actions: Vec<Value> = serde_json::from_str(&actions)?;
        let failed = Vec::from_iter(actions.iter().filter(|action| action["outcome"] == "failed"));
        ensure(!actions.is_empty() && failed.is_empty(), || format!("the shard recorded {failed:?}"))
    });
    Ok(())
}

/// Runs the program of `--script` in place of the page's commands. It starts hosts with `$HOST_SCRIPT`. The first cluster's
/// pods run in the group `$PODS_GROUP`.
pub(super) fn script(lab: &mut Lab) -> Result<()> {
    const GROUP: u32 = 4000;
    prepare(lab)?;
    lab.pods = Some(Pods::new(&lab.a().plane, &lab.folder).in_group(GROUP));
    let mut shell = guide::shell(&lab.folder, lab.a().kubectl().kubeconfig(), r#"../script play "$@""#)?;
    shell.arg("script").args(&lab.script_args).env("PODS_GROUP", GROUP.to_string());
    let mut script = shell.env("HOST_SCRIPT", host::script("host.sh")).spawn()?;
    let status = lab.within(u32::MAX, "the script has ended", |_| script.try_wait()?.context("it runs"))?;
    ensure(status.is_some_and(|status| status.success()), || "the script failed".to_owned())
}

/// Adds the cluster's first node, and lays out the folder in which the commands run.
fn prepare(lab: &Lab) -> Result<()> {
    // Room for BigFleet's pods, but not for the example's, even while the shard restarts.
    let hardware = json!({"cpu": "1", "memory": "8Gi", "pods": "110"});
    let labels = json!({"kubernetes.io/os": "linux", "kubernetes.io/hostname": NODE});
    let node = json!({
        "metadata": {"name": NODE, "labels": labels, "annotations": {KWOK.0: KWOK.1}},
        "status": {"allocatable": hardware, "capacity": hardware},
    });
    lab.a().api.send("POST", "/api/v1/nodes", &node)?;
    std::fs::create_dir_all(lab.folder.join("image/rootfs"))?;
    symlink(lab.shared("programs/bigfleet"), lab.folder.join("image/rootfs/bigfleet"))?;
    guide::prepare(&lab.folder, &lab.kubebox, &lab.shared("deploy"))
}

/// Writes a Secret's values into a folder, as a kubelet would mount them.
fn save_secret(lab: &Lab, name: &str, folder: &str) -> Result<()> {
    let secret = lab.a().kubectl().get(&["secret", name, "-n", NAMESPACE])?;
    std::fs::create_dir_all(lab.folder.join(folder))?;
    for (key, value) in secret["data"].as_object().into_iter().flatten() {
        let bytes = base64::engine::general_purpose::STANDARD.decode(value.as_str().unwrap_or_default())?;
        std::fs::write(lab.folder.join(folder).join(key), bytes)?;
    }
    Ok(())
}

/// The pod of step 2.
fn start_provider(lab: &mut Lab) -> Result<()> {
    // Hetzner has no spot machines. They stand in for on-demand ones, whose idle hold is ten minutes.
    let (capacity_type, boot_delay) = if lab.default_timers { ("on-demand", 30) } else { ("spot", 3) };
    let catalogue = Catalogue {
        prefix: HETZNER_PREFIX,
        slots: 2,
        capacity_type,
        boot_delay,
        configure: HETZNER_CONFIGURE,
        drain: HETZNER_DRAIN,
        ..Catalogue::default()
    };
    let tls = [("cert", "tls.crt"), ("key", "tls.key"), ("ca", "ca.crt")]
        .map(|(flag, file)| format!("--tls-{flag}={PROVIDER}/{file}"));
    lab.start_provider(&catalogue, &tls.each_ref().map(String::as_str))
}

/// A shell that runs the page's commands from step 3 on, with the timers shortened. It prints each command, by which
/// the scene follows it.
fn shell(lab: &Lab) -> Result<Command> {
    let commands = guide::commands(PAGE)?;
    ensure(commands.len() <= MOST_COMMANDS, || format!("{PAGE} has {} commands", commands.len()))?;
    let storage = guide::installing("local-storage")?.replace("/WORKER/", &format!("/{NODE}/"));
    let commands = commands.into_iter().skip_while(|command| !command.starts_with("helm install bigfleet "));
    let mut script = format!("set -x\n{storage}\n{}\n{AWAIT_DELETE}", Vec::from_iter(commands).join("\n"));
    let mut replacements = vec![("kubectl delete", format!("{ASK_THE_POD}kubectl delete"))];
    if !lab.default_timers {
        let timers =
            |program| anyhow::Ok(format!("{program}.extraArgs='{{{}}}'", lab.timers(program)?.join(",")));
        // Only spot machines are on offer then, which the default pool excludes.
        let shorter = format!(
            "shard.configureDelay=20s,operator.defaultPool.spec.template=null,{},{}",
            timers("shard")?,
            timers("operator")?
        );
        replacements.push((CONFIGURE_DELAY, shorter));
    }
    for (from, to) in replacements {
        ensure(script.contains(from), || format!("no command of {PAGE} has {from:?}; adapt this scene"))?;
        script = script.replace(from, &to);
    }
    guide::shell(&lab.folder, lab.a().kubectl().kubeconfig(), &script)
}
