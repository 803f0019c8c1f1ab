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
