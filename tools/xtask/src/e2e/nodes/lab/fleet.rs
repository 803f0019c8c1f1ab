//! Starts BigFleet's programs as processes, with the rights and the kubeadm template of the charts.

use anyhow::Result;
use bigfleet_harness::Invocation;

use super::Lab;
use crate::e2e::fleet::{CONTROLLER, NAMESPACE, OPERATOR};
use crate::e2e::install::charts::Helm;
use crate::e2e::nodes::backend::Catalogue;
use crate::e2e::nodes::cluster::Cluster;

const PROVIDER: &str = "127.0.0.1:9000";
const SHARD: &str = "127.0.0.1:7780";

/// The shortened timers: program, flag and value. All other flags, and Kubernetes' timers, have their defaults.
const TIMERS: [(&str, &str, &str); 5] = [
    ("shard", "--cycle-interval", "2s"),
    ("shard", "--reclaim-after", "10s"),
    ("shard", "--release-failed-after", "20s"),
    ("operator", "--rollup-interval", "2s"),
    ("operator", "--node-failure-timeout", "60s"),
];

impl Lab {
    /// Starts one cluster and BigFleet.
    pub(in crate::e2e::nodes) fn start(&mut self, catalogue: &Catalogue) -> Result<()> {
        self.start_with(catalogue, &["a"], &[])
    }

    /// Starts these clusters and BigFleet, with more flags for the operators.
    pub(in crate::e2e::nodes) fn start_with(
        &mut self,
        catalogue: &Catalogue,
        clusters: &[&'static str],
        operator_flags: &[&str],
    ) -> Result<()> {
        self.start_provider(catalogue, &[])?;
        let mut shard = Invocation::shard("shard", SHARD)?.flag("provider-addr", PROVIDER);
        if clusters.len() > 1 {
            // Otherwise a host would be replaced on its way to another cluster, and not cleaned by the template.
            let policy = "format: bigfleet.policy/v1\ndefaults: {trustGroup: fleet}\n";
            std::fs::write(self.folder.join("policy.yaml"), policy)?;
            shard = shard.flag("policy-file", "policy.yaml");
        }
        self.launch(shard)?;
        for (index, id) in clusters.iter().enumerate() {
            self.add_cluster(id)?;
            self.start_in_cluster(index, operator_flags)?;
        }
        Ok(())
    }

    pub(in crate::e2e::nodes) fn start_provider(
        &mut self,
        catalogue: &Catalogue,
        flags: &[&str],
    ) -> Result<()> {
        catalogue.write(&self.folder)?;
        let (xtask, folder) = (self.shared("programs/xtask"), self.folder.to_string_lossy());
        let backend = shlex::try_join([&*xtask.to_string_lossy(), "e2e-nodes-backend", &folder])?;
        let args = ["provider", "exec", "--command", &backend, "--addr", PROVIDER, "--state", "provider"];
        self.launch(Invocation::new("provider", args)?.with(flags))
    }

    /// The flags that shorten a program's timers. An older `bigfleet` gets only those that it knows.
    pub(in crate::e2e::nodes) fn timers(&self, program: &str) -> Result<Vec<String>> {
        if self.default_timers {
            return Ok(Vec::new());
        }
        let help = self.launcher.output(&[program, "--help"])?;
        let known = TIMERS.iter().filter(|(owner, flag, _)| *owner == program && help.contains(flag));
        Ok(known.map(|(_, flag, value)| format!("{flag}={value}")).collect())
    }

    fn start_in_cluster(&mut self, index: usize, operator_flags: &[&str]) -> Result<()> {
        let cluster = &self.clusters[index];
        let (id, kubectl) = (cluster.id, cluster.kubectl());
        self.launcher.output(&[
            "crds",
            "install",
            "--kubeconfig",
            &kubectl.kubeconfig().to_string_lossy(),
        ])?;
        let chart = self.shared("deploy/helm/bigfleet-operator");
        let values = format!(
            "--set=clusterID={id},shardAddress={SHARD},bootstrap.distribution=kubeadm,steering=false"
        );
        let only = "--show-only=templates/rbac.yaml --show-only=templates/token-policy.yaml";
        let path = chart.to_string_lossy();
        let args = Vec::from_iter(["template", OPERATOR, &path, &values].into_iter().chain(only.split(' ')));
        let rights = Helm::new(self.kubebox.program("helm"), kubectl.kubeconfig()).run(&args)?;
        // This file also creates the namespace.
        let controller_rights = std::fs::read_to_string(self.shared("deploy/rbac/pod-controller.yaml"))?;
        kubectl.apply(&format!("{controller_rights}\n{rights}"))?;
        std::fs::copy(chart.join("files/bootstrap/kubeadm.tmpl"), self.folder.join(format!("{id}.tmpl")))?;
        self.start_operator(index, operator_flags)
    }

    /// Edits the bootstrap template of the only cluster, and restarts its operator with these flags.
    pub(in crate::e2e::nodes) fn change_template(
        &mut self,
        edit: impl FnOnce(&str) -> String,
        operator_flags: &[&str],
    ) -> Result<()> {
        let file = self.folder.join(format!("{}.tmpl", self.a().id));
        std::fs::write(&file, edit(&std::fs::read_to_string(&file)?))?;
        self.programs.stop("operator")?;
        self.start_operator(0, operator_flags)
    }

    fn start_operator(&mut self, index: usize, operator_flags: &[&str]) -> Result<()> {
        let Cluster { id, plane, .. } = &self.clusters[index];
        let [operator, controller] =
            [OPERATOR, CONTROLLER].map(|name| plane.service_account(name, NAMESPACE));
        let mut operator = Invocation::operator(&format!("operator-{id}"), id, SHARD, &operator?)?
            .without_leader_election()
            .flag("bootstrap-template-file", format!("{id}.tmpl"))
            .flag("bootstrap-token-groups", "system:bootstrappers:kubeadm:default-node-token")
            .with(["--mint-bootstrap-tokens"]);
        if self.launcher.output(&["operator", "--help"])?.contains("--pod-demand") {
            operator = operator.with(["--pod-demand"]);
        } else {
            // An older `bigfleet`.
            let controller = Invocation::pod_controller(&format!("pod-controller-{id}"), &controller?)?;
            self.launch(controller.without_leader_election())?;
        }
        self.launch(operator.with(operator_flags))
    }

    fn launch(&mut self, invocation: Invocation) -> Result<()> {
        let timers = self.timers(&invocation.args[0])?;
        self.programs.0.push(self.launcher.run(invocation.with(timers))?);
        Ok(())
    }
}
