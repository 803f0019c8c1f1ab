//! Reads a node class from a MachineDeployment.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_provider_kit::single_use::{NodeClass, Offering, Taint};
use bigfleet_types::{CapacityType, Quantity, is_resource_name};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::api::{entries, items, names, text};

const MAX_MACHINES: &str = "bigfleet.lucy.sh/max-machines";
const PRICE: &str = "bigfleet.lucy.sh/price-per-hour";
pub(crate) const CLUSTER_ID: &str = "bigfleet.lucy.sh/cluster-id";
const CAPACITY_TYPE: &str = "bigfleet.lucy.sh/capacity-type";
const INTERRUPTION: &str = "bigfleet.lucy.sh/interruption-probability";
const RESOURCES: &str = "bigfleet.lucy.sh/resources";
const TIMEOUT: &str = "bigfleet.lucy.sh/provisioning-timeout";
const CAPACITY: &str = "capacity.cluster-autoscaler.kubernetes.io";
const AUTOSCALER: &str = "cluster.x-k8s.io/cluster-api-autoscaler-node-group-max-size";
const PAUSED: &str = "cluster.x-k8s.io/paused";
/// With the kit's suffix, a machine id is then a valid label value.
const MOST_NAME_BYTES: usize = 50;
/// A node class has one offering in each zone, so it can afford a slot for every machine of a large burst.
const FREE_SLOTS: usize = 250;

pub(crate) const NAME_RULE: &str = "use 1 to 63 letters and digits, with - _ . between them";

/// Whether `text` is a label value that is not empty.
pub(crate) fn is_name(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric();
    text.len() <= 63
        && text.starts_with(is_plain)
        && text.ends_with(is_plain)
        && text.chars().all(|c| is_plain(c) || "-_.".contains(c))
}

pub(crate) fn digest(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..6])
}

pub(crate) fn annotation<'a>(object: &'a Value, key: &str) -> Option<&'a str> {
    object["metadata"]["annotations"][key].as_str().map(str::trim)
}

/// Either annotation is enough, so that a missing one is reported.
pub(crate) fn opts_in(deployment: &Value) -> bool {
    annotation(deployment, MAX_MACHINES).or(annotation(deployment, PRICE)).is_some()
}

/// `NAMESPACE.NAME`, shortened with a hash if necessary.
pub(crate) fn name(deployment: &Value) -> String {
    let (namespace, name) = names(deployment);
    let full = format!("{namespace}.{name}");
    if full.len() <= MOST_NAME_BYTES { full } else { format!("{full:.37}-{}", digest(&full)) }
}

/// The namespace and name of its Cluster.
pub(crate) fn cluster(deployment: &Value) -> (&str, &str) {
    (names(deployment).0, text(&deployment["spec"]["clusterName"]))
}

/// Its cluster's id in the fleet.
pub(crate) fn cluster_id(deployment: &Value) -> &str {
    annotation(deployment, CLUSTER_ID).filter(|id| !id.is_empty()).unwrap_or(cluster(deployment).1)
}

/// Why nothing may be launched from a MachineDeployment now.
pub(crate) fn obstacle(deployment: &Value, cluster: Option<&Value>) -> Option<String> {
    let is_paused = |it: &Value| it["spec"]["paused"] == true || annotation(it, PAUSED).is_some();
    let is_deleted = |it: &Value| !it["metadata"]["deletionTimestamp"].is_null();
    let name = text(&deployment["spec"]["clusterName"]);
    Some(match cluster {
        _ if annotation(deployment, AUTOSCALER).is_some() => format!(
            "cluster-autoscaler also manages the MachineDeployment; remove its annotation {AUTOSCALER}"
        ),
        None => format!("Cluster {name} does not exist; correct the MachineDeployment's spec.clusterName"),
        Some(cluster) if is_deleted(cluster) => format!("Cluster {name} is being deleted"),
        Some(cluster) if is_paused(cluster) => format!("Cluster {name} is paused; resume it"),
        _ if is_deleted(deployment) => "the MachineDeployment is being deleted".to_owned(),
        _ if is_paused(deployment) => "the MachineDeployment is paused; resume it".to_owned(),
        _ => return None,
    })
}

/// Parses an annotation if it is present. `expected` describes a valid value.
pub(crate) fn parsed<T>(
    deployment: &Value,
    key: &str,
    expected: &str,
    parse: impl Fn(&str) -> Option<T>,
) -> Result<Option<T>, String> {
    let parse =
        |value| parse(value).ok_or_else(|| format!("the annotation {key} is {value:?}; use {expected}"));
    annotation(deployment, key).map(parse).transpose()
}

fn missing(key: &str) -> String {
    format!("the MachineDeployment lacks the annotation {key}; add it")
}

pub(crate) fn timeout(text: &str) -> Result<Duration, &'static str> {
    let parsed = bigfleet_types::duration::parse(text).ok();
    parsed.filter(|it| it.as_secs() >= 10).ok_or("expected a duration of at least 10s, such as 5m")
}

/// The node class's own provisioning timeout.
pub(crate) fn provisioning_timeout(deployment: &Value) -> Result<Option<Duration>, String> {
    parsed(deployment, TIMEOUT, "a duration of at least 10s, such as 45m", |it| timeout(it).ok())
}

/// Reads the node class, without its revision. `status` is that of the infrastructure template.
pub(crate) fn read(deployment: &Value, status: &Value) -> Result<NodeClass, String> {
    let max = parsed(deployment, MAX_MACHINES, "a whole number, such as 10", |it| it.parse().ok())?;
    let mut class = NodeClass::new(name(deployment), max.ok_or_else(|| missing(MAX_MACHINES))?);
    class.only_cluster = cluster_id(deployment).to_owned();
    class.free_slots = Some(FREE_SLOTS);
    class.labels = labels(deployment, status)?;
    class.taints = taints(deployment)?;

    let number = |it: &str, most: f64| it.parse().ok().filter(|n| (0.0..=most).contains(n));
    let label = |key: &str| class.labels.get(key).map(String::as_str);
    let mut offering = Offering::default();
    offering.instance_type =
        label("node.kubernetes.io/instance-type").unwrap_or(names(deployment).1).to_owned();
    // A failure domain need not be named like the zone label of its Nodes.
    offering.zone = label("topology.kubernetes.io/zone")
        .unwrap_or(text(&deployment["spec"]["template"]["spec"]["failureDomain"]))
        .to_owned();
    offering.price_per_hour = parsed(deployment, PRICE, "dollars, such as 0.19", |it| number(it, 1e6))?
        .ok_or_else(|| missing(PRICE))?;
    let capacity_type = |it: &str| {
        [CapacityType::OnDemand, CapacityType::Spot].into_iter().find(|kind| kind.label() == Some(it))
    };
    offering.capacity_type = parsed(deployment, CAPACITY_TYPE, "on-demand or spot", capacity_type)?
        .unwrap_or(CapacityType::OnDemand);
    let usual = if offering.capacity_type == CapacityType::Spot { 0.05 } else { 0.0 };
    offering.interruption_probability =
        parsed(deployment, INTERRUPTION, "a number from 0 to 1", |it| number(it, 1.0))?.unwrap_or(usual);
    offering.resources = resources(deployment, status)?;
    class.offerings.push(offering);
    Ok(class)
}

fn resources(deployment: &Value, status: &Value) -> Result<BTreeMap<String, String>, String> {
    let mut resources = BTreeMap::from([("pods".to_owned(), "110".to_owned())]);
    for (name, amount) in status["capacity"].as_object().into_iter().flatten() {
        // A quantity may be a JSON number.
        resources.insert(name.clone(), amount.as_str().map_or_else(|| amount.to_string(), str::to_owned));
    }
    let quantity = |it: &str| it.parse::<Quantity>().is_ok_and(|it| !it.is_negative()).then(|| it.to_owned());
    let resource = |it: &str| {
        let (name, amount) = it.split_once('=').filter(|(name, _)| is_resource_name(name))?;
        Some((name.to_owned(), quantity(amount)?))
    };
    let expected = "NAME=QUANTITY, such as example.com/device=2, with commas between resources";
    let further =
        parsed(deployment, RESOURCES, expected, |it| list(it).map(resource).collect::<Option<Vec<_>>>())?;
    resources.extend(further.unwrap_or_default());
    let gpu = annotation(deployment, &format!("{CAPACITY}/gpu-type")).unwrap_or("nvidia.com/gpu");
    for (key, name) in [
        ("cpu", "cpu"),
        ("memory", "memory"),
        ("ephemeral-disk", "ephemeral-storage"),
        ("maxPods", "pods"),
        ("gpu-count", gpu),
    ] {
        let key = format!("{CAPACITY}/{key}");
        if let Some(amount) = parsed(deployment, &key, "a quantity, such as 4 or 16Gi", quantity)? {
            resources.insert(name.to_owned(), amount);
        } else if ["cpu", "memory"].contains(&name) && !resources.contains_key(name) {
            return Err(missing(&key));
        }
    }
    Ok(resources)
}

pub(crate) fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Validates the key and value of a label or taint.
fn pair((key, value): (&str, &str)) -> Option<(String, String)> {
    let (domain, name) = key.split_once('/').unwrap_or((key, key));
    let is_valid = domain.split('.').all(is_name) && is_name(name) && (value.is_empty() || is_name(value));
    is_valid.then(|| (key.to_owned(), value.to_owned()))
}

/// Whether Cluster API copies this label from a Machine to its Node.
fn reaches_node(key: &str) -> bool {
    let domain = format!(".{}", key.split('/').next().unwrap_or_default());
    domain == ".node-role.kubernetes.io"
        || domain.ends_with(".node-restriction.kubernetes.io")
        || domain.ends_with(".node.cluster.x-k8s.io")
}

fn labels(deployment: &Value, status: &Value) -> Result<BTreeMap<String, String>, String> {
    let mut labels: BTreeMap<_, _> = entries(&deployment["spec"]["template"]["metadata"]["labels"])
        .filter(|(key, _)| reaches_node(key))
        .collect();
    for (key, field) in [("kubernetes.io/arch", "architecture"), ("kubernetes.io/os", "operatingSystem")] {
        labels.extend(status["nodeInfo"][field].as_str().map(|value| (key.to_owned(), value.to_owned())));
    }
    let parse = |it: &str| list(it).map(|label| pair(label.split_once('=')?)).collect::<Option<Vec<_>>>();
    labels.extend(
        parsed(deployment, &format!("{CAPACITY}/labels"), "KEY=VALUE, with commas between labels", parse)?
            .unwrap_or_default(),
    );
    Ok(labels)
}

fn taints(deployment: &Value) -> Result<Vec<Taint>, String> {
    let taint = |it: &str| {
        let (rest, effect) = it.rsplit_once(':')?;
        let (key, value) = pair(rest.split_once('=').unwrap_or((rest, "")))?;
        Some(Taint { key, value, effect: effect.to_owned() })
    };
    let expected = "KEY=VALUE:EFFECT, with commas between taints";
    let mut taints: Vec<Taint> =
        parsed(deployment, &format!("{CAPACITY}/taints"), expected, |it| list(it).map(taint).collect())?
            .unwrap_or_default();
    // The others are set only once, for a start-up agent to remove.
    for it in
        items(&deployment["spec"]["template"]["spec"]["taints"]).filter(|it| it["propagation"] == "Always")
    {
        let [key, value, effect] = ["key", "value", "effect"].map(|field| text(&it[field]).to_owned());
        if !taints.iter().any(|known| known.key == key && known.effect == effect) {
            taints.push(Taint { key, value, effect });
        }
    }
    Ok(taints)
}
