//! Starts and stops the programs of the `bigfleet` executable.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::{Invocation, Process, http, retry};

const READY_WITHIN: Duration = Duration::from_secs(120);

/// A command without the caller's `BIGFLEET_` variables, which would act as flags.
pub fn command(executable: &Path, args: impl IntoIterator<Item: AsRef<OsStr>>) -> Command {
    let mut command = Command::new(executable);
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("BIGFLEET_")) {
        command.env_remove(name);
    }
    command.args(args).stdin(Stdio::null());
    command
}

/// Runs one executable, with one folder for its files and logs.
#[derive(Debug)]
pub struct Launcher {
    executable: PathBuf,
    folder: PathBuf,
}

impl Launcher {
    /// `folder` is the programs' working directory.
    #[must_use]
    pub fn new(executable: &Path, folder: &Path) -> Self {
        Self { executable: executable.to_owned(), folder: folder.to_owned() }
    }

    /// Runs a command to its end and returns its standard output. If it fails, the error has all that it printed.
    pub fn output(&self, args: &[&str]) -> Result<String> {
        let shown = format!("bigfleet {}", args.join(" "));
        let output = self.command(args).output().with_context(|| format!("cannot start `{shown}`"))?;
        let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        ensure!(output.status.success(), "`{shown}` failed ({}): {out}{err}", output.status);
        Ok(out.into_owned())
    }

    /// The output of `bigfleet ctl`.
    pub fn ctl(&self, shard: &str, provider: &str, args: &[&str]) -> Result<String> {
        // The provider knows the true state of machines; the shard's view follows it.
        let peer = if args.contains(&"machines") { ["--provider", provider] } else { ["--shard", shard] };
        self.output(&[&["ctl"][..], &peer, args].concat())
    }

    /// Starts a program that logs to `<name>.log`.
    pub fn spawn(&self, invocation: Invocation) -> Result<Program> {
        let process = Process::start(&invocation.name, self.command(&invocation.args), &self.folder)?;
        Ok(Program { process, invocation })
    }

    /// Like [`Self::spawn`], and waits until the program is ready.
    pub fn run(&self, invocation: Invocation) -> Result<Program> {
        let mut program = self.spawn(invocation)?;
        program.wait_ready()?;
        Ok(program)
    }

    fn command(&self, args: impl IntoIterator<Item: AsRef<OsStr>>) -> Command {
        let mut command = command(&self.executable, args);
        command.current_dir(&self.folder);
        command
    }
}

/// A running BigFleet program. Dropping it kills the process.
#[derive(Debug)]
pub struct Program {
    /// Its process.
    pub process: Process,
    /// How it was started.
    pub invocation: Invocation,
}

impl Program {
    /// The sum of a metric's samples with these labels; 0 when there is none.
    pub fn metric(&self, name: &str, labels: &[&str]) -> Result<f64> {
        Ok(http::metric(&self.invocation.metrics.to_string(), name, labels)?.unwrap_or(0.0))
    }

    /// Waits until the program answers `/readyz`.
    pub fn wait_ready(&mut self) -> Result<()> {
        let what = format!("{} to be ready", self.invocation.name);
        let is_ready = |it: &mut Self| http::get(&it.invocation.metrics.to_string(), "/readyz").map(drop);
        retry(self, &what, Instant::now() + READY_WITHIN, |it| it.process.check(), is_ready)
    }

    /// Stops the program with SIGTERM, and returns how to start it again. It must exit with status 0.
    pub fn stop(self) -> Result<Invocation> {
        let (status, name) = (self.process.stop()?, &self.invocation.name);
        ensure!(status.success(), "{name} ended with {status} when it was asked to stop; expected 0");
        Ok(self.invocation)
    }
}

/// The running programs of a test, in the order of their starts.
#[derive(Debug, Default)]
pub struct Programs(pub Vec<Program>);

impl Programs {
    /// The first program whose name begins with `prefix`.
    pub fn get(&mut self, prefix: &str) -> Result<&mut Program> {
        let at = self.position(prefix)?;
        Ok(&mut self.0[at])
    }

    /// Removes the program that [`Self::get`] returns.
    pub fn take(&mut self, prefix: &str) -> Result<Program> {
        Ok(self.0.remove(self.position(prefix)?))
    }

    fn position(&self, prefix: &str) -> Result<usize> {
        let at = self.0.iter().position(|program| program.invocation.name.starts_with(prefix));
        at.with_context(|| format!("{prefix} does not run"))
    }

    /// Stops the programs whose names begin with `prefix`, the last one first. Each must exit with status 0.
    pub fn stop(&mut self, prefix: &str) -> Result<()> {
        let chosen = self.0.extract_if(.., |program| program.invocation.name.starts_with(prefix));
        Vec::from_iter(chosen).into_iter().rev().try_for_each(|program| program.stop().map(drop))
    }

    /// Fails if a program has exited.
    pub fn check(&mut self) -> Result<()> {
        self.0.iter_mut().try_for_each(|program| program.process.check())
    }
}
