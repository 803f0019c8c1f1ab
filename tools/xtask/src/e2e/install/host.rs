//! A host that does what kubeadm and a kubelet would do with the configuration in the rendered kubeadm script.

use std::path::Path;

use anyhow::{Context, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};

use super::super::certs;
use super::super::kubectl::Kubectl;
use super::super::plane::KWOK;
use super::super::world::ensure;
use super::Installation;
use crate::dist::sha256;
use crate::workspace;

pub(super) const NODE: &str = "joined";

/// Joins as [`NODE`], and returns the bootstrap token.
pub(super) fn join(it: &mut Installation, script: &Path) -> Result<String> {
    let config = join_configuration(it, script)?;
    let discovery = &config["discovery"]["bootstrapToken"];
    let endpoint = format!("https://{}", discovery["apiServerEndpoint"].as_str().unwrap_or_default());
    ensure(endpoint == it.plane.server(), || {
        format!("the endpoint is {endpoint}, not the one in cluster-info")
    })?;
    let hash = format!("sha256:{}", sha256(&certs::ca_public_key(&it.folder)?));
    ensure(discovery["caCertHashes"] == json!([hash]), || {
        format!("the CA's hash is {hash}, not {}", discovery["caCertHashes"])
    })?;

    let token = discovery["token"].as_str().context("the configuration has no token")?;
    let signature = format!("jws-kubeconfig-{}", token.split('.').next().unwrap_or_default());
    it.until("cluster-info to be signed for kubeadm's discovery", |it| {
        let info = it.kubectl.get(&["configmap", "cluster-info", "-n", "kube-public"])?;
        info["data"].get(&signature).map(drop).context("it is not")
    })?;
    let bootstrapper = as_token(it, token)?;
    bootstrapper.refused(&["get", "secrets", "-A"], "", "forbidden")?;
    request_certificate(it, &bootstrapper)?;

    let kubelet = as_token(it, "")?;
    let identity = ["--client-certificate", "kubelet.crt", "--client-key", "kubelet.key"];
    std::fs::write(it.folder.join("node.json"), node(&config).to_string())?;
    let mut create = kubelet.command(&["create", "--validate=false", "-f", "node.json"]);
    workspace::output(create.args(identity).current_dir(&it.folder))?;
    Ok(token.to_owned())
}

/// kubectl with a bearer token.
pub(super) fn as_token(it: &Installation, token: &str) -> Result<Kubectl> {
    Ok(it.kubectl.with_kubeconfig(&it.plane.kubeconfig("host", token, "default")?))
}

/// The script's first here-document. The script is not run, because it would clean this machine for a join.
fn join_configuration(it: &Installation, script: &Path) -> Result<Value> {
    let script = std::fs::read_to_string(script)?;
    let document = script.split_once("<<'EOF'\n").and_then(|(_, rest)| rest.split_once("\nEOF\n"));
    let (yaml, _) = document.context("the bootstrap script has no here-document that ends in EOF")?;
    let to_json = ["patch", "--local", "--type=merge", "--patch={}", "--output=json", "--filename=-"];
    Ok(serde_json::from_str(&it.kubectl.call(&to_json, yaml)?)?)
}

/// Obtains `kubelet.key` and `kubelet.crt` in the run's folder. The request must be approved automatically.
fn request_certificate(it: &mut Installation, bootstrapper: &Kubectl) -> Result<()> {
    let pem = certs::kubelet_request(&it.folder, NODE)?;
    let request = json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "metadata": {"name": NODE},
        "spec": {
            "request": STANDARD.encode(pem),
            "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
            "usages": ["digital signature", "client auth"],
        },
    });
    bootstrapper.call(&["create", "--validate=false", "-f", "-"], &request.to_string())?;
    let certificate = it.until("the kubelet's certificate", |it| {
        let status = it.kubectl.get(&["csr", NODE])?["status"].take();
        Ok(STANDARD.decode(status["certificate"].as_str().with_context(|| status.to_string())?)?)
    })?;
    Ok(std::fs::write(it.folder.join("kubelet.crt"), certificate)?)
}

/// The Node that a kubelet with this configuration registers, on a small machine of `fakecloud`.
fn node(config: &Value) -> Value {
    let registration = &config["nodeRegistration"];
    let labels = registration["kubeletExtraArgs"][0]["value"].as_str().unwrap_or_default().split(',');
    let labels = labels.filter_map(|label| label.split_once('='));
    let labels: Map<String, Value> = labels.map(|(key, value)| (key.to_owned(), value.into())).collect();
    let hardware = json!({"cpu": "2", "memory": "8Gi", "pods": "110"});
    json!({
        "apiVersion": "v1", "kind": "Node",
        "metadata": {"name": NODE, "labels": labels, "annotations": {KWOK.0: KWOK.1}},
        "spec": {"taints": registration["taints"]},
        "status": {"allocatable": hardware, "capacity": hardware},
    })
}
