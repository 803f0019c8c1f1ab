//! Reads a demand entry: one cluster's roll-up and the time at which each row was first seen.
//!
//! The rules are looser than those of a shard's session: every row that the engine can take is accepted.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use bigfleet_input::{Ids, Node, Refused};
use bigfleet_proto::v1alpha1 as wire;
use bigfleet_types::placement::{Unit, UnitDemand};
use bigfleet_types::{
    ClusterId, Group, Need, NeedKey, PenaltyBucket, Profile, Resources, Rounding, SpreadTerm, UnixNanos,
    WhenUnsatisfiable,
};

use super::placement;
use super::values::{amounts, bucket, cluster_id, enum_number, requirement, unknown};
use crate::model::Placement;

/// A parsed `ClusterCapacityNeeds` message.
#[derive(Debug, Clone, PartialEq)]
pub struct Rollup {
    /// The cluster that sent it.
    pub cluster: ClusterId,
    /// The rows as written. Rows with equal keys are not merged, and their arrival time is 0.
    pub needs: Vec<Need>,
    /// The units of the rows, and the cluster's node report if it sent one.
    pub placement: Placement,
    /// The member `placement`. If true, a roll-up without a node report keeps the cluster's previous report.
    pub keeps_report: bool,
}

/// Reads `{"rollup": ..., "arrivalUnixNanos": [...]}`. Rows with equal keys are not merged.
pub(super) fn read(node: Node<'_>, clusters: &mut Ids) -> Result<Rollup, Refused> {
    let mut entry = node.object()?;
    let rollup = entry.take("rollup", |node| Rollup::read(node, clusters));
    let arrivals = entry.take("arrivalUnixNanos", |node| node.each(|_, node| node.integer(0, i64::MAX)));
    entry.finish()?;
    let Some(mut rollup) = rollup else {
        return Err(Refused::at("rollup", "is missing"));
    };
    let needs = &mut rollup.needs;
    if let Some(arrivals) = arrivals {
        if arrivals.len() != needs.len() {
            let lengths = format!("has {} entries for {} needs", arrivals.len(), needs.len());
            return Err(Refused::at("arrivalUnixNanos", lengths));
        }
        for (need, arrival) in needs.iter_mut().zip(arrivals) {
            need.arrival = Some(UnixNanos(arrival));
        }
    }
    Ok(rollup)
}

/// [`Rollup::read`] for a roll-up with plain rows only.
///
/// # Errors
/// The first field that is unknown or breaks a rule, or the roll-up has units or a node report.
pub fn rollup(node: Node<'_>, clusters: &mut Ids) -> Result<(ClusterId, Vec<Need>), Refused> {
    let Rollup { cluster, needs, placement, .. } = Rollup::read(node, clusters)?;
    if placement != Placement::default() {
        return Err(Refused::here("has units or a node report; read it with Rollup::read"));
    }
    Ok((cluster, needs))
}

impl Rollup {
    /// Reads a roll-up. `clusters` collects the cluster ids, to reject duplicates.
    ///
    /// # Errors
    /// The first field that is unknown or breaks a rule.
    pub fn read(node: Node<'_>, clusters: &mut Ids) -> Result<Self, Refused> {
        let mut object = node.object()?;
        let cluster = object.take("clusterId", |node| {
            let text = cluster_id(node)?;
            clusters.take(&text)?;
            Ok(text)
        });
        object.take("timestampUnixNanos", Node::int64);
        let needs = object.take("needs", |node| node.each(|_, node| need(node))).unwrap_or_default();
        let keeps_report = object.take("placement", Node::boolean).unwrap_or_default();
        let report = object.take("nodeReport", placement::node_report);
        object.finish()?;
        let Some(cluster) = cluster else {
            return Err(Refused::at("clusterId", "must not be empty"));
        };
        let cluster = ClusterId::trusted(cluster);
        let (needs, units): (Vec<Need>, Vec<_>) = needs.into_iter().unzip();
        let units = units_by_key(&cluster, &needs, units).map_err(|refused| refused.within("needs"))?;
        let reports = report.map(|report| (cluster.clone(), Arc::new(report))).into_iter().collect();
        Ok(Self {
            cluster,
            needs,
            placement: Placement { units, reports, ..Placement::default() },
            keeps_report,
        })
    }
}

/// Merges the units of Needs with equal keys. `units[i]` belongs to `needs[i]`.
fn units_by_key(
    cluster: &ClusterId,
    needs: &[Need],
    units: Vec<Option<UnitDemand>>,
) -> Result<BTreeMap<NeedKey, Arc<UnitDemand>>, Refused> {
    let mut by_key: BTreeMap<NeedKey, Option<UnitDemand>> = BTreeMap::new();
    if units.iter().any(Option::is_some) {
        for (place, (need, units)) in needs.iter().zip(units).enumerate() {
            match by_key.entry(need.key(cluster)) {
                Entry::Vacant(entry) => drop(entry.insert(units)),
                Entry::Occupied(first) => {
                    placement::merge(first.into_mut().as_mut(), units)
                        .map_err(|refused| refused.within_element(place))?;
                }
            }
        }
    }
    Ok(by_key.into_iter().filter_map(|(key, units)| Some((key, Arc::new(units?)))).collect())
}

fn need(node: Node<'_>) -> Result<(Need, Option<UnitDemand>), Refused> {
    let mut object = node.object()?;
    let mut has_same = false;
    let requirements =
        object.take("requirements", |node| node.each(|_, node| requirement(node, &mut has_same)));
    let aggregate = object.take("aggregateResources", |node| amounts(node, Rounding::Up));
    let priority = object.take("priority", Node::int32).unwrap_or_default();
    let spread = object.take("spread", |node| node.each(|_, node| spread_term(node)));
    let interruption = object.take("interruptionPenaltyBucket", bucket).unwrap_or(PenaltyBucket::ZERO);
    let reclamation = object.take("reclamationPenaltyBucket", bucket).unwrap_or(PenaltyBucket::ZERO);
    let min_unit = object.take("minUnit", |node| amounts(node, Rounding::Up));
    let group = object.take("group", Node::text).unwrap_or_default();
    let demand = placement::unit_demand(&mut object);
    object.finish()?;
    let demand = demand?;
    let units = || demand.iter().flat_map(|demand| &demand.units);
    let all_pods = |unit: &Unit| unit.resources.scale(i64::try_from(unit.count).unwrap_or(i64::MAX));
    let aggregate =
        aggregate.unwrap_or_else(|| units().fold(Resources::EMPTY, |sum, unit| sum.add(&all_pods(unit))));
    let min_unit =
        min_unit.unwrap_or_else(|| units().fold(Resources::EMPTY, |most, unit| most.max(&unit.resources)));
    let (requirements, spread) = (requirements.unwrap_or_default(), spread.unwrap_or_default());
    let need = Need {
        profile: Arc::new(Profile::new(requirements, spread, priority, interruption, reclamation)),
        aggregate,
        min_unit,
        group: Group::new(&group),
        arrival: Some(UnixNanos(0)),
    };
    Ok((need, demand))
}

fn spread_term(node: Node<'_>) -> Result<SpreadTerm, Refused> {
    let mut object = node.object()?;
    let topology_key = object.take("topologyKey", Node::text).unwrap_or_default();
    let max_skew = object.take("maxSkew", Node::int32).unwrap_or_default();
    let when = object.take("whenUnsatisfiable", |node| {
        let number = enum_number(
            node,
            wire::topology_spread::WhenUnsatisfiable::from_str_name,
            wire::topology_spread::WhenUnsatisfiable::as_str_name,
        )?;
        WhenUnsatisfiable::from_number(number).ok_or_else(|| unknown(number))
    });
    object.finish()?;
    if topology_key.is_empty() {
        return Err(Refused::at("topologyKey", "must not be empty"));
    }
    let when_unsatisfiable = when.unwrap_or(WhenUnsatisfiable::Unspecified);
    Ok(SpreadTerm { topology_key: topology_key.into(), max_skew, when_unsatisfiable })
}
