//! A host moves from cluster a to cluster b, where nothing of a may be usable.

use anyhow::Result;
use serde_json::json;

use super::life::{leave, run_web};
use crate::e2e::nodes::app::App;
use crate::e2e::nodes::backend::Catalogue;
use crate::e2e::nodes::lab::Lab;
use crate::e2e::nodes::registry;
use crate::e2e::world::ensure;

const SECRET: &str = "secret-of-cluster-a";

pub(super) fn between_clusters(lab: &mut Lab) -> Result<()> {
    registry::start(&lab.shared("node/busybox"))?;
    lab.start_with(&Catalogue::default(), &["a", "b"], &[])?;
    let image = json!(format!("{}/private:1", registry::ADDRESS));
    let host = run_web(lab, &private_app(lab)?.container("image", image.clone()))?;

    // A line from the middle of the file is unique to this certificate.
    let certificate = host.run("sed -n 6p /var/lib/kubelet/pki/kubelet-client-current.pem")?;
    let traces = [("kubelet certificate", [certificate]), ("Secret", [SECRET.to_owned()])];
    for (what, texts) in &traces {
        lab.until(&format!("a's {what} is on the disk"), |_| {
            ensure(!host.files_with(texts)?.is_empty(), || "it is not".to_owned())
        })?;
    }
    let list_containers = || host.run("ctr -n k8s.io containers ls -q");
    let containers = list_containers()?;
    leave(lab)?;

    lab.b().create(&App::new("web"))?;
    lab.until("the host joins cluster b", |lab| {
        ensure(lab.b().is_ready(&host)?, || "it has not".to_owned())
    })?;
    lab.within(90, "a pod of b runs, with an address of b", |lab| {
        let address = lab.b().ready_pod("web")?["status"]["podIP"].take();
        let is_of_b = address.as_str().is_some_and(|address| address.starts_with(&lab.b().range));
        ensure(is_of_b, || format!("it has {address}, outside {}.0.0/16", lab.b().range))
    })?;
    for (what, texts) in &traces {
        lab.check(&format!("a's {what} is gone from the disk"), |_| {
            let files = host.files_with(texts)?;
            ensure(files.is_empty(), || format!("it is in {files:?}"))
        });
    }
    lab.check("a's containers are gone", |_| {
        let now = list_containers()?;
        let left = Vec::from_iter(containers.lines().filter(|id| now.contains(id)));
        ensure(left.is_empty(), || format!("{left:?} are left"))
    });
    lab.check("no interface or route of a's pod network is left", |lab| {
        let network = host.run("ip -brief address; ip route")?;
        ensure(!network.contains(&format!(" {}.", lab.a().range)), || network.clone())
    });
    // On the host's network, so that only the image can keep it from running.
    lab.b().create(&App::new("borrower").container("image", image).pod("hostNetwork", json!(true)))?;
    lab.within(60, "b cannot run a's private image", |lab| {
        let state = lab.b().pod("borrower")?["status"]["containerStatuses"][0]["state"].clone();
        let reason = state["waiting"]["reason"].as_str().unwrap_or_default();
        ensure(["ErrImagePull", "ImagePullBackOff"].contains(&reason), || format!("its container is {state}"))
    })?;
    lab.within(90, "a's Node is deleted", |lab| lab.a().lacks_node(&host))?;
    lab.check("one host did it all", |lab| lab.operations(&[("create", 1), ("configure", 2)]));
    Ok(())
}

/// An app of cluster a that may pull from the registry, and writes a Secret to its volume, its root and its log.
fn private_app(lab: &Lab) -> Result<App> {
    let login =
        json!({"auths": {registry::ADDRESS: {"username": registry::USER, "password": registry::PASSWORD}}});
    let secret = json!({
        "metadata": {"name": "private"}, "type": "kubernetes.io/dockerconfigjson",
        "stringData": {".dockerconfigjson": login.to_string(), "key": SECRET},
    });
    lab.a().api.send("POST", "/api/v1/namespaces/default/secrets", &secret)?;
    Ok(App::new("web")
        .pod("imagePullSecrets", json!([{"name": "private"}]))
        .pod("volumes", json!([{"name": "data", "emptyDir": {}}]))
        .container("volumeMounts", json!([{"name": "data", "mountPath": "/data"}]))
        .container(
            "env",
            json!([{"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "private", "key": "key"}}}]),
        )
        .script("echo $KEY | tee /data/key /key; exec sleep inf"))
}
