//! `cargo xtask check-stories` and `cargo xtask check-release`: run lists of commands, and end with one table.

mod lists;
mod needs;

use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, bail, ensure};
use bigfleet_harness::{Process, tail};

use crate::{concurrent, dist, e2e, workspace};
use lists::Check;
pub(crate) use lists::commands;

/// Two cores hold about this many stories, which mostly wait for timers.
const CONCURRENT_STORIES: usize = 3;
/// Ends a command that hangs.
const LIMIT: Duration = Duration::from_hours(4);
/// The lines of a failed command's output that are printed.
const LAST_LINES: usize = 120;

/// Which of the release's checks to run.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Only these checks.
    names: Vec<String>,
    /// Also repeat the checks that these sources have passed, and draw new seeds.
    #[arg(long)]
    restart: bool,
    /// Pass although this machine cannot run some checks.
    #[arg(long)]
    allow_left_out: bool,
    /// Print the checks and their commands, and stop.
    #[arg(long)]
    list: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Outcome {
    /// With its seconds, like `Failed`.
    Passed(u64),
    Failed(u64),
    /// What this machine lacks.
    LeftOut(String),
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Passed(seconds) => write!(f, "passed in {seconds} s"),
            Self::Failed(seconds) => write!(f, "FAILED after {seconds} s"),
            Self::LeftOut(why) => write!(f, "LEFT OUT: {why}"),
        }
    }
}

/// Runs a short story of each real part that this machine can run.
pub(crate) fn stories() -> Result<()> {
    e2e::prepare()?;
    let runner = Runner::open(workspace::target()?.join("check-stories"), None)?;
    let outcomes = runner.run_all(&Vec::from_iter(lists::STORIES), CONCURRENT_STORIES);
    runner.report(&outcomes, true)
}

/// Runs the checks of a release that the present sources have not passed yet.
pub(crate) fn release(options: &Options) -> Result<()> {
    let all = lists::RELEASE.iter();
    if let Some(name) = options.names.iter().find(|name| all.clone().all(|check| check.name != **name)) {
        bail!("no check is named {name:?}; `cargo xtask check-release --list` prints them");
    }
    let is_chosen =
        |check: &&Check| options.names.is_empty() || options.names.iter().any(|it| it == check.name);
    let checks = Vec::from_iter(all.filter(is_chosen));
    if options.list {
        checks
            .iter()
            .for_each(|check| println!("{:16}cargo {}", check.name, check.commands.join("; cargo ")));
        return Ok(());
    }
    let sources = sources_digest()?;
    let resumable = (!options.restart).then_some(sources.as_str());
    let mut runner = Runner::open(workspace::target()?.join("check-release"), resumable)?;
    write_once(&runner.folder.join("sources"), &sources)?;
    runner.sources = Some(sources);
    println!("the first seed is {}", runner.seed);
    let outcomes = runner.run_all(&checks, 1);
    runner.report(&outcomes, options.allow_left_out)
}

/// Changes with the name or content of any file of the repository.
fn sources_digest() -> Result<String> {
    let root = workspace::root();
    let line = |file: &PathBuf| {
        Ok(format!("{} {}\n", dist::sha256(&std::fs::read(root.join(file))?), file.display()))
    };
    Ok(dist::sha256(workspace::files(&root)?.iter().map(line).collect::<Result<String>>()?.as_bytes()))
}

/// A folder with a log for each check, and a file `NAME.passed` with the seconds of each that has passed.
struct Runner {
    folder: PathBuf,
    /// The first seed of the simulators. It stays when a run is resumed, so that a failure is repeated.
    seed: String,
    /// The digest of the sources that a pass is recorded for, if a later run may rely on it.
    sources: Option<String>,
}

impl Runner {
    /// Empties the folder, unless its results are for these `sources`.
    fn open(folder: PathBuf, sources: Option<&str>) -> Result<Self> {
        let read = |name| std::fs::read_to_string(folder.join(name)).ok();
        let seed = read("seed").filter(|_| sources.is_some() && read("sources").as_deref() == sources);
        if seed.is_none() && folder.exists() {
            std::fs::remove_dir_all(&folder).with_context(|| format!("cannot empty {}", folder.display()))?;
        }
        std::fs::create_dir_all(&folder)?;
        let seed = seed.unwrap_or(SystemTime::UNIX_EPOCH.elapsed()?.as_secs().to_string());
        write_once(&folder.join("seed"), &seed)?;
        Ok(Self { folder, seed, sources: None })
    }

    /// Runs all checks, also after a failure. The outcomes are in the order of `checks`.
    fn run_all(&self, checks: &[&Check], threads: usize) -> Vec<(&'static str, Outcome)> {
        let run = |check: &&Check| {
            let outcome = self.run(check);
            println!("{}: {outcome}", check.name);
            (check.name, outcome)
        };
        concurrent::map(checks, threads, run)
    }

    fn run(&self, check: &Check) -> Outcome {
        let (passed, start) = (self.folder.join(format!("{}.passed", check.name)), Instant::now());
        if let Some(seconds) = std::fs::read_to_string(&passed).ok().and_then(|text| text.parse().ok()) {
            return Outcome::Passed(seconds);
        }
        if let Err(error) = check.needs.iter().try_for_each(|need| need.check()) {
            return Outcome::LeftOut(format!("{error:#}"));
        }
        println!("{}: started", check.name);
        let result = check.commands.iter().try_for_each(|line| {
            let status = Process::start(check.name, self.command(line)?, &self.folder)?.wait(LIMIT)?;
            ensure!(status.success(), "`cargo {line}` failed ({status})");
            Ok(())
        });
        let seconds = start.elapsed().as_secs();
        match result.and_then(|()| self.record_pass(&passed, seconds)) {
            Ok(()) => Outcome::Passed(seconds),
            Err(error) => {
                println!("{}: {error:#}", check.name);
                Outcome::Failed(seconds)
            }
        }
    }

    fn record_pass(&self, file: &Path, seconds: u64) -> Result<()> {
        if let Some(sources) = &self.sources {
            ensure!(*sources == sources_digest()?, "the sources changed during the run; run it again");
        }
        Ok(std::fs::write(file, seconds.to_string())?)
    }

    fn command(&self, line: &str) -> Result<Command> {
        let (folder, release) = (self.folder.to_string_lossy(), dist::release_name()?);
        let fill = |word: &str| {
            word.replace("SEED", &self.seed).replace("RELEASE", &release).replace("FOLDER", &folder)
        };
        Ok(workspace::cargo(line.split(' ').map(fill)))
    }

    fn log(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.log"))
    }

    /// Prints the end of each failed check's output, and then the table.
    fn report(&self, outcomes: &[(&str, Outcome)], allow_left_out: bool) -> Result<()> {
        let named =
            |is: fn(&Outcome) -> bool| Vec::from_iter(outcomes.iter().filter(|it| is(&it.1)).map(|it| it.0));
        let failed = named(|outcome| matches!(outcome, Outcome::Failed(_)));
        let left_out = named(|outcome| matches!(outcome, Outcome::LeftOut(_)));
        failed.iter().for_each(|name| print_end(&self.log(name)));
        println!("\n== results; the logs are in {}", self.folder.display());
        outcomes.iter().for_each(|(name, outcome)| println!("{name:16}{outcome}"));
        ensure!(failed.is_empty(), "failed: {}", failed.join(", "));
        ensure!(
            left_out.is_empty() || allow_left_out,
            "left out: {}; provide what the table names, or pass --allow-left-out",
            left_out.join(", ")
        );
        Ok(())
    }
}

/// A rewrite truncates the file, and a concurrent run that read it then would discard all results.
fn write_once(path: &Path, text: &str) -> std::io::Result<()> {
    if path.exists() { Ok(()) } else { std::fs::write(path, text) }
}

fn print_end(log: &Path) {
    let bytes = std::fs::read(log).unwrap_or_default();
    println!("==== the end of {}\n{}", log.display(), tail(&String::from_utf8_lossy(&bytes), LAST_LINES));
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::needs::Need;
    use super::*;

    const GOOD: Check = Check { name: "good", needs: &[], commands: &["--version"] };
    const BAD: Check = Check { name: "bad", needs: &[], commands: &["--no-such-flag", "--version"] };
    const UNFIT: Check = Check { name: "unfit", needs: &[Need::Program("no-such-program")], ..GOOD };

    #[test]
    fn a_failure_or_a_missing_tool_is_named_and_stops_no_other_check() {
        let folder = tempfile::tempdir().unwrap();
        let runner = Runner::open(folder.path().to_owned(), None).unwrap();
        let outcomes = runner.run_all(&[&BAD, &UNFIT, &GOOD], 2);
        assert_matches!(
            outcomes[..],
            [(_, Outcome::Failed(_)), (_, Outcome::LeftOut(_)), (_, Outcome::Passed(_))]
        );
        assert!(outcomes[1].1.to_string().contains("no-such-program"));
        assert_eq!(runner.report(&outcomes, true).unwrap_err().to_string(), "failed: bad");
        assert!(runner.report(&outcomes[1..], false).unwrap_err().to_string().starts_with("left out: unfit"));
        runner.report(&outcomes[1..], true).unwrap();
    }

    #[test]
    fn only_a_pass_of_the_same_sources_is_not_repeated() {
        let folder = tempfile::tempdir().unwrap();
        let runs = |sources: &str| {
            let runner = Runner::open(folder.path().to_owned(), Some(sources)).unwrap();
            std::fs::write(folder.path().join("sources"), sources).unwrap();
            [GOOD, BAD].map(|check| {
                runner.run(&check);
                std::fs::remove_file(runner.log(check.name)).is_ok()
            })
        };
        assert_eq!(["a", "a", "b"].map(runs), [[true, true], [false, true], [true, true]]);
    }

    #[test]
    fn a_check_does_not_pass_if_the_sources_changed_while_it_ran() {
        let folder = tempfile::tempdir().unwrap();
        let mut runner = Runner::open(folder.path().to_owned(), None).unwrap();
        runner.sources = Some("of other files".to_owned());
        assert_matches!(runner.run(&GOOD), Outcome::Failed(_));
        assert!(!folder.path().join("good.passed").exists());
        runner.sources = Some(sources_digest().unwrap());
        assert_matches!(runner.run(&GOOD), Outcome::Passed(_));
    }

    #[test]
    fn concurrent_runs_of_the_same_sources_keep_their_seed() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("sources"), "a").unwrap();
        std::fs::write(folder.path().join("seed"), "7").unwrap();
        let open = |_: &u8| Runner::open(folder.path().to_owned(), Some("a")).unwrap().seed;
        assert_eq!(concurrent::map(&[0; 500], 4, open), ["7"; 500]);
    }
}
