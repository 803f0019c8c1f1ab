//! One host of a scene, controlled through `e2e/nodes/host.sh`.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result, bail};

use crate::workspace;

/// The address of the scene's bridge, at which hosts reach its servers.
pub(super) const BRIDGE: &str = "10.99.0.1";

/// The path of a file in `e2e/nodes`.
pub(super) fn script(name: &str) -> PathBuf {
    workspace::root().join("e2e/nodes").join(name)
}

/// A host. As in a cloud, no later host has its name or address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Host {
    /// The scene's folder.
    folder: PathBuf,
    number: u8,
}

impl Host {
    /// Makes a host for `machine`, which is switched off.
    pub(super) fn make(folder: &Path, machine: &str, memory_kb: u64) -> Result<Self> {
        std::fs::create_dir_all(folder.join("logs"))?;
        // Making the folder claims the number, also against a concurrent Create.
        let host = Self::all(folder).find(|host| std::fs::create_dir(host.logs()).is_ok());
        let host = host.context("no host number is left")?;
        std::fs::create_dir_all(host.files())?;
        std::fs::write(host.files().join("memory_kb"), memory_kb.to_string())?;
        std::fs::write(host.files().join("machine"), machine)?;
        Ok(host)
    }

    fn all(folder: &Path) -> impl Iterator<Item = Self> {
        (1..=200).map(|number| Self { folder: folder.to_owned(), number })
    }

    /// All hosts, including the deleted ones.
    pub(super) fn ever_made(folder: &Path) -> impl Iterator<Item = Self> {
        Self::all(folder).take_while(|host| host.logs().exists())
    }

    /// The hosts that a cloud would bill.
    pub(super) fn existing(folder: &Path) -> impl Iterator<Item = Self> {
        Self::ever_made(folder).filter(Self::exists)
    }

    pub(super) fn exists(&self) -> bool {
        self.files().exists()
    }

    /// The id of its machine, unless the host is deleted.
    pub(super) fn machine(&self) -> Option<String> {
        std::fs::read_to_string(self.files().join("machine")).ok()
    }

    /// Its host name, which is also its Node's.
    pub(super) fn name(&self) -> String {
        format!("host-{}", self.number)
    }

    /// The provider's reference. Like a cloud's server id, it says nothing about the Node.
    pub(super) fn reference(&self) -> String {
        (4700 + u32::from(self.number)).to_string()
    }

    /// Its `/var/log`, which outlives it.
    pub(super) fn logs(&self) -> PathBuf {
        self.folder.join(format!("logs/{}", self.number))
    }

    fn files(&self) -> PathBuf {
        self.folder.join(format!("hosts/{}", self.number))
    }

    /// The command for an operation of `host.sh`.
    pub(super) fn command(&self, operation: &str) -> Command {
        let mut command = Command::new(script("host.sh"));
        command.arg(&self.folder).args([&self.number.to_string(), operation]);
        command
    }

    pub(super) fn power_on(&self) -> Result<()> {
        workspace::output(&mut self.command("on")).map(drop)
    }

    pub(super) fn power_off(&self) -> Result<()> {
        workspace::output(&mut self.command("off")).map(drop)
    }

    pub(super) fn delete(&self) -> Result<()> {
        workspace::output(&mut self.command("delete")).map(drop)
    }

    /// Runs a bash script as the host's root, as SSH would, whatever its exit status.
    pub(super) fn call(&self, script: &str, input: &[u8]) -> Result<Output> {
        let mut command = self.command("run");
        command.args(["bash", "-c", script]);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let mut pipe = child.stdin.take().context("no standard input")?;
        std::thread::scope(|scope| {
            // The write fails if the script ends early. Its exit status reports the cause.
            scope.spawn(move || pipe.write_all(input));
            Ok(child.wait_with_output()?)
        })
    }

    /// Runs a script that must succeed, and returns its output.
    pub(super) fn run(&self, script: &str) -> Result<String> {
        self.run_with(script, "")
    }

    fn run_with(&self, script: &str, input: &str) -> Result<String> {
        let Output { status, stdout, stderr } = self.call(script, input.as_bytes())?;
        if !status.success() {
            bail!(
                "`{script}` on {} failed ({status}): {}",
                self.name(),
                String::from_utf8_lossy(&stderr).trim()
            );
        }
        Ok(String::from_utf8_lossy(&stdout).trim().to_owned())
    }

    /// The files on the host's disk that contain one of `texts`.
    pub(super) fn files_with(&self, texts: &[String]) -> Result<Vec<String>> {
        // grep fails when it finds nothing, and when a file goes away under it.
        let search = "grep -rlsF -D skip -f - /etc /var /tmp /opt/bigfleet ~ || true";
        Ok(self.run_with(search, &texts.join("\n"))?.lines().map(str::to_owned).collect())
    }
}
