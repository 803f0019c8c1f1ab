//! The command line of `bigfleet ctl`.

use std::path::PathBuf;

use clap::{Arg, ArgGroup, Command, value_parser};

use super::flags::{option, switch};

fn limit(help: &'static str) -> Arg {
    option("limit", "N", help).value_parser(value_parser!(u32).range(1..))
}

fn cluster() -> Arg {
    option("cluster", "ID", "Show only this cluster")
}

fn need() -> Arg {
    option("need", "FINGERPRINT", "Show only Needs whose fingerprint starts with these hexadecimal digits")
}

/// Accepts a number of seconds, or a duration of whole seconds such as `30s` or `1.5m`.
fn timeout_seconds(text: &str) -> Result<u64, &'static str> {
    let duration = || bigfleet_types::duration::parse(text).ok().filter(|time| time.subsec_nanos() == 0);
    let seconds = text.parse().ok().or_else(|| duration().map(|time| time.as_secs()));
    seconds.filter(|seconds| (1..=600).contains(seconds)).ok_or("write 1 to 600 seconds, such as 30 or 2m")
}

/// The filters that `actions` and `audit` share.
fn record_filters() -> [Arg; 7] {
    [
        cluster(),
        option("machine", "ID", "Show only this machine"),
        need(),
        option("kind", "KINDS", "Show only these comma-separated action kinds, such as Provision,Preempt"),
        option("outcome", "OUTCOMES", "Show only these comma-separated outcomes, such as failed,blob_error"),
        option("since", "TIME", "Show records from this time on: RFC 3339, or an age such as 15m"),
        option("until", "TIME", "Show records before this time: RFC 3339, or an age such as 15m"),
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
            global("shard", "HOST:PORT", "127.0.0.1:7780", "Address of the shard"),
            global("provider", "HOST:PORT", "127.0.0.1:9000", "Address of the provider"),
            global(
                "coordinator",
                "HOST:PORT,...",
                "127.0.0.1:7790",
                "Addresses of the coordinator replicas; one of them is enough",
            ),
            global("timeout", "SECONDS", "10", "Timeout of each call, in seconds (1 to 600) or as a duration such as 2m").value_parser(timeout_seconds),
            global("output", "FORMAT", "table", "Output format; only `cost` supports csv").value_parser(["table", "json", "yaml", "csv"]),
            switch("no-headers", "Omit the header row of tables").global(true),
            option("tls-cert", "FILE", "Client certificate (PEM) of the admin or readonly identity [env: BIGFLEET_TLS_CERT]").global(true),
            option("tls-key", "FILE", "Private key (PEM) of --tls-cert [env: BIGFLEET_TLS_KEY]").global(true),
            option("tls-ca", "FILE", "CA certificates (PEM) that servers' certificates are verified against [env: BIGFLEET_TLS_CA]")
                .global(true),
        ])
        .subcommands([
            Command::new("doctor").about("Check connections, certificates, versions, clocks and safety limits").after_help(
                "Checks the shard, and the coordinator and the provider if their flags are given. With only those \
                 flags, the shard is skipped. Exits with status 1 when a check fails.",
            ),
            Command::new("status").about("Show the shard's last cycle, safety limits, open circuit breakers and totals"),
            needs(),
            Command::new("explain")
                .about("Explain why a cluster's Needs are unmet, or why a machine is in its state, and what to do")
                .args([
                    option("cluster", "ID", "Explain this cluster's Needs that are not satisfied"),
                    need()
                        .conflicts_with("machine")
                        .help("Explain only the Needs whose fingerprint starts with these hexadecimal digits"),
                    option("machine", "ID", "Explain this machine"),
                ])
                .group(ArgGroup::new("subject").args(["cluster", "machine"]).required(true)),
            machines(),
            Command::new("cost")
                .about("Show the cost in dollars per hour by cluster, type and state, and the cost of idle machines")
                .after_help("The figures are sums of the provider's declared prices, not a bill. WASTE is the cost of Idle on-demand and spot machines.")
                .args([
                    cluster(),
                    option("by", "DIMENSIONS", "Comma-separated dimensions to group by: cluster, type, zone, capacity, state").default_value("cluster,type,state"),
                ]),
            Command::new("export")
                .about("Save the shard's machines and demand as a file for `bigfleet what-if` and `bigfleet decide`")
                .arg(
                    Arg::new("file")
                        .value_name("FILE")
                        .value_parser(value_parser!(PathBuf))
                        .help("File to write; an existing file is replaced only if the export completes [default: standard output]"),
                ),
            Command::new("actions")
                .about("List the shard's most recent actions")
                .args(record_filters())
                .args([
                    limit("Maximum number of records to show, counted from the newest").default_value("50"),
                    switch("follow", "Keep running and print new records as they are written"),
                ]),
            Command::new("sessions")
                .about("List each cluster's connection state, last roll-up and nodes")
                .args([cluster(), switch("disconnected", "Show only clusters whose operator is not connected")]),
            Command::new("domains")
                .about("Count machines and gangs by zone, rack or another topology label")
                .arg(option("key", "LABEL", "Topology label to group by").default_value(bigfleet_types::keys::ZONE)),
            Command::new("audit")
                .about("Filter and print audit log files")
                .arg(
                    Arg::new("files")
                        .value_name("FILE")
                        .num_args(1..)
                        .required(true)
                        .value_parser(value_parser!(PathBuf))
                        .help("Files written by a shard's --audit-log"),
                )
                .args(record_filters())
                .arg(switch("rotated", "Also read the rotated files FILE.8 to FILE.1, oldest first")),
            Command::new("watch").about("Poll the shard and the provider, and print changes of machines, Needs and hourly cost").args([
                option("interval", "SECONDS", "Seconds between two polls, from 1 to 3600")
                    .default_value("2")
                    .value_parser(value_parser!(u64).range(1..=3600)),
                option("count", "N", "Exit after this many polls [default: never]")
                    .value_parser(value_parser!(u64).range(1..)),
            ]),
        ])
        .subcommands(super::coordinator::commands())
}

fn needs() -> Command {
    Command::new("needs")
        .about("List each Need (a cluster's demand for one kind of machine) with its status, and why it is unmet")
        .after_help(
            "NEED is the pods that need another machine, or else the largest pod. DECIDED counts the machines \
             chosen for the Need, DELIVERED those of them that the provider has configured, PENDING the pods \
             that are not bound to a node. Once a cluster reports on a node, that node leaves both counts. AGE counts \
             the cycle intervals for which the Need has been unmet.\n\n\
             STATUS: unmet (see WHY), waiting (chosen machines are blocked), coming (they are on their way), \
             pending (pods wait for the scheduler), satisfied, or replacement (a cheaper machine is sought \
             for pods that already run).",
        )
        .args([
            cluster(),
            switch("unmet", "Show only Needs that lack machines; the same as --status unmet,waiting").conflicts_with("status"),
            option("status", "STATUSES", "Show only these comma-separated statuses, such as coming,pending"),
            need(),
            limit("Maximum number of rows to show"),
        ])
}

fn machines() -> Command {
    Command::new("machines")
        .about("List machines with their state and price, and why each is in use or not")
        .after_help(
            "The shard is asked, unless only --provider is given. If the shard cannot answer, the provider is asked \
             instead; AGE, WHY, --why and --summary are then not available.",
        )
        .args([
            cluster(),
            option("state", "STATES", "Show only these comma-separated states, such as Idle,Failed"),
            option("type", "TYPE", "Show only this instance type"),
            option("zone", "ZONE", "Show only this zone"),
            option("capacity", "TYPES", "Show only these comma-separated capacity types, such as spot,on-demand"),
            option("why", "REASONS", "Show only machines with these comma-separated values in the WHY column, such as excess,stuck"),
            option("search", "TEXT", "Show only machines whose ID, host, cluster, type, zone or error contains this text"),
            limit("Maximum number of rows to show"),
            switch("summary", "Print counts and dollars per hour instead of single machines").conflicts_with("limit"),
        ])
}
