//! `bigfleet migrate karpenter`.

use std::path::{Path, PathBuf};

use anyhow::anyhow;
use bigfleet_kubernetes::list;
use bigfleet_types::keys;
use bigfleet_what_if::migration::{Converted, Input, Migration};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::decide::content;
use super::kubeconfig::{cluster_args, connect_to};
use super::{Failure, Outcome, block_on, print};
use crate::ctl::output::{self, Format, printable};
use crate::outcome::say;

pub(super) fn command() -> Command {
    let files = Arg::new("filename")
        .short('f')
        .long("filename")
        .value_name("PATH")
        .value_parser(value_parser!(PathBuf))
        .action(ArgAction::Append)
        .conflicts_with_all(["kubeconfig", "context"])
        .help("A file with NodePools and workloads, or a directory of .yaml, .yml and .json files; - reads standard input");
    let karpenter = Command::new("karpenter")
        .about("Print Karpenter's NodePools as CapacityPools, and name what differs and which workloads would fit none")
        .after_help(
            "Nothing is changed. Without -f, the cluster is read through a kubeconfig. The pools go to standard \
             output, and the report to standard error.",
        )
        .arg(files)
        .args(cluster_args());
    Command::new("migrate")
        .about("Convert another autoscaler's settings")
        .subcommand_required(true)
        .subcommand(karpenter)
}

pub(super) fn run(matches: &ArgMatches) -> Outcome {
    let matches = matches.subcommand().map_or(matches, |(_, matches)| matches);
    let (mut input, mut errors, mut notes) = (Input::default(), Vec::new(), Vec::new());
    let paths = Vec::from_iter(matches.get_many::<PathBuf>("filename").into_iter().flatten());
    for path in &paths {
        match files(path) {
            Ok(files) => errors.extend(files.iter().filter_map(|file| read_file(file, &mut input).err())),
            Err(error) => errors.push(format!("{}: cannot be read: {error}", path.display())),
        }
    }
    if paths.is_empty() {
        block_on(Box::pin(read_live(matches, &mut input, &mut notes)))?;
    }
    let mut migration = input.convert();
    migration.notes.extend(notes);
    errors.append(&mut migration.errors);
    if migration.pools.is_empty() && errors.is_empty() {
        let names = Vec::from_iter(paths.iter().map(|path| name(path)));
        let source = if names.is_empty() { "the cluster".to_owned() } else { names.join(", ") };
        errors.push(format!("{source}: has no NodePool of karpenter.sh/v1 or v1beta1"));
    }
    for pool in &migration.pools {
        print("---\n")?;
        output::document(Format::Yaml, &pool.conversion.object, Vec::new)?;
    }
    lines(&migration).iter().chain(&errors).for_each(|line| say(&printable(line)));
    if errors.is_empty() { Ok(()) } else { Err(Failure::Said(2)) }
}

/// The path itself, or the manifests in a directory. As in kubectl, those of its subdirectories are left out.
fn files(path: &Path) -> std::io::Result<Vec<PathBuf>> {
    if path == Path::new("-") || !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = path.read_dir()?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    files.retain(|file| {
        let extension = file.extension().unwrap_or_default();
        ["yaml", "yml", "json"].iter().any(|known| extension.eq_ignore_ascii_case(known)) && !file.is_dir()
    });
    files.sort();
    Ok(files)
}

fn name(path: &Path) -> String {
    if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() }
}

fn read_file(path: &Path, input: &mut Input) -> Result<(), String> {
    let name = name(path);
    let text = content(path, Input::LIMITS).map_err(|error| format!("{name}: cannot be read: {error}"))?;
    input.read(&name, &text).map_err(|error| format!("{name}: {error}"))
}

async fn read_live(matches: &ArgMatches, input: &mut Input, notes: &mut Vec<String>) -> Outcome {
    let (client, server) = connect_to(matches).await?;
    let cannot = |kind: &str, error: String| anyhow!("cannot list {kind} at {server}: {}", printable(&error));
    let groups =
        client.list_api_groups().await.map_err(|error| cannot("API groups", error.to_string()))?.groups;
    let served = |wanted: &&str| {
        groups.iter().flat_map(|group| &group.versions).any(|one| one.group_version == *wanted)
    };
    let root =
        |versions: &[&str]| versions.iter().copied().find(served).map(|version| format!("/apis/{version}"));
    let core = || Some("/api/v1".to_owned());
    // An optional kind has what follows from not reading it.
    for (root, kind, without) in [
        (root(&["karpenter.sh/v1", "karpenter.sh/v1beta1"]), "nodepools", None),
        (root(&["karpenter.sh/v1alpha5"]), "provisioners", Some("none is named")),
        (root(&["bigfleet.lucy.sh/v1alpha1"]), "capacitypools", Some("only the converted pools count")),
        (core(), "nodes", Some("every pod counts as running on a node of Karpenter")),
        (core(), "pods", Some("the workloads are not checked")),
    ] {
        let Some(path) = root.map(|root| format!("{root}/{kind}")) else { continue };
        let read = |page: &str| input.read("the cluster", page).map_err(|error| error.to_string());
        match (list::pages(&client, &path, read).await, without) {
            (Ok(()), _) => {}
            // A group may be served without this kind.
            (Err(error), Some(without))
                if matches!(error, list::Error::Forbidden(_)) || path.starts_with("/apis/") =>
            {
                notes.push(format!("cannot list {kind}, so {without}: {error}"));
            }
            (Err(error), _) => return Err(cannot(kind, error.to_string()).into()),
        }
    }
    Ok(())
}

fn pool_lines(Converted { name, conversion, replaces, .. }: &Converted) -> Vec<String> {
    let class = conversion.node_class.iter().map(|class| {
        format!(
            "nodeClassRef {class} is dropped. Set its image, network, disks and role in the provider, and its user data \
             in the bootstrap template. If the provider has several classes, require {}",
            keys::NODE_CLASS
        )
    });
    let replaces =
        replaces.then(|| "a CapacityPool of this name exists, and applying this one replaces it".to_owned());
    let limits = conversion.object["spec"]["limits"].as_object().into_iter().flatten();
    let zero = limits.filter(|(name, limit)| !name.contains('/') && *limit == "0");
    let zero =
        zero.map(|(name, _)| format!("spec.limits.{name} is 0, so the pool buys nothing until you raise it"));
    [
        vec![format!("NodePool {name}")],
        output::fields("Lost", conversion.losses.iter().cloned()),
        output::fields("Changed", conversion.changes.iter().cloned()),
        output::fields("To do", class.chain(replaces).chain(zero)),
        vec![String::new()],
    ]
    .concat()
}

fn lines(migration: &Migration) -> Vec<String> {
    let Migration { pools, workloads, misfits, notes, .. } = migration;
    let mut lines = Vec::from_iter(pools.iter().flat_map(pool_lines));
    for (is_elsewhere, title) in [
        (false, "These workloads would fit no pool:"),
        (
            true,
            "These fit no pool either, but run on nodes that Karpenter does not manage. Keep those nodes:",
        ),
    ] {
        let mut group = misfits.iter().filter(|one| one.runs_elsewhere == is_elsewhere).peekable();
        lines.extend(group.peek().map(|_| title.to_owned()));
        for misfit in group {
            lines.push(format!("  {}", misfit.workload));
            lines.extend(misfit.reasons.iter().map(|(pool, why)| format!("    {pool}: {why}")));
        }
    }
    lines.extend(notes.iter().cloned());
    let lossy = pools.iter().filter(|pool| !pool.conversion.losses.is_empty()).count();
    let checked = match workloads {
        0 => "No workload was checked, because none was read.".to_owned(),
        _ => format!("Workloads that fit no pool: {} of {workloads}.", misfits.len()),
    };
    lines.extend(
        (!pools.is_empty())
            .then(|| format!("NodePools converted: {}, {lossy} with losses. {checked}", pools.len())),
    );
    lines
}
