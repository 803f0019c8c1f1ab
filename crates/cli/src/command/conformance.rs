//! `bigfleet conformance`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use bigfleet_conformance::{
    Authority, Error as RunError, Event, Launch, Only, Options, Outcome as Found, Profile,
    Program as Provider, Report, Series, Settings, Subject, Verdict, behaviours, run as run_suite,
    run_single_use, single_use_behaviours,
};

use super::{Failure, Outcome, block_on, print};
use crate::config::kind::{
    Address, AnyDuration, Count, FilePath, List, Machines, Optional, PositiveDuration, Switch, Text,
};
use crate::config::{Program, Unsupported, settings};
use crate::logging::LogFlags;
use crate::outcome::say;

const MINTED: &str = "is not supported: the suite issues a certificate for each shard ID; give the CA with --tls-ca and --tls-ca-key, or use --tls";
/// The provider to test when no flag names one, as in the Go implementation's suite.
const TARGET_VARIABLE: &str = "BIGFLEET_PROVIDER_TARGET";
/// The exit status of a run that found no failure but did not cover enough to certify.
const INCOMPLETE: u8 = 3;
/// This profile has no variant in `Profile`, which cannot grow.
const SINGLE_USE: &str = "single-use";

settings! {
    pub(super) struct Flags {
        /// Address of a running provider to test; without this flag and --exec, $BIGFLEET_PROVIDER_TARGET is used
        "target" => target: Optional<Address> = "",
        /// Command that starts the provider to test, quoted as in a shell; the suite appends the standard provider flags
        "exec" => exec: Optional<Text> = "",
        /// Command that starts the provider with fault injection, for the fault and durable profiles; defaults to --exec
        "fault-exec" => fault_exec: Optional<Text> = "",
        /// Profiles to test: any of core, cloud, spot, bare-metal, single-use, fault, durable and scale
        "profile" => profiles: List = "core",
        /// Run only these comma-separated behaviours, such as B3*,FullLifecycle; a partial run does not certify
        "only" => only: Optional<Text> = "",
        /// Directory for report.json, junit.xml, summary.txt and the providers' output
        "out" => out: Optional<FilePath> = "conformance-report",
        /// List every behaviour with its profiles and its rule, and exit
        "list" => list: Switch = "false",
        /// Run --exec with mutual TLS, using a CA that is generated for this run
        "tls" => tls: Switch = "false",
        /// Certificate (PEM) of a test CA that the provider trusts; the suite uses it to issue client certificates
        "tls-ca" => tls_ca: Optional<FilePath> = "",
        /// Private key (PEM) of --tls-ca
        "tls-ca-key" => tls_ca_key: Optional<FilePath> = "",
        /// Time allowed for each state transition of a machine; real clouds need minutes
        "settle-timeout" => settle_timeout: PositiveDuration = "30s",
        /// Number of machines in the scale profile; at least 100
        "scale-seed" => scale_seed: Machines<u32, 100> = "8000",
        /// How long the scale profile keeps changing machines
        "soak" => soak: AnyDuration = "10s",
        /// Seed of the random number generator, to reproduce a run
        "random-seed" => random_seed: Count<u64> = "1",
    }
    include { log: LogFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "conformance",
    about: "Test a provider against the provider contract; exit status 0 is certified, 1 failed, 3 incomplete",
    common: &[],
    unsupported: &[
        Unsupported { name: "tls-cert", reason: MINTED },
        Unsupported { name: "tls-key", reason: MINTED },
    ],
    run,
};

fn options(flags: &Flags) -> Result<Options, Failure> {
    let parse = |word: &String| if word == SINGLE_USE { Ok(Profile::Cloud) } else { word.parse() };
    let profiles: Result<BTreeSet<Profile>, _> = flags.profiles.iter().map(parse).collect();
    let profiles =
        profiles.map_err(|error| Failure::Usage(format!("--profile: {error}, or {SINGLE_USE}")))?;
    if profiles.is_empty() {
        return Err(Failure::Usage(
            "--profile: names no profile; give at least one, such as core".to_owned(),
        ));
    }
    let settings = Settings {
        settle: flags.settle_timeout,
        scale_seed: flags.scale_seed,
        soak: flags.soak,
        random_seed: flags.random_seed,
        ..Settings::default()
    };
    Ok(Options { profiles, only: flags.only.as_deref().map(Only::new), settings, authority: None })
}

fn authority(flags: &Flags, out: &Path) -> Result<Option<Arc<Authority>>, Failure> {
    let folder = out.join("tls");
    let made = match (&flags.tls_ca, &flags.tls_ca_key, flags.tls) {
        (None, None, false) => return Ok(None),
        (None, None, true) if flags.exec.is_none() => {
            return Err(Failure::Usage(
                "--tls: a provider at --target does not trust a generated CA; give its CA with --tls-ca and --tls-ca-key"
                    .to_owned(),
            ));
        }
        (None, None, true) => Authority::generate(&folder),
        (Some(ca), Some(key), _) => Authority::load(ca, key, &folder),
        _ => return Err(Failure::Usage("--tls-ca, --tls-ca-key: give both or neither".to_owned())),
    };
    Ok(Some(Arc::new(made.map_err(|error| Failure::Usage(format!("--tls-ca, --tls-ca-key: {error}")))?)))
}

fn program(
    flag: &str,
    line: &str,
    logs: &Path,
    authority: Option<&Authority>,
) -> Result<Arc<dyn Launch>, Failure> {
    let words = shlex::split(line)
        .ok_or_else(|| Failure::Usage(format!("--{flag} {line:?}: a quote is not closed")))?;
    let Some(program) = Provider::new(words, logs) else {
        return Err(Failure::Usage(format!("--{flag} {line:?}: names no program")));
    };
    match authority {
        Some(authority) => Ok(Arc::new(program.tls(authority.server().map_err(anyhow::Error::from)?))),
        None => Ok(Arc::new(program)),
    }
}

fn subject(flags: &Flags, out: &Path, authority: Option<&Authority>) -> Result<Subject, Failure> {
    let usage = |message: &str| Err(Failure::Usage(message.to_owned()));
    let Some(line) = &flags.exec else {
        let from_environment = || std::env::var(TARGET_VARIABLE).ok().filter(|target| !target.is_empty());
        return match (flags.target.clone().or_else(from_environment), &flags.fault_exec) {
            (None, _) => usage(&format!("--target or --exec: give one of them, or set {TARGET_VARIABLE}")),
            (Some(address), None) => Ok(Subject::Address(address)),
            (Some(_), Some(_)) => usage(
                "--fault-exec: requires --exec; with --target, run --profile=fault against the fault provider's address",
            ),
        };
    };
    if flags.target.is_some() {
        return usage("--target, --exec: give only one of them");
    }
    let program = program("exec", line, out, authority)?;
    let fault = match &flags.fault_exec {
        None => Arc::clone(&program),
        Some(line) => self::program("fault-exec", line, &fault_logs(out)?, authority)?,
    };
    Ok(Subject::Program { program, fault, name: line.clone() })
}

fn fault_logs(out: &Path) -> Result<PathBuf, Failure> {
    let folder = out.join("fault");
    std::fs::create_dir_all(&folder)
        .with_context(|| format!("--out: cannot create the directory {}", folder.display()))?;
    Ok(folder)
}

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    if flags.list {
        return print(&listing());
    }
    let mut options = options(flags)?;
    let out = flags.out.clone().unwrap_or_else(|| ".".into());
    std::fs::create_dir_all(&out)
        .with_context(|| format!("--out: cannot create the directory {}", out.display()))?;
    options.authority = authority(flags, &out)?;
    let subject = subject(flags, &out, options.authority.as_deref())?;
    block_on(async {
        let report = if flags.profiles.iter().any(|word| word == SINGLE_USE) {
            run_single_use(&subject, &options, &mut progress).await
        } else {
            run_suite(&subject, &options, &mut progress).await
        };
        let report = report.map_err(|error| match error {
            RunError::Nothing { .. } => Failure::Usage(error.to_string()),
            error => error.into(),
        })?;
        write(&out, &report)?;
        print(&report.text())?;
        match report.verdict {
            Verdict::Certified => Ok(()),
            Verdict::Failed => Err(Failure::Said(1)),
            Verdict::Incomplete => Err(Failure::Said(INCOMPLETE)),
        }
    })
}

fn write(out: &Path, report: &Report) -> Outcome {
    let json = report.json()?;
    for (name, text) in [("report.json", json), ("junit.xml", report.junit()), ("summary.txt", report.text())]
    {
        let path = out.join(name);
        std::fs::write(&path, text).with_context(|| format!("--out: cannot write {}", path.display()))?;
    }
    Ok(())
}

/// One line on standard error for each step.
fn progress(event: &Event<'_>) {
    let line = match event {
        Event::Lane { lane, addr, behaviours } => {
            let place = if addr.is_empty() { String::new() } else { format!(" at {addr}") };
            format!("{lane:?} lane{place}: {behaviours} behaviours")
        }
        Event::Begun(_) => return,
        Event::Found(finding) => {
            let word = match finding.outcome {
                Found::Passed => "ok",
                Found::Failed(_) if finding.series == Series::Ours => "note",
                Found::Failed(_) => "FAILED",
                Found::Skipped(_) => "skipped",
                Found::NotApplicable(_) => "absent",
            };
            format!("  {word:8} {:<8} {:6.2} s  {}", finding.id, finding.seconds, finding.clause)
        }
    };
    say(&line);
}

fn listing() -> String {
    let mut text = String::new();
    for behaviour in behaviours() {
        let profiles: Vec<_> = behaviour.profiles.iter().map(|p| p.name()).collect();
        text += &format!("{:<32} {:<12} {}\n", behaviour.id, profiles.join(","), behaviour.clause);
    }
    for behaviour in single_use_behaviours() {
        text += &format!("{:<32} {SINGLE_USE:<12} {}\n", behaviour.id, behaviour.clause);
    }
    text
}
