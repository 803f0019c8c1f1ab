//! Machine classes: the attributes that the provider declares, and those that kubelets actually register
//! with.

use std::collections::BTreeMap;

use anyhow::{Context, Result, anyhow};
use bigfleet_case_file::Class;
use bigfleet_types::{
    CapacityType, Machine, MachineId, MachineState, NanoDollars, Probability, Resources, Rounding, keys,
};
use k8s_openapi::api::core::v1::{Node, NodeSpec, NodeStatus, Taint};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde::{Deserialize, Serialize};

use crate::kube::amounts::milli;
use crate::kube::objects::{ATTACH_LIMIT, GPU, GPU_MODEL, HOSTNAME, Labels};

const OS: &str = "kubernetes.io/os";
/// The resources that the provider does not declare.
const UNDECLARED: [&str; 2] = ["pods", "ephemeral-storage"];

/// Machines of one kind, as in the `# fleet:` line of a case file.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MachineClass {
    /// The instance type, unless `labels` name one. Machine ids are `NAME/0`, `NAME/1` and so on.
    pub name: String,
    /// How many machines there are.
    pub count: u32,
    /// The zones, assigned to machines round-robin.
    pub zones: Vec<String>,
    /// `bare-metal`, `reserved`, `on-demand` or `spot`.
    pub capacity_type: String,
    /// The price, in dollars per hour.
    pub price_per_hour: f64,
    /// The probability of an interruption, between 0 and 1.
    pub interruption_probability: f64,
    /// The hardware's resources. The provider declares all except `pods` and `ephemeral-storage`.
    pub resources: BTreeMap<String, String>,
    /// Labels. The provider declares all of them except `kubernetes.io/os=linux`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Resources that kubelets reserve for the system. They affect Nodes only; the provider does not report
    /// them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub reserved: BTreeMap<String, String>,
    /// Labels that Nodes have but the provider does not declare. `{zone}` in a value stands for the machine's zone.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub node_labels: BTreeMap<String, String>,
    /// Taints that kubelets register with.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub node_taints: Vec<Taint>,
}

impl Default for MachineClass {
    /// Twelve on-demand machines in `zone-a` with 8 CPUs and 32 GiB, at $0.40 an hour.
    fn default() -> Self {
        Self::new("m", 12, "8", "32Gi", 0.4)
    }
}

impl MachineClass {
    /// On-demand machines in `zone-a`, with a limit of 110 pods.
    #[must_use]
    pub fn new(name: &str, count: u32, cpu: &str, memory: &str, price_per_hour: f64) -> Self {
        Self {
            name: name.to_owned(),
            count,
            zones: vec!["zone-a".to_owned()],
            capacity_type: "on-demand".to_owned(),
            price_per_hour,
            interruption_probability: 0.0,
            resources: text_map(&[("cpu", cpu), ("memory", memory), ("pods", "110")]),
            labels: BTreeMap::new(),
            reserved: BTreeMap::new(),
            node_labels: BTreeMap::new(),
            node_taints: Vec::new(),
        }
    }

    /// The machines of a `# fleet:` line.
    pub(crate) fn of_case(given: &Class) -> Result<Self> {
        let mut fields = given.declared.as_object().cloned().unwrap_or_default();
        let instance_type = fields.remove("instance_type").filter(|name| *name != given.declared["name"]);
        let mut class: Self = serde_json::from_value(fields.into())?;
        class.labels.extend(
            instance_type.and_then(|name| Some((keys::INSTANCE_TYPE.to_owned(), name.as_str()?.to_owned()))),
        );
        class.node_taints = serde_json::from_value(given.taints.clone().into())?;
        class.node_labels.clone_from(&given.labels);
        class
            .node_labels
            .extend(given.attach_limit.map(|limit| (ATTACH_LIMIT.to_owned(), limit.to_string())));
        class.node_labels.extend(given.gpu_model.clone().map(|model| (GPU_MODEL.to_owned(), model)));
        for (name, amount) in serde_json::from_value::<BTreeMap<String, String>>(given.allocatable.clone())? {
            let missing = if UNDECLARED.contains(&name.as_str()) { &amount } else { "0" };
            let all = class.resources.entry(name.clone()).or_insert_with(|| missing.to_owned());
            if *all != amount {
                // It is negative for a Node that has more than its provider declares.
                class.reserved.insert(name, format!("{}m", milli(all) - milli(&amount)));
            }
        }
        Ok(class)
    }

    /// Gives each machine GPUs, which the provider declares as `example.com/gpu` and a DRA driver publishes.
    #[must_use]
    pub fn with_gpus(mut self, count: u32, model: &str) -> Self {
        self.resources.insert(GPU.to_owned(), count.to_string());
        self.node_labels.insert(GPU_MODEL.to_owned(), model.to_owned());
        self
    }

    /// Limits how many volumes a machine attaches.
    #[must_use]
    pub fn with_attach_limit(mut self, volumes: u32) -> Self {
        self.node_labels.insert(ATTACH_LIMIT.to_owned(), volumes.to_string());
        self
    }

    /// The provider's records of this class, before any host exists.
    pub(crate) fn machines(&self) -> Result<Vec<Machine>> {
        let declared = self.resources.iter().map(|(name, amount)| (name.as_str(), amount.as_str()));
        let declared = declared.filter(|(name, _)| !UNDECLARED.contains(name));
        let resources = Resources::parse(declared, Rounding::Down)
            .map_err(|(name, error)| anyhow!("resources.{name} {error}"))?;
        let capacity_type = (1..=4)
            .filter_map(CapacityType::from_number)
            .find(|one| one.label() == Some(&self.capacity_type))
            .context("capacity_type must be bare-metal, reserved, on-demand or spot")?;
        let labels = self.labels.iter().filter(|(key, value)| {
            (key.as_str(), value.as_str()) != (OS, "linux") && *key != keys::INSTANCE_TYPE
        });
        let template = Machine {
            instance_type: self.labels.get(keys::INSTANCE_TYPE).unwrap_or(&self.name).as_str().into(),
            capacity_type,
            price: NanoDollars::from_dollars(self.price_per_hour).context("price_per_hour is not a price")?,
            interruption_probability: Probability::new(self.interruption_probability)
                .context("interruption_probability must be between 0 and 1")?,
            resources,
            ..Machine::new(MachineId::trusted(""), MachineState::Speculative)
        }
        .with_labels(labels.map(|(key, value)| (key.as_str().into(), value.as_str().into())).collect());
        let numbered = (0..self.count).zip(self.zones.iter().cycle()).map(|(number, zone)| Machine {
            id: MachineId::trusted(format!("{}/{number}", self.name)),
            zone: zone.as_str().into(),
            ..template.clone()
        });
        Ok(numbered.collect())
    }

    /// The Node that a host of this class registers, given the labels in its bootstrap data.
    pub(crate) fn node(&self, host: &str, zone: &str, bootstrap_labels: &Labels) -> Node {
        let mut labels = text_map(&[(OS, "linux"), ("kubernetes.io/arch", "amd64")]);
        labels.extend(
            bootstrap_labels
                .iter()
                .chain(&self.node_labels)
                .map(|(k, v)| (k.clone(), v.replace("{zone}", zone))),
        );
        labels.insert(HOSTNAME.to_owned(), node_name(host));
        let mut capacity = text_map(&[("pods", "110"), ("ephemeral-storage", "100Gi")]);
        capacity.extend(self.resources.clone());
        let allocatable = capacity.iter().map(|(name, amount)| {
            let left =
                self.reserved.get(name).map(|reserved| format!("{}m", milli(amount) - milli(reserved)));
            (name.clone(), Quantity(left.unwrap_or_else(|| amount.clone())))
        });
        let mut node = Node {
            spec: Some(NodeSpec {
                provider_id: Some(format!("sim:///region/{host}")),
                taints: Some(self.node_taints.clone()),
                ..NodeSpec::default()
            }),
            status: Some(NodeStatus { allocatable: Some(allocatable.collect()), ..NodeStatus::default() }),
            ..Node::default()
        };
        node.metadata.name = Some(node_name(host));
        node.metadata.labels = Some(labels);
        node
    }
}

pub(crate) fn node_name(host: &str) -> String {
    host.replacen("i-", "node-", 1)
}

pub(crate) fn text_map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
}
