//! `bigfleet decide FILE`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bigfleet_decide as decide;
use bigfleet_decide::policy::PolicyFile;
use bigfleet_engine::fleet_policy::FleetPolicy;
use bigfleet_input::Limits;
use clap::{Arg, ArgMatches, Command};

use super::{Failure, Outcome, print};

pub(super) fn command() -> Command {
    Command::new("decide")
        .about("Run one decision cycle on a saved fleet and its demand, and print the decisions")
        .arg(file_arg("A file of format bigfleet.decide/v1 in YAML or JSON; - reads standard input"))
        .arg(
            Arg::new("explain").long("explain").value_name("CLUSTER[/FINGERPRINT]").help(
                "Print the reasons as text instead: for all Needs and machines of a cluster, or only for its Needs whose fingerprint starts with these digits",
            ),
        )
        .arg(
            Arg::new("policy-file")
                .long("policy-file")
                .value_name("POLICY")
                .value_parser(clap::value_parser!(PathBuf))
                .help("Decide under this fleet policy instead of the one in FILE"),
        )
        .arg(shard_arg())
}

pub(super) fn shard_arg() -> Arg {
    Arg::new("shard")
        .long("shard")
        .value_name("ID")
        .requires("policy-file")
        .help("The shard that FILE is from; needed if the policy has several fleet.shares")
}

fn fleet_policy(file: &Path, shard: Option<&String>) -> Result<Arc<FleetPolicy>, Failure> {
    let name = file.display().to_string();
    let text = content(file, Limits::SETTINGS)
        .map_err(|error| Failure::Refused(format!("{name}: cannot be read: {error}")))?;
    let policy =
        PolicyFile::parse(&name, text.as_bytes()).map_err(|error| Failure::Refused(error.to_string()))?;
    policy
        .for_saved_fleet(shard.map(String::as_str))
        .map_err(|problem| Failure::Usage(format!("decide --policy-file {name}: {problem}")))
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let (name, bytes) = file(matches, "decide")?;
    let mut state =
        decide::State::read(&bytes).map_err(|refused| Failure::Refused(format!("{name}: {refused}")))?;
    if let Some(file) = matches.get_one::<PathBuf>("policy-file") {
        state.placement.fleet_policy = Some(fleet_policy(file, matches.get_one("shard"))?);
    }
    let Some(about) = matches.get_one::<String>("explain") else {
        return print(&state.decide().to_json()?);
    };
    let text =
        state.explain(about).map_err(|error| Failure::Usage(format!("decide --explain: {name}: {error}")))?;
    print(&text)
}

/// The argument FILE.
pub(super) fn file_arg(help: &'static str) -> Arg {
    let path = clap::value_parser!(PathBuf);
    Arg::new("file").required(true).value_name("FILE").value_parser(path).help(help)
}

/// The name and the bytes of the FILE that was given to `command`.
pub(super) fn file(matches: &ArgMatches, command: &str) -> Result<(String, Vec<u8>), Failure> {
    let Some(file) = matches.get_one::<PathBuf>("file") else {
        return Err(Failure::Usage(format!("{command}: FILE is missing")));
    };
    let name = file.display().to_string();
    match content(file, Limits::FLEET) {
        Ok(text) => Ok((name, text.into_bytes())),
        Err(error) => Err(Failure::Refused(format!("{name}: cannot be read: {error}"))),
    }
}

/// The text of a file; `-` is standard input.
pub(super) fn content(file: &Path, limits: Limits) -> std::io::Result<String> {
    if file == Path::new("-") {
        return bigfleet_input::read_text_from(std::io::stdin().lock(), limits);
    }
    bigfleet_input::read_text(file, limits)
}
