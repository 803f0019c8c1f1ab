//! The interface between a running shard and the client that reports to the coordinator. Only the client
//! makes calls.

use bigfleet_proto::v1alpha1::{ReportAck, ShardReport};
use tokio::sync::{mpsc, watch};

use super::pinned_group::PinnedGroup;
use crate::io::Input;
use crate::session::{Message, ask};

/// Gets reports from a running shard and hands it the coordinator's answers.
#[derive(Debug, Clone)]
pub struct CoordinatorLink {
    pub(super) inputs: mpsc::Sender<Message>,
    pub(super) report_due: watch::Sender<bool>,
    pub(super) group: PinnedGroup,
}

impl CoordinatorLink {
    /// The next report; `None` once the shard has stopped.
    pub async fn report(&self) -> Option<ShardReport> {
        let coordinator_group = self.group.read().await;
        let report = ask(&self.inputs, |core, now| core.coordinator_report(now)).await?;
        Some(ShardReport { coordinator_group, ..report })
    }

    /// Delivers the answer to the report with this `cycle`.
    pub async fn answer(&self, cycle: i64, answer: ReportAck) {
        self.group.set(&answer.coordinator_group).await;
        // A shard that has stopped gets the same answer after its restart.
        let _ = self.inputs.send(Input::CoordinatorAnswer { cycle, answer: Box::new(answer) }.into()).await;
    }

    /// Completes when the shard has something that should not wait for the next interval.
    pub async fn report_due(&self) {
        // We hold the sender, so the channel cannot close.
        let _ = self.report_due.subscribe().wait_for(|is_due| *is_due).await;
    }
}
