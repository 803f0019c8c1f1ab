//! The last workload report of each cluster. Reports are for display, so the decision core never sees them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bigfleet_net::log_limit::LogLimit;
use bigfleet_proto::validate::workloads::Report;
use bigfleet_types::{ClusterId, Machine, UnixNanos};

use crate::io::SessionId;

/// The memory of all reports together. Beyond it the largest are dropped, so that a few clusters cannot
/// displace the others.
const MAX_BYTES: usize = 256 << 20;
/// As long as the core keeps the metric series of a disconnected cluster.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(24 * 3600);

const NOT_HEARD: &str = "its operator has not reported to this shard; check that it is running and connected";
const NOT_SENT: &str =
    "its operator does not report workloads; upgrade it, and run it with --rollup-mode=pods";
const NAMES_OFF: &str = "its operator runs with --report-names=false";
const NO_ROOM: &str = "its workload report was dropped because the shard's 256 MiB for reports are full; move \
                       clusters to another shard, or run the largest with --report-names=false";

/// What the shard knows of one cluster's workloads.
#[derive(Debug, Clone)]
pub(crate) struct Known {
    /// The report, or why there is none.
    report: Result<Arc<Report>, Arc<str>>,
    /// Kept apart from the report, because an alert depends on it even if the report is dropped for its size.
    unreported_pods: u32,
    pub(crate) arrived: UnixNanos,
    pub(crate) session: SessionId,
    /// When that session ended.
    closed: Option<UnixNanos>,
}

impl Known {
    pub(crate) fn report(&self) -> Option<&Report> {
        self.report.as_deref().ok()
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.closed.is_none()
    }

    /// 0 while the operator is disconnected: the pods may be gone, and the missing operator has its own alert.
    pub(crate) fn unreported_pods(&self) -> i64 {
        if self.is_connected() { self.unreported_pods.into() } else { 0 }
    }

    fn memory(&self) -> usize {
        self.report().map_or(0, Report::memory)
    }
}

/// The reports of one moment.
#[derive(Debug, Clone, Default)]
pub(crate) struct Snapshot(Arc<BTreeMap<ClusterId, Known>>);

impl Snapshot {
    pub(crate) fn get(&self, cluster: &ClusterId) -> Option<&Known> {
        self.0.get(cluster)
    }

    /// By cluster id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&ClusterId, &Known)> {
        self.0.iter()
    }

    /// The only report that may describe a machine: that of its own cluster.
    pub(crate) fn about(&self, machine: &Machine) -> Option<&Report> {
        self.get(machine.cluster.as_ref()?)?.report()
    }

    pub(crate) fn node_name(&self, cluster: &str, machine: &str) -> Option<String> {
        let report = self.get(&ClusterId::parse(cluster).ok()?)?.report()?;
        report.node_names(report.node_number(machine)?).map(|(_, name)| name.to_owned())
    }

    /// Why the cluster's workloads are not known by name, or only in part.
    pub(crate) fn names_note(&self, cluster: &ClusterId) -> Option<String> {
        match self.get(cluster).map(|known| &known.report) {
            None => Some(NOT_HEARD.to_owned()),
            Some(Err(why)) => Some(why.to_string()),
            Some(Ok(report)) if report.names_off => Some(NAMES_OFF.to_owned()),
            Some(Ok(report)) => (report.omitted_workloads > 0).then(|| {
                format!(
                    "its operator leaves out {} of its workloads, the cheapest first, to keep its report small",
                    report.omitted_workloads
                )
            }),
        }
    }
}

/// The store. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct WorkloadReports(Arc<Mutex<Table>>);

#[derive(Debug)]
struct Table {
    clusters: Snapshot,
    bytes: usize,
    max_bytes: usize,
    log: LogLimit,
}

impl Default for WorkloadReports {
    fn default() -> Self {
        Self::with_limit(MAX_BYTES)
    }
}

impl WorkloadReports {
    fn with_limit(max_bytes: usize) -> Self {
        let table = Table { clusters: Snapshot::default(), bytes: 0, max_bytes, log: LogLimit::default() };
        Self(Arc::new(Mutex::new(table)))
    }

    pub(crate) fn snapshot(&self) -> Snapshot {
        self.table().clusters.clone()
    }

    /// Replaces the cluster's report, unless a newer session has stored one. `None` means that the session sends
    /// none, and an error that its report is invalid.
    pub(crate) fn put(
        &self,
        now: UnixNanos,
        (cluster, session): (&ClusterId, SessionId),
        report: Option<Result<Report, String>>,
    ) {
        let mut table = self.table();
        if table.clusters.get(cluster).is_some_and(|known| known.session > session) {
            return;
        }
        let report = match report {
            None => Err(NOT_SENT.into()),
            Some(Ok(report)) => Ok(Arc::new(report)),
            Some(Err(error)) => {
                let note = format!("its workload report is invalid and was dropped: {error}");
                warn(&mut table.log, cluster, &note);
                Err(note.into())
            }
        };
        let unreported_pods = report.as_ref().map_or(0, |report| report.unreported_pods);
        let known = Known { report, unreported_pods, arrived: now, session, closed: None };
        let Table { clusters: Snapshot(clusters), bytes, max_bytes, log } = &mut *table;
        let clusters = Arc::make_mut(clusters);
        *bytes += known.memory();
        *bytes -= clusters.insert(cluster.clone(), known).map_or(0, |before| before.memory());
        while *bytes > *max_bytes
            && let Some((cluster, largest)) = clusters.iter_mut().max_by_key(|(_, known)| known.memory())
        {
            *bytes -= largest.memory();
            largest.report = Err(NO_ROOM.into());
            warn(log, cluster, NO_ROOM);
        }
    }

    /// Records the end of a session. Its report stays until [`Self::forget_expired`].
    pub(crate) fn closed(&self, now: UnixNanos, (cluster, session): (&ClusterId, SessionId)) {
        let mut table = self.table();
        let known = Arc::make_mut(&mut table.clusters.0).get_mut(cluster);
        if let Some(known) = known.filter(|known| known.session == session) {
            known.closed = Some(now);
        }
    }

    /// Forgets the clusters that have been disconnected for a day.
    pub(crate) fn forget_expired(&self, now: UnixNanos) {
        let Table { clusters: Snapshot(clusters), bytes, .. } = &mut *self.table();
        let is_expired = |known: &Known| known.closed.is_some_and(|at| now.since(at) >= FORGOTTEN_AFTER);
        if clusters.values().any(is_expired) {
            Arc::make_mut(clusters).retain(|_, known| !is_expired(known));
            *bytes = clusters.values().map(Known::memory).sum();
        }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn warn(log: &mut LogLimit, cluster: &ClusterId, note: &str) {
    if let Some(suppressed) = log.pass() {
        tracing::warn!(%cluster, suppressed, "a cluster's workloads are not shown by name: {note}");
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_proto::v1alpha1::WorkloadReport;
    use bigfleet_proto::validate::workloads::accept;
    use prost::Message as _;

    use super::*;

    fn put(reports: &WorkloadReports, cluster: &str, session: u64, kilobytes: usize) {
        let messages = vec!["x".repeat(1000); kilobytes];
        let report = WorkloadReport { messages, unreported_pods: 7, ..WorkloadReport::default() };
        let report = Some(Ok(accept(&report.encode_to_vec()).unwrap()));
        reports.put(UnixNanos(0), (&ClusterId::trusted(cluster), SessionId(session)), report);
    }

    fn kept(reports: &WorkloadReports) -> Vec<String> {
        let snapshot = reports.snapshot();
        snapshot.iter().filter(|(_, known)| known.report().is_some()).map(|(id, _)| id.to_string()).collect()
    }

    #[test]
    fn the_largest_report_makes_room_and_keeps_its_unreported_pods() {
        let reports = WorkloadReports::with_limit(100_000);
        put(&reports, "large", 1, 80);
        (0..10).for_each(|_| put(&reports, "a", 2, 15));
        assert_eq!(kept(&reports), ["a", "large"]);
        put(&reports, "b", 3, 15);
        assert_eq!(kept(&reports), ["a", "b"]);
        let (snapshot, large) = (reports.snapshot(), ClusterId::trusted("large"));
        assert_eq!(snapshot.names_note(&large).as_deref(), Some(NO_ROOM));
        assert_eq!(snapshot.get(&large).unwrap().unreported_pods(), 7);
    }

    #[test]
    fn a_report_is_forgotten_a_day_after_its_own_session_ended() {
        let (reports, a) = (WorkloadReports::default(), ClusterId::trusted("a"));
        let tomorrow = UnixNanos(0).after(FORGOTTEN_AFTER);
        put(&reports, "a", 2, 1);
        reports.put(UnixNanos(0), (&a, SessionId(1)), None);
        reports.closed(UnixNanos(0), (&a, SessionId(1)));
        reports.forget_expired(tomorrow);
        reports.closed(UnixNanos(1), (&a, SessionId(2)));
        reports.forget_expired(tomorrow);
        assert_eq!(kept(&reports), ["a"]);
        reports.forget_expired(UnixNanos(1).after(FORGOTTEN_AFTER));
        assert_eq!((reports.snapshot().iter().count(), reports.table().bytes), (0, 0));
    }
}
