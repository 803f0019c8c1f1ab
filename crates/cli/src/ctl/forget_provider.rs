//! `bigfleet ctl forget-provider`.

use anyhow::{Context as _, anyhow};
use bigfleet_net::channel;
use bigfleet_proto::v1alpha1::ForgetProviderRequest;
use bigfleet_proto::v1alpha1::shard_admin_client::ShardAdminClient;
use clap::ArgMatches;
use serde::Serialize;
use tonic::{Code, Status};

use super::amounts::count;
use super::call_error::timed_out;
use super::client::Shard;
use super::{Context, output, text};
use crate::outcome::Outcome;

#[derive(Debug, Serialize)]
struct Forgotten {
    provider: String,
    /// False for a preview.
    confirmed: bool,
    hosts: i64,
    dollars_per_hour: f64,
    /// Up to ten.
    machine_ids: Vec<String>,
}

pub(super) async fn run(context: &Context, flags: &ArgMatches) -> Outcome {
    let (provider, confirm) = (text(flags, "name"), flags.get_flag("yes"));
    let channel = channel::connect_lazy(&context.shard, &context.to_shard().options).context("--shard")?;
    let mut client = ShardAdminClient::new(channel);
    let call = client.forget_provider(ForgetProviderRequest { name: provider.clone(), confirm });
    let answer = tokio::time::timeout(context.timeout, call).await;
    let answer = match answer.unwrap_or_else(|_| Err(Status::deadline_exceeded(timed_out(context.timeout)))) {
        Ok(answer) => answer.into_inner(),
        Err(status) if status.code() == Code::Unimplemented => {
            return Err(
                anyhow!("shard {} remembers no removed providers; upgrade it", context.shard_label).into()
            );
        }
        Err(status) if status.code() == Code::NotFound => {
            return Err(anyhow!("{}", output::printable(status.message())).into());
        }
        Err(status) => return Err(Shard::new(context)?.failure("the confirmation", "", status).await),
    };
    let forgotten = Forgotten {
        provider,
        confirmed: confirm,
        hosts: answer.hosts,
        dollars_per_hour: answer.dollars_per_hour,
        machine_ids: answer.machine_ids,
    };
    output::document(context.format, &forgotten, || forgotten.lines())?;
    if confirm {
        Ok(())
    } else {
        Err(anyhow!("nothing was changed; add --yes once the hosts are deleted").into())
    }
}

impl Forgotten {
    fn lines(&self) -> Vec<String> {
        let Self { provider, hosts, dollars_per_hour, .. } = self;
        let mut lines = vec![format!(
            "Provider {provider} had {} for ${dollars_per_hour:.2} an hour.",
            count(*hosts, "host")
        )];
        lines.extend(self.machine_ids.iter().map(|id| format!("  {id}")));
        let more = hosts - i64::try_from(self.machine_ids.len()).unwrap_or(0);
        lines.extend((more > 0).then(|| format!("  and {more} more")));
        lines.extend(self.confirmed.then(|| "The shard has forgotten them.".to_owned()));
        lines
    }
}
