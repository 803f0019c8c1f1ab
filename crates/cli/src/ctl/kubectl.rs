//! Reaches a shard that runs in Kubernetes: finds its Service, forwards a local port to it, and reads the
//! read-only client certificate from its Secret.
//!
//! It runs `kubectl`, so that every kubeconfig and login method that works there works here.

mod certificate;
mod service;

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use bigfleet_net::tls::Tls;
use clap::ArgMatches;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use super::output::notice;

/// The flags that make `bigfleet ctl` use `kubectl`.
pub(super) const FLAGS: [&str; 4] = ["kubectl", "kubeconfig", "context", "shard-service"];
const NOT_STARTED: &str = "cannot run kubectl; put it on the PATH, or give the shard's address with --shard";

/// How to run `kubectl`.
#[derive(Clone)]
pub(super) struct Kubectl {
    flags: Vec<String>,
    timeout: Duration,
}

/// A forwarded port. Dropping it ends `kubectl port-forward`.
pub(super) struct Tunnel {
    /// The local address.
    pub(super) address: String,
    /// `NAMESPACE/NAME` of the shard's Service.
    pub(super) service: String,
    /// The client certificate, or why its Secret cannot be read.
    certificate: anyhow::Result<Option<certificate::Loaded>>,
    _child: Child,
}

impl Tunnel {
    /// `None` for a shard without TLS.
    pub(super) fn tls(&self) -> Option<Tls> {
        self.certificate.as_ref().ok()?.as_ref().map(|loaded| loaded.tls.clone())
    }

    /// Says why no certificate was sent. That matters only after a failure: a shard without TLS needs none.
    pub(super) fn explain_failure(&self) {
        if let Err(problem) = &self.certificate {
            notice(&format!(
                "no client certificate was used: {problem:#}. If the shard requires TLS, ask to be bound to the Role \
                 bigfleet-viewer in its namespace, or give --tls-cert, --tls-key and --tls-ca"
            ));
        }
    }
}

impl Kubectl {
    pub(super) fn new(matches: &ArgMatches, timeout: Duration) -> Self {
        let flag = |name: &str| matches.get_one::<String>(name).map(|value| format!("--{name}={value}"));
        Self { flags: ["kubeconfig", "context"].into_iter().filter_map(flag).collect(), timeout }
    }

    /// The namespace of the kubeconfig's context.
    pub(super) async fn namespace(&self) -> String {
        let query = "--output=jsonpath={.contexts[0].context.namespace}";
        // Without a usable kubeconfig, kubectl also assumes `default`.
        let printed = self.run(&["config", "view", "--minify", query]).await.unwrap_or_default();
        match String::from_utf8_lossy(&printed).trim() {
            "" => "default".to_owned(),
            namespace => namespace.to_owned(),
        }
    }

    /// Connects to the shard whose Service is `wanted` (`[NAMESPACE/]NAME`), or to the only one if it is empty.
    pub(super) async fn connect(&self, wanted: &str, needs_certificate: bool) -> anyhow::Result<Tunnel> {
        let service = service::find(self, wanted).await?;
        let secret = if needs_certificate && !service.is_operator() {
            certificate::find(self, &service).await
        } else {
            Ok(None)
        };
        let certificate = match secret {
            Ok(secret) => Ok(secret.as_ref().map(certificate::load).transpose()?),
            Err(problem) => Err(problem),
        };
        let name = service.metadata.path();
        let (child, address) = self.forward(&service).await.with_context(|| {
            let (program, role) =
                if service.is_operator() { ("operator", "bigfleet-operator-viewer") } else { ("shard", "bigfleet-viewer") };
            format!("forwarding a port to Service {name}, which needs a running {program} and the right to create pods/portforward, which the Role {role} has")
        })?;
        Ok(Tunnel { address, service: name, certificate, _child: child })
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        command.args(args).args(&self.flags).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        command
    }

    async fn within_timeout<T>(&self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        tokio::time::timeout(self.timeout, work).await.map_err(|_| {
            let seconds = self.timeout.as_secs();
            anyhow!("kubectl gave no answer within {seconds} s (--timeout); check that `kubectl get services` works")
        })?
    }

    async fn run(&self, args: &[&str]) -> anyhow::Result<Vec<u8>> {
        let output =
            self.within_timeout(async { self.command(args).output().await.context(NOT_STARTED) }).await?;
        if output.status.success() { Ok(output.stdout) } else { Err(failure(&output.stderr)) }
    }

    pub(super) async fn list<T: DeserializeOwned>(
        &self,
        resource: &str,
        flags: &[&str],
    ) -> anyhow::Result<Vec<T>> {
        #[derive(serde::Deserialize)]
        struct List<T> {
            items: Vec<T>,
        }
        let printed = self.run(&[&["get", resource, "--output=json"], flags].concat()).await?;
        // The parser's own error could quote a private key.
        let list = serde_json::from_slice::<List<T>>(&printed);
        Ok(list.map_err(|_| anyhow!("`kubectl get {resource}` did not print a list of {resource}"))?.items)
    }

    /// Returns the running `kubectl port-forward` and its local address.
    async fn forward(&self, service: &service::Service) -> anyhow::Result<(Child, String)> {
        let namespace = format!("--namespace={}", service.metadata.namespace);
        let (name, port) = (format!("service/{}", service.metadata.name), format!(":{}", service.port()));
        let mut command = self.command(&["port-forward", &name, &port, &namespace, "--address=127.0.0.1"]);
        // kubectl would wait a minute for a pod, and its own error says more than a timeout here.
        command.arg(format!("--pod-running-timeout={}ms", self.timeout.as_millis() / 2));
        let mut child = command.spawn().context(NOT_STARTED)?;
        let mut lines = BufReader::new(child.stdout.take().context(NOT_STARTED)?).lines();
        self.within_timeout(async move {
            while let Some(line) = lines.next_line().await? {
                let address = line.strip_prefix("Forwarding from ").and_then(|rest| rest.split(' ').next());
                let Some(address) = address.map(str::to_owned) else { continue };
                // kubectl prints a line for each connection, and would end if the pipe were closed.
                tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
                return Ok((child, address));
            }
            bail!(failure(&child.wait_with_output().await?.stderr))
        })
        .await
    }
}

/// kubectl's error is its last line; those before it are retries and warnings.
fn failure(stderr: &[u8]) -> anyhow::Error {
    let stderr = String::from_utf8_lossy(stderr);
    let last = stderr.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("it failed without a message");
    anyhow!("kubectl: {}", last.trim_start_matches("error: "))
}
