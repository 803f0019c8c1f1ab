//! How a command ends: its failures, their messages and the exit status.

use std::io::Write as _;
use std::process::ExitCode;

/// The result of a command.
pub(crate) type Outcome = Result<(), Failure>;

/// Why a command exits with a status other than 0.
#[derive(Debug)]
pub(crate) enum Failure {
    /// An invalid flag or setting: status 2.
    Usage(String),
    /// An invalid input file: status 2. The message begins with the file's name and is printed without a prefix.
    Refused(String),
    /// Checks that failed, one on each line: status 1.
    Unmet(Vec<String>),
    /// The command has already printed its errors, and exits with this status.
    Said(u8),
    /// Any other error: status 1.
    Run(anyhow::Error),
}

impl<E: Into<anyhow::Error>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Run(error.into())
    }
}

/// Prints a line on standard error.
pub(crate) fn say(line: &str) {
    // If standard error is closed, there is nowhere left to report that.
    let _ = writeln!(std::io::stderr(), "{line}");
}

/// Prints the failure, if any, and returns the exit status.
pub(crate) fn finish(outcome: Outcome) -> ExitCode {
    let (lines, status) = match outcome {
        Ok(()) => (Vec::new(), 0),
        Err(Failure::Usage(message)) => (vec![format!("bigfleet: {message}")], 2),
        Err(Failure::Refused(line)) => (vec![line], 2),
        Err(Failure::Unmet(lines)) => (lines, 1),
        Err(Failure::Said(status)) => (Vec::new(), status),
        Err(Failure::Run(error)) => (vec![format!("bigfleet: {}", one_line(&error))], 1),
    };
    lines.iter().for_each(|line| say(line));
    ExitCode::from(status)
}

/// An error and its causes on one line. A cause that the message already contains is not repeated.
pub(crate) fn one_line(error: &anyhow::Error) -> String {
    let mut line = String::new();
    for cause in error.chain().map(ToString::to_string) {
        if line.is_empty() {
            line = cause;
        } else if !line.contains(&cause) {
            line = format!("{line}: {cause}");
        }
    }
    line
}

/// Runs an asynchronous command on a new tokio runtime.
pub(crate) fn block_on(future: impl Future<Output = Outcome>) -> Outcome {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.map_err(|error| anyhow::anyhow!("cannot start worker threads: {error}"))?.block_on(future)
}
