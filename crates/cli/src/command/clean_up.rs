//! `bigfleet clean-up`.

use std::time::Duration;

use bigfleet_kubernetes::client::{self, Limits};
use bigfleet_kubernetes::{clean_up, connect};
use prometheus_client::registry::Registry;

use super::{Outcome, block_on, print};
use crate::config::kind::{AnyDuration, FilePath, Line, Optional};
use crate::config::{Program, settings};
use crate::logging::LogFlags;

const LIMITS: Limits = Limits { qps: 50, burst: 100, timeout: Duration::from_secs(30) };

settings! {
    pub(super) struct Flags {
        /// Namespace in which the operator ran. Nothing is changed while an operator holds its Lease there
        "namespace" => namespace: Line,
        /// Kubeconfig file of the cluster; defaults to $KUBECONFIG, then to the pod's service account
        "kubeconfig" => kubeconfig: Optional<FilePath> = "",
        /// How long to wait for the Nodes of machines that are still joining, which with steering register with a taint
        "wait" => wait: AnyDuration = "0",
    }
    include { log: LogFlags }
}

pub(super) const PROGRAM: Program<Flags> = Program {
    name: "clean-up",
    about: "Remove the cordons and taints of an uninstalled operator from the cluster's Nodes",
    common: &[],
    unsupported: &[],
    run,
};

fn run(flags: &Flags) -> Outcome {
    flags.log.start();
    block_on(async {
        let calls = client::calls(&mut Registry::default(), "bigfleet_clean_up");
        let client = client::limited(connect::client(flags.kubeconfig.as_deref()).await?, LIMITS, calls);
        if let Some(warning) = super::migrate::taken_pools_warning(&client).await {
            print(&format!("WARNING: {warning}\n"))?;
        }
        let done = Box::pin(clean_up::run(client, &flags.namespace, flags.wait))
            .await
            .map_err(anyhow::Error::from)?;
        for node in &done.cleaned {
            print(&format!("node {node} cleaned\n"))?;
        }
        if done.cleaned.is_empty() {
            print("no node has a cordon or taint of the operator\n")?;
        }
        if !done.awaited.is_empty() {
            let machines = done.awaited.join(", ");
            tracing::warn!(
                machines,
                "some machines have no Node yet; with steering, run this again once they have joined"
            );
        }
        Ok(())
    })
}
