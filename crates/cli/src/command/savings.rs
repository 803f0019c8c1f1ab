//! `bigfleet savings`.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use bigfleet_kubernetes::{connect, list};
use bigfleet_what_if::savings::{self, Catalogue, Cluster, Error, Options, Report, Side};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::decide::content;
use super::{Failure, Outcome, block_on};
use crate::ctl::output::{self, Format, printable};

/// The kinds that are read. An optional one has what is assumed without the right to list it.
const KINDS: [(&str, Option<&str>); 5] = [
    ("nodes", None),
    ("pods", None),
    ("persistentvolumeclaims", Some("each pod with a volume stays in its zone")),
    ("persistentvolumes", Some("each pod with a volume stays in its zone")),
    ("namespaces", Some("pod affinity that selects namespaces by label matches none")),
];
/// Nodes that the table names in one line; `--output json` has all.
const NAMED: usize = 5;

pub(super) fn command() -> Command {
    let path = |name: &'static str| Arg::new(name).value_name("FILE").value_parser(value_parser!(PathBuf));
    Command::new("savings")
        .about("Compare the cost of a cluster's nodes with what BigFleet would buy for the same pods")
        .after_help("Nothing is installed or changed. Without FILE, the cluster is read through a kubeconfig.")
        .arg(path("file").num_args(1..).conflicts_with_all(["kubeconfig", "context"]).help(
            "The output of `kubectl get nodes,pods,pvc,pv,namespaces -A -o yaml` or `-o json`; - reads standard input",
        ))
        .arg(path("prices").long("prices").required(true).help("Instance types with their sizes and prices: YAML, JSON or CSV"))
        .args(cluster_args())
        .arg(Arg::new("spot").long("spot").action(ArgAction::SetTrue).help("Let the pods of on-demand nodes move to spot machines"))
        .arg(super::what_if::output_arg().short('o'))
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let refuse =
        |path: &Path, problem: String| Failure::Refused(printable(&format!("{}: {problem}", path.display())));
    let read = |path: &Path, limits| {
        content(path, limits).map_err(|error| refuse(path, format!("cannot be read: {error}")))
    };
    let prices = matches.get_one::<PathBuf>("prices").cloned().unwrap_or_default();
    let catalogue =
        Catalogue::read(&read(&prices, Catalogue::LIMITS)?).map_err(|problem| refuse(&prices, problem))?;
    let mut cluster = Cluster::default();
    match matches.get_many::<PathBuf>("file") {
        Some(paths) => {
            for path in paths {
                cluster
                    .read(&read(path, Cluster::LIMITS)?)
                    .map_err(|error| refuse(path, error.to_string()))?;
            }
        }
        None => block_on(Box::pin(read_live(matches, &mut cluster)))?,
    }
    let mut options = Options::default();
    options.spot = matches.get_flag("spot");
    let report = savings::report(&cluster, &catalogue, &options).map_err(|error| match error {
        Error::Incomplete(problem) => Failure::Usage(printable(&format!("savings: {problem}"))),
        _ => error.into(),
    })?;
    output::document(Format::of(matches), &report, || lines(&report))
}

/// The flags that [`connect_to`] reads.
pub(super) fn cluster_args() -> [Arg; 2] {
    let kubeconfig =
        Arg::new("kubeconfig").long("kubeconfig").value_name("FILE").value_parser(value_parser!(PathBuf));
    [
        kubeconfig.help("The kubeconfig; by default $KUBECONFIG or ~/.kube/config"),
        Arg::new("context")
            .long("context")
            .value_name("NAME")
            .help("The kubeconfig's context; by default its current one"),
    ]
}

/// A client, and the address of its API server.
pub(super) async fn connect_to(matches: &ArgMatches) -> Result<(kube::Client, String), Failure> {
    let kubeconfig = matches.get_one::<PathBuf>("kubeconfig").map(PathBuf::as_path);
    let config = match matches.get_one::<String>("context") {
        Some(context) => connect::config_of_context(kubeconfig, context).await,
        None => connect::config(kubeconfig).await,
    };
    let config = config.map_err(|error| Failure::Usage(printable(&error.to_string())))?;
    let server = config.cluster_url.to_string();
    Ok((connect::client_of(config)?, server))
}

async fn read_live(matches: &ArgMatches, cluster: &mut Cluster) -> Outcome {
    let (client, server) = connect_to(matches).await?;
    for (kind, assumed) in KINDS {
        let path = format!("/api/v1/{kind}");
        let listed =
            list::pages(&client, &path, |page| cluster.read(page).map_err(|error| error.to_string())).await;
        match (listed, assumed) {
            (Ok(()), _) => {}
            (Err(list::Error::Forbidden(_)), Some(assumed)) => {
                cluster.assume(format!("You may not list {kind}, so {assumed}."));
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

fn some_of(names: &[&str]) -> String {
    let more =
        names.len().checked_sub(NAMED).filter(|more| *more > 0).map(|more| format!(" and {more} more"));
    names[..names.len().min(NAMED)].join(", ") + &more.unwrap_or_default()
}

fn lines(report: &Report) -> Vec<String> {
    let Report { today, bigfleet, saving, .. } = report;
    let row = |label: &str, of: fn(&Side) -> String| {
        format!("{label:<18}{:>12}{:>12}{:>12}", of(today), of(bigfleet), of(saving))
    };
    let share =
        (today.dollars_per_hour > 0.0).then(|| 100.0 * saving.dollars_per_hour / today.dollars_per_hour);
    let mut lines = vec![
        format!(
            "{:<18}{:>12}{:>12}{:>12}",
            format!("For {} pods", report.pods),
            "today",
            "BigFleet",
            "saving"
        ),
        row("Nodes", |side| side.nodes.to_string()),
        row("Dollars an hour", |side| format!("{:.2}", side.dollars_per_hour)),
        row("Dollars a month", |side| format!("{:.2}", side.dollars_per_month))
            + &share.map(|share| format!("  ({share:.0} %)")).unwrap_or_default(),
        String::new(),
    ];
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
    let kept = (!kept.is_empty())
        .then(|| format!("{}: counted at today's price, for the pods that no machine fits", some_of(&kept)));
    let unchanged = Vec::from_iter(report.unchanged_nodes.iter().map(String::as_str));
    let unchanged = (!unchanged.is_empty())
        .then(|| format!("{}: no cheaper machines were found for their node group", some_of(&unchanged)));
    lines.extend(output::fields("Kept", kept.into_iter().chain(unchanged)));
    let mut left_out = Vec::from_iter(&report.left_out);
    left_out.sort_by_key(|row| &row.reason);
    let left_out = left_out.chunk_by(|one, other| one.reason == other.reason).map(|rows| {
        format!("{}: {}", some_of(&Vec::from_iter(rows.iter().map(|row| &*row.node))), rows[0].reason)
    });
    lines.extend(output::fields("Left out", left_out));
    lines.extend(output::fields("Assumed", report.assumptions.iter().cloned()));
    lines
}
