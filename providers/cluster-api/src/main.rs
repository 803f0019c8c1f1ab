//! A BigFleet provider that launches Cluster API Machines. An annotated MachineDeployment is a node class.

mod api;
mod machine;
mod node_class;
mod platform;
mod revision;
mod taints;
#[cfg(test)]
mod tests;
mod versions;
mod zones;

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_provider_kit::single_use::Platform;
use bigfleet_provider_kit::standard;

#[derive(Debug, clap::Args)]
struct Flags {
    /// Use only the MachineDeployments and Machines of this namespace
    #[arg(long, value_name = "NAME")]
    namespace: Option<String>,
    /// A Machine without a provider ID after this time is deleted, and counts as sold out. A node class can set its own
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = node_class::timeout)]
    provisioning_timeout: Duration,
}

fn main() -> ExitCode {
    standard::main_single_use("cluster_api", async |settings, flags: Flags| {
        let namespace = flags.namespace.filter(|name| !name.is_empty());
        for (flag, value) in [("provider", Some(&settings.provider)), ("namespace", namespace.as_ref())] {
            if let Some(value) = value.filter(|value| !node_class::is_name(value)) {
                return Err(format!("--{flag} {value:?}: {}", node_class::NAME_RULE).into());
            }
        }
        let client = kube::Client::try_default().await.map_err(|error| {
            format!("cannot find the management cluster: {error}; run in it, or set KUBECONFIG")
        })?;
        let platform =
            platform::ClusterApi::new(client, &settings.provider, namespace, flags.provisioning_timeout);
        Ok(Some(Arc::new(platform) as Arc<dyn Platform>))
    })
}
