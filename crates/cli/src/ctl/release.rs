//! `bigfleet ctl release-cluster`.

use anyhow::{Context as _, anyhow};
use bigfleet_net::channel;
use bigfleet_proto::v1alpha1::ReleaseClusterRequest;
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
struct Release {
    cluster: String,
    /// False for a preview.
    confirmed: bool,
    keeps_machines: bool,
    machines: i64,
    dollars_per_hour: f64,
    /// The first 100.
    machine_ids: Vec<String>,
    /// Why no action starts.
    halted: Option<String>,
}

pub(super) async fn run(context: &Context, flags: &ArgMatches) -> Outcome {
    let (cluster, confirm, keep_machines) =
        (text(flags, "cluster"), flags.get_flag("yes"), flags.get_flag("keep-machines"));
    let channel = channel::connect_lazy(&context.shard, &context.to_shard().options).context("--shard")?;
    let mut client = ShardAdminClient::new(channel);
    let call =
        client.release_cluster(ReleaseClusterRequest { cluster_id: cluster.clone(), confirm, keep_machines });
    let answer = tokio::time::timeout(context.timeout, call).await;
    let answer = match answer.unwrap_or_else(|_| Err(Status::deadline_exceeded(timed_out(context.timeout)))) {
        Ok(answer) => answer.into_inner(),
        Err(status) if status.code() == Code::Unimplemented => {
            return Err(anyhow!("shard {} cannot release a cluster; upgrade it", context.shard_label).into());
        }
        Err(status) => return Err(Shard::new(context)?.failure("the release", &cluster, status).await),
    };
    let release = Release {
        cluster,
        confirmed: confirm,
        keeps_machines: keep_machines,
        machines: answer.machines,
        dollars_per_hour: answer.dollars_per_hour,
        machine_ids: answer.machine_ids,
        halted: Some(answer.halted).filter(|why| !why.is_empty()),
    };
    output::document(context.format, &release, || release.lines())?;
    if confirm { Ok(()) } else { Err(anyhow!("nothing was changed; add --yes to confirm").into()) }
}

impl Release {
    fn lines(&self) -> Vec<String> {
        let Self { cluster, machines, dollars_per_hour, .. } = self;
        let mut lines = vec![format!(
            "Cluster {cluster} has {} for ${dollars_per_hour:.2} an hour.",
            count(*machines, "machine")
        )];
        lines.extend(self.machine_ids.iter().map(|id| format!("  {id}")));
        let more = machines - i64::try_from(self.machine_ids.len()).unwrap_or(0);
        lines.extend((more > 0).then(|| format!("  and {more} more")));
        lines.push(match (self.keeps_machines, self.confirmed) {
            (true, false) => "The shard would forget its identity and stop holding Idle hosts for it. Its machines would stay.",
            (true, true) => "The shard has forgotten its identity and holds no Idle host for it. Its machines stay.",
            (false, false) => "They would be drained without an operator and their hosts deleted, which ends any pod on them.",
            (false, true) => "They are being drained, and their hosts deleted. This stops if an operator of the cluster connects.",
        }.to_owned());
        lines.extend(
            self.halted
                .iter()
                .filter(|_| !self.keeps_machines)
                .map(|why| format!("No action starts at present: {why}")),
        );
        lines
    }
}
