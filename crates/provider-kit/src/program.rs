//! Runs local programs for a back end: boot commands, inventory hooks and exec back ends.
//!
//! Each runs in its own process group. The whole group is killed when the operation is cancelled: on timeout, when
//! the machine fails for another reason, or when the provider stops. A program that exits normally may leave child
//! processes running.

use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};

use crate::backend::{Error, Operation};

/// Bytes kept from the end of the program's standard error.
const TAIL: usize = 16 * 1024;
/// How long output is still read after the program exits. Its children may hold the pipes open.
const OUTPUT_GRACE: Duration = Duration::from_millis(500);
/// The beginnings of lines that kubeadm prints after the cause of a failure.
const HINTS: [&str; 2] =
    ["To see the stack trace of this error", "[preflight] If you know what you are doing"];

/// A program and its arguments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Program {
    /// The program, a path or a name on `PATH`.
    pub program: PathBuf,
    /// Its arguments.
    #[serde(default)]
    pub args: Vec<String>,
}

impl Program {
    /// Splits a command line into words, with shell rules for quotes and backslashes.
    ///
    /// Variables, globs and pipes are not interpreted. Returns `None` if the line names no program.
    ///
    /// # Errors
    /// A quote is not closed, or the line ends with a backslash.
    pub fn split(line: &str) -> Result<Option<Self>, Unbalanced> {
        match shlex::split(line) {
            Some(words) => Ok(Self::of(words)),
            // The longest prefix that parses ends just before the unterminated character.
            None => {
                let starts = line.char_indices().rev();
                let mut whole = starts.filter(|(at, _)| shlex::split(&line[..*at]).is_some());
                let (at, found) = whole.next().unwrap_or((0, '"'));
                Err(Unbalanced { position: line[..at].chars().count() + 1, found })
            }
        }
    }

    /// Uses the first word as the program and the rest as arguments. Returns `None` if the first is missing or
    /// empty.
    pub fn of(words: impl IntoIterator<Item = String>) -> Option<Self> {
        let mut words = words.into_iter();
        let program = words.next().filter(|program| !program.is_empty())?.into();
        Some(Self { program, args: words.collect() })
    }
}

/// A command line has an unclosed quote or a trailing backslash.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the {found} at character {position} is unterminated; close it, or escape it with a backslash")]
pub struct Unbalanced {
    /// The position of the character, starting at 1.
    pub position: usize,
    /// A quote, or a backslash that ends the line.
    pub found: char,
}

/// The inputs of one program run.
#[derive(Debug, Clone)]
pub(crate) struct Run<'a> {
    /// The program's role in error messages, such as `boot command`.
    pub(crate) what: &'a str,
    /// Variables added to the inherited environment.
    pub(crate) environment: Vec<(&'static str, String)>,
    /// The standard input; `None` for empty input.
    pub(crate) input: Option<&'a [u8]>,
    /// The maximum size of standard output, in bytes; 0 discards it.
    pub(crate) output: usize,
}

/// The exit status and output of a finished program.
#[derive(Debug)]
pub(crate) struct Ended {
    status: ExitStatus,
    /// The standard output.
    pub(crate) output: Vec<u8>,
    stderr_tail: Vec<u8>,
}

impl Ended {
    /// Checks that the program exited with status 0.
    ///
    /// # Errors
    /// It did not. The message includes the last line of standard error.
    pub(crate) fn check(&self, what: &str, name: &str) -> Result<(), Error> {
        if self.status.success() {
            return Ok(());
        }
        let status = self.status;
        let text = String::from_utf8_lossy(&self.stderr_tail);
        let is_cause = |line: &&str| !line.is_empty() && !HINTS.iter().any(|hint| line.starts_with(hint));
        Err(Error::new(match text.lines().map(str::trim).rfind(is_cause) {
            Some(line) => format!("{what} failed in {name} with {status}: {line}"),
            None => format!("{what} failed in {name} with {status} and printed nothing on standard error"),
        }))
    }
}

/// Returns the environment variables that describe the operation and its machine.
pub(crate) fn environment(name: &str, operation: &Operation<'_>) -> Vec<(&'static str, String)> {
    let machine = operation.machine;
    vec![
        ("BIGFLEET_OPERATION", name.to_owned()),
        ("BIGFLEET_OPERATION_ID", operation.operation_id.to_owned()),
        ("BIGFLEET_MACHINE_ID", operation.id.to_string()),
        ("BIGFLEET_INSTANCE_TYPE", machine.instance_type.clone()),
        ("BIGFLEET_ZONE", machine.zone.clone()),
        ("BIGFLEET_CLUSTER", machine.cluster.clone()),
    ]
}

impl Program {
    /// Runs the program to completion. Dropping the future kills its process group.
    pub(crate) async fn run(&self, run: Run<'_>) -> Result<Ended, Error> {
        let (what, shown) = (run.what, self.program.display());
        let pipe = |wanted: bool| if wanted { Stdio::piped() } else { Stdio::null() };
        let mut command = Command::new(&self.program);
        command
            .args(&self.args)
            .envs(run.environment)
            .stdin(pipe(run.input.is_some()))
            .stdout(pipe(run.output > 0))
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true);
        let child = command.spawn().map_err(|e| Error::new(format!("cannot run {what} {shown}: {e}")))?;
        let mut group = Group::new(child);
        let stdin = group.child.stdin.take();
        let feed = async {
            if let (Some(mut stdin), Some(input)) = (stdin, run.input) {
                // A program may exit without reading its input. The exit status decides the result.
                let _ = stdin.write_all(input).await;
            }
        };
        let (mut output, mut stderr_tail) = (Vec::new(), Vec::new());
        let (stdout, stderr) = (group.child.stdout.take(), group.child.stderr.take());
        let status = {
            let listen = async {
                tokio::join!(keep_head(stdout, &mut output, run.output), keep_tail(stderr, &mut stderr_tail))
            };
            let mut listen = std::pin::pin!(listen);
            let mut listening = true;
            let exit = async { tokio::join!(feed, group.child.wait()).1 };
            let mut exit = std::pin::pin!(exit);
            let status = loop {
                tokio::select! {
                    status = exit.as_mut() => break status,
                    _ = listen.as_mut(), if listening => listening = false,
                }
            };
            if listening {
                // Child processes may hold the pipes open indefinitely.
                let _ = tokio::time::timeout(OUTPUT_GRACE, listen).await;
            }
            status
        };
        group.ended = true;
        let status = status.map_err(|e| Error::new(format!("cannot wait for {what} {shown}: {e}")))?;
        if output.len() > run.output {
            return Err(Error::new(format!("{what} {shown} printed more than {} bytes", run.output)));
        }
        Ok(Ended { status, output, stderr_tail })
    }
}

/// Reads to the end and keeps the first `wanted + 1` bytes, so that the caller can detect excess output.
async fn keep_head(from: Option<impl AsyncRead + Unpin>, head: &mut Vec<u8>, wanted: usize) {
    let Some(mut from) = from else { return };
    let mut buffer = vec![0; 64 * 1024];
    // A read error is treated as end of output. The exit status decides the result.
    while let Ok(read @ 1..) = from.read(&mut buffer).await {
        let room = wanted.saturating_add(1).saturating_sub(head.len());
        head.extend_from_slice(&buffer[..read.min(room)]);
    }
}

/// Reads to the end, keeping the last bytes.
async fn keep_tail(from: Option<impl AsyncRead + Unpin>, tail: &mut Vec<u8>) {
    let Some(mut from) = from else { return };
    let mut buffer = [0; 4096];
    // As in `keep_head`.
    while let Ok(read @ 1..) = from.read(&mut buffer).await {
        tail.extend_from_slice(&buffer[..read]);
        if tail.len() > 2 * TAIL {
            tail.drain(..tail.len() - TAIL);
        }
    }
}

/// A running program. Dropping it before the program exits kills its process group.
struct Group {
    child: Child,
    leader: Option<Pid>,
    ended: bool,
}

impl Group {
    fn new(child: Child) -> Self {
        let leader = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        Self { child, leader, ended: false }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        // The group id cannot be reused until the leader has been reaped.
        if !self.ended
            && let Some(leader) = self.leader
            && let Err(error) = kill_process_group(leader, Signal::KILL)
        {
            tracing::warn!(%error, group = leader.as_raw_nonzero().get(), "cannot kill the process group of a cancelled command; its processes may still be running");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        let Program { program, args } = Program::split(line).unwrap().unwrap();
        [program.display().to_string()].into_iter().chain(args).collect()
    }

    #[test]
    fn a_command_line_keeps_blanks_in_quotes() {
        for (line, expected) in [
            ("run --fast  now", &["run", "--fast", "now"][..]),
            ("sh -c 'echo  $HOME | cat'", &["sh", "-c", "echo  $HOME | cat"]),
            (
                r#"run "two words" it\'s a\ b "a \"b\"" '' *"#,
                &["run", "two words", "it's", "a b", "a \"b\"", "", "*"],
            ),
            ("\"/opt/my tools/run\"", &["/opt/my tools/run"]),
        ] {
            assert_eq!(words(line), expected, "{line}");
        }
        assert_eq!(Program::split("  "), Ok(None));
        assert_eq!(Program::split("''"), Ok(None));
    }

    #[test]
    fn a_failure_is_described_by_its_cause_and_not_by_the_hints_after_it() {
        use std::os::unix::process::ExitStatusExt as _;
        let stderr = "[preflight] Some fatal errors occurred:\n\t[ERROR CRI]: container runtime is not running\n\
                      [preflight] If you know what you are doing, you can make a check non-fatal\n\
                      To see the stack trace of this error execute with --v=5 or higher\n";
        let ended =
            Ended { status: ExitStatus::from_raw(1 << 8), output: Vec::new(), stderr_tail: stderr.into() };
        let error = ended.check("hook", "boot").unwrap_err().to_string();
        assert!(error.ends_with(": [ERROR CRI]: container runtime is not running"), "{error}");
    }

    #[test]
    fn an_unclosed_quote_is_reported_with_its_position() {
        for (line, position, found) in [
            ("run 'two words", 5, '\''),
            ("run \"a b\" it's", 13, '\''),
            ("\u{e4}\u{e4} \"x", 4, '"'),
            ("run \"a 'b", 5, '"'),
            ("run a\\", 6, '\\'),
            ("'", 1, '\''),
        ] {
            assert_eq!(Program::split(line), Err(Unbalanced { position, found }), "{line}");
        }
    }
}
