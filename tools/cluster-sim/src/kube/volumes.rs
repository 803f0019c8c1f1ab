//! Volume topology and dynamic provisioning.

use k8s_openapi::api::core::v1::{
    CSIPersistentVolumeSource, NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume,
    PersistentVolumeClaim, PersistentVolumeSpec, VolumeNodeAffinity,
};
use k8s_openapi::api::storage::v1::StorageClass;

use super::matching::selects_node;
use super::objects::{CSI_DRIVER, Node, Pod, ZONE};
use super::{Cluster, Kind};

pub(super) fn claim_names(pod: &Pod) -> impl Iterator<Item = &String> {
    let volumes = pod.spec().volumes.iter().flatten();
    volumes.filter_map(|volume| Some(&volume.persistent_volume_claim.as_ref()?.claim_name))
}

fn volume_name(claim: &PersistentVolumeClaim) -> Option<&String> {
    claim.spec.as_ref()?.volume_name.as_ref()
}

/// Whether the class provisions a volume for a pod that is scheduled to this node.
fn provisions_for(class: &StorageClass, node: &Node) -> bool {
    let allowed = class.allowed_topologies.as_ref().is_none_or(|terms| {
        terms.iter().any(|term| {
            let mut expressions = term.match_label_expressions.iter().flatten();
            expressions.all(|one| node.labels().get(&one.key).is_some_and(|value| one.values.contains(value)))
        })
    });
    allowed
        && class.volume_binding_mode.as_deref() == Some("WaitForFirstConsumer")
        && class.provisioner != "kubernetes.io/no-provisioner"
}

impl Cluster {
    /// Whether all of a pod's claims can be mounted on a node.
    pub(super) fn volumes_allow(&self, pod: &Pod, node: &Node) -> bool {
        claim_names(pod).all(|name| {
            let Some(claim) = self.claims.get(name) else { return false };
            if let Some(volume) = volume_name(claim) {
                let Some(volume) = self.volumes.get(volume) else { return false };
                let required =
                    volume.spec.as_ref().and_then(|spec| spec.node_affinity.as_ref()?.required.as_ref());
                return required.is_none_or(|required| selects_node(required, node));
            }
            let class = claim
                .spec
                .as_ref()
                .and_then(|spec| self.storage_classes.get(spec.storage_class_name.as_ref()?));
            class.is_some_and(|class| provisions_for(class, node))
        })
    }

    /// The volume whose `claimRef` names a claim.
    pub(super) fn volume_reserved_for(&self, claim: &str) -> Option<String> {
        let is_reserved = |volume: &PersistentVolume| {
            Some(volume.spec.as_ref()?.claim_ref.as_ref()?.name.as_ref()? == claim)
        };
        self.volumes
            .iter()
            .find(|(_, volume)| is_reserved(volume) == Some(true))
            .map(|(name, _)| name.clone())
    }

    pub(super) fn has_unbound_claim(&self, pod: &Pod) -> bool {
        claim_names(pod).any(|name| self.claims.get(name).and_then(volume_name).is_none())
    }

    /// Binds a pod's unbound claims to new volumes in the zone of its node.
    pub(super) fn provision_volumes(&mut self, pod: &str, node: &str) {
        let names: Vec<String> = self.pods.get(pod).into_iter().flat_map(claim_names).cloned().collect();
        for name in names {
            let Some(claim) = self.claims.get_mut(&name).filter(|claim| volume_name(claim).is_none()) else {
                continue;
            };
            let volume_name = format!("pv-{name}");
            claim.spec.get_or_insert_default().volume_name = Some(volume_name.clone());
            let zone = self.nodes.get(node).and_then(|node| node.label(ZONE));
            let csi = CSIPersistentVolumeSource {
                driver: CSI_DRIVER.to_owned(),
                volume_handle: name.clone(),
                ..Default::default()
            };
            let spec = PersistentVolumeSpec {
                csi: Some(csi),
                node_affinity: zone.map(in_zone),
                ..PersistentVolumeSpec::default()
            };
            let mut volume = PersistentVolume { spec: Some(spec), ..PersistentVolume::default() };
            volume.metadata.name = Some(volume_name.clone());
            self.admit(&mut volume.metadata);
            self.volumes.insert(volume_name.clone(), volume);
            self.changed(Kind::Volume, &volume_name);
            self.changed(Kind::Claim, &name);
        }
    }
}

fn in_zone(zone: &str) -> VolumeNodeAffinity {
    let requirement = NodeSelectorRequirement {
        key: ZONE.to_owned(),
        operator: "In".to_owned(),
        values: Some(vec![zone.to_owned()]),
    };
    let term = NodeSelectorTerm { match_expressions: Some(vec![requirement]), match_fields: None };
    VolumeNodeAffinity { required: Some(NodeSelector { node_selector_terms: vec![term] }) }
}
