//! The topology labels that Nodes have in each of the provider's zones.
//!
//! Pods and volumes use the names on Nodes, which a cloud controller or a CSI driver sets. The shard knows only the
//! provider's names. Placement works with the former, and translates the conditions of a row at the end.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{UnixNanos, keys};
use serde::{Deserialize, Serialize};

use super::confirmed::Confirmed;
use super::matching::holds;
use super::objects::Labels;
use crate::objects::NodeCondition;

/// The last segments of the label keys whose value is the same throughout a zone.
const ZONAL_NAMES: [&str; 4] = ["zone", "zone-id", "location", "region"];

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Zone {
    node_labels: Labels,
    confirmed_unix_nanos: Confirmed,
}

/// By the provider's name of the zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Zones(BTreeMap<String, Zone>);

/// Whether all nodes of a zone have the same value for this label.
pub(crate) fn is_zonal(key: &str) -> bool {
    key.rsplit('/').next().is_some_and(|name| ZONAL_NAMES.contains(&name))
}

/// Whether this is a zonal label other than those of Kubernetes, such as `csi.hetzner.cloud/location`.
pub(crate) fn is_driver_key(key: &str) -> bool {
    is_zonal(key) && !key.contains("kubernetes.io/")
}

pub(crate) fn is_zone_key(key: &str) -> bool {
    [keys::ZONE, keys::ZONE_BETA].contains(&key)
}

/// Whether a Node's zone looks like a name for the provider's: `nbg1-dc3` for `nbg1`, or `PHX-AD-1` for
/// `Uocm:PHX-AD-1`.
fn resembles(on_node: &str, of_provider: &str) -> bool {
    on_node.strip_prefix(of_provider).is_some_and(|rest| rest.starts_with('-'))
        || of_provider.rsplit_once(':').is_some_and(|(_, name)| name == on_node)
}

impl Zones {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Records the labels of a healthy Node, whose provider declares `declared`.
    pub(crate) fn confirm(&mut self, now: UnixNanos, declared: &Labels, on_node: &Labels) {
        let Some(name) = declared.get(keys::ZONE) else { return };
        let zone = self.0.entry(name.clone()).or_default();
        if let Some(other) = on_node.get(keys::ZONE).filter(|other| *other != name)
            && zone.node_labels.get(keys::ZONE) != Some(other)
        {
            tracing::warn!(
                provider_zone = name,
                node_zone = other,
                "Nodes have another zone label than their provider declares; pods must select the Nodes' name"
            );
        }
        // A driver registers after its node has joined, so a label that this node lacks is kept.
        let zonal = on_node.iter().filter(|(key, _)| is_zonal(key));
        zone.node_labels.extend(zonal.map(|(key, value)| (key.clone(), value.clone())));
        zone.confirmed_unix_nanos.renew(now);
    }

    pub(crate) fn expire(&mut self, now: UnixNanos) {
        self.0.retain(|_, zone| !zone.confirmed_unix_nanos.is_expired(now));
    }

    /// The zone label of the Nodes in a provider's zone.
    pub(crate) fn node_name<'a>(&'a self, zone: &'a str) -> &'a str {
        self.0.get(zone).and_then(|known| known.node_labels.get(keys::ZONE)).map_or(zone, String::as_str)
    }

    /// Whether the Nodes of a provider's zone meet a condition under their own name for it, or may turn out to.
    pub(crate) fn may_meet(&self, condition: &NodeCondition, zone: &str) -> bool {
        holds(condition, Some(self.node_name(zone)))
            || (condition.operator == "In" && condition.values.iter().any(|name| resembles(name, zone)))
    }

    /// The Nodes' names of the zones that meet an `In` condition on a driver's label. Until a Node of a zone has that
    /// label, its value is taken to be the provider's name of the zone.
    pub(crate) fn meeting<'a>(&'a self, condition: &'a NodeCondition) -> BTreeSet<&'a str> {
        let label = |zone: &str| self.0.get(zone)?.node_labels.get(&condition.key);
        let is_known = |value: &String| self.0.keys().any(|zone| label(zone) == Some(value));
        let learned =
            self.0.keys().filter(|zone| label(zone).is_some_and(|value| holds(condition, Some(value))));
        let assumed = condition.values.iter().filter(|value| label(value).is_none() && !is_known(value));
        learned.chain(assumed).map(|zone| self.node_name(zone)).collect()
    }

    /// The Nodes' names of the zones whose region does not meet the conditions.
    pub(crate) fn in_other_regions(&self, conditions: &[NodeCondition]) -> BTreeSet<&str> {
        let is_other = |zone: &Zone| {
            let on_region = conditions.iter().filter(|one| one.key == keys::REGION);
            on_region
                .zip(zone.node_labels.get(keys::REGION).iter().cycle())
                .any(|(one, is)| !holds(one, Some(is)))
        };
        self.0.iter().filter(|(_, zone)| is_other(zone)).map(|(name, _)| self.node_name(name)).collect()
    }

    /// Replaces the Nodes' zone names in conditions with the provider's. `in_fleet` are the provider's zones, if
    /// known.
    ///
    /// # Errors
    /// A message for the pod's owner: it selects a provider's name that no Node will have.
    pub(crate) fn translate(
        &self,
        conditions: &mut Vec<NodeCondition>,
        in_fleet: &[String],
    ) -> Result<(), String> {
        let lists_zones = |one: &NodeCondition| is_zone_key(&one.key) && one.operator.ends_with("In");
        for one in conditions.iter_mut().filter(|one| lists_zones(one)) {
            let zones: BTreeSet<&str> =
                one.values.iter().flat_map(|name| self.named(name, in_fleet)).collect();
            if let Some(name) = one.values.first().filter(|_| zones.is_empty() && one.operator == "In") {
                return Err(format!(
                    "it requires the zone {name}, and the Nodes there have the zone label {}; use that name",
                    self.node_name(name)
                ));
            }
            one.values = zones.into_iter().map(str::to_owned).collect();
        }
        conditions.retain(|one| !(lists_zones(one) && one.operator == "NotIn" && one.values.is_empty()));
        Ok(())
    }

    /// The provider's zones whose Nodes have, or are expected to have, this zone label.
    fn named<'a>(&'a self, name: &'a str, in_fleet: &'a [String]) -> Vec<&'a str> {
        let renamed = self.0.keys().filter(|zone| *zone != name && self.node_name(zone) == name);
        let mut zones: Vec<&str> = renamed.map(String::as_str).collect();
        if in_fleet.iter().all(|zone| zone != name) {
            let untried = in_fleet.iter().filter(|zone| !self.0.contains_key(*zone) && resembles(name, zone));
            zones.extend(untried.map(String::as_str));
        }
        if self.node_name(name) == name && (zones.is_empty() || in_fleet.iter().any(|zone| zone == name)) {
            zones.push(name);
        }
        zones
    }
}
