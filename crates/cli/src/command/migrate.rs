//! `bigfleet migrate`: converts Karpenter's NodePools, takes them over in place, and gives them back.

mod checks;
mod cluster;
mod give_back;
mod handover;
mod input;
mod report;
mod take_over;

use clap::{Arg, ArgMatches, Command};

use self::cluster::Cluster;
pub(super) use self::give_back::taken_pools_warning;
use self::input::Read;
use super::kubeconfig::cluster_args;
use super::{Failure, Outcome, block_on};

fn cluster_id_arg(help: &'static str) -> Arg {
    let parse = |text: &str| bigfleet_types::ClusterId::parse(text).map(|_| text.to_owned());
    Arg::new("cluster-id").long("cluster-id").value_name("ID").value_parser(parse).help(help)
}

pub(super) fn command() -> Command {
    let karpenter = Command::new("karpenter")
        .about("Print Karpenter's NodePools as CapacityPools, and name what differs and which workloads would fit none")
        .after_help(
            "Nothing is changed. Without -f, the cluster is read through a kubeconfig. The pools go to standard \
             output, and the report to standard error.",
        )
        .arg(input::files_arg())
        .arg(cluster_id_arg("Convert for the Karpenter provider, which keeps the node classes, in the cluster with this id"))
        .args(cluster_args());
    let take_over = handover::command("take-over", "5m")
        .about("Let BigFleet manage the nodes of Karpenter's NodePools in place")
        .arg(cluster_id_arg("Refuse to take over in a cluster whose operator has another id"));
    let give_back =
        handover::command("give-back", "1m").about("Return NodePools and their nodes to Karpenter");
    Command::new("migrate")
        .about("Move a cluster from Karpenter to BigFleet, and back")
        .subcommand_required(true)
        .subcommands([karpenter, take_over, give_back])
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let Some((name, matches)) = matches.subcommand() else { return Ok(()) };
    block_on(Box::pin(async {
        let cluster =
            if matches.contains_id("filename") { None } else { Some(Cluster::connect(matches).await?) };
        let read = Read::of(matches, cluster.as_ref(), name != "give-back").await?;
        match name {
            "take-over" => Box::pin(take_over::run(matches, cluster.as_ref(), &read)).await,
            "give-back" => Box::pin(give_back::run(matches, cluster.as_ref(), &read)).await,
            _ => convert(matches, &read),
        }
    }))
}

fn convert(matches: &ArgMatches, read: &Read) -> Outcome {
    let cluster_id = matches.get_one::<String>("cluster-id");
    let mut migration = cluster_id.map_or_else(|| read.input.convert(), |id| read.input.convert_in_place(id));
    migration.notes.extend(read.notes.iter().cloned());
    let mut errors = [&read.errors[..], &migration.errors].concat();
    if migration.pools.is_empty() && errors.is_empty() {
        errors.push(format!("{}: has no NodePool of karpenter.sh/v1 or v1beta1", read.source));
    }
    report::print_manifests(migration.pools.iter().map(|pool| &pool.conversion.object))?;
    report::say_all(report::lines(&migration, cluster_id.is_some()).iter().chain(&errors));
    if errors.is_empty() { Ok(()) } else { Err(Failure::Said(2)) }
}
