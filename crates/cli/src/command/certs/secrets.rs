//! A certificate authority (CA) and certificates that are stored in Kubernetes Secrets.

use std::collections::BTreeMap;
use std::time::SystemTime;

use anyhow::{Context as _, Result, anyhow};
use bigfleet_net::tls::Identity;
use bigfleet_net::tls::issue::{Authority, write_private};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use crate::command::kubeconfig::api_error;

const MANAGER: &str = "bigfleet-certs";
/// The annotation with the identity of a certificate that `certs keep` has issued.
pub(super) const ISSUED_TO: &str = "bigfleet.lucy.sh/issued-to";

/// A Secret's values by key.
pub(super) type Data = BTreeMap<&'static str, String>;

/// One of a Secret's values; empty if it is missing or not text.
pub(in crate::command) fn text<'a>(secret: &'a Secret, key: &str) -> &'a str {
    let value = secret.data.as_ref().and_then(|data| data.get(key));
    value.and_then(|ByteString(bytes)| str::from_utf8(bytes).ok()).unwrap_or_default()
}

/// A private directory, because [`Authority`] works on files. It is removed when dropped.
pub(in crate::command) fn scratch() -> Result<tempfile::TempDir> {
    tempfile::tempdir().context("cannot create a temporary directory; set TMPDIR to a writable one")
}

/// The content of a new CA's Secret. cert-manager stores a CA under the same keys.
pub(super) fn new_authority() -> Result<Data> {
    let dir = scratch()?;
    Authority::open(dir.path())?;
    let read = |name| std::fs::read_to_string(dir.path().join(name));
    Ok([("tls.crt", read("ca.crt")?), ("tls.key", read("ca.key")?)].into())
}

/// The CA in a Secret.
pub(super) fn authority(secret: &Secret) -> Result<Authority> {
    let dir = scratch()?;
    write_private(&dir.path().join("ca.crt"), text(secret, "tls.crt"))?;
    write_private(&dir.path().join("ca.key"), text(secret, "tls.key"))?;
    let name = secret.metadata.name.as_deref().unwrap_or_default();
    Authority::open(dir.path()).map_err(|_| {
        anyhow!(
            "Secret {name} is not a CA: it needs a certificate in tls.crt, and its PKCS #8 key in tls.key"
        )
    })
}

/// A new certificate, as `tls.crt`, `tls.key` and `ca.crt`.
pub(super) fn issue(
    ca: &Authority,
    identity: &Identity,
    hosts: &[String],
    until: SystemTime,
) -> Result<Data> {
    let dir = scratch()?;
    let files = ca.issue(dir.path(), identity, hosts, until)?;
    let read = std::fs::read_to_string;
    Ok([("tls.crt", read(files.cert)?), ("tls.key", read(files.key)?), ("ca.crt", read(files.ca)?)].into())
}

/// A Secret for [`apply`].
pub(super) fn manifest(name: &str, kind: &str, data: &Data) -> Value {
    let labels = json!({"app.kubernetes.io/part-of": "bigfleet", "app.kubernetes.io/managed-by": MANAGER});
    let data = data.iter().map(|(key, text)| (*key, json!(ByteString(text.clone().into_bytes()))));
    json!({
        "apiVersion": "v1", "kind": "Secret", "type": kind, "metadata": {"name": name, "labels": labels},
        "data": Value::from_iter(data),
    })
}

pub(in crate::command) async fn get(api: &Api<Secret>, name: &str) -> Result<Option<Secret>> {
    api.get_opt(name).await.map_err(api_error).with_context(|| format!("reading Secret {name}"))
}

pub(super) async fn apply(api: &Api<Secret>, secret: Value) -> Result<Secret> {
    let name = secret["metadata"]["name"].as_str().unwrap_or_default();
    let written = api.patch(name, &PatchParams::apply(MANAGER).force(), &Patch::Apply(&secret)).await;
    let written = written.map_err(api_error).with_context(|| format!("writing Secret {name}"))?;
    tracing::info!(secret = name, "written");
    Ok(written)
}
