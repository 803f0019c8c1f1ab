//! The chart `bigfleet-stack`, by the commands of `docs/install.md`.

use anyhow::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::super::suite::deployment;
use super::super::world::ensure;
use super::{DASHBOARD_PORT, Installation, NAMESPACE, access, guide, joining, read_dashboard};

/// The certificates' pod, a shard, fakecloud, the operator and the dashboard.
const PODS: usize = 5;
const RENEWED: &str = "bigfleet-operator-certificate";
const SHARD_SECRET: &str = "bigfleet-shard-tls-0";

fn secret(it: &Installation, name: &str) -> Result<Value> {
    Ok(it.kubectl.get(&["secret", name, "-n", NAMESPACE])?["data"].take())
}

fn issued(it: &Installation) -> Result<String> {
    let ours = "--selector=app.kubernetes.io/managed-by=bigfleet-certs";
    it.kubectl.run(&["get", "secrets", ours, "-n", NAMESPACE, "-o=jsonpath={.items[*].data}"])
}

fn configured(token: &str) -> Result<Value> {
    Ok(read_dashboard(token, "fleet/overview")?["machinesByState"]["Configured"].take())
}

/// The cluster has no StorageClass, no cert-manager and no Secret.
pub(super) fn install(it: &mut Installation) -> Result<()> {
    it.shell(&format!("{},dashboard.port={DASHBOARD_PORT}", guide::installing("helm install bigfleet ")?))?;
    // More than the cluster's node has.
    let pod = json!({
        "containers": [{"name": "web", "image": "web:1", "resources": {"requests": {"cpu": "20"}}}],
    });
    it.kubectl.create(&[deployment("default", "first", 1, &pod)])?;
    it.until("all pods to be ready", |it| it.pods.ready(PODS))?;
    it.until("the dry run to show what it would do", |it| {
        let actions = it.documented("bigfleet actions")?;
        ensure(actions.contains("Provision") && actions.contains("for Deployment default/first"), || actions)
    })?;
    it.until("`kubectl bigfleet doctor` to pass", |it| {
        let report = it.documented("bigfleet doctor")?;
        ensure(report.contains("The provider is simulated"), || report)
    })?;
    let unwanted = it.kubectl.run(&["get", "capacityrequests,upcomingnodes,pvc", "-A", "-o=name"])?;
    ensure(unwanted.is_empty(), || format!("the dry run has made {unwanted}"))?;
    let certs = it.kubectl.with_kubeconfig(&it.plane.service_account("bigfleet-certs", NAMESPACE)?);
    certs.refused(&["create", "secret", "generic", "other", "-n", NAMESPACE], "", "forbidden")?;

    it.kubectl.run(&["patch", "capacitypool", "default", "--type=merge", r#"-p={"spec":{"weight":7}}"#])?;
    let (before, token) = (issued(it)?, it.documented("bigfleet-dashboard-token")?);
    it.documented("shard.dryRun=false")?;
    it.until("the dashboard to show a machine", |_| {
        let machines = configured(token.trim())?;
        ensure(machines == 1, || format!("{machines} are Configured"))
    })?;
    it.until("the edited default pool to be Ready", |it| {
        let pool = it.kubectl.get(&["capacitypool", "default"])?;
        let is_ready = pool["status"]["conditions"][0]["status"] == "True";
        ensure(is_ready && pool["spec"]["weight"] == 7 && pool["spec"]["limits"]["nodes"] == "100", || {
            pool.to_string()
        })
    })?;
    ensure(!before.is_empty() && issued(it)? == before, || "the upgrade changed a Secret".to_owned())
}

/// The same cluster stands in for the new one, once its own operator has gone.
pub(super) fn add_cluster(it: &mut Installation) -> Result<()> {
    let refused = |it: &Installation, command: &str, because: &str| match it.shell(command) {
        Err(error) if error.to_string().contains(because) => Ok(()),
        other => anyhow::bail!("`{command}` must fail with {because:?}, but gave {other:?}"),
    };
    refused(it, "bigfleet certs join-token east", "shard.service.type=LoadBalancer")?;
    refused(it, "bigfleet certs add-cluster local --shard-addr=a:1", "the shard's own cluster")?;
    refused(it, "bigfleet certs add-cluster east --context=elsewhere", "elsewhere")?;

    // The upgrade restarts the certificates' pod, which then finds this one due.
    let (ca, old) = (secret(it, "bigfleet-ca")?, secret(it, SHARD_SECRET)?);
    let due = "bigfleet.lucy.sh/renew-after=2000-01-01T00:00:00Z";
    it.kubectl.run(&["annotate", "--overwrite", "secret", SHARD_SECRET, due, "-n", NAMESPACE])?;
    // Nothing gives a load balancer its address here, so Helm cannot wait for it.
    let expose = guide::installing("=LoadBalancer")?.replace(" --wait", "");
    it.shell(&format!("{expose},operator.enabled=false"))?;
    let address = json!({"status": {"loadBalancer": {"ingress": [{"hostname": "localhost"}]}}}).to_string();
    let patch =
        ["patch", "service", "bigfleet-shard-0", "--subresource=status", "--type=merge", "-p", &address];
    it.kubectl.run(&[&patch[..], &["-n", NAMESPACE]].concat())?;
    it.until("the shard's certificate to be renewed", |it| {
        ensure(secret(it, SHARD_SECRET)? != old, || "it is not".to_owned())?;
        it.pods.ready(PODS - 1)
    })?;
    ensure(secret(it, "bigfleet-ca")? == ca, || "the CA was replaced".to_owned())?;
    forget_operator(it)?;

    joining::check(it, PODS)?;
    forget_operator(it)?;

    it.shell("bigfleet certs add-cluster east")?;
    it.shell(&format!(
        "helm install bigfleet-operator deploy/helm/bigfleet-operator -n {NAMESPACE} -f certs/east/values.yaml \
         --set bootstrap.distribution=kubeadm"
    ))?;
    joining::wait_for_session(it, "east", PODS)?;
    outlast_first_certificate(it)?;
    access::replace_key(it)?;

    it.kubectl.run(&["delete", "deployment", "first"])?;
    it.helm.run(&["uninstall", "bigfleet-operator"])?;
    it.documented("uninstall bigfleet ")?;
    it.until("all pods to end", |it| it.pods.ready(0))?;
    it.documented("delete secrets")?;
    let left = it.kubectl.run(&["get", "secrets", "-n", NAMESPACE, "-o=name"])?;
    ensure(left.is_empty(), || format!("these are left: {left}"))?;
    forget_operator(it)
}

/// A year later, the certificate in the Helm values has expired, and an upgrade restarts the operator.
fn outlast_first_certificate(it: &mut Installation) -> Result<()> {
    let stored = |it: &Installation| {
        Ok(it.kubectl.get(&["configmap", RENEWED, "-n", NAMESPACE])?["binaryData"]["tls.der"].take())
    };
    let first = it.until("the operator to renew its certificate", stored)?;

    let key = secret(it, "bigfleet-operator-tls")?["tls.key"].take();
    let key = String::from_utf8(STANDARD.decode(key.as_str().unwrap_or_default())?)?;
    let mut params = rcgen::CertificateParams::default();
    params.subject_alt_names = vec![rcgen::SanType::URI("bigfleet://cluster/east".try_into()?)];
    params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let expired = it.folder.join("expired.crt");
    std::fs::write(&expired, params.self_signed(&rcgen::KeyPair::from_pem(&key)?)?.pem())?;
    it.shell(&format!(
        "helm upgrade bigfleet-operator deploy/helm/bigfleet-operator -n {NAMESPACE} --reuse-values \
         --set-file tls.cert={} --set podAnnotations.year=next",
        expired.display()
    ))?;
    // Only a new process renews so soon, and only with a valid certificate.
    it.until("the restarted operator to renew its certificate", |it| {
        ensure(stored(it)? != first, || "the ConfigMap is unchanged".to_owned())
    })?;
    joining::wait_for_session(it, "east", PODS)
}

/// Deletes what an operator leaves behind for its successor.
fn forget_operator(it: &Installation) -> Result<()> {
    it.kubectl.run(&["delete", "crds,leases", "--all", "-n", NAMESPACE])?;
    let named = [
        "configmap/bigfleet-operator-state",
        &format!("configmap/{RENEWED}"),
        "secret/bigfleet-operator-tls",
        "secret/bigfleet-operator-identity",
    ];
    it.kubectl.run(&[&["delete", "--ignore-not-found", "-n", NAMESPACE], &named[..]].concat()).map(drop)
}
