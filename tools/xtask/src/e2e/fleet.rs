//! BigFleet's programs, run next to the control plane with only the shipped RBAC rules.

use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use serde_json::{Value, json};

use super::boot::CATALOGUE;
use super::plane::{Plane, free_ports};
use super::process::Reaper;
use super::program::{Launcher, Program, stop, wait_ready};

/// The cluster's id.
pub(super) const CLUSTER: &str = "e2e";
/// The namespace of the ServiceAccounts.
pub(super) const NAMESPACE: &str = "bigfleet-system";
/// The ServiceAccount of the operator.
pub(super) const OPERATOR: &str = "bigfleet-operator";
/// The ServiceAccount of the pod controller.
pub(super) const CONTROLLER: &str = "bigfleet-unschedulable-pod-controller";
/// Operator flags for aggregate roll-ups.
pub(super) const AGGREGATE: &[&str] = &["--rollup-mode=aggregate", "--daemonset-overhead=auto"];

/// The permissions that hosts need: to manage their Node, and to read pods and UpcomingNodes.
const JOIN: &str = "
apiVersion: v1
kind: ServiceAccount
metadata: {name: host, namespace: bigfleet-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: e2e-host}
rules:
  - {apiGroups: [''], resources: [nodes], verbs: [get, create, patch, delete]}
  - {apiGroups: [bigfleet.lucy.sh], resources: [upcomingnodes], verbs: [get]}
  - {apiGroups: [''], resources: [pods], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: e2e-host}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: e2e-host}
subjects: [{kind: ServiceAccount, name: host, namespace: bigfleet-system}]
";

/// BigFleet's programs. A program that is not running is `None`.
#[derive(Debug)]
pub(super) struct Fleet {
    folder: PathBuf,
    launcher: Launcher,
    provider_addr: String,
    shard_addr: String,
    /// The metrics addresses of the provider, the shard and the pod controller.
    metrics: [String; 3],
    operator_config: PathBuf,
    controller_config: PathBuf,
    pub(super) provider: Option<Program>,
    pub(super) shard: Option<Program>,
    pub(super) controller: Option<Program>,
    pub(super) operators: Vec<Program>,
    started: u32,
}

/// The machine catalogue: ten Idle machines (seven general, two SSD, one GPU) and two slots for GPU machines.
fn catalogue() -> Value {
    let class = |name: &str, count: u32, idle: bool, zones: Value, resources: Value, labels: Value| {
        json!({
            "name": name, "count": count, "idle": idle, "instance_type": format!("{name}.8"), "zones": zones,
            "capacity_type": if idle { "bare-metal" } else { "on-demand" },
            "price_per_hour": if idle { 0.0 } else { 4.0 },
            "resources": resources, "labels": labels,
        })
    };
    let plain = json!({"cpu": "8", "memory": "32Gi", "pods": "110"});
    let gpu = json!({"cpu": "32", "memory": "128Gi", "pods": "110", "nvidia.com/gpu": "4"});
    json!([
        class("general", 7, true, json!(["zone-b", "zone-a"]), plain.clone(), json!({})),
        class("ssd", 2, true, json!(["zone-a"]), plain, json!({"disk": "ssd"})),
        class("gpu", 1, true, json!(["zone-a"]), gpu.clone(), json!({})),
        class("gpu-slot", 2, false, json!(["zone-a"]), gpu, json!({})),
    ])
}

impl Fleet {
    /// Writes the programs' files into `folder` and creates their credentials. Starts nothing.
    ///
    /// # Errors
    /// The API server refuses, or a file cannot be written.
    pub(super) fn prepare(plane: &Plane, executable: &Path, folder: &Path, reaper: &Reaper) -> Result<Self> {
        admit_hosts(plane, folder)?;
        std::fs::write(folder.join(CATALOGUE), serde_json::to_string_pretty(&catalogue())?)?;
        let [provider, shard, a, b, c] = free_ports()?.map(|port: u16| format!("127.0.0.1:{port}"));
        Ok(Self {
            folder: folder.to_owned(),
            launcher: Launcher::new(executable, folder, reaper),
            provider_addr: provider,
            shard_addr: shard,
            metrics: [a, b, c],
            operator_config: plane.service_account(OPERATOR, NAMESPACE)?,
            controller_config: plane.service_account(CONTROLLER, NAMESPACE)?,
            provider: None,
            shard: None,
            controller: None,
            operators: Vec::new(),
            started: 0,
        })
    }

    /// Starts the provider, the shard, the pod controller and one operator, unless they are already running.
    pub(super) fn start(&mut self) -> Result<()> {
        self.start_with(&[])
    }

    /// Like [`Self::start`], with more flags for the operator.
    pub(super) fn start_with(&mut self, operator_flags: &[&str]) -> Result<()> {
        if self.provider.is_none() {
            self.start_provider()?;
        }
        if self.shard.is_none() {
            self.start_shard()?;
        }
        if self.controller.is_none() {
            self.start_controller()?;
        }
        if self.operators.is_empty() {
            let addr = self.shard_addr.clone();
            self.start_operator(&addr, operator_flags, true)?;
        }
        Ok(())
    }

    fn start_provider(&mut self) -> Result<()> {
        let boot = format!("{} e2e-boot {}", self.folder.join("xtask").display(), self.folder.display());
        if boot.split_whitespace().count() != 3 {
            bail!("a path with blanks cannot be part of a boot command: {boot}");
        }
        let state = self.folder.join("provider-state");
        let catalogue = self.folder.join(CATALOGUE);
        let addr = self.provider_addr.clone();
        // Without this delay a host boots before the operator writes its status, and the order cannot be
        // checked.
        let slow = ["--configure-latency", "500ms"];
        let args = ["provider", "fakecloud", "--addr", &addr, "--boot-command", &boot, slow[0], slow[1]];
        let paths = [("--state", state), ("--archetypes", catalogue)];
        self.provider = Some(self.launcher.run("provider", &args, &paths, self.metrics[0].clone())?);
        Ok(())
    }

    fn start_shard(&mut self) -> Result<()> {
        let (listen, provider) = (self.shard_addr.clone(), self.provider_addr.clone());
        // All safety limits keep their defaults, except the delay before a reclaim, which would only slow the
        // test.
        let args = ["shard", "--listen", &listen, "--provider-addr", &provider, "--reclaim-after", "3s"];
        let paths = [
            ("--data-dir", self.folder.join("shard-data")),
            ("--audit-log", self.folder.join("audit.jsonl")),
        ];
        self.shard = Some(self.launcher.run("shard", &args, &paths, self.metrics[1].clone())?);
        Ok(())
    }

    /// Starts the pod controller.
    pub(super) fn start_controller(&mut self) -> Result<()> {
        let paths = [("--kubeconfig", self.controller_config.clone())];
        let program =
            self.launcher.run("pod-controller", &["pod-controller"], &paths, self.metrics[2].clone())?;
        self.controller = Some(program);
        Ok(())
    }

    /// Starts another operator that connects to `shard`, and waits until it is ready if `ready` is set. A
    /// second replica may not become ready while the first is running.
    pub(super) fn start_operator(&mut self, shard: &str, flags: &[&str], ready: bool) -> Result<()> {
        let mut program = self.operator(shard, flags)?;
        if ready {
            wait_ready(&mut program)?;
        }
        self.operators.push(program);
        Ok(())
    }

    fn operator(&mut self, shard: &str, more: &[&str]) -> Result<Program> {
        let [port] = free_ports()?;
        self.started += 1;
        let settings = ["--cluster-id", CLUSTER, "--shard-addr", shard];
        let args = [&["operator"], &settings[..], more].concat();
        let paths = [
            ("--kubeconfig", self.operator_config.clone()),
            ("--bootstrap-template-file", self.folder.join("bootstrap.tmpl")),
        ];
        self.launcher.spawn(&format!("operator-{}", self.started), &args, &paths, format!("127.0.0.1:{port}"))
    }

    /// Stops the operators and the pod controller gracefully. Each must exit with status 0.
    pub(super) fn stop_cluster_side(&mut self) -> Result<()> {
        std::mem::take(&mut self.operators).into_iter().chain(self.controller.take()).try_for_each(stop)
    }

    /// The address that operators connect to.
    pub(super) fn shard_addr(&self) -> String {
        self.shard_addr.clone()
    }

    /// Kills all of BigFleet's programs with SIGKILL.
    pub(super) fn kill(&mut self) -> Result<()> {
        let operators = std::mem::take(&mut self.operators);
        let rest = [self.controller.take(), self.shard.take(), self.provider.take()];
        operators.into_iter().chain(rest.into_iter().flatten()).try_for_each(|p| p.process.kill())
    }

    /// Stops all of BigFleet's programs gracefully. Each must exit with status 0.
    pub(super) fn stop(&mut self) -> Result<()> {
        let operators = std::mem::take(&mut self.operators);
        let rest = [self.controller.take(), self.shard.take(), self.provider.take()];
        for program in operators.into_iter().chain(rest.into_iter().flatten()) {
            stop(program)?;
        }
        Ok(())
    }

    /// Fails if a program has exited unexpectedly.
    pub(super) fn check(&mut self) -> Result<()> {
        let rest = [&mut self.controller, &mut self.shard, &mut self.provider];
        let mut all = self.operators.iter_mut().chain(rest.into_iter().flatten());
        all.try_for_each(|program| program.process.check())
    }

    /// Detaches the programs so that they keep running, and returns their process ids.
    pub(super) fn let_go(&mut self) -> Vec<u32> {
        let operators = std::mem::take(&mut self.operators);
        let rest = [self.controller.take(), self.shard.take(), self.provider.take()];
        operators.into_iter().chain(rest.into_iter().flatten()).map(|p| p.process.let_go()).collect()
    }

    /// Runs `bigfleet ctl` and parses its JSON output.
    pub(super) fn ctl(&self, args: &[&str]) -> Result<Vec<Value>> {
        let args = [&["--output", "json"], args].concat();
        Ok(serde_json::from_str(&self.launcher.ctl(&self.shard_addr, &self.provider_addr, &args)?)?)
    }
}

/// Creates the hosts' ServiceAccount, and writes `bootstrap.tmpl` with its token into `folder`.
pub(super) fn admit_hosts(plane: &Plane, folder: &Path) -> Result<()> {
    plane.admin().apply(JOIN)?;
    let token = plane.admin().run(&["create", "token", "host", "-n", NAMESPACE, "--duration", "24h"])?;
    let kubeconfig = plane.kubeconfig_of("host", token.trim(), "default")?;
    std::fs::write(folder.join("bootstrap.tmpl"), template(&kubeconfig))?;
    Ok(())
}

/// A bootstrap template that gives a host all it needs, as JSON.
fn template(kubeconfig: &str) -> String {
    format!(
        r#"{{
  "cluster": {{{{ quote .ClusterID }}}},
  "machine": {{{{ quote .MachineID }}}},
  "labels": {{{{ toJson .NodeLabels }}}},
  "taints": [{{{{ range $i, $taint := .Taints }}}}{{{{ if $i }}}}, {{{{ end }}}}{{"key": {{{{ quote $taint.Key }}}}, "value": {{{{ quote $taint.Value }}}}, "effect": {{{{ quote $taint.Effect }}}} }}{{{{ end }}}}],
  "kubeconfig": {kubeconfig}
}}
"#
    )
}
