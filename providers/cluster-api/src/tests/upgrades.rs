//! Upgrades of this provider, of an infrastructure provider and of Kubernetes.

use super::*;
use crate::revision::SOURCE;

const TEMPLATE: &str = "vmtemplates/t";

impl Rig {
    /// Judges the only host as the kit does.
    async fn is_outdated(&self) -> bool {
        let revision = self.class().await.revision;
        self.platform.hosts().await.unwrap()[0].tag(tags::REVISION) != revision
    }

    /// Another API version renames a field, and keeps the generation.
    fn convert_template(&self) {
        self.set(TEMPLATE, "spec template spec", json!({"diskImage": "1"}));
    }
}

#[tokio::test]
async fn another_api_version_of_a_template_outdates_no_host_but_an_edit_does() {
    for (field, value) in [("generation", json!(2)), ("uid", json!("recreated"))] {
        let rig = Rig::new();
        rig.launch("op-1").await.unwrap();
        rig.convert_template();
        assert!(!rig.is_outdated().await);
        rig.platform.renew_revisions().await.unwrap();
        rig.set(TEMPLATE, "spec template spec diskImage", "2");
        rig.set(TEMPLATE, &format!("metadata {field}"), value);
        assert!(rig.is_outdated().await);
        rig.platform.renew_revisions().await.unwrap();
        assert!(rig.is_outdated().await);
    }
}

#[tokio::test]
async fn a_host_of_an_earlier_release_stays_up_to_date_through_a_conversion_and_a_move() {
    let rig = Rig::new();
    rig.launch("op-1").await.unwrap();
    // Release 0.3.0 wrote this revision, and no source.
    rig.set(
        MACHINE,
        "metadata annotations",
        json!({tags::OPERATION: "op-1", tags::REVISION: "83081b43216c"}),
    );
    assert!(!rig.is_outdated().await);
    rig.platform.renew_revisions().await.unwrap();
    assert!(rig.server.lock().objects[MACHINE]["metadata"]["annotations"][SOURCE].is_string());
    rig.convert_template();
    assert!(!rig.is_outdated().await);
    rig.platform.renew_revisions().await.unwrap();
    rig.server.lock().requests.clear();
    rig.platform.renew_revisions().await.unwrap();
    assert_eq!(rig.server.lock().requests.len(), 1, "a renewed Machine is not patched again");
    rig.set(TEMPLATE, "metadata uid", "moved");
    assert!(!rig.is_outdated().await);
}

impl Rig {
    /// The control plane runs v1.35.2.
    fn with_version(version: &str) -> Self {
        let rig = Self::new();
        rig.set(
            "clusters/prod",
            "spec controlPlaneRef",
            json!({"apiGroup": "lab", "kind": "Plane", "name": "prod"}),
        );
        rig.set("planes/prod", "spec version", "v1.35.2");
        rig.set("planes/prod", "status version", "v1.35.2");
        rig.set(DEPLOYMENT, "spec template spec version", version);
        rig
    }

    async fn can_launch(&self) -> bool {
        self.launch("op-1").await.is_ok()
    }
}

#[tokio::test]
async fn no_kubelet_is_launched_that_is_too_new_or_too_old_for_the_control_plane() {
    for (version, expected) in
        [("v1.36.0", false), ("v1.35.9+k3s1", true), ("v1.32", true), ("v1.31.9", false), ("", true)]
    {
        assert_eq!(Rig::with_version(version).can_launch().await, expected, "{version}");
    }
}

#[tokio::test]
async fn a_failed_version_check_is_named_and_can_be_skipped_as_for_a_machine_set() {
    let rig = Rig::with_version("v1.34.0");
    let skip = |checks| rig.annotate("machineset.cluster.x-k8s.io/skip-preflight-checks", checks);
    rig.use_kubeadm();
    rig.set("clusters/prod", "spec topology version", "v1.35.2");
    rig.set("planes/prod", "status version", "v1.34.0");
    for (skipped, expected) in [
        ("", "is being upgraded to v1.35.2"),
        ("ControlPlaneIsStable", "has v1.34.0 and the control plane v1.35.2, but kubeadm"),
        ("ControlPlaneIsStable, KubeadmVersionSkew", "(ControlPlaneVersionSkew)"),
    ] {
        skip(skipped);
        assert!(rig.problem().await.contains(expected), "{expected}");
    }
    skip("All");
    assert!(rig.can_launch().await);
}

#[tokio::test]
async fn a_role_that_cannot_read_the_control_plane_still_launches() {
    let rig = Rig::with_version("v1.35.2");
    rig.set("clusters/prod", "spec controlPlaneRef name", "denied");
    assert!(rig.can_launch().await);
}
