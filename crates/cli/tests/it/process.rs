//! Helpers to run the executable as a child process, watch its output and stop it.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output, Stdio};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

pub(crate) use bigfleet_harness::STOP_WITHIN;
use bigfleet_harness::{Invocation, Launcher, Process, command, free_address, http};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

/// The timeout of any wait. Only a failing test should reach it.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
const EXECUTABLE: &str = env!("CARGO_BIN_EXE_bigfleet");

/// A command for the executable, with all `BIGFLEET_` variables removed.
pub(crate) fn bigfleet(args: &[&str]) -> Command {
    command(EXECUTABLE.as_ref(), args)
}

/// Runs a command to completion. On timeout, kills it and fails the test.
pub(crate) fn finish(command: Command) -> Output {
    finish_within(command, PATIENCE)
}

/// As [`finish`], with a custom timeout.
pub(crate) fn finish_within(mut command: Command, patience: Duration) -> Output {
    let shown = format!("{command:?}");
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let id = Pid::from_child(&child);
    let (tell, told) = channel();
    std::thread::spawn(move || tell.send(child.wait_with_output()));
    match told.recv_timeout(patience) {
        Ok(output) => output.unwrap(),
        Err(_) => {
            kill_process(id, Signal::KILL).unwrap();
            panic!("{shown} did not end");
        }
    }
}

/// As [`finish`], for the executable.
pub(crate) fn run(args: &[&str]) -> Output {
    finish(bigfleet(args))
}

pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

/// A long-running child process. Every method panics where the harness fails. Dropping it kills the process.
pub(crate) struct Program(Process);

impl Program {
    /// Starts the executable, and appends its standard error to `log`.
    pub(crate) fn start(args: &[&str], log: &Path) -> Self {
        Self::start_as(EXECUTABLE.as_ref(), args, log)
    }

    /// As [`Program::start`], under another name of the executable.
    pub(crate) fn start_as(program: &Path, args: &[&str], log: &Path) -> Self {
        Self(Process::start_with_separate_output(&args.join(" "), command(program, args), log).unwrap())
    }

    /// Waits for the line `ready NAME ADDRESS` and returns the address.
    pub(crate) fn ready(&mut self, name: &str) -> SocketAddr {
        self.0.ready(name, PATIENCE).unwrap().parse().unwrap()
    }

    /// Sends SIGKILL and waits for the exit.
    pub(crate) fn kill(&mut self) {
        self.0.kill().unwrap();
    }

    /// Sends SIGTERM and waits. Returns the exit status and the time that the shutdown took.
    pub(crate) fn terminate(mut self) -> (ExitStatus, Duration) {
        let begin = Instant::now();
        self.ask_to_stop();
        (self.ended(PATIENCE), begin.elapsed())
    }

    /// Sends SIGTERM without waiting.
    pub(crate) fn ask_to_stop(&mut self) {
        self.signal(Signal::TERM);
    }

    pub(crate) fn signal(&mut self, signal: Signal) {
        self.0.signal(signal).unwrap();
    }

    /// Whether the process is still running.
    pub(crate) fn runs(&mut self) -> bool {
        self.0.ended().unwrap().is_none()
    }

    /// Waits for the process to exit.
    pub(crate) fn ended(&mut self, within: Duration) -> ExitStatus {
        self.0.wait(within).unwrap()
    }

    /// The log so far.
    pub(crate) fn logged(&self) -> String {
        self.0.logged().unwrap()
    }

    /// The process's soft limit on core file size, as shown in `/proc`.
    pub(crate) fn core_limit(&self) -> String {
        let limits = std::fs::read_to_string(format!("/proc/{}/limits", self.0.id())).unwrap();
        let line = limits.lines().find_map(|line| line.strip_prefix("Max core file size"));
        line.and_then(|line| line.split_whitespace().next()).unwrap().to_owned()
    }
}

/// The folder in which the programs of a fleet run. It is kept if the test fails.
pub(crate) struct Folder(TempDir);

impl Folder {
    pub(crate) fn new() -> Self {
        Self(TempDir::with_prefix("bigfleet-test-").unwrap())
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.path().join(name)
    }

    /// The text of a file; empty if it does not exist.
    pub(crate) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.file(name)).unwrap_or_default()
    }

    /// Starts a program without waiting for it.
    pub(crate) fn spawn(&self, invocation: &Invocation) -> Program {
        Program(Launcher::new(EXECUTABLE.as_ref(), self.path()).spawn(invocation.clone()).unwrap().process)
    }

    /// Starts a provider or a shard, and waits until it listens.
    pub(crate) fn start(&self, invocation: &Invocation) -> Program {
        let mut program = self.spawn(invocation);
        program.ready(&invocation.args[0]);
        program.ready(&format!("{}-metrics", invocation.args[0]));
        program
    }

    /// Writes a catalogue, and returns how to start a provider of its machines.
    pub(crate) fn fakecloud(&self, address: SocketAddr, catalogue: &str) -> Invocation {
        std::fs::write(self.file("catalogue.yaml"), catalogue).unwrap();
        Invocation::fakecloud("provider", address).unwrap().flag("archetypes", "catalogue.yaml")
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.disable_cleanup(true);
            println!("logs and state are kept in {}", self.path().display());
        }
    }
}

/// Polls until `look` returns a value, and panics on timeout.
pub(crate) fn eventually<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < deadline, "never came: {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Makes a plain HTTP GET request, and returns the status and body.
pub(crate) fn get(addr: SocketAddr, path: &str) -> (u16, String) {
    let (status, body) = http::exchange("GET", &format!("http://{addr}{path}"), "").unwrap();
    (status.as_u16(), body)
}

/// The value of a series on `/metrics`, such as `name{label="x"}`; `None` while it is not there.
pub(crate) fn metric(addr: SocketAddr, series: &str) -> Option<f64> {
    let (_, page) = get(addr, "/metrics");
    let line = page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '))?;
    Some(line.parse().unwrap())
}

/// A loopback address that stays available while its program is down.
pub(crate) fn lasting_address() -> SocketAddr {
    free_address().unwrap()
}
