//! Reads `bigfleet.decide/v1`.

use std::collections::BTreeSet;

use bigfleet_input::{Ids, Limits, Node, Refused, shown};
use bigfleet_types::{ClusterId, UnixNanos};

use crate::model::{Input, Placement};

mod demand;
pub(crate) mod fleet_policy;
mod machine;
mod placement;
mod policy;
mod values;

pub use demand::{Rollup, rollup};
pub use machine::record;
pub use policy::PolicyFile;
pub use values::cluster_id;

const FORMAT: &str = "bigfleet.decide/v1";

/// Reads a file without units or node reports. [`crate::State::read`] accepts those too.
///
/// # Errors
/// The first field that is unknown, repeated or breaks a rule of the format, or the file has units, node
/// reports or a fleet policy.
pub fn read(bytes: &[u8]) -> Result<Input, Refused> {
    let (input, placement) = read_all(bytes)?;
    if placement.fleet_policy.is_some() {
        return Err(Refused::at("fleetPolicy", "is not supported here; read the file with State::read"));
    }
    if !placement.provider_access.clusters.is_empty() {
        return Err(Refused::at(
            "excludedProviders",
            "is not supported here; read the file with State::read",
        ));
    }
    if placement != Placement::default() {
        return Err(Refused::at("demand", "has units or node reports; read the file with State::read"));
    }
    Ok(input)
}

pub(crate) fn read_all(bytes: &[u8]) -> Result<(Input, Placement), Refused> {
    Ok(bigfleet_input::parse(&bigfleet_input::decode(bytes)?, Limits::FLEET, file)?)
}

fn file(root: Node<'_>) -> Result<(Input, Placement), Refused> {
    of_format(root, FORMAT)?;

    let mut object = root.object()?;
    object.take("format", Node::text);
    let now = object.take("nowUnixNanos", Node::int64).unwrap_or_default();
    let mut ids = Ids::default();
    let fleet = object.take("fleet", |node| node.each(|_, entry| machine::read(entry, &mut ids)));
    let mut clusters = Ids::default();
    let demand = object.take("demand", |node| node.each(|_, entry| demand::read(entry, &mut clusters)));
    let ready = object.take("readyClusters", ready_clusters);
    let policy = object.take("policy", PolicyFile::read).unwrap_or_default();
    let fleet_policy = object.take("fleetPolicy", fleet_policy::member);
    let provider_access =
        object.take("excludedProviders", fleet_policy::excluded_providers).unwrap_or_default();
    object.finish()?;

    let mut placement = Placement { fleet_policy, provider_access, ..Placement::default() };
    let split = |rollup: Rollup| {
        placement.units.extend(rollup.placement.units);
        placement.reports.extend(rollup.placement.reports);
        (rollup.cluster, rollup.needs)
    };
    let demand: Vec<_> = demand.into_iter().flatten().map(split).collect();
    let input = Input {
        now: UnixNanos(now),
        fleet: fleet.unwrap_or_default(),
        ready: ready.unwrap_or_else(|| demand.iter().map(|(cluster, _)| cluster.clone()).collect()),
        demand,
        policy: policy.engine,
        reclaim_cap: policy.reclaim_cap,
    };
    Ok((input, placement))
}

/// Checks the member `format` of a whole file. Call this first: in a file of another format, errors about
/// other members would mislead.
///
/// # Errors
/// The file is not an object, or its `format` is missing or is not `name`.
pub fn of_format(root: Node<'_>, name: &str) -> Result<(), Refused> {
    let wrong = |reason: String| Err(Refused::at("format", reason));
    let mut object = root.object()?;
    match object.take("format", Node::text) {
        Some(format) if format == name => Ok(()),
        Some(format) => wrong(format!("{} is the wrong format; write {name:?}", shown(&format))),
        None => {
            object.so_far()?;
            wrong(format!("is missing; write {name:?}"))
        }
    }
}

fn ready_clusters(node: Node<'_>) -> Result<BTreeSet<ClusterId>, Refused> {
    let mut ids = Ids::default();
    let clusters = node.each(|_, node| {
        let text = cluster_id(node)?;
        ids.take(&text)?;
        Ok(ClusterId::trusted(text))
    })?;
    Ok(clusters.into_iter().collect())
}
