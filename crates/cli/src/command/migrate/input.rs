//! Reads NodePools, node classes and workloads from files or from a cluster.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use bigfleet_kubernetes::list;
use bigfleet_what_if::migration::Input;
use clap::{Arg, ArgAction, ArgMatches, value_parser};

use super::cluster::Cluster;
use crate::command::decide::content;
use crate::command::{Failure, Outcome};

pub(super) fn files_arg() -> Arg {
    Arg::new("filename")
        .short('f')
        .long("filename")
        .value_name("PATH")
        .value_parser(value_parser!(PathBuf))
        .action(ArgAction::Append)
        .conflicts_with_all(["kubeconfig", "context"])
        .help("A file with NodePools and workloads, or a directory of .yaml, .yml and .json files; - reads standard input")
}

#[derive(Default)]
pub(super) struct Read {
    pub(super) input: Input,
    /// The files, or the cluster.
    pub(super) source: String,
    /// The files that are refused.
    pub(super) errors: Vec<String>,
    /// The kinds that the cluster does not let the user read.
    pub(super) notes: Vec<String>,
}

impl Read {
    /// Reads the cluster, or else the files of `-f`. Without `is_whole`, only the NodePools of a cluster are read.
    pub(super) async fn of(
        matches: &ArgMatches,
        cluster: Option<&Cluster>,
        is_whole: bool,
    ) -> Result<Self, Failure> {
        let paths = Vec::from_iter(matches.get_many::<PathBuf>("filename").into_iter().flatten());
        let source = Vec::from_iter(paths.iter().map(|path| name(path))).join(", ");
        let mut this = Self { source, ..Self::default() };
        for path in paths {
            match files(path) {
                Ok(files) => {
                    this.errors.extend(files.iter().filter_map(|file| read_file(file, &mut this.input).err()))
                }
                Err(error) => this.errors.push(format!("{}: cannot be read: {error}", path.display())),
            }
        }
        if let Some(cluster) = cluster {
            "the cluster".clone_into(&mut this.source);
            Box::pin(this.read_live(cluster, is_whole)).await?;
        }
        Ok(this)
    }

    async fn read_live(&mut self, cluster: &Cluster, is_whole: bool) -> Outcome {
        let groups = cluster
            .client
            .list_api_groups()
            .await
            .map_err(|error| cluster.failed("list API groups", &error))?
            .groups;
        let is_served = |wanted: &&str| {
            groups.iter().flat_map(|group| &group.versions).any(|one| one.group_version == *wanted)
        };
        let root = |versions: &[&str]| {
            versions.iter().copied().find(is_served).map(|version| format!("/apis/{version}"))
        };
        self.read_kind(cluster, root(&["karpenter.sh/v1", "karpenter.sh/v1beta1"]), "nodepools", None)
            .await?;
        if !is_whole {
            return Ok(());
        }
        let classes = self.input.node_pools().map(|pool| pool.class());
        for (group, kind) in
            BTreeSet::from_iter(classes.map(|class| (class.group.to_owned(), class.kind.to_lowercase())))
        {
            let version = groups.iter().find(|one| one.name == group).and_then(|one| one.versions.first());
            let root = version.map(|version| format!("/apis/{}", version.group_version));
            self.read_kind(cluster, root, &format!("{kind}es"), Some("their settings are not named")).await?;
        }
        let core = || Some("/api/v1".to_owned());
        for (root, kind, without) in [
            (root(&["karpenter.sh/v1alpha5"]), "provisioners", "none is named"),
            (root(&["karpenter.sh/v1alpha1"]), "nodeoverlays", "none is named"),
            (root(&["bigfleet.lucy.sh/v1alpha1"]), "capacitypools", "only the converted pools count"),
            (core(), "nodes", "every pod counts as running on a node of Karpenter"),
            (core(), "pods", "the workloads are not checked"),
        ] {
            self.read_kind(cluster, root, kind, Some(without)).await?;
        }
        Ok(())
    }

    /// An optional kind has `without`: what follows from not reading it.
    async fn read_kind(
        &mut self,
        cluster: &Cluster,
        root: Option<String>,
        kind: &str,
        without: Option<&str>,
    ) -> Outcome {
        let Some(path) = root.map(|root| format!("{root}/{kind}")) else { return Ok(()) };
        let read = |page: &str| self.input.read("the cluster", page).map_err(|error| error.to_string());
        match (list::pages(&cluster.client, &path, read).await, without) {
            (Ok(()), _) => {}
            // A group may be served without this kind.
            (Err(error), Some(without))
                if matches!(error, list::Error::Forbidden(_)) || path.starts_with("/apis/") =>
            {
                self.notes.push(format!("cannot list {kind}, so {without}: {error}"));
            }
            (Err(error), _) => return Err(cluster.failed(&format!("list {kind}"), &error).into()),
        }
        Ok(())
    }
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
