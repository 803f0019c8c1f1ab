//! A control plane on loopback: etcd, kube-apiserver, kube-controller-manager, kube-scheduler, and kwok as the kubelets.

pub(super) mod stages;

use std::fmt::Write as _;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bigfleet_harness::{Process, free_ports, http, retry};
use serde_json::json;

use super::certs;
use super::kubebox::Kubebox;
use super::kubectl::Kubectl;

/// The annotation of Nodes whose kubelet kwok simulates. Other Nodes never become Ready.
pub(super) const KWOK: (&str, &str) = ("kwok.x-k8s.io/node", "fake");
/// The annotation that keeps kwok from making a Node Ready.
pub(super) const OFF: &str = "bigfleet-e2e/kubelet-off";
const LOOPBACK: &str = "127.0.0.1";
/// The timeout for each start-up condition. On an idle machine the whole control plane starts in six seconds.
const UP_WITHIN: Duration = Duration::from_secs(180);

/// The audit policy. It logs the requests of BigFleet's programs, for comparison with their RBAC rules.
const AUDIT: &str = "apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
  - level: Metadata
    userGroups: ['system:serviceaccounts:bigfleet-system']
  - level: None
";

/// The timer settings of a control plane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Timing {
    /// Kubernetes' default timers. kwok removes a deleted pod at once.
    Default,
    /// The scheduler and the node controller react within a second, to keep up with shortened BigFleet timers. A deleted
    /// pod stays until the caller, acting as its kubelet, removes it. Pods follow their `kubelet.example/`
    /// annotations.
    Shortened,
}

/// A running control plane.
#[derive(Debug)]
pub(super) struct Plane {
    folder: PathBuf,
    kubebox: Kubebox,
    ports: Ports,
    timing: Timing,
    /// The address at which real hosts reach the API server, if there are any.
    bridge: Option<&'static str>,
    /// In start order.
    running: Vec<(&'static str, Process)>,
    admin: Kubectl,
}

#[derive(Debug, Clone, Copy)]
struct Ports {
    api: u16,
    etcd: u16,
    peer: u16,
    scheduler: u16,
    controllers: u16,
    kwok: u16,
}

impl Plane {
    /// Starts everything in `folder` and waits until pods can be created.
    ///
    /// # Errors
    /// A component fails to start or times out.
    pub(super) fn start(kubebox: &Kubebox, folder: &Path, timing: Timing) -> Result<Self> {
        Self::start_on(kubebox, folder, timing, None)
    }

    /// Like [`Self::start`]. With `bridge`, real kubelets can join at that address. The API server then listens on all
    /// addresses, so the caller must have a network namespace of its own.
    pub(super) fn start_on(
        kubebox: &Kubebox,
        folder: &Path,
        timing: Timing,
        bridge: Option<&'static str>,
    ) -> Result<Self> {
        certs::make(folder, bridge.unwrap_or(LOOPBACK))?;
        let [api, etcd, peer, scheduler, controllers, kwok] = free_ports()?;
        let admin = Kubectl::new(kubebox.program("kubectl"), &folder.join("admin.kubeconfig"));
        let mut plane = Self {
            folder: folder.to_owned(),
            kubebox: kubebox.clone(),
            ports: Ports { api, etcd, peer, scheduler, controllers, kwok },
            timing,
            bridge,
            running: Vec::new(),
            admin,
        };
        let mut users = String::new();
        let identities = [
            ("admin", "admin", "system:masters"),
            ("kwok", "kwok", "system:masters"),
            ("scheduler", "system:kube-scheduler", ""),
            ("controllers", "system:kube-controller-manager", ""),
        ];
        for (name, user, group) in identities {
            let token = random_token()?;
            writeln!(users, "{token},{user},{user},\"{group}\"")?;
            plane.kubeconfig(name, &token, "default")?;
        }
        std::fs::write(folder.join("tokens.csv"), users)?;
        std::fs::write(folder.join("audit-policy.yaml"), AUDIT)?;
        plane.start_etcd()?;
        plane.start_api_server()?;
        plane.start_controllers()?;
        plane.start_scheduler()?;
        plane.start_kwok()?;
        // The API server rejects pods until the default ServiceAccount exists.
        plane.until("the default ServiceAccount", |plane| plane.admin.run(&["get", "sa", "default"]))?;
        for port in [plane.ports.scheduler, plane.ports.controllers, plane.ports.kwok] {
            plane.until("every part to listen", |_| {
                std::net::TcpStream::connect(("127.0.0.1", port)).map_err(anyhow::Error::from)
            })?;
        }
        Ok(plane)
    }

    /// kubectl as the administrator.
    pub(super) fn admin(&self) -> &Kubectl {
        &self.admin
    }

    /// The API server's URL.
    pub(super) fn server(&self) -> String {
        format!("https://{}:{}", self.bridge.unwrap_or(LOOPBACK), self.ports.api)
    }

    /// The path of the audit log of BigFleet's requests.
    pub(super) fn audit_log(&self) -> PathBuf {
        self.folder.join("api-audit.log")
    }

    /// Returns a kubeconfig for a token. It is JSON, which is also valid YAML.
    pub(super) fn kubeconfig_of(&self, user: &str, token: &str, namespace: &str) -> Result<String> {
        let ca = std::fs::read(self.folder.join("ca.crt"))?;
        let config = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "e2e", "cluster": {
                "server": self.server(),
                "certificate-authority-data": base64(&ca),
            }}],
            "users": [{"name": user, "user": {"token": token}}],
            "contexts": [{"name": "e2e", "context": {"cluster": "e2e", "user": user, "namespace": namespace}}],
            "current-context": "e2e",
        });
        Ok(serde_json::to_string_pretty(&config)?)
    }

    /// Writes a kubeconfig into the working folder.
    pub(super) fn kubeconfig(&self, user: &str, token: &str, namespace: &str) -> Result<PathBuf> {
        let file = self.folder.join(format!("{user}.kubeconfig"));
        std::fs::write(&file, self.kubeconfig_of(user, token, namespace)?)?;
        Ok(file)
    }

    /// A kubeconfig for a ServiceAccount, with a token made by the API server.
    pub(super) fn service_account(&self, name: &str, namespace: &str) -> Result<PathBuf> {
        let token = self.admin.run(&["create", "token", name, "-n", namespace, "--duration", "24h"])?;
        self.kubeconfig(name, token.trim(), namespace)
    }

    /// Fails if a component has exited.
    pub(super) fn check(&mut self) -> Result<()> {
        self.running.iter_mut().try_for_each(|(_, process)| process.check())
    }

    /// Compacts etcd, which discards every revision before the current one.
    pub(super) fn compact(&self) -> Result<()> {
        let address = format!("127.0.0.1:{}", self.ports.etcd);
        let answer = http::post(&address, "/v3/kv/range", r#"{"key":"AA==","limit":"1"}"#)?;
        let answer: serde_json::Value = serde_json::from_str(&answer)?;
        let revision = answer["header"]["revision"].as_str().context("etcd names no revision")?;
        http::post(&address, "/v3/kv/compaction", &format!(r#"{{"revision":"{revision}"}}"#))?;
        Ok(())
    }

    /// Kills the API server.
    pub(super) fn stop_api_server(&mut self) -> Result<()> {
        let at = self.running.iter().position(|(name, _)| *name == "kube-apiserver");
        let (_, mut process) = self.running.remove(at.context("the API server does not run")?);
        // After SIGTERM it would wait a minute for watches to end.
        process.kill()
    }

    /// Starts the API server and waits until it is ready.
    pub(super) fn start_api_server(&mut self) -> Result<()> {
        let mut api = Command::new(self.kubebox.program("kube-apiserver"));
        let ports = self.ports;
        api.args(["--etcd-servers", &format!("http://127.0.0.1:{}", ports.etcd)])
            .args(["--bind-address", self.bridge.map_or(LOOPBACK, |_| "0.0.0.0")])
            .args(["--advertise-address", self.bridge.unwrap_or(LOOPBACK)])
            .args(["--kubelet-client-certificate", "kubelet-client.crt"])
            .args(["--kubelet-client-key", "kubelet-client.key"])
            .args(["--kubelet-preferred-address-types", "InternalIP"])
            .args(["--secure-port", &ports.api.to_string(), "--endpoint-reconciler-type", "none"])
            .args(["--tls-cert-file", "server.crt", "--tls-private-key-file", "server.key"])
            .args(["--client-ca-file", "ca.crt", "--cert-dir", ".", "--token-auth-file", "tokens.csv"])
            .args(["--authorization-mode", "Node,RBAC", "--allow-privileged"])
            .args(["--enable-bootstrap-token-auth", "--enable-admission-plugins", "NodeRestriction"])
            .args(["--service-account-issuer", "https://kubernetes.default.svc"])
            .args(["--service-account-key-file", "sa.pub", "--service-account-signing-key-file", "sa.key"])
            .args(["--service-cluster-ip-range", "10.0.0.0/16"])
            .args(["--requestheader-client-ca-file", "ca.crt"])
            .args(["--requestheader-allowed-names", "front-proxy-client"])
            .args(["--requestheader-username-headers", "X-Remote-User"])
            .args(["--requestheader-group-headers", "X-Remote-Group"])
            .args(["--requestheader-extra-headers-prefix", "X-Remote-Extra-"])
            .args(["--proxy-client-cert-file", "front-proxy.crt"])
            .args(["--proxy-client-key-file", "front-proxy.key"])
            .args(["--audit-policy-file", "audit-policy.yaml", "--audit-log-path", "api-audit.log"])
            // Avoid log rotation, because steps count requests in this file.
            .args(["--audit-log-maxsize", "100000"])
            // Disable automatic compaction. The test compacts explicitly.
            .args(["--etcd-compaction-interval", "0"]);
        self.run("kube-apiserver", api)?;
        self.until("the API server", |plane| plane.admin.run(&["get", "--raw", "/readyz"]))
    }

    fn start_etcd(&mut self) -> Result<()> {
        let (client, peer) = (self.ports.etcd, self.ports.peer);
        let [client, peer] = [client, peer].map(|port| format!("http://127.0.0.1:{port}"));
        let mut etcd = Command::new(self.kubebox.program("etcd"));
        etcd.args(["--data-dir", "etcd", "--unsafe-no-fsync", "--log-level", "warn"])
            .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
            .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
            .args(["--initial-cluster", &format!("default={peer}")])
            .args(["--quota-backend-bytes", &(4u64 << 30).to_string()]);
        self.run("etcd", etcd)
    }

    fn start_controllers(&mut self) -> Result<()> {
        let mut controllers = Command::new(self.kubebox.program("kube-controller-manager"));
        let config = "controllers.kubeconfig";
        controllers
            .args(["--kubeconfig", config, "--authentication-kubeconfig", config])
            .args(["--authorization-kubeconfig", config, "--bind-address", "127.0.0.1"])
            .args(["--secure-port", &self.ports.controllers.to_string(), "--cert-dir", "."])
            .args(["--leader-elect=false", "--use-service-account-credentials"])
            .args(["--service-account-private-key-file", "sa.key", "--root-ca-file", "ca.crt"])
            .args(["--cluster-signing-cert-file", "ca.crt", "--cluster-signing-key-file", "ca.key"])
            .args(["--controllers", "*,bootstrapsigner"])
            .args(["--kube-api-qps", "500", "--kube-api-burst", "1000"]);
        if self.timing == Timing::Shortened {
            controllers.args(["--node-monitor-period", "1s"]);
        }
        self.run("kube-controller-manager", controllers)
    }

    fn start_scheduler(&mut self) -> Result<()> {
        // With the default rate limits the scheduler's client would be the bottleneck.
        let mut config = json!({
            "apiVersion": "kubescheduler.config.k8s.io/v1",
            "kind": "KubeSchedulerConfiguration",
            "leaderElection": {"leaderElect": false},
            "clientConnection": {"kubeconfig": "scheduler.kubeconfig", "qps": 1000, "burst": 2000},
        });
        if self.timing == Timing::Shortened {
            config["podMaxBackoffSeconds"] = 1.into();
        }
        std::fs::write(self.folder.join("scheduler.yaml"), config.to_string())?;
        let mut scheduler = Command::new(self.kubebox.program("kube-scheduler"));
        scheduler
            .args(["--config", "scheduler.yaml", "--authentication-kubeconfig", "scheduler.kubeconfig"])
            .args(["--authorization-kubeconfig", "scheduler.kubeconfig", "--bind-address", "127.0.0.1"])
            .args(["--secure-port", &self.ports.scheduler.to_string(), "--cert-dir", "."]);
        self.run("kube-scheduler", scheduler)
    }

    fn start_kwok(&mut self) -> Result<()> {
        let mut kwok = Command::new(self.kubebox.program("kwok"));
        let stages = std::fs::read_to_string(self.kubebox.program("kwok-stages.yaml"))?;
        let file = self.folder.join("kwok-stages.yaml");
        std::fs::write(&file, stages::adapt(&stages, self.timing)?)?;
        kwok.args(["--kubeconfig", "kwok.kubeconfig", "--manage-all-nodes=false"])
            .args(["--manage-nodes-with-annotation-selector", &format!("{}={}", KWOK.0, KWOK.1)])
            .arg("--config")
            .arg(file)
            .args(["--node-lease-duration-seconds", "40", "--node-ip", "127.0.0.1"])
            .args(["--server-address", &format!("127.0.0.1:{}", self.ports.kwok)]);
        self.run("kwok", kwok)
    }

    fn run(&mut self, name: &'static str, mut command: Command) -> Result<()> {
        // Collect garbage less often during start-up: CPU is scarcer here than memory.
        command.current_dir(&self.folder).env("GOGC", "200");
        let process = Process::start(name, command, &self.folder)?;
        self.running.push((name, process));
        Ok(())
    }

    fn until<T>(&mut self, what: &str, mut look: impl FnMut(&Self) -> Result<T>) -> Result<()> {
        retry(self, what, Instant::now() + UP_WITHIN, Self::check, |it| look(it)).map(drop)
    }

    /// Stops everything, last started first.
    pub(super) fn stop(mut self) -> Result<()> {
        while let Some((name, mut process)) = self.running.pop() {
            // Kill the API server: its state is discarded, and a graceful stop takes a minute.
            if name == "kube-apiserver" { process.kill()? } else { process.stop().map(|_| ())? }
        }
        Ok(())
    }

    /// Detaches the components so that they keep running, and returns their process ids.
    pub(super) fn let_go(self) -> Vec<u32> {
        self.running.into_iter().map(|(_, process)| process.let_go()).collect()
    }
}

fn random_token() -> Result<String> {
    let mut bytes = [0; 16];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(hex::encode(bytes))
}

fn base64(bytes: &[u8]) -> String {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD.encode(bytes)
}
