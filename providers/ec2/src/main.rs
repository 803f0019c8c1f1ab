//! A BigFleet provider that launches EC2 instances for EKS clusters.

mod aws;
mod config;
mod failure;
mod hosts;
mod instance_type;
mod interruptions;
mod launch;
mod listing;
mod market;
mod node_class;
mod nodes;
mod platform;
mod preflight;
mod prices;
mod refusal;
mod selection;
mod subnets;
mod taints;
mod template;
mod user_data;

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_provider_kit::single_use::Platform;
use bigfleet_provider_kit::standard;

/// The default of `--provider`.
const NAME: &str = "ec2";

#[derive(Debug, clap::Args)]
struct Flags {
    /// YAML file with the node classes
    #[arg(long, value_name = "FILE", default_value = "/etc/bigfleet/ec2.yaml")]
    config: PathBuf,
    /// Check permissions, subnets and launch templates without launching, and exit
    #[arg(long)]
    preflight: bool,
    /// Wait this long before serving, so that EC2 lists the last launches of the previous process
    #[arg(long, value_name = "TIME", default_value = "15s", value_parser = bigfleet_types::duration::parse)]
    start_delay: Duration,
}

fn main() -> ExitCode {
    standard::main_single_use(NAME, async |settings, flags: Flags| {
        let name = &settings.provider;
        // Two installations that kept the default would adopt each other's hosts.
        if name == NAME {
            return Err("set --provider to a name that no other installation in the account has".into());
        }
        if !config::is_name(name) {
            return Err(format!("--provider {name:?}: {}", config::NAME_RULE).into());
        }
        let config = config::read(&flags.config)?;
        let platform = platform::Ec2::new(name, Box::pin(aws::Aws::connect()).await?, config).await?;
        if flags.preflight {
            preflight::run(&platform).await?;
            return Ok(None);
        }
        tracing::warn!("this provider is experimental: it has not run in an AWS account");
        tokio::time::sleep(flags.start_delay).await;
        Ok(Some(Arc::new(platform) as Arc<dyn Platform>))
    })
}
