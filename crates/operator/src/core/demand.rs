//! Aggregates CapacityRequests, sends roll-ups, and acknowledges the requests of confirmed roll-ups.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{Acknowledgement, ClusterCapacityNeeds};
use bigfleet_proto::validate::rollup::MAX_NEEDS;
use bigfleet_types::UnixNanos;
use prost::Message as _;

use super::Core;
use super::acks::Acks;
use super::cadence::{Cadence, Due};
use super::counters::bump;
use super::evidence::Evidence;
use crate::aggregate::{Aggregate, Skip, SkipReason};
use crate::io::Output;
use crate::objects::{CapacityRequest, Uid};
use crate::placement::Placement;

/// The session is considered dead after this many consecutive unanswered roll-ups.
const MAX_UNANSWERED: u32 = 6;
/// The maximum number of unanswered roll-ups that are tracked.
const REMEMBERED: usize = 64;

/// The cluster's demand and its acknowledgement state.
#[derive(Debug, Default)]
pub(super) struct Demand {
    pub(super) aggregate: Aggregate,
    /// The list in progress, if any.
    listing: Option<Listing>,
    /// Whether the aggregate is the whole demand.
    pub(super) synced: bool,
    /// The sequence number of the latest event. It identifies the events that a roll-up includes.
    events: u64,
    pub(super) acks: Acks,
    /// Skipped requests, with the reason last reported for each.
    skipped: HashMap<Uid, SkipReason>,
    last_timestamp: i64,
}

#[derive(Debug, Default)]
struct Listing {
    aggregate: Aggregate,
    /// The latest version of each contributing, unacknowledged request, with its event sequence number.
    open: HashMap<Uid, (u64, Arc<CapacityRequest>)>,
    skipped: BTreeSet<Uid>,
}

impl Listing {
    /// The unacknowledged requests of a completed list, in event order.
    fn open(open: HashMap<Uid, (u64, Arc<CapacityRequest>)>) -> Vec<Arc<CapacityRequest>> {
        let mut open: Vec<_> = open.into_values().collect();
        open.sort_unstable_by_key(|(event, _)| *event);
        open.into_iter().map(|(_, request)| request).collect()
    }
}

/// One session, from Hello to its end.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) since: UnixNanos,
    pub(super) cadence: Cadence,
    sent: VecDeque<Sent>,
    /// Whether the shard has answered any roll-up in this session.
    answers: bool,
    missed: u32,
    dropped: bool,
    /// Whether the shard marked the end of its replay. Such a shard also refreshes its hints.
    pub(super) resynced: bool,
    /// Whether the replay has ended without the machines of a provider that has not answered the shard.
    pub(super) is_partial: bool,
    /// The epoch of the shard process, or 0 until it is reported.
    pub(super) epoch: i64,
    /// Whether the shard understands placement.
    pub(super) placement: bool,
    /// `None` if the shard takes none.
    pub(super) evidence: Option<Evidence>,
    /// Whether the sweep after the replay waits for the evidence.
    pub(super) awaits_sweep: bool,
    /// The version of the node report that the shard has confirmed.
    confirmed_report: Option<u64>,
    /// The same for the workload report.
    confirmed_workloads: Option<u64>,
}

#[derive(Debug)]
struct Sent {
    timestamp: i64,
    /// The sequence number of the last event that the roll-up includes.
    counted: u64,
    written: bool,
    /// The node report version at the time of the roll-up.
    report: Option<u64>,
    /// The same for the workload report.
    workloads: Option<u64>,
}

impl Session {
    pub(super) fn new(now: UnixNanos, interval: Duration, placement: bool) -> Self {
        Self {
            since: now,
            cadence: Cadence::new(now, interval, placement),
            sent: VecDeque::new(),
            answers: false,
            missed: 0,
            dropped: false,
            resynced: false,
            is_partial: false,
            evidence: None,
            awaits_sweep: false,
            epoch: 0,
            placement: false,
            confirmed_report: None,
            confirmed_workloads: None,
        }
    }
}

impl Core {
    /// `owned`: a pod owns the request, and placement is enabled.
    pub(super) fn on_request(&mut self, now: UnixNanos, request: &Arc<CapacityRequest>, owned: bool) {
        self.demand.events += 1;
        let target = match &mut self.demand.listing {
            Some(listing) => &mut listing.aggregate,
            None => &mut self.demand.aggregate,
        };
        let change = target.apply_owned(&request.uid, request, owned);
        if change.saturated && change.changed {
            self.counters.amounts_saturated += 1;
            tracing::warn!(
                namespace = request.namespace,
                name = request.name,
                "a CapacityRequest's resource amount exceeds the protocol's maximum and was capped"
            );
        }
        match &change.skip {
            Some(skip) => self.skip(request, skip),
            None => {
                self.demand.skipped.remove(&request.uid);
            }
        }
        let demand = &mut self.demand;
        match &mut demand.listing {
            // A request may appear more than once during a list. The latest version wins.
            Some(listing) => {
                listing.open.remove(&request.uid);
                listing.skipped.remove(&request.uid);
                if change.skip.is_some() {
                    listing.skipped.insert(request.uid.clone());
                } else if request.acknowledged {
                    demand.acks.forget(&request.uid);
                } else {
                    listing.open.insert(request.uid.clone(), (demand.events, request.clone()));
                }
            }
            None if change.skip.is_some() => demand.acks.forget(&request.uid),
            None => {
                demand.acks.want(request, demand.events, change.changed);
                // With placement, a pod needs an early roll-up only if it becomes a unit.
                if change.grew && !(owned && self.active_placement().is_some()) {
                    self.grew(now);
                }
            }
        }
    }

    /// Counts and reports a skipped request, unless it was already skipped for the same reason.
    fn skip(&mut self, request: &CapacityRequest, skip: &Skip) {
        if self.demand.skipped.insert(request.uid.clone(), skip.reason) == Some(skip.reason) {
            return;
        }
        bump(&mut self.counters.requests_skipped, skip.reason.label());
        if skip.reason != SkipReason::Deleted {
            let name = format!("{}/{}", request.namespace, request.name);
            tracing::warn!(request = name, detail = skip.detail, "ignoring an invalid CapacityRequest");
            self.event(("CapacityRequest", &name), true, "InvalidCapacityRequest", skip.detail.clone());
        }
    }

    /// Keeps the previous contribution of a listed request that cannot be parsed, because it still exists.
    pub(super) fn on_request_unreadable(&mut self, uid: &Uid) {
        if let Some(listing) = &mut self.demand.listing {
            listing.aggregate.adopt(&self.demand.aggregate, uid);
        }
    }

    pub(super) fn on_request_gone(&mut self, uid: &Uid) {
        self.with_placement(|placement| placement.request_gone(uid));
        let demand = &mut self.demand;
        demand.events += 1;
        match &mut demand.listing {
            Some(listing) => {
                listing.aggregate.remove(uid);
                listing.open.remove(uid);
                listing.skipped.remove(uid);
            }
            None => {
                demand.aggregate.remove(uid);
                demand.acks.forget(uid);
                demand.skipped.remove(uid);
            }
        }
    }

    pub(super) fn on_listing(&mut self) {
        self.demand.listing = Some(Listing::default());
        self.demand.acks.listing();
    }

    pub(super) fn on_synced(&mut self, now: UnixNanos) {
        let has_pod_demand = self.has_pod_demand();
        let demand = &mut self.demand;
        if let Some(mut listing) = demand.listing.take() {
            if has_pod_demand {
                listing.aggregate.adopt_owned(&demand.aggregate);
            }
            let grew = listing.aggregate.grew_over(&demand.aggregate);
            demand.aggregate = listing.aggregate;
            let fresh = &demand.aggregate;
            demand.acks.retain(|uid| fresh.contains(uid));
            demand.skipped.retain(|uid, _| listing.skipped.contains(uid));
            if let Some(placement) = &mut self.placement {
                placement.model.retain_requests(|uid| fresh.contains(uid) || listing.skipped.contains(uid));
            }
            for request in Listing::open(listing.open) {
                demand.events += 1;
                demand.acks.want(&request, demand.events, true);
            }
            if grew && demand.synced {
                self.grew(now);
            }
        }
        self.demand.synced = true;
    }

    /// Whether all inputs of a roll-up have been read, so that it would be complete.
    pub(super) fn demand_is_known(&self) -> bool {
        self.demand.synced
            && self.placement_is_known()
            && (self.overhead.known || !self.config.daemonset_overhead)
    }

    pub(super) fn grew(&mut self, now: UnixNanos) {
        if let Some(session) = self.session.as_mut().filter(|_| self.config.rollup_on_increase) {
            session.cadence.grew(now);
        }
    }

    /// Sends a roll-up if one is due.
    pub(super) fn rollup_if_due(&mut self, now: UnixNanos) {
        if !self.demand_is_known() {
            return;
        }
        let Some(session) = self.session.as_mut() else {
            return;
        };
        let Some(due) = session.cadence.due(now) else {
            return;
        };
        session.cadence.record_sent(now, due);
        if due == Due::Tick && session.answers && session.sent.iter().any(|sent| sent.written) {
            session.missed += 1;
            if session.missed >= MAX_UNANSWERED && !session.dropped {
                session.dropped = true;
                self.counters.sessions_dropped += 1;
                let reason = format!("the shard has not answered {MAX_UNANSWERED} consecutive roll-ups");
                tracing::error!(reason, "closing the session with the shard and reconnecting");
                self.outputs.push(Output::DropSession { reason });
                return;
            }
        }
        self.send_rollup(now);
    }

    fn send_rollup(&mut self, now: UnixNanos) {
        let (aggregate, raise, placement) =
            (&self.demand.aggregate, self.overhead.raise, self.active_placement());
        let rows = placement
            .map_or_else(|| aggregate.raised_rows(raise), |placement| placement.rows(aggregate, raise));
        let report = placement.map(Placement::report_version);
        let is_confirmed = self.session.as_ref().is_some_and(|session| session.confirmed_report == report);
        let node_report = placement.filter(|_| !is_confirmed).map(Placement::node_report);
        if rows.saturated > 0 {
            self.counters.amounts_saturated += rows.saturated;
            tracing::warn!(
                sums = rows.saturated,
                "resource totals in the roll-up exceed the protocol's maximum and were capped"
            );
        }
        let timestamp = now.0.max(self.demand.last_timestamp.saturating_add(1));
        let mut rollup = ClusterCapacityNeeds {
            cluster_id: self.config.cluster.to_string(),
            timestamp_unix_nanos: timestamp,
            needs: rows.needs,
            placement: report.is_some(),
            node_report,
            workload_report: None,
        };
        let (bytes, needs, most) = (rollup.encoded_len(), rollup.needs.len(), self.config.max_rollup_bytes);
        self.counters.rollup_bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        self.counters.rollup_needs = u64::try_from(needs).unwrap_or(u64::MAX);
        if bytes > most || needs > MAX_NEEDS {
            self.counters.rollups_too_large += 1;
            tracing::error!(
                bytes,
                needs,
                "the roll-up exceeds the limit of {most} bytes or {MAX_NEEDS} Needs and was not sent; the \
                 shard keeps the previous demand; reduce the number of distinct scheduling constraints \
                 among pods"
            );
            return;
        }
        if bytes > most / 4 {
            tracing::warn!(bytes, "the roll-up exceeds 25% of the {most}-byte limit");
        }
        self.demand.last_timestamp = timestamp;
        let workloads = self.add_workload_report(now, &mut rollup, most - bytes);
        if let Some(session) = &mut self.session {
            if session.sent.len() == REMEMBERED {
                session.sent.pop_front();
            }
            let counted = self.demand.events;
            session.sent.push_back(Sent { timestamp, counted, written: false, report, workloads });
        }
        self.counters.rollups += 1;
        self.outputs.push(Output::Rollup(Box::new(rollup)));
    }

    /// Adds the workload report unless the shard has it already, or it needs more than `room` bytes. Returns the
    /// version that the shard has after this roll-up.
    fn add_workload_report(
        &mut self,
        now: UnixNanos,
        rollup: &mut ClusterCapacityNeeds,
        room: usize,
    ) -> Option<u64> {
        const FIELD_HEADER_BYTES: usize = 8;
        let session = self.session.as_ref()?;
        let (version, report) =
            self.placement.as_mut().filter(|_| rollup.placement)?.model.workload_report(now);
        if session.confirmed_workloads != Some(version) {
            if report.encoded_len() + FIELD_HEADER_BYTES > room {
                return None;
            }
            rollup.workload_report = Some(report.clone());
        }
        Some(version)
    }

    pub(super) fn on_rollup_written(&mut self, timestamp: i64) {
        let sent = self.session.iter_mut().flat_map(|session| &mut session.sent);
        sent.filter(|sent| sent.timestamp == timestamp).for_each(|sent| sent.written = true);
    }

    /// Handles a roll-up's acknowledgement. A non-empty `reason` means that the shard is holding the roll-up
    /// and keeps the previous demand.
    pub(super) fn on_rollup_acked(&mut self, now: UnixNanos, ack: &Acknowledgement) {
        let Some(session) = self.session.as_mut() else {
            return;
        };
        session.answers = true;
        session.missed = 0;
        let position = match ack.rollup_timestamp_unix_nanos {
            // The shard sent no timestamp, so assume the newest roll-up that was written to the stream.
            0 => session.sent.iter().rposition(|sent| sent.written),
            named => session.sent.iter().position(|sent| sent.timestamp == named),
        };
        let Some(confirmed) = position.and_then(|at| session.sent.drain(..=at).next_back()) else {
            return;
        };
        if !ack.reason.is_empty() {
            tracing::warn!(
                reason = ack.reason,
                "the shard is holding the roll-up and keeps the previous demand"
            );
            return;
        }
        session.confirmed_report = confirmed.report;
        session.confirmed_workloads = confirmed.workloads;
        self.counters.rollup_confirmed_unix_nanos = now.0;
        self.demand.acks.confirm(confirmed.counted, now);
    }

    /// Handles a rejected roll-up. The shard keeps the previous demand.
    pub(super) fn on_rollup_rejected(&mut self, ack: &Acknowledgement) {
        self.counters.rollups_rejected += 1;
        tracing::error!(reason = ack.reason, "the shard rejected the roll-up and keeps the previous demand");
        if let Some(session) = self.session.as_mut() {
            session.answers = true;
            session.missed = 0;
            match ack.rollup_timestamp_unix_nanos {
                0 => session.sent.retain(|sent| !sent.written),
                named => session.sent.retain(|sent| sent.timestamp != named),
            }
        }
    }
}
