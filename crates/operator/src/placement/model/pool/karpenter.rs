//! Converts Karpenter's NodePools.

use bigfleet_types::{Quantity, attributes, keys};
use serde_json::{Map, Value, json};

use super::{CapacityPool, implied_value, is_machine_key};

const UNCHANGED: [&str; 3] = ["weight", "replicas", "limits"];

/// A NodePool as a CapacityPool.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Conversion {
    /// The manifest.
    pub object: Value,
    /// What is dropped or behaves differently, each with its field.
    pub losses: Vec<String>,
    /// What is written differently, with the same effect.
    pub changes: Vec<String>,
    /// The name of its node class, which is the provider's matter in BigFleet.
    pub node_class: Option<String>,
}

/// Removes the members of an object, or returns none for anything else. Null members count as absent.
fn members(value: Option<Value>) -> Map<String, Value> {
    let Some(Value::Object(mut members)) = value else { return Map::new() };
    members.retain(|_, value| !value.is_null());
    members
}

/// YAML reads `4` and `true` as other types than text, and some manifests rely on a tool to quote them.
fn quote(value: &mut Value) {
    if value.is_number() || value.is_boolean() {
        *value = value.to_string().into();
    }
}

impl Conversion {
    /// Converts a NodePool of `karpenter.sh/v1` or `v1beta1`. [`CapacityPool::check`] tells whether the result is valid.
    #[must_use]
    pub fn of(node_pool: &Value) -> Self {
        let (losses, changes, node_class) = Default::default();
        let mut this = Self { object: Value::Null, losses, changes, node_class };
        let mut old = members(Some(node_pool["spec"].clone()));
        let mut spec = Map::from_iter(UNCHANGED.into_iter().filter_map(|field| old.remove_entry(field)));
        spec.get_mut("limits")
            .and_then(Value::as_object_mut)
            .into_iter()
            .flatten()
            .for_each(|(_, limit)| quote(limit));
        let mut disruption = members(old.remove("disruption"));
        let template = this.template(members(old.remove("template")), disruption.remove("expireAfter"));
        spec.insert("template".to_owned(), template);
        spec.insert("disruption".to_owned(), this.disruption(disruption));
        this.drop_all("spec", &old);
        let mut metadata = json!({"name": node_pool["metadata"]["name"]});
        for field in ["labels", "annotations"] {
            let mut own = members(Some(node_pool["metadata"][field].clone()));
            // These belong to the tools that manage the old object.
            let tools =
                ["karpenter.sh/", "kubectl.kubernetes.io/", "helm.sh/", "argocd.argoproj.io/", "fluxcd.io/"];
            own.retain(|key, _| {
                !tools.iter().any(|tool| key.contains(tool)) && key != "app.kubernetes.io/managed-by"
            });
            if !own.is_empty() {
                metadata[field] = own.into();
            }
        }
        let kind = "CapacityPool";
        this.object = json!({"apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec});
        this
    }

    fn drop_all(&mut self, path: &str, rest: &Map<String, Value>) {
        self.losses.extend(rest.keys().map(|field| match &**field {
            "kubelet" => format!("{path}.kubelet is dropped; put these settings in the bootstrap template"),
            _ => format!("{path}.{field} is dropped, because a pool has no such field"),
        }));
    }

    /// Writes Karpenter's default for a field that is absent, because BigFleet's differs.
    fn or_default(&mut self, object: &mut Map<String, Value>, (path, field): (&str, &str), default: Value) {
        if !object.contains_key(field) {
            self.changes.push(format!("{path}.{field} is set to Karpenter's default, {default}"));
            object.insert(field.to_owned(), default);
        }
    }

    fn template(&mut self, mut old: Map<String, Value>, beta_expiry: Option<Value>) -> Value {
        let (mut old_metadata, mut old_spec) = (members(old.remove("metadata")), members(old.remove("spec")));
        let mut metadata = Map::new();
        for field in ["labels", "annotations"] {
            let mut entries = members(old_metadata.remove(field));
            entries.values_mut().for_each(quote);
            if entries.remove(keys::POOL_KARPENTER).is_some() {
                self.losses.push(format!("the label {} is the pool's name", keys::POOL_KARPENTER));
            }
            metadata.extend((!entries.is_empty()).then(|| (field.to_owned(), entries.into())));
        }
        let kept = ["requirements", "taints", "startupTaints", "expireAfter", "terminationGracePeriod"];
        let mut spec = Map::from_iter(kept.into_iter().filter_map(|field| old_spec.remove_entry(field)));
        if let Some(expiry) = beta_expiry {
            self.changes.push("spec.disruption.expireAfter moves to spec.template.spec".to_owned());
            spec.entry("expireAfter").or_insert(expiry);
        }
        self.or_default(&mut spec, ("spec.template.spec", "expireAfter"), "720h".into());
        for (field, list) in spec.iter_mut().filter_map(|(field, value)| Some((field, value.as_array_mut()?)))
        {
            for entry in list.iter_mut().filter_map(Value::as_object_mut) {
                entry.retain(|name, value| !value.is_null() && name != "timeAdded");
                entry.get_mut("value").into_iter().for_each(quote);
                entry.get_mut("values").and_then(Value::as_array_mut).into_iter().flatten().for_each(quote);
                if field == "requirements" {
                    self.requirement(entry);
                }
            }
        }
        self.node_class =
            old_spec.remove("nodeClassRef").and_then(|class| Some(class["name"].as_str()?.to_owned()));
        old_metadata.remove("creationTimestamp");
        old_spec.retain(|_, value| value.as_object().is_none_or(|members| !members.is_empty()));
        for (path, rest) in [("", &old), (".metadata", &old_metadata), (".spec", &old_spec)] {
            self.drop_all(&format!("spec.template{path}"), rest);
        }
        if metadata.is_empty() { json!({"spec": spec}) } else { json!({"metadata": metadata, "spec": spec}) }
    }

    fn requirement(&mut self, requirement: &Map<String, Value>) {
        let key = attributes::canonical(requirement.get("key").and_then(Value::as_str).unwrap_or_default());
        let is_known =
            attributes::is_key(&key) || keys::OF_FIELDS.contains(&&*key) || implied_value(&key).is_some();
        if is_machine_key(&key) && !is_known {
            self.losses.push(format!(
                "the requirement on {key} is kept, but BigFleet does not derive that label; the provider must declare it"
            ));
        }
    }

    fn disruption(&mut self, mut old: Map<String, Value>) -> Value {
        let kept = ["consolidationPolicy", "consolidateAfter", "budgets"];
        let mut new = Map::from_iter(kept.into_iter().filter_map(|field| old.remove_entry(field)));
        self.drop_all("spec.disruption", &old);
        match new.get_mut("consolidationPolicy") {
            Some(policy) if policy == "WhenUnderutilized" => {
                *policy = "WhenEmptyOrUnderutilized".into();
                self.changes.push("the policy WhenUnderutilized is now called WhenEmptyOrUnderutilized".to_owned());
            }
            Some(policy) if policy == "Balanced" => self.losses.push(
                "the policy Balanced acts as WhenEmptyOrUnderutilized; evictionCost weighs evictions against savings"
                    .to_owned(),
            ),
            _ => {}
        }
        self.or_default(&mut new, ("spec.disruption", "consolidateAfter"), "0s".into());
        self.or_default(&mut new, ("spec.disruption", "budgets"), json!([{"nodes": "10%"}]));
        self.or_default(&mut new, ("spec.disruption", "drift"), true.into());
        let budgets = new.get_mut("budgets").and_then(Value::as_array_mut).into_iter().flatten();
        budgets.filter_map(|budget| budget.get_mut("nodes")).for_each(quote);
        new.into()
    }
}

impl CapacityPool {
    /// The pool by which one of Karpenter's NodePools buys machines for pods; `None` while it buys none, because it is
    /// static, not Ready, being deleted or at a limit.
    #[must_use]
    pub fn of_node_pool(node_pool: &Value) -> Option<Self> {
        let amount = |value: &Value| {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            Quantity::parse(&text).map_or(0, Quantity::nano)
        };
        let mut limits = node_pool["spec"]["limits"].as_object().into_iter().flatten();
        // A limit of zero on a device only forbids those devices.
        let is_full = limits.any(|(name, limit)| {
            !name.contains('/') && amount(&node_pool["status"]["resources"][name]) >= amount(limit)
        });
        let mut conditions = node_pool["status"]["conditions"].as_array().into_iter().flatten();
        let is_off = conditions.any(|one| one["type"] == "Ready" && one["status"] == "False")
            || !(node_pool["spec"]["replicas"].is_null()
                && node_pool["metadata"]["deletionTimestamp"].is_null());
        let template = Conversion::of(node_pool).object["spec"]["template"].take();
        let object =
            json!({"metadata": {"name": node_pool["metadata"]["name"]}, "spec": {"template": template}});
        (!is_full && !is_off).then(|| Self::new(&object))
    }
}
