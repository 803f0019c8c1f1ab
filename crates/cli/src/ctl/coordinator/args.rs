//! The command lines of the coordinator commands.
//!
//! Here `--shard` and `--provider` are names, not addresses. An argument with the id of a global one replaces it.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Arg, ArgAction, ArgGroup, Command, value_parser};

use crate::ctl::flags::{option, switch, wide};

fn name(name: &'static str, value: &'static str, help: &'static str) -> Arg {
    option(name, value, help).value_parser(NonEmptyStringValueParser::new())
}

fn required(flag: &'static str, value: &'static str, help: &'static str) -> Arg {
    name(flag, value, help).required(true)
}

fn path(help: &'static str) -> Arg {
    Arg::new("path").value_name("FILE").required(true).value_parser(value_parser!(PathBuf)).help(help)
}

fn shard_filter() -> Arg {
    name("shard", "ID", "Show only the shard with this ID")
}

pub(in crate::ctl) fn commands() -> Vec<Command> {
    [shards(), domains(), clusters(), quotas(), providers(), transfers(), recovery()].concat()
}

fn shards() -> Vec<Command> {
    vec![
        Command::new("coordinator-status").about("Show each coordinator replica's role, leader and applied log index"),
        Command::new("list-shards").about("List the shards that are registered with the coordinator").arg(wide()),
        Command::new("list-shard-reports")
            .alias("list-reports")
            .about("Show each shard's latest report to the coordinator")
            .arg(shard_filter()),
        Command::new("remove-shard")
            .about("Remove a stopped shard and its domain assignments, cluster bindings and quotas")
            .args([
                required("shard", "ID", "ID of the shard to remove"),
                switch(
                    "force",
                    "Remove the shard even if it may have reported in the last 10 minutes. Stop the shard first",
                ),
            ]),
    ]
}

fn domains() -> Vec<Command> {
    let with_domains = |command: Command| {
        command
            .args([
                name("key", "LABEL", "Topology label of the domain, such as topology.kubernetes.io/zone"),
                name("value", "VALUE", "Value of the --key label that identifies the domain").requires("key"),
                option(
                    "file",
                    "FILE",
                    "File with one domain on each line: KEY=VALUE, or only VALUE with --key; - reads standard input",
                )
                .value_parser(value_parser!(PathBuf)),
            ])
            .group(ArgGroup::new("domains").args(["value", "file"]).required(true))
    };
    vec![
        Command::new("list-domain-assignments")
            .about("List topology domains and the shard that owns each")
            .args([
                shard_filter(),
                switch("waiting", "Show only domains that are being handed over, with the reason"),
                wide(),
            ]),
        with_domains(
            Command::new("assign-domain")
                .about("Assign a topology domain, and so its unbound machines, to a shard"),
        )
        .args([
            required("shard", "ID", "ID of the shard that gets the domain"),
            switch(
                "force",
                "Do not wait for the previous owner to release the domain. Stop that shard first",
            ),
        ]),
        with_domains(
            Command::new("unassign-domain").about("Remove a topology domain's assignment to its shard"),
        )
        .arg(switch("force", "Treat the domain as released immediately. Stop its shard first")),
    ]
}

fn clusters() -> Vec<Command> {
    let cluster = || required("cluster", "ID", "ID of the cluster");
    vec![
        Command::new("list-clusters")
            .about("List clusters, the shard that serves each, and moves in progress")
            .arg(shard_filter()),
        Command::new("bind-cluster")
            .about("Record a cluster's shard before the cluster first connects")
            .args([cluster(), required("shard", "ID", "ID of the shard that serves the cluster")]),
        Command::new("unbind-cluster")
            .about("Remove a cluster's binding to its shard, after the cluster is deleted")
            .arg(cluster()),
        Command::new("move-cluster")
            .about("Move a cluster and its machines to another shard, and wait until it reports there")
            .after_help(
                "The move goes on if this command is interrupted. Repeat the command to wait for it again.",
            )
            .args([
                cluster(),
                required("to", "ID", "ID of the shard that takes the cluster over"),
                option("wait", "DURATION", "How long to wait for the move to finish")
                    .default_value("5m")
                    .value_parser(wait),
            ]),
    ]
}

fn wait(text: &str) -> Result<Duration, &'static str> {
    let wait = bigfleet_types::duration::parse(text).ok().filter(|wait| *wait <= Duration::from_hours(24));
    wait.ok_or("write a duration of up to 24h, such as 90s or 10m")
}

/// Parses `SHARD=MACHINES`.
fn slice(text: &str) -> Result<(String, i32), &'static str> {
    let (shard, limit) = text.rsplit_once('=').unwrap_or_default();
    let limit = limit.trim().parse().ok().filter(|limit| *limit >= 0 && !shard.trim().is_empty());
    Ok((shard.trim().to_owned(), limit.ok_or("write SHARD=MACHINES, such as shard-0=100")?))
}

fn quotas() -> Vec<Command> {
    let place = || {
        [
            required("provider", "NAME", "Name of the provider that the quota applies to"),
            required("region", "REGION", "Region that the quota applies to"),
        ]
    };
    vec![
        Command::new("list-quotas").about("List each shard's quota of elastic machines, by provider and region").arg(wide()),
        Command::new("set-quota")
            .about("Replace all quota slices of one provider and region")
            .args(place())
            .args([
                option(
                    "slice",
                    "SHARD=MACHINES",
                    "Maximum number of machines for one shard; repeat the flag or use commas. Unlisted shards have no limit",
                )
                .action(ArgAction::Append)
                .value_delimiter(',')
                .value_parser(slice),
                switch("clear", "Remove all slices, and so all limits"),
            ])
            .group(ArgGroup::new("slices").args(["slice", "clear"]).required(true)),
        Command::new("move-quota").about("Move unused quota from one shard to another").args(place()).args([
            required("from", "ID", "ID of the shard whose quota is reduced"),
            required("to", "ID", "ID of the shard whose quota is increased"),
            required("count", "MACHINES", "Amount of quota to move, in machines").value_parser(value_parser!(i32).range(1..)),
        ]),
    ]
}

fn providers() -> Vec<Command> {
    let provider = || required("name", "NAME", "Name of the provider, such as aws-us-east-1");
    vec![
        Command::new("list-providers").about("List the registered providers and those that shards report"),
        Command::new("register-provider")
            .alias("set-provider")
            .about("Register a provider, or replace its registration")
            .args([
                provider(),
                required(
                    "address",
                    "HOST:PORT",
                    "Address of the provider, as in the shards' --provider-addr",
                ),
                option("region", "REGION", "Region of the provider"),
            ]),
        Command::new("remove-provider").about("Remove a provider's registration").arg(provider()),
    ]
}

fn transfers() -> Vec<Command> {
    vec![
        Command::new("list-shortfalls")
            .about("List demand that shards cannot meet, and what the rebalancer does about it")
            .arg(shard_filter()),
        Command::new("transfers").about("List transfers: machines that shards have lent to each other"),
        Command::new("transfer").about("Manage a transfer of machines between shards").subcommand_required(true).subcommand(
            Command::new("abort")
                .about("Return a transfer's unbound machines to the shard that lent them")
                .args([
                    Arg::new("id").value_name("TRANSFER").required(true).help("ID of the transfer, as shown by `ctl transfers`"),
                    switch("force", "Do not wait for the borrowing shard to release the machines. Stop that shard first"),
                ]),
        ),
    ]
}

fn recovery() -> Vec<Command> {
    let backup = || {
        path("File from `ctl snapshot save`, or a directory written by --snapshot-export-dir")
            .value_name("FILE_OR_DIR")
    };
    vec![
        Command::new("raft")
            .about("Manage the coordinator's Raft group")
            .subcommand_required(true)
            .subcommands([
                Command::new("members").about("List the replicas, as the leader sees them"),
                Command::new("remove").about("Remove a replica from the Raft group").args([
                    required("id", "ID", "The --id of the replica"),
                    switch(
                        "force",
                        "Remove the replica even if too few of the others are reachable for a quorum",
                    ),
                ]),
            ]),
        Command::new("snapshot")
            .about("Back up and restore the coordinator")
            .subcommand_required(true)
            .subcommands([
                Command::new("save")
                    .about("Save the leader's state, or that of a stopped replica, to a file")
                    .args([
                        path("File to write the snapshot to"),
                        name("data-dir", "DIR", "Read a stopped replica's --data-dir instead of asking the leader, when the quorum is lost")
                            .value_parser(value_parser!(PathBuf)),
                    ]),
                Command::new("verify").about("Check a backup without restoring it").arg(backup()),
                Command::new("restore")
                    .about("Rebuild a stopped replica's data directory from a backup")
                    .args([
                        backup(),
                        required("data-dir", "DIR", "The --data-dir of the replica")
                            .value_parser(value_parser!(PathBuf)),
                        required("node-id", "ID", "The --id of the replica"),
                        required(
                            "raft-advertise",
                            "HOST:PORT",
                            "The --raft-advertise address of the replica",
                        ),
                        switch(
                            "force",
                            "Move the directory's existing files aside instead of refusing to restore",
                        ),
                    ]),
            ]),
        Command::new("list-assignment-drift")
            .about("After a restore, list how the shards' domains and quotas differ from the backup's"),
        Command::new("accept-assignments")
            .about("After a restore, resolve the differences that `list-assignment-drift` shows")
            .args([
                option("from", "SOURCE", "Whose domains and quotas to keep. `coordinator` undoes every change since the backup")
                    .value_parser(["coordinator", "shards"])
                    .default_value("shards"),
                switch("force", "Do not wait for shards that have not reported. Stop them first"),
            ]),
    ]
}
