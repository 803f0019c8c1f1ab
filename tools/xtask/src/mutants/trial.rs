//! Runs the tests against one mutant until one fails.

use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use crate::properties;

/// The time limit of a mutant: a multiple of the time of unmutated code, and a fixed allowance.
const PATIENCE: (u32, Duration) = (5, Duration::from_secs(20));

/// The result of testing a mutant.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Survived,
    /// With the name of the failing test, or a description of another failure.
    Killed(String),
    TimedOut,
}

struct Step {
    program: PathBuf,
    arguments: Vec<&'static str>,
    limit: Duration,
}

/// The tests in execution order, the fastest first.
pub(super) struct Trials {
    steps: Vec<Step>,
    folder: PathBuf,
}

impl Trials {
    /// Runs the tests on unmutated code.
    ///
    /// Fails if a test fails.
    pub(super) fn of((tests, folder): (Vec<(String, PathBuf)>, PathBuf)) -> Result<Self> {
        let step = |program: &PathBuf, arguments: Vec<&'static str>| Step {
            program: program.clone(),
            arguments,
            limit: Duration::from_secs(600),
        };
        let mut steps = Vec::new();
        for (name, program) in &tests {
            if name == "it" {
                let skipped = properties::TESTS.iter().flat_map(|test| ["--skip", *test]).collect();
                steps.extend([step(program, skipped), step(program, properties::TESTS.to_vec())]);
            } else {
                steps.insert(0, step(program, Vec::new()));
            }
        }
        let mut trials = Self { steps, folder };
        for at in 0..trials.steps.len() {
            let start = Instant::now();
            let outcome = trials.step(0, &trials.steps[at])?;
            if outcome != Outcome::Survived {
                bail!("the tests fail without any mutant: {outcome:?}");
            }
            trials.steps[at].limit = PATIENCE.1 + start.elapsed() * PATIENCE.0;
        }
        Ok(trials)
    }

    /// Runs the tests with one mutant selected by its number.
    pub(super) fn run(&self, number: usize) -> Result<Outcome> {
        for step in &self.steps {
            let outcome = self.step(number, step)?;
            if outcome != Outcome::Survived {
                return Ok(outcome);
            }
        }
        Ok(Outcome::Survived)
    }

    fn step(&self, number: usize, step: &Step) -> Result<Outcome> {
        // A mutant may allocate without bound.
        let mut command = Command::new("sh");
        command.args(["-c", "ulimit -v 8388608; exec \"$0\" \"$@\""]).arg(&step.program);
        command.arg("--test-threads=1").args(&step.arguments).current_dir(&self.folder);
        command.env("MUTANT", number.to_string()).env("PROPTEST_MAX_SHRINK_ITERS", "0");
        command.stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().context("cannot start a test")?;
        let output = BufReader::new(child.stdout.take().context("cannot read the output of a test")?);
        let (send, lines) = channel();
        std::thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| send.send(line)));
        let end = Instant::now() + step.limit;
        let mut last = String::new();
        let early = loop {
            match lines.recv_timeout(end.saturating_duration_since(Instant::now())) {
                Ok(line) => {
                    if let Some(test) =
                        line.strip_prefix("test ").and_then(|line| line.strip_suffix(" ... FAILED"))
                    {
                        break Some(Outcome::Killed(test.to_owned()));
                    }
                    last = line;
                }
                Err(RecvTimeoutError::Timeout) => break Some(Outcome::TimedOut),
                Err(RecvTimeoutError::Disconnected) => break None,
            }
        };
        if early.is_some() {
            child.kill().context("cannot stop a test")?;
        }
        let status = child.wait().context("cannot wait for a test")?;
        Ok(match early {
            Some(outcome) => outcome,
            None if status.success() => Outcome::Survived,
            None => Outcome::Killed(format!("{status} after `{last}`")),
        })
    }
}
