//! `bigfleet ctl`: inspects a running fleet and administers its coordinator.
//!
//! Most commands ask a shard's `ShardInspect` service page by page. `needs`, `explain` and `machines` fall back to
//! `ShardRead` or the provider for a shard without it; `audit` reads files. The commands in [`coordinator`] ask the
//! coordinator. As `kubectl bigfleet`, it reaches the shard through [`kubectl`].

mod actions;
mod amounts;
mod args;
mod audit;
mod call_error;
mod client;
mod compare;
mod coordinator;
mod cost;
mod doctor;
mod domains;
mod explain;
mod export;
mod flags;
pub(crate) mod fleet;
mod forget_provider;
mod kubectl;
mod machines;
mod names;
mod needs;
mod nodes;
pub(crate) mod output;
mod policy;
mod pools;
mod providers;
mod release;
mod sessions;
mod status;
mod time;
mod watch;
mod workloads;

use std::time::Duration;

use bigfleet_net::channel;
use bigfleet_net::tls::{Expect, Files, Role, Tls};
use clap::ArgMatches;
use clap::parser::ValueSource;

use crate::outcome::{Failure, Outcome, block_on, one_line};
use crate::stop::Signals;
pub(crate) use args::command;
use kubectl::Kubectl;
use output::Format;

/// The command's name as a kubectl plugin.
pub(crate) const PLUGIN: &str = "kubectl bigfleet";

/// The global flags of `ctl`: addresses, timeout, TLS and output format.
struct Context {
    shard: String,
    /// The shard as errors name it.
    shard_label: String,
    provider: String,
    coordinator: String,
    /// `--provider` was given and `--shard` was not.
    provider_only: bool,
    provider_given: bool,
    timeout: Duration,
    format: Format,
    headers: bool,
    /// Tables show all columns and full texts.
    wide: bool,
    tls: Option<Tls>,
    /// Set for `kubectl bigfleet`, and by the flags in [`kubectl::FLAGS`].
    kubectl: Option<Kubectl>,
    /// The shard is reached through `kubectl port-forward`.
    is_forwarded: bool,
}

impl Context {
    /// Prints advice below a table. Output for scripts gets none.
    fn hint(&self, text: &str) {
        if self.format == Format::Table && self.headers {
            output::notice(text);
        }
    }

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

/// Runs `bigfleet ctl`.
pub(crate) fn run(matches: &ArgMatches) -> Outcome {
    start(matches, false)
}

/// Runs a command of `ctl` that follows the name of `program` directly.
pub(crate) fn run_through_kubectl(matches: &ArgMatches, program: &str) -> Outcome {
    output::show_as("`bigfleet ctl ", &format!("`{program} "));
    start(matches, true)
}

fn start(matches: &ArgMatches, is_plugin: bool) -> Outcome {
    let given = |name| matches.value_source(name) == Some(ValueSource::CommandLine);
    let Some((command, flags)) = matches.subcommand() else {
        return Err(Failure::Usage("ctl needs a command; see `bigfleet ctl --help`".to_owned()));
    };
    if text(matches, "output") == "csv" && command != "cost" {
        return Err(Failure::Usage(
            "--output csv: only `ctl cost` prints CSV; use table, json or yaml".to_owned(),
        ));
    }
    let asks_for_kubectl = kubectl::FLAGS.into_iter().any(given);
    let variable = crate::config::variable("shard");
    let from_environment = std::env::var(&variable).ok().filter(|address| !address.is_empty());
    let from_environment = from_environment.filter(|_| !given("shard") && !asks_for_kubectl);
    let has_address = given("shard") || from_environment.is_some();
    let origin = if from_environment.is_some() { &variable } else { "--shard" };
    let shard = from_environment.unwrap_or_else(|| text(matches, "shard"));
    let timeout = Duration::from_secs(matches.get_one::<u64>("timeout").copied().unwrap_or(10));
    let names_shard = given("shard") || asks_for_kubectl;
    let context = Context {
        shard_label: format!("{shard} ({origin})"),
        shard,
        provider: text(matches, "provider"),
        coordinator: text(matches, "coordinator"),
        provider_only: given("provider") && !names_shard,
        provider_given: given("provider"),
        timeout,
        format: Format::of(matches),
        headers: !matches.get_flag("no-headers"),
        wide: flags::is_wide(flags),
        tls: tls(matches).map_err(|error| Failure::Usage(output::printable(&error.to_string())))?,
        kubectl: (is_plugin || asks_for_kubectl).then(|| Kubectl::new(matches, timeout)),
        is_forwarded: false,
    };
    let asks_shard = match command {
        "doctor" => names_shard || !(given("coordinator") || given("provider")),
        "status" => names_shard || !given("coordinator"),
        "policy" => !flags.contains_id("check") && (names_shard || !given("coordinator")),
        "machines" => !context.provider_only,
        "audit" => false,
        other => !coordinator::commands().iter().any(|known| known.get_name() == other),
    };
    let run = async |context: &Context| match command {
        "doctor" => doctor::run(context, |name| if name == "shard" { asks_shard } else { given(name) }).await,
        "status" if !asks_shard => coordinator::run(context, "coordinator-status", flags).await,
        "policy" => Box::pin(policy::run(context, flags, asks_shard)).await,
        _ => dispatch(context, command, flags).await,
    };
    let outcome = block_on(Box::pin(async {
        match asks_shard && !has_address {
            true => {
                let kubectl = context.kubectl.clone().filter(|_| command == "doctor");
                let outcome = through_kubectl(context, &text(matches, "shard-service"), run).await;
                if let (Some(kubectl), Err(Failure::Run(_))) = (kubectl, &outcome) {
                    Box::pin(doctor::explain_node_pools(&kubectl)).await;
                }
                outcome
            }
            false => run(&context).await,
        }
    }));
    // Errors can quote text from peers and files, so escape their control characters too.
    outcome.map_err(|failure| match failure {
        Failure::Run(error) => Failure::Run(anyhow::Error::msg(output::shown(&one_line(&error)))),
        Failure::Usage(message) => Failure::Usage(output::shown(&message)),
        other => other,
    })
}

/// Runs a command over a forwarded port, or directly if the context has no kubectl.
async fn through_kubectl(context: Context, service: &str, run: impl AsyncFn(&Context) -> Outcome) -> Outcome {
    let Some(kubectl) = context.kubectl.clone() else { return run(&context).await };
    let forwarded = async {
        let tunnel = kubectl.connect(service, context.tls.is_none()).await?;
        let context = Context {
            shard: tunnel.address.clone(),
            shard_label: format!("{} (through kubectl port-forward)", tunnel.service),
            tls: context.tls.or(tunnel.tls()),
            is_forwarded: true,
            ..context
        };
        run(&context).await.inspect_err(|_| tunnel.explain_failure())
    };
    // A signal would otherwise end this process and leave kubectl running.
    let mut signals = Signals::listen()?;
    tokio::select! {
        outcome = Box::pin(forwarded) => outcome,
        signal = signals.next() => Err(Failure::Said(if signal == "SIGINT" { 130 } else { 143 })),
    }
}

async fn dispatch(context: &Context, command: &str, flags: &ArgMatches) -> Outcome {
    match command {
        "workloads" => workloads::run(context, flags).await,
        "nodes" => nodes::run(context, flags).await,
        "pools" => pools::run(context, flags).await,
        "needs" => needs::run(context, flags).await,
        "explain" => Box::pin(explain::run(context, flags)).await,
        "machines" => machines::run(context, flags).await,
        "cost" => cost::run(context, flags).await,
        "compare" => compare::run(context, flags).await,
        "export" => export::run(context, flags).await,
        "actions" => actions::run(context, flags).await,
        "sessions" => sessions::run(context, flags).await,
        "domains" => domains::run(context, flags).await,
        "forget-provider" => forget_provider::run(context, flags).await,
        "release-cluster" => release::run(context, flags).await,
        "status" => status::run(context).await,
        "audit" => audit::run(context, flags),
        "watch" => {
            let seconds = flags.get_one::<u64>("interval").copied().unwrap_or(2);
            watch::run(context, Duration::from_secs(seconds), flags.get_one::<u64>("count").copied()).await
        }
        _ => coordinator::run(context, command, flags).await,
    }
}
