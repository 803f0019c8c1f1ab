//! A NodeClaim as a host: how one is made, and what its status means.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_catalogue::karpenter::{
    AWS_PREFIX, EFA, GPU_PRESENT, NodePool, Requirement, Requirements, TENANCY, WITH_EFA,
};
use bigfleet_provider_kit::pb;
use bigfleet_provider_kit::single_use::{Host, HostState, Tags, tags};
use bigfleet_types::{Resources, Rounding, keys, pool};
use jiff::Timestamp;
use serde_json::{Map, Value, json};

use crate::api::{items, text};

/// The annotation of a claim that the provider has deleted. Any other that is being deleted is Karpenter's doing.
pub(crate) const TERMINATED: &str = "bigfleet.lucy.sh/terminated";
/// The annotation of a claim that allows several offerings, until its tags have the one that was launched.
pub(crate) const OPEN_CHOICE: &str = "bigfleet.lucy.sh/open-choice";
/// The prefix of the annotations that hold the kit's tags.
const TAG_PREFIX: &str = "bigfleet-";
/// The shard's metadata that names the pool, and the labels that the operator has chosen.
const GROUP: &str = "bigfleet.lucy.sh/assigned-group";
/// Karpenter retries a failing launch for five minutes, and serves none of its other NodePools meanwhile.
pub(crate) const LAUNCH_WITHIN: Duration = Duration::from_secs(60);
/// The longest name of a claim on AKS.
const MOST_NAME_BYTES: usize = 34;
const HASH_BYTES: usize = 12;
/// The share of spot hosts that may be interrupted in a month. On a NodePool, the user's limit. On a claim, the
/// limit from before the takeover: the mean of the present claims would fall with each purchase.
pub(crate) const RISK: &str = "bigfleet.lucy.sh/max-spot-interruptions";

/// Reads the value of [`RISK`].
pub(crate) fn parse_risk(text: &str) -> Option<f64> {
    text.parse().ok().filter(|share| (0.0..=1.0).contains(share))
}

/// How far Karpenter has got with a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Progress {
    /// Karpenter has not seen it.
    Unseen,
    /// Its launch has been failing since this time, with this message.
    Failing(Timestamp, String),
    Launching,
    Registered,
    Initialized,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Claim {
    pub(crate) uid: String,
    pub(crate) pool: String,
    pub(crate) created: Timestamp,
    pub(crate) progress: Progress,
    /// Instance type, zone and capacity type, once it has been launched.
    pub(crate) offering: [String; 3],
    pub(crate) capacity: Resources,
    pub(crate) allocatable: Resources,
    /// On AWS, the labels of its instance type and its placement group.
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) has_open_choice: bool,
    /// See [`RISK`].
    pub(crate) risk_baseline: Option<f64>,
    pub(crate) is_drifted: bool,
    pub(crate) is_deleting: bool,
    pub(crate) tags: Tags,
    /// Whether Karpenter began to replace it before its NodePool was taken over.
    is_disrupted: bool,
    is_terminated_by_us: bool,
    provider_id: String,
    lifetime: Option<Duration>,
}

fn time(value: &Value) -> Option<Timestamp> {
    text(value).parse().ok()
}

pub(crate) fn is_older(time: Timestamp, age: Duration) -> bool {
    Duration::try_from(Timestamp::now().duration_since(time)).is_ok_and(|elapsed| elapsed >= age)
}

impl Claim {
    pub(crate) fn read(object: &Value) -> Self {
        let (metadata, status) = (&object["metadata"], &object["status"]);
        let condition = |kind: &str| items(&status["conditions"]).find(|one| one["type"] == kind);
        let holds = |kind: &str| condition(kind).is_some_and(|one| one["status"] == "True");
        let created = time(&metadata["creationTimestamp"]).unwrap_or_default();
        let progress = match condition("Launched") {
            _ if holds("Initialized") => Progress::Initialized,
            _ if holds("Registered") => Progress::Registered,
            None => Progress::Unseen,
            Some(one) if one["status"] == "True" || one["reason"] == "AwaitingReconciliation" => {
                Progress::Launching
            }
            Some(one) => Progress::Failing(
                time(&one["lastTransitionTime"]).unwrap_or(created),
                text(&one["message"]).to_owned(),
            ),
        };
        let label = |key: &str| text(&metadata["labels"][key]).to_owned();
        let annotations = metadata["annotations"].as_object().into_iter().flatten();
        let tags = annotations.filter(|(key, _)| key.starts_with(TAG_PREFIX));
        let resources = |field: &str| {
            let amounts = status[field].as_object().into_iter().flatten();
            Resources::parse(amounts.map(|(name, amount)| (name.as_str(), text(amount))), Rounding::Down)
                .unwrap_or_default()
        };
        let labels = metadata["labels"].as_object().into_iter().flatten().filter(|(key, value)| {
            let is_of_aws =
                key.starts_with(AWS_PREFIX) || key.ends_with("/placement-group-id") || *key == GPU_PRESENT;
            is_of_aws && *key != TENANCY && *value != ""
        });
        Self {
            uid: text(&metadata["uid"]).to_owned(),
            pool: label(keys::POOL_KARPENTER),
            created,
            progress,
            offering: [keys::INSTANCE_TYPE, keys::ZONE, keys::CAPACITY_TYPE_KARPENTER].map(label),
            capacity: resources("capacity"),
            allocatable: resources("allocatable"),
            labels: labels.map(|(key, value)| (key.clone(), text(value).to_owned())).collect(),
            has_open_choice: !metadata["annotations"][OPEN_CHOICE].is_null(),
            is_drifted: holds("Drifted"),
            risk_baseline: parse_risk(text(&metadata["annotations"][RISK])),
            is_deleting: !metadata["deletionTimestamp"].is_null(),
            tags: tags.map(|(key, value)| (key.clone(), text(value).to_owned())).collect(),
            is_disrupted: holds("DisruptionReason"),
            is_terminated_by_us: !metadata["annotations"][TERMINATED].is_null(),
            provider_id: text(&status["providerID"]).to_owned(),
            lifetime: bigfleet_types::duration::parse(text(&object["spec"]["expireAfter"])).ok(),
        }
    }

    /// Whether it has a host, so that its offering is known.
    pub(crate) fn is_launched(&self) -> bool {
        !self.provider_id.is_empty() && !self.offering[0].is_empty()
    }

    pub(crate) fn is_registered(&self) -> bool {
        matches!(self.progress, Progress::Registered | Progress::Initialized)
    }

    /// Whether BigFleet has launched or adopted it in the cluster with this id. Whoever administers that cluster can write its tags, so
    /// they must not name the machine of another.
    pub(crate) fn is_tagged(&self, cluster: &str) -> bool {
        let is_own = |id: &String| id.strip_prefix(cluster).is_some_and(|rest| rest.starts_with('.'));
        self.tags.get(tags::CLUSTER).is_some_and(|own| own == cluster)
            && self.tags.get(tags::MACHINE).is_none_or(is_own)
    }

    /// `is_managed` tells whether its NodePool is BigFleet's, and `refusal` why Karpenter gave up its launch.
    pub(crate) fn host(&self, id: String, is_managed: bool, refusal: Option<&str>) -> Host {
        let (state, reason) = match (&self.progress, refusal) {
            _ if self.is_deleting && self.is_terminated_by_us => {
                (HostState::Terminating, "Karpenter is terminating it")
            }
            _ if !is_managed => (HostState::Disowned, ""),
            _ if self.is_registered() && (self.is_deleting || self.is_disrupted) => (HostState::Leaving, ""),
            (Progress::Initialized, _) if self.has_open_choice => {
                (HostState::Starting, "its offering is being recorded")
            }
            (Progress::Initialized, _) => (HostState::Ready, ""),
            (Progress::Registered, _) => {
                (HostState::Starting, "its Node is not Ready, or has a start-up taint")
            }
            (_, Some(why)) => (HostState::Refused, why),
            (Progress::Failing(since, why), _) if is_older(*since, LAUNCH_WITHIN) => {
                (HostState::Refused, &**why)
            }
            (Progress::Failing(_, why), _) => (HostState::Starting, &**why),
            (Progress::Unseen, _) => {
                (HostState::Starting, "Karpenter has not seen its NodeClaim; check that it runs")
            }
            (Progress::Launching, _) => (HostState::Starting, "its Node has not registered"),
        };
        let mut host = Host::new(id, state, self.tags.clone());
        reason.clone_into(&mut host.reason);
        // The operator must not touch the Node before Karpenter has given it its labels and taints.
        host.reference = if self.is_registered() { self.provider_id.clone() } else { String::new() };
        host.has_node = self.is_registered();
        host.outdated = Some(self.is_drifted);
        host.deadline =
            self.lifetime.map(|lifetime| self.created.as_second().unsigned_abs() + lifetime.as_secs());
        host
    }

    /// The merge patch that replaces its tags with those of the offering that it has.
    pub(crate) fn retagging(&self, tags: &Tags, risk_baseline: f64) -> Value {
        let mut annotations = Map::from_iter(self.tags.keys().map(|key| (key.clone(), Value::Null)));
        annotations.extend(tags.iter().map(|(key, value)| (key.clone(), value.as_str().into())));
        annotations.insert(OPEN_CHOICE.to_owned(), Value::Null);
        annotations.insert(RISK.to_owned(), risk_baseline.to_string().into());
        json!({"metadata": {"uid": self.uid, "annotations": annotations}})
    }
}

/// The name follows from the operation, so a launch that is repeated makes no second claim.
pub(crate) fn name(pool: &str, operation_id: &str) -> String {
    let prefix = &pool[..pool.floor_char_boundary(MOST_NAME_BYTES - HASH_BYTES - 1)];
    format!("{}-{}", prefix.trim_end_matches(['-', '.']), &keys::machine_hash(operation_id)[..HASH_BYTES])
}

fn group(machine: &pb::Machine) -> &str {
    machine.shard_metadata.get(GROUP).map_or("", String::as_str)
}

/// Whether the pods of a machine may request devices. The group of all others is `pods`, or a name below that without kinds.
pub(crate) fn may_need_devices(machine: &pb::Machine) -> bool {
    let (_, rest) = pool::split(group(machine));
    rest.split('/').next() != Some("pods") || rest.contains("kinds/")
}

/// A value for each of the user's labels that the NodePool requires. A claim without one would count as drifted.
fn custom_labels(requirements: &Requirements, machine: &pb::Machine) -> BTreeMap<String, String> {
    let chosen = BTreeMap::from_iter(pool::labels(group(machine)));
    let mut labels = BTreeMap::new();
    for Requirement { key, .. } in requirements.iter().filter(|one| one.is_custom()) {
        let value = match chosen.get(&**key).filter(|value| requirements.allow(key, Some(value))) {
            Some(value) => Some((*value).to_owned()),
            None if requirements.allow(key, None) => None,
            None => requirements.choose(key),
        };
        labels.extend(value.map(|value| (key.clone(), value)));
    }
    labels
}

/// The claim that Karpenter would have made for these instance types, zones and capacity type.
pub(crate) fn new(
    name: &str,
    pool: NodePool<'_>,
    (machine, allowed): (&pb::Machine, [&[String]; 3]),
    tags: &Tags,
) -> Value {
    let (template, own) = (&pool.object()["spec"]["template"], &pool.object()["metadata"]);
    let is_in = |key: &str, values: Value| json!({"key": key, "operator": "In", "values": values});
    let fixed = [keys::INSTANCE_TYPE, keys::ZONE, keys::CAPACITY_TYPE_KARPENTER].into_iter().zip(allowed);
    let mut requirements = Vec::from_iter(fixed.map(|(key, values)| is_in(key, values.into())));
    // Without `minValues`, which one instance type could not meet.
    for one in Requirements::new(&template["spec"]["requirements"]).iter() {
        if requirements[..3].iter().all(|fixed| fixed["key"] != one.key) {
            requirements.push(json!({"key": one.key, "operator": one.operator, "values": one.values}));
        }
    }
    let mut spec = template["spec"].clone();
    // Karpenter's own claims always have requests. Its kwok provider makes them the Node's capacity, which counts against limits.
    spec["resources"] = json!({"requests": {"pods": "1"}});
    for (key, value) in pool::labels(group(machine)) {
        match key {
            TENANCY => requirements.push(is_in(key, json!([value]))),
            // Karpenter then attaches all that the type has.
            WITH_EFA => spec["resources"]["requests"][EFA] = "1".into(),
            _ => {}
        }
    }
    spec["requirements"] = requirements.into();

    let mut metadata = json!({
        "name": name,
        "labels": custom_labels(&pool.requirements(), machine),
        "annotations": template["metadata"]["annotations"],
        "ownerReferences": [
            {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "name": pool.name(), "uid": own["uid"], "blockOwnerDeletion": true}
        ],
    });
    for (key, value) in template["metadata"]["labels"].as_object().into_iter().flatten() {
        metadata["labels"][key] = value.clone();
    }
    metadata["labels"][keys::POOL_KARPENTER] = pool.name().into();
    metadata["labels"][pool.class().label_key()] = pool.class().name.into();
    for key in ["karpenter.sh/nodepool-hash", bigfleet_catalogue::karpenter::HASH_VERSION] {
        metadata["annotations"][key] = own["annotations"][key].clone();
    }
    for (key, value) in tags {
        metadata["annotations"][key] = value.as_str().into();
    }
    if allowed.iter().any(|values| values.len() > 1) {
        metadata["annotations"][OPEN_CHOICE] = "true".into();
    }
    json!({"apiVersion": "karpenter.sh/v1", "kind": "NodeClaim", "metadata": metadata, "spec": spec})
}
