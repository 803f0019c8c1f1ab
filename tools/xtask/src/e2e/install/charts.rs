//! helm, and the checks of the charts that need no cluster.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};

use super::super::world::ensure;
use super::{Installation, NAMESPACE};
use crate::workspace;

pub(super) const SERVERS: &str = "bigfleet";
pub(super) const STACK: &str = "bigfleet-stack";
pub(super) const OPERATOR: &str = "bigfleet-operator";
pub(super) const POD_CONTROLLER: &str = "bigfleet-unschedulable-pod-controller";
pub(super) const DASHBOARD: &str = "bigfleet-dashboard";
pub(super) const BARE_METAL: &str = "bigfleet-baremetal";
pub(super) const KARPENTER: &str = "../../providers/karpenter/chart";

/// A chart, invalid values, and text that the error must contain.
const WRONG_VALUES: &[(&str, &str, &str)] = &[
    (SERVERS, "shard.replicas=1", "shard.provider.addr is empty"),
    (SERVERS, "fakecloud.enabled=true,coordinator.replicas=2", "use 1, 3, 5 or 7"),
    (SERVERS, "fakecloud.enabled=true,shard.replicsa=2", "replicsa"),
    (SERVERS, "fakecloud.enabled=true,shard.dryRun=maybe", "dryRun"),
    (SERVERS, "fakecloud.enabled=true,shard.replicas=2,shard.tls.secretName=one", "set shard.tls.perOrdinal"),
    (SERVERS, "fakecloud.enabled=true,shard.auditLog=/audit.log", "must be a file in shard.dataDir"),
    (SERVERS, "fakecloud.enabled=true,tls.enabled=false,tls.certManager.enabled=true", "set tls.enabled"),
    (SERVERS, "fakecloud.enabled=true,shard.policy.fleet.limits.dollarsPerHuor=1", "dollarsPerHuor"),
    (SERVERS, "fakecloud.enabled=true,shard.policy.defaults.limits.machines=-1", "machines"),
    (
        SERVERS,
        "fakecloud.enabled=true,shard.policy.defaults.surge=true,shard.existingPolicyConfigMap=own",
        "remove one of them",
    ),
    (SERVERS, "fakecloud.enabled=true,shard.standby.leaseDuration=soon", "leaseDuration"),
    (
        STACK,
        "image.repository=r,shard.policy.clusters.a.limits.resources.memory=256GB",
        "clusters.a.limits.resources.memory is \"256GB\"",
    ),
    (STACK, "image.repository=r,shard.policy.defaults.preemption.per=1d", "not a duration"),
    (STACK, "image.repository=r,shard.policy.defaults.capacityTypes={ondemand}", "on-demand"),
    (STACK, "image.repository=r,operator.disruption.expireAfter=30d", "720h for 30 days"),
    (STACK, "image.repository=r,operator.disruption.budgets[0].nodes=150%", "up to 100%"),
    (
        STACK,
        "image.repository=r,operator.disruption.budgets[0].nodes=1,operator.disruption.budgets[0].reasons={Drift}",
        "drifted",
    ),
    (
        STACK,
        "image.repository=r,operator.disruption.budgets[0].nodes=1,operator.disruption.budgets[0].duration=8h",
        "both schedule",
    ),
    (OPERATOR, "shardAddress=s:1", "clusterID"),
    (OPERATOR, "clusterID=a", "shardAddress"),
    (OPERATOR, "clusterID=A_b,shardAddress=s:1", "use lower-case letters"),
    (OPERATOR, "clusterID=a,shardAddress=s:1,bootstrap.distribution=talos", "distribution"),
    (OPERATOR, "clusterID=a,shardAddress=s:1,bootstrap.distribution=eks", "bootstrap.eks.serviceCIDR"),
    (
        OPERATOR,
        "clusterID=a,shardAddress=s:1,bootstrap.distribution=cluster-api,bootstrap.mintTokens=true",
        "Cluster API mints its own",
    ),
    (OPERATOR, "clusterID=a,shardAddress=s:1,bootstrap.cloud.default.external=true", "shipped kubeadm"),
    (OPERATOR, "clusterID=a,shardAddress=s:1,bootstrap.mintTokens=true", "set bootstrapTemplate"),
    (OPERATOR, "clusterID=a,shardAddress=s:1,tls.key=k", "set all three"),
    (OPERATOR, "clusterID=a,shardAddress=s:1,disruption.dirft=true", "dirft"),
    (OPERATOR, "clusterID=a,shardAddress=s:1,pools=on", "pools"),
    (OPERATOR, "clusterID=a,shardAddress=s:1,defaultPool.spec.limit.cpu=1", "limit"),
    (OPERATOR, "joinToken=t,joinTokenSecretName=s", "remove one of them"),
    (OPERATOR, "joinToken=t,tls.enabled=false", "brings its own certificate"),
    (
        OPERATOR,
        "joinToken=t,bootstrap.distribution=karpenter,bootstrap.byProvider.rack.template=t",
        "not in bootstrap.providers",
    ),
    (
        OPERATOR,
        "joinToken=t,bootstrap.providers={rack},bootstrap.byProvider.rack.eksHybrid.region=r",
        "roleArn",
    ),
    (KARPENTER, "clusterID=a", "image.repository is empty"),
    (KARPENTER, "image.repository=r,provider.enabled=false", "uninstall this release"),
    (BARE_METAL, "image.repository=r", "no hooks or no machines"),
    (
        STACK,
        "image.repository=r,karpenterProvider.enabled=true,shard.provider.addr=p:1",
        "remove one of them",
    ),
    (STACK, "image.repository=r,karpenterProvider.maxSlot=1", "maxSlot"),
    (STACK, "image.repository=r,shard.policy.freezes[0].cluster=a", "cluster"),
    (POD_CONTROLLER, "podLables.a=b", "podLables"),
    (POD_CONTROLLER, "replicas=many", "replicas"),
    (DASHBOARD, "auth.mode=proxy", "set trustedProxies"),
    (DASHBOARD, "ingress.enabled=true", "set ingress.host"),
    (STACK, "clusterID=a", "image.repository is empty"),
    (STACK, "image.repository=r,shard.dryrun=false", "dryrun"),
    (STACK, "image.repository=r,operator.podDemnad=true", "podDemnad"),
    (
        STACK,
        "image.repository=r,shard.provider.addr=p:1,shard.dryRun=false",
        "set operator.bootstrap.distribution",
    ),
];

/// Options that the installation does not use, and the kinds that they must add.
const OPTIONS: &[(&str, &str, &[&str])] = &[
    (
        SERVERS,
        "shard.replicas=2,shard.provider.addrs={a:1,b:2},tls.certManager.enabled=true,podMonitor.enabled=true,\
         prometheusRule.enabled=true,grafanaDashboards.enabled=true,networkPolicy.shardPeers[0].ipBlock.cidr=10.0.0.0/8",
        &["Certificate", "Issuer", "PodMonitor", "PrometheusRule", "PodDisruptionBudget", "NetworkPolicy"],
    ),
    (
        OPERATOR,
        "clusterID=a,shardAddress=s:1,replicas=2,bootstrap.distribution=k3s,tls.certManager.enabled=true,\
         tls.certManager.issuerRef.name=ca,podMonitor.enabled=true,prometheusRule.enabled=true",
        &["Certificate", "PodMonitor", "PrometheusRule", "PodDisruptionBudget", "NetworkPolicy"],
    ),
    (
        SERVERS,
        "fakecloud.enabled=true,shard.standby.enabled=true,shard.policy.fleet.limits.machines=9",
        &["Role", "RoleBinding", "ConfigMap"],
    ),
    (
        OPERATOR,
        "clusterID=a,shardAddress=s:1,disruption.drift=true,disruption.budgets[0].nodes=2,bootstrap.revision=v2,\
         disruption.budgets[0].reasons={Underutilized},rbac.restartDeployments=true,defaultPool.create=true",
        &["ConfigMap", "CapacityPool"],
    ),
    (
        OPERATOR,
        "clusterID=a,shardAddress=s:1",
        &["ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"],
    ),
    (OPERATOR, "joinToken=t,bootstrap.distribution=karpenter", &["Secret", "Service"]),
    (
        KARPENTER,
        "image.repository=r,clusterID=a,podMonitor.enabled=true",
        &["PodMonitor", "NetworkPolicy", "ClusterRole"],
    ),
    (
        BARE_METAL,
        "image.repository=r,inventory.hooks.boot.command=c,inventory.machines[0].id=m",
        &["PersistentVolumeClaim"],
    ),
    (POD_CONTROLLER, "podMonitor.enabled=true", &["PodMonitor", "NetworkPolicy"]),
    (
        DASHBOARD,
        "auth.mode=mtls,auth.serverSecretName=s,ingress.enabled=true,ingress.host=h,ingress.tlsSecretName=t",
        &["Ingress", "NetworkPolicy"],
    ),
    (
        STACK,
        "image.repository=r,tls.certManager.enabled=true,podMonitor.enabled=true,prometheusRule.enabled=true",
        &["Certificate", "Issuer", "PodMonitor", "PrometheusRule", "CustomResourceDefinition"],
    ),
];

/// helm as the cluster's administrator, in the directory of the charts.
pub(in crate::e2e) struct Helm {
    program: PathBuf,
    kubeconfig: PathBuf,
}

impl Helm {
    pub(in crate::e2e) fn new(program: PathBuf, kubeconfig: &Path) -> Self {
        Self { program, kubeconfig: kubeconfig.to_owned() }
    }

    pub(in crate::e2e) fn run(&self, args: &[&str]) -> Result<String> {
        let mut helm = Command::new(&self.program);
        helm.args(["--namespace", NAMESPACE]).args(args).current_dir(directory());
        helm.env("KUBECONFIG", &self.kubeconfig).env("HOME", self.kubeconfig.with_extension("helm"));
        workspace::output(&mut helm)
    }
}

pub(super) fn directory() -> PathBuf {
    workspace::root().join("deploy/helm")
}

pub(super) fn check_values(it: &mut Installation) -> Result<()> {
    for (chart, values, expected) in WRONG_VALUES {
        match it.helm.run(&["template", chart, "--set", values]) {
            Err(error) if error.to_string().contains(expected) => {}
            other => bail!("{chart} with {values} must fail with {expected:?}, but gave {other:?}"),
        }
    }
    for (chart, values, kinds) in OPTIONS {
        it.helm.run(&["lint", "--strict", chart, "--set", values])?;
        let rendered = it.helm.run(&["template", chart, "--set", values])?;
        for kind in *kinds {
            ensure(rendered.contains(&format!("\nkind: {kind}\n")), || format!("{chart} renders no {kind}"))?;
        }
    }
    // Only an installation is refused, because released charts had a default.
    match it.helm.run(&["install", "imageless", POD_CONTROLLER, "--dry-run=server"]) {
        Err(error) if error.to_string().contains("image.repository is empty") => Ok(()),
        other => bail!("an installation without an image gave {other:?}"),
    }
}
