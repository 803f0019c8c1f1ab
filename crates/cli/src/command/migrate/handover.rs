//! What `take-over` and `give-back` share: their flags, the choice of NodePools, and the confirmation.

use std::io::{BufRead as _, IsTerminal as _};
use std::time::Duration;

use bigfleet_catalogue::karpenter::NodePool;
use bigfleet_types::keys;
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, Command};
use serde_json::Value;

use super::input::{Read, files_arg};
use super::report::say_all;
use crate::command::Failure;
use crate::command::kubeconfig::cluster_args;

/// The pause between two looks at the Nodes.
pub(super) const PAUSE: Duration = Duration::from_secs(2);

pub(super) fn command(name: &'static str, timeout: &'static str) -> Command {
    let flag = |name: &'static str, help: &'static str| {
        Arg::new(name).long(name).action(ArgAction::SetTrue).help(help)
    };
    let parse = |text: &str| bigfleet_types::duration::parse(text);
    Command::new(name)
        .after_help(
            "It prints its changes to standard error and asks before it makes them. It can be repeated.",
        )
        .arg(Arg::new("nodepool").value_name("NODEPOOL").num_args(1..).help("The NodePools to move"))
        .arg(flag("all", "Move all NodePools that can be moved"))
        .group(ArgGroup::new("pools").args(["nodepool", "all"]).required(true))
        .arg(flag("yes", "Do not ask"))
        .arg(flag("dry-run", "Print the changes and check the preconditions, but change nothing"))
        .arg(flag(
            "manifests",
            "Change nothing, and print the manifests for a GitOps repository to standard output",
        ))
        .group(ArgGroup::new("mode").args(["yes", "dry-run", "manifests"]))
        .arg(files_arg().requires("manifests"))
        .arg(
            Arg::new("timeout")
                .long("timeout")
                .value_name("DURATION")
                .default_value(timeout)
                .value_parser(parse)
                .help("How long to wait for BigFleet to follow"),
        )
        .args(cluster_args())
}

pub(super) fn timeout(matches: &ArgMatches) -> Duration {
    matches.get_one("timeout").copied().unwrap_or_default()
}

/// The NodePools that the command line names, or with `--all` every one.
pub(super) fn choose<'r>(matches: &ArgMatches, read: &'r Read) -> Result<Vec<NodePool<'r>>, Failure> {
    if !read.errors.is_empty() {
        say_all(&read.errors);
        return Err(Failure::Said(2));
    }
    let mut pools = Vec::from_iter(read.input.node_pools());
    if pools.is_empty() {
        return Err(Failure::Usage(format!("{} has no NodePool of karpenter.sh/v1", read.source)));
    }
    if let Some(names) = matches.get_many::<String>("nodepool") {
        let names = Vec::from_iter(names.map(String::as_str));
        if let Some(unknown) = names.iter().find(|name| pools.iter().all(|pool| pool.name() != **name)) {
            let known = Vec::from_iter(pools.iter().map(|pool| pool.name())).join(", ");
            return Err(Failure::Usage(format!(
                "{} has no NodePool {unknown:?}; it has: {known}",
                read.source
            )));
        }
        pools.retain(|pool| names.contains(&pool.name()));
    }
    Ok(pools)
}

/// Whether the changes that have been printed are to be made.
pub(super) fn is_confirmed(matches: &ArgMatches) -> Result<bool, Failure> {
    if matches.get_flag("yes") {
        return Ok(true);
    }
    if matches.get_flag("dry-run") {
        say_all(["The preconditions hold. Nothing was changed."]);
        return Ok(false);
    }
    if !std::io::stdin().is_terminal() {
        return Err(Failure::Usage(
            "nothing was changed, because there is no terminal to ask on; add --yes".to_owned(),
        ));
    }
    say_all(["Make these changes? [y/N]"]);
    let answer = std::io::stdin().lock().lines().next().and_then(Result::ok).unwrap_or_default();
    if ["y", "yes"].contains(&&*answer.trim().to_lowercase()) {
        return Ok(true);
    }
    say_all(["Nothing was changed."]);
    Err(Failure::Said(1))
}

/// The values of a label that a CapacityPool requires.
pub(super) fn required<'p>(pool: &'p Value, key: &str) -> Option<&'p Value> {
    let mut requirements = pool["spec"]["template"]["spec"]["requirements"].as_array()?.iter();
    requirements.find(|one| one["key"] == key && one["operator"] == "In").map(|one| &one["values"])
}

/// Whether a CapacityPool stands for the NodePool of its name.
pub(super) fn is_counterpart(pool: &Value) -> bool {
    let class = required(pool, keys::NODE_CLASS).and_then(|values| values[0].as_str());
    class.is_some_and(|class| class.ends_with(&format!(".{}", super::cluster::name(pool))))
}

/// The changes of the limits and of the budgets between two versions of a NodePool.
pub(super) fn differences(before: &Value, after: &Value) -> Vec<String> {
    let shown = |value: &Value| if value.is_null() { "none".to_owned() } else { value.to_string() };
    let mut lines = Vec::new();
    for path in ["spec.limits", "spec.disruption.budgets"] {
        let [old, new] =
            [before, after].map(|object| path.split('.').fold(object, |value, field| &value[field]));
        if old != new {
            lines.push(format!("NodePool: {path} changes from {} to {}", shown(old), shown(new)));
        }
    }
    lines
}

/// An object without what the API server, kubectl and Karpenter have added to it.
pub(super) fn manifest(mut object: Value) -> Value {
    if let Some(members) = object.as_object_mut() {
        members.remove("status");
    }
    if let Some(annotations) = object.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut) {
        annotations
            .retain(|key, _| !key.starts_with("karpenter.sh/nodepool-hash") && !key.starts_with("kubectl."));
    }
    if let Some(metadata) = object["metadata"].as_object_mut() {
        metadata.retain(|key, value| {
            key == "name" || (["labels", "annotations"].contains(&&**key) && *value != serde_json::json!({}))
        });
    }
    object
}
