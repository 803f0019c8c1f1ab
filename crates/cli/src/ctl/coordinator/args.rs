//! The command lines of the coordinator commands.
//!
//! Here `--shard` and `--provider` are names, not addresses. An argument with the id of a global one replaces it.

use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use clap::{Arg, ArgAction, ArgGroup, Command, value_parser};

use crate::ctl::flags::{option, switch};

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
    name("shard", "ID", "Only this shard")
}

fn wide() -> Arg {
    switch("wide", "Print more columns")
}

pub(in crate::ctl) fn commands() -> Vec<Command> {
    [shards(), domains(), clusters(), quotas(), providers(), transfers(), recovery()].concat()
}

fn shards() -> Vec<Command> {
    vec![
        Command::new("coordinator-status").about("Every coordinator replica's role, leader and progress"),
        Command::new("list-shards").about("The shards that are registered with the coordinator").arg(wide()),
        Command::new("list-shard-reports")
            .alias("list-reports")
            .about("Each shard's latest report to the coordinator")
            .arg(shard_filter()),
        Command::new("remove-shard")
            .about("Forget a stopped shard, with its domains, clusters and quotas")
            .args([
                required("shard", "ID", "The shard to remove"),
                switch(
                    "force",
                    "Remove it although it may have reported in the last 10 minutes. Stop it first",
                ),
            ]),
    ]
}

fn domains() -> Vec<Command> {
    let with_domains = |command: Command| {
        command
            .args([
                name("key", "LABEL", "The topology label, such as topology.kubernetes.io/zone"),
                name("value", "VALUE", "The label's value").requires("key"),
                option(
                    "file",
                    "FILE",
                    "Domains, one KEY=VALUE a line, or with --key one VALUE; - is standard input",
                )
                .value_parser(value_parser!(PathBuf)),
            ])
            .group(ArgGroup::new("domains").args(["value", "file"]).required(true))
    };
    vec![
        Command::new("list-domain-assignments").about("Which shard owns which topology domain").args([
            shard_filter(),
            switch("waiting", "Only domains that are being handed over, with the reason"),
            wide(),
        ]),
        with_domains(Command::new("assign-domain").about("Give a shard the unbound machines of a domain"))
            .args([
                required("shard", "ID", "The new owner"),
                switch(
                    "force",
                    "Do not wait for the previous owner to release the domain. Stop that shard first",
                ),
            ]),
        with_domains(Command::new("unassign-domain").about("Take a domain from its shard"))
            .arg(switch("force", "Treat the domain as released at once. Stop its shard first")),
    ]
}

fn clusters() -> Vec<Command> {
    let cluster = || required("cluster", "ID", "The cluster");
    vec![
        Command::new("list-clusters").about("Which shard serves which cluster").arg(shard_filter()),
        Command::new("bind-cluster")
            .about("Record a cluster's shard before the cluster first connects")
            .args([cluster(), required("shard", "ID", "Its shard")]),
        Command::new("unbind-cluster")
            .about("Forget a cluster's shard, after the cluster has moved")
            .arg(cluster()),
    ]
}

/// `SHARD=MACHINES`.
fn slice(text: &str) -> Result<(String, i32), &'static str> {
    let (shard, limit) = text.rsplit_once('=').unwrap_or_default();
    let limit = limit.trim().parse().ok().filter(|limit| *limit >= 0 && !shard.trim().is_empty());
    Ok((shard.trim().to_owned(), limit.ok_or("write SHARD=MACHINES, such as shard-0=100")?))
}

fn quotas() -> Vec<Command> {
    let place =
        || [required("provider", "NAME", "The provider's name"), required("region", "REGION", "The region")];
    vec![
        Command::new("list-quotas").about("How many elastic machines each shard may hold").arg(wide()),
        Command::new("set-quota")
            .about("Replace all quota slices of one provider and region")
            .args(place())
            .args([
                option(
                    "slice",
                    "SHARD=MACHINES",
                    "A shard's limit; repeat it or use commas. Other shards have no limit",
                )
                .action(ArgAction::Append)
                .value_delimiter(',')
                .value_parser(slice),
                switch("clear", "Remove all slices, and so all limits"),
            ])
            .group(ArgGroup::new("slices").args(["slice", "clear"]).required(true)),
        Command::new("move-quota").about("Move unused quota from one shard to another").args(place()).args([
            required("from", "ID", "The shard that gives"),
            required("to", "ID", "The shard that receives"),
            required("count", "MACHINES", "How much to move").value_parser(value_parser!(i32).range(1..)),
        ]),
    ]
}

fn providers() -> Vec<Command> {
    let provider = || required("name", "NAME", "The provider's name, such as aws-us-east-1");
    vec![
        Command::new("list-providers").about("Registered providers, and those that shards report"),
        Command::new("register-provider")
            .alias("set-provider")
            .about("Add or replace a provider's entry")
            .args([
                provider(),
                required("address", "HOST:PORT", "Its address, as in the shards' --provider-addr"),
                option("region", "REGION", "Its region"),
            ]),
        Command::new("remove-provider").about("Remove a provider's entry").arg(provider()),
    ]
}

fn transfers() -> Vec<Command> {
    vec![
        Command::new("list-shortfalls")
            .about("Demand that shards cannot meet, and what the rebalancer does about it")
            .arg(shard_filter()),
        Command::new("transfers").about("Machines that shards have lent to each other"),
        Command::new("transfer").about("Change a transfer").subcommand_required(true).subcommand(
            Command::new("abort")
                .about("Return a transfer's unbound machines to the shard that lent them")
                .args([
                    Arg::new("id").value_name("TRANSFER").required(true).help("An id from `ctl transfers`"),
                    switch("force", "Do not wait for the recipient to give them up. Stop that shard first"),
                ]),
        ),
    ]
}

fn recovery() -> Vec<Command> {
    let backup =
        || path("A saved snapshot, or a directory of --snapshot-export-dir").value_name("FILE_OR_DIR");
    vec![
        Command::new("raft").about("The coordinator's replicas").subcommand_required(true).subcommands([
            Command::new("members").about("The replicas, as the leader sees them"),
            Command::new("remove").about("Remove a replica from the group").args([
                required("id", "ID", "The replica's --id"),
                switch("force", "Remove it although too few of the others are reachable"),
            ]),
        ]),
        Command::new("snapshot")
            .about("Back up and restore the coordinator")
            .subcommand_required(true)
            .subcommands([
                Command::new("save").about("Save the leader's state to a file").arg(path("Where to save it")),
                Command::new("verify").about("Check a backup without restoring it").arg(backup()),
                Command::new("restore")
                    .about("Rebuild a stopped replica's data directory from a backup")
                    .args([
                        backup(),
                        required("data-dir", "DIR", "The replica's --data-dir")
                            .value_parser(value_parser!(PathBuf)),
                        required("node-id", "ID", "The replica's --id"),
                        required("raft-advertise", "HOST:PORT", "The replica's --raft-advertise"),
                        switch("force", "Move aside what the directory holds"),
                    ]),
            ]),
        Command::new("list-assignment-drift")
            .about("After a restore: how the shards' domains and quotas differ from the backup's"),
        Command::new("accept-assignments").about("After a restore: settle those differences").args([
            option("from", "SOURCE", "Whose domains and quotas win")
                .value_parser(["coordinator", "shards"])
                .default_value("coordinator"),
            switch("force", "Do not wait for shards that have not reported. Stop them first"),
        ]),
    ]
}
