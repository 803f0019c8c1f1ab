//! Starts and stops the programs of the `bigfleet` executable.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::http;
use super::process::{Process, Reaper};
use crate::workspace;

const READY_WITHIN: Duration = Duration::from_secs(120);

/// A running BigFleet program and its metrics address.
#[derive(Debug)]
pub(super) struct Program {
    pub(super) process: Process,
    pub(super) metrics: String,
}

impl Program {
    /// The sum of a metric's samples with these labels; 0 when there is none.
    pub(super) fn metric(&self, name: &str, labels: &[&str]) -> Result<f64> {
        Ok(http::metric(&self.metrics, name, labels)?.unwrap_or(0.0))
    }
}

/// Runs one executable, with one folder for its files and logs.
#[derive(Debug)]
pub(super) struct Launcher {
    executable: PathBuf,
    folder: PathBuf,
    reaper: Reaper,
}

impl Launcher {
    pub(super) fn new(executable: &Path, folder: &Path, reaper: &Reaper) -> Self {
        Self { executable: executable.to_owned(), folder: folder.to_owned(), reaper: reaper.clone() }
    }

    /// Runs a command to its end and returns its standard output.
    pub(super) fn output(&self, args: &[&str]) -> Result<String> {
        workspace::output(&mut self.command(args))
    }

    /// The output of `bigfleet ctl`.
    pub(super) fn ctl(&self, shard: &str, provider: &str, args: &[&str]) -> Result<String> {
        // The provider knows the true state of machines; the shard's view follows it.
        let peer = if args.contains(&"machines") { ["--provider", provider] } else { ["--shard", shard] };
        self.output(&[&["ctl"][..], &peer, args].concat())
    }

    /// Starts a program that logs to `<name>.log` and serves its metrics on `metrics`.
    pub(super) fn spawn(
        &self,
        name: &str,
        args: &[&str],
        paths: &[(&str, PathBuf)],
        metrics: String,
    ) -> Result<Program> {
        let mut command = self.command(args);
        command.args(["--metrics-addr", &metrics]);
        for (flag, path) in paths {
            command.arg(flag).arg(path);
        }
        let process = Process::start(name, command, &self.folder, &self.reaper)?;
        Ok(Program { process, metrics })
    }

    /// Like [`Self::spawn`], and waits until the program is ready.
    pub(super) fn run(
        &self,
        name: &str,
        args: &[&str],
        paths: &[(&str, PathBuf)],
        metrics: String,
    ) -> Result<Program> {
        let mut program = self.spawn(name, args, paths, metrics)?;
        wait_ready(&mut program).with_context(|| name.to_owned())?;
        Ok(program)
    }

    /// The executable, without the caller's `BIGFLEET_` variables.
    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.executable);
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("BIGFLEET_")) {
            command.env_remove(name);
        }
        command.args(args).current_dir(&self.folder);
        command
    }
}

/// Stops a program with SIGTERM. It must exit with status 0.
pub(super) fn stop(program: Program) -> Result<()> {
    let id = program.process.id();
    let status = program.process.stop()?;
    if !status.success() {
        bail!("process {id} ended with {status} when it was asked to stop; expected 0");
    }
    Ok(())
}

/// Waits until the program answers `/readyz`.
pub(super) fn wait_ready(program: &mut Program) -> Result<()> {
    let start = Instant::now();
    loop {
        let Err(error) = http::get(&program.metrics, "/readyz") else { return Ok(()) };
        program.process.check()?;
        if start.elapsed() > READY_WITHIN {
            bail!("not ready within {} s: {error:#}", READY_WITHIN.as_secs());
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}
