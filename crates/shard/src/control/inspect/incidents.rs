//! Reports the exclusions and freezes of the fleet policy, so that none is forgotten or misspelt.

use bigfleet_engine::fleet_policy::{FleetPolicy, Incident};
use bigfleet_proto::v1alpha1::ShardProblem;
use bigfleet_types::{ClusterId, UnixNanos};
use itertools::Itertools as _;

use crate::control::state::{Inventory, Sessions};
use crate::problem::{Kind, problem};

pub(super) fn problems(
    policy: &FleetPolicy,
    inventory: &Inventory,
    sessions: &Sessions,
    now: UnixNanos,
) -> Vec<ShardProblem> {
    let report = |kind, what: String, incident: &Incident, effect: &str| {
        let whom = if incident.clusters.is_empty() {
            "all clusters".to_owned()
        } else {
            incident.clusters.iter().join(", ")
        };
        let until = jiff::Timestamp::from_nanosecond(incident.until.0.into()).unwrap_or_default();
        let absent = incident.clusters.iter().filter(|id: &&ClusterId| sessions.of(id).is_none()).join(", ");
        let absent = (!absent.is_empty())
            .then(|| format!("; check these ids, which are not connected to this shard: {absent}"));
        let title = format!("The fleet policy {what} for {whom} until {until}");
        problem(
            kind,
            title,
            effect.to_owned() + &absent.unwrap_or_default(),
            "to end it sooner, remove it from the policy",
        )
    };
    let exclusions = policy.exclusions.iter().filter(|one| now < one.incident.until).map(|one| {
        let has_machine = inventory
            .iter()
            .any(|(_, record)| one.covers(&record.machine.instance_type, &record.machine.zone));
        let effect = match has_machine {
            true => "no further one is bought, and those that run stay",
            false => "no provider offers such a machine, so check the spelling",
        };
        report(Kind::MachinesExcluded, format!("excludes {one}"), &one.incident, effect)
    });
    let freezes = policy.freezes.iter().filter(|one| now < one.until).map(|one| {
        report(
            Kind::DisruptionFrozen,
            "freezes disruption".to_owned(),
            one,
            "no node is removed, replaced or preempted",
        )
    });
    exclusions.chain(freezes).collect()
}
