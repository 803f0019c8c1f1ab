//! Writes the status of a CapacityBuffer or ProvisioningRequest.

use std::collections::BTreeSet;
use std::sync::Mutex;

use bigfleet_operator::io::WriteError;
use bigfleet_operator::placement::Reservation;
use kube::Api;
use kube::api::{ApiResource, DynamicObject, Patch, PatchParams};
use serde_json::json;

use super::optional::{CapacityBuffer, ProvisioningRequest};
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
        match api.patch_status(&object.name, &PatchParams::default(), &Patch::Merge(patch)).await {
            Err(kube::Error::Api(status)) if status.code == 403 => {
                match lock(&self.forbidden).insert(object.kind()) {
                    true => Err(WriteError::Other(format!(
                        "{effect}, because the operator cannot patch {}/status; apply deploy/rbac/operator-reservations.yaml",
                        resource.plural
                    ))),
                    false => Ok(()),
                }
            }
            result => result.map(|_| _ = lock(&self.forbidden).remove(object.kind())).map_err(write_error),
        }
    }
}
