//! DRA claims. An export knows how many devices of each class a machine has but not their attributes, so a claim becomes
//! a request for its class's resource.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_input::Refused;
use bigfleet_operator::placement::{DeviceClaim, Observation};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use crate::objects;
use crate::workload::CLAIMS_DEVICES;

#[derive(Debug, Default)]
pub(super) struct Devices {
    /// By the name of the class.
    resources: BTreeMap<String, Option<String>>,
    /// By kind, then namespace and name.
    claims: BTreeMap<(&'static str, (String, String)), DeviceClaim>,
}

impl Devices {
    pub(super) fn add(&mut self, object: Observation) {
        match object {
            Observation::DeviceClass(name, Some(class)) => {
                drop(self.resources.insert(name, class.extended_resource.or(class.declared_resource)))
            }
            Observation::DeviceClaim(name, Some(claim)) => {
                drop(self.claims.insert(("ResourceClaim", name), claim))
            }
            Observation::DeviceClaimTemplate(name, Some(claim)) => {
                drop(self.claims.insert(("ResourceClaimTemplate", name), claim))
            }
            _ => {}
        }
    }

    /// Replaces a pod's claims by requests.
    pub(super) fn admit(&self, pod: &mut Pod, notes: &mut BTreeSet<String>) -> Result<(), Refused> {
        let Pod { metadata, spec: Some(spec), .. } = pod else { return Ok(()) };
        let unknown = |kind, name: &str| {
            let reason = format!(
                "{} is not known here; add that object to the manifest",
                objects::display(kind, Some(name))
            );
            Refused::at("resourceClaims", reason).within("spec")
        };
        let mut counts = BTreeMap::<String, u64>::new();
        for source in spec.resource_claims.take().into_iter().flatten() {
            let (kind, name) = match source.resource_claim_name {
                Some(name) => ("ResourceClaim", name),
                None => ("ResourceClaimTemplate", source.resource_claim_template_name.unwrap_or_default()),
            };
            let claim = self
                .claims
                .get(&(kind, (objects::namespace(metadata).to_owned(), name.clone())))
                .ok_or_else(|| unknown(kind, &name))?;
            notes.extend(claim.unsupported.map(|feature| {
                format!("its claim uses {feature}, so a real operator requests no machine for it")
            }));
            for request in claim.requests.iter().filter_map(|alternatives| alternatives.first()) {
                let resource = self
                    .resources
                    .get(&request.class)
                    .ok_or_else(|| unknown("DeviceClass", &request.class))?;
                let resource = resource
                    .clone()
                    .unwrap_or_else(|| format!("deviceclass.resource.kubernetes.io/{}", request.class));
                *counts.entry(resource).or_default() += u64::from(request.count.unwrap_or(1));
            }
        }
        for (resource, count) in counts {
            notes.insert(format!(
                "each pod's claims count as {} on a new machine; device selectors are not evaluated",
                objects::display(&count.to_string(), Some(&resource))
            ));
            spec.overhead.get_or_insert_default().insert(resource, Quantity(count.to_string()));
            metadata.labels.get_or_insert_default().insert(CLAIMS_DEVICES.to_owned(), String::new());
        }
        Ok(())
    }
}
