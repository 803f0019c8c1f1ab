//! Runs the commands of `docs/first-node.md` in one shell.
//!
//! The cluster has one simulated node, whose pods from the charts run as processes. The provider of step 2 is the exec
//! provider with the habits of the public Hetzner one: its ids, Configure and Drain, and a Create that returns before the host boots.

use std::os::unix::fs::symlink;
use std::process::Command;

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use super::life::HETZNER_PREFIX;
use crate::e2e::fleet::NAMESPACE;
use crate::e2e::install::pods::Pods;
use crate::e2e::nodes::backend::{Catalogue, HETZNER_CONFIGURE, HETZNER_DRAIN};
use crate::e2e::nodes::host::Host;
use crate::e2e::nodes::lab::{Final, Lab};
use crate::e2e::plane::KWOK;
use crate::e2e::process::{Process, tail};
use crate::e2e::world::ensure;
use crate::{console_blocks, workspace};

const DOCUMENT: &str = "docs/first-node.md";
const NODE: &str = "static";
const PROVIDER: &str = "bigfleet-hetzner";
const CONFIGURE_DELAY: &str = "shard.configureDelay=60s";

/// The shard's process already listens on this machine's port 7780, so its port-forward only finds the Service.
/// `-x` prints each command, by which the scene follows the shell.
const PRELUDE: &str = r#"
kubectl() {
  case $* in
    *'port-forward service/'*) command kubectl "$1" "$2" get "$4" && exec sleep inf ;;
    port-forward*) exec kubectl "$@" ;;
    *) command kubectl "$@" ;;
  esac
}
set -ex
"#;

pub(super) fn first_node(lab: &mut Lab) -> Result<()> {
    lab.add_cluster("prod")?;
    prepare(lab)?;
    lab.ctl_flags =
        &["--tls-cert=certs/admin/tls.crt", "--tls-key=certs/admin/tls.key", "--tls-ca=certs/admin/ca.crt"];
    lab.pods = Some(Pods::new(&lab.a().plane, &lab.folder, &lab.reaper));
    let mut shell = Process::start("document", shell(lab)?, &lab.folder, &lab.reaper)?;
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

    follow(lab, "the certificates are installed", Some("secret/bigfleet-hetzner-tls created"))?;
    start_provider(lab)?;
    follow(lab, "the dry run shows what the shard would buy", Some("+ helm upgrade"))?;
    lab.check("nothing was bought before that", |lab| lab.operations(&[("create", 0)]));
    follow(lab, "a container on a new host answers a request", Some("\nHello from bigfleet-hello"))?;
    lab.check("the UpcomingNode names the Node", |lab| {
        lab.a().links(&Host::existing(&lab.folder).next().context("there is no host")?)
    });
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
    symlink(lab.shared("deploy"), lab.folder.join("deploy"))?;
    let programs = lab.folder.join("image/rootfs");
    std::fs::create_dir_all(&programs)?;
    symlink(lab.shared("programs/bigfleet"), programs.join("bigfleet"))?;
    for name in ["kubectl", "helm"] {
        symlink(lab.kubebox.program(name), programs.join(name))?;
    }
    Ok(())
}

/// Step 2, which the document leaves to the provider's own documentation.
fn start_provider(lab: &mut Lab) -> Result<()> {
    let service = json!({"metadata": {"name": PROVIDER}, "spec": {"ports": [{"port": 9000}]}});
    lab.a().api.send("POST", &format!("/api/v1/namespaces/{NAMESPACE}/services"), &service)?;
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
        .map(|(flag, file)| format!("--tls-{flag}=certs/{PROVIDER}/{file}"));
    lab.start_provider(&catalogue, &tls.each_ref().map(String::as_str))
}

/// A shell that runs the document's commands, with its placeholders filled in and the timers shortened.
fn shell(lab: &Lab) -> Result<Command> {
    let text = std::fs::read_to_string(workspace::root().join(DOCUMENT))?;
    let mut script =
        String::from_iter(console_blocks::commands(&text).into_iter().map(|(_, line)| line + "\n"));
    let mut replacements = vec![
        ("/WORKER/", format!("/{NODE}/")),
        ("=PROVIDER.", format!("={PROVIDER}.")),
        ("=REGISTRY/", "=registry.example/".to_owned()),
    ];
    if !lab.default_timers {
        let timers = |program| anyhow::Ok(format!("'{{{}}}'", lab.timers(program)?.join(",")));
        replacements.push((
            CONFIGURE_DELAY,
            format!("shard.configureDelay=20s,shard.extraArgs={}", timers("shard")?),
        ));
        replacements.push(("clusterID=", format!("extraArgs={},clusterID=", timers("operator")?)));
    }
    for (from, to) in replacements {
        ensure(script.contains(from), || format!("no command of {DOCUMENT} has {from:?}; adapt this scene"))?;
        script = script.replace(from, &to);
    }
    let path = std::env::var_os("PATH").context("PATH is not set")?;
    let paths = std::iter::once(lab.folder.join("image/rootfs")).chain(std::env::split_paths(&path));
    let mut bash = Command::new("bash");
    bash.args(["-c", &format!("{PRELUDE}{script}")]).current_dir(&lab.folder).env_clear();
    bash.env("PATH", std::env::join_paths(paths)?).env("HOME", lab.folder.join("home"));
    bash.env("KUBECONFIG", lab.a().kubectl().kubeconfig());
    Ok(bash)
}
