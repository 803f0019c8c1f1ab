//! Cheap requests to an API server, and its audit log of BigFleet's requests.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_harness::{Process, http};
use serde_json::Value;

use super::kubectl::Kubectl;

/// The API server behind one `kubectl proxy`: starting kubectl for each request would cost more CPU than the cluster.
#[derive(Debug)]
pub(super) struct Api {
    address: String,
    proxy: Process,
}

impl Api {
    /// Starts the proxy, with its log in `folder`.
    pub(super) fn start(kubectl: &Kubectl, folder: &Path) -> Result<Self> {
        let command = kubectl.command(&["proxy", "--address", "127.0.0.1", "--port", "0"]);
        let mut proxy = Process::start("kubectl-proxy", command, folder)?;
        let address = proxy.line_after("Starting to serve on ", Duration::from_secs(120))?;
        Ok(Self { address, proxy })
    }

    /// Fails if the proxy has exited.
    pub(super) fn check(&mut self) -> Result<()> {
        self.proxy.check()
    }

    pub(super) fn list(&self, path: &str) -> Result<Vec<Value>> {
        let mut list: Value = serde_json::from_str(&http::get(&self.address, path)?)?;
        list["items"].as_array_mut().map(std::mem::take).with_context(|| format!("{path} is not a list"))
    }

    /// Sends a request and returns whether the object exists.
    pub(super) fn send(&self, method: &str, path: &str, body: &Value) -> Result<bool> {
        Ok(http::send(&self.address, method, path, &body.to_string())?.is_some())
    }
}

/// The complete entries of an audit log that contain `text`.
pub(super) fn audited(log: &Path, text: &str) -> Result<Vec<Value>> {
    let entries = std::fs::read_to_string(log).with_context(|| format!("cannot read {}", log.display()))?;
    let wanted = entries.split_inclusive('\n').filter(|line| line.ends_with('\n') && line.contains(text));
    wanted.map(|line| serde_json::from_str(line).context("the API server's audit log")).collect()
}

/// The verb and resource of each request in an audit log that RBAC denied.
pub(super) fn forbidden(log: &Path) -> Result<BTreeSet<(String, String)>> {
    let requests = audited(log, r#""authorization.k8s.io/decision":"forbid""#)?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    Ok(requests.iter().map(|r| (text(&r["verb"]), text(&r["objectRef"]["resource"]))).collect())
}
