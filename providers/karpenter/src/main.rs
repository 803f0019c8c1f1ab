//! A BigFleet provider whose hosts are NodeClaims, which Karpenter launches. A NodePool that is taken over is a node class.

mod api;
mod choice;
mod claim;
mod cluster;
mod clusters;
mod learned;
mod lists;
mod market;
mod offerings;
mod platform;
mod risk;
mod sizing;
mod slots;
#[cfg(test)]
mod tests;
mod tunnel;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use bigfleet_catalogue::Catalogue;
use bigfleet_catalogue::karpenter::Service;
use bigfleet_provider_kit::single_use::Platform;
use bigfleet_provider_kit::standard;
use bigfleet_types::ClusterId;

#[derive(Debug, clap::Args)]
struct Flags {
    /// Reach the cluster that the provider runs in, or that of KUBECONFIG, directly and under this id. Every other cluster's operator opens a tunnel
    #[arg(long, value_name = "ID", value_parser = ClusterId::parse)]
    cluster_id: Option<ClusterId>,
    /// Instance types and prices, in the format of `bigfleet savings --prices`. On AWS they extend the built-in list, and override Karpenter's prices
    #[arg(long, value_name = "FILE")]
    prices: Option<PathBuf>,
    /// With --cluster-id, the Service whose metrics have Karpenter's prices of EC2
    #[arg(long, value_name = "NAMESPACE/NAME:PORT", default_value = "kube-system/karpenter:8080", value_parser = Service::parse)]
    karpenter_service: Service,
    /// The most free slots of all node classes together. Beyond it, only the cheapest types of each shape are offered
    #[arg(long, value_name = "COUNT", default_value_t = 60_000)]
    max_slots: usize,
}

/// What all clusters share.
pub(crate) struct Settings {
    /// The provider's name in the tags of hosts.
    provider: String,
    lists: lists::Lists,
    max_slots: usize,
}

fn read_prices(path: &Path) -> Result<Catalogue, String> {
    let text = bigfleet_input::read_text(path, Catalogue::LIMITS).map_err(|error| error.to_string());
    let catalogue = text.and_then(|text| Catalogue::read(&text));
    let catalogue = catalogue.map_err(|problem| format!("--prices {}: {problem}", path.display()))?;
    catalogue.omissions().iter().for_each(|omission| tracing::warn!("{omission}"));
    Ok(catalogue)
}

fn main() -> ExitCode {
    standard::main_single_use("karpenter", async |kit, flags: Flags| {
        let settings = Settings {
            provider: kit.provider.clone(),
            lists: lists::Lists::new(
                flags.prices.as_deref().map(read_prices).transpose()?.unwrap_or_default(),
            )?,
            max_slots: flags.max_slots,
        };
        let mut local = None;
        if let Some(id) = flags.cluster_id {
            let client = kube::Client::try_default().await;
            let client = client
                .map_err(|error| format!("cannot find a cluster: {error}; run in one, or set KUBECONFIG"))?;
            local = Some((id, api::Api { client, karpenter: flags.karpenter_service }));
        }
        let platform = platform::Karpenter::start(settings, local).await;
        Ok(Some(Arc::new(platform) as Arc<dyn Platform>))
    })
}
