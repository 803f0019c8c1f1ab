//! Builds the reports to the coordinator.

use std::time::Duration;

use bigfleet_proto::v1alpha1::{InstructAck, ShardReport};
use bigfleet_types::UnixNanos;

use crate::control::handler::handler;
use crate::control::inspect::summary::SummaryView;
use crate::control::state::ownership::reporting::Sent;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Inventory, Ownership, Provider, Reconcile, Sessions,
    ShortfallTracker,
};

/// The capability bits: assignment sets, transfers and quotas.
const CAPABILITIES: u32 = 0b111;
const MAX_CLUSTER_IDS: usize = 5_000;

/// After a machine requested for a shortfall is returned unused, that shortfall causes no drain for this
/// long.
const DRAIN_BAN: Duration = Duration::from_hours(1);

handler! {
    /// Builds a report and remembers what it contained.
    struct CoordinatorReporter {
        reads {
            ctx: Context,
            inventory: Inventory,
            engine: BufferedEngine,
            sessions: Sessions,
            provider: Provider,
            demand: Demand,
            reconcile: Reconcile,
            shortfalls: ShortfallTracker,
            results: CycleResults,
        }
        writes { ownership: Ownership }
    }
}

impl CoordinatorReporter<'_> {
    /// Implements `Control::coordinator_report`.
    pub(crate) fn coordinator_report(&mut self, now: UnixNanos) -> ShardReport {
        let (summary, shortfalls, ready) = (
            SummaryView!(self).summary(),
            SummaryView!(self).shortfalls_to_escalate(),
            self.reconcile.is_ready(),
        );
        let connected = self.sessions.clusters().map(|(cluster, _)| cluster);
        let served = connected.filter(|cluster| self.ownership.serves(cluster));
        let clusters: Vec<String> = served.take(MAX_CLUSTER_IDS).map(ToString::to_string).collect();

        let ownership = &mut *self.ownership;
        let ((version, durable), reporting) = (&ownership.durable, &mut ownership.reporting);
        let acks = reporting.acks.values().filter(|(needed, _)| needed <= version);
        let acks: Vec<InstructAck> = acks.map(|(_, ack)| ack.clone()).collect();
        reporting.cycle += 1;
        reporting.reported = (*version, !shortfalls.is_empty());
        reporting.has_new_acks = false;
        reporting.returned_unused.retain(|_, at| now.since(*at) < DRAIN_BAN);
        let report = ShardReport {
            shard_id: ownership.settings.id.to_string(),
            cycle: reporting.cycle,
            timestamp_unix_nanos: now.0,
            shard_epoch: self.ctx.config.epoch,
            summary: Some(summary),
            shortfalls: shortfalls.iter().map(|(entry, unit)| reporting.shortfall(entry, unit)).collect(),
            instruction_acks: acks,
            shard_address: ownership.settings.advertise_addr.clone(),
            capabilities: CAPABILITIES,
            // A revision also confirms the quota usage, which is unknown before the first List.
            assignment_revision: if ready { durable.assignment.revision } else { 0 },
            cluster_ids: if clusters == reporting.known_clusters { Vec::new() } else { clusters.clone() },
            open_transfers: durable.transfers.to_wire(),
            coordinator_term: durable.coordinator_term,
            restricted: durable.assignment.restricted,
            quota_usage: if ready { ownership.quotas.to_wire() } else { Vec::new() },
            held_assignment: reporting.wants_assignment.then(|| durable.assignment.to_wire()),
        };
        reporting.requested =
            shortfalls.into_iter().map(|(entry, unit)| (entry.need.profile.clone(), unit)).collect();
        let acks = report.instruction_acks.iter().map(|ack| ack.instruction_id.clone()).collect();
        reporting.unanswered = Some(Sent { acks, clusters });
        report
    }
}
