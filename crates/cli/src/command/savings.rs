//! `bigfleet savings`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use bigfleet_input::some_of;
use bigfleet_kubernetes::list;
use bigfleet_what_if::savings::{self, Catalogue, Cluster, Error, Fleet, Options, Report, Side};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::decide::content;
use super::kubeconfig::{cluster_args, connect_in};
use super::{Failure, Outcome, block_on};
use crate::ctl::output::{self, Format, printable};

const NO_VOLUMES: &str = "each pod with a volume stays in its zone";
const NO_POOLS: &str = "any instance type of the catalogue may be used";
/// The kinds that are read, each with its API group. An optional one has what is assumed without the right to list it.
const KINDS: [(&str, &str, Option<&str>); 8] = [
    ("v1", "nodes", None),
    ("v1", "pods", None),
    ("v1", "persistentvolumeclaims", Some(NO_VOLUMES)),
    ("v1", "persistentvolumes", Some(NO_VOLUMES)),
    ("v1", "namespaces", Some("pod affinity that selects namespaces by label matches none")),
    ("policy/v1", "poddisruptionbudgets", Some("none is taken to keep a node")),
    ("karpenter.sh/v1", "nodepools", Some(NO_POOLS)),
    ("bigfleet.lucy.sh/v1alpha1", "capacitypools", Some(NO_POOLS)),
];
/// Nodes that the table names in one line; `--output json` has all.
const NAMED: usize = 5;

pub(super) fn command() -> Command {
    let path = |name: &'static str| Arg::new(name).value_name("FILE").value_parser(value_parser!(PathBuf));
    Command::new("savings")
        .about("Compare the cost of a cluster's nodes with what BigFleet would buy for the same pods")
        .after_help("Nothing is installed or changed. Without FILE, the cluster is read through a kubeconfig.")
        .arg(path("file").num_args(1..).conflicts_with_all(["kubeconfig", "context"]).help(
            "The output of `kubectl get nodes,pods,pvc,pv,pdb,namespaces -A -o yaml` or `-o json`; - reads standard input",
        ))
        .arg(path("prices").long("prices").help("Instance types with their sizes and prices: YAML, JSON or CSV; by default a built-in list of EC2 in us-east-1"))
        .args(cluster_args())
        .mut_arg("context", |arg| arg.action(ArgAction::Append).help("The kubeconfig's context, by default its current one; repeat it to report on a fleet"))
        .arg(Arg::new("burstable").long("burstable").action(ArgAction::SetTrue).help("Let pods move to burstable types, such as t3.large"))
        .arg(Arg::new("spot").long("spot").action(ArgAction::SetTrue).help("Let the pods of on-demand nodes move to spot machines"))
        .arg(super::what_if::output_arg())
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let refuse =
        |path: &Path, problem: String| Failure::Refused(printable(&format!("{}: {problem}", path.display())));
    let read = |path: &Path, limits| {
        content(path, limits).map_err(|error| refuse(path, format!("cannot be read: {error}")))
    };
    let prices = matches.get_one::<PathBuf>("prices").map(PathBuf::as_path);
    let catalogue =
        catalogue(prices).map_err(|problem| refuse(prices.unwrap_or("built-in".as_ref()), problem))?;
    let mut options = Options::default();
    (options.spot, options.burstable) = (matches.get_flag("spot"), matches.get_flag("burstable"));
    let report = |context: Option<&str>| -> Result<Report, Failure> {
        let mut cluster = Cluster::default();
        match matches.get_many::<PathBuf>("file") {
            Some(paths) => {
                for path in paths {
                    cluster
                        .read(&read(path, Cluster::LIMITS)?)
                        .map_err(|error| refuse(path, error.to_string()))?;
                }
            }
            None => block_on(Box::pin(read_live(matches, context, &mut cluster)))?,
        }
        savings::report(&cluster, &catalogue, &options).map_err(|error| match error {
            Error::Incomplete(problem) => {
                let place = context.map(|name| format!(" --context {name}")).unwrap_or_default();
                let needs_prices = !matches.contains_id("prices") && problem.contains("the catalogue has no");
                let remedy =
                    if needs_prices { "; the built-in catalogue has only EC2, so give --prices" } else { "" };
                Failure::Usage(printable(&format!("savings{place}: {problem}{remedy}")))
            }
            _ => error.into(),
        })
    };
    let contexts = BTreeSet::from_iter(matches.get_many::<String>("context").into_iter().flatten());
    if contexts.len() < 2 {
        let report = report(contexts.first().map(|name| name.as_str()))?;
        return output::document(Format::of(matches), &report, || lines(&report));
    }
    let reports = contexts.into_iter().map(|name| Ok((name.clone(), report(Some(name))?)));
    let fleet = Fleet::of(reports.collect::<Result<_, Failure>>()?);
    output::document(Format::of(matches), &fleet, || {
        let title = format!("For {} clusters", fleet.clusters.len());
        let mut all = totals(&title, [&fleet.today, &fleet.bigfleet, &fleet.saving]);
        for (name, report) in &fleet.clusters {
            all.extend([format!("Context {name}")].into_iter().chain(lines(report)).chain([String::new()]));
        }
        all
    })
}

/// The price list in a file, or the built-in one.
pub(super) fn catalogue(path: Option<&Path>) -> Result<Catalogue, String> {
    let Some(path) = path else { return Catalogue::built_in() };
    Catalogue::read(&content(path, Catalogue::LIMITS).map_err(|error| format!("cannot be read: {error}"))?)
}

async fn read_live(matches: &ArgMatches, context: Option<&str>, cluster: &mut Cluster) -> Outcome {
    let (client, server) = connect_in(matches, context).await?;
    // If discovery fails, the lists say why.
    let groups = client.list_api_groups().await.ok();
    let is_served = |group: &str| {
        let versions = groups.iter().flat_map(|list| &list.groups).flat_map(|one| &one.versions);
        group == "v1" || groups.is_none() || versions.into_iter().any(|one| one.group_version == group)
    };
    for (group, kind, assumed) in KINDS.into_iter().filter(|(group, ..)| is_served(group)) {
        let path = format!("/{}/{group}/{kind}", if group == "v1" { "api" } else { "apis" });
        let listed =
            list::pages(&client, &path, |page| cluster.read(page).map_err(|error| error.to_string())).await;
        match (listed, assumed) {
            (Ok(()), _) => {}
            (Err(list::Error::Forbidden(_)), Some(assumed)) => {
                cluster.assume(format!("You may not list {kind}, so {assumed}."));
            }
            // A group may be served without this kind.
            (Err(error), Some(assumed)) if group != "v1" => {
                cluster.assume(format!("The {kind} cannot be listed ({error}), so {assumed}."));
            }
            (Err(error), _) => {
                let is_forbidden = matches!(error, list::Error::Forbidden(_));
                let remedy = if is_forbidden {
                    "; the report needs to list nodes, and pods in all namespaces"
                } else {
                    ""
                };
                return Err(anyhow!(
                    "cannot list {kind} at {server}: {}{remedy}",
                    printable(&error.to_string())
                )
                .into());
            }
        }
    }
    Ok(())
}

/// A line for the nodes of each reason.
fn by_reason<'a>(nodes: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
    let mut nodes = Vec::from_iter(nodes);
    nodes.sort_by_key(|(_, reason)| *reason);
    let line =
        |rows: &[(&str, &str)]| format!("{}: {}", some_of(rows.iter().map(|row| row.0), NAMED), rows[0].1);
    nodes.chunk_by(|one, other| one.1 == other.1).map(line).collect()
}

fn totals(title: &str, [today, bigfleet, saving]: [&Side; 3]) -> Vec<String> {
    let row = |label: &str, of: fn(&Side) -> String| {
        format!("{label:<18}{:>12}{:>12}{:>12}", of(today), of(bigfleet), of(saving))
    };
    let share =
        (today.dollars_per_hour > 0.0).then(|| 100.0 * saving.dollars_per_hour / today.dollars_per_hour);
    vec![
        format!("{title:<18}{:>12}{:>12}{:>12}", "today", "BigFleet", "saving"),
        row("Nodes", |side| side.nodes.to_string()),
        row("Dollars an hour", |side| format!("{:.2}", side.dollars_per_hour)),
        row("Dollars a month", |side| format!("{:.2}", side.dollars_per_month))
            + &share.map(|share| format!("  ({share:.0} %)")).unwrap_or_default(),
        String::new(),
    ]
}

fn lines(report: &Report) -> Vec<String> {
    let mut lines =
        totals(&format!("For {} pods", report.pods), [&report.today, &report.bigfleet, &report.saving]);
    lines.extend(output::fields("Prices", report.prices.clone()));
    let changes = report.changes.iter().map(|row| {
        let change = row.bigfleet.dollars_per_hour - row.today.dollars_per_hour;
        let (name, capacity, before, after) =
            (&row.instance_type, &row.capacity_type, row.today.nodes, row.bigfleet.nodes);
        format!("{name} ({capacity}): {before} -> {after} nodes, {change:+.2} $/h")
    });
    lines.extend(output::fields("Changes", changes));
    let allowing = [("spot", &report.spot_saving), ("arm64", &report.arm64_saving)].into_iter().filter_map(
        |(what, more)| {
            Some(format!("{what} would save {:.2} dollars a month more", more.as_ref()?.dollars_per_month))
        },
    );
    lines.extend(output::fields("Allowing", allowing));
    let unplaced = report.unplaced.iter().map(|row| {
        format!("{}, {} pod{}: {}", row.workload, row.pods, if row.pods == 1 { "" } else { "s" }, row.reason)
    });
    lines.extend(output::fields("No fit", unplaced));
    let kept = Vec::from_iter(report.kept_nodes.iter().map(String::as_str));
    let kept = (!kept.is_empty()).then(|| {
        format!("{}: counted at today's price, for the pods that no machine fits", some_of(&kept, NAMED))
    });
    let unchanged = Vec::from_iter(report.unchanged_nodes.iter().map(String::as_str));
    let unchanged = (!unchanged.is_empty()).then(|| {
        format!("{}: no cheaper machines were found for their node group", some_of(&unchanged, NAMED))
    });
    lines.extend(output::fields("Kept", kept.into_iter().chain(unchanged)));
    let protected = by_reason(report.protected.iter().map(|row| (&*row.node, &*row.reason)));
    lines.extend(output::fields("Protected", protected));
    let left_out = by_reason(report.left_out.iter().map(|row| (&*row.node, &*row.reason)));
    lines.extend(output::fields("Left out", left_out));
    lines.extend(output::fields("Assumed", report.assumptions.iter().cloned()));
    lines
}
