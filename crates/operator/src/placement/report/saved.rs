//! The state that outlives the process: instance type facts, bootstrap revisions, and what has failed.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::placement::disruption::controller::{DisruptionController, SavedDisruption};
use crate::placement::disruption::holds::saved::SavedHolds;
use crate::placement::model::daemon_sets::{DaemonSets, Raised};
use crate::placement::model::instance_types::InstanceTypes;
use crate::placement::model::machines::Machines;
use crate::placement::model::pools::Pools;
use crate::placement::model::revisions::Revisions;
use crate::placement::provisioning::attempts::Failures;
use crate::placement::provisioning::pending::Pending;

const FORMAT: u32 = 1;
const MAX_WORKLOADS: usize = 1000;
const MAX_BYTES: usize = 512 << 10;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Saved {
    format: u32,
    pub(crate) instance_types: InstanceTypes,
    pub(crate) workloads: BTreeMap<String, Failures>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) losses: BTreeMap<String, Failures>,
    #[serde(flatten)]
    pub(crate) holds: SavedHolds,
    /// The fingerprint of the bootstrap data with which the facts were learned; empty if unknown.
    #[serde(skip_serializing_if = "String::is_empty")]
    bootstrap: String,
    #[serde(skip_serializing_if = "Revisions::is_empty")]
    pub(crate) revisions: Revisions,
    #[serde(skip_serializing_if = "SavedDisruption::is_empty")]
    pub(crate) disruption: SavedDisruption,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) daemon_sets: BTreeMap<String, Raised>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) at_risk: Option<BTreeSet<String>>,
    /// Whether the cluster has had a CapacityPool.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) pools: bool,
    /// The nodes for which cheaper machines are requested, and when their pods last changed, in Unix nanoseconds.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) replacing: BTreeMap<String, i64>,
    /// The last valid spec of each CapacityPool, in JSON.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) pool_specs: BTreeMap<String, String>,
}

impl Saved {
    pub(crate) fn of(
        (types, daemon_sets): (&InstanceTypes, &DaemonSets),
        pending: &Pending,
        replacing: BTreeMap<String, i64>,
        disruption: &mut DisruptionController,
        bootstrap: &str,
        (revisions, machines, pools): (&Revisions, &Machines, &Pools),
    ) -> Self {
        Self {
            format: FORMAT,
            instance_types: types.clone(),
            workloads: pending.attempts.failures(MAX_WORKLOADS),
            losses: pending.losses.failures(MAX_WORKLOADS),
            holds: disruption.holds().saved(),
            bootstrap: bootstrap.to_owned(),
            revisions: revisions.clone(),
            disruption: disruption.saved(),
            daemon_sets: daemon_sets.raised(),
            at_risk: machines.at_risk(),
            pools: pools.were_used,
            pool_specs: pools.valid_specs.clone(),
            replacing,
        }
    }

    /// Whether both have the same contents. A state that was never saved equals an empty one.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        (&self.instance_types, &self.workloads, &self.losses, &self.holds)
            == (&other.instance_types, &other.workloads, &other.losses, &other.holds)
            && (&self.daemon_sets, &self.at_risk, self.pools, &self.replacing)
                == (&other.daemon_sets, &other.at_risk, other.pools, &other.replacing)
            && self.pool_specs == other.pool_specs
            && self.disruption == other.disruption
            && ((&self.bootstrap, &self.revisions) == (&other.bootstrap, &other.revisions)
                || (self.instance_types.types.is_empty() && !self.revisions.has_changed()))
    }

    /// Whether new nodes may differ from those that it describes.
    pub(crate) fn is_outdated(&self, bootstrap: &str) -> bool {
        !self.bootstrap.is_empty() && self.bootstrap != bootstrap
    }

    /// # Errors
    /// The text is not this format.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let saved: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if saved.format != FORMAT {
            return Err(format!("its format is {}, and this version reads format {FORMAT}", saved.format));
        }
        Ok(saved)
    }

    /// # Errors
    /// The text would not fit into a ConfigMap.
    pub(crate) fn to_text(&self) -> Result<String, String> {
        match serde_json::to_string(self).map_err(|error| error.to_string())? {
            // Devices are by far the largest facts, and must not cost the others their place.
            text if text.len() > MAX_BYTES
                && self.instance_types.types.values().any(|facts| !facts.devices.is_empty()) =>
            {
                let mut smaller = self.clone();
                smaller
                    .instance_types
                    .types
                    .values_mut()
                    .max_by_key(|facts| facts.devices.len())
                    .into_iter()
                    .for_each(|facts| facts.devices.clear());
                smaller.to_text()
            }
            // Without its spec, an invalid pool still keeps its nodes.
            text if text.len() > MAX_BYTES && !self.pool_specs.is_empty() => {
                let mut smaller = self.clone();
                let mut specs = Vec::from_iter(std::mem::take(&mut smaller.pool_specs));
                specs.sort_by_key(|(_, spec)| spec.len());
                specs.truncate(specs.len() / 2);
                smaller.pool_specs.extend(specs);
                smaller.to_text()
            }
            text if text.len() > MAX_BYTES => {
                Err(format!("it has {} bytes; the limit is {MAX_BYTES}", text.len()))
            }
            text => Ok(text),
        }
    }
}
