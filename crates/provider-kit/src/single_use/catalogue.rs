//! What a platform can launch: node classes and their offerings.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_types::{CapacityType, ClusterId};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::instance::Instance;
use crate::table::Encoded;
use crate::unavailable::Unavailable;

/// Leaves room in a machine id for the suffixes of the kit and the prefix of a shard.
const MOST_NAME_BYTES: usize = 128;
const FREE_SLOTS: usize = 5;

/// What a platform can launch.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Catalogue {
    /// The node classes. The free slots of an omitted one are removed, unless `unavailable` covers them. Its hosts stay.
    pub node_classes: Vec<NodeClass>,
    /// What cannot be launched until the next catalogue.
    #[serde(default)]
    pub unavailable: Vec<Unavailable>,
}

/// A recipe for launching hosts.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct NodeClass {
    /// A unique name of at most 128 printable ASCII characters. Machine ids start with it.
    pub name: String,
    /// The most machines that may be in use at once.
    pub max_machines: usize,
    /// The only cluster that its hosts can join; empty for any.
    #[serde(default)]
    pub only_cluster: String,
    /// Identifies the recipe, in at most 256 bytes. Hosts that were launched under another revision are outdated. Empty
    /// means unknown, and changes nothing.
    #[serde(default)]
    pub revision: String,
    /// The labels of its nodes.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// The taints of its nodes.
    #[serde(default)]
    pub taints: Vec<Taint>,
    /// What it can launch, with the preferred instance types first.
    pub offerings: Vec<Offering>,
    /// The number of free slots for each offering, at most 10,000; default 5. It doubles while demand uses them up.
    #[serde(default)]
    pub free_slots: Option<usize>,
    /// Only the first this many instance types are offered; default 100.
    #[serde(default)]
    pub max_instance_types: Option<usize>,
    /// The slots of the offerings that were compacted, each with its number of free slots.
    #[serde(skip)]
    pub(crate) compacted: Vec<(Encoded, usize)>,
}

/// One instance type in one zone, with one capacity type.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Offering {
    /// The instance type; must not be empty.
    pub instance_type: String,
    /// The zone.
    #[serde(default)]
    pub zone: String,
    /// `on-demand`, `spot`, `reserved` or `bare-metal`.
    #[serde(deserialize_with = "crate::instance::capacity_type::deserialize")]
    #[schemars(with = "String")]
    pub capacity_type: CapacityType,
    /// The price in dollars per hour. A change is published once it reaches 2 %.
    pub price_per_hour: f64,
    /// The probability of an interruption within an hour, 0 to 1; above 0 for spot.
    #[serde(default)]
    pub interruption_probability: f64,
    /// The host's capacity, as Kubernetes quantities by resource name.
    pub resources: BTreeMap<String, String>,
    /// The capacity that pods can use; by default all of `resources`.
    #[serde(default)]
    pub allocatable: BTreeMap<String, String>,
    /// Node labels, which override those of the node class.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Overrides the `free_slots` of the node class. An offering that is rarely bought needs only one.
    #[serde(default)]
    pub free_slots: Option<usize>,
}

/// A Kubernetes node taint.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Taint {
    /// The key; must not be empty.
    pub key: String,
    /// The value.
    #[serde(default)]
    pub value: String,
    /// `NoSchedule`, `PreferNoSchedule` or `NoExecute`.
    pub effect: String,
}

impl NodeClass {
    /// Creates a node class without offerings.
    #[must_use]
    pub fn new(name: impl Into<String>, max_machines: usize) -> Self {
        Self { name: name.into(), max_machines, ..Self::default() }
    }

    /// Moves the offerings into a form that takes a fraction of their memory. A platform with many node classes calls it
    /// for each one that is complete. Invalid offerings stay as they are, and the kit reports them.
    pub fn compact(&mut self) {
        if let Ok(slots) = self.encoded_slots() {
            (self.compacted, self.offerings) = (slots, Vec::new());
        }
    }

    /// Lets compacted offerings use the memory of equal ones in `earlier`. The kit keeps those, so a platform that builds a
    /// large catalogue again would otherwise need its memory twice.
    pub fn share_memory_with(&mut self, earlier: &Self) {
        let known: HashMap<_, _> =
            earlier.compacted.iter().map(|(slot, _)| (&slot.bytes()[..], slot)).collect();
        for (slot, _) in &mut self.compacted {
            if let Some(equal) = known.get(&slot.bytes()[..]) {
                slot.clone_from(equal);
            }
        }
    }

    /// Like [`Self::slots`], each with its number of free slots.
    pub(crate) fn encoded_slots(&self) -> Result<Vec<(Encoded, usize)>, String> {
        let sizes = self.offered().map(|one| one.free_slots.or(self.free_slots).unwrap_or(FREE_SLOTS));
        let new = self.slots_of_offerings()?.into_iter().map(|slot| Encoded::of(&slot)).zip(sizes);
        Ok(self.compacted.iter().cloned().chain(new).collect())
    }

    /// The offerings within `max_instance_types`.
    fn offered(&self) -> impl Iterator<Item = &Offering> {
        let mut types = BTreeSet::new();
        self.offerings.iter().filter(move |offering| {
            if types.len() < self.max_instance_types.unwrap_or(100) {
                types.insert(offering.instance_type.as_str());
            }
            types.contains(offering.instance_type.as_str())
        })
    }

    /// One slot of each offering, without an id.
    ///
    /// # Errors
    /// The first invalid field. The kit reports such a node class as unavailable.
    pub fn slots(&self) -> Result<Vec<pb::Machine>, String> {
        Ok(self.compacted.iter().map(|(slot, _)| slot.decode()).chain(self.slots_of_offerings()?).collect())
    }

    fn slots_of_offerings(&self) -> Result<Vec<pb::Machine>, String> {
        let name = &self.name;
        if name.len() > MOST_NAME_BYTES {
            return Err(format!("node class {name}: shorten its name to {MOST_NAME_BYTES} bytes"));
        }
        if !self.only_cluster.is_empty() {
            ClusterId::parse(&self.only_cluster)
                .map_err(|error| format!("node class {name}: its cluster {error}"))?;
        }
        let mut taints = Vec::new();
        for Taint { key, value, effect } in self.taints.iter().cloned() {
            let is_plain =
                key.chars().chain(value.chars()).all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c));
            if key.is_empty()
                || !is_plain
                || !["NoSchedule", "PreferNoSchedule", "NoExecute"].contains(&effect.as_str())
            {
                return Err(format!(
                    "node class {name}: the taint \"{key}={value}:{effect}\" needs a label's key and value, and the effect NoSchedule, PreferNoSchedule or NoExecute"
                ));
            }
            taints.push(pb::MachineTaint { key, value, effect });
        }
        let mut slots = Vec::new();
        for offering in self.offered() {
            let offering = offering.clone();
            let instance = Instance {
                id: name.clone(),
                host: None,
                instance_type: offering.instance_type,
                zone: offering.zone,
                capacity_type: offering.capacity_type,
                price_per_hour: offering.price_per_hour,
                interruption_probability: offering.interruption_probability,
                resources: offering.resources,
                allocatable: offering.allocatable,
                labels: self.labels.clone().into_iter().chain(offering.labels).collect(),
            };
            instance.validate(false).map_err(|error| format!("node class {error}"))?;
            slots.push(pb::Machine {
                id: String::new(),
                single_use: true,
                node_class: name.clone(),
                only_cluster: self.only_cluster.clone(),
                taints: taints.clone(),
                ..crate::table::slot(&instance)
            });
        }
        Ok(slots)
    }
}
