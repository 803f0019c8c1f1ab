//! A CapacityPool: which machines a cluster may use, and how they appear as Nodes.

mod admission;
pub(crate) mod karpenter;
mod parse;

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{UnixNanos, attributes, keys, pool, provider};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::matching::{Taint, holds};
use super::objects::{Labels, PodSpec};
use super::policy::DisruptionPolicy;
use super::reason::Reason;
use crate::node_annotations::parse_time;
use crate::node_labels::KUBELET_LABELS;
use crate::objects::NodeCondition;

/// The label that tells which version of its pool's template a node has.
pub(crate) const REVISION: &str = "bigfleet.lucy.sh/pool-revision";

/// The annotation of a CapacityPool that follows a NodePool. It has the spec, in JSON, that the NodePool last converted to.
/// What differs from that was set by a user.
pub const FOLLOWED: &str = "bigfleet.lucy.sh/node-pool-spec";

/// Reads a machine's label or attribute.
type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// A CapacityPool as it is stored.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CapacityPool {
    /// Its name.
    pub name: String,
    /// Its status.
    pub status: PoolStatus,
    pub(crate) generation: i64,
    created: UnixNanos,
    /// In JSON.
    pub(crate) spec: String,
    /// The value of [`FOLLOWED`].
    pub(crate) followed: Option<String>,
}

/// The status of a CapacityPool.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PoolStatus {
    pub(crate) observed_generation: i64,
    pub(crate) nodes: usize,
    pub(crate) drifted_nodes: usize,
    pub(crate) resources: Labels,
    pub(crate) limits: String,
    pub(crate) dollars_per_hour: String,
    pub(crate) conditions: Vec<PoolCondition>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PoolCondition {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) status: String,
    pub(crate) reason: String,
    pub(crate) message: String,
    pub(crate) last_transition_time: String,
}

impl CapacityPool {
    /// Reads an object. An invalid spec is kept, and [`Self::check`] says what is wrong with it.
    #[must_use]
    pub fn new(object: &Value) -> Self {
        let meta = &object["metadata"];
        Self {
            name: meta["name"].as_str().unwrap_or_default().to_owned(),
            status: PoolStatus::deserialize(&object["status"]).unwrap_or_default(),
            generation: meta["generation"].as_i64().unwrap_or(0),
            created: meta["creationTimestamp"].as_str().and_then(parse_time).unwrap_or_default(),
            spec: object["spec"].to_string(),
            followed: meta["annotations"][FOLLOWED].as_str().map(str::to_owned),
        }
    }

    /// # Errors
    /// The pool is invalid. The message names the field.
    pub fn check(&self) -> Result<(), String> {
        Pool::parse(self, &DisruptionPolicy::default()).map(drop)
    }

    /// For each pod, why the pool's taints, labels or requirements keep it out, if they do. No machines are consulted.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn rejections<'p>(
        &self,
        pods: impl IntoIterator<Item = &'p PodSpec>,
    ) -> Result<Vec<Option<String>>, String> {
        self.rejections_given(pods, false)
    }

    /// [`Self::rejections`] for machines that have all of a cloud's labels if `has_cloud_labels`, as Karpenter's do.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn rejections_given<'p>(
        &self,
        pods: impl IntoIterator<Item = &'p PodSpec>,
        has_cloud_labels: bool,
    ) -> Result<Vec<Option<String>>, String> {
        let pool = Pool::parse(self, &DisruptionPolicy::default())?;
        Ok(pods.into_iter().map(|pod| pool.admits(pod, has_cloud_labels).err()).collect())
    }

    /// A test of machines against the pool's requirements. It is given a function that reads a machine's label or
    /// attribute by BigFleet's key; a requirement on a key for which that returns `None` is skipped.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn machine_filter(&self) -> Result<impl Fn(Lookup<'_>) -> bool + use<>, String> {
        let Pool { requirements, .. } = Pool::parse(self, &DisruptionPolicy::default())?;
        Ok(move |value: Lookup<'_>| {
            requirements.iter().all(|one| value(&one.key).is_none_or(|value| holds(one, Some(&value))))
        })
    }

    /// The pool's requirements on machines, with BigFleet's keys.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn requirements(&self) -> Result<Vec<PoolRequirement>, String> {
        Ok(Pool::parse(self, &DisruptionPolicy::default())?
            .requirements
            .into_iter()
            .map(PoolRequirement)
            .collect())
    }

    /// The fewest nodes that the pool keeps.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn min_nodes(&self) -> Result<usize, String> {
        Pool::parse(self, &DisruptionPolicy::default()).map(|pool| pool.min_nodes)
    }

    /// Whether pods are moved to lower the cost of the pool's nodes.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn is_consolidated(&self) -> Result<bool, String> {
        let Pool { is_static, policy, .. } = Pool::parse(self, &DisruptionPolicy::default())?;
        Ok(!is_static
            && !policy.consolidation.only_empty
            && policy.consolidation.after != Some(Duration::MAX)
            && !policy.never_allows(Reason::Underused))
    }

    /// Whether its empty nodes are removed.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn removes_empty_nodes(&self) -> Result<bool, String> {
        let Pool { is_static, policy, .. } = Pool::parse(self, &DisruptionPolicy::default())?;
        Ok(!is_static
            && policy.consolidation.after != Some(Duration::MAX)
            && !policy.never_allows(Reason::Empty))
    }

    /// Its spec as it is stored.
    #[must_use]
    pub fn spec(&self) -> Value {
        serde_json::from_str(&self.spec).unwrap_or_default()
    }

    /// The same object with another spec in JSON.
    pub(crate) fn with_spec(&self, spec: &str) -> Self {
        Self { spec: spec.to_owned(), ..self.clone() }
    }

    /// Whether nothing but the status differs.
    pub(crate) fn has_spec_of(&self, other: &Self) -> bool {
        (&self.spec, self.created, &self.followed) == (&other.spec, other.created, &other.followed)
    }
}

/// One requirement of a pool. It is displayed as in a label selector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolRequirement(NodeCondition);

impl PoolRequirement {
    /// The label or attribute.
    #[must_use]
    pub fn key(&self) -> &str {
        &self.0.key
    }

    /// Whether a machine with this value meets it; `None` for a machine without the label.
    #[must_use]
    pub fn is_met_by(&self, value: Option<&str>) -> bool {
        holds(&self.0, value)
    }
}

impl std::fmt::Display for PoolRequirement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&describe(&self.0))
    }
}

/// Which pods get a machine with an accelerator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Accelerators {
    #[default]
    Always,
    /// Those that ask for one.
    OnRequest,
    /// Those for which no other machine can be had. The same applies to metal types.
    LastResort,
}

/// The attribute that tells metal types from others.
pub(crate) const SIZE: &str = "bigfleet.lucy.sh/instance-size";

/// A valid pool.
#[derive(Debug, Clone, Default)]
pub(crate) struct Pool {
    pub(crate) name: Arc<str>,
    pub(crate) created: UnixNanos,
    pub(crate) weight: i64,
    /// With those that name the pool.
    pub(crate) labels: Labels,
    pub(crate) annotations: Labels,
    pub(crate) taints: Vec<Taint>,
    pub(crate) startup_taints: Vec<Taint>,
    /// With BigFleet's keys for attributes, and without `Gte` and `Lte`.
    pub(crate) requirements: Vec<NodeCondition>,
    /// How many values of a label the machines for a pod must have among them.
    pub(crate) min_values: Vec<(String, usize)>,
    pub(crate) limits: Vec<pool::Limit>,
    pub(crate) min_nodes: usize,
    /// It has `replicas`, so pods add no machine to it.
    pub(crate) is_static: bool,
    pub(crate) accelerators: Accelerators,
    pub(crate) policy: DisruptionPolicy,
    /// Changes with everything that the template puts on a Node.
    pub(crate) revision: String,
}

/// The value that a machine without the label is taken to have.
pub(crate) fn implied_value(key: &str) -> Option<&'static str> {
    let usual = KUBELET_LABELS.iter().find(|(known, _)| *known == key).map(|(_, usual)| *usual);
    usual.or((key == keys::PROVIDER).then_some(provider::DEFAULT))
}

/// Whether a label describes the machine itself, so that no pool can choose its value.
pub(crate) fn is_machine_key(key: &str) -> bool {
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_under =
        |parent: &str| domain.strip_suffix(parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    let of_clouds = ["k8s.aws", "karpenter.sh", "bigfleet.lucy.sh"];
    of_clouds.into_iter().any(is_under)
        || domain.starts_with("karpenter.")
        || key.starts_with("eks.amazonaws.com/instance-")
        || key.starts_with("kubernetes.azure.com/sku-")
        || ["topology.kubernetes.io", "beta.kubernetes.io", "failure-domain.beta.kubernetes.io"]
            .contains(&domain)
        || [keys::INSTANCE_TYPE, keys::HOSTNAME, "node.kubernetes.io/windows-build"].contains(&key)
        || implied_value(key).is_some()
}

/// A condition with BigFleet's key, if it is on an attribute.
pub(crate) fn canonical(one: &NodeCondition) -> NodeCondition {
    NodeCondition { key: attributes::canonical(&one.key).into_owned(), ..one.clone() }
}

/// A condition as a label selector has it.
pub(crate) fn describe(one: &NodeCondition) -> String {
    format!("{} {} {}", one.key, one.operator, one.values.join(", ")).trim_end().to_owned()
}

/// A value that meets all of these conditions on one label; `Some(None)` if its absence does and no value is named.
pub(crate) fn choose_value(conditions: &[&NodeCondition]) -> Option<Option<String>> {
    let named =
        conditions.iter().filter(|one| one.operator == "In").flat_map(|one| one.values.iter().cloned());
    let beyond = conditions.iter().filter_map(|one| {
        let step = [("Gt", 1), ("Lt", -1)].into_iter().find(|(operator, _)| *operator == one.operator)?.1;
        Some(one.values.first()?.parse::<i64>().ok()?.checked_add(step)?.to_string())
    });
    let mut candidates = named.chain(beyond).map(Some).chain([None, Some("any".to_owned())]);
    candidates.find(|value| conditions.iter().all(|one| holds(one, value.as_deref())))
}
