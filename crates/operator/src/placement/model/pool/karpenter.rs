//! Converts Karpenter's NodePools.

use bigfleet_catalogue::karpenter::{EBS_ZONE, TENANCY};
use bigfleet_types::{attributes, keys};
use serde_json::{Map, Value, json};

use super::{implied_value, is_machine_key};

const UNCHANGED: [&str; 3] = ["weight", "replicas", "limits"];
/// Parts of the keys of labels and annotations that belong to the tools which manage the old object.
const OF_TOOLS: [&str; 5] = [
    "kubectl.kubernetes.io/",
    "helm.sh/",
    "argocd.argoproj.io/",
    "fluxcd.io/",
    "app.kubernetes.io/managed-by",
];
/// The annotation in which Karpenter 1.0 keeps the `kubelet` of a `v1beta1` NodePool.
const BETA_KUBELET: &str = "compatibility.karpenter.sh/v1beta1-kubelet-conversion";

/// A NodePool as a CapacityPool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conversion {
    /// The manifest.
    pub object: Value,
    /// What is dropped or behaves differently, each with its field.
    pub losses: Vec<String>,
    /// What is written differently, with the same effect.
    pub changes: Vec<String>,
    /// The name of its node class, which is the provider's matter in BigFleet.
    pub node_class: Option<String>,
    /// The labels that it selects by and that BigFleet does not derive, each after its field.
    underived: Vec<(String, String)>,
}

/// Whether BigFleet knows a label's value for machines whose provider does not declare it.
fn is_derived(key: &str) -> bool {
    attributes::is_key(key) || keys::OF_FIELDS.contains(&key) || implied_value(key).is_some()
}

/// YAML reads `4` and `true` as other types than text, and some manifests rely on a tool to quote them.
fn quote(value: &mut Value) {
    if value.is_number() || value.is_boolean() {
        *value = value.to_string().into();
    }
}

/// The reverse, for the fields that are numbers.
fn unquote(value: &mut Value) {
    if let Some(number) = value.as_str().and_then(|text| text.parse::<u32>().ok()) {
        *value = number.into();
    }
}

impl Conversion {
    /// Converts a NodePool of `karpenter.sh/v1` or `v1beta1`. [`super::CapacityPool::check`] tells whether the result is valid.
    #[must_use]
    pub fn of(node_pool: &Value) -> Self {
        Self::for_provider(node_pool, |_| false)
    }

    /// [`Self::of`] for a provider that is known to declare some labels.
    #[must_use]
    pub fn for_provider(node_pool: &Value, declares: impl Fn(&str) -> bool) -> Self {
        let (losses, changes, node_class, underived) = Default::default();
        let mut this = Self { object: Value::Null, losses, changes, node_class, underived };
        let mut old = this.members("spec", Some(node_pool["spec"].clone()));
        let mut spec = Map::from_iter(UNCHANGED.into_iter().filter_map(|field| old.remove_entry(field)));
        spec.values_mut().for_each(unquote);
        if let Some(limits) = spec.get_mut("limits").and_then(Value::as_object_mut) {
            limits.retain(|_, limit| !limit.is_null());
            limits.values_mut().for_each(quote);
        }
        let mut disruption = this.members("spec.disruption", old.remove("disruption"));
        let template = this.members("spec.template", old.remove("template"));
        spec.insert("template".to_owned(), this.template(template, disruption.remove("expireAfter")));
        spec.insert("disruption".to_owned(), this.disruption(disruption));
        this.drop_all("spec", &old);
        // Karpenter makes no difference between types if it has to keep a choice of them.
        let mut requirements = spec["template"]["spec"]["requirements"].as_array().into_iter().flatten();
        if requirements.all(|one| one["minValues"].is_null()) {
            this.or_default(&mut spec, ("spec", "accelerators"), "LastResort".into());
        }
        for (path, key) in this.underived.iter().filter(|(_, key)| !declares(key)) {
            this.losses.push(format!(
                "{path}: {key} is kept, but BigFleet does not derive it; unless the provider declares it, no machine has it"
            ));
        }
        let metadata = this.metadata(&node_pool["metadata"]);
        let kind = "CapacityPool";
        this.object = json!({"apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec});
        this
    }

    /// Restricts the pool to the machines of one node class.
    pub fn require_node_class(&mut self, name: &str) {
        if let Some(all) = self.object["spec"]["template"]["spec"]["requirements"].as_array_mut() {
            all.push(json!({"key": keys::NODE_CLASS, "operator": "In", "values": [name]}));
        }
        let key = keys::NODE_CLASS;
        self.changes.push(format!("{key} In {name} is required, so that the pool keeps its node class"));
    }

    /// The members of an object that are not null.
    fn members(&mut self, path: &str, value: Option<Value>) -> Map<String, Value> {
        match value {
            Some(Value::Object(members)) => {
                members.into_iter().filter(|(_, value)| !value.is_null()).collect()
            }
            None | Some(Value::Null) => Map::new(),
            Some(_) => {
                self.losses.push(format!("{path} is dropped, because it is no object"));
                Map::new()
            }
        }
    }

    fn metadata(&mut self, old: &Value) -> Value {
        let mut metadata = json!({"name": old["name"]});
        if !old["annotations"][BETA_KUBELET].is_null() {
            self.losses.push(format!(
                "the kubelet settings in {BETA_KUBELET} are dropped; put them in the bootstrap template"
            ));
        }
        for field in ["labels", "annotations"] {
            let all = self.members(&format!("metadata.{field}"), Some(old[field].clone()));
            let (dropped, mut own): (Map<_, _>, Map<_, _>) = all.into_iter().partition(|(key, _)| {
                key.trim_start_matches("compatibility.").starts_with("karpenter.sh/")
                    || OF_TOOLS.iter().any(|tool| key.contains(tool))
            });
            if !dropped.is_empty() {
                let keys = Vec::from_iter(dropped.keys().map(String::as_str)).join(", ");
                self.changes
                    .push(format!("metadata.{field} of the NodePool's own tools are left out: {keys}"));
            }
            own.values_mut().for_each(quote);
            if !own.is_empty() {
                metadata[field] = own.into();
            }
        }
        metadata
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
        let mut old_metadata = self.members("spec.template.metadata", old.remove("metadata"));
        let mut old_spec = self.members("spec.template.spec", old.remove("spec"));
        let mut metadata = Map::new();
        for field in ["labels", "annotations"] {
            let mut entries =
                self.members(&format!("spec.template.metadata.{field}"), old_metadata.remove(field));
            entries.values_mut().for_each(quote);
            entries.retain(|key, _| field != "labels" || self.keeps_label(key));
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
                } else if entry.remove("operator").is_some() {
                    self.changes.push(format!(
                        "spec.template.spec.{field}: operator is left out; only tolerations have one"
                    ));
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

    fn keeps_label(&mut self, key: &str) -> bool {
        let path = "spec.template.metadata.labels";
        if key == keys::POOL_KARPENTER {
            self.changes.push(format!("{path}: {key} is left out; every node has it, with its pool's name"));
            return false;
        }
        // A pool would select machines by it, and find none.
        if key.starts_with("karpenter.sh/") && !is_derived(key) {
            self.losses
                .push(format!("{path}: {key} is dropped, because its domain is reserved; use another key"));
            return false;
        }
        self.check_key(path, key);
        true
    }

    fn requirement(&mut self, requirement: &mut Map<String, Value>) {
        requirement.get_mut("minValues").into_iter().for_each(unquote);
        // A pool chooses the first value that a pod allows, and Karpenter prefers shared hardware.
        if requirement.get("key").is_some_and(|key| key == TENANCY)
            && let Some(Value::Array(values)) = requirement.get_mut("values")
        {
            values.sort_by_key(|value| value != "default");
        }
        let Some(Value::String(key)) = requirement.get_mut("key") else { return };
        let path = "spec.template.spec.requirements";
        if key == EBS_ZONE {
            keys::ZONE.clone_into(key);
            self.changes.push(format!("{path}: {EBS_ZONE} becomes {key}"));
        }
        self.check_key(path, key);
    }

    /// Records a label that one of Karpenter's providers knows for each machine, and BigFleet does not.
    fn check_key(&mut self, path: &str, key: &str) {
        let canonical = attributes::canonical(key);
        if is_machine_key(&canonical) && !is_derived(&canonical) {
            self.underived.push((path.to_owned(), key.to_owned()));
        }
    }

    fn disruption(&mut self, mut old: Map<String, Value>) -> Value {
        let kept = ["consolidationPolicy", "consolidateAfter", "budgets"];
        let mut new = Map::from_iter(kept.into_iter().filter_map(|field| old.remove_entry(field)));
        self.drop_all("spec.disruption", &old);
        match new.get_mut("consolidationPolicy") {
            Some(policy) if policy == "WhenUnderutilized" => {
                *policy = "WhenEmptyOrUnderutilized".into();
                self.changes.push("the consolidationPolicy WhenUnderutilized is now WhenEmptyOrUnderutilized".to_owned());
            }
            Some(policy) if policy == "Balanced" => self.changes.push(
                "the consolidationPolicy Balanced makes an eviction count three times as much; evictionCost sets another amount"
                    .to_owned(),
            ),
            _ => {}
        }
        self.or_default(&mut new, ("spec.disruption", "consolidateAfter"), "0s".into());
        self.or_default(&mut new, ("spec.disruption", "budgets"), json!([{"nodes": "10%"}]));
        self.or_default(&mut new, ("spec.disruption", "drift"), true.into());
        let budgets = new.get_mut("budgets").and_then(Value::as_array_mut).into_iter().flatten();
        for budget in budgets.filter_map(Value::as_object_mut) {
            budget.retain(|_, value| !value.is_null());
            quote(budget.entry("nodes").or_insert("10%".into()));
        }
        new.into()
    }
}
