//! The claims of a manifest's pods. What the manifest only names is assumed to exist in the cluster and to work anywhere.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_kubernetes::observe;
use bigfleet_operator::placement::{self, Observation};
use k8s_openapi::api::core::v1::{
    PersistentVolume, PersistentVolumeClaim, PersistentVolumeClaimVolumeSource, Pod, Volume,
};
use k8s_openapi::api::storage::v1::StorageClass;

use crate::objects;

const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
/// Names the class of claims that have none. It is no valid name, so no real class has it.
const ASSUMED_CLASS: &str = "(default)";

#[derive(Debug, Default)]
pub(super) struct Storage {
    /// By namespace and name.
    claims: BTreeMap<(String, String), PersistentVolumeClaim>,
    pub(super) volumes: Vec<PersistentVolume>,
    pub(super) classes: Vec<StorageClass>,
}

/// Whether each replica gets claims of its own.
pub(super) fn has_own_claims(pod: &Pod, templates: &[PersistentVolumeClaim]) -> bool {
    !templates.is_empty() || volumes(pod).any(|volume| volume.ephemeral.is_some())
}

pub(super) fn drop_ephemeral(pod: &mut Pod) {
    pod.spec.iter_mut().flat_map(|spec| &mut spec.volumes).for_each(|volumes| {
        volumes.retain(|volume| volume.ephemeral.is_none());
    });
}

fn volumes(pod: &Pod) -> impl Iterator<Item = &Volume> {
    pod.spec.iter().flat_map(|spec| &spec.volumes).flatten()
}

impl Storage {
    pub(super) fn add_claim(&mut self, claim: PersistentVolumeClaim) {
        let meta = &claim.metadata;
        self.claims.insert((objects::namespace(meta).to_owned(), objects::name(meta).to_owned()), claim);
    }

    /// Creates the claims of a pod's ephemeral volumes and of its StatefulSet's templates, unless they exist.
    pub(super) fn create_claims(&mut self, pod: &mut Pod, templates: &[PersistentVolumeClaim]) {
        let (namespace, name) = (objects::namespace(&pod.metadata), objects::name(&pod.metadata));
        let volumes = pod.spec.get_or_insert_default().volumes.get_or_insert_default();
        for volume in &*volumes {
            let Some(ephemeral) = &volume.ephemeral else { continue };
            let key = (namespace.to_owned(), format!("{name}-{}", volume.name));
            self.claims.entry(key).or_default().spec =
                ephemeral.volume_claim_template.clone().map(|one| one.spec);
        }
        for template in templates {
            let own = objects::name(&template.metadata);
            let claim_name = format!("{own}-{name}");
            self.claims.entry((namespace.to_owned(), claim_name.clone())).or_insert_with(|| template.clone());
            volumes.retain(|volume| volume.name != own);
            let source = PersistentVolumeClaimVolumeSource { claim_name, read_only: None };
            volumes.push(Volume {
                name: own.to_owned(),
                persistent_volume_claim: Some(source),
                ..Volume::default()
            });
        }
    }

    /// Adds the claims that a pod names and the manifest lacks.
    pub(super) fn assume_claims(&mut self, pod: &Pod, notes: &mut BTreeSet<String>) {
        for source in volumes(pod).filter_map(|volume| volume.persistent_volume_claim.as_ref()) {
            let key = (objects::namespace(&pod.metadata).to_owned(), source.claim_name.clone());
            self.claims.entry(key).or_insert_with(|| {
                let name = objects::display("PersistentVolumeClaim", Some(&source.claim_name));
                notes.insert(format!(
                    "{name} is not in the manifest, and is assumed to be usable in every zone"
                ));
                let mut claim = PersistentVolumeClaim::default();
                claim.spec.get_or_insert_default().volume_name = Some(ASSUMED_CLASS.to_owned());
                claim
            });
        }
    }

    pub(super) fn observations(mut self, notes: &mut Vec<String>) -> Vec<Observation> {
        let is_default = |class: &&StorageClass| {
            class
                .metadata
                .annotations
                .as_ref()
                .and_then(|all| all.get(DEFAULT_CLASS))
                .is_some_and(|is| is == "true")
        };
        let default = self.classes.iter().rfind(is_default).map(|class| objects::name(&class.metadata));
        let default = default.unwrap_or(ASSUMED_CLASS).to_owned();
        // Objects of the manifest come last, so that they replace what is assumed.
        let (mut all, mut unknown_classes, mut taken) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        for ((namespace, name), mut claim) in std::mem::take(&mut self.claims) {
            (claim.metadata.namespace, claim.metadata.name) = (Some(namespace), Some(name));
            let class =
                claim.spec.get_or_insert_default().storage_class_name.get_or_insert(default.clone()).clone();
            let volume = self.volume_for(&claim, &class, &taken);
            match &volume {
                Some(volume) => {
                    all.push(Observation::Volume(volume.clone(), Some(placement::Volume::default())))
                }
                None if self.class(&class).is_none() && !class.is_empty() => {
                    unknown_classes.insert(class);
                }
                None => {}
            }
            taken.extend(volume.clone());
            claim.spec.get_or_insert_default().volume_name = volume;
            all.extend(observe::claim(&claim));
        }
        for name in unknown_classes {
            let shown = match &*name {
                ASSUMED_CLASS => "the default StorageClass".to_owned(),
                name => objects::display("StorageClass", Some(name)),
            };
            notes.push(format!(
                "{shown} is not in the manifest, and is assumed to create volumes in every zone"
            ));
            let mut class = StorageClass { provisioner: ASSUMED_CLASS.to_owned(), ..StorageClass::default() };
            class.metadata.name = Some(name);
            self.classes.push(class);
        }
        // A class that binds at once picks a zone that cannot be known, so the pod's is assumed.
        for class in &mut self.classes {
            class.volume_binding_mode = Some("WaitForFirstConsumer".to_owned());
        }
        all.extend(self.classes.iter().filter_map(observe::storage_class));
        all.extend(self.volumes.iter().filter_map(observe::volume));
        all
    }

    fn class(&self, name: &str) -> Option<&StorageClass> {
        self.classes.iter().rfind(|class| objects::name(&class.metadata) == name)
    }

    /// The volume that a claim names, or that the volume controller binds to it before any pod is scheduled.
    fn volume_for(
        &self,
        claim: &PersistentVolumeClaim,
        class: &str,
        taken: &BTreeSet<String>,
    ) -> Option<String> {
        let named = claim.spec.as_ref()?.volume_name.clone().filter(|name| !name.is_empty());
        let mode = self.class(class).and_then(|class| class.volume_binding_mode.as_deref());
        let suits = |volume: &&PersistentVolume| {
            volume.spec.as_ref().is_some_and(|spec| match &spec.claim_ref {
                Some(reserved) => reserved.name == claim.metadata.name,
                None => {
                    mode != Some("WaitForFirstConsumer")
                        && spec.storage_class_name.as_deref().unwrap_or("") == class
                }
            })
        };
        let mut names = self.volumes.iter().filter(suits).filter_map(|volume| volume.metadata.name.as_ref());
        named.or_else(|| names.find(|name| !taken.contains(*name)).cloned())
    }
}
