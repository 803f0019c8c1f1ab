//! `bigfleet savings`.

mod csv;
mod text;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use bigfleet_decide::policy::PolicyFile;
use bigfleet_input::Limits;
use bigfleet_kubernetes::list;
use bigfleet_types::UnixNanos;
use bigfleet_what_if::savings::{self, Catalogue, Cluster, Error, Fleet, Options};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::decide::content;
use super::kubeconfig::{cluster_args, connect_in};
use super::{Failure, Outcome, block_on};
use crate::ctl::output::{self, Format, printable};

const NO_VOLUMES: &str = "each pod with a volume stays in its zone";
const NO_POOLS: &str = "the nodes of those pools stay as they are";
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

pub(super) fn command() -> Command {
    let path = |name: &'static str| Arg::new(name).value_name("FILE").value_parser(value_parser!(PathBuf));
    Command::new("savings")
        .about("Compare the cost of a cluster's nodes with what BigFleet would buy for the same pods")
        .after_help("Nothing is installed or changed. Without FILE, the cluster is read through a kubeconfig.")
        .arg(path("file").num_args(1..).conflicts_with_all(["kubeconfig", "context"]).help(
            "The output of `kubectl get nodes,pods,pvc,pv,pdb,namespaces,nodepools -A -o yaml` or `-o json`, without nodepools if there is no Karpenter; - reads standard input",
        ))
        .arg(Arg::new("cluster").long("cluster").value_name("NAME=FILE").action(ArgAction::Append).value_parser(named_file).conflicts_with_all(["file", "kubeconfig", "context"]).help(
            "Such a file of one cluster; repeat it to report on a fleet",
        ))
        .arg(path("policy-file").long("policy-file").help("A fleet policy, for the bill with its commitments and node costs"))
        .arg(path("prices").long("prices").help("Instance types with their sizes and prices: YAML, JSON or CSV; by default a built-in list of EC2 in us-east-1"))
        .args(cluster_args())
        .mut_arg("context", |arg| arg.action(ArgAction::Append).help("The kubeconfig's context, by default its current one; repeat it to report on a fleet"))
        .arg(Arg::new("burstable").long("burstable").action(ArgAction::SetTrue).help("Let pods move to burstable types, such as t3.large"))
        .arg(Arg::new("spot").long("spot").action(ArgAction::SetTrue).help("Let the pods of on-demand nodes move to spot machines"))
        .arg(super::what_if::output_arg().value_parser(["table", "json", "yaml", "csv"]))
}

fn named_file(text: &str) -> Result<(String, PathBuf), String> {
    let parts = text.split_once('=').filter(|(name, path)| !name.is_empty() && !path.is_empty());
    parts
        .map(|(name, path)| (name.to_owned(), path.into()))
        .ok_or_else(|| "write NAME=FILE, such as prod=prod.yaml".to_owned())
}

fn refuse(path: &Path, problem: impl Display) -> Failure {
    Failure::Refused(printable(&format!("{}: {problem}", path.display())))
}

fn read(path: &Path, limits: Limits) -> Result<String, Failure> {
    content(path, limits).map_err(|error| refuse(path, format!("cannot be read: {error}")))
}

fn read_policy(path: &Path) -> Result<PolicyFile, Failure> {
    let policy = PolicyFile::parse(&path.display().to_string(), read(path, Limits::SETTINGS)?.as_bytes());
    let policy = policy.map_err(|error| Failure::Refused(printable(&error.to_string())))?;
    policy.check_resources().map_err(|problem| refuse(path, problem))?;
    Ok(policy)
}

/// The files of each cluster, by its name. A cluster without files is a context, and the current one has no name.
fn sources(matches: &ArgMatches) -> BTreeMap<&str, Vec<&Path>> {
    let mut all: BTreeMap<&str, Vec<&Path>> = BTreeMap::new();
    for (name, path) in matches.get_many::<(String, PathBuf)>("cluster").into_iter().flatten() {
        all.entry(name).or_default().push(path);
    }
    all.extend(matches.get_many::<String>("context").into_iter().flatten().map(|name| (&**name, Vec::new())));
    if all.is_empty() {
        all.insert(
            "",
            matches.get_many::<PathBuf>("file").into_iter().flatten().map(PathBuf::as_path).collect(),
        );
    }
    all
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let prices = matches.get_one::<PathBuf>("prices").map(PathBuf::as_path);
    let catalogue =
        catalogue(prices).map_err(|problem| refuse(prices.unwrap_or("built-in".as_ref()), problem))?;
    let policy = matches.get_one::<PathBuf>("policy-file").map(|path| read_policy(path)).transpose()?;
    let mut options = Options::default();
    (options.spot, options.burstable) = (matches.get_flag("spot"), matches.get_flag("burstable"));
    let flag = if matches.contains_id("cluster") { "cluster" } else { "context" };
    let failure = |name: &str, error: Error| match error {
        Error::Incomplete(problem) => {
            let place = if name.is_empty() { String::new() } else { format!(" --{flag} {name}") };
            let needs_prices = prices.is_none() && problem.contains("the catalogue has no");
            let remedy =
                if needs_prices { "; the built-in catalogue has only EC2, so give --prices" } else { "" };
            Failure::Usage(printable(&format!("savings{place}: {problem}{remedy}")))
        }
        _ => error.into(),
    };
    let (mut reports, mut clusters) = (BTreeMap::new(), Vec::new());
    for (name, paths) in sources(matches) {
        let mut cluster = Cluster::default();
        for path in &paths {
            cluster.read(&read(path, Cluster::LIMITS)?).map_err(|error| refuse(path, error))?;
        }
        if paths.is_empty() {
            block_on(Box::pin(read_live(matches, Some(name).filter(|name| !name.is_empty()), &mut cluster)))?;
        }
        let report = savings::report(&cluster, &catalogue, &options).map_err(|error| failure(name, error))?;
        reports.insert(name.to_owned(), report);
        // Only the bill under a policy needs all clusters in memory at once.
        clusters.extend(policy.is_some().then_some((name, cluster)));
    }
    let clusters = Vec::from_iter(clusters.iter().map(|(name, cluster)| (*name, cluster)));
    let now = UnixNanos(i64::try_from(jiff::Timestamp::now().as_nanosecond()).unwrap_or(i64::MAX));
    let bill = policy.map(|file| savings::policy_bill(&clusters, (&catalogue, &options), file.whole(), now));
    let bill = bill.transpose().map_err(|error| failure("", error))?;
    if matches.get_one::<String>("output").is_some_and(|format| format == "csv") {
        return crate::console::print(&csv::fleet(&Fleet { policy: bill, ..Fleet::of(reports) })?);
    }
    if reports.len() == 1
        && let Some((_, mut report)) = reports.pop_first()
    {
        report.policy = bill;
        return output::document(Format::of(matches), &report, || text::cluster(&report));
    }
    let mut fleet = Fleet::of(reports);
    fleet.policy = bill;
    output::document(Format::of(matches), &fleet, || {
        text::fleet(&fleet, if flag == "cluster" { "Cluster" } else { "Context" })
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
