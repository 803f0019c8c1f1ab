//! Prints manifests, and what a conversion changes.

use bigfleet_what_if::migration::{Converted, Migration};
use serde_json::Value;

use crate::command::{Outcome, print};
use crate::ctl::output::{self, Format, printable};
use crate::outcome::say;

pub(super) fn print_manifests<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Outcome {
    for object in objects {
        print("---\n")?;
        output::document(Format::Yaml, object, Vec::new)?;
    }
    Ok(())
}

/// Writes to standard error.
pub(super) fn say_all(lines: impl IntoIterator<Item = impl AsRef<str>>) {
    lines.into_iter().for_each(|line| say(&printable(line.as_ref())));
}

fn pool_lines(Converted { name, conversion, replaces, .. }: &Converted, is_in_place: bool) -> Vec<String> {
    let class = conversion.node_class.iter().filter(|_| !is_in_place).map(|class| {
        format!(
            "nodeClassRef {class} is dropped, unless you use `bigfleet migrate take-over`. With another provider, set its \
             image, network, disks and role there, and its user data in the bootstrap template"
        )
    });
    let replaces = (*replaces && !is_in_place)
        .then(|| "a CapacityPool of this name exists, and applying this one replaces it".to_owned());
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

/// With `is_in_place`, Karpenter launches the hosts.
pub(super) fn lines(migration: &Migration, is_in_place: bool) -> Vec<String> {
    let Migration { pools, workloads, misfits, dependents, notes, .. } = migration;
    let mut lines = Vec::from_iter(pools.iter().flat_map(|pool| pool_lines(pool, is_in_place)));
    let (elsewhere, misfits): (Vec<_>, Vec<_>) = misfits.iter().partition(|one| one.runs_elsewhere);
    lines.extend((!misfits.is_empty()).then(|| "These workloads would fit no pool:".to_owned()));
    for misfit in &misfits {
        lines.push(format!("  {}", misfit.workload));
        lines.extend(misfit.reasons.iter().map(|(pool, why)| format!("    {pool}: {why}")));
    }
    if !elsewhere.is_empty() {
        lines.push(
            "These run on nodes that Karpenter does not manage, and fit no pool. Keep those nodes:"
                .to_owned(),
        );
        lines.extend(elsewhere.iter().map(|misfit| format!("  {}", misfit.workload)));
    }
    if !dependents.is_empty() {
        lines.push("These get no node unless the provider declares what they need:".to_owned());
        lines.extend(dependents.iter().map(|(workload, need)| format!("  {workload} {need}")));
    }
    lines.extend(notes.iter().cloned());
    let lossy = pools.iter().filter(|pool| !pool.conversion.losses.is_empty()).count();
    let checked = match workloads {
        0 if dependents.is_empty() => "No workload was checked, because none was read.".to_owned(),
        _ if !dependents.is_empty() => format!(
            "Workloads that fit no pool: {} of {workloads}. Needs that depend on the provider: {}.",
            misfits.len(),
            dependents.len()
        ),
        _ => format!("Workloads that fit no pool: {} of {workloads}.", misfits.len()),
    };
    lines.extend(
        (!pools.is_empty())
            .then(|| format!("NodePools converted: {}, {lossy} with losses. {checked}", pools.len())),
    );
    lines
}
