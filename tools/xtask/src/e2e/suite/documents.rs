//! Runs the commands of `docs/on-your-cluster.md`.

use std::process::Command;

use anyhow::{Context, Result, bail};
use bigfleet_harness::{Process, tail};

use super::super::fleet::CONTROLLER;
use super::super::world::{World, ensure, name};
use crate::{console_blocks, workspace};

const DOCUMENT: &str = "docs/on-your-cluster.md";

/// Runs every command of the document in order, in one shell, against the test cluster. Afterwards nothing of
/// BigFleet may be left in the cluster.
pub(super) fn on_your_cluster(world: &mut World) -> Result<()> {
    world.fleet()?.programs.stop("")?;
    // The document uses neither the pod controller nor the DaemonSet overhead option of earlier steps.
    world.kubectl.run(&["delete", "clusterrole,clusterrolebinding", CONTROLLER])?;
    let more = workspace::root().join("deploy/rbac/operator-daemonset-overhead.yaml").display().to_string();
    world.kubectl.run(&["delete", "-f", &more])?;
    let text = std::fs::read_to_string(workspace::root().join(DOCUMENT))?;
    let commands = Vec::from_iter(console_blocks::commands(&text).into_iter().map(|(_, command)| command));
    ensure(commands.len() >= 8, || format!("{DOCUMENT} has only {} commands", commands.len()))?;
    // Print each command before it runs, and stop at the first failure.
    let script = format!("set -ex\n{}\nwait\n", commands.join("\n"));
    let programs = world.folder.join("bin");
    std::fs::create_dir_all(&programs)?;
    std::os::unix::fs::symlink(&world.executable, programs.join("bigfleet"))?;
    std::os::unix::fs::symlink(world.kubebox.program("kubectl"), programs.join("kubectl"))?;
    let path = std::env::var_os("PATH").context("PATH is not set")?;
    let paths = std::iter::once(programs).chain(std::env::split_paths(&path));
    let mut bash = Command::new("bash");
    bash.args(["-c", &script]).current_dir(workspace::root());
    bash.env("PATH", std::env::join_paths(paths)?).env("KUBECONFIG", world.kubectl.kubeconfig());
    let mut process = Process::start("documents", bash, &world.folder)?;
    let status = world.until("the commands to end", |_| {
        process.ended()?.context("they have not; the log tells which is on")
    })?;
    if !status.success() {
        bail!(
            "{DOCUMENT}: a command failed ({status}); the end of what was printed:\n{}",
            tail(&process.printed()?, 25)
        );
    }
    let crds = world.kubectl.list(&["crd"])?;
    let left: Vec<&str> = crds.iter().map(name).filter(|name| name.ends_with("bigfleet.lucy.sh")).collect();
    ensure(left.is_empty(), || format!("{left:?} are left after {DOCUMENT}"))?;
    let roles = world.kubectl.run(&["get", "clusterroles,clusterrolebindings,namespaces", "-o", "name"])?;
    let left: Vec<&str> = roles.lines().filter(|name| name.contains("/bigfleet-")).collect();
    ensure(left.is_empty(), || format!("{left:?} are left after {DOCUMENT}"))
}
