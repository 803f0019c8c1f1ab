//! Child processes. Each has a log and is stopped by its id, even if this process is killed.

use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::{NamedTempFile, TempPath};

use crate::reaper;

/// How long a program may take to end after SIGTERM.
pub const STOP_WITHIN: Duration = Duration::from_secs(15);
/// The number of log lines in an error.
const LAST_LINES: usize = 15;

/// A running program. Dropping it kills the process, unless `let_go` has detached it.
#[derive(Debug)]
pub struct Process {
    name: String,
    child: Child,
    log: PathBuf,
    /// Its standard output, if that is not in the log.
    output: Option<TempPath>,
    /// The offset at which this process's output begins.
    begin: usize,
    ended: Option<ExitStatus>,
    let_go: bool,
}

impl Process {
    /// Starts `command` and appends its output to `<folder>/<name>.log`.
    ///
    /// # Errors
    /// It cannot be started.
    pub fn start(name: &str, command: Command, folder: &Path) -> Result<Self> {
        Self::spawn(name, command, folder.join(format!("{name}.log")), None)
    }

    /// Like [`Self::start`], but appends only standard error to `log`. [`Self::printed`] returns standard output.
    pub fn start_with_separate_output(name: &str, command: Command, log: &Path) -> Result<Self> {
        Self::spawn(name, command, log.to_owned(), Some(NamedTempFile::new()?.into_temp_path()))
    }

    fn spawn(name: &str, mut command: Command, log: PathBuf, output: Option<TempPath>) -> Result<Self> {
        let append = |path: &Path| File::options().create(true).append(true).open(path);
        let stdout = append(output.as_deref().unwrap_or(&log))?;
        let begin = usize::try_from(stdout.metadata()?.len())?;
        command.stdin(Stdio::null()).stdout(stdout).stderr(append(&log)?);
        // Use a separate process group, so that Ctrl-C reaches only this process and the child is stopped in an
        // orderly way.
        let child = command.process_group(0).spawn().with_context(|| format!("cannot start {name}"))?;
        reaper::tell(&format!("add {}", child.id()))?;
        Ok(Self { name: name.to_owned(), child, log, output, begin, ended: None, let_go: false })
    }

    /// The whole log, with the output of earlier processes.
    pub fn logged(&self) -> Result<String> {
        Ok(String::from_utf8_lossy_owned(std::fs::read(&self.log)?))
    }

    /// The process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the output of this process, without that of earlier ones with the same log.
    pub fn printed(&self) -> Result<String> {
        let bytes = std::fs::read(self.output.as_deref().unwrap_or(&self.log))?;
        Ok(String::from_utf8_lossy(bytes.get(self.begin..).unwrap_or_default()).into_owned())
    }

    /// Returns the exit status if the process has exited.
    pub fn ended(&mut self) -> Result<Option<ExitStatus>> {
        if self.ended.is_none()
            && let Some(status) = self.child.try_wait()?
        {
            self.ended = Some(status);
            reaper::tell(&format!("drop {}", self.child.id()))?;
        }
        Ok(self.ended)
    }

    /// Fails if the process has exited.
    pub fn check(&mut self) -> Result<()> {
        if let Some(status) = self.ended()? {
            bail!("{} ended ({status}); it logged last\n{}", self.name, tail(&self.logged()?, LAST_LINES));
        }
        Ok(())
    }

    /// Waits for the output line `ready NAME ADDRESS` and returns the address.
    pub fn ready(&mut self, name: &str, within: Duration) -> Result<String> {
        self.line_after(&format!("ready {name} "), within)
    }

    /// Waits for an output line that starts with `begins` and returns the rest of it.
    pub fn line_after(&mut self, begins: &str, within: Duration) -> Result<String> {
        let found = self.poll(within, |process| {
            // Checked first, so that a line that was printed just before the exit is still found.
            let (runs, printed) = (process.check(), process.printed()?);
            let mut whole_lines = printed.split_inclusive('\n').filter(|line| line.ends_with('\n'));
            match whole_lines.find_map(|line| line.strip_prefix(begins)) {
                Some(rest) => Ok(Some(rest.trim().to_owned())),
                None => runs.map(|()| None),
            }
        })?;
        found.with_context(|| {
            format!("{} did not print `{begins}...` within {} s", self.name, within.as_secs())
        })
    }

    /// Calls `look` until it finds something. `None` after `within`.
    fn poll<T>(
        &mut self,
        within: Duration,
        mut look: impl FnMut(&mut Self) -> Result<Option<T>>,
    ) -> Result<Option<T>> {
        let start = Instant::now();
        loop {
            match look(self)? {
                None if start.elapsed() <= within => std::thread::sleep(Duration::from_millis(20)),
                found => return Ok(found),
            }
        }
    }

    /// Sends a signal to the process, which must not have ended.
    pub fn signal(&mut self, signal: Signal) -> Result<()> {
        self.check()?;
        let id = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw).context("no process id")?;
        kill_process(id, signal).with_context(|| format!("cannot signal {}", self.name))
    }

    /// Waits for the process to exit.
    pub fn wait(&mut self, within: Duration) -> Result<ExitStatus> {
        let Some(status) = self.poll(within, Self::ended)? else {
            let last = tail(&self.logged()?, LAST_LINES);
            bail!("{} did not end within {} s; it logged last\n{last}", self.name, within.as_secs());
        };
        Ok(status)
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self) -> Result<()> {
        if self.ended()?.is_none() {
            self.child.kill()?;
            self.child.wait()?;
        }
        self.ended().map(drop)
    }

    /// Sends SIGTERM and returns the exit status. After [`STOP_WITHIN`], sends SIGKILL and fails.
    pub fn stop(mut self) -> Result<ExitStatus> {
        if self.ended()?.is_none() {
            self.signal(Signal::TERM)?;
        }
        self.wait(STOP_WITHIN).context("SIGTERM had no effect, so it was killed")
    }

    /// Detaches the process so that it keeps running, and returns its id.
    pub fn let_go(mut self) -> u32 {
        self.let_go = true;
        self.child.id()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if !self.let_go {
            // If this fails, the reaper stops the process.
            let _ = self.kill();
        }
    }
}

/// The last `lines` lines.
pub fn tail(text: &str, lines: usize) -> String {
    let all: Vec<&str> = text.lines().collect();
    all[all.len().saturating_sub(lines)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sleeper(folder: &Path) -> Process {
        let mut command = Command::new("sh");
        command.args(["-c", "echo ready sleeper 1.2.3.4:5; exec sleep 600"]);
        Process::start("sleeper", command, folder).unwrap()
    }

    fn lives(id: u32) -> bool {
        // A zombie has exited, although its parent has not reaped it yet.
        let stat = std::fs::read_to_string(format!("/proc/{id}/stat")).unwrap_or_default();
        stat.rsplit(')').next().is_some_and(|rest| !rest.trim().is_empty() && !rest.trim().starts_with('Z'))
    }

    #[test]
    fn an_unexpected_exit_is_reported_with_the_last_output() {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "echo oh no >&2; exit 3"]);
        let mut process = Process::start("broken", command, folder.path()).unwrap();
        let error = process.ready("anything", Duration::from_secs(30)).unwrap_err().to_string();
        assert!(error.contains("broken ended") && error.contains("oh no"), "{error}");
        assert!(sleeper(folder.path()).stop().is_ok());
        let process = sleeper(folder.path());
        let id = process.id();
        drop(process);
        assert!(!lives(id));
    }
}
