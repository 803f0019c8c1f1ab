//! Writes the status of a CapacityPool, CapacityBuffer or ProvisioningRequest.

use std::collections::BTreeSet;
use std::sync::Mutex;

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::{PoolStatus, Reservation};
use kube::Api;
use kube::api::{ApiResource, DynamicObject, Patch, PatchParams};
use serde_json::json;

use super::optional::{CapacityBuffer, CapacityPool, ProvisioningRequest};
use crate::crd::OPERATOR;
use crate::observe::status_json;
use crate::shell::write::write_error;
use crate::shell::{Inner, lock};

#[derive(Default)]
pub(super) struct StatusWriter {
    /// The kinds whose missing permission has been logged.
    forbidden: Mutex<BTreeSet<&'static str>>,
}

impl StatusWriter {
    pub(super) async fn write(&self, inner: &Inner, object: &Reservation) -> Result<(), WriteError> {
        let (resource, effect) = match object.buffer {
            Some(_) => (ApiResource::erase::<CapacityBuffer>(&()), "CapacityBuffers get no status"),
            None => (ApiResource::erase::<ProvisioningRequest>(&()), "ProvisioningRequests are off"),
        };
        // The patch replaces all conditions, so the version protects those of other writers.
        let patch =
            json!({"metadata": {"resourceVersion": object.version}, "status": status_json(&object.status)});
        let api = Api::<DynamicObject>::namespaced_with(inner.client.clone(), &object.namespace, &resource);
        let result = api.patch_status(&object.name, &PatchParams::default(), &Patch::Merge(patch)).await;
        self.judge(result, (object.kind(), &resource), effect, "operator-reservations.yaml")
    }

    pub(super) async fn write_pool(
        &self,
        inner: &Inner,
        name: &str,
        status: &PoolStatus,
    ) -> Result<(), WriteError> {
        let resource = ApiResource::erase::<CapacityPool>(&());
        // Kubernetes 1.34 turns a map that an apply empties into null, which the schema refuses.
        let mut status = json!(status);
        status.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, value| *value != json!({})));
        // Unlike a merge, an apply removes the resources that the pool no longer has.
        let patch = json!({"apiVersion": resource.api_version, "kind": resource.kind, "status": status});
        let api = Api::<DynamicObject>::all_with(inner.client.clone(), &resource);
        let result =
            api.patch_status(name, &PatchParams::apply(OPERATOR).force(), &Patch::Apply(patch)).await;
        self.judge(result, ("CapacityPool", &resource), "CapacityPools get no status", "operator.yaml")
    }

    /// Reports a missing permission once, with its `effect` and the `file` that grants it.
    fn judge(
        &self,
        result: kube::Result<DynamicObject>,
        (kind, resource): (&'static str, &ApiResource),
        effect: &str,
        file: &str,
    ) -> Result<(), WriteError> {
        match result {
            Err(kube::Error::Api(status)) if status.code == 403 => match lock(&self.forbidden).insert(kind) {
                true => Err(WriteError::Other(format!(
                    "{effect}, because the operator cannot patch {}/status; apply deploy/rbac/{file}",
                    resource.plural
                ))),
                false => Ok(()),
            },
            result => result.map(|_| _ = lock(&self.forbidden).remove(kind)).map_err(write_error),
        }
    }
}
