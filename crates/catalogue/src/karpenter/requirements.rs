//! Karpenter's requirements on the labels of a node.

use std::fmt;

use bigfleet_types::{attributes, keys};
use serde_json::Value;

use super::{AKS_DOMAIN, AUTO_MODE_PREFIX, AWS_PREFIX, EBS_ZONE, GPU_PRESENT, text};
use crate::Entry;

/// Other keys, each with the one that Karpenter reads it as.
const RENAMED: [(&str, &str); 6] = [
    (EBS_ZONE, keys::ZONE),
    (keys::INSTANCE_TYPE_BETA, keys::INSTANCE_TYPE),
    (keys::ZONE_BETA, keys::ZONE),
    ("failure-domain.beta.kubernetes.io/region", keys::REGION),
    ("beta.kubernetes.io/os", "kubernetes.io/os"),
    ("beta.kubernetes.io/arch", "kubernetes.io/arch"),
];

/// A condition on one label.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Requirement {
    /// The label's key.
    pub key: String,
    /// `In`, `NotIn`, `Exists`, `DoesNotExist`, `Gt`, `Lt`, `Gte` or `Lte`.
    pub operator: String,
    /// Its operands.
    pub values: Vec<String>,
}

/// YAML reads `4` and `true` as other types than text.
fn scalar(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Requirement {
    /// An older key is replaced by the current one.
    #[must_use]
    pub fn new(key: &str, operator: &str, values: Vec<String>) -> Self {
        let key = RENAMED.iter().find(|(old, _)| *old == key).map_or(key, |(_, new)| new);
        Self { key: key.to_owned(), operator: operator.to_owned(), values }
    }

    /// Whether a node with this value of the label, or without the label, meets it.
    #[must_use]
    pub fn holds(&self, value: Option<&str>) -> bool {
        let is_listed = value.is_some_and(|value| self.values.iter().any(|own| own == value));
        let order = || Some(value?.parse::<i64>().ok()?.cmp(&self.values.first()?.parse().ok()?));
        match &*self.operator {
            "In" => is_listed,
            "NotIn" => !is_listed,
            "Exists" => value.is_some(),
            "DoesNotExist" => value.is_none(),
            "Gt" => order().is_some_and(|order| order.is_gt()),
            "Lt" => order().is_some_and(|order| order.is_lt()),
            "Gte" => order().is_some_and(|order| order.is_ge()),
            "Lte" => order().is_some_and(|order| order.is_le()),
            _ => false,
        }
    }

    /// Whether the instance type alone decides its label.
    #[must_use]
    pub fn is_on_type(&self) -> bool {
        let key = attributes::canonical(&self.key);
        let is_of_cloud =
            [AWS_PREFIX, AUTO_MODE_PREFIX, "karpenter.azure.com/sku-", "karpenter.kwok.sh/instance-"]
                .iter()
                .any(|prefix| key.strip_prefix(prefix).is_some_and(|name| name != "tenancy"));
        is_of_cloud || attributes::is_key(&key) || [keys::INSTANCE_TYPE, GPU_PRESENT].contains(&&*key)
    }

    /// Whether its label is the user's own, so that whoever creates a NodeClaim chooses the value.
    #[must_use]
    pub fn is_custom(&self) -> bool {
        let domain = self.key.split_once('/').map_or("", |(domain, _)| domain);
        let of_platform =
            ["kubernetes.io", "topology.kubernetes.io", "eks.amazonaws.com", "topology.k8s.aws", AKS_DOMAIN];
        !self.is_on_type()
            && !of_platform.contains(&domain)
            && !domain.starts_with("karpenter.")
            && self.key != "node.kubernetes.io/windows-build"
    }
}

impl fmt::Display for Requirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("{} {} {}", self.key, self.operator, self.values.join(", ")).trim_end())
    }
}

/// Conditions that must all hold.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Requirements(Vec<Requirement>);

impl Requirements {
    /// Reads a list of node selector requirements.
    #[must_use]
    pub fn new(list: &Value) -> Self {
        let read = |one: &Value| {
            let values = one["values"].as_array().into_iter().flatten().map(scalar).collect();
            Requirement::new(text(&one["key"]), text(&one["operator"]), values)
        };
        Self(list.as_array().into_iter().flatten().map(read).collect())
    }

    pub(super) fn with_labels(mut self, labels: &Value) -> Self {
        for (key, value) in labels.as_object().into_iter().flatten() {
            self.0.push(Requirement::new(key, "In", vec![scalar(value)]));
        }
        self
    }

    /// In the order in which they were written.
    pub fn iter(&self) -> impl Iterator<Item = &Requirement> {
        self.0.iter()
    }

    /// Whether those on one label hold for this value.
    #[must_use]
    pub fn allow(&self, key: &str, value: Option<&str>) -> bool {
        self.iter().filter(|one| one.key == key).all(|one| one.holds(value))
    }

    /// Whether those on the instance type hold.
    #[must_use]
    pub fn allow_type(&self, entry: &Entry) -> bool {
        self.iter().filter(|one| one.is_on_type()).all(|one| one.holds(entry.label(&one.key).as_deref()))
    }

    /// The entries for which those on the instance type hold.
    ///
    /// # Errors
    /// The first requirement that leaves no entry.
    pub fn select<'e>(
        &self,
        entries: impl Iterator<Item = &'e Entry>,
    ) -> Result<Vec<&'e Entry>, &Requirement> {
        let mut entries = Vec::from_iter(entries);
        for one in self.iter().filter(|one| one.is_on_type()) {
            entries.retain(|entry| one.holds(entry.label(&one.key).as_deref()));
            if entries.is_empty() {
                return Err(one);
            }
        }
        Ok(entries)
    }

    /// A value of a label that meets them all: the first that they name, if they name any.
    #[must_use]
    pub fn choose(&self, key: &str) -> Option<String> {
        let own = || self.iter().filter(|one| one.key == key);
        let named = own().filter(|one| one.operator == "In").flat_map(|one| one.values.iter().cloned());
        let bounds = own().filter_map(|one| one.values.first()?.parse::<i64>().ok());
        let near = bounds.flat_map(|bound| [0, 1, -1].map(|step| bound.saturating_add(step).to_string()));
        named.chain(near).chain(["any".to_owned()]).find(|value| self.allow(key, Some(value)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Catalogue;

    fn requirements(all: &[(&str, &str, Value)]) -> Requirements {
        let list = all
            .iter()
            .map(|(key, operator, values)| json!({"key": key, "operator": operator, "values": values}));
        Requirements::new(&list.collect())
    }

    #[test]
    fn types_are_selected_by_any_of_karpenters_labels() {
        let catalogue = Catalogue::ec2().unwrap();
        let large_gpus = requirements(&[
            ("karpenter.k8s.aws/instance-gpu-memory", "Gt", json!([40000])),
            ("karpenter.k8s.aws/instance-cpu", "Lte", json!(["4"])),
            ("karpenter.sh/capacity-type", "In", json!(["spot"])),
            ("example.com/team", "Exists", json!([])),
        ]);
        let selected = large_gpus.select(catalogue.types()).unwrap();
        assert_eq!(Vec::from_iter(selected.iter().map(|entry| &*entry.instance_type)), ["g6e.xlarge"]);
        let none = requirements(&[
            ("beta.kubernetes.io/arch", "In", json!(["arm64"])),
            ("karpenter.k8s.aws/instance-family", "In", json!(["c5"])),
        ]);
        assert_eq!(
            none.select(catalogue.types()).unwrap_err().to_string(),
            "karpenter.k8s.aws/instance-family In c5"
        );
    }

    #[test]
    fn the_labels_of_a_cloud_are_not_the_users_own() {
        let catalogue = Catalogue::ec2().unwrap();
        let gpus = requirements(&[(GPU_PRESENT, "In", json!(["true"])), (EBS_ZONE, "In", json!(["a"]))]);
        assert!(
            gpus.select(catalogue.types())
                .unwrap()
                .iter()
                .all(|one| one.instance_type.starts_with(['g', 'p']))
        );
        assert!(!gpus.allow(keys::ZONE, Some("b")) && !gpus.iter().any(Requirement::is_custom));
        let large = requirements(&[("kubernetes.azure.com/sku-cpu", "Gt", json!(["4"]))]);
        assert!(!large.allow_type(catalogue.get("m5.large").unwrap()));
        assert!(large.allow_type(catalogue.get("m5.2xlarge").unwrap()));
    }

    #[test]
    fn a_value_is_chosen_for_a_users_label() {
        let all = requirements(&[
            ("team", "In", json!(["a", "b"])),
            ("team", "NotIn", json!(["a"])),
            ("rack", "Gt", json!(["3"])),
            ("gone", "DoesNotExist", json!([])),
        ]);
        assert!(all.iter().all(Requirement::is_custom));
        assert_eq!(
            ["team", "rack", "gone"].map(|key| all.choose(key)),
            [Some("b".to_owned()), Some("4".to_owned()), None]
        );
    }
}
