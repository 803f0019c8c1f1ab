//! What the hosts need of the machine that runs them, and their programs.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use super::super::kubebox::{Kubebox, build_folder};
use super::host::script;
use crate::dist::sha256;
use crate::workspace;

/// Programs that the scripts and hosts use, and their Debian packages. The hosts have the machine's `/usr`.
const TOOLS: [(&str, &str); 12] = [
    ("apt-get", "apt"),
    ("dpkg", "dpkg"),
    ("bash", "bash"),
    ("bwrap", "bubblewrap"),
    ("curl", "curl"),
    ("hostname", "hostname"),
    ("ip", "iproute2"),
    ("pgrep", "procps"),
    ("nsenter", "util-linux"),
    ("setpriv", "util-linux"),
    ("unshare", "util-linux"),
    ("/lib/systemd/systemd", "systemd"),
];

/// Checks the requirements, and returns the folder of this process's cgroup in each hierarchy.
///
/// # Errors
/// A requirement is not met. The message names it.
pub(crate) fn check() -> Result<Vec<PathBuf>> {
    if !cfg!(target_os = "linux") {
        bail!("the hosts are Linux namespaces; use a Debian machine");
    }
    if !rustix::process::geteuid().is_root() {
        bail!("only root can make the hosts' cgroups and user mappings; run it as root");
    }
    for (tool, package) in TOOLS {
        if !workspace::is_on_path(tool) {
            bail!("{tool} is missing; install the Debian package {package}");
        }
    }
    let cgroups = cgroups(&std::fs::read_to_string("/proc/self/cgroup")?)?;
    for cgroup in &cgroups {
        tempfile::tempdir_in(cgroup).with_context(|| {
            format!("cannot make a cgroup in {}; use a virtual machine, not a container", cgroup.display())
        })?;
    }
    let namespaces = ["--user", "--map-root-user", "--net", "--pid", "--fork", "--mount-proc", "true"];
    workspace::output(Command::new("unshare").args(namespaces))
        .context("cannot make namespaces; allow user namespaces with the sysctl user.max_user_namespaces")?;
    Ok(cgroups)
}

/// The folders of the cgroups in the text of `/proc/self/cgroup`.
fn cgroups(listing: &str) -> Result<Vec<PathBuf>> {
    let entries = listing.lines().filter_map(|line| line.split_once(':')?.1.split_once(':'));
    // The hierarchy of cgroup v2 names no controllers.
    let entries = Vec::from_iter(entries.filter(|(controllers, _)| !controllers.is_empty()));
    if !entries.iter().any(|(controllers, _)| *controllers == "memory") {
        bail!("the hosts need cgroup v1; boot the machine with systemd.unified_cgroup_hierarchy=0");
    }
    let folder = |(controllers, path): &(&str, &str)| {
        Path::new("/sys/fs/cgroup").join(controllers.trim_start_matches("name=")).join(path.trim_matches('/'))
    };
    Ok(entries.iter().map(folder).collect())
}

/// Finds or builds the folder that every host has as `/opt/node`.
pub(in crate::e2e) fn image(kubebox: &Kubebox) -> Result<PathBuf> {
    let (nodebox, recipe) = (kubebox.nodebox()?, script("image.sh"));
    let folder = nodebox.with_file_name(format!("image-{}", &sha256(&std::fs::read(&recipe)?)[..16]));
    if !folder.is_dir() {
        println!("unpacking containerd, runc, the CNI plugins and busybox, once on this machine");
        build_folder(&folder, |partial| workspace::run(Command::new(&recipe).arg(&nodebox).arg(partial)))
            .context("cannot make the hosts' image; if a package was not found, run `apt-get update`")?;
    }
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cgroup_v1_is_found_and_v2_is_refused() {
        let found = cgroups("3:name=systemd:/\n2:cpu,cpuacct:/a\n1:memory:/a/b:c\n0::/a\n").unwrap();
        let expected = ["systemd", "cpu,cpuacct/a", "memory/a/b:c"];
        assert_eq!(found, expected.map(|path| Path::new("/sys/fs/cgroup").join(path)));
        assert!(cgroups("0::/user.slice\n").unwrap_err().to_string().contains("cgroup v1"));
    }
}
