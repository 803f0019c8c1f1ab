//! `cargo xtask e2e-install`: the Helm charts on a real API server, with their pods run as processes.
//!
//! Everything runs in a network namespace of its own, so the pods listen on the ports that the charts give them.

mod access;
pub(super) mod charts;
mod clean_up;
mod coordinators;
mod defaults;
pub(super) mod guide;
mod host;
mod joining;
pub(super) mod leaks;
mod monitoring;
pub(super) mod pods;
mod policies;
mod rendering;
mod shard_options;
mod stack;
mod story;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Args;

use super::kubebox::Kubebox;
use super::kubectl::Kubectl;
use super::plane::{Plane, Timing};
use crate::workspace;
use charts::Helm;
use pods::Pods;

const NAMESPACE: &str = "bigfleet-system";
const ADMIN: &str =
    "--tls-cert certs/admin/tls.crt --tls-key certs/admin/tls.key --tls-ca certs/admin/ca.crt";
const DASHBOARD_TOKEN: &str = "a-token-for-this-test-only";
/// All pods share one network here, and the pod controller has the default port.
const DASHBOARD_PORT: u16 = 8090;
const IMAGE: &str = "--set=image.repository=registry.example/bigfleet";
const SHARD_METRICS: &str = "127.0.0.1:8780";
/// The timeout for one condition.
const TIMEOUT: Duration = Duration::from_secs(180);

/// What to install.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Run the pods from this archive of `cargo xtask dist` (needs umoci), not from the development build.
    #[arg(long, value_name = "FILE")]
    image: Option<PathBuf>,
    /// The run's folder; set for the process inside the network namespace.
    #[arg(long, hide = true)]
    inside: Option<PathBuf>,
}

/// Runs every step.
///
/// # Errors
/// A tool is missing, or a step fails.
pub(crate) fn run(options: &Options) -> Result<()> {
    for (tool, package) in [("bwrap", "bubblewrap"), ("prometheus", "prometheus"), ("promtool", "prometheus")]
    {
        workspace::output(Command::new(tool).arg("--version"))
            .with_context(|| format!("{tool} is needed; install the package {package}"))?;
    }
    let kubebox = Kubebox::find_or_build()?;
    if let Some(folder) = &options.inside {
        return run_steps(&kubebox, folder);
    }
    let folder = super::working_folder()?;
    if let Some(image) = &options.image {
        unpack(image, &folder)?;
    } else {
        super::build()?;
        std::fs::create_dir_all(folder.join("image/rootfs"))?;
        super::take_along(&super::built("bigfleet")?, &folder, "image/rootfs/bigfleet")?;
    }
    let mut isolated = Command::new("bwrap");
    isolated
        .args(["--unshare-net", "--die-with-parent", "--dev-bind", "/", "/"])
        .arg(std::env::current_exe()?);
    if let Err(error) = workspace::run(isolated.args(["e2e-install", "--inside"]).arg(&folder)) {
        super::print_logs(&folder)?;
        return Err(error);
    }
    Ok(std::fs::remove_dir_all(&folder)?)
}

/// Unpacks the image into `image/rootfs`.
fn unpack(archive: &Path, folder: &Path) -> Result<()> {
    let file = std::fs::File::open(archive).with_context(|| format!("--image {}", archive.display()))?;
    tar::Archive::new(file).unpack(folder.join("layout"))?;
    let reference = concat!("layout:v", env!("CARGO_PKG_VERSION"));
    workspace::run(
        Command::new("umoci")
            .args(["unpack", "--rootless", "--image", reference, "image"])
            .current_dir(folder),
    )
}

/// The state that the steps share.
struct Installation {
    folder: PathBuf,
    plane: Plane,
    kubectl: Kubectl,
    helm: Helm,
    pods: Pods,
    /// The token with which the host joined.
    bootstrap_token: Option<String>,
}

impl Installation {
    /// Retries `look` while keeping the pods' processes running.
    fn until<T>(&mut self, what: &str, mut look: impl FnMut(&Self) -> Result<T>) -> Result<T> {
        let keep_running = |it: &mut Self| it.plane.check().and_then(|()| it.pods.sync());
        keep_running(self)?;
        bigfleet_harness::retry(self, what, Instant::now() + TIMEOUT, keep_running, |it| look(it))
    }

    /// Runs a command as a reader of the guides would.
    fn shell(&self, command: &str) -> Result<String> {
        workspace::output(&mut guide::shell(&self.folder, self.kubectl.kubeconfig(), command)?)
    }

    /// Runs the command of `docs/install.md` that contains `part`.
    fn documented(&self, part: &str) -> Result<String> {
        self.shell(&guide::installing(part)?)
    }

    /// Runs `bigfleet` as an administrator would, in the run's folder.
    fn bigfleet(&self, args: &str) -> Result<String> {
        let mut command = Command::new(self.folder.join("image/rootfs/bigfleet"));
        workspace::output(command.args(args.split(' ')).current_dir(&self.folder))
    }
}

/// Requests a path of the dashboard's API. Any status but success is an error.
fn read_dashboard(token: &str, path: &str) -> Result<serde_json::Value> {
    let url = format!("http://127.0.0.1:{DASHBOARD_PORT}/api/v1/{path}");
    Ok(serde_json::from_str(&bigfleet_harness::http::get_with_token(&url, token)?)?)
}

fn run_steps(kubebox: &Kubebox, folder: &Path) -> Result<()> {
    guide::prepare(folder, kubebox, &workspace::root().join("deploy"))?;
    let plane = Plane::start(kubebox, folder, Timing::Default)?;
    let kubectl = plane.admin().clone();
    let mut installation = Installation {
        helm: Helm::new(kubebox.program("helm"), kubectl.kubeconfig()),
        pods: Pods::new(&plane, folder),
        folder: folder.to_owned(),
        plane,
        kubectl,
        bootstrap_token: None,
    };
    for (name, step) in story::STEPS {
        let start = Instant::now();
        step(&mut installation).with_context(|| format!("step `{name}`"))?;
        println!("e2e-install: {:6.1} s  {name}", start.elapsed().as_secs_f64());
    }
    installation.plane.stop()
}
