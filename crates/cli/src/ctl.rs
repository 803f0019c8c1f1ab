//! `bigfleet ctl`: inspects a running fleet and administers its coordinator.
//!
//! Most commands ask a shard's `ShardInspect` service page by page. `needs`, `explain` and `machines` fall back to
//! `ShardRead` or the provider for a shard without it; `audit` reads files. The commands in [`coordinator`] ask the
//! coordinator.

mod actions;
mod args;
mod audit;
mod call_error;
mod client;
mod coordinator;
mod cost;
mod doctor;
mod domains;
mod explain;
mod export;
mod flags;
pub(crate) mod fleet;
mod machines;
mod names;
mod needs;
pub(crate) mod output;
mod sessions;
mod status;
mod time;
mod watch;

use std::time::Duration;

use bigfleet_net::channel;
use bigfleet_net::tls::{Expect, Files, Role, Tls};
use clap::ArgMatches;
use clap::parser::ValueSource;

use crate::outcome::{Failure, Outcome, block_on, one_line};
pub(crate) use args::command;
use output::Format;

/// The global flags of `ctl`: addresses, timeout, TLS and output format.
struct Context {
    shard: String,
    provider: String,
    coordinator: String,
    /// `--provider` was given and `--shard` was not.
    provider_only: bool,
    provider_given: bool,
    timeout: Duration,
    format: Format,
    headers: bool,
    tls: Option<Tls>,
}

impl Context {
    fn to_shard(&self) -> fleet::Target<'_> {
        self.target(&self.shard, Expect::Role(Role::Shard))
    }

    fn to_provider(&self) -> fleet::Target<'_> {
        self.target(&self.provider, Expect::Host)
    }

    fn target<'a>(&self, address: &'a str, expect: Expect) -> fleet::Target<'a> {
        let options = channel::Options::with_tls(self.tls.as_ref().map(|tls| tls.expecting(expect)));
        fleet::Target { address, options, timeout: self.timeout }
    }
}

/// Loads the TLS files. An expired certificate is an error, except for `doctor`, which reports it as a check.
fn tls(matches: &ArgMatches) -> Result<Option<Tls>, bigfleet_net::tls::Error> {
    let path = |flag: &str| {
        let from_environment = || std::env::var(crate::config::variable(flag)).ok();
        let path = matches.get_one::<String>(flag).cloned().or_else(from_environment);
        path.filter(|path| !path.is_empty()).map(Into::into)
    };
    let tls =
        Files::from_flags(path("tls-cert"), path("tls-key"), path("tls-ca"))?.map(Tls::load).transpose()?;
    if let Some(tls) = tls.as_ref().filter(|_| matches.subcommand_name() != Some("doctor")) {
        tls.require_identity(Vec::new())?;
    }
    Ok(tls)
}

/// The value of a flag; empty when it is not given.
fn text(matches: &ArgMatches, name: &str) -> String {
    matches.get_one::<String>(name).cloned().unwrap_or_default()
}

pub(crate) fn run(matches: &ArgMatches) -> Outcome {
    let given = |name| matches.value_source(name) == Some(ValueSource::CommandLine);
    if text(matches, "output") == "csv" && matches.subcommand_name() != Some("cost") {
        return Err(Failure::Usage(
            "--output csv: only `ctl cost` prints CSV; use table, json or yaml".to_owned(),
        ));
    }
    let context = Context {
        shard: text(matches, "shard"),
        provider: text(matches, "provider"),
        coordinator: text(matches, "coordinator"),
        provider_only: given("provider") && !given("shard"),
        provider_given: given("provider"),
        timeout: Duration::from_secs(matches.get_one::<u64>("timeout").copied().unwrap_or(10)),
        format: Format::of(matches),
        headers: !matches.get_flag("no-headers"),
        tls: tls(matches).map_err(|error| Failure::Usage(output::printable(&error.to_string())))?,
    };
    let outcome = match matches.subcommand() {
        Some(("doctor", _)) => block_on(doctor::run(&context, given)),
        Some(("needs", m)) => block_on(needs::run(&context, m)),
        Some(("explain", m)) => block_on(explain::run(&context, m)),
        Some(("machines", m)) => block_on(machines::run(&context, m)),
        Some(("cost", m)) => block_on(cost::run(&context, m)),
        Some(("export", m)) => block_on(export::run(&context, m)),
        Some(("actions", m)) => block_on(actions::run(&context, m)),
        Some(("sessions", m)) => block_on(sessions::run(&context, m)),
        Some(("domains", m)) => block_on(domains::run(&context, m)),
        Some(("status", m)) if given("coordinator") && !given("shard") => {
            block_on(coordinator::run(&context, "coordinator-status", m))
        }
        Some(("status", _)) => block_on(status::run(&context)),
        Some(("audit", m)) => audit::run(&context, m),
        Some(("watch", m)) => {
            let seconds = m.get_one::<u64>("interval").copied().unwrap_or(2);
            let count = m.get_one::<u64>("count").copied();
            block_on(watch::run(&context, Duration::from_secs(seconds), count))
        }
        Some((name, m)) => block_on(coordinator::run(&context, name, m)),
        None => Err(Failure::Usage("ctl needs a command; see `bigfleet ctl --help`".to_owned())),
    };
    // Errors can quote text from peers and files, so escape their control characters too.
    outcome.map_err(|failure| match failure {
        Failure::Run(error) => Failure::Run(anyhow::Error::msg(output::printable(&one_line(&error)))),
        Failure::Usage(message) => Failure::Usage(output::printable(&message)),
        other => other,
    })
}
