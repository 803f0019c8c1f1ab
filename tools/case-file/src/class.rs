//! Machine classes: the properties that the provider declares, and those that only the kubelets know.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use bigfleet_types::Quantity;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

/// One `# fleet:` line.
#[derive(Debug, Clone)]
pub struct Class {
    /// A class of `bigfleet provider fakecloud --archetypes`.
    pub declared: Value,
    /// The taints that its kubelets register with.
    pub taints: Vec<Value>,
    /// The labels that its kubelets add. `{zone}` in a value stands for the machine's zone.
    pub labels: BTreeMap<String, String>,
    /// The resources that its Nodes offer to pods.
    pub allocatable: Value,
    /// How many volumes of the driver `disk.example` a node takes.
    pub attach_limit: Option<u64>,
    /// The model under which a DRA driver publishes its `example.com/gpu`.
    pub gpu_model: Option<String>,
}

impl Class {
    /// Twelve on-demand slots of 8 CPUs in zone-a at $0.40 an hour, except for the fields in `given`.
    ///
    /// # Errors
    /// A field that describes the kubelets has the wrong type, or reserves a resource that the class lacks.
    pub fn new(given: &Value) -> Result<Self> {
        let mut given = given.as_object().context("a class must be a JSON object")?.clone();
        let taints = take(&mut given, "node_taints")?;
        let mut labels: BTreeMap<String, String> = take(&mut given, "node_labels")?;
        labels
            .extend(take::<Option<String>>(&mut given, "zone_label")?.map(|key| (key, "{zone}".to_owned())));
        let actual: Map<String, Value> = take(&mut given, "node_resources")?;
        let mut reserved: Map<String, Value> = take(&mut given, "kubelet_reserved")?;
        // The key of the simulator's generated files.
        reserved.append(&mut take(&mut given, "reserved")?);
        let (attach_limit, gpu_model) = (take(&mut given, "attach_limit")?, take(&mut given, "gpu_model")?);

        let mut declared = json!({
            "name": "m", "count": 12, "zones": ["zone-a"], "capacity_type": "on-demand", "price_per_hour": 0.4,
            "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"},
        });
        given.into_iter().for_each(|(key, value)| declared[key] = value);
        if declared["instance_type"].is_null() {
            declared["instance_type"] = declared["name"].clone();
        }
        let mut allocatable =
            declared["resources"].as_object().context("resources must be an object")?.clone();
        allocatable.extend(actual);
        // The kubelet's default, whether or not the provider declares it.
        allocatable.entry("pods").or_insert_with(|| "110".into());
        let mut allocatable = Value::from(allocatable);
        for (resource, amount) in &reserved {
            let all = nano(&allocatable[resource]).with_context(|| format!("resources.{resource}"))?;
            let reserved = nano(amount).with_context(|| format!("kubelet_reserved.{resource}"))?;
            allocatable[resource] = format!("{}m", (all - reserved).max(0) / 1_000_000).into();
        }
        Ok(Self { declared, taints, labels, allocatable, attach_limit, gpu_model })
    }

    /// The hourly price in dollars.
    #[must_use]
    pub fn price(&self) -> f64 {
        self.declared["price_per_hour"].as_f64().unwrap_or(0.0)
    }
}

/// Removes a field that the provider must not see.
fn take<T: DeserializeOwned + Default>(fields: &mut Map<String, Value>, key: &'static str) -> Result<T> {
    fields.remove(key).map_or_else(|| Ok(T::default()), serde_json::from_value).context(key)
}

fn nano(amount: &Value) -> Result<i128> {
    Ok(Quantity::parse(amount.as_str().context("expected a quantity in quotes")?)?.nano())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_provider_is_not_told_what_only_kubelets_know() {
        let given = json!({"name": "x", "kubelet_reserved": {"cpu": "500m"}, "node_taints": [{"key": "k"}]});
        let class = Class::new(&given).unwrap();
        assert_eq!(class.allocatable, json!({"cpu": "7500m", "memory": "32Gi", "pods": "110"}));
        assert_eq!(class.taints, [json!({"key": "k"})]);
        assert_eq!(
            (&class.declared["instance_type"], &class.declared["resources"]["cpu"]),
            (&json!("x"), &json!("8"))
        );
        assert!(class.declared["node_taints"].is_null() && class.declared["kubelet_reserved"].is_null());
        assert!(Class::new(&json!({"kubelet_reserved": {"gpu": "1"}})).is_err());
    }

    #[test]
    fn nodes_may_report_other_resources_and_a_label_for_their_zone() {
        let class =
            Class::new(&json!({"node_resources": {"cpu": "6"}, "zone_label": "disk.example/zone"})).unwrap();
        assert_eq!([&class.declared["resources"]["cpu"], &class.allocatable["cpu"]], ["8", "6"]);
        assert_eq!(class.labels["disk.example/zone"], "{zone}");
        assert!(class.declared["node_resources"].is_null() && class.declared["zone_label"].is_null());
        assert_eq!(Class::new(&json!({"zone_label": 1})).unwrap_err().to_string(), "zone_label");
    }
}
