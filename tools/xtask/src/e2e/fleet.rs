//! BigFleet's programs, run next to the control plane with only the shipped RBAC rules.

use std::path::{Path, PathBuf};

use anyhow::Result;
use bigfleet_harness::{Invocation, Launcher, Program, Programs, free_address};
use serde_json::{Value, json};

use super::boot::CATALOGUE;
use super::plane::Plane;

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

/// BigFleet's programs.
#[derive(Debug)]
pub(super) struct Fleet {
    launcher: Launcher,
    provider_addr: String,
    shard_addr: String,
    operator_config: PathBuf,
    controller_config: PathBuf,
    pub(super) programs: Programs,
    /// How many operators have been started.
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
    pub(super) fn prepare(plane: &Plane, executable: &Path, folder: &Path) -> Result<Self> {
        admit_hosts(plane, folder)?;
        std::fs::write(folder.join(CATALOGUE), serde_json::to_string_pretty(&catalogue())?)?;
        Ok(Self {
            launcher: Launcher::new(executable, folder),
            provider_addr: free_address()?.to_string(),
            shard_addr: free_address()?.to_string(),
            operator_config: plane.service_account(OPERATOR, NAMESPACE)?,
            controller_config: plane.service_account(CONTROLLER, NAMESPACE)?,
            programs: Programs::default(),
            started: 0,
        })
    }

    /// Starts the provider, the shard, the pod controller and one operator, unless they are already running.
    pub(super) fn start(&mut self) -> Result<()> {
        self.start_with(&[])
    }

    /// Like [`Self::start`], with more flags for the operator.
    pub(super) fn start_with(&mut self, operator_flags: &[&str]) -> Result<()> {
        // Without the latency a host boots before the operator writes its status, and the order cannot be checked.
        let provider = booting_provider(&self.provider_addr)?.flag("configure-latency", "500ms");
        // All safety limits keep their defaults, except the delay before a reclaim, which would only slow the test.
        let shard = Invocation::shard("shard", &self.shard_addr)?.flag("reclaim-after", "3s");
        self.ensure_running(provider)?;
        self.ensure_running(shard.flag("provider-addr", &self.provider_addr))?;
        self.start_controller()?;
        if self.operator().is_err() {
            self.start_operator(&self.shard_addr(), operator_flags, true)?;
        }
        Ok(())
    }

    fn ensure_running(&mut self, invocation: Invocation) -> Result<()> {
        if self.programs.get(&invocation.name).is_err() {
            self.programs.0.push(self.launcher.run(invocation)?);
        }
        Ok(())
    }

    /// Starts the pod controller, unless it is already running.
    pub(super) fn start_controller(&mut self) -> Result<()> {
        self.ensure_running(Invocation::pod_controller("pod-controller", &self.controller_config)?)
    }

    /// Starts another operator that connects to `shard`, and waits until it is ready if `ready` is set. A
    /// second replica may not become ready while the first is running.
    pub(super) fn start_operator(&mut self, shard: &str, flags: &[&str], ready: bool) -> Result<()> {
        self.started += 1;
        let name = format!("operator-{}", self.started);
        let operator = Invocation::operator(&name, CLUSTER, shard, &self.operator_config)?;
        // This suite's steps are about the pod controller's CapacityRequests.
        let operator =
            operator.flag("pod-demand", false).flag("bootstrap-template-file", "bootstrap.tmpl").with(flags);
        self.programs.0.push(if ready {
            self.launcher.run(operator)
        } else {
            self.launcher.spawn(operator)
        }?);
        Ok(())
    }

    /// The oldest operator that runs.
    pub(super) fn operator(&mut self) -> Result<&mut Program> {
        self.programs.get("operator")
    }

    /// Stops the operators and the pod controller gracefully. Each must exit with status 0.
    pub(super) fn stop_cluster_side(&mut self) -> Result<()> {
        self.programs.stop("operator")?;
        self.programs.stop("pod-controller")
    }

    /// The address that operators connect to.
    pub(super) fn shard_addr(&self) -> String {
        self.shard_addr.clone()
    }

    /// Runs `bigfleet ctl` and parses its JSON output.
    pub(super) fn ctl(&self, args: &[&str]) -> Result<Vec<Value>> {
        let args = [&["--output", "json"], args].concat();
        Ok(serde_json::from_str(&self.launcher.ctl(&self.shard_addr, &self.provider_addr, &args)?)?)
    }
}

/// A provider of the machines in [`CATALOGUE`], whose hosts are simulated by the copy of xtask in its folder.
pub(super) fn booting_provider(address: &str) -> Result<Invocation> {
    let provider = Invocation::fakecloud("provider", address)?.flag("archetypes", CATALOGUE);
    Ok(provider.flag("boot-command", "./xtask e2e-boot ."))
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
