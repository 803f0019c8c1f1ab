//! Runs the commands of the guides in a shell, with the programs that a reader has.

use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::e2e::kubebox::Kubebox;
use crate::{console_blocks, workspace};

/// The chart's pods are processes that already listen on this machine, so a port-forward only looks up its Service.
const KUBECTL: &str = r#"#!/bin/sh
for word; do
  case $word in
    service/*) service=$word ;;
    --context=*) context=$word ;;
    :[0-9]* | [0-9]*) port=${word#:} ;;
  esac
done
case " $* " in
  *' port-forward service/'*)
    "${0%/*}/real/kubectl" get "$service" -n bigfleet-system $context >/dev/null || exit
    echo "Forwarding from 127.0.0.1:$port -> $port"
    exec sleep 600 ;;
esac
exec "${0%/*}/real/kubectl" "$@"
"#;

/// Lays out `folder` like a clone after `cargo xtask dist`, with kubectl and helm in `dist/bin` too.
pub(in crate::e2e) fn prepare(folder: &Path, kubebox: &Kubebox, deploy: &Path) -> Result<()> {
    let bin = folder.join("dist/bin");
    std::fs::create_dir_all(&bin)?;
    symlink(deploy, folder.join("deploy"))?;
    for name in ["bigfleet", "kubectl-bigfleet"] {
        symlink(folder.join("image/rootfs/bigfleet"), bin.join(name))?;
    }
    symlink(kubebox.program("helm"), bin.join("helm"))?;
    // The program is told apart by the name of its link.
    std::fs::create_dir(bin.join("real"))?;
    symlink(kubebox.program("kubectl"), bin.join("real/kubectl"))?;
    std::fs::write(bin.join("kubectl"), KUBECTL)?;
    Ok(std::fs::set_permissions(bin.join("kubectl"), std::fs::Permissions::from_mode(0o755))?)
}

/// The commands of a page of `docs`, with a registry in place of the placeholder.
pub(in crate::e2e) fn commands(page: &str) -> Result<Vec<String>> {
    let text = std::fs::read_to_string(workspace::root().join("docs").join(page))?;
    let commands = console_blocks::commands(&text).into_iter();
    Ok(commands.map(|(_, command)| command.replace("REGISTRY/", "registry.example/")).collect())
}

/// The one command that contains `part`, of `docs/install.md` and the reference of the pod controller.
pub(in crate::e2e) fn installing(part: &str) -> Result<String> {
    let all = commands("install.md")?.into_iter().chain(commands("reference/pod-controller.md")?);
    match &Vec::from_iter(all.filter(|command| command.contains(part)))[..] {
        [command] => Ok(command.clone()),
        found => bail!(
            "{} commands of docs/install.md and docs/reference/pod-controller.md contain {part:?}; adapt this test",
            found.len()
        ),
    }
}

/// A shell that runs `script` in a folder that [`prepare`] has laid out.
pub(in crate::e2e) fn shell(folder: &Path, kubeconfig: &Path, script: &str) -> Result<Command> {
    let path = std::env::var_os("PATH").context("PATH is not set")?;
    let paths = std::iter::once(folder.join("dist/bin")).chain(std::env::split_paths(&path));
    let mut bash = Command::new("bash");
    bash.args(["-e", "-o", "pipefail", "-c", script]).current_dir(folder).env_clear();
    bash.env("PATH", std::env::join_paths(paths)?).env("HOME", folder.join("home"));
    bash.env("KUBECONFIG", kubeconfig);
    Ok(bash)
}
