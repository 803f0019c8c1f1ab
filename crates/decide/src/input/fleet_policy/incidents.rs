//! Reads the `exclusions` and `freezes` of a policy.

use std::sync::Arc;

use bigfleet_engine::fleet_policy::{Exclusion, Incident};
use bigfleet_input::{Node, Object, Refused};
use bigfleet_types::ClusterId;

use super::commitments::until;
use super::members;

/// A list that selects something. An empty one would otherwise select all.
fn some<T>(node: Node<'_>, read: impl Fn(String) -> Result<T, Refused>) -> Result<Vec<T>, Refused> {
    let all = node.each(|_, node| read(node.text()?))?;
    if all.is_empty() {
        Err(Refused::here("is empty; list at least one, or remove it to mean all"))
    } else {
        Ok(all)
    }
}

fn incident(mut object: Object<'_>) -> Result<Incident, Refused> {
    let id =
        |text: String| ClusterId::parse(&text).map_err(|error| Refused::here(format_args!("the id {error}")));
    let (clusters, until) = (object.take("clusters", |node| some(node, id)), object.take("until", until));
    object.finish()?;
    let until = until.ok_or_else(|| {
        Refused::at("until", "is missing; write when it ends, such as 2028-03-01T12:00:00Z")
    })?;
    Ok(Incident { clusters: clusters.into_iter().flatten().collect(), until })
}

pub(super) fn freeze(node: Node<'_>) -> Result<Incident, Refused> {
    incident(members(node)?)
}

pub(super) fn exclusion(node: Node<'_>) -> Result<Exclusion, Refused> {
    let mut object = members(node)?;
    let [zones, instance_types] = ["zones", "instanceTypes"]
        .map(|key| object.take(key, |node| some(node, |name| Ok(Arc::from(name)))).unwrap_or_default());
    let incident = incident(object)?;
    if zones.is_empty() && instance_types.is_empty() {
        return Err(Refused::here("names no machines; add zones or instanceTypes"));
    }
    Ok(Exclusion { incident, zones, instance_types })
}
