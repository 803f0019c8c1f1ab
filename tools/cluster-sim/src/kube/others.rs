//! The kinds that are stored as JSON: Services, and those of drivers, pools and reservations. They are all in the default namespace.

use bigfleet_operator::placement::{FOLLOWED, PoolWrite};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, json};

use super::{Cluster, Kind};

const KINDS: [&str; 14] = [
    "PodGroup",
    "CSINode",
    "DeviceClass",
    "ResourceSlice",
    "ResourceClaim",
    "ResourceClaimTemplate",
    "DeviceTaintRule",
    "Service",
    "CapacityPool",
    "NodePool",
    "PriorityClass",
    "PodTemplate",
    "CapacityBuffer",
    "ProvisioningRequest",
];

/// The kind of this name, in any case.
pub(super) fn kind(name: &str) -> Option<&'static str> {
    KINDS.into_iter().find(|kind| kind.eq_ignore_ascii_case(name))
}

/// Whether an object's condition is true.
pub(crate) fn has_condition(object: &Value, kind: &str) -> bool {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|one| one["type"] == kind && one["status"] == "True")
}

impl Cluster {
    pub(crate) fn other(&self, kind: &str, name: &str) -> Option<&Value> {
        self.others.get(kind)?.get(name)
    }

    pub(crate) fn has_had(&self, kind: &str) -> bool {
        self.others.contains_key(kind)
    }

    pub(crate) fn others_of(&self, kind: &str) -> impl Iterator<Item = (&String, &Value)> + use<'_> {
        self.others.get(kind).into_iter().flatten()
    }

    /// Creates an object, or replaces its spec and annotations.
    pub(super) fn put_other(&mut self, kind: &'static str, mut object: Value) {
        let name = object["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        let mut meta = ObjectMeta { namespace: Some("default".to_owned()), ..ObjectMeta::default() };
        self.admit(&mut meta);
        let known = self.other(kind, &name).cloned().unwrap_or_else(|| json!({"metadata": meta}));
        for field in ["uid", "namespace", "creationTimestamp"] {
            object["metadata"][field] = known["metadata"][field].clone();
        }
        object["status"] = known["status"].clone();
        self.store_other(kind, name, object);
    }

    pub(crate) fn write_pool(&mut self, PoolWrite { name, before, after }: PoolWrite) {
        if self.other("CapacityPool", &name).map(|pool| &pool["spec"]) != before.as_ref() {
            return;
        }
        match after {
            Some((spec, followed)) => {
                let metadata = json!({"name": name, "annotations": {FOLLOWED: followed}});
                self.put_other(
                    "CapacityPool",
                    json!({"kind": "CapacityPool", "metadata": metadata, "spec": spec}),
                );
            }
            None => drop(self.delete_other("CapacityPool", &name)),
        }
    }

    pub(crate) fn set_status(&mut self, kind: &'static str, name: &str, status: Value) {
        if let Some(mut object) = self.other(kind, name).filter(|object| object["status"] != status).cloned()
        {
            object["status"] = status;
            self.store_other(kind, name.to_owned(), object);
        }
    }

    fn store_other(&mut self, kind: &'static str, name: String, mut object: Value) {
        self.serial += 1;
        object["metadata"]["resourceVersion"] = self.serial.to_string().into();
        self.changed(Kind::Other(kind), &name);
        self.retry_unschedulable();
        self.others.entry(kind).or_default().insert(name, object);
    }

    pub(super) fn delete_other(&mut self, kind: &'static str, name: &str) -> Option<Value> {
        let object = self.others.get_mut(kind)?.remove(name)?;
        self.deleted(Kind::Other(kind), &serde_json::from_value(object["metadata"].clone()).ok()?);
        Some(object)
    }
}
