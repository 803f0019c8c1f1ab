//! Builds the reports to the coordinator.

use std::time::Duration;

use bigfleet_proto::v1alpha1::{ClusterOwner, InstructAck, ShardReport};
use bigfleet_types::{ClusterId, UnixNanos};

use crate::control::handler::handler;
use crate::control::inspect::summary::SummaryView;
use crate::control::state::ownership::reporting::Sent;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Inventory, Ownership, Placement, Providers, Reconcile,
    Sessions, ShortfallTracker,
};
use crate::convert::count;

/// The capability bits: assignment sets, transfers, quotas and moves of clusters.
const CAPABILITIES: u32 = 0b1111;
const MAX_CLUSTER_IDS: usize = 5_000;
/// Of each other list of clusters.
const MAX_ENTRIES: usize = 10_000;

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
            placement: Placement,
            sessions: Sessions,
            providers: Providers,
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
        let has_shortfalls = SummaryView!(self).has_shortfalls();
        let connected = self.sessions.clusters().map(|(cluster, _)| cluster);
        let is_provisional = self.ownership.durable.1.extension.provisional_until.is_some();
        let served = connected.filter(|cluster| self.ownership.serves(cluster) && !self.is_doubtful(cluster));
        let clusters: Vec<String> = served.take(MAX_CLUSTER_IDS).map(ToString::to_string).collect();
        let of_clusters = self.clusters_report();

        let ownership = &mut *self.ownership;
        let ((version, durable), reporting) = (&ownership.durable, &mut ownership.reporting);
        let acks = reporting.acks.values().filter(|(needed, _)| needed <= version);
        let acks: Vec<InstructAck> = acks.map(|(_, ack)| ack.clone()).collect();
        reporting.cycle += 1;
        reporting.reported = (*version, has_shortfalls);
        (reporting.has_new_acks, reporting.has_news) = (false, false);
        reporting.returned_unused.retain(|_, at| now.since(*at) < DRAIN_BAN);
        // If the answer is lost, the leader may have either list.
        if clusters != reporting.known_clusters {
            reporting.known_clusters.clear();
        }
        let report = ShardReport {
            shard_id: ownership.settings.id.to_string(),
            cycle: reporting.cycle,
            timestamp_unix_nanos: now.0,
            shard_epoch: self.ctx.config.epoch,
            summary: Some(summary),
            shortfalls: shortfalls.iter().map(|escalation| reporting.shortfall(escalation)).collect(),
            instruction_acks: acks,
            shard_address: ownership.settings.advertise_addr.clone(),
            capabilities: CAPABILITIES,
            // A revision also confirms the quota usage, which is unknown before the first List.
            assignment_revision: if ready { durable.assignment.revision } else { 0 },
            cluster_ids: if clusters == reporting.known_clusters { Vec::new() } else { clusters.clone() },
            open_transfers: durable.transfers.to_wire(),
            coordinator_term: durable.coordinator_term,
            restricted: durable.assignment.restricted,
            quota_usage: if ready {
                ownership.quotas.to_wire(|at| self.reconcile.sources[at].is_current())
            } else {
                Vec::new()
            },
            held_assignment: reporting.wants_assignment.then(|| durable.assignment.to_wire()),
            recovering: durable.extension.recovering,
            provisional: is_provisional && clusters.is_empty(),
            has_unwritten_changes: ownership.version > *version,
            report_interval_millis: count(ownership.settings.report_interval.unwrap_or_default().as_millis()),
            // The shell adds the coordinator group, which it keeps in a file of its own.
            ..of_clusters
        };
        reporting.requested =
            shortfalls.into_iter().map(|one| (one.entry.need.profile.clone(), one.unit)).collect();
        let acks = report.instruction_acks.iter().map(|ack| ack.instruction_id.clone()).collect();
        reporting.unanswered = Some(Sent { acks, clusters, coordinator_term: report.coordinator_term });
        report
    }

    /// Whether a cluster's session must not be reported. The coordinator takes one as proof that this is the real process.
    fn is_doubtful(&self, cluster: &ClusterId) -> bool {
        self.ownership.durable.1.extension.provisional_until.is_some()
            && self.ownership.evidence.doubts(cluster)
    }

    /// The fields that say which clusters the shard holds, apart from the connected ones.
    fn clusters_report(&self) -> ShardReport {
        let ownership = &*self.ownership;
        // A cluster that is in no list could be given to another shard before this one has released it.
        let is_silent = |id: &&String| {
            let cluster = ClusterId::trusted(id.as_str());
            self.sessions.of(&cluster).is_none() || self.is_doubtful(&cluster)
        };
        let adopted = ownership.durable.1.extension.moves.keys().filter(|id| {
            ownership.has_adopted(&ClusterId::trusted(id.as_str())) && !ownership.state.clusters.contains(*id)
        });
        let served = ownership.state.clusters.iter().chain(adopted);
        let unserved =
            self.inventory.clusters().filter(|id| !ownership.serves(id) && !ownership.has_given_up(id));
        let moved = ownership.durable.1.extension.moves.iter().map(|(cluster, owner)| ClusterOwner {
            cluster_id: cluster.clone(),
            shard_id: owner.shard.clone(),
            generation: owner.generation,
            shard_address: owner.address.clone(),
        });
        let refused = ownership.refused.keys().map(|cluster| ClusterOwner {
            cluster_id: cluster.to_string(),
            shard_id: ownership.presumed_owner(cluster).unwrap_or_default().to_owned(),
            ..ClusterOwner::default()
        });
        ShardReport {
            moved_clusters: moved.take(MAX_ENTRIES).collect(),
            silent_clusters: served.filter(is_silent).take(MAX_ENTRIES).cloned().collect(),
            unserved_clusters: unserved.take(MAX_ENTRIES).map(ToString::to_string).collect(),
            refused_clusters: refused.collect(),
            ..ShardReport::default()
        }
    }
}
