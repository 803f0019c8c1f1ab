//! `cargo xtask trial`: one cluster of the testbed and the dashboard, left running for the user's own Deployments.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bigfleet_case_file::{Class, Count};
use bigfleet_harness::{Invocation, Process, free_ports, http, reaper, tail};
use clap::Args;
use serde_json::json;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use super::super::kubebox::Kubebox;
use super::super::{built, executable, working_folder};
use super::setup::Setup;
use super::testbed::Testbed;
use crate::console_blocks;
use crate::workspace::{self, cargo};

/// The page whose commands are suggested to the user, and run by `--check`.
const DOCUMENT: &str = "docs/trial.md";
const NEEDS: &str = "\
The trial runs a real Kubernetes control plane and BigFleet on 127.0.0.1. The cloud and its nodes are simulated.
It needs Go 1.27 or newer and 1.5 GiB of memory. The first run downloads and builds Kubernetes, which takes
6 to 10 minutes on two cores and 3.3 GiB of memory. Later runs start in under a minute.";
/// The operator's token is valid for a day, and the testbed's clock may run slow.
const LONGEST: Duration = Duration::from_secs(12 * 3600);
/// The factor by which BigFleet's timers and the pods' grace periods are shortened.
const SPEED: u32 = 5;

/// Instance type, CPUs, GiB of memory, GPUs, and the on-demand price in dollars an hour.
const TYPES: [(&str, u32, u32, u32, f64); 8] = [
    ("m6i.large", 2, 8, 0, 0.096),
    ("m6i.xlarge", 4, 16, 0, 0.192),
    ("m6i.2xlarge", 8, 32, 0, 0.384),
    ("m6i.4xlarge", 16, 64, 0, 0.768),
    ("m6i.16xlarge", 64, 256, 0, 3.072),
    ("c6i.2xlarge", 8, 16, 0, 0.34),
    ("r6i.2xlarge", 8, 64, 0, 0.504),
    ("g5.2xlarge", 8, 32, 1, 1.212),
];
/// Capacity type, share of the on-demand price, and hourly probability of an interruption.
const OFFERS: [(&str, f64, f64); 2] = [("on-demand", 1.0, 0.0), ("spot", 0.4, 0.1)];

/// What to run.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Run the commands of docs/trial.md, check their effects, and stop.
    #[arg(long)]
    check: bool,
    /// Use this `bigfleet` instead of building one.
    #[arg(long, value_name = "PATH")]
    bigfleet: Option<PathBuf>,
}

/// Runs the trial until a signal arrives, and removes all of it.
///
/// # Errors
/// A part cannot be built or started, or stops; or the check fails. The logs are then kept.
pub(crate) fn run(options: &Options) -> Result<()> {
    println!("{NEEDS}\n");
    let kubebox = Kubebox::find_or_build()?;
    let executable = if options.check || options.bigfleet.is_some() {
        executable(options.bigfleet.as_deref())?
    } else {
        // The same build as `cargo run -- demo`.
        workspace::run(&mut cargo(["build", "--locked"]))?;
        built("bigfleet")?
    };
    let executable =
        executable.canonicalize().with_context(|| format!("cannot find {}", executable.display()))?;
    let stopping = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        // A second signal ends this process at once, and leaves the rest to the reaper.
        signal_hook::flag::register_conditional_default(signal, Arc::clone(&stopping))?;
        signal_hook::flag::register(signal, Arc::clone(&stopping))?;
    }
    let folder = working_folder()?;
    reaper::remove_at_exit(Some(&folder))?;
    let setup =
        Setup { kubebox: &kubebox, executable: &executable, folder: &folder, speed: SPEED, pod_demand: true };
    let result = serve(&setup, options.check, &stopping);
    // Ctrl-C also reaches a kubectl that is running, whose failure is then no fault.
    let is_stopped = stopping.load(Ordering::Relaxed);
    if result.is_err() && !is_stopped {
        reaper::remove_at_exit(None)?;
        return result
            .with_context(|| format!("the trial has stopped; its logs are in {}", folder.display()));
    }
    std::fs::remove_dir_all(&folder).with_context(|| format!("cannot remove {}", folder.display()))?;
    ensure!(!(options.check && is_stopped), "the check was interrupted");
    println!("\nThe trial has stopped, and its files are removed.");
    Ok(())
}

/// Starts everything, and keeps the simulated hosts going. All processes have ended when it returns.
fn serve(setup: &Setup<'_>, is_check: bool, stopping: &AtomicBool) -> Result<()> {
    println!("Starting the control plane and BigFleet ...");
    let mut bed = Testbed::new(setup, &["trial"], &catalogue()?)?;
    let rights = workspace::root().join("deploy/rbac/operator-steering.yaml");
    bed.clusters[0].kubectl().run(&["apply", "-f", &rights.to_string_lossy()])?;
    let flags = [["shard", "--reclaim-cap-fraction=0.5"], ["operator", "--default-pool"]];
    bed.start(&flags.map(|line| line.map(str::to_owned).to_vec()))?;
    let ([port], shard) = (free_ports()?, bed.shard.clone());
    let dashboard = format!("127.0.0.1:{port}");
    bed.launch(
        Invocation::new("dashboard", ["dashboard", "--listen", &dashboard, "--shard-addr", &shard])?,
        &[],
    )?;

    let kubeconfig = bed.clusters[0].kubectl().kubeconfig().to_owned();
    let enter = write_environment(setup, &kubeconfig, &shard)?;
    let commands = suggestions()?;
    println!("\nThe trial is running. Ctrl-C stops it.\n");
    println!("  dashboard   http://{dashboard}/");
    println!("  kubeconfig  {}", kubeconfig.display());
    println!("  kubectl     {}", setup.folder.join("bin/kubectl").display());
    println!("  shard       {shard}");
    println!(
        "\nIn another terminal, the first line sets KUBECONFIG, BIGFLEET_SHARD and PATH. Then try the rest,"
    );
    println!("or apply a Deployment of your own:\n");
    println!("  {enter}\n  cd {}", quoted(&workspace::root())?);
    commands.iter().for_each(|command| println!("  {command}"));
    println!();
    if is_check {
        return check(&mut bed, setup, &format!("{enter}\n{}", commands.join("\n")), &dashboard, stopping);
    }
    let mut told = String::new();
    let watch = |bed: &Testbed| {
        let cluster = &bed.clusters[0];
        let (running, pending) = (cluster.running().count(), cluster.pending().count());
        let now = format!("pods: {running} Running, {pending} Pending; nodes: {}", cluster.nodes.len());
        if now != told {
            println!("{now}");
            told = now;
        }
        Ok(stopping.load(Ordering::Relaxed))
    };
    if !bed.poll(LONGEST, watch)? {
        println!("A trial ends after {} hours.", LONGEST.as_secs() / 3600);
    }
    Ok(())
}

/// Runs the suggested commands in one shell. They end with a cluster that has no node.
fn check(
    bed: &mut Testbed,
    setup: &Setup<'_>,
    script: &str,
    dashboard: &str,
    stopping: &AtomicBool,
) -> Result<()> {
    let mut bash = Command::new("bash");
    bash.args(["-exc", script]).current_dir(workspace::root());
    let mut shell = Process::start("commands", bash, setup.folder)?;
    let (mut most_pods, mut most_nodes) = (0, 0);
    let waited = bed.until("the commands to end", |bed| {
        let cluster = &bed.clusters[0];
        most_pods = cluster.running().count().max(most_pods);
        most_nodes = cluster.nodes.len().max(most_nodes);
        Ok(shell.ended()?.is_some() || stopping.load(Ordering::Relaxed))
    });
    let printed = shell.printed()?;
    println!("{printed}");
    waited?;
    let succeeded = shell.ended()?.is_some_and(|status| status.success());
    ensure!(succeeded, "{DOCUMENT}: a command failed:\n{}", tail(&printed, 5));
    ensure!(most_pods >= 12 && most_nodes > 0, "only {most_pods} pods ran, on {most_nodes} nodes");
    ensure!(bed.figure(0)?[Count::Killed] == 0, "a host was shut down while it ran pods");
    let pool = bed.clusters[0].kubectl().get(&["capacitypool", "default"])?;
    ensure!(pool["spec"]["limits"]["cpu"] == "1000", "the default pool is {pool}");
    let clusters = http::get(dashboard, "/api/v1/clusters")?;
    ensure!(clusters.contains("\"trial\""), "the dashboard does not list the cluster: {clusters}");
    bed.check_rights()?;
    println!("PASS: {most_pods} pods ran on {most_nodes} nodes, and the nodes were removed again.");
    Ok(())
}

/// The commands of the document that run inside the trial.
fn suggestions() -> Result<Vec<String>> {
    let text = std::fs::read_to_string(workspace::root().join(DOCUMENT)).context(DOCUMENT)?;
    let commands = console_blocks::commands(&text).into_iter().map(|(_, command)| command);
    Ok(commands.filter(|command| !command.starts_with("cargo ")).collect())
}

/// Links the programs, and writes a script that points a shell at the trial. Returns the command that reads it.
fn write_environment(setup: &Setup<'_>, kubeconfig: &Path, shard: &str) -> Result<String> {
    let (programs, script) = (setup.folder.join("bin"), setup.folder.join("env"));
    std::fs::create_dir(&programs)?;
    std::os::unix::fs::symlink(setup.kubebox.program("kubectl"), programs.join("kubectl"))?;
    for name in ["bigfleet", "kubectl-bigfleet"] {
        std::os::unix::fs::symlink(setup.executable, programs.join(name))?;
    }
    let lines = [
        format!("export KUBECONFIG={}\n", quoted(kubeconfig)?),
        // kubectl would otherwise leave its cache in the home directory.
        format!("export KUBECACHEDIR={}\n", quoted(&setup.folder.join("kubectl-cache"))?),
        format!("export BIGFLEET_SHARD={shard}\n"),
        format!("export PATH={}:\"$PATH\"\n", quoted(&programs)?),
    ];
    std::fs::write(&script, lines.concat())?;
    Ok(format!(". {}", quoted(&script)?))
}

fn quoted(path: &Path) -> Result<String> {
    Ok(shlex::try_quote(&path.to_string_lossy())?.into_owned())
}

/// Twelve machines of each type and offer, in three zones.
fn catalogue() -> Result<Vec<Class>> {
    let mut classes = Vec::new();
    for (name, cpus, gibibytes, gpus, price) in TYPES {
        let resources = |cpu: String, memory: String| {
            let mut all = json!({"cpu": cpu, "memory": memory, "ephemeral-storage": "100Gi", "pods": "110"});
            if gpus > 0 {
                all["nvidia.com/gpu"] = gpus.to_string().into();
            }
            all
        };
        // The kubelet reserves some of each machine.
        let allocatable =
            resources(format!("{}m", cpus * 1000 - 100), format!("{}Mi", gibibytes * 960 - 256));
        for (offer, share, interruption) in OFFERS {
            let class = Class::new(&json!({
                "name": format!("{}-{offer}", name.replace('.', "-")), "instance_type": name,
                "zones": ["zone-a", "zone-b", "zone-c"], "capacity_type": offer,
                "price_per_hour": (price * share * 1e4).round() / 1e4, "interruption_probability": interruption,
                "resources": resources(cpus.to_string(), format!("{gibibytes}Gi")), "allocatable": allocatable,
            }))?;
            classes.push(Class { allocatable: allocatable.clone(), ..class });
        }
    }
    Ok(classes)
}
