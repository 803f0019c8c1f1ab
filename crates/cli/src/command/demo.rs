//! `bigfleet demo`.

use bigfleet_net::admin;
use bigfleet_provider_kit::fakecloud::Profile;

use super::shard::{ControlFlags, PaceFlags};
use super::{Failure, Outcome, block_on};
use crate::config::kind::{
    AnyDuration, Choice, Count, FilePath, Fraction, Listen, ListenOrOff, OneOf, Optional, PositiveDuration,
    Switch,
};
use crate::config::{Program, Unsupported, settings};
use crate::demo::{self, Afterwards, Pace, Scenario, Settings, Stage};
use crate::embedded_dashboard::{self, EmbeddedDashboard};
use crate::logging::LogFlags;

impl Choice for Scenario {
    const WORDS: &'static [(&'static str, Self)] = &[
        ("day", Self::Day),
        ("move", Self::Move),
        ("saturate", Self::Saturate),
        ("critical", Self::Critical),
        ("rebalance", Self::Rebalance),
        ("burst", Self::Burst),
        ("commitment", Self::Commitment),
    ];
}

settings! {
    pub(super) struct Flags {
        /// Run a scenario and check its results. day, the default, checks nothing: traffic rises and falls, and nodes
        /// are consolidated. move: machines move from one cluster to another. saturate: demand
        /// exceeds the owned machines. critical: high-priority pods preempt batch work. rebalance: a shard borrows
        /// machines from another while the coordinator's leader is killed. burst: racks fill first, one cloud takes the
        /// peak and fails, and another takes over. commitment: two clusters share prepaid machines
        "scenario" => scenario: Optional<OneOf<Scenario>> = "",
        /// Exit when the scenario ends, with status 1 if one of its checks failed
        "exit" => exit: Switch = "false",
        /// Run until SIGINT or SIGTERM, also after a scenario, and print example ctl and curl commands
        "keep" => keep: Switch = "false",
        /// Time allowed for a scenario
        "scenario-timeout" => scenario_timeout: PositiveDuration = "4m",
        /// Print lines instead of the live view; automatic when standard output is not a terminal
        "plain" => plain: Switch = "false",
        /// Directory for the log, the audit log and all state; defaults to a temporary directory that is removed on exit
        "data-dir" => data_dir: Optional<FilePath> = "",
        /// Address of the simulated provider's gRPC server
        "provider-listen" => provider_listen: Listen = "127.0.0.1:0",
        /// Address of the shard's gRPC server for operators, ctl and the dashboard
        "shard-listen" => shard_listen: Listen = "127.0.0.1:0",
        /// Address of the shard's HTTP server for metrics and health probes
        "shard-metrics-addr" => shard_metrics_addr: Listen = "127.0.0.1:0",
        /// Loopback address of the web dashboard; 0 disables it
        "dashboard-listen" => dashboard_listen: ListenOrOff = "127.0.0.1:0",
        /// Simulated time to create a machine; varies by up to 25%
        "create-latency" => create_latency: AnyDuration = "800ms",
        /// Simulated time for a machine to boot and join a cluster; varies by up to 25%
        "join-latency" => join_latency: AnyDuration = "1500ms",
        /// Simulated time to drain a machine; varies by up to 25%
        "drain-latency" => drain_latency: AnyDuration = "1s",
        /// Simulated time to replace a machine that was killed
        "repair-latency" => repair_latency: AnyDuration = "45s",
        /// Number of on-premises bare-metal machines, at $0 an hour; at most 100
        "onprem" => onprem: Count<u32> = "28",
        /// Number of reserved AWS machines, at $0 an hour; at most 100
        "aws-reserved" => aws_reserved: Count<u32> = "20",
        /// Number of on-demand AWS slots, at $0.38 an hour; at most 100
        "aws-od" => aws_on_demand: Count<u32> = "24",
        /// Number of AWS spot slots, at $0.12 an hour; at most 100
        "aws-spot" => aws_spot: Count<u32> = "12",
        /// Number of on-demand GCP slots, at $0.38 an hour; at most 100
        "gcp-od" => gcp_on_demand: Count<u32> = "24",
        /// Number of GCP spot slots, at $0.10 an hour; at most 100
        "gcp-spot" => gcp_spot: Count<u32> = "12",
        // The shard's `PaceFlags`, with defaults that let each scenario finish within a minute.
        /// Maximum time between two decision cycles; `bigfleet shard` defaults to 10s
        "cycle-interval" => cycle_interval: PositiveDuration = "2s",
        /// How long a machine must be unneeded before it is reclaimed; `bigfleet shard` defaults to 60s
        "reclaim-after" => reclaim_after: AnyDuration = "3s",
        /// Maximum fraction of a cluster's Configured machines to reclaim in 10 s; `bigfleet shard` defaults to 0.05
        "reclaim-cap-fraction" => reclaim_cap_fraction: Fraction = "0.25",
    }
    include { control: ControlFlags, log: LogFlags }
}

const NO_TLS: &str = "the demo runs in plaintext; to try TLS, use `bigfleet all-in-one`";
const NO_COORDINATOR: &str =
    "only --scenario rebalance runs coordinators, and it chooses their ports; remove the flag";

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "demo",
    about: "Run a simulated cloud, a shard and three simulated clusters in one process, with a live terminal view",
    common: &["scenario", "exit", "keep", "plain", "dashboard-listen"],
    unsupported: &[
        Unsupported { name: "tls-cert", reason: NO_TLS },
        Unsupported { name: "tls-key", reason: NO_TLS },
        Unsupported { name: "tls-ca", reason: NO_TLS },
        embedded_dashboard::GO_FLAG,
        Unsupported { name: "coordinator-listen", reason: NO_COORDINATOR },
        Unsupported { name: "coordinator-metrics-addr", reason: NO_COORDINATOR },
    ],
    run,
};

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    let settings = demo_settings(flags)?;
    block_on(async {
        let dashboard = EmbeddedDashboard::bind(&flags.dashboard_listen).await?;
        Box::pin(demo::run(settings, dashboard)).await
    })
}

/// The number of machines in each class of the demo's catalogue. Each flag has the name of its class.
fn class_sizes(flags: &Flags) -> [(&'static str, u32); 6] {
    [
        ("onprem", flags.onprem),
        ("aws-reserved", flags.aws_reserved),
        ("aws-od", flags.aws_on_demand),
        ("aws-spot", flags.aws_spot),
        ("gcp-od", flags.gcp_on_demand),
        ("gcp-spot", flags.gcp_spot),
    ]
}

fn demo_settings(flags: &Flags) -> Result<Settings, Failure> {
    let usage = |text: &str| Err(Failure::Usage(text.to_owned()));
    let afterwards = match (flags.exit, flags.keep) {
        (true, true) => return usage("--exit: contradicts --keep; give one of them"),
        (true, false) if flags.scenario.is_none() => {
            return usage(
                "--exit: requires a scenario; give --scenario day, move, saturate, critical, rebalance, burst or commitment",
            );
        }
        (true, false) => Afterwards::Exit,
        (false, true) => Afterwards::Keep,
        (false, false) => Afterwards::Stay,
    };
    let pace = PaceFlags {
        cycle_interval: flags.cycle_interval,
        reclaim_after: flags.reclaim_after,
        reclaim_cap_fraction: flags.reclaim_cap_fraction,
        on_demand_idle_hold: demo::IDLE_HOLD,
        spot_idle_hold: demo::IDLE_HOLD,
    };
    // The provider's address is replaced once it listens. Everything else is validated before anything starts.
    let mut shard = flags.control.options(&pace, "127.0.0.1:1")?;
    shard.listen = flags.shard_listen.clone();
    shard.metrics_addr = admin::Addr::On(flags.shard_metrics_addr.clone());
    let mut classes = Profile::Demo.classes();
    for (name, size) in class_sizes(flags) {
        if size > demo::MOST_MACHINES {
            return usage(&format!("--{name}: must be at most {}", demo::MOST_MACHINES));
        }
        classes.iter_mut().filter(|class| class.name == name).for_each(|class| class.count = size);
    }
    Ok(Settings {
        stage: Stage {
            classes,
            pace: Pace {
                create: flags.create_latency,
                join: flags.join_latency,
                drain: flags.drain_latency,
                repair: flags.repair_latency,
            },
            provider_listen: flags.provider_listen.clone(),
            shard,
            has_two_shards: flags.scenario == Some(Scenario::Rebalance),
            has_three_providers: flags.scenario == Some(Scenario::Burst),
            has_commitment: flags.scenario == Some(Scenario::Commitment),
        },
        data_dir: flags.data_dir.clone(),
        scenario: flags.scenario.unwrap_or(Scenario::Day),
        scenario_timeout: flags.scenario_timeout,
        afterwards,
        plain: flags.plain,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(arguments: &[&str]) -> Result<Settings, Failure> {
        demo_settings(&PROGRAM.parse(arguments).map_err(Failure::Usage)?)
    }

    fn refused(arguments: &[&str]) -> String {
        match read(arguments) {
            Err(Failure::Usage(text)) => text,
            Err(other) => panic!("{arguments:?} failed instead: {other:?}"),
            Ok(_) => panic!("{arguments:?} was accepted"),
        }
    }

    #[test]
    fn the_catalogue_has_a_size_flag_for_every_class() {
        let defaults = read(&[]).unwrap().stage.classes;
        assert_eq!(defaults, Profile::Demo.classes());
        let names = class_sizes(&PROGRAM.parse(&[]).unwrap()).map(|(name, _)| name);
        assert_eq!(Vec::from_iter(defaults.iter().map(|class| class.name.as_str())), names);
        let sized = read(&["--gcp-od=3"]).unwrap().stage.classes;
        assert_eq!(sized.iter().find(|class| class.name == "gcp-od").unwrap().count, 3);
    }

    #[test]
    fn invalid_combinations_are_refused_with_the_flag_name() {
        assert!(refused(&["--scenario=dance"]).contains("move, saturate, critical"));
        assert!(refused(&["--exit"]).starts_with("--exit: "));
        assert!(refused(&["--scenario=move", "--exit", "--keep"]).starts_with("--exit: contradicts --keep"));
        assert!(refused(&["--onprem=100000"]).starts_with("--onprem: "));
    }
}
