//! The command-line flags of a standalone provider. Conformance runners start providers with these flags.

use std::error::Error as _;
use std::path::PathBuf;
use std::time::Duration;

use bigfleet_net::tls::{Files, Guards, Tls};
use bigfleet_net::{admin, listen};
use bigfleet_types::duration;
use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, ArgAction, CommandFactory as _, FromArgMatches as _, Parser};

use crate::server::admin_socket::socket_beside;
use crate::server::{Options, Timeouts};

/// The parsed flags.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The gRPC address that shards connect to.
    pub addr: listen::Addr,
    /// The provider name recorded in each machine's host reference.
    pub provider: String,
    /// Whether to simulate machines instead of managing real ones.
    pub use_fake_backend: bool,
    /// The number of simulated machines.
    pub seed_count: u64,
    /// The state directory; `None` keeps the state in memory only.
    pub state: Option<PathBuf>,
    /// The least severe level that is logged.
    pub log_level: tracing::Level,
    /// Options of the server.
    pub kit: Options,
}

/// Why the command line was not accepted.
#[derive(Debug, thiserror::Error)]
pub enum Unusable {
    /// `--help` or `-h` was given.
    #[error("help was requested")]
    Help,
    /// An argument that is not a known flag.
    #[error("{0}: no such flag; --help lists the flags")]
    Unknown(String),
    /// A flag without its value.
    #[error("--{0} needs a value")]
    Missing(String),
    /// An invalid value.
    #[error("--{flag} {value:?}: {problem}")]
    Value {
        /// The flag, without dashes.
        flag: String,
        /// Its value.
        value: String,
        /// What is wrong with the value.
        problem: String,
    },
    /// The TLS flags are incomplete, or their files cannot be used.
    #[error(transparent)]
    Tls(#[from] bigfleet_net::tls::Error),
}

// The help text is `Settings::HELP`, which is public. A test checks that it lists every flag.
// Paths are strings because an empty path is valid and means "not set".
#[derive(Debug, Parser)]
#[command(no_binary_name = true, args_override_self = true, mut_args = go_syntax)]
struct Flags {
    #[arg(long)]
    addr: Option<listen::Addr>,
    #[arg(long, default_value = ":9090")]
    metrics_addr: admin::Addr,
    #[arg(long)]
    provider: Option<String>,
    #[arg(long)]
    state: Option<String>,
    #[arg(long)]
    admin_socket: Option<String>,
    #[arg(long)]
    use_fake_backend: bool,
    #[arg(long, default_value_t = 32, value_parser = count)]
    seed_count: u64,
    #[arg(long, value_parser = duration::parse)]
    transition_timeout: Option<Duration>,
    #[arg(long, default_value = "1m", value_parser = interval)]
    reconcile_interval: Duration,
    #[arg(long, default_value = "info", value_parser = log_level)]
    log_level: tracing::Level,
    #[arg(long)]
    reflection: bool,
    #[arg(long)]
    strict_epoch: bool,
    #[arg(long)]
    tls_cert: Option<String>,
    #[arg(long)]
    tls_key: Option<String>,
    #[arg(long)]
    tls_ca: Option<String>,
    #[arg(long)]
    tls_crl: Option<String>,
    #[arg(long)]
    identity_denylist: Option<String>,
    #[arg(long)]
    require_tls: bool,
}

impl Settings {
    /// The output of `--help`.
    pub const HELP: &str = "\
Serve the BigFleet CapacityProvider gRPC API. Flags take one dash or two.

  --addr HOST:PORT           gRPC address that shards connect to [127.0.0.1:9000; with TLS :9000]
  --metrics-addr HOST:PORT   address of /metrics, /healthz and /readyz; 0 disables them [:9090]
  --provider NAME            provider name recorded in each machine's host reference
  --state DIR                directory that keeps the state across restarts [memory only]
  --admin-socket PATH        Unix socket for `bigfleet provider repair` [admin.sock in --state]
  --use-fake-backend         simulate machines instead of managing real ones
  --seed-count N             number of simulated machines [32]
  --transition-timeout TIME  timeout of every Create, Configure, Drain and Delete
                             [5m, Drain 10m; on bare metal 1h, Create 6h; single-use Configure 15m]
  --reconcile-interval TIME  time between readings of all machines and prices [1m]
  --log-level LEVEL          error, warn, info, debug or trace; logs go to standard error [info]
  --reflection               enable gRPC server reflection
  --strict-epoch             once a shard has used a newer epoch on any machine, reject its
                             older epochs on all machines
  --tls-cert FILE            server certificate for mutual TLS
  --tls-key FILE             private key of --tls-cert
  --tls-ca FILE              CA that signs client certificates
                             (in these three paths, {id} stands for --provider)
  --tls-crl FILE             certificate revocation list
  --identity-denylist FILE   client identities to reject, one per line
  --require-tls              refuse to start without TLS
";

    /// Parses `arguments`, which exclude the program name. The syntax is that of Go's `flag` package: one dash or
    /// two, and `--flag value` or `--flag=value`. If a flag is repeated, the last value is used.
    ///
    /// # Errors
    /// [`Unusable::Help`] if help was requested, or else an invalid flag.
    pub fn read(name: &str, arguments: impl Iterator<Item = String>) -> Result<Self, Unusable> {
        Self::read_with(name, Flags::command(), arguments).map(|(settings, _)| settings)
    }

    /// Also parses the provider's own flags `F`.
    pub(super) fn read_more<F: clap::Args>(
        name: &str,
        arguments: impl Iterator<Item = String>,
    ) -> Result<(Self, F), Unusable> {
        let own = F::augment_args(clap::Command::new("own"));
        let command = Flags::command().args(own.get_arguments().cloned().map(go_syntax));
        let (settings, matches) = Self::read_with(name, command, arguments)?;
        Ok((settings, F::from_arg_matches(&matches).map_err(|error| unusable(&error))?))
    }

    fn read_with(
        name: &str,
        command: clap::Command,
        arguments: impl Iterator<Item = String>,
    ) -> Result<(Self, clap::ArgMatches), Unusable> {
        let arguments = with_two_dashes(&command, arguments);
        let matches = command.try_get_matches_from(arguments).map_err(|error| unusable(&error))?;
        let flags = Flags::from_arg_matches(&matches).map_err(|error| unusable(&error))?;

        let path = |text: Option<String>| text.filter(|text| !text.is_empty()).map(PathBuf::from);
        let provider = flags.provider.unwrap_or_else(|| name.to_owned());
        let state = path(flags.state);
        let files = Files::from_flags(path(flags.tls_cert), path(flags.tls_key), path(flags.tls_ca))?;
        let guards = Guards { crl: path(flags.tls_crl), denylist: path(flags.identity_denylist) };
        let timeout = flags.transition_timeout.filter(|timeout| !timeout.is_zero());
        let kit = Options {
            name: name.to_owned(),
            metrics_addr: flags.metrics_addr,
            admin_socket: path(flags.admin_socket).or_else(|| state.as_deref().and_then(socket_beside)),
            timeouts: timeout.map(Timeouts::all).unwrap_or_default(),
            reconcile_interval: Some(flags.reconcile_interval),
            reflection: flags.reflection,
            strict_epoch: flags.strict_epoch,
            tls: Tls::from_flags(files.map(|files| files.of_id(&provider)), guards, flags.require_tls)?,
            ..Options::default()
        };
        let settings = Self {
            addr: flags.addr.unwrap_or_else(|| listen::Addr::control_default(9000, kit.tls.is_some())),
            provider,
            use_fake_backend: flags.use_fake_backend,
            seed_count: flags.seed_count,
            state,
            log_level: flags.log_level,
            kit,
        };
        Ok((settings, matches))
    }
}

/// As in Go, a boolean flag takes an optional `=value`, and the value of any other flag may begin with a dash.
fn go_syntax(flag: Arg) -> Arg {
    if matches!(flag.get_action(), ArgAction::SetTrue) {
        let flag = flag.action(ArgAction::Set).num_args(0..=1).require_equals(true).required(false);
        flag.default_value("false").default_missing_value("true").value_parser(boolean)
    } else {
        flag.allow_hyphen_values(true)
    }
}

/// Rewrites `-flag` to `--flag`, because clap would read it as a group of short flags. Values are left unchanged.
fn with_two_dashes(command: &clap::Command, arguments: impl Iterator<Item = String>) -> Vec<String> {
    let mut is_value = false;
    let rewrite = |argument: String| {
        if std::mem::take(&mut is_value) {
            return argument;
        }
        match argument.strip_prefix("--").or_else(|| argument.strip_prefix('-')) {
            None | Some("") => argument,
            Some("h") => "--help".to_owned(),
            Some(name) => {
                let flag = command.get_arguments().find(|flag| flag.get_long() == Some(name));
                is_value = flag.is_some_and(Arg::is_allow_hyphen_values_set);
                format!("--{name}")
            }
        }
    };
    arguments.map(rewrite).collect()
}

fn unusable(error: &clap::Error) -> Unusable {
    let context = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let argument = context(ContextKind::InvalidArg);
    // clap names a known flag with its placeholder, as in `--addr <ADDR>`.
    let flag = argument.trim_start_matches('-').split([' ', '[']).next().unwrap_or_default().to_owned();
    match (error.kind(), error.source()) {
        (ErrorKind::DisplayHelp, _) => Unusable::Help,
        (_, Some(problem)) => {
            Unusable::Value { flag, value: context(ContextKind::InvalidValue), problem: problem.to_string() }
        }
        (ErrorKind::InvalidValue | ErrorKind::MissingRequiredArgument, None) => Unusable::Missing(flag),
        _ => Unusable::Unknown(argument),
    }
}

/// Accepts the spellings of Go's `strconv.ParseBool`.
fn boolean(text: &str) -> Result<bool, &'static str> {
    match text {
        "true" | "True" | "TRUE" | "t" | "T" | "1" => Ok(true),
        "false" | "False" | "FALSE" | "f" | "F" | "0" => Ok(false),
        _ => Err("expected true or false"),
    }
}

fn count(text: &str) -> Result<u64, String> {
    let most = crate::seeds::MAX_MACHINES;
    let count = text.parse().ok().filter(|count| *count <= most);
    count.ok_or_else(|| format!("expected a whole number from 0 to {most}"))
}

fn interval(text: &str) -> Result<Duration, &'static str> {
    duration::parse(text).ok().filter(|it| !it.is_zero()).ok_or("expected a duration above 0, such as 30s")
}

fn log_level(text: &str) -> Result<tracing::Level, &'static str> {
    text.parse().map_err(|_| "expected error, warn, info, debug or trace")
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn read(words: &[&str]) -> Result<Settings, Unusable> {
        Settings::read("mine", words.iter().map(|word| (*word).to_owned()))
    }

    #[test]
    fn the_flags_of_a_runner_are_read() {
        let settings = read(&[
            "--addr=127.0.0.1:0",
            "-provider",
            "certify",
            "--use-fake-backend",
            "--seed-count=64",
            "--state=s",
            "--transition-timeout=2s",
            "--metrics-addr=0",
            "--reflection=false",
        ])
        .unwrap();
        assert_eq!((settings.provider.as_str(), settings.seed_count), ("certify", 64));
        assert!(settings.use_fake_backend && !settings.kit.reflection);
        assert_eq!(settings.state, Some("s".into()));
        assert_eq!(settings.kit.admin_socket, Some("s/admin.sock".into()), "for repairs");
        assert_eq!(settings.kit.timeouts, Timeouts::all(Duration::from_secs(2)));
        assert_eq!(settings.kit.metrics_addr, admin::Addr::Off);
    }

    #[test]
    fn absent_and_empty_flags_give_the_defaults() {
        let empty = ["--state=", "--tls-cert", "", "-admin-socket=", "--transition-timeout=0s"];
        for words in [&[][..], &empty] {
            let settings = read(words).unwrap();
            assert_eq!((settings.provider.as_str(), settings.seed_count), ("mine", 32));
            assert_eq!(settings.addr, "127.0.0.1:9000".parse().unwrap());
            assert_eq!(settings.kit.metrics_addr, ":9090".parse().unwrap());
            assert_eq!(settings.log_level, tracing::Level::INFO);
            assert_eq!((settings.state, settings.kit.admin_socket), (None, None));
            assert_eq!(settings.kit.timeouts, Timeouts::default());
            assert!(!(settings.use_fake_backend || settings.kit.reflection || settings.kit.strict_epoch));
        }
    }

    #[test]
    fn go_flag_syntax_is_accepted() {
        for value in ["a", "-a", "--state", "-h", "--", "a=b", "=a", ""] {
            for flag in ["-provider", "--provider"] {
                let joined = format!("{flag}={value}");
                for words in [&[flag, value][..], &[&joined], &["-provider=earlier", flag, value]] {
                    let settings = read(&[words, &["-reflection"]].concat()).unwrap();
                    assert_eq!(settings.provider, value, "{words:?}");
                    assert!(settings.kit.reflection, "{words:?}");
                }
            }
        }
        let settings =
            read(&["-strict-epoch=T", "-reflection", "-reflection=0", "-seed-count", "3"]).unwrap();
        assert!(settings.kit.strict_epoch && !settings.kit.reflection);
        assert_eq!(settings.seed_count, 3);
    }

    #[test]
    fn errors_name_the_flag() {
        for (words, expected) in [
            (&["--sed-count=3"][..], "--sed-count: no such flag"),
            (&["serve"], "serve: no such flag"),
            (&["--reflection", "false"], "false: no such flag"),
            (&["--seed-count"], "--seed-count needs a value"),
            (
                &["--seed-count=5000001"],
                "--seed-count \"5000001\": expected a whole number from 0 to 5000000",
            ),
            (&["--seed-count=-1"], "--seed-count \"-1\": expected a whole number"),
            (&["--addr=9000"], "--addr \"9000\""),
            (&["--use-fake-backend=perhaps"], "--use-fake-backend \"perhaps\": expected true or false"),
            (&["--log-level=loud"], "--log-level \"loud\": expected error, warn"),
            (&["--tls-key=k"], "--tls-cert, --tls-ca must be set"),
            (&["--transition-timeout=soon"], "--transition-timeout \"soon\""),
        ] {
            let error = read(words).unwrap_err().to_string();
            assert!(error.contains(expected), "{words:?}: {error}");
        }
    }

    #[test]
    fn help_lists_every_flag() {
        for flag in ["--help", "-help", "-h", "--h"] {
            assert_matches!(read(&[flag]), Err(Unusable::Help), "{flag}");
        }
        let listed = Settings::HELP.lines().filter_map(|line| line.strip_prefix("  --")?.split(' ').next());
        let command = Flags::command();
        let parsed = command.get_arguments().filter_map(Arg::get_long);
        assert_eq!(listed.collect::<Vec<_>>(), parsed.collect::<Vec<_>>());
    }
}
