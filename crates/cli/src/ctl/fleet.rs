//! Reads a shard's Needs through `ShardRead`, and a provider's machines through `List`.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use bigfleet_net::{channel, limits};
use bigfleet_proto::v1alpha1::capacity_provider_client::CapacityProviderClient;
use bigfleet_proto::v1alpha1::inspect_needs_response::Frame;
use bigfleet_proto::v1alpha1::shard_read_client::ShardReadClient;
use bigfleet_proto::v1alpha1::{InspectNeedsHeader, InspectNeedsRequest, ListFilter, Machine, NeedView};
use bigfleet_types::MachineState;

use super::call_error::{plain, timed_out};

/// A server's address and connection options.
pub(crate) struct Target<'a> {
    pub(crate) address: &'a str,
    pub(crate) options: channel::Options,
    pub(crate) timeout: Duration,
}

impl<'a> Target<'a> {
    pub(crate) fn plaintext(address: &'a str, timeout: Duration) -> Self {
        Self { address, options: channel::Options::default(), timeout }
    }
}

/// The result of a shard's last decision cycle.
pub(crate) struct Needs {
    /// The cycle and the number of Needs.
    pub(crate) header: InspectNeedsHeader,
    /// One view for each Need, in the shard's order.
    pub(crate) views: Vec<NeedView>,
}

/// Asks a shard for the status of one cluster's Needs, or of all Needs if `cluster` is empty.
pub(crate) async fn needs(shard: Target<'_>, cluster: &str) -> anyhow::Result<Needs> {
    let Target { address: shard, options, timeout } = shard;
    let ask = async {
        let channel = channel::connect_lazy(shard, &options)?;
        let mut client = ShardReadClient::new(channel).max_decoding_message_size(limits::CALL_BYTES);
        let request = InspectNeedsRequest { cluster_id: cluster.to_owned(), limit: 0 };
        let mut frames = client.inspect_needs(request).await?.into_inner();
        let Some(Frame::Header(header)) = frames.message().await?.and_then(|first| first.frame) else {
            bail!(
                "the response does not begin with a header; check that ctl and the shard have compatible versions"
            );
        };
        let mut views = Vec::new();
        while let Some(frame) = frames.message().await? {
            match frame.frame {
                Some(Frame::Need(view)) => views.push(view),
                Some(Frame::Header(_)) | None => bail!(
                    "the response contains an unexpected message; check that ctl and the shard have compatible versions"
                ),
            }
        }
        Ok(Needs { header, views })
    };
    within(timeout, ask).await.with_context(|| format!("asking shard {shard} (--shard) for its Needs"))
}

/// Asks a provider for all its machines, sorted by id.
pub(crate) async fn machines(provider: Target<'_>) -> anyhow::Result<Vec<Machine>> {
    machines_in(provider, Vec::new()).await
}

/// Asks a provider for its machines in `states`, or in any state if it is empty. The result is sorted by id.
pub(super) async fn machines_in(provider: Target<'_>, states: Vec<i32>) -> anyhow::Result<Vec<Machine>> {
    let Target { address: provider, options, timeout } = provider;
    let ask = async {
        let channel = channel::connect_lazy(provider, &options)?;
        let mut client = CapacityProviderClient::new(channel).max_decoding_message_size(limits::LIST_BYTES);
        let mut machines =
            client.list(ListFilter { states, ..ListFilter::default() }).await?.into_inner().machines;
        machines.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(machines)
    };
    within(timeout, ask)
        .await
        .with_context(|| format!("asking provider {provider} (--provider) for its machines"))
}

async fn within<T>(timeout: Duration, ask: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::time::timeout(timeout, ask)
        .await
        .map_err(|_| anyhow!(timed_out(timeout)))?
        .map_err(|error| error.downcast().map_or_else(|other| other, plain))
}

/// The name of a machine's state, or its number if the state is unknown.
pub(crate) fn state(machine: &Machine) -> String {
    MachineState::from_number(machine.state)
        .map_or_else(|| machine.state.to_string(), |s| s.name().to_owned())
}

/// The hourly price of all machines except Speculative slots, in dollars.
pub(crate) fn dollars_per_hour(machines: &[Machine]) -> f64 {
    machines.iter().filter(|m| state(m) != "Speculative").map(|m| m.price_per_hour).sum()
}

/// How many machines are in each state.
pub(crate) fn by_state(machines: &[Machine]) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for machine in machines {
        *counts.entry(state(machine)).or_default() += 1;
    }
    counts
}
