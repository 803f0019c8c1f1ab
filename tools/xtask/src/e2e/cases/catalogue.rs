//! Machine classes: the properties that the provider declares, and those that only the kubelets know.

use anyhow::{Context, Result};
use bigfleet_types::Quantity;
use serde_json::{Map, Value, json};

/// One `# fleet:` line.
#[derive(Debug, Clone)]
pub(super) struct Class {
    /// A class of `bigfleet provider fakecloud --archetypes`.
    pub(super) declared: Value,
    /// The taints that its kubelets register with.
    pub(super) taints: Vec<Value>,
    /// The declared resources minus the kubelet's reservations.
    pub(super) allocatable: Value,
    /// The `spec` of its CSINode and of its ResourceSlice, without the names of the node.
    pub(super) csi_node: Option<Value>,
    pub(super) slice: Option<Value>,
}

impl Class {
    /// Twelve on-demand slots of 8 CPUs in zone-a at $0.40 an hour, except for the fields in `given`.
    pub(super) fn new(given: &Value) -> Result<Self> {
        let mut declared = json!({
            "name": "m", "count": 12, "zones": ["zone-a"], "capacity_type": "on-demand", "price_per_hour": 0.4,
            "resources": {"cpu": "8", "memory": "32Gi", "pods": "110"},
        });
        let (mut taints, mut reserved) = (Vec::new(), Map::new());
        for (key, value) in given.as_object().context("a class must be a JSON object")? {
            match key.as_str() {
                "node_taints" => taints.clone_from(value.as_array().context("node_taints must be a list")?),
                "kubelet_reserved" => {
                    reserved.clone_from(value.as_object().context("kubelet_reserved must be an object")?);
                }
                "attach_limit" | "gpu_model" => {}
                _ => declared[key] = value.clone(),
            }
        }
        if declared["instance_type"].is_null() {
            declared["instance_type"] = declared["name"].clone();
        }
        let mut allocatable = declared["resources"].clone();
        for (resource, amount) in &reserved {
            let declared = nano(&allocatable[resource]).with_context(|| format!("resources.{resource}"))?;
            let reserved = nano(amount).with_context(|| format!("kubelet_reserved.{resource}"))?;
            allocatable[resource] = format!("{}m", (declared - reserved).max(0) / 1_000_000).into();
        }
        // The kubelet's default, whether or not the provider declares it.
        if allocatable["pods"].is_null() {
            allocatable["pods"] = "110".into();
        }
        let csi_node = given.get("attach_limit").map(|limit| json!({"drivers": [{"name": "disk.example", "nodeID": "host", "allocatable": {"count": limit}}]}));
        let mut slice = None;
        if let Some(model) = given.get("gpu_model") {
            let gpus = allocatable.as_object_mut().and_then(|all| all.remove("example.com/gpu"));
            let count = nano(&gpus.context("gpu_model needs the resource example.com/gpu")?)? / 1_000_000_000;
            let device =
                |at| json!({"name": format!("gpu-{at}"), "attributes": {"model": {"string": model}}});
            slice = Some(json!({"driver": "gpu.example", "devices": Vec::from_iter((0..count).map(device))}));
        }
        Ok(Self { declared, taints, allocatable, csi_node, slice })
    }

    /// The hourly price in dollars.
    pub(super) fn price(&self) -> f64 {
        self.declared["price_per_hour"].as_f64().unwrap_or(0.0)
    }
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
}
