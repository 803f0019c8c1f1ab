//! Claims, volumes and storage classes: the nodes on which a pod's volumes can be mounted.

use bigfleet_operator::objects::NodeTerm;
use bigfleet_operator::placement::{Claim, Observation, StorageClass, Volume};
use bigfleet_types::keys::{REGION, ZONE};
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, TopologySelectorTerm};
use k8s_openapi::api::storage::v1 as storage;

use super::constraints::{is_in, selector_terms};
use super::{annotation, namespaced_name};

/// A volume's topology labels, narrowest first, each with the node label that it is compared with.
const TOPOLOGY_LABELS: [(&str, &str); 4] = [
    (ZONE, ZONE),
    ("failure-domain.beta.kubernetes.io/zone", ZONE),
    (REGION, REGION),
    ("failure-domain.beta.kubernetes.io/region", REGION),
];
/// Built-in volume plugins, and the CSI drivers that now attach their volumes.
const IN_TREE: [(&str, &str); 3] = [
    ("kubernetes.io/aws-ebs", "ebs.csi.aws.com"),
    ("kubernetes.io/gce-pd", "pd.csi.storage.gke.io"),
    ("kubernetes.io/azure-disk", "disk.csi.azure.com"),
];
/// Separates the zones in the label of a volume that is replicated across zones.
const ZONE_SEPARATOR: &str = "__";
/// The deprecated form of `spec.storageClassName`, which Kubernetes still prefers to the field.
const CLASS_ANNOTATION: &str = "volume.beta.kubernetes.io/storage-class";
/// The scheduler's choice of a node for a volume that is provisioned for its first pod.
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// With `"true"`, a claim's local volume does not keep its host.
const DISPOSABLE: &str = "bigfleet.lucy.sh/disposable";

/// A PersistentVolumeClaim.
#[must_use]
pub fn claim(object: &PersistentVolumeClaim) -> Option<Observation> {
    let spec = object.spec.as_ref();
    let class =
        annotation(&object.metadata, CLASS_ANNOTATION).or_else(|| spec?.storage_class_name.as_deref());
    let mut claim = Claim {
        volume: spec.and_then(|spec| spec.volume_name.clone()).filter(|name| !name.is_empty()),
        storage_class: class.filter(|name| !name.is_empty()).map(str::to_owned),
        deleting: object.metadata.deletion_timestamp.is_some(),
        ..Claim::default()
    };
    let modes = spec.and_then(|spec| spec.access_modes.as_deref()).unwrap_or_default();
    claim.exclusive = !modes.is_empty() && modes.iter().all(|mode| mode.starts_with("ReadWriteOnce"));
    let mut owners = object.metadata.owner_references.iter().flatten();
    let is_ephemeral = owners.any(|owner| owner.kind == "Pod" && owner.controller == Some(true));
    claim.disposable = is_ephemeral || annotation(&object.metadata, DISPOSABLE) == Some("true");
    claim.selected_node = annotation(&object.metadata, SELECTED_NODE).map(str::to_owned);
    Some(Observation::Claim(namespaced_name(&object.metadata)?, Some(claim)))
}

/// A PersistentVolume: its required node affinity, or else its zone or region label.
#[must_use]
pub fn volume(object: &PersistentVolume) -> Option<Observation> {
    let affinity = object.spec.as_ref().and_then(|spec| spec.node_affinity.as_ref()?.required.as_ref());
    let volume = Volume {
        node_terms: affinity.map(selector_terms).or_else(|| label_term(object).map(|term| vec![term])),
        csi: object.spec.as_ref().and_then(|spec| {
            let aws =
                || Some((IN_TREE[0].1.to_owned(), spec.aws_elastic_block_store.as_ref()?.volume_id.clone()));
            let gce = || Some((IN_TREE[1].1.to_owned(), spec.gce_persistent_disk.as_ref()?.pd_name.clone()));
            let azure = || Some((IN_TREE[2].1.to_owned(), spec.azure_disk.as_ref()?.disk_uri.clone()));
            spec.csi
                .as_ref()
                .map(|csi| (csi.driver.clone(), csi.volume_handle.clone()))
                .or_else(aws)
                .or_else(gce)
                .or_else(azure)
        }),
        is_host_path: object.spec.as_ref().is_some_and(|spec| spec.host_path.is_some()),
    };
    Some(Observation::Volume(object.metadata.name.clone()?, Some(volume)))
}

fn label_term(object: &PersistentVolume) -> Option<NodeTerm> {
    let labels = object.metadata.labels.as_ref()?;
    TOPOLOGY_LABELS.iter().find_map(|(label, node_label)| {
        let values: Vec<String> = labels.get(*label)?.split(ZONE_SEPARATOR).map(str::to_owned).collect();
        // The scheduler ignores a label with an empty part.
        let valid = !values.iter().any(String::is_empty);
        valid.then(|| NodeTerm { labels: vec![is_in(node_label, values)], fields: Vec::new() })
    })
}

/// A StorageClass.
#[must_use]
pub fn storage_class(object: &storage::StorageClass) -> Option<Observation> {
    let term = |term: &TopologySelectorTerm| NodeTerm {
        labels: term
            .match_label_expressions
            .iter()
            .flatten()
            .map(|one| is_in(&one.key, one.values.clone()))
            .collect(),
        fields: Vec::new(),
    };
    let topologies = object.allowed_topologies.as_ref().filter(|terms| !terms.is_empty());
    let mut class = StorageClass {
        waits_for_consumer: object.volume_binding_mode.as_deref() == Some("WaitForFirstConsumer"),
        provisions: !matches!(object.provisioner.as_str(), "" | "kubernetes.io/no-provisioner"),
        ..StorageClass::default()
    };
    let migrated = IN_TREE.into_iter().find(|(plugin, _)| *plugin == object.provisioner);
    migrated.map_or(&*object.provisioner, |(_, driver)| driver).clone_into(&mut class.provisioner);
    class.node_terms = topologies.map(|terms| terms.iter().map(term).collect());
    Some(Observation::StorageClass(object.metadata.name.clone()?, Some(class)))
}
