//! The changes that can be asked about.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_decide::policy::PolicyFile;
use bigfleet_input::Limits;
use bigfleet_types::{CapacityType, ClusterId, Machine, NanoDollars};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::cluster::Cluster;
use crate::manifest;
use crate::world::World;

/// Names that an error offers instead of an unknown one.
const OFFERED: usize = 10;

/// One change to a fleet or its demand.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "camelCase", rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Change {
    /// The workloads of a Kubernetes manifest are added to a cluster.
    AddManifest {
        /// The cluster's id.
        cluster: String,
        /// YAML or JSON, as for `kubectl apply`.
        manifest: String,
    },
    /// All machines and slots of a zone disappear.
    LoseZone {
        /// The zone.
        zone: String,
    },
    /// Spot machines and slots disappear.
    LoseSpot {
        /// Only those of this type.
        instance_type: Option<String>,
    },
    /// An instance type gets another price.
    SetPrice {
        /// The type.
        instance_type: String,
        /// Only for `on-demand`, `spot`, `reserved` or `bare-metal`.
        capacity_type: Option<String>,
        /// The new price.
        dollars_per_hour: f64,
    },
    /// A cluster's pods of one priority get another.
    SetPriority {
        /// The cluster's id.
        cluster: String,
        /// Their priority now.
        from: i32,
        /// Their new priority.
        to: i32,
    },
    /// The fleet policy is set or replaced.
    SetPolicy {
        /// The content of a `bigfleet.policy/v1` file.
        policy: String,
    },
    /// All machines and slots of a provider disappear.
    LoseProvider {
        /// Its name; `default` for the unnamed one.
        provider: String,
    },
    /// As [`Self::AddManifest`], for the files of a directory. They are one manifest, and errors name the file.
    #[serde(skip)]
    AddFiles {
        /// The cluster's id.
        cluster: String,
        /// Each file's name and content.
        files: Vec<(String, String)>,
    },
}

impl Change {
    /// The size of one manifest, or of all its files together.
    pub const MANIFEST_LIMITS: Limits = manifest::LIMITS;

    /// `index` is its position among the changes. `notes` gets what the prediction leaves out of it.
    pub(crate) fn apply(
        &self,
        index: usize,
        world: &mut World,
        notes: &mut Vec<String>,
    ) -> Result<(), String> {
        match self {
            Self::AddManifest { cluster, manifest } => {
                let manifest = manifest::read(&[("the manifest", manifest)], &index.to_string(), notes)?;
                cluster_named(world, cluster)?.add(manifest)?;
            }
            Self::AddFiles { cluster, files } => {
                let files = Vec::from_iter(files.iter().map(|(name, text)| (&**name, &**text)));
                let manifest = manifest::read(&files, &index.to_string(), notes)?;
                cluster_named(world, cluster)?.add(manifest)?;
            }
            Self::LoseZone { zone } => {
                require("zone", zone, world.machines().map(|machine| &*machine.zone))?;
                world.lose(|machine| *machine.zone == **zone);
            }
            Self::LoseProvider { provider } => {
                require("provider", provider, world.machines().map(|machine| machine.provider()))?;
                world.lose(|machine| machine.provider() == provider);
            }
            Self::LoseSpot { instance_type } => lose_spot(world, instance_type.as_deref())?,
            Self::SetPrice { instance_type, capacity_type, dollars_per_hour } => {
                set_price(world, instance_type, capacity_type.as_deref(), *dollars_per_hour)?;
            }
            Self::SetPriority { cluster, from, to } => {
                let cluster = cluster_named(world, cluster)?;
                let priorities = Vec::from_iter(cluster.priorities().map(|priority| priority.to_string()));
                require("priority", &from.to_string(), priorities.iter().map(String::as_str))
                    .map_err(|problem| format!("in this cluster, {problem}"))?;
                cluster.set_priority(*from, *to);
            }
            Self::SetPolicy { policy } => set_policy(world, policy, notes)?,
        }
        Ok(())
    }
}

fn cluster_named<'a>(world: &'a mut World, name: &str) -> Result<&'a mut Cluster, String> {
    require("cluster", name, world.cluster_ids().map(ClusterId::as_str))?;
    Ok(world.cluster(&ClusterId::trusted(name)))
}

fn set_policy(world: &mut World, text: &str, notes: &mut Vec<String>) -> Result<(), String> {
    let file = PolicyFile::parse("the policy", text.as_bytes()).map_err(|error| error.to_string())?;
    file.check_resources().map_err(|error| format!("the policy: {error}"))?;
    let policy = file.for_saved_fleet(world.shard.as_deref())?;
    let known: BTreeSet<&ClusterId> = world.cluster_ids().collect();
    let unknown =
        Vec::from_iter(policy.clusters.keys().filter(|id| !known.contains(id)).map(ClusterId::as_str));
    if !unknown.is_empty() {
        let (count, first) = (unknown.len(), unknown[..unknown.len().min(OFFERED)].join(", "));
        notes
            .push(format!("the policy has rules for clusters that are not in this fleet ({count}): {first}"));
    }
    world.fleet_policy = Some(policy);
    Ok(())
}

fn lose_spot(world: &mut World, instance_type: Option<&str>) -> Result<(), String> {
    let is_spot = |machine: &Machine| machine.capacity_type == CapacityType::Spot;
    let mut types =
        world.machines().filter(|machine| is_spot(machine)).map(|machine| &*machine.instance_type);
    match instance_type {
        Some(name) => require("spot instance type", name, types)?,
        None => {
            types.next().ok_or("the fleet has no spot machine or slot")?;
            drop(types);
        }
    }
    world
        .lose(|machine| is_spot(machine) && instance_type.is_none_or(|name| *machine.instance_type == *name));
    Ok(())
}

fn set_price(
    world: &mut World,
    instance_type: &str,
    capacity: Option<&str>,
    dollars: f64,
) -> Result<(), String> {
    let price = NanoDollars::from_dollars(dollars)
        .ok_or_else(|| format!("{dollars} is no price; give 0 or more dollars an hour"))?;
    require("instance type", instance_type, world.machines().map(|machine| &*machine.instance_type))?;
    let has_type = |machine: &Machine| *machine.instance_type == *instance_type;
    if let Some(capacity) = capacity {
        let known = world.machines().filter(|machine| has_type(machine));
        require("capacity type", capacity, known.filter_map(|machine| machine.capacity_type.label()))
            .map_err(|problem| format!("for this instance type, {problem}"))?;
    }
    world.edit(|machine| {
        if has_type(machine) && (capacity.is_none() || capacity == machine.capacity_type.label()) {
            Arc::make_mut(machine).price = price;
        }
    });
    Ok(())
}

/// A misspelt name must not pass for a change without effect.
fn require<'a>(what: &str, name: &str, known: impl Iterator<Item = &'a str>) -> Result<(), String> {
    let known: BTreeSet<&str> = known.filter(|name| !name.is_empty()).collect();
    if known.contains(name) {
        return Ok(());
    }
    let offered = Vec::from_iter(known.iter().take(OFFERED).copied()).join(", ");
    Err(match known.len() {
        0 => format!("there is no {what} {name:?}, nor any other"),
        1..=OFFERED => format!("there is no {what} {name:?}; use one of: {offered}"),
        all => format!("there is no {what} {name:?}; the first of {all} are: {offered}"),
    })
}
