//! Child processes of the suite. Each has a log and is stopped by its id, even if the suite itself is killed.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

/// How long a program may take to end after SIGTERM.
const STOP_WITHIN: Duration = Duration::from_secs(15);

/// The reaper's script. It tracks process ids, and kills the remaining processes when its stdin closes.
const SHELL: &str = r#"
trap '' INT TERM HUP
pids= folder=
while read -r op pid; do
  case $op in
    add) pids="$pids $pid" ;;
    drop) rest=; for p in $pids; do [ "$p" = "$pid" ] || rest="$rest $p"; done; pids=$rest ;;
    folder) folder=$pid ;;
    keep) exit 0 ;;
  esac
done
[ -z "$pids" ] || { kill -CONT $pids; kill $pids; sleep 3; kill -KILL $pids; }
[ -z "$folder" ] || rm -rf -- "$folder"
"#;

/// Stops all registered processes when this process exits, even if it is killed.
#[derive(Debug, Clone)]
pub(super) struct Reaper(Arc<Mutex<Option<ChildStdin>>>);

impl Reaper {
    /// Starts the reaper's shell.
    pub(super) fn start() -> Result<Self> {
        let mut shell = Command::new("sh");
        shell.args(["-c", SHELL]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut child = shell.process_group(0).spawn().context("cannot start sh")?;
        Ok(Self(Arc::new(Mutex::new(child.stdin.take()))))
    }

    fn tell(&self, line: std::fmt::Arguments<'_>) -> Result<()> {
        let mut pipe = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let pipe = pipe.as_mut().context("the processes were let go already")?;
        // Write each line in one call, so that a command is never split.
        pipe.write_all(format!("{line}\n").as_bytes()).context("the reaper is gone")
    }

    /// Sets the folder that is removed after the processes have been stopped.
    pub(super) fn remove_at_exit(&self, folder: Option<&Path>) -> Result<()> {
        let path = folder.map_or(Some(""), |path| path.to_str().filter(|path| !path.contains('\n')));
        self.tell(format_args!("folder {}", path.context("TMPDIR must be one line of UTF-8")?))
    }

    /// Stops the reaper without killing anything, so that the processes outlive this one.
    pub(super) fn let_go(&self) -> Result<()> {
        self.tell(format_args!("keep"))
    }
}

/// A running program. Dropping it kills the process, unless `let_go` has detached it.
#[derive(Debug)]
pub(super) struct Process {
    name: String,
    child: Child,
    log: PathBuf,
    /// The log offset at which this process's output begins.
    begin: usize,
    reaper: Reaper,
    ended: Option<ExitStatus>,
    let_go: bool,
}

impl Process {
    /// Starts `command` and appends its output to `<folder>/<name>.log`.
    ///
    /// # Errors
    /// It cannot be started.
    pub(super) fn start(name: &str, mut command: Command, folder: &Path, reaper: &Reaper) -> Result<Self> {
        let log = folder.join(format!("{name}.log"));
        let file = File::options().create(true).append(true).open(&log)?;
        let begin = usize::try_from(file.metadata()?.len())?;
        command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        // Use a separate process group, so that Ctrl-C reaches only xtask and the child is stopped in an
        // orderly way.
        let child = command.process_group(0).spawn().with_context(|| format!("cannot start {name}"))?;
        reaper.tell(format_args!("add {}", child.id()))?;
        let reaper = reaper.clone();
        Ok(Self { name: name.to_owned(), child, log, begin, reaper, ended: None, let_go: false })
    }

    /// The process id.
    pub(super) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the output of this process, without that of earlier ones with the same log.
    pub(super) fn printed(&self) -> Result<String> {
        let bytes = std::fs::read(&self.log)?;
        Ok(String::from_utf8_lossy(bytes.get(self.begin..).unwrap_or_default()).into_owned())
    }

    /// Returns the exit status if the process has exited.
    pub(super) fn ended(&mut self) -> Result<Option<ExitStatus>> {
        if self.ended.is_none()
            && let Some(status) = self.child.try_wait()?
        {
            self.ended = Some(status);
            self.reaper.tell(format_args!("drop {}", self.child.id()))?;
        }
        Ok(self.ended)
    }

    /// Fails if the process has exited.
    pub(super) fn check(&mut self) -> Result<()> {
        if let Some(status) = self.ended()? {
            let (name, last) = (&self.name, self.printed()?);
            bail!("{name} ended ({status}); it printed last\n{}", tail(&last, 15));
        }
        Ok(())
    }

    /// Waits for the output line `ready NAME ADDRESS` and returns the address.
    pub(super) fn ready(&mut self, name: &str, within: Duration) -> Result<String> {
        self.line_after(&format!("ready {name} "), within)
    }

    /// Waits for an output line that starts with `begins` and returns the rest of it.
    pub(super) fn line_after(&mut self, begins: &str, within: Duration) -> Result<String> {
        let start = Instant::now();
        loop {
            if let Some(address) = self.printed()?.lines().find_map(|line| line.strip_prefix(begins)) {
                return Ok(address.trim().to_owned());
            }
            self.check()?;
            if start.elapsed() > within {
                bail!("{} did not print `{begins}...` within {} s", self.name, within.as_secs());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Sends a signal to the process, which must not have ended.
    pub(super) fn signal(&mut self, signal: Signal) -> Result<()> {
        self.check()?;
        let id = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw).context("no process id")?;
        kill_process(id, signal).with_context(|| format!("cannot signal {}", self.name))
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub(super) fn kill(mut self) -> Result<()> {
        if self.ended()?.is_none() {
            self.child.kill()?;
            self.ended = Some(self.child.wait()?);
            self.reaper.tell(format_args!("drop {}", self.child.id()))?;
        }
        Ok(())
    }

    /// Sends SIGTERM and returns the exit status. After `STOP_WITHIN`, sends SIGKILL and fails.
    pub(super) fn stop(mut self) -> Result<ExitStatus> {
        let start = Instant::now();
        if self.ended()?.is_none() {
            self.signal(Signal::TERM)?;
        }
        loop {
            if let Some(status) = self.ended()? {
                return Ok(status);
            }
            if start.elapsed() > STOP_WITHIN {
                let name = self.name.clone();
                self.kill()?;
                bail!("{name} did not end within {} s after SIGTERM and was killed", STOP_WITHIN.as_secs());
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Detaches the process so that it keeps running, and returns its id.
    pub(super) fn let_go(mut self) -> u32 {
        self.let_go = true;
        self.child.id()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if !self.let_go && self.ended.is_none() {
            // Errors are ignored: the process may have exited already, and otherwise the reaper stops it.
            let _ = self.child.kill();
            let _ = self.child.wait();
            let _ = self.reaper.tell(format_args!("drop {}", self.child.id()));
        }
    }
}

/// The last `lines` lines.
pub(super) fn tail(text: &str, lines: usize) -> String {
    let all: Vec<&str> = text.lines().collect();
    all[all.len().saturating_sub(lines)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sleeper(folder: &Path, reaper: &Reaper) -> Process {
        let mut command = Command::new("sh");
        command.args(["-c", "echo ready sleeper 1.2.3.4:5; exec sleep 600"]);
        Process::start("sleeper", command, folder, reaper).unwrap()
    }

    fn lives(id: u32) -> bool {
        // A zombie has exited, although its parent has not reaped it yet.
        let stat = std::fs::read_to_string(format!("/proc/{id}/stat")).unwrap_or_default();
        stat.rsplit(')').next().is_some_and(|rest| !rest.trim().is_empty() && !rest.trim().starts_with('Z'))
    }

    #[test]
    fn the_reaper_stops_remaining_processes_unless_it_is_released() {
        let folder = tempfile::tempdir().unwrap();
        for keep in [false, true] {
            let reaper = Reaper::start().unwrap();
            let mut process = sleeper(folder.path(), &reaper);
            assert_eq!(process.ready("sleeper", Duration::from_secs(30)).unwrap(), "1.2.3.4:5");
            let id = process.let_go();
            if keep {
                reaper.let_go().unwrap();
                assert!(lives(id));
                kill_process(Pid::from_raw(i32::try_from(id).unwrap()).unwrap(), Signal::KILL).unwrap();
            }
            drop(reaper);
            let start = Instant::now();
            while lives(id) {
                assert!(start.elapsed() < Duration::from_secs(30), "{id} lives on");
                std::thread::sleep(Duration::from_millis(20));
            }
        }
    }

    #[test]
    fn the_reaper_removes_the_last_folder_that_it_was_given() {
        let [kept, removed] = [(); 2].map(|()| tempfile::Builder::new().prefix("a b").tempdir().unwrap());
        let reaper = Reaper::start().unwrap();
        [&kept, &removed].iter().for_each(|folder| reaper.remove_at_exit(Some(folder.path())).unwrap());
        drop(reaper);
        let start = Instant::now();
        while removed.path().exists() {
            assert!(start.elapsed() < Duration::from_secs(30), "the folder stays");
            std::thread::sleep(Duration::from_millis(20));
        }
        assert!(kept.path().exists());
    }

    #[test]
    fn an_unexpected_exit_is_reported_with_the_last_output() {
        let folder = tempfile::tempdir().unwrap();
        let reaper = Reaper::start().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "echo oh no >&2; exit 3"]);
        let mut process = Process::start("broken", command, folder.path(), &reaper).unwrap();
        let error = process.ready("anything", Duration::from_secs(30)).unwrap_err().to_string();
        assert!(error.contains("broken ended") && error.contains("oh no"), "{error}");
        assert!(sleeper(folder.path(), &reaper).stop().is_ok());
        let process = sleeper(folder.path(), &reaper);
        let id = process.id();
        drop(process);
        assert!(!lives(id));
    }
}
