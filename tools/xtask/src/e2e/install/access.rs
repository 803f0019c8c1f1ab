//! Who may do what in an installation of `bigfleet-stack`.

use std::process::Command;

use anyhow::{Context as _, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::super::world::ensure;
use super::{Installation, NAMESPACE, SHARD_METRICS, guide};
use crate::workspace;

/// A value of a Secret.
fn read(it: &Installation, secret: &str, key: &str) -> Result<String> {
    let secret = it.kubectl.get(&["secret", secret, "-n", NAMESPACE])?;
    Ok(String::from_utf8(STANDARD.decode(secret["data"][key].as_str().context("the key is missing")?)?)?)
}

/// A user who is bound to the Role `bigfleet-viewer` and to nothing else.
pub(super) fn viewer(it: &mut Installation) -> Result<()> {
    let binding = guide::commands("security.md")?.into_iter().find(|command| command.contains("rolebinding"));
    let binding = binding.context("docs/security.md does not bind the role")?;
    it.kubectl.run(&["create", "serviceaccount", "viewer", "-n", "default"])?;
    it.shell(&binding.replace("--group developers", "--serviceaccount default:viewer"))?;
    let kubeconfig = it.plane.service_account("viewer", "default")?;
    for (command, expected) in
        [("explain deploy/first", "default/first"), ("doctor", "The provider is simulated")]
    {
        it.until(&format!("a viewer to run `{command}`"), |it| {
            let mut shell = guide::shell(&it.folder, &kubeconfig, &format!("kubectl bigfleet {command}"))?;
            let printed = workspace::output(&mut shell)?;
            ensure(printed.contains(expected), || printed)
        })?;
    }

    let viewer = it.kubectl.with_kubeconfig(&kubeconfig);
    viewer.refused(&["get", "secrets", "-n", NAMESPACE], "", "forbidden")?;
    for secret in it.kubectl.run(&["get", "secrets", "-n", NAMESPACE, "-o=name"])?.lines() {
        if secret != "secret/bigfleet-dashboard-tls" {
            viewer.refused(&["get", secret, "-n", NAMESPACE], "", "forbidden")?;
        }
    }
    // No kubelet could forward a port here, so the API server is asked whether it would allow that.
    for (request, expected) in [
        ("create pods/bigfleet-shard-0 --subresource=portforward", true),
        ("create pods/bigfleet-fakecloud-0 --subresource=portforward", false),
        ("create pods/bigfleet-shard-0 --subresource=exec", false),
        ("create pods", false),
    ] {
        let args = Vec::from_iter(["auth", "can-i", "-n", NAMESPACE].into_iter().chain(request.split(' ')));
        ensure(viewer.run(&args).is_ok() == expected, || format!("`can-i {request}` is not {expected}"))?;
    }
    it.kubectl.run(&["delete", "rolebinding", "bigfleet-viewers", "-n", NAMESPACE]).map(drop)
}

/// The public providers leave the whole check to Go's verifier.
pub(super) fn provider_accepts_only_shards(it: &mut Installation) -> Result<()> {
    std::fs::write(it.folder.join("provider-ca.crt"), read(it, "bigfleet-fakecloud-tls", "ca.crt")?)?;
    for (secret, is_accepted) in [
        ("bigfleet-shard-tls-0", true),
        ("bigfleet-operator-tls", false),
        ("bigfleet-dashboard-tls", false),
        ("bigfleet-fakecloud-tls", false),
    ] {
        std::fs::write(it.folder.join("client.crt"), read(it, secret, "tls.crt")?)?;
        let mut go = Command::new("go");
        go.arg("run")
            .arg(workspace::root().join("e2e/verify-client.go"))
            .args(["provider-ca.crt", "client.crt"]);
        let verdict = workspace::output(go.current_dir(&it.folder))?;
        ensure((verdict.trim() == "accepted") == is_accepted, || format!("{secret}: {verdict}"))?;
    }
    Ok(())
}

/// The added cluster `east` gets a new key. The one before stays refused by a shard that has lost its disk, even
/// while the certificates' pod is down.
pub(super) fn replace_key(it: &mut Installation) -> Result<()> {
    let record = |it: &Installation| read(it, "bigfleet-cluster-keys", "cluster-keys.json");
    let install = |it: &Installation, key: &str| {
        it.shell(&format!(
            "helm upgrade bigfleet-operator deploy/helm/bigfleet-operator -n {NAMESPACE} --reuse-values \
             -f certs/east/{key}.yaml --set podAnnotations.key={key}"
        ))
    };
    let before = it.until("the first key to be recorded", |it| {
        record(it).and_then(|keys| keys.contains("\"east\"").then(|| keys.clone()).context(keys))
    })?;
    it.shell("bigfleet certs add-cluster east --out certs/east/new.yaml")?;
    install(it, "new")?;
    it.until("the new key to be recorded", |it| ensure(record(it)? != before, || before.clone()))?;

    it.kubectl.run(&["delete", "deployment", "bigfleet-certs", "bigfleet-operator", "-n", NAMESPACE])?;
    it.until("those pods to end", |it| it.pods.ready(3))?;
    let shard_uid = |it: &Installation| {
        it.kubectl.run(&["get", "pod", "bigfleet-shard-0", "-n", NAMESPACE, "-o=jsonpath={.metadata.uid}"])
    };
    let first_shard = shard_uid(it)?;
    it.kubectl.run(&["delete", "pod", "bigfleet-shard-0", "--wait=false", "-n", NAMESPACE])?;
    it.until("the shard to start again", |it| {
        ensure(shard_uid(it)? != first_shard, || "its pod is not replaced".to_owned())?;
        it.pods.ready(3)
    })?;
    install(it, "values")?;
    it.until("the shard to refuse the first key", |_| {
        let refusals =
            bigfleet_harness::http::metric(SHARD_METRICS, "bigfleet_identity_rejected_total", &["Session"])?;
        ensure(refusals > Some(0.0), || "it has not".to_owned())
    })?;
    let sessions = it.shell("kubectl bigfleet sessions --output=json")?;
    ensure(!sessions.contains("\"connected\": true"), || sessions)
}
