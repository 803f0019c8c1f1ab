//! Reads the read-only client certificate from its Secret, without writing its key to a disk.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write as _;
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

use anyhow::Context as _;
use base64::Engine as _;
use bigfleet_net::tls::{Files, Tls};
use serde::Deserialize;

use super::Kubectl;
use super::service::{Metadata, Service};
use crate::ctl::output::show_as;

const LABEL: &str = "bigfleet.lucy.sh/identity=readonly";
/// The annotation of the shard's Service that names the Secret.
const NAMED_BY: &str = "bigfleet.lucy.sh/readonly-secret";

#[derive(Deserialize)]
pub(super) struct Secret {
    metadata: Metadata,
    #[serde(default)]
    data: BTreeMap<String, String>,
}

pub(super) struct Loaded {
    pub(super) tls: Tls,
    /// `tls` reads these again if they change, so they stay open.
    _files: Vec<File>,
}

/// The Secret beside the shard's Service; `None` if there is none, which means that the shard has no TLS.
pub(super) async fn find(kubectl: &Kubectl, service: &Service) -> anyhow::Result<Option<Secret>> {
    let namespace = &service.metadata.namespace;
    let flags = [format!("--namespace={namespace}"), format!("--selector={LABEL}")];
    // By name first, because the right to list Secrets also gives the CA's key.
    let named = match service.metadata.annotations.get(NAMED_BY) {
        Some(name) => {
            let printed = kubectl.run(&["get", &format!("secret/{name}"), "--output=json", &flags[0]]).await;
            // The parser's own error could quote a private key.
            let parse =
                |json: Vec<u8>| serde_json::from_slice(&json).ok().context("kubectl printed no Secret");
            printed.and_then(parse).map(Some).with_context(|| format!("reading Secret {namespace}/{name}"))
        }
        None => Ok(None),
    };
    if let Ok(Some(_)) = named {
        return named;
    }
    let secrets = match kubectl.list::<Secret>("secrets", &[&flags[0], &flags[1]]).await {
        Ok(secrets) => secrets,
        Err(error) => {
            return named.and(Err(error.context(format!("looking for the Secret {LABEL} in {namespace}"))));
        }
    };
    Ok(secrets.into_iter().min_by_key(|secret| secret.metadata.release() != service.metadata.release()))
}

pub(super) fn load(secret: &Secret) -> anyhow::Result<Loaded> {
    let (name, mut files) = (secret.metadata.path(), Vec::new());
    let mut in_memory = |key: &str| -> anyhow::Result<PathBuf> {
        let decoded = secret.data.get(key).map(|text| base64::engine::general_purpose::STANDARD.decode(text));
        let pem = decoded.and_then(Result::ok).with_context(|| {
            format!("Secret {name} has no {key}; repair it, or give --tls-cert, --tls-key and --tls-ca")
        })?;
        let mut file = memory_file(key)
            .context("cannot hold the key in memory; give --tls-cert, --tls-key and --tls-ca")?;
        file.write_all(&pem)?;
        let path = format!("/proc/self/fd/{}", file.as_raw_fd());
        show_as(&path, &format!("({key} of Secret {name})"));
        files.push(file);
        Ok(path.into())
    };
    let paths = Files { cert: in_memory("tls.crt")?, key: in_memory("tls.key")?, ca: in_memory("ca.crt")? };
    Ok(Loaded { tls: Tls::load(paths)?, _files: files })
}

#[cfg(target_os = "linux")]
fn memory_file(name: &str) -> std::io::Result<File> {
    Ok(rustix::fs::memfd_create(name, rustix::fs::MemfdFlags::CLOEXEC)?.into())
}

#[cfg(not(target_os = "linux"))]
fn memory_file(_: &str) -> std::io::Result<File> {
    Err(std::io::ErrorKind::Unsupported.into())
}
