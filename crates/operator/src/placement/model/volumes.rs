//! Derives node constraints from a pod's volumes.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::placement::ATTACHABLE_VOLUMES;
use bigfleet_types::{ResourceName, Resources, keys};

use super::objects::{Claim, PodSpec, StorageClass, Volume};
use crate::objects::NodeTerm;

/// A claim's namespace and name.
pub(crate) type ClaimName = (String, String);

/// Indexes of the claims whose data must be kept.
#[derive(Debug, Default)]
pub(crate) struct LocalVolumes {
    /// By the name of their volume.
    pub(super) claims: BTreeMap<String, BTreeSet<ClaimName>>,
    /// By key and value: those whose volume may be on a node with that mark.
    pub(super) by_mark: BTreeMap<String, BTreeMap<String, BTreeSet<ClaimName>>>,
}

/// Claims, volumes and storage classes.
#[derive(Debug, Default)]
pub(crate) struct Storage {
    pub(crate) claims: BTreeMap<ClaimName, Claim>,
    pub(super) volumes: BTreeMap<String, Volume>,
    pub(super) local: LocalVolumes,
    pub(crate) classes: BTreeMap<String, StorageClass>,
    /// By node and CSI driver: how many volumes can be attached.
    pub(crate) attach_limits: BTreeMap<String, BTreeMap<String, u32>>,
    pub(crate) are_limits_watched: bool,
}

/// A CSI volume: its driver, and its handle or the namespace and name of its unbound claim.
pub(crate) type Attachment<'a> = (&'a str, [&'a str; 2]);

/// Numbers of volumes by driver, as resources.
pub(crate) fn as_resources<'d>(volumes: impl Iterator<Item = (&'d str, u32)>) -> Resources {
    volumes.fold(Resources::EMPTY, |sum, (driver, count)| {
        sum.add(&Resources::from_amounts([(
            ResourceName::new(&format!("{ATTACHABLE_VOLUMES}{driver}")),
            count.into(),
        )]))
    })
}

impl Storage {
    /// The distinct CSI volumes of some pods.
    pub(crate) fn attachments<'a>(
        &'a self,
        specs: impl IntoIterator<Item = &'a PodSpec>,
    ) -> BTreeSet<Attachment<'a>> {
        let claims =
            specs.into_iter().flat_map(|spec| spec.claims.iter().map(|name| (&spec.namespace, name)));
        let attachment = |(namespace, name): (&'a String, &'a String)| {
            let claim = self.claims.get(&(namespace.clone(), name.clone()))?;
            match &claim.volume {
                Some(volume) => self
                    .volumes
                    .get(volume)?
                    .csi
                    .as_ref()
                    .map(|(driver, handle)| (&**driver, ["", &**handle])),
                None => Some((
                    &*self.classes.get(claim.storage_class.as_ref()?)?.provisioner,
                    [&**namespace, &**name],
                )),
            }
        };
        claims.filter_map(attachment).collect()
    }

    /// One list of terms for each claim that restricts nodes. A node must meet one term of each list.
    ///
    /// # Errors
    /// A message for the pod's owner: why no new node could mount a claim, and what to do.
    pub(crate) fn node_terms(&self, spec: &PodSpec) -> Result<Vec<&[NodeTerm]>, String> {
        let terms = spec.claims.iter().map(|name| {
            self.of_claim(&spec.namespace, name)
                .map_err(|why| format!("its PersistentVolumeClaim {name} {why}"))
        });
        terms.filter_map(Result::transpose).collect()
    }

    /// Whether one of a pod's volumes is still to be provisioned.
    pub(crate) fn has_unbound_claim(&self, spec: &PodSpec) -> bool {
        let mut claims =
            spec.claims.iter().filter_map(|name| self.claims.get(&(spec.namespace.clone(), name.clone())));
        claims.any(|claim| claim.volume.is_none())
    }

    fn of_claim(&self, namespace: &str, name: &str) -> Result<Option<&[NodeTerm]>, String> {
        let claim = self.claims.get(&(namespace.to_owned(), name.to_owned()));
        let claim = claim.ok_or("does not exist; create it")?;
        if claim.deleting {
            return Err("is being deleted; create a new one".to_owned());
        }
        if let Some(volume) = &claim.volume {
            let missing = || format!("names the PersistentVolume {volume}, which does not exist; create it");
            return Ok(self.volumes.get(volume).ok_or_else(missing)?.node_terms.as_deref());
        }
        let class_name = claim.storage_class.as_ref();
        let class_name = class_name.ok_or("is not bound and has no storage class; create a volume for it")?;
        let missing =
            || format!("uses the storage class {class_name}, which does not exist; correct the name");
        match self.classes.get(class_name).ok_or_else(missing)? {
            class if !class.provisions => {
                Err(format!("needs an existing volume of the storage class {class_name}; create one"))
            }
            class if !class.waits_for_consumer => {
                Err(format!("is not bound yet; check the provisioner of the storage class {class_name}"))
            }
            class => Ok(class.node_terms.as_deref()),
        }
    }
}

/// Rewrites the zone keys of CSI drivers, such as `topology.ebs.csi.aws.com/zone`, to the standard one, and drops
/// the region beside a zone. Providers declare neither, and a node gets them only after it has joined.
pub(crate) fn normalise(terms: &mut [NodeTerm]) {
    for term in terms {
        for condition in &mut term.labels {
            let is_zone = condition.key.starts_with("topology.") && condition.key.ends_with("/zone");
            // Azure marks volumes without a zone by an empty value, which only its own key has.
            if (is_zone || condition.key == keys::ZONE_BETA)
                && condition.values.iter().all(|zone| !zone.is_empty())
            {
                keys::ZONE.clone_into(&mut condition.key);
            }
        }
        if term.labels.iter().any(|condition| condition.key == keys::ZONE && condition.operator == "In") {
            term.labels.retain(|condition| !condition.key.ends_with("kubernetes.io/region"));
        }
    }
}
