//! The command line of `bigfleet ctl`.

use std::path::PathBuf;

use clap::{Arg, ArgGroup, Command, value_parser};

use super::flags::{option, switch};

fn limit(help: &'static str) -> Arg {
    option("limit", "N", help).value_parser(value_parser!(u32).range(1..))
}

fn cluster() -> Arg {
    option("cluster", "ID", "Only this cluster")
}

fn need() -> Arg {
    option("need", "FINGERPRINT", "Only Needs whose fingerprint begins with these digits")
}

/// Whole seconds, also written as a duration such as `30s` or `2m`, as other programs' flags are.
fn timeout_seconds(text: &str) -> Result<u64, &'static str> {
    let duration = || bigfleet_types::duration::parse(text).ok().filter(|time| time.subsec_nanos() == 0);
    let seconds = text.parse().ok().or_else(|| duration().map(|time| time.as_secs()));
    seconds.filter(|seconds| (1..=600).contains(seconds)).ok_or("write 1 to 600 seconds, such as 30 or 2m")
}

/// The filters that `actions` and `audit` share.
fn record_filters() -> [Arg; 7] {
    [
        cluster(),
        option("machine", "ID", "Only this machine"),
        need(),
        option("kind", "KINDS", "Only these kinds, such as Provision,Preempt"),
        option("outcome", "OUTCOMES", "Only these outcomes, such as failed,blob_error"),
        option("since", "TIME", "From this time on: RFC 3339, or an age such as 15m"),
        option("until", "TIME", "Before this time: RFC 3339, or an age such as 15m"),
    ]
}

pub(crate) fn command() -> Command {
    let global = |name, value, default: &'static str, help| {
        option(name, value, help).default_value(default).global(true)
    };
    Command::new("ctl")
        .about("Inspect a running fleet and administer its coordinator")
        .subcommand_required(true)
        .args([
            global("shard", "HOST:PORT", "127.0.0.1:7780", "The shard to ask"),
            global("provider", "HOST:PORT", "127.0.0.1:9000", "The provider to ask"),
            global(
                "coordinator",
                "HOST:PORT,...",
                "127.0.0.1:7790",
                "The coordinator's replicas, or any one of them",
            ),
            global("timeout", "SECONDS", "10", "How long one call may take").value_parser(timeout_seconds),
            global("output", "FORMAT", "table", "How answers look; csv is for `cost`").value_parser(["table", "json", "yaml", "csv"]),
            switch("no-headers", "Leave out the header row of tables").global(true),
            option("tls-cert", "FILE", "An admin or readonly certificate (PEM) [env: BIGFLEET_TLS_CERT]").global(true),
            option("tls-key", "FILE", "Its private key (PEM) [env: BIGFLEET_TLS_KEY]").global(true),
            option("tls-ca", "FILE", "Authorities that sign the servers' certificates (PEM) [env: BIGFLEET_TLS_CA]")
                .global(true),
        ])
        .subcommands([
            Command::new("doctor").about("Check connections, certificates, versions, clocks and safety limits").after_help(
                "Checks the shard, and the coordinator and the provider if their flags are given. With only those \
                 flags, the shard is left out. Exits with 1 when a check fails.",
            ),
            Command::new("status").about("The shard's cycles, safety limits, open breakers and totals"),
            needs(),
            Command::new("explain")
                .about("The cause and the remedy for a cluster's Needs, or for one machine")
                .args([
                    option("cluster", "ID", "Explain this cluster's Needs that are not satisfied"),
                    need()
                        .conflicts_with("machine")
                        .help("Explain the Needs whose fingerprint begins with these digits"),
                    option("machine", "ID", "Explain this machine"),
                ])
                .group(ArgGroup::new("subject").args(["cluster", "machine"]).required(true)),
            machines(),
            Command::new("cost")
                .about("Dollars an hour by cluster, type and state, and what idle machines waste")
                .after_help("Sums of the provider's declared prices, not a bill. Waste is Idle on-demand and spot machines.")
                .args([
                    cluster(),
                    option("by", "DIMENSIONS", "Any of cluster, type, zone, capacity, state").default_value("cluster,type,state"),
                ]),
            Command::new("export")
                .about("Save the shard's machines and demand as a file for `bigfleet what-if` and `bigfleet decide`")
                .arg(
                    Arg::new("file")
                        .value_name("FILE")
                        .value_parser(value_parser!(PathBuf))
                        .help("Replaced only by a complete export [default: standard output]"),
                ),
            Command::new("actions")
                .about("The shard's most recent audit records")
                .args(record_filters())
                .args([
                    limit("How many of the newest records to show").default_value("50"),
                    switch("follow", "Then print records as they are written"),
                ]),
            Command::new("sessions")
                .about("Every cluster's connection, roll-ups and nodes")
                .args([cluster(), switch("disconnected", "Only clusters without a session")]),
            Command::new("domains")
                .about("Machines and gangs by zone, rack or another label")
                .arg(option("key", "LABEL", "The topology key").default_value(bigfleet_types::keys::ZONE)),
            Command::new("audit")
                .about("Filter and print audit log files")
                .arg(
                    Arg::new("files")
                        .value_name("FILE")
                        .num_args(1..)
                        .required(true)
                        .value_parser(value_parser!(PathBuf)),
                )
                .args(record_filters())
                .arg(switch("rotated", "First read FILE.8 to FILE.1, where they exist")),
            Command::new("watch").about("Print what changes: machines, Needs, dollars an hour").args([
                option("interval", "SECONDS", "How often to look")
                    .default_value("2")
                    .value_parser(value_parser!(u64).range(1..=3600)),
                option("count", "N", "Stop after so many looks [default: never]")
                    .value_parser(value_parser!(u64).range(1..)),
            ]),
        ])
        .subcommands(super::coordinator::commands())
}

fn needs() -> Command {
    Command::new("needs")
        .about("What became of every Need: why does this one have no machine?")
        .after_help(
            "NEED is the pods that need another machine, or else the largest pod. DECIDED counts the machines \
             chosen for the Need, DELIVERED those of them that the provider has configured, PENDING the pods \
             that are not bound to a node. Once a cluster reports on a node, that node leaves both counts. AGE counts \
             the cycle intervals for which the Need has been unmet.\n\n\
             STATUS: unmet (see WHY), waiting (chosen machines are held up), coming (they are on their way), \
             pending (pods wait for the scheduler), satisfied, or replacement (a cheaper machine is sought \
             for pods that already run).",
        )
        .args([
            cluster(),
            switch("unmet", "Only Needs that lack machines: --status unmet,waiting").conflicts_with("status"),
            option("status", "STATUSES", "Only these statuses, such as coming,pending"),
            need(),
            limit("Show at most this many"),
        ])
}

fn machines() -> Command {
    Command::new("machines")
        .about("Machines, their prices, and why each is kept or withheld")
        .after_help(
            "The shard is asked, unless only --provider is given. If the shard cannot answer, the provider is asked \
             instead; AGE, WHY, --why and --summary are then not available.",
        )
        .args([
            cluster(),
            option("state", "STATES", "Only these states, such as Idle,Failed"),
            option("type", "TYPE", "Only this instance type"),
            option("zone", "ZONE", "Only this zone"),
            option("capacity", "TYPES", "Only these capacity types, such as spot,on-demand"),
            option("why", "REASONS", "Only machines with these values in the WHY column, such as excess,stuck"),
            option("search", "TEXT", "Only machines with this text in id, host, cluster, type, zone or error"),
            limit("Show at most this many"),
            switch("summary", "Print counts and dollars an hour instead of machines").conflicts_with("limit"),
        ])
}
